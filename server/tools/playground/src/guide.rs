//! Runs a lesson: prepares the cluster for it, performs its steps, and restores the cluster when the user leaves it.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use highwater_host::task;
use highwater_storage::BrokerId;
use highwater_test_cluster::network::Links;
use tokio::sync::{RwLockReadGuard, RwLockWriteGuard};
use tokio::time::{Instant, sleep, timeout};

use crate::action::Action;
use crate::lessons::{self, Progress, Seen, Stage, Step};
use crate::plan::BROKERS;
use crate::view::Process;
use crate::world::{LAG_MS, LOOK, World};

/// How long the cluster may take to be ready for a lesson.
const READY_TIMEOUT: Duration = Duration::from_secs(30);

/// What the user can set on the page, and a lesson may change.
#[derive(Debug, Clone, Copy)]
pub(crate) struct OwnSettings {
    acks: i16,
    rate: u32,
    min_isr: usize,
    unclean: bool,
}

impl World {
    /// Begins a lesson, in place of any that is running.
    pub(crate) fn begin_lesson(self: &Arc<Self>, name: &str) -> Result<(), String> {
        let lesson = lessons::find(name).ok_or_else(|| format!("there is no lesson {name}"))?;
        let run = {
            let mut state = self.state.lock();
            let current = OwnSettings {
                acks: state.acks,
                rate: *self.rate.borrow(),
                min_isr: state.min_isr,
                unclean: state.unclean,
            };
            state.before_lessons.get_or_insert(current);
            state.runs += 1;
            state.lesson = Some(Progress::new(state.runs, lesson));
            state.runs
        };
        let title = lesson.title;
        self.say(format!(
            "Script: {title}. A new topic replaces the old one."
        ));
        let world = Arc::clone(self);
        task::spawn(async move {
            let _alone = world.take_cluster().await;
            if world.in_lesson(run, |_| ()) {
                let prepared = world.prepare(lesson.lag_ms, lesson.replicas, lesson.min_isr);
                let prepared = prepared.await;
                world.in_lesson(run, |progress| progress.on_prepared(prepared));
            }
        });
        Ok(())
    }

    /// Leaves the lesson, at whatever stage. The page shows it, and this waits, until its faults and settings are
    /// undone.
    pub(crate) async fn leave_lesson(self: &Arc<Self>) -> Result<(), String> {
        let (run, own) = {
            let state = &mut *self.state.lock();
            let Some((progress, own)) = state.lesson.as_mut().zip(state.before_lessons) else {
                return Ok(());
            };
            state.runs += 1;
            (progress.run, progress.stage) = (state.runs, Stage::Leaving);
            (state.runs, own)
        };
        let world = Arc::clone(self);
        // In a task, so that it goes on if the page is closed.
        let restored = task::spawn(async move {
            world.restore(run, own).await.inspect_err(|why| {
                world.in_lesson(run, |progress| progress.on_prepared(Err(why.clone())));
            })
        });
        restored.await.map_err(|error| error.to_string())?
    }

    async fn restore(self: &Arc<Self>, run: u64, own: OwnSettings) -> Result<(), String> {
        let _alone = self.take_cluster().await;
        // A lesson that has begun in the meantime prepares the cluster for itself, and keeps the settings for later.
        if !self.in_lesson(run, |_| ()) {
            return Ok(());
        }
        self.say("The script is left. Its faults and settings are being undone.".to_owned());
        self.prepare(LAG_MS, &BROKERS, own.min_isr).await?;
        if own.unclean {
            Box::pin(self.do_now(Action::Unclean { on: true })).await?;
        }
        self.set_rate(own.rate);
        self.say("All brokers are up, with a new topic and your settings.".to_owned());
        let mut state = self.state.lock();
        state.acks = own.acks;
        if state.runs == run {
            (state.lesson, state.before_lessons) = (None, None);
        }
        Ok(())
    }

    /// Ends any lesson, and gives the cluster the topic and the settings of a new playground.
    pub(crate) async fn begin_anew(self: &Arc<Self>) -> Result<(), String> {
        {
            let mut state = self.state.lock();
            state.runs += 1;
            (state.lesson, state.before_lessons) = (None, None);
        }
        let _alone = self.take_cluster().await;
        self.prepare(LAG_MS, &BROKERS, 2).await
    }

