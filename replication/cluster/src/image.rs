//! The image: the cluster's metadata at one offset of the metadata log.
//!
//! # Invariants
//!
//! - An image never changes. Applying records makes a new one, so a request that holds an `Arc` of
//!   it sees one consistent state without a lock.
//! - An image is a function of the records up to its offset, so all nodes agree on it.
//! - Each change of a partition raises its partition epoch by one. Leader epochs never go back.
//!
//! The maps of topics and configurations are persistent trees: a new image shares every topic that
//! has not changed with the one before it. These maps, from the rpds crate, copy only the path to
//! the changed entry, so a change is cheap however many partitions there are.
//!
//! # Example
//!
//! | offset | record | the image then has |
//! |---|---|---|
//! | 40 | `RegisterBroker` 3 | broker 3 with broker epoch 40, fenced |
//! | 41 | `BrokerRegistrationChange` 3, unfenced | broker 3 active |
//! | 42 | `Topic` orders | a topic without partitions |
//! | 43 | `Partition` 0, replicas and ISR [3, 1], leader 3 | leader epoch 0, partition epoch 0 |
//! | 44 | `PartitionChange` ISR {3} | leader epoch 0, partition epoch 1 |
//! | 45 | `PartitionChange` ISR {3, 1} | leader epoch 0, partition epoch 2 |
//! | 46 | `PartitionChange` leader 1 | leader epoch 1, partition epoch 3 |

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use highwater_types::{BrokerEpoch, BrokerId, LeaderEpoch, PartitionEpoch, TopicId};
use rpds::{HashTrieMapSync, RedBlackTreeMapSync};
use uuid::Uuid;

use super::acls::Acls;
use super::depositions::Depositions;
use super::load::Loads;
use super::quotas::ClientQuotas;
use super::records::{DelegationTokenRecord, Endpoint, FeatureRange, UserScramCredentialRecord};
use super::scram::{ScramCredentials, ScramMechanism};

/// The feature whose level says which metadata records may be used.
pub const METADATA_VERSION_FEATURE: &str = "metadata.version";
/// The feature of eligible leader replicas (KIP-966).
pub const ELR_FEATURE: &str = "eligible.leader.replicas.version";
/// The feature by which clients choose the protocol of transactions (KIP-890).
pub const TRANSACTION_VERSION_FEATURE: &str = "transaction.version";
/// The feature whose level 1 turns the consumer group protocol on (KIP-848).
pub const GROUP_VERSION_FEATURE: &str = "group.version";
/// The feature whose level 1 turns share groups on (KIP-932), and level 2 their dead letters (KIP-1191).
pub const SHARE_VERSION_FEATURE: &str = "share.version";
/// The feature whose level 1 turns Streams groups on (KIP-1071).
pub const STREAMS_VERSION_FEATURE: &str = "streams.version";
/// The key of a topic that lets share groups write their dead letters to it.
pub const DEAD_LETTER_TOPIC_KEY: &str = "errors.deadletterqueue.group.enable";

/// The kinds of resource that have configurations, with Kafka's ids.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ResourceType {
    Topic,
    /// A broker; the empty name is the default of all brokers.
    Broker,
    /// A subscription to client metrics (KIP-714).
    ClientMetrics,
    Group,
}

impl ResourceType {
    /// Kafka's id, as in requests and in `ConfigRecord`.
    pub fn id(self) -> i8 {
        match self {
            Self::Topic => 2,
            Self::Broker => 4,
            Self::ClientMetrics => 16,
            Self::Group => 32,
        }
    }

    /// The kind with this id, if its configurations are kept in the metadata.
    pub fn from_id(id: i8) -> Option<Self> {
        [Self::Topic, Self::Broker, Self::ClientMetrics, Self::Group]
            .into_iter()
            .find(|kind| kind.id() == id)
    }
}

impl fmt::Display for ResourceType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Topic => "TOPIC",
            Self::Broker => "BROKER",
            Self::ClientMetrics => "CLIENT_METRICS",
            Self::Group => "GROUP",
        })
    }
}

