//! Collects records into batches, and queues the batches of each partition until they can be sent. This module does no
//! I/O, and callers pass in the current time.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use highwater_storage::record_batch::{BatchError, RecordBatchBuilder, increment_sequence};
use tokio::time::Instant;

use super::batch::{Batch, ProducerId};
use super::config::ProducerConfig;
use super::record::Record;

#[derive(Debug, Default)]
struct Queue {
    open: Option<Batch>,
    ready: VecDeque<Batch>,
    in_flight: usize,
    /// Set after a batch has failed. To preserve ordering, nothing more is sent until all in-flight batches have
    /// returned.
    is_retrying: bool,
    not_before: Option<Instant>,
    /// The producer id under which `next_sequence` counts, from the first batch on.
    id: Option<ProducerId>,
    next_sequence: i32,
}

impl Queue {
    fn close(&mut self) {
        self.ready.extend(self.open.take());
    }

    /// The batch to which the next record is appended if it fits. This may be a closed batch that has not been sent
    /// yet.
    fn growing(&self) -> Option<&Batch> {
        self.open
            .as_ref()
            .or_else(|| self.ready.back().filter(|batch| batch.is_growing()))
    }

    /// Reopens the last closed batch, if no batch is open and that one can still accept records.
    fn reopen(&mut self) {
        if self.open.is_none() && self.growing().is_some() {
            self.open = self.ready.pop_back();
        }
    }

    fn may_send(&self, now: Instant) -> bool {
        let rests = self.not_before.is_some_and(|time| now < time);
        let must_wait = self.is_retrying && self.in_flight > 0;
        !(self.ready.is_empty() || rests || must_wait)
    }

    /// The oldest batch that is not in flight.
    fn oldest(&self) -> Option<&Batch> {
        self.ready.front().or(self.open.as_ref())
    }
}

/// A batch that was not acknowledged within `delivery.timeout.ms`.
#[derive(Debug)]
pub(super) struct Expired {
    pub(super) partition: i32,
    pub(super) batch: Batch,
    /// How long the batch had been waiting.
    pub(super) age: Duration,
}

fn fits(batch: &Batch, bytes: usize, batch_size: usize) -> bool {
    batch.uncompressed_size_in_bytes() + bytes < batch_size
}

fn memory_of_batch(record: &Record, batch_size: usize) -> usize {
    batch_size.max(record.size_of_own_batch())
}

#[derive(Debug)]
pub(super) struct Accumulator {
    batch_size: usize,
    linger: Duration,
    delivery_timeout: Duration,
    /// The template for new batches.
    empty: RecordBatchBuilder,
    queues: BTreeMap<i32, Queue>,
    /// The bytes of `buffer.memory` that are not allocated to a batch.
    available_memory: usize,
}

impl Accumulator {
    pub(super) fn new(config: &ProducerConfig) -> Self {
        let empty = RecordBatchBuilder::new().compression(config.compression);
        Accumulator {
            batch_size: config.batch_size,
            linger: config.linger,
            delivery_timeout: config.delivery_timeout,
            empty: match config.transactional_id {
                Some(_) => empty.transactional(),
                None => empty,
            },
            queues: BTreeMap::new(),
            available_memory: config.buffer_memory,
        }
    }

    /// The bytes of `buffer.memory` that are not allocated to a batch.
    pub(super) fn available_memory(&self) -> usize {
        self.available_memory
    }

    /// The buffer memory that a new batch starting with `record` needs. As in Kafka, a batch reserves all its memory
    /// when it is created.
    pub(super) fn memory_of_batch(&self, record: &Record) -> usize {
        memory_of_batch(record, self.batch_size)
    }

    /// Whether the record fits into an existing batch, or there is enough memory for a new batch.
    pub(super) fn has_capacity(&self, partition: i32, record: &Record) -> bool {
        if self.memory_of_batch(record) <= self.available_memory {
            return true;
        }
        let queue = self.queues.get(&partition);
        queue
            .and_then(Queue::growing)
            .is_some_and(|batch| fits(batch, record.size_in_bytes(), self.batch_size))
    }

    /// Whether every record has been acknowledged or has failed.
    pub(super) fn is_empty(&self) -> bool {
        self.queues
            .values()
            .all(|queue| queue.open.is_none() && queue.ready.is_empty() && queue.in_flight == 0)
    }

    /// Appends a record, and returns whether that closed a batch. The caller must have checked
    /// [`has_capacity`](Self::has_capacity).
    pub(super) fn append(&mut self, partition: i32, record: &Record, now: Instant) -> bool {
        let queue = self.queues.entry(partition).or_default();
        let has_batch = queue
            .growing()
            .is_some_and(|batch| fits(batch, record.size_in_bytes(), self.batch_size));
        let was_complete = has_batch && queue.open.is_none();
        let completes_another = !has_batch && queue.open.is_some();
        if has_batch {
            queue.reopen();
        } else {
            queue.close();
        }
        let batch = queue.open.get_or_insert_with(|| {
            let memory = memory_of_batch(record, self.batch_size);
            self.available_memory = self.available_memory.saturating_sub(memory);
            Batch::new(self.empty.clone(), memory, now)
        });
        batch.append(record, now);
        let is_full = batch.uncompressed_size_in_bytes() >= self.batch_size;
        if is_full || now >= batch.created + self.linger {
            queue.close();
        }
        completes_another || (queue.open.is_none() && (is_full || !was_complete))
    }

    /// Closes the batches that have been open for `linger.ms`, or every open batch if `all` is set.
    pub(super) fn close(&mut self, now: Instant, all: bool) {
        for queue in self.queues.values_mut() {
            let opened = queue.open.as_ref().map(|batch| batch.created);
            if opened.is_some_and(|opened| all || now >= opened + self.linger) {
                queue.close();
            }
        }
    }

