//! Where a load goes.

use std::net::SocketAddr;

use anyhow::Result;
use compat_tests::raw::Connection;

/// The `acks` of a produce request.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Acks {
    /// No product waits for a disk or a follower.
    Leader = 1,
    /// All products wait for the followers. Highwater and the floor also wait for the disks.
    All = -1,
}

#[derive(Clone)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) partitions: usize,
    /// They lead the partitions in turn.
    pub(crate) leaders: Vec<SocketAddr>,
    pub(crate) is_by_tls: bool,
    /// With which the load generator writes.
    pub(crate) acks: Acks,
}

impl Topic {
    /// A connection to the leader of a partition.
    pub(crate) fn connect(&self, partition: usize) -> Result<Connection> {
        let leader = self.leaders[partition % self.leaders.len()];
        if self.is_by_tls {
            super::tls::connect(leader)
        } else {
            Connection::open(leader)
        }
    }
}