/// Something that has configurations.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ConfigResource {
    pub resource_type: ResourceType,
    /// Its name; a broker's is its id, empty for the default of all brokers.
    pub name: Arc<str>,
}

impl ConfigResource {
    /// The resource under which a topic's configuration is stored.
    pub fn topic(name: impl Into<Arc<str>>) -> Self {
        Self {
            resource_type: ResourceType::Topic,
            name: name.into(),
        }
    }

    /// The resource under which one broker's configuration is stored.
    pub fn broker(id: BrokerId) -> Self {
        Self {
            resource_type: ResourceType::Broker,
            name: id.0.to_string().into(),
        }
    }

    /// The resource under which the defaults of all brokers are stored.
    pub fn default_broker() -> Self {
        Self {
            resource_type: ResourceType::Broker,
            name: "".into(),
        }
    }
}

/// The configurations that were set on one resource: key to value.
pub type ConfigMap = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionImage {
    /// Assigned brokers, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// In-sync replicas.
    pub isr: Vec<BrokerId>,
    /// Replicas that a reassignment removes.
    pub removing_replicas: Vec<BrokerId>,
    /// Replicas that a reassignment adds.
    pub adding_replicas: Vec<BrokerId>,
    /// Log directory of each replica, in the order of `replicas` (KIP-858).
    pub directories: Vec<Uuid>,
    /// Replicas outside the ISR that still have every committed record, because they left it while
    /// it was below `min.insync.replicas` (KIP-966).
    pub eligible_leader_replicas: Vec<BrokerId>,
    /// The last leader of a partition whose ISR has become empty (KIP-966). Metadata that
    /// `recover-metadata` has rebuilt lists every replica that may have led last.
    pub last_known_elr: Vec<BrokerId>,
    /// Replicas that would be eligible leader replicas had they not crashed. One whose log has synced what `acks=all`
    /// asked for is a *witness*, and can still be elected without losing such a record.
    pub crashed_elr: Vec<BrokerId>,
    pub leader: Option<BrokerId>,
    /// Whether the leader still recovers from an unclean election.
    pub recovering: bool,
    pub leader_epoch: LeaderEpoch,
    /// Version of this entry; each change adds one.
    pub partition_epoch: PartitionEpoch,
}

impl PartitionImage {
    /// The replicas that count as load: those that a reassignment does not remove.
    pub(super) fn staying_replicas(&self) -> impl Iterator<Item = BrokerId> {
        let replicas = self.replicas.iter().copied();
        replicas.filter(|id| !self.removing_replicas.contains(id))
    }
}

/// A topic and its partitions. A topic that is deleted and created again has the same name and a
/// new id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TopicImage {
    pub name: Arc<str>,
    pub id: TopicId,
    /// The partitions, by number.
    pub partitions: Vec<Arc<PartitionImage>>,
}

impl TopicImage {
    pub fn partition(&self, partition: i32) -> Option<&Arc<PartitionImage>> {
        self.partitions.get(usize::try_from(partition).ok()?)
    }
}

/// A broker's registration, which lasts from one start of its process to the next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistration {
    pub id: BrokerId,
    /// The broker epoch: the offset of the registration's record.
    pub epoch: BrokerEpoch,
    /// Id of this run of the process.
    pub incarnation_id: Uuid,
    /// Advertised listeners.
    pub end_points: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    /// A fenced broker cannot be elected or join an ISR.
    pub fenced: bool,
    /// Whether it is shutting down in a controlled way.
    pub in_controlled_shutdown: bool,
    /// Ids of its online log directories.
    pub log_dirs: Vec<Uuid>,
    /// Log directories that take no new replicas; none until the broker says.
    pub cordoned_log_dirs: Option<Vec<Uuid>>,
}

impl BrokerRegistration {
    /// Whether the broker may lead and enter an ISR.
    pub fn is_active(&self) -> bool {
        !self.fenced && !self.in_controlled_shutdown
    }

