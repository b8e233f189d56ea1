//! `--verify`: has each broker [scrub] its replica and repair what it can. Then it reads every replica up to its high
//! watermark, and compares them.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::Range;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster_client::admin::{Direct, KafkaError};
use highwater_diagnosis::transport::unobserved;
use highwater_doctor::{PartitionReplicas, ReplicaRole};
use highwater_host::clock::{self, Instant};
use highwater_storage::record_batch::{Batches, verify_crc};
use highwater_storage::tags::REMOVALS_TAG;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::{BrokerId, FetchRequest, TopicName};
use serde::Serialize;

use super::scrub;
use super::standard::DEBUGGING_CONSUMER;

const FETCH_BYTES: i32 = 4 << 20;
/// How long a broker is given to repair damage.
pub(super) const REPAIR_WAIT: Duration = Duration::from_secs(10);
pub(super) const REPAIR_PAUSE: Duration = Duration::from_millis(200);
/// The offsets of a partition are compared in so many stretches.
const STRETCHES: i64 = 4096;

/// What the replicas of one partition are like. Scripts rely on its JSON.
#[derive(Debug, Serialize)]
pub(super) struct Verdict {
    pub(super) topic: String,
    pub(super) partition: i32,
    /// False for a compacted log, whose replicas may have different batches.
    pub(super) is_compared: bool,
    /// Empty if all replicas are readable and equal.
    pub(super) problems: Vec<String>,
    /// The brokers that have repaired damage during the reads.
    pub(super) repaired_on: Vec<i32>,
    pub(super) repairs: Vec<Repair>,
    /// The brokers that could read only through their page cache.
    pub(super) cached_on: Vec<i32>,
}

#[derive(Debug, Serialize)]
pub(super) struct Repair {
    pub(super) broker: i32,
    pub(super) first_offset: i64,
    pub(super) last_offset: i64,
}

struct Replica<'a> {
    broker: i32,
    direct: &'a Direct,
    of: &'a PartitionReplicas,
    log_end: i64,
}

/// What the reads of one replica have found.
struct Checked {
    digests: Result<Digests, Unreadable>,
    repaired: Vec<Range<i64>>,
    has_used_cache: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum Unreadable {
    #[error("has damaged batches at offset {0}, and was not compared beyond them")]
    Damaged(i64),
    #[error("cannot read the log from its disk: {0}")]
    NotScrubbed(String),
    #[error("has truncated or deleted offset {0} meanwhile")]
    OutOfRange(i64),
    #[error("cannot be read at offset {0}: {1}")]
    Failed(i64, String),
}

#[derive(Default)]
struct Digests {
    /// For each stretch of offsets that has records, by its first offset, a hash of its batches.
    hashes: BTreeMap<i64, u64>,
    /// Retention has overtaken the reading below this offset.
    whole_from: i64,
}

impl Digests {
    fn first_difference(&self, other: &Self) -> Option<i64> {
        let from = self.whole_from.max(other.whole_from);
        let starts = self.hashes.range(from..).chain(other.hashes.range(from..));
        let differs = |at: &i64| self.hashes.get(at) != other.hashes.get(at);
        starts.map(|(at, _)| *at).filter(differs).min()
    }
}

/// Tells of the repairs since the command `began`.
pub(super) async fn verify<'a>(
    partition: &PartitionReplicas,
    began: Instant,
    connection_to: impl Fn(i32) -> Option<&'a Direct>,
) -> Verdict {
    let (mut problems, mut replicas, mut is_compared) = (Vec::new(), Vec::new(), true);
    for status in &partition.replicas {
        let (broker, state) = (status.broker, &status.state);
        let (Some(direct), Some(log_end)) = (connection_to(broker), status.log_end_offset) else {
            problems.push(format!("broker {broker} cannot be asked: {state}"));
            continue;
        };
        if matches!(status.role, ReplicaRole::OutOfSync | ReplicaRole::Adding) {
            problems.push(format!("broker {broker} is not read, since it is {state}"));
            continue;
        }
        let replica = Replica {
            broker,
            direct,
            of: partition,
            log_end,
        };
        match replica.fetch(log_end, 1).await {
            Ok(at_end) => {
                is_compared &= !at_end.unknown_tagged_fields.contains_key(&REMOVALS_TAG);
                replicas.push((replica, at_end.log_start_offset..at_end.high_watermark));
            }
            Err(error) => problems.push(format!("broker {broker} {error}")),
        }
    }
    let start = replicas.iter().map(|(_, offsets)| offsets.start).max();
    let end = replicas.iter().map(|(_, offsets)| offsets.end).min();
    let common = start.unwrap_or(0)..end.unwrap_or(0);
    let reads = (replicas.iter()).map(|(replica, own)| replica.check(own, &common, began));
    let (mut repaired_on, mut repairs, mut cached_on) = (Vec::new(), Vec::new(), Vec::new());
    let mut first: Option<(i32, Digests)> = None;
    for ((Replica { broker, .. }, _), checked) in replicas.iter().zip(join_all(reads).await) {
        repaired_on.extend((!checked.repaired.is_empty()).then_some(*broker));
        repairs.extend(checked.repaired.iter().map(|offsets| Repair {
            broker: *broker,
            first_offset: offsets.start,
            last_offset: offsets.end - 1,
        }));
        cached_on.extend(checked.has_used_cache.then_some(*broker));
        match (checked.digests, &first) {
            (Err(error), _) => problems.push(format!("broker {broker} {error}")),
            (Ok(digests), None) => first = Some((*broker, digests)),
            (Ok(digests), Some((other, theirs))) => {
                let differing = digests.first_difference(theirs).filter(|_| is_compared);
                problems.extend(differing.map(|offset| {
                    format!("brokers {other} and {broker} differ at or behind offset {offset}")
                }));
            }
        }
    }
    Verdict {
        topic: partition.topic.clone(),
        partition: partition.partition,
        is_compared,
        problems,
        repaired_on,
        repairs,
        cached_on,
    }
}

