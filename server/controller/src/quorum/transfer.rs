//! openraft's network: sends entries and snapshots to a follower over a link of any speed.
//!
//! openraft gives every request the same timeout, and sends no heartbeat while entries or a snapshot are under way. On
//! a slow link a large request would never finish, and the follower would call an election. So openraft's timeouts are
//! off: a transfer gets the time that its link has shown to need, and heartbeats go beside it on a second connection.
//!
//! # Invariants
//! - Every transfer has a time limit, between those of [`SLOW_BYTE`] and [`SLOWEST_BYTE`].
//! - The heartbeats beside a transfer carry no entries and no commit index, and stop when this node's vote changes.
//!
//! # Example
//! With a lease of 1 s, leader 1 sends 100,000 bytes to follower 3 at 100 kbit/s, which takes 8 s. The first attempt
//! gets 1 s + 100,000 × 32 µs = 4.2 s, and times out. The second gets twice that, 8.4 s, and succeeds. All the while 3
//! gets four heartbeats a second, and 1 keeps its lease.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use openraft::error::{InstallSnapshotError, RPCError, RaftError, RemoteError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use tokio::time::{sleep, timeout};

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
    /// Runs `send`, which carries `bytes` of metadata, under a time limit that adapts to the link. Meanwhile it sends
    /// heartbeats with the leader's `vote` on a second connection.
    async fn transfer<T>(
        &mut self,
        vote: Vote,
        bytes: usize,
        send: impl AsyncFnOnce(&mut QuorumClient) -> io::Result<T>,
    ) -> io::Result<T> {
        let node = &self.client.node;
        let beside = QuorumClient::new(node, self.client.target, None);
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
            result = timeout(limit, send(&mut self.client)) => result,
            () = send_heartbeats(beside, vote), if bytes > 0 => Ok(Err(io::Error::other("this node is no longer the quorum leader"))),
        };
        // Neither a heartbeat nor an error, such as a refused connection, says anything about the speed.
        if bytes > 0 && !matches!(result, Ok(Err(_))) {
            self.next_limit = 2 * began.elapsed();
        }
        result?
    }
}

/// Sends empty AppendEntries requests beside a transfer, which keep the follower from calling an election and renew the
/// leader's lease. Returns when `vote` is no longer this node's vote.
async fn send_heartbeats(mut client: QuorumClient, vote: Vote) {
    let lease = client.node.lease.limit();
    loop {
        sleep(lease / HEARTBEATS_IN_LEASE).await;
        if client.node.vote() != vote {
            return;
        }
        let heartbeat = AppendEntriesRequest {
            vote,
            prev_log_id: None,
            entries: Vec::new(),
            leader_commit: None,
        };
        // The client logs a failure, and openraft learns of a newer leader by the answer to the transfer.
        let _ = timeout(lease, client.append_entries(heartbeat)).await;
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
        let answer = self.client.call(Message::Vote(request)).await;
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
