//! The observer: a broker without the controller role follows the metadata log of the active controller, as KRaft's
//! observers do (KIP-595, KIP-630), and publishes each image that it makes.
//!
//! It never writes, applies or publishes what the leader has not reported as committed; what takes effect together (a
//! batch, a metadata transaction) is published together.

mod leader;
mod reply;
mod uncommitted;

#[cfg(test)]
mod tests;

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use highwater_controller::metadata::{
    MetadataError, MetadataPublisher, MetadataReplica, RECOVERY_HINT, SnapshotId,
};
use highwater_controller::{QuorumView, Reserve, VoterSet};
use highwater_error_code::missing_cluster_action;
use highwater_host::clock::{self, Instant, now_ms};
use highwater_host::task;
use highwater_replication::cluster::ClusterDelta;
use highwater_storage::tags::VOTERS_TAG;
use highwater_wire::client::{Backoff, Client, ClientConfig};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::FetchResponse;
use kafka_protocol::protocol::{Encodable, StrBytes};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::time::sleep;

use self::leader::{LeaderHint, Quorum};
use self::reply::{Fetched, Position, Replica};
use self::uncommitted::{CommittedLost, Uncommitted};

pub(crate) use highwater_config::settings::ObserverSettings;

/// How long the leader may wait for records before it answers that there are none.
const MAX_WAIT_MS: i32 = 500;
/// The backoff after what a moment does not mend: a full disk, a log or snapshot that does not parse, a wrong cluster.
const FAILURE_BACKOFF: Duration = Duration::from_secs(1);
/// The largest snapshot that is taken.
const MAX_SNAPSHOT_BYTES: i64 = 4 << 30;

/// Why the metadata cannot be followed any further.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ObserverError {
    /// A record means what this release does not know, or the disk fails.
    #[error(transparent)]
    Metadata(#[from] MetadataError),
    /// The quorum has lost what it had committed.
    #[error("the controllers have lost committed metadata: {0}; {hint}", hint = RECOVERY_HINT)]
    CommittedLost(String),
}

impl From<CommittedLost> for ObserverError {
    fn from(lost: CommittedLost) -> Self {
        ObserverError::CommittedLost(lost.to_string())
    }
}

/// The running observer. Dropping it lets the thread end by itself; [`stop`](Self::stop) waits for it.
#[derive(Debug)]
pub struct MetadataObserver {
    thread: JoinHandle<()>,
    stop: watch::Sender<bool>,
    has_caught_up: watch::Sender<bool>,
}

impl MetadataObserver {
    /// Begins to follow on a thread of its own, which also runs those who act on new images. `on_failure` is called
    /// when it cannot go on. Must be called inside a tokio runtime, which serves the connection.
    ///
    /// # Errors
    /// When there is no thread to be had.
    pub fn start(
        replica: MetadataReplica,
        publisher: Arc<MetadataPublisher>,
        quorum: Arc<QuorumView>,
        settings: ObserverSettings,
        on_failure: impl FnOnce(ObserverError) + Send + 'static,
    ) -> std::io::Result<Self> {
        let (stop, mut stopped) = watch::channel(false);
        let mut observer = Observer::new(replica, publisher, quorum, settings);
        let has_caught_up = observer.has_caught_up.clone();
        let runtime = Handle::current();
        let thread = task::spawn_thread("metadata", move || {
            let followed = runtime.block_on(async {
                tokio::select! {
                    biased;
                    // An error is the end of the sender: then nobody needs the metadata any more.
                    _ = stopped.wait_for(|stopped| *stopped) => Ok(()),
                    error = observer.follow() => Err(error),
                }
            });
            if let Err(error) = followed {
                tracing::error!(%error, "this node can no longer replicate the metadata log from the controllers");
                on_failure(error);
            }
        })?;
        Ok(MetadataObserver {
            thread,
            stop,
            has_caught_up,
        })
    }

