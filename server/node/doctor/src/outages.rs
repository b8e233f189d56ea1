//! What is wrong with the cluster itself. These findings come from the metadata, so they need no client to have failed.

use std::collections::BTreeSet;

use highwater_cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_diagnosis::outages::{NO_CONTROLLER, TopicOutage, Trouble};
use highwater_diagnosis::text::quoted;
use highwater_diagnosis::{About, Event, Report, What};
use kafka_protocol::ResponseError;

use crate::cluster::Cluster;
use crate::finding::Part;
use crate::replicas::advice::{self, Sentences};
use crate::replicas::{PartitionReplicas, ReplicaRole, wear};
use crate::words::{brokers, counted, listed};
use crate::{Cause, Finding, MAX_ALIKE, Severity, Symptom, slow_disks};

/// The outages of topics by the newest metadata that any broker has.
pub(crate) fn of_topics(reports: &[Report]) -> &[TopicOutage] {
    let all = reports.iter().map(|report| &report.outages);
    let newest = all.max_by_key(|outages| outages.metadata_offset);
    newest.map_or(&[], |outages| &outages.topics)
}

/// The outages, except those that a problem among `known` tells already, with the name of a refused client.
pub(crate) fn findings(cluster: &Cluster<'_>, known: &[Finding]) -> Vec<Finding> {
    let is_new = |finding: &Finding| {
        !known.iter().any(|other| {
            (other.severity, other.cause, &other.about)
                == (finding.severity, finding.cause, &finding.about)
        })
    };
    let mut worn = Vec::new();
    for partitions in cluster
        .partitions
        .chunk_by(|one, other| one.topic == other.topic)
    {
        let noticed = Vec::from_iter(
            partitions
                .iter()
                .filter(|partition| trouble_of(partition) != Trouble::UnderReplicated),
        );
        worn.extend(wear::findings(
            &partitions[0].topic,
            partitions,
            &advice::troubled(&noticed),
        ));
    }
    let topics = of_topics(cluster.reports)
        .iter()
        .filter_map(|outage| of_topic(cluster, outage))
        .filter(|finding| is_new(finding) && (finding.severity.counts() || worn.is_empty()));
    let mut all = Vec::from_iter(no_controller(cluster.reports).into_iter().chain(topics));
    all.extend(worn);
    all
}

fn trouble_of(partition: &PartitionReplicas) -> Trouble {
    let in_sync = (partition.replicas.iter())
        .filter(|status| matches!(status.role, ReplicaRole::Leader | ReplicaRole::InSync));
    let min_isr = partition.min_insync_replicas.unwrap_or(0);
    Trouble::of(partition.leader.is_some(), in_sync.count(), min_isr)
}

fn no_controller(reports: &[Report]) -> Option<Finding> {
    let told = reports
        .iter()
        .map(|report| (report.broker, &report.outages));
    let (without, with): (Vec<_>, Vec<_>) = told.partition(|(_, outages)| outages.lacks_controller);
    let controllers = match without.first()?.1.voters.as_slice() {
        [] => "the controllers".to_owned(),
        voters => format!("the controllers ({})", listed(voters)),
    };
    let names = listed(without.iter().map(|(id, _)| format!("broker {id}")));
    let (who, observed, change) = if with.is_empty() {
        (
            "all clients".to_owned(),
            format!("The brokers {NO_CONTROLLER}"),
            format!(
                "Start {controllers} until more than half of them run, and check that the brokers reach them. If \
                 most of them have lost their disks, see `highwater recover-metadata --help`."
            ),
        )
    } else {
        (
            format!("the clients of {names}"),
            format!(
                "The active controller of the quorum is out of reach of {names}, whose metadata may be stale."
            ),
            format!("Check the network between {names} and {controllers}."),
        )
    };
    Some(Finding {
        severity: Severity::Problem,
        symptom: Symptom::RequestsFail,
        cause: Cause::NoController,
        about: About::default(),
        who,
        observed,
        change: format!(
            "{change} Then this shows the quorum: highwater metadata-quorum --bootstrap-server HOST:PORT describe --status"
        ),
        age_ms: 0,
        parts: Default::default(),
    })
}

