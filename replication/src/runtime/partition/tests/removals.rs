//! Brokers 2 and 3 are in sync and compact on their own. Broker 1 copies one batch at a time.

use std::collections::BTreeMap;

use highwater_storage::record_batch::{
    AbortedTransactions, BatchFate, Batches, DecompressLimits, EndTransactionMarker,
    RecordBatchBuilder, decode_records,
};
use highwater_storage::{BrokerId, LeaderEpoch, LogConfig};

use crate::runtime::leader_endpoint::FetchedRecords;
use crate::runtime::partition::Outcome;
use crate::runtime::testing::*;
use crate::state::follower::{FetchPosition, LeaderAnswer};
use crate::state::removals::LeaderRemovals;
use crate::state::steps::FollowerStep;

struct Trio {
    /// By broker id, from 1.
    replicas: Vec<Fixture>,
    leader: usize,
    epoch: i32,
    is_short_of_space: bool,
}

fn compacted(fixture: Fixture) -> Fixture {
    let mut config = LogConfig {
        delete_retention_ms: 0,
        ..LogConfig::default()
    };
    config.cleanup_policy.compact = true;
    fixture.partition.set_topic_settings(config);
    fixture
}

impl Trio {
    fn new() -> Self {
        let replicas = [B1, B2, B3].map(|id| compacted(Fixture::on(id, 1))).into();
        let mut trio = Self {
            replicas,
            leader: 1,
            epoch: 0,
            is_short_of_space: false,
        };
        trio.elect(1);
        trio
    }

    /// Broker 1 has the keys 0 to 4, and has missed the deletion of key 0.
    fn with_missed_tombstone() -> Self {
        let trio = Self::new();
        (0..5).for_each(|key| trio.put(key, true));
        trio.catch_up(0);
        trio.put(0, false);
        [1, 1, 2, 2]
            .into_iter()
            .for_each(|index| trio.compact_without_waiting(index));
        trio
    }

    fn elect(&mut self, index: usize) {
        (self.leader, self.epoch) = (index, self.epoch + 1);
        let isr: &[_] = if index == 0 { &[B1] } else { &[B2, B3] };
        for replica in &self.replicas {
            replica.become_as(leadership(Some(id(index)), self.epoch, self.epoch, isr));
        }
    }

    fn restart_first(&mut self) {
        let restarted = compacted(self.replicas.remove(0).restarted(|_| {}));
        self.replicas.insert(0, restarted);
        self.elect(self.leader);
    }

    fn commit(&self, batch: RecordBatchBuilder) {
        let log = self.replicas[self.leader].partition.log();
        let mut batch = batch.leader_epoch(self.epoch).build().unwrap().to_vec();
        batch[..8].copy_from_slice(&log.log_end_offset().to_be_bytes());
        log.append_as_follower(&batch.into(), &[], LeaderEpoch(self.epoch), NOW_MS)
            .unwrap();
        log.set_high_watermark(i64::MAX);
        self.catch_up(3 - self.leader);
    }

    fn put(&self, key: u8, has_value: bool) {
        self.commit(record(RecordBatchBuilder::new(), key, has_value));
    }

    fn compact(&self, index: usize, before: impl FnOnce(&Fixture)) {
        self.put(u8::MAX, true);
        let replica = &self.replicas[index];
        before(replica);
        replica.partition.log().roll_now(NOW_MS).unwrap();
        replica
            .logs
            .compact_now(replica.partition.log(), NOW_MS)
            .unwrap();
    }

    fn compact_without_waiting(&self, index: usize) {
        self.compact(index, |it| it.partition.log().set_removal_limit(i64::MAX));
    }

    /// One fetch of at most one batch. Returns false if the follower has everything.
    fn fetch(&self, index: usize) -> bool {
        let (leader, follower) = (&self.replicas[self.leader], &self.replicas[index].partition);
        let (log, fetch_offset) = (leader.partition.log(), follower.log().log_end_offset());
        leader.fetch(id(index), fetch_offset);
        let (read, told) = leader
            .partition
            .with_removals(|| log.read(fetch_offset, 1, i64::MAX, true));
        let sent = FetchPosition {
            fetch_offset,
            leader_epoch: LeaderEpoch(self.epoch),
            last_fetched_epoch: None,
        };
        let answer = FetchedRecords {
            high_watermark: log.high_watermark(),
            log_start_offset: 0,
            diverging_epoch: None,
            records: read.unwrap().records,
            removals: Some(told.unwrap()),
            flush_offset: None,
            covers_acks_all: false,
        };
        let is_short = |_: &_, _| self.is_short_of_space;
        let outcome = follower.follow(sent, &Ok(answer).into(), Some(&[]), is_short);
        assert!(matches!(
            outcome,
            Ok(Outcome::Appended(_) | Outcome::Prepared)
        ));
        fetch_offset < log.log_end_offset()
    }

