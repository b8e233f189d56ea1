//! What a node counts of its part in the quorum.

use std::sync::atomic::AtomicU64;

use highwater_replication::runtime::metrics::Counter;

/// The counters of a voter or an observer of the metadata log.
#[derive(Debug, Default)]
pub struct QuorumCounters {
    /// Records that it has proposed as leader.
    pub appended_records: Counter,
    /// Records that it has received from a leader.
    pub fetched_records: Counter,
    /// Entries that it has proposed and seen committed.
    pub commits: Counter,
    /// Microseconds from proposing those until they were in effect.
    pub commit_time_us: Counter,
    /// The longest time in ms for which a voter knew of no leader before it learned of one.
    pub longest_election_ms: AtomicU64,
    /// Changes of the metadata that it decided as active controller, and could not apply or write.
    pub failed_changes: Counter,
    /// Leaders that it has elected, as active controller, although they were neither in sync nor eligible.
    pub unclean_elections: Counter,
    /// Requests that it has sent, or got from another controller.
    pub requests: Counter,
    /// Responses to those.
    pub responses: Counter,
    /// Bytes of the messages among these that it has received, without their headers.
    pub bytes_in: Counter,
    /// Bytes of those that it has sent.
    pub bytes_out: Counter,
}

impl QuorumCounters {
    /// Counts a request that this node sends.
    pub fn on_request_sent(&self, bytes: usize) {
        self.requests.add(1);
        self.bytes_out.add(bytes as u64);
    }

    /// Counts the response to one.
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