/// The clients that need `topic`, if it is that of a coordinator.
pub(crate) fn coordinated_by(topic: &str) -> Option<&'static str> {
    match topic {
        GROUP_METADATA_TOPIC => Some("the groups"),
        TRANSACTION_STATE_TOPIC => Some("the transactional producers"),
        SHARE_GROUP_STATE_TOPIC => Some("the share groups"),
        _ => None,
    }
}

/// Who needs the partitions of `outage`, with the groups and clients that are known to use its topic.
fn affected(reports: &[Report], outage: &TopicOutage) -> String {
    if let Some(clients) = coordinated_by(&outage.topic) {
        return format!("{clients} that these partitions store");
    }
    let groups = reports.iter().flat_map(|report| &report.groups.groups);
    let groups = groups.filter(|group| group.topics.contains(&outage.topic));
    let events = reports.iter().flat_map(|report| &report.events);
    let failing = events.filter(|event| {
        matches!(event.what, What::KeepsFailing { .. })
            && event.about.topic.as_ref() == Some(&outage.topic)
    });
    let names = BTreeSet::from_iter(
        groups
            .map(|group| format!("group {}", quoted(&group.id)))
            .chain(failing.map(Event::who)),
    );
    let all = "the producers and consumers of these partitions";
    if names.is_empty() {
        all.to_owned()
    } else {
        format!("{all}, such as {}", listed(names))
    }
}

/// Whether another finding names the cause of a lasting `error`: an outage, a slow disk, or a topic that cannot be created.
pub(crate) fn explain(reports: &[Report], event: &Event, error: ResponseError) -> bool {
    let noticed = of_topics(reports)
        .iter()
        .filter(|outage| outage.trouble != Trouble::UnderReplicated);
    let uncreatable = reports.iter().flat_map(|report| report.uncreatable.keys());
    let mut topics = noticed.map(|outage| &outage.topic).chain(uncreatable);
    slow_disks::explain(reports, error)
        || error.is_retriable()
            && topics.any(|topic| {
                event.about.topic.as_ref() == Some(topic)
                    || (error == ResponseError::CoordinatorNotAvailable
                        && coordinated_by(topic).is_some())
            })
}

/// Why the partitions of `topic` have this `trouble`, and what to change.
pub(crate) fn reasons_and_remedies(
    cluster: &Cluster<'_>,
    topic: &str,
    trouble: Trouble,
    missing: &BTreeSet<i32>,
) -> Sentences {
    let partitions = cluster.partitions_of(topic).iter();
    let partitions =
        Vec::from_iter(partitions.filter(|partition| trouble_of(partition) == trouble));
    if partitions.is_empty() {
        return without_replicas(cluster.reports, trouble, missing);
    }
    let mut sentences = advice::by_reason(topic, &advice::troubled(&partitions));
    match trouble {
        Trouble::NoLeader => {
            sentences.extend(advice::of_witnesses(&partitions));
            let stuck = partitions
                .iter()
                .filter(|partition| advice::needs_election(partition));
            sentences.extend(advice::election(
                topic,
                &Vec::from_iter(stuck.map(|partition| partition.partition)),
            ));
            if sentences.iter().all(|(part, _)| *part < Part::Remedy) {
                let text =
                    "If this lasts, read the log of the active controller, which elects a leader.";
                sentences.push((Part::Remedy, text.to_owned()));
            }
        }
        Trouble::UnderMinIsr => sentences.extend(advice::below_minimum(cluster, &partitions)),
        Trouble::UnderReplicated | Trouble::SilentLeader => {
            sentences.retain(|(part, _)| *part < Part::Remedy)
        }
    }
    sentences
}

