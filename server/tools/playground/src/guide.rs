//! Runs a lesson: prepares the cluster for it, performs its steps, and restores the cluster when the user leaves it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use highwater_host::task;
use highwater_test_cluster::network::Links;
use tokio::time::{Instant, sleep};

use crate::action::Action;
use crate::admin;
use crate::lessons::{self, Check, Progress, Seen, Stage, Step};
use crate::plan::BROKERS;
use crate::producer::Produced;
use crate::view::{Process, View};
use crate::world::{LAG_MS, LOOK, World};

/// How long a lesson's step may take until the cluster shows what its text says.
pub(crate) const STEP_TIMEOUT: Duration = Duration::from_secs(45);
/// How long the cluster may take to be ready for a lesson.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// What the user can set on the page, and a lesson may change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnSettings {
    acks: i16,
    rate: u32,
    min_isr: i32,
    unclean: bool,
}

impl World {
    pub(crate) fn begin_lesson(self: &Arc<Self>, name: &str) -> Result<(), String> {
        let lesson = lessons::find(name).ok_or_else(|| format!("there is no lesson {name}"))?;
        let run = {
            let mut state = self.state.lock();
            let stage = state.lesson.as_ref().map(|progress| &progress.stage);
            if matches!(stage, Some(Stage::Preparing | Stage::Running(_))) {
                return Err("a step of the guided script is still running".to_owned());
            }
            let current = OwnSettings {
                acks: state.acks,
                rate: *self.rate.borrow(),
                min_isr: state.min_isr,
                unclean: state.unclean,
            };
            state.before_lessons.get_or_insert(current);
            state.lessons_begun += 1;
            let run = state.lessons_begun;
            state.lesson = Some(Progress::new(run, lesson));
            run
        };
        self.say(format!("Lesson: {}.", lesson.title));
        let world = Arc::clone(self);
        task::spawn(async move {
            let _alone = world.guiding.lock().await;
            if world.in_lesson(run, |_| ()) {
                let prepared = world.prepare(lesson.lag_ms, lesson.replicas, lesson.min_isr);
                let prepared = prepared.await;
                world.in_lesson(run, |progress| progress.on_prepared(prepared));
            }
        });
        Ok(())
    }

    /// Leaves the lesson, at whatever stage, and returns once its faults and settings are undone.
    pub(crate) async fn leave_lesson(self: &Arc<Self>) -> Result<(), String> {
        let left = self.state.lock().lesson.take();
        if left.is_some() {
            self.set_rate(0);
        }
        let world = Arc::clone(self);
        // In a task, so that it goes on if the page is closed.
        let restored = task::spawn(async move { world.restore().await }).await;
        restored.map_err(|error| error.to_string())?
    }

    async fn restore(self: &Arc<Self>) -> Result<(), String> {
        let _alone = self.guiding.lock().await;
        // A lesson that has begun in the meantime prepares the cluster for itself, and keeps the settings for later.
        let own = {
            let state = self.state.lock();
            state.before_lessons.filter(|_| state.lesson.is_none())
        };
        let Some(own) = own else {
            return Ok(());
        };
        self.say("The script is left. Its faults and settings are being undone.".to_owned());
        self.prepare(LAG_MS, &BROKERS, own.min_isr).await?;
        if own.unclean {
            Box::pin(self.do_now(Action::Unclean { on: true })).await?;
        }
        self.set_rate(own.rate);
        self.say("All brokers are up, with a new topic and your settings.".to_owned());
        let mut state = self.state.lock();
        state.acks = own.acks;
        if state.lesson.is_none() {
            state.before_lessons = None;
        }
        Ok(())
    }

    /// Ends any lesson, and gives the cluster the topic and the settings of a new playground.
    pub(crate) async fn begin_anew(self: &Arc<Self>) -> Result<(), String> {
        {
            let mut state = self.state.lock();
            (state.lesson, state.before_lessons) = (None, None);
        }
        let _alone = self.guiding.lock().await;
        self.prepare(LAG_MS, &BROKERS, 2).await
    }

    /// Removes all faults, starts all brokers and creates a new topic, so that a lesson begins in the state that its
    /// text assumes. The caller holds [`World::guiding`].
    async fn prepare(
        self: &Arc<Self>,
        lag_ms: u32,
        replicas: &[i32],
        min_isr: i32,
    ) -> Result<(), String> {
        self.state.lock().is_preparing = true;
        let prepared = self.make_ready(lag_ms, replicas, min_isr).await;
        self.state.lock().is_preparing = false;
        prepared
    }

