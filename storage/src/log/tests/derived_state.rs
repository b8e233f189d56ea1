//! After any sequence of operations, indexes, checkpoints and producer state answer as the batches alone would.
//!
//! `HIGHWATER_LOG_SEEDS=n` runs more seeds, `HIGHWATER_LOG_SEED=n` one.

#![allow(clippy::print_stdout, reason = "a failed run shows its steps")]

mod checks;

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use super::upkeep::Machine;
use super::*;
use crate::log_config::CleanupPolicy;
use crate::record_batch::{BatchHeader, EndTransactionMarker};
use crate::upkeep::UpkeepSettings;

const SEEDS: u64 = 16;
/// Seeds that have found rare faults: a skipped producer snapshot, a gap of compaction taken for a loss, and a transaction
/// that an old snapshot opened again.
const REGRESSION_SEEDS: [u64; 3] = [148, 373, 1_000_004];
/// From this seed on, compaction removes the markers that no batch needs.
const FIRST_SEED_WITHOUT_MARKERS: u64 = 1_000_000;
const STEPS: usize = 120;

/// A linear congruential generator, so that a seed always means the same run.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: i64) -> i64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (self.0 >> 33) as i64 % bound
    }
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum Stop {
    Clean,
    /// The process is killed; its files stay as they are.
    Kill,
    /// Some of what was not flushed is lost.
    PowerCut,
}

type Batch = (BatchHeader, Bytes);

fn batches_in(bytes: &[u8]) -> Vec<Batch> {
    let batches = Batches::new(bytes).map(|batch| batch.expect("a batch"));
    batches
        .map(|(header, bytes)| (header, Bytes::copy_from_slice(bytes)))
        .collect()
}

struct Run {
    logs: LogManager,
    log: Arc<Log>,
    root: tempfile::TempDir,
    machine: Arc<Machine>,
    has_upkeep: bool,
    random: Random,
    epoch: i32,
    now_ms: i64,
    /// Every batch that was appended and not truncated, with those that compaction or retention removed.
    history: Vec<Batch>,
    /// Where the log must start.
    start_offset: i64,
    /// Compaction has seen the batches below this offset.
    compacted_end: i64,
    /// Whether compaction has changed batches that a truncation then made the latest of their producer.
    producers_are_lost: bool,
}

fn start(root: &Path, config: LogConfig) -> (LogManager, Arc<Log>) {
    let logs = open_manager(root);
    logs.verify_clean_shutdown();
    let log = logs.get_or_create(&TopicPartition::new("t", 0), None, config, NOW_MS);
    (logs, log.expect("online"))
}