/// For a topic for whose replicas the reports had no room.
fn without_replicas(reports: &[Report], trouble: Trouble, missing: &BTreeSet<i32>) -> Sentences {
    let is_running = |id: &&i32| reports.iter().any(|report| report.broker == **id);
    let stopped = brokers(missing.iter().filter(|id| !is_running(id)));
    let mut sentences = if stopped.is_empty() {
        vec![(
            Part::Remedy,
            format!(
                "No broker needs starting. Read the errors logged by {}.",
                brokers(missing)
            ),
        )]
    } else {
        vec![
            (Part::Reason, format!("Missing: {stopped}.")),
            (Part::Remedy, advice::start(&stopped)),
        ]
    };
    if trouble == Trouble::UnderReplicated {
        sentences.pop();
    }
    sentences
}

fn of_topic(cluster: &Cluster<'_>, outage: &TopicOutage) -> Option<Finding> {
    let (symptom, cause, effect) = match (outage.trouble, coordinated_by(&outage.topic)) {
        (Trouble::NoLeader, Some(_)) => (
            Symptom::NoRecords,
            Cause::NoLeader,
            "These clients have no coordinator.",
        ),
        (Trouble::NoLeader, None) => (
            Symptom::NoRecords,
            Cause::NoLeader,
            "Nothing can be written or read there.",
        ),
        (Trouble::UnderMinIsr, Some(_)) => (
            Symptom::WritesFail,
            Cause::TooFewReplicas,
            "The coordinator of these clients cannot store anything.",
        ),
        (Trouble::UnderMinIsr, None) => (
            Symptom::WritesFail,
            Cause::TooFewReplicas,
            "Writes with acks=all are refused, and consumers do not get the other writes yet.",
        ),
        (Trouble::UnderReplicated, _) => (
            Symptom::WritesFail,
            Cause::TooFewReplicas,
            "Enough replicas are left.",
        ),
        (Trouble::SilentLeader, _) => return None,
    };
    let subject = TopicOutage {
        missing: BTreeSet::new(),
        ..outage.clone()
    };
    let mut sentences =
        reasons_and_remedies(cluster, &outage.topic, outage.trouble, &outage.missing);
    if outage.trouble == Trouble::NoLeader {
        let examined = cluster
            .partitions_of(&outage.topic)
            .iter()
            .filter(|partition| partition.leader.is_none())
            .count();
        sentences.extend((examined < outage.count).then(advice::again));
    }
    sentences.extend([
        (Part::Subject, subject.to_string()),
        (Part::Effect, effect.to_owned()),
    ]);
    let who = affected(cluster.reports, outage);
    let finding = Finding::of_parts(symptom, cause, About::topic(&outage.topic), who, sentences);
    Some(finding.with(match outage.trouble {
        Trouble::UnderReplicated => Severity::Fact,
        _ => Severity::Problem,
    }))
}

/// Moves the outages to the front, since they cause other findings. One lost broker can take thousands of topics with
/// it, so the last topic that is named stands for the rest. If a topic is `asked` about, other topics come last.
pub(crate) fn put_first(findings: Vec<Finding>, asked: Option<&str>) -> Vec<Finding> {
    let (elsewhere, own): (Vec<_>, Vec<_>) = findings.into_iter().partition(|finding| {
        let topics = finding.about.topic.as_deref().zip(asked);
        finding.cause.is_outage() && topics.is_some_and(|(topic, asked)| topic != asked)
    });
    [own, elsewhere]
        .into_iter()
        .flat_map(outages_first)
        .collect()
}

fn outages_first(findings: Vec<Finding>) -> Vec<Finding> {
    let (mut outages, others): (Vec<_>, Vec<_>) = findings
        .into_iter()
        .partition(|finding| finding.cause.is_outage() && finding.severity == Severity::Problem);
    outages.sort_by_key(|finding| {
        (
            finding.cause,
            finding
                .about
                .topic
                .as_deref()
                .and_then(coordinated_by)
                .is_none(),
        )
    });
    let mut kept = Vec::new();
    for alike in outages.chunk_by(|one, other| one.cause == other.cause) {
        let mut topics = alike.chunk_by(|one, other| one.about == other.about);
        kept.extend(topics.by_ref().take(MAX_ALIKE).flatten().cloned());
        if let (more @ 1.., Some(last)) = (topics.count(), kept.last_mut()) {
            let text = format!(
                "This also affects at least {}.",
                counted(more, "other topic")
            );
            last.add_parts(vec![(Part::Effect, text), advice::again()]);
        }
    }
    kept.extend(others);
    kept
}

