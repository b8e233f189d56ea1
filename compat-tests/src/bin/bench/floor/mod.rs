//! The floor: the least that a program can do for the bytes of a produce or fetch load.
//!
//! Each of its nodes is this program again, in a process of its own so that its CPU time is counted as a broker's is.
//! It understands only the requests that the loads send. A topic is a set of folders, which the benchmark makes and
//! removes itself.

mod bootstrap;
mod server;

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result, ensure};
use bytes::Buf;
pub(crate) use server::serve;
use tempfile::TempDir;

use crate::load::Topic;

/// The one file of records in a partition's folder.
const RECORDS_FILE: &str = "records";

fn partition_dir(dir: &Path, topic: &str, partition: usize) -> PathBuf {
    dir.join(format!("{topic}-{partition}"))
}

/// Where a node listens. It prints this as one line, and reads such a line for each node.
#[derive(Clone, Copy, PartialEq)]
struct Addresses {
    for_clients: SocketAddr,
    /// What arrives here is not forwarded.
    for_leaders: SocketAddr,
}

impl Addresses {
    fn line(self) -> String {
        format!("{} {}", self.for_clients, self.for_leaders)
    }

    fn parse(line: &str) -> Result<Self> {
        let (clients, leaders) = line.trim().split_once(' ').context("no addresses")?;
        Ok(Self {
            for_clients: clients.parse()?,
            for_leaders: leaders.parse()?,
        })
    }
}

/// Running nodes, each of which has a copy of every partition.
pub(crate) struct Floor(Vec<Node>);

impl Floor {
    pub(crate) fn start(nodes: usize) -> Result<Self> {
        let mut nodes: Vec<Node> = (0..nodes).map(|_| Node::start()).collect::<Result<_>>()?;
        let lines: String = nodes.iter().map(|it| it.addresses.line() + "\n").collect();
        for node in &mut nodes {
            writeln!(node.process.stdin.as_mut().context("no pipe")?, "{lines}")?;
        }
        Ok(Self(nodes))
    }

    pub(crate) fn addresses(&self) -> Vec<SocketAddr> {
        self.0.iter().map(|it| it.addresses.for_clients).collect()
    }

    pub(crate) fn pids(&self) -> Vec<u32> {
        self.0.iter().map(|node| node.process.id()).collect()
    }

    /// On the first node.
    pub(crate) fn partition_dir(&self, topic: &Topic, partition: usize) -> PathBuf {
        partition_dir(self.0[0].dir.path(), &topic.name, partition)
    }

    pub(crate) fn create_topic(&self, topic: &Topic) -> Result<()> {
        for dir in self.0.iter().flat_map(|node| node.dirs(topic)) {
            fs::create_dir(&dir)?;
            fs::write(dir.join(RECORDS_FILE), [])?;
        }
        Ok(())
    }

    /// Fails unless all nodes have the same number.
    pub(crate) fn count_records(&self, topic: &Topic) -> Result<i64> {
        let of_node = |node: &Node| node.dirs(topic).map(|dir| count_records(&dir)).sum();
        let counts = self.0.iter().map(of_node).collect::<Result<Vec<i64>>>()?;
        ensure!(
            counts.iter().all(|count| *count == counts[0]),
            "the copies have {counts:?} records"
        );
        Ok(counts[0])
    }

    pub(crate) fn delete_topic(&self, topic: &Topic) -> Result<()> {
        let mut dirs = self.0.iter().flat_map(|node| node.dirs(topic));
        Ok(dirs.try_for_each(fs::remove_dir_all)?)
    }
}

fn count_records(partition_dir: &Path) -> Result<i64> {
    const LENGTH_AT: usize = 8;
    const COUNT_AT: usize = 57;
    let batches = fs::read(partition_dir.join(RECORDS_FILE))?;
    let int32 = |at: usize| batches.get(at..).unwrap_or_default().try_get_i32();
    let (mut at, mut records) = (0, 0);
    while at < batches.len() {
        records += i64::from(int32(at + COUNT_AT)?);
        at += LENGTH_AT + 4 + usize::try_from(int32(at + LENGTH_AT)?)?;
    }
    Ok(records)
}

struct Node {
    process: Child,
    dir: TempDir,
    addresses: Addresses,
}

impl Node {
    fn start() -> Result<Self> {
        let dir = TempDir::new()?;
        let mut process = Command::new("/proc/self/exe")
            .arg("--serve-floor")
            .arg(dir.path())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let mut line = String::new();
        BufReader::new(process.stdout.take().context("no pipe")?).read_line(&mut line)?;
        Ok(Self {
            addresses: Addresses::parse(&line).context("the floor did not start")?,
            process,
            dir,
        })
    }

    fn dirs(&self, topic: &Topic) -> impl Iterator<Item = PathBuf> {
        (0..topic.partitions).map(|index| partition_dir(self.dir.path(), &topic.name, index))
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // `wait` closes the server's standard input, which ends it.
        if let Err(error) = self.process.wait() {
            eprintln!("waiting for the floor to end: {error}");
        }
    }
}
