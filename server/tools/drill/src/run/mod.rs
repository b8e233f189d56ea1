//! One run: a cluster, and the application, which is fed, watched and restarted while the drill waits.

mod process;

use std::time::Duration;

use anyhow::{Result, ensure};
use highwater_cluster_client::admin::TopicPartition;
use highwater_diagnosis::text::duration;
use serde_json::json;
use tokio::time::Instant;

use crate::application::{Application, Finished};
use crate::arguments::DrillArguments;
use crate::cluster::Cluster;
use crate::feed::Feed;
use crate::input::Input;
use crate::observer::Observer;
use crate::pace::{CLIENT_INTERVAL, Clock, Pace, Standing, wall_ms};
use crate::requests::Log;
use crate::story::Event;

/// How often the output and the offsets are read when no request suggests a change.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// So many exits before the first fetch end a run.
pub(crate) const FAILED_STARTS: usize = 5;
/// After so many exits, new output is not progress: the application may repeat itself with each start.
const MANY_EXITS: usize = 10;
/// Writes beyond this many for each input record are not progress, unless they add new output.
const MANY_WRITES: i64 = 10;

pub(crate) const MISSED: &str = "the application did not send the request for this fault";

/// Why a run has ended before its last step.
#[derive(Debug)]
pub(crate) enum Halt {
    Stuck(String),
    NotReached(&'static str),
    /// The whole input has passed without the request that the fault needs.
    Missed,
    Failed(anyhow::Error),
}

impl From<anyhow::Error> for Halt {
    fn from(error: anyhow::Error) -> Self {
        Self::Failed(error)
    }
}

/// Numbers that grow while the application works. Each is bounded, so that no wait lasts forever.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Progress {
    fetched: i64,
    written: i64,
    output: usize,
    committed: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    NotStarted,
    Running,
    /// It has been sent a signal, and will be started again.
    Signalled,
    Finished,
    RestartAt(Duration),
    Stopped,
}

pub(crate) struct Run<'a> {
    /// Declared before the cluster, so that it ends first.
    pub(crate) application: Application,
    pub(crate) cluster: Cluster,
    pub(crate) arguments: &'a DrillArguments,
    pub(crate) input: &'a Input,
    pub(crate) log: Log,
    pub(crate) events: Vec<Event>,
    pub(crate) seen: Observer,
    /// The result of `--check`, if it has run since the last progress.
    pub(crate) check: Option<Finished>,
    /// Its timing grows with what this run shows.
    pub(crate) pace: Pace,
    /// Whether an exit with an error ends the run.
    pub(crate) must_not_crash: bool,
    /// Whether there has been a fault that no request shows.
    pub(crate) has_timed_fault: bool,
    /// Whether the application has work in hand: a held request, or records just fetched. Its exit drops that.
    pub(crate) is_holding: bool,
    pub(crate) fed: Feed<'a>,
    fed_at: Duration,
    phase: Phase,
    clock: Clock,
    progress: Progress,
    progress_at: Duration,
    /// The time of the last new output or input.
    output_at: Duration,
    committed_at: Option<Duration>,
    looked_at: Duration,
    /// Keeps a large output from being read all the time.
    next_look: Instant,
    checked_at: Duration,
    has_check_passed: bool,
    has_news: bool,
}

