//! Sends a producer's requests, and handles their responses, retries and timeouts.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_wire::client::{Client, ClientError};
use kafka_protocol::ResponseError;
use tokio::time::Instant;

use super::accumulator::Expired;
use super::batch::Batch;
use super::client::{Completion, Producer};
use super::in_flight::Outcome;
use super::request;
use super::transaction::Transaction;
use crate::admin::KafkaError;
use crate::outage::Wait;
use crate::warnings::warn;

impl Producer {
    /// Fails the batches that have expired, and starts every request that can be sent now.
    pub(super) fn pump(&mut self, now: Instant) -> Result<(), KafkaError> {
        self.expire(now);
        Wait::hold(&mut self.wait, !self.accumulator.is_empty());
        if let Some(transaction) = &self.transaction {
            transaction.check()?;
        }
        self.accumulator.close(now, false);
        if !self.accumulator.is_empty() && self.leaders_refresh.begin(now) {
            let (cluster, topic) = (Arc::clone(&self.cluster), self.topic.clone());
            self.requests.push(Box::pin(async move {
                Outcome::Leaders(request::leaders(&cluster, &topic).await)
            }));
        }
        if self.id_refresh.is_needed {
            if self.accumulator.is_quiet() && self.id_refresh.begin(now) {
                let cluster = Arc::clone(&self.cluster);
                self.requests.push(Box::pin(async move {
                    Outcome::Id(request::producer_id(&cluster).await)
                }));
            }
            return Ok(());
        }
        for leader in self.accumulator.leaders() {
            let is_refused = self.config.acks == 0 && self.refuses(leader);
            if !is_refused && self.accumulator.has_ready(leader, now) {
                self.send_to(leader, now)?;
            }
        }
        Ok(())
    }

    fn expire(&mut self, now: Instant) {
        for expired in self.accumulator.expire(now) {
            let error = expiration(&self.topic, &expired);
            if expired.batch.is_in_sequence {
                self.on_gap();
            }
            self.report(expired.batch, Some(&error), now);
        }
    }

    /// Handles a gap in the sequence numbers, which a failed batch leaves. The broker would reject the later batches,
    /// so they need a new producer id.
    fn on_gap(&mut self) {
        if self.config.is_idempotent && self.transaction.is_none() {
            self.id_refresh.request();
        }
    }

    /// Sends the ready batches of a leader's partitions, or connects to the leader first. Batches stay
    /// queued until there is a connection, so that a failed connection attempt does not count against `retries`.
    fn send_to(&mut self, leader: i32, now: Instant) -> Result<(), KafkaError> {
        if self.connecting.contains(&leader) {
            return Ok(());
        }
        let Some(client) = self.cluster.connection(leader) else {
            self.leaders_refresh.request();
            return Ok(());
        };
        let in_flight = self.in_flight.get(&leader).copied().unwrap_or(0);
        if in_flight == 0 && !client.is_connected() {
            self.connecting.insert(leader);
            self.requests.push(Box::pin(async move {
                let result = client.connect().await;
                Outcome::Connected { leader, result }
            }));
            return Ok(());
        }
        let most = if self.answered.contains(&leader) {
            self.config.max_in_flight
        } else {
            1
        };
        for _ in in_flight..most {
            let batches = self
                .accumulator
                .drain(leader, self.id, self.config.max_request_size, now)
                .map_err(|error| KafkaError::of_client("KafkaException", error.to_string()))?;
            if batches.is_empty() {
                break;
            }
            self.begin(leader, Arc::clone(&client), batches);
        }
        Ok(())
    }

    /// Whether the leader has closed the connection after a request with `acks=0`. The broker may have lost leadership,
    /// so this also requests a metadata refresh.
    fn refuses(&mut self, leader: i32) -> bool {
        if let Some(client) = self.cluster.connection(leader)
            && client.has_lost_connection()
        {
            client.disconnect("the node has closed it");
            self.refusing.insert(leader);
            self.leaders_refresh.request();
        }
        self.refusing.contains(&leader)
    }

