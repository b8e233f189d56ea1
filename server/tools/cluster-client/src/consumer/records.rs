//! Decodes the records of a fetch response.

use bytes::Bytes;
use highwater_contents::fetched::FetchedBatches;
use highwater_storage::record_batch::{
    BatchError, DecompressLimits, Record, TimestampType, decode_records,
};

/// A record, and what its batch says about it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fetched {
    pub record: Record,
    /// Whether the producer or the broker set the timestamp.
    pub timestamp_type: TimestampType,
}

/// Decodes the records at or after an offset, and returns them with the next offset to fetch. `aborted` lists the
/// producer id and first offset of each transaction that a `read_committed` consumer skips.
///
/// # Errors
/// When a batch is corrupt.
pub(super) fn read(
    bytes: &Bytes,
    from: i64,
    aborted: &[(i64, i64)],
) -> Result<(Vec<Fetched>, i64), BatchError> {
    let mut records = Vec::new();
    let mut next_offset = from;
    for batch in FetchedBatches::new(bytes.clone(), aborted.iter().copied()) {
        let batch = batch?;
        next_offset = next_offset.max(batch.header.next_offset());
        let Some(committed) = batch.committed()? else {
            continue;
        };
        for record in decode_records(committed, DecompressLimits::default())? {
            let record = record?;
            if record.offset >= from {
                records.push(Fetched {
                    record,
                    timestamp_type: batch.header.timestamp_type(),
                });
            }
        }
    }
    Ok((records, next_offset))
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
        (
            records
                .iter()
                .map(|fetched| fetched.record.offset)
                .collect(),
            next,
        )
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
    fn damage_is_noticed() {
        let mut bytes = batch(0, None).to_vec();
        if let Some(last) = bytes.last_mut() {
            *last ^= 1;
        }
        assert!(read(&bytes.into(), 0, &[]).is_err());
    }
}