    /// The address that the broker advertises for the listener of this name.
    pub fn end_point(&self, listener: &str) -> Option<&Endpoint> {
        let mut end_points = self.end_points.iter();
        end_points.find(|end_point| end_point.name == listener)
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerRegistration {
    /// Id of this run of the process.
    pub incarnation_id: Uuid,
    pub end_points: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
}

/// The state of the cluster at one offset of the metadata log.
#[derive(Debug, Clone, PartialEq)]
pub struct ClusterImage {
    pub(super) offset: i64,
    pub(super) epoch: i32,
    pub(super) cluster_id: Arc<str>,
    pub(super) features: Arc<BTreeMap<String, i16>>,
    pub(super) brokers: Arc<BTreeMap<BrokerId, Arc<BrokerRegistration>>>,
    pub(super) controllers: Arc<BTreeMap<i32, Arc<ControllerRegistration>>>,
    pub(super) topic_ids: RedBlackTreeMapSync<Arc<str>, TopicId>,
    pub(super) topics: HashTrieMapSync<TopicId, Arc<TopicImage>>,
    /// The topics whose names contain `.` or `_`, by that name with each `.` replaced by `_`.
    pub(super) collisions: HashTrieMapSync<Arc<str>, Arc<Vec<Arc<str>>>>,
    pub(super) configs: RedBlackTreeMapSync<ConfigResource, Arc<ConfigMap>>,
    pub(super) next_producer_id: i64,
    pub(super) producer_ids_record_seen: bool,
    pub(super) partition_count: usize,
    /// The replicas and preferred leaderships of each broker, updated with each record so that
    /// placing a topic need not walk all partitions.
    pub(super) loads: Arc<Loads>,
    pub(super) depositions: Arc<Depositions>,
    pub(super) acls: Acls,
    pub(super) client_quotas: ClientQuotas,
    pub(super) scram_credentials: ScramCredentials,
    pub(super) delegation_tokens: RedBlackTreeMapSync<String, DelegationTokenRecord>,
}

impl ClusterImage {
    /// The image before the first record of the metadata log.
    pub fn empty(cluster_id: impl Into<Arc<str>>) -> Self {
        Self {
            offset: -1,
            epoch: -1,
            cluster_id: cluster_id.into(),
            features: Arc::default(),
            brokers: Arc::default(),
            controllers: Arc::default(),
            topic_ids: RedBlackTreeMapSync::new_sync(),
            topics: HashTrieMapSync::new_sync(),
            collisions: HashTrieMapSync::new_sync(),
            configs: RedBlackTreeMapSync::new_sync(),
            next_producer_id: 0,
            producer_ids_record_seen: false,
            partition_count: 0,
            loads: Arc::default(),
            depositions: Arc::default(),
            acls: Acls::default(),
            client_quotas: ClientQuotas::default(),
            scram_credentials: ScramCredentials::default(),
            delegation_tokens: RedBlackTreeMapSync::new_sync(),
        }
    }

    /// Offset of the last record that this image contains, -1 for none.
    pub fn offset(&self) -> i64 {
        self.offset
    }

    /// Epoch of the controller that wrote that record, -1 for none.
    pub fn epoch(&self) -> i32 {
        self.epoch
    }

    pub fn cluster_id(&self) -> &Arc<str> {
        &self.cluster_id
    }

    /// Finalized feature levels by name; level 0 is absent.
    pub fn features(&self) -> &BTreeMap<String, i16> {
        &self.features
    }

    /// Finalized level of a feature, 0 when it is off.
    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Whether eligible leader replicas are in use.
    pub fn is_elr_enabled(&self) -> bool {
        self.feature_level(ELR_FEATURE) > 0
    }

    /// The finalized `transaction.version`: from 1 the coordinator's records are flexible, from 2 each transaction
    /// has its own producer epoch.
    pub fn transaction_version(&self) -> i16 {
        self.feature_level(TRANSACTION_VERSION_FEATURE)
    }

    /// The finalized `share.version`: from 1 share groups are served, from 2 they write dead letters.
    pub fn share_version(&self) -> i16 {
        self.feature_level(SHARE_VERSION_FEATURE)
    }

    /// All registered brokers, fenced ones too, by id.
    pub fn brokers(&self) -> &BTreeMap<BrokerId, Arc<BrokerRegistration>> {
        &self.brokers
    }

    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// Whether the broker is registered, not fenced and not shutting down.
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.broker(id).is_some_and(|broker| broker.is_active())
    }

    pub fn controllers(&self) -> &BTreeMap<i32, Arc<ControllerRegistration>> {
        &self.controllers
    }

    /// The topic that has this name now.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicImage>> {
        self.topics.get(self.topic_ids.get(name)?)
    }

