//! Where each replica is and why it is behind, from what all brokers say of it.

pub(crate) mod advice;
#[cfg(test)]
mod tests;
pub(crate) mod wear;

use std::collections::{BTreeMap, BTreeSet};

use highwater_diagnosis::Report;
use highwater_diagnosis::replicas::{
    EarlierLag, Hindrance, HindranceKind, OwnReplica, PartitionState, STALL_MS,
};
use highwater_diagnosis::text::{duration, printable};
use serde::{Deserialize, Serialize};

/// A partition with the state of each replica.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PartitionReplicas {
    pub topic: String,
    pub partition: i32,
    pub leader: Option<i32>,
    pub leader_epoch: i32,
    /// The leader's. Without its answer, the highest that a replica knows.
    pub high_watermark: Option<i64>,
    pub min_insync_replicas: Option<usize>,
    /// It has a leader, and every replica that can be in sync is, with nothing in its way.
    pub is_healthy: bool,
    /// In the order of the assignment.
    pub replicas: Vec<ReplicaStatus>,
}

/// Where one replica is, and why.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplicaStatus {
    pub broker: i32,
    pub role: ReplicaRole,
    pub log_end_offset: Option<i64>,
    /// The offsets from its log end to the leader's.
    pub behind: Option<i64>,
    /// For how long at least it has been out of sync.
    pub out_of_sync_ms: Option<u64>,
    pub reason: Option<ReplicaReason>,
    /// The role and the reason in words, such as `out of sync for 4 min: no space left in /data`.
    pub state: String,
    #[serde(skip)]
    pub(crate) more: More,
}

/// What only the rules need of a replica.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct More {
    /// The reason in words.
    pub(crate) why: String,
    /// Its lag has not shrunk for [`STALL_MS`]. In a move, that counts only with an error.
    pub(crate) is_stalled: bool,
    pub(crate) away_ms: u64,
    /// It was in sync last, but may have lost records since.
    pub(crate) is_last_known: bool,
    /// It would be eligible had it not crashed, and has synced what `acks=all` asked for.
    pub(crate) is_witness: bool,
    /// A reassignment takes it away.
    pub(crate) is_leaving: bool,
    pub(crate) is_throttled: bool,
    /// Its fetches get no answer.
    pub(crate) is_cut_off: bool,
    /// The first of its damaged offsets, if no replica has a sound copy.
    pub(crate) without_copy: Option<i64>,
}

/// A replica's place in its partition, by the metadata.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ReplicaRole {
    Leader,
    InSync,
    OutOfSync,
    /// Out of sync, but it has every committed record, and so may be elected (KIP-966).
    Eligible,
    /// A reassignment adds it, and it is not in sync yet.
    Adding,
    Observer,
}

/// What holds a replica back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ReplicaReason {
    /// Its broker is fenced, and does not answer.
    BrokerDown,
    /// Its broker is not fenced, but does not answer.
    NoAnswer,
    /// Its broker answers, but is fenced or shutting down.
    Fenced,
    NoSpace,
    DiskHangs,
    /// The syncs of its disk take over 100 ms.
    SlowDisk,
    /// Its log is offline until a restart.
    LogFailed,
    /// Its log is missing, or cannot be opened.
    LogUnavailable,
    AppendFails,
    FetchFails,
    /// Its log has batches that cannot be read.
    Damaged,
    CompactionFails,
    Throttled,
    CatchingUp,
    /// Its lag has not shrunk for 30 s, and its broker knows of no error.
    Stalled,
}

impl ReplicaStatus {
    pub(crate) fn is_down(&self) -> bool {
        self.reason == Some(ReplicaReason::BrokerDown)
    }
}

/// `reports`, and those of fenced brokers that they carry.
pub(crate) fn with_fenced(reports: &[Report]) -> impl Iterator<Item = &Report> {
    reports
        .iter()
        .chain(reports.iter().flat_map(|report| &report.fenced))
}

/// What is known of the brokers.
struct Brokers<'a> {
    answering: BTreeSet<i32>,
    without_controller: BTreeSet<i32>,
    /// By the newest metadata, each with the longest time that any broker has seen.
    away_ms: BTreeMap<i32, u64>,
    /// What they say of each partition. Those with newer metadata come later.
    said: BTreeMap<(&'a str, i32), Vec<(i32, &'a PartitionState)>>,
}

