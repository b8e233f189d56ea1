//! The playground's shared state: the cluster, the clients of its brokers, the latest view and the event history.

use std::collections::{BTreeMap, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use highwater_replication::cluster::ClusterImage;
use highwater_test_cluster::{BrokerState, Cluster};
use highwater_web::rows::Rows;
use highwater_wire::client::Client;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::{Notify, RwLock, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::admin;
use crate::consumer::Answer;
use crate::fate::{self, Place, Produced};
use crate::guide::OwnSettings;
use crate::lessons::Progress;
use crate::log_tail::LogTail;
use crate::narrator::{self, Event, Kind};
use crate::plan::{BROKERS, CONTROLLER, Plan};
use crate::producer::{self, Outcome};
use crate::view::{Process, View};

/// How many pages may be open at the same time. Each holds a connection, and a browser opens at most six to a server.
/// One has to remain for the clicks.
const MAX_WATCHERS: usize = 5;
/// How many events the page keeps.
const MAX_EVENTS: usize = 200;
/// Of how many produce requests the fate is followed, and (below) shown.
const MAX_PRODUCED: usize = 1000;
const SHOWN_PRODUCED: usize = 12;
/// Moves of the high watermark within this time of the first are merged into one event.
const ONE_MOVE: Duration = Duration::from_secs(4);
/// A refusal that repeats within this time is shown once.
const TOLD_AGAIN: Duration = Duration::from_secs(3);
/// How often a condition that is waited for is checked.
pub(crate) const LOOK: Duration = Duration::from_millis(100);
/// `replica.lag.time.max.ms` outside of lessons.
pub(crate) const LAG_MS: u32 = 10_000;

/// The settings, the last view and the history, which change while the playground runs.
pub(crate) struct State {
    pub(crate) view: View,
    /// `replica.lag.time.max.ms` that each broker was started with.
    pub(crate) lag_ms: BTreeMap<i32, u32>,
    pub(crate) topic: String,
    pub(crate) topics_made: u32,
    pub(crate) acks: i16,
    /// The topic's `min.insync.replicas` and (below) `unclean.leader.election.enable`, as the controller has them.
    pub(crate) min_isr: usize,
    pub(crate) unclean: bool,
    pub(crate) produced: VecDeque<Produced>,
    pub(crate) produced_in_all: u64,
    pub(crate) values_made: u64,
    pub(crate) answer: Option<Answer>,
    pub(crate) lesson: Option<Progress>,
    /// The user's settings from before the first of consecutive lessons, until they are restored.
    pub(crate) before_lessons: Option<OwnSettings>,
    /// The last [`Progress::run`] that was given out.
    pub(crate) runs: u64,
    events: VecDeque<(u64, Instant, Event)>,
    events_in_all: u64,
}

/// The cluster and all that is known of it, shared by the site, the observer and the director.
pub(crate) struct World {
    pub(crate) plan: Plan,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) state: Mutex<State>,
    pub(crate) tails: Mutex<BTreeMap<i32, LogTail>>,
    /// The producer's connections.
    pub(crate) clients: BTreeMap<i32, Client>,
    pub(crate) rate: watch::Sender<u32>,
    pub(crate) watchers: Arc<Semaphore>,
    /// Wakes the observer when there is a reason to watch again.
    pub(crate) interest: Notify,
    /// Held for writing while the cluster is prepared, for a lesson, after one or at startup. Held for reading during
    /// each action, so that a preparation undoes no action that was requested after it.
    pub(crate) guiding: RwLock<()>,
    began: Instant,
}

impl World {
    pub(crate) fn new(plan: Plan, cluster: Arc<Cluster>) -> Self {
        let clients = BROKERS.map(|id| (id, producer::client(plan.client_port(id))));
        World {
            state: Mutex::new(State {
                view: View::empty(""),
                lag_ms: BTreeMap::new(),
                topic: String::new(),
                topics_made: 0,
                acks: -1,
                min_isr: 2,
                unclean: false,
                produced: VecDeque::new(),
                produced_in_all: 0,
                values_made: 0,
                answer: None,
                lesson: None,
                before_lessons: None,
                runs: 0,
                events: VecDeque::new(),
                events_in_all: 0,
            }),
            plan,
            cluster,
            tails: Mutex::default(),
            clients: clients.into(),
            rate: watch::Sender::new(0),
            watchers: Arc::new(Semaphore::new(MAX_WATCHERS)),
            interest: Notify::new(),
            guiding: RwLock::default(),
            began: Instant::now(),
        }
    }

    /// Whether the observer is needed: a page is open, or a preparation, the background producer or a lesson depends on
    /// its views.
    pub(crate) fn is_watched(&self) -> bool {
        let is_preparing = self.guiding.try_read().is_err();
        let has_lesson = self.state.lock().lesson.is_some();
        let is_needed = is_preparing || has_lesson || *self.rate.borrow() > 0;
        is_needed || self.watchers.available_permits() < MAX_WATCHERS
    }

    pub(crate) fn process(&self, broker: i32) -> Process {
        match self.cluster.broker_state(broker) {
            BrokerState::Starting => Process::Starting,
            BrokerState::Running => Process::Running,
            BrokerState::Paused => Process::Frozen,
            _ => Process::Down,
        }
    }

    /// Folder of a broker's replica of the topic.
    pub(crate) fn replica_dir(&self, broker: i32, topic: &str) -> PathBuf {
        self.cluster.plan.log_dir(broker).join(format!("{topic}-0"))
    }

    /// Adds an event to the narration, unless it merges into the last one or repeats a recent refusal.
    pub(crate) fn add_event(&self, event: Event) {
        let mut state = self.state.lock();
        let now = Instant::now();
        if let Some((_, when, last)) = state.events.back_mut()
            && when.elapsed() < ONE_MOVE
            && let Some(merged) = event.merged(last)
        {
            *last = merged;
            return;
        }
        let recent = state.events.iter().rev().take(20);
        let is_again = |(_, when, known): &(u64, Instant, Event)| {
            *known == event && now.duration_since(*when) < TOLD_AGAIN
        };
        if matches!(event.kind, Kind::Fenced | Kind::Refused) && recent.into_iter().any(is_again) {
            return;
        }
        let number = state.events_in_all;
        state.events_in_all += 1;
        state.events.push_back((number, now, event));
        if state.events.len() > MAX_EVENTS {
            state.events.pop_front();
        }
    }

    /// Narrates a line of a node's log, if it is relevant.
    pub(crate) fn on_log(&self, node: &str, line: &str) {
        let name = match node.strip_prefix("broker-") {
            Some(broker) => format!("Broker {broker}"),
            None => "The controller".to_owned(),
        };
        let topic = self.state.lock().topic.clone();
        if topic.is_empty() {
            return;
        }
        if let Some(event) = narrator::of_log(&name, line, &topic) {
            self.add_event(event);
        }
    }

    /// Takes the topic's settings from a metadata change that the controller has committed, and narrates the change.
    pub(crate) fn on_decision(&self, before: &ClusterImage, after: &ClusterImage) {
        let topic = {
            let mut state = self.state.lock();
            if let Some(rules) = narrator::rules_of(after, &state.topic) {
                state.min_isr = rules.min_insync_replicas;
                state.unclean = rules.unclean_leader_election;
            }
            state.topic.clone()
        };
        for event in narrator::of_decision(before, after, &topic) {
            self.add_event(event);
        }
    }

    /// Sets a broker's `replica.lag.time.max.ms`, which applies the next time that the broker starts.
    pub(crate) fn set_lag(&self, broker: i32, lag_ms: u32) {
        self.cluster
            .set_own_settings(broker, self.plan.own_settings(broker, lag_ms));
        self.state.lock().lag_ms.insert(broker, lag_ms);
    }

    /// Kills a broker and waits until it is gone.
    pub(crate) async fn kill(&self, broker: i32) -> Result<(), String> {
        let killed = self
            .cluster
            .between_resets(self.cluster.kill_broker(broker))
            .await;
        killed.map_err(|error| error.to_string())
    }

    /// Starts a broker that is down and waits until it serves.
    pub(crate) async fn start(&self, broker: i32, lag_ms: u32) -> Result<(), String> {
        self.set_lag(broker, lag_ms);
        let started = self
            .cluster
            .between_resets(self.cluster.boot_broker(broker))
            .await;
        started.map_err(|error| error.to_string())
    }

    /// Freezes or resumes a broker.
    pub(crate) fn set_frozen(&self, broker: i32, is_frozen: bool) -> Result<(), String> {
        let done = self.cluster.set_paused(broker, is_frozen);
        done.map_err(|error| error.to_string())
    }

    /// Waits until `is_so` holds, for at most `time_limit`.
    pub(crate) async fn until(
        &self,
        time_limit: Duration,
        is_so: impl Fn() -> bool,
    ) -> Result<(), ()> {
        let looking = async {
            while !is_so() {
                sleep(LOOK).await;
            }
        };
        timeout(time_limit, looking).await.map_err(|_| ())
    }

    /// A client for admin requests, of any broker that is running and can reach the controller. It has a
    /// connection of its own, so that it does not wait behind a produce request.
    pub(crate) fn any_client(&self) -> Result<Client, String> {
        let links = self.cluster.network.links();
        let is_usable = |id: &i32| {
            self.process(*id) == Process::Running && !links.is_cut_between(*id, CONTROLLER)
        };
        let id = BROKERS.into_iter().find(is_usable);
        id.map(|id| producer::client(self.plan.client_port(id)))
            .ok_or_else(|| "no running broker can reach the controller".to_owned())
    }

    /// Creates a new topic and deletes the topic `old`.
    pub(crate) async fn new_topic(
        &self,
        old: &str,
        replicas: &[i32],
        min_isr: usize,
    ) -> Result<(), String> {
        let number = {
            let mut state = self.state.lock();
            state.topics_made += 1;
            state.topics_made
        };
        let topic = format!("topic-{number}");
        let client = &self.any_client()?;
        if !old.is_empty()
            && let Err(error) = admin::delete_topic(client, old).await
        {
            tracing::debug!(
                topic = old,
                error,
                "cannot delete the playground's previous topic"
            );
        }
        let configs = [
            ("min.insync.replicas", min_isr.to_string()),
            ("unclean.leader.election.enable", "false".to_owned()),
        ]
        .map(|(key, value)| (key.to_owned(), value));
        admin::create_topic(client, &topic, replicas, &configs).await?;
        let mut state = self.state.lock();
        state.topic.clone_from(&topic);
        state.view = View::empty(&topic);
        state.min_isr = min_isr;
        state.unclean = false;
        state.values_made = 0;
        state.produced.clear();
        Ok(())
    }

    /// All data that the page shows, as JSON rows.
    pub(crate) fn rows(&self) -> Rows {
        let links = self.cluster.network.links();
        let consoles = BROKERS.map(|id| (id, self.plan.console_port(id)));
        let state = self.state.lock();
        let mut rows = state.view.rows(&links, &consoles.into());
        for id in BROKERS {
            // Use the broker's current state, since the view may be slightly stale.
            if let Some(row) = rows.get_mut(&format!("broker/{id}")) {
                row["process"] = json!(self.process(id).name());
            }
        }
        rows.insert(
            "settings".to_owned(),
            json!({
                "acks": producer::acks_name(state.acks),
                "rate": *self.rate.borrow(),
                "min_isr": state.min_isr,
                "unclean": state.unclean,
                "lag_ms": state.lag_ms.values().next(),
                "bootstrap": self.cluster.bootstrap_servers(),
                "version": env!("CARGO_PKG_VERSION"),
            }),
        );
        rows.insert(
            "lesson".to_owned(),
            state.lesson.as_ref().map_or(json!(null), Progress::to_row),
        );
        let shown = state.produced.iter().rev().take(SHOWN_PRODUCED);
        rows.extend(shown.map(Produced::to_row));
        for (number, when, event) in &state.events {
            let row = json!({
                "seconds": when.duration_since(self.began).as_secs(),
                "kind": event.kind.name(),
                "text": event.text,
                "rule": event.rule,
            });
            rows.insert(format!("event/{number:08}"), row);
        }
        rows
    }

    /// Notes the outcome of the produce request `number`, unless its topic has been replaced since.
    pub(crate) fn on_outcome(&self, number: u64, outcome: Outcome, place: Option<Place>) {
        let refusal = {
            let state = &mut *self.state.lock();
            let mut requests = state.produced.iter_mut();
            requests
                .rfind(|it| it.number == number)
                .and_then(|request| {
                    request.outcome = outcome;
                    request.place = request.place.or(place);
                    fate::refusal(request, &state.view, state.min_isr)
                })
        };
        if let Some(event) = refusal {
            self.add_event(event);
        }
    }
}

impl State {
    /// Adds a produce request to the history, and returns its number.
    pub(crate) fn on_sending(&mut self, values: &[String], broker: Option<i32>, acks: i16) -> u64 {
        let number = self.produced_in_all;
        self.produced_in_all += 1;
        self.produced
            .push_back(Produced::new(number, values, broker, acks));
        if self.produced.len() > MAX_PRODUCED {
            self.produced.pop_front();
        }
        number
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lessons::{self, Stage};

    fn world(data_dir: PathBuf) -> World {
        let plan = Plan { first_port: 9640 };
        let mut of_cluster = plan.cluster(data_dir);
        of_cluster.first_port = None;
        let cluster = Cluster::new(of_cluster, Default::default()).expect("ports");
        World::new(plan, Arc::new(cluster))
    }

    #[tokio::test]
    async fn what_comes_of_a_lesson_that_was_left_is_not_for_the_next() {
        let world = world(PathBuf::from("/nowhere"));
        let lesson = lessons::find("min-isr").expect("a lesson");
        world.state.lock().lesson = Some(Progress::new(2, lesson));
        assert!(!world.in_lesson(1, |progress| progress.on_prepared(Ok(()))));
        let stage = |world: &World| {
            let state = world.state.lock();
            state.lesson.as_ref().map(|progress| progress.stage.clone())
        };
        assert_eq!(stage(&world), Some(Stage::Preparing));
        assert!(world.in_lesson(2, |progress| progress.on_prepared(Ok(()))));
        assert_eq!(stage(&world), Some(Stage::Ready));
        world.state.lock().lesson = None;
        assert!(!world.in_lesson(2, |_| ()));
    }
}
