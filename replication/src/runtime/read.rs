//! Reading a partition: for fetches, offset look-ups and epoch look-ups.

use std::sync::Arc;

use highwater_storage::record_batch::Batches;
use highwater_storage::{AbortedTxn, BrokerId, LeaderEpoch, LogRead, ReadError, TimestampedOffset};
use tokio::sync::Notify;

use super::error::PartitionError;
use super::low_watermark_wait::LowWatermarkWait;
use super::partition::role::Partition;
use super::partition::view::{PartitionView, RoleView};
use crate::state::fetch_position::{PositionVerdict, judge_position};
use crate::state::removals::LeaderRemovals;

/// Up to where a reader may see.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReadIsolation {
    /// A follower: up to the log end offset.
    LogEnd,
    /// A consumer: up to the high watermark.
    HighWatermark,
    /// A consumer with `read_committed`: up to the last stable offset.
    LastStable,
}

#[derive(Debug, Clone, Copy)]
pub struct PartitionReadRequest {
    /// First offset wanted.
    pub fetch_offset: i64,
    /// Limit in bytes, over which only [`at_least_one_batch`](Self::at_least_one_batch) goes.
    pub max_bytes: usize,
    /// Whether the first batch is returned even when it is larger than the limit.
    pub at_least_one_batch: bool,
    /// Whether only the leader may serve it; else a follower may too (KIP-392).
    pub leader_only: bool,
    /// The leader epoch that the reader knows.
    pub current_leader_epoch: Option<LeaderEpoch>,
    /// The epoch of the last record that the reader has.
    pub last_fetched_epoch: Option<LeaderEpoch>,
    pub isolation: ReadIsolation,
    /// Whether the read may wait for the disk. If not, records that are not in the page cache, or
    /// take long to check, are left out and [`PartitionRead::is_cold`] is set.
    pub may_wait: bool,
}

#[derive(Debug)]
pub struct PartitionRead {
    /// Whole batches; `None` when there is nothing to return.
    pub records: Option<LogRead>,
    pub high_watermark: i64,
    pub last_stable_offset: i64,
    /// First offset of the log.
    pub log_start_offset: i64,
    /// For `read_committed`: the aborted transactions that overlap the records.
    pub aborted_transactions: Option<Vec<AbortedTxn>>,
    /// The reader's log is not a prefix of ours: the largest epoch up to its own, and that
    /// epoch's end offset. No records are returned then.
    pub diverging_epoch: Option<(LeaderEpoch, i64)>,
    /// The replica that the consumer should read from instead (KIP-392). No records are returned
    /// then.
    pub preferred_read_replica: Option<BrokerId>,
    /// There are records, but not in the page cache. The caller reads again on a thread that may
    /// wait for the disk.
    pub is_cold: bool,
    /// What a follower has to be told with the records, unless the log is not compacted and lacks nothing.
    pub removals: Option<LeaderRemovals>,
    /// For a follower: the offset below which it has to sync its log, if it gets records below that.
    pub flush_offset: Option<i64>,
    /// For a follower that gets records: none beyond that offset was written with `acks=all`.
    pub covers_acks_all: bool,
}

impl PartitionRead {
    #[must_use]
    pub fn records_bytes(&self) -> usize {
        self.records.as_ref().map_or(0, |read| read.records.len())
    }

    /// The offset at which a reader goes on after this read, which began at `fetch_offset`.
    #[must_use]
    pub fn next_offset(&self, fetch_offset: i64) -> i64 {
        (self.records.as_ref().map_or(0, end_offset)).max(fetch_offset)
    }
}

#[derive(Debug)]
pub struct DeletedRecords {
    /// No live replica has records before this offset.
    pub low_watermark: i64,
    /// Set while other replicas still have the records. It completes when the live ones have
    /// deleted them, and the metadata has the deletion for the rest.
    pub wait: Option<LowWatermarkWait>,
}

/// Which offset a ListOffsets request asks for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OffsetQuery {
    /// The end (-1).
    Latest,
    /// The log start (-2), or the local log start (-4), which is the same without tiered storage.
    Earliest,
    /// The record with the largest timestamp (-3).
    MaxTimestamp,
    /// The first record with at least this timestamp, in ms.
    AtTimestamp(i64),
}

impl Partition {
    /// Reads for a consumer in rack `client_rack` (empty when it names none), or sends it to
    /// another replica.
    ///
    /// # Errors
    /// Fencing by epoch, another leader, an offset out of range, or a failure to read.
    pub fn read(
        &self,
        request: PartitionReadRequest,
        client_rack: &str,
    ) -> Result<PartitionRead, PartitionError> {
        (self.read_or_redirect(request, client_rack))
            .map_err(|error| self.unless_repairable(error, request.fetch_offset))
    }

