//! The counters behind a node's metrics of the quorum.

use std::sync::atomic::AtomicU64;

use highwater_replication::runtime::metrics::Counter;

/// The counters of a voter or an observer of the metadata log.
#[derive(Debug, Default)]
pub struct QuorumCounters {
    /// Records that this node has proposed as the leader.
    pub appended_records: Counter,
    /// Records that this node has received from a leader.
    pub fetched_records: Counter,
    /// Entries that this node has proposed and seen committed.
    pub commits: Counter,
    /// Total microseconds from proposing those entries until they were applied.
    pub commit_time_us: Counter,
    /// The longest time in ms for which a voter knew of no leader before it learned of one.
    pub longest_election_ms: AtomicU64,
    /// Metadata changes that this node decided as the active controller, and could not apply or write.
    pub failed_changes: Counter,
    /// Leaders that this node has elected although they were neither in sync nor eligible.
    pub unclean_elections: Counter,
    /// Requests that this node has sent, or received from another controller.
    pub requests: Counter,
    /// Responses to those requests.
    pub responses: Counter,
    /// Bytes of the received requests and responses, without their headers.
    pub bytes_in: Counter,
    /// Bytes of the sent requests and responses, without their headers.
    pub bytes_out: Counter,
}

impl QuorumCounters {
    pub fn on_request_sent(&self, bytes: usize) {
        self.requests.add(1);
        self.bytes_out.add(bytes as u64);
    }

    pub fn on_response(&self, bytes: usize) {
        self.responses.add(1);
        self.bytes_in.add(bytes as u64);
    }

    /// Counts a request that this node has answered.
    pub(crate) fn on_served(&self, request_bytes: usize, response_bytes: usize) {
        self.requests.add(1);
        self.responses.add(1);
        self.bytes_in.add(request_bytes as u64);
        self.bytes_out.add(response_bytes as u64);
    }
}
