//! The floor: the least that a program can do for the bytes of a produce or fetch load.
//!
//! It is this program again, in a process of its own so that its CPU time is counted as a broker's is. It understands
//! only the requests that the loads send. A topic is a set of folders, which the benchmark makes and removes itself.

mod server;

use std::fs;
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use anyhow::{Context, Result};
pub(crate) use server::serve;
use tempfile::TempDir;

use crate::load::Topic;

/// The one file of records in a partition's folder.
const RECORDS_FILE: &str = "records";
/// A partition with this file is synced before each answer.
const SYNCED_FILE: &str = "synced";

fn partition_dir(dir: &Path, topic: &str, partition: usize) -> PathBuf {
    dir.join(format!("{topic}-{partition}"))
}

/// The running server.
pub(crate) struct Floor {
    process: Child,
    dir: TempDir,
    pub(crate) address: SocketAddr,
}

impl Floor {
    pub(crate) fn start() -> Result<Self> {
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
            address: line.trim().parse().context("the floor did not start")?,
            process,
            dir,
        })
    }

    pub(crate) fn id(&self) -> u32 {
        self.process.id()
    }

    pub(crate) fn partition_dir(&self, topic: &Topic, partition: usize) -> PathBuf {
        partition_dir(self.dir.path(), &topic.name, partition)
    }

    pub(crate) fn create_topic(&self, topic: &Topic, is_synced: bool) -> Result<()> {
        for partition in 0..topic.partitions {
            let dir = self.partition_dir(topic, partition);
            fs::create_dir(&dir)?;
            fs::write(dir.join(RECORDS_FILE), [])?;
            if is_synced {
                fs::write(dir.join(SYNCED_FILE), [])?;
            }
        }
        Ok(())
    }

    pub(crate) fn delete_topic(&self, topic: &Topic) -> Result<()> {
        (0..topic.partitions)
            .try_for_each(|i| Ok(fs::remove_dir_all(self.partition_dir(topic, i))?))
    }
}

impl Drop for Floor {
    fn drop(&mut self) {
        // `wait` closes the server's standard input, which ends it.
        if let Err(error) = self.process.wait() {
            eprintln!("waiting for the floor to end: {error}");
        }
    }
}