    fn catch_up(&self, index: usize) {
        assert!((0..1000).any(|_| !self.fetch(index)), "the copy ends");
    }

    /// The offset of each key's value for a `read_committed` consumer.
    fn table(&self, index: usize) -> BTreeMap<u8, i64> {
        let log = self.replicas[index].partition.log();
        let (mut table, mut offset, end) = (BTreeMap::new(), 0, log.last_stable_offset());
        let aborted = log.aborted_transactions(0, end).unwrap();
        let mut aborted =
            AbortedTransactions::new(aborted.iter().map(|it| (it.producer_id, it.first_offset)));
        while let batch = log.read(offset, 1, end, true).unwrap().records
            && let Some(Ok((header, _))) = Batches::new(&batch).next()
        {
            offset = header.next_offset();
            if let BatchFate::Plain | BatchFate::Committed = aborted.judge(&header, &batch).unwrap()
            {
                for record in decode_records(&batch, DecompressLimits::default())
                    .unwrap()
                    .flatten()
                {
                    let key = record.key.unwrap()[0];
                    match record.value {
                        Some(_) => table.insert(key, record.offset),
                        None => table.remove(&key),
                    };
                }
            }
        }
        table
    }

    fn has_outdated_files(&self) -> bool {
        self.replicas[0].logs.run_flush(0, NOW_MS);
        self.replicas[0]
            .partition
            .log()
            .dir()
            .join("outdated-log")
            .exists()
    }
}

fn id(index: usize) -> BrokerId {
    [B1, B2, B3][index]
}

fn record(mut batch: RecordBatchBuilder, key: u8, has_value: bool) -> RecordBatchBuilder {
    batch.append(NOW_MS, Some(&[key]), has_value.then_some(b"v"));
    batch
}

#[test]
fn a_slow_copy_goes_on_through_restarts_elections_and_further_tombstones() {
    let mut trio = Trio::with_missed_tombstone();
    let removed_end =
        |trio: &Trio| [1, 2].map(|at| trio.replicas[at].partition.log().removals().removed_end);
    trio.fetch(0);
    trio.put(1, false);
    let mut end_offset = 0;
    while end_offset < 5 {
        assert!(trio.fetch(0) && trio.fetch(0) && trio.has_outdated_files());
        assert!(std::mem::replace(&mut end_offset, trio.replicas[0].log_end_offset()) < end_offset);
        trio.restart_first();
        trio.elect(3 - trio.leader);
        [1, 2]
            .into_iter()
            .for_each(|index| trio.compact(index, |_| {}));
        assert_eq!(removed_end(&trio), [6, 6]);
    }
    trio.catch_up(0);
    assert!(!trio.has_outdated_files());
    assert_eq!(trio.table(0), trio.table(1));
    [1, 2]
        .into_iter()
        .for_each(|index| trio.compact(index, |_| {}));
    assert_eq!(removed_end(&trio), [11, 11]);
}

#[test]
fn a_replica_that_is_elected_in_mid_copy_leads_with_its_old_log_and_the_others_adopt_that() {
    let mut trio = Trio::with_missed_tombstone();
    let before = trio.table(0);
    (0..3).for_each(|_| _ = trio.fetch(0));
    assert_eq!(trio.table(0).len(), 1);
    trio.restart_first();
    trio.elect(0);
    assert_eq!(
        (trio.table(0), trio.has_outdated_files()),
        (before.clone(), false)
    );
    let shorter = LeaderAnswer::LogEnd(5);
    tell(
        &trio.replicas[1].partition,
        LeaderEpoch(trio.epoch),
        shorter,
    )
    .unwrap();
    trio.catch_up(1);
    assert_eq!(trio.table(1), before);
}