#[cfg(test)]
mod tests {
    use highwater_diagnosis::outages::Outages;
    use highwater_diagnosis::{Resource, Viewer};

    use super::*;
    use crate::{Scope, examine};

    fn leaderless(metadata_offset: i64, topics: &[&str], group: Option<&str>) -> Report {
        let topics = topics.iter().map(|&topic| TopicOutage {
            topic: topic.to_owned(),
            trouble: Trouble::NoLeader,
            partitions: vec![0],
            count: 1,
            min_isr: 1,
            missing: [2].into(),
            group: group
                .filter(|_| topic == GROUP_METADATA_TOPIC)
                .map(str::to_owned),
        });
        let outages = Outages {
            metadata_offset,
            topics: topics.collect(),
            ..Outages::default()
        };
        Report {
            outages,
            ..Report::default()
        }
    }

    fn named(reports: &[Report], group: Option<&str>, topic: Option<&str>) -> Vec<String> {
        let scope = Scope {
            group: group.map(str::to_owned),
            topic: topic.map(str::to_owned),
        };
        let findings = examine(reports, &scope).findings.into_iter();
        findings.filter_map(|finding| finding.about.topic).collect()
    }

    #[test]
    fn the_newest_metadata_count() {
        let reports = [leaderless(8, &["new"], None), leaderless(7, &["old"], None)];
        assert_eq!(named(&reports, None, None), ["new"]);
    }

    #[test]
    fn only_a_broker_that_does_not_answer_is_to_be_started() {
        for (missing, advice) in [
            (vec![2, 3], "Start broker 2 and broker 3,"),
            (vec![1, 2], "Start broker 2,"),
            (vec![1], "No broker needs starting."),
        ] {
            let mut report = leaderless(1, &["t"], None);
            report.broker = 1;
            report.outages.topics[0].missing = BTreeSet::from_iter(missing);
            let change = &examine(&[report], &Scope::default()).findings[0].change;
            assert!(change.starts_with(advice), "{change}");
        }
    }

    #[test]
    fn a_group_is_affected_only_by_its_own_coordinator() {
        let with = |stored| {
            named(
                &[leaderless(1, &[GROUP_METADATA_TOPIC], stored)],
                Some("g"),
                None,
            )
        };
        assert_eq!(with(Some("g")), [GROUP_METADATA_TOPIC]);
        assert!(with(None).is_empty());
    }

    #[test]
    fn of_many_topics_a_few_are_named_and_each_can_be_asked_about() {
        let reports = [leaderless(1, &["a", "b", "c", "d", "e", "f", "g"], None)];
        let findings = examine(&reports, &Scope::default()).findings;
        assert!(
            findings
                .last()
                .unwrap()
                .observed
                .ends_with("2 other topics.")
        );
        assert_eq!(named(&reports, None, Some("g")), ["g"]);
    }

    #[test]
    fn a_topic_that_is_asked_about_comes_before_those_of_coordinators() {
        let reports = [leaderless(1, &[GROUP_METADATA_TOPIC, "t"], None)];
        assert_eq!(named(&reports, None, None), [GROUP_METADATA_TOPIC, "t"]);
        assert_eq!(
            named(&reports, None, Some("t")),
            ["t", GROUP_METADATA_TOPIC]
        );
    }

    #[test]
    fn a_caller_learns_only_of_its_own_topics_and_groups() {
        for (group, expected) in [
            ("own", &[GROUP_METADATA_TOPIC, "own"][..]),
            ("secret", &["own"]),
        ] {
            let mut report = leaderless(1, &[GROUP_METADATA_TOPIC, "own", "secret"], Some(group));
            report.restrict(&Viewer {
                user: "User:alice",
                may_describe: &|resource| {
                    matches!(resource, Resource::Topic("own") | Resource::Group("own"))
                },
                mask_key: None,
            });
            assert_eq!(named(&[report], None, None), expected);
        }
    }
}
