//! A share group whose partition's leader, group coordinator, share coordinator and consumers are killed, paused or
//! cut off.

use std::net::SocketAddr;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicUsize, Ordering::Relaxed};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use compat_tests::cluster::{Cluster, ClusterOptions, for_highwater_cluster};
use compat_tests::faults::share::{Call, Deliveries, Delivery, begin_at_start};
use compat_tests::groups::coordinator;
use compat_tests::process::eventually;
use compat_tests::raw::{
    Acknowledgement, Batch, Connection, ShareMember, SharePartition, ShareSession, batch_ranges,
    code, list_offsets_request, produce_request, share_lags,
};
use kafka_protocol::messages::MetadataRequest;

use crate::support::{elect_preferred, reassign};

const TOPIC: &str = "jobs";
const GROUP: &str = "workers";
const BROKERS: [i32; 3] = [1, 2, 3];
/// Each part of a share group, by the topic whose leader it runs on. Each has a broker of its own.
const PARTS: [(&str, [i32; 3]); 3] = [
    (TOPIC, [1, 2, 3]),
    ("__consumer_offsets", [2, 3, 1]),
    ("__share_group_state", [3, 1, 2]),
];
const LOCK: Duration = Duration::from_secs(2);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
const BACKOFF: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy)]
enum Fault {
    Kill,
    Pause,
    /// Clients still reach a broker. A consumer's connection stays open and silent.
    CutOff,
}

/// What the clients have in common.
struct Load {
    brokers: [SocketAddr; 3],
    partition: SharePartition,
    deliveries: Mutex<Deliveries>,
    /// After the last record whose write was acknowledged.
    end_offset: AtomicI64,
    /// It strikes the next consumer that gets records.
    consumer_fault: Mutex<Option<Fault>>,
    /// Numbers the members.
    joins: AtomicUsize,
    is_producing: AtomicBool,
    is_consuming: AtomicBool,
}

/// A connection to a broker that led in this epoch when it was last asked.
struct Leader {
    connection: Connection,
    epoch: i32,
}

impl Leader {
    /// Share requests name no leader epoch, so one that does follows each of them.
    fn still_leads(&mut self) -> bool {
        const EARLIEST: i64 = -2;
        let mut request = list_offsets_request(TOPIC, 0, EARLIEST);
        request.topics[0].partitions[0].current_leader_epoch = self.epoch;
        let reply = self.connection.call(7, &request);
        reply.is_ok_and(|reply| reply.topics[0].partitions[0].error_code == code::NONE)
    }

    fn call<T>(&mut self, send: impl FnOnce(&mut Connection) -> Result<T>) -> Result<(T, Call)> {
        let asked = Instant::now();
        let reply = send(&mut self.connection)?;
        let call = Call {
            asked,
            answered: Instant::now(),
            leader_epoch: self.still_leads().then_some(self.epoch),
        };
        Ok((reply, call))
    }
}

fn open(address: SocketAddr) -> Result<Connection> {
    let connection = Connection::open(address)?;
    connection
        .stream()
        .set_read_timeout(Some(REQUEST_TIMEOUT))?;
    Ok(connection)
}

impl Load {
    /// At random: if the brokers took turns, the same step of every attempt could meet the one that is away.
    fn any_broker(&self) -> SocketAddr {
        self.brokers[fastrand::usize(..BROKERS.len())]
    }

    fn leader_of(&self, topic: &str) -> Result<Leader> {
        let all = MetadataRequest::default().with_topics(None);
        let topics = open(self.any_broker())?.call(12, &all)?.topics;
        let mut topics = topics.iter();
        let found = topics.find(|it| it.name.as_ref().is_some_and(|name| name.as_str() == topic));
        let partition = found
            .and_then(|it| it.partitions.first())
            .context("no topic")?;
        let index = BROKERS.iter().position(|id| *id == partition.leader_id.0);
        Ok(Leader {
            connection: open(self.brokers[index.context("no leader")?])?,
            epoch: partition.leader_epoch,
        })
    }

    fn group_coordinator(&self) -> Result<Connection> {
        Ok(self.leader_of(PARTS[1].0)?.connection)
    }

    /// Until the first error.
    fn produce(&self) -> Result<()> {
        let mut leader = self.leader_of(TOPIC)?.connection;
        while self.is_producing.load(Relaxed) {
            let request = produce_request(TOPIC, vec![(0, Batch::small(3).encode())]);
            let written = &leader.call(11, &request)?.responses[0].partition_responses[0];
            ensure!(written.error_code == code::NONE, "{written:?}");
            self.end_offset.fetch_max(written.base_offset + 3, Relaxed);
            sleep(BACKOFF);
        }
        Ok(())
    }

    /// A new member that has been assigned the partition.
    fn join(&self) -> Result<ShareMember> {
        let id = format!("member-{}", self.joins.fetch_add(1, Relaxed));
        let mut member = ShareMember::new(GROUP, &id, &[TOPIC]);
        let mut coordinator = self.group_coordinator()?;
        while member.assigned != [self.partition] {
            ensure!(self.is_consuming.load(Relaxed), "the test has ended");
            let reply = member.heartbeat(&mut coordinator)?;
            ensure!(reply.error_code == code::NONE, "{reply:?}");
            sleep(BACKOFF);
        }
        Ok(member)
    }

