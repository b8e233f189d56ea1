use std::sync::atomic::Ordering;

use super::harness::*;
use crate::StateMachine;
use crate::share::DeliveryState::*;
use crate::share_coordinator::operation::NO_STATE;
use crate::share_coordinator::operation::Operation::{Delete, Summary, Write};
use crate::share_coordinator::records::Kind;

/// Partition 0 has state epoch 2 and leader epoch 3, and starts at 10.
fn led(updates_per_snapshot: i32) -> World {
    let mut world = World::new(updates_per_snapshot);
    world.ask(0, initialize(2, 10)).unwrap();
    assert_eq!(world.ask(0, read(3)), Ok(state((2, 3), 10, &[])));
    world
}

/// A letter for each record from the log start on: snapshot, update or tombstone.
fn kinds(world: &World) -> String {
    let records = world.log[world.log_start..].iter();
    let letters = records.map(|record| match record.value.as_ref().map(|it| it.kind) {
        Some(Kind::Snapshot { .. }) => 's',
        Some(Kind::Update) => 'u',
        None => 't',
    });
    letters.collect()
}

#[test]
fn bad_calls_get_kafkas_errors_and_write_nothing() {
    let mut world = led(500);
    let write = |epochs| Write(state(epochs, 11, &[]));
    let of_batch = |batch| Write(state((2, 3), 10, &[batch]));
    for (partition, operation, code) in [
        (0, initialize(1, 0), 124),
        (0, initialize(-1, 0), 42),
        (0, initialize(3, -2), 42),
        (0, read(2), 74),
        (0, read(-1), 42),
        (0, write((2, 2)), 74),
        (0, write((1, 3)), 124),
        (0, write((3, 3)), 124),
        (0, write((-1, 3)), 42),
        (0, of_batch(batch(12, 11, Available, 1)), 42),
        (0, of_batch(batch(-1, 11, Available, 1)), 42),
        (0, of_batch(batch(11, 11, Available, -1)), 42),
        (1, read(0), 42),
        (1, write((0, 0)), 42),
        (-1, Summary(None), 42),
        (PARTITIONS, read(0), 42),
        (PARTITIONS, initialize(1, 0), 3),
        (PARTITIONS, Delete, 3),
        (PARTITIONS, Summary(None), 3),
    ] {
        let outcome = world.ask(partition, operation.clone());
        assert_eq!(outcome, Err(code), "{operation:?}");
    }
    assert_eq!(kinds(&world), "ss");
    for length in [0, 1 << 15] {
        let mut key = key(0);
        key.group_id = "g".repeat(length).into();
        assert!(Delete.check(&key).is_err());
    }
}

#[test]
fn only_a_read_raises_the_leader_epoch() {
    let mut world = led(500);
    world.ask(0, Write(state((2, 9), 11, &[]))).unwrap();
    assert_eq!(world.ask(0, Summary(None)), Ok(state((2, 3), 11, &[])));
    assert_eq!(world.context.writes.load(Ordering::Relaxed), 1);
}

#[test]
fn only_a_higher_state_epoch_begins_anew() {
    let mut world = led(500);
    let written = state((2, 3), 12, &[batch(14, 15, Acknowledged, 1)]);
    world.ask(0, Write(written.clone())).unwrap();
    world.ask(0, initialize(2, 10)).unwrap();
    assert_eq!(world.ask(0, read(3)), Ok(written));
    world.ask(0, initialize(3, 5)).unwrap();
    assert_eq!(world.ask(0, read(2)), Err(74));
    assert_eq!(world.ask(0, read(3)), Ok(state((3, 3), 5, &[])));
    let unknown = world.ask(0, initialize(4, -1)).unwrap();
    assert_eq!(unknown.delivery_complete_count, -1);
}

