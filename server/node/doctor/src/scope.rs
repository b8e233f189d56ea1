//! Selects the findings that concern a group or a topic.

use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_diagnosis::outages::Trouble;
use highwater_diagnosis::text::clip;
use highwater_diagnosis::{Query, Report};
use serde::Deserialize;

use crate::cluster::topics_of;
use crate::{Cause, Finding, Symptom, outages};

/// What a user asks about. The default is everything.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Scope {
    pub group: Option<String>,
    pub topic: Option<String>,
}

impl Scope {
    /// What to ask the brokers.
    pub fn query(&self) -> Query {
        Query {
            group: self.group.clone(),
            topic: self.topic.clone(),
            reads_masks: true,
            reads_keyed_masks: true,
            ..Query::default()
        }
    }

    pub(crate) fn is_everything(&self) -> bool {
        self.group.is_none() && self.topic.is_none()
    }

    /// A fetch does not name its group, and a join names no topic. So a group also has the findings of those who read
    /// its topics, and a topic has those of its groups.
    pub(crate) fn includes(&self, finding: &Finding, reports: &[Report]) -> bool {
        // No group and no transaction works without its coordinator's topic.
        if finding.cause == Cause::TopicNotCreated
            && finding
                .about
                .topic
                .as_ref()
                .is_some_and(|it| it.starts_with("__"))
        {
            return true;
        }
        if finding.cause.is_outage() {
            match finding.about.topic.as_deref() {
                None => return true,
                _ if finding.cause.is_wear() => {}
                Some(GROUP_METADATA_TOPIC) if self.group.is_some() => {
                    return outages::of_topics(reports).iter().any(|outage| {
                        outage.group == self.group
                            && outage.trouble != Trouble::UnderReplicated
                            && (outage.trouble == Trouble::NoLeader)
                                == (finding.cause == Cause::NoLeader)
                    });
                }
                Some(topic) if outages::coordinated_by(topic).is_some() => return true,
                Some(_) => {}
            }
        }
        let reads = |group: &String, topic: &String| {
            let mut groups = reports.iter().flat_map(|report| &report.groups.groups);
            groups.any(|it| it.id == *group && topics_of(it).any(|it| it == topic))
        };
        let lookalike = |topic: &String| reports.iter().find_map(|it| it.lookalikes.get(topic));
        let (group, topic) = (&finding.about.group, &finding.about.topic);
        let has_group = |wanted| match (group, topic) {
            (Some(group), _) => *group == wanted,
            (None, Some(topic)) => {
                (finding.symptom == Symptom::NoRecords || finding.cause.is_outage())
                    && (reads(&wanted, topic)
                        || lookalike(topic).is_some_and(|it| reads(&wanted, it)))
            }
            (None, None) => false,
        };
        let has_topic = |wanted| match (group, topic) {
            (_, Some(topic)) => *topic == wanted || lookalike(topic) == Some(&wanted),
            (Some(group), None) => reads(group, &wanted),
            (None, None) => false,
        };
        self.group.as_deref().map(clip).is_none_or(has_group)
            && self.topic.as_deref().map(clip).is_none_or(has_topic)
    }
}

#[cfg(test)]
mod tests {
    use highwater_diagnosis::About;
    use highwater_diagnosis::groups::GroupReport;

    use super::*;
    use crate::Severity;

    #[test]
    fn a_group_and_its_topic_share_what_keeps_it_from_reading() {
        let mut reports = [Report::default()];
        reports[0].groups.groups.push(GroupReport {
            id: "g".into(),
            topics: vec!["t".into()],
            ..GroupReport::default()
        });
        let scopes = [
            Scope {
                group: Some("g".into()),
                topic: None,
            },
            Scope {
                group: None,
                topic: Some("t".into()),
            },
        ];
        for (about, symptom, expected) in [
            (About::topic("t"), Symptom::NoRecords, [true, true]),
            (About::topic("t"), Symptom::WritesFail, [false, true]),
            (About::topic("other"), Symptom::NoRecords, [false, false]),
            (About::group("g"), Symptom::Rebalances, [true, true]),
            (
                About::group("other").and_topic("t"),
                Symptom::NoRecords,
                [false, true],
            ),
            (About::default(), Symptom::NoConnection, [false, false]),
        ] {
            let (who, observed, change, age_ms) = Default::default();
            let finding = Finding {
                severity: Severity::Problem,
                symptom,
                cause: Cause::MissingAcl,
                about,
                who,
                observed,
                change,
                age_ms,
                parts: Default::default(),
            };
            assert_eq!(
                scopes
                    .each_ref()
                    .map(|scope| scope.includes(&finding, &reports)),
                expected,
                "{finding:?}"
            );
            assert!(Scope::default().includes(&finding, &reports));
        }
    }
}
