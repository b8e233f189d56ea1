use super::cleanup::LAST_VALUE_STAYS;
use super::fetch::{Fetched, FetchedBatch};
use super::state::{Cleanup, NOTHING_LOST, PartitionHistory, Record, RecordId, Sequence};
use crate::history::answer::{Answer, MayHaveLost};
use crate::verdict::Verdict;

const PLAIN: Cleanup = Cleanup {
    delete_retention_ms: None,
    retention_ms: None,
    retention_bytes: None,
};
const COMPACTED: Cleanup = Cleanup {
    delete_retention_ms: Some(0),
    ..PLAIN
};

/// The name of the broken invariant.
type Outcome = Result<(), &'static str>;

/// A partition with one idempotent producer, whose batches are one record and 100 bytes.
struct Partition {
    history: PartitionHistory,
    now_ms: u64,
    lost_before_ms: u64,
    broker: i32,
    epoch: i32,
    next_sequence: i32,
}

fn sequence(number: i32) -> Sequence {
    Sequence {
        producer_id: 1,
        epoch: 0,
        number,
    }
}

impl Partition {
    /// With an acknowledged record for each key.
    fn with<const N: usize>(cleanup: Cleanup, keys: [u64; N]) -> (Self, [Record; N]) {
        let history = PartitionHistory::new(cleanup);
        let mut partition = Partition {
            history,
            now_ms: 0,
            lost_before_ms: 0,
            broker: 1,
            epoch: 5,
            next_sequence: 0,
        };
        let records = keys.map(|key| {
            let record = partition.send(key, false);
            partition
                .acknowledge(partition.history.end_offset(), record)
                .unwrap();
            record
        });
        (partition, records)
    }

