//! Restarts, signals and stops the application of a run.

use std::process::ExitStatus;
use std::time::Duration;

use anyhow::Result;
use rustix::process::Signal;
use serde_json::json;

use super::{Halt, MANY_EXITS, Phase, Run};
use crate::application::SHUTDOWN;

/// The wait before the next start. If the application has ended by itself, this counts once for each exit so far, up to
/// [`MANY_EXITS`].
const BACKOFF: Duration = Duration::from_millis(200);

impl Run<'_> {
    /// Does what an orchestrator does, and reads the log.
    pub(super) async fn supervise(&mut self) -> Result<(), Halt> {
        let exit = self.application.take_exit()?;
        self.read_log().await?;
        if let Some(status) = exit {
            self.note(format!("the application ended ({status})"));
            if self.must_not_crash && !status.success() {
                return Err(Halt::Stuck(format!("the application ended ({status})")));
            }
            self.bury().await?;
            if self.phase == Phase::Running && self.input.is_empty() && status.success() {
                self.phase = Phase::Finished;
                self.look().await?;
            } else if self.phase == Phase::Signalled {
                self.phase = Phase::RestartAt(self.clock.now() + BACKOFF);
            } else if self.phase == Phase::Running {
                let backoff = BACKOFF * self.application.exits.len().min(MANY_EXITS) as u32;
                self.phase = Phase::RestartAt(self.clock.now() + backoff);
            }
        }
        if matches!(self.phase, Phase::RestartAt(time) if time <= self.clock.now()) {
            self.log.on_restart();
            self.application.start()?;
            self.phase = Phase::Running;
            self.note("the application is started again");
        }
        Ok(())
    }

    /// Drops a dead process's held requests, and ends its sessions and transactions, which would otherwise keep its
    /// successor waiting for their time-outs. A conflict means that there is nothing to end.
    async fn bury(&mut self) -> Result<()> {
        let cluster = &self.cluster;
        if cluster.attempt("drop_requests", json!({})).await?.is_ok() {
            cluster.call("clear_request_faults", json!({})).await?;
        }
        self.is_holding = false;
        for group in cluster.groups().await? {
            let body = json!({ "group": group.group });
            cluster.attempt("expire_sessions", body).await?.ok();
        }
        for id in std::mem::take(&mut self.log.transactional_ids) {
            let body = json!({ "transactional_id": id });
            cluster.attempt("expire_transaction", body).await?.ok();
        }
        Ok(())
    }

    /// Sends SIGTERM or SIGKILL, and returns whether the application has ended within `limit`.
    pub(crate) async fn signal(&mut self, signal: Signal, limit: Duration) -> Result<bool, Halt> {
        if self.application.is_running() {
            let name = if signal == Signal::TERM {
                "SIGTERM"
            } else {
                "SIGKILL"
            };
            self.note(format!("the drill sends {name}"));
            self.application.signal(signal);
            if self.phase == Phase::Running {
                self.phase = Phase::Signalled;
            }
        }
        self.await_exit(limit).await
    }

    async fn await_exit(&mut self, limit: Duration) -> Result<bool, Halt> {
        self.wait_at_most(limit, |run| !run.application.is_running())
            .await
    }

    /// Waits for the end of an application that has been sent SIGTERM, and kills it if it takes too long.
    pub(crate) async fn await_shutdown(&mut self) -> Result<(), Halt> {
        if !self.await_exit(SHUTDOWN + self.pace.timing.gap).await? {
            self.signal(Signal::KILL, self.pace.patience()).await?;
        }
        Ok(())
    }

    /// Starts the application after [`stop`](Self::stop), lets it find its position and write what it has stored, and
    /// stops it again. Returns whether it ran without crashing.
    pub(crate) async fn start_once_more(&mut self) -> Result<bool, Halt> {
        let exits = self.application.exits.len();
        self.log.on_restart();
        self.application.start()?;
        let is_decided = |run: &Self| {
            run.input.is_empty() || run.fetched_partitions() > 0 || !run.application.is_running()
        };
        self.wait_at_most(self.pace.patience(), is_decided).await?;
        self.renew_patience();
        let grace = self.pace.grace();
        self.wait_at_most(self.pace.patience(), |run| {
            run.standing().quiet >= grace || !run.application.is_running()
        })
        .await?;
        let is_sound = self.application.exits[exits..]
            .iter()
            .all(ExitStatus::success);
        self.stop().await?;
        Ok(is_sound)
    }

    /// Shuts the application down for good, so that it writes what it still has, and reads the result.
    pub(crate) async fn stop(&mut self) -> Result<(), Halt> {
        (self.phase, self.must_not_crash) = (Phase::Stopped, false);
        self.cluster.call("clear_request_faults", json!({})).await?;
        self.signal(Signal::TERM, Duration::ZERO).await?;
        self.await_shutdown().await?;
        self.look().await?;
        Ok(self.run_check().await?)
    }
}
