//! Applies metadata records to an image, which gives the next image.
//!
//! Nothing is decided here: whatever a record says happens. Every node applies the same records and
//! so builds the same image. A record that does not fit the image is an error, since the log cannot
//! have been written against that image.

use std::sync::Arc;

use highwater_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId};

use super::acls::Acl;
use super::delta::ClusterDelta;
use super::image::{
    BrokerRegistration, ClusterImage, ConfigResource, ControllerRegistration, PartitionImage,
    ResourceType, TopicImage, has_collision_chars, unify_collision_chars,
};
use super::merge::{broker_ids, leader, recovering};
use super::records::*;

pub use super::apply_error::ApplyError;

/// The topic id and the index of the partition that `record` creates, if it is a `PartitionRecord`.
fn partition_of(record: &MetadataRecord) -> Option<(uuid::Uuid, i32)> {
    match record {
        MetadataRecord::Partition(record) => Some((record.topic_id, record.partition_id)),
        _ => None,
    }
}

impl ClusterImage {
    /// Returns the image after `records`, and what they changed. `last_offset` is the offset of the
    /// last record, and `epoch` that of the controller which wrote it.
    ///
    /// Transaction markers are skipped here; [`super::replay::Replay`] groups the records between
    /// them first.
    pub fn apply(
        &self,
        records: &[MetadataRecord],
        last_offset: i64,
        epoch: i32,
    ) -> Result<(ClusterImage, ClusterDelta), ApplyError> {
        let mut next = self.clone();
        (next.offset, next.epoch) = (last_offset, epoch);
        if self.offset < 0 {
            Arc::make_mut(&mut next.depositions).begin_at(last_offset);
        }
        let mut delta = ClusterDelta::default();
        // Apache Kafka may write a topic's partitions in any order, as it does when it migrates
        // them from ZooKeeper. An image has no gaps between them.
        let are_partitions = |one: &_, next: &_| {
            (partition_of(one).zip(partition_of(next))).is_some_and(|(one, next)| one.0 == next.0)
        };
        for run in records.chunk_by(are_partitions) {
            let mut apply = |record| next.apply_record(record, &mut delta);
            if run.is_sorted_by_key(partition_of) {
                run.iter().try_for_each(&mut apply)?;
            } else {
                let mut sorted = Vec::from_iter(run);
                sorted.sort_by_key(|record| partition_of(record));
                sorted.into_iter().try_for_each(&mut apply)?;
            }
        }
        Ok((next, delta))
    }

    fn apply_record(
        &mut self,
        record: &MetadataRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        match record {
            MetadataRecord::RegisterBroker(record) => self.apply_register_broker(record, delta),
            MetadataRecord::UnregisterBroker(record) => {
                self.apply_unregister_broker(record, delta)?
            }
            MetadataRecord::Topic(record) => self.apply_topic(record, delta)?,
            MetadataRecord::Partition(record) => self.apply_partition(record, delta)?,
            MetadataRecord::Config(record) => self.apply_config(record, delta)?,
            MetadataRecord::PartitionChange(record) => {
                self.apply_partition_change(record, delta)?
            }
            MetadataRecord::FenceBroker(record) => {
                let broker =
                    self.broker_mut("FenceBrokerRecord", record.id, record.epoch, delta)?;
                broker.fenced = true;
            }
            MetadataRecord::UnfenceBroker(record) => {
                let broker =
                    self.broker_mut("UnfenceBrokerRecord", record.id, record.epoch, delta)?;
                broker.fenced = false;
            }
            MetadataRecord::RemoveTopic(record) => self.apply_remove_topic(record, delta)?,
            MetadataRecord::FeatureLevel(record) => {
                let features = Arc::make_mut(&mut self.features);
                match record.feature_level {
                    0 => features.remove(&record.name),
                    level => features.insert(record.name.clone(), level),
                };
                delta.features_changed = true;
            }
            MetadataRecord::ProducerIds(record) => {
                self.next_producer_id = record.next_producer_id;
                self.producer_ids_record_seen = true;
            }
            MetadataRecord::BrokerRegistrationChange(record) => {
                self.apply_registration_change(record, delta)?
            }
            MetadataRecord::RegisterController(record) => {
                let registration = ControllerRegistration {
                    incarnation_id: record.incarnation_id,
                    end_points: record.end_points.clone(),
                    features: record.features.clone(),
                };
                Arc::make_mut(&mut self.controllers)
                    .insert(record.controller_id, Arc::new(registration));
            }
            MetadataRecord::UnregisterController(record) => {
                Arc::make_mut(&mut self.controllers).remove(&record.controller_id);
            }
            MetadataRecord::ClearElr(record) => self.apply_clear_elr(record, delta),
            MetadataRecord::AccessControlEntry(record) => {
                self.acls.insert(record.id, Acl::from_record(record));
                delta.acls_changed = true;
            }
            MetadataRecord::RemoveAccessControlEntry(record) => {
                self.acls.remove(record.id);
                delta.acls_changed = true;
            }
            MetadataRecord::ClientQuota(record) => {
                self.client_quotas.apply(record);
                delta.client_quotas_changed = true;
            }
            MetadataRecord::UserScramCredential(record) => {
                self.scram_credentials.insert(record);
                delta.credentials_changed = true;
            }
            MetadataRecord::RemoveUserScramCredential(record) => {
                self.scram_credentials.remove(record);
                delta.credentials_changed = true;
            }
            MetadataRecord::DelegationToken(record) => {
                let id = record.token_id.clone();
                self.delegation_tokens.insert_mut(id, record.clone());
                delta.credentials_changed = true;
            }
            MetadataRecord::RemoveDelegationToken(record) => {
                self.delegation_tokens.remove_mut(&record.token_id);
                delta.credentials_changed = true;
            }
            MetadataRecord::NoOp(_)
            | MetadataRecord::BeginTransaction(_)
            | MetadataRecord::EndTransaction(_)
            | MetadataRecord::AbortTransaction(_) => {}
        }
        Ok(())
    }

