//! The leader epochs of a partition's log, by which a stored state is matched with the log of a new leader.
//!
//! An unclean election or a power failure can remove records from the end of a log, and new records then take their
//! offsets. Two logs that have the same epoch at an offset are equal up to that offset (KIP-101), so the epochs of the
//! log that a group has read show which part of its state still holds.
//!
//! # Example
//!
//! ```text
//! the log that the group has read    epoch 0 from offset 0
//! the log of the new leader          epoch 0 from offset 0, epoch 2 from offset 5
//! ```
//!
//! The logs diverge at offset 5. What the group has stored about the offsets from 5 on is about lost records.

/// How many of a log's latest epochs are kept.
const MAX_EPOCHS: usize = 1000;
const ENTRY_BYTES: usize = 12;
/// The start of an epoch of which only the number is known.
const UNKNOWN_START: i64 = i64::MAX;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct EpochStart {
    epoch: i32,
    start_offset: i64,
}

/// The latest leader epochs of a log with their start offsets. There is at least one, and both numbers ascend.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogEpochs(Box<[EpochStart]>);

impl LogEpochs {
    /// Takes pairs of an epoch and its start offset. `None` if there is none, or they are negative or do not ascend.
    pub fn new(starts: &[(i32, i64)]) -> Option<Self> {
        let starts = &starts[starts.len().saturating_sub(MAX_EPOCHS)..];
        let (first_epoch, first_offset) = *starts.first()?;
        let ascend = starts.is_sorted_by(|one, next| one.0 < next.0 && one.1 < next.1);
        let entries = starts.iter().map(|&(epoch, start_offset)| EpochStart {
            epoch,
            start_offset,
        });
        (ascend && first_epoch >= 0 && first_offset >= 0).then(|| Self(entries.collect()))
    }

    /// A log of which nothing is known but that it is the leader's in `epoch`.
    pub fn of_leader(epoch: i32) -> Self {
        Self(Box::new([EpochStart {
            epoch: epoch.max(0),
            start_offset: UNKNOWN_START,
        }]))
    }