    fn judge(
        &mut self,
        check: impl FnOnce(&mut PartitionHistory, Answer, MayHaveLost<'_>) -> Verdict,
    ) -> Outcome {
        self.now_ms += 10;
        let answer = Answer::at(self.broker, self.now_ms).in_epoch(self.epoch);
        check(&mut self.history, answer, &|ms| ms < self.lost_before_ms)
            .map_err(|violation| violation.invariant)
    }

    fn send(&mut self, key: u64, is_tombstone: bool) -> Record {
        self.now_ms += 10;
        let record = Record {
            id: RecordId(self.now_ms),
            key,
            is_tombstone,
            timestamp: self.now_ms as i64,
        };
        self.history.on_sent(
            &[record],
            Some(sequence(self.next_sequence)),
            100,
            self.now_ms,
        );
        self.next_sequence += 1;
        record
    }

    fn acknowledge(&mut self, offset: i64, record: Record) -> Outcome {
        self.judge(|history, answer, lost| history.on_acknowledged(&[record], offset, answer, lost))
    }

    fn read(&mut self, fetch_offset: i64, records: &[(i64, Record)]) -> Outcome {
        let batches = records.iter().map(|&(offset, record)| FetchedBatch {
            next_offset: offset + 1,
            leader_epoch: self.epoch,
            records: vec![(offset, record)],
        });
        let fetched = Fetched {
            fetch_offset,
            log_start_offset: 0,
            high_watermark: 10,
            batches: batches.collect(),
        };
        self.judge(|history, answer, lost| history.on_fetched(&fetched, answer, lost))
    }

    fn starts_at(&mut self, offset: i64) -> Outcome {
        self.judge(|history, answer, lost| history.on_log_start(offset, answer, lost))
    }

    fn ends_at(&mut self, offset: i64) -> Outcome {
        self.judge(|history, answer, lost| history.on_latest(offset, answer, lost))
    }
}

#[test]
fn a_loss_excuses_only_the_records_before_it() {
    let (mut partition, _) = Partition::with(PLAIN, [0]);
    let loss_ms = partition.now_ms;
    let second = partition.send(0, false);
    assert_eq!(partition.acknowledge(0, second), Err(NOTHING_LOST));
    partition.lost_before_ms = loss_ms;
    assert_eq!(partition.acknowledge(0, second), Ok(()));
    let third = partition.send(0, false);
    assert_eq!(partition.read(0, &[(0, third)]), Err(NOTHING_LOST));
}

#[test]
fn only_a_deposed_leader_may_have_a_shorter_log() {
    let (mut partition, _) = Partition::with(PLAIN, [0, 0]);
    assert_eq!(partition.ends_at(2), Ok(()));
    (partition.broker, partition.epoch) = (2, 4);
    assert_eq!(partition.ends_at(1), Ok(()));
    partition.epoch = 6;
    assert_eq!(partition.ends_at(1), Err(NOTHING_LOST));
    assert_eq!(
        partition.judge(|history, answer, lost| history.on_out_of_range(2, answer, lost)),
        Err(NOTHING_LOST)
    );
}

#[test]
fn wrong_reads_are_named() {
    let (mut partition, [a, b]) = Partition::with(PLAIN, [0, 0]);
    assert_eq!(partition.read(0, &[(0, a), (1, b)]), Ok(()));
    assert_eq!(
        partition.read(0, &[(1, b)]),
        Err("no gaps without compaction")
    );
    assert_eq!(
        partition.read(0, &[(0, a), (0, a)]),
        Err("one record an offset")
    );
    assert_eq!(
        partition.read(0, &[(0, Record { key: 9, ..a })]),
        Err("only what was sent is read")
    );
    assert_eq!(
        partition.read(10, &[(10, a)]),
        Err("consumers read below the high watermark")
    );
    assert_eq!(partition.read(2, &[(2, b)]), Err("no duplicates"));
    let refused = partition.send(0, false);
    partition
        .judge(|history, answer, _| history.on_refused(&[refused], answer))
        .unwrap();
    assert_eq!(
        partition.read(3, &[(3, refused)]),
        Err("nothing refused is stored")
    );
    let [c, d, e] = [0; 3].map(|key| partition.send(key, false));
    assert_eq!(
        partition.read(3, &[(3, d), (4, c)]),
        Err("a producer's order is kept")
    );
    partition.epoch = 4;
    assert_eq!(
        partition.read(5, &[(5, e)]),
        Err("leader epochs do not go back")
    );
}

#[test]
fn a_sequence_error_needs_a_missing_predecessor() {
    for (broker, epoch, expected) in [(2, 4, Ok(())), (2, 6, Err("no false sequence error"))] {
        let (mut partition, _) = Partition::with(PLAIN, [0]);
        (partition.broker, partition.epoch) = (broker, epoch);
        assert_eq!(
            partition.judge(|history, answer, lost| history.on_out_of_order(
                sequence(1),
                answer,
                lost
            )),
            expected
        );
    }
}

#[test]
fn compaction_needs_a_later_committed_record_of_the_key() {
    let (mut partition, [_, b, c]) = Partition::with(COMPACTED, [0, 1, 0]);
    assert_eq!(partition.read(0, &[(1, b), (2, c)]), Ok(()));
    assert_eq!(
        partition.judge(|history, _, lost| history.check_read_back(lost)),
        Ok(())
    );
    assert_eq!(partition.read(0, &[(2, c)]), Err(LAST_VALUE_STAYS));
    partition.send(1, false);
    assert_eq!(partition.read(0, &[(2, c)]), Ok(()));
    assert_eq!(
        partition.judge(|history, _, lost| history.check_read_back(lost)),
        Err(LAST_VALUE_STAYS)
    );
}

#[test]
fn a_value_does_not_outlive_its_tombstone() {
    let (mut partition, [value]) = Partition::with(COMPACTED, [0]);
    let (tombstone, last) = (partition.send(0, true), partition.send(1, false));
    assert_eq!(
        partition.read(0, &[(0, value), (1, tombstone), (2, last)]),
        Ok(())
    );
    assert_eq!(partition.read(0, &[(2, last)]), Ok(()));
    assert_eq!(
        partition.read(0, &[(0, value)]),
        Err("no deleted key comes back")
    );
    partition.history.on_data_loss(1);
    assert_eq!(partition.read(0, &[(0, value)]), Ok(()));
}

#[test]
fn retention_keeps_what_is_young_or_within_the_size() {
    let by_time = Cleanup {
        retention_ms: Some(55),
        ..PLAIN
    };
    let by_size = Cleanup {
        retention_bytes: Some(200),
        ..PLAIN
    };
    for cleanup in [by_time, by_size] {
        let (mut partition, _) = Partition::with(cleanup, [0; 3]);
        assert_eq!(partition.starts_at(1), Ok(()));
        assert_eq!(
            partition.starts_at(2),
            Err("retention removes only what it may")
        );
        assert_eq!(
            partition.starts_at(0),
            Err("the log start does not go back")
        );
    }
}

#[test]
fn deleted_records_stay_deleted() {
    let (mut partition, _) = Partition::with(PLAIN, [0; 3]);
    partition.history.on_deletion_sent(2);
    assert_eq!(partition.starts_at(0), Ok(()));
    partition
        .history
        .on_deleted(2, Answer::at(1, partition.now_ms));
    assert_eq!(partition.starts_at(0), Err("deleted records stay deleted"));
    assert_eq!(partition.starts_at(2), Ok(()));
}

#[test]
fn a_later_leader_knows_a_deletion_unless_its_own_disk_was_restored() {
    let (mut partition, _) = Partition::with(PLAIN, [0; 3]);
    let deleted = Answer::at(1, partition.now_ms).in_epoch(partition.epoch);
    partition.history.on_deleted(2, deleted);
    (partition.broker, partition.epoch) = (2, partition.epoch + 1);
    assert_eq!(partition.starts_at(0), Err("deleted records stay deleted"));
    let restores = &mut partition.history.restores;
    restores.on_restored(3, partition.now_ms);
    assert_eq!(partition.starts_at(0), Err("deleted records stay deleted"));
    let restores = &mut partition.history.restores;
    restores.on_restored(2, partition.now_ms);
    assert_eq!(partition.starts_at(0), Ok(()));
}

#[test]
fn the_offset_by_time_is_the_first_one() {
    let (mut partition, [a, b, c]) = Partition::with(PLAIN, [0; 3]);
    let answers = [
        Some((1, b.timestamp)),
        Some((0, a.timestamp)),
        Some((2, c.timestamp)),
        Some((1, c.timestamp)),
        None,
    ];
    let accepted = answers.map(|found| {
        partition
            .judge(|history, answer, lost| {
                history.on_offset_by_time(a.timestamp + 1, found, answer, lost)
            })
            .is_ok()
    });
    assert_eq!(accepted, [true, false, false, false, false]);
}