    fn apply_register_broker(&mut self, record: &RegisterBrokerRecord, delta: &mut ClusterDelta) {
        let id = BrokerId(record.broker_id);
        let registration = BrokerRegistration {
            id,
            epoch: BrokerEpoch(record.broker_epoch),
            incarnation_id: record.incarnation_id,
            end_points: record.end_points.clone(),
            features: record.features.clone(),
            rack: record.rack.clone(),
            fenced: record.fenced,
            in_controlled_shutdown: record.in_controlled_shutdown,
            log_dirs: record.log_dirs.clone(),
            cordoned_log_dirs: record.cordoned_log_dirs.clone(),
        };
        Arc::make_mut(&mut self.brokers).insert(id, Arc::new(registration));
        delta.changed_brokers.insert(id);
    }

    fn apply_unregister_broker(
        &mut self,
        record: &UnregisterBrokerRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        self.broker_mut(
            "UnregisterBrokerRecord",
            record.broker_id,
            record.broker_epoch,
            delta,
        )?;
        Arc::make_mut(&mut self.brokers).remove(&BrokerId(record.broker_id));
        Ok(())
    }

    fn apply_registration_change(
        &mut self,
        record: &BrokerRegistrationChangeRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        const RECORD: &str = "BrokerRegistrationChangeRecord";
        let invalid = |field, value: i8| ApplyError::InvalidValue {
            record: RECORD,
            field,
            value: value.into(),
        };
        let broker = self.broker_mut(RECORD, record.broker_id, record.broker_epoch, delta)?;
        match record.fenced {
            UNFENCE => broker.fenced = false,
            0 => {}
            FENCE => broker.fenced = true,
            other => return Err(invalid("fenced", other)),
        }
        match record.in_controlled_shutdown {
            0 => {}
            BEGIN_SHUTDOWN => broker.in_controlled_shutdown = true,
            other => return Err(invalid("in_controlled_shutdown", other)),
        }
        if !record.log_dirs.is_empty() {
            broker.log_dirs.clone_from(&record.log_dirs);
        }
        if record.cordoned_log_dirs.is_some() {
            broker
                .cordoned_log_dirs
                .clone_from(&record.cordoned_log_dirs);
        }
        Ok(())
    }

    /// The registration that a record names, for changing it, and notes the broker in `delta`.
    /// Fails unless the broker is registered with exactly this epoch. `record` is the record's
    /// type, for the error.
    fn broker_mut(
        &mut self,
        record: &'static str,
        broker_id: i32,
        broker_epoch: i64,
        delta: &mut ClusterDelta,
    ) -> Result<&mut BrokerRegistration, ApplyError> {
        let id = BrokerId(broker_id);
        match Arc::make_mut(&mut self.brokers).get_mut(&id) {
            Some(broker) if broker.epoch == BrokerEpoch(broker_epoch) => {
                delta.changed_brokers.insert(id);
                Ok(Arc::make_mut(broker))
            }
            _ => Err(ApplyError::UnknownBroker {
                record,
                broker_id,
                broker_epoch,
            }),
        }
    }