    /// The value of `LOG_EPOCHS_TAG`: an int32 and an int64 for each epoch.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.encoded_len());
        for entry in &self.0 {
            out.extend(entry.epoch.to_be_bytes());
            out.extend(entry.start_offset.to_be_bytes());
        }
        out
    }

    /// The length of what [`Self::encode`] returns.
    pub(crate) fn encoded_len(&self) -> usize {
        self.0.len() * ENTRY_BYTES
    }

    /// Reads what [`Self::encode`] has written; `None` for anything else.
    pub fn decode(mut bytes: &[u8]) -> Option<Self> {
        if bytes.len() > MAX_EPOCHS * ENTRY_BYTES {
            return None;
        }
        let mut starts = Vec::new();
        while !bytes.is_empty() {
            let (epoch, rest) = bytes.split_first_chunk()?;
            let (start_offset, rest) = rest.split_first_chunk()?;
            starts.push((
                i32::from_be_bytes(*epoch),
                i64::from_be_bytes(*start_offset),
            ));
            bytes = rest;
        }
        Self::new(&starts)
    }

    /// The epoch of the leader that has this log.
    pub fn leader_epoch(&self) -> i32 {
        self.0[self.0.len() - 1].epoch
    }

    /// A copy with at most the latest `count` epochs, and at least one.
    #[must_use]
    pub fn latest(&self, count: usize) -> Self {
        Self(self.0[self.0.len().saturating_sub(count.max(1))..].into())
    }

    /// The start of the first epoch above `epoch`; `i64::MAX` if there is none.
    pub fn end_of(&self, epoch: i32) -> i64 {
        let later = self.0.get(self.0.partition_point(|it| it.epoch <= epoch));
        later.map_or(i64::MAX, |it| it.start_offset)
    }

    /// The first offset at which this log may have another record than the log of an `earlier` leader had. A clean
    /// election keeps all committed records, so that offset is then not below the earlier leader's high watermark.
    pub(crate) fn divergence_from(&self, earlier: &Self) -> i64 {
        let is_common = |entry: &&EpochStart| {
            let found = self.0.binary_search_by_key(&entry.epoch, |it| it.epoch);
            found.is_ok()
        };
        if let Some(common) = earlier.0.iter().rfind(is_common) {
            return self.end_of(common.epoch).min(earlier.end_of(common.epoch));
        }
        // Nothing is known of the offsets below the first epoch of either log.
        let oldest = earlier.0[0];
        let known_to_differ = self.end_of(oldest.epoch).min(oldest.start_offset);
        known_to_differ.max(self.0[0].start_offset)
    }

    /// How far the leader of `epoch` can have read in this log if it did not report its later epochs. A reassignment
    /// raises the epoch by one and may keep the leader, so each directly following epoch may be that leader's too. The
    /// current epoch is not, since its leader reports it.
    pub(crate) fn reach_of(&self, epoch: i32) -> i64 {
        let mut reached = epoch.max(self.0[0].epoch);
        for entry in &self.0[..self.0.len() - 1] {
            if entry.epoch - 1 == reached {
                reached = entry.epoch;
            }
        }
        self.end_of(reached.min(epoch.max(self.leader_epoch() - 1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log(starts: &[(i32, i64)]) -> LogEpochs {
        LogEpochs::new(starts).unwrap()
    }

    #[test]
    fn logs_diverge_where_the_first_of_them_leaves_their_last_common_epoch() {
        let divergence = |earlier, later| log(later).divergence_from(&log(earlier));
        assert_eq!(divergence(&[(0, 0)], &[(0, 0)]), i64::MAX);
        assert_eq!(divergence(&[(0, 0)], &[(0, 0), (2, 5), (4, 20)]), 5);
        // The first leader is back, with records that the second never had.
        assert_eq!(divergence(&[(0, 0), (2, 5)], &[(0, 0), (4, 9)]), 5);
        // The earlier leader has written nothing.
        assert_eq!(divergence(&[(0, 0), (2, 9)], &[(0, 0), (4, 9)]), 9);
        // Retention has removed the common epochs, from one log or the other.
        assert_eq!(divergence(&[(0, 0)], &[(3, 50), (4, 60)]), 50);
        assert_eq!(divergence(&[(2, 50)], &[(0, 0), (4, 90)]), 50);
        // The new leader has lost its whole log.
        assert_eq!(divergence(&[(2, 50)], &[(4, 0)]), 0);
        let later = log(&[(0, 0), (4, 9)]);
        assert_eq!(later.divergence_from(&LogEpochs::of_leader(3)), 9);
    }

    #[test]
    fn a_leader_may_have_read_on_through_consecutive_epochs_but_not_into_the_current_one() {
        let epochs = log(&[(2, 10), (3, 20), (4, 30), (6, 40), (7, 50)]);
        let reaches = [0, 2, 4, 5, 6, 7].map(|epoch| epochs.reach_of(epoch));
        assert_eq!(reaches, [40, 40, 40, 50, 50, i64::MAX]);
        assert_eq!(log(&[(4, 3)]).reach_of(0), 3);
    }

    #[test]
    fn only_what_was_encoded_is_decoded() {
        let many = Vec::from_iter((0..2000).map(|epoch| (epoch, i64::from(epoch))));
        for epochs in [log(&many), log(&many).latest(2), LogEpochs::of_leader(3)] {
            assert_eq!(LogEpochs::decode(&epochs.encode()), Some(epochs));
        }
        assert_eq!(log(&many).leader_epoch(), 1999);
        let one = log(&[(1, 1)]).encode();
        let too_many = [one.clone(), log(&many).encode()].concat();
        for bytes in [&[][..], &one[..11], &one.repeat(2), &[0xff; 12], &too_many] {
            assert_eq!(LogEpochs::decode(bytes), None);
        }
    }
}
