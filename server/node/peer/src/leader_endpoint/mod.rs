//! Fetching from the brokers that lead our partitions, as a replica.

mod questions;
mod request;
mod response;

#[cfg(test)]
mod tests;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater_client::{Client, ClientConfig, ClientError};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::full_disks::Shortages;
use highwater_replication::runtime::BoxFuture;
use highwater_replication::runtime::leader_endpoint::{
    FetchRequest, FetchResponse, FetchedRemovals, LeaderEndpoint, LeaderEndpointError,
    LeaderEndpointFactory, ReplicaOffset, TopicIdPartition,
};
use highwater_replication::state::follower::LeaderError;
use highwater_replication::state::truncation::EpochEnd;
use highwater_storage::{BrokerId, LeaderEpoch};
use parking_lot::Mutex;

use self::questions::{Answer, Question, Questions};

/// Returns the latest metadata.
type Image = dyn Fn() -> Arc<ClusterImage> + Send + Sync;
/// Takes a leader, and whether it answers fetches.
type OnContact = dyn Fn(BrokerId, bool) + Send + Sync;
/// Returns this broker's log directories that are short of space.
type OwnShortages = dyn Fn() -> Shortages + Send + Sync;

/// What the endpoints of a node share.
struct Shared {
    replica: BrokerId,
    /// `inter.broker.listener.name`.
    listener_name: String,
    client: Arc<ClientConfig>,
    image: Box<Image>,
}

/// Makes endpoints, each with a connection of its own.
#[derive(Clone)]
pub struct PeerEndpoints {
    shared: Arc<Shared>,
    on_contact: Option<Arc<OnContact>>,
    shortages: Arc<OwnShortages>,
}

impl PeerEndpoints {
    /// Endpoints of the broker `replica`, which find the others in `image` by the name of the listener for brokers.
    pub fn new(
        replica: BrokerId,
        listener_name: String,
        client: ClientConfig,
        image: impl Fn() -> Arc<ClusterImage> + Send + Sync + 'static,
    ) -> Self {
        PeerEndpoints {
            shared: Arc::new(Shared {
                replica,
                listener_name,
                client: Arc::new(client),
                image: Box::new(image),
            }),
            on_contact: None,
            shortages: Arc::new(Shortages::default),
        }
    }

    /// Calls `on_contact` with false when a leader stops answering fetches, and with true when it answers again.
    #[doc(hidden)]
    #[must_use]
    pub fn reporting(
        mut self,
        on_contact: impl Fn(BrokerId, bool) + Send + Sync + 'static,
    ) -> Self {
        self.on_contact = Some(Arc::new(on_contact));
        self
    }

    /// Has each fetch tell the leader of this broker's `shortages` of disk space.
    #[doc(hidden)]
    #[must_use]
    pub fn telling(mut self, shortages: impl Fn() -> Shortages + Send + Sync + 'static) -> Self {
        self.shortages = Arc::new(shortages);
        self
    }
}

impl fmt::Debug for PeerEndpoints {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerEndpoints")
            .field("replica", &self.shared.replica)
            .field("listener_name", &self.shared.listener_name)
            .finish_non_exhaustive()
    }
}

impl LeaderEndpointFactory for PeerEndpoints {
    fn endpoint(&self, leader: BrokerId, fetcher_id: usize) -> Arc<dyn LeaderEndpoint> {
        Arc::new(PeerEndpoint {
            fetcher_id,
            link: Arc::new(Link {
                leader,
                shared: Arc::clone(&self.shared),
                client: Mutex::new(None),
            }),
            is_answered: AtomicBool::new(true),
            on_contact: self.on_contact.clone(),
            shortages: Arc::clone(&self.shortages),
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
    on_contact: Option<Arc<OnContact>>,
    shortages: Arc<OwnShortages>,
    offsets: Questions<ReplicaOffset, i64>,
    epoch_ends: Questions<LeaderEpoch, Option<EpochEnd>>,
}

/// The connection of an endpoint.
struct Link {
    leader: BrokerId,
    shared: Arc<Shared>,
    /// The client for the leader's address that was used last.
    client: Mutex<Option<Arc<Client>>>,
}

impl Link {
    /// A client for where the broker is now.
    fn client(&self) -> Result<Arc<Client>, LeaderEndpointError> {
        let unknown = || LeaderEndpointError::UnknownBroker(self.leader);
        let image = (self.shared.image)();
        let broker = image.broker(self.leader).ok_or_else(unknown)?;
        let end_point = broker
            .end_point(&self.shared.listener_name)
            .ok_or_else(unknown)?;
        let mut known = self.client.lock();
        if let Some(client) = &*known
            && client.is_at(&end_point.host, end_point.port)
        {
            return Ok(Arc::clone(client));
        }
        let config = Arc::clone(&self.shared.client);
        let client = Client::new(end_point.host.clone(), end_point.port, config);
        Ok(Arc::clone(known.insert(Arc::new(client))))
    }

    async fn list_offsets(
        self: Arc<Self>,
        questions: Vec<Question<ReplicaOffset>>,
    ) -> Result<Vec<Answer<i64>>, LeaderEndpointError> {
        let client = self.client()?;
        let asked = request::list_offsets(self.shared.replica, &questions);
        let answer = client.call(&asked).await;
        let answer = answer.map_err(|error| disconnected(&error))?;
        Ok(response::list_offsets(&answer, &questions))
    }

    async fn epoch_ends(
        self: Arc<Self>,
        questions: Vec<Question<LeaderEpoch>>,
    ) -> Result<Vec<Answer<Option<EpochEnd>>>, LeaderEndpointError> {
        let client = self.client()?;
        let asked = request::epoch_ends(self.shared.replica, &questions);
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
        Box::pin(async { Ok(self.fetch_with_removals(request).await?.0) })
    }

    fn fetch_with_removals(
        &self,
        request: FetchRequest,
    ) -> BoxFuture<'_, Result<(FetchResponse, FetchedRemovals), LeaderEndpointError>> {
        Box::pin(async move {
            let client = self.link.client()?;
            let fetched = client
                .call_within(request::FETCH_VERSIONS, |_| {
                    request::fetch(request, &(self.shortages)())
                })
                .await;
            if self.is_answered.swap(fetched.is_ok(), Ordering::Relaxed) != fetched.is_ok()
                && let Some(on_contact) = &self.on_contact
            {
                on_contact(self.link.leader, fetched.is_ok());
            }
            let (_, fetched) = fetched.map_err(|error| disconnected(&error))?;
            if response::is_unauthorized(&fetched) {
                highwater_client::log_missing_right(client.address(), "a follower's Fetch");
            }
            let removals = response::removals(&fetched)?;
            Ok((response::fetch(fetched)?, removals))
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
        if let Some(client) = &*self.link.client.lock() {
            client.disconnect("this broker has given up on the connection");
        }
    }
}
