//! Carries out the actions of the user and of lessons.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::try_join_all;
use highwater_host::task;
use highwater_test_cluster::network::Links;
use tokio::sync::Semaphore;
use tokio::time::{Instant, interval, sleep};

use crate::action::Action;
use crate::admin;
use crate::consumer::{self, Consumed};
use crate::lessons::{self, Check, Progress, Seen, Stage, Step};
use crate::narrator::{Event, Kind, set};
use crate::plan::{self, BROKERS, CONTROLLER, NODES};
use crate::producer::{self, Outcome, Produced};
use crate::view::Process;
use crate::world::{LAG_MS, World};

/// The fetch bandwidth of a throttled broker.
const SLOW_BYTES_PER_SECOND: u32 = 200;
/// The maximum number of in-flight requests of the background producer.
const MAX_ON_THEIR_WAY: usize = 64;
/// How long a lesson's step may take until the cluster shows what its text says.
const STEP_TIMEOUT: Duration = Duration::from_secs(45);
/// How long the cluster may take to be ready for a lesson.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// Long enough to see a follower's append before its next fetch reaches the leader.
const FETCH_DELAY: Duration = Duration::from_secs(5);
/// How often a step's check is repeated.
const LOOK: Duration = Duration::from_millis(100);

impl World {
    /// Performs one action. Preparing a lesson and running a step continue in the background after this returns.
    ///
    /// # Errors
    /// A message for the user that says why the action failed.
    pub(crate) async fn act(self: &Arc<Self>, action: Action) -> Result<(), String> {
        action.check()?;
        match action {
            Action::Lesson { name } => self.begin_lesson(&name),
            Action::Next => self.begin_step(),
            Action::Leave => {
                self.state.lock().lesson = None;
                self.set_rate(0);
                Ok(())
            }
            action => Box::pin(self.do_now(action)).await,
        }
    }

    async fn do_now(self: &Arc<Self>, action: Action) -> Result<(), String> {
        match action {
            Action::Kill { broker } => {
                if self.process(broker) == Process::Down {
                    return Err(format!("broker {broker} is already down"));
                }
                self.say(format!("Broker {broker} is killed."));
                self.kill(broker).await
            }
            Action::Start { broker } => {
                if self.process(broker) != Process::Down {
                    return Err(format!("broker {broker} has already been started"));
                }
                self.say(format!("Broker {broker} is started."));
                let lag_ms = self.lag_ms();
                self.start(broker, lag_ms).await
            }
            Action::Freeze { broker } => {
                if self.process(broker) != Process::Running {
                    return Err(format!("broker {broker} is not running"));
                }
                self.say(format!("Broker {broker} is frozen."));
                self.set_frozen(broker, true)
            }
            Action::Thaw { broker } => {
                if self.process(broker) != Process::Frozen {
                    return Err(format!("broker {broker} is not frozen"));
                }
                self.say(format!("Broker {broker} resumes."));
                self.set_frozen(broker, false)
            }
            Action::Cut { from, to, cut } => {
                self.set_cut(from, to, cut);
                Ok(())
            }
            Action::CatchUpUnseen { leader, follower } => {
                self.catch_up_unseen(leader, follower).await
            }
            Action::Isolate { broker } => {
                self.say(format!("Broker {broker} is cut off from all other nodes."));
                self.set_cut_off(broker, true);
                Ok(())
            }
            Action::Reconnect { broker } => {
                self.say(format!("All links of broker {broker} are restored."));
                self.set_cut_off(broker, false);
                Ok(())
            }
            Action::Heal => {
                self.say("All links are restored.".to_owned());
                self.cluster.network.change(Links::heal);
                Ok(())
            }
            Action::Slow { broker, slow } => {
                let how = if slow {
                    format!("slow: {SLOW_BYTES_PER_SECOND} bytes a second")
                } else {
                    "no longer slowed".to_owned()
                };
                self.say(format!("What broker {broker} fetches is {how}."));
                let rate = slow.then_some(SLOW_BYTES_PER_SECOND);
                self.cluster.network.change(|links| {
                    for other in BROKERS.into_iter().filter(|other| *other != broker) {
                        links.set_slow((other, broker), rate);
                    }
                });
                Ok(())
            }
            Action::Produce {
                count,
                acks,
                to,
                prefix,
            } => {
                let acks = acks.unwrap_or_else(|| self.state.lock().acks);
                self.produce(count, acks, to, prefix.as_deref()).await;
                Ok(())
            }
            Action::Consume { beside, offset } => self.consume(beside, offset).await,
            Action::Rate { per_second } => {
                self.say(match per_second {
                    0 => "The producer stops.".to_owned(),
                    rate => format!("{rate} records a second are produced."),
                });
                self.set_rate(per_second);
                Ok(())
            }
            Action::Acks { acks } => {
                self.state.lock().acks = acks;
                Ok(())
            }
            Action::MinIsr { value } => {
                let topic = self.topic()?;
                let text = value.to_string();
                admin::set_config(self.any_client()?, &topic, "min.insync.replicas", &text).await?;
                self.say(format!("min.insync.replicas is {value}."));
                self.state.lock().min_isr = value;
                Ok(())
            }
            Action::Unclean { on } => {
                let topic = self.topic()?;
                let (key, text) = ("unclean.leader.election.enable", on.to_string());
                admin::set_config(self.any_client()?, &topic, key, &text).await?;
                self.say(format!("{key} is {on}."));
                self.state.lock().unclean = on;
                Ok(())
            }
            Action::Elect => {
                let topic = self.topic()?;
                self.say("A preferred leader election is requested.".to_owned());
                admin::elect_preferred(self.any_client()?, &topic).await
            }
            Action::Lesson { .. } | Action::Next | Action::Leave => {
                Err("a step of a guided script cannot start, advance or leave a script".to_owned())
            }
        }
    }

