//! The client side of the quorum: sends one request at a time to one peer, and connects on demand.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use bytes::Bytes;
use highwater_host::clock::{self, now_ms};
use highwater_host::net::Stream;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::timeout;

use super::dialer::{Connection, Dialer};
use super::history_check::Trailer;
use super::member::Address;
use super::message::{
    ANY_NODE, Answer, Envelope, Message, Responder, SenderInfo, decode_answer, request_frame,
};
use super::node::Node;
use super::types::QuorumTypes;
use crate::raft_id::node_id;

/// The longest answer: none carries more than a vote, the name of a snapshot and the addresses of the controllers.
const MAX_ANSWER_BYTES: usize = 64 << 10;

pub(super) struct QuorumClient {
    pub(super) node: Arc<Node>,
    pub(super) target: u64,
    dialer: Dialer,
    /// A fixed address to call. Without one, the roster is asked for each new connection.
    address: Option<Address>,
    /// The open connection and its address. It is taken out during a request, so that a cancelled request drops it, and
    /// a late answer cannot be mistaken for the next one.
    connection: Option<(Connection, Address)>,
}

impl QuorumClient {
    /// A client for the peer with the Raft id `target`. It connects to `address` or, without one, to wherever the
    /// roster locates the peer at that time.
    pub(super) fn new(node: &Arc<Node>, target: u64, address: Option<Address>) -> Self {
        Self {
            node: Arc::clone(node),
            target,
            dialer: node.dialer.clone(),
            address,
            connection: None,
        }
    }

    /// A client that takes over no connection of the quorum's thread, which would stall whenever that thread is blocked.
    pub(super) fn on_network_threads(node: &Arc<Node>, target: u64) -> Self {
        Self {
            dialer: Dialer::new(&node.roster.settings),
            ..Self::new(node, target, None)
        }
    }

    /// Pings the peer, which thereby learns of this node, and returns what it reports about itself. Times out after a
    /// lease.
    pub(super) async fn ping(mut self) -> io::Result<Responder> {
        let (_, responder) = timeout(self.node.lease.limit(), self.ask(Message::Ping)).await??;
        Ok(responder)
    }

