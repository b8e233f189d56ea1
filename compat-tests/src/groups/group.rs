//! One group: what a test does to its members, and what it waits for.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use kafka_protocol::messages::DescribeGroupsRequest;
use rustix::process::Signal;

use super::coordinator::Asker;
use super::history::History;
use super::programs::Programs;
use super::{Partition, Program, coordinator};
use crate::clients::Client;
use crate::log_end::log_end;
use crate::process::poll;
use crate::raw::group_id;

/// How long anything may take on a busy machine.
const LIMIT: Duration = Duration::from_secs(180);

/// What a member speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// The consumer protocol (KIP-848).
    Consumer,
    /// The classic one with the range assignor.
    Eager,
    /// The classic one with the cooperative sticky assignor (KIP-429).
    Cooperative,
}

#[derive(Debug)]
struct Member {
    program: Program,
    protocol: Protocol,
    hangs: bool,
}

/// Members in processes that end when this is dropped.
///
/// Every method panics when it cannot be done or what it waits for does not come about, and when a member has said
/// what must not happen: a second owner of a partition, a lost commit, or a failure.
#[derive(Debug)]
pub struct Group {
    id: String,
    bootstrap: String,
    via: SocketAddr,
    /// Of every member.
    settings: String,
    partitions: BTreeSet<Partition>,
    programs: Programs,
    /// Those that have neither left nor crashed.
    members: BTreeMap<String, Member>,
    /// Those that have joined since the group last settled.
    newcomers: Vec<String>,
    history: History,
    /// Steps and changes of owners, for the report of a failure.
    story: Vec<String>,
}

#[track_caller]
fn must<T>(result: Result<T>) -> T {
    match result {
        Ok(value) => value,
        Err(error) => panic!("{error:#}"),
    }
}

impl Group {
    /// A group without members. All will get these `settings`, among which is their subscription.
    #[must_use]
    pub fn new(brokers: &[SocketAddr], id: &str, settings: &str) -> Self {
        let addresses: Vec<String> = brokers.iter().map(SocketAddr::to_string).collect();
        Self {
            id: id.to_owned(),
            bootstrap: addresses.join(","),
            via: brokers[0],
            settings: format!("group={id} {settings}"),
            partitions: BTreeSet::new(),
            programs: must(Programs::new()),
            members: BTreeMap::new(),
            newcomers: Vec::new(),
            history: History::default(),
            story: Vec::new(),
        }
    }

    /// From now on the members are to share so many partitions of this topic, beside those of others.
    pub fn expect_partitions(&mut self, topic: &str, count: i32) {
        let partitions = (0..count).map(|index| (topic.to_owned(), index));
        self.partitions.extend(partitions);
    }

    /// From now on this broker is asked who the coordinator is; at first it is the first one.
    pub fn ask_via(&mut self, broker: SocketAddr) {
        self.via = broker;
    }

    /// Adds to the story that is printed when the test fails.
    pub fn note(&mut self, text: &str) {
        self.listen();
        self.story.push(format!("-- {text}"));
    }

    /// Starts a process without members.
    pub fn start(&mut self, client: Client) -> Program {
        must(self.programs.start(client, &self.bootstrap))
    }

    fn tell(&mut self, name: &str, step: &str, settings: &str) {
        let line = format!("{step} {name} {settings}");
        self.note(&line);
        let program = self.members[name].program;
        must(self.programs.tell(program, line.trim_end()));
    }

    /// Starts a member whose name is new, without waiting for it.
    pub fn join(&mut self, program: Program, name: &str, protocol: Protocol) {
        self.join_with(program, name, protocol, "");
    }

    /// As [`Group::join`], with settings of its own.
    pub fn join_with(&mut self, program: Program, name: &str, protocol: Protocol, settings: &str) {
        let member = Member {
            program,
            protocol,
            hangs: false,
        };
        self.members.insert(name.to_owned(), member);
        self.newcomers.push(name.to_owned());
        if self.newcomers.len() > 1 {
            self.excuse_newcomers_of_librdkafka();
        }
        let protocol = format!("{protocol:?}").to_lowercase();
        let settings = format!("protocol={protocol} {} {settings}", self.settings);
        self.tell(name, "join", &settings);
    }

    /// Until the group settles. If another member's join moves one of their first partitions, the coordinator may take
    /// it as released before they have it (`clients/confluent-kafka/FINDINGS.md`).
    fn excuse_newcomers_of_librdkafka(&mut self) {
        for (name, member) in &self.members {
            if member.program.client == Client::ConfluentKafka
                && member.protocol == Protocol::Consumer
                && self.newcomers.contains(name)
            {
                self.history.member(name).may_disown = true;
            }
        }
    }