impl Run {
    fn new(seed: u64, machine: Arc<Machine>) -> Self {
        let mut random = Random(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        let config = LogConfig {
            segment_bytes: [400, 900, 3000][random.below(3) as usize],
            segment_index_bytes: [48, 1 << 16][random.below(2) as usize],
            index_interval_bytes: [1, 200][random.below(2) as usize],
            cleanup_policy: CleanupPolicy {
                delete: true,
                compact: seed % 2 == 1 || seed >= FIRST_SEED_WITHOUT_MARKERS,
            },
            min_cleanable_dirty_ratio: 0.0,
            delete_retention_ms: if seed >= FIRST_SEED_WITHOUT_MARKERS {
                0
            } else {
                86_400_000
            },
            retention_ms: -1,
            retention_bytes: 3000,
            ..LogConfig::default()
        };
        let root = tempfile::tempdir().expect("a directory");
        let (logs, log) = start(root.path(), config);
        logs.write_checkpoints().expect("written");
        Self {
            logs,
            log,
            root,
            machine,
            has_upkeep: seed % 4 >= 2,
            random,
            epoch: 0,
            now_ms: NOW_MS,
            history: Vec::new(),
            start_offset: 0,
            compacted_end: 0,
            producers_are_lost: false,
        }
    }

    fn step(mut self) -> Self {
        self.now_ms += 10;
        match self.random.below(32) {
            0 | 1 => self.new_epoch(),
            2 => self.roll(),
            3 | 4 => self.truncate(),
            5 | 6 => self.compact(),
            7 => self.retain(),
            8 => self.delete_records(),
            9 | 10 => self.flush(),
            11 => self = self.restart(Stop::Clean),
            12 => self = self.restart(Stop::Kill),
            13 => self = self.restart(Stop::PowerCut),
            14..=16 => self.append_as_follower(),
            _ => self.append_as_leader(),
        }
        self.log.set_high_watermark(self.log.log_end_offset());
        if self.has_upkeep {
            let queues = self.logs.start_upkeep(UpkeepSettings {
                reserve_ahead_bytes: 1000,
                writeback_bytes: 500,
                recovery_mark_bytes: 4,
            });
            // Now and then, so that there are batches after the mark.
            if self.now_ms % 30 == 0 {
                queues.iter().for_each(|queue| self.logs.run_upkeep(queue));
            }
        }
        self
    }

    fn fill(&mut self, mut builder: RecordBatchBuilder) -> Bytes {
        for _ in 0..=self.random.below(3) {
            let key = [self.random.below(12) as u8];
            builder.append(self.now_ms - self.random.below(60), Some(&key), Some(b"v"));
        }
        builder.build().expect("a batch")
    }

    /// Adds a batch to the history and returns it as the log stores it.
    fn record(&mut self, batch: &[u8], offset: i64) -> Batch {
        let batch = batches_in(&placed(batch, offset, self.epoch)).remove(0);
        self.history.push(batch.clone());
        batch
    }

    /// Producer 0 is none, 1 is idempotent, 2 and 3 are transactional.
    fn append_as_leader(&mut self) {
        let id = self.random.below(4);
        let known = self
            .log
            .active_producers()
            .into_iter()
            .find(|view| view.producer_id == id);
        let is_open = known.is_some_and(|view| view.current_txn_start_offset.is_some());
        let (batch, origin) = if is_open && self.random.below(3) > 0 {
            let marker = EndTransactionMarker {
                is_commit: self.random.below(2) == 0,
                coordinator_epoch: 0,
            };
            println!("{marker:?} of producer {id}");
            let builder = RecordBatchBuilder::end_transaction(marker, id, 0, self.now_ms);
            (
                builder.build().expect("a marker"),
                AppendOrigin::Coordinator,
            )
        } else {
            println!("append of producer {id}");
            let sequence = known.map_or(0, |view| view.last_sequence + 1);
            let builder = match id {
                0 => RecordBatchBuilder::new(),
                1 => RecordBatchBuilder::new().producer(id, 0, sequence),
                _ => RecordBatchBuilder::new()
                    .producer(id, 0, sequence)
                    .transactional(),
            };
            (self.fill(builder), AppendOrigin::Client)
        };
        self.record(&batch, self.log.log_end_offset());
        self.log
            .append_as_leader(&batch, LeaderEpoch(self.epoch), origin, self.now_ms)
            .expect("appended");
    }

    fn append_as_follower(&mut self) {
        println!("append as follower");
        let (mut fetched, mut offset) = (Vec::new(), self.log.log_end_offset());
        for _ in 0..=self.random.below(8) {
            self.now_ms += 10;
            self.epoch += i32::from(self.random.below(8) == 0);
            let batch = self.fill(RecordBatchBuilder::new());
            let (header, bytes) = self.record(&batch, offset);
            fetched.extend(bytes);
            offset = header.next_offset();
        }
        self.log
            .append_as_follower(&fetched.into(), &[], LeaderEpoch(self.epoch), self.now_ms)
            .expect("appended");
    }

    fn new_epoch(&mut self) {
        self.epoch += 1;
        println!("epoch {}", self.epoch);
        self.log
            .assign_epoch_start(LeaderEpoch(self.epoch), self.log.log_end_offset())
            .expect("assigned");
    }

    fn roll(&self) {
        println!("roll");
        self.log
            .roll(&mut self.log.writer.lock(), &self.log.config(), self.now_ms)
            .expect("rolled");
    }

    fn truncate(&mut self) {
        let offset = (self.log.log_end_offset() - self.random.below(16)).max(0);
        println!("truncate to {offset}");
        self.log.truncate_to(offset).expect("truncated");
        assert!(self.log.log_end_offset() <= offset);
        if offset < self.start_offset {
            self.history.clear();
        }
        self.forget_truncated();
    }

    fn forget_truncated(&mut self) {
        let end = self.log.log_end_offset();
        let count = self.history.len();
        self.history
            .retain(|(header, _)| header.next_offset() <= end);
        self.producers_are_lost |= self.history.len() < count && end <= self.compacted_end;
        self.start_offset = self.start_offset.min(end);
        self.compacted_end = self.compacted_end.min(end);
    }

    fn compact(&mut self) {
        let dirty = self.log.dirty_range(self.now_ms).expect("readable");
        println!("compact {dirty:?}");
        if let Some(dirty) = dirty {
            self.log
                .compact(&dirty, 1 << 12, &Throttle::new(f64::MAX), self.now_ms)
                .expect("compacted");
            self.compacted_end = self.log.active_segment().expect("some").base_offset();
        }
    }

    fn retain(&mut self) {
        println!("retention");
        self.log.enforce_retention(self.now_ms).expect("retention");
        let first = self.log.segments.load().as_slice()[0].base_offset();
        self.start_offset = self.start_offset.max(first);
    }

    fn delete_records(&mut self) {
        self.start_offset =
            (self.start_offset + self.random.below(10)).min(self.log.log_end_offset());
        println!("delete records below {}", self.start_offset);
        self.log
            .increment_log_start_offset(self.start_offset)
            .expect("moved");
    }

    fn flush(&mut self) {
        match self.random.below(2) {
            0 => self.log.flush().expect("flushed"),
            _ => self.logs.run_flush(0, self.now_ms),
        }
        println!("flush below {}", self.log.recovery_point());
        self.logs.write_checkpoints().expect("written");
    }

    /// Shortens one segment, leaving what was flushed. Returns the offset below which nothing is lost.
    fn lose_unflushed(&mut self) -> i64 {
        let segments = self.log.segments.load();
        let safe = self.log.recovery_point().max(self.compacted_end);
        let unflushed = &segments.as_slice()[segments.index_for(safe)..];
        let segment = &unflushed[self.random.below(unflushed.len() as i64) as usize];
        let bytes = std::fs::read(segment.path()).expect("read");
        let batches = batches_in(&bytes);
        let flushed = batches.partition_point(|(header, _)| header.base_offset < safe);
        let kept = flushed + self.random.below((batches.len() - flushed) as i64 + 1) as usize;
        let Some((first_lost, _)) = batches.get(kept) else {
            return self.log.log_end_offset();
        };
        let size: usize = batches[..kept].iter().map(|(_, bytes)| bytes.len()).sum();
        let torn = [0, 20, 65][self.random.below(3) as usize];
        std::fs::write(segment.path(), &bytes[..size + torn]).expect("written");
        first_lost.base_offset
    }

    fn restart(mut self, stop: Stop) -> Self {
        let mut end = self.log.log_end_offset();
        match stop {
            Stop::Clean => self.logs.close(1).expect("closed"),
            Stop::Kill => {}
            Stop::PowerCut => {
                self.machine.boots.fetch_add(1, Ordering::Relaxed);
                end = self.lose_unflushed();
            }
        }
        println!("{stop:?}, leaving {end}");
        let config = LogConfig::clone(&self.log.config());
        drop((self.log, self.logs));
        let text;
        ((self.logs, self.log), text) = logged(|| start(self.root.path(), config));
        print!("{text}");
        assert_eq!(self.logs.log_dirs()[0].was_clean, stop == Stop::Clean);
        assert!(!text.contains("was repaired") && !text.contains("recovery point"));
        assert_eq!(self.log.log_end_offset(), end.max(self.start_offset));
        if end < self.start_offset {
            self.history.clear();
        }
        self.forget_truncated();
        self
    }
}

#[test]
fn derived_state_answers_as_the_batches_do() {
    let number = |name| Some(std::env::var(name).ok()?.parse::<u64>().expect("a number"));
    let count = number("HIGHWATER_LOG_SEEDS").unwrap_or(SEEDS);
    let seeds = match number("HIGHWATER_LOG_SEED") {
        Some(seed) => vec![seed],
        None => (0..count)
            .chain(FIRST_SEED_WITHOUT_MARKERS..FIRST_SEED_WITHOUT_MARKERS + count / 4)
            .chain(REGRESSION_SEEDS)
            .collect(),
    };
    for seed in seeds {
        let (machine, _entered) = Machine::enter();
        let mut run = Run::new(seed, machine);
        for _ in 0..STEPS {
            print!("seed {seed}, offset {}: ", run.log.log_end_offset());
            run = run.step();
            run.check();
        }
    }
}