    /// The topic with this id, if it was not deleted.
    pub fn topic_by_id(&self, id: TopicId) -> Option<&Arc<TopicImage>> {
        self.topics.get(&id)
    }

    /// The partition of the topic that has this name now.
    pub fn partition(&self, topic: &str, partition: i32) -> Option<&Arc<PartitionImage>> {
        self.topic(topic)?.partition(partition)
    }

    /// All topics in the order of their names.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicImage>> {
        self.topic_ids.values().filter_map(|id| self.topics.get(id))
    }

    /// The topics from `name` on, in the order of their names.
    pub fn topics_from<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Arc<TopicImage>> {
        let from = (std::ops::Bound::Included(name), std::ops::Bound::Unbounded);
        self.topic_ids
            .range::<str, _>(from)
            .filter_map(|(_, id)| self.topics.get(id))
    }

    pub fn topic_count(&self) -> usize {
        self.topics.size()
    }

    pub fn partition_count(&self) -> usize {
        self.partition_count
    }

    /// What was set on a resource; `None` when nothing was.
    pub fn configs(&self, resource: &ConfigResource) -> Option<&Arc<ConfigMap>> {
        self.configs.get(resource)
    }

    /// What was set on a topic; `None` when nothing was.
    pub fn topic_configs(&self, name: &str) -> Option<&Arc<ConfigMap>> {
        self.configs(&ConfigResource::topic(name))
    }

    /// Looks up what was set on a group, by key.
    pub fn group_settings<'a>(
        &'a self,
        group: &str,
    ) -> impl Fn(&str) -> Option<&'a str> + Copy + use<'a> {
        let own = self.configs(&ConfigResource {
            resource_type: ResourceType::Group,
            name: group.into(),
        });
        move |key| Some(own?.get(key)?.as_str())
    }

    /// All resources that have configurations of their own, with these.
    pub fn config_resources(&self) -> impl Iterator<Item = (&ConfigResource, &Arc<ConfigMap>)> {
        self.configs.iter()
    }

    /// First producer id of the next block.
    pub fn next_producer_id(&self) -> i64 {
        self.next_producer_id
    }

    /// A topic whose name becomes `name`'s when `.` is read as `_`, if there is one.
    pub(crate) fn colliding_topic(&self, name: &str) -> Option<&Arc<str>> {
        self.collisions
            .get(unify_collision_chars(name).as_str())?
            .first()
    }

    pub fn acls(&self) -> &Acls {
        &self.acls
    }

    pub fn client_quotas(&self) -> &ClientQuotas {
        &self.client_quotas
    }

    pub fn scram_credential(
        &self,
        user: &str,
        mechanism: ScramMechanism,
    ) -> Option<&UserScramCredentialRecord> {
        self.scram_credentials.get(user, mechanism)
    }

    pub fn scram_credentials(&self) -> &ScramCredentials {
        &self.scram_credentials
    }

    /// The delegation token with this id. An expired one stays until the controller removes it.
    pub fn delegation_token(&self, id: &str) -> Option<&DelegationTokenRecord> {
        self.delegation_tokens.get(id)
    }

    pub fn delegation_tokens(&self) -> impl Iterator<Item = &DelegationTokenRecord> {
        self.delegation_tokens.values()
    }
}

/// `name` with each `.` replaced by `_`. Topics for which this is the same collide, because metric
/// names cannot tell them apart.
pub(super) fn unify_collision_chars(name: &str) -> String {
    name.replace('.', "_")
}

/// Whether `name` has a `.` or `_`, and so may collide with another topic's.
pub(super) fn has_collision_chars(name: &str) -> bool {
    name.contains(['.', '_'])
}
