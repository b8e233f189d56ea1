//! Groups of the consumer protocol (KIP-848). As the Java client does, a member sends a heartbeat when it was told to,
//! and acknowledges an assignment at once. It fetches nothing.

use std::io::Read;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, ensure};
use bytes::Bytes;
use compat_tests::groups::coordinator::{
    COMMIT_VERSION, HEARTBEAT_VERSION, commit, heartbeat, join,
};
use compat_tests::raw::{Connection, encode_frame, group_id};
use kafka_protocol::messages::consumer_group_heartbeat_request::TopicPartitions;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest,
};

use super::{LoadThread, Samples, Topic, coordinator};
use crate::broker::wait_until;

/// What a member knows.
#[derive(Clone)]
struct View {
    epoch: i32,
    partitions: Vec<i32>,
    /// When it was told these partitions.
    assigned: Instant,
    interval: Duration,
}

/// Has one connection, to the coordinator.
pub(crate) struct Member {
    group: String,
    id: String,
    topic: String,
    connection: Connection,
    next: ConsumerGroupHeartbeatRequest,
    due: Instant,
    view: View,
    offset: i64,
}

impl Member {
    /// Connects to a coordinator that has loaded; the first heartbeat joins.
    pub(crate) fn connect(topic: &Topic, group: &str, number: usize) -> Result<Self> {
        let mut connection = coordinator::connect(topic.leaders[0], coordinator::GROUP, group)?;
        let probe = OffsetFetchRequest::default().with_group_id(group_id(group));
        coordinator::call_when_loaded(&mut connection, 7, &probe, |reply| reply.error_code)?;
        // As long as the Java client's.
        let id = format!("member-{number:015}");
        Ok(Self {
            next: join(group, &id, &topic.name),
            group: group.to_owned(),
            id,
            topic: topic.name.clone(),
            connection,
            due: Instant::now(),
            view: View {
                epoch: 0,
                partitions: Vec::new(),
                assigned: Instant::now(),
                interval: Duration::ZERO,
            },
            offset: 0,
        })
    }

    /// One heartbeat, whether it is due or not.
    pub(crate) fn heartbeat(&mut self) -> Result<()> {
        let sent = Instant::now();
        self.connection.send(HEARTBEAT_VERSION, &self.next)?;
        self.receive_heartbeat(sent)
    }

    fn receive_heartbeat(&mut self, sent: Instant) -> Result<()> {
        let reply =
            (self.connection).receive::<ConsumerGroupHeartbeatRequest>(HEARTBEAT_VERSION)?;
        ensure!(reply.error_code == 0, "{reply:?}");
        self.view.epoch = reply.member_epoch;
        self.view.interval = Duration::from_millis(reply.heartbeat_interval_ms.try_into()?);
        self.next = heartbeat(&self.group, &self.id, reply.member_epoch);
        self.due = sent + self.view.interval;
        if let Some(assignment) = reply.assignment {
            let owned = assignment.topic_partitions.into_iter().map(|topic| {
                TopicPartitions::default()
                    .with_topic_id(topic.topic_id)
                    .with_partitions(topic.partitions)
            });
            let owned: Vec<_> = owned.collect();
            let partitions = owned.iter().flat_map(|topic| &topic.partitions);
            self.view.partitions = partitions.copied().collect();
            self.view.assigned = Instant::now();
            self.next.topic_partitions = Some(owned);
            self.due = sent;
        }
        Ok(())
    }

    /// Commits the next offset for at most so many of its partitions.
    pub(crate) fn commit(&mut self, most: usize) -> Result<()> {
        self.offset += 1;
        let partitions = &self.view.partitions[..most.min(self.view.partitions.len())];
        let request = commit(&self.next, &self.topic, partitions, self.offset);
        let reply = self.connection.call(COMMIT_VERSION, &request)?;
        ensure_accepted(&reply, partitions.len())
    }

    /// Commits all its partitions once, and keeps the bytes of that request and of its reply.
    fn first_commit(&mut self) -> Result<RepeatedCommit> {
        self.offset += 1;
        let request = commit(&self.next, &self.topic, &self.view.partitions, self.offset);
        let request = encode_frame(COMMIT_VERSION, 0, &request)?;
        self.connection.write(&request)?;
        let reply = self.connection.read_frame()?.context("no reply")?;
        let decoded = reply.decode::<OffsetCommitRequest>(COMMIT_VERSION)?;
        ensure_accepted(&decoded, self.view.partitions.len())?;
        Ok(RepeatedCommit {
            request,
            reply: [&(reply.0.len() as u32).to_be_bytes()[..], &reply.0].concat(),
            in_flight: None,
        })
    }

    /// Leaves; a further heartbeat joins again.
    pub(crate) fn leave(&mut self) -> Result<()> {
        let request = heartbeat(&self.group, &self.id, -1);
        let reply = self.connection.call(HEARTBEAT_VERSION, &request)?;
        ensure!(reply.error_code == 0, "{reply:?}");
        self.next = join(&self.group, &self.id, &self.topic);
        self.view.partitions.clear();
        Ok(())
    }
}

fn ensure_accepted(reply: &OffsetCommitResponse, partitions: usize) -> Result<()> {
    let answered = reply.topics.iter().flat_map(|topic| &topic.partitions);
    let accepted = answered.filter(|partition| partition.error_code == 0);
    ensure!(accepted.count() == partitions, "{reply:?}");
    Ok(())
}

/// The frame of a member's commit, and the frame that accepts it.
struct RepeatedCommit {
    request: Bytes,
    reply: Vec<u8>,
    in_flight: Option<Sent>,
}

enum Sent {
    Commit(Instant),
    Heartbeat(Instant),
}

