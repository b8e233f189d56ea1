//! The recent rebalances of groups, and their causes.

use std::collections::VecDeque;
use std::fmt;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

use serde::{Deserialize, Serialize};

use crate::Client;
use crate::text::clip;

/// The memory of one [`History`], which is enough for about 250 rebalances.
const MAX_BYTES: usize = 64 << 10;
const KEPT_MS: i64 = 60 * 60_000;
/// How many members may be between their first request and their join.
const MAX_RETURNING: usize = 32;

/// A change of a group that calls for a new assignment, or that only static membership keeps from doing so.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rebalance {
    pub age_ms: u64,
    pub cause: RebalanceCause,
    /// `None` if no member is the cause, or the caller may not know who it is.
    pub client: Option<Client>,
    /// The [`member_key`].
    pub member: u64,
    pub session_timeout_ms: u64,
    /// `max.poll.interval.ms`; 0 in a share group.
    pub rebalance_timeout_ms: u64,
    /// Whether the member uses the classic protocol, and so chooses its session timeout.
    pub is_classic: bool,
    /// What a member had when it went. A report has only the partitions whose offset has not moved since.
    pub held: Vec<HeldPartitions>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldPartitions {
    pub topic: String,
    /// Each with its committed offset.
    pub partitions: Vec<(i32, Option<i64>)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RebalanceCause {
    Joined,
    /// It joined on the connection of an earlier member, so it is the same process.
    Returned,
    Left,
    /// It left, and gave this as its reason (KIP-800).
    PollTimeout,
    SessionTimeout,
    RebalanceTimeout,
    Replaced,
    Requested,
    TopicsChanged,
    #[default]
    Coordinator,
}

impl RebalanceCause {
    /// Why a member leaves that gives this `reason`. The text itself is not kept, because it may name topics.
    pub fn of_leave(reason: &str) -> Self {
        if reason.contains("poll timeout") {
            Self::PollTimeout
        } else {
            Self::Left
        }
    }

    pub fn is_arrival(self) -> bool {
        matches!(self, Self::Joined | Self::Returned)
    }

    pub fn is_departure(self) -> bool {
        self.is_unannounced() || matches!(self, Self::Left | Self::PollTimeout | Self::Replaced)
    }

    pub fn is_unannounced(self) -> bool {
        matches!(self, Self::SessionTimeout | Self::RebalanceTimeout)
    }
}

impl fmt::Display for RebalanceCause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Joined => "a member joined",
            Self::Returned => "a member that had dropped out joined again",
            Self::Left => "a member left",
            Self::PollTimeout => "a member exceeded max.poll.interval.ms",
            Self::SessionTimeout => "a member's session timed out",
            Self::RebalanceTimeout => "a member exceeded its rebalance timeout",
            Self::Replaced => "a static member was replaced",
            Self::Requested => "a member changed its subscription or asked for a new assignment",
            Self::TopicsChanged => "the group's topics or settings changed",
            Self::Coordinator => "the coordinator needed a new assignment",
        })
    }
}

/// Stands for a member id, which may be long and contains the client id.
pub fn member_key(member_id: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(member_id)
}

/// The latest rebalances of any number of groups, in bounded memory.
#[derive(Debug, Default)]
pub struct History {
    entries: VecDeque<Entry>,
    bytes: usize,
    returning: VecDeque<u64>,
}

#[derive(Debug)]
struct Entry {
    group: String,
    at_ms: i64,
    rebalance: Rebalance,
}

impl Entry {
    fn bytes(&self) -> usize {
        let client = self.rebalance.client.as_ref();
        let held = self.rebalance.held.iter();
        let held = held.map(|it| size_of_val(it) + it.topic.len() + size_of_val(&*it.partitions));
        size_of::<Self>()
            + self.group.len()
            + client.map_or(0, |client| client.id.len() + client.host.len())
            + held.sum::<usize>()
    }
}

impl History {
    /// Has the next join of this member recorded as [`RebalanceCause::Returned`].
    pub fn expect_return(&mut self, member_id: &str) {
        self.returning.truncate(MAX_RETURNING - 1);
        self.returning.push_front(member_key(member_id));
    }

    pub fn record(&mut self, group: &str, mut rebalance: Rebalance, now_ms: i64) {
        if rebalance.cause == RebalanceCause::Joined && self.returning.contains(&rebalance.member) {
            self.returning.retain(|member| *member != rebalance.member);
            rebalance.cause = RebalanceCause::Returned;
        }
        let entry = Entry {
            group: clip(group),
            at_ms: now_ms,
            rebalance,
        };
        self.bytes += entry.bytes();
        while self.bytes > MAX_BYTES
            && let Some(old) = self.entries.remove(self.displaced_by(&entry))
        {
            self.bytes -= old.bytes();
        }
        self.entries.push_back(entry);
    }

    /// The index of the oldest entry. But a group or client that has half of the memory displaces only its own.
    fn displaced_by(&self, new: &Entry) -> usize {
        let is_own =
            |old: &Entry| old.group == new.group || old.rebalance.client == new.rebalance.client;
        let own = self.entries.iter().filter(|old| is_own(old));
        if own.map(Entry::bytes).sum::<usize>() > MAX_BYTES / 2 {
            self.entries.iter().position(is_own).unwrap_or(0)
        } else {
            0
        }
    }

    /// The rebalances with the [clipped](clip) ids of their groups, oldest first.
    pub fn recent(&self, now_ms: i64) -> impl Iterator<Item = (&str, Rebalance)> {
        let recent = (self.entries.iter()).filter(move |entry| now_ms - entry.at_ms < KEPT_MS);
        recent.map(move |entry| {
            let rebalance = Rebalance {
                age_ms: now_ms.abs_diff(entry.at_ms),
                ..entry.rebalance.clone()
            };
            (entry.group.as_str(), rebalance)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn join_of(client_id: &str) -> Rebalance {
        Rebalance {
            cause: RebalanceCause::Joined,
            client: Some(Client {
                id: client_id.to_owned(),
                ..Client::default()
            }),
            ..Rebalance::default()
        }
    }

    #[test]
    fn a_flood_of_one_group_or_one_client_displaces_nobody_else() {
        for has_many_groups in [false, true] {
            let mut history = History::default();
            history.record("quiet", join_of("quiet"), 0);
            for number in 0..2000 {
                let mut names = ["loud".to_owned(), number.to_string()];
                names.rotate_left(usize::from(has_many_groups));
                history.record(&names[0], join_of(&names[1]), number);
            }
            assert!(history.entries.iter().map(Entry::bytes).sum::<usize>() <= MAX_BYTES);
            assert_eq!(history.recent(2000).next().unwrap().0, "quiet");
            assert_eq!(history.recent(2000 + KEPT_MS).count(), 0);
        }
    }
}