    fn apply_topic(
        &mut self,
        record: &TopicRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        let id = TopicId(record.topic_id);
        if self.topic_ids.contains_key(record.name.as_str()) || self.topics.contains_key(&id) {
            return Err(ApplyError::TopicExists {
                name: record.name.clone(),
            });
        }
        let name: Arc<str> = record.name.as_str().into();
        self.change_collisions(&name, |same| same.push(name.clone()));
        self.topic_ids.insert_mut(name.clone(), id);
        self.topics.insert_mut(
            id,
            Arc::new(TopicImage {
                name,
                id,
                partitions: Vec::new(),
            }),
        );
        delta.created_topics.insert(id);
        Ok(())
    }

    fn apply_remove_topic(
        &mut self,
        record: &RemoveTopicRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        let id = TopicId(record.topic_id);
        let unknown = ApplyError::UnknownTopic {
            record: "RemoveTopicRecord",
            topic_id: id,
        };
        let topic = self.topics.get(&id).cloned().ok_or(unknown)?;
        self.topics.remove_mut(&id);
        self.topic_ids.remove_mut(&topic.name);
        self.partition_count -= topic.partitions.len();
        for partition in &topic.partitions {
            Arc::make_mut(&mut self.loads).remove(partition.staying_replicas());
            self.note_deposed(partition.leader);
        }
        self.change_collisions(&topic.name, |same| same.retain(|name| *name != topic.name));
        let resource = ConfigResource::topic(topic.name.clone());
        if self.configs.remove_mut(&resource) {
            delta.changed_configs.insert(resource);
        }
        self.forget_deletions(id, delta);
        delta.merge(ClusterDelta {
            deleted_topics: vec![topic],
            ..ClusterDelta::default()
        });
        Ok(())
    }

    /// Applies `change` to the list of topics whose names equal `name` once `.` is read as `_`.
    fn change_collisions(&mut self, name: &str, change: impl FnOnce(&mut Vec<Arc<str>>)) {
        if !has_collision_chars(name) {
            return;
        }
        let unified: Arc<str> = unify_collision_chars(name).into();
        let known = self.collisions.get(&unified);
        let mut same = known.map(|same| same.to_vec()).unwrap_or_default();
        change(&mut same);
        if same.is_empty() {
            self.collisions.remove_mut(&unified);
        } else {
            self.collisions.insert_mut(unified, Arc::new(same));
        }
    }

    fn apply_partition(
        &mut self,
        record: &PartitionRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        let topic = self.topic_mut("PartitionRecord", record.topic_id)?;
        let partition = PartitionImage {
            replicas: broker_ids(&record.replicas),
            isr: broker_ids(&record.isr),
            removing_replicas: broker_ids(&record.removing_replicas),
            adding_replicas: broker_ids(&record.adding_replicas),
            directories: record.directories.clone(),
            eligible_leader_replicas: broker_ids(
                record
                    .eligible_leader_replicas
                    .as_deref()
                    .unwrap_or_default(),
            ),
            last_known_elr: broker_ids(record.last_known_elr.as_deref().unwrap_or_default()),
            crashed_elr: broker_ids(record.crashed_elr.as_deref().unwrap_or_default()),
            leader: leader(record.leader),
            recovering: recovering("PartitionRecord", record.leader_recovery_state)?,
            leader_epoch: LeaderEpoch(record.leader_epoch),
            partition_epoch: PartitionEpoch(record.partition_epoch),
        };
        let partition = Arc::new(partition);
        let partition_count = topic.partitions.len();
        match usize::try_from(record.partition_id) {
            Ok(index) if index < partition_count => {
                let old = std::mem::replace(&mut topic.partitions[index], partition.clone());
                Arc::make_mut(&mut self.loads).remove(old.staying_replicas());
            }
            Ok(index) if index == partition_count => {
                topic.partitions.push(partition.clone());
                self.partition_count += 1;
            }
            _ => {
                return Err(ApplyError::UnknownPartition {
                    record: "PartitionRecord",
                    topic: topic.name.clone(),
                    partition: record.partition_id,
                    partition_count,
                });
            }
        }
        Arc::make_mut(&mut self.loads).add(partition.staying_replicas());
        delta.add_partition(TopicId(record.topic_id), record.partition_id);
        Ok(())
    }