    /// The next time after `now` at which a batch's linger time, retry backoff or delivery timeout ends.
    pub(super) fn next_deadline(&self, now: Instant) -> Option<Instant> {
        let of_queue = |queue: &Queue| {
            let opened = queue.open.as_ref().map(|batch| batch.created);
            let lingers = opened.map(|opened| opened + self.linger);
            let rests = queue
                .not_before
                .filter(|_| !queue.ready.is_empty() && queue.in_flight == 0);
            let expires = queue
                .oldest()
                .map(|batch| batch.created + self.delivery_timeout);
            let times = [lingers, rests, expires].into_iter().flatten();
            times.filter(|time| *time > now).min()
        };
        self.queues.values().filter_map(of_queue).min()
    }

    /// Removes and returns the batches that have exceeded `delivery.timeout.ms` and are not in flight.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<Expired> {
        let mut expired = Vec::new();
        for (partition, queue) in &mut self.queues {
            let timeout = self.delivery_timeout;
            let is_due = |batch: &Batch| now >= batch.created + timeout;
            let before = expired.len();
            while queue.oldest().is_some_and(is_due)
                && let Some(batch) = queue.ready.pop_front().or_else(|| queue.open.take())
            {
                self.available_memory += batch.memory;
                expired.push(Expired {
                    partition: *partition,
                    age: now - batch.created,
                    batch,
                });
            }
            if expired.len() > before {
                // The batches that were waiting for a retry may just have expired.
                queue.is_retrying &= queue.ready.iter().any(|batch| batch.failures > 0);
            }
        }
        expired
    }

    /// Whether one of these partitions has a batch that may be sent.
    pub(super) fn has_ready(
        &self,
        mut partitions: impl Iterator<Item = i32>,
        now: Instant,
    ) -> bool {
        partitions.any(|partition| {
            let queue = self.queues.get(&partition);
            queue.is_some_and(|queue| queue.may_send(now))
        })
    }

    /// Removes the next sendable batch of each of these partitions, up to `max_bytes` in total.
    ///
    /// # Errors
    /// When a batch cannot be compressed.
    pub(super) fn drain(
        &mut self,
        partitions: impl Iterator<Item = i32>,
        id: Option<ProducerId>,
        max_bytes: usize,
        now: Instant,
    ) -> Result<Vec<(i32, Batch)>, BatchError> {
        let mut taken = Vec::new();
        let mut bytes = 0;
        for partition in partitions {
            let Some(queue) = self.queues.get_mut(&partition) else {
                continue;
            };
            if !queue.may_send(now) {
                continue;
            }
            let Some(batch) = queue.ready.front_mut() else {
                continue;
            };
            if !batch.is_sealed() {
                queue.id = queue.id.or(id);
                batch.seal(queue.id, queue.next_sequence)?;
            }
            let size = batch.bytes().len();
            if !taken.is_empty() && bytes + size > max_bytes {
                break;
            }
            if let Some(mut batch) = queue.ready.pop_front() {
                // The sequence advances when a batch is sent, not when it is sealed, so that a batch that expires
                // unsent leaves no gap.
                if !batch.is_in_sequence {
                    batch.is_in_sequence = true;
                    queue.next_sequence = increment_sequence(queue.next_sequence, batch.count());
                }
                batch.first_sent.get_or_insert(now);
                bytes += size;
                queue.is_retrying = false;
                queue.not_before = None;
                queue.in_flight += 1;
                taken.push((partition, batch));
            }
        }
        Ok(taken)
    }

    /// Releases the memory of an in-flight batch that has been acknowledged or has failed permanently.
    pub(super) fn on_done(&mut self, partition: i32, batch: &Batch) {
        if let Some(queue) = self.queues.get_mut(&partition) {
            queue.in_flight = queue.in_flight.saturating_sub(1);
        }
        self.available_memory += batch.memory;
    }

    /// Queues a failed batch for a retry, ahead of the batches that were sent after it.
    pub(super) fn on_retry(&mut self, partition: i32, mut batch: Batch, not_before: Instant) {
        let queue = self.queues.entry(partition).or_default();
        queue.in_flight = queue.in_flight.saturating_sub(1);
        queue.is_retrying = true;
        queue.not_before = queue.not_before.max(Some(not_before));
        batch.failures += 1;
        let place = queue
            .ready
            .iter()
            .position(|other| !other.is_sealed() || other.created > batch.created)
            .unwrap_or(queue.ready.len());
        queue.ready.insert(place, batch);
    }

    /// Whether a batch of the partition is waiting for a retry.
    pub(super) fn is_retrying(&self, partition: i32) -> bool {
        self.queues
            .get(&partition)
            .is_some_and(|queue| queue.is_retrying)
    }

    /// Whether no batch is in flight.
    pub(super) fn is_quiet(&self) -> bool {
        self.queues.values().all(|queue| queue.in_flight == 0)
    }

    /// Restarts the sequence numbers at 0 for a new producer id. No batch may be in flight.
    ///
    /// A partition whose next batch may be in the log keeps its id, by which the leader recognises the duplicate. If
    /// its sequence has a gap, the leader refuses the batch behind the gap, which leads to another reset.
    pub(super) fn reset_sequences(&mut self) {
        for queue in self.queues.values_mut() {
            if queue.ready.front().is_some_and(Batch::needs_its_sequence) {
                continue;
            }
            queue.id = None;
            queue.next_sequence = 0;
            for batch in &mut queue.ready {
                batch.unseal();
            }
        }
    }
}

#[cfg(test)]
mod tests;
