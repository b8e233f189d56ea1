//! Takes the samples of one replica, inside its node's process.

use std::path::Path;
use std::sync::{Arc, Weak};

use highwater_replication::runtime::partition::{Partition, PartitionView};
use highwater_storage::log::LogStatus;
use highwater_storage::record_batch::BatchHeader;
use highwater_storage::{Log, LogConfig, ReadError, StorageError};
use simulation_machine::disk::Disk;
use simulation_machine::without_preemption;

use super::judges::syncs::Syncs;
use super::sample::{Answers, Batch, Contents, ReplicaSample};
use super::{files, journal, synced};
use crate::load::TUNED_TOPIC;
use crate::verdict::{Verdict, ensure, violated};

/// About so many batches of a log are looked up by offset and by time.
const LOOKUPS: usize = 16;
/// How far any wall clock may have been ahead of where a node's is now.
pub(super) const CLOCK_JUMP_MS: i64 = 120_000;

/// What is cheap to read and tells whether a sample is due.
type Fingerprint = ([i64; 5], u64, Option<i64>, Arc<PartitionView>);

pub(super) struct Sampler {
    partition: Weak<Partition>,
    fingerprint: Option<Fingerprint>,
    last: Option<ReplicaSample>,
    had_hole: bool,
    may_have_lost_end: bool,
    /// The log's present settings, and the earlier ones that somebody still holds. Their values are not looked at.
    settings: Vec<Weak<LogConfig>>,
    /// Whether the derived state is still to be asked.
    pub(super) is_asking_due: bool,
}

impl Sampler {
    pub(super) fn new(partition: &Arc<Partition>) -> Self {
        Self {
            partition: Arc::downgrade(partition),
            fingerprint: None,
            last: None,
            had_hole: partition.log().first_hole().is_some(),
            may_have_lost_end: !partition.log().was_opened_with_evidence()
                && partition.log().was_compacted(),
            settings: Vec::new(),
            is_asking_due: false,
        }
    }

    pub(super) fn is_of(&self, partition: &Arc<Partition>) -> bool {
        self.partition.as_ptr() == Arc::as_ptr(partition)
    }

    /// The answers of the derived state, if the log has not changed since the last sample.
    /// Other threads may run meanwhile.
    pub(super) fn ask(
        &mut self,
        producers_since_ms: i64,
    ) -> Verdict<Option<(&ReplicaSample, Answers)>> {
        let (Some(partition), Some(last)) = (self.partition.upgrade(), &self.last) else {
            return Ok(None);
        };
        if partition.log().try_status().is_none() {
            return Ok(None);
        }
        let answers = ask(partition.log(), &last.contents, producers_since_ms);
        if partition.log().try_status().as_ref() != Some(&last.status) {
            self.fingerprint = None;
            return Ok(None);
        }
        self.is_asking_due = false;
        match answers {
            Ok(answers) => Ok(Some((last, answers))),
            Err(ReadError::Storage(StorageError::Io { .. })) => Ok(None),
            Err(error) => violated!("offset-index", "valid batches cannot be looked up: {error}"),
        }
    }

