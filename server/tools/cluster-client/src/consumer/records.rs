//! Decodes the records of a fetch response, one batch at a time: unpacked, a response may be many times its size.

use std::collections::VecDeque;

use bytes::Bytes;
use highwater_contents::fetched::FetchedBatches;
use highwater_storage::record_batch::{
    BatchError, DecompressLimits, Record, RecordIter, TimestampType, decode_records,
};

use crate::admin::{KafkaError, TopicPartition};

/// A record, and what its batch says about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    pub record: Record,
    /// Whether the producer or the broker set the timestamp.
    pub timestamp_type: TimestampType,
}

/// The records that a fetch has returned for one partition. An error is returned again at each further call.
#[derive(Debug)]
pub(super) struct Records {
    /// The batches whose turn has not come, each with its base offset.
    packed: VecDeque<(i64, TimestampType, Bytes)>,
    /// The records behind `head` in its batch.
    unpacked: Option<(RecordIter, TimestampType)>,
    /// `None` between two batches.
    head: Option<Result<Fetched, BatchError>>,
    /// The records below this offset have been returned, or were not asked for.
    from: i64,
}

/// Returns the records at or after an offset, and the next offset to fetch. `aborted` lists the producer id and first
/// offset of each transaction that a `read_committed` consumer skips.
///
/// # Errors
/// When the header or the checksum of a batch is wrong.
pub(super) fn read(
    bytes: &Bytes,
    from: i64,
    aborted: &[(i64, i64)],
) -> Result<(Records, i64), BatchError> {
    let (mut packed, mut next_offset) = (VecDeque::new(), from);
    for batch in FetchedBatches::new(bytes.clone(), aborted.iter().copied()) {
        let batch = batch?;
        let header = &batch.header;
        next_offset = next_offset.max(header.next_offset());
        if let Some(bytes) = batch.committed()?
            && header.records_count != 0
        {
            packed.push_back((header.base_offset, header.timestamp_type(), bytes.clone()));
        }
    }
    let records = Records {
        packed,
        unpacked: None,
        head: None,
        from,
    };
    Ok((records, next_offset))
}

pub(super) fn corrupt(partition: &TopicPartition, error: &BatchError) -> KafkaError {
    KafkaError::of_client("CorruptRecordException", format!("{partition}: {error}"))
}

impl Records {
    /// The offset below which no record remains, or `None` if none remains at all. This unpacks nothing.
    pub(super) fn first_unread(&self) -> Option<i64> {
        match &self.head {
            Some(Ok(head)) => Some(head.record.offset),
            Some(Err(_)) => Some(self.from),
            None => Some(self.packed.front()?.0.max(self.from)),
        }
    }

    /// Whether a record or an error comes before the offset `end`. Unpacks the next batch if it has to.
    pub(super) fn has_next_before(&mut self, end: i64) -> bool {
        while self.first_unread().is_some_and(|offset| offset < end) {
            if self.head.is_some() {
                return true;
            }
            if let Some((_, timestamp_type, batch)) = self.packed.pop_front() {
                match decode_records(&batch, DecompressLimits::default()) {
                    Ok(records) => {
                        self.unpacked = Some((records, timestamp_type));
                        self.advance();
                    }
                    Err(error) => self.head = Some(Err(error)),
                }
            }
        }
        false
    }

    /// Fills `head` from the unpacked batch, and frees that at its end.
    fn advance(&mut self) {
        let Some((records, timestamp_type)) = &mut self.unpacked else {
            return;
        };
        let next = records.find(|it| !matches!(it, Ok(record) if record.offset < self.from));
        self.head = next.map(|record| {
            record.map(|record| Fetched {
                record,
                timestamp_type: *timestamp_type,
            })
        });
        if self.head.is_none() {
            self.unpacked = None;
        }
    }
}

impl Iterator for Records {
    type Item = Result<Fetched, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.head.is_none() && !self.has_next_before(i64::MAX) {
            return None;
        }
        let next = self.head.take()?;
        match &next {
            Ok(fetched) => {
                self.from = fetched.record.offset.saturating_add(1);
                self.advance();
            }
            Err(error) => self.head = Some(Err(error.clone())),
        }
        Some(next)
    }
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};

    use super::*;

    fn batch(base_offset: i64, producer_id: Option<i64>) -> Bytes {
        let mut builder = RecordBatchBuilder::new().base_offset(base_offset);
        if let Some(id) = producer_id {
            builder = builder.producer(id, 0, 0).transactional();
        }
        builder.append(1, None, Some(b"a"));
        builder.append(2, None, Some(b"b"));
        builder.build().expect("a batch")
    }

    fn offsets(bytes: &[Bytes], from: i64, aborted: &[(i64, i64)]) -> (Vec<i64>, i64) {
        let bytes = Bytes::from(bytes.concat());
        let (records, next) = read(&bytes, from, aborted).expect("reads");
        let offsets = records.map(|fetched| fetched.expect("sound").record.offset);
        (offsets.collect(), next)
    }

    #[test]
    fn reading_begins_at_the_offset() {
        let bytes = [batch(0, None), batch(2, None)];
        assert_eq!(offsets(&bytes, 1, &[]), (vec![1, 2, 3], 4));
        assert_eq!(offsets(&[], 7, &[]), (vec![], 7));
    }

    #[test]
    fn aborted_transactions_are_left_out_up_to_their_marker() {
        let marker = EndTransactionMarker {
            is_commit: false,
            coordinator_epoch: 0,
        };
        let marker = RecordBatchBuilder::end_transaction(marker, 9, 0, 3)
            .base_offset(4)
            .build()
            .expect("a marker");
        let bytes = [batch(0, Some(9)), batch(2, None), marker, batch(5, Some(9))];
        assert_eq!(offsets(&bytes, 0, &[(9, 0)]), (vec![2, 3, 5, 6], 7));
        assert_eq!(offsets(&bytes, 0, &[]), (vec![0, 1, 2, 3, 5, 6], 7));
    }

    #[test]
    fn a_batch_is_unpacked_when_its_turn_comes_and_one_that_cannot_be_is_never_passed() {
        const CODEC: usize = 22;
        let mut no_gzip = batch(2, None).to_vec();
        no_gzip[CODEC] |= 1;
        let crc = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI).checksum(&no_gzip[21..]);
        no_gzip[17..21].copy_from_slice(&crc.to_be_bytes());
        let bytes = [batch(0, None), no_gzip.into(), batch(4, None)].concat();
        let (mut records, next) = read(&bytes.into(), 0, &[]).expect("nothing is unpacked");
        assert_eq!((records.first_unread(), next), (Some(0), 6));
        assert_eq!(records.by_ref().take(2).flatten().count(), 2);
        assert!(!records.has_next_before(2));
        assert_eq!(records.packed.len(), 2);
        for _ in 0..2 {
            assert!(records.next().is_some_and(|it| it.is_err()));
            assert_eq!(records.first_unread(), Some(2));
        }
    }

    #[test]
    fn damage_is_noticed() {
        let mut bytes = batch(0, None).to_vec();
        if let Some(last) = bytes.last_mut() {
            *last ^= 1;
        }
        assert!(read(&bytes.into(), 0, &[]).is_err());
    }
}
