//! Random requests, delays, refusals and crashes, judged by the log and the markers alone.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

use fastrand::Rng;

use super::harness::*;
use crate::ReplyToken;
use crate::transactions::metadata::TransactionState::*;
use crate::transactions::metadata::{ProducerIdAndEpoch, TransactionMetadata};
use crate::transactions::state::transitions::Request;

const IDS: [&str; 2] = [ID, "other"];

struct Model {
    h: Harness,
    rng: Rng,
    /// The latest committed record of each id.
    stored: BTreeMap<String, TransactionMetadata>,
    /// Producer ids and partitions that are in a transaction and have no marker yet.
    open: BTreeSet<(i64, i32)>,
    unanswered: BTreeMap<ReplyToken, (&'static str, Request)>,
    checked_records: usize,
    commits: usize,
    rotations: usize,
}

impl Model {
    fn request(&mut self) {
        let id = IDS[self.rng.usize(..IDS.len())];
        let mut p = self
            .stored
            .get(id)
            .map_or(producer(0, 0), |stored| stored.next_producer());
        p.epoch -= i16::from(self.rng.u8(..6) == 0);
        let request = match self.rng.u8(..10) {
            0 => init(self.rng.bool().then_some(p)),
            1..=6 => add(p, self.rng.i32(0..3)),
            _ => end(p, self.rng.bool(), 2 * self.rng.i16(0..2)),
        };
        self.unanswered
            .insert(self.h.send_as(id, request.clone()), (id, request));
    }

    fn step(&mut self) {
        match self.rng.u8(..100) {
            0..28 => self.request(),
            28..58 => self.h.commit(),
            58..76 => self.h.write_marker(self.rng.usize(..2)),
            76..84 => self.h.allocate(self.rng.u8(..4) > 0),
            84..90 => self.h.pass(1 << self.rng.u8(..16)),
            90..96 => self.h.refuses_appends = self.rng.u8(..5) == 0,
            96 => self
                .h
                .feature_level
                .store(self.rng.i16(0..=2), Ordering::Relaxed),
            _ => {
                self.unanswered.clear();
                self.h.crash(self.rng.usize(..3));
            }
        }
        self.check();
    }

    fn check(&mut self) {
        for (marker, partition) in self.h.written.drain(..) {
            let decision = if marker.is_commit {
                PrepareCommit
            } else {
                PrepareAbort
            };
            assert!(
                self.stored
                    .values()
                    .any(|stored| (stored.producer, stored.state) == (marker.producer, decision))
            );
            self.open.remove(&(marker.producer.id, partition));
        }
        while let Some(record) = self.h.log.get(self.checked_records).cloned() {
            self.checked_records += 1;
            match (self.stored.remove(&*record.id), &record.metadata) {
                (Some(old), Some(new)) => self.check_transition(&old, new),
                (None, Some(new)) => assert_eq!(new.state, Empty),
                (old, None) => assert!(matches!(
                    old.unwrap().state,
                    Empty | CompleteCommit | CompleteAbort
                )),
            }
            self.stored
                .extend(record.metadata.map(|new| (record.id.to_string(), new)));
        }
        for (token, outcome) in std::mem::take(&mut self.h.replies) {
            let (id, request) = self.unanswered.remove(&token).unwrap();
            if let Ok(next) = outcome {
                check_success(&self.stored[id], &request, next);
            }
        }
    }

    fn check_transition(&mut self, old: &TransactionMetadata, new: &TransactionMetadata) {
        assert!(new.producer >= old.producer && new.producer.epoch >= 0);
        self.rotations += usize::from(new.producer.id != old.producer.id);
        self.commits += usize::from(new.state == CompleteCommit);
        match (old.state, new.state) {
            (Ongoing, Ongoing | PrepareCommit | PrepareAbort) => {
                assert!(old.partitions.is_subset(&new.partitions))
            }
            (PrepareCommit, CompleteCommit) | (PrepareAbort, CompleteAbort) => {
                assert!(self.open.iter().all(|(id, _)| *id != old.producer.id))
            }
            (Empty | CompleteCommit | CompleteAbort, Empty | Ongoing | PrepareAbort) => {}
            transition => panic!("{transition:?}"),
        }
        self.open.extend(
            new.partitions
                .iter()
                .map(|added| (new.producer.id, added.partition)),
        );
    }

    /// Without further faults everything ends, and the live state is that of the log.
    fn finish(&mut self) {
        self.h.refuses_appends = false;
        for round in 0..200 {
            if round % 50 == 0 {
                self.h.pass(TIMEOUT_MS + 1);
            }
            self.h.allocate(true);
            self.h.write_marker(0);
            self.check();
            self.h.commit();
            self.check();
        }
        assert!(self.open.is_empty() && self.unanswered.is_empty());
        let replayed = self.h.replayed();
        for id in IDS {
            let live = self.h.shard.metadata(id).map(|live| TransactionMetadata {
                last_epoch: None,
                ..live.clone()
            });
            assert_eq!(live.as_ref(), replayed.metadata(id));
        }
    }
}

/// What a client is told is committed by then.
fn check_success(stored: &TransactionMetadata, request: &Request, next: ProducerIdAndEpoch) {
    assert_eq!(next, stored.next_producer());
    assert!(next.epoch < i16::MAX);
    match (request, stored.state) {
        (
            Request::AddPartitions {
                producer,
                partitions,
                ..
            },
            Ongoing,
        ) => assert!(*producer == next && stored.partitions.contains(&partitions[0])),
        (Request::InitProducerId { .. }, Empty)
        | (
            Request::EndTxn {
                is_commit: true, ..
            },
            PrepareCommit | CompleteCommit,
        )
        | (
            Request::EndTxn {
                is_commit: false, ..
            },
            PrepareAbort | CompleteAbort,
        ) => {}
        wrong => panic!("{wrong:?}"),
    }
}

impl Drop for Model {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{:#?}", self.h.log);
        }
    }
}

#[test]
fn every_transaction_ends_as_it_was_decided() {
    let (mut commits, mut rotations) = (0, 0);
    for seed in 0..400 {
        let mut rng = Rng::with_seed(seed);
        let (mut h, _) = Harness::at_epoch(rng.i16(0..=2), rng.i16(32760..=32766));
        h.replies.clear();
        let mut model = Model {
            h,
            rng,
            stored: BTreeMap::new(),
            open: BTreeSet::new(),
            unanswered: BTreeMap::new(),
            checked_records: 0,
            commits: 0,
            rotations: 0,
        };
        (0..500).for_each(|_| model.step());
        model.finish();
        commits += model.commits;
        rotations += model.rotations;
    }
    assert!(commits > 400 && rotations > 100, "{commits} {rotations}");
}
