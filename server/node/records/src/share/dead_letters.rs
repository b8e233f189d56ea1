//! Composes and writes the dead letters of one share partition (KIP-1191): a record in the group's dead-letter topic for
//! each record that was rejected or has reached its delivery limit.

use std::sync::Arc;

use bytes::Bytes;
use highwater_coordinator::share::{GivenUp, SharePartition, SharePartitionKey};
use highwater_peer::share::{DeadLetter, DeadLetterCause, DeadLetterError, DeadLetterSource};
use highwater_replication::runtime::partition::Partition;
use highwater_storage::record_batch::{BatchError, Batches, Keep, RecordReader};
use highwater_storage::{Log, ReadError};

use super::context::{Context, kib};
use super::settings::Settings;

/// The target of all log lines about dead letters, also of those from other modules, so that one filter selects them.
pub(super) const LOG_TARGET: &str = module_path!();
/// The most letters in one attempt.
const MAX_LETTERS: usize = 2000;
/// An attempt takes no more letters once their keys and values have this size.
const MAX_COPIED_BYTES: usize = 4 << 20;
const READ_BYTES: usize = 256 << 10;

/// The letters for the first [`MAX_LETTERS`] records that wait for one, still without keys and values.
pub(super) fn first_waiting(state: &SharePartition) -> Vec<DeadLetter> {
    let letters = state.given_up().flat_map(|given_up: GivenUp| {
        (given_up.first_offset..=given_up.last_offset).map(move |offset| DeadLetter {
            offset,
            delivery_count: given_up.delivery_count,
            cause: if given_up.is_rejected {
                DeadLetterCause::Rejected
            } else {
                DeadLetterCause::OverLimit
            },
            key: None,
            value: None,
        })
    });
    letters.take(MAX_LETTERS).collect()
}

/// The group's dead-letter topic, or the reason why the records of `partition` get no letters.
pub(super) fn topic_for<'a>(
    partition: &Partition,
    settings: &'a Settings,
) -> Result<&'a str, &'static str> {
    match settings.dead_letter_topic.as_deref() {
        None => Err("the group no longer has a dead-letter topic"),
        Some(topic) if *topic == *partition.topic_partition().topic => Err(
            "the group reads its own dead-letter topic, so each dead-letter record would cause another one",
        ),
        Some(topic) => Ok(topic),
    }
}

/// Makes one attempt to compose and write the letters in `waiting`. Returns how many from the front are done, and the
/// error that stopped the rest, if any.
pub(super) async fn attempt(
    context: &Context,
    key: &SharePartitionKey,
    partition: &Partition,
    settings: &Settings,
    waiting: &[DeadLetter],
) -> (usize, Option<DeadLetterError>) {
    let failed = |is_transient, message| {
        let error = DeadLetterError {
            is_transient,
            written: 0,
            message,
        };
        (0, Some(error))
    };
    let topic = match topic_for(partition, settings) {
        Ok(topic) => topic,
        Err(cause) => return failed(false, cause.to_owned()),
    };
    let (log, letters) = (Arc::clone(partition.log()), waiting.to_vec());
    // No larger record is copied, since no letter with it could be written.
    let copies =
        (settings.copies_dead_letters).then(|| context.dead_letters.max_letter_bytes(topic));
    let most = copies.map_or(0, |letter| MAX_COPIED_BYTES + 2 * letter);
    let mut room = context.reserve_copies(most).await;
    let read = context
        .records
        .lookups
        .run(move || compose(&log, letters, copies));
    let (taken, letters) = match read.await {
        Ok(Ok(read)) => read,
        Ok(Err(error)) => return failed(true, error.to_string()),
        Err(error) => return failed(false, error.to_string()),
    };
    if let Some(room) = &mut room {
        let fields = letters
            .iter()
            .flat_map(|letter| letter.key.iter().chain(&letter.value));
        let used = kib(fields.map(Bytes::len).sum()) as usize;
        drop(room.split(room.num_permits().saturating_sub(used)));
    }
    let topic_partition = partition.topic_partition();
    let source = DeadLetterSource {
        group_id: &key.group_id,
        topic: &topic_partition.topic,
        partition: key.partition,
    };
    let failed = if letters.is_empty() {
        None
    } else {
        context
            .dead_letters
            .write(topic, source, &letters)
            .await
            .err()
    };
    let written = failed.as_ref().map_or(letters.len(), |error| error.written);
    context.counts.lock().dead_letters_written += written as u64;
    let done = match letters.get(written) {
        Some(next) => waiting.partition_point(|letter| letter.offset < next.offset),
        None => taken,
    };
    (done, failed)
}

