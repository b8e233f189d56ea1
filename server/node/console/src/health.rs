//! What is wrong with the cluster, as this node sees it. Every page shows it above its content.
//!
//! The metadata alone can lie: they list a dead broker as active until the controller fences it, and for ever if there
//! is no controller. So the brokers are asked whether they answer, and the age of the metadata is part of the verdict.
//!
//! The metadata also lists a dead controller as the leader until another is elected, which never happens without a
//! quorum. Its age is therefore measured from the last time that this node heard from the active controller.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster::topic_rules::ReplicationDefaults;
use highwater_cluster::{ClusterImage, PartitionImage};
use highwater_controller::replication_defaults;
use highwater_diagnosis::outages::Trouble;
use highwater_host::clock;
use highwater_peer::outages::{of_topic, silence_limit};
use highwater_storage::BrokerId;
use kafka_protocol::messages::ApiVersionsRequest;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::caller::Caller;
use crate::failure::Result;
use crate::metadata::{is_hidden, matching};

/// Time for a broker to answer a ping. It includes TLS and the login, which take several round trips.
pub(crate) const PING_TIMEOUT: Duration = Duration::from_secs(3);
/// A round trip from which a broker is called slow. None between two continents takes so long.
const SLOW: Duration = Duration::from_millis(500);
/// How long other calls rely on the last pings. An open page renews them sooner.
const PINGS_LIFETIME: Duration = Duration::from_secs(6);
/// Partitions that one sentence names.
const MAX_NAMED: usize = 3;

/// For each other broker, the time of a round trip, or why there was none. The time is zero for a new connection.
type RoundTrips = BTreeMap<BrokerId, Result<Duration>>;
/// The last pings, and when they ended.
pub(crate) type LastPings = parking_lot::Mutex<Option<(Instant, Arc<RoundTrips>)>>;

/// Whether the last ping of a broker, however long ago, has failed.
pub(crate) fn has_failed(pings: &LastPings, broker: BrokerId) -> bool {
    let last = pings.lock();
    last.as_ref()
        .is_some_and(|(_, round_trips)| matches!(round_trips.get(&broker), Some(Err(_))))
}

/// How far this node's metadata can be trusted.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// The active controller, unless it has fallen silent.
    pub(crate) controller: Option<i32>,
    /// How long ago this node last heard from an active controller, if it has since its start.
    pub(crate) age: Option<Duration>,
    /// This node has heard of changes that its metadata do not have yet.
    pub(crate) is_behind: bool,
    pub(crate) round_trips: Arc<RoundTrips>,
    /// A controller knows of these only while it sends to all: as the active one, or in search of one.
    pub(crate) silent_controllers: BTreeSet<i32>,
}

impl Health {
    /// The health by the last pings, if they are recent.
    pub(crate) async fn of(caller: &Caller<'_>) -> Self {
        let last = caller.console.pings.lock().clone();
        match last.filter(|(at, _)| at.elapsed() < PINGS_LIFETIME) {
            Some((_, round_trips)) => Self::with(caller, round_trips),
            None => Self::anew(caller).await,
        }
    }

    async fn anew(caller: &Caller<'_>) -> Self {
        let pinger = &Caller::for_pings(caller.console);
        let others = caller.image.brokers().keys().copied();
        let others = others.filter(|id| *id != caller.own_broker());
        let pings = others.filter(|_| caller.check_is_broker().is_ok());
        let pings = pings.map(async |broker| {
            let began = pinger.is_connected_to(broker).then(clock::now);
            let answer = pinger.call(broker, ApiVersionsRequest::default()).await;
            let took = began.map_or(Duration::ZERO, |began| began.elapsed());
            (broker, answer.map(|_| took))
        });
        let round_trips = Arc::new(RoundTrips::from_iter(join_all(pings).await));
        *caller.console.pings.lock() = Some((clock::now(), Arc::clone(&round_trips)));
        Self::with(caller, round_trips)
    }