    fn apply_partition_change(
        &mut self,
        record: &PartitionChangeRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        const RECORD: &str = "PartitionChangeRecord";
        let topic = self.topic_mut(RECORD, record.topic_id)?;
        let (name, partition_count) = (topic.name.clone(), topic.partitions.len());
        let Some(partition) = usize::try_from(record.partition_id)
            .ok()
            .and_then(|index| topic.partitions.get_mut(index))
        else {
            return Err(ApplyError::UnknownPartition {
                record: RECORD,
                topic: name,
                partition: record.partition_id,
                partition_count,
            });
        };
        let is_reassigned = record.replicas.is_some() || record.removing_replicas.is_some();
        let old = is_reassigned.then(|| partition.clone());
        let leader = partition.leader;
        Arc::make_mut(partition).merge(record)?;
        let deposed = leader.filter(|_| partition.leader != leader);
        if let Some(old) = old {
            let new = partition.clone();
            let loads = Arc::make_mut(&mut self.loads);
            loads.remove(old.staying_replicas());
            loads.add(new.staying_replicas());
        }
        self.note_deposed(deposed);
        delta.add_partition(TopicId(record.topic_id), record.partition_id);
        Ok(())
    }

    fn note_deposed(&mut self, leader: Option<BrokerId>) {
        if let Some(broker) = leader {
            Arc::make_mut(&mut self.depositions).add(broker, self.offset);
        }
    }

    /// The topic that a record names, for changing it; it is copied if an earlier image shares it.
    /// `record` is the record's type, for the error.
    fn topic_mut(
        &mut self,
        record: &'static str,
        topic_id: uuid::Uuid,
    ) -> Result<&mut TopicImage, ApplyError> {
        let topic_id = TopicId(topic_id);
        let topic = self
            .topics
            .get_mut(&topic_id)
            .ok_or(ApplyError::UnknownTopic { record, topic_id })?;
        Ok(Arc::make_mut(topic))
    }

    fn apply_config(
        &mut self,
        record: &ConfigRecord,
        delta: &mut ClusterDelta,
    ) -> Result<(), ApplyError> {
        let resource_type = ResourceType::from_id(record.resource_type)
            .ok_or(ApplyError::UnknownResourceType(record.resource_type))?;
        let resource = ConfigResource {
            resource_type,
            name: record.resource_name.as_str().into(),
        };
        if !self.configs.contains_key(&resource) {
            self.configs.insert_mut(resource.clone(), Arc::default());
        }
        // Only the first record of a replay copies the map, which an earlier image shares.
        if let Some(configs) = self.configs.get_mut(&resource).map(Arc::make_mut) {
            match &record.value {
                Some(value) => configs.insert(record.name.clone(), value.clone()),
                None => configs.remove(&record.name),
            };
            if configs.is_empty() {
                self.configs.remove_mut(&resource);
            }
        }
        delta.changed_configs.insert(resource);
        Ok(())
    }

    /// Clears the eligible leader replicas and the last known ones of the record's topic, or of all
    /// topics. Each partition that had some gets a new partition epoch. The crashed ones go too, but raise no epoch,
    /// since nodes that do not know them have to count alike.
    fn apply_clear_elr(&mut self, record: &ClearElrRecord, delta: &mut ClusterDelta) {
        let ids: Vec<TopicId> = match record.topic_name.as_str() {
            "" => self.topics.keys().copied().collect(),
            name => self.topic_ids.get(name).copied().into_iter().collect(),
        };
        let has_elr = |partition: &PartitionImage| {
            !partition.eligible_leader_replicas.is_empty() || !partition.last_known_elr.is_empty()
        };
        let changes =
            |partition: &PartitionImage| has_elr(partition) || !partition.crashed_elr.is_empty();
        for id in ids {
            let Some(topic) = self.topics.get(&id) else {
                continue;
            };
            if !topic.partitions.iter().any(|partition| changes(partition)) {
                continue;
            }
            let Some(topic) = self.topics.get_mut(&id) else {
                continue;
            };
            for (index, partition) in Arc::make_mut(topic).partitions.iter_mut().enumerate() {
                if changes(partition) {
                    let partition = Arc::make_mut(partition);
                    partition.partition_epoch.0 += i32::from(has_elr(partition));
                    partition.eligible_leader_replicas.clear();
                    partition.last_known_elr.clear();
                    partition.crashed_elr.clear();
                    delta.add_partition(id, index as i32);
                }
            }
        }
    }
}
