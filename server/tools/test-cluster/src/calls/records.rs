//! Calls that produce and read records for a test, and that wait for a group's offset commits. They call the leaders
//! directly, so they bypass request faults and link faults, need no ACLs, and do not appear in the request log.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow::{self, Break, Continue};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_contents::fetched::FetchedBatches;
use highwater_host::clock::now_ms;
use highwater_replication::cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_storage::TopicPartition;
use highwater_storage::record_batch::{BatchError, Field, Keep, RecordBatchBuilder, RecordReader};
use highwater_wire::client::requests::{self, LATEST};
use highwater_wire::java::partition_of_key;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::Request;
use tokio::time::{Instant, sleep};

use super::partitions::{check, leader_of};
use super::upkeep::is_being_ended;
use super::{Coordinated, partition_of, topic_of};
use crate::cluster::{Cluster, PATIENCE, in_time, until};
use crate::error::{CallError, Result};
use crate::node::Serving;
use crate::payload::{Content, Payload};
use crate::record::{NewRecord, Record, Records};

/// The maximum total size of the records in one response. Each record and each header counts [`OVERHEAD_BYTES`] in
/// addition to its own size.
pub(super) const MAX_ANSWER_BYTES: usize = 64 << 20;
const OVERHEAD_BYTES: usize = 64;
const FETCH_BYTES: i32 = 1 << 20;
/// How often a group is polled.
pub(super) const GROUP_INTERVAL: Duration = Duration::from_millis(10);

/// The outcome of looking at one record. A break has the conflict that ends the reading.
type Visited = std::result::Result<ControlFlow<String>, BatchError>;

impl Cluster {
    /// Produces one record with `acks=all`, and returns its partition and offset.
    pub(crate) async fn produce(&self, topic: &str, record: NewRecord) -> Result<(i32, i64)> {
        fn bytes(payload: &Option<Payload>) -> Option<&[u8]> {
            payload.as_ref().map(|payload| &*payload.0)
        }
        self.wait_for_failover().await?;
        // The topic may just have been created by a client.
        self.until_known().await?;
        let count = topic_of(&*self.image()?, topic)?.partitions.len();
        let record = self.encoded(topic, record).await?;
        let [key, value] = [&record.key, &record.value].map(|it| it.as_ref()?.bytes());
        let of_key = key.map(|key| partition_of_key(key, count) as i32);
        let partition = record.partition.or(of_key).unwrap_or(0);
        let headers = Vec::from_iter(
            record
                .headers
                .iter()
                .map(|(name, value)| (name.as_bytes(), bytes(value))),
        );
        let mut batch = RecordBatchBuilder::new();
        batch.append_with_headers(
            record.timestamp.unwrap_or_else(now_ms),
            key,
            value,
            &headers,
        );
        let batch = batch
            .build()
            .map_err(|error| CallError::invalid("value", error))?;
        let request = requests::produce(topic, [(partition, batch)], -1, i32::MAX);
        let response = self.ask_leader(topic, partition, request).await?;
        let written = only(only(response.responses)?.partition_responses)?;
        check(written.error_code, written.error_message)?;
        Ok((partition, written.base_offset))
    }

