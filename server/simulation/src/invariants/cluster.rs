//! All that is known of the cluster; passes each observation to its judges.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use highwater_controller::metadata::metadata_topic_partition;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::{BrokerId, TopicPartition};

use super::files;
use super::judges::metadata::MetadataHistory;
use super::judges::quorum::QuorumHistory;
use super::judges::{derived, health, stopped};
use super::partition::{Disk, PartitionHistory};
use super::sample::{Contents, NodeSample, PartitionId, ReplicaSample};
use crate::acts::damage;
use crate::exposure::{Exposure, Loss};
use crate::plan::Plan;
use crate::verdict::{Verdict, ensure, violated};

#[derive(Default)]
struct Node {
    is_broker: bool,
    /// Whether it has ever run without one of its log directories.
    has_missed_log_dir: bool,
    /// Of the current run.
    sample: Option<NodeSample>,
    /// Offset of the newest image that was judged in the current run.
    judged_offset: Option<i64>,
}

pub(super) struct Cluster {
    pub(super) metadata: MetadataHistory,
    pub(super) quorum: QuorumHistory,
    exposure: Exposure,
    nodes: BTreeMap<i32, Node>,
    disks: BTreeMap<i32, Disk>,
    /// Those of the newest image.
    partitions: BTreeMap<PartitionId, PartitionHistory>,
    pub(super) has_one_voter: bool,
    /// Up to where all nodes had the metadata, and all replicas their partitions, when the cluster was last healthy.
    healthy_metadata_end: i64,
    healthy_ends: BTreeMap<PartitionId, (i64, Vec<i32>)>,
}

impl Cluster {
    pub(super) fn new(plan: &Plan, exposure: Exposure) -> Self {
        let node = |is_broker| Node {
            is_broker,
            ..Node::default()
        };
        let nodes = plan.nodes.iter();
        Self {
            metadata: MetadataHistory::default(),
            quorum: QuorumHistory::default(),
            exposure,
            has_one_voter: false,
            nodes: nodes.map(|plan| (plan.id, node(plan.is_broker))).collect(),
            disks: BTreeMap::new(),
            partitions: BTreeMap::new(),
            healthy_metadata_end: 0,
            healthy_ends: BTreeMap::new(),
        }
    }

    fn node(&mut self, id: i32) -> &mut Node {
        self.nodes.get_mut(&id).expect("a node of the plan")
    }

    /// The node has started and registered, so the controller has had its chance to learn of a loss.
    pub(super) fn on_up(&mut self, id: i32, log_dirs: Vec<PathBuf>, misses_one: bool) -> Verdict {
        self.node(id).has_missed_log_dir |= misses_one;
        self.check_strays(id, &log_dirs)?;
        if !files::are_present(&log_dirs) {
            self.forget_logs(id);
        }
        self.disks.insert(
            id,
            Disk {
                log_dirs,
                ..Disk::default()
            },
        );
        Ok(())
    }

    pub(super) fn on_down(&mut self, id: i32) {
        let node = self.node(id);
        (node.sample, node.judged_offset) = (None, None);
        let disk = self.disks.entry(id).or_default();
        disk.has_reported_crash = false;
        for partition in self.partitions.values_mut() {
            partition.on_down(id, disk);
        }
        if disk.log_dirs.len() > 1 && !files::are_present(&disk.log_dirs) {
            self.node(id).has_missed_log_dir = true;
        }
    }

    pub(super) fn before_start(&mut self, id: i32) {
        for partition in self.partitions.values_mut() {
            partition.before_start(id);
        }
    }

    pub(super) fn on_data_loss(&mut self, id: i32) {
        self.disks.entry(id).or_default().has_unreported_loss = true;
        for partition in self.partitions.values_mut() {
            partition.on_data_loss(id);
        }
        // The only voter has no rival, and does not sync its vote.
        if self.has_one_voter {
            self.quorum.forget_vote(id);
        }
    }

    pub(super) fn on_failed_writeback(&mut self, id: i32) {
        // A node that runs answers for its logs itself.
        if self.node(id).sample.is_none() {
            self.disks.entry(id).or_default().has_unreported_loss = true;
        }
        for partition in self.partitions.values_mut() {
            partition.expect_only_flushed(id);
        }
    }

    pub(super) fn on_lost_writes(&mut self, id: i32, files: &[PathBuf]) {
        for partition in self.partitions.values_mut() {
            partition.on_lost_writes(id, files);
        }
    }

    pub(super) fn on_disk_replaced(&mut self, id: i32) {
        self.disks.entry(id).or_default().has_reported_crash = false;
        self.on_data_loss(id);
        self.quorum.forget_vote(id);
        self.forget_logs(id);
    }

    fn forget_logs(&mut self, id: i32) {
        for partition in self.partitions.values_mut() {
            partition.forget_log(id);
        }
    }

    pub(super) fn on_image(&mut self, id: i32, image: &Arc<ClusterImage>) -> Verdict {
        if self.node(id).judged_offset.replace(image.offset()) == Some(image.offset()) {
            return Ok(());
        }
        self.judge_image(id, image)
    }

    pub(super) fn sample(&self, id: i32) -> Option<NodeSample> {
        self.nodes[&id].sample
    }

