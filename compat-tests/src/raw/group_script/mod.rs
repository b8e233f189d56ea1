//! Scripts of single requests about groups, with each answer as text that is the same in every run.
//!
//! A line is a step: `[quietly] [MEMBER] VERB [WORD...] [FIELD=VALUE...] [=> TEXT | ~> TEXT]`. With `=>` the answer must
//! contain the text; with `~>` the step is repeated until it does. `quietly` keeps the answer out of the transcript.
//! A line that begins with `#` is a comment.
//!
//! | verbs | sent by | file |
//! |---|---|---|
//! | `join`, `beat`, `ack`, `full`, `leave` | a member, as ConsumerGroupHeartbeat | `consumer.rs` |
//! | `describe`, `settle` | nobody | `consumer.rs` |
//! | `JoinGroup`, `joined`, `SyncGroup`, `Heartbeat` | a classic member | `classic.rs` |
//! | `LeaveGroup`, `DescribeGroups` | nobody | `classic.rs` |
//! | `commit`, `txn-commit`, `fetch` | a member | `offsets.rs` |
//! | `delete-offsets` | nobody | `offsets.rs` |
//! | `group`, `topic`, `describe-topic`, `delete-topic`, `set`, `feature`, `list`, `delete` | nobody | `admin.rs` |
//! | `share-join`, `share-beat`, `share-leave` | a member, as ShareGroupHeartbeat | `share_members.rs` |
//! | `queue`, `share-settle`, `share-describe`, `share-offsets`, `share-alter`, `share-delete` | nobody | `share_members.rs` |
//! | `ShareFetch`, `fetched`, `ShareAcknowledge` | a member | `share_session.rs` |
//! | `state-find`, `state-initialize`, `state-read`, `state-write`, `state-delete`, `state-summary` | nobody | `share_state.rs` |
//! | `application`, `topology`, `subtopology` | nobody | `topology.rs` |
//! | `streams-join`, `streams-beat`, `streams-ack`, `streams-leave`, `streams-description` | a member of a Streams group | `streams.rs` |
//! | `streams-settle`, `streams-describe` | nobody | `streams.rs` |
//! | `produce`, `end`, `delete-records`, `read`, `quota` | nobody | `records.rs` |
//! | `disconnect` | a member, whose next step connects again | |
//!
//! A member remembers its id, epoch, instance id, topics and partitions, and sends them unless a field says otherwise.
//! Its name is its client id. An id that the broker made is shown as `<name>`. Every request takes its version from `v`.
//! A group's own topic is the one that has its name.
//!
//! Values: `null`; `a,b` for a list; `t:0,1+u:2` for partitions; `\s` for a space; `x*300` for that many `x`.

mod admin;
mod classic;
mod consumer;
mod offsets;
mod records;
mod share_members;
mod share_session;
mod share_state;
mod step;
mod streams;
mod text;
mod topology;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use kafka_protocol::messages::{FindCoordinatorRequest, GroupId, ListGroupsRequest};
use kafka_protocol::protocol::Request;
use uuid::Uuid;

use self::step::{Partitions, Step};
use super::messages::streams::Topology;
use super::{Acknowledgement, Connection, ShareSession, TxnProducer, code, group_id, s};
use crate::broker::BrokerOptions;
use crate::process::poll;

const LIMIT: Duration = Duration::from_secs(60);
/// A session or rebalance time-out that no test reaches.
const LONG_MS: i32 = 600_000;

/// What a client would remember.
#[derive(Debug, Default)]
struct Member {
    name: String,
    connection: Option<Connection>,
    id: Option<String>,
    epoch: i32,
    instance: Option<String>,
    topics: Vec<String>,
    /// Its partitions, or its active tasks.
    assigned: Partitions,
    standby: Partitions,
    process: Option<String>,
    /// Of the list of endpoints that it was last told.
    endpoint_epoch: i32,
    /// Whether it has joined by a heartbeat and not left.
    sends_heartbeats: bool,
    /// Of its share session.
    session_epoch: i32,
    /// What its unanswered ShareFetch was sent with.
    fetching: Option<(ShareSession, Vec<Acknowledgement>)>,
}

