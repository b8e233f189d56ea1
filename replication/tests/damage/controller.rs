//! The controller's own rules on metadata that is committed at once. There is one topic, with one partition.

use std::sync::Arc;

use highwater_host::clock::now_ms;
use highwater_replication::cluster::alter_partition::{IsrProposal, alter_partition};
use highwater_replication::cluster::broker_changes::{fence_broker, unfence_broker};
use highwater_replication::cluster::image::{ELR_FEATURE, METADATA_VERSION_FEATURE};
use highwater_replication::cluster::liveness::{BrokerLiveness, LivenessConfig};
use highwater_replication::cluster::log_ends::{log_ends_feature, sync_evidence_feature};
use highwater_replication::cluster::lone_broker::register_lone_broker;
use highwater_replication::cluster::records::{
    ConfigRecord, FeatureLevelRecord, FeatureRange, PartitionChangeRecord, PartitionRecord,
    RegisterBrokerRecord, TopicRecord,
};
use highwater_replication::cluster::registration::{BrokerRegistrationRequest, register_broker};
use highwater_replication::cluster::unclean_recovery::UncleanRecovery;
use highwater_replication::cluster::{
    ClusterError, ClusterImage, ElectionContext, MetadataRecord, PartitionImage,
    ReplicationDefaults, ResourceType,
};
use highwater_replication::runtime::alter_partition::AlterPartition;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_replication::state::alter_partition::{AlterPartitionError, AlteredPartition};
use highwater_replication::state::replica_progress::UNSPECIFIED_BROKER_EPOCH;
use highwater_storage::{BrokerEpoch, BrokerId, TopicId};
use uuid::Uuid;

pub(crate) const TOPIC: &str = "t";
pub(crate) const TOPIC_ID: TopicId = TopicId(Uuid::from_u128(0x70));
/// The same for all, so that any broker can take over the files that another has closed.
const FIRST_BROKER_EPOCH: i64 = 2;
const CLUSTER_ID: &str = "damage";
const SESSION_TIMEOUT_MS: i64 = 9000;
const RECOVERY_TIMEOUT_MS: i64 = 20_000;
const DEFAULTS: ReplicationDefaults = ReplicationDefaults {
    min_insync_replicas: 2,
    unclean_leader_election_enable: false,
};

#[derive(Debug)]
pub(crate) struct Controller {
    pub(crate) image: Arc<ClusterImage>,
    /// The brokers that follow the metadata.
    pub(crate) running: Vec<Arc<ReplicaManager>>,
    liveness: BrokerLiveness,
    recovery: UncleanRecovery,
}

impl Controller {
    /// A cluster whose `brokers` are all in sync. The first leads, in `leader_epoch`.
    pub(crate) fn new(brokers: &[BrokerId], leader_epoch: i32) -> Self {
        let feature = |name: &str, feature_level| FeatureLevelRecord {
            name: name.to_owned(),
            feature_level,
        };
        let mut records: Vec<MetadataRecord> = vec![
            feature(METADATA_VERSION_FEATURE, 33).into(),
            feature(ELR_FEATURE, 1).into(),
        ];
        for &id in brokers {
            let record = RegisterBrokerRecord {
                broker_id: id.0,
                broker_epoch: FIRST_BROKER_EPOCH,
                features: features(),
                fenced: false,
                log_dirs: vec![directory_id(id)],
                ..RegisterBrokerRecord::default()
            };
            records.push(record.into());
        }
        let topic = TopicRecord {
            name: TOPIC.to_owned(),
            topic_id: TOPIC_ID.0,
        };
        let ids = Vec::from_iter(brokers.iter().map(|id| id.0));
        let partition = PartitionRecord {
            partition_id: 0,
            topic_id: TOPIC_ID.0,
            leader: ids[0],
            replicas: ids.clone(),
            isr: ids,
            leader_epoch,
            partition_epoch: 0,
            directories: brokers.iter().copied().map(directory_id).collect(),
            ..PartitionRecord::default()
        };
        records.extend([topic.into(), partition.into()]);
        let applied = ClusterImage::empty(CLUSTER_ID).apply(&records, records.len() as i64 - 1, 1);
        let image = Arc::new(applied.expect("the records fit").0);
        let config = LivenessConfig::new(SESSION_TIMEOUT_MS);
        Self {
            liveness: BrokerLiveness::new(config, &image, now_ms()),
            image,
            running: Vec::new(),
            recovery: UncleanRecovery::default(),
        }
    }

    pub(crate) fn partition(&self) -> &PartitionImage {
        self.image.partition(TOPIC, 0).expect("never deleted")
    }

    pub(crate) fn epoch_of(&self, id: BrokerId) -> BrokerEpoch {
        self.image.broker(id).expect("registered").epoch
    }