    /// Closes a member's consumer and waits for that.
    #[track_caller]
    pub fn leave(&mut self, name: &str) {
        self.tell(name, "leave", "");
        self.members.remove(name);
        self.wait(|group| {
            ensure!(group.history.member(name).has_left, "{name} has not left");
            Ok(())
        });
    }

    /// From now on it is no fault if this member's partitions go to others before it has released them.
    pub fn excuse(&mut self, name: &str) {
        self.listen();
        self.history.excuse(name);
    }

    /// The member stops polling, while its client runs on.
    pub fn stall(&mut self, name: &str) {
        self.set_hanging(name, true);
        self.tell(name, "stall", "");
    }

    /// The member polls again.
    pub fn resume(&mut self, name: &str) {
        self.set_hanging(name, false);
        self.tell(name, "resume", "");
    }

    /// SIGSTOP to the process of a member that is alone in it, once it has read from each of its partitions. Java's
    /// `poll` throws if the member is removed from the group before it has fetched its offsets.
    #[track_caller]
    pub fn pause(&mut self, name: &str) {
        self.wait(|group| {
            let unread = &group.history.member(name).unread;
            ensure!(unread.is_empty(), "{name} reads nothing from {unread:?}");
            Ok(())
        });
        self.set_hanging(name, true);
        self.signal(name, Signal::STOP);
    }

    /// SIGCONT after [`Group::pause`].
    pub fn wake(&mut self, name: &str) {
        self.set_hanging(name, false);
        self.signal(name, Signal::CONT);
    }

    /// `kill -9` to the process of a member that is alone in it.
    pub fn kill(&mut self, name: &str) {
        self.note(&format!("kill {name}"));
        self.excuse(name);
        must(self.programs.kill(self.members[name].program));
        self.members.remove(name);
    }

    fn signal(&mut self, name: &str, signal: Signal) {
        self.note(&format!("{signal:?} to {name}"));
        must(self.programs.signal(self.members[name].program, signal));
    }

    fn set_hanging(&mut self, name: &str, hangs: bool) {
        self.excuse(name);
        must(self.members.get_mut(name).context("no such member")).hangs = hangs;
    }

    fn listen(&mut self) {
        for line in must(self.programs.new_lines()) {
            must(self.history.add(&line).with_context(|| line.clone()));
            if !matches!(line.split(' ').nth(1), Some("read" | "committed")) {
                self.story.push(line);
            }
        }
    }

