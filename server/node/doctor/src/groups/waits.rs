//! A member for which the others wait.
//!
//! It is either gone, and keeps its place until its session ends, or it runs and does not poll. Most libraries send
//! heartbeats from a thread of their own, so these tell the two apart.

use highwater_diagnosis::About;
use highwater_diagnosis::groups::{Awaited, GroupDetails, GroupReport, Member};
use highwater_diagnosis::text::duration;

use super::GroupCause;
use super::members::session_setting;
use crate::times::{LASTING_MS, SETTLE_MS};
use crate::{Finding, Severity};

/// Members learn of a rebalance with their next heartbeat, by default within three seconds.
const NOTICE_MS: u64 = 4000;

/// As the end of "waits for it to".
pub(crate) fn awaited_step(step: Awaited) -> &'static str {
    match step {
        Awaited::Join => "join again",
        Awaited::Assignment => "send the assignment, as the group's leader",
        Awaited::Revocation => "give up partitions",
    }
}

pub(crate) fn is_silent(member: &Member) -> bool {
    member.silent_ms >= NOTICE_MS && (member.is_overdue || member.awaited.is_some())
}

pub(super) fn findings(group: &GroupReport) -> Vec<Finding> {
    let details = group.details.iter();
    let members = details.flat_map(|details| details.members.iter().map(move |it| (details, it)));
    members
        .filter_map(|(details, member)| finding(group, details, member))
        .collect()
}

fn finding(group: &GroupReport, details: &GroupDetails, member: &Member) -> Option<Finding> {
    let waited_ms = match member.awaited {
        Some((Awaited::Revocation, left_ms)) => member.rebalance_timeout_ms.saturating_sub(left_ms),
        Some(_) => details.state_age_ms,
        None => 0,
    };
    let (severity, observed, change) = if member.is_overdue && is_silent(member) {
        silent(details, member, waited_ms)?
    } else {
        let (step, left_ms) = member
            .awaited
            .filter(|_| waited_ms >= LASTING_MS && !is_silent(member))?;
        // A member may take all of its max.poll.interval.ms.
        (
            Severity::Note,
            format!(
                "The rebalance has waited {} for this member to {}, and waits up to {} more. It still sends \
                 heartbeats, so it runs and does not poll: it is busy with a record, or the application has stopped \
                 using this consumer without closing it.",
                duration(waited_ms),
                awaited_step(step),
                duration(left_ms)
            ),
            "Keep polling every consumer of the group, or close it. max.poll.interval.ms limits the wait.".to_owned(),
        )
    };
    let about = About::group(&group.id);
    let finding =
        GroupCause::AwaitedMember.finding(about, member.client.as_ref(), 0, observed, change);
    Some(finding.with(severity))
}

fn silent(
    details: &GroupDetails,
    member: &Member,
    waited_ms: u64,
) -> Option<(Severity, String, String)> {
    let has_successor = member.partitions > 0
        && (details.members.iter()).any(|it| it.partitions == 0 && !is_silent(it));
    let (severity, effect) = match member.awaited {
        Some((step, _)) => (
            if waited_ms >= SETTLE_MS {
                Severity::Problem
            } else {
                Severity::Fact
            },
            format!("The rebalance waits for it to {}", awaited_step(step)),
        ),
        None if !details.has_plain_consumers => return None,
        // A static member is meant to keep its partitions while it restarts.
        None if has_successor && !member.is_static && member.silent_ms >= SETTLE_MS => (
            Severity::Problem,
            "It keeps its partitions, and another member gets none,".to_owned(),
        ),
        None if member.partitions > 0 => (
            Severity::Fact,
            "Nobody else reads its partitions".to_owned(),
        ),
        None => return None,
    };
    let guess = match severity {
        Severity::Fact => "",
        _ => {
            " It was probably killed or ended without closing its consumer, or its process is blocked."
        }
    };
    let observed = format!(
        "This member has sent no heartbeat for {}.{guess} {effect} until its session ends, in {}.",
        duration(member.silent_ms),
        duration(member.session_timeout_ms.saturating_sub(member.silent_ms))
    );
    let change = format!(
        "Close the consumer before the process ends. For a shorter wait after a crash, lower {}, now {}.",
        session_setting(member.is_classic),
        member.session_timeout_ms
    );
    Some((severity, observed, change))
}
