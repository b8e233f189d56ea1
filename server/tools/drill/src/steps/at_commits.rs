//! Kills an application without an output topic at the worst moment: when it has just committed, and is still at work.
//!
//! Each round ends with a commit. It first writes one portion of the input, because most clients commit only if they have
//! read something, and then lets further portions flow around the time at which the commit is due.

use std::cell::{Cell, RefCell};
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use tokio::time::sleep;

use super::{Doubt, Performer, aim};
use crate::commit_timer::{CommitTimer, LEAST_SPACING, Portion, flow_times, meets_work};
use crate::input::PARTS;
use crate::kill_evidence::{KILLS_FOR_PASS, Kill};
use crate::pace::wall_ms;
use crate::requests::{Commit, Log};
use crate::run::{Halt, Run};
use crate::scenario::{Fault, Target};

/// The kills go on until they are worth this many prompt ones, counting those of earlier runs.
const KILLS: u8 = KILLS_FOR_PASS + 1;
/// Each application is taken to need at least twice this time for a record.
const LEAST_IN_HAND_MS: i64 = 25;
const MAX_ROUNDS: usize = 7;
/// The input is divided into about this many portions.
const PORTIONS: usize = 24;
/// How often the requests are read around a flow, and for how long before and after it.
const POLL: Duration = Duration::from_millis(1);
const MARGIN_MS: i64 = 200;
/// How often, and for how long after a flow, they are read if its commit is overdue, as after a slow batch.
const OVERDUE_POLL: Duration = Duration::from_millis(8);
const OVERDUE_MS: i64 = 2000;
/// Batches that take longer to write cannot be timed to meet a commit.
const SLOW_WRITE_MS: i64 = 100;
/// How many polls a commit may take to be executed.
const EXECUTION_POLLS: usize = 500;

const IDLE: Doubt =
    Doubt::NotReached("too few commits arrived with work in hand; give --input more records");

struct Rounds {
    timer: CommitTimer,
    spread: u8,
    portions: RefCell<Vec<Portion>>,
    /// The time that the latest writes have taken, in ms.
    latency: Cell<Option<i64>>,
    /// The same for each of their batches, of which every partition has its own.
    batch_latency: Cell<Option<i64>>,
    /// The number of rounds whose commit had new offsets.
    count: usize,
    /// Whether input has flowed since the last of those.
    has_flowed: bool,
    /// The number of commits before this round, and how many records they cover.
    commits: usize,
    covered: i64,
    /// When the application was killed in this round.
    killed_at: Cell<Option<i64>>,
}

impl Rounds {
    /// Rounds that take seconds each are not repeated for the sake of one kill.
    fn wanted_kills(&self) -> u8 {
        KILLS - u8::from(self.timer.is_slow() && self.count >= KILLS.into())
    }

    /// The latest commit of this round.
    fn commit(&self, log: &Log) -> Option<Commit> {
        log.commits[self.commits..].last().copied()
    }

    fn is_target(&self, commit: Commit) -> bool {
        let latency = self.latency.get().unwrap_or_default();
        commit.covered > self.covered && meets_work(commit, &self.portions.borrow(), latency)
    }
}

/// Moves an average halfway to the `latest` value.
fn blend(average: &Cell<Option<i64>>, latest: i64) {
    average.set(Some(average.get().unwrap_or(latest).midpoint(latest)));
}

