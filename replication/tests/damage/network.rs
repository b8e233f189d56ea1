//! How brokers reach each other and the controller: by calling the functions that a node's request handlers call.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use highwater_replication::cluster::deletions::Deletion;
use highwater_replication::runtime::BoxFuture;
use highwater_replication::runtime::alter_partition::{
    AlterPartition, AlterPartitionChannel, AlterPartitionChannelError, AlteredPartitionResponse,
};
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::leader_endpoint::{
    FetchPartition, FetchRequest, FetchResponse, FetchedPartition, FetchedRecords, LeaderEndpoint,
    LeaderEndpointError, LeaderEndpointFactory, ReplicaOffset, TopicIdPartition,
};
use highwater_replication::runtime::partition::{FollowerRead, Partition};
use highwater_replication::runtime::read::{OffsetQuery, PartitionReadRequest, ReadIsolation};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::state::fencing::EpochFence;
use highwater_replication::state::follower::LeaderError;
use highwater_replication::state::replica_progress::FollowerFetch;
use highwater_replication::state::truncation::EpochEnd;
use highwater_storage::{BrokerId, LeaderEpoch, ReadError, TopicId};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use crate::controller::{Controller, TOPIC_ID};

/// The replica id with which a repair asks for a copy.
const DEBUGGING_REPLICA: BrokerId = BrokerId(-2);
const CORRUPT_MESSAGE: i16 = 2;
const KAFKA_STORAGE_ERROR: i16 = 56;

#[derive(Debug, Default)]
pub(crate) struct Network {
    pub(crate) brokers: Mutex<BTreeMap<BrokerId, Weak<ReplicaManager>>>,
    /// The brokers that reach no other broker, and that none reaches.
    pub(crate) isolated: Mutex<BTreeSet<BrokerId>>,
}

/// The connections of one broker.
#[derive(Debug, Clone)]
pub(crate) struct Connections {
    pub(crate) from: BrokerId,
    pub(crate) network: Arc<Network>,
    pub(crate) controller: Weak<Mutex<Controller>>,
}

impl AlterPartitionChannel for Connections {
    fn alter_partitions(
        &self,
        partitions: Vec<AlterPartition>,
    ) -> BoxFuture<'_, Result<Vec<AlteredPartitionResponse>, AlterPartitionChannelError>> {
        Box::pin(async move {
            let gone = || AlterPartitionChannelError("no controller".to_owned());
            let controller = self.controller.upgrade().ok_or_else(gone)?;
            let respond = |asked: &AlterPartition| AlteredPartitionResponse {
                topic_id: asked.topic_id,
                partition: asked.partition,
                result: controller.lock().alter(self.from, asked),
            };
            Ok(partitions.iter().map(respond).collect())
        })
    }

    fn record_deletions(
        &self,
        _: Vec<((TopicId, i32), Deletion)>,
    ) -> BoxFuture<'_, Result<Option<Vec<bool>>, AlterPartitionChannelError>> {
        Box::pin(async { Ok(None) })
    }
}

impl LeaderEndpointFactory for Connections {
    fn endpoint(&self, to: BrokerId, _: usize) -> Arc<dyn LeaderEndpoint> {
        Arc::new(Link {
            network: Arc::clone(&self.network),
            from: self.from,
            to,
        })
    }
}

/// A connection between two brokers. It grants no fetch session.
#[derive(Debug)]
struct Link {
    network: Arc<Network>,
    from: BrokerId,
    to: BrokerId,
}

type Answer<T> = Result<Result<T, LeaderError>, LeaderEndpointError>;

impl Link {
    /// Has the other broker's replica do `work`.
    fn ask<T>(&self, work: impl FnOnce(&Arc<Partition>) -> Result<T, PartitionError>) -> Answer<T> {
        let is_cut = |id| self.network.isolated.lock().contains(id);
        let broker = (self.network.brokers.lock().get(&self.to)).and_then(Weak::upgrade);
        let broker = broker.filter(|_| !is_cut(&self.from) && !is_cut(&self.to));
        let broker = broker.ok_or(LeaderEndpointError::Disconnected("no route".to_owned()))?;
        let done = broker.partition_by_id(TOPIC_ID, 0).and_then(|it| work(&it));
        Ok(done.map_err(|error| match error {
            PartitionError::OffsetOutOfRange { .. } => LeaderError::OffsetOutOfRange,
            PartitionError::Fenced(EpochFence::Fenced { .. }) => LeaderError::FencedLeaderEpoch,
            PartitionError::Fenced(EpochFence::Unknown { .. }) => LeaderError::UnknownLeaderEpoch,
            PartitionError::Read(ReadError::CorruptMessage(_)) => {
                LeaderError::Other(CORRUPT_MESSAGE)
            }
            PartitionError::Read(_) | PartitionError::Storage(_) | PartitionError::Offline(_) => {
                LeaderError::Other(KAFKA_STORAGE_ERROR)
            }
            _ => LeaderError::NotLeaderOrFollower,
        }))
    }

