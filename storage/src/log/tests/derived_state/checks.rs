//! The answers of a log, compared with those computed from its batches.

use super::*;
use crate::log::producers::Replay;
use crate::producer_state::ProducerStateManager;
use crate::producer_state::snapshot_file::list_snapshots;

impl Run {
    pub(super) fn check(&self) {
        let segments = files(&self.log.dir(), ".log");
        let mut stored: Vec<Batch> = segments
            .iter()
            .flat_map(|path| batches_in(&std::fs::read(path).expect("read")))
            .collect();
        stored.retain(|(header, _)| header.last_offset() >= self.start_offset);
        self.check_offsets(&stored);
        self.check_timestamps(&stored);
        self.check_epochs(&stored);
        self.check_checkpoints();
        if self.log.config().delete_retention_ms == 0 {
            // A marker takes its time and its coordinator's epoch with it.
            self.check_open_transactions(&stored);
        } else if !self.producers_are_lost {
            self.check_producers(&stored);
        }
    }

    /// A replay from any snapshot opens no transaction that has ended, and leaves those open that have a batch.
    fn check_open_transactions(&self, stored: &[Batch]) {
        let open = |producers: &ProducerStateManager| -> BTreeMap<i64, i64> {
            let entries = producers.entries();
            entries
                .filter_map(|(id, entry)| Some((id, entry.current_txn_first_offset?)))
                .collect()
        };
        let new = || ProducerStateManager::new(self.log.topic_partition().clone());
        let open_after = |batches: &[Batch]| {
            let mut producers = new();
            batches
                .iter()
                .for_each(|(header, bytes)| _ = producers.apply(header, bytes));
            open(&producers)
        };
        let (least, most) = (open_after(stored), open_after(&self.history));
        let (dir, segments) = (self.log.dir(), self.log.segments.load_full());
        let mut states = vec![open(&self.log.writer.lock().producers)];
        for (latest_snapshot, _) in list_snapshots(&dir).expect("listed") {
            let replay = Replay {
                dir: &dir,
                may_have_snapshots: true,
                latest_snapshot,
                mark: None,
                log_start_offset: self.start_offset,
                end_offset: self.log.log_end_offset(),
                log_end_offset: self.log.log_end_offset(),
                high_watermark: 0,
                now_ms: self.now_ms,
                epoch_at: &|_| None,
            };
            let mut producers = new();
            Log::rebuild_producers(&mut producers, &segments, &replay, |_, _| {}).expect("read");
            states.push(open(&producers));
        }
        for open in states {
            let has_begun = |(id, first): (&i64, &i64)| most.get(id).is_some_and(|at| at <= first);
            assert!(open.iter().all(has_begun), "{open:?} are open, of {most:?}");
            assert!(
                least.keys().all(|id| open.contains_key(id)),
                "{least:?} are not in {open:?}"
            );
        }
    }

    fn check_offsets(&self, stored: &[Batch]) {
        assert_eq!(self.log.log_start_offset(), self.start_offset);
        let from = self.start_offset.max(self.compacted_end);
        let is_unchanged = |batch: &&Batch| batch.0.last_offset() >= from;
        let appended = self.history.iter().filter(is_unchanged);
        assert!(stored.iter().filter(is_unchanged).eq(appended), "batches");
        let mut offset = self.start_offset;
        for (header, bytes) in stored {
            for offset in [offset, header.last_offset()] {
                let read = self.log.read(offset, 1, i64::MAX, true).expect("readable");
                assert_eq!(read.records, bytes, "batch at {offset}");
            }
            offset = header.next_offset();
        }
    }

    fn check_timestamps(&self, stored: &[Batch]) {
        let records: Vec<_> = stored
            .iter()
            .flat_map(|(_, bytes)| {
                decode_records(bytes, DecompressLimits::default()).expect("records")
            })
            .map(|record| record.expect("a record"))
            .filter(|record| record.offset >= self.start_offset)
            .collect();
        let first_at = |time| {
            Some(
                records
                    .iter()
                    .find(|record| record.timestamp >= time)?
                    .offset,
            )
        };
        for time in stored.iter().map(|(header, _)| header.max_timestamp) {
            let found = self
                .log
                .offset_for_timestamp(time, i64::MAX)
                .expect("readable");
            assert_eq!(
                found.map(|found| found.offset),
                first_at(time),
                "offset for {time}"
            );
        }
        let max = records.iter().map(|record| record.timestamp).max();
        let found = self
            .log
            .offset_of_max_timestamp(i64::MAX)
            .expect("readable");
        assert_eq!(
            found.map(|found| found.offset),
            max.and_then(first_at),
            "max timestamp"
        );
    }

    fn check_epochs(&self, stored: &[Batch]) {
        let mut ends = BTreeMap::new();
        for (header, _) in &self.history {
            ends.insert(header.partition_leader_epoch, header.next_offset());
        }
        for (header, _) in stored {
            let epoch = LeaderEpoch(header.partition_leader_epoch);
            let offset = header.base_offset.max(self.start_offset);
            assert_eq!(
                self.log.epoch_for_offset(offset),
                Some(epoch),
                "epoch at {offset}"
            );
            assert_eq!(
                self.log.end_offset_for_epoch(epoch),
                Some((epoch, ends[&epoch.0]))
            );
        }
    }

    fn check_checkpoints(&self) {
        let (dir, partition) = (&self.log.location().log_dir, self.log.topic_partition());
        assert!(self.log.recovery_point() <= self.log.log_end_offset());
        assert!(dir.recovery_points.get(partition) <= Some(self.log.recovery_point()));
        assert!(dir.log_start_offsets.get(partition) <= Some(self.start_offset));
        assert!(
            dir.cleaner_offsets.get(partition) <= Some(self.compacted_end.max(self.start_offset))
        );
    }

    fn check_producers(&self, stored: &[Batch]) {
        let mut rebuilt = ProducerStateManager::new(self.log.topic_partition().clone());
        let ended = self
            .history
            .iter()
            .filter_map(|(header, bytes)| rebuilt.apply(header, bytes));
        let aborted: Vec<_> = ended.filter(|txn| txn.is_aborted).collect();
        assert_eq!(
            self.log.writer.lock().producers.snapshot(),
            rebuilt.snapshot()
        );
        let stable = rebuilt
            .first_undecided_offset()
            .unwrap_or(self.log.log_end_offset());
        assert_eq!(
            self.log.last_stable_offset(),
            stable.max(self.start_offset),
            "last stable offset"
        );
        for (header, _) in stored {
            if !header.is_transactional() || header.is_control() || header.records_count == 0 {
                continue;
            }
            let (id, offset) = (header.producer_id, header.last_offset());
            let listed = self
                .log
                .aborted_transactions(offset, offset + 1)
                .expect("readable");
            let is_aborted = aborted.iter().any(|txn| {
                txn.producer_id == id && (txn.first_offset..txn.last_offset).contains(&offset)
            });
            assert_eq!(
                listed.iter().any(|txn| txn.producer_id == id),
                is_aborted,
                "aborted at {offset}"
            );
        }
    }
}
