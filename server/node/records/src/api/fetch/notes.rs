//! What a consumer's fetch adds to the [notes and cursors](crate::readers) of its connection.

use highwater_replication::runtime::read::ReadIsolation;
use kafka_protocol::ResponseError;

use super::Fetch;
use super::at_end::{PartitionAtEnd, replicas_of};
use super::evaluate::Evaluation;
use crate::readers::cursor::{Asked, Stage, Step};
use crate::readers::{Connection, Met};

impl Fetch {
    /// Takes no lock and allocates nothing, except for a partition that is new to the connection.
    pub(super) fn move_cursors(&self, evaluation: &Evaluation, stage: Stage, now_ms: i64) {
        let Some(connection) = Connection::of(&self.ctx) else {
            return;
        };
        let reads_committed = self.reader.isolation == ReadIsolation::LastStable;
        let asked = Asked {
            min_bytes: self.limits.min_bytes,
            max_wait_ms: self.max_wait_ms,
            reads_committed,
            has_idle: self.has_idle,
        };
        connection.fetching.on_fetch(asked, stage, now_ms);
        let end_of = |last_stable_offset, high_watermark| {
            if reads_committed {
                last_stable_offset
            } else {
                high_watermark
            }
        };
        for entry in &evaluation.entries {
            if let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome)
                && read.preferred_read_replica.is_none()
                && let Some(cursor) = self.part.readers.cursor(connection, partition)
            {
                let step = Step {
                    offset: entry.fetch_offset,
                    is_served: stage == Stage::Answered && read.records_bytes() > 0,
                    log_start: read.log_start_offset,
                    log_end: end_of(read.last_stable_offset, read.high_watermark),
                };
                cursor.on_fetch(step, now_ms);
            }
        }
        if evaluation.at_end.is_empty() {
            return;
        }
        let hosted = self.part.replicas.hosted_replicas();
        for stretch in evaluation.at_end.stretches() {
            let replicas = replicas_of(&hosted, stretch.topic);
            for PartitionAtEnd { index, offsets } in stretch.partitions {
                if let Some(partition) = replicas.usable(*index)
                    && let Some(cursor) = self.part.readers.cursor(connection, partition)
                {
                    let step = Step {
                        offset: offsets.high_watermark,
                        is_served: false,
                        log_start: offsets.log_start_offset,
                        log_end: end_of(offsets.last_stable_offset, offsets.high_watermark),
                    };
                    cursor.on_fetch(step, now_ms);
                }
            }
        }
    }

    pub(super) fn take_notes(&self, evaluation: &Evaluation) {
        let Some(connection) = Connection::of(&self.ctx) else {
            return;
        };
        let is_first = connection.on_fetched(evaluation.bytes() > 0);
        let reads_committed = self.reader.isolation == ReadIsolation::LastStable;
        for entry in &evaluation.entries {
            let Some(partition) = &entry.partition else {
                continue;
            };
            let (offset, met) = match &entry.outcome {
                Ok(read) if is_first && read.records_bytes() > 0 => {
                    (entry.fetch_offset, Met::FirstRecords)
                }
                Ok(read)
                    if reads_committed
                        && (read.last_stable_offset..read.high_watermark)
                            .contains(&entry.fetch_offset) =>
                {
                    (read.last_stable_offset, Met::OpenTransaction)
                }
                // A follower may just lag, and the consumer then asks the leader.
                Err(failure)
                    if failure.error == ResponseError::OffsetOutOfRange
                        && partition.view().is_leader() =>
                {
                    let log = partition.log();
                    let (log_start, log_end) = (log.log_start_offset(), log.high_watermark());
                    (entry.fetch_offset, Met::OutOfRange { log_start, log_end })
                }
                _ => continue,
            };
            self.part.readers.note(connection, partition, offset, met);
        }
    }
}
