//! Collects records into batches, and queues the batches of each partition until they can be sent. This module does no
//! I/O, and callers pass in the current time.
//!
//! A topic may have thousands of partitions, and the producer asks after each batch what is due. So the lingering and
//! the ready batches are listed, and only expiry, new leaders and a new producer id walk over all partitions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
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
    leader: Option<i32>,
    /// Whether the partition is among its leader's [turns](Accumulator::turns).
    has_turn: bool,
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
    /// The batch to which the next record is appended if it fits. This may be a closed batch that has not been sent
    /// yet.
    fn growing(&mut self) -> Option<&mut Batch> {
        let closed = self.ready.back_mut().filter(|batch| batch.is_growing());
        self.open.as_mut().or(closed)
    }

    fn may_send(&self, now: Instant) -> bool {
        let rests = self.not_before.is_some_and(|time| now < time);
        let must_wait = self.is_retrying && self.in_flight > 0;
        !(self.ready.is_empty() || rests || must_wait)
    }

    /// Takes the first ready batch, which is sealed, and counts it as in flight.
    fn send(&mut self, now: Instant) -> Option<Batch> {
        let mut batch = self.ready.pop_front()?;
        // The sequence advances when a batch is sent, not when it is sealed, so that a batch that expires unsent leaves
        // no gap.
        if !batch.is_in_sequence {
            batch.is_in_sequence = true;
            self.next_sequence = increment_sequence(self.next_sequence, batch.count());
        }
        batch.first_sent.get_or_insert(now);
        self.is_retrying = false;
        self.not_before = None;
        self.in_flight += 1;
        Some(batch)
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

#[derive(Debug)]
pub(super) struct Accumulator {
    batch_size: usize,
    linger: Duration,
    delivery_timeout: Duration,
    /// The template for new batches.
    empty: RecordBatchBuilder,
    /// By partition.
    queues: Vec<Queue>,
    /// The creation time and the partition of each open batch.
    lingering: BTreeSet<(Instant, usize)>,
    /// For each leader, the partitions that may have a ready batch, in the order in which they are served.
    turns: BTreeMap<i32, VecDeque<usize>>,
    /// When the backoffs of failed batches end.
    backoffs: BTreeSet<Instant>,
    /// No queued batch expires before this time.
    first_expiry: Option<Instant>,
    in_flight: usize,
    buffer_memory: usize,
    /// The bytes of `buffer.memory` that batches hold.
    used_memory: usize,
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
            queues: Vec::new(),
            lingering: BTreeSet::new(),
            turns: BTreeMap::new(),
            backoffs: BTreeSet::new(),
            first_expiry: None,
            in_flight: 0,
            buffer_memory: config.buffer_memory,
            used_memory: 0,
        }
    }

    /// Takes over a changed `batch.size` and `buffer.memory`.
    pub(super) fn resize(&mut self, config: &ProducerConfig) {
        (self.batch_size, self.buffer_memory) = (config.batch_size, config.buffer_memory);
    }

    /// Takes the leader of each partition. The other methods may be called only for these partitions, whose number
    /// never falls.
    pub(super) fn set_leaders(&mut self, leaders: &[Option<i32>]) {
        debug_assert!(leaders.len() >= self.queues.len());
        self.queues.resize_with(leaders.len(), Queue::default);
        self.turns.clear();
        for (index, leader) in leaders.iter().enumerate() {
            let queue = &mut self.queues[index];
            (queue.leader, queue.has_turn) = (*leader, false);
            self.give_turn(index);
        }
    }

    /// The brokers that lead a partition.
    pub(super) fn leaders(&self) -> Vec<i32> {
        self.turns.keys().copied().collect()
    }

    /// Lists a partition with a ready batch at its leader, behind the others.
    fn give_turn(&mut self, index: usize) {
        let queue = &mut self.queues[index];
        if let Some(leader) = queue.leader {
            let turns = self.turns.entry(leader).or_default();
            if !queue.ready.is_empty() && !std::mem::replace(&mut queue.has_turn, true) {
                turns.push_back(index);
            }
        }
    }

    /// The bytes of `buffer.memory` that no batch holds.
    pub(super) fn available_memory(&self) -> usize {
        self.buffer_memory.saturating_sub(self.used_memory)
    }

    /// Whether the buffer has room for the record, even if it begins a batch. Kafka's producer reserves `batch.size`
    /// for each batch instead, and so sends nearly empty ones to a topic with many partitions.
    pub(super) fn has_capacity(&self, record: &Record) -> bool {
        record.size_of_own_batch() <= self.available_memory()
    }

    /// Whether every record has been acknowledged or has failed.
    pub(super) fn is_empty(&self) -> bool {
        self.used_memory == 0
    }

    /// Appends a record, and returns whether that closed a batch, or left a full one behind. The caller must have checked
    /// [`has_capacity`](Self::has_capacity).
    pub(super) fn append(&mut self, partition: i32, record: &Record, now: Instant) -> bool {
        let (index, bytes) = (partition as usize, record.size_in_bytes());
        let queue = &mut self.queues[index];
        if let Some(batch) = queue.growing() {
            if fits(batch, bytes, self.batch_size) {
                batch.append(record, now);
                batch.memory += bytes;
                self.used_memory += bytes;
                return now >= batch.created + self.linger && self.close_partition(partition);
            }
            self.close_partition(partition);
            self.open(index, record, now);
            return true;
        }
        self.open(index, record, now)
    }

    /// Begins a batch with `record`, and returns whether that closed it at once.
    fn open(&mut self, index: usize, record: &Record, now: Instant) -> bool {
        let mut batch = Batch::new(self.empty.clone(), record.size_of_own_batch(), now);
        batch.append(record, now);
        let is_full = batch.uncompressed_size_in_bytes() >= self.batch_size;
        self.used_memory += batch.memory;
        self.watch_expiry(now);
        self.lingering.insert((now, index));
        self.queues[index].open = Some(batch);
        (is_full || self.linger.is_zero()) && self.close_partition(index as i32)
    }

    fn watch_expiry(&mut self, created: Instant) {
        let time = created + self.delivery_timeout;
        self.first_expiry = Some(self.first_expiry.map_or(time, |first| first.min(time)));
    }

    /// Closes the partition's open batch, and returns whether it had one.
    pub(super) fn close_partition(&mut self, partition: i32) -> bool {
        let index = partition as usize;
        let Some(batch) = self.queues[index].open.take() else {
            return false;
        };
        self.lingering.remove(&(batch.created, index));
        self.queues[index].ready.push_back(batch);
        self.give_turn(index);
        true
    }

    /// Closes the batches that have been open for `linger.ms`, or every open batch if `all` is set.
    pub(super) fn close(&mut self, now: Instant, all: bool) {
        while let Some(&(created, index)) = self.lingering.first()
            && (all || now >= created + self.linger)
        {
            self.close_partition(index as i32);
        }
    }

    /// The next time after `now` at which a batch's linger time, retry backoff or delivery timeout may end.
    pub(super) fn next_deadline(&mut self, now: Instant) -> Option<Instant> {
        while self.backoffs.first().is_some_and(|time| *time <= now) {
            self.backoffs.pop_first();
        }
        let lingers = self.lingering.first().map(|it| it.0 + self.linger);
        let times = [lingers, self.backoffs.first().copied(), self.first_expiry];
        times.into_iter().flatten().filter(|time| *time > now).min()
    }

    /// Removes and returns the batches that have exceeded `delivery.timeout.ms` and are not in flight.
    pub(super) fn expire(&mut self, now: Instant) -> Vec<Expired> {
        let mut expired = Vec::new();
        if self.first_expiry.take_if(|time| now >= *time).is_none() {
            return expired;
        }
        let timeout = self.delivery_timeout;
        let is_due = |batch: &Batch| now >= batch.created + timeout;
        for index in 0..self.queues.len() {
            if self.queues[index].open.as_ref().is_some_and(is_due) {
                self.close_partition(index as i32);
            }
            let (queue, before) = (&mut self.queues[index], expired.len());
            while let Some(batch) = queue.ready.pop_front_if(|batch| is_due(batch)) {
                self.used_memory -= batch.memory;
                expired.push(Expired {
                    partition: index as i32,
                    age: now - batch.created,
                    batch,
                });
            }
            if expired.len() > before {
                // The batches that were waiting for a retry may just have expired.
                queue.is_retrying &= queue.ready.iter().any(|batch| batch.failures > 0);
            }
            if let Some(created) = queue.oldest().map(|batch| batch.created) {
                self.watch_expiry(created);
            }
        }
        expired
    }

    /// Whether a partition of this leader has a batch that may be sent.
    pub(super) fn has_ready(&self, leader: i32, now: Instant) -> bool {
        let mut turns = self.turns.get(&leader).into_iter().flatten();
        turns.any(|index| self.queues[*index].may_send(now))
    }

    /// Removes the next sendable batch of each partition of this leader, up to `max_bytes` in total. The partitions
    /// that are left out come first in the next call.
    ///
    /// # Errors
    /// When a batch cannot be compressed.
    pub(super) fn drain(
        &mut self,
        leader: i32,
        id: Option<ProducerId>,
        max_bytes: usize,
        now: Instant,
    ) -> Result<Vec<(i32, Batch)>, BatchError> {
        let (mut taken, mut bytes) = (Vec::new(), 0);
        let Some(turns) = self.turns.get_mut(&leader) else {
            return Ok(taken);
        };
        for _ in 0..turns.len() {
            let (index, queue) = (turns[0], &mut self.queues[turns[0]]);
            if queue.may_send(now) {
                let batch = &mut queue.ready[0];
                if !batch.is_sealed() {
                    queue.id = queue.id.or(id);
                    batch.seal(queue.id, queue.next_sequence)?;
                }
                bytes += batch.bytes().len();
                if !taken.is_empty() && bytes > max_bytes {
                    break;
                }
                taken.extend(queue.send(now).map(|batch| (index as i32, batch)));
                self.in_flight += 1;
            }
            turns.pop_front();
            queue.has_turn = !queue.ready.is_empty();
            turns.extend(queue.has_turn.then_some(index));
        }
        Ok(taken)
    }

    /// Releases the memory of an in-flight batch that has been acknowledged or has failed permanently.
    pub(super) fn on_done(&mut self, partition: i32, batch: &Batch) {
        self.queues[partition as usize].in_flight -= 1;
        self.in_flight -= 1;
        self.used_memory -= batch.memory;
    }

    /// Queues a failed batch for a retry, ahead of the batches that were sent after it.
    pub(super) fn on_retry(&mut self, partition: i32, mut batch: Batch, not_before: Instant) {
        self.in_flight -= 1;
        self.backoffs.insert(not_before);
        self.watch_expiry(batch.created);
        let queue = &mut self.queues[partition as usize];
        queue.in_flight -= 1;
        queue.is_retrying = true;
        queue.not_before = queue.not_before.max(Some(not_before));
        batch.failures += 1;
        let place = queue
            .ready
            .iter()
            .position(|other| !other.is_sealed() || other.created > batch.created)
            .unwrap_or(queue.ready.len());
        queue.ready.insert(place, batch);
        self.give_turn(partition as usize);
    }

    /// Whether a batch of the partition is waiting for a retry.
    pub(super) fn is_retrying(&self, partition: i32) -> bool {
        self.queues[partition as usize].is_retrying
    }

    /// Whether no batch is in flight.
    pub(super) fn is_quiet(&self) -> bool {
        self.in_flight == 0
    }

    /// Restarts the sequence numbers at 0 for a new producer id. No batch may be in flight.
    ///
    /// A partition whose next batch may be in the log keeps its id, by which the leader recognises the duplicate. If
    /// its sequence has a gap, the leader refuses the batch behind the gap, which leads to another reset.
    pub(super) fn reset_sequences(&mut self) {
        for queue in &mut self.queues {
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
