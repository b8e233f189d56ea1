//! Runs the nodes of a cluster: starts them, starts one again when a user asks, and stops them all.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::process::ExitCode;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::{Instant, interval, sleep_until, timeout};

use super::children::{Node, NodeEvent};
use super::control::{Control, Replies, Reply, StartRequest};
use super::outage::{Outages, PROBE_INTERVAL};
use super::output::{End, Output};
use super::plan::{FIRST_DEDICATED_ID, NodePlan};
use super::settle::Settling;
use crate::cli::signals::StopSignals;
use crate::cli::{FAILURE, in_full};

/// How long the nodes may take to stop; longer than a controlled shutdown with its retries.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a node that seems to run is watched before a request to start it is answered: the line before in a script
/// may have sent it a signal.
const SIGNAL_DELAY: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Starting,
    Ready,
    Stopping,
}

struct Child {
    node: Node,
    phase: Phase,
    /// Where a node says why it has failed.
    last_line: String,
    /// The requests for which this process was started, or that came while it was starting.
    until_ready: Vec<Replies>,
    /// The requests that came later, each with the time at which the node counts as running if it is not stopping.
    until_ended: Vec<(Instant, Replies)>,
}

pub(super) struct Supervisor<'a> {
    nodes: &'a [NodePlan],
    cluster_id: &'a str,
    log_filter: Option<&'a str>,
    output: Output,
    outages: Outages<'a>,
    children: BTreeMap<u16, Child>,
    /// The nodes that have not yet become ready or ended for the first time. The banner waits for them.
    starting: BTreeSet<u16>,
    /// Whether any broker has ever been ready.
    has_served: bool,
    sender: mpsc::Sender<NodeEvent>,
    events: mpsc::Receiver<NodeEvent>,
}

impl<'a> Supervisor<'a> {
    pub(super) fn new(
        nodes: &'a [NodePlan],
        cluster_id: &'a str,
        log_filter: Option<&'a str>,
        output: Output,
    ) -> Self {
        let (sender, events) = mpsc::channel(64);
        Self {
            nodes,
            cluster_id,
            log_filter,
            output,
            outages: Outages::new(nodes),
            children: BTreeMap::new(),
            starting: nodes.iter().map(|node| node.id).collect(),
            has_served: false,
            sender,
            events,
        }
    }

    /// Starts all nodes, and reports what becomes of them until a signal comes or none is left. When they have started,
    /// it runs `settling`, and prints the `banner` for their pids and for whether they log to files.
    pub(super) async fn serve(
        &mut self,
        mut control: Control,
        signals: &mut StopSignals,
        settling: &Settling<'_>,
        banner: impl Fn(&BTreeMap<u16, u32>, bool) -> String,
    ) -> anyhow::Result<ExitCode> {
        for node in self.nodes {
            self.start(node, Vec::new())?;
        }
        let (mut settled, mut has_banner) = (pin!(settling.run()), false);
        let mut ticks = interval(PROBE_INTERVAL);
        while !self.is_over() {
            let due = self.next_answer();
            let is_settling = !has_banner && self.starting.is_empty() && self.has_served;
            let can_answer =
                self.outages.has_majority() && self.outages.running().any(|node| node.is_broker);
            let settled = async {
                if can_answer {
                    settled.as_mut().await
                } else {
                    settling.given_up()
                }
            };
            tokio::select! {
                received = signals.next() => {
                    self.output.say(&format!("{}: stopping", received.name));
                    return Ok(ExitCode::SUCCESS);
                }
                Some(event) = self.events.recv() => self.on_event(event),
                Some(request) = control.requests.recv() => self.on_request(&request),
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => self.answer_for_running(),
                _ = ticks.tick() => self.on_tick(),
                settled = settled, if is_settling => {
                    has_banner = true;
                    settled.lines.iter().for_each(|line| self.output.say(line));
                    let pids = self.children.iter().map(|(id, child)| (*id, child.node.pid));
                    let banner = banner(&pids.collect(), self.output.has_log_files());
                    self.output.on_banner(&banner, settled.metadata_offset);
                }
            }
        }
        self.output.say("no broker is left running");
        Ok(ExitCode::from(FAILURE))
    }

