//! Answers the messages of other controllers.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::{clock, task};
use highwater_metadata::{MetadataError, MetadataLog, RECOVERY_HINT};
use highwater_replication::log_at;
use highwater_replication::runtime::outage::Outage;
use openraft::error::{InstallSnapshotError, RaftError, SnapshotMismatch};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, SnapshotSegmentId};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};

use super::disk_space::DiskSpace;
use super::election::Electorate;
use super::history_check::{Trailer, conflict, lacks_committed};
use super::log_store::LogStore;
use super::member::entry_bytes;
use super::message::{
    ANY_NODE, Answer, Envelope, Message, NO_RIGHT_HINT, OTHER_CLUSTER_HINT, QUORUM_API_VERSION,
    ResponderInfo, SenderInfo, take_optional,
};
use super::reconfigure::Request;
use super::types::{Entry, LogId, QuorumTypes, QuorumVote, Raft, node_id, quorum_vote};
use super::{Events, QuorumEvent};
use crate::voter_set::{VoterChange, VoterChangeError};

/// Longest snapshot that is received: more than any cluster's metadata.
const MAX_SNAPSHOT_BYTES: u64 = 4 << 30;

/// Takes the messages of other controllers.
pub struct QuorumServer {
    /// The consensus, from when this node has a seat.
    raft: watch::Receiver<Option<Raft>>,
    electorate: Electorate,
    initial_vote: QuorumVote,
    cluster_id: Arc<str>,
    log: Arc<MetadataLog>,
    events: Events,
    changes: mpsc::Sender<Request>,
    /// The snapshot that is being received, and how much of it is there.
    receiving: Mutex<Option<(String, u64)>>,
    no_space: Mutex<Outage>,
}

impl std::fmt::Debug for QuorumServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QuorumServer")
            .field("node", &self.electorate.roster.settings.node_id)
            .finish_non_exhaustive()
    }
}

impl QuorumServer {
    pub(super) fn new(
        raft: watch::Receiver<Option<Raft>>,
        electorate: Electorate,
        cluster_id: Arc<str>,
        log: Arc<MetadataLog>,
        events: Events,
        changes: mpsc::Sender<Request>,
    ) -> Self {
        Self {
            raft,
            initial_vote: quorum_vote(electorate.store.vote().unwrap_or_default()),
            electorate,
            cluster_id,
            log,
            events,
            changes,
            receiving: Mutex::default(),
            no_space: Mutex::default(),
        }
    }

    pub(super) fn raft(&self) -> Option<Raft> {
        self.raft.borrow().clone()
    }

    /// Adds or removes a voter, if this node is the active controller.
    ///
    /// # Errors
    /// When it is refused, or not done within `timeout`; a change that has begun goes on.
    pub async fn change_voters(
        &self,
        change: VoterChange,
        timeout: Duration,
    ) -> Result<(), VoterChangeError> {
        self.request_voter_change(change, timeout, true).await
    }

    /// As [`change_voters`](Self::change_voters). Without `ack_when_committed` it returns as soon as the new voters are in
    /// this node's log, from where they can still be lost.
    #[doc(hidden)]
    pub async fn request_voter_change(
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
        self.changes
            .send(request)
            .await
            .map_err(|_| VoterChangeError::NotLeader)?;
        outcome.await.unwrap_or(Err(VoterChangeError::NotLeader))
    }

    /// The vote that this node had before it took the first message.
    pub fn initial_vote(&self) -> QuorumVote {
        self.initial_vote
    }

    /// The vote that this node has saved last.
    #[doc(hidden)]
    pub fn saved_vote(&self) -> QuorumVote {
        quorum_vote(self.electorate.store.vote().unwrap_or_default())
    }

    /// Waits until a vote other than `known` is saved; `None` once the consensus has ended.
    pub async fn next_vote(&self, known: QuorumVote) -> Option<QuorumVote> {
        let mut raft = self.raft.clone();
        let raft = raft.wait_for(Option::is_some).await.ok()?.clone()?;
        let mut metrics = raft.server_metrics();
        let changed = metrics.wait_for(|metrics| quorum_vote(metrics.vote) != known);
        Some(quorum_vote(changed.await.ok()?.vote))
    }

