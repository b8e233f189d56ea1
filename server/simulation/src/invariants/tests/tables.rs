//! Tables after an election that has given up records.

use std::sync::Arc;

use highwater_storage::record_batch::RecordBatchBuilder;

use super::samples::{broken, leader, with_batches};
use crate::invariants::judges::tables::Tables;
use crate::invariants::sample::{Batch, Contents};

const DIFFERENT: Option<&str> = Some("replicas have the same table");

fn batch(offset: i64, epoch: i32, key: &str, value: Option<&str>) -> Arc<Batch> {
    let mut builder = RecordBatchBuilder::new()
        .base_offset(offset)
        .leader_epoch(epoch);
    builder.append(0, Some(key.as_bytes()), value.map(str::as_bytes));
    Batch::parse_all(&builder.build().unwrap()).0.remove(0)
}

fn log(batches: &[&Arc<Batch>]) -> Contents {
    Contents {
        start_offset: 0,
        end_offset: batches.last().unwrap().next_offset(),
        batches: Arc::new(batches.iter().copied().cloned().collect()),
    }
}

/// `a`, `b` and `c` have values, and `c` and then `a` are deleted. An election loses the last tombstone, and its
/// winner, which lacks the other one, writes `d`. Judges two replicas, given which of these batches they have.
fn judge(is_damaged: bool, replicas: [&[usize]; 2]) -> Option<&'static str> {
    let batches = [
        batch(0, 0, "a", Some("")),
        batch(1, 0, "b", Some("")),
        batch(2, 0, "c", Some("")),
        batch(3, 0, "c", None),
        batch(4, 0, "a", None),
        batch(4, 1, "d", Some("")),
    ];
    let log_of = |numbers: &[usize]| log(&Vec::from_iter(numbers.iter().map(|it| &batches[*it])));
    let mut tables = Tables::default();
    let before = log_of(&[0, 1, 2, 3, 4]);
    tables.on_seen(&before, 0);
    tables.on_committed(&before, 5);
    let winner = with_batches(leader(1, &[0; 4], 4), &batches[..2]);
    tables.on_loss(&winner, is_damaged);
    let copies = [(1, log_of(replicas[0])), (2, log_of(replicas[1]))];
    broken(tables.check_stopped(&copies, 5))
}

#[test]
fn only_the_key_of_a_lost_record_may_differ() {
    assert_eq!(judge(false, [&[0, 1, 5], &[1, 5]]), None);
    assert_eq!(judge(false, [&[0, 1, 5], &[0, 5]]), DIFFERENT);
}

#[test]
fn a_tombstone_that_the_winner_lacks_still_counts_unless_a_fault_has_taken_it() {
    let replicas: [&[usize]; 2] = [&[0, 1, 2, 5], &[0, 1, 5]];
    assert_eq!(judge(false, replicas), DIFFERENT);
    assert_eq!(judge(true, replicas), None);
}

#[test]
fn a_tombstone_before_a_lost_record_of_its_key_counts_only_if_the_winner_has_it() {
    let values = [(0, Some("")), (1, None), (2, Some(""))];
    let batches = values.map(|(offset, value)| batch(offset, 0, "a", value));
    let elect = |held: usize| {
        let (mut tables, before) = (Tables::default(), log(&Vec::from_iter(&batches)));
        tables.on_seen(&before, 0);
        tables.on_committed(&before, 3);
        let winner = with_batches(leader(1, &[0; 2], 2), &batches[..held]);
        tables.on_loss(&winner, false);
        broken(tables.check(&log(&[&batches[0]]), 2))
    };
    assert_eq!([elect(1), elect(2)], [None, DIFFERENT]);
}

#[test]
fn an_unfinished_copy_does_not_lead_in_place_of_a_whole_table() {
    let batches = [(0, "a"), (1, "b"), (2, "a")].map(|(at, key)| batch(at, 0, key, Some("")));
    let elect = |end: usize, first: usize| {
        let mut tables = Tables::default();
        tables.on_seen(&log(&Vec::from_iter(&batches)), 0);
        let winner = with_batches(leader(1, &[0; 3][..end], 0), &batches[first..end]);
        tables.on_loss(&winner, false);
        broken(tables.check_first_heir(2))
    };
    assert_eq!([elect(2, 0), elect(3, 1)], [None, None]);
    assert_eq!(
        [elect(2, 1), elect(1, 0)],
        [Some("a leader has a whole table"); 2]
    );
}