    fn set_cut_off(&self, broker: i32, is_cut: bool) {
        self.cluster.network.change(|links| {
            for other in NODES.into_iter().filter(|other| *other != broker) {
                links.set_cut((broker, other), is_cut);
                links.set_cut((other, broker), is_cut);
            }
        });
    }

    fn say(&self, text: String) {
        self.add_event(Event::new(Kind::Control, text, ""));
    }

    fn topic(&self) -> Result<String, String> {
        let topic = self.state.lock().topic.clone();
        if topic.is_empty() {
            Err("the topic has not been created yet".to_owned())
        } else {
            Ok(topic)
        }
    }

    /// The `replica.lag.time.max.ms` for a broker that is started now.
    fn lag_ms(&self) -> u32 {
        let state = self.state.lock();
        state.lesson.as_ref().map_or_else(
            || state.lag_ms.values().next().copied().unwrap_or(LAG_MS),
            |progress| progress.lesson.lag_ms,
        )
    }

    fn set_cut(&self, from: i32, to: i32, cut: bool) {
        let what = if cut { "held" } else { "let through" };
        self.say(format!(
            "What {} sends to {} is {what}.",
            name(from),
            name(to)
        ));
        self.cluster
            .network
            .change(|links| links.set_cut((from, to), cut));
    }

    /// The answer that was held may have no records, or the follower may have given up on its connection. So its
    /// fetches still get through, but so slowly that the one which follows the records can be held on its way.
    async fn catch_up_unseen(&self, leader: i32, follower: i32) -> Result<(), String> {
        let (topic, network) = (self.topic()?, &self.cluster.network);
        network.change(|links| links.set_delay((follower, leader), FETCH_DELAY));
        self.set_cut(leader, follower, false);
        let is_over = || {
            let state = self.state.lock();
            let end = |id| state.view.broker(id).and_then(|it| it.log_end_offset);
            state.topic != topic || end(follower).is_some() && end(follower) == end(leader)
        };
        let caught_up = self.until(STEP_TIMEOUT, is_over).await;
        // Another lesson may have begun, and needs whole links.
        if caught_up.is_ok() && self.state.lock().topic == topic {
            self.set_cut(follower, leader, true);
        }
        network.change(|links| links.set_delay((follower, leader), Duration::ZERO));
        caught_up.map_err(|()| format!("broker {follower} at the leader's LEO"))
    }

