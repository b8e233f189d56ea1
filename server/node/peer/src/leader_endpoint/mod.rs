//! Fetching from the brokers that lead our partitions, as a replica.

mod questions;
mod request;
mod response;

#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::disks::DiskReport;
use highwater_replication::runtime::BoxFuture;
use highwater_replication::runtime::leader_endpoint::{
    FetchRequest, FetchResponse, LeaderEndpoint, LeaderEndpointError, LeaderEndpointFactory,
    ReplicaOffset, TopicIdPartition,
};
use highwater_replication::state::follower::LeaderError;
use highwater_replication::state::truncation::EpochEnd;
use highwater_storage::{BrokerId, LeaderEpoch};
use highwater_wire::client::{Client, ClientConfig, ClientError};

use self::questions::{Answer, Question, Questions};
use crate::connections::Connections;

/// Returns the latest metadata.
type Image = dyn Fn() -> Arc<ClusterImage> + Send + Sync;
/// Takes a leader, and whether it answers fetches.
type OnContact = dyn Fn(BrokerId, bool) + Send + Sync;
/// Returns the states of this broker's log directories.
type OwnDisks = dyn Fn() -> DiskReport + Send + Sync;

/// Makes endpoints, each with a connection of its own.
#[derive(Clone)]
pub struct PeerEndpoints {
    /// This broker.
    pub replica: BrokerId,
    /// `inter.broker.listener.name`.
    pub listener_name: String,
    pub client: ClientConfig,
    pub image: Arc<Image>,
    /// Is called with false when a leader stops answering fetches, and with true when it answers again.
    pub on_contact: Arc<OnContact>,
    /// Each fetch tells the leader of these.
    pub disks: Arc<OwnDisks>,
}

impl fmt::Debug for PeerEndpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerEndpoints")
            .field("replica", &self.replica)
            .field("listener_name", &self.listener_name)
            .finish_non_exhaustive()
    }
}

impl LeaderEndpointFactory for PeerEndpoints {
    fn endpoint(&self, leader: BrokerId, fetcher_id: usize) -> Arc<dyn LeaderEndpoint> {
        Arc::new(PeerEndpoint {
            fetcher_id,
            link: Arc::new(Link {
                replica: self.replica,
                leader,
                image: Arc::clone(&self.image),
                connections: Connections::new(self.listener_name.clone(), self.client.clone()),
            }),
            is_answered: AtomicBool::new(true),
            on_contact: Arc::clone(&self.on_contact),
            disks: Arc::clone(&self.disks),
            offsets: Questions::new(),
            epoch_ends: Questions::new(),
        })
    }
}

/// One leader's broker over the wire, for one fetcher.
///
/// All requests share one connection. A leader answers a follower's parked fetch when another request comes behind it, so
/// a question does not wait for that fetch. With a leader that does not, it waits for up to `replica.fetch.wait.max.ms`.
struct PeerEndpoint {
    fetcher_id: usize,
    link: Arc<Link>,
    /// Whether the last fetch got a response.
    is_answered: AtomicBool,
    on_contact: Arc<OnContact>,
    disks: Arc<OwnDisks>,
    offsets: Questions<ReplicaOffset, i64>,
    epoch_ends: Questions<LeaderEpoch, Option<EpochEnd>>,
}

/// The connection of an endpoint.
struct Link {
    replica: BrokerId,
    leader: BrokerId,
    image: Arc<Image>,
    connections: Connections,
}

impl Link {
    /// A client for where the broker is now.
    fn client(&self) -> Result<Arc<Client>, LeaderEndpointError> {
        let image = (self.image)();
        let client = (image.broker(self.leader)).and_then(|leader| self.connections.to(leader));
        client.ok_or(LeaderEndpointError::UnknownBroker(self.leader))
    }

    async fn list_offsets(
        self: Arc<Self>,
        questions: Vec<Question<ReplicaOffset>>,
    ) -> Result<Vec<Answer<i64>>, LeaderEndpointError> {
        let client = self.client()?;
        let asked = request::list_offsets(self.replica, &questions);
        let answer = client.call(&asked).await;
        let answer = answer.map_err(|error| disconnected(&error))?;
        Ok(response::list_offsets(&answer, &questions))
    }

    async fn epoch_ends(
        self: Arc<Self>,
        questions: Vec<Question<LeaderEpoch>>,
    ) -> Result<Vec<Answer<Option<EpochEnd>>>, LeaderEndpointError> {
        let client = self.client()?;
        let asked = request::epoch_ends(self.replica, &questions);
        let answer = client
            .call_within(request::OFFSET_FOR_LEADER_EPOCH_VERSIONS, |_| asked)
            .await;
        let (_, answer) = answer.map_err(|error| disconnected(&error))?;
        Ok(response::epoch_ends(&answer, &questions))
    }
}

impl fmt::Debug for PeerEndpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerEndpoint")
            .field("leader", &self.link.leader)
            .field("fetcher_id", &self.fetcher_id)
            .finish_non_exhaustive()
    }
}

/// A request that failed as a whole.
fn disconnected(error: &ClientError) -> LeaderEndpointError {
    LeaderEndpointError::Disconnected(error.to_string())
}

impl LeaderEndpoint for PeerEndpoint {
    fn fetch(
        &self,
        request: FetchRequest,
    ) -> BoxFuture<'_, Result<FetchResponse, LeaderEndpointError>> {
        Box::pin(async move {
            let client = self.link.client()?;
            let is_follower = request.replica == self.link.replica;
            let fetched = client
                .call_within(request::FETCH_VERSIONS, |_| {
                    request::fetch(request, &(self.disks)())
                })
                .await;
            if is_follower
                && self.is_answered.swap(fetched.is_ok(), Ordering::Relaxed) != fetched.is_ok()
            {
                (self.on_contact)(self.link.leader, fetched.is_ok());
            }
            let (_, fetched) = fetched.map_err(|error| disconnected(&error))?;
            if response::is_unauthorized(&fetched) {
                highwater_wire::client::log_missing_right(client.address(), "a follower's Fetch");
            }
            response::fetch(fetched)
        })
    }

    fn list_offset(
        &self,
        partition: TopicIdPartition,
        current_leader_epoch: LeaderEpoch,
        which: ReplicaOffset,
    ) -> BoxFuture<'_, Result<Result<i64, LeaderError>, LeaderEndpointError>> {
        let question = Question {
            partition,
            current_leader_epoch,
            about: which,
        };
        let link = Arc::clone(&self.link);
        let send = move |all| Arc::clone(&link).list_offsets(all);
        Box::pin(self.offsets.ask(question, send))
    }

    fn end_offset_for_epoch(
        &self,
        partition: TopicIdPartition,
        current_leader_epoch: LeaderEpoch,
        epoch: LeaderEpoch,
    ) -> BoxFuture<'_, Result<Result<Option<EpochEnd>, LeaderError>, LeaderEndpointError>> {
        let question = Question {
            partition,
            current_leader_epoch,
            about: epoch,
        };
        let link = Arc::clone(&self.link);
        let send = move |all| Arc::clone(&link).epoch_ends(all);
        Box::pin(self.epoch_ends.ask(question, send))
    }

    fn hurry(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            // Any request will do, and one about no partition costs least. If it fails, so does the fetch.
            let _ = Arc::clone(&self.link).epoch_ends(Vec::new()).await;
        })
    }

    fn disconnect(&self) {
        if let Some(client) = self.link.connections.last_to(self.link.leader) {
            client.disconnect("this broker has given up on the connection");
        }
    }
}