    fn begin(&mut self, leader: i32, client: Arc<Client>, batches: Vec<(i32, Batch)>) {
        let timeout = self.config.request_timeout;
        let acks = self.config.acks;
        let transaction = self.transaction.as_ref();
        let versions = transaction.map_or(request::VERSIONS, Transaction::produce_versions);
        let request = request::produce(&self.topic, acks, timeout, &batches)
            .with_transactional_id(transaction.map(|transaction| transaction.id.clone()));
        *self.in_flight.entry(leader).or_default() += 1;
        self.requests.push(Box::pin(async move {
            let result = match acks {
                // With `acks=0` there is no response, so writing to the socket counts as success.
                0 => client
                    .send_unanswered_within(versions, |_| request)
                    .await
                    .map(|()| BTreeMap::new()),
                _ => client
                    .call_within(versions, |_| request)
                    .await
                    .map(|(_, response)| {
                        client.on_throttle(response.throttle_time_ms);
                        request::errors(&response)
                    }),
            };
            Outcome::Produced {
                leader,
                batches,
                result: result.map_err(KafkaError::from),
            }
        }));
    }

    /// Handles the result of a request or a connection attempt.
    ///
    /// # Errors
    /// When the result is a fatal error for the producer.
    pub(super) fn settle(&mut self, outcome: Outcome) -> Result<(), KafkaError> {
        let now = Instant::now();
        let backoff = self.config.retry_backoff;
        match outcome {
            Outcome::Produced {
                leader,
                batches,
                result,
            } => self.on_produced(leader, batches, result, now),
            Outcome::Connected { leader, result } => self.on_connected(leader, result)?,
            Outcome::Leaders(Ok(leaders)) => {
                self.learn(leaders);
                let is_complete = !self.leaders.contains(&None);
                self.leaders_refresh.on_answer(is_complete, now, backoff);
            }
            Outcome::Id(Ok(id)) => {
                self.id = Some(id);
                self.accumulator.reset_sequences();
                self.id_refresh.on_answer(true, now, backoff);
            }
            Outcome::Leaders(Err(error)) if error.is_retriable => {
                self.leaders_refresh.on_answer(false, now, backoff);
            }
            Outcome::Id(Err(error)) if error.is_retriable => {
                self.id_refresh.on_answer(false, now, backoff);
            }
            Outcome::Leaders(Err(error)) | Outcome::Id(Err(error)) => return Err(error),
        }
        Ok(())
    }

    /// Updates the cached partition leaders.
    pub(super) fn learn(&mut self, leaders: BTreeMap<usize, Option<i32>>) {
        let count = leaders.len().max(self.leaders.len());
        self.leaders.resize(count, None);
        for (partition, leader) in leaders {
            if let Some(known) = self.leaders.get_mut(partition) {
                *known = leader;
            }
        }
        self.accumulator.set_leaders(&self.leaders);
        if self.leaders.contains(&None) {
            self.leaders_refresh.request();
        }
        self.refusing.clear();
    }

