//! The tasks that watch a node from inside its process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_broker::broker::Broker;
use highwater_config::BrokerConfig;
use highwater_controller::metadata::MetadataSubscriber;
use highwater_controller::{QuorumServer, QuorumVote};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::offset_watch::Registration;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::BrokerId;
use parking_lot::Mutex;
use simulation_machine::disk::Disk;
use simulation_machine::now_ms;
use tokio::sync::Notify;

use super::absence::recent_ms;
use super::cluster::Cluster;
use super::judges::derived;
use super::sample::{NodeSample, PartitionId};
use super::sampler::{CLOCK_JUMP_MS, Sampler};
use crate::acts::damage;
use crate::exposure::Exposure;
use crate::story;
use crate::verdict::{Verdict, violated};

/// Commits and changes of the metadata are sampled at once; all else at least this often.
const INTERVAL: Duration = Duration::from_millis(200);

/// Ends the seed if an invariant is broken.
pub(super) fn enforce(verdict: Verdict) {
    if let Err(violation) = verdict {
        story::fail(violation.invariant, violation.message);
    }
}

/// The way from one run of a node to the state that all processes share.
#[derive(Clone)]
struct Reporter {
    id: i32,
    cluster: Arc<Mutex<Cluster>>,
}

impl Reporter {
    /// `report` must not block or yield.
    fn report(&self, report: impl FnOnce(&mut Cluster, i32) -> Verdict) {
        let verdict = report(&mut self.cluster.lock(), self.id);
        enforce(verdict);
    }
}

pub(super) fn start(
    id: i32,
    disk: Disk,
    broker: &Arc<Broker>,
    cluster: Arc<Mutex<Cluster>>,
    exposure: Exposure,
) {
    let reporter = Reporter { id, cluster };
    let wake = Arc::new(Notify::new());
    let (image, log_dirs) = (broker.image(), broker.config.current().log_dirs.clone());
    reporter.report(|cluster, id| {
        cluster.on_image(id, &image)?;
        cluster.on_up(
            id,
            log_dirs,
            !broker.replicas.logs().unusable_dirs().is_empty(),
        )
    });
    if let Some(server) = broker.controller.quorum_server() {
        reporter.report(|cluster, id| cluster.quorum.on_start(id, server.initial_vote()));
        tokio::spawn(watch_votes(Arc::clone(server), reporter.clone()));
    }
    let reported_config = Arc::new(Mutex::new(broker.config.current()));
    let subscriber: MetadataSubscriber = {
        let (config, reported_config) = (Arc::clone(&broker.config), Arc::clone(&reported_config));
        let (reporter, wake) = (reporter.clone(), Arc::clone(&wake));
        Box::new(move |image, _| {
            reporter.report(|cluster, id| cluster.on_image(id, image));
            *reported_config.lock() = config.current();
            wake.notify_one();
        })
    };
    let probe = Probe {
        reporter,
        disk,
        exposure,
        wake,
        reported_config,
        replicas: BTreeMap::new(),
        is_stopping: false,
    };
    tokio::spawn(probe.run(Arc::downgrade(broker)));
    broker.controller.publisher().join(&image, vec![subscriber]);
}

/// Of a second machine with some node's id only the metadata is judged.
pub(super) fn start_on_second_machine(machine: i32, broker: &Broker, cluster: Arc<Mutex<Cluster>>) {
    let reporter = Reporter {
        id: machine,
        cluster,
    };
    let image = broker.image();
    reporter.report(|cluster, id| cluster.judge_image(id, &image));
    let subscriber: MetadataSubscriber = Box::new(move |image, _| {
        reporter.report(|cluster, id| cluster.judge_image(id, image));
    });
    broker.controller.publisher().join(&image, vec![subscriber]);
}

async fn watch_votes(server: Arc<QuorumServer>, reporter: Reporter) {
    let mut known = QuorumVote::default();
    while let Some(vote) = server.next_vote(known).await {
        reporter.report(|cluster, id| cluster.quorum.on_vote(id, vote));
        known = vote;
    }
}

struct Probe {
    reporter: Reporter,
    disk: Disk,
    exposure: Exposure,
    wake: Arc<Notify>,
    /// The broker's settings when its last change of the metadata was reported.
    reported_config: Arc<Mutex<Arc<BrokerConfig>>>,
    replicas: BTreeMap<PartitionId, (Sampler, Option<Registration>)>,
    is_stopping: bool,
}

impl Probe {
    async fn run(mut self, broker: Weak<Broker>) {
        while broker.upgrade().map(|broker| self.look(&broker)).is_some() {
            // Woken or not, it is time to look.
            let _ = tokio::time::timeout(INTERVAL, self.wake.notified()).await;
        }
    }

