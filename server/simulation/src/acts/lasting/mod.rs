//! A firewall blocks some connections between the nodes, and stays. The healthy brokers have to serve meanwhile.

mod firewall;
mod waits;

use std::cell::Cell;
use std::time::Duration;

use fastrand::Rng;
use futures_util::future::join_all;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_storage::BrokerId;
use kafka_protocol::ResponseError;
use simulation_machine::network::{LinkFault, Route};
use simulation_machine::now_ms;
use tokio::time::{sleep, timeout};

use self::firewall::{Promise, Rule};
use super::client::{Client, Failure, Topic, Work};
use super::requests::{self, config};
use crate::admin::{on_machine, with_shipped_cleanup};
use crate::cluster::Cluster;
use crate::plan::{CLIENTS, CONTROLLER_PORT, ip, one_of};
use crate::settings::{DEFAULT_MIN_INSYNC_REPLICAS, OFFSETS_PARTITIONS, Timing};
use crate::story::{self, Kind, announce};

const SERVES: &str = "healthy brokers serve while a fault lasts";
/// Each is also the id of a group. The last letters spread those over the coordinators.
const TOPICS: [&str; 3] = ["lasting0", "lasting1", "lasting2"];
const WORK: [Work; 5] = [
    Work::Write { acks: 1 },
    Work::Write { acks: -1 },
    Work::Read,
    Work::FindEnd,
    Work::Commit,
];
const INTERVAL: Duration = Duration::from_millis(700);
const RETRY_BACKOFF: Duration = Duration::from_millis(200);
/// For how long after the end of its session a leader may count as confirmed, with a round trip.
const CONFIRMED_MS: u64 = 2500;
/// For how long a leader may acknowledge after it has been replaced, with a round trip.
const REPLACED_MS: u64 = 3500;
const WRITES_FOR_EACH_ROUTE: usize = 3;

/// Begins and ends with a cluster that is whole.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let Some(rule) = Rule::draw(cluster, rng) else {
        return;
    };
    let (topics, min_isr) = create_topics(cluster, rule, rng);
    let brokers = Vec::from_iter(cluster.plan.brokers());
    let all_work = topics
        .iter()
        .flat_map(|topic| WORK.map(|work| (*topic, work)));
    let clients = all_work.map(|(topic, work)| Client::new(topic, work, &brokers, rng.fork()));
    let clients = Vec::from_iter(clients);
    let voters = cluster.voters();
    let returning = match rule {
        Rule::Isolated([id, other]) if id == other && voters.contains(&id) && rng.bool() => {
            let work = Work::Write { acks: 1 };
            Some(Client::new(topics[0], work, &[id], rng.fork()))
        }
        _ => None,
    };
    let delay_ms = one_of(rng, &[0, 0, 100]);
    let mut routes = rule.routes(cluster);
    rng.shuffle(&mut routes);
    let first_leader = leader_of(cluster, topics[0]).expect("the cluster is whole");
    let loyal = Client::new(topics[0], WORK[0], &[first_leader], rng.fork());
    let distance = LinkFault::Slow {
        delay_ms,
        bytes_per_ms: 10_000,
    };
    (cluster.network).with_link_fault(&cluster.plan.links(), distance, || {
        announce(
            "lasting fault",
            format_args!("{rule:?}, {delay_ms} ms apart"),
        );
        let act = Act {
            cluster,
            rule,
            min_isr,
            began_ms: Cell::new(0),
        };
        cluster.exposure.while_hindered(&brokers, || {
            on_machine(&cluster.network, CLIENTS, async {
                let routes = act.run(clients, returning, routes).await;
                act.mend_one_at_a_time(routes, loyal).await;
            });
        });
    });
    cluster.wait_until_whole();
}

/// Creates a partition for each of three brokers to lead, the struck ones first. Also returns their minimum ISR.
fn create_topics(cluster: &Cluster, rule: Rule, rng: &mut Rng) -> (Vec<Topic>, usize) {
    let mut brokers = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut brokers);
    brokers.sort_by_key(|id| !rule.struck().contains(id));
    let (min_isr, text) = one_of(rng, &[(1, "1"), (2, "2"), (2, "2")]);
    let create = |name| {
        let configs = with_shipped_cleanup([config("min.insync.replicas", text)]);
        let topic = requests::topic_on(&brokers[..3]).with_configs(configs);
        brokers.rotate_left(1);
        let id = requests::create_topic(cluster, name, topic);
        Topic { name, id }
    };
    let topics = TOPICS.map(create).to_vec();
    cluster.wait_until_whole();
    // The promises go by the leaders, so a preferred election that is due comes first.
    std::thread::sleep(Duration::from_secs(5));
    (topics, min_isr)
}