    /// Waits until it has once published all that the active controller had committed. Until then, it calls
    /// `on_progress` whenever more has arrived.
    pub fn until_caught_up<F: Fn()>(&self, on_progress: F) -> impl Future<Output = ()> + use<F> {
        let sender = self.has_caught_up.clone();
        async move {
            let mut has_caught_up = sender.subscribe();
            while !*has_caught_up.borrow_and_update() {
                // The sender lives as long as this future.
                let _ = has_caught_up.changed().await;
                on_progress();
            }
        }
    }

    /// Stops after what is under way, and waits for it. Blocks.
    pub fn stop(self) {
        self.stop.send_replace(true);
        if self.thread.join().is_err() {
            tracing::error!("the metadata thread panicked");
        }
    }
}

struct Observer {
    settings: ObserverSettings,
    /// This node as the controllers know it.
    identity: Replica,
    replica: MetadataReplica,
    /// Without it, a broker whose last byte is taken could learn of no deletion and no new leader.
    reserve: Reserve,
    reserve_due: Instant,
    publisher: Arc<MetadataPublisher>,
    /// Where the rest of the node learns who leads.
    view: Arc<QuorumView>,
    quorum: Quorum,
    uncommitted: Uncommitted,
    /// What the leader reported last; -1 for nothing yet.
    high_watermark: i64,
    /// While it is false, its receivers are woken whenever more metadata has arrived.
    has_caught_up: watch::Sender<bool>,
    client_config: Arc<ClientConfig>,
    client: Option<Arc<Client>>,
}

impl Observer {
    fn new(
        replica: MetadataReplica,
        publisher: Arc<MetadataPublisher>,
        view: Arc<QuorumView>,
        settings: ObserverSettings,
    ) -> Self {
        let client_id = format!("metadata-observer-{}", settings.node_id);
        let client_config = ClientConfig {
            request_timeout: settings.request_timeout,
            connection_setup_timeout: settings.request_timeout,
            // One attempt at each node in turn; the backoff in between is the observer's.
            reconnect_backoff: Backoff::new(settings.retry_backoff, settings.retry_backoff),
            security: settings.security.clone(),
            ..ClientConfig::named(StrBytes::from_string(client_id))
        };
        let uncommitted = nothing_beyond(&replica);
        let quorum = Quorum::new(
            settings.voters.clone(),
            settings.bootstrap_servers.clone(),
            uncommitted.last_epoch(),
        );
        Observer {
            identity: Replica {
                node_id: settings.node_id,
                directory_id: settings.directory_id,
                cluster_id: StrBytes::from_string(settings.cluster_id.clone()),
            },
            settings,
            reserve: Reserve::new(replica.dir()),
            reserve_due: clock::now() + Reserve::PAUSE,
            replica,
            publisher,
            view,
            quorum,
            uncommitted,
            high_watermark: -1,
            has_caught_up: watch::Sender::new(false),
            client_config: Arc::new(client_config),
            client: None,
        }
    }

    /// Follows until that is not possible any more.
    async fn follow(&mut self) -> ObserverError {
        loop {
            if let Err(error) = self.fetch().await {
                if matches!(error, ObserverError::CommittedLost(_)) {
                    // Nothing is asked of these controllers any more, not even a controlled shutdown.
                    self.view.set_active_controller(None);
                }
                return error;
            }
        }
    }