/// Runs steps against one broker, which must have a single partition of `__consumer_offsets`.
#[derive(Debug)]
pub struct GroupScript {
    address: SocketAddr,
    connection: Connection,
    group: String,
    /// By group and name.
    members: BTreeMap<(String, String), Member>,
    topics: BTreeMap<String, Uuid>,
    /// What is shown in place of each id that the broker made.
    aliases: BTreeMap<String, String>,
    /// What each member had at the last `settle`, by group and name.
    settled: BTreeMap<(String, String), Partitions>,
    /// Those that are open, by name.
    transactions: BTreeMap<String, TxnProducer>,
    /// What members of Streams groups join with.
    topology: Topology,
}

impl GroupScript {
    /// Settings under which answers do not depend on chance or time: `range` is the default assignor, each change is
    /// assigned at once, and no session ends unless a group's setting shortens it.
    #[must_use]
    pub fn broker_options() -> BrokerOptions {
        BrokerOptions::new()
            .set("offsets.topic.num.partitions", 1)
            .set("transaction.state.log.num.partitions", 1)
            .set("group.consumer.assignors", "range,uniform")
            .set("group.consumer.assignment.interval.ms", 0)
            .set("group.consumer.max.assignment.interval.ms", LONG_MS)
            .set("group.consumer.heartbeat.interval.ms", 5000)
            .set("group.consumer.min.heartbeat.interval.ms", 1)
            .set("group.consumer.session.timeout.ms", LONG_MS)
            .set("group.consumer.min.session.timeout.ms", 1)
            .set("group.consumer.max.session.timeout.ms", LONG_MS)
    }

    /// As [`broker_options`](Self::broker_options), for share groups too. No lock ends unless a group's setting shortens it.
    #[must_use]
    pub fn share_broker_options() -> BrokerOptions {
        Self::broker_options()
            .set("share.coordinator.state.topic.num.partitions", 1)
            .set("group.share.assignment.interval.ms", 0)
            .set("group.share.heartbeat.interval.ms", 5000)
            .set("group.share.min.heartbeat.interval.ms", 1)
            .set("group.share.session.timeout.ms", LONG_MS)
            .set("group.share.min.session.timeout.ms", 1)
            .set("group.share.max.session.timeout.ms", LONG_MS)
            .set("group.share.record.lock.duration.ms", LONG_MS)
            .set("group.share.min.record.lock.duration.ms", 1000)
            .set("group.share.max.record.lock.duration.ms", LONG_MS)
    }

    /// As [`share_broker_options`](Self::share_broker_options), for Streams groups too, with no delay at their first join.
    #[must_use]
    pub fn streams_broker_options() -> BrokerOptions {
        Self::share_broker_options()
            .set("group.streams.initial.rebalance.delay.ms", 0)
            .set("group.streams.assignment.interval.ms", 0)
            .set("group.streams.max.assignment.interval.ms", LONG_MS)
            .set("group.streams.heartbeat.interval.ms", 5000)
            .set("group.streams.min.heartbeat.interval.ms", 1)
            .set("group.streams.session.timeout.ms", LONG_MS)
            .set("group.streams.min.session.timeout.ms", 1)
            .set("group.streams.max.session.timeout.ms", LONG_MS)
    }

    /// Connects, and waits until the groups are loaded.
    pub fn new(address: SocketAddr) -> Result<Self> {
        Ok(Self {
            address,
            connection: coordinator(address)?,
            group: String::new(),
            members: BTreeMap::new(),
            topics: BTreeMap::new(),
            aliases: BTreeMap::new(),
            settled: BTreeMap::new(),
            transactions: BTreeMap::new(),
            topology: Topology::default(),
        })
    }

    /// Goes on with the same members at a broker that was started anew.
    pub fn move_to(&mut self, address: SocketAddr) -> Result<()> {
        (self.address, self.connection) = (address, coordinator(address)?);
        for member in self.members.values_mut() {
            member.connection = None;
        }
        Ok(())
    }