    /// Admits an action of the user, for as long as the result is held.
    ///
    /// # Errors
    /// While the cluster is being prepared, which would undo the action.
    pub(crate) fn admit_by_hand(&self) -> Result<RwLockReadGuard<'_, ()>, String> {
        let refusal = || "the cluster is being prepared; try again in a moment".to_owned();
        let admitted = self.guiding.try_read().map_err(|_| refusal())?;
        if let Some(progress) = &mut self.state.lock().lesson {
            if progress.stage.is_preparation() {
                return Err(refusal());
            }
            progress.is_changed_by_hand = true;
        }
        Ok(admitted)
    }

    /// Waits for the actions under way, and keeps further ones out. Heals the links first, since an action such as a
    /// broker's start may wait behind a cut.
    async fn take_cluster(&self) -> RwLockWriteGuard<'_, ()> {
        self.cluster.network.change(Links::heal);
        self.guiding.write().await
    }

    /// Removes all faults, starts all brokers and creates a new topic, so that a lesson begins in the state that its
    /// text assumes. The caller has [taken the cluster](Self::take_cluster).
    async fn prepare(&self, lag_ms: u32, replicas: &[i32], min_isr: usize) -> Result<(), String> {
        self.set_rate(0);
        // Forget the old topic first, so that changes to it during the preparation are not narrated.
        let old = std::mem::take(&mut self.state.lock().topic);
        self.cluster.network.change(Links::heal);
        self.start_all(lag_ms).await?;
        self.new_topic(&old, replicas, min_isr).await?;
        self.state.lock().acks = -1;
        let is_ready = || {
            let state = self.state.lock();
            let view = &state.view;
            let has_log = |id: &i32| {
                view.broker(*id)
                    .is_some_and(|it| it.high_watermark.is_some())
            };
            view.acting_leader().map(|leader| &leader.id) == replicas.first()
                && view.isr().len() == replicas.len()
                && replicas.iter().all(has_log)
        };
        self.interest.notify_one();
        let ready = self.until(READY_TIMEOUT, is_ready).await;
        ready
            .map_err(|()| "timed out waiting for the new topic's replicas to be in sync".to_owned())
    }

    /// Has all brokers run with `lag_ms` as their `replica.lag.time.max.ms`, and waits until none is fenced.
    async fn start_all(&self, lag_ms: u32) -> Result<(), String> {
        for broker in BROKERS {
            if self.process(broker) == Process::Frozen {
                self.set_frozen(broker, false)?;
            }
        }
        for broker in BROKERS {
            let started_with = self.state.lock().lag_ms.get(&broker).copied();
            if self.process(broker) != Process::Down && started_with != Some(lag_ms) {
                // A broker reads this setting only when it starts.
                self.kill(broker).await?;
            }
        }
        let down = BROKERS
            .into_iter()
            .filter(|id| self.process(*id) == Process::Down);
        try_join_all(down.map(|broker| self.start(broker, lag_ms))).await?;
        let is_active = |id| {
            let image = self.cluster.image();
            self.process(id) == Process::Running
                && image.is_ok_and(|image| image.is_active(BrokerId(id)))
        };
        let active = self.until(READY_TIMEOUT, || BROKERS.into_iter().all(is_active));
        active
            .await
            .map_err(|()| "timed out waiting for the controller to unfence all brokers".to_owned())
    }

    pub(crate) fn begin_step(self: &Arc<Self>) -> Result<(), String> {
        let (run, step, from) = {
            let state = &mut *self.state.lock();
            let progress = state.lesson.as_mut().ok_or("no guided script is running")?;
            let step = progress
                .begin_step()
                .ok_or("the guided script has no step that can start now")?;
            state.answer = None;
            (progress.run, step, state.produced_in_all)
        };
        let world = Arc::clone(self);
        task::spawn(async move { world.do_step(run, step, from).await });
        Ok(())
    }

    /// Performs a step of lesson number `run`, and polls the step's check until it passes or the user leaves the lesson.
    /// A stuck step is still checked, since the user may repair the cluster. `from` numbers its first produce request.
    async fn do_step(self: &Arc<Self>, run: u64, step: &'static Step, from: u64) {
        let began = Instant::now();
        let mut acting = pin!(self.do_acts(run, step));
        let acted = loop {
            if let Ok(acted) = timeout(LOOK, &mut acting).await {
                break acted;
            }
            self.in_lesson(run, |progress| progress.on_acting(began.elapsed()));
        };
        if let Err(error) = acted {
            self.in_lesson(run, |progress| progress.on_failure(&error));
            return;
        }
        while !self.check_step(run, step, from, began.elapsed()) {
            sleep(LOOK).await;
        }
    }

    async fn do_acts(self: &Arc<Self>, run: u64, step: &'static Step) -> Result<(), String> {
        for action in (step.acts)() {
            let _admitted = self.guiding.read().await;
            if !self.in_lesson(run, |_| ()) {
                break;
            }
            let is_in_effect = action.is_in_effect(&self.state.lock().view, |id| self.process(id));
            if !is_in_effect {
                Box::pin(self.do_now(action)).await?;
            }
        }
        Ok(())
    }

    /// Checks the running step once. Returns whether it is over: done, or its lesson is left.
    fn check_step(&self, run: u64, step: &Step, from: u64, waited: Duration) -> bool {
        let state = &mut *self.state.lock();
        let Some(progress) = state.lesson.as_mut().filter(|progress| progress.run == run) else {
            return true;
        };
        let produced = state.produced.make_contiguous();
        let earlier = produced.partition_point(|request| request.number < from);
        let check = (step.check)(&Seen {
            now: &state.view,
            before: &progress.before,
            produced: &produced[earlier..],
            answer: state.answer,
        });
        progress.on_check(check, &state.view, waited);
        progress.stage == Stage::Ready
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
