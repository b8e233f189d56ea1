//! Carries out the actions of the user and of lessons.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::task;
use highwater_test_cluster::network::Links;
use tokio::sync::Semaphore;
use tokio::time::interval;

use crate::action::Action;
use crate::admin;
use crate::consumer::{self, Answer};
use crate::fate::Place;
use crate::narrator::{Event, Kind};
use crate::plan::{self, BROKERS, CONTROLLER, NODES};
use crate::producer::{self, Outcome};
use crate::view::Process;
use crate::world::{LAG_MS, World};

/// The fetch bandwidth of a throttled broker.
const SLOW_BYTES_PER_SECOND: u32 = 200;
/// The maximum number of in-flight requests of the background producer.
const MAX_ON_THEIR_WAY: usize = 64;
/// Long enough to see a follower's append before its next fetch reaches the leader.
const FETCH_DELAY: Duration = Duration::from_secs(5);
/// How long a follower may take to catch up over such a link, which includes a new connection.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(45);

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
            Action::Leave => self.leave_lesson().await,
            action => {
                let _admitted = self.admit_by_hand()?;
                Box::pin(self.do_now(action)).await
            }
        }
    }

    pub(crate) async fn do_now(self: &Arc<Self>, action: Action) -> Result<(), String> {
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
            Action::FetchInEpoch {
                offset,
                leader_epoch,
            } => self.fetch_in_epoch(offset, leader_epoch).await,
            Action::AskEndOfEpoch { leader_epoch } => self.ask_end_of_epoch(leader_epoch).await,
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
                self.configure("min.insync.replicas", value.to_string())
                    .await
            }
            Action::Unclean { on } => {
                self.configure("unclean.leader.election.enable", on.to_string())
                    .await
            }
            Action::Elect => {
                let topic = self.topic()?;
                self.say("A preferred leader election is requested.".to_owned());
                admin::elect_preferred(&self.any_client()?, &topic).await
            }
            Action::Lesson { .. } | Action::Next | Action::Leave => {
                Err("a step of a guided script cannot start, advance or leave a script".to_owned())
            }
        }
    }

    async fn configure(&self, key: &str, value: String) -> Result<(), String> {
        admin::set_config(&self.any_client()?, &self.topic()?, key, &value).await
    }

    fn set_cut_off(&self, broker: i32, is_cut: bool) {
        self.cluster.network.change(|links| {
            for other in NODES.into_iter().filter(|other| *other != broker) {
                links.set_cut((broker, other), is_cut);
                links.set_cut((other, broker), is_cut);
            }
        });
    }

    pub(crate) fn say(&self, text: String) {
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
        let progress = state.lesson.as_ref();
        progress.map_or(LAG_MS, |progress| progress.lesson.lag_ms)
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
        let network = &self.cluster.network;
        network.change(|links| links.set_delay((follower, leader), FETCH_DELAY));
        self.set_cut(leader, follower, false);
        let run = self.state.lock().runs;
        let is_over = || {
            let state = self.state.lock();
            let end = |id| state.view.broker(id).and_then(|it| it.log_end_offset);
            let is_left = state.runs != run;
            is_left || end(follower).is_some() && end(follower) == end(leader)
        };
        let caught_up = self.until(CATCH_UP_TIMEOUT, is_over).await;
        if caught_up.is_ok() {
            self.set_cut(follower, leader, true);
        }
        network.change(|links| links.set_delay((follower, leader), Duration::ZERO));
        caught_up.map_err(|()| format!("broker {follower} has not caught up with the leader"))
    }

    pub(crate) fn set_rate(&self, per_second: u32) {
        self.rate.send_replace(per_second);
    }

    /// Produces `count` records in one request, which the page shows from its sending on.
    async fn produce(&self, count: u32, acks: i16, to: Option<i32>, prefix: Option<&str>) {
        let (topic, number, values, broker) = {
            let mut state = self.state.lock();
            // Values with a prefix of their own count from 0, in the order of the records.
            let first = if prefix.is_some() {
                0
            } else {
                state.values_made
            };
            if prefix.is_none() {
                state.values_made += u64::from(count);
            }
            let prefix = prefix.unwrap_or("m");
            let values: Vec<String> = (first..first + u64::from(count))
                .map(|value| format!("{prefix}{value}"))
                .collect();
            let is_running = |id: &i32| self.process(*id) == Process::Running;
            let leader = state.view.decided().and_then(|decided| decided.leader);
            let broker = to
                .or(leader)
                .or_else(|| BROKERS.into_iter().find(is_running));
            let number = state.on_sending(&values, broker, acks);
            (state.topic.clone(), number, values, broker)
        };
        let Some((id, client)) = broker.and_then(|id| Some((id, self.clients.get(&id)?))) else {
            let outcome = Outcome::Failed("no broker is available".to_owned());
            return self.on_outcome(number, outcome, None);
        };
        let port = self.plan.client_port(id);
        let outcome = producer::produce(client, port, &topic, acks, &values).await;
        let place = match outcome {
            Outcome::Acknowledged(offset) => self.place(id, &topic, offset),
            _ => None,
        };
        self.on_outcome(number, outcome, place);
    }

    /// The place of the record that a running broker has at `offset`.
    fn place(&self, broker: i32, topic: &str, offset: i64) -> Option<Place> {
        let log = self.cluster.log_of(broker, topic, 0)?;
        Some(Place {
            offset,
            leader_epoch: log.epoch_for_offset(offset)?.0,
        })
    }

    /// The leader and its epoch.
    fn leadership(&self) -> Result<(i32, i32), String> {
        let state = self.state.lock();
        let leader = state.view.leader().ok_or("the partition has no leader")?;
        Ok((leader.id, state.view.leader_epoch()))
    }

    async fn consume(&self, beside: i32, offset: i64) -> Result<(), String> {
        let (topic, (leader, _)) = (self.topic()?, self.leadership()?);
        let answer = consumer::consume(&self.plan, leader, &topic, beside, offset).await?;
        let rack = plan::rack(beside);
        self.on_answer(
            &format!("A consumer in {rack} fetches from offset {offset}"),
            answer,
        );
        Ok(())
    }

    async fn fetch_in_epoch(&self, offset: i64, leader_epoch: i32) -> Result<(), String> {
        let (topic, (leader, _)) = (self.topic()?, self.leadership()?);
        let answer =
            consumer::fetch_in_epoch(&self.plan, leader, &topic, offset, leader_epoch).await?;
        let request =
            format!("A consumer fetches from offset {offset}, in leader epoch {leader_epoch}");
        self.on_answer(&request, answer);
        Ok(())
    }

    async fn ask_end_of_epoch(&self, asked: i32) -> Result<(), String> {
        let (topic, (leader, current)) = (self.topic()?, self.leadership()?);
        let answer = consumer::end_of_epoch(&self.plan, leader, &topic, asked, current).await?;
        let request = format!("A consumer sends OffsetForLeaderEpoch for leader epoch {asked}");
        self.on_answer(&request, answer);
        Ok(())
    }

    /// Narrates a consumer's request with its answer, and keeps the answer for the step's check.
    fn on_answer(&self, request: &str, answer: Answer) {
        let kind = match answer {
            Answer::Fenced { .. } => Kind::Refused,
            Answer::Records { .. } | Answer::EndOfEpoch { .. } => Kind::Control,
        };
        self.add_event(Event::new(kind, format!("{request}: {answer}."), ""));
        self.state.lock().answer = Some(answer);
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
            loop {
                ticks.tick().await;
                // Limit the in-flight requests, as a real client does. With acks=all they may pile up behind a slow
                // replica.
                let Ok(permit) = Arc::clone(&places).acquire_owned().await else {
                    return;
                };
                // After the waits, or a last record could reach the topic of a lesson that has stopped the producer.
                if *self.rate.borrow() != per_second {
                    break;
                }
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
}

fn name(node: i32) -> String {
    match node {
        CONTROLLER => "the controller".to_owned(),
        broker => format!("broker {broker}"),
    }
}
