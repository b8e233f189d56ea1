//! The server side of the quorum: checks the requests of other controllers and passes them to openraft.
//!
//! A request reaches openraft only if it is from this cluster, belongs to the same [history](super::history_check), and
//! is addressed to the Raft id under which this node is admitted.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::{clock, task};
use highwater_replication::log_at;
use highwater_replication::runtime::outage::Outage;
use openraft::error::{InstallSnapshotError, RaftError, SnapshotMismatch};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, SnapshotSegmentId};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use super::election::would_vote;
use super::event::QuorumEvent;
use super::heartbeats::is_bare;
use super::history_check::{Trailer, conflict, lacks_committed};
use super::member::entry_bytes;
use super::message::{
    ANY_NODE, Answer, Envelope, Message, QUORUM_API_VERSION, Responder, SenderInfo, encode_answer,
};
use super::node::Node;
use super::reconfigure::{Request, unknown_outcome};
use super::refusal::{Divergence, Refusal};
use super::types::{Entry, LogId, QuorumTypes, QuorumVote, Raft, quorum_vote, records_of};
use crate::raft_id::node_id;
use crate::voter_set::{VoterChange, VoterChangeError};

/// The largest snapshot that is accepted: more than any cluster's metadata.
const MAX_SNAPSHOT_BYTES: u64 = 4 << 30;

/// The snapshot that is being received.
#[derive(Clone)]
struct IncomingSnapshot {
    id: String,
    received_bytes: u64,
}

/// Answers the requests of other controllers, and takes requests to change the voters.
pub struct QuorumServer {
    /// openraft's handle; `None` until this node is admitted.
    pub(super) raft: watch::Receiver<Option<Raft>>,
    pub(super) node: Arc<Node>,
    initial_vote: QuorumVote,
    changes: mpsc::Sender<Request>,
    receiving: Mutex<Option<IncomingSnapshot>>,
    /// Limits how often a full disk is logged.
    no_space: Mutex<Outage>,
}

impl std::fmt::Debug for QuorumServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "QuorumServer({})", self.node.roster.settings.node_id)
    }
}

impl QuorumServer {
    /// A server for the peers' requests to `node`. `raft` yields openraft's handle once Raft runs, and requests to add
    /// or remove a voter are passed on to `changes`.
    pub(super) fn new(
        raft: watch::Receiver<Option<Raft>>,
        node: Arc<Node>,
        changes: mpsc::Sender<Request>,
    ) -> Self {
        Self {
            raft,
            initial_vote: quorum_vote(node.vote()),
            node,
            changes,
            receiving: Mutex::default(),
            no_space: Mutex::default(),
        }
    }

    /// openraft's handle; `None` while this node, with a new or copied log, still waits to be admitted to Raft.
    pub(super) fn raft(&self) -> Option<Raft> {
        self.raft.borrow().clone()
    }

    /// Adds or removes a voter, if this node is the active controller. Without `ack_when_committed` it returns as soon
    /// as the new voters are in this node's log, from where they can still be lost.
    ///
    /// # Errors
    /// When it is refused, or not done within `timeout`; a change that has begun goes on.
    pub async fn change_voters(
        &self,
        change: VoterChange,
        timeout: Duration,
        ack_when_committed: bool,
    ) -> Result<(), VoterChangeError> {
        self.raft().ok_or(VoterChangeError::NotLeader)?;
        let (reply, outcome) = oneshot::channel();
        let request = Request {
            change,
            timeout,
            ack_when_committed,
            reply: Some(reply),
        };
        let sent = self.changes.send(request).await;
        sent.map_err(|_| VoterChangeError::NotLeader)?;
        outcome.await.unwrap_or_else(|_| Err(unknown_outcome()))
    }

    /// The vote that this node had on disk at its start.
    pub fn initial_vote(&self) -> QuorumVote {
        self.initial_vote
    }

    /// The vote that this node has saved last.
    pub fn saved_vote(&self) -> QuorumVote {
        quorum_vote(self.node.vote())
    }

    /// Waits until this node's vote differs from `known`, and returns it; `None` once Raft has shut down.
    pub async fn next_vote(&self, known: QuorumVote) -> Option<QuorumVote> {
        let mut raft = self.raft.clone();
        let raft = raft.wait_for(Option::is_some).await.ok()?.clone()?;
        let mut metrics = raft.server_metrics();
        let changed = metrics.wait_for(|metrics| quorum_vote(metrics.vote) != known);
        Some(quorum_vote(changed.await.ok()?.vote))
    }

    /// The encoded refusal for a quorum request from `principal`, who lacks the permission to send any.
    ///
    /// # Errors
    /// When it cannot be encoded.
    pub fn unauthorized(principal: &str) -> Result<Vec<u8>, String> {
        let principal = principal.to_owned();
        let answer = Answer::from(Refusal::Unauthorized { principal });
        postcard::to_vec(&answer).map_err(|error| error.to_string())
    }

