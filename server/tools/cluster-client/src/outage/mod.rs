//! Tells the user why a command waits.
//!
//! Clients retry for a minute or more, and their errors name a request, not its cause. So a command runs inside
//! [`explained`], where the clients note which nodes and topics they use, and hold a [`Wait`] while they wait. Once a
//! wait is overdue, the nodes are asked for their outages over separate connections, and what concerns the command
//! becomes a warning. A command that does not wait causes no request, and outside [`explained`] nothing is noted.
//!
//! No timeout is shortened, so a slow cluster gives the same results. Requests end early only at a broker that is both
//! silent and fenced: its partitions have other leaders by then, at which the requests are retried.

mod state;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::{Arc, Weak};

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_diagnosis::outages::{TopicOutage, Trouble};
use highwater_diagnosis::{Query, transport};
use highwater_wire::client::{Client, ClientConfig};
use parking_lot::Mutex;
use tokio::time::{MissedTickBehavior, interval, sleep};

pub use self::state::WaitKind;
use self::state::{Address, Answer, State, TICK, View};
use crate::admin::{Cluster, Endpoint, KafkaError};
use crate::warnings::warn;

/// The first version of DescribeCluster that lists fenced brokers.
const FENCED_FROM: i16 = 2;

tokio::task_local! {
    static WATCH: Arc<Mutex<Watch>>;
}

#[derive(Default)]
struct Watch {
    state: State,
    links: BTreeMap<Address, Link>,
}

/// The connections to one node.
struct Link {
    endpoint: Endpoint,
    /// A node answers a connection's requests in order, so a question must not queue behind the request that waits.
    own: Arc<Client>,
    of_command: Vec<Weak<Client>>,
}

fn with_watch<T>(access: impl FnOnce(&mut Watch) -> T) -> Option<T> {
    WATCH.try_with(|watch| access(&mut watch.lock())).ok()
}

/// Runs `command`, and warns of the outages for which it waits.
pub async fn explained<T>(command: impl Future<Output = T>) -> T {
    let watch = Arc::default();
    tokio::select! {
        biased;
        result = WATCH.scope(Arc::clone(&watch), command) => result,
        never = Box::pin(keep_watch(&watch)) => match never {},
    }
}

/// Marks the command as waiting, until it is dropped.
#[must_use]
pub struct Wait(Option<(Arc<Mutex<Watch>>, u64)>);

impl Wait {
    pub fn begin(kind: WaitKind) -> Self {
        let begun =
            WATCH.try_with(|watch| (Arc::clone(watch), watch.lock().state.begin_wait(kind)));
        Wait(begun.ok())
    }

    /// Keeps one wait in `slot` for as long as `is_blocked` is true at each call.
    pub(crate) fn hold(slot: &mut Option<Wait>, is_blocked: bool) {
        let held = slot.take();
        *slot = is_blocked.then(|| held.unwrap_or_else(|| Wait::begin(WaitKind::Blocked)));
    }
}

impl Drop for Wait {
    fn drop(&mut self) {
        if let Some((watch, id)) = &self.0 {
            watch.lock().state.end_wait(*id);
        }
    }
}

/// Notes that an outage of `topic` concerns the command.
pub fn note_topic(topic: &str) {
    with_watch(|watch| watch.state.topics.insert(topic.to_owned()));
}

/// Notes the group that the command works on now.
pub(crate) fn note_group(group: &str) {
    note_topic(GROUP_METADATA_TOPIC);
    with_watch(|watch| watch.state.group = Some(group.to_owned()));
}

/// Notes a node that can be asked.
pub(crate) fn note_node(endpoint: Endpoint, host: &str, port: u16, config: &Arc<ClientConfig>) {
    with_watch(|watch| {
        let own = Arc::new(Client::new(host, port, Arc::clone(config)));
        let address = Arc::clone(own.address());
        watch.state.add_node(&address);
        watch.links.entry(address).or_insert(Link {
            endpoint,
            own,
            of_command: Vec::new(),
        });
    });
}

/// Notes that the command sends requests through `client`.
pub(crate) fn note_use(client: &Arc<Client>) {
    with_watch(|watch| {
        let weak = Arc::downgrade(client);
        if let Some(link) = watch.links.get_mut(client.address())
            && !link.of_command.iter().any(|known| known.ptr_eq(&weak))
        {
            link.of_command.retain(|known| known.strong_count() > 0);
            link.of_command.push(weak);
            watch.state.on_use(client.address());
        }
    });
}

/// Completes once the user has been told that a node that the command uses has no controller.
pub async fn until_no_controller() {
    while with_watch(|watch| watch.state.lacks_controller) != Some(true) {
        sleep(TICK).await;
    }
}

async fn keep_watch(watch: &Mutex<Watch>) -> Infallible {
    let mut questions = FuturesUnordered::new();
    let mut ticks = interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            Some((address, answer)) = questions.next() => watch.lock().state.on_answer(&address, answer),
            _ = ticks.tick() => {
                let (new, warnings) = watch.lock().tick();
                questions.extend(new.into_iter().map(Question::ask));
                warnings.iter().for_each(|text| warn(text));
            }
        }
    }
}

impl Watch {
    /// Returns what to ask, and what to tell the user.
    fn tick(&mut self) -> (Vec<Question>, Vec<String>) {
        let actions = self.state.tick();
        let link = |address| self.links.get(address);
        let lost = actions
            .abandon
            .iter()
            .filter_map(link)
            .flat_map(|link| &link.of_command);
        for client in lost.filter_map(Weak::upgrade) {
            client.abandon("the broker is fenced and does not answer");
        }
        let questions = actions.ask.iter().filter_map(link).map(|link| Question {
            client: Arc::clone(&link.own),
            endpoint: link.endpoint,
            query: self.state.query(),
        });
        (questions.collect(), actions.warnings)
    }
}

struct Question {
    client: Arc<Client>,
    endpoint: Endpoint,
    query: Query,
}

impl Question {
    async fn ask(self) -> (Address, Answer) {
        let request = |version| {
            transport::request(&self.query)
                .with_endpoint_type(self.endpoint.code())
                .with_include_fenced_brokers(
                    version >= FENCED_FROM && self.endpoint == Endpoint::Brokers,
                )
        };
        let answer = match self.client.call_within(0..=FENCED_FROM, request).await {
            Ok((_, response)) => Answer::View(View::of(&response)),
            Err(error) if error.is_retriable() => Answer::Unreachable,
            // If it matters, the command's own requests fail with the same error.
            Err(_) => Answer::Refused,
        };
        (Arc::clone(self.client.address()), answer)
    }
}

impl Cluster {
    /// The partitions of a coordinator's `topic` that have no leader. No broker lists what they store, and none says
    /// so. With a `group`, only if it is among that. Only Highwater's brokers can be asked.
    ///
    /// # Errors
    /// When no node responds.
    pub async fn missing_coordinators(
        &self,
        topic: &str,
        group: Option<&str>,
    ) -> Result<Option<TopicOutage>, KafkaError> {
        let query = Query {
            group: group.map(str::to_owned),
            only_outages_of: Some([topic.to_owned()].into()),
            ..Query::default()
        };
        let response =
            match Box::pin(self.call_any("describeCluster", &transport::request(&query))).await {
                Err(error) if error.is_unsupported() => return Ok(None),
                result => result?,
            };
        let mut outages = View::of(&response)
            .outages
            .into_iter()
            .flat_map(|outages| outages.topics);
        Ok(outages
            .find(|outage| outage.trouble == Trouble::NoLeader && outage.group == query.group))
    }
}