impl<'a> Run<'a> {
    /// Starts a cluster with the topics, and runs `--reset`.
    pub(crate) async fn new(
        arguments: &'a DrillArguments,
        input: &'a Input,
        pace: Pace,
    ) -> Result<Self> {
        let cluster = Cluster::start(arguments, &arguments.records).await?;
        let mut existing =
            Vec::from_iter(cluster.partitions().await?.into_iter().map(|it| it.topic));
        let inputs = input.0.iter().map(|topic| (&topic.name, topic.partitions));
        for (topic, partitions) in inputs.chain(arguments.output.iter().map(|name| (name, 1))) {
            if !existing.contains(topic) {
                let body = json!({ "topic": topic, "partitions": partitions });
                cluster.call("create_topic", body).await?;
                existing.push(topic.clone());
            }
        }
        let application = Application::new(&arguments.command, &cluster.addresses)?;
        if let Some(script) = &arguments.reset {
            let reset = application.run("--reset", script, pace.patience()).await?;
            ensure!(
                reset.is_success,
                "the command of --reset failed: {}",
                reset.output.join(" ")
            );
        }
        Ok(Self {
            application,
            cluster,
            arguments,
            input,
            log: Log::default(),
            events: Vec::new(),
            seen: Observer::default(),
            check: None,
            pace,
            must_not_crash: false,
            has_timed_fault: false,
            is_holding: false,
            fed: Feed::new(input),
            fed_at: Duration::ZERO,
            phase: Phase::NotStarted,
            clock: Clock::start(),
            progress: Progress::default(),
            progress_at: Duration::ZERO,
            output_at: Duration::ZERO,
            committed_at: None,
            looked_at: Duration::ZERO,
            next_look: Instant::now(),
            checked_at: Duration::ZERO,
            has_check_passed: false,
            has_news: false,
        })
    }

    pub(crate) fn note(&mut self, text: impl Into<String>) {
        self.events.push(Event {
            after: self.log.last,
            time: wall_ms(),
            text: text.into(),
        });
    }

    pub(crate) fn standing(&self) -> Standing {
        let is_at_end = |(partition, end)| self.log.positions.get(partition).unwrap_or(&0) >= end;
        Standing {
            quiet: self.clock.now() - self.progress_at,
            is_fetched: self.fed.ends.iter().all(is_at_end),
            is_committed: self.seen.is_committed,
        }
    }

    /// How many of the input's partitions the application has fetched from since it last started.
    pub(crate) fn fetched_partitions(&self) -> usize {
        let is_fetched = |partition: &&TopicPartition| self.log.positions.contains_key(partition);
        self.fed.ends.keys().filter(is_fetched).count()
    }

    /// How many records the application has sent to the output topics.
    pub(crate) fn written(&self) -> i64 {
        let outputs = self.arguments.output.iter();
        outputs
            .filter_map(|it| self.log.habits.written.get(it))
            .sum()
    }

    /// Starts the application unless it has been started, and waits until it reads. Input that came earlier would be
    /// skipped by a consumer that begins at the end. Without input, waits until the application writes.
    pub(crate) async fn begin(&mut self) -> Result<(), Halt> {
        if self.phase != Phase::NotStarted {
            return Ok(());
        }
        self.application.start()?;
        (self.phase, self.check) = (Phase::Running, None);
        // A job that finds its topic empty may exit without a fetch.
        let has_looked = |run: &Self| {
            let has_succeeded = run.application.exits.iter().any(|it| it.success());
            has_succeeded && run.log.habits.apis.contains("ListOffsets")
        };
        let is_reading = |run: &Self| {
            if run.input.is_empty() {
                run.has_finished() || !run.log.habits.written.is_empty()
            } else {
                run.fetched_partitions() > 0 || has_looked(run)
            }
        };
        let is_hopeless = |run: &Self| run.application.exits.len() >= FAILED_STARTS;
        let patience = self.pace.patience();
        self.wait_at_most(patience, |run| is_reading(run) || is_hopeless(run))
            .await?;
        if !is_reading(self) {
            let (why, if_slow) = if is_hopeless(self) {
                (format!("exited {FAILED_STARTS} times"), "")
            } else {
                let why = format!("ran for {}", duration(patience.as_millis() as u64));
                (why, "; raise --timeout if it only starts slowly")
            };
            let (lack, duty) = if self.input.is_empty() {
                (
                    "writing",
                    "have records to write, from --input or put in place by --reset",
                )
            } else {
                ("reading the input", "read the topic of --input")
            };
            return Err(Halt::Stuck(format!(
                "the application {why} without {lack}; it must connect to KAFKA_BOOTSTRAP_SERVERS, \
                 {{bootstrap}} or --port, and {duty}{if_slow}"
            )));
        }
        self.pace.timing.startup = self.pace.timing.startup.max(self.clock.now());
        let reads_all =
            |run: &Self| run.fetched_partitions() == run.fed.ends.len() || has_looked(run);
        self.wait_at_most(CLIENT_INTERVAL, reads_all).await?;
        Ok(())
    }