    /// The life of one consumer, until its first error. `silent` keeps the connections that were cut off.
    fn consume(&self, silent: &mut Vec<Connection>) -> Result<()> {
        let mut leader = self.leader_of(TOPIC)?;
        let mut session = ShareSession::new(GROUP, &self.join()?.id);
        (session.mode, session.max_records) = (1, 10);
        ensure!(leader.still_leads(), "another leader");
        while self.is_consuming.load(Relaxed) {
            let (held, fetch) = self.fetch(&mut leader, &mut session)?;
            ensure!(fetch.leader_epoch.is_some(), "another leader");
            if held.is_empty() {
                continue;
            }
            let fault = self.consumer_fault.lock().unwrap().take();
            match fault {
                None => sleep(BACKOFF),
                Some(Fault::Pause) => sleep(LOCK + BACKOFF),
                Some(Fault::Kill) => return Ok(()),
                Some(Fault::CutOff) => {
                    silent.push(leader.connection);
                    return Ok(());
                }
            }
            self.acknowledge(&mut leader, &mut session, &held)?;
        }
        Ok(())
    }

    /// Gives the acknowledgement that each acquired record is to get, with the index of its delivery.
    fn fetch(
        &self,
        leader: &mut Leader,
        session: &mut ShareSession,
    ) -> Result<(Vec<(Acknowledgement, usize)>, Call)> {
        let (reply, fetch) = leader.call(|to| session.fetch(to, &[self.partition], &[]))?;
        ensure!(reply.error_code == code::NONE, "{reply:?}");
        let mut held = Vec::new();
        for data in reply.responses.iter().flat_map(|topic| &topic.partitions) {
            ensure!(data.error_code == code::NONE, "{data:?}");
            let sent = batch_ranges(data.records.as_deref().unwrap_or_default());
            for range in &data.acquired_records {
                for offset in range.first_offset..=range.last_offset {
                    let is_sent = sent
                        .iter()
                        .any(|(first, last)| (*first..=*last).contains(&offset));
                    assert!(is_sent, "offset {offset} is acquired, but {sent:?} came");
                    let kind = match offset % 10 {
                        3 if range.delivery_count == 1 => Acknowledgement::RELEASE,
                        7 => Acknowledgement::REJECT,
                        _ => Acknowledgement::ACCEPT,
                    };
                    let mut deliveries = self.deliveries.lock().unwrap();
                    let all = deliveries.0.entry(offset).or_default();
                    held.push((
                        Acknowledgement::new(self.partition, offset, offset, kind),
                        all.len(),
                    ));
                    all.push(Delivery {
                        fetch,
                        may_be_settled: false,
                        confirmed: None,
                    });
                }
            }
        }
        Ok((held, fetch))
    }

    fn acknowledge(
        &self,
        leader: &mut Leader,
        session: &mut ShareSession,
        held: &[(Acknowledgement, usize)],
    ) -> Result<()> {
        let all = Vec::from_iter(held.iter().map(|(it, _)| it.clone()));
        let outcome = leader.call(|to| session.acknowledge(to, &all));
        let outcome = outcome.map(|((reply, _), call)| match reply.error_code {
            code::NONE => (reply.responses[0].partitions[0].error_code, call),
            error => (error, call),
        });
        let is_refused = matches!(outcome, Ok((code::INVALID_RECORD_STATE, _)));
        let answered = outcome.as_ref().ok();
        let confirmed = answered.and_then(|(error, call)| (*error == code::NONE).then_some(*call));
        let mut deliveries = self.deliveries.lock().unwrap();
        for (sent, index) in held {
            let delivery = &mut deliveries.0.entry(sent.first).or_default()[*index];
            delivery.may_be_settled = !is_refused && sent.types != [Acknowledgement::RELEASE];
            delivery.confirmed = confirmed;
        }
        let (error, call) = outcome?;
        ensure!(is_refused || error == code::NONE, "error {error}");
        ensure!(call.leader_epoch.is_some(), "another leader");
        Ok(())
    }

    /// Waits until a new member gets the partition, and a record that is produced from now on is settled.
    #[track_caller]
    fn wait_for_work(&self, when: &str) {
        eventually(Cluster::PATIENCE, &format!("a new member {when}"), || {
            self.join().ok()
        });
        // One write may be on its way.
        let from = self.end_offset.load(Relaxed) + 3;
        eventually(
            Cluster::PATIENCE,
            &format!("new work is done {when}"),
            || {
                let deliveries = self.deliveries.lock().unwrap();
                let mut new = from..self.end_offset.load(Relaxed);
                new.any(|offset| deliveries.is_confirmed(offset))
                    .then_some(())
            },
        );
    }

    fn lag(&self) -> Result<Vec<i64>> {
        share_lags(&mut self.group_coordinator()?, GROUP)
    }
}

/// Ends the clients, also when the test panics.
struct Running<'a>(&'a Load);