    pub(super) fn read_or_redirect(
        &self,
        request: PartitionReadRequest,
        client_rack: &str,
    ) -> Result<PartitionRead, PartitionError> {
        let view = self.check_readable(request.current_leader_epoch, request.leader_only)?;
        if !view.is_leader() && self.context.is_cut_off_from(view.leader) {
            self.check_leader(request.current_leader_epoch)?;
        }
        if !request.leader_only
            && let Some(replica) = self.preferred_read_replica(client_rack, request.fetch_offset)
        {
            return Ok(PartitionRead {
                preferred_read_replica: Some(replica),
                ..self.nothing_read()
            });
        }
        let read = self.read_log(request);
        // The consumer may have read from a successor, and would take either answer for a truncation.
        let is_ahead = match &read {
            Ok(read) => read.diverging_epoch.is_some(),
            Err(PartitionError::OffsetOutOfRange {
                offset, end_offset, ..
            }) => offset > end_offset,
            Err(_) => false,
        };
        if is_ahead {
            self.check_confirmed(&view)?;
        }
        read
    }

    /// A result without records that carries the log's current offsets.
    pub(super) fn nothing_read(&self) -> PartitionRead {
        let offsets = self.reported_offsets();
        PartitionRead {
            records: None,
            log_start_offset: offsets.log_start_offset,
            high_watermark: offsets.high_watermark,
            last_stable_offset: offsets.last_stable_offset,
            aborted_transactions: None,
            diverging_epoch: None,
            preferred_read_replica: None,
            is_cold: false,
            removals: None,
            flush_offset: None,
            covers_acks_all: false,
        }
    }

    /// Checks the reader's position for divergence, and reads up to the bound of its isolation
    /// level. The caller has checked the role and the leader epoch.
    pub(super) fn read_log(
        &self,
        request: PartitionReadRequest,
    ) -> Result<PartitionRead, PartitionError> {
        let log = self.log();
        let mut result = self.nothing_read();
        match judge_position(request.fetch_offset, request.last_fetched_epoch, &**log) {
            PositionVerdict::Prefix => {}
            PositionVerdict::Diverging(end) => {
                result.diverging_epoch = Some((end.epoch, end.end_offset));
                return Ok(result);
            }
            PositionVerdict::OutOfRange => return Err(self.out_of_range(request.fetch_offset)),
        }
        // The bound is taken from the result, so that no record lies beyond the offsets that the
        // response reports.
        let upper_bound = match request.isolation {
            ReadIsolation::LogEnd => log.log_end_offset(),
            ReadIsolation::HighWatermark => result.high_watermark,
            ReadIsolation::LastStable => {
                (result.last_stable_offset).min(log.decided_until(request.fetch_offset)?)
            }
        };
        let wants_any = request.max_bytes > 0 || request.at_least_one_batch;
        if request.fetch_offset < upper_bound && wants_any {
            result.records = self.read_records(request, upper_bound)?;
            result.is_cold = result.records.is_none();
        }
        if request.isolation == ReadIsolation::LastStable && !result.is_cold {
            let (from, to) = (
                request.fetch_offset,
                result.next_offset(request.fetch_offset),
            );
            result.aborted_transactions = Some(if from < to {
                log.aborted_transactions(from, to)?
            } else {
                Vec::new()
            });
        }
        Ok(result)
    }

    /// Reads whole batches below `upper_bound`; `None` when they are not in the page cache and the
    /// request may not wait for the disk.
    ///
    /// For a consumer it skips reads that consist of empty batches, unless nothing else follows,
    /// because some clients do not advance past such a response.
    fn read_records(
        &self,
        mut request: PartitionReadRequest,
        upper_bound: i64,
    ) -> Result<Option<LogRead>, PartitionError> {
        let mut passed = None;
        while let Some(read) = self.read_batches(request, upper_bound)? {
            if read.records.is_empty() {
                return Ok(passed.or(Some(read)));
            }
            let is_consumer = request.isolation != ReadIsolation::LogEnd;
            match is_consumer.then(|| end_without_records(&read)).flatten() {
                Some(next_offset) => request.fetch_offset = next_offset,
                None => return Ok(Some(read)),
            }
            passed = Some(read);
        }
        Ok(None)
    }