impl<'a> Brokers<'a> {
    fn of(reports: &'a [Report]) -> Self {
        let told = with_fenced(reports)
            .filter_map(|report| Some((report.broker, report.replicas.as_ref()?)));
        let mut told = Vec::from_iter(told);
        told.sort_by_key(|(_, replicas)| replicas.metadata_offset);
        let mut away_ms =
            (told.last()).map_or_else(BTreeMap::new, |(_, newest)| newest.away_ms.clone());
        let mut said = BTreeMap::<_, Vec<_>>::new();
        for (broker, replicas) in told {
            for (id, longest_ms) in &mut away_ms {
                *longest_ms = replicas
                    .away_ms
                    .get(id)
                    .map_or(*longest_ms, |ms| *ms.max(longest_ms));
            }
            for (topic, states) in &replicas.topics {
                for state in states {
                    let key = (topic.as_str(), state.number);
                    said.entry(key).or_default().push((broker, state));
                }
            }
        }
        let lacks_controller = |report: &&Report| report.outages.lacks_controller;
        Self {
            answering: with_fenced(reports).map(|report| report.broker).collect(),
            without_controller: reports
                .iter()
                .filter(lacks_controller)
                .map(|report| report.broker)
                .collect(),
            away_ms,
            said,
        }
    }
}

/// The partitions that `reports` list, by topic and number.
pub fn replicas(reports: &[Report]) -> Vec<PartitionReplicas> {
    let brokers = Brokers::of(reports);
    let partitions = brokers.said.iter().filter_map(|((topic, _), said)| {
        let partition = Partition {
            brokers: &brokers,
            said,
            state: said.last()?.1,
        };
        Some(partition.view(topic))
    });
    partitions.collect()
}

struct Partition<'a> {
    brokers: &'a Brokers<'a>,
    said: &'a [(i32, &'a PartitionState)],
    /// By the newest metadata.
    state: &'a PartitionState,
}

impl Partition<'_> {
    fn own(&self, broker: i32) -> Option<&OwnReplica> {
        let (_, state) = self.said.iter().find(|(id, _)| *id == broker)?;
        state.own.as_ref()
    }

    fn leader(&self) -> Option<&OwnReplica> {
        self.own(self.state.leader?)
    }

    fn view(&self, topic: &str) -> PartitionReplicas {
        let state = self.state;
        let replicas = Vec::from_iter(state.replicas.iter().map(|id| self.status(*id)));
        let known = (state.replicas.iter()).filter_map(|id| self.own(*id)?.high_watermark);
        PartitionReplicas {
            topic: topic.to_owned(),
            partition: state.number,
            leader: state.leader,
            leader_epoch: state.epoch,
            high_watermark: (self.leader().and_then(|leader| leader.high_watermark))
                .or_else(|| known.max()),
            min_insync_replicas: state.min_isr,
            is_healthy: state.is_healthy() && replicas.iter().all(|status| status.reason.is_none()),
            replicas,
        }
    }

    fn role(&self, broker: i32) -> ReplicaRole {
        let state = self.state;
        let lists = [
            (state.leader.as_slice(), ReplicaRole::Leader),
            (&state.isr, ReplicaRole::InSync),
            (&state.observers, ReplicaRole::Observer),
            (&state.eligible, ReplicaRole::Eligible),
            (&state.adding, ReplicaRole::Adding),
        ];
        let found = lists.into_iter().find(|(ids, _)| ids.contains(&broker));
        found.map_or(ReplicaRole::OutOfSync, |(_, role)| role)
    }

    fn status(&self, broker: i32) -> ReplicaStatus {
        use ReplicaRole::{Adding, Eligible, InSync, Leader, Observer, OutOfSync};
        let (role, own, leader) = (self.role(broker), self.own(broker), self.leader());
        let is_absent = matches!(role, OutOfSync | Eligible | Adding);
        let leaders_end = leader.and_then(|leader| leader.log_end);
        let lag_of = |end: Option<i64>| Some(leaders_end?.saturating_sub(end?).max(0));
        let fetched = leader.and_then(|leader| leader.follower_ends.get(&broker).copied());
        let own_end = own.and_then(|own| own.log_end);
        // The leader has read its figures at one moment, so they fit its high watermark.
        let log_end_offset = if role == InSync {
            fetched.or(own_end)
        } else {
            own_end.or(fetched)
        };
        let earlier = leader.and_then(|leader| leader.earlier_lags.get(&broker));
        let trend = earlier.map_or(Trend::Unknown, |earlier| {
            Trend::of(*earlier, lag_of(fetched))
        });
        let away_ms = self.brokers.away_ms.get(&broker).copied();
        let rates = [own, leader]
            .into_iter()
            .filter_map(|replica| replica?.throttle);

        let words = |reason, words: &str| Some((reason, words.to_owned()));
        let hindrance = own.and_then(|own| own.hindrance.as_ref());
        let reason = match (self.brokers.answering.contains(&broker), hindrance, away_ms) {
            (false, _, Some(_)) => words(ReplicaReason::BrokerDown, "its broker is down"),
            (false, _, None) => words(ReplicaReason::NoAnswer, "its broker does not answer"),
            (true, Some(hindrance), _) => Some(hindered(hindrance)),
            (true, None, Some(_)) => words(
                ReplicaReason::Fenced,
                "its broker is fenced or shutting down",
            ),
            _ if is_absent && self.state.leader.is_some() => trend.reason(rates.min()),
            _ => None,
        };
        let (reason, why) = reason.unzip();
        let why = printable(&why.unwrap_or_default()).into_owned();

        let seen = self
            .said
            .iter()
            .filter_map(|(_, state)| state.absent_ms.get(&broker));
        let out_of_sync_ms = seen.max().copied().filter(|_| is_absent);
        let since = out_of_sync_ms.filter(|ms| *ms >= 1000);
        let since = since.map_or_else(String::new, |ms| format!(" for {}", duration(ms)));
        let mut state = match role {
            Leader => "leader".to_owned(),
            InSync => "in sync".to_owned(),
            Observer => "observer".to_owned(),
            Adding => format!("being added{since}"),
            OutOfSync => format!("out of sync{since}"),
            Eligible => format!("out of sync{since}, eligible as leader"),
        };
        if reason.is_some() {
            state = format!("{state}: {why}");
        }
        let is_leaving = self.state.removing.contains(&broker);
        let has_to_keep_up = matches!(role, OutOfSync | Eligible) && !is_leaving;
        // Without a controller, no replica can join an ISR.
        let may_join =
            (self.state.leader).is_some_and(|id| !self.brokers.without_controller.contains(&id));
        ReplicaStatus {
            broker,
            role,
            log_end_offset,
            behind: lag_of(log_end_offset),
            out_of_sync_ms,
            reason,
            state,
            more: More {
                why,
                is_stalled: trend == Trend::Stalled
                    && may_join
                    && (has_to_keep_up || hindrance.is_some()),
                away_ms: away_ms.unwrap_or(0),
                is_last_known: self.state.last_known.contains(&broker),
                is_witness: own.is_some_and(|own| own.is_witness),
                is_leaving,
                is_cut_off: hindrance
                    .is_some_and(|hindrance| hindrance.kind == HindranceKind::FetchFails),
                without_copy: own.and_then(|own| Some(own.without_copy.as_ref()?.start)),
                is_throttled: own.is_some_and(|own| own.throttle.is_some()),
            },
        }
    }
}