impl Drop for Running<'_> {
    fn drop(&mut self) {
        self.0.is_producing.store(false, Relaxed);
        self.0.is_consuming.store(false, Relaxed);
    }
}

/// As a client, starts over after each error.
fn repeat(is_on: &AtomicBool, mut attempt: impl FnMut() -> Result<()>) {
    while is_on.load(Relaxed) {
        if let Err(error) = attempt() {
            eprintln!("a client starts over: {error:#}");
            sleep(BACKOFF);
        }
    }
}

fn wait_until_each_part_is_at_home(cluster: &Cluster) {
    for (topic, [home, ..]) in PARTS {
        let view = cluster.wait_for_partition(topic, 0, "a full ISR", |view| view.isr == BROKERS);
        if view.leader != home {
            assert_eq!(elect_preferred(cluster, topic), code::NONE);
        }
        cluster.wait_for_leader_and_isr(topic, 0, home, &BROKERS);
    }
}

/// The group has to work while the broker is away.
fn strike(cluster: &mut Cluster, load: &Load, fault: Fault, topic: &str, broker: i32) {
    *load.consumer_fault.lock().unwrap() = Some(fault);
    eventually(Cluster::PATIENCE, "a consumer is struck", || {
        load.consumer_fault.lock().unwrap().is_none().then_some(())
    });
    let mut others = cluster.shape().nodes();
    others.retain(|other| *other != broker);
    match fault {
        Fault::Kill => cluster.kill(broker).unwrap(),
        Fault::Pause => cluster.pause(broker).unwrap(),
        Fault::CutOff => cluster.network().unwrap().partition(&[broker], &others),
    }
    others.retain(|other| BROKERS.contains(other));
    cluster.wait_for_partition_via(&others, topic, 0, "a successor", |view| {
        others.contains(&view.leader)
    });
    load.wait_for_work(&format!("after {fault:?} of the leader of {topic}"));
    match fault {
        Fault::Kill => cluster.start_again(broker).unwrap(),
        Fault::Pause => cluster.resume(broker).unwrap(),
        Fault::CutOff => cluster.network().unwrap().heal(),
    }
}

fn prepare(cluster: &Cluster) -> Load {
    let topic_id = cluster.create_topic(TOPIC, &[&PARTS[0].1], &[]);
    let brokers = BROKERS.map(|id| cluster.address(id).unwrap());
    eventually(Cluster::PATIENCE, "a group with state", || {
        begin_at_start(
            &mut coordinator::connect(brokers[0], GROUP).ok()?,
            GROUP,
            TOPIC,
        )
        .ok()
    });
    for (topic, replicas) in &PARTS[1..] {
        reassign(cluster, topic, replicas);
    }
    Load {
        brokers,
        partition: (topic_id, 0),
        deliveries: Mutex::default(),
        end_offset: AtomicI64::new(0),
        consumer_fault: Mutex::default(),
        joins: AtomicUsize::new(0),
        is_producing: AtomicBool::new(true),
        is_consuming: AtomicBool::new(true),
    }
}

fn each_part_is_struck(fault: Fault) {
    let options = ClusterOptions::new()
        .with_controller_apart()
        .with_network()
        .set("broker.session.timeout.ms", 3000)
        .set("offsets.topic.num.partitions", 1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.max.size", 1000)
        .set("group.share.assignment.interval.ms", 0)
        .set("group.share.min.record.lock.duration.ms", LOCK.as_millis())
        .set("group.share.record.lock.duration.ms", LOCK.as_millis())
        // No record gets that far, so each has to be accepted or rejected.
        .set("group.share.delivery.count.limit", 10);
    for_highwater_cluster(&options, |cluster| {
        let load = &prepare(cluster);
        scope(|scope| {
            let _running = Running(load);
            let producer = scope.spawn(|| repeat(&load.is_producing, || load.produce()));
            for _ in 0..3 {
                let mut silent = Vec::new();
                scope.spawn(move || repeat(&load.is_consuming, || load.consume(&mut silent)));
            }
            for (topic, [home, ..]) in PARTS {
                wait_until_each_part_is_at_home(cluster);
                strike(cluster, load, fault, topic, home);
            }
            wait_until_each_part_is_at_home(cluster);
            load.wait_for_work("after the faults");
            load.is_producing.store(false, Relaxed);
            producer.join().unwrap();
            eventually(Cluster::PATIENCE, "no lag", || {
                load.lag().ok().filter(|lag| *lag == [0])
            });
        });
        let deliveries = load.deliveries.lock().unwrap();
        let violations = deliveries.violations(load.end_offset.load(Relaxed), LOCK);
        assert!(violations.is_empty(), "{violations:#?}");
    });
}

#[test]
fn the_promises_hold_when_brokers_and_consumers_are_killed() {
    each_part_is_struck(Fault::Kill);
}

#[test]
fn the_promises_hold_when_brokers_and_consumers_are_paused() {
    each_part_is_struck(Fault::Pause);
}

#[test]
fn the_promises_hold_when_brokers_and_consumers_are_cut_off() {
    each_part_is_struck(Fault::CutOff);
}
