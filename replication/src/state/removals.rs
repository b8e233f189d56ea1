//! The rules that keep replicas equal although compaction removes tombstones and transaction markers. The README of
//! this crate explains them.
//!
//! # Example
//!
//! A follower's log ends at 10 and has a value of the key `a`. Its leader had a tombstone for `a` at offset 15, has
//! removed it, and says "removed below 16". The follower empties its log and copies from the start. When it passes 10
//! again, the leader's version is still the one with which it began, so it goes on.

use highwater_storage::BrokerId;
use highwater_storage::log::{CopySource, Removals};

use super::steps::{CopyCause, LogChange};

/// A follower that makes no progress is waited for about so many times `replica.lag.time.max.ms`.
const LAGS_OF_PATIENCE: i64 = 10;

/// What a leader says about the log from which it has read a follower's records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeaderRemovals {
    /// See [`Removals::removed_end`].
    pub(crate) removed_end: i64,
    /// See [`Removals::version`].
    pub(crate) version: u64,
    /// The records below this offset have displaced all earlier ones of their keys.
    pub(crate) cleaner_offset: i64,
    /// No replica is to remove a tombstone or marker from this offset on.
    pub(crate) limit: i64,
    /// A copy that reaches this offset is a whole table. `None` from Apache Kafka.
    pub(crate) whole_from: Option<i64>,
    /// The leader has removed a stand-in marker at this offset, since the lost segment is back.
    pub(crate) restored_offset: Option<i64>,
}

impl LeaderRemovals {
    /// What holds for a leader that says nothing: its log is not compacted, or it does not know the field.
    pub(crate) const NONE: Self = Self {
        removed_end: 0,
        version: Removals::NO_VERSION,
        cleaner_offset: 0,
        limit: i64::MAX,
        whole_from: None,
        restored_offset: None,
    };

    /// The value of `REMOVALS_TAG`.
    pub fn encode(&self) -> Vec<u8> {
        let fields = [
            self.removed_end,
            self.version as i64,
            self.cleaner_offset,
            self.limit,
        ];
        let fields = fields
            .into_iter()
            .chain(self.whole_from)
            .chain(self.restored_offset);
        fields.flat_map(i64::to_be_bytes).collect()
    }

    /// Reads the value of `REMOVALS_TAG`, to which a later release may append. `None` if it is too short.
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let field =
            |index: usize| Some(i64::from_be_bytes(*bytes.get(8 * index..)?.first_chunk()?));
        Some(Self {
            removed_end: field(0)?,
            version: field(1)? as u64,
            cleaner_offset: field(2)?,
            limit: field(3)?,
            whole_from: Some(field(4)?),
            restored_offset: field(5),
        })
    }

    /// Adds the leader's `restored_offset` to what it `told` otherwise.
    pub(crate) fn with_restored(told: Option<Self>, restored_offset: Option<i64>) -> Option<Self> {
        let uncompacted = Self {
            whole_from: Some(0),
            ..Self::NONE
        };
        let told = told.or(restored_offset.and(Some(uncompacted)))?;
        Some(Self {
            restored_offset,
            ..told
        })
    }

    /// The offset up to which the leader has certainly compacted, and so committed.
    pub(crate) fn compacted_end(&self) -> i64 {
        self.removed_end.max(self.cleaner_offset)
    }

    /// Whether the leader is in the middle of a removal, for which a follower whose log ends at `end_offset` waits.
    pub(crate) fn is_changing_beyond(&self, end_offset: i64) -> bool {
        end_offset < self.removed_end && self.version == Removals::NO_VERSION
    }

    /// A whole copy of this leader's log, which starts at `start_offset`.
    pub(crate) fn copy_anew(&self, cause: CopyCause, start_offset: i64) -> LogChange {
        LogChange::CopyAnew {
            cause,
            start_offset,
            replacement_offset: self.compacted_end(),
        }
    }
}

/// A follower's log, as the rules need it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnLog {
    pub(crate) start_offset: i64,
    pub(crate) end_offset: i64,
    /// Where the first transaction begins whose marker the log lacks.
    pub(crate) first_undecided_offset: Option<i64>,
    pub(crate) removals: Removals,
}

