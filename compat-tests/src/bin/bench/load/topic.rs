//! Where a load goes.

use std::net::SocketAddr;

use anyhow::Result;
use compat_tests::raw::Connection;

#[derive(Clone)]
pub(crate) struct Topic {
    pub(crate) name: String,
    pub(crate) partitions: usize,
    /// They lead the partitions in turn.
    pub(crate) leaders: Vec<SocketAddr>,
    pub(crate) is_by_tls: bool,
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
