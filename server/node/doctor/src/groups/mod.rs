//! The rules about groups and their consumers.

mod assignments;
mod dead_letters;
mod members;
mod progress;
mod reading;
mod refusals;
mod starts;
mod stays;
mod subscriptions;
#[cfg(test)]
mod tests;
mod transactions;
pub(crate) mod waits;

use highwater_diagnosis::text::quoted;
use highwater_diagnosis::{About, Client};
use serde::Serialize;

pub(crate) use self::refusals::explains_refusal;
use crate::cluster::Cluster;
use crate::words::client_or;
use crate::{Cause, Finding, Severity, Symptom, lag};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum GroupCause {
    StartedAtEnd,
    OpenTransaction,
    IdleMembers,
    OffsetOutOfRange,
    PollInterval,
    SessionTimeout,
    ShortLivedMembers,
    RequestedRebalances,
    DyingAtOffset,
    RefusedSessionTimeout,
    RefusedAssignor,
    /// Any other refusal of a member that a retry cannot cure.
    RefusedJoin,
    DoubledInstanceId,
    RefusedCommits,
    AwaitedMember,
    StuckAtOffset,
    CommitsOneShort,
    FallingBehind,
    MixedSubscriptions,
    UnownedPartitions,
    AssignedTwice,
    LeftBeforeReading,
    StuckDeadLetters,
}

impl GroupCause {
    /// A heading without any data of a client.
    pub fn title(self) -> &'static str {
        match self {
            Self::StartedAtEnd => "A consumer started at the end",
            Self::OpenTransaction => "An open transaction holds consumers back",
            Self::IdleMembers => "Members have no partition",
            Self::OffsetOutOfRange => "An offset is out of range",
            Self::PollInterval => "A member polls too rarely",
            Self::SessionTimeout => "Sessions keep timing out",
            Self::ShortLivedMembers => "Members keep joining and leaving",
            Self::RequestedRebalances => "A member keeps asking for rebalances",
            Self::DyingAtOffset => "Members keep dying at the same offset",
            Self::RefusedSessionTimeout => "A session timeout is refused",
            Self::RefusedAssignor => "An assignor is refused",
            Self::RefusedJoin => "A consumer cannot join its group",
            Self::DoubledInstanceId => "Two members have one instance id",
            Self::RefusedCommits => "Commits are refused",
            Self::AwaitedMember => "A member keeps its group waiting",
            Self::StuckAtOffset => "A member does not get past an offset",
            Self::CommitsOneShort => "A commit is one record short",
            Self::FallingBehind => "A group is falling behind",
            Self::MixedSubscriptions => "Members of one group subscribe to different topics",
            Self::UnownedPartitions => "Subscribed partitions have no member",
            Self::AssignedTwice => "Two consumers of a group read one partition",
            Self::LeftBeforeReading => "A consumer left before it could read",
            Self::StuckDeadLetters => "A share group waits for its dead-letter topic",
        }
    }

    fn symptom(self) -> Symptom {
        match self {
            Self::StartedAtEnd
            | Self::OpenTransaction
            | Self::IdleMembers
            | Self::AwaitedMember
            | Self::StuckAtOffset
            | Self::FallingBehind
            | Self::MixedSubscriptions
            | Self::UnownedPartitions
            | Self::LeftBeforeReading
            | Self::StuckDeadLetters
            | Self::OffsetOutOfRange => Symptom::NoRecords,
            _ => Symptom::Rebalances,
        }
    }

    /// A [problem](Severity::Problem) of this cause.
    fn finding(
        self,
        about: About,
        client: Option<&Client>,
        age_ms: u64,
        observed: String,
        change: impl Into<String>,
    ) -> Finding {
        let who = who(client, &about);
        Finding {
            severity: Severity::Problem,
            symptom: self.symptom(),
            cause: Cause::Group(self),
            about,
            who,
            observed,
            change: change.into(),
            age_ms,
            parts: Default::default(),
        }
    }
}

fn who(client: Option<&Client>, about: &About) -> String {
    let who = client_or(client, "a consumer");
    match &about.group {
        Some(group) => format!("{who} in group {}", quoted(group)),
        None => who,
    }
}

pub(crate) fn findings(cluster: &Cluster<'_>) -> Vec<Finding> {
    let mut findings = starts::findings(cluster);
    findings.extend(reading::out_of_range(cluster));
    findings.extend(transactions::findings(cluster));
    findings.extend(refusals::findings(cluster));
    findings.extend(dead_letters::findings(cluster));
    findings.extend(assignments::assigned_twice(cluster));
    for group in cluster.groups() {
        let lags = lag::of_group(cluster, group);
        let progress = Vec::from_iter(
            lags.iter()
                .filter_map(|lag| progress::finding(cluster, lag)),
        );
        // Members that come and go at such a commit are not dying of its record.
        let one_short = Cause::Group(GroupCause::CommitsOneShort);
        if !(progress.iter()).any(|it| it.cause == one_short && it.severity.counts()) {
            findings.extend(members::finding(cluster, group, &lags));
        }
        findings.extend(progress);
        findings.extend(waits::findings(group));
        findings.extend(assignments::findings(cluster, group));
        findings.extend(subscriptions::finding(cluster, group));
    }
    // The members of a group, and the partitions of a topic, have their problem in common.
    findings.sort_by(|a, b| (a.cause, &a.about, a.severity).cmp(&(b.cause, &b.about, b.severity)));
    findings.dedup_by(|a, b| (a.cause, &a.about) == (b.cause, &b.about));
    findings
}