    /// How much of the quorum's log is on disk for sure.
    #[cfg(test)]
    pub(super) fn synced(&self) -> u64 {
        self.electorate.disk_space.synced()
    }

    /// Index of the first entry in the quorum's log.
    #[cfg(test)]
    pub(super) fn first_index(&self) -> Option<u64> {
        self.electorate.store.first_index()
    }

    /// The disk as it is to seem to those who reserve space.
    #[cfg(test)]
    pub(super) fn full_disk(&self) -> &super::disk_space::full_disk::FullDisk {
        self.electorate.disk_space.full_disk()
    }

    /// Has every write to the quorum's log fail from now on.
    #[cfg(test)]
    pub(crate) fn fail_writes(&self) {
        self.electorate.disk_space.fail_writes();
    }

    /// Does something without a lease, unnoticed by the consensus.
    #[cfg(test)]
    pub(super) async fn without_lease<T>(&self, act: impl Future<Output = T>) -> T {
        let Electorate { lease, roster, .. } = &self.electorate;
        lease.set_voters(roster.id(), Vec::new());
        let outcome = act.await;
        lease.set_voters(roster.id(), roster.membership().get_joint_config().clone());
        let raft = self.raft().expect("a seat");
        raft.trigger().heartbeat().await.expect("it runs");
        outcome
    }

    /// The answer to a message of `principal`, who may not send any.
    ///
    /// # Errors
    /// When it cannot be encoded.
    pub fn unauthorized(principal: &str) -> Result<Vec<u8>, String> {
        let reason = format!("{principal} {NO_RIGHT_HINT}");
        postcard::to_stdvec(&Answer::Refused(reason)).map_err(|error| error.to_string())
    }

    /// Answers the message in `body`, what follows the header of a request.
    ///
    /// # Errors
    /// When the message does not parse.
    pub async fn handle(&self, api_version: i16, body: &[u8]) -> Result<Vec<u8>, String> {
        if api_version != QUORUM_API_VERSION {
            return Err(format!("version {api_version} is of another release"));
        }
        let (envelope, rest): (Envelope, _) =
            postcard::take_from_bytes(body).map_err(|error| error.to_string())?;
        let (trailer, rest) = take_optional(rest).map_err(|error| error.to_string())?;
        let (sender, _) = take_optional(rest).map_err(|error| error.to_string())?;
        let (asker, is_ping) = (envelope.sender, matches!(envelope.message, Message::Ping));
        let answer = self.answer(envelope, trailer, sender).await;
        let roster = &self.electorate.roster;
        let responder = ResponderInfo {
            profile: roster.profile(),
            leader: roster.leader(),
        };
        let mut standing = self.electorate.standing(Some(asker));
        if is_ping {
            standing.addresses = roster.addresses();
        }
        let response = postcard::to_stdvec(&(answer, responder, standing))
            .map_err(|error| error.to_string())?;
        roster.view.counters().on_served(body.len(), response.len());
        Ok(response)
    }

