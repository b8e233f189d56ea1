//! Members, a leader that changes at any step, and a share coordinator whose writes fail, come late and come twice.
//!
//! `HIGHWATER_SHARE_SEEDS` is the number of seeds, and `HIGHWATER_SHARE_SEED` repeats one.

use std::collections::{BTreeMap, BTreeSet};

use super::tests::{ACCEPT, GAP, LIMITS, REJECT, RELEASE, RENEW, demand, empty_state};
use super::*;
use crate::share::stored::StoredState;

const MEMBERS: [&str; 3] = ["a", "b", "c"];

struct World {
    random: fastrand::Rng,
    limits: Limits,
    now_ms: i64,
    log: Vec<LogBatch>,
    log_start_offset: i64,
    leader: SharePartition,
    stored: StoredState,
    /// With the acceptances that its success confirms.
    in_flight: Option<(StoredState, Vec<i64>)>,
    /// The acceptances that wait for the next write.
    waiting: Vec<i64>,
    /// Writes that were reported as failed, and may still arrive.
    late: Vec<StoredState>,
    /// What each member believes that it holds.
    held: BTreeMap<&'static str, BTreeSet<i64>>,
    /// Until when this leader may give an offset to nobody else.
    locks: BTreeMap<i64, (&'static str, i64)>,
    confirmed: BTreeSet<i64>,
    /// Accepted, rejected or delivered for the last time: whatever may end its deliveries.
    may_be_final: BTreeSet<i64>,
    letters: BTreeSet<i64>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = fastrand::Rng::with_seed(seed);
        let limits = Limits {
            lock_duration_ms: 100,
            delivery_count_limit: random.i16(2..7),
            max_record_locks: random.i64(5..40),
            has_dead_letters: random.bool(),
            ..LIMITS
        };
        Self {
            random,
            limits,
            now_ms: 0,
            log: Vec::new(),
            log_start_offset: 0,
            leader: SharePartition::load(&empty_state(0), 0, &limits),
            stored: empty_state(0),
            in_flight: None,
            waiting: Vec::new(),
            late: Vec::new(),
            held: BTreeMap::new(),
            locks: BTreeMap::new(),
            confirmed: BTreeSet::new(),
            may_be_final: BTreeSet::new(),
            letters: BTreeSet::new(),
        }
    }

    fn log_end_offset(&self) -> i64 {
        self.log.last().map_or(0, |batch| batch.last_offset + 1)
    }

    fn batch_of(&self, offset: i64) -> Option<&LogBatch> {
        let mut batches = self.log.iter();
        batches.find(|batch| (batch.first_offset..=batch.last_offset).contains(&offset))
    }

    fn step(&mut self) {
        let member = MEMBERS[self.random.usize(..MEMBERS.len())];
        let start_offset = self.leader.start_offset();
        match self.random.u32(..100) {
            0..10 => {
                let first_offset = self.log_end_offset();
                self.log.push(LogBatch {
                    first_offset,
                    last_offset: first_offset + self.random.i64(0..8),
                    is_aborted: self.random.u32(..6) == 0,
                });
            }
            10..35 => self.fetch(member),
            35..55 => self.acknowledge(member, &[ACCEPT, ACCEPT, RELEASE, RELEASE, REJECT, RENEW]),
            55..80 => {
                let fails = self.random.u32(..5) == 0;
                self.move_write(fails);
            }
            80..85 => {
                self.now_ms += self.random.i64(1..60);
                self.leader.end_locks(&self.limits, self.now_ms);
            }
            85..88 => {
                self.leader.release_all(member, &self.limits, self.now_ms);
                self.locks.retain(|_, (owner, _)| *owner != member);
            }
            88..91 if !self.late.is_empty() => {
                let late = self.late[self.random.usize(..self.late.len())].clone();
                // A leader that loads the state again in its own epoch does not fence its earlier writes.
                if late.leader_epoch == self.stored.leader_epoch {
                    self.stored.merge(&late);
                }
            }
            91..95 => self.write_dead_letters(),
            95..97 => return self.change_leader(),
            97 if self.log.len() > 1 => {
                self.log.remove(self.random.usize(..self.log.len() - 1));
            }
            98 => {
                let moved = self.log_start_offset + self.random.i64(0..10);
                self.log_start_offset = moved.min(self.log_end_offset());
            }
            _ => {}
        }
        assert!(self.leader.start_offset() >= start_offset);
        self.check_start(start_offset..self.leader.start_offset());
    }

