//! Reading the log for a share fetch, and acquiring what was read.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use highwater_coordinator::share::{Acquired, Demand, Failure, LogBatch};
use highwater_error_code::ErrorCode;
use highwater_host::read_errors::check_intact;
use highwater_host::system::MIN_SENDFILE_BYTES;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::read::{OffsetQuery, PartitionReadRequest, ReadIsolation};
use highwater_storage::record_batch::Batches;
use highwater_storage::{AbortedTxn, LogRead};
use kafka_protocol::ResponseError;

use super::led::LedPartition;
use super::settings::Settings;
use crate::blocking_jobs::read_ahead;

const MIN_READ_BYTES: usize = 16 << 10;

/// The limits for reading one partition.
#[derive(Clone, Copy)]
pub(crate) struct Reading {
    pub(crate) max_bytes: usize,
    /// Whether the first batch is taken even if it is larger.
    pub(crate) at_least_one_batch: bool,
    /// Whether this thread may wait for the disk.
    pub(crate) may_wait: bool,
}

/// What a fetch gets from one share partition.
pub(crate) enum Delivery {
    /// The whole batches from the first acquired offset to the last.
    Records(Bytes, Vec<Acquired>),
    /// Nothing is available, the next batch is being repaired, or the share partition still loads.
    Nothing,
    /// Another fetch was quicker, or all that was read is archived. There may be more.
    Missed,
    /// The records are not in the page cache.
    Cold,
}

/// A read of the log, and the batches at its start that a fetch may acquire from.
struct Read {
    log: LogRead,
    batches: Vec<LogBatch>,
    /// The position in the read's bytes at which each batch ends.
    ends: Vec<usize>,
    /// Whether the batches cover all wanted offsets that the log has.
    is_enough: bool,
}

/// The outcome of reading the log for a share fetch.
enum Found {
    Batches(Read),
    Nothing,
    Cold,
}

impl LedPartition {
    /// Reads the next available records from the log, and acquires as many as `demand` allows for the member
    /// `member_id`. The log is read outside the mutex, so another fetch may take the records first.
    pub(crate) fn deliver(
        self: &Arc<Self>,
        settings: &Settings,
        member_id: &Arc<str>,
        demand: Demand,
        reading: Reading,
    ) -> Result<Delivery, Failure> {
        let Some(wanted) = self.wanted(settings, demand.max_records)? else {
            return Ok(Delivery::Nothing);
        };
        let read = match self.read(settings, &wanted, reading)? {
            Found::Batches(read) => read,
            Found::Nothing if *wanted.start() < self.partition.log().log_start_offset() => {
                return Ok(Delivery::Missed);
            }
            Found::Nothing => return Ok(Delivery::Nothing),
            Found::Cold => return Ok(Delivery::Cold),
        };
        // This look-up fails once the broker's session may have expired. So a leader that was paused or cut off stops
        // here before the controller elects another, which would deliver the same records.
        (self.partition)
            .list_offset(OffsetQuery::Latest, ReadIsolation::LogEnd, None, true)
            .map_err(refusal)?;
        let acquired = self.serve(settings, |state, _| {
            let batches = (*wanted.start(), read.batches.as_slice());
            state.acquire(
                member_id,
                demand,
                batches,
                &settings.limits,
                self.context.now_ms(),
            )
        })?;
        let acquired = acquired.unwrap_or_default();
        let (Some(first), Some(last)) = (acquired.first(), acquired.last()) else {
            return Ok(Delivery::Missed);
        };
        let skipped =
            (read.batches).partition_point(|batch| batch.last_offset < first.first_offset);
        let sent = (read.batches).partition_point(|batch| batch.first_offset <= last.last_offset);
        let end_of = |batches: usize| batches.checked_sub(1).map_or(0, |last| read.ends[last]);
        let records = read.log.records.slice(end_of(skipped)..end_of(sent));
        self.read_bytes
            .store(end_of(sent) + end_of(sent) / 4, Relaxed);
        if records.len() >= MIN_SENDFILE_BYTES {
            read_ahead(Vec::from_iter(
                self.partition.log().next_read_ahead(&read.log),
            ));
        }
        let traffic = self.partition.traffic();
        traffic.bytes_out.add(records.len() as u64);
        Ok(Delivery::Records(records, acquired))
    }

    /// Estimates the bytes from the first available record to the end of what the group may read. Returns `min_bytes`,
    /// so that the fetch stops waiting, after an error or if the records span segments or are not in the page cache.
    pub(crate) fn available_bytes(
        self: &Arc<Self>,
        settings: &Settings,
        min_bytes: usize,
    ) -> usize {
        let end_offset = self.partition.upper_bound(settings.isolation);
        let first_offset = match self.wanted(settings, 1) {
            Ok(Some(wanted)) if *wanted.start() < end_offset => *wanted.start(),
            Ok(_) => return 0,
            Err(_) => return min_bytes,
        };
        let bytes = self.partition.bytes_between(first_offset, end_offset);
        bytes.unwrap_or(min_bytes)
    }