impl Replica<'_> {
    /// Scrubs the replica, [reads](Self::read) it, and asks what the broker has repaired `since` then.
    async fn check(&self, own: &Range<i64>, common: &Range<i64>, since: Instant) -> Checked {
        let scrubbed = scrub::read(self.direct, self.of, self.log_end).await;
        let has_used_cache = matches!(scrubbed, Ok(false));
        let digests = scrubbed.and(self.read(own.clone(), common).await);
        // The reads have waited for the repairs below the high watermark.
        let waits = digests.is_ok() && self.of.replicas.len() > 1;
        let (left, repaired) = match scrub::outcome(self.direct, self.of, since, waits).await {
            Ok(it) => (it.first_damaged.map(Unreadable::Damaged), it.repaired),
            Err(error) => (Some(error), Vec::new()),
        };
        Checked {
            digests: digests.and_then(|digests| left.map_or(Ok(digests), Err)),
            repaired,
            has_used_cache,
        }
    }

    /// Reads the `own` offsets, and hashes the batches among the `common` ones.
    async fn read(&self, own: Range<i64>, common: &Range<i64>) -> Result<Digests, Unreadable> {
        let (mut offset, mut digests) = (own.start, Digests::default());
        let width = (common.end - common.start).max(0) / STRETCHES + 1;
        while offset < own.end {
            let before = offset;
            let fetched = match self.fetch(offset, FETCH_BYTES).await {
                Err(Unreadable::OutOfRange(_)) => {
                    let start = match self.fetch(own.end, 1).await {
                        Err(Unreadable::OutOfRange(_)) => own.end,
                        at_end => at_end?.log_start_offset,
                    };
                    offset = start.max(offset + 1);
                    digests.whole_from = offset;
                    continue;
                }
                fetched => fetched?,
            };
            for batch in Batches::new(fetched.records.as_deref().unwrap_or_default()) {
                // Apache Kafka and earlier releases serve what they have.
                let checked = batch.ok().filter(|(_, bytes)| verify_crc(bytes).is_ok());
                let (header, _) = checked.ok_or(Unreadable::Damaged(offset))?;
                offset = offset.max(header.next_offset());
                if header.records_count > 0 && common.contains(&header.last_offset()) {
                    let first = header.base_offset.max(common.start);
                    let digest = digests
                        .hashes
                        .entry(first - (first - common.start) % width)
                        .or_default();
                    let mut hasher = DefaultHasher::new();
                    (*digest, header.to_bytes()).hash(&mut hasher);
                    *digest = hasher.finish();
                }
            }
            if offset == before {
                break;
            }
        }
        Ok(digests)
    }

    /// Fetches from `offset` on, and waits for a while if the batch there is damaged.
    async fn fetch(&self, offset: i64, max_bytes: i32) -> Result<PartitionData, Unreadable> {
        let failed = |error: KafkaError| Unreadable::Failed(offset, error.message);
        let partition = FetchPartition::default()
            .with_partition(self.of.partition)
            .with_fetch_offset(offset)
            .with_partition_max_bytes(max_bytes);
        let topic = FetchTopic::default()
            .with_topic(TopicName(self.of.topic.clone().into()))
            .with_partitions(vec![partition]);
        let request = FetchRequest::default()
            .with_replica_id(BrokerId(DEBUGGING_CONSUMER))
            .with_max_bytes(max_bytes)
            .with_topics(vec![topic]);
        let began = clock::now();
        loop {
            let asked = (self.direct).call_unwatched(12..=12, |_| unobserved(request.clone()));
            let response = asked.await.map_err(failed)?;
            KafkaError::check(response.error_code, None).map_err(failed)?;
            let fetched = response
                .responses
                .into_iter()
                .flat_map(|it| it.partitions)
                .next();
            let fetched =
                fetched.ok_or_else(|| Unreadable::Failed(offset, "no answer".to_owned()))?;
            if fetched.error_code == ResponseError::OffsetOutOfRange.code() {
                return Err(Unreadable::OutOfRange(offset));
            }
            if fetched.error_code != ResponseError::CorruptMessage.code() {
                KafkaError::check(fetched.error_code, None).map_err(failed)?;
                return Ok(fetched);
            }
            if self.of.replicas.len() == 1 || began.elapsed() > REPAIR_WAIT {
                return Err(Unreadable::Damaged(offset));
            }
            tokio::time::sleep(REPAIR_PAUSE).await;
        }
    }
}