    /// Writes the next `count` parts of the input, as far as there are any.
    pub(crate) async fn feed(&mut self, count: usize) -> Result<(), Halt> {
        self.begin().await?;
        let before = self.fed.count();
        self.fed.write_parts(&self.cluster, count).await?;
        self.note_input(before);
        Ok(())
    }

    /// To be called after a write to the input, which had `before` records.
    pub(crate) fn note_input(&mut self, before: usize) {
        let now = self.clock.now();
        self.seen.is_committed &= self.fed.count() == before;
        (self.progress_at, self.output_at, self.fed_at) = (now, now, now);
        (self.check, self.committed_at) = (None, None);
    }

    /// Whether the application is ready for more input.
    pub(crate) fn is_ready(&self) -> bool {
        let now = self.standing();
        self.pace.is_ready(now) || (self.application.is_running() && self.pace.has_stored_part(now))
    }

    /// Whether an application without input has done its job and exited.
    pub(crate) fn has_finished(&self) -> bool {
        self.phase == Phase::Finished
    }

    pub(crate) fn renew_patience(&mut self) {
        self.progress_at = self.clock.now();
    }

    /// Waits until `is_so`, for as long as the application makes progress.
    pub(crate) async fn wait(&mut self, is_so: impl Fn(&Self) -> bool) -> Result<(), Halt> {
        while !is_so(self) {
            if self.standing().quiet >= self.pace.patience() {
                return Err(Halt::Stuck(self.stall()));
            }
            self.tick().await?;
        }
        Ok(())
    }

    /// Waits until `is_so`, and returns false if `limit` passes first.
    pub(crate) async fn wait_at_most(
        &mut self,
        limit: Duration,
        is_so: impl Fn(&Self) -> bool,
    ) -> Result<bool, Halt> {
        let deadline = self.clock.now() + limit;
        while !is_so(self) {
            if self.clock.now() >= deadline {
                return Ok(false);
            }
            self.tick().await?;
        }
        Ok(true)
    }

    /// Says where the application has stopped.
    pub(crate) fn stall(&self) -> String {
        let quiet = duration(self.standing().quiet.as_millis() as u64);
        let position = |partition| self.log.positions.get(partition).copied();
        let mut ends = self.fed.ends.iter();
        let place = match ends.find(|(it, end)| position(it).unwrap_or(0) < **end) {
            Some((partition, end)) => match position(partition) {
                Some(offset) => format!("at offset {offset} of {end} in {partition}"),
                None => format!("without reading {partition}"),
            },
            None if self.input.is_empty() => "with records still to write".to_owned(),
            None if self.seen.is_committed => "with the input committed".to_owned(),
            None => "with the input fetched, but not committed".to_owned(),
        };
        format!("no progress for {quiet}, {place}")
    }

    pub(crate) async fn tick(&mut self) -> Result<(), Halt> {
        self.clock.tick().await;
        self.supervise().await?;
        let is_due = self.has_news || self.clock.now() >= self.looked_at + LOOK_INTERVAL;
        if is_due && Instant::now() >= self.next_look {
            self.look().await?;
        }
        Ok(())
    }

    pub(crate) async fn read_log(&mut self) -> Result<()> {
        let requests = self.cluster.requests(self.log.wanted()).await?;
        self.has_news |= self.log.add(requests, &self.fed.ends);
        Ok(())
    }