    /// The range of offsets to read for up to `max_records` records; `None` while the share partition loads, or if its
    /// window is full and nothing is available. It first catches up with the leadership and the log start offset.
    fn wanted(
        self: &Arc<Self>,
        settings: &Settings,
        max_records: i64,
    ) -> Result<Option<RangeInclusive<i64>>, Failure> {
        self.follow_leadership();
        let log_start_offset = self.partition.log().log_start_offset();
        let wanted = self.serve(settings, |state, _| {
            state.follow_log_start(log_start_offset, &settings.limits);
            state.wanted(max_records, &settings.limits)
        });
        Ok(wanted?.flatten())
    }

    /// Reads the batches that cover the `wanted` offsets, within the limits of `reading`.
    ///
    /// The log is read by bytes, and checking that they are in the page cache costs more the more there are. So a read
    /// starts with about what the last one needed, and is repeated with four times as much until it has the offsets.
    fn read(
        &self,
        settings: &Settings,
        wanted: &RangeInclusive<i64>,
        reading: Reading,
    ) -> Result<Found, Failure> {
        let end_offset = self.partition.upper_bound(settings.isolation);
        if *wanted.start() >= end_offset {
            return Ok(Found::Nothing);
        }
        let mut bytes = self.read_bytes.load(Relaxed).max(MIN_READ_BYTES);
        loop {
            let request = PartitionReadRequest {
                fetch_offset: *wanted.start(),
                max_bytes: bytes.min(reading.max_bytes),
                at_least_one_batch: reading.at_least_one_batch,
                leader_only: true,
                current_leader_epoch: None,
                last_fetched_epoch: None,
                isolation: settings.isolation,
                may_wait: reading.may_wait,
            };
            let read = match self.partition.read(request, "") {
                Ok(read) if read.is_cold => return Ok(Found::Cold),
                Ok(read) => read,
                Err(error) if error.error_code() == ResponseError::OffsetOutOfRange => {
                    return Ok(Found::Nothing);
                }
                Err(PartitionError::BeingRepaired(_)) => return Ok(Found::Nothing),
                Err(error) => return Err(refusal(error)),
            };
            let Some(log) = read.records else {
                return Ok(Found::Nothing);
            };
            let aborted = read.aborted_transactions.unwrap_or_default();
            let read = walk(log, aborted, wanted, end_offset);
            if read.is_enough || bytes >= reading.max_bytes {
                // After a failed disk read, garbled headers would look like a gap, and existing records would be
                // archived.
                let is_loaded = !reading.may_wait || read.log.prefault().is_ok();
                if !is_loaded || check_intact(&read.log.records).is_err() {
                    self.partition.log().fail_if_unreadable();
                    let cause = "The records cannot be read from the disk.";
                    return Err(Failure::new(ResponseError::KafkaStorageError, cause));
                }
                return Ok(if read.batches.is_empty() {
                    Found::Nothing
                } else {
                    Found::Batches(read)
                });
            }
            bytes = bytes.saturating_mul(4);
        }
    }
}

/// Lists the batches of `log` up to the last `wanted` offset, and marks those of `aborted` transactions. The range
/// grows by the offsets that are aborted or missing at its start, since those yield no records.
///
/// A client finds the end of an aborted transaction by decoding its marker. The leader has that offset from its index,
/// and so reads only batch headers.
fn walk(
    log: LogRead,
    mut aborted: Vec<AbortedTxn>,
    wanted: &RangeInclusive<i64>,
    end_offset: i64,
) -> Read {
    aborted.sort_unstable_by_key(|txn| (txn.producer_id, txn.first_offset));
    let (mut batches, mut ends) = (Vec::new(), Vec::new());
    let (mut last_wanted, mut is_enough) = (*wanted.end(), false);
    let mut end = 0;
    for (header, _) in Batches::new(&log.records).map_while(Result::ok) {
        let at = (header.producer_id, header.base_offset);
        let begun = aborted.partition_point(|txn| (txn.producer_id, txn.first_offset) <= at);
        let is_in = |txn: &AbortedTxn| txn.producer_id == at.0 && txn.last_offset >= at.1;
        let batch = LogBatch {
            first_offset: header.base_offset,
            last_offset: header.last_offset(),
            is_aborted: header.is_transactional()
                && !header.is_control()
                && aborted[..begun].last().is_some_and(is_in),
        };
        if batches.is_empty() {
            last_wanted = last_wanted.saturating_add((batch.first_offset - wanted.start()).max(0));
        }
        if batch.is_aborted {
            last_wanted = last_wanted.saturating_add(batch.last_offset - batch.first_offset + 1);
        }
        end += header.size_in_bytes();
        batches.push(batch);
        ends.push(end);
        is_enough = batch.last_offset >= last_wanted.min(end_offset - 1);
        if is_enough {
            break;
        }
    }
    Read {
        log,
        batches,
        ends,
        is_enough,
    }
}

/// Converts an error of the partition to the failure that the member gets.
fn refusal(error: PartitionError) -> Failure {
    Failure::new(error.error_code(), error.to_string())
}