fn leader_of(cluster: &Cluster, topic: Topic) -> Option<i32> {
    let image = cluster.observer.image()?;
    Some(image.partition(topic.name, 0)?.leader?.0)
}

struct Act<'a> {
    cluster: &'a Cluster,
    rule: Rule,
    /// Of the act's own topics.
    min_isr: usize,
    /// When the rule came.
    began_ms: Cell<u64>,
}

impl Act<'_> {
    /// Blocks `routes`, and returns those that are still blocked in the end.
    async fn run(
        &self,
        mut clients: Vec<Client>,
        returning: Option<Client>,
        mut routes: Vec<Route>,
    ) -> Vec<Route> {
        // A reader may find no new records yet.
        let start = async |client: &mut Client| {
            while client.attempt().await.is_err() && client.work != Work::Read {
                sleep(RETRY_BACKOFF).await;
            }
        };
        let started = join_all(clients.iter_mut().map(start));
        if (timeout(Duration::from_millis(super::TIMEOUT_MS), started).await).is_err() {
            story::fail("available again", "a client is not served before the fault");
        }
        let promises = Vec::from_iter(clients.iter().map(|client| self.promise_to(client)));
        self.cluster.network.block(&routes);
        self.began_ms.set(now_ms());
        let clients = clients.into_iter().zip(promises);
        let served = join_all(clients.map(|(client, promise)| self.keep_working(client, promise)));
        let waits = async {
            if self.rule == Rule::NoQuorum {
                join_all(self.cluster.plan.brokers().map(waits::check_answers_alone)).await;
            }
        };
        let returns = async {
            if let Some(client) = returning {
                self.let_heartbeats_through(client, &mut routes).await;
            }
        };
        tokio::join!(biased; served, self.watch_brokers(), waits, returns);
        routes
    }

    /// Each route goes one way, so all kinds of one-sided links occur. The `client` knows only its first leader.
    async fn mend_one_at_a_time(&self, mut routes: Vec<Route>, client: Client) {
        let is_replaced =
            || leader_of(self.cluster, client.topic).is_some_and(|id| id != client.broker);
        let mut replaced_ms = None;
        while let Some((from, to)) = routes.pop() {
            tracing::info!("{from} can connect to {to} again");
            self.cluster.network.block(&routes);
            for _ in 0..WRITES_FOR_EACH_ROUTE {
                let asked_ms = now_ms();
                replaced_ms = is_replaced().then(|| replaced_ms.unwrap_or(asked_ms));
                if client.write(1).await.is_ok()
                    && is_replaced()
                    && let Some(since_ms) = replaced_ms.map(|at_ms| asked_ms - at_ms)
                    && since_ms > REPLACED_MS
                {
                    story::fail(
                        "a replaced leader soon acknowledges nothing",
                        format_args!("broker {}, after {since_ms} ms", client.broker),
                    );
                }
                sleep(INTERVAL).await;
            }
        }
        tracing::info!("the lasting fault ends");
    }

    /// Lets an isolated voter connect to the controllers again once it has been replaced. It still gets no metadata,
    /// which the active controller sends over connections of its own. The `client` knows no other broker.
    async fn let_heartbeats_through(&self, client: Client, routes: &mut Vec<Route>) {
        let (id, replaced_ms) = (client.broker, 2 * Timing::of_seed().session_ms + 5000);
        sleep(Duration::from_millis(replaced_ms)).await;
        tracing::info!("node {id} can connect to the controllers again");
        routes.retain(|(from, to)| *from != ip(id) || to.port() != CONTROLLER_PORT);
        self.cluster.network.block(routes);
        while !self.is_over() {
            let asked_ms = now_ms();
            if client.write(1).await.is_ok() {
                self.check_acknowledgement(&client, asked_ms);
            }
            sleep(INTERVAL).await;
        }
    }

    /// Goes by where the client's partition is before the fault.
    fn promise_to(&self, client: &Client) -> Promise {
        let image = self.cluster.observer.image().expect("the cluster is whole");
        let name = client.topic.name;
        let (partition, min_isr) = if client.work == Work::Commit {
            // Java's hash code of the group's id.
            let hash = (name.bytes()).fold(0_i32, |hash, byte| {
                hash.wrapping_mul(31).wrapping_add(byte.into())
            });
            let index = hash.abs() % OFFSETS_PARTITIONS;
            (
                image.partition(GROUP_METADATA_TOPIC, index),
                DEFAULT_MIN_INSYNC_REPLICAS,
            )
        } else {
            (image.partition(name, 0), self.min_isr)
        };
        let partition = partition.expect("the client has been served");
        let replicas = Vec::from_iter(partition.replicas.iter().map(|id| id.0));
        let leader = partition.leader.expect("the cluster is whole");
        self.rule
            .promise(&replicas, leader.0, min_isr.min(replicas.len()))
    }

    /// Whether the rule has lasted beyond a session and the longest pause.
    fn is_over(&self) -> bool {
        let lasts_ms = self.rule.max_pause_ms() + 2 * Timing::of_seed().session_ms;
        now_ms() > self.began_ms.get() + lasts_ms
    }

    async fn keep_working(&self, mut client: Client, promise: Promise) {
        let (mut served_ms, mut longest_ms, mut outcome) = (now_ms(), 0, Ok(()));
        let name = format!("{:?} of {}", client.work, client.topic.name);
        while !self.is_over() {
            let asked_ms = now_ms();
            outcome = client.attempt().await;
            let (pause_ms, broker) = (now_ms() - served_ms, client.broker);
            longest_ms = longest_ms.max(pause_ms);
            if matches!(promise, Promise::ServedWithin(limit_ms) if pause_ms > limit_ms) {
                let rule = self.rule;
                story::fail(
                    SERVES,
                    format_args!(
                        "{rule:?}: {name} pauses for {pause_ms} ms: {outcome:?} at {broker}"
                    ),
                );
            }
            match &outcome {
                Ok(()) => {
                    self.check_acknowledgement(&client, asked_ms);
                    story::count(Kind::Operation, "request while a fault lasts");
                    sleep(INTERVAL).await;
                    served_ms = now_ms();
                }
                Err(failure) => {
                    tracing::info!("{name} at {broker}: {failure:?}");
                    sleep(RETRY_BACKOFF).await;
                }
            }
        }
        tracing::info!("the longest pause of {name} was {longest_ms} ms");
        let is_refused = matches!(
            outcome,
            Err(Failure::Error(ResponseError::NotEnoughReplicas))
        );
        if promise == Promise::NotEnoughReplicas
            && client.work == (Work::Write { acks: -1 })
            && !is_refused
        {
            story::fail(
                "a leader that no follower reaches stays, and says so",
                format_args!("{name}: {outcome:?} at {}", client.broker),
            );
        }
    }

    /// An isolated leader takes no write after its session.
    fn check_acknowledgement(&self, client: &Client, asked_ms: u64) {
        let since_ms = asked_ms - self.began_ms.get();
        if matches!(self.rule, Rule::Isolated(ids) if ids.contains(&client.broker))
            && matches!(client.work, Work::Write { .. })
            && since_ms > Timing::of_seed().session_ms + CONFIRMED_MS
        {
            story::fail(
                "an isolated leader acknowledges nothing after its session",
                format_args!("broker {}, {since_ms} ms after the cut", client.broker),
            );
        }
    }

    /// No healthy broker is fenced. Without a quorum, a sole voter may fence brokers that never learn of it.
    async fn watch_brokers(&self) {
        let (rule, struck) = (self.rule, self.rule.struck());
        while rule != Rule::NoQuorum && !self.is_over() {
            let image = self.cluster.observer.image().expect("the nodes run");
            let mut healthy = self
                .cluster
                .plan
                .brokers()
                .filter(|id| !struck.contains(id));
            if let Some(id) = healthy.find(|id| !image.is_active(BrokerId(*id))) {
                story::fail(SERVES, format_args!("{rule:?}: broker {id} is fenced"));
            }
            sleep(RETRY_BACKOFF).await;
        }
    }
}
