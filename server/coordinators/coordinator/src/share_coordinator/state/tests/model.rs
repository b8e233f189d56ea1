//! Random calls, late repetitions of them, refusals, timers and loads, against what each offset must at least be.

use std::collections::BTreeMap;

use fastrand::Rng;

use super::harness::*;
use crate::ReplyToken;
use crate::share::DeliveryState::*;
use crate::share::{StateBatch, StoredState};
use crate::share_coordinator::operation::Operation;
use crate::share_coordinator::records::{Kind, ShareRecord};

const OFFSETS: i64 = 40;

fn at(batches: &[StateBatch], offset: i64) -> impl Iterator<Item = (i16, i8)> {
    let covering = batches.iter();
    let covering = covering.filter(move |it| (it.first_offset..=it.last_offset).contains(&offset));
    covering.map(|it| (it.delivery_count, it.state as i8))
}

/// The state of a partition by the rules of Apache Kafka: a record's start offset and count hold as they are, and the
/// higher delivery count wins, then the higher state.
fn assert_kafka_replays(log: &[ShareRecord], partition: i32, ours: &StoredState) {
    let (mut position, mut batches) = (None, Vec::new());
    for record in log.iter().filter(|record| record.key == key(partition)) {
        let value = record.value.as_ref();
        if value.is_none_or(|value| value.kind != Kind::Update) {
            batches.clear();
        }
        batches.extend(value.iter().flat_map(|value| &value.state.batches));
        position = value.map(|it| (it.state.start_offset, it.state.delivery_complete_count));
    }
    let expected = (ours.start_offset, ours.delivery_complete_count);
    assert_eq!(position, Some(expected));
    for offset in ours.start_offset..OFFSETS {
        assert_eq!(at(&batches, offset).max(), at(&ours.batches, offset).max());
    }
}

fn random_write(rng: &mut Rng, epochs: (i32, i32)) -> Operation {
    let batches = Vec::from_iter((0..rng.usize(..3)).map(|_| {
        let first = rng.i64(0..OFFSETS - 5);
        let states = [Available, Available, Acknowledged, Archiving, Archived];
        let new_state = states[rng.usize(..5)];
        batch(first, first + rng.i64(0..5), new_state, rng.i16(1..4))
    }));
    Operation::Write(StoredState {
        delivery_complete_count: rng.i32(0..9),
        ..state(epochs, rng.i64(0..10), &batches)
    })
}

#[derive(Default)]
struct Callers {
    sent: Vec<(i32, Operation)>,
    waiting: BTreeMap<ReplyToken, (i32, Operation)>,
    /// What the confirmed writes add up to, by partition and state epoch.
    confirmed: BTreeMap<(i32, i32), StoredState>,
}

impl Callers {
    fn send(&mut self, world: &mut World, partition: i32, operation: Operation) {
        let token = world.begin(partition, &operation);
        self.sent.push((partition, operation.clone()));
        self.waiting.insert(token, (partition, operation));
    }

    fn take_replies(&mut self, world: &mut World) {
        for (token, outcome) in std::mem::take(&mut world.replies) {
            let (partition, operation) = self.waiting.remove(&token).unwrap();
            let Ok(state) = outcome else { continue };
            let known = self.confirmed.entry((partition, state.state_epoch));
            match operation {
                Operation::Write(change) => known.or_insert(change.clone()).merge(&change),
                Operation::Read { .. } => {
                    // What a read has shown is as good as confirmed.
                    let known = known.or_insert(state.clone());
                    let mut merged = state.clone();
                    merged.merge(known);
                    assert_eq!(merged, state, "a confirmed write is lost");
                    *known = state;
                }
                _ => {}
            }
        }
    }
}

fn run(seed: u64, with_refusals: bool) -> usize {
    let mut rng = Rng::with_seed(seed);
    let (mut world, mut callers) = (World::new(rng.i32(0..12)), Callers::default());
    let mut epochs = [(0, 0); PARTITIONS as usize];
    for partition in 0..PARTITIONS {
        world.ask(partition, initialize(0, 0)).unwrap();
    }
    for _ in 0..300 {
        let partition = rng.i32(0..PARTITIONS);
        let epochs = &mut epochs[partition as usize];
        match rng.u8(..40) {
            0 => {
                epochs.0 += 1;
                callers.send(&mut world, partition, initialize(epochs.0, rng.i64(-1..5)));
            }
            1..=2 => {
                epochs.1 += rng.i32(0..2);
                callers.send(&mut world, partition, read(epochs.1));
            }
            3..=6 if !callers.sent.is_empty() => {
                let (partition, late) = callers.sent[rng.usize(..callers.sent.len())].clone();
                callers.send(&mut world, partition, late);
            }
            7 => world.reload_from(rng.usize(..=world.log_start)),
            8..=9 => drop(world.pass_time()),
            10..=11 => world.refuses = with_refusals && rng.bool(),
            12..=16 => world.write_gathered(),
            17..=24 => world.commit_one(),
            25 => world.commit_all(),
            _ => callers.send(&mut world, partition, random_write(&mut rng, *epochs)),
        }
        callers.take_replies(&mut world);
    }
    world.refuses = false;
    world.commit_all();
    let log = world.log.clone();
    let mut states = Vec::new();
    for from in [0, rng.usize(..=world.log_start), world.log_start] {
        world.log.clone_from(&log);
        world.reload_from(from);
        states.push(Vec::from_iter((0..PARTITIONS).map(|partition| {
            callers.take_replies(&mut world);
            callers.send(&mut world, partition, read(i32::MAX));
            world.commit_all();
            world.replies.values().last().unwrap().clone().unwrap()
        })));
        callers.take_replies(&mut world);
    }
    assert!(states.iter().all(|loaded| *loaded == states[0]));
    for (partition, state) in (0..).zip(&states[0]) {
        assert_kafka_replays(&log[world.log_start..], partition, state);
    }
    world.log_start
}

#[test]
fn confirmed_writes_survive_and_every_load_agrees() {
    let pruned = (0..100).map(|seed| {
        let ran = std::panic::catch_unwind(|| run(seed, seed % 2 == 1));
        ran.unwrap_or_else(|_| panic!("seed {seed}"))
    });
    assert!(pruned.filter(|log_start| *log_start > 0).count() > 50);
}