fn hindered(Hindrance { kind, detail }: &Hindrance) -> (ReplicaReason, String) {
    let (reason, words, joint) = match kind {
        HindranceKind::NoSpace => (ReplicaReason::NoSpace, "no space left", " in "),
        HindranceKind::DiskHangs => (ReplicaReason::DiskHangs, "its disk hangs", " in "),
        HindranceKind::SlowDisk => (ReplicaReason::SlowDisk, "its disk is slow", ": "),
        HindranceKind::LogFailed => (ReplicaReason::LogFailed, "its log has failed", ": "),
        HindranceKind::LogUnavailable => (ReplicaReason::LogUnavailable, "it has no log", ": "),
        HindranceKind::AppendFails => (ReplicaReason::AppendFails, "it cannot append", ": "),
        HindranceKind::Damaged => (ReplicaReason::Damaged, "it has damaged batches", ": "),
        HindranceKind::CompactionFails => {
            (ReplicaReason::CompactionFails, "its compaction fails", ": ")
        }
        HindranceKind::FetchFails | HindranceKind::FetchRefused => {
            (ReplicaReason::FetchFails, "its fetches fail", ": ")
        }
    };
    let joint = if detail.is_empty() { "" } else { joint };
    (
        reason,
        format!("{words}{joint}{}", detail.trim_end_matches('.')),
    )
}

/// How a follower's lag develops.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Trend {
    Unknown,
    /// By so many records a second.
    Shrinking(f64),
    Stalled,
}

impl Trend {
    /// A follower that has not fetched has no `lag`.
    fn of(earlier: EarlierLag, lag: Option<i64>) -> Self {
        match (earlier.records, lag) {
            // It has turned, but not for long enough to count as stalled.
            (Some(before), Some(now))
                if now < before && earlier.lately.is_some_and(|it| it < now) =>
            {
                Self::Unknown
            }
            (Some(before), Some(now)) if now < before => Self::Shrinking(
                before.saturating_sub(now) as f64 * 1000.0 / earlier.age_ms.max(1000) as f64,
            ),
            (None, Some(_)) => Self::Unknown,
            _ if earlier.age_ms >= STALL_MS => Self::Stalled,
            _ => Self::Unknown,
        }
    }

    fn reason(self, throttle: Option<i64>) -> Option<(ReplicaReason, String)> {
        let trend = match self {
            Self::Unknown => None,
            Self::Shrinking(rate) => {
                let decimals = if rate < 10.0 { 1 } else { 0 };
                Some((
                    ReplicaReason::CatchingUp,
                    format!("catching up by {rate:.decimals$} records/s"),
                ))
            }
            Self::Stalled => Some((ReplicaReason::Stalled, "not catching up".to_owned())),
        };
        let Some(rate) = throttle else {
            return trend;
        };
        let trend = trend.map_or_else(String::new, |(_, words)| format!(", {words}"));
        Some((
            ReplicaReason::Throttled,
            format!("throttled to {rate} bytes/s{trend}"),
        ))
    }
}