    /// Reads from the log once, below `upper_bound`; `None` when the batches are not in the page
    /// cache and the request may not wait for the disk.
    fn read_batches(
        &self,
        request: PartitionReadRequest,
        upper_bound: i64,
    ) -> Result<Option<LogRead>, PartitionError> {
        let PartitionReadRequest {
            fetch_offset,
            max_bytes,
            at_least_one_batch,
            ..
        } = request;
        let log = self.log();
        if request.may_wait {
            let read = log.read_from_disk(fetch_offset, max_bytes, upper_bound, at_least_one_batch);
            return Ok(Some(read?));
        }
        let read =
            log.read_if_resident(fetch_offset, max_bytes, upper_bound, at_least_one_batch)?;
        // A consumer that waits for a repair would otherwise be sent to the disk with each fetch, and answered at once.
        if read.is_none() && request.isolation != ReadIsolation::LogEnd {
            self.check_not_being_repaired(fetch_offset)?;
        }
        Ok(read)
    }

    /// The bytes of the batches from `first_offset` up to `end_offset`, for a fetch that waits for
    /// its minimum. Only the first batch and the last are looked up, however many lie between them.
    ///
    /// `None` means that the fetch should not wait: the batches span segments, which one read never
    /// does, or are not in the page cache, or cannot be read.
    #[must_use]
    pub fn bytes_between(&self, first_offset: i64, end_offset: i64) -> Option<usize> {
        let log = self.log();
        let batch_at = |offset| log.read_if_resident(offset, 1, end_offset, true).ok()?;
        let first = batch_at(first_offset)?;
        if first.records.is_empty() {
            return Some(0);
        }
        let last = batch_at(end_offset - 1)?;
        (first.segment_base_offset == last.segment_base_offset && !last.records.is_empty())
            .then(|| last.position.saturating_sub(first.position) as usize + last.records.len())
    }

    /// The offset below which a reader with this `isolation` may read now: the log end offset, the
    /// high watermark or the last stable offset.
    #[must_use]
    pub fn upper_bound(&self, isolation: ReadIsolation) -> i64 {
        match isolation {
            ReadIsolation::LogEnd => self.log().log_end_offset(),
            ReadIsolation::HighWatermark => self.log().high_watermark(),
            ReadIsolation::LastStable => self.log().last_stable_offset(),
        }
    }

    /// Answers a ListOffsets query. May read from disk.
    ///
    /// `None` means that no record answers the query, which is not an error.
    ///
    /// # Errors
    /// Fencing by epoch, another leader, [`PartitionError::OffsetNotAvailable`] for a consumer that
    /// asks for the end right after an election, or a failure to read.
    pub fn list_offset(
        &self,
        query: OffsetQuery,
        isolation: ReadIsolation,
        current_leader_epoch: Option<LeaderEpoch>,
        leader_only: bool,
    ) -> Result<Option<TimestampedOffset>, PartitionError> {
        let view = self.check_readable(current_leader_epoch, leader_only)?;
        let log = self.log();
        // In this order, since the high watermark may rise in between.
        let available = self.check_end_available(&view, isolation);
        let upper_bound = self.upper_bound(isolation);
        let failed = |error: ReadError| self.unless_repairable(error.into(), 0);
        let at = |offset, leader_epoch| TimestampedOffset {
            offset,
            timestamp: -1,
            leader_epoch,
        };
        Ok(match query {
            OffsetQuery::Latest => {
                self.check_confirmed(&view)?;
                available?;
                Some(at(upper_bound, Some(view.leader_epoch)))
            }
            OffsetQuery::Earliest => {
                let offset = log.log_start_offset();
                Some(at(offset, log.epoch_for_offset(offset)))
            }
            OffsetQuery::MaxTimestamp => {
                let found = log.offset_of_max_timestamp(upper_bound).map_err(failed)?;
                found.map_or_else(|| available.map(|()| None), |found| Ok(Some(found)))?
            }
            OffsetQuery::AtTimestamp(target_ms) => {
                let found = log
                    .offset_for_timestamp(target_ms, upper_bound)
                    .map_err(failed)?;
                found.map_or_else(|| available.map(|()| None), |found| Ok(Some(found)))?
            }
        })
    }

    /// Whether a search that has failed with `error` may well succeed in a moment: the batch that it needs is being
    /// repaired, or the only replica is syncing what it has found at its start.
    pub fn is_worth_waiting(&self, error: &PartitionError) -> bool {
        match error {
            PartitionError::BeingRepaired(_) => true,
            PartitionError::OffsetNotAvailable { .. } => self.view().replicas.len() == 1,
            _ => false,
        }
    }

