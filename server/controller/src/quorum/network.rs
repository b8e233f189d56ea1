//! The way to the other controllers: one connection for each direction of work, made when it is needed.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use highwater_client::resolver::prefetch;
use highwater_host::clock;
use highwater_host::clock::now_ms;
use highwater_host::net::Stream;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::dialer::{Dialer, Line};
use super::history_check::Trailer;
use super::lease::Lease;
use super::log_store::LogStore;
use super::member::{Address, Member};
use super::message::{
    ANY_NODE, Answer, Envelope, Message, PreVote, Responder, SenderInfo, request_frame,
};
use super::reachable::Reachable;
use super::roster::Roster;
use super::types::{LogId, QuorumTypes, node_id};
use crate::QuorumView;

/// The longest answer: none carries more than a vote, the name of a snapshot and two addresses.
const MAX_ANSWER_BYTES: usize = 64 << 10;
/// How long a controller waits that could not reach another, at most.
const MAX_BACKOFF: Duration = Duration::from_millis(500);

/// Makes connections to the other controllers.
#[derive(Clone)]
pub(super) struct QuorumNetwork {
    pub(super) cluster_id: Arc<str>,
    pub(super) roster: Arc<Roster>,
    pub(super) view: Arc<QuorumView>,
    pub(super) store: LogStore,
    /// `controller.quorum.retry.backoff.ms`: the first backoff after a failure.
    pub(super) retry_backoff: Duration,
    pub(super) dialer: Dialer,
    pub(super) reachable: Reachable,
    /// What this node may do while it leads.
    pub(super) lease: Arc<Lease>,
}

impl QuorumNetwork {
    /// Looks up the other controllers now, so that an election does not wait for a name server.
    pub(super) fn prefetch_addresses(&self) {
        for id in self.roster.others() {
            if let Some((host, _)) = self.roster.address(id) {
                prefetch(&host);
            }
        }
    }

    /// A client of `target`: at `address`, or else wherever it is known to be when a connection is made.
    pub(super) fn client(&self, target: u64, address: Option<Address>) -> QuorumClient {
        QuorumClient {
            target,
            address,
            network: self.clone(),
            responder: Responder::default(),
            line: None,
            correlation_id: 0,
        }
    }
}

impl RaftNetworkFactory<QuorumTypes> for QuorumNetwork {
    type Network = QuorumClient;

    async fn new_client(&mut self, target: u64, _: &Member) -> QuorumClient {
        self.client(target, None)
    }
}

/// A client of one other controller.
pub(super) struct QuorumClient {
    target: u64,
    address: Option<Address>,
    network: QuorumNetwork,
    /// By the last answer.
    responder: Responder,
    /// Taken out while a request is under way: one that was given up leaves nothing behind that could be mistaken for
    /// the answer to the next.
    line: Option<Line>,
    correlation_id: i32,
}

/// Why there is no answer.
struct CallError(io::Error);

impl<E: std::error::Error> From<CallError> for RPCError<u64, Member, E> {
    /// Always `Unreachable`: after any other error openraft retries without a backoff.
    fn from(error: CallError) -> Self {
        Unreachable::new(&error.0).into()
    }
}

impl QuorumClient {
    async fn call(&mut self, message: Message) -> Result<Answer, CallError> {
        let result = self.try_call(message).await;
        let failure = result.as_ref().err().map(|CallError(error)| error);
        // The log of a node that is heard under another id is gone, which is no news.
        let is_superseded = failure.is_some() && self.network.roster.has_double(self.target);
        match (&self.address, self.target) {
            _ if is_superseded => return result,
            (None, id) => (self.network.reachable).note(&node_id(id).to_string(), failure),
            (Some((host, port)), ANY_NODE) => self
                .network
                .reachable
                .note(&format!("{host}:{port}"), failure),
            // An address by hearsay says nothing about the node.
            (Some(_), _) => return result,
        }
        // A port that refuses connections belongs to no process; anything else may be the network.
        let is_gone = failure.map(|error| error.kind() == io::ErrorKind::ConnectionRefused);
        match is_gone {
            None => self.network.view.set_gone(node_id(self.target), false),
            Some(true) => self.network.view.set_gone(node_id(self.target), true),
            Some(false) => {}
        }
        result
    }

