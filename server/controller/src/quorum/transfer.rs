//! openraft's way to another controller, over a link of any speed.
//!
//! openraft gives every request the same time, and sends no heartbeat while entries or a snapshot are under way. So its
//! time limits are off: a transfer gets the time that its link has shown to need, and heartbeats go beside it on a
//! second connection.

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

/// How long a controller waits that could not reach another, at most.
const MAX_BACKOFF: Duration = Duration::from_millis(500);
/// A first attempt gets this for each byte, which is 250 kbit/s. One that is given up too early is not only wasted: its
/// bytes are still sent, and crowd out the heartbeats.
const SLOW_BYTE: Duration = Duration::from_micros(32);
/// What a byte takes on a link that just carries the heartbeats. No transfer gets more time than this gives it.
const SLOWEST_BYTE: Duration = Duration::from_millis(1);

type Reply<T, E = RaftError<u64>> = Result<T, RPCError<u64, Member, E>>;

impl RaftNetworkFactory<QuorumTypes> for Arc<Node> {
    type Network = Link;

    async fn new_client(&mut self, target: u64, _: &Member) -> Link {
        Link {
            client: QuorumClient::new(self, target, None),
            patience: Duration::ZERO,
        }
    }
}

pub(super) struct Link {
    client: QuorumClient,
    /// Twice what the last transfer took, whether it was answered or given up. Buffers hide how far a transfer is, so
    /// only its end tells a slow connection from a dead one.
    patience: Duration,
}

impl Link {
    /// Lets `send` transfer so many bytes of metadata for the leader with this `vote`.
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
        let limit = self.patience.clamp(at(SLOW_BYTE), at(SLOWEST_BYTE));
        // A link that is down must not be taken for a slow one.
        if limit > 2 * shortest {
            timeout(shortest, self.client.call(Message::Ping)).await??;
        }
        let began = clock::now();
        let result = tokio::select! {
            biased;
            result = timeout(limit, send(&mut self.client)) => result,
            () = send_heartbeats(beside, vote), if bytes > 0 => Ok(Err(io::Error::other("this node leads no more"))),
        };
        // Neither a heartbeat nor an error, such as a refused connection, says anything about the speed.
        if bytes > 0 && !matches!(result, Ok(Err(_))) {
            self.patience = 2 * began.elapsed();
        }
        result?
    }
}

/// Keeps a follower from calling an election, and the leader's lease alive. Returns when `vote` is this node's no more.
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

/// Always `Unreachable`: after any other error openraft retries without a backoff.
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