    fn with(caller: &Caller<'_>, round_trips: Arc<RoundTrips>) -> Self {
        let node = &caller.console.node;
        let (quorum, config) = (node.controller.quorum(), node.config.current());
        let limit = silence_limit(&config);
        let age = quorum.silence();
        let controller = quorum
            .leader_id()
            .filter(|_| age.is_some_and(|age| age < limit));
        let silent_controllers = match controller {
            Some(_) => quorum.silent_voters(limit),
            None => quorum.gone().borrow().clone(),
        };
        Health {
            controller,
            age,
            is_behind: node.controller.is_overdue(),
            round_trips,
            silent_controllers,
        }
    }

    /// Why nothing in the metadata can be relied on.
    fn doubt(&self) -> Option<&'static str> {
        let behind = self.is_behind.then_some("out of date");
        self.controller.map_or(Some("no controller"), |_| behind)
    }

    /// Why a broker did not answer its ping.
    pub(crate) fn no_answer(&self, broker: BrokerId) -> Option<&str> {
        let failure = self.round_trips.get(&broker)?.as_ref().err()?;
        Some(&failure.text)
    }

    /// Whether a partition may be worse off than the metadata say.
    pub(crate) fn doubts(&self, partition: &PartitionImage) -> bool {
        let is_silent = |id: &BrokerId| self.no_answer(*id).is_some();
        self.doubt().is_some() || partition.isr.iter().any(is_silent)
    }

    /// Each problem with its level and a sentence, the causes before their effects.
    fn problems(
        &self,
        image: &ClusterImage,
        defaults: &ReplicationDefaults,
    ) -> Vec<(Level, String)> {
        let mut problems = Vec::new();
        if self.controller.is_none() {
            let age = self.age.map_or("before its start".to_owned(), |age| {
                format!("{} ago", age_text(age))
            });
            let text = format!(
                "This node has no controller. The brokers, leaders and replicas shown are as of {age}."
            );
            problems.push((BAD, text));
        }
        if self.is_behind {
            let text = "This node is slow to act on metadata changes, so the topics, leaders and replicas shown are \
                 out of date.";
            problems.push((BAD, text.to_owned()));
        }
        // One that is also a broker is named once.
        let silent = self
            .silent_controllers
            .iter()
            .filter(|id| self.no_answer(BrokerId(**id)).is_none());
        problems.extend(silent.map(|id| (BAD, format!("Controller {id} is unreachable."))));
        for broker in image.brokers().values() {
            let id = broker.id;
            problems.extend(match (self.round_trips.get(&id), broker.fenced) {
                (Some(Err(failure)), false) => Some((BAD, failure.text.clone())),
                (Some(Err(failure)), true) => Some((BAD, format!("{} The controller has fenced it.", failure.text))),
                (_, true) => Some((BAD, format!("Broker {id} is fenced: it is starting, or its heartbeats do not reach the controller."))),
                _ if broker.in_controlled_shutdown => Some((WARN, format!("Broker {id} is shutting down."))),
                (Some(Ok(took)), _) if *took >= SLOW => {
                    let seconds = took.as_secs_f64();
                    Some((WARN, format!("Broker {id} is slow: it takes {seconds:.1} s to answer this node.")))
                }
                _ => None,
            });
        }
        let mut troubled: BTreeMap<Trouble, (usize, Vec<String>)> = BTreeMap::new();
        // Users' own topics are named first.
        let hidden = image.topics().filter(|topic| is_hidden(topic));
        let is_silent = |broker| self.no_answer(broker).is_some();
        for topic in matching(image, "", false).chain(hidden) {
            for outage in of_topic(image, topic, defaults, None, &is_silent) {
                let (count, names) = troubled.entry(outage.trouble).or_default();
                *count += outage.count;
                let named = outage.partitions.iter().take(MAX_NAMED - names.len());
                names.extend(named.map(|number| format!("{}-{number}", topic.name)));
            }
        }
        problems.extend(troubled.into_iter().map(|(trouble, (count, names))| {
            let (level, what) = describe(trouble);
            let more = match count - names.len() {
                0 => String::new(),
                more => format!(" and {more} more"),
            };
            (level, format!("{what}: {}{more}.", names.join(", ")))
        }));
        problems
    }
}

/// The class by which a page colours a problem.
type Level = &'static str;
const BAD: Level = "bad";
const WARN: Level = "warn";