    fn on_connected(
        &mut self,
        leader: i32,
        result: Result<(), ClientError>,
    ) -> Result<(), KafkaError> {
        self.connecting.remove(&leader);
        match result {
            Ok(()) => {
                self.unreachable.remove(&leader);
            }
            Err(error) if error.is_retriable() => {
                if self.unreachable.insert(leader) {
                    warn(&format!("{error}; trying again"));
                }
                // The unreachable broker may no longer be the leader.
                self.leaders_refresh.request();
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }

    fn on_produced(
        &mut self,
        leader: i32,
        batches: Vec<(i32, Batch)>,
        result: Result<BTreeMap<i32, KafkaError>, KafkaError>,
        now: Instant,
    ) {
        if let Some(count) = self.in_flight.get_mut(&leader) {
            *count = count.saturating_sub(1);
        }
        let errors = match result {
            Ok(errors) => {
                self.answered.insert(leader);
                errors
            }
            Err(error) => {
                self.answered.remove(&leader);
                let partitions = batches.iter().map(|(partition, _)| *partition);
                partitions
                    .map(|partition| (partition, error.clone()))
                    .collect()
            }
        };
        for (partition, batch) in batches {
            match errors.get(&partition) {
                None => self.complete(partition, batch, None, now),
                // An earlier attempt has stored the batch.
                Some(error) if error.is(ResponseError::DuplicateSequenceNumber) => {
                    self.complete(partition, batch, None, now);
                }
                Some(error) => self.on_failure(partition, batch, error, now),
            }
        }
    }

    fn on_failure(&mut self, partition: i32, mut batch: Batch, error: &KafkaError, now: Instant) {
        batch.is_in_doubt |= may_follow_append(error);
        let is_lost_sequence = error.is(ResponseError::OutOfOrderSequenceNumber)
            || error.is(ResponseError::UnknownProducerId);
        batch.has_lost_sequence = is_lost_sequence;
        if is_lost_sequence && !self.accumulator.is_retrying(partition) {
            if self.transaction.is_some() {
                // Sequence numbers cannot be reset inside a transaction.
                return self.complete(partition, batch, Some(error), now);
            }
            self.on_gap();
        }
        let may_retry = (error.is_retriable || (is_lost_sequence && self.config.is_idempotent))
            && (batch.failures < self.config.retries || self.awaits_failover(&batch, error, now))
            && now < batch.created + self.config.delivery_timeout;
        if may_retry {
            if !is_lost_sequence {
                self.leaders_refresh.request();
            }
            let not_before = now + self.config.retry_backoff;
            self.accumulator.on_retry(partition, batch, not_before);
        } else {
            self.on_gap();
            self.complete(partition, batch, Some(error), now);
        }
    }

    /// Whether `batch` is retried even though its `retries` are used up.
    fn awaits_failover(&self, batch: &Batch, error: &KafkaError, now: Instant) -> bool {
        let is_worthwhile = match error.kind() {
            // No failover makes the ISR larger.
            Some(ResponseError::NotEnoughReplicas) => false,
            Some(ResponseError::NotLeaderOrFollower) => true,
            // Otherwise, each attempt that times out would store another copy.
            _ => self.config.is_idempotent,
        };
        let deadline = batch
            .first_sent
            .map(|sent| sent + self.config.failover_timeout);
        is_worthwhile && deadline.is_some_and(|deadline| now < deadline)
    }

    fn complete(&mut self, partition: i32, batch: Batch, error: Option<&KafkaError>, now: Instant) {
        self.accumulator.on_done(partition, &batch);
        self.report(batch, error, now);
    }

    fn report(&mut self, batch: Batch, error: Option<&KafkaError>, now: Instant) {
        let error = error.map(|error| error.clone().about_topic(&self.topic));
        if let (Some(transaction), Some(error)) = (&mut self.transaction, &error) {
            transaction.fail(error);
        }
        if error.is_none() {
            self.wait = None;
        }
        self.completions.push_back(Completion {
            records: batch.records,
            at: now,
            is_in_doubt: error.is_some() && batch.is_in_doubt,
            error,
        });
    }
}

/// Whether a batch may have been appended although its attempt has ended with `error`.
fn may_follow_append(error: &KafkaError) -> bool {
    match error.kind() {
        // There was no response.
        None => !error.is_unsupported(),
        Some(ResponseError::NotEnoughReplicas | ResponseError::CorruptMessage) => false,
        Some(ResponseError::UnknownServerError) => true,
        // Even NOT_LEADER_OR_FOLLOWER: a leader that is replaced while it waits for its followers answers with that.
        Some(_) => error.is_retriable,
    }
}

fn expiration(topic: &str, expired: &Expired) -> KafkaError {
    KafkaError::of_client(
        "TimeoutException",
        format!(
            "Expiring {} record(s) for {topic}-{}:{} ms has passed since batch creation. The request has not been \
             sent, or no server response has been received yet.",
            expired.batch.records.len(),
            expired.partition,
            expired.age.as_millis()
        ),
    )
}