/// The members of a settled group commit all their partitions back to back, each with one request in flight.
///
/// One thread serves them in turn. With a thread for each, switching between those takes more of the shared cores than
/// a fast broker does.
pub(crate) fn committing(members: &mut [Member]) -> Result<LoadThread<'_>> {
    let commits = members.iter_mut().map(Member::first_commit);
    let mut commits = commits.collect::<Result<Vec<_>>>()?;
    let (mut samples, mut reply) = (Samples::default(), Vec::new());
    Ok(Box::new(move |window| {
        let mut is_over = false;
        while !is_over {
            is_over = window.is_over_at(Instant::now());
            for (member, commit) in members.iter_mut().zip(&mut commits) {
                match commit.in_flight.take() {
                    Some(Sent::Commit(sent)) => {
                        reply.resize(commit.reply.len(), 0);
                        member.connection.stream().read_exact(&mut reply)?;
                        ensure!(reply == commit.reply, "a commit was refused: {reply:?}");
                        let answered = Instant::now();
                        if window.contains(answered) {
                            samples.latencies.push(answered - sent);
                        }
                    }
                    Some(Sent::Heartbeat(sent)) => member.receive_heartbeat(sent)?,
                    None => {}
                }
                if is_over {
                    continue;
                }
                let now = Instant::now();
                commit.in_flight = Some(if now < member.due {
                    member.connection.write(&commit.request)?;
                    Sent::Commit(now)
                } else {
                    member.connection.send(HEARTBEAT_VERSION, &member.next)?;
                    Sent::Heartbeat(now)
                });
            }
        }
        Ok(samples)
    }))
}

#[derive(Default)]
struct Shared {
    views: Mutex<Vec<View>>,
    is_stopped: AtomicBool,
}

impl Shared {
    fn views(&self) -> MutexGuard<'_, Vec<View>> {
        self.views.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Members that send their heartbeats, on a thread each.
pub(crate) struct Group {
    id: String,
    topic: Topic,
    shared: Arc<Shared>,
    threads: Vec<JoinHandle<Result<Member>>>,
}

impl Group {
    pub(crate) fn new(topic: &Topic, id: String) -> Self {
        Self {
            id,
            topic: topic.clone(),
            shared: Arc::default(),
            threads: Vec::new(),
        }
    }

    /// Connects more members, which then join evenly over the time `spread`. Gives the time of the first join.
    pub(crate) fn add(&mut self, count: usize, spread: Duration) -> Result<Instant> {
        let numbers = self.threads.len()..self.threads.len() + count;
        let members = numbers.map(|number| Member::connect(&self.topic, &self.id, number));
        let members = members.collect::<Result<Vec<_>>>()?;
        let began = Instant::now();
        for (nth, mut member) in members.into_iter().enumerate() {
            member.due = began + spread.mul_f64(nth as f64 / count as f64);
            let (shared, number) = (Arc::clone(&self.shared), self.threads.len());
            shared.views().push(member.view.clone());
            self.threads.push(std::thread::spawn(move || {
                while !shared.is_stopped.load(Ordering::Acquire) {
                    if let Some(left) = member.due.checked_duration_since(Instant::now()) {
                        std::thread::park_timeout(left);
                    } else {
                        member.heartbeat()?;
                        shared.views()[number].clone_from(&member.view);
                    }
                }
                Ok(member)
            }));
        }
        Ok(began)
    }

    fn wait_for<T>(&mut self, what: &str, probe: impl Fn(&[View]) -> Option<T>) -> Result<T> {
        let mut found = None;
        wait_until(what, || {
            if self.threads.iter().any(JoinHandle::is_finished) {
                self.stop()?;
            }
            found = probe(&self.shared.views());
            Ok(found.is_some())
        })?;
        found.with_context(|| what.to_owned())
    }

    /// Waits until each partition has one owner and the shares differ by at most one; gives the time when that began.
    pub(crate) fn settle(&mut self) -> Result<Instant> {
        let partitions = self.topic.partitions;
        self.wait_for("the group settles", |views| {
            let share = partitions / views.len();
            let is_even = |view: &View| (share..=share + 1).contains(&view.partitions.len());
            views.iter().all(is_even).then_some(())?;
            let mut all = Vec::from_iter(views.iter().flat_map(|view| &view.partitions));
            all.sort_unstable();
            all.into_iter()
                .copied()
                .eq(0..partitions as i32)
                .then_some(())?;
            views.iter().map(|view| view.assigned).max()
        })
    }

    /// Waits until all members are in one epoch.
    pub(crate) fn wait_for_one_epoch(&mut self) -> Result<()> {
        self.wait_for("all members are in one epoch", |views| {
            let is_same = |view: &View| view.epoch == views[0].epoch;
            views.iter().all(is_same).then_some(())
        })
    }

    /// Waits until all members were told this interval.
    pub(crate) fn wait_for_interval(&mut self, interval: Duration) -> Result<()> {
        self.wait_for("all members are told the full interval", |views| {
            let is_told = |view: &View| view.interval == interval;
            views.iter().all(is_told).then_some(())
        })
    }

    /// Ends the heartbeats. The members stay in the group.
    pub(crate) fn stop(&mut self) -> Result<Vec<Member>> {
        self.signal_stop();
        let ended = self.threads.drain(..).map(JoinHandle::join);
        ended
            .map(|ended| ended.map_err(|_| anyhow!("a member panicked"))?)
            .collect()
    }

    pub(crate) fn leave(mut self) -> Result<()> {
        self.stop()?.iter_mut().try_for_each(Member::leave)
    }

    fn signal_stop(&self) {
        self.shared.is_stopped.store(true, Ordering::Release);
        for thread in &self.threads {
            thread.thread().unpark();
        }
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.signal_stop();
    }
}