    /// Returns the records that a consumer would read, ordered by partition and offset.
    pub(crate) async fn records(&self, wanted: &Records) -> Result<Vec<Record>> {
        let (topic, is_uncommitted) = (&*wanted.topic, wanted.is_uncommitted);
        self.wait_for_failover().await?;
        self.until_known().await?;
        let (mut records, mut room) = (Vec::new(), MAX_ANSWER_BYTES);
        for partition in self.partitions_of(topic, wanted.partition)? {
            let name = TopicPartition::new(topic, partition);
            if !is_uncommitted {
                self.until_marked(&name).await?;
            }
            let end = self.settled_end(&name).await?;
            let mut take = |offset, timestamp, reader: &mut RecordReader<'_>| {
                let keep = Keep {
                    field_bytes: room,
                    headers: room / OVERHEAD_BYTES,
                    header_bytes: room,
                    is_whole_or_nothing: true,
                };
                let mut size = 0;
                let record = reader.read(keep, &mut |_, piece, _| size += piece.len())?;
                size += (1 + record.header_count) * OVERHEAD_BYTES;
                if size > room {
                    return Ok(Break(format!(
                        "the records total more than {} MiB; read them with a consumer",
                        MAX_ANSWER_BYTES >> 20
                    )));
                }
                room -= size;
                // Copied, because a slice would keep the whole fetch response in memory.
                let payload = |field: Option<Field>| {
                    field.map(|field| Payload(Bytes::copy_from_slice(&field.start)))
                };
                let headers = record.headers.into_iter().map(|[name, value]| {
                    let name = name.map(|name| name.start).unwrap_or_default();
                    (String::from_utf8_lossy(&name).into_owned(), payload(value))
                });
                let (key, value, headers) = (
                    payload(record.key).map(Content::Bytes),
                    payload(record.value).map(Content::Bytes),
                    headers.collect(),
                );
                records.push(Record {
                    partition,
                    offset,
                    timestamp,
                    key,
                    value,
                    headers,
                });
                Ok(Continue(()))
            };
            let stable_end = self.read(&name, 0..end, is_uncommitted, &mut take).await?;
            if stable_end < end && !is_uncommitted {
                self.check_transaction_coordinators().map_err(|cause| {
                    CallError::conflict(format!(
                        "a transaction in {name} may have been committed, but {cause}"
                    ))
                })?;
            }
        }
        if wanted.is_decoded {
            return self.decoded(topic, records).await;
        }
        Ok(records)
    }

    /// Waits until a group has committed offsets past all records that are now in `topic`, or in all of the group's
    /// topics if `topic` is `None`.
    pub(crate) async fn wait_for_committed(
        &self,
        group: &str,
        topic: Option<&str>,
        partition: Option<i32>,
    ) -> Result {
        self.wait_for_failover().await?;
        if topic.is_none() && partition.is_some() {
            return Err(CallError::invalid(
                "partition",
                "can only be given together with a topic",
            ));
        }
        self.until_known().await?;
        let (deadline, mut ends) = (Instant::now() + PATIENCE, BTreeMap::new());
        loop {
            // A conflict may be temporary, such as a coordinator that is moving, so it is reported only if it lasts.
            let lacking = match self
                .check_committed(group, topic, partition, &mut ends)
                .await
            {
                Err(CallError::Conflict(lacking)) => lacking,
                outcome => return outcome,
            };
            if Instant::now() >= deadline {
                let why = self.explain_group(group, topic).await;
                return Err(CallError::TimedOut(format!(
                    "after {} s: {lacking}{why}",
                    PATIENCE.as_secs()
                )));
            }
            sleep(GROUP_INTERVAL).await;
        }
    }

    /// Checks once whether the group has caught up, and returns a conflict that says what is missing if it has not.
    /// `ends` remembers each partition's end offset from the first check.
    ///
    /// Comparing committed offsets with end offsets would not work, because a consumer need not commit past a
    /// transaction marker, aborted records or offsets removed by compaction. Instead, a partition is done when there is
    /// no readable record between the two offsets.
    async fn check_committed(
        &self,
        group: &str,
        topic: Option<&str>,
        partition: Option<i32>,
        ends: &mut BTreeMap<TopicPartition, i64>,
    ) -> Result {
        topic
            .map(|topic| self.partitions_of(topic, partition))
            .transpose()?;
        let coordinator = self.serving(self.find_coordinator(Coordinated::Group(group))?)?;
        let (console, id) = (coordinator.console.clone(), group.to_owned());
        let offsets = coordinator.run(|_| async move { console.group_offsets(&id).await });
        let offsets = in_time("the coordinator has not answered", offsets).await??;
        let (offsets, is_rebalancing) = offsets.map_err(CallError::Conflict)?;
        let of_group = offsets.keys().map(|(topic, _)| &**topic);
        let topics = topic.map_or_else(|| of_group.collect(), |topic| BTreeSet::from([topic]));
        let lacking = |what: &str| Err(CallError::conflict(format!("the group '{group}' {what}")));
        if topic.is_none() && is_rebalancing {
            return lacking("is rebalancing, so its topics are not known; specify the topic");
        }
        if topics.is_empty() {
            return lacking("has no committed offsets and no assigned partitions");
        }
        for topic in topics {
            for index in self.partitions_of(topic, partition)? {
                if let Entry::Vacant(entry) = ends.entry(TopicPartition::new(topic, index)) {
                    let end = self.settled_end(entry.key()).await?;
                    entry.insert(end);
                }
            }
        }
        for (name, &end) in &*ends {
            let committed = offsets.get(&(Arc::clone(&name.topic), name.partition));
            let committed = committed.copied().flatten().unwrap_or(0);
            let mut unread = |offset, _, _: &mut RecordReader<'_>| {
                Ok(Break(format!(
                    "the group '{group}' has not committed the record at offset {offset} of {name}"
                )))
            };
            let stable_end = self.read(name, committed..end, false, &mut unread).await?;
            if stable_end < end {
                return lacking(&format!(
                    "is held back by an open transaction at offset {stable_end} of {name}"
                ));
            }
        }
        Ok(())
    }

    /// The given partition, or all partitions of the topic if `partition` is `None`.
    fn partitions_of(&self, topic: &str, partition: Option<i32>) -> Result<std::ops::Range<i32>> {
        let image = self.image()?;
        match partition {
            Some(index) => partition_of(&image, topic, index).map(|_| index..index + 1),
            None => Ok(0..topic_of(&image, topic)?.partitions.len() as i32),
        }
    }

    /// Waits until no committed or aborted transaction still has to write a marker to the partition. A commit is
    /// acknowledged before its markers are written, and until then `read_committed` consumers cannot see its records.
    async fn until_marked(&self, name: &TopicPartition) -> Result {
        let has_all_markers = |node: Serving| {
            let mut lacks_marker = false;
            let looked = node.broker.transactions.for_each(&mut |_, transaction| {
                lacks_marker |=
                    is_being_ended(transaction.state) && transaction.partitions.contains(name);
            });
            looked.is_ok() && !lacks_marker
        };
        let nodes = || self.broker_ids().filter_map(|id| self.serving(id).ok());
        until("a transaction's markers are not all written", || {
            nodes().all(has_all_markers)
        })
        .await
    }

    /// Fails unless all transaction coordinators are running. A coordinator that is down may still have markers to
    /// write.
    fn check_transaction_coordinators(&self) -> Result {
        let image = self.image()?;
        for (index, partition) in (0..).zip(&topic_of(&image, TRANSACTION_STATE_TOPIC)?.partitions)
        {
            self.serving(leader_of(partition, TRANSACTION_STATE_TOPIC, index)?)?;
        }
        Ok(())
    }

    /// Returns the partition's high watermark, after waiting for it to cover records written with `acks=1`, unless a
    /// fault prevents that.
    async fn settled_end(&self, name: &TopicPartition) -> Result<i64> {
        let image = self.image()?;
        self.until_committed_everywhere(name, partition_of(&image, &name.topic, name.partition)?)
            .await?;
        let request = requests::list_offsets([(&*name.topic, name.partition)], LATEST);
        let response = self
            .ask_leader(&name.topic, name.partition, request)
            .await?;
        let end = only(only(response.topics)?.partitions)?;
        // A new leader begins with the high watermark that it had as a follower (KIP-207).
        if end.error_code == ResponseError::OffsetNotAvailable.code() {
            let reason = format!(
                "the new leader of {name} cannot tell what is committed until enough replicas are in sync"
            );
            return Err(CallError::Conflict(reason));
        }
        check(end.error_code, None).map(|()| end.offset)
    }

    /// Calls `visit` with the offset and timestamp of each record in `offsets` that a consumer would get, until `visit`
    /// breaks. Returns the last stable offset, or the end of `offsets` if nothing had to be fetched.
    async fn read(
        &self,
        name: &TopicPartition,
        mut offsets: std::ops::Range<i64>,
        is_uncommitted: bool,
        visit: &mut (dyn FnMut(i64, i64, &mut RecordReader<'_>) -> Visited + Send),
    ) -> Result<i64> {
        let mut stable_end = offsets.end;
        while !offsets.is_empty() {
            let request =
                requests::fetch([(&*name.topic, name.partition, offsets.start)], FETCH_BYTES)
                    .with_isolation_level((!is_uncommitted).into());
            let response = self
                .ask_leader(&name.topic, name.partition, request)
                .await?;
            let data = only(only(response.responses)?.partitions)?;
            if let Some(start) = self.log_start(name).filter(|start| *start > offsets.start) {
                offsets.start = start;
                continue;
            }
            check(data.error_code, None)?;
            stable_end = data.last_stable_offset;
            let from = offsets.start;
            for batch in FetchedBatches::of(&data) {
                let batch = batch.map_err(CallError::conflict)?;
                let walked = batch.walk(|offset, timestamp, reader| {
                    if offsets.contains(&offset) {
                        visit(offset, timestamp, reader)
                    } else {
                        Ok(Continue(()))
                    }
                });
                if let Break(conflict) = walked.map_err(CallError::conflict)? {
                    return Err(CallError::Conflict(conflict));
                }
                offsets.start = batch.header.next_offset();
            }
            // No progress: an open transaction blocks the remaining records, or compaction has removed them.
            if offsets.start == from {
                break;
            }
        }
        Ok(stable_end)
    }

    fn log_start(&self, name: &TopicPartition) -> Option<i64> {
        let leader = self
            .image()
            .ok()?
            .partition(&name.topic, name.partition)?
            .leader?;
        Some(
            self.serving(leader.0)
                .ok()?
                .broker
                .replicas
                .logs()
                .get(name)?
                .log_start_offset(),
        )
    }

    async fn ask_leader<R>(&self, topic: &str, index: i32, request: R) -> Result<R::Response>
    where
        R: Request<Response: Send> + Send + Sync + 'static,
    {
        let leader = leader_of(partition_of(&*self.image()?, topic, index)?, topic, index)?;
        let leader = self.serving(leader)?;
        let console = leader.console.clone();
        let response = leader.run(|_| async move { console.ask(request).await });
        let response = in_time(
            "the leader, which may be waiting for a follower, has not responded",
            response,
        )
        .await??;
        response.map_err(CallError::Conflict)
    }
}

fn only<T>(entries: Vec<T>) -> Result<T> {
    let entry = entries.into_iter().next();
    entry.ok_or_else(|| CallError::conflict("the leader's response is empty"))
}