    fn set_rate(&self, per_second: u32) {
        self.rate.send_replace(per_second);
    }

    /// Produces `count` records in one request, and records the outcome for the page.
    async fn produce(&self, count: u32, acks: i16, to: Option<i32>, prefix: Option<&str>) {
        let (topic, number, first, isr, broker) = {
            let mut state = self.state.lock();
            let number = state.produced_in_all;
            state.produced_in_all += 1;
            // Values with a prefix of their own count from 0, in the order of the records.
            let first = if prefix.is_some() {
                0
            } else {
                state.values_made
            };
            if prefix.is_none() {
                state.values_made += u64::from(count);
            }
            let is_running = |id: &i32| self.process(*id) == Process::Running;
            let leader = state.view.decided().and_then(|decided| decided.leader);
            let leader = leader.or_else(|| BROKERS.into_iter().find(is_running));
            let isr = state.view.isr().len();
            (state.topic.clone(), number, first, isr, to.or(leader))
        };
        let prefix = prefix.unwrap_or("m");
        let values: Vec<String> = (first..first + u64::from(count))
            .map(|value| format!("{prefix}{value}"))
            .collect();
        let client = broker.and_then(|id| Some((id, self.clients.get(&id)?)));
        let outcome = match client {
            Some((id, client)) => {
                let port = self.plan.client_port(id);
                producer::produce(client, port, &topic, acks, &values).await
            }
            None => Outcome::Failed("no broker is available".to_owned()),
        };
        let produced = Produced {
            number,
            first: values.first().cloned().unwrap_or_default(),
            count: values.len(),
            broker,
            acks,
            outcome,
            isr,
        };
        if let Outcome::Refused(error) = &produced.outcome {
            self.add_event(self.refusal(&produced, error));
        }
        self.on_produced(produced);
    }

    async fn consume(&self, beside: i32, offset: i64) -> Result<(), String> {
        let topic = self.topic()?;
        let leader = self.state.lock().view.decided().and_then(|it| it.leader);
        let leader = leader.ok_or("the partition has no leader")?;
        let consumed = consumer::consume(&self.plan, leader, &topic, beside, offset).await?;
        let Consumed { broker, end_offset } = consumed;
        let rack = plan::rack(beside);
        self.say(format!(
            "A consumer in {rack} fetches from offset {offset}: broker {broker} serves it, up to offset {end_offset}."
        ));
        self.state.lock().consumed = Some(consumed);
        Ok(())
    }

    fn refusal(&self, produced: &Produced, error: &str) -> Event {
        let state = self.state.lock();
        let broker = produced.broker.map_or_else(|| "nobody".to_owned(), name);
        let acks = producer::acks_name(produced.acks);
        let text = format!(
            "Produce with acks={acks} to {broker}: {error}. ISR {}, min.insync.replicas {}.",
            set(state.view.isr()),
            state.min_isr
        );
        let rule = match error {
            "NOT_ENOUGH_REPLICAS" => {
                "acks=all is refused before anything is written while the ISR is smaller than min.insync.replicas."
            }
            "NOT_ENOUGH_REPLICAS_AFTER_APPEND" => {
                "The ISR shrank below min.insync.replicas after the record was written, so it has fewer copies than \
                 required."
            }
            "NOT_LEADER_OR_FOLLOWER" => {
                "Only the leader accepts writes. Here a leader that hears neither the controller nor its followers \
                 refuses them too; in Apache Kafka it accepts them until it hears of the next leader."
            }
            "REQUEST_TIMED_OUT" => {
                "The record is written on the leader, and an in-sync replica did not fetch it in time: the outcome is not known."
            }
            _ => "",
        };
        Event::new(Kind::Refused, text, rule)
    }