#[test]
fn the_old_log_stays_while_the_leader_compacts_ahead_of_the_copy() {
    let mut trio = Trio::with_missed_tombstone();
    let before = trio.table(0);
    (0..2).for_each(|_| _ = trio.fetch(0));
    for _ in 0..3 {
        let end_offset = trio.replicas[1].log_end_offset();
        (1..5).for_each(|key| trio.put(key, true));
        trio.compact(1, |_| {});
        trio.fetch(0);
        assert!(trio.replicas[0].log_end_offset() > end_offset);
        assert_eq!((trio.table(0).len(), trio.has_outdated_files()), (1, true));
    }
    trio.restart_first();
    trio.elect(0);
    assert_eq!(trio.table(0), before);
}

#[test]
fn a_copy_that_has_passed_the_compacted_part_replaces_the_old_log() {
    let mut trio = Trio::with_missed_tombstone();
    (5..7).for_each(|key| trio.put(key, true));
    trio.compact(1, |_| {});
    let whole = trio.table(1);
    let compacted_end = trio.replicas[1].log_end_offset();
    (7..10).for_each(|key| trio.put(key, true));
    trio.fetch(0);
    while trio.replicas[0].log_end_offset() < compacted_end {
        trio.restart_first();
        assert!(trio.has_outdated_files() && trio.fetch(0));
    }
    trio.elect(0);
    assert_eq!(trio.table(0), whole);
    assert!(!whole.contains_key(&0) && !trio.has_outdated_files());
}

#[test]
fn the_old_log_stays_until_the_copy_has_passed_what_an_earlier_leader_had_compacted() {
    let mut trio = Trio::with_missed_tombstone();
    (0..3).for_each(|_| trio.put(1, true));
    trio.compact(1, |_| {});
    let compacted_end = trio.replicas[1].log_end_offset();
    // The first batch that it copies is that of key 2.
    (0..3).for_each(|_| _ = trio.fetch(0));
    trio.elect(2);
    while !trio.table(0).contains_key(&1) || trio.replicas[0].log_end_offset() < compacted_end {
        trio.restart_first();
        assert!(trio.has_outdated_files() && trio.fetch(0));
    }
    assert!(!trio.has_outdated_files());
}

#[test]
fn a_replica_whose_broker_has_stopped_is_waited_for_however_short_the_retention() {
    let trio = Trio::new();
    (0..5).for_each(|key| trio.put(key, true));
    trio.catch_up(0);
    let leader = &trio.replicas[1];
    leader.context.set_image(image(&[B1]));
    trio.put(0, false);
    (0..3).for_each(|_| trio.compact(1, |_| {}));
    assert_eq!(leader.partition.log().removals().removed_end, 0);
    trio.fetch(0);
    assert!(!trio.has_outdated_files());
    trio.catch_up(0);
    assert_eq!(trio.table(0), trio.table(1));
}

#[test]
fn the_old_log_makes_way_for_the_copy_on_a_disk_that_is_nearly_full() {
    let mut trio = Trio::with_missed_tombstone();
    (0..3).for_each(|_| _ = trio.fetch(0));
    assert!(trio.has_outdated_files());
    trio.is_short_of_space = true;
    let log = trio.replicas[0].partition.log();
    trio.fetch(0);
    let names = std::fs::read_dir(log.dir()).unwrap();
    let names = names.map(|it| it.unwrap().file_name().into_string().unwrap());
    assert_eq!(
        names.filter(|name| name.contains(".log")).count(),
        1,
        "the space is free without a sweep"
    );
    trio.fetch(0);
    assert_eq!((trio.table(0).len(), trio.has_outdated_files()), (2, false));
    trio.restart_first();
    trio.catch_up(0);
    assert_eq!(trio.table(0), trio.table(1));
}

#[test]
fn an_old_log_is_restored_without_the_bytes_of_a_failed_append() {
    let mut trio = Trio::with_missed_tombstone();
    let before = trio.table(0);
    trio.fetch(0);
    let dir = trio.replicas[0].partition.log().dir();
    let path = dir.join("00000000000000000000.log.outdated");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes.extend_from_within(..65);
    std::fs::write(path, bytes).unwrap();
    trio.elect(0);
    assert_eq!(trio.table(0), before);
}

