//! [`Producer`]: accepts records and reports their results.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_host::random;
use tokio::time::{Instant, sleep, sleep_until};

use super::accumulator::Accumulator;
use super::batch::ProducerId;
use super::config::ProducerConfig;
use super::in_flight::{InFlight, Refresh};
use super::partitioner::Partitioner;
use super::record::{Pending, Record};
use super::request;
use super::transaction::Transaction;
use crate::admin::{Cluster, KafkaError};
use crate::outage::{Wait, WaitKind};

/// The result of records that have been acknowledged or have failed together.
#[derive(Debug, Clone)]
pub struct Completion {
    /// Their send times and sizes.
    pub records: Vec<Pending>,
    /// When the outcome became known.
    pub at: Instant,
    /// Why they failed; `None` if they were acknowledged.
    pub error: Option<KafkaError>,
    /// Whether records that have failed may be in the log all the same.
    pub is_in_doubt: bool,
}

/// A producer to one topic.
pub struct Producer {
    pub(super) cluster: Arc<Cluster>,
    pub(super) config: ProducerConfig,
    pub(super) topic: String,
    /// The leader of each partition, by index; `None` for a partition without a leader.
    pub(super) leaders: Vec<Option<i32>>,
    /// Tracks whether the leaders need a metadata refresh.
    pub(super) leaders_refresh: Refresh,
    pub(super) id: Option<ProducerId>,
    /// Tracks whether a new producer id is needed. No batch is sent until the new id has arrived.
    pub(super) id_refresh: Refresh,
    pub(super) transaction: Option<Transaction>,
    pub(super) partitioner: Partitioner,
    pub(super) accumulator: Accumulator,
    /// All requests and connection attempts in flight.
    pub(super) requests: FuturesUnordered<InFlight>,
    /// The number of in-flight Produce requests to each leader.
    pub(super) in_flight: BTreeMap<i32, usize>,
    /// Leaders to which a connection attempt is in progress.
    pub(super) connecting: BTreeSet<i32>,
    /// Leaders to which the last connection attempt failed.
    pub(super) unreachable: BTreeSet<i32>,
    /// Leaders that have sent a response. Only these get several requests at a time, so that requests cannot be
    /// reordered while a connection is being established.
    pub(super) answered: BTreeSet<i32>,
    /// Leaders that closed the connection after a request with `acks=0`, which is a broker's only way to report an
    /// error for it. Nothing is sent to them until the metadata has been refreshed.
    pub(super) refusing: BTreeSet<i32>,
    pub(super) completions: VecDeque<Completion>,
    /// Held while records are pending, since the last acknowledgement.
    pub(super) wait: Option<Wait>,
}

impl Producer {
    /// Creates a producer for `topic`. Its Metadata request may auto-create the topic.
    ///
    /// # Errors
    /// When the topic does not appear in the metadata within `max.block.ms`, or an idempotent producer cannot get a
    /// producer id.
    pub async fn new(
        cluster: Cluster,
        topic: &str,
        config: ProducerConfig,
    ) -> Result<Self, KafkaError> {
        let mut producer = Producer {
            accumulator: Accumulator::new(&config),
            partitioner: Partitioner::new(config.partitioning, config.batch_size),
            cluster: Arc::new(cluster),
            topic: topic.to_owned(),
            leaders: Vec::new(),
            leaders_refresh: Refresh::default(),
            id: None,
            transaction: None,
            id_refresh: Refresh::default(),
            requests: FuturesUnordered::new(),
            in_flight: BTreeMap::new(),
            connecting: BTreeSet::new(),
            unreachable: BTreeSet::new(),
            answered: BTreeSet::new(),
            refusing: BTreeSet::new(),
            completions: VecDeque::new(),
            wait: None,
            config,
        };
        producer.await_topic().await?;
        if let Some(id) = &producer.config.transactional_id {
            let timeout_ms = producer.config.transaction_timeout_ms;
            let transaction = Transaction::init(&producer.cluster, id, timeout_ms).await?;
            producer.id = Some(transaction.producer);
            producer.transaction = Some(transaction);
        } else if producer.config.is_idempotent {
            let cluster = &producer.cluster;
            let id = cluster.retry("initProducerId", async || {
                request::producer_id(cluster).await
            });
            producer.id = Some(id.await?);
        }
        Ok(producer)
    }

    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    pub fn partition_count(&self) -> u32 {
        self.leaders.len() as u32
    }