    /// One fetch, and what it leads to.
    async fn fetch(&mut self) -> Result<(), ObserverError> {
        let Some(client) = self.client() else {
            // The configuration names at least one controller.
            sleep(FAILURE_BACKOFF).await;
            return Ok(());
        };
        let position = Position {
            fetch_offset: self.uncommitted.end_offset(),
            last_fetched_epoch: self.uncommitted.last_epoch(),
            leader_epoch: self.quorum.epoch().max(self.uncommitted.last_epoch()),
            high_watermark: self.high_watermark,
        };
        let max_bytes = self.settings.fetch_max_bytes;
        let request = reply::fetch(&self.identity, position, MAX_WAIT_MS, max_bytes);
        let counters = self.view.counters();
        // A request without a size has no encoding either, which the call reports.
        let counted = |version| {
            counters.on_request_sent(request.compute_size(version).unwrap_or(0));
            request
        };
        let response = client.call_within(reply::FETCH_VERSIONS, counted).await;
        if let Ok((version, response)) = &response {
            counters.on_response(response.compute_size(*version).unwrap_or(0));
        }
        let (hint, fetched) = match response {
            Ok((_, response)) if self.shares_history(&client, &response)? => {
                let voters = response.unknown_tagged_fields.get(&VOTERS_TAG).cloned();
                let (hint, fetched) = reply::fetched(response);
                if let Some(voters) = voters
                    && hint.leader_id.is_some()
                    && hint.epoch >= self.quorum.epoch()
                {
                    self.on_voters(&voters);
                }
                (hint, fetched)
            }
            Ok(_) => {
                self.ask_another(FAILURE_BACKOFF).await;
                return Ok(());
            }
            Err(error) => {
                tracing::debug!(%error, "no response from a controller");
                let backoff = if error.is_authentication() {
                    FAILURE_BACKOFF
                } else {
                    self.settings.retry_backoff
                };
                self.ask_another(backoff).await;
                return Ok(());
            }
        };
        let found_leader = self.on_leader_hint(hint);
        match fetched {
            Fetched::Error(error_code) => {
                self.on_error(&client, error_code, found_leader).await;
                Ok(())
            }
            Fetched::Records {
                records,
                high_watermark,
            } => self.on_records(&records, high_watermark).await,
            Fetched::Diverging { epoch, end_offset } => {
                tracing::info!(
                    epoch,
                    end_offset,
                    fetch_offset = position.fetch_offset,
                    "this node's metadata log has diverged from the active controller's; truncating its uncommitted \
                     records"
                );
                Ok(self.uncommitted.truncate_at_divergence(epoch, end_offset)?)
            }
            Fetched::Snapshot(id) => self.fetch_snapshot(&client, id).await,
        }
    }

    /// Whether the response may be used. Fails if the active controller has another history.
    fn shares_history(
        &self,
        client: &Client,
        response: &FetchResponse,
    ) -> Result<bool, ObserverError> {
        let address = client.address();
        let controller = match reply::history(response) {
            Ok(Some(controller)) => controller,
            Ok(None) => return Ok(true),
            Err(error) => {
                tracing::error!(%address, %error, "cannot parse the metadata log history that a controller sent");
                return Ok(false);
            }
        };
        let own = self.replica.metadata_log().history();
        let Some(offset) = own.divergence(&controller.history) else {
            return Ok(true);
        };
        let reason = format!(
            "{address} has another history than {} from offset {offset} on",
            self.replica.dir().display()
        );
        if controller.is_active {
            return Err(ObserverError::CommittedLost(reason));
        }
        tracing::warn!(reason, "ignoring a controller");
        Ok(false)
    }

    fn on_voters(&mut self, field: &[u8]) {
        match VoterSet::decode(field) {
            Ok(set) => {
                self.quorum.on_voters(&set);
                self.view.set_voters(set);
            }
            Err(error) => {
                tracing::error!(%error, "cannot parse the list of voters that a controller sent")
            }
        }
    }

    /// The node to ask now.
    fn client(&mut self) -> Option<Arc<Client>> {
        let target = self.quorum.target()?;
        if let Some(client) = &self.client
            && client.is_at(&target.host, target.port)
        {
            return Some(Arc::clone(client));
        }
        let config = Arc::clone(&self.client_config);
        self.client = Some(Arc::new(Client::new(target.host, target.port, config)));
        self.client.clone()
    }

    async fn ask_another(&mut self, backoff: Duration) {
        self.quorum.ask_another();
        sleep(backoff).await;
    }

