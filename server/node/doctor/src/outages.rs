//! What is wrong with the cluster itself. These findings come from the metadata, so they need no client to have failed.

use std::collections::BTreeSet;

use highwater_cluster::topic_name::{
    GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC,
};
use highwater_diagnosis::outages::{NO_CONTROLLER, TopicOutage, Trouble};
use highwater_diagnosis::text::{quoted, shell_word};
use highwater_diagnosis::{About, Event, Report, What};
use kafka_protocol::ResponseError;

use crate::words::{counted, listed};
use crate::{Cause, Finding, MAX_ALIKE, Severity, Symptom};

/// The outages of topics by the newest metadata that any broker has.
pub(crate) fn of_topics(reports: &[Report]) -> &[TopicOutage] {
    let all = reports.iter().flat_map(|report| &report.outages);
    let newest = all.max_by_key(|outages| outages.metadata_offset);
    newest.map_or(&[], |outages| &outages.topics)
}

/// The outages, except those that a problem among `known` tells already, with the name of a refused client.
pub(crate) fn findings(reports: &[Report], known: &[Finding]) -> Vec<Finding> {
    let is_new = |finding: &Finding| {
        !known.iter().any(|other| {
            (other.severity, other.cause, &other.about)
                == (finding.severity, finding.cause, &finding.about)
        })
    };
    let topics = of_topics(reports)
        .iter()
        .filter_map(|outage| of_topic(reports, outage))
        .filter(is_new);
    no_controller(reports).into_iter().chain(topics).collect()
}

fn no_controller(reports: &[Report]) -> Option<Finding> {
    let told = reports
        .iter()
        .filter_map(|report| Some((report.broker, report.outages.as_ref()?)));
    let (without, with): (Vec<_>, Vec<_>) = told.partition(|(_, outages)| outages.lacks_controller);
    let controllers = match without.first()?.1.voters.as_slice() {
        [] => "the controllers".to_owned(),
        voters => format!("the controllers ({})", listed(voters)),
    };
    let brokers = listed(without.iter().map(|(id, _)| format!("broker {id}")));
    let (who, observed, change) = if with.is_empty() {
        (
            "all clients".to_owned(),
            format!("The brokers {NO_CONTROLLER}"),
            format!(
                "Start {controllers} until more than half of them run, and check that the brokers reach them."
            ),
        )
    } else {
        (
            format!("the clients of {brokers}"),
            format!(
                "The active controller of the quorum is out of reach of {brokers}, whose metadata may be stale."
            ),
            format!("Check the network between {brokers} and {controllers}."),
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

/// Whether another finding names the cause of a lasting `error`: an outage, or a topic that cannot be created.
pub(crate) fn explain(reports: &[Report], event: &Event, error: ResponseError) -> bool {
    let noticed = of_topics(reports)
        .iter()
        .filter(|outage| outage.trouble != Trouble::UnderReplicated);
    let uncreatable = reports.iter().flat_map(|report| report.uncreatable.keys());
    let mut topics = noticed.map(|outage| &outage.topic).chain(uncreatable);
    error.is_retriable()
        && topics.any(|topic| {
            event.about.topic.as_ref() == Some(topic)
                || (error == ResponseError::CoordinatorNotAvailable
                    && coordinated_by(topic).is_some())
        })
}

/// A broker that has sent a report is running, so its replica is missing for another reason, such as a replaced disk.
fn how_to_get_logs_back(reports: &[Report], outage: &TopicOutage) -> String {
    let mut stopped = outage.clone();
    for report in reports {
        stopped.missing.remove(&report.broker);
    }
    if stopped.missing.is_empty() {
        let running = outage.missing_brokers();
        format!(
            "No broker needs starting. Read the errors logged by {running}, and check the log directories there."
        )
    } else {
        let stopped = stopped.missing_brokers();
        format!("Start {stopped}, with the same log directories.")
    }
}

fn of_topic(reports: &[Report], outage: &TopicOutage) -> Option<Finding> {
    let (missing, topic) = (outage.missing_brokers(), shell_word(&outage.topic));
    let coordinated = coordinated_by(&outage.topic);
    let (symptom, cause, effect, change) = match outage.trouble {
        Trouble::NoLeader => (
            Symptom::NoRecords,
            Cause::NoLeader,
            match coordinated {
                Some(_) => "These clients have no coordinator.",
                None => "Nothing can be written or read there.",
            },
            format!(
                "{} If those are lost for good, this elects a running replica, which may lack records: highwater \
                 leader-election --bootstrap-server HOST:PORT --election-type unclean --topic {topic} --partition {}",
                how_to_get_logs_back(reports, outage),
                outage.partitions.first()?
            ),
        ),
        Trouble::UnderMinIsr => (
            Symptom::WritesFail,
            Cause::TooFewReplicas,
            match coordinated {
                Some(_) => "The coordinator of these clients cannot store anything.",
                None => {
                    "Writes with acks=all are refused, and consumers do not get the other writes yet."
                }
            },
            format!(
                "Bring {missing} back in sync. Lowering the topic's min.insync.replicas also lets writes through, with \
                 fewer copies. This shows what is left: highwater topics describe {topic} --under-min-isr-partitions"
            ),
        ),
        Trouble::UnderReplicated => (
            Symptom::WritesFail,
            Cause::TooFewReplicas,
            "Enough replicas are left.",
            String::new(),
        ),
        Trouble::SilentLeader => return None,
    };
    Some(Finding {
        severity: match outage.trouble {
            Trouble::UnderReplicated => Severity::Fact,
            _ => Severity::Problem,
        },
        symptom,
        cause,
        about: About::topic(&outage.topic),
        who: affected(reports, outage),
        observed: format!("{outage} {effect}"),
        change,
        age_ms: 0,
    })
}

/// Moves the outages to the front, since they cause other findings. One lost broker can take thousands of topics with
/// it, so the last topic that is named stands for the rest.
pub(crate) fn put_first(findings: Vec<Finding>) -> Vec<Finding> {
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
            last.observed += &format!(
                " This also affects at least {}.",
                counted(more, "other topic")
            );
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
            outages: Some(outages),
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
            report.outages.as_mut().unwrap().topics[0].missing = BTreeSet::from_iter(missing);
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
                reads_masks: true,
                mask_key: None,
            });
            assert_eq!(named(&[report], None, None), expected);
        }
    }
}
