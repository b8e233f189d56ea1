//! Share groups that wait for their dead-letter topic.

use highwater_diagnosis::About;
use highwater_diagnosis::text::quoted;

use super::GroupCause;
use crate::Finding;
use crate::cluster::Cluster;

pub(super) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let stuck = cluster
        .reports
        .iter()
        .flat_map(|it| &it.groups.stuck_letters);
    let findings = stuck.map(|stuck| {
        let mut finding = GroupCause::StuckDeadLetters.finding(
            About::group(&stuck.group).and_topic(&stuck.topic),
            None,
            stuck.age_ms,
            format!(
                "Its dead letters for topic {} cannot be written: {}. Their records wait, and the group gets no \
                 records beyond its window until the letters are written.",
                quoted(&stuck.topic),
                stuck.cause.trim_end_matches('.')
            ),
            format!(
                "Make topic {} take the letters. To drop them instead, delete the group's \
                 errors.deadletterqueue.topic.name.",
                quoted(&stuck.dead_letter_topic)
            ),
        );
        finding.severity = finding.severity.until(stuck.age_ms);
        finding
    });
    findings.collect()
}