    /// Takes over who leads. Says whether that is new.
    fn on_leader_hint(&mut self, hint: LeaderHint) -> bool {
        let is_new = self.quorum.on_leader_hint(hint);
        let known = self.view.active_controller().borrow().clone();
        let leader = self.quorum.leader().cloned();
        if is_new && let Some(leader) = &leader {
            if known.as_ref() != Some(leader) {
                tracing::info!(
                    controller = leader.id,
                    leader_epoch = leader.epoch,
                    host = leader.host,
                    port = leader.port,
                    "following the active controller"
                );
            }
            self.view.set_active_controller(Some(leader.clone()));
        }
        if leader.is_none() && known.is_some_and(|known| known.epoch < self.quorum.epoch()) {
            self.view.set_active_controller(None);
        }
        is_new
    }

    async fn on_error(&mut self, client: &Client, error_code: i16, found_leader: bool) {
        let error = ResponseError::try_from_code(error_code);
        match error {
            // It knows the leader, or has just learned of the epoch.
            Some(
                ResponseError::NotLeaderOrFollower
                | ResponseError::FencedLeaderEpoch
                | ResponseError::UnknownLeaderEpoch
                | ResponseError::NotController
                | ResponseError::BrokerNotAvailable
                | ResponseError::LeaderNotAvailable,
            ) => {
                tracing::debug!(address = %client.address(), error_code, "not the active controller");
                if !found_leader {
                    self.ask_another(self.settings.retry_backoff).await;
                }
            }
            Some(ResponseError::ClusterAuthorizationFailed) => {
                highwater_wire::client::log_missing_right(client.address(), "the metadata fetch");
                self.ask_another(FAILURE_BACKOFF).await;
            }
            _ => {
                let error = error.map(|error| error.to_string());
                tracing::error!(
                    address = %client.address(),
                    error_code,
                    error = error.as_deref().unwrap_or("unknown"),
                    hint = missing_cluster_action(error_code),
                    cluster_id = self.settings.cluster_id,
                    "a controller rejected this node's metadata fetch"
                );
                self.ask_another(FAILURE_BACKOFF).await;
            }
        }
    }

    async fn on_records(
        &mut self,
        records: &Bytes,
        high_watermark: i64,
    ) -> Result<(), ObserverError> {
        self.high_watermark = high_watermark;
        let leader_epoch = self.quorum.epoch();
        let end_before = self.uncommitted.end_offset();
        if let Err(refused) = self.uncommitted.push(records, leader_epoch) {
            tracing::error!(%refused, "discarding invalid records fetched from the controller's metadata log; \
                 retrying");
            sleep(FAILURE_BACKOFF).await;
            return Ok(());
        }
        let fetched = self.uncommitted.end_offset().abs_diff(end_before);
        self.view.counters().fetched_records.add(fetched);
        if fetched > 0 {
            self.report_progress();
        }
        for batches in self.uncommitted.commit(high_watermark) {
            let append = || self.replica.append(&batches, leader_epoch, now_ms());
            match self.reserve.write_when_full(append) {
                Ok(delta) => self.publish(&delta),
                Err(error) => return self.on_disk_error(error).await,
            }
        }
        if (0..=self.uncommitted.committed_end()).contains(&high_watermark) {
            self.has_caught_up.send_replace(true);
        }
        self.view.on_leader_heard();
        self.snapshot_if_due();
        if clock::now() >= self.reserve_due {
            self.reserve_due = self.reserve.keep();
        }
        Ok(())
    }

    fn report_progress(&self) {
        self.has_caught_up.send_if_modified(|it| !*it);
    }

    /// On a full disk the same is tried again later; nothing else mends itself.
    async fn on_disk_error(&mut self, error: MetadataError) -> Result<(), ObserverError> {
        if !error.is_storage_full() {
            return Err(error.into());
        }
        tracing::error!(%error, "cannot write to this node's copy of the metadata log; retrying");
        self.uncommitted = nothing_beyond(&self.replica);
        sleep(FAILURE_BACKOFF).await;
        Ok(())
    }

