//! What is wrong now with the topics for which clients were refused.

use std::collections::{BTreeMap, BTreeSet};

use highwater_controller::replication_defaults;
use highwater_diagnosis::text::{clip, is_slip, nearest};
use highwater_diagnosis::{Report, TopicProblem, What};
use highwater_replication::cluster::topic_name::{COORDINATOR_TOPICS, is_internal};
use highwater_replication::cluster::topic_rules::TopicRules;
use highwater_replication::cluster::{ClusterImage, TopicImage};

use crate::node::Broker;

/// Bounds the search for nearest names in one report, in pairs of characters that are compared.
const MAX_EFFORT: usize = 20_000_000;
/// Bounds the search for lookalikes in one report, in pairs of names.
const MAX_PAIRS: usize = 50_000;

pub(super) async fn problems(
    broker: &Broker,
    image: &ClusterImage,
    report: &Report,
) -> BTreeMap<String, TopicProblem> {
    let defaults = replication_defaults(&broker.config.current());
    let refusals = report
        .events
        .iter()
        .filter(|event| event.what.refusal().is_some());
    let mut names = BTreeSet::from_iter(refusals.filter_map(|event| event.about.topic.as_deref()));
    names.extend((report.groups.groups.iter()).filter_map(|group| group.missing_topic.as_deref()));
    let (mut problems, mut effort) = (BTreeMap::new(), 0);
    for name in names {
        let problem = match image.topic(name) {
            Some(topic) => under_min_isr(topic, &TopicRules::of(image, topic, &defaults)),
            // It is created when it is needed.
            None if is_internal(name) => None,
            None => {
                let known = image
                    .topics()
                    .map(|topic| &*topic.name)
                    .take_while(|known| {
                        effort += known.len() * name.len();
                        effort <= MAX_EFFORT
                    });
                let nearest = nearest(name, known).map(str::to_owned);
                Some(TopicProblem::Missing { nearest })
            }
        };
        problems.extend(problem.map(|problem| (name.to_owned(), problem)));
        tokio::task::coop::consume_budget().await;
    }
    problems
}

/// See [`Report::uncreatable`].
pub(super) fn uncreatable(
    broker: &Broker,
    image: &ClusterImage,
    report: &Report,
) -> BTreeMap<String, String> {
    let names = (report.topics.keys().map(String::as_str)).chain(COORDINATOR_TOPICS);
    names
        .filter(|name| image.topic(name).is_none())
        .filter_map(|name| {
            Some((
                name.to_owned(),
                clip(&broker.auto_topics.last_refusal(name)?),
            ))
        })
        .collect()
}

/// See [`Report::lookalikes`]. The latest topics are examined first.
pub(super) fn lookalikes(image: &ClusterImage, report: &Report) -> BTreeMap<String, String> {
    let mut created = Vec::from_iter(
        report
            .events
            .iter()
            .filter(|event| event.what == What::AutoCreated),
    );
    created.sort_by_key(|event| event.age_ms);
    let topics = created
        .iter()
        .filter_map(|event| image.topic(event.about.topic.as_deref()?));
    let pairs = topics.flat_map(|topic| {
        image
            .topics()
            .map(move |other| (&*topic.name, &*other.name))
    });
    let alike = pairs
        .take(MAX_PAIRS)
        .filter(|(name, other)| is_slip(name, other));
    alike
        .map(|(name, other)| (name.to_owned(), other.to_owned()))
        .collect()
}

fn under_min_isr(topic: &TopicImage, rules: &TopicRules) -> Option<TopicProblem> {
    let short = (topic.partitions.iter()).filter(|partition| rules.is_under_min_isr(partition));
    let missing = (short.clone()).flat_map(|partition| rules.missing_replicas(partition));
    Some(TopicProblem::UnderMinIsr {
        min_isr: rules.min_isr_of(short.clone().next()?),
        missing: missing.map(|id| id.0).collect(),
        partitions: short.count(),
    })
}