    /// Runs the background producer at the configured rate, with one record per request.
    pub(crate) async fn produce_at_rate(self: Arc<Self>) {
        let mut rate = self.rate.subscribe();
        let places = Arc::new(Semaphore::new(MAX_ON_THEIR_WAY));
        loop {
            let Ok(per_second) = rate.wait_for(|rate| *rate > 0).await.map(|rate| *rate) else {
                return;
            };
            let mut ticks = interval(Duration::from_secs(1) / per_second);
            ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
            while *self.rate.borrow() == per_second {
                ticks.tick().await;
                // Limit the in-flight requests, as a real client does. With acks=all they may pile up behind a slow
                // replica.
                let Ok(permit) = Arc::clone(&places).acquire_owned().await else {
                    return;
                };
                let world = Arc::clone(&self);
                task::spawn(async move {
                    let acks = world.state.lock().acks;
                    world.produce(1, acks, None, None).await;
                    drop(permit);
                });
            }
            rate.mark_unchanged();
        }
    }

    fn begin_lesson(self: &Arc<Self>, name: &str) -> Result<(), String> {
        let lesson = lessons::find(name).ok_or_else(|| format!("there is no lesson {name}"))?;
        let run = {
            let mut state = self.state.lock();
            let stage = state.lesson.as_ref().map(|progress| &progress.stage);
            if matches!(stage, Some(Stage::Preparing | Stage::Running(_))) {
                return Err("a step of the guided script is still running".to_owned());
            }
            state.lessons_begun += 1;
            let run = state.lessons_begun;
            state.lesson = Some(Progress::new(run, lesson));
            run
        };
        self.say(format!("Lesson: {}.", lesson.title));
        let world = Arc::clone(self);
        task::spawn(async move {
            let prepared = world.prepare(lesson.lag_ms, lesson.replicas, lesson.min_isr);
            let prepared = prepared.await;
            world.in_lesson(run, |progress| progress.on_prepared(prepared));
        });
        Ok(())
    }

    /// Removes all faults, starts all brokers and creates a new topic, so that a lesson begins in the state that its
    /// text assumes.
    pub(crate) async fn prepare(
        self: &Arc<Self>,
        lag_ms: u32,
        replicas: &[i32],
        min_isr: i32,
    ) -> Result<(), String> {
        let _alone = self.preparing.lock().await;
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
        while admin::active_brokers(self.any_client()?).await? < BROKERS.len() {
            if Instant::now() > deadline {
                return Err(
                    "timed out waiting for the controller to unfence all brokers".to_owned(),
                );
            }
            sleep(LOOK).await;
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

    fn begin_step(self: &Arc<Self>) -> Result<(), String> {
        let (step, before, number, run) = {
            let mut state = self.state.lock();
            let number = state.produced_in_all;
            let before = state.view.clone();
            let progress = state.lesson.as_mut().ok_or("no guided script is running")?;
            let step = progress
                .begin_step()
                .ok_or("the guided script has no step that can start now")?;
            let run = progress.run;
            state.consumed = None;
            (step, before, number, run)
        };
        let world = Arc::clone(self);
        task::spawn(async move { world.do_step(run, step, &before, number).await });
        Ok(())
    }

    /// Performs a step of lesson number `run`, and polls the step's check until it passes or times out, or the user
    /// leaves the lesson.
    async fn do_step(
        self: &Arc<Self>,
        run: u64,
        step: &'static Step,
        before: &super::view::View,
        from: u64,
    ) {
        for action in (step.acts)() {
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
                    consumed: state.consumed,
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

fn name(node: i32) -> String {
    match node {
        CONTROLLER => "the controller".to_owned(),
        broker => format!("broker {broker}"),
    }
}