    /// Reads until there is something to tell, or the wait of `request` is over.
    async fn answer(
        &self,
        request: &FetchRequest,
        wanted: &FetchPartition,
    ) -> Answer<FetchedRecords> {
        let wait = Duration::from_millis(request.max_wait_ms.unsigned_abs().into());
        let (deadline, news) = (Instant::now() + wait, Arc::new(Notify::new()));
        let mut is_first_look = true;
        loop {
            let _watches = self.ask(|it| {
                let (end, committed) = (it.log().log_end_offset(), it.log().high_watermark());
                Ok([
                    it.log_end_watch().register(end + 1, Arc::clone(&news)),
                    (it.high_watermark_watch()).register(committed + 1, Arc::clone(&news)),
                ])
            })?;
            let answer = self.ask(|it| read(it, request, wanted, is_first_look))?;
            let is_idle = answer.as_ref().is_ok_and(|it| {
                it.records.is_empty()
                    && it.diverging_epoch.is_none()
                    && it.high_watermark.min(wanted.position.fetch_offset) <= wanted.high_watermark
            });
            if !is_idle || timeout_at(deadline, news.notified()).await.is_err() {
                return Ok(answer);
            }
            is_first_look = false;
        }
    }
}

fn read(
    partition: &Arc<Partition>,
    request: &FetchRequest,
    wanted: &FetchPartition,
    is_first_look: bool,
) -> Result<FetchedRecords, PartitionError> {
    let is_repair = request.replica == DEBUGGING_REPLICA;
    let asked = PartitionReadRequest {
        fetch_offset: wanted.position.fetch_offset,
        max_bytes: wanted.max_bytes as usize,
        at_least_one_batch: true,
        leader_only: !is_repair,
        current_leader_epoch: Some(wanted.position.leader_epoch).filter(|it| it.0 >= 0),
        last_fetched_epoch: wanted.position.last_fetched_epoch,
        isolation: ReadIsolation::LogEnd,
        may_wait: true,
    };
    let read = if is_repair {
        partition.inspect(asked)?
    } else {
        let follower = FollowerRead {
            fetch: FollowerFetch {
                replica: request.replica,
                broker_epoch: request.broker_epoch,
                fetch_offset: asked.fetch_offset,
                log_start_offset: wanted.log_start_offset,
                can_append: true,
                synced_offset: wanted.synced_offset,
            },
            is_first_look,
            answered_ms: None,
        };
        let read = partition.read_for_follower(asked, follower)?;
        partition.on_sent_to_follower(&read);
        read
    };
    let diverging_epoch = read.diverging_epoch;
    Ok(FetchedRecords {
        high_watermark: read.high_watermark,
        log_start_offset: read.log_start_offset,
        diverging_epoch: diverging_epoch.map(|(epoch, end_offset)| EpochEnd { epoch, end_offset }),
        records: (read.records).map_or_else(Bytes::new, |it| Bytes::copy_from_slice(&it.records)),
        removals: read.removals,
        flush_offset: read.flush_offset,
        covers_acks_all: read.covers_acks_all,
    })
}

impl LeaderEndpoint for Link {
    fn fetch(
        &self,
        request: FetchRequest,
    ) -> BoxFuture<'_, Result<FetchResponse, LeaderEndpointError>> {
        Box::pin(async move {
            // Time passes, so that brokers which keep each other busy cannot stop the clock.
            tokio::time::sleep(Duration::from_millis(1)).await;
            let mut partitions = Vec::new();
            for wanted in &request.partitions {
                partitions.push(FetchedPartition {
                    topic_id: TOPIC_ID,
                    partition: 0,
                    answer: self.answer(&request, wanted).await?,
                });
            }
            Ok(FetchResponse {
                session_id: 0,
                partitions,
            })
        })
    }

    fn list_offset(
        &self,
        _: TopicIdPartition,
        current_leader_epoch: LeaderEpoch,
        which: ReplicaOffset,
    ) -> BoxFuture<'_, Answer<i64>> {
        let query = match which {
            ReplicaOffset::LogEnd => OffsetQuery::Latest,
            ReplicaOffset::LogStart => OffsetQuery::Earliest,
        };
        let epoch = Some(current_leader_epoch);
        Box::pin(std::future::ready(self.ask(|it| {
            let found = it.list_offset(query, ReadIsolation::LogEnd, epoch, true)?;
            Ok(found.expect("the ends are known").offset)
        })))
    }

    fn end_offset_for_epoch(
        &self,
        _: TopicIdPartition,
        current_leader_epoch: LeaderEpoch,
        epoch: LeaderEpoch,
    ) -> BoxFuture<'_, Answer<Option<EpochEnd>>> {
        Box::pin(std::future::ready(self.ask(|it| {
            let found = it.end_offset_for_epoch(epoch, Some(current_leader_epoch))?;
            Ok(found.map(|(epoch, end_offset)| EpochEnd { epoch, end_offset }))
        })))
    }

    fn hurry(&self) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }

    fn disconnect(&self) {}
}