    /// Lowers `buffer.memory` to what the requests in flight and a batch for each partition can use. An input that is
    /// faster than the brokers would fill any more, and gain nothing.
    pub fn shrink_buffer(&mut self) {
        const BYTES_PER_PARTITION: usize = 16 << 10;
        let requests = self
            .config
            .max_request_size
            .saturating_mul(self.config.max_in_flight.saturating_add(3));
        let useful = requests.saturating_add(self.leaders.len() * BYTES_PER_PARTITION);
        self.config.buffer_memory = self.config.buffer_memory.min(useful);
        self.accumulator.resize(&self.config);
    }

    /// Sets `batch.size` to at most `bytes`, such that a request holds one batch and the buffer two.
    pub fn resize_batches(&mut self, bytes: usize) {
        let most = (self.config.buffer_memory / 2).min(self.config.max_request_size);
        self.config.batch_size = bytes.min(most).max(1);
        self.accumulator.resize(&self.config);
    }

    /// # Errors
    /// When the topic has no such partition.
    pub fn check_partition(&self, partition: u32) -> Result<(), KafkaError> {
        let (topic, count) = (&self.topic, self.partition_count());
        if partition >= count {
            let message = format!(
                "The topic {topic} has no partition {partition}; its last one is {}.",
                count - 1
            );
            return Err(KafkaError::of_client(
                "UnknownTopicOrPartitionException",
                message,
            ));
        }
        Ok(())
    }

    pub(super) async fn await_topic(&mut self) -> Result<(), KafkaError> {
        let _wait = Wait::begin(WaitKind::Blocked);
        let deadline = Instant::now() + self.config.max_block;
        loop {
            match request::leaders(&self.cluster, &self.topic).await {
                Ok(leaders) if !leaders.is_empty() => {
                    self.learn(leaders);
                    return Ok(());
                }
                Err(error) if !error.is_retriable => return Err(error),
                Ok(_) | Err(_) if Instant::now() < deadline => {
                    sleep(self.config.retry_backoff).await;
                }
                Ok(_) | Err(_) => {
                    return Err(KafkaError::of_client(
                        "TimeoutException",
                        format!(
                            "Topic {} not present in metadata after {} ms.",
                            self.topic,
                            self.config.max_block.as_millis()
                        ),
                    ));
                }
            }
        }
    }

