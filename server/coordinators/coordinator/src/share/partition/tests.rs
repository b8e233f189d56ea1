//! The expected ranges are those of Apache Kafka 4.4.0, where a test does not say otherwise.

use kafka_protocol::ResponseError::{self, InvalidRecordState, InvalidRequest};

use super::*;
use crate::share::stored::{StateBatch, StoredState};

pub(super) const LIMITS: Limits = Limits {
    lock_duration_ms: 30_000,
    delivery_count_limit: 5,
    max_record_locks: 2000,
    is_renew_enabled: true,
    has_dead_letters: false,
};
pub(super) const GAP: i8 = 0;
pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const REJECT: i8 = 3;
pub(super) const RENEW: i8 = 4;

pub(super) fn empty_state(start_offset: i64) -> StoredState {
    StoredState {
        state_epoch: 1,
        leader_epoch: 0,
        start_offset,
        delivery_complete_count: 0,
        batches: Vec::new(),
    }
}

struct Queue {
    partition: SharePartition,
    stored: StoredState,
    log: Vec<LogBatch>,
    limits: Limits,
    now_ms: i64,
}

impl Queue {
    fn of(batches: &[(i64, i64)]) -> Self {
        let log = batches.iter().map(|&(first_offset, last_offset)| LogBatch {
            first_offset,
            last_offset,
            is_aborted: false,
        });
        Self {
            partition: SharePartition::load(&empty_state(0), 0, &LIMITS),
            stored: empty_state(0),
            log: log.collect(),
            limits: LIMITS,
            now_ms: 0,
        }
    }

    fn with_batches_of(size: i64, batches: i64) -> Self {
        let bounds = (0..batches).map(|index| (index * size, (index + 1) * size - 1));
        Self::of(&bounds.collect::<Vec<_>>())
    }

    fn fetch_as(&mut self, member: &str, demand: Demand) -> Vec<(i64, i64, i16)> {
        let Some(wanted) = self.partition.wanted(demand.max_records, &self.limits) else {
            return Vec::new();
        };
        let read = (*wanted.start(), self.log.as_slice());
        let acquired =
            (self.partition).acquire(&member.into(), demand, read, &self.limits, self.now_ms);
        let ranges = acquired.iter();
        ranges
            .map(|one| (one.first_offset, one.last_offset, one.delivery_count))
            .collect()
    }

    fn fetch(&mut self, max_records: i64) -> Vec<(i64, i64, i16)> {
        self.fetch_as("a", demand(max_records, 500, false))
    }

    fn begin(&mut self, member: &str, ranges: &[(i64, i64, &[i8])]) -> Result<bool, ResponseError> {
        let all = ranges
            .iter()
            .map(|&(first_offset, last_offset, types)| Acknowledgement {
                first_offset,
                last_offset,
                types: types.to_vec(),
            });
        let all: Vec<_> = all.collect();
        Acknowledgement::check_form(&all, true)
            .and_then(|()| (self.partition).acknowledge(member, &all, &self.limits, self.now_ms))
            .map_err(|failure| failure.error)
    }

    fn write(&mut self, is_stored: bool) {
        let change = self.partition.begin_write().expect("a write");
        if is_stored {
            self.stored.merge(&change);
        }
        self.partition.on_written(is_stored);
    }

    fn acknowledge(&mut self, first_offset: i64, last_offset: i64, kind: i8) {
        assert_eq!(
            self.begin("a", &[(first_offset, last_offset, &[kind])]),
            Ok(true)
        );
        self.write(true);
    }

    fn pass(&mut self, ms: i64) {
        self.now_ms += ms;
        self.partition.end_locks(&self.limits, self.now_ms);
    }

    fn reload(&mut self) {
        self.partition = SharePartition::load(&self.stored, 1, &self.limits);
    }
}

pub(super) fn demand(max_records: i64, batch_size: i64, is_record_limit: bool) -> Demand {
    Demand {
        max_records,
        batch_size,
        is_record_limit,
    }
}

#[test]
fn a_fetch_is_rounded_up_to_a_batch_and_cut_by_its_batch_size() {
    assert_eq!(Queue::with_batches_of(10, 9).fetch(15), [(0, 19, 1)]);
    let cut = Queue::with_batches_of(10, 9).fetch_as("a", demand(50, 20, false));
    assert_eq!(cut, [(0, 19, 1), (20, 39, 1), (40, 49, 1)]);
    let each = Queue::with_batches_of(10, 2).fetch_as("a", demand(i32::MAX.into(), -1, false));
    assert_eq!(each, [(0, 9, 1), (10, 19, 1)]);
}

