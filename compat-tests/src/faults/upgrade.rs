//! A rolling upgrade from an earlier release, and the mishaps that the upgraded cluster then has to survive.

use std::collections::BTreeSet;
use std::path::PathBuf;

use anyhow::{Context, Result};

use super::run::Run;
use crate::cluster::{Cluster, Voters};
use crate::own_tools;
use crate::process::poll;

/// Elections are random, so a node of the new release may lose several in a row.
const ELECTIONS: usize = 6;

/// When the active controller is upgraded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// First; active controllers of the old release are then restarted until a new one leads old ones.
    LeaderFirst,
    /// Last, so that an old one leads new ones.
    LeaderLast,
}

/// Three nodes begin on an old binary and get the one under test, one after the other.
#[derive(Debug, Clone)]
pub struct Upgrade {
    /// The binary of the earlier release.
    pub from: PathBuf,
    /// How the old cluster is founded.
    pub voters: Voters,
    /// When the active controller has its turn.
    pub order: Order,
}

/// An upgrade under way.
struct Upgrading<'a, 'run> {
    run: &'a mut Run<'run>,
    /// The nodes that still run the old binary.
    old: BTreeSet<i32>,
    /// One topic is created after each step, so that the quorum has to commit in every state.
    topics: Vec<String>,
}

impl Upgrade {
    /// Upgrades all nodes, kills the active controller, empties the disk of the next one, and kills another node.
    pub(super) fn carry_out(&self, run: &mut Run<'_>) -> Result<()> {
        let nodes = run.cluster.shape().nodes();
        let mut upgrading = Upgrading {
            run,
            old: nodes.iter().copied().collect(),
            topics: Vec::new(),
        };
        upgrading.change_metadata()?;
        while !upgrading.old.is_empty() {
            upgrading.upgrade_one(self.order)?;
        }

        let leader = upgrading.leader()?;
        upgrading.kill(leader)?;
        let emptied = upgrading.leader()?;
        upgrading.empty_disk(emptied, self.voters)?;
        // Without this node, no majority comes about unless the emptied one votes again.
        let other = nodes.into_iter().find(|&node| node != emptied);
        upgrading.kill(other.context("there is only one node")?)?;
        upgrading.check_topics()
    }
}

impl Upgrading<'_, '_> {
    fn upgrade_one(&mut self, order: Order) -> Result<()> {
        let leader = self.leader()?;
        let old = self.old.iter().copied();
        let node = match order {
            Order::LeaderFirst => old.max_by_key(|&node| node == leader),
            Order::LeaderLast => old.min_by_key(|&node| node == leader),
        };
        let node = node.context("all nodes are upgraded")?;
        self.note("upgrade", node);
        self.run.cluster.upgrade(node)?;
        self.run.restart(node)?;
        self.old.remove(&node);

        if order == Order::LeaderFirst {
            for _ in 0..ELECTIONS {
                let leader = self.leader()?;
                if !self.old.contains(&leader) {
                    break;
                }
                self.note("restart", leader);
                self.run.restart(leader)?;
            }
        }
        let leader = self.leader()?;
        if self.old.contains(&leader) {
            self.note("old leader of new voters", leader);
        } else if !self.old.is_empty() {
            self.note("new leader of old voters", leader);
        }
        self.change_metadata()
    }

    fn kill(&mut self, node: i32) -> Result<()> {
        self.note("kill", node);
        self.run.cluster.kill(node)?;
        self.run.wait_until_led()?;
        self.change_metadata()?;
        self.run.wait_for_progress()?;
        self.run.cluster.start_again(node)?;
        self.run.recover()
    }

    fn empty_disk(&mut self, node: i32, voters: Voters) -> Result<()> {
        self.note("empty disk", node);
        let cluster = &mut *self.run.cluster;
        let lost_directory = cluster.directory_id(node)?;
        cluster.kill(node)?;
        cluster.wipe(node)?;
        if voters == Voters::Formatted {
            cluster.format(node, &["--no-initial-controllers"])?;
        }
        cluster.start_again(node)?;
        self.run.recover()?;
        if voters == Voters::Formatted {
            let id = format!("--controller-id={node}");
            let directory = format!("--controller-directory-id={lost_directory}");
            self.change_voters(&["remove-controller", &id, &directory])?;
            let file = self.run.cluster.node(node)?.write_properties()?;
            let file = file.display().to_string();
            self.change_voters(&["--command-config", &file, "add-controller"])?;
        }
        self.leader()?;
        self.change_metadata()
    }

    /// Runs `metadata-quorum` until it succeeds: a change is refused while the one before it, or an election, goes on.
    fn change_voters(&self, arguments: &[&str]) -> Result<()> {
        let servers = self.run.cluster.bootstrap();
        let arguments = [&["--bootstrap-server", &servers], arguments].concat();
        let mut last = None;
        let changed = poll(Cluster::PATIENCE, || {
            let run = last.insert(own_tools::run("metadata-quorum", &arguments, b""));
            run.as_ref().is_ok_and(|run| run.status == 0).then_some(())
        });
        changed.with_context(|| format!("{arguments:?}: {last:?}"))
    }

    /// The active controller, once every node is a voter that has all that is committed.
    fn leader(&self) -> Result<i32> {
        let cluster = &*self.run.cluster;
        let nodes = cluster.shape().nodes();
        let mut last = None;
        let leader = poll(Cluster::PATIENCE, || {
            let quorum = last.insert(cluster.quorum(nodes[0])).as_ref().ok()?;
            let has_all = |node| quorum.voters.get(node) >= Some(&quorum.high_watermark);
            nodes.iter().all(has_all).then_some(quorum.leader)
        });
        leader.with_context(|| format!("the quorum is not whole: {last:?}"))
    }

    fn change_metadata(&mut self) -> Result<()> {
        let cluster = &*self.run.cluster;
        let topic = format!("after-step-{}", self.topics.len());
        let created = cluster.try_create_topic(&topic, &[&cluster.awake_brokers()], &[]);
        created.with_context(|| format!("create {topic}"))?;
        self.topics.push(topic);
        Ok(())
    }

    fn check_topics(&self) -> Result<()> {
        let cluster = &*self.run.cluster;
        for node in cluster.shape().nodes() {
            for topic in &self.topics {
                poll(Cluster::PATIENCE, || cluster.partition(node, topic, 0).ok())
                    .with_context(|| format!("node {node} has lost the topic {topic}"))?;
            }
        }
        Ok(())
    }

    fn note(&mut self, what: &str, node: i32) {
        self.run.note(what, &format_args!("{what}: node {node}"));
    }
}