    /// Processes the quorum request in `body`, the bytes after the request header, and returns the encoded answer.
    ///
    /// # Errors
    /// When the message does not parse.
    pub async fn handle(&self, api_version: i16, body: &[u8]) -> Result<Vec<u8>, String> {
        if api_version != QUORUM_API_VERSION {
            return Err(format!("version {api_version} is of another release"));
        }
        self.respond(body).await.map_err(|error| error.to_string())
    }

    /// Decodes the parts of a request, processes it, and encodes the answer together with this node's status.
    async fn respond(&self, body: &[u8]) -> std::io::Result<Vec<u8>> {
        let (envelope, trailer, sender): (Envelope, _, _) = crate::decode(body)?;
        let (asker, is_ping) = (envelope.sender, matches!(envelope.message, Message::Ping));
        let answer = self.answer(envelope, trailer, sender).await;
        let Node { roster, view, .. } = &*self.node;
        let mut status = self.node.status(Some(asker));
        if is_ping {
            status.addresses = roster.addresses();
        }
        let answer = answer.unwrap_or_else(Answer::from);
        let responder = Responder {
            profile: roster.profile(),
            leader: roster.leader(),
            status,
            sync_time: self.node.sync_time(),
        };
        let response = encode_answer(&answer, &responder)?;
        view.counters().on_served(body.len(), response.len());
        Ok(response)
    }

    /// Checks the cluster id, target and history of a decoded request, records that its sender is live, and dispatches
    /// it.
    async fn answer(
        &self,
        mut envelope: Envelope,
        trailer: Trailer,
        sender: SenderInfo,
    ) -> Result<Answer, Refusal> {
        let Node {
            roster, cluster_id, ..
        } = &*self.node;
        if *envelope.cluster_id != **cluster_id {
            return Err(Refusal::OtherCluster {
                own: cluster_id.to_string(),
                other: envelope.cluster_id,
            });
        }
        let own = roster.settings.node_id;
        let is_for_any = envelope.target == ANY_NODE && matches!(envelope.message, Message::Ping);
        if node_id(envelope.target) != own && !is_for_any {
            return Err(Refusal::OtherNode { own });
        }
        if let Some(veto) = self.check_history(&envelope, trailer).await? {
            return Ok(veto);
        }
        self.node
            .reach
            .on_request(envelope.sender, &roster.membership());
        envelope.message.restore(sender.details);
        roster.on_message(envelope.sender, sender.profile);
        // A message for a former Raft id of this node must not reach openraft: this log cannot answer for that one.
        let raft = self.raft().filter(|_| envelope.target == roster.id());
        match (envelope.message, raft) {
            (Message::Ping, _) => Ok(Answer::Ping),
            (Message::PreVote(last), raft) => Ok(Answer::PreVote(
                raft.is_some_and(|raft| would_vote(&raft, &self.node, last)),
            )),
            (_, None) => Err(Refusal::NotAdmitted { own }),
            (Message::AppendEntries(request), Some(raft)) => self.append(&raft, request).await,
            (Message::Vote(request), Some(raft)) => self.vote(&raft, request).await,
            (Message::InstallSnapshot(request), Some(raft)) => self.install(&raft, request).await,
        }
    }

    /// Checks that the sender's log has the same history as this node's, and fails with the reason if not. Returns
    /// [`Answer::Veto`] for the pre-vote of a candidate that lacks committed entries, and `None` if the request may
    /// proceed.
    async fn check_history(
        &self,
        envelope: &Envelope,
        trailer: Trailer,
    ) -> Result<Option<Answer>, Refusal> {
        let applied = self.node.view.metadata_log().history();
        if let Some(offset) = applied.divergence(&trailer.history) {
            return Err(self.refuse_history(envelope, Divergence::Offset(offset)));
        }
        match &envelope.message {
            Message::AppendEntries(request) if is_bare(request) => Ok(None),
            Message::AppendEntries(request) => {
                let request = request.clone();
                let index = self.on_disk(move |node| {
                    node.disk_space.measure_room();
                    conflict(&node.store, &applied, &request, trailer.previous)
                });
                match index.await? {
                    Some(index) => Err(self.refuse_history(envelope, Divergence::Entry(index))),
                    None => Ok(None),
                }
            }
            &Message::PreVote(last) => {
                let vetoes = self.on_disk(move |node| lacks_committed(&node.store, &applied, last));
                Ok(vetoes.await?.then_some(Answer::Veto))
            }
            Message::Vote(_) | Message::InstallSnapshot(_) | Message::Ping => Ok(None),
        }
    }

    /// The refusal of a request whose history differs from `divergence` on. If the sender is a leader, this node can
    /// never follow it, so this also reports the controller as failed.
    fn refuse_history(&self, envelope: &Envelope, divergence: Divergence) -> Refusal {
        let refusal = Refusal::OtherHistory {
            sender: node_id(envelope.sender),
            own: self.node.roster.settings.node_id,
            divergence,
        };
        if let Message::AppendEntries(_) | Message::InstallSnapshot(_) = envelope.message {
            self.node.report(QuorumEvent::Failed(refusal.to_string()));
        }
        refusal
    }