    /// Runs each line, and gives the steps with their answers.
    ///
    /// # Errors
    /// When a step is malformed or unanswered, or its answer lacks what is expected; the text has the steps before it.
    pub fn run(&mut self, script: &str) -> Result<String> {
        let mut transcript = String::new();
        let lines = script.lines().map(str::trim);
        for line in lines.filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let quiet = line.strip_prefix("quietly ");
            let answer = self
                .ask(quiet.unwrap_or(line))
                .with_context(|| format!("{transcript}{line}"))?;
            transcript += &format!("{line}\n");
            if quiet.is_none() {
                transcript.extend(answer.lines().map(|line| format!("    {line}\n")));
            }
        }
        Ok(transcript)
    }

    /// Runs one step, and gives its answer.
    ///
    /// # Errors
    /// As [`run`](Self::run).
    pub fn ask(&mut self, line: &str) -> Result<String> {
        if let Some((step, wanted)) = line.split_once(" ~> ") {
            let mut last = String::new();
            let found = poll(LIMIT, || match self.ask(step) {
                Ok(answer) if !answer.contains(wanted) => {
                    last = answer;
                    None
                }
                done => Some(done),
            });
            return found.with_context(|| format!("the answer stays: {last}"))?;
        }
        if let Some((step, wanted)) = line.split_once(" => ") {
            let answer = self.ask(step)?;
            ensure!(answer.contains(wanted), "the answer is: {answer}");
            return Ok(answer);
        }
        let mut step = Step::parse(line);
        let answer = self.perform(&mut step)?;
        step.finish()?;
        ensure!(!answer.contains(text::TOO_LONG), "{answer}");
        Ok(text::shortened(&self.aliased(&answer)))
    }

    fn perform(&mut self, step: &mut Step) -> Result<String> {
        let first = step.word()?;
        match first.as_str() {
            "group" => {
                self.group = step.word()?;
                Ok(String::new())
            }
            "topic" => self.topic(step),
            "describe-topic" => self.describe_topic(step),
            "delete-topic" => self.delete_topic(step),
            "set" => self.set(step),
            "feature" => self.feature(step),
            "list" => self.list(step),
            "delete" => self.delete(step),
            "describe" => self.describe(step),
            "settle" => self.settle(step),
            "LeaveGroup" => self.leave_group(step),
            "DescribeGroups" => self.describe_groups(step),
            "delete-offsets" => self.delete_offsets(step),
            "queue" => self.queue(step),
            "share-settle" => self.share_settle(),
            "share-describe" => self.share_describe(step),
            "share-offsets" => self.share_offsets(step),
            "share-alter" => self.share_alter(step),
            "share-delete" => self.share_delete(step),
            "state-find" => self.state_find(step),
            "state-initialize" => self.state_initialize(step),
            "state-read" => self.state_read(step),
            "state-write" => self.state_write(step),
            "state-delete" => self.state_delete(step),
            "state-summary" => self.state_summary(step),
            "application" => self.application(step),
            "topology" => Ok(self.topology(step)),
            "subtopology" => self.subtopology(step),
            "streams-settle" => self.streams_settle(),
            "streams-describe" => self.streams_describe(step),
            "produce" => self.produce(step),
            "end" => self.end_transaction(step),
            "delete-records" => self.delete_records(step),
            "read" => self.read(step),
            "quota" => self.quota(step),
            _ => {
                let key = (self.group.clone(), first);
                let mut member = self.members.remove(&key).unwrap_or_default();
                member.name.clone_from(&key.1);
                let answer = self.perform_as(&mut member, step);
                self.members.insert(key, member);
                answer
            }
        }
    }

    fn perform_as(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        if member.connection.is_none() {
            member.connection = Some(Connection::open(self.address)?.named(&member.name));
        }
        match step.word()?.as_str() {
            verb @ ("join" | "beat" | "ack" | "full" | "leave") => self.beat(member, verb, step),
            "JoinGroup" => self.join_group(member, step),
            "joined" => self.joined(member, step),
            "SyncGroup" => self.sync_group(member, step),
            "Heartbeat" => self.heartbeat(member, step),
            "commit" => self.commit(member, step),
            "txn-commit" => self.txn_commit(member, step),
            "fetch" => self.fetch(member, step),
            verb @ ("share-join" | "share-beat" | "share-leave") => {
                self.share_beat(member, verb, step)
            }
            "ShareFetch" => self.share_fetch(member, step),
            "fetched" => self.fetched(member, step),
            "ShareAcknowledge" => self.share_acknowledge(member, step),
            verb @ ("streams-join" | "streams-beat" | "streams-ack" | "streams-leave") => {
                self.streams_beat(member, verb, step)
            }
            "streams-description" => self.streams_description(member, step),
            "disconnect" => {
                member.connection = None;
                Ok(String::new())
            }
            other => bail!("there is no verb {other}"),
        }
    }

    /// The field `group`, or the current group.
    fn group_id(&self, step: &mut Step) -> GroupId {
        group_id(&step.text("group").unwrap_or_else(|| self.group.clone()))
    }

    /// The field `groups`, or the current group.
    fn group_ids(&self, step: &mut Step) -> Vec<GroupId> {
        let groups = step.list("groups");
        let groups = groups.unwrap_or_else(|| vec![self.group.clone()]);
        groups.iter().map(|group| group_id(group)).collect()
    }

    /// This field, or the first partition of the group's own topic.
    fn partitions_or_own(&self, step: &mut Step, key: &str) -> Result<Partitions> {
        let own = || [(self.group.clone(), vec![0])].into();
        Ok(step.partitions(key)?.unwrap_or_else(own))
    }

    /// The id of the member of this name; any other word stands for itself.
    fn id_of(&self, name: &str) -> String {
        let member = self.members.get(&(self.group.clone(), name.to_owned()));
        let id = member.and_then(|member| member.id.clone());
        id.unwrap_or_else(|| name.to_owned())
    }

    /// Keeps the id that an answer has.
    fn learn_id(&mut self, member: &mut Member, sent: &str, told: &str) {
        if told.is_empty() {
            return;
        }
        if told != sent {
            let alias = format!("<{}>", member.name);
            self.aliases.entry(told.to_owned()).or_insert(alias);
        }
        member.id = Some(told.to_owned());
    }

    fn aliased(&self, text: &str) -> String {
        let replace = |text: String, (id, alias): (&String, &String)| text.replace(id, alias);
        self.aliases.iter().fold(text.to_owned(), replace)
    }

    /// The lines in an order that does not depend on ids that the broker made, each after a line break.
    fn indented(&self, lines: impl IntoIterator<Item = String>) -> String {
        let lines = lines.into_iter().map(|line| self.aliased(&line));
        let mut lines = Vec::from_iter(lines.map(|line| format!("\n  {line}")));
        lines.sort();
        lines.concat()
    }

    /// A topic that no step made has an id that the broker does not know.
    fn topic_id(&self, name: &str) -> Uuid {
        let unknown = Uuid::from_u128(0x1234_5678_9abc_def0_1234_5678_9abc_def0);
        self.topics.get(name).copied().unwrap_or(unknown)
    }

    fn topic_of(&self, id: Uuid) -> String {
        let known = self.topics.iter().find(|(_, known)| **known == id);
        known.map_or_else(|| id.to_string(), |(name, _)| name.clone())
    }
}