#[test]
fn a_record_limit_leaves_the_rest_of_a_batch_to_others() {
    let mut queue = Queue::with_batches_of(10, 3);
    assert_eq!(queue.fetch_as("a", demand(3, 1, true)), [(0, 2, 1)]);
    assert_eq!(queue.fetch_as("b", demand(2, 1, true)), [(3, 4, 1)]);
    assert_eq!(
        queue.begin("a", &[(5, 5, &[ACCEPT])]),
        Err(InvalidRecordState)
    );
    queue.acknowledge(0, 2, RELEASE);
    assert_eq!(queue.fetch_as("a", demand(2, 1, true)), [(0, 1, 2)]);
    let rest = queue.fetch_as("a", demand(8, 1, true));
    assert_eq!(rest, [(2, 2, 2), (5, 9, 1), (10, 11, 1)]);
}

#[test]
fn final_records_behind_an_open_one_fill_the_window() {
    let mut queue = Queue::with_batches_of(30, 10);
    queue.limits.max_record_locks = 100;
    assert_eq!(queue.fetch(500), [(0, 119, 1)]);
    queue.acknowledge(1, 119, ACCEPT);
    assert_eq!(queue.stored.delivery_complete_count, 119);
    assert_eq!(queue.partition.wanted(500, &queue.limits), None);
    queue.acknowledge(0, 0, RELEASE);
    assert_eq!(queue.fetch(500), [(0, 0, 2)]);
    queue.acknowledge(0, 0, ACCEPT);
    assert_eq!(queue.stored, empty_state(120));
    assert_eq!(queue.fetch(1), [(120, 149, 1)]);
}

#[test]
fn a_record_that_makes_consumers_fail_takes_no_other_with_it() {
    let mut queue = Queue::with_batches_of(16, 1);
    let mut deliveries = Vec::new();
    while let [(first, last, count)] = queue.fetch(500)[..] {
        deliveries.push((first, last, count));
        queue.acknowledge(
            first,
            last,
            if (first..=last).contains(&5) {
                RELEASE
            } else {
                ACCEPT
            },
        );
    }
    let mut expected = vec![(0, 15, 1), (0, 15, 2), (0, 15, 3), (0, 7, 4)];
    expected.extend((0..8).map(|offset| (offset, offset, 5)));
    expected.push((8, 15, 4));
    assert_eq!(deliveries, expected);
    assert_eq!(
        (
            queue.stored.start_offset,
            queue.partition.take_tally().over_limit
        ),
        (16, 1)
    );
}

#[test]
fn aborted_batches_are_cut_out_and_markers_stay_in() {
    let mut queue = Queue::of(&[(0, 1), (2, 2), (3, 4), (5, 5), (6, 7), (8, 8)]);
    queue.log[2].is_aborted = true;
    assert_eq!(queue.fetch(500), [(0, 2, 1), (5, 8, 1)]);
    assert_eq!(
        queue.begin(
            "a",
            &[
                (0, 2, &[ACCEPT, ACCEPT, GAP]),
                (5, 8, &[GAP, ACCEPT, ACCEPT, GAP])
            ]
        ),
        Ok(true)
    );
    queue.write(true);
    assert_eq!(queue.stored, empty_state(9));
}

#[test]
fn what_compaction_has_removed_is_a_gap_within_a_range_and_archived_before_one() {
    let far = 1 << 40;
    let mut queue = Queue::of(&[(10, 11), (15, 16), (far, far)]);
    assert_eq!(queue.fetch(500), [(10, 16, 1), (far, far, 1)]);
    queue.acknowledge(10, 16, RELEASE);
    queue.log.drain(..2);
    assert_eq!(queue.fetch(500), []);
    assert_eq!(queue.partition.start_offset(), far);
}

#[test]
fn nothing_below_the_log_start_is_delivered() {
    let mut queue = Queue::with_batches_of(10, 4);
    assert_eq!(queue.fetch(10), [(0, 9, 1)]);
    queue.partition.follow_log_start(25, &queue.limits);
    // Apache Kafka delivers from 20 on.
    assert_eq!(queue.fetch(1), [(25, 29, 1)]);
    queue.acknowledge(0, 9, RELEASE);
    assert_eq!(queue.stored.start_offset, 25);
}

#[test]
fn a_deleted_record_can_be_acknowledged_while_an_earlier_one_holds_the_start_back() {
    let mut queue = Queue::with_batches_of(10, 4);
    queue.fetch(10);
    assert_eq!(queue.begin("a", &[(0, 0, &[RELEASE])]), Ok(true));
    queue.partition.follow_log_start(25, &queue.limits);
    queue.write(true);
    assert_eq!(queue.partition.start_offset(), 0);
    assert_eq!(queue.begin("a", &[(5, 9, &[ACCEPT])]), Ok(true));
    assert_eq!(
        queue.begin("a", &[(0, 0, &[ACCEPT])]),
        Err(InvalidRecordState)
    );
}

