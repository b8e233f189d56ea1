//! The dead letters of one share partition (KIP-1191).
//!
//! A record stays in the window until its letter is committed, and is tried again for as long as that takes. Letters that
//! the group wants are given up only if they wait for an operator, and the window is full, so that the whole queue would stand still.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_peer::share::{DeadLetter, DeadLetterCause, DeadLetterError, DeadLetterSource};
use highwater_share::{GivenUp, SharePartition};
use highwater_storage::record_batch::{BatchError, Batches, Keep, RecordReader};
use highwater_storage::{Log, ReadError};

use super::led::{Led, Letters};
use super::{Settings, SharePart};

/// Offsets that one attempt takes.
const MAX_LETTERS: usize = 2000;
/// An attempt takes no more letters once their keys and values have this size.
const MAX_COPIED_BYTES: usize = 4 << 20;
const READ_BYTES: usize = 256 << 10;
const PAUSE_AFTER_PASSING_FAILURE: Duration = Duration::from_millis(200);
/// A failure that should pass is logged after so many attempts.
const QUIET_ATTEMPTS: u32 = 25;
const PAUSE_FOR_OPERATOR: Duration = Duration::from_secs(1);

/// The size of [`SharePart::copies`] for a budget of `max_bytes`.
pub(super) fn copies_kib(max_bytes: usize) -> u32 {
    kib(max_bytes / 2).min(1 << 24)
}

fn kib(bytes: usize) -> u32 {
    u32::try_from(bytes.div_ceil(1024)).unwrap_or(u32::MAX)
}

/// Runs until no record waits for its letter, or the next load has to take over.
pub(super) async fn write_all(part: Arc<SharePart>, led: Arc<Led>) {
    let (group_id, topic_partition) = (&*led.key.group_id, led.partition.topic_partition());
    let (mut logged, mut failures) = (String::new(), 0u32);
    loop {
        let settings = part.settings(group_id);
        let waiting = led.change(&part, &settings, |guarded| {
            let waiting = guarded.state.as_ref().map_or_else(Vec::new, first_waiting);
            if waiting.is_empty() {
                guarded.letters = Letters::Idle;
            }
            waiting
        });
        if waiting.is_empty() {
            return;
        }
        let (done, failed) = attempt(&part, &led, &settings, &waiting).await;
        let (done, left) = waiting.split_at(done);
        archive(&part, &led, &settings, done);
        let (Some(error), [first, ..]) = (failed, left) else {
            failures = 0;
            continue;
        };
        let is_full =
            |state: &SharePartition| state.window_len() >= settings.limits.max_record_locks;
        let is_unwanted = topic_for(&led, &settings).is_err();
        if is_unwanted || (!error.is_transient && led.look(is_full) == Some(true)) {
            let left = if error.is_of_one_letter {
                &left[..1]
            } else {
                left
            };
            let (first_offset, last_offset) = (first.offset, left[left.len() - 1].offset);
            tracing::error!(
                group_id, %topic_partition, first_offset, last_offset, records = left.len(), %error,
                "records are archived without their dead letters"
            );
            part.counts.lock().dead_letters_lost += left.len() as u64;
            archive(&part, &led, &settings, left);
            continue;
        }
        failures = failures.saturating_add(1);
        if (!error.is_transient || failures > QUIET_ATTEMPTS) && error.message != logged {
            tracing::warn!(group_id, %topic_partition, %error, "dead letters wait until they can be written");
            logged = error.message;
        }
        let is_in_the_way = || !error.is_transient || !part.is_latest(&led);
        if part.records.stop.is_set() || (led.is_retired() && is_in_the_way()) {
            return led.change(&part, &settings, |guarded| {
                guarded.letters = Letters::LeftToSuccessor;
            });
        }
        if error.is_transient {
            tokio::time::sleep(PAUSE_AFTER_PASSING_FAILURE).await
        } else {
            // Either end of the wait leads to the next attempt.
            drop(tokio::time::timeout(PAUSE_FOR_OPERATOR, led.letters_are_urgent.notified()).await)
        }
    }
}

/// The letters of the first records that wait, without keys and values.
fn first_waiting(state: &SharePartition) -> Vec<DeadLetter> {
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

/// The topic for the letters, or why there are to be none.
fn topic_for<'a>(led: &Led, settings: &'a Settings) -> Result<&'a str, &'static str> {
    match settings.dead_letter_topic.as_deref() {
        None => Err("the group no longer has a dead-letter topic"),
        Some(topic) if *topic == *led.partition.topic_partition().topic => Err(
            "the group reads its own dead-letter topic, where each letter would lead to another",
        ),
        Some(topic) => Ok(topic),
    }
}

/// Returns how many from the front are done with, and the error that has stopped the rest, if any.
async fn attempt(
    part: &SharePart,
    led: &Led,
    settings: &Settings,
    waiting: &[DeadLetter],
) -> (usize, Option<DeadLetterError>) {
    let failed = |is_transient, message| {
        let error = DeadLetterError {
            is_transient,
            is_of_one_letter: false,
            written: 0,
            message,
        };
        (0, Some(error))
    };
    let topic = match topic_for(led, settings) {
        Ok(topic) => topic,
        Err(cause) => return failed(false, cause.to_owned()),
    };
    let (log, letters) = (Arc::clone(led.partition.log()), waiting.to_vec());
    // No larger record is copied, since no letter with it could be written.
    let copies = (settings.copies_dead_letters).then(|| part.dead_letters.max_letter_bytes(topic));
    let most = copies.map_or(0, |letter| kib(MAX_COPIED_BYTES + 2 * letter));
    // The semaphore is never closed.
    let mut room = part
        .copies
        .acquire_many(most.min(copies_kib(part.max_bytes)))
        .await
        .ok();
    let read = part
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
    let topic_partition = led.partition.topic_partition();
    let source = DeadLetterSource {
        group_id: &led.key.group_id,
        topic: &topic_partition.topic,
        partition: led.key.partition,
    };
    let failed = if letters.is_empty() {
        None
    } else {
        part.dead_letters.write(topic, source, &letters).await.err()
    };
    let written = failed.as_ref().map_or(letters.len(), |error| error.written);
    part.counts.lock().dead_letters_written += written as u64;
    let done = match letters.get(written) {
        Some(next) => waiting.partition_point(|letter| letter.offset < next.offset),
        None => taken,
    };
    (done, failed)
}

/// Takes letters from the front, and returns their number and those of them that are to be written, with their records
/// of up to `copies` bytes. A lock may also have ended on the offset of a marker or of a compacted record, which gets no letter.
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

/// Gives a letter the key and the value of its record, and returns their size. `at` is the offset that `records` has gone to.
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
            "a dead letter is too large with its key and value"
        );
        return Ok(0);
    }
    // A slice would keep the whole batch alive.
    [letter.key, letter.value] =
        [record.key, record.value].map(|field| Some(Bytes::copy_from_slice(&field?.start)));
    Ok(bytes)
}

fn archive(part: &Arc<SharePart>, led: &Arc<Led>, settings: &Settings, letters: &[DeadLetter]) {
    led.change(part, settings, |guarded| {
        let Some(state) = &mut guarded.state else {
            return;
        };
        for stretch in letters.chunk_by(|one, next| one.offset + 1 == next.offset) {
            state.on_dead_letters_done(stretch[0].offset, stretch[stretch.len() - 1].offset);
        }
    });
}