    fn context(&self) -> ElectionContext<'_> {
        ElectionContext::new(&self.image, &DEFAULTS, &self.liveness)
    }

    fn commit(&mut self, records: &[MetadataRecord]) {
        if records.is_empty() {
            return;
        }
        let last_offset = self.image.offset() + records.len() as i64;
        let applied = self.image.apply(records, last_offset, 1);
        let (image, delta) = applied.expect("the records fit");
        self.image = Arc::new(image);
        self.recovery.forget_led(&self.image);
        let PartitionImage { leader, isr, .. } = self.partition();
        tracing::info!(?leader, ?isr, "the metadata has changed");
        for replicas in &self.running {
            replicas.apply(&self.image, &delta, now_ms(), None);
        }
    }

    pub(crate) fn configure(&mut self, key: &str, value: &str) {
        let record = ConfigRecord {
            resource_type: ResourceType::Topic.id(),
            resource_name: TOPIC.to_owned(),
            name: key.to_owned(),
            value: Some(value.to_owned()),
        };
        self.commit(&[record.into()]);
    }

    /// Begins a leader epoch with `leader`, which must be in sync.
    pub(crate) fn appoint(&mut self, leader: BrokerId) {
        let record = PartitionChangeRecord {
            partition_id: 0,
            topic_id: TOPIC_ID.0,
            leader: leader.0,
            ..PartitionChangeRecord::default()
        };
        self.commit(&[record.into()]);
    }

    /// Registers a new run of a broker. `stopped` is the epoch of the run before, if that has stopped cleanly.
    pub(crate) fn register(&mut self, id: BrokerId, stopped: Option<BrokerEpoch>) {
        let request = BrokerRegistrationRequest {
            id,
            cluster_id: CLUSTER_ID.to_owned(),
            incarnation_id: Uuid::from_u64_pair(self.image.offset().unsigned_abs(), 0),
            end_points: Vec::new(),
            features: features(),
            rack: None,
            log_dirs: vec![directory_id(id)],
            previous_broker_epoch: stopped,
        };
        self.liveness.on_session_end(id, self.epoch_of(id));
        let judged = if self.image.brokers().len() == 1 {
            register_lone_broker(&self.image, &DEFAULTS, request, stopped.is_some())
        } else {
            register_broker(&self.image, &DEFAULTS, &self.liveness, request, now_ms())
        };
        let (records, epoch) = judged.expect("registered");
        self.commit(&records);
        self.liveness.on_registered(id, epoch, now_ms());
    }

    pub(crate) fn fence(&mut self, id: BrokerId) {
        self.commit(&fence_broker(self.context(), id).expect("registered"));
    }

    pub(crate) fn unfence(&mut self, id: BrokerId) {
        if self.image.broker(id).expect("registered").fenced {
            let records = unfence_broker(self.context(), id, self.epoch_of(id));
            self.commit(&records.expect("registered"));
        }
    }

    /// Takes a heartbeat from each running broker, and holds the elections that these call for.
    pub(crate) fn take_heartbeats(&mut self) {
        for replicas in self.running.clone() {
            let id = replicas.context().local_broker();
            let (epoch, offset) = (self.epoch_of(id), self.image.offset());
            (self.liveness).on_heartbeat(&self.image, id, epoch, offset, now_ms());
            let reports = replicas.next_log_end_reports();
            self.recovery.on_reports(&self.image, id, epoch, reports);
            self.commit(&replicas.handovers().elections(self.context(), id));
        }
        let (image, liveness) = (&self.image, &self.liveness);
        let pass =
            (self.recovery).elect(image, &DEFAULTS, liveness, RECOVERY_TIMEOUT_MS, 1, now_ms());
        self.commit(&pass.records);
    }

    /// Decides a leader's proposal of an ISR.
    pub(crate) fn alter(
        &mut self,
        sender: BrokerId,
        AlterPartition { proposal, .. }: &AlterPartition,
    ) -> Result<AlteredPartition, AlterPartitionError> {
        let known = |epoch| Some(epoch).filter(|epoch| *epoch != UNSPECIFIED_BROKER_EPOCH);
        let members = proposal.isr.iter();
        let asked = IsrProposal {
            topic_id: TOPIC_ID,
            partition: 0,
            leader_epoch: proposal.leader_epoch,
            partition_epoch: proposal.partition_epoch,
            new_isr: Vec::from_iter(members.map(|it| (it.broker, known(it.broker_epoch)))),
            recovering: false,
        };
        let judged = alter_partition(self.context(), sender, self.epoch_of(sender), &[asked]);
        let (records, mut results) = judged.expect("the current broker epoch");
        self.commit(&records);
        let state = results.remove(0).map_err(|error| match error {
            ClusterError::FencedLeaderEpoch(_) => AlterPartitionError::FencedLeaderEpoch,
            ClusterError::InvalidUpdateVersion(_) => AlterPartitionError::InvalidUpdateVersion,
            ClusterError::IneligibleReplica(_) => AlterPartitionError::IneligibleReplica,
            ClusterError::NewLeaderElected(_) => AlterPartitionError::NewLeaderElected,
            ClusterError::InvalidRequest(_) => AlterPartitionError::InvalidRequest,
            _ => AlterPartitionError::Other(-1),
        })?;
        Ok(AlteredPartition {
            leader: state.leader,
            leader_epoch: state.leader_epoch,
            partition_epoch: state.partition_epoch,
            isr: state.isr,
        })
    }
}

pub(crate) fn directory_id(id: BrokerId) -> Uuid {
    Uuid::from_u128(0x1000 + id.0 as u128)
}

fn features() -> Vec<FeatureRange> {
    let range = |name: &str, max_supported_version| FeatureRange {
        name: name.to_owned(),
        min_supported_version: 0,
        max_supported_version,
    };
    vec![
        range(METADATA_VERSION_FEATURE, 33),
        range(ELR_FEATURE, 1),
        log_ends_feature(),
        sync_evidence_feature(),
    ]
}
