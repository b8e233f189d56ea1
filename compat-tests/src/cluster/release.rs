//! Clusters that begin on the binary of an earlier release, and their formatting.

use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};

use super::{Cluster, ClusterOptions};
use crate::apache_kafka::CLUSTER_ID;
use crate::broker::BrokerKind;
use crate::own_tools;

const DIRECTORY_IDS: [&str; 3] = [
    "b8tRS7h4TJ2Vt43Dp85v2A",
    "L3rJBUegQ1CFZJ0h9LqSTw",
    "UegA3Db5QLSqSZiQL3rJBQ",
];

/// How the controllers of a new cluster learn who votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Voters {
    /// From `controller.quorum.voters`; nothing is formatted.
    Listed,
    /// From `storage format --initial-controllers` (KIP-853), which is given at most three.
    Formatted,
}

impl Cluster {
    /// As [`Cluster::start`], with every node on this binary of Highwater until [`Cluster::upgrade`].
    pub(crate) fn start_release(
        binary: &Path,
        options: &ClusterOptions,
        voters: Voters,
    ) -> Result<Self> {
        let mut cluster = Self::prepare(BrokerKind::Highwater, options)?;
        for member in cluster.nodes.values_mut() {
            member.node.set_binary(Some(binary));
        }
        if voters == Voters::Formatted {
            let mut initial = Vec::new();
            for (id, directory) in cluster.shape.controllers().into_iter().zip(DIRECTORY_IDS) {
                let address = cluster.controller_address(id)?;
                initial.push(format!("{id}@{address}:{directory}"));
            }
            let servers = cluster.bootstrap_controllers();
            for id in cluster.shape.nodes() {
                cluster.set_property(id, "controller.quorum.voters", "")?;
                cluster.set_property(id, "controller.quorum.bootstrap.servers", &servers)?;
                cluster.format(id, &["--initial-controllers", &initial.join(",")])?;
            }
        }
        cluster.start_all()?;
        Ok(cluster)
    }

    /// Has a node run the binary under test from its next start on.
    pub(crate) fn upgrade(&mut self, id: i32) -> Result<()> {
        self.member_mut(id)?.node.set_binary(None);
        Ok(())
    }

    /// Runs `storage format` of a node's own binary on its directory.
    pub(crate) fn format(&self, id: i32, arguments: &[&str]) -> Result<()> {
        let node = self.node(id)?;
        let mut command = Command::new(node.binary()?);
        command.args(["storage", "format", "-t", CLUSTER_ID, "-c"]);
        command.arg(node.write_properties()?).args(arguments);
        let run = own_tools::output(command, b"")?;
        ensure!(run.status == 0, "format node {id}: {}{}", run.out, run.err);
        Ok(())
    }

    /// The id in the `meta.properties` of a node's directory.
    pub(crate) fn directory_id(&self, id: i32) -> Result<String> {
        let text = std::fs::read_to_string(self.data(id)?.join("meta.properties"))?;
        let mut lines = text.lines();
        let found = lines.find_map(|line| line.strip_prefix("directory.id="));
        Ok(found.context("no directory.id")?.to_owned())
    }
}