fn describe(trouble: Trouble) -> (Level, &'static str) {
    match trouble {
        Trouble::NoLeader => (BAD, "Without a leader, so neither written nor read"),
        Trouble::SilentLeader => (BAD, "Led by an unreachable broker"),
        Trouble::UnderMinIsr => (BAD, "Below min.insync.replicas, so acks=all is refused"),
        Trouble::UnderReplicated => (WARN, "With a replica out of sync"),
    }
}

fn age_text(age: Duration) -> String {
    match age.as_secs() {
        seconds @ ..120 => format!("{seconds} s"),
        seconds => format!("{} min", seconds / 60),
    }
}

/// The answer to the call `health`.
pub(crate) async fn report(caller: &Caller<'_>) -> Value {
    let health = Health::anew(caller).await;
    let node = &caller.console.node;
    let defaults = replication_defaults(&node.config.current());
    // Taken anew, since the pings may have taken seconds.
    let image = node.controller.image();
    let mut problems = health.problems(&image, &defaults);
    problems.extend((node.memory)().problems().map(|text| (WARN, text)));
    let of_registry = caller.console.schemas.get().and_then(|it| it.problem());
    problems.extend(of_registry.map(|text| (BAD, text)));
    let injected = caller.console.injected_faults.get().map(|list| list());
    problems.extend(injected.into_iter().flatten().map(|text| ("info", text)));
    let brokers = image.brokers().values();
    let unreachable = brokers
        .filter(|broker| health.no_answer(broker.id).is_some())
        .map(|broker| json!({"id": broker.id.0, "fenced": broker.fenced}));
    json!({"doubt": health.doubt(), "findings": problems, "unreachable": Vec::from_iter(unreachable)})
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Failure;
    use crate::metadata::tests::image;

    fn texts(health: &Health, image: &ClusterImage, min_insync_replicas: i32) -> Vec<String> {
        let defaults = ReplicationDefaults {
            min_insync_replicas,
            ..ReplicationDefaults::default()
        };
        let problems = health.problems(image, &defaults).into_iter();
        problems.map(|(_, text)| text).collect()
    }

    #[test]
    fn the_causes_come_first_and_users_topics_before_internal_ones() {
        let image = image(&[("__offsets", 50), ("t", 2)]);
        let mut health = Health {
            controller: Some(1),
            ..Health::default()
        };
        let fenced =
            "Broker 2 is fenced: it is starting, or its heartbeats do not reach the controller.";
        let names = "t-0, t-1, __offsets-0 and 49 more.";
        assert_eq!(
            texts(&health, &image, 1),
            [fenced, &format!("With a replica out of sync: {names}")]
        );
        assert!(texts(&health, &image, 2)[1].starts_with("Below min.insync.replicas"));

        health.round_trips = Arc::new([(BrokerId(1), Err(Failure::unavailable("Gone.")))].into());
        health.silent_controllers = [1, 3001].into();
        (health.controller, health.age) = (None, Some(Duration::from_secs(200)));
        assert_eq!(
            texts(&health, &image, 1),
            [
                "This node has no controller. The brokers, leaders and replicas shown are as of 3 min ago.",
                "Controller 3001 is unreachable.",
                "Gone.",
                fenced,
                &format!("Led by an unreachable broker: {names}"),
            ]
        );
    }

    #[test]
    fn metadata_of_an_unknown_age_or_behind_the_log_are_in_doubt() {
        let image = image(&[]);
        assert!(texts(&Health::default(), &image, 1)[0].ends_with("as of before its start."));
        let behind = Health {
            controller: Some(1),
            is_behind: true,
            ..Health::default()
        };
        assert_eq!(behind.doubt(), Some("out of date"));
        assert!(texts(&behind, &image, 1)[0].contains("slow to act"));
    }

    #[test]
    fn a_broker_on_another_continent_is_not_slow() {
        let is_slow = |ms| {
            let round_trips = Arc::new([(BrokerId(1), Ok(Duration::from_millis(ms)))].into());
            let health = Health {
                controller: Some(1),
                round_trips,
                ..Health::default()
            };
            texts(&health, &image(&[]), 1)[0].contains("slow")
        };
        assert_eq!([350, 500].map(is_slow), [false, true]);
    }
}