#[test]
fn no_answer_rests_on_what_is_not_committed_even_if_nothing_changes() {
    for (partition, operation) in [
        (0, read(3)),
        (0, initialize(2, 10)),
        (0, Write(state((2, 3), 10, &[]))),
        (1, Delete),
    ] {
        let mut world = led(500);
        let token = world.begin(partition, &operation);
        world.write_gathered();
        assert!(!world.replies.contains_key(&token), "{operation:?}");
    }
    let mut world = led(500);
    world.begin(0, &Delete);
    let token = world.begin(0, &read(3));
    assert!(!world.replies.contains_key(&token));
    let token = world.begin(0, &Summary(None));
    assert_eq!(world.replies[&token], Ok(state((2, 3), 10, &[])));
    world.commit_all();
    assert_eq!(world.ask(0, Summary(None)), Ok(NO_STATE));
}

#[test]
fn a_refused_change_of_the_epochs_is_undone() {
    let mut world = led(500);
    world.refuses = true;
    for operation in [initialize(5, 0), read(7), Delete] {
        assert_eq!(world.ask(0, operation), Err(15));
    }
    assert_eq!(world.ask(1, initialize(5, 0)), Err(15));
    world.refuses = false;
    assert_eq!(world.ask(0, read(3)), Ok(state((2, 3), 10, &[])));
    assert_eq!(world.ask(1, read(3)), Err(42));
}

#[test]
fn a_snapshot_follows_so_many_updates_or_one_that_kafka_would_merge_otherwise() {
    let mut world = led(2);
    for start in 11..15 {
        world.ask(0, Write(state((2, 3), start, &[]))).unwrap();
    }
    assert_eq!(kinds(&world), "ssuusu");
    let mut world = led(500);
    for (new_state, count) in [(Available, 2), (Acknowledged, 1), (Available, 3)] {
        let change = state((2, 3), 10, &[batch(20, 20, new_state, count)]);
        world.ask(0, Write(change)).unwrap();
    }
    assert_eq!(kinds(&world), "ssuss");
}

#[test]
fn a_state_is_bounded_and_its_snapshot_fits_a_batch_of_kafkas_default_size() {
    let mut world = led(0);
    let singles = (5..).map(|index| batch(2 * index, 2 * index, Available, 1));
    let singles = Vec::from_iter(singles.take(crate::share::MAX_STATE_BATCHES + 1));
    let mut write = |start, batches| world.ask(0, Write(state((2, 3), start, batches))).err();
    assert_eq!(write(10, &singles), Some(42));
    assert_eq!(write(10, &singles[1..]), None);
    assert_eq!(write(10, &singles[..1]), Some(42));
    assert_eq!(write(11, &[]), None);
    assert!(world.log.last().unwrap().size() + (1 << 15) < 1 << 20);
}

#[test]
fn an_idle_log_shrinks_to_a_snapshot_for_each_state_and_then_has_no_timer() {
    assert_eq!(World::new(500).shard.next_deadline_ms(), None);
    let mut world = led(500);
    for partition in [1, 2] {
        world.ask(partition, initialize(1, 0)).unwrap();
    }
    world.ask(0, Write(state((2, 3), 11, &[]))).unwrap();
    world.ask(1, Delete).unwrap();
    world.settle();
    assert_eq!(kinds(&world), "ss");
    world.reload_from(world.log_start);
    assert_eq!(world.ask(0, Summary(None)), Ok(state((2, 3), 11, &[])));
    for partition in [0, 2] {
        world.ask(partition, Delete).unwrap();
    }
    world.settle();
    assert_eq!(kinds(&world), "");
}

#[test]
fn the_states_of_a_deleted_topic_go_at_once_or_at_the_load_or_when_the_log_takes_it() {
    for (is_loaded, refuses) in [(true, false), (false, false), (true, true)] {
        let mut world = led(500);
        world.has_topic.store(false, Ordering::Relaxed);
        world.refuses = refuses;
        if is_loaded {
            let effects = world.shard.drop_deleted_topics();
            world.carry_out(effects);
        } else {
            world.reload_from(0);
        }
        world.refuses = false;
        world.commit_all();
        assert_eq!(kinds(&world), if refuses { "ss" } else { "sst" });
        world.settle();
        assert_eq!((world.shard.share_partitions(), &*kinds(&world)), (0, ""));
    }
}