    fn look(&mut self, broker: &Broker) {
        let partitions = broker.replicas.partitions();
        let published = broker.image();
        let applying = Arc::clone(&broker.replicas.context().image());
        let is_settled = applying.offset() <= published.offset();
        let controller = broker.controller.active_controller();
        let node = NodeSample {
            metadata_offset: published.offset(),
            broker_epoch: broker.controller.broker_epoch(),
            controller: controller
                .borrow()
                .as_ref()
                .map(|node| (node.id, node.epoch)),
            is_voter: broker.controller.quorum().is_committed_voter(),
            offline_replicas: broker.replicas.offline_count(),
            is_stopping: broker.is_stopping(),
        };
        if node.offline_replicas > 0 {
            self.report_offline(&applying, &partitions);
        }
        let id = self.reporter.id;
        (self.exposure).forget_offline(id, recent_ms(), |topic, index| {
            let state = applying
                .topic_by_id(topic)
                .and_then(|topic| topic.partition(index));
            state.is_some_and(|state| !applying.has_online_directory(BrokerId(id), state))
        });
        // The metadata first: replicas are judged by metadata that is no older than what they have acted on.
        self.reporter.report(|cluster, id| {
            cluster.on_image(id, if is_settled { &published } else { &applying })?;
            cluster.on_node(id, node)
        });
        // The logs get a broker's new settings first of all, when no probe may have seen the metadata that has them.
        if is_settled && !Arc::ptr_eq(&self.reported_config.lock(), &broker.config.current()) {
            return;
        }
        if node.is_stopping && !self.is_stopping {
            self.is_stopping = true;
            self.replicas
                .values_mut()
                .for_each(|(sampler, _)| sampler.is_asking_due = true);
        }
        if self.replicas.len() > partitions.len() {
            self.replicas
                .retain(|_, (sampler, _)| partitions.iter().any(|hosted| sampler.is_of(hosted)));
        }
        for partition in &partitions {
            let verdict = self.look_at(partition, is_settled.then_some(node.metadata_offset));
            self.enforce_at(partition, verdict);
        }
        // Last, because it lets other threads run.
        for partition in &partitions {
            let verdict = self.check_derived_state(broker, partition);
            self.enforce_at(partition, verdict);
        }
    }

    /// Notes which of the node's replicas in `image` have no working log among the `open` ones.
    fn report_offline(&self, image: &ClusterImage, open: &[Arc<Partition>]) {
        let id = self.reporter.id;
        let working = open.iter().filter(|open| open.log().failure().is_none());
        let working = BTreeSet::from_iter(working.map(|partition| key_of(partition)));
        for topic in image.topics() {
            for (index, state) in (0..).zip(topic.partitions.iter()) {
                if state.replicas.contains(&BrokerId(id)) && !working.contains(&(topic.id, index)) {
                    self.exposure.on_offline(id, topic.id, index, now_ms());
                }
            }
        }
    }

    fn enforce_at(&self, partition: &Partition, verdict: Verdict) {
        let (name, id) = (partition.topic_partition(), self.reporter.id);
        enforce(verdict.map_err(|violation| violation.at(format!("{name} on node {id}"))));
    }

    fn check_derived_state(&mut self, broker: &Broker, partition: &Partition) -> Verdict {
        let replica = self.replicas.get_mut(&key_of(partition));
        let Some((sampler, _)) = replica.filter(|(sampler, _)| sampler.is_asking_due) else {
            return Ok(());
        };
        let expiration_ms = i64::from(broker.config.current().producer_id_expiration_ms);
        match sampler.ask(broker.now_ms() + CLOCK_JUMP_MS - expiration_ms)? {
            Some((sample, answers)) => {
                tracing::debug!(partition = %partition.topic_partition(), ?answers, "checking derived state");
                derived::check(sample, &answers)
            }
            None => Ok(()),
        }
    }

    fn look_at(&mut self, partition: &Arc<Partition>, metadata_offset: Option<i64>) -> Verdict {
        if *partition.topic_partition().topic == *damage::TOPIC {
            return Ok(());
        }
        if let Some(damage) = partition.log().damage().first() {
            violated!("no false alarm", "{damage:?}");
        }
        self.exposure.on_replica(self.reporter.id, partition);
        let key = key_of(partition);
        let entry = self.replicas.entry(key);
        let (sampler, registration) = entry.or_insert_with(|| (Sampler::new(partition), None));
        if !sampler.is_of(partition) {
            *sampler = Sampler::new(partition);
        }
        let Some(sample) = sampler.sample(partition, &self.disk, metadata_offset)? else {
            return Ok(());
        };
        let wake_at_offset = if sample.view.is_leader() {
            sample.status.high_watermark + 1
        } else {
            i64::MAX
        };
        let watch = partition.high_watermark_watch();
        *registration = Some(watch.register(wake_at_offset, Arc::clone(&self.wake)));
        let Reporter { id, cluster } = &self.reporter;
        cluster.lock().on_replica(*id, key, sample)
    }
}

fn key_of(partition: &Partition) -> PartitionId {
    (partition.topic_id(), partition.topic_partition().partition)
}