    /// Dedicated controllers wait for their brokers to return, unless those have failed to start.
    fn is_over(&self) -> bool {
        let mut running = self.outages.running();
        !running.any(|node| node.is_broker || self.has_served)
    }

    fn start(&mut self, plan: &NodePlan, until_ready: Vec<Replies>) -> anyhow::Result<()> {
        let child = Child {
            node: Node::start(plan, self.cluster_id, self.log_filter, &self.sender)?,
            phase: Phase::Starting,
            last_line: String::new(),
            until_ready,
            until_ended: Vec::new(),
        };
        self.children.insert(plan.id, child);
        self.outages.on_started(plan.id);
        Ok(())
    }

    fn start_for(&mut self, node: &NodePlan, requests: &[Replies]) {
        if let Err(error) = self.start(node, requests.to_vec()) {
            reply(requests, || Reply::Failed(in_full(&error)));
        }
    }

    fn on_event(&mut self, event: NodeEvent) {
        let id = event.id();
        let node = self.nodes.iter().find(|node| node.id == id);
        let Some((node, child)) = node.zip(self.children.get_mut(&id)) else {
            return;
        };
        match event {
            NodeEvent::Logged { event, .. } => {
                child.last_line.clone_from(&event.line);
                self.output.on_logged(node, &event, self.has_outage());
            }
            NodeEvent::Ready { line, .. } => {
                child.phase = Phase::Ready;
                self.starting.remove(&id);
                self.has_served |= node.is_broker;
                self.output.on_ready(node, &line);
                let ready = format!(
                    "{} is ready on {}, pid {}",
                    node.name, node.address, child.node.pid
                );
                reply(&std::mem::take(&mut child.until_ready), || {
                    Reply::Ready(ready.clone())
                });
            }
            NodeEvent::Stopping { .. } => child.phase = Phase::Stopping,
            NodeEvent::Exited { status, .. } => self.on_exited(node, &End::Exited(status)),
        }
    }

    fn on_exited(&mut self, node: &NodePlan, end: &End) {
        // While the node still counts as a child, whose closed port is no news.
        self.probe();
        let Some(child) = self.children.remove(&node.id) else {
            return;
        };
        // This removes the pid file, which must be gone before the end is told and the next process writes its own.
        drop(child.node);
        reply(&child.until_ready, || {
            let (name, how, line) = (&node.name, end.in_short(), &child.last_line);
            Reply::Failed(format!(
                "{name} has ended before it was ready ({how}). Its last line: {line}"
            ))
        });
        self.starting.remove(&node.id);
        self.outages.on_exited(node.id);
        let requests = Vec::from_iter(child.until_ended.into_iter().map(|(_, replies)| replies));
        let is_last = self.is_over() && requests.is_empty();
        self.output.on_ended(node, end, &self.outages, is_last);
        if !requests.is_empty() {
            self.start_for(node, &requests);
        }
    }

    fn on_request(&mut self, request: &StartRequest) {
        let replies = std::slice::from_ref(&request.replies);
        let nodes = match named(self.nodes, &request.nodes) {
            Ok(nodes) => nodes,
            Err(refusal) => return reply(replies, || Reply::Refused(refusal.clone())),
        };
        self.probe();
        for node in nodes {
            match self.children.get_mut(&node.id) {
                Some(child) if child.phase == Phase::Starting => {
                    child.until_ready.extend_from_slice(replies)
                }
                Some(child) => {
                    let due = Instant::now() + SIGNAL_DELAY;
                    child.until_ended.push((due, request.replies.clone()));
                }
                None if self.outages.is_down(node.id) => self.start_for(node, replies),
                None => reply(replies, || {
                    Reply::Failed(format!(
                        "something listens on {}, the address of {}. If you have started that node by hand, stop it first",
                        node.address, node.name
                    ))
                }),
            }
        }
        if !self.outages.has_majority() {
            let down = self
                .nodes
                .iter()
                .filter(|node| node.is_controller && self.outages.is_down(node.id));
            let down = Vec::from_iter(down.map(|node| node.name.as_str())).join(", ");
            let text = format!(
                "A broker becomes ready only when a majority of the controllers runs. These are down: {down}"
            );
            reply(replies, || Reply::Waiting(text.clone()));
        }
    }