impl Member {
    fn connection(&mut self) -> Result<&mut Connection> {
        self.connection.as_mut().context("it is not connected")
    }

    fn call<R: Request>(&mut self, version: i16, request: &R) -> Result<R::Response> {
        self.connection()?.call(version, request)
    }

    /// The member id, epoch and instance id to send.
    fn identity(&self, step: &mut Step) -> Result<(String, i32, Option<String>)> {
        Ok((
            step.text("id").or(self.id.clone()).unwrap_or_default(),
            step.number("epoch", self.epoch)?,
            step.nullable("instance", self.instance.clone()),
        ))
    }
}

fn coordinator(address: SocketAddr) -> Result<Connection> {
    let mut connection = Connection::open(address)?;
    let find = FindCoordinatorRequest::default().with_key(s("any"));
    // Only a request about one group says that its partition is not there yet.
    let ask = kafka_protocol::messages::HeartbeatRequest::default()
        .with_group_id(group_id("any"))
        .with_member_id(s("nobody"));
    until("the groups are loaded", || {
        Ok(connection.call(3, &find)?.error_code == code::NONE
            && connection.call(3, &ask)?.error_code == code::UNKNOWN_MEMBER_ID
            && connection
                .call(4, &ListGroupsRequest::default())?
                .error_code
                == code::NONE)
    })?;
    Ok(connection)
}

fn until(what: &str, mut holds: impl FnMut() -> Result<bool>) -> Result<()> {
    poll(LIMIT, || {
        holds().map(|holds| holds.then_some(())).transpose()
    })
    .with_context(|| format!("not within {LIMIT:?}: {what}"))?
}
