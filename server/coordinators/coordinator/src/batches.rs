//! Splits an append that is too large for one batch into several batches.
//!
//! A state machine divides an append into *units*: consecutive records that must be stored atomically. After a
//! failover, the next coordinator may load only the first few units, so every such prefix must be a valid state.

use std::ops::Range;

use futures_util::FutureExt;
use kafka_protocol::ResponseError;

use crate::log::Appended;

/// The maximum size of a record in a batch, excluding its key and value.
const RECORD_OVERHEAD_BYTES: usize = 32;
const BATCH_HEADER_BYTES: usize = 61;
/// A batch that exceeds the size limit by this factor is refused without being built, however well it might compress.
const MAX_COMPRESSION_RATIO: usize = 8;

/// The internal error for an append that left only some of its records in the log. It is never sent to a client.
pub(crate) const PARTLY_WRITTEN: ResponseError = ResponseError::Unknown(i16::MIN);

/// What [`cut_into_batches`] needs to know about one record.
#[derive(Clone, Copy, Debug)]
pub struct RecordSize {
    /// The size of the record's key and value together.
    pub bytes: usize,
    /// Whether this record is the first of a unit, so that a batch may begin with it.
    pub begins_unit: bool,
}

/// Returns the range of `records` for each batch. If a single unit is too large, all records stay in one batch, which
/// the log accepts or refuses as a whole.
pub fn cut_into_batches(
    records: &[RecordSize],
    max_batch_bytes: usize,
) -> Result<Vec<Range<usize>>, ResponseError> {
    // Keep an eighth in reserve, because compression makes incompressible data larger.
    let room = (max_batch_bytes - max_batch_bytes / 8).saturating_sub(BATCH_HEADER_BYTES);
    let bytes_of = |records: &[RecordSize]| -> usize {
        let sizes = records.iter();
        sizes.map(|size| size.bytes + RECORD_OVERHEAD_BYTES).sum()
    };
    let mut batches = Vec::new();
    let (mut batch, mut batch_bytes) = (0..0, 0);
    for unit in records.chunk_by(|_, next| !next.begins_unit) {
        let unit_bytes = bytes_of(unit);
        if unit_bytes > room {
            if bytes_of(records) / MAX_COMPRESSION_RATIO > max_batch_bytes {
                return Err(ResponseError::MessageTooLarge);
            }
            (batches, batch) = (Vec::new(), 0..records.len());
            break;
        }
        if batch_bytes + unit_bytes > room {
            batches.push(batch.clone());
            (batch.start, batch_bytes) = (batch.end, 0);
        }
        batch.end += unit.len();
        batch_bytes += unit_bytes;
    }
    batches.push(batch);
    Ok(batches)
}

/// Returns a batch size limit under which even the largest of `records` fits.
pub(crate) fn room_for_largest(records: &[RecordSize]) -> usize {
    let largest = records.iter().map(|size| size.bytes).max().unwrap_or(0);
    (largest + RECORD_OVERHEAD_BYTES + BATCH_HEADER_BYTES).div_ceil(7) * 8
}

/// Appends several batches and reports them as one append. Only the first batch can be refused cleanly. Refusing a
/// later one leaves a partial write in the log, so the state is reloaded.
pub fn append_batches(
    batches: Vec<Range<usize>>,
    append: &dyn Fn(Range<usize>) -> Result<Appended, ResponseError>,
) -> Result<Appended, ResponseError> {
    let mut batches = batches.into_iter();
    let first = append(batches.next().unwrap_or_default())?;
    if batches.len() == 0 {
        return Ok(first);
    }
    let mut commits = Vec::from_iter(first.commit);
    for batch in batches {
        let appended = append(batch).map_err(|error| {
            tracing::warn!(
                %error,
                "a later batch of a coordinator's append was refused; reloading the partly written state from the log"
            );
            PARTLY_WRITTEN
        })?;
        commits.extend(appended.commit);
    }
    let all = async move {
        for commit in commits {
            commit.await?;
        }
        Ok(())
    };
    Ok(Appended {
        base_offset: first.base_offset,
        commit: Some(all.boxed()),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each record takes 100 bytes, and a batch has room for three. `|` begins a unit.
    fn cut(records: &str) -> Result<Vec<usize>, ResponseError> {
        let size = |record| RecordSize {
            bytes: 100 - RECORD_OVERHEAD_BYTES,
            begins_unit: record == '|',
        };
        let batches = cut_into_batches(&Vec::from_iter(records.chars().map(size)), 450)?;
        Ok(batches.iter().map(|batch| batch.end).collect())
    }

    #[test]
    fn batches_are_filled_with_whole_units() {
        assert_eq!(cut("|||"), Ok(vec![3]));
        assert_eq!(cut("||||||"), Ok(vec![3, 6]));
        assert_eq!(cut("|.|.||.."), Ok(vec![2, 5, 8]));
    }

    #[test]
    fn a_unit_that_is_too_large_is_left_to_the_log_with_all_others() {
        assert_eq!(cut("|..|..|...|"), Ok(vec![11]));
        assert_eq!(cut(&".".repeat(40)), Err(ResponseError::MessageTooLarge));
    }

    #[test]
    fn only_the_first_batch_can_be_refused() {
        let error = ResponseError::NotEnoughReplicas;
        let refusing = |refused| {
            let append = |batch: Range<usize>| {
                if batch.start == refused {
                    Err(error)
                } else {
                    Ok(Appended {
                        base_offset: 10 + batch.start as i64,
                        commit: None,
                    })
                }
            };
            let appended = append_batches(vec![0..1, 1..2], &append)?;
            let committed = appended.commit.and_then(FutureExt::now_or_never);
            Ok((appended.base_offset, committed))
        };
        assert_eq!(refusing(0), Err(error));
        assert_eq!(refusing(1), Err(PARTLY_WRITTEN));
        assert_eq!(refusing(2), Ok((10, Some(Ok(())))));
    }
}