    async fn try_call(&mut self, message: Message) -> Result<Answer, CallError> {
        let trailer = Trailer::of(
            &message,
            self.network.view.metadata_log(),
            &self.network.store,
        )
        .map_err(|error| CallError(io::Error::other(error)))?;
        let roster = &self.network.roster;
        let sender = SenderInfo {
            profile: roster.profile(),
            voters: roster.membership().get_joint_config().clone(),
            details: message.details(),
        };
        let envelope = Envelope {
            cluster_id: self.network.cluster_id.to_string(),
            sender: roster.id(),
            target: self.target,
            message,
        };
        let body = postcard::to_stdvec(&(envelope, trailer, sender))
            .map_err(|error| CallError(io::Error::new(io::ErrorKind::InvalidData, error)))?;
        let (mut line, is_reused) = match self.line.take().filter(Line::is_usable) {
            Some(line) => (line, true),
            None => (self.connect().await.map_err(CallError)?, false),
        };
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let frame = request_frame(self.correlation_id, &body);
        self.network.view.counters().on_request_sent(body.len());
        let answer = match exchange(&mut line.stream, &frame, self.correlation_id).await {
            Err(error) if is_reused && is_closed(&error) => {
                // The other one has been started again meanwhile.
                line = self.connect().await.map_err(CallError)?;
                exchange(&mut line.stream, &frame, self.correlation_id).await
            }
            result => result,
        };
        let answer = answer.map_err(CallError)?;
        self.network.view.counters().on_response(answer.len());
        let (answer, responder) = postcard::take_from_bytes(&answer)
            .and_then(|(answer, rest)| Ok((answer, Responder::decode(rest)?)))
            .map_err(|error| CallError(io::Error::new(io::ErrorKind::InvalidData, error)))?;
        match answer {
            // The connection is dropped: the address may be that of another node by now.
            Answer::Refused(reason) => Err(CallError(io::Error::new(
                io::ErrorKind::PermissionDenied,
                reason,
            ))),
            answer => {
                self.network.roster.on_answer(self.target, &responder);
                self.responder = responder;
                self.line = Some(line);
                Ok(answer)
            }
        }
    }

    async fn connect(&self) -> io::Result<Line> {
        let known = || self.network.roster.address(self.target);
        let (host, port) = self.address.clone().or_else(known).ok_or_else(|| {
            io::Error::new(
                io::ErrorKind::NotFound,
                format!("no address of controller {} is known", self.target),
            )
        })?;
        self.network.dialer.dial((host, port)).await
    }

    /// Makes the two nodes known to each other.
    pub(super) async fn ping(mut self) -> io::Result<Responder> {
        let answer = timeout(self.network.lease.limit(), self.call(Message::Ping)).await?;
        answer.map_err(|CallError(error)| error)?;
        Ok(self.responder)
    }

    /// Whether the other one would vote for this node, whose log ends with `last_log_id`.
    pub(super) async fn pre_vote(&mut self, last_log_id: Option<LogId>) -> PreVote {
        match self.call(Message::PreVote(last_log_id)).await {
            Ok(Answer::PreVote(true)) => PreVote::Granted,
            Ok(Answer::Veto) => PreVote::Vetoed,
            _ => PreVote::Refused,
        }
    }

    /// Notes how far the other one is, for DescribeQuorum.
    fn note_progress(&self, index: Option<u64>) {
        let QuorumNetwork { store, view, .. } = &self.network;
        let end_offset = index.map_or(-1, |index| match store.end_offset_at(index) {
            // No entry since the last purge has records: all are in the snapshot.
            -1 if store.purged().is_some_and(|purged| purged.index <= index) => {
                view.metadata_log().log().log_start_offset()
            }
            end_offset => end_offset,
        });
        view.on_voter_progress(self.target, end_offset, now_ms());
    }
}

fn is_closed(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::UnexpectedEof
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::ConnectionAborted
            | io::ErrorKind::BrokenPipe
    )
}