    async fn answer(
        &self,
        mut envelope: Envelope,
        trailer: Option<Trailer>,
        sender: Option<SenderInfo>,
    ) -> Answer {
        if *envelope.cluster_id != *self.cluster_id {
            return Answer::Refused(format!(
                "this is cluster {}, not {}: {OTHER_CLUSTER_HINT}",
                self.cluster_id, envelope.cluster_id
            ));
        }
        let roster = &self.electorate.roster;
        let node = roster.settings.node_id;
        let is_for_any = envelope.target == ANY_NODE && matches!(envelope.message, Message::Ping);
        if node_id(envelope.target) != node && !is_for_any {
            return Answer::Refused(format!("this is node {node}"));
        }
        if let Some(trailer) = trailer {
            match self.check_history(&envelope, trailer).await {
                Ok(None) => {}
                Ok(Some(answer)) => return answer,
                Err(error) => {
                    tracing::error!(%error, "the quorum's log cannot be read");
                    return Answer::Refused(error);
                }
            }
        }
        if let Some(sender) = sender {
            envelope.message.restore(sender.details);
            roster.on_message(envelope.sender, sender.profile);
        }
        // What is meant for another log of this node must not reach the consensus.
        let raft = self.raft().filter(|_| envelope.target == roster.id());
        match (envelope.message, raft) {
            (Message::Ping, _) => Answer::Ping,
            (Message::PreVote(last_log_id), raft) => Answer::PreVote(
                raft.is_some_and(|raft| self.electorate.would_vote(&raft, last_log_id)),
            ),
            (Message::AppendEntries(request), Some(raft)) => {
                self.append_entries(&raft, request).await
            }
            (Message::Vote(request), Some(raft)) => self.vote(&raft, request).await,
            (Message::InstallSnapshot(request), Some(raft)) => {
                self.install_snapshot(&raft, request).await
            }
            (message, None) => {
                if let Message::AppendEntries(request) = message {
                    roster.on_call(envelope.sender, request.leader_commit);
                }
                Answer::Refused(format!("node {node} runs on a new or copied directory"))
            }
        }
    }

    /// The answer to a message that must not reach the consensus.
    async fn check_history(
        &self,
        envelope: &Envelope,
        trailer: Trailer,
    ) -> Result<Option<Answer>, String> {
        let applied = self.log.history();
        if let Some(offset) = applied.divergence(&trailer.history) {
            return Ok(Some(
                self.refuse_history(envelope, &format!("offset {offset}")),
            ));
        }
        match &envelope.message {
            Message::AppendEntries(request) => {
                let request = request.clone();
                let index = self
                    .on_disk(move |disk_space, store| {
                        disk_space.measure_room();
                        conflict(store, &applied, &request, trailer.previous)
                    })
                    .await?;
                Ok(index.map(|index| self.refuse_history(envelope, &format!("entry {index}"))))
            }
            &Message::PreVote(last) => {
                let vetoes = self
                    .on_disk(move |_, store| lacks_committed(store, &applied, last))
                    .await?;
                Ok(vetoes.then_some(Answer::Veto))
            }
            Message::Vote(_) | Message::InstallSnapshot(_) | Message::Ping => Ok(None),
        }
    }

    /// Refuses a message of another history. If its sender leads, this node can never follow, and fails.
    fn refuse_history(&self, envelope: &Envelope, extent: &str) -> Answer {
        let reason = format!(
            "controller {} has another history than controller {} from {extent} on. If new nodes have started a cluster \
             of their own, empty them and start them while the old ones run. If controllers were emptied or restored \
             from a backup, {RECOVERY_HINT}",
            node_id(envelope.sender),
            self.electorate.roster.settings.node_id
        );
        if matches!(
            envelope.message,
            Message::AppendEntries(_) | Message::InstallSnapshot(_)
        ) {
            // Nobody listens once the controller has stopped.
            let _ = self.events.send(QuorumEvent::Failed(reason.clone()));
        }
        Answer::Refused(reason)
    }

    async fn vote(&self, raft: &Raft, request: VoteRequest<u64>) -> Answer {
        let electorate = &self.electorate;
        if request.last_log_id < electorate.floor() {
            let vote = electorate.store.vote().unwrap_or_default();
            return Answer::Vote(VoteResponse::new(vote, electorate.floor(), false));
        }
        match raft.vote(request).await {
            Ok(response) => {
                if response.vote_granted {
                    electorate.contact.touch();
                    electorate.lease.on_term(response.vote.leader_id().term);
                }
                Answer::Vote(response)
            }
            Err(error) => Answer::Refused(error.to_string()),
        }
    }