    /// When the next request for a node that is running has to be answered.
    fn next_answer(&self) -> Option<Instant> {
        let ready = self
            .children
            .values()
            .filter(|child| child.phase == Phase::Ready);
        ready
            .filter_map(|child| Some(child.until_ended.first()?.0))
            .min()
    }

    fn answer_for_running(&mut self) {
        let now = Instant::now();
        for node in self.nodes {
            let child = self.children.get_mut(&node.id);
            let Some(child) = child.filter(|child| child.phase == Phase::Ready) else {
                continue;
            };
            let due = child.until_ended.extract_if(.., |(due, _)| *due <= now);
            let requests = Vec::from_iter(due.map(|(_, replies)| replies));
            reply(&requests, || {
                Reply::Ready(format!(
                    "{} is already running, pid {}",
                    node.name, child.node.pid
                ))
            });
        }
    }

    fn on_tick(&mut self) {
        self.probe();
        self.output
            .on_tick(self.has_outage(), self.outages.has_majority());
    }

    /// Whether a node is down, stopping, or starting again.
    fn has_outage(&self) -> bool {
        self.nodes
            .iter()
            .any(|node| match self.children.get(&node.id) {
                Some(child) => child.phase != Phase::Ready && !self.starting.contains(&node.id),
                None => self.outages.is_down(node.id),
            })
    }

    /// Reports the nodes that the user has started or ended by hand.
    fn probe(&mut self) {
        while let Some(node) = self.outages.probe(|id| self.children.contains_key(&id)) {
            if self.outages.is_down(node.id) {
                let is_last = self.is_over();
                self.output
                    .on_ended(node, &End::PortClosed, &self.outages, is_last);
            } else {
                self.output.on_started_by_hand(node);
            }
        }
    }

    /// Stops all nodes and waits for them; a second signal or too long a wait ends this process, and with it their stdin.
    pub(super) async fn stop(mut self, signals: &mut StopSignals) {
        let stopping_since = Instant::now();
        self.output.on_stopping();
        let line = tokio::select! {
            stopped = timeout(STOP_TIMEOUT, self.stop_children()) => match stopped {
                Ok(()) => "stopped",
                Err(_) => "some brokers are still stopping; not waiting for them",
            },
            _ = signals.next_on_purpose(stopping_since) => "not waiting for the brokers",
        };
        self.output.say(line);
    }

    async fn stop_children(&mut self) {
        while !self.children.is_empty() {
            // Dedicated controllers stop last, because a broker's controlled shutdown needs them.
            let has_brokers = self.children.keys().any(|id| *id < FIRST_DEDICATED_ID);
            for (id, child) in &mut self.children {
                if *id < FIRST_DEDICATED_ID || !has_brokers {
                    child.node.stop();
                }
            }
            match self.events.recv().await {
                Some(NodeEvent::Exited { id, .. }) => drop(self.children.remove(&id)),
                Some(logged @ NodeEvent::Logged { .. }) => self.on_event(logged),
                Some(NodeEvent::Ready { .. } | NodeEvent::Stopping { .. }) => {}
                None => return,
            }
        }
    }
}

/// The nodes that a user means by `names`, or a sentence about the first that is none.
fn named<'a>(nodes: &'a [NodePlan], names: &[String]) -> Result<Vec<&'a NodePlan>, String> {
    let find = |name: &String| {
        let is_meant = |node: &&NodePlan| node.name == *name || name.parse() == Ok(node.id);
        nodes.iter().find(is_meant).ok_or_else(|| {
            let all = Vec::from_iter(nodes.iter().map(|node| node.name.as_str()));
            format!(
                "the running cluster has no node '{name}', only {}",
                all.join(", ")
            )
        })
    };
    names.iter().map(find).collect()
}

fn reply(requests: &[Replies], reply: impl Fn() -> Reply) {
    for replies in requests {
        // The user may have given up waiting.
        let _ = replies.send(reply());
    }
}
