//! Subscriptions to topics that do not exist. With the consumer protocol, a client need never ask for such a topic.

use super::who;
use crate::cluster::Cluster;
use crate::times::MOMENT_MS;
use crate::{Cause, Finding, Severity, Symptom};
use highwater_diagnosis::groups::GroupReport;
use highwater_diagnosis::text::{quoted, shell_word};
use highwater_diagnosis::{About, TopicProblem};

pub(super) fn finding(cluster: &Cluster<'_>, group: &GroupReport) -> Option<Finding> {
    let topic = group.missing_topic.as_deref()?;
    let TopicProblem::Missing { nearest } =
        cluster.reports.iter().find_map(|it| it.topics.get(topic))?
    else {
        return None;
    };
    let mut observed = format!(
        "The group subscribes to topic {}, which does not exist.",
        quoted(topic)
    );
    if let Some(nearest) = nearest {
        observed += &format!(" It probably means {}.", quoted(nearest));
    }
    let about = About::group(&group.id).and_topic(topic);
    let is_settled = (group.rebalances.last()).is_none_or(|last| last.age_ms >= MOMENT_MS);
    let has_reason = (cluster.reports.iter()).any(|it| it.uncreatable.contains_key(topic));
    (is_settled && !has_reason).then(|| Finding {
        parts: Default::default(),
        severity: Severity::Problem,
        symptom: Symptom::NoRecords,
        cause: Cause::UnknownTopic,
        who: who(group.clients.first().filter(|_| group.members == 1), &about),
        about,
        observed,
        change: format!(
            "Correct the name in the client, or create the topic: highwater topics create {}",
            shell_word(topic)
        ),
        age_ms: 0,
    })
}