    /// Passes a vote request to openraft, unless the candidate's log ends before this node's `min_log_id`, or this node
    /// has just accepted a bare heartbeat. A granted vote restarts the election timeout.
    async fn vote(&self, raft: &Raft, request: VoteRequest<u64>) -> Result<Answer, Refusal> {
        let node = &self.node;
        if request.last_log_id < node.min_log_id() {
            let refusal = VoteResponse::new(node.vote(), node.min_log_id(), false);
            return Ok(Answer::Vote(refusal));
        }
        let (candidate, lease) = (request.vote, node.lease.limit());
        if !(node.loyalty.lock()).on_vote_request(candidate, lease, clock::now()) {
            let refusal = VoteResponse::new(node.vote(), node.store.last_log_id(), false);
            return Ok(Answer::Vote(refusal));
        }
        let response = raft.vote(request).await.map_err(Refusal::failed)?;
        node.loyalty.lock().on_vote_answered(candidate);
        if response.vote_granted {
            node.on_contact();
            node.lease.on_term(response.vote.leader_id().term);
        }
        Ok(Answer::Vote(response))
    }

    /// Runs `work` on a blocking thread, so that no network thread waits for the disk.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Node) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let node = Arc::clone(&self.node);
        let done = task::spawn_blocking(move || work(&node));
        done.await.map_err(Refusal::failed)
    }

    /// Passes an AppendEntries request to openraft, after checking that its entries have no gap and reserving disk
    /// space for them. A request of the current leader restarts the election timeout.
    async fn append(
        &self,
        raft: &Raft,
        request: AppendEntriesRequest<QuorumTypes>,
    ) -> Result<Answer, Refusal> {
        let is_running = || raft.metrics().borrow().running_state.is_ok();
        if is_bare(&request) && is_running() && self.node.accept_heartbeat(request.vote) {
            return Ok(Answer::AppendEntries(AppendEntriesResponse::Success));
        }
        if !is_continuous(request.prev_log_id, &request.entries) {
            return Err(Refusal::EntryGap);
        }
        if !request.entries.is_empty() {
            let bytes = request.entries.iter().map(size_bytes).sum();
            // The leader has written these entries already, so a follower gives up its reserve rather than refuse them.
            let reserved = self.on_disk(move |node| node.disk_space.reserve(bytes, true));
            if let Err(error) = reserved.await? {
                let level = self.no_space.lock().on_failure(clock::now());
                log_at!(level, %error, "no space on the disk for the metadata replicated from the active controller");
                return Err(Refusal::NoSpace(error.into()));
            }
            self.no_space.lock().end();
        }
        let records = request.entries.iter().filter_map(records_of);
        let fetched = &self.node.view.counters().fetched_records;
        fetched.add(records.map(|entry| entry.records()).sum());
        let response = raft
            .append_entries(request)
            .await
            .map_err(Refusal::failed)?;
        // Any answer but a higher vote accepts the sender as the leader.
        if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
            self.node.on_contact();
            self.node.view.on_leader_heard();
        }
        Ok(Answer::AppendEntries(response))
    }

    /// Passes one chunk of a snapshot to openraft. A chunk that leaves a gap or exceeds [`MAX_SNAPSHOT_BYTES`] is
    /// answered with a mismatch, on which the leader starts over.
    async fn install(
        &self,
        raft: &Raft,
        request: InstallSnapshotRequest<QuorumTypes>,
    ) -> Result<Answer, Refusal> {
        let (id, offset) = (request.meta.snapshot_id.clone(), request.offset);
        let end = offset.saturating_add(request.data.len() as u64);
        let received = self.receiving.lock().clone().filter(|it| it.id == id);
        // openraft grows its buffer to the claimed offset, so a gap would let a peer allocate any amount of memory.
        if offset > received.map_or(0, |it| it.received_bytes) || end > MAX_SNAPSHOT_BYTES {
            let [expect, got] = [(id.clone(), 0), (id, offset)].map(SnapshotSegmentId::from);
            return Ok(Answer::SnapshotMismatch(SnapshotMismatch { expect, got }));
        }
        match raft.install_snapshot(request).await {
            Ok(response) => {
                self.node.on_contact();
                *self.receiving.lock() = Some(IncomingSnapshot {
                    id,
                    received_bytes: end,
                });
                Ok(Answer::InstallSnapshot(response))
            }
            Err(RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch))) => {
                Ok(Answer::SnapshotMismatch(mismatch))
            }
            Err(error) => Err(Refusal::failed(error)),
        }
    }
}

/// Whether the indexes of `entries` continue from `prev_log_id` without a gap.
fn is_continuous(prev_log_id: Option<LogId>, entries: &[Entry]) -> bool {
    let first = prev_log_id.map_or(0, |log_id| log_id.index + 1);
    (first..)
        .zip(entries)
        .all(|(index, entry)| entry.log_id.index == index)
}

/// An upper bound for the bytes that `entry` takes on disk.
fn size_bytes(entry: &Entry) -> u64 {
    const OVERHEAD_BYTES: u64 = 1024;
    match &entry.payload {
        EntryPayload::Normal(entry) => entry.batches.len() as u64 + OVERHEAD_BYTES,
        EntryPayload::Membership(membership) => entry_bytes(membership.nodes().count()),
        EntryPayload::Blank => OVERHEAD_BYTES,
    }
}
