//! The history of a copy of the metadata: where each epoch starts, and the checksum of its first batch. Pure.
//!
//! Epochs and offsets identify records only while the controllers forget nothing. After a majority of them was emptied or
//! restored from a backup, both are used again for other records. The first batch of an epoch holds its leader and the
//! time, and no leader resumes an epoch after a restart, so that batch's checksum tells two uses of an epoch apart.

use serde::{Deserialize, Serialize};

use super::SnapshotId;

/// What every message about lost or diverged metadata ends with.
pub const RECOVERY_HINT: &str = "stop all nodes and rebuild the quorum from the most complete copy of the \
    metadata with `highwater recover-metadata` (see its --help)";
/// Epochs that are remembered, beside the very first batch.
const MAX_EPOCHS: usize = 256;

/// The first known record of an epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct EpochStart {
    epoch: i32,
    offset: i64,
    /// Of the epoch's first batch; `None` when a snapshot without a history has replaced that batch.
    checksum: Option<u32>,
}

/// Identifies the committed records of a copy of the metadata. Its encoding is stored in snapshots and sent to other
/// nodes: fields must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct History {
    /// Checksum of the batch at offset 0.
    origin: Option<u32>,
    /// The latest epochs, oldest first.
    epochs: Vec<EpochStart>,
    end_offset: i64,
}

impl History {
    /// What the id of a snapshot implies, for one that Apache Kafka or an earlier release wrote.
    pub(crate) fn of_snapshot_id(id: &SnapshotId) -> Self {
        let last = (id.end_offset > 0).then(|| EpochStart {
            epoch: id.epoch,
            offset: id.end_offset - 1,
            checksum: None,
        });
        Self {
            origin: None,
            epochs: last.into_iter().collect(),
            end_offset: id.end_offset,
        }
    }

    /// Adds the batch that comes next and ends before `end_offset`.
    pub fn push(&mut self, epoch: i32, checksum: u32, end_offset: i64) {
        let offset = std::mem::replace(&mut self.end_offset, end_offset);
        if offset == 0 {
            self.origin = Some(checksum);
        }
        if self.epochs.last().is_some_and(|last| last.epoch == epoch) {
            return;
        }
        if self.epochs.len() >= MAX_EPOCHS {
            self.epochs.remove(0);
        }
        self.epochs.push(EpochStart {
            epoch,
            offset,
            checksum: Some(checksum),
        });
    }

    /// Offset after the last record.
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// The epoch of the record at `offset`, if it is known.
    pub fn epoch_at(&self, offset: i64) -> Option<i32> {
        self.start_of(offset).map(|start| start.epoch)
    }

    /// The first offset at which the two are known to differ; `None` when one may be a prefix of the other.
    pub fn divergence(&self, other: &Self) -> Option<i64> {
        if differ(self.origin, other.origin) {
            return Some(0);
        }
        let first = |one: &Self, other: &Self| {
            let start = one.epochs.iter().find(|start| other.contradicts(start));
            start.map(|start| start.offset)
        };
        first(self, other)
            .into_iter()
            .chain(first(other, self))
            .min()
    }

    fn start_of(&self, offset: i64) -> Option<&EpochStart> {
        let count = self.epochs.partition_point(|start| start.offset <= offset);
        self.epochs[..count]
            .last()
            .filter(|_| offset < self.end_offset)
    }

    fn contradicts(&self, start: &EpochStart) -> bool {
        if start.offset >= self.end_offset {
            // Epochs only rise, and each starts once.
            return self.epochs.last().is_some_and(|last| {
                start.epoch < last.epoch || (start.epoch == last.epoch && start.checksum.is_some())
            });
        }
        self.start_of(start.offset)
            .is_some_and(|own| own.epoch != start.epoch || differ(own.checksum, start.checksum))
    }
}

/// Whether both checksums are known and not the same.
fn differ(one: Option<u32>, other: Option<u32>) -> bool {
    one.zip(other).is_some_and(|(one, other)| one != other)
}

/// What a controller adds to a Fetch response whose request has `HISTORY_TAG`.
#[derive(Debug, Serialize, Deserialize)]
pub struct ControllerHistory {
    /// Whether it is the active controller.
    pub is_active: bool,
    /// The history of its copy of the metadata.
    pub history: History,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// One batch of one record for each pair of epoch and checksum.
    fn history(batches: &[(i32, u32)]) -> History {
        extended(History::default(), batches)
    }

    fn extended(mut history: History, batches: &[(i32, u32)]) -> History {
        for (epoch, checksum) in batches {
            history.push(*epoch, *checksum, history.end_offset + 1);
        }
        history
    }

    #[test]
    fn copies_of_one_log_never_diverge_wherever_they_start_and_end() {
        let log = [(1, 1), (1, 2), (3, 3), (4, 4), (4, 5), (4, 6), (9, 7)];
        let mut copies = Vec::new();
        for end in 0..=log.len() {
            copies.push(history(&log[..end]));
            for start in 1..=end {
                let id = SnapshotId {
                    end_offset: start as i64,
                    epoch: log[start - 1].0,
                };
                copies.push(extended(History::of_snapshot_id(&id), &log[start..end]));
            }
        }
        for one in &copies {
            for other in &copies {
                assert_eq!(one.divergence(other), None, "{one:?} and {other:?}");
            }
        }
    }

    #[test]
    fn a_second_history_is_found_whether_shorter_or_longer() {
        let old = history(&[(1, 1), (1, 2), (2, 3), (2, 4)]);
        let cases: [(&[(i32, u32)], i64); 5] = [
            (&[(1, 9)], 0),
            (&[(1, 1), (2, 9)], 1),
            (&[(1, 1), (1, 2), (2, 9)], 2),
            (&[(1, 1), (1, 2), (2, 9), (2, 4), (2, 5), (3, 6)], 2),
            (&[(1, 1), (1, 2), (2, 3), (3, 9), (3, 10)], 3),
        ];
        for (batches, offset) in cases {
            assert_eq!(old.divergence(&history(batches)), Some(offset));
            assert_eq!(history(batches).divergence(&old), Some(offset));
        }
    }

    #[test]
    fn the_size_is_bounded_and_the_origin_is_kept() {
        let log: Vec<_> = (1..1000).map(|epoch| (epoch, epoch as u32)).collect();
        let long = history(&log);
        assert_eq!(long.epochs.len(), MAX_EPOCHS);
        assert_eq!(long.divergence(&history(&log[..5])), None);
        assert_eq!(long.divergence(&history(&[(1, 9)])), Some(0));
    }
}