    /// Queues a record for sending. Waits up to `max.block.ms` if the buffer is full. A record that is too large, or
    /// for which that wait times out, is reported as a failed completion.
    ///
    /// # Errors
    /// When the producer has had a fatal error, the partition does not exist, or `batch.size` exceeds `buffer.memory`.
    pub async fn send(&mut self, record: Record) -> Result<(), KafkaError> {
        if let Some(error) = self.too_large(&record) {
            self.give_up(&record, error);
            return Ok(());
        }
        // A record larger than the buffer was rejected above, so only `batch.size` can exceed the buffer here.
        let (batch_size, buffer_memory) = (self.config.batch_size, self.config.buffer_memory);
        if batch_size > buffer_memory {
            return Err(KafkaError::of_client(
                "IllegalArgumentException",
                format!(
                    "Attempt to allocate {batch_size} bytes, but there is a hard limit of {buffer_memory} on memory \
                     allocations."
                ),
            ));
        }
        let sticky = self.partitioner.sticky_partition();
        let partition = match record.partition {
            Some(partition) => {
                self.check_partition(partition)?;
                partition as i32
            }
            None => {
                let (key, size) = (record.key.as_deref(), record.size_in_bytes());
                self.partitioner
                    .choose(key, size, &self.leaders, random::u32) as i32
            }
        };
        if let Some(transaction) = &mut self.transaction {
            transaction
                .add(&self.cluster, &self.topic, partition)
                .await?;
        }
        let mut deadline = None;
        while !self.accumulator.has_capacity(&record) {
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + self.config.max_block);
            if Instant::now() >= deadline {
                let error = self.buffer_exhausted(&record);
                self.give_up(&record, error);
                return Ok(());
            }
            // Lingering batches cannot grow while the caller waits for buffer memory, so send them now.
            if self.accumulator.is_quiet() {
                self.accumulator.close(Instant::now(), true);
            }
            self.step(Some(deadline)).await?;
        }
        let now = Instant::now();
        // The batch that the partitioner has left would only hold memory while it lingers.
        let left = sticky.filter(|_| sticky != self.partitioner.sticky_partition());
        let has_left = left.is_some_and(|it| self.accumulator.close_partition(it as i32));
        if self.accumulator.append(partition, &record, now) || has_left {
            self.pump(now)?;
            // Let the runtime poll the sockets.
            tokio::task::yield_now().await;
            self.take_answers()?;
        }
        Ok(())
    }

    /// Fails a record that has not been added to a batch.
    pub(super) fn give_up(&mut self, record: &Record, error: KafkaError) {
        if let Some(transaction) = &mut self.transaction {
            transaction.fail(&error);
        }
        let now = Instant::now();
        self.completions.push_back(Completion {
            records: vec![Pending::of(record, now)],
            at: now,
            error: Some(error),
            is_in_doubt: false,
        });
    }

    pub(super) fn buffer_exhausted(&self, record: &Record) -> KafkaError {
        let memory = record.size_of_own_batch();
        KafkaError::of_client(
            "BufferExhaustedException",
            format!(
                "Failed to allocate {memory} bytes within the configured max blocking time {} ms. Total memory: {} \
                 bytes. Available memory: {} bytes. Poolable size: {} bytes",
                self.config.max_block.as_millis(),
                self.config.buffer_memory,
                self.accumulator.available_memory(),
                self.config.batch_size
            ),
        )
    }

    pub(super) fn too_large(&self, record: &Record) -> Option<KafkaError> {
        let size = record.size_of_own_batch();
        let limit = self.config.max_request_size;
        let beyond = if size > limit {
            format!("{limit}, which is the value of the max.request.size configuration.")
        } else if size > self.config.buffer_memory {
            "the total memory buffer you have configured with the buffer.memory configuration."
                .to_owned()
        } else {
            return None;
        };
        Some(KafkaError::of_client(
            "RecordTooLargeException",
            format!("The message is {size} bytes when serialized which is larger than {beyond}"),
        ))
    }

    /// Waits until every record has been acknowledged or has failed.
    ///
    /// # Errors
    /// When the producer has had a fatal error.
    pub async fn flush(&mut self) -> Result<(), KafkaError> {
        self.accumulator.close(Instant::now(), true);
        while !self.accumulator.is_empty() {
            self.step(None).await?;
        }
        Ok(())
    }

    /// Commits the records that were sent since the last commit.
    ///
    /// # Errors
    /// When `transactional.id` is not set, a record of the transaction has failed, or the coordinator rejects the
    /// commit.
    pub async fn commit_transaction(&mut self) -> Result<(), KafkaError> {
        self.flush().await?;
        let Some(transaction) = &mut self.transaction else {
            return Err(KafkaError::config("transactions need a transactional.id"));
        };
        transaction.commit(&self.cluster).await?;
        if self.id != Some(transaction.producer) {
            self.id = Some(transaction.producer);
            self.accumulator.reset_sequences();
        }
        Ok(())
    }

    /// Sends batches and handles responses until `deadline`.
    ///
    /// # Errors
    /// When the producer has had a fatal error.
    pub async fn work_until(&mut self, deadline: Instant) -> Result<(), KafkaError> {
        while Instant::now() < deadline {
            self.step(Some(deadline)).await?;
        }
        Ok(())
    }

    /// The records that have been acknowledged or have failed since the last call.
    pub fn completions(&mut self) -> impl Iterator<Item = Completion> {
        self.completions.drain(..)
    }

    /// Sends the batches that are ready, and waits for a response, the next timer or `limit`, whichever comes first.
    pub(super) async fn step(&mut self, limit: Option<Instant>) -> Result<(), KafkaError> {
        let now = Instant::now();
        self.pump(now)?;
        let needs = [&self.leaders_refresh, &self.id_refresh];
        let needs = needs.into_iter().filter_map(|need| need.not_before);
        let wake = [self.accumulator.next_deadline(now), limit];
        let wake = needs
            .filter(|time| *time > now)
            .chain(wake.into_iter().flatten())
            .min();
        let answer = match (self.requests.is_empty(), wake) {
            (true, Some(wake)) => {
                sleep_until(wake).await;
                None
            }
            (true, None) => {
                sleep(self.config.retry_backoff).await;
                None
            }
            (false, None) => self.requests.next().await,
            (false, Some(wake)) => tokio::select! {
                answer = self.requests.next() => answer,
                () = sleep_until(wake) => None,
            },
        };
        if let Some(outcome) = answer {
            self.settle(outcome)?;
        }
        self.take_answers()
    }

    /// Handles the responses that have already arrived and sends the batches that are ready, without waiting.
    pub(super) fn take_answers(&mut self) -> Result<(), KafkaError> {
        while let Some(Some(outcome)) = self.requests.next().now_or_never() {
            self.settle(outcome)?;
        }
        self.pump(Instant::now())
    }
}