    fn try_wait<T>(
        &mut self,
        limit: Duration,
        mut probe: impl FnMut(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let mut look = || {
            self.listen();
            probe(self)
        };
        poll(limit, || look().ok()).map_or_else(look, Ok)
    }

    #[track_caller]
    fn wait<T>(&mut self, probe: impl FnMut(&mut Self) -> Result<T>) -> T {
        let outcome = self.try_wait(LIMIT, probe);
        must(outcome.with_context(|| format!("after {LIMIT:?}")))
    }

    fn awake(&self) -> Vec<String> {
        let awake = self.members.iter().filter(|(_, member)| !member.hangs);
        awake.map(|(name, _)| name.clone()).collect()
    }

    /// What a member says that it owns.
    pub fn owned(&mut self, name: &str) -> BTreeSet<Partition> {
        self.history.member(name).owned()
    }

    /// How often a member has got or released a partition.
    pub fn changes(&mut self, name: &str) -> usize {
        self.history.member(name).changes
    }

    /// The values that were read, by partition and offset.
    #[must_use]
    pub fn values(&self) -> Vec<&str> {
        let values = self.history.read.values().flat_map(BTreeMap::values);
        values.map(String::as_str).collect()
    }

    /// Waits until the members that do not hang share all partitions evenly, and the coordinator describes a stable
    /// group of just these. Gives the group epoch, or `None` for a classic group, which it must be when all are classic.
    #[track_caller]
    pub fn settle(&mut self) -> Option<i32> {
        let epoch = self.wait(|group| {
            let awake = group.awake().into_iter();
            let owned: BTreeMap<_, _> = awake
                .map(|name| (name.clone(), group.owned(&name)))
                .collect();
            let mut all: Vec<&Partition> = owned.values().flatten().collect();
            all.sort_unstable();
            let share = group.partitions.len() / owned.len();
            let is_even = |own: &BTreeSet<_>| (share..=share + 1).contains(&own.len());
            ensure!(
                all.into_iter().eq(&group.partitions) && owned.values().all(is_even),
                "the members own {owned:?}"
            );
            let is_new = |name: &String| group.members[name].protocol == Protocol::Consumer;
            if owned.keys().any(is_new) {
                group.stable_epoch(&owned).map(Some)
            } else {
                group.check_classic(owned.len()).map(|()| None)
            }
        });
        for name in std::mem::take(&mut self.newcomers) {
            self.history.member(&name).may_disown = false;
        }
        epoch
    }

    fn stable_epoch(&self, owned: &BTreeMap<String, BTreeSet<Partition>>) -> Result<i32> {
        let mut connection = coordinator::connect(self.via, &self.id)?;
        let described = coordinator::describe(&mut connection, &self.id)?;
        ensure!(
            &*described.group_state == "Stable" && described.members.len() == owned.len(),
            "{described:?}"
        );
        for member in &described.members {
            let name = member.client_id.as_str();
            let topics = member.assignment.topic_partitions.iter();
            let assigned = topics.flat_map(|topic| {
                let indexes = topic.partitions.iter();
                indexes.map(|&index| (topic.topic_name.to_string(), index))
            });
            ensure!(owned.get(name) == Some(&assigned.collect()), "{member:?}");
            // franz-go falls back to the classic protocol without a word.
            let is_new = self.members[name].protocol == Protocol::Consumer;
            ensure!(member.member_type == i8::from(is_new), "{member:?}");
        }
        Ok(described.group_epoch)
    }

    fn check_classic(&self, members: usize) -> Result<()> {
        let request = DescribeGroupsRequest::default().with_groups(vec![group_id(&self.id)]);
        let reply = coordinator::connect(self.via, &self.id)?.call(5, &request)?;
        match &reply.groups[..] {
            [group] if &*group.group_state == "Stable" && group.members.len() == members => Ok(()),
            _ => bail!("{reply:?}"),
        }
    }

    /// Waits until each member that does not hang has a further commit acknowledged.
    ///
    /// # Errors
    /// When one has none within `limit`.
    pub fn commits_within(&mut self, limit: Duration) -> Result<()> {
        self.listen();
        let awake = self.awake().into_iter();
        let before: Vec<_> = awake
            .map(|name| (self.history.member(&name).commits, name))
            .collect();
        self.try_wait(limit, |group| {
            for (commits, name) in &before {
                let now = group.history.member(name).commits;
                ensure!(now > *commits, "{name} commits nothing");
            }
            Ok(())
        })
    }

    /// [`Group::settle`] under load: each member also goes on reading and committing.
    #[track_caller]
    pub fn settle_and_work(&mut self) -> Option<i32> {
        let epoch = self.settle();
        must(self.commits_within(LIMIT));
        epoch
    }

    fn committed(&self, asker: Asker) -> Result<BTreeMap<Partition, i64>> {
        let mut connection = coordinator::connect(self.via, &self.id)?;
        coordinator::committed(&mut connection, &self.id, asker)
    }

    /// The coordinator's first answer must have every commit that was acknowledged so far.
    #[track_caller]
    pub fn check_commits(&mut self, asker: Asker) {
        self.listen();
        let acknowledged = self.history.committed.clone();
        let stored = self.wait(|group| group.committed(asker));
        for (partition, offset) in &acknowledged {
            assert!(
                stored.get(partition) >= Some(offset),
                "the commit of {offset} in {partition:?} is lost: {stored:?}"
            );
        }
    }

    /// Waits until each of these records was read, then checks the commits.
    #[track_caller]
    pub fn read_all(&mut self, records: &BTreeSet<(Partition, i64)>) {
        self.wait(|group| match group.history.first_unread(records) {
            Some(record) => bail!("nobody has read {record:?}"),
            None => Ok(()),
        });
        self.check_commits(Asker::Consumer);
    }

    /// Waits until the coordinator has commits beyond each of these records.
    #[track_caller]
    pub fn commit_all(&mut self, records: &BTreeSet<(Partition, i64)>) {
        self.wait(|group| {
            let stored = group.committed(Asker::Consumer)?;
            for (partition, offset) in records {
                let is_beyond = stored.get(partition) > Some(offset);
                ensure!(is_beyond, "{offset} of {partition:?} is not in {stored:?}");
            }
            Ok(())
        });
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let [story, log] =
                [self.story.join("\n"), self.programs.log()].map(|it| log_end(&it, 60));
            eprintln!("---- group {}:\n{story}\n---- its clients:\n{log}", self.id);
        }
    }
}