/// What a follower has to do before it takes records from its `leader`, whose log starts at `leader_start_offset` and
/// is not [changing](LeaderRemovals::is_changing_beyond). `None` if they continue its log.
pub(crate) fn removal_change(
    own: OwnLog,
    leader: LeaderRemovals,
    leader_start_offset: i64,
) -> Option<LogChange> {
    let is_behind = own.end_offset < leader.removed_end;
    let anew = || {
        leader.copy_anew(
            CopyCause::MissedRemovals(leader.removed_end),
            leader_start_offset,
        )
    };
    let is_empty = own.start_offset >= own.end_offset && own.first_undecided_offset.is_none();
    let earlier = own.removals.source;
    let same =
        earlier.filter(|it| it.version == leader.version && it.from_offset <= own.end_offset);
    let own_cleaner_offset = match earlier {
        _ if is_empty => i64::MAX,
        Some(source) => source.cleaner_offset,
        None => 0,
    };
    if is_behind && same.is_none() {
        match own.first_undecided_offset {
            _ if own_cleaner_offset < leader.removed_end => return Some(anew()),
            Some(offset) if offset > own.start_offset => {
                return Some(LogChange::StepBack(offset));
            }
            Some(_) => return Some(anew()),
            None => {}
        }
    }
    let source = CopySource {
        version: leader.version,
        from_offset: same.map_or(own.end_offset, |it| it.from_offset),
        cleaner_offset: (same.map_or(own_cleaner_offset, |it| it.cleaner_offset))
            .min(leader.cleaner_offset),
    };
    // A source outlasts its copy, since a power cut can take the log back.
    let is_useful = same.is_some() || is_behind || own.end_offset < source.cleaner_offset;
    let source = is_useful.then_some(source);
    let removed_end = if is_behind {
        leader.removed_end
    } else {
        own.removals.removed_end.min(own.end_offset)
    };
    ((removed_end, source) != (own.removals.removed_end, earlier)).then_some(
        LogChange::NoteRemovals {
            removed_end,
            source,
        },
    )
}

/// A new copy of a log, beside which the outdated log is kept, and the leader's answer that continues it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct NewCopy {
    /// Where it will end with the answer's records.
    pub(crate) next_end_offset: i64,
    /// The leader has committed the records below this offset.
    pub(crate) committed: i64,
    /// From where the copy is a whole table, if the leader says.
    pub(crate) whole_from: Option<i64>,
    pub(crate) outdated_end_offset: i64,
    /// The copy replaces the outdated log on reaching this offset.
    pub(crate) replacement_offset: i64,
    pub(crate) is_short_of_space: bool,
}

impl NewCopy {
    /// Whether the outdated log has to give its space to the copy. Not if the leader may lack some of its records.
    pub(crate) fn needs_its_space(&self) -> bool {
        self.is_short_of_space && self.committed >= self.outdated_end_offset
    }
}

/// Keeps the outdated log until the `copy` is a whole table and no older than it. That is at the latest when the copy
/// has all that is committed, or a member of the ISR would restore the outdated log when it is elected.
pub(crate) fn outdated_change(copy: NewCopy) -> Option<LogChange> {
    if copy.committed < copy.outdated_end_offset {
        return Some(LogChange::SetAsideOutdatedLog);
    }
    let whole_from = copy.whole_from.unwrap_or(copy.committed);
    let replacement_offset = whole_from.clamp(copy.outdated_end_offset, copy.committed);
    // Each change is synced, so the offset rises only when the copy is about to reach it.
    let is_too_near = copy.replacement_offset < replacement_offset
        && copy.replacement_offset <= copy.next_end_offset;
    (is_too_near || replacement_offset < copy.replacement_offset)
        .then_some(LogChange::KeepOutdatedLogUntil(replacement_offset))
}

/// A follower outside the ISR, as its leader sees it. Members need no wait: they have all that is committed.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Outsider {
    pub(crate) broker: BrokerId,
    /// -1 before its first fetch.
    pub(crate) end_offset: i64,
}

/// What a leader's wait for its followers depends on.
#[derive(Debug, Clone, Copy)]
pub(crate) struct WaitInput {
    pub(crate) now_ms: i64,
    pub(crate) replica_lag_time_max_ms: i64,
    pub(crate) delete_retention_ms: i64,
    pub(crate) log_end_offset: i64,
    pub(crate) removed_end: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Progress {
    broker: BrokerId,
    end_offset: i64,
    since_ms: i64,
    /// Whether this leader has seen it copy anything.
    has_moved: bool,
}

/// When a leader's followers outside the ISR last made progress. Removals wait for those that do.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct RemovalWait(Vec<Progress>);

impl RemovalWait {
    /// Notes how far the `outsiders` are, and returns the offset from which nothing is to be removed.
    pub(crate) fn limit(
        &mut self,
        outsiders: impl Iterator<Item = Outsider>,
        input: WaitInput,
    ) -> i64 {
        let known = std::mem::take(&mut self.0);
        let usual_ms = input
            .replica_lag_time_max_ms
            .saturating_mul(LAGS_OF_PATIENCE);
        let mut limit = i64::MAX;
        for Outsider { broker, end_offset } in outsiders {
            let has_all = end_offset >= input.log_end_offset;
            let progress = match known.iter().find(|it| it.broker == broker) {
                Some(before) if before.end_offset == end_offset && !has_all => *before,
                before => Progress {
                    broker,
                    end_offset,
                    since_ms: input.now_ms,
                    has_moved: before.is_some_and(|it| it.end_offset >= 0),
                },
            };
            // Each new leader starts over, so only progress earns the long wait that a tight throttle needs.
            let patience_ms = if progress.has_moved {
                usual_ms.max(input.delete_retention_ms)
            } else {
                usual_ms
            };
            if input.now_ms - progress.since_ms < patience_ms {
                limit = limit.min(end_offset);
            }
            self.0.push(progress);
        }
        // Any removal changes the version, on which a follower relies until it has passed the earlier removals.
        if limit < input.removed_end { 0 } else { limit }
    }
}

#[cfg(test)]
mod tests;
