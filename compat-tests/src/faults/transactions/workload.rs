//! The client programs (`clients/franz-go/faults`). They reach the brokers through the cluster's network, and print
//! into one pipe, which puts their lines in order.

use std::io::{BufRead, BufReader, PipeWriter, Write as _};
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::NamedTempFile;

use super::history::{Event, History};
use crate::clients::transactions_under_faults;
use crate::cluster::Cluster;
use crate::log_end::log_end;
use crate::process::poll;

pub(super) const PARTITIONS: i32 = 3;
pub(super) const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(4);
/// Clients are nodes of the network, with numbers above those of the brokers.
const FIRST_NUMBER: i32 = 10_000;

/// A running client; it is killed when this is dropped.
pub(super) struct Client {
    pub(super) number: i32,
    pub(super) role: &'static str,
    pub(super) transactional_id: String,
    child: Child,
}

impl Client {
    pub(super) fn signal(&self, signal: Signal) -> Result<()> {
        Ok(kill_process(Pid::from_child(&self.child), signal)?)
    }

    /// It will begin no further transaction.
    pub(super) fn dismiss(&mut self) {
        drop(self.child.stdin.take());
    }

    pub(super) fn end(mut self) -> Result<()> {
        self.dismiss();
        let status = poll(Cluster::PATIENCE, || self.child.try_wait().transpose());
        let status = status.with_context(|| format!("{} does not end", self.role))??;
        ensure!(status.success(), "{} ended with {status}", self.role);
        Ok(())
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.child.kill().ok();
        self.child.wait().ok();
    }
}

pub(super) struct Workload {
    /// `BROKER=PROXY`.
    routes: Vec<String>,
    next_number: i32,
    output: PipeWriter,
    log: NamedTempFile,
    lines: Receiver<(Duration, std::io::Result<String>)>,
    history: Vec<(Duration, Event)>,
}

impl Workload {
    pub(super) fn new(cluster: &mut Cluster) -> Result<Self> {
        let mut routes = Vec::new();
        for id in cluster.shape().brokers() {
            let proxy = cluster.add_client_proxy(id)?;
            routes.push(format!("{}={proxy}", cluster.address(id)?));
        }
        let (input, output) = std::io::pipe()?;
        let (sender, lines) = channel();
        let started = Instant::now();
        std::thread::spawn(move || {
            BufReader::new(input)
                .lines()
                .try_for_each(|line| sender.send((started.elapsed(), line)))
        });
        Ok(Self {
            routes,
            next_number: FIRST_NUMBER,
            output,
            log: NamedTempFile::new()?,
            lines,
            history: Vec::new(),
        })
    }

    /// Without a transactional id it gets a new one.
    pub(super) fn start(
        &mut self,
        cluster: &Cluster,
        role: &'static str,
        transactional_id: Option<&str>,
    ) -> Result<Client> {
        let number = self.next_number;
        self.next_number += 1;
        let transactional_id =
            transactional_id.map_or_else(|| format!("{role}-{number}"), str::to_owned);
        let network = cluster.network()?;
        let child = transactions_under_faults()?
            .args([role, &number.to_string(), &transactional_id])
            .arg(TRANSACTION_TIMEOUT.as_millis().to_string())
            .arg(PARTITIONS.to_string())
            .args(&self.routes)
            // If the test dies, the kernel ends a paused client with its orphaned group.
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(self.output.try_clone()?)
            .stderr(self.log.as_file().try_clone()?)
            .spawn()?;
        network.set_process(number, Some(child.id()));
        Ok(Client {
            number,
            role,
            transactional_id,
            child,
        })
    }

    /// For the events without fields.
    pub(super) fn note(&mut self, event: Event) -> Result<()> {
        Ok(self
            .output
            .write_all(format!("\"{event:?}\"\n").as_bytes())?)
    }

    pub(super) fn history(&mut self) -> Result<&History> {
        for (time, line) in self.lines.try_iter() {
            let line = line?;
            let event =
                serde_json::from_str(&line).with_context(|| format!("a client said {line}"))?;
            self.history.push((time, event));
        }
        Ok(&self.history)
    }

    /// Returns whether the history came to meet the condition.
    pub(super) fn wait_until(&mut self, is_met: impl Fn(&History) -> bool) -> Result<bool> {
        let probe = || {
            self.history()
                .map(|history| is_met(history).then_some(()))
                .transpose()
        };
        Ok(poll(Cluster::PATIENCE, probe).transpose()?.is_some())
    }

    pub(super) fn end_of_log(&self) -> String {
        let log = std::fs::read_to_string(&self.log).unwrap_or_default();
        format!("---- clients:\n{}", log_end(&log, 40))
    }
}