/// Prepares `letters` from the front, reading their records from `log`, until [`MAX_COPIED_BYTES`] are copied. Returns
/// how many it has handled, and those of them that are to be written. Blocks on the disk.
///
/// With `copies`, a letter gets its record's key and value if they have at most that many bytes. A lock may also expire
/// on the offset of a transaction marker or of a compacted record, and that offset gets no letter.
fn compose(
    log: &Log,
    letters: Vec<DeadLetter>,
    copies: Option<usize>,
) -> Result<(usize, Vec<DeadLetter>), ReadError> {
    let (all, mut composed, mut copied_bytes) = (letters.len(), Vec::new(), 0);
    let mut letters = letters.into_iter().peekable();
    while let Some(offset) = letters.peek().map(|letter| letter.offset)
        && copied_bytes < MAX_COPIED_BYTES
    {
        let read = match log.read_copy(offset, READ_BYTES, log.high_watermark()) {
            Ok(read) if !read.records.is_empty() => read.records,
            Ok(_) | Err(ReadError::OffsetOutOfRange { .. }) => Bytes::new(),
            Err(error) => return Err(error),
        };
        let before = letters.len();
        for (header, batch) in Batches::new(&read).map_while(Result::ok) {
            while let Some(letter) = letters.next_if(|letter| letter.offset < header.base_offset) {
                composed.extend(
                    Some(letter).filter(|letter| letter.cause == DeadLetterCause::Rejected),
                );
            }
            let (batch, mut records) = (read.slice_ref(batch), None);
            while copied_bytes < MAX_COPIED_BYTES
                && let Some(mut letter) =
                    letters.next_if(|letter| letter.offset <= header.last_offset())
            {
                if header.is_control() {
                    continue;
                }
                if let Some(max_bytes) = copies {
                    let records =
                        records.get_or_insert_with(|| Ok((RecordReader::new(&batch)?, None)));
                    // A record that does not decode gets its letter without key and value.
                    if let Ok(reading) = records {
                        match copy(reading, &mut letter, max_bytes) {
                            Ok(bytes) => copied_bytes += bytes,
                            Err(error) => *records = Err(error),
                        }
                    }
                }
                composed.push(letter);
            }
            if copied_bytes >= MAX_COPIED_BYTES {
                break;
            }
        }
        // The log no longer has the record.
        if letters.len() == before {
            composed.extend(letters.next());
        }
    }
    Ok((all - letters.len(), composed))
}

/// Copies the key and value of the letter's record into `letter`, and returns their size; 0 if the batch lacks the
/// record or it exceeds `max_bytes`. `at` is the offset that the reader `records` has advanced to.
fn copy(
    (records, at): &mut (RecordReader<'_>, Option<i64>),
    letter: &mut DeadLetter,
    max_bytes: usize,
) -> Result<usize, BatchError> {
    while *at < Some(letter.offset) {
        *at = Some(records.advance()?.map_or(i64::MAX, |(offset, _)| offset));
    }
    if *at != Some(letter.offset) {
        return Ok(0);
    }
    let record = records.read(Keep::fields(max_bytes), &mut |_, _, _| {})?;
    let bytes = record
        .key
        .iter()
        .chain(&record.value)
        .map(|field| field.size)
        .sum();
    if bytes > max_bytes {
        tracing::warn!(
            offset = letter.offset,
            bytes,
            "a dead-letter record is too large; writing it without the original key and value"
        );
        return Ok(0);
    }
    // A slice would keep the whole batch alive.
    [letter.key, letter.value] =
        [record.key, record.value].map(|field| Some(Bytes::copy_from_slice(&field?.start)));
    Ok(bytes)
}