/// Sends a frame and reads the answer to it.
async fn exchange(stream: &mut Stream, frame: &Bytes, correlation_id: i32) -> io::Result<Vec<u8>> {
    let invalid = |text: &str| io::Error::new(io::ErrorKind::InvalidData, text.to_owned());
    stream.write_all(frame).await?;
    let len = usize::try_from(stream.read_i32().await?).unwrap_or(usize::MAX);
    if !(4..=MAX_ANSWER_BYTES).contains(&len) {
        return Err(invalid("the answer has a length that no answer has"));
    }
    if stream.read_i32().await? != correlation_id {
        return Err(invalid("the answer is to another request"));
    }
    let mut body = vec![0; len - 4];
    stream.read_exact(&mut body).await?;
    Ok(body)
}

fn unexpected_answer(answer: &Answer) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{answer:?}"))
}

fn unexpected<E: std::error::Error>(answer: &Answer) -> RPCError<u64, Member, E> {
    CallError(unexpected_answer(answer)).into()
}

impl RaftNetwork<QuorumTypes> for QuorumClient {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<QuorumTypes>,
        _: RPCOption,
    ) -> Result<AppendEntriesResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        let previous = request.prev_log_id;
        let last = request
            .entries
            .last()
            .map(|entry| entry.log_id)
            .or(previous);
        let (term, lease) = (
            request.vote.leader_id().term,
            Arc::clone(&self.network.lease),
        );
        let sent = clock::now();
        match self.call(Message::AppendEntries(request)).await? {
            // An election that this node won before it lost its disk does not make it the leader now.
            Answer::AppendEntries(AppendEntriesResponse::HigherVote(mut vote))
                if vote.leader_id().voted_for() == Some(self.network.roster.id())
                    && vote.leader_id().term > term =>
            {
                vote.committed = false;
                Ok(AppendEntriesResponse::HigherVote(vote))
            }
            // openraft cannot take back what it has counted.
            Answer::AppendEntries(AppendEntriesResponse::Conflict)
                if lease.on_conflict(self.target, term, previous) =>
            {
                Err(CallError(io::Error::other("it has lost entries")).into())
            }
            Answer::AppendEntries(response) => {
                if !matches!(response, AppendEntriesResponse::HigherVote(_)) {
                    lease.on_ack(self.target, term, sent);
                }
                if response.is_success() {
                    lease.on_match(self.target, term, last);
                    self.note_progress(last.map(|last| last.index));
                }
                Ok(response)
            }
            other => Err(unexpected(&other)),
        }
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<QuorumTypes>,
        _: RPCOption,
    ) -> Result<
        InstallSnapshotResponse<u64>,
        RPCError<u64, Member, RaftError<u64, InstallSnapshotError>>,
    > {
        let (vote, sent) = (request.vote, clock::now());
        let last = request.meta.last_log_id.filter(|_| request.done);
        match self.call(Message::InstallSnapshot(request)).await? {
            Answer::InstallSnapshot(response) => {
                // A snapshot may take many leases to send.
                if response.vote <= vote {
                    let (term, lease) = (vote.leader_id().term, &self.network.lease);
                    lease.on_ack(self.target, term, sent);
                    lease.on_match(self.target, term, last);
                }
                Ok(response)
            }
            Answer::SnapshotMismatch(mismatch) => {
                let error = RaftError::APIError(mismatch.into());
                Err(RPCError::RemoteError(RemoteError::new(self.target, error)))
            }
            other => Err(unexpected(&other)),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<u64>,
        _: RPCOption,
    ) -> Result<VoteResponse<u64>, RPCError<u64, Member, RaftError<u64>>> {
        match self.call(Message::Vote(request)).await? {
            Answer::Vote(response) => Ok(response),
            other => Err(unexpected(&other)),
        }
    }

    fn backoff(&self) -> Backoff {
        let first = self.network.retry_backoff;
        let doubled = move |pause: &Duration| Some((*pause * 2).min(MAX_BACKOFF));
        Backoff::new(std::iter::successors(Some(first), doubled))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_connection_and_a_wrong_answer_are_followed_by_a_backoff() {
        let closed = CallError(io::ErrorKind::UnexpectedEof.into());
        for error in [closed.into(), unexpected::<RaftError<u64>>(&Answer::Ping)] {
            assert!(matches!(error, RPCError::Unreachable(_)), "{error}");
        }
    }
}