    /// Waits until such a search may succeed, or fail for good. Returns false at once if nothing is pending.
    pub async fn wait_to_search(&self) -> bool {
        let (notify, watch) = (Arc::new(Notify::new()), self.high_watermark_watch());
        let view = self.view();
        let unavailable = || {
            self.check_end_available(&view, ReadIsolation::HighWatermark)
                .is_err()
        };
        let next = self.log().high_watermark() + 1;
        let _waiting = watch.register(
            if unavailable() { next } else { i64::MAX },
            Arc::clone(&notify),
        );
        let is_pending = self.is_being_repaired() || unavailable();
        if is_pending {
            notify.notified().await;
        }
        is_pending
    }

    /// Refuses to tell a consumer the latest offset while a new leader's high watermark is below
    /// the start of its epoch. The previous leader may have reported a higher one, and the offset
    /// must not seem to go back (KIP-207).
    fn check_end_available(
        &self,
        view: &PartitionView,
        isolation: ReadIsolation,
    ) -> Result<(), PartitionError> {
        let high_watermark = self.log().high_watermark();
        match view.role {
            RoleView::Leader {
                epoch_start_offset, ..
            } if isolation != ReadIsolation::LogEnd && high_watermark < epoch_start_offset => {
                Err(PartitionError::OffsetNotAvailable {
                    high_watermark,
                    epoch_start_offset,
                })
            }
            _ => Ok(()),
        }
    }

    /// Answers OffsetForLeaderEpoch as the leader: the largest epoch up to `epoch`, and its end
    /// offset; `None` when there is none.
    ///
    /// # Errors
    /// Fencing by epoch, or another leader.
    pub fn end_offset_for_epoch(
        &self,
        epoch: LeaderEpoch,
        current_leader_epoch: Option<LeaderEpoch>,
    ) -> Result<Option<(LeaderEpoch, i64)>, PartitionError> {
        self.check_leader(current_leader_epoch)?;
        Ok(self.log().end_offset_for_epoch(epoch))
    }

    /// Answers DeleteRecords: moves the log start to `before_offset` (-1: to the high watermark).
    /// May write to disk. Followers learn the new log start from their next fetch.
    ///
    /// # Errors
    /// Another leader, an offset above the high watermark or below -1, a topic whose
    /// `cleanup.policy` does not delete, or a failure to write.
    pub fn delete_records(
        self: &Arc<Self>,
        before_offset: i64,
    ) -> Result<DeletedRecords, PartitionError> {
        let target = self.begin_deleting_records(before_offset)?;
        let _call = self.log().begin_call();
        self.log().increment_log_start_offset(target)?;
        let low_watermark = self.low_watermark()?;
        let is_missed = low_watermark < target || self.missed_deletion(target)?.is_some();
        let wait = is_missed.then(|| LowWatermarkWait::new(Arc::clone(self), target));
        Ok(DeletedRecords {
            low_watermark,
            wait,
        })
    }

    /// The first half of [`delete_records`](Self::delete_records): validates the request, and
    /// returns the offset to pass to that method. A request that begins all its deletions first
    /// needs only one write of the checkpoint.
    ///
    /// # Errors
    /// Those of [`delete_records`](Self::delete_records).
    pub fn begin_deleting_records(&self, before_offset: i64) -> Result<i64, PartitionError> {
        self.check_leader(None)?;
        let log = self.log();
        if !log.config().cleanup_policy.delete {
            return Err(PartitionError::DeletionNotAllowed);
        }
        let high_watermark = log.high_watermark();
        let target = if before_offset == -1 {
            high_watermark
        } else {
            before_offset
        };
        if target < 0 || target > high_watermark {
            return Err(self.out_of_range(before_offset));
        }
        let _call = log.begin_call();
        log.begin_incrementing_log_start_offset(target)?;
        Ok(target)
    }

    fn out_of_range(&self, offset: i64) -> PartitionError {
        PartitionError::OffsetOutOfRange {
            offset,
            log_start_offset: self.log().log_start_offset(),
            end_offset: self.log().log_end_offset(),
        }
    }
}

/// The offset after the batches of a read, if none of them has a record.
fn end_without_records(read: &LogRead) -> Option<i64> {
    let next = Batches::new(&read.records).try_fold(None, |_, batch| {
        let (header, _) = batch.ok()?;
        (header.records_count == 0).then(|| Some(header.next_offset()))
    });
    next.flatten()
}

/// The offset after the last batch of a read.
fn end_offset(read: &LogRead) -> i64 {
    let last = Batches::new(&read.records).filter_map(Result::ok).last();
    last.map_or(0, |(header, _)| header.next_offset())
}