impl Performer<'_, '_> {
    pub(super) async fn kill_at_commits(&mut self, spread: u8) -> Result<(), Halt> {
        let aimed = aim(Target::Work, self.reference)?;
        self.commit_start().await?;
        self.run.begin().await?;
        self.mark = self.run.log.last;
        let mut rounds = Rounds {
            timer: self.reference.commit_timer.clone(),
            spread,
            portions: RefCell::default(),
            latency: Cell::new(None),
            batch_latency: Cell::new(None),
            count: 0,
            has_flowed: false,
            commits: 0,
            covered: 0,
            killed_at: Cell::new(None),
        };
        let evidence = &self.reference.kill_evidence;
        while !evidence.get().is_worth(rounds.wanted_kills()) && self.has_next_round(&rounds) {
            // An application that waits for the response stays where it was when it committed.
            self.arm(&aimed, Fault::HoldAll).await?;
            let Some(commit) = self.await_commit(&mut rounds).await? else {
                self.release().await?;
                break;
            };
            let log = &self.run.log;
            rounds.timer.learn(log.recent_commits(), &log.first_times);
            let is_target = rounds.killed_at.get().is_some() || rounds.is_target(commit);
            if commit.covered > rounds.covered {
                rounds.count += 1;
                rounds.has_flowed = false;
            }
            // Even without evidence of work in hand, a kill may show a loss.
            if (is_target || !self.has_next_round(&rounds)) && self.run.application.is_running() {
                let time = rounds.killed_at.take().unwrap_or_else(wall_ms);
                self.kill_after(commit, time).await?;
                if is_target {
                    let kill = Kill {
                        delay: time - commit.time,
                        batch_latency: rounds.batch_latency.get().unwrap_or_default(),
                        time_in_hand: self.time_in_hand(),
                    };
                    evidence.set(evidence.get().with(kill));
                }
            }
            (rounds.commits, rounds.covered) = (self.run.log.commits.len(), self.run.log.covered());
            self.release().await?;
        }
        let mut shown = evidence.get();
        shown.has_slow_writes |=
            rounds.count > 1 && rounds.batch_latency.get() > Some(SLOW_WRITE_MS);
        evidence.set(shown);
        let doubt = if shown.is_late() {
            Doubt::Overloaded
        } else {
            IDLE
        };
        self.doubt = (!shown.is_worth(KILLS_FOR_PASS)).then_some(doubt);
        Ok(())
    }

    /// For how many ms after a commit's arrival the application may have the same record in hand. Half of a record's time
    /// is left for delays that the drill cannot measure.
    fn time_in_hand(&self) -> i64 {
        (self.reference.time_for_record.as_millis() as i64 / 2).max(LEAST_IN_HAND_MS)
    }

    fn has_next_round(&self, rounds: &Rounds) -> bool {
        rounds.count < MAX_ROUNDS && (self.run.fed.spare() > 0 || self.has_backlog())
    }

    fn has_backlog(&self) -> bool {
        self.run.log.covered() < self.run.fed.count() as i64
    }