    fn check_start(&self, passed: std::ops::Range<i64>) {
        for offset in passed.filter(|offset| *offset >= self.log_start_offset) {
            let is_record = self.batch_of(offset).is_some_and(|batch| !batch.is_aborted);
            assert!(
                !is_record || self.may_be_final.contains(&offset),
                "{offset} is lost"
            );
        }
    }

    fn fetch(&mut self, member: &'static str) {
        let demand = demand(
            self.random.i64(1..20),
            self.random.i64(0..10),
            self.random.bool(),
        );
        self.leader
            .follow_log_start(self.log_start_offset, &self.limits);
        let Some(wanted) = self.leader.wanted(demand.max_records, &self.limits) else {
            return;
        };
        let read = self
            .log
            .iter()
            .filter(|batch| batch.last_offset >= *wanted.start());
        let read: Vec<_> = read.take(self.random.usize(1..6)).copied().collect();
        // Another member is quicker.
        if self.random.u32(..8) == 0 {
            self.fetch("c");
        }
        let was_full = self.leader.window_len() >= self.limits.max_record_locks;
        let end_offset = self.leader.window.end_offset();
        let read = (*wanted.start(), read.as_slice());
        let acquired =
            (self.leader).acquire(&member.into(), demand, read, &self.limits, self.now_ms);
        assert!(!was_full || self.leader.window.end_offset() == end_offset);
        let mut records = 0;
        for range in acquired {
            assert!(range.delivery_count <= self.limits.delivery_count_limit);
            let is_sent = |offset| (read.1.iter()).any(|batch| batch.last_offset >= offset);
            assert!(self.batch_of(range.first_offset).is_some() && is_sent(range.last_offset));
            for offset in range.first_offset..=range.last_offset {
                assert!(offset >= self.log_start_offset);
                assert!(self.batch_of(offset).is_none_or(|batch| !batch.is_aborted));
                assert!(!self.confirmed.contains(&offset), "{offset} comes again");
                let until_ms = self.now_ms + self.limits.lock_duration_ms;
                let before = self.locks.insert(offset, (member, until_ms));
                assert!(
                    before.is_none_or(|(_, until_ms)| until_ms <= self.now_ms),
                    "{offset} has two owners"
                );
                if range.delivery_count == self.limits.delivery_count_limit {
                    self.may_be_final.insert(offset);
                }
                // The answer may be lost.
                if self.random.u32(..20) > 0 {
                    self.held.entry(member).or_default().insert(offset);
                }
                records += 1;
            }
        }
        assert!(!demand.is_record_limit || records <= demand.max_records);
    }

    fn acknowledge(&mut self, member: &'static str, kinds: &[i8]) {
        let held = self.held.entry(member).or_default();
        let skipped = self.random.usize(..=held.len() / 2);
        let offsets: Vec<_> = held
            .iter()
            .skip(skipped)
            .take(self.random.usize(1..12))
            .copied()
            .collect();
        let mut said = Vec::new();
        for &offset in &offsets {
            let kind = kinds[self.random.usize(..kinds.len())];
            said.push((offset, self.batch_of(offset).map_or(GAP, |_| kind)));
        }
        let ranges = said.chunk_by(|one, next| one.0 + 1 == next.0);
        let all = ranges.map(|range| Acknowledgement {
            first_offset: range[0].0,
            last_offset: range[range.len() - 1].0,
            types: range.iter().map(|(_, kind)| *kind).collect(),
        });
        let all: Vec<_> = all.collect();
        assert_eq!(Acknowledgement::check_form(&all, true), Ok(()));
        let taken = self
            .leader
            .acknowledge(member, &all, &self.limits, self.now_ms);
        for (offset, kind) in said {
            if kind != RENEW || taken.is_err() {
                self.held.entry(member).or_default().remove(&offset);
            }
            let Ok(needs_write) = taken else { continue };
            if offset >= self.leader.start_offset() {
                let lock = self
                    .locks
                    .get_mut(&offset)
                    .filter(|(owner, _)| *owner == member);
                match (lock, kind) {
                    (Some((_, until_ms)), RENEW) => {
                        *until_ms = self.now_ms + self.limits.lock_duration_ms
                    }
                    (Some((_, until_ms)), RELEASE) => *until_ms = self.now_ms,
                    (Some(_), _) => drop(self.may_be_final.insert(offset)),
                    // A deleted record counts as one below the start offset.
                    (None, _) if offset < self.log_start_offset => {}
                    (None, _) => panic!("{member} has acknowledged {offset} without a lock"),
                }
            }
            match (kind, needs_write) {
                (ACCEPT, true) => self.waiting.push(offset),
                (ACCEPT, false) => drop(self.confirmed.insert(offset)),
                _ => {}
            }
        }
    }