    fn publish(&mut self, delta: &ClusterDelta) {
        self.publisher.publish(self.replica.image(), delta);
    }

    fn snapshot_if_due(&mut self) {
        if !(self.replica).wants_snapshot(self.settings.max_bytes_between_snapshots) {
            return;
        }
        if let Err(error) = self.replica.write_snapshot(now_ms()) {
            tracing::error!(%error, "metadata snapshot failed");
        }
    }

    /// Fetches a snapshot whole and takes it over; when that fails on the way, the next fetch says what to do.
    async fn fetch_snapshot(
        &mut self,
        client: &Client,
        id: SnapshotId,
    ) -> Result<(), ObserverError> {
        if id.end_offset <= self.uncommitted.committed_end() {
            return Err(ObserverError::CommittedLost(format!(
                "the leader sent a snapshot up to offset {}, but everything before {} is committed",
                id.end_offset,
                self.uncommitted.committed_end()
            )));
        }
        tracing::info!(
            end_offset = id.end_offset,
            epoch = id.epoch,
            "fetching a metadata snapshot"
        );
        let Some(content) = self.snapshot_content(client, &id).await else {
            return Ok(());
        };
        let install = || self.replica.install_snapshot(&id, &content);
        match self.reserve.write_when_full(install) {
            Ok(delta) => {
                tracing::info!(
                    end_offset = id.end_offset,
                    size_bytes = content.len(),
                    "installed a metadata snapshot from the active controller"
                );
                self.uncommitted = nothing_beyond(&self.replica);
                self.publish(&delta);
                Ok(())
            }
            Err(error) => self.on_disk_error(error).await,
        }
    }

    async fn snapshot_content(&mut self, client: &Client, id: &SnapshotId) -> Option<Bytes> {
        let mut content = BytesMut::new();
        loop {
            let position = content.len() as i64;
            let epoch = self.quorum.epoch();
            let max_bytes = self.settings.fetch_snapshot_max_bytes;
            let request = reply::fetch_snapshot(&self.identity, epoch, id, position, max_bytes);
            let response = match client.call(&request).await {
                Ok(response) => response,
                Err(error) => {
                    tracing::debug!(%error, "no response from the active controller");
                    self.ask_another(self.settings.retry_backoff).await;
                    return None;
                }
            };
            let (hint, part) = reply::fetched_snapshot(response, id, position);
            let found_leader = self.on_leader_hint(hint);
            let part = match part {
                Ok(part) => part,
                // It was replaced by a newer one: the next fetch names that.
                Err(error_code) if error_code == ResponseError::SnapshotNotFound.code() => {
                    return None;
                }
                Err(error_code) => {
                    self.on_error(client, error_code, found_leader).await;
                    return None;
                }
            };
            let is_sound = part.size <= MAX_SNAPSHOT_BYTES
                && !part.bytes.is_empty()
                && position + part.bytes.len() as i64 <= part.size;
            if !is_sound {
                tracing::error!(
                    size_bytes = part.size,
                    position,
                    part_bytes = part.bytes.len(),
                    "discarding a fetched part of the metadata snapshot, because its size is invalid"
                );
                sleep(FAILURE_BACKOFF).await;
                return None;
            }
            self.report_progress();
            content.extend_from_slice(&part.bytes);
            if content.len() as i64 == part.size {
                return Some(content.freeze());
            }
        }
    }
}

/// What comes after the log of `replica`, in which everything is committed.
fn nothing_beyond(replica: &MetadataReplica) -> Uncommitted {
    // By the image: a log that begins at a snapshot and has no batch yet may know no epoch.
    let image = replica.image();
    Uncommitted::after(image.offset() + 1, image.epoch())
}