    /// Feeds the application until it commits. Returns `None` if it does not.
    async fn await_commit(&mut self, rounds: &mut Rounds) -> Result<Option<Commit>, Halt> {
        let exits = self.run.application.exits.len();
        let has_started = |run: &Run<'_>| {
            let is_reading = run.application.is_running() && run.fetched_partitions() > 0;
            is_reading || run.application.exits.len() > exits || rounds.commit(&run.log).is_some()
        };
        self.run.wait(has_started).await?;
        if !std::mem::replace(&mut rounds.has_flowed, true) {
            self.flow_across_commit(rounds).await?;
        }
        loop {
            let is_patient = self.run.fed.spare() == 0 || !self.reference.has_timely_commit;
            let is_over = |run: &Run<'_>| {
                rounds.commit(&run.log).is_some() || run.pace.has_missed(run.standing(), is_patient)
            };
            self.run.wait(is_over).await?;
            let has_missed = self.run.pace.has_missed(self.run.standing(), is_patient);
            let commit = rounds.commit(&self.run.log);
            let commit = commit.filter(|commit| !has_missed || commit.covered > rounds.covered);
            if commit.is_some() || is_patient {
                return Ok(commit);
            }
            // The application may commit only full batches.
            rounds.commits = self.run.log.commits.len();
            self.release().await?;
            self.arm(&aim(Target::Work, self.reference)?, Fault::HoldAll)
                .await?;
            let part = self.run.input.count().div_ceil(PARTS);
            self.flow(rounds, &[(wall_ms(), part)], OVERDUE_MS).await?;
        }
    }

    async fn flow_across_commit(&mut self, rounds: &Rounds) -> Result<(), Halt> {
        let size = (self.run.input.count() / PORTIONS).max(1);
        let (log, now) = (&self.run.log, wall_ms());
        let mut times = Vec::from_iter((!self.has_backlog()).then_some((now, size)));
        let Some(due) = rounds.timer.due(log.recent_commits(), &log.first_times) else {
            times.push((now + LEAST_SPACING * i64::from(rounds.spread).pow(2), size));
            return Ok(self.flow(rounds, &times, OVERDUE_MS).await?);
        };
        let due = rounds.timer.not_before(due, now);
        let near = due - MARGIN_MS * (1 + i64::from(rounds.spread));
        if near - now > 2 * MARGIN_MS {
            self.flow(rounds, &std::mem::take(&mut times), MARGIN_MS)
                .await?;
            let is_near = |run: &Run<'_>| wall_ms() >= near || rounds.commit(&run.log).is_some();
            self.run.wait(is_near).await?;
        }
        let due = due - rounds.latency.get().unwrap_or_default();
        let size = size * usize::from(rounds.spread);
        times.extend(flow_times(due, rounds.count, rounds.spread).map(|time| (time, size)));
        Ok(self.flow(rounds, &times, OVERDUE_MS).await?)
    }

    /// Writes the given number of records at each of the `times`, and then waits for `wait_ms`, until a commit arrives.
    /// If that meets work, the application is killed at once, even during a write.
    async fn flow(&mut self, rounds: &Rounds, times: &[(i64, usize)], wait_ms: i64) -> Result<()> {
        let Run {
            cluster,
            fed,
            log,
            application,
            ..
        } = &mut *self.run;
        let (before, ends) = (fed.count(), fed.ends.clone());
        let has_commit = Cell::new(rounds.commit(log).is_some());
        let written_at = Cell::new(None);
        let waited = || written_at.get().map_or(0, |time: i64| wall_ms() - time);
        let write = async {
            for &(time, size) in times {
                while wall_ms() < time && !has_commit.get() {
                    sleep(POLL).await;
                }
                if has_commit.get() || fed.spare() == 0 {
                    break;
                }
                let (began, start, batches) = (wall_ms(), fed.count() as i64, fed.batches);
                let end = start + size as i64;
                rounds.portions.borrow_mut().push(Portion {
                    start,
                    end,
                    time: None,
                });
                fed.write_records(cluster, size).await?;
                let now = wall_ms();
                if let Some(portion) = rounds.portions.borrow_mut().last_mut() {
                    (portion.end, portion.time) = (fed.count() as i64, Some(now));
                }
                blend(&rounds.latency, now - began);
                blend(
                    &rounds.batch_latency,
                    (now - began) / (fed.batches - batches).max(1),
                );
            }
            written_at.set(Some(wall_ms()));
            anyhow::Ok(())
        };
        let watch = async {
            while !has_commit.get() && waited() < wait_ms {
                let is_overdue = waited() > MARGIN_MS;
                sleep(if is_overdue { OVERDUE_POLL } else { POLL }).await;
                log.add(cluster.requests(log.wanted()).await?, &ends);
                if let Some(commit) = rounds.commit(log) {
                    has_commit.set(true);
                    if rounds.is_target(commit) && application.is_running() {
                        application.signal(Signal::KILL);
                        rounds.killed_at.set(Some(wall_ms()));
                    }
                }
            }
            anyhow::Ok(())
        };
        tokio::try_join!(write, watch)?;
        self.run.note_input(before);
        Ok(())
    }

    /// Kills the application, unless that was done at `time`. Its session ends only when the commit has been executed.
    async fn kill_after(&mut self, commit: Commit, time: i64) -> Result<(), Halt> {
        let run = &mut *self.run;
        run.application.signal(Signal::KILL);
        run.application.output.mark_fault(time);
        run.has_timed_fault = true;
        for _ in 0..EXECUTION_POLLS {
            run.read_log().await?;
            let request = &run.log.kept[&commit.id];
            if request.answered || request.fault.is_some() {
                break;
            }
            sleep(POLL).await;
        }
        run.renew_patience();
        run.signal(Signal::KILL, run.pace.patience())
            .await
            .map(drop)
    }
}
