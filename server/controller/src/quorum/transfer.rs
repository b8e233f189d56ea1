//! openraft's network: sends entries and snapshots to a follower over a link of any speed.
//!
//! openraft gives every request the same timeout. On a slow link a large request would never finish, and on a slow disk
//! none. So openraft's timeouts are off: a request gets the time that its link and the receiver's disk have shown to
//! need. Meanwhile [bare heartbeats](super::heartbeats) go beside it on a second connection.
//!
//! # Invariants
//! - Every transfer has a time limit for the link, between those of [`SLOW_BYTE`] and [`SLOWEST_BYTE`].
//! - A request ends when this node's vote changes.
//!
//! # Example
//! With a lease of 1 s, leader 1 sends 100,000 bytes to follower 3 at 100 kbit/s, which takes 8 s. The first attempt
//! gets 1 s + 100,000 × 32 µs = 4.2 s, and times out. The second gets twice that, 8.4 s, and succeeds. All the while 3
//! gets three heartbeats a second, and 1 keeps its lease.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use tokio::time::{sleep_until, timeout};

use super::leading::HEARTBEATS_IN_LEASE;
use super::member::Member;
use super::message::{Answer, Message};
use super::network::{QuorumClient, unexpected};
use super::node::Node;
use super::types::{QuorumTypes, Vote, records_of};

/// The longest pause before openraft retries an unreachable peer.
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// The least time that a transfer gets for each byte: 250 kbit/s. An attempt that is given up too early is worse than
/// wasted, since its bytes are still sent and crowd out the heartbeats.
const SLOW_BYTE: Duration = Duration::from_micros(32);
/// The most time that a transfer gets for each byte: that of a link that barely carries the heartbeats.
const SLOWEST_BYTE: Duration = Duration::from_millis(1);

type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, Member, E>>;

impl RaftNetworkFactory<QuorumTypes> for Arc<Node> {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &Member) -> Link {
        Link {
            client: QuorumClient::new(self, target, None),
            next_limit: Duration::ZERO,
        }
    }
}

/// openraft's connection to one peer.
pub(super) struct Link {
    client: QuorumClient,
    /// The time limit for the next transfer, before clamping: twice what the last one took, whether it was answered or
    /// timed out. Socket buffers hide a transfer's progress, so only its end tells a slow link from a dead one.
    next_limit: Duration,
}

impl Link {
    /// Runs `send`, which carries this node's `vote` and `bytes` of metadata, under a time limit that adapts to the link
    /// and to the peer's disk.
    async fn transfer<T>(
        &mut self,
        vote: Vote,
        bytes: usize,
        send: impl AsyncFnOnce(&mut QuorumClient) -> io::Result<T>,
    ) -> io::Result<T> {
        let (node, target) = (Arc::clone(&self.client.node), self.client.target);
        let shortest = node.lease.limit().min(node.roster.settings.request_timeout);
        let at = |byte: Duration| shortest + byte * u32::try_from(bytes).unwrap_or(u32::MAX);
        let limit = self.next_limit.clamp(at(SLOW_BYTE), at(SLOWEST_BYTE));
        // Ping before a long transfer, so that a link that is down is not taken for a slow one.
        if limit > 2 * shortest {
            timeout(shortest, self.client.call(Message::Ping)).await??;
        }
        let began = clock::now();
        let result = tokio::select! {
            biased;
            result = send(&mut self.client) => result,
            error = until_given_up(&node, target, vote, began + limit) => Err(error),
        };
        let failure = result.as_ref().err().map(io::Error::kind);
        (node.lease).set_refused_by(target, failure == Some(ErrorKind::PermissionDenied));
        // Neither a heartbeat nor an error, such as a refused connection, says anything about the speed.
        if bytes > 0 && (failure.is_none() || began.elapsed() >= limit) {
            self.next_limit = 2 * began.elapsed();
        }
        result
    }
}

/// Waits until `vote` is no longer this node's vote, or until `deadline` and the time for the disk of `target` have
/// passed. Asking again any sooner would only queue more work for that disk.
async fn until_given_up(node: &Node, target: u64, vote: Vote, deadline: Instant) -> io::Error {
    loop {
        let (now, end) = (clock::now(), deadline + node.time_for_disk_of(target));
        if now >= end {
            return ErrorKind::TimedOut.into();
        }
        sleep_until(end.min(now + node.lease.limit() / HEARTBEATS_IN_LEASE)).await;
        if node.vote() != vote {
            return io::Error::other("the election or the leadership of this node has ended");
        }
    }
}

/// Wraps any failure as `Unreachable`, the only error after which openraft backs off before it retries.
fn unreachable<E: std::error::Error>(error: io::Error) -> RPCError<u64, Member, E> {
    Unreachable::new(&error).into()
}

impl RaftNetwork<QuorumTypes> for Link {
    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<QuorumTypes>,
        _: RPCOption,
    ) -> Reply<AppendEntriesResponse<u64>> {
        let records = request.entries.iter().filter_map(records_of);
        let (vote, bytes) = (request.vote, records.map(|it| it.batches.len()).sum());
        let send = async |client: &mut QuorumClient| client.append_entries(request).await;
        self.transfer(vote, bytes, send).await.map_err(unreachable)
    }

    async fn install_snapshot(
        &mut self,
        request: InstallSnapshotRequest<QuorumTypes>,
        _: RPCOption,
    ) -> Reply<InstallSnapshotResponse<u64>, RaftError<u64, InstallSnapshotError>> {
        let (vote, bytes, sent) = (request.vote, request.data.len(), clock::now());
        let last = request.meta.last_log_id.filter(|_| request.done);
        let message = Message::InstallSnapshot(request);
        let send = async |client: &mut QuorumClient| client.call(message).await;
        let answer = self.transfer(vote, bytes, send).await;
        let QuorumClient { node, target, .. } = &self.client;
        match answer.map_err(unreachable)? {
            Answer::InstallSnapshot(response) => {
                if response.vote <= vote {
                    node.lease.on_ack(*target, vote.leader_id().term, sent);
                    node.lease.on_match(*target, vote.leader_id().term, last);
                }
                Ok(response)
            }
            Answer::SnapshotMismatch(mismatch) => {
                Err(RemoteError::new(*target, RaftError::APIError(mismatch.into())).into())
            }
            other => Err(unreachable(unexpected(&other))),
        }
    }

    async fn vote(&mut self, request: VoteRequest<u64>, _: RPCOption) -> Reply<VoteResponse<u64>> {
        let vote = request.vote;
        let send = async |client: &mut QuorumClient| client.call(Message::Vote(request)).await;
        let answer = self.transfer(vote, 0, send).await;
        match answer.map_err(unreachable)? {
            Answer::Vote(response) => Ok(response),
            other => Err(unreachable(unexpected(&other))),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(self.client.node.pauses(MAX_BACKOFF))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_closed_connection_and_a_wrong_answer_are_followed_by_a_backoff() {
        let closed = io::ErrorKind::UnexpectedEof.into();
        for error in [closed, unexpected(&Answer::Ping)].map(unreachable::<RaftError<u64>>) {
            assert!(matches!(error, RPCError::Unreachable(_)), "{error}");
        }
    }
}
