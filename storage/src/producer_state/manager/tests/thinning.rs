//! Whom replication and recovery forget.

use std::sync::atomic::Ordering::Relaxed;

use highwater_host::memory::{Account, Bound, Growth, NodeMemory};

use super::*;

const DAY_MS: i64 = 86_400_000;
const NOW_MS: i64 = 10 * DAY_MS;
/// The producer whose transaction is open from the log's first batch on.
const OPEN: i64 = 1 << 40;

/// With a budget for so many producers.
fn within(producers: usize) -> (ProducerStateManager, Arc<ProducerMemory>) {
    let bound = Bound {
        key: "",
        limit: Some(400 * producers),
        is_set: true,
        eighths: |growth| match growth {
            Growth::Change => 11,
            Growth::Member => 10,
            _ => 8,
        },
    };
    let memory = Arc::new(ProducerMemory {
        account: Account::new(&NodeMemory::new(1 << 30), bound),
        expiration_ms: DAY_MS.into(),
        needs_room: false.into(),
        forgotten_at_work: 0.into(),
    });
    (
        ProducerStateManager::within(TopicPartition::new("t", 0), Some(&memory)),
        memory,
    )
}

/// Replicates a batch of each of so many producers, whose ids fall. Producer 0 is the latest. Returns the most that
/// were known at a time.
fn replicate(state: &mut ProducerStateManager, producers: i64, age_ms: i64) -> usize {
    state.apply(&transactional(OPEN, 0, 0, 0), &[]);
    let each = (1..=producers).map(|offset| {
        let header = data(producers - offset, 0, 0, offset, 1);
        state.apply(
            &BatchHeader {
                max_timestamp: NOW_MS - age_ms,
                ..header
            },
            &[],
        );
        state.thin_out(NOW_MS);
        state.len()
    });
    each.max().unwrap()
}

fn knows_latest(state: &ProducerStateManager, producers: i64) -> bool {
    state.has(OPEN) && (0..producers).all(|id| state.has(id))
}

#[test]
fn with_room_only_expired_producers_are_forgotten_and_not_the_latest() {
    let (mut state, _) = within(100_000);
    replicate(&mut state, 5000, DAY_MS - 1);
    assert!(knows_latest(&state, 5000));
    state.clear(0);
    assert!(replicate(&mut state, 5000, DAY_MS) < 1200);
    assert!(knows_latest(&state, 1024));
}

#[test]
fn producers_that_may_be_at_work_are_forgotten_only_above_what_a_leader_admits() {
    let (mut state, memory) = within(1000);
    replicate(&mut state, 1100, DAY_MS - 1);
    assert!(knows_latest(&state, 1100) && !memory.needs_room.load(Relaxed));
    // Timestamps in the future save nobody.
    state.clear(0);
    assert!(replicate(&mut state, 5000, -DAY_MS) <= 1350);
    assert!(knows_latest(&state, 550) && memory.needs_room.load(Relaxed));
    assert_eq!(memory.forgotten_at_work.load(Relaxed), 5001 - state.len());
    drop(state);
    assert_eq!(memory.account.used(), 0);
}

#[test]
fn a_snapshot_of_a_larger_broker_is_loaded_within_the_budget() {
    let (mut large, _) = within(100_000);
    replicate(&mut large, 5000, 0);
    let (mut small, _) = within(1000);
    small.load(&large.snapshot(), 5001, NOW_MS);
    assert!(small.len() <= 1350 && knows_latest(&small, 500));
    assert_eq!(small.first_unstable_offset(), Some(0));
}

#[test]
fn a_log_keeps_its_part_when_another_has_taken_the_memory() {
    let (mut first, memory) = within(1000);
    replicate(&mut first, 1150, 0);
    let mut second = ProducerStateManager::within(TopicPartition::new("t", 1), Some(&memory));
    replicate(&mut second, 2000, 0);
    assert!(knows_latest(&second, 200) && second.len() < 400);
    first.remove_older_half();
    assert!(knows_latest(&first, 550) && !memory.are_too_many(Growth::Minor));
}

#[test]
fn of_producers_whose_epoch_began_with_a_marker_the_latest_stay() {
    let (mut state, _) = within(100);
    for id in 0..200 {
        state.apply(&transactional(id, 0, 0, 2 * id), &[]);
        let batch = marker(id, 1, 0, 2 * id + 1, true);
        state.apply(&BatchHeader::parse(&batch).unwrap(), &batch);
    }
    state.remove_older_half();
    assert_eq!(
        Vec::from_iter(state.entries().map(|(id, _)| id)),
        Vec::from_iter(100..200)
    );
}

#[test]
fn a_log_with_few_producers_forgets_none_while_others_can_make_room() {
    let (mut large, memory) = within(20_000);
    replicate(&mut large, 23_400, 0);
    let new = |partition| {
        ProducerStateManager::within(TopicPartition::new("t", partition), Some(&memory))
    };
    let mut others = Vec::from_iter((1..500).map(new));
    replicate(&mut others[0], 300, 0);
    assert!(knows_latest(&others[0], 300) && memory.needs_room.load(Relaxed));
}