    /// Does on a thread that may wait for the disk what must not be done on those of the network.
    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&DiskSpace, &LogStore) -> Result<T, MetadataError> + Send + 'static,
    ) -> Result<T, String> {
        let (disk_space, store) = (
            Arc::clone(&self.electorate.disk_space),
            self.electorate.store.clone(),
        );
        let done = task::spawn_blocking(move || work(&disk_space, &store)).await;
        match done {
            Ok(result) => result.map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    async fn append_entries(
        &self,
        raft: &Raft,
        request: AppendEntriesRequest<QuorumTypes>,
    ) -> Answer {
        if !is_continuous(request.prev_log_id, &request.entries) {
            return Answer::Refused("the entries have a gap".to_owned());
        }
        if !request.entries.is_empty() {
            let bytes = request.entries.iter().map(size_bytes).sum();
            // What the leader had space for is not refused lightly: what is kept back is for such a day.
            if let Err(error) = self
                .on_disk(move |disk_space, _| disk_space.reserve(bytes, true))
                .await
            {
                let level = self.no_space.lock().on_failure(clock::now());
                log_at!(level, %error, "no space for what the active controller writes");
                return Answer::Refused(error);
            }
            self.no_space.lock().end();
        }
        let counters = self.electorate.roster.view.counters();
        for entry in &request.entries {
            if let EntryPayload::Normal(entry) = &entry.payload {
                counters.fetched_records.add(entry.records());
            }
        }
        match raft.append_entries(request).await {
            Ok(response) => {
                // Its sender leads, unless another does in a later term.
                if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
                    self.electorate.contact.touch();
                }
                Answer::AppendEntries(response)
            }
            Err(error) => Answer::Refused(error.to_string()),
        }
    }

    async fn install_snapshot(
        &self,
        raft: &Raft,
        request: InstallSnapshotRequest<QuorumTypes>,
    ) -> Answer {
        let (id, offset) = (request.meta.snapshot_id.clone(), request.offset);
        let end = offset.saturating_add(request.data.len() as u64);
        if let Err(expected) = self.check_part(&id, offset, end) {
            let segment = |offset| SnapshotSegmentId {
                id: id.clone(),
                offset,
            };
            return Answer::SnapshotMismatch(SnapshotMismatch {
                expect: segment(expected),
                got: segment(offset),
            });
        }
        match raft.install_snapshot(request).await {
            Ok(response) => {
                self.electorate.contact.touch();
                *self.receiving.lock() = Some((id, end));
                Answer::InstallSnapshot(response)
            }
            Err(RaftError::APIError(InstallSnapshotError::SnapshotMismatch(mismatch))) => {
                Answer::SnapshotMismatch(mismatch)
            }
            Err(error) => Answer::Refused(error.to_string()),
        }
    }

    /// A part must begin where the last one ended, or at the start: the place that it claims decides over memory.
    fn check_part(&self, id: &str, offset: u64, end: u64) -> Result<(), u64> {
        let receiving = self.receiving.lock();
        let received = match &*receiving {
            Some((known, received)) if known == id => *received,
            _ => 0,
        };
        let fits = offset == 0 || offset <= received;
        (fits && end <= MAX_SNAPSHOT_BYTES).then_some(()).ok_or(0)
    }
}

/// Whether each entry follows the one before.
fn is_continuous(prev_log_id: Option<LogId>, entries: &[Entry]) -> bool {
    let first = prev_log_id.map_or(0, |log_id| log_id.index + 1);
    (first..)
        .zip(entries)
        .all(|(index, entry)| entry.log_id.index == index)
}

/// What an entry takes on disk, not less.
fn size_bytes(entry: &Entry) -> u64 {
    const OVERHEAD_BYTES: u64 = 1024;
    match &entry.payload {
        EntryPayload::Normal(entry) => entry.batches.len() as u64 + OVERHEAD_BYTES,
        EntryPayload::Membership(membership) => entry_bytes(membership.nodes().count()),
        EntryPayload::Blank => OVERHEAD_BYTES,
    }
}
