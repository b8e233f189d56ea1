//! Finds the fetched records that the consumer has acquired, and collects their acknowledgements.

use highwater_wire::messages::share_fetch_response::AcquiredRecords;

use crate::consumer::Fetched;

/// The protocol's type of acknowledgement for an offset without a record.
const GAP: i8 = 0;

/// The outcome of processing a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Acknowledgement {
    /// The record was processed.
    Accept = 1,
    /// The record should be delivered again, up to the group's delivery limit.
    Release = 2,
    /// The record cannot be processed, and must not be delivered again.
    Reject = 3,
}

/// Consecutive offsets with one type of acknowledgement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Run {
    pub(super) first: i64,
    pub(super) last: i64,
    pub(super) type_: i8,
}

/// Sorts the runs by offset, as the leader requires, and merges adjacent runs of the same type.
pub(super) fn joined(mut runs: Vec<Run>) -> Vec<Run> {
    runs.sort_by_key(|run| run.first);
    runs.dedup_by(|next, run| {
        let follows = run.type_ == next.type_ && run.last.checked_add(1) == Some(next.first);
        if follows {
            run.last = next.last;
        }
        follows
    });
    runs
}

/// The records that are acquired, each with its delivery count, and the acquired offsets that have no record: markers,
/// and what compaction has removed. Whole batches are sent, so other records in them may be another member's.
pub(super) fn sort_out(
    records: Vec<Fetched>,
    acquired: &[AcquiredRecords],
) -> (Vec<(Fetched, i16)>, Vec<Run>) {
    let (mut own, mut gaps) = (Vec::new(), Vec::new());
    let mut gap = |first, last| {
        if first <= last {
            let type_ = GAP;
            gaps.push(Run { first, last, type_ });
        }
    };
    let mut ranges = Vec::from_iter(acquired);
    ranges.sort_by_key(|range| range.first_offset);
    let mut records = records.into_iter().peekable();
    for range in ranges {
        let mut next = range.first_offset;
        while let Some(fetched) = records.next_if(|it| it.record.offset <= range.last_offset) {
            let offset = fetched.record.offset;
            if offset >= next {
                gap(next, offset.saturating_sub(1));
                next = offset.saturating_add(1);
                own.push((fetched, range.delivery_count));
            }
        }
        gap(next, range.last_offset);
    }
    (own, gaps)
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::{Record, TimestampType};

    use super::*;

    fn runs(runs: &[(i64, i64, i8)]) -> Vec<Run> {
        let run = |&(first, last, type_)| Run { first, last, type_ };
        runs.iter().map(run).collect()
    }

    #[test]
    fn only_acquired_records_are_handed_on_and_the_other_acquired_offsets_are_gaps() {
        let record = |offset| Fetched {
            record: Record {
                offset,
                timestamp: 0,
                key: None,
                value: None,
                headers: Vec::new(),
            },
            timestamp_type: TimestampType::CreateTime,
        };
        let range = |(first_offset, last_offset, delivery_count)| AcquiredRecords {
            first_offset,
            last_offset,
            delivery_count,
        };
        let (own, gaps) = sort_out(
            [0, 1, 2, 5, 6, 9, 11].map(record).to_vec(),
            &[(1, 5, 2), (8, 10, 1), (20, i64::MAX, 1)].map(range),
        );
        let own = Vec::from_iter(own.iter().map(|(it, count)| (it.record.offset, *count)));
        assert_eq!(own, [(1, 2), (2, 2), (5, 2), (9, 1)]);
        let expected = [(3, 4, 0), (8, 8, 0), (10, 10, 0), (20, i64::MAX, 0)];
        assert_eq!(gaps, runs(&expected));
    }

    #[test]
    fn neighbours_of_one_type_are_one_run() {
        let given = [(3, 4, 0), (0, 0, 1), (1, 1, 1), (2, 2, 1), (6, 6, 0)];
        let expected = [(0, 2, 1), (3, 4, 0), (6, 6, 0)];
        assert_eq!(joined(runs(&given)), runs(&expected));
    }
}