#[test]
fn a_copy_knows_what_its_source_had_removed_even_with_a_damaged_file() {
    let mut trio = Trio::with_missed_tombstone();
    trio.catch_up(0);
    trio.restart_first();
    assert_eq!(trio.replicas[0].partition.log().removals().removed_end, 6);
    trio.catch_up(0);
    let copy = trio.replicas.remove(0);
    copy.logs.close(1).unwrap();
    let copy = copy.restarted(|dir| std::fs::write(dir.join("removals"), "6").unwrap());
    assert_eq!(copy.partition.log().removals().removed_end, 10);
}

#[test]
fn tables_agree_whenever_replicas_copy_and_whatever_they_remove() {
    for seed in 0..12 {
        let (mut trio, mut rng) = (Trio::new(), fastrand::Rng::with_seed(seed));
        let mut is_open = [false; 2];
        for sequence in 0..150 {
            let (producer, key) = (rng.usize(..2), rng.u8(..4) + sequence as u8 / 16);
            match rng.u8(..32) {
                0..5 => trio.put(key, rng.bool()),
                5..12 if is_open[producer] => {
                    let marker = EndTransactionMarker {
                        is_commit: rng.bool(),
                        coordinator_epoch: 0,
                    };
                    trio.commit(RecordBatchBuilder::end_transaction(
                        marker,
                        producer as i64,
                        0,
                        NOW_MS,
                    ));
                    is_open[producer] = false;
                }
                5..12 => {
                    let batch = RecordBatchBuilder::new().producer(producer as i64, 0, sequence);
                    trio.commit(record(batch.transactional(), key, rng.bool()));
                    is_open[producer] = true;
                }
                12..20 => trio.compact_without_waiting(rng.usize(..3)),
                20..23 => trio.elect(3 - trio.leader),
                23 => trio.restart_first(),
                _ => _ = trio.fetch(0),
            }
        }
        trio.catch_up(0);
        assert_eq!(
            [trio.table(0), trio.table(1)],
            [trio.table(2), trio.table(2)],
            "seed {seed}"
        );
    }
}

#[test]
fn a_missed_marker_alone_makes_a_replica_copy_anew() {
    let trio = Trio::new();
    for (sequence, is_commit) in [(0, false), (1, true)] {
        let batch = RecordBatchBuilder::new().producer(1, 0, sequence);
        trio.commit(record(batch.transactional(), sequence as u8, true));
        if !is_commit {
            trio.catch_up(0);
        }
        let marker = EndTransactionMarker {
            is_commit,
            coordinator_epoch: 0,
        };
        trio.commit(RecordBatchBuilder::end_transaction(marker, 1, 0, NOW_MS));
    }
    (0..3).for_each(|_| trio.compact_without_waiting(1));
    assert_eq!(trio.replicas[1].partition.log().removals().removed_end, 2);
    trio.catch_up(0);
    assert_eq!(trio.table(0), [(1, 2), (u8::MAX, 6)].into());
}

#[test]
fn a_member_of_the_isr_that_copies_anew_keeps_its_old_log_on_a_full_disk() {
    let mut trio = Trio::new();
    (0..5).for_each(|key| trio.put(key, true));
    let stand_in = EndTransactionMarker {
        is_commit: false,
        coordinator_epoch: -1,
    };
    trio.commit(RecordBatchBuilder::end_transaction(stand_in, 7, 0, NOW_MS));
    let follower = &trio.replicas[2].partition;
    let may_go_on = |removals, is_full| {
        let sent = FetchPosition {
            fetch_offset: follower.log().log_end_offset(),
            leader_epoch: LeaderEpoch(trio.epoch),
            last_fetched_epoch: None,
        };
        let answer = FetchedRecords {
            high_watermark: 6,
            log_start_offset: 0,
            diverging_epoch: None,
            records: Default::default(),
            removals,
            flush_offset: None,
            covers_acks_all: false,
        };
        let outcome = follower.follow(sent, &Ok(answer).into(), Some(&[]), |_, _| is_full);
        outcome.unwrap() != Outcome::Deferred(FollowerStep::BackOff)
    };
    let restored = LeaderRemovals::with_restored(None, Some(5));
    assert!(may_go_on(restored, true));
    assert_eq!(follower.log().log_end_offset(), 6, "no copy begins");
    assert!(may_go_on(restored, false));
    assert_eq!(follower.log().log_end_offset(), 0);
    assert!(!may_go_on(None, true));
    trio.elect(2);
    assert_eq!(trio.table(2).len(), 5);
}