#[test]
fn acknowledgements_are_taken_all_or_not_at_all() {
    let mut queue = Queue::with_batches_of(10, 3);
    assert_eq!(
        queue.begin("a", &[(0, 0, &[ACCEPT])]),
        Err(InvalidRecordState)
    );
    queue.fetch(10);
    queue.fetch_as("b", demand(10, 10, false));
    type Ranges<'a> = &'a [(i64, i64, &'a [i8])];
    let cases: [(Ranges<'_>, _); 10] = [
        (&[(1, 0, &[ACCEPT])], InvalidRequest),
        (&[(2, 3, &[ACCEPT]), (0, 1, &[ACCEPT])], InvalidRequest),
        (&[(0, 0, &[])], InvalidRequest),
        (&[(0, 2, &[ACCEPT, ACCEPT])], InvalidRequest),
        (&[(0, 0, &[5])], InvalidRequest),
        (&[(-1, i64::MAX, &[ACCEPT, REJECT])], InvalidRequest),
        (&[(0, i64::MAX, &[ACCEPT])], InvalidRequest),
        (&[(0, 1, &[RENEW]), (20, 20, &[ACCEPT])], InvalidRequest),
        (&[(0, 1, &[ACCEPT]), (1, 2, &[REJECT])], InvalidRecordState),
        (&[(0, 1, &[ACCEPT]), (9, 10, &[ACCEPT])], InvalidRecordState),
    ];
    for (ranges, error) in cases {
        assert_eq!(queue.begin("a", ranges), Err(error), "{ranges:?}");
    }
    assert_eq!(queue.begin("a", &[(0, 9, &[ACCEPT])]), Ok(true));
    assert_eq!(
        queue.begin("a", &[(0, 9, &[ACCEPT])]),
        Err(InvalidRecordState)
    );
    queue.write(true);
    assert_eq!(queue.begin("a", &[(0, 9, &[REJECT])]), Ok(false));
}

#[test]
fn a_lock_ends_unless_it_is_renewed() {
    let mut queue = Queue::with_batches_of(10, 1);
    queue.fetch(10);
    queue.pass(20_000);
    assert_eq!(queue.begin("a", &[(0, 4, &[RENEW])]), Ok(false));
    queue.pass(10_000);
    assert_eq!(queue.partition.next_lock_end_ms(), Some(50_000));
    assert_eq!(queue.fetch_as("b", demand(10, 10, false)), [(5, 9, 2)]);
    assert_eq!(
        queue.begin("a", &[(5, 5, &[ACCEPT])]),
        Err(InvalidRecordState)
    );
    queue.limits.is_renew_enabled = false;
    assert_eq!(
        queue.begin("a", &[(0, 4, &[RENEW])]),
        Err(InvalidRecordState)
    );
    queue.write(true);
    queue.reload();
    assert_eq!(queue.fetch(10), [(0, 4, 1), (5, 9, 2)]);
}

#[test]
fn a_record_in_transition_outlasts_its_lock_and_its_session() {
    for is_stored in [true, false] {
        let mut queue = Queue::with_batches_of(10, 1);
        queue.fetch(10);
        assert_eq!(queue.begin("a", &[(0, 9, &[ACCEPT])]), Ok(true));
        queue.partition.release_all("a", &LIMITS, 0);
        queue.pass(60_000);
        assert_eq!(queue.fetch(10), []);
        queue.write(is_stored);
        queue.pass(0);
        let expected = if is_stored { &[][..] } else { &[(0, 9, 2)] };
        assert_eq!(queue.fetch(10), expected);
    }
}

/// Apache Kafka confirms it at once, and the next leader may deliver the record again.
#[test]
fn a_late_acceptance_of_an_archived_record_waits_until_that_is_stored() {
    let mut queue = Queue::with_batches_of(1, 1);
    queue.limits.delivery_count_limit = 2;
    for _ in 0..2 {
        queue.fetch(1);
        queue.pass(30_000);
    }
    queue.write(false);
    assert_eq!(queue.begin("a", &[(0, 0, &[ACCEPT])]), Ok(true));
    queue.write(true);
    assert_eq!(queue.begin("a", &[(0, 0, &[ACCEPT])]), Ok(false));
}

#[test]
fn the_start_waits_for_dead_letters_also_after_a_load() {
    let mut queue = Queue::with_batches_of(3, 1);
    queue.limits.has_dead_letters = true;
    queue.fetch(3);
    assert_eq!(
        queue.begin("a", &[(0, 2, &[GAP, REJECT, ACCEPT])]),
        Ok(true)
    );
    assert_eq!(queue.partition.given_up().count(), 0);
    queue.write(true);
    queue.reload();
    queue.partition.follow_log_start(3, &queue.limits);
    let letter = GivenUp {
        first_offset: 1,
        last_offset: 1,
        delivery_count: 1,
        is_rejected: true,
    };
    assert_eq!(queue.partition.given_up().collect::<Vec<_>>(), [letter]);
    queue.partition.on_dead_letters_done(1, 1);
    queue.write(true);
    assert_eq!(queue.stored, empty_state(3));
}

#[test]
fn stored_batches_have_holes_and_ignore_the_borders_of_the_log_s_batches() {
    let mut queue = Queue::with_batches_of(10, 3);
    let batch = |first_offset, last_offset, state, delivery_count| StateBatch {
        first_offset,
        last_offset,
        state,
        delivery_count,
    };
    queue.stored = empty_state(2);
    queue.stored.batches = vec![
        batch(8, 14, DeliveryState::Available, 1),
        batch(0, 3, DeliveryState::Acknowledged, 1),
        batch(12, 13, DeliveryState::Archived, 1),
    ];
    queue.reload();
    assert_eq!(
        queue.fetch(500),
        [(4, 7, 1), (8, 11, 2), (14, 14, 2), (15, 29, 1)]
    );
    queue.stored.batches = vec![batch(20, i64::MAX, DeliveryState::Archived, i16::MAX)];
    queue.reload();
    assert_eq!(queue.fetch(500), [(2, 19, 1)]);
    queue.acknowledge(2, 19, ACCEPT);
    assert_eq!(queue.fetch(500), []);
}

#[test]
fn a_record_limit_ends_with_the_window() {
    let mut queue = Queue::with_batches_of(30, 10);
    queue.limits.max_record_locks = 100;
    assert_eq!(queue.fetch_as("a", demand(500, 500, true)), [(0, 99, 1)]);
    assert_eq!(queue.fetch_as("a", demand(500, 500, true)), [(100, 119, 1)]);
}

/// Apache Kafka delivers all that was stored as one batch, under one lock.
#[test]
fn after_a_load_a_fetch_gets_no_more_than_before() {
    let mut queue = Queue::with_batches_of(10, 100);
    (0..100).for_each(|_| drop(queue.fetch(10)));
    queue.partition.release_all("a", &LIMITS, 0);
    queue.write(true);
    queue.reload();
    assert_eq!(queue.fetch(15), [(0, 19, 2)]);
}

/// Apache Kafka confirms the rejection and writes no letter.
#[test]
fn a_record_that_is_deleted_while_it_is_held_can_still_get_its_dead_letter() {
    let mut queue = Queue::with_batches_of(10, 4);
    queue.limits.has_dead_letters = true;
    queue.fetch(10);
    queue.partition.follow_log_start(25, &queue.limits);
    assert_eq!(queue.fetch(1), [(25, 29, 1)]);
    queue.acknowledge(0, 9, REJECT);
    let counts = queue.partition.given_up().map(|given_up| given_up.count());
    assert_eq!(counts.sum::<u64>(), 10);
}

/// Apache Kafka counts it.
#[test]
fn a_delivery_that_was_never_sent_does_not_count() {
    let mut queue = Queue::with_batches_of(10, 1);
    let unsent = |delivery_count| Acquired {
        first_offset: 0,
        last_offset: 9,
        delivery_count,
    };
    for _ in 0..10 {
        assert_eq!(queue.fetch(10), [(0, 9, 1)]);
        queue.partition.take_back("a", &[unsent(1)]);
    }
    assert_eq!(queue.fetch(10), [(0, 9, 1)]);
    queue.pass(LIMITS.lock_duration_ms);
    assert_eq!(queue.fetch(10), [(0, 9, 2)]);
    // Neither an earlier delivery nor another member's undoes this one.
    queue.partition.take_back("a", &[unsent(1)]);
    queue.partition.take_back("b", &[unsent(2)]);
    assert_eq!(queue.fetch(10), []);
}

/// Apache Kafka delivers the whole batch.
#[test]
fn a_batch_of_very_many_records_is_delivered_in_parts_whose_state_can_be_stored() {
    let mut queue = Queue::with_batches_of(120_000, 1);
    let every_other = [RELEASE, ACCEPT].repeat(25_000);
    assert_eq!(queue.fetch(500), [(0, 49_999, 1)]);
    assert_eq!(queue.partition.wanted(500, &LIMITS), None);
    assert_eq!(queue.begin("a", &[(0, 49_999, &every_other)]), Ok(true));
    queue.write(true);
    assert_eq!(queue.stored.batches.len(), crate::share::MAX_STATE_BATCHES);
    let mut queue = Queue::with_batches_of(120_000, 1);
    for (first_offset, last_offset) in [(0, 49_999), (50_000, 99_999), (100_000, 119_999)] {
        assert_eq!(queue.fetch(500), [(first_offset, last_offset, 1)]);
        queue.acknowledge(first_offset, last_offset, ACCEPT);
    }
}