    pub(super) fn judge_image(&mut self, machine: i32, image: &Arc<ClusterImage>) -> Verdict {
        if !self.metadata.on_image(machine, image)? {
            return Ok(());
        }
        for (id, disk) in &mut self.disks {
            let registration = image.broker(BrokerId(*id));
            disk.has_reported_crash = self.exposure.loss_of(*id) == Some(Loss::Unsynced)
                && registration.is_some_and(|it| !self.exposure.has_ended(*id, it.epoch));
        }
        self.partitions
            .retain(|(topic, _), _| image.topic_by_id(*topic).is_some());
        for topic in image.topics().filter(|topic| *topic.name != *damage::TOPIC) {
            for (index, state) in (0..).zip(&topic.partitions) {
                let new = || PartitionHistory::new(topic, index, state, self.exposure.clone());
                let partition = self.partitions.entry((topic.id, index)).or_insert_with(new);
                let verdict = partition.on_image(image, state, &self.disks);
                verdict.map_err(|violation| violation.at(&partition.name))?;
            }
        }
        Ok(())
    }

    pub(super) fn on_node(&mut self, id: i32, sample: NodeSample) -> Verdict {
        if let Some(before) = self.node(id).sample.replace(sample) {
            ensure!(
                sample.metadata_offset >= before.metadata_offset
                    && sample.broker_epoch >= before.broker_epoch,
                "epochs-grow",
                "node {id} went back from {before:?} to {sample:?}"
            );
        }
        if let Some((leader, epoch)) = sample.controller {
            self.quorum.on_leader(leader, epoch)?;
        }
        self.partitions
            .values_mut()
            .try_for_each(|partition| partition.confirm_lack(id))
    }

    pub(super) fn on_replica(
        &mut self,
        id: i32,
        key: PartitionId,
        sample: ReplicaSample,
    ) -> Verdict {
        match self.partitions.get_mut(&key) {
            Some(partition) => partition.on_sample(id, sample, &self.metadata, &self.disks),
            // The node has yet to learn that the topic was deleted.
            None => Ok(()),
        }
    }

    pub(super) fn active_controller(&self) -> Option<i32> {
        let claims = self
            .nodes
            .iter()
            .filter_map(|(id, node)| node.sample?.controller.filter(|(leader, _)| leader == id));
        claims.max_by_key(|(_, epoch)| *epoch).map(|(id, _)| id)
    }

    pub(super) fn check_health(&mut self) -> Result<(), String> {
        let image = self.metadata.newest().ok_or("no node has started")?;
        for (id, node) in &self.nodes {
            health::of_node(*id, node.is_broker, node.sample, image)
                .map_err(|reason| format!("node {id} {reason}"))?;
        }
        self.active_controller().ok_or("no controller is active")?;
        health::of_partitions(image)?;
        let ends = self.partitions.iter().map(|(key, partition)| {
            let end = partition.committed_end();
            end.map(|end| (*key, (end, partition.replicas().collect())))
                .ok_or_else(|| format!("the leader of {} does not act as one", partition.name))
        });
        self.healthy_ends = ends.collect::<Result<_, _>>()?;
        self.healthy_metadata_end = image.offset() + 1;
        Ok(())
    }

    fn check_strays(&self, id: i32, log_dirs: &[PathBuf]) -> Verdict {
        // A log directory that was away can bring back a second copy, which is set aside.
        if self.nodes[&id].has_missed_log_dir {
            return Ok(());
        }
        for key in log_dirs.iter().flat_map(|dir| files::strays(dir)) {
            if let Some(partition) = self.partitions.get(&key) {
                ensure!(
                    !partition.has_stayed_on(id),
                    "no-stray-replica",
                    "node {id} has set its replica of {} aside",
                    partition.name
                );
            }
        }
        Ok(())
    }

    pub(super) fn check_stopped(&self, dirs: &BTreeMap<i32, Vec<PathBuf>>) -> Verdict {
        let name = metadata_topic_partition();
        let mut copies = Vec::new();
        for (id, log_dirs) in dirs {
            self.check_strays(*id, log_dirs)?;
            copies.push((
                *id,
                read_stopped(*id, &log_dirs[0].join(name.to_string()), &name)?,
            ));
        }
        // These logs hold only what is committed.
        stopped::check_equal(&copies, self.healthy_metadata_end, i64::MAX, false)
            .map_err(|violation| violation.at(&name))?;
        for (key, partition) in &self.partitions {
            let name = &partition.name;
            let mut copies = Vec::new();
            // A request that was held up for long may have created replicas while the nodes stopped.
            let Some(&(end, ref replicas)) = self.healthy_ends.get(key) else {
                continue;
            };
            for id in partition.replicas().filter(|id| replicas.contains(id)) {
                let [dir] = &files::find(&dirs[&id], name, key.0)[..] else {
                    violated!(
                        "replicas-equal",
                        "node {id} has no log of {name}, or several"
                    );
                };
                copies.push((id, read_stopped(id, dir, name)?));
            }
            // What was appended while the nodes stopped need not have reached all of them.
            stopped::check_equal(&copies, end, end, partition.is_compacted())
                .map_err(|violation| violation.at(name))?;
            if let Some(tables) = partition.tables() {
                (tables.check_stopped(&copies, end)).map_err(|violation| violation.at(name))?;
            }
        }
        Ok(())
    }
}

/// Reads a closed log, and judges its checkpoints.
fn read_stopped(id: i32, dir: &Path, name: &TopicPartition) -> Verdict<Contents> {
    let checkpoints = files::checkpoints(dir, name);
    let read = files::read_closed(dir, checkpoints).and_then(|contents| {
        derived::check_checkpoints(checkpoints, contents.end_offset)?;
        derived::check_epochs(&files::leader_epochs(dir), &contents, 0)?;
        Ok(contents)
    });
    read.map_err(|violation| violation.at(format!("{name} on stopped node {id}")))
}
