//! A state meets the log of a new leader, which may have lost records.

use std::sync::atomic::Ordering;

use super::harness::*;
use crate::share::DeliveryState::*;
use crate::share::{LogEpochs, StoredState};
use crate::share_coordinator::operation::Operation::{self, Summary, Write};
use crate::share_coordinator::state::Origin;

fn read_with(starts: &[(i32, i64)]) -> Operation {
    let epochs = LogEpochs::new(starts).unwrap();
    Operation::Read {
        leader_epoch: epochs.leader_epoch(),
        epochs: Some(epochs),
    }
}

fn start_with(world: &mut World, starts: &[(i32, i64)]) -> i64 {
    world.ask(0, read_with(starts)).unwrap().start_offset
}

/// The leader of epoch 0 has done the offsets below 10.
fn at_ten() -> World {
    let mut world = World::new(500);
    world.ask(0, initialize(1, 0)).unwrap();
    world.ask(0, read_with(&[(0, 0)])).unwrap();
    world.ask(0, Write(state((1, 0), 10, &[]))).unwrap();
    world
}

/// Loads the records as an earlier release would have written them.
fn reload_without_origins(world: &mut World) {
    for value in world.log.iter_mut().flat_map(|record| &mut record.value) {
        value.origin = Origin::LeaderEpoch;
    }
    world.reload_from(world.log_start);
}

#[test]
fn a_state_goes_back_once_and_only_as_far_as_records_were_lost() {
    assert_eq!(start_with(&mut at_ten(), &[(0, 0), (1, 10), (5, 30)]), 10);
    let mut world = at_ten();
    let log = [(0, 0), (1, 2), (5, 30)];
    assert_eq!(start_with(&mut world, &log), 2);
    assert_eq!(world.ask(0, Write(state((1, 0), 10, &[]))), Err(74));
    world.reload_from(0);
    assert_eq!(world.ask(0, Summary(None)), Ok(state((1, 5), 2, &[])));
    world.ask(0, Write(state((1, 5), 40, &[]))).unwrap();
    assert_eq!(start_with(&mut world, &log), 40);
}

#[test]
fn the_batches_below_the_loss_stay_and_a_summary_shows_what_a_read_would() {
    let mut world = at_ten();
    let batches = [
        batch(11, 11, Available, 2),
        batch(12, 17, Acknowledged, 1),
        batch(19, 19, Archiving, 1),
    ];
    world.ask(0, Write(state((1, 0), 10, &batches))).unwrap();
    let (log, written) = ([(0, 0), (2, 15)], world.log.len());
    let summary = world.ask(0, Summary(LogEpochs::new(&log))).unwrap();
    assert_eq!(
        (summary.start_offset, summary.delivery_complete_count),
        (10, 3)
    );
    assert_eq!(world.log.len(), written);
    let expected = StoredState {
        delivery_complete_count: 3,
        ..state((1, 2), 10, &[batches[0], batch(12, 14, Acknowledged, 1)])
    };
    assert_eq!(world.ask(0, read_with(&log)), Ok(expected));
}

#[test]
fn the_epochs_outlast_pruning_and_show_the_return_of_an_earlier_leader() {
    let mut world = at_ten();
    assert_eq!(start_with(&mut world, &[(0, 0), (1, 2)]), 2);
    world.ask(0, Write(state((1, 1), 14, &[]))).unwrap();
    world.settle();
    world.reload_from(world.log_start);
    assert_eq!(start_with(&mut world, &[(0, 0), (2, 20)]), 2);
}

#[test]
fn a_read_that_the_log_refuses_leaves_the_loss_to_the_next() {
    let mut world = at_ten();
    world.refuses = true;
    assert_eq!(world.ask(0, read_with(&[(0, 0), (1, 2)])), Err(15));
    world.refuses = false;
    assert_eq!(start_with(&mut world, &[(0, 0), (2, 7)]), 7);
}

#[test]
fn a_reset_refers_to_the_log_of_its_time() {
    let after_reset = || {
        let mut world = at_ten();
        world.leader_epoch.store(4, Ordering::Relaxed);
        world.ask(0, initialize(2, 50)).unwrap();
        world.reload_from(0);
        world
    };
    assert_eq!(start_with(&mut after_reset(), &[(0, 0), (4, 10)]), 50);
    assert_eq!(
        start_with(&mut after_reset(), &[(0, 0), (4, 10), (6, 45)]),
        45
    );
    // A deposed leader knows less of the log than the operator did.
    let mut world = after_reset();
    assert_eq!(start_with(&mut world, &[(0, 0), (3, 10)]), 50);
    assert_eq!(start_with(&mut world, &[(0, 0), (4, 10), (6, 50)]), 50);
}

#[test]
fn a_state_of_an_earlier_release_goes_back_unless_its_leader_may_have_read_on() {
    for (log, start) in [
        (&[(0, 0), (1, 2)][..], 2),
        (&[(0, 0), (2, 2), (4, 20)], 2),
        (&[(0, 0), (1, 2), (2, 5)], 2),
        (&[(0, 0), (2, 10)], 10),
        (&[(0, 0), (1, 2), (3, 10)], 10),
    ] {
        let mut world = at_ten();
        reload_without_origins(&mut world);
        assert_eq!(start_with(&mut world, log), start, "{log:?}");
    }
}

#[test]
fn a_reset_by_an_earlier_release_stands() {
    for is_first_state in [false, true] {
        let mut world = if is_first_state {
            World::new(500)
        } else {
            at_ten()
        };
        world.ask(0, initialize(2, 50)).unwrap();
        reload_without_origins(&mut world);
        world.ask(1, initialize(1, 0)).unwrap();
        world.ask(1, read(0)).unwrap();
        world.settle();
        world.reload_from(world.log_start);
        assert_eq!(start_with(&mut world, &[(0, 0), (2, 10), (4, 50)]), 50);
    }
}