    /// Begins a write, or ends the one that is under way.
    fn move_write(&mut self, fails: bool) {
        let Some((change, accepted)) = self.in_flight.take() else {
            let change = self.leader.begin_write();
            assert!(change.is_some() || self.waiting.is_empty());
            self.in_flight = change.map(|change| (change, std::mem::take(&mut self.waiting)));
            return;
        };
        self.check_start(self.stored.start_offset..change.start_offset);
        if !fails {
            self.stored.merge(&change);
            self.confirmed.extend(accepted);
        }
        self.late.push(change);
        self.leader.on_written(!fails);
    }

    fn write_dead_letters(&mut self) {
        for given_up in self.leader.given_up().collect::<Vec<_>>() {
            assert!(self.limits.has_dead_letters);
            self.letters
                .extend(given_up.first_offset..=given_up.last_offset);
            (self.leader).on_dead_letters_done(given_up.first_offset, given_up.last_offset);
        }
    }

    fn change_leader(&mut self) {
        if let Some((change, _)) = self.in_flight.take() {
            if self.random.bool() {
                self.stored.merge(&change);
            }
            self.late.push(change);
        }
        self.stored.leader_epoch += self.random.i32(0..2);
        self.leader = SharePartition::load(&self.stored, self.stored.leader_epoch, &self.limits);
        self.waiting.clear();
        self.locks.clear();
    }

    /// Members that accept all that they get, and no more faults.
    fn finish(&mut self) {
        for _ in 0..2000 {
            if self.stored.start_offset == self.log_end_offset() && !self.leader.is_write_due {
                return;
            }
            self.fetch("a");
            self.acknowledge("a", &[ACCEPT]);
            self.write_dead_letters();
            self.move_write(false);
            self.now_ms += 10;
            self.leader.end_locks(&self.limits, self.now_ms);
        }
        panic!("stuck: {:#?}", self.leader);
    }
}

#[test]
fn every_record_becomes_final_and_none_has_two_owners_or_comes_after_its_acceptance() {
    let number = |name| {
        std::env::var(name)
            .ok()
            .map(|text| text.parse::<u64>().unwrap())
    };
    let seeds = match number("HIGHWATER_SHARE_SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("HIGHWATER_SHARE_SEEDS").unwrap_or(200),
    };
    for seed in seeds {
        let run = std::panic::catch_unwind(|| {
            let mut world = World::new(seed);
            (0..400).for_each(|_| world.step());
            world.finish();
            world.check_start(0..world.log_end_offset());
            assert!(world.letters.is_subset(&world.may_be_final));
        });
        assert!(run.is_ok(), "HIGHWATER_SHARE_SEED={seed}");
    }
}

#[test]
fn a_merge_gives_each_offset_its_latest_state_in_any_order() {
    use crate::share::stored::StateBatch;
    for seed in 0..200 {
        let mut random = fastrand::Rng::with_seed(seed);
        let mut change = || {
            let mut state = empty_state(random.i64(0..10));
            state.delivery_complete_count = random.i32(0..3);
            state.batches.extend((0..3).map(|_| StateBatch {
                first_offset: random.i64(0..30),
                last_offset: random.i64(0..30),
                state: DeliveryState::from_code([0, 2, 3, 4][random.usize(..4)]).unwrap(),
                delivery_count: random.i16(1..4),
            }));
            state
        };
        let mut changes: Vec<_> = (0..4).map(|_| change()).collect();
        let merged = |changes: &[StoredState]| {
            let mut state = empty_state(0);
            changes.iter().for_each(|change| state.merge(change));
            state
        };
        let state = merged(&changes);
        for offset in 0..30 {
            let at = |batches: &[StateBatch]| {
                let batches = batches.iter();
                let batches = batches
                    .filter(|batch| (batch.first_offset..=batch.last_offset).contains(&offset));
                batches
                    .map(|batch| {
                        (
                            batch.state.is_final(),
                            batch.state as i8 == 3,
                            batch.delivery_count,
                            batch.state,
                        )
                    })
                    .collect::<Vec<_>>()
            };
            let latest = changes.iter().flat_map(|change| at(&change.batches)).max();
            let expected = Vec::from_iter(latest.filter(|_| offset >= state.start_offset));
            assert_eq!(at(&state.batches), expected, "seed {seed}, offset {offset}");
        }
        changes.push(changes[0].clone());
        random.shuffle(&mut changes);
        assert_eq!(merged(&changes), state, "seed {seed}");
    }
}