    /// A sample, unless nothing has changed, a change is under way, or the log cannot be read. Never yields.
    pub(super) fn sample(
        &mut self,
        partition: &Partition,
        disk: &Disk,
        metadata_offset: Option<i64>,
    ) -> Verdict<Option<ReplicaSample>> {
        let (log, view) = (partition.log(), partition.view());
        let present = Arc::downgrade(&log.config());
        (self.settings).retain(|held| held.strong_count() > 0 && !held.ptr_eq(&present));
        self.settings.push(present);
        let offsets = [
            log.log_start_offset(),
            log.high_watermark(),
            log.log_end_offset(),
            log.recovery_point(),
            log.synced_offset(),
        ];
        // Only leaders are judged by their metadata.
        let metadata = metadata_offset.filter(|_| view.is_leader());
        let fingerprint = Some((offsets, log.size_in_bytes(), metadata, Arc::clone(&view)));
        // A log with a hole is judged once it leads or has got past the hole, without which it cannot be in sync.
        if fingerprint == self.fingerprint || log.first_hole().is_some() {
            return Ok(None);
        }
        let Some(status) = log.try_status() else {
            return Ok(None);
        };
        ensure!(
            log.config().cleanup_policy.delete
                || status.log_start_offset == 0
                || *partition.topic_partition().topic == *TUNED_TOPIC,
            "compaction",
            "a log that is only compacted starts at {}",
            status.log_start_offset
        );
        let rewrites = |status: &LogStatus| (status.truncations, status.swaps);
        let known = self
            .last
            .as_ref()
            .filter(|last| rewrites(&last.status) == rewrites(&status));
        let Some(contents) = Self::read(&log.dir(), &status, known)? else {
            return Ok(None);
        };
        let sample = ReplicaSample {
            view,
            status,
            contents,
            synced_offset: log.synced_offset(),
            syncs: Syncs::of(&partition.topic_partition().topic, &log.config()),
            is_first: self.last.is_none(),
            had_hole: self.had_hole,
            may_have_lost_end: self.may_have_lost_end,
            is_rewritten: known.is_none(),
            metadata_offset,
            uses_earlier_settings: self.settings.len() > 1,
            max_wall_ms: without_preemption(highwater_host::clock::now_ms) + CLOCK_JUMP_MS,
        };
        synced::check(disk, &log.dir(), known, &sample)?;
        if sample.is_rewritten && !sample.is_first {
            let topic_id = partition.topic_id().0.as_u128();
            journal::check(&log.dir(), topic_id, &sample.contents)?;
        }
        self.fingerprint = fingerprint;
        self.last = Some(sample.clone());
        self.is_asking_due |= sample.is_rewritten;
        Ok(Some(sample))
    }

    /// Reads the bytes that are not `known` yet.
    fn read(
        dir: &Path,
        status: &LogStatus,
        known: Option<&ReplicaSample>,
    ) -> Verdict<Option<Contents>> {
        let mut batches = match known {
            Some(last) if last.status.segments == status.segments => {
                Arc::clone(&last.contents.batches)
            }
            Some(last) => Arc::new(last.contents.reaching(status.segments[0].0).to_vec()),
            None => Arc::default(),
        };
        let known_end = known.and_then(|last| last.status.segments.last().copied());
        let (known_base, known_size) = known_end.unwrap_or((-1, 0));
        let unread = status
            .segments
            .partition_point(|segment| *segment <= (known_base, known_size));
        for &(base_offset, size) in &status.segments[unread..] {
            let position = if base_offset == known_base {
                known_size
            } else {
                0
            };
            let Some(bytes) = files::read_range(dir, base_offset, position..size) else {
                return Ok(None);
            };
            let (new, is_whole) = Batch::parse_all(&bytes);
            Arc::make_mut(&mut batches).extend(new);
            ensure!(
                is_whole,
                "valid-batches",
                "segment {base_offset} is damaged after {:?}",
                batches.last()
            );
        }
        Ok(Some(Contents {
            start_offset: status.log_start_offset,
            end_offset: status.log_end_offset,
            batches,
        }))
    }
}

/// Reads all but the transaction index through maps, so it seldom uses up a fault that waits for a file call.
fn ask(log: &Log, contents: &Contents, producers_since_ms: i64) -> Result<Answers, ReadError> {
    let mut answers = Answers {
        segment_max_timestamps: log.segment_max_timestamps()?,
        checkpoints: files::checkpoints(&log.dir(), log.topic_partition()),
        last_stable_offset: log.last_stable_offset(),
        producers_since_ms,
        ..Answers::default()
    };
    let batches = contents.visible();
    if batches.iter().any(|batch| batch.is_transactional()) {
        answers.aborted = log.aborted_transactions(contents.start_offset, contents.end_offset)?;
    }
    for batch in batches.iter().rev().step_by(1 + batches.len() / LOOKUPS) {
        let offset = batch.base_offset.max(contents.start_offset);
        let read = BatchHeader::parse(&log.read(offset, 1, i64::MAX, true)?.records);
        answers
            .by_offset
            .push((offset, read.ok().map(|read| read.base_offset)));
        let time = batch.max_timestamp.max(0);
        let found = log.offset_for_timestamp(time, i64::MAX)?;
        answers
            .by_time
            .push((time, found.map(|found| found.offset)));
    }
    Ok(answers)
}