    pub(crate) async fn look(&mut self) -> Result<()> {
        let (began, was_committed) = (Instant::now(), self.seen.is_committed);
        let (cluster, log) = (&self.cluster, &self.log);
        self.seen
            .look(cluster, self.arguments, log, &self.fed.ends)
            .await?;
        self.next_look = Instant::now() + began.elapsed().min(LOOK_INTERVAL);
        (self.looked_at, self.has_news) = (self.clock.now(), false);
        if self.seen.is_committed || self.input.is_empty() {
            self.committed_at.get_or_insert(self.looked_at);
        }
        self.note_progress(was_committed);
        Ok(())
    }

    fn note_progress(&mut self, was_committed: bool) {
        let (now, old) = (self.clock.now(), self.progress);
        let positions = self
            .fed
            .ends
            .keys()
            .filter_map(|it| self.log.positions.get(it));
        let is_endless = self.application.exits.len() > MANY_EXITS
            || (self.committed_at).is_some_and(|at| now > at + 5 * self.pace.timeout);
        let new = Progress {
            fetched: old.fetched.max(positions.sum()),
            written: self
                .written()
                .min(MANY_WRITES * self.input.count().max(old.output) as i64),
            output: if is_endless {
                old.output
            } else {
                self.seen.distinct()
            },
            committed: old.committed.max(self.seen.committed(&self.fed.ends)),
        };
        if new == old {
            return;
        }
        // A wait after the fault says nothing about the application.
        if !self.is_disturbed() {
            let timing = &mut self.pace.timing;
            timing.duration = timing.duration.max(now);
            timing.gap = timing.gap.max(now - self.progress_at);
            if new.output > old.output {
                timing.output_gap = timing.output_gap.max(now - self.output_at);
                timing.has_late_output |= was_committed;
                self.output_at = now;
            }
        }
        (self.progress, self.progress_at, self.check) = (new, now, None);
    }

    /// Runs `--check` if the application seems to have finished, and it has not just been run.
    pub(crate) async fn check_if_due(&mut self) -> Result<()> {
        let now = self.standing();
        let is_due = self.clock.now() >= self.checked_at + CHECK_INTERVAL;
        if is_due && (now.is_committed || now.is_fetched) {
            let had_failed = self.check.as_ref().is_some_and(|it| !it.is_success);
            self.run_check().await?;
            self.pace.timing.has_late_output |= had_failed && now.is_committed && self.is_checked();
            if self.is_checked() && !self.has_check_passed && !self.is_disturbed() {
                self.has_check_passed = true;
                self.pace.timing.storing = self.clock.now() - self.fed_at;
            }
        }
        Ok(())
    }

    pub(crate) async fn run_check(&mut self) -> Result<()> {
        if let Some(script) = &self.arguments.check {
            let patience = self.pace.patience();
            self.check = Some(self.application.run("--check", script, patience).await?);
            self.checked_at = self.clock.now();
        }
        Ok(())
    }

    /// Whether `--check` has passed, or is not given.
    pub(crate) fn is_checked(&self) -> bool {
        self.arguments.check.is_none() || self.check.as_ref().is_some_and(|it| it.is_success)
    }

    /// Whether the application has fetched any of the input since it last started.
    pub(crate) fn has_read_again(&self) -> bool {
        let is_read = |(partition, end)| self.log.lowest.get(partition).is_some_and(|it| it < end);
        self.fed.ends.iter().any(is_read)
    }

    /// Whether the fault has happened.
    pub(crate) fn is_disturbed(&self) -> bool {
        self.fed.has_new_partition
            || self.has_timed_fault
            || self.log.kept.values().any(|it| it.fault.is_some())
    }

    /// Whether an application that commits no offsets has skipped the whole input since it last started.
    pub(crate) fn resumes_at_end(&self) -> bool {
        let is_skipped = |(partition, end)| self.log.lowest.get(partition).unwrap_or(&0) >= end;
        !self.pace.may_commit && !self.input.is_empty() && self.fed.ends.iter().all(is_skipped)
    }
}
