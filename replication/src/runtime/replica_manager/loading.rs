//! The start of a broker: matches the logs on disk against the metadata.

use std::cell::LazyCell;
use std::collections::HashSet;
use std::sync::Arc;

use highwater_storage::{Log, TopicId, TopicPartition};

use super::ReplicaManager;
use crate::cluster::directories::may_be_of_earlier_topic;
use crate::cluster::image::{ClusterImage, PartitionImage};
use crate::cluster::topic_name::CLUSTER_METADATA_TOPIC;
use crate::runtime::topic_settings::warn_of_unusable;

const PARTITIONS_PER_LINE: usize = 100;

impl ReplicaManager {
    /// Opens the logs in the log directories, hosts what `image` assigns to this broker, and sets
    /// the other logs aside.
    ///
    /// `image` must contain the registration of this run of the broker. An older image may lack
    /// topics that have records here. It may also name this broker as leader or in sync on account
    /// of records that the restart has lost.
    ///
    /// The broker has caught up to `image` from `stored`, the metadata on its disk. Replicas that it
    /// lost in between are deleted, as they would have been had it been running. Records without a
    /// readable topic id are only set aside.
    pub fn load(&self, stored: &ClusterImage, image: &Arc<ClusterImage>, now_ms: i64) {
        self.load_after_crash(stored, image, HashSet::new, now_ms);
    }

    /// As [`Self::load`], but also deletes the logs of the `deleted_topics`, whose ids are asked for only if a log is
    /// not accounted for. A crash may have come before their deletion was done, or taken their creation from `stored`.
    pub fn load_after_crash(
        &self,
        stored: &ClusterImage,
        image: &Arc<ClusterImage>,
        deleted_topics: impl FnOnce() -> HashSet<TopicId>,
        now_ms: i64,
    ) {
        for topic in image.topics() {
            warn_of_unusable(image, &topic.name);
        }
        let config_of = |topic: &str| self.topic_settings(image, topic);
        let missing = self.logs.missing_logs();
        let duplicates = self.logs.load_logs(&config_of, now_ms);

        let _changes = self.changes.lock();
        self.context.set_image(Arc::clone(image));
        let by_id = |log: &TopicPartition| Some((image.topic(&log.topic)?.id, log.partition));
        self.missing.lock().extend(missing.iter().filter_map(by_id));
        for second in duplicates {
            self.resolve_duplicate(image, &second);
        }
        let deleted_topics = LazyCell::new(deleted_topics);
        let is_deleted =
            |id: TopicId| image.topic_by_id(id).is_none() && deleted_topics.contains(&id);
        let (mut deleted, mut strays) = (Vec::new(), Vec::new());
        for log in self.logs.logs() {
            let topic_partition = log.topic_partition();
            let lacks_id = log.topic_id().is_none() && log.log_end_offset() > 0;
            if self.belongs_here(image, &log) {
                let broker = self.local_broker();
                if !(lacks_id && may_be_of_earlier_topic(stored, image, topic_partition, broker)) {
                    continue;
                }
                tracing::error!(
                    %topic_partition,
                    "the partition on disk has no topic id and may belong to a deleted topic, setting its log aside"
                );
            } else if !lacks_id
                && (self.belongs_here(stored, &log) || log.topic_id().is_some_and(is_deleted))
            {
                deleted.push(topic_partition.clone());
                continue;
            } else {
                tracing::error!(
                    %topic_partition,
                    "the cluster metadata does not assign this partition to this broker, setting its log aside"
                );
            }
            strays.push(topic_partition.clone());
        }
        for (topic_partition, error) in self.logs.set_aside_all(&strays, now_ms) {
            tracing::error!(%topic_partition, %error, "cannot move a stray partition's directory aside");
        }
        self.delete_logs(&deleted, now_ms, None);
        self.logs.resume_moves();
        for topic in image.topics() {
            let all = (0..).take(topic.partitions.len()).collect();
            self.host(image, topic, &all, now_ms, None);
        }
        self.clean_up_moves();
    }

    /// Warns of the partitions that this broker leads right after a crash, as only a cluster's only broker does, unless
    /// their logs are known to have synced what `acks=all` asked for. `stored` is as for [`Self::load`].
    pub fn warn_of_unsynced_leaders(&self, stored: &ClusterImage) {
        let last_run = stored.broker(self.local_broker());
        let is_believed = last_run.is_some_and(|run| run.keeps_sync_evidence());
        let unsynced = self.partitions_where(|partition| {
            let is_synced = is_believed && partition.log().was_opened_with_evidence();
            partition.view().is_leader() && !is_synced
        });
        let names = Vec::from_iter(unsynced.iter().map(|it| it.topic_partition().to_string()));
        for names in names.chunks(PARTITIONS_PER_LINE) {
            tracing::warn!(
                partitions = %names.join(","),
                "an election may have lost records: the only broker did not stop cleanly, and these logs are not known \
                 to have synced what was acknowledged; if its machine went down, unsynced records are gone"
            );
        }
    }

    /// Whether the image assigns the partition of a log to this broker.
    fn belongs_here(&self, image: &ClusterImage, log: &Log) -> bool {
        let TopicPartition { topic, partition } = log.topic_partition();
        if **topic == *CLUSTER_METADATA_TOPIC {
            // The metadata log appears in no image: images are built from it, and the controller
            // owns it.
            return true;
        }
        let assigned = image.topic(topic).filter(|topic| {
            let ours =
                |partition: &Arc<PartitionImage>| partition.replicas.contains(&self.local_broker());
            topic.partition(*partition).is_some_and(ours)
        });
        // A log that was created but never given a topic id belongs to the topic that has its name.
        assigned.is_some_and(|topic| log.topic_id().is_none_or(|id| id == topic.id))
    }

    /// Chooses between two logs of one partition, the one in use and `second`, and sets the other
    /// aside. There are two when a disk returns that was away while the replica was created again.
    /// The right topic id wins, then the directory that the metadata names, then the longer log.
    fn resolve_duplicate(&self, image: &ClusterImage, second: &Arc<Log>) {
        let topic_partition = second.topic_partition();
        let topic = image.topic(&topic_partition.topic);
        let partition = topic.and_then(|topic| topic.partition(topic_partition.partition));
        let known = partition.map(|partition| partition.directory_of(self.local_broker()));
        let ids = self.directory_ids.get();
        let claim = |log: &Log| {
            let is_topic = topic.is_some_and(|topic| log.topic_id() == Some(topic.id));
            let directory = ids.and_then(|ids| ids.get(&log.log_dir()));
            let is_place = directory.is_some() && directory == known.as_ref();
            (is_topic, is_place, log.log_end_offset())
        };
        let in_use = self.logs.get(topic_partition);
        let second_counts = in_use.as_ref().is_none_or(|log| claim(second) > claim(log));
        let dirs = [in_use.map(|log| log.dir()), Some(second.dir())];
        tracing::error!(
            %topic_partition, ?dirs, second_counts,
            "found two directories for the same partition, setting one aside"
        );
        if let Err(error) = self.logs.settle(second, second_counts) {
            tracing::error!(%topic_partition, %error, "cannot move a partition's duplicate directory aside");
        }
    }
}