    async fn make_ready(
        self: &Arc<Self>,
        lag_ms: u32,
        replicas: &[i32],
        min_isr: i32,
    ) -> Result<(), String> {
        self.set_rate(0);
        // Forget the old topic first, so that changes to it during the preparation are not narrated.
        let old = std::mem::take(&mut self.state.lock().topic);
        self.cluster.network.change(Links::heal);
        for broker in BROKERS {
            if self.process(broker) == Process::Frozen {
                self.set_frozen(broker, false)?;
            }
            let started_with = self.state.lock().lag_ms.get(&broker).copied();
            let is_up = self.process(broker) != Process::Down;
            if is_up && started_with != Some(lag_ms) {
                // A broker reads this setting only when it starts.
                self.kill(broker).await?;
            }
        }
        let down = BROKERS
            .into_iter()
            .filter(|id| self.process(*id) == Process::Down);
        try_join_all(down.map(|broker| self.start(broker, lag_ms))).await?;
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            // The first call after a restart finds the connection closed.
            match admin::active_brokers(self.any_client()?).await {
                Ok(active) if active >= BROKERS.len() => break,
                _ if Instant::now() <= deadline => sleep(LOOK).await,
                Ok(_) => {
                    return Err(
                        "timed out waiting for the controller to unfence all brokers".to_owned(),
                    );
                }
                Err(error) => return Err(error),
            }
        }
        self.new_topic(&old, replicas, min_isr).await?;
        self.state.lock().acks = -1;
        let is_ready = || {
            let state = self.state.lock();
            let decided = state.view.decided();
            decided.is_some_and(|decided| {
                decided.leader == replicas.first().copied()
                    && decided.isr.len() == replicas.len()
                    && replicas.iter().all(|id| {
                        let broker = state.view.broker(*id);
                        broker.is_some_and(|broker| broker.log_end_offset == Some(0))
                    })
            })
        };
        self.interest.notify_one();
        let ready = self.until(READY_TIMEOUT, is_ready).await;
        ready
            .map_err(|()| "timed out waiting for the new topic's replicas to be in sync".to_owned())
    }

    pub(crate) fn begin_step(self: &Arc<Self>) -> Result<(), String> {
        let (step, before, number, run) = {
            let mut state = self.state.lock();
            let number = state.produced_in_all;
            let before = state.view.clone();
            let progress = state.lesson.as_mut().ok_or("no guided script is running")?;
            let step = progress
                .begin_step()
                .ok_or("the guided script has no step that can start now")?;
            let run = progress.run;
            state.answer = None;
            (step, before, number, run)
        };
        let world = Arc::clone(self);
        task::spawn(async move { world.do_step(run, step, &before, number).await });
        Ok(())
    }

    /// Performs a step of lesson number `run`, and polls the step's check until it passes or times out, or the user
    /// leaves the lesson.
    async fn do_step(self: &Arc<Self>, run: u64, step: &'static Step, before: &View, from: u64) {
        for action in (step.acts)() {
            let _alone = self.guiding.lock().await;
            if !self.in_lesson(run, |_| ()) {
                return;
            }
            if let Err(error) = Box::pin(self.do_now(action)).await {
                let failed = Check::Wait(error);
                self.in_lesson(run, |progress| progress.on_check(failed, true));
                return;
            }
        }
        let deadline = Instant::now() + STEP_TIMEOUT;
        loop {
            let check = {
                let state = self.state.lock();
                let produced: Vec<Produced> = state
                    .produced
                    .iter()
                    .filter(|produced| produced.number >= from)
                    .cloned()
                    .collect();
                (step.check)(&Seen {
                    now: &state.view,
                    before,
                    produced: &produced,
                    answer: state.answer,
                })
            };
            let is_late = Instant::now() > deadline;
            let is_over = is_late || matches!(check, Check::Done(_));
            let is_taken = self.in_lesson(run, |progress| progress.on_check(check, is_late));
            if is_over || !is_taken {
                return;
            }
            sleep(LOOK).await;
        }
    }

    /// Applies `change` to the progress of lesson number `run`. Returns `false` if the user has left that lesson.
    pub(crate) fn in_lesson(&self, run: u64, change: impl FnOnce(&mut Progress)) -> bool {
        let mut state = self.state.lock();
        let progress = state.lesson.as_mut();
        progress
            .filter(|progress| progress.run == run)
            .map(change)
            .is_some()
    }
}