    /// Sends entries or a heartbeat, and records the answer for the lease and for DescribeQuorum. Fails if the follower
    /// has lost entries that it had acknowledged.
    pub(super) async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<QuorumTypes>,
    ) -> io::Result<AppendEntriesResponse<u64>> {
        let previous = request.prev_log_id;
        let last = request.entries.last().map(|it| it.log_id).or(previous);
        let (term, sent) = (request.vote.leader_id().term, clock::now());
        let mut response = match self.call(Message::AppendEntries(request)).await? {
            Answer::AppendEntries(response) => response,
            other => return Err(unexpected(&other)),
        };
        let Node { lease, roster, .. } = &*self.node;
        match &mut response {
            // The peer may remember an election that this node won before it lost its disk. That must not make this
            // node the leader now.
            AppendEntriesResponse::HigherVote(vote) => {
                let is_own = vote.leader_id().voted_for() == Some(roster.id());
                vote.committed &= !is_own || vote.leader_id().term <= term;
            }
            // openraft cannot lower a follower's matched index, so it must not see this conflict.
            AppendEntriesResponse::Conflict if lease.on_conflict(self.target, term, previous) => {
                return Err(io::Error::other(
                    "the other controller has lost log entries that it had acknowledged",
                ));
            }
            _ => lease.on_ack(self.target, term, sent),
        }
        if let Some(last) = last.filter(|_| response.is_success()) {
            lease.on_match(self.target, term, Some(last));
            self.note_progress(last.index);
        }
        Ok(response)
    }

    /// Sends `message` and returns the answer.
    pub(super) async fn call(&mut self, message: Message) -> io::Result<Answer> {
        Ok(self.ask(message).await?.0)
    }

    /// Sends `message`. Logs when the peer stops or starts answering, and marks its process as gone if the connection
    /// is refused.
    async fn ask(&mut self, message: Message) -> io::Result<(Answer, Responder)> {
        let result = self.try_call(message).await;
        let (node, failure) = (&self.node, result.as_ref().err());
        let name = match (&self.address, self.target) {
            // The node runs under another Raft id now, so a failure for its former id is expected.
            (_, id) if failure.is_some() && node.roster.has_duplicate(id) => return result,
            (None, id) => node_id(id).to_string(),
            (Some((host, port)), ANY_NODE) => format!("{host}:{port}"),
            // A failure at an address that a third party named says nothing about the node.
            (Some(_), _) => return result,
        };
        node.reachable.note(&name, failure);
        // Only a refused connection proves that no process listens; any other failure may be the network's.
        if failure.is_none_or(|error| error.kind() == ErrorKind::ConnectionRefused) {
            node.view.set_gone(node_id(self.target), failure.is_some());
        }
        result
    }

    /// Sends `message` with this node's history and profile, and decodes the answer. If a reused connection fails, it
    /// retries once on a new one. A refusal becomes an error of the kind `PermissionDenied`.
    async fn try_call(&mut self, message: Message) -> io::Result<(Answer, Responder)> {
        let Node { roster, view, .. } = &*self.node;
        let trailer = Trailer::of(&message, view.metadata_log(), &self.node.store);
        let sender = SenderInfo {
            profile: roster.profile(),
            voters: roster.membership().get_joint_config().clone(),
            details: message.details(),
        };
        let envelope = Envelope {
            cluster_id: self.node.cluster_id.to_string(),
            sender: roster.id(),
            target: self.target,
            message,
        };
        let body = postcard::to_vec(&(envelope, trailer, sender)).map_err(io::Error::other)?;
        let kept = self
            .connection
            .take()
            .filter(|(connection, _)| connection.is_usable());
        let ((mut connection, mut address), is_reused) = match kept {
            Some(kept) => (kept, true),
            None => (self.connect().await?, false),
        };
        let frame = request_frame(&body);
        view.counters().on_request_sent(body.len());
        let answer = match exchange(&mut connection.stream, &frame).await {
            Err(_) if is_reused => {
                // The peer may have restarted since the connection was last used.
                (connection, address) = self.connect().await?;
                exchange(&mut connection.stream, &frame).await?
            }
            result => result?,
        };
        view.counters().on_response(answer.len());
        // After a refusal the connection is dropped: the address may be that of another node by now.
        let (answer, responder) = decode_answer(&answer)?;
        roster.on_answer(self.target, &address, &responder);
        self.connection = Some((connection, address));
        Ok((answer, responder))
    }

    /// Opens a connection to the peer within one lease, and returns it with the address that was dialled.
    async fn connect(&self) -> io::Result<(Connection, Address)> {
        let (roster, dialer) = (&self.node.roster, &self.dialer);
        let address = (self.address.clone()).or_else(|| roster.address_to_dial(self.target));
        let address = address
            .ok_or_else(|| io::Error::other("the other controller's address is not known"))?;
        let connection = timeout(self.node.lease.limit(), dialer.dial(address.clone())).await??;
        Ok((connection, address))
    }

    /// Records for DescribeQuorum that the peer has the entries up to `index`, as an end offset of the metadata log.
    fn note_progress(&self, index: u64) {
        let Node { store, view, .. } = &*self.node;
        let end_offset = match store.end_offset_at(index) {
            // No entry since the last purge has records: all are in the snapshot.
            -1 if store.purged().is_some_and(|purged| purged.index <= index) => {
                view.metadata_log().log().log_start_offset()
            }
            end_offset => end_offset,
        };
        view.on_voter_progress(self.target, end_offset, now_ms());
    }
}

/// The error for an answer that does not match the kind of its request.
pub(super) fn unexpected(answer: &Answer) -> io::Error {
    io::Error::other(format!(
        "the response type does not match the request: {answer:?}"
    ))
}

/// Writes a request frame, and returns the body of the response without its length and correlation id.
async fn exchange(stream: &mut Stream, frame: &Bytes) -> io::Result<Vec<u8>> {
    stream.write_all(frame).await?;
    let len = usize::try_from(stream.read_i32().await?).unwrap_or(usize::MAX);
    if !(4..=MAX_ANSWER_BYTES).contains(&len) {
        return Err(io::Error::other("the response has an invalid length"));
    }
    let _correlation_id = stream.read_i32().await?;
    let mut body = vec![0; len - 4];
    stream.read_exact(&mut body).await?;
    Ok(body)
}
