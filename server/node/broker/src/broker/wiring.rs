//! What the parts of a node are made from, and who acts on changes of the metadata.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::{BrokerConfig, DynamicConfig, QuorumVoter, SecurityProtocol};
use highwater_controller::metadata::{
    MetadataReplica, MetadataSubscriber, metadata_log_config, metadata_topic_id,
    metadata_topic_partition,
};
use highwater_controller::supported_features;
use highwater_coordinator::share_coordinator::ShareCoordinator;
use highwater_coordinator::transactions::TransactionCoordinator;
use highwater_groups::GroupCoordinator;
use highwater_groups::replicated_log::ReplicatedOffsetsLog;
use highwater_host::clock::now_ms;
use highwater_host::{clock, fs, random};
use highwater_network::{Listener, ListenerKind, NetworkSettings};
use highwater_replication::cluster::log_ends::{log_ends_feature, sync_evidence_feature};
use highwater_replication::cluster::records::Endpoint;
use highwater_replication::cluster::registration::{
    BrokerRegistrationRequest, ControllerRegistrationRequest, incarnation_id,
};
use highwater_replication::cluster::{ClusterImage, ConfigResource, statements};
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_storage::record_batch::Compression;
use highwater_storage::{BrokerEpoch, BrokerId, LogConfig, LogManager, TopicId};

use super::start_error::StartError;
use crate::security::NodeSecurity;

/// For so long, one change of the metadata creates and deletes logs before it is published. The rest follows later.
const MAX_WORK_ON_LOGS: Duration = Duration::from_millis(500);

/// What this run of the broker says of itself.
pub(super) struct BrokerRegistration {
    /// What the controllers are sent.
    pub(super) request: BrokerRegistrationRequest,
    /// Whether every log directory was closed cleanly by the run before.
    pub(super) last_stop_was_clean: bool,
}

/// This node as the only voter, with the address that it really listens on.
pub(super) fn own_voter(id: BrokerId, listeners: &[Arc<Listener>]) -> QuorumVoter {
    let mut listeners = listeners.iter();
    let controller = listeners.find(|listener| listener.kind == ListenerKind::Controller);
    let (host, port) = controller.map_or((String::new(), 0), |listener| {
        let port = u16::try_from(listener.advertised_port).unwrap_or_default();
        (listener.advertised_host.to_string(), port)
    });
    QuorumVoter {
        id: id.0,
        host,
        port,
    }
}

/// Opens and replays the metadata log. When it cannot be used, the directories are left as they were found.
pub(super) fn recover_metadata(
    logs: &LogManager,
    cluster_id: &str,
    config: &BrokerConfig,
) -> Result<MetadataReplica, StartError> {
    let log_config = LogConfig {
        segment_bytes: config.metadata_log_segment_bytes.unsigned_abs(),
        segment_ms: config.metadata_log_segment_ms,
        ..metadata_log_config()
    };
    let log = logs.get_or_create(
        &metadata_topic_partition(),
        Some(metadata_topic_id()),
        log_config,
        now_ms(),
    )?;
    let opened = if config.quorum.is_quorum_of_one() {
        MetadataReplica::open_up_to_damage(log, cluster_id)
    } else {
        MetadataReplica::open_or_rewind(log, cluster_id)
    };
    let opened = opened.and_then(|mut replica| {
        if config.quorum.roles.controller
            && replica.image().offset() < 0
            && logs.find_records()?.is_some()
        {
            replica.mark_lost();
        }
        Ok(replica)
    });
    opened.map_err(|error| not_started(logs, error.into()))
}

/// Leaves the directories as they were found.
pub(super) fn not_started(logs: &LogManager, error: StartError) -> StartError {
    if let Err(error) = logs.leave_unchanged() {
        tracing::warn!(%error, "cannot restore the log directories' state after the failed startup; the next startup \
             will run log recovery");
    }
    error
}

/// What this run of the broker registers with.
pub(super) fn registration(
    config: &BrokerConfig,
    listeners: &[Arc<Listener>],
    cluster_id: &str,
    directory_ids: &[TopicId],
    logs: &LogManager,
) -> BrokerRegistration {
    logs.verify_clean_shutdown();
    let dirs = logs.log_dirs();
    // A broker that lacks a directory or a log no longer has all that it acknowledged.
    let last_stop_was_clean = dirs.iter().all(|dir| dir.was_clean)
        && logs.unusable_dirs().is_empty()
        && logs.missing_logs().is_empty();
    // Of a run that closed some directories and not others, records may be missing.
    let previous = dirs.iter().map(|dir| dir.previous_broker_epoch).min();
    let previous = previous.filter(|epoch| last_stop_was_clean && *epoch >= 0);
    let end_points = end_points(listeners, ListenerKind::Broker, config);
    let place = place(dirs.first().map(|dir| &*dir.path), &end_points);
    BrokerRegistration {
        request: BrokerRegistrationRequest {
            id: BrokerId(config.node_id),
            cluster_id: cluster_id.to_owned(),
            incarnation_id: incarnation_id(random::uuid(), place),
            end_points,
            features: [
                supported_features(),
                vec![log_ends_feature(), sync_evidence_feature()],
            ]
            .concat(),
            rack: config.broker_rack.clone(),
            log_dirs: directory_ids.iter().map(|id| id.0).collect(),
            previous_broker_epoch: previous.map(BrokerEpoch),
        },
        last_stop_was_clean,
    }
}

/// Identifies where this broker runs: a number that is the same after a restart, and differs for a copy of `log_dir`.
/// It changes at a reboot too, which only makes the next registration wait for the old session. Where the system cannot
/// identify a file, the path and the addresses stand in.
fn place(log_dir: Option<&Path>, end_points: &[Endpoint]) -> u64 {
    let file = log_dir.and_then(|dir| fs::open(dir.join("meta.properties")).ok());
    let mut hasher = DefaultHasher::new();
    if let Some(id) = file.as_ref().and_then(fs::cache_id) {
        id.hash(&mut hasher);
    } else {
        let addresses: Vec<_> = end_points.iter().map(|at| (&at.host, at.port)).collect();
        (log_dir, addresses).hash(&mut hasher);
    }
    hasher.finish()
}

/// What this run of the controller registers with.
pub(super) fn controller_registration(
    config: &BrokerConfig,
    listeners: &[Arc<Listener>],
) -> ControllerRegistrationRequest {
    ControllerRegistrationRequest {
        id: config.node_id,
        incarnation_id: random::uuid(),
        end_points: end_points(listeners, ListenerKind::Controller, config),
        features: supported_features(),
    }
}

pub(super) fn group_coordinator(
    config: &BrokerConfig,
    replicas: &Arc<ReplicaManager>,
) -> Arc<GroupCoordinator> {
    let codec = u8::try_from(config.offsets_topic_compression_codec).unwrap_or_default();
    let compression = Compression::from_id(codec).unwrap_or(Compression::None);
    let log = ReplicatedOffsetsLog::new(Arc::clone(replicas), compression);
    let groups = GroupCoordinator::new(
        config.groups(),
        Arc::new(log),
        config.offsets_topic_num_partitions,
    );
    groups.set_consumer_config(config.consumer_groups());
    groups
}

/// The listeners of one kind as a registration reports them.
fn end_points(
    listeners: &[Arc<Listener>],
    kind: ListenerKind,
    config: &BrokerConfig,
) -> Vec<Endpoint> {
    let protocol = |listener: &Listener| {
        let mut configured = config.listeners.iter().chain(&config.controller_listeners);
        let configured = configured.find(|configured| configured.name == listener.name);
        configured.map_or(SecurityProtocol::Plaintext, |configured| {
            configured.protocol
        })
    };
    listeners
        .iter()
        .filter(|listener| listener.kind == kind)
        .map(|listener| Endpoint {
            name: listener.name.clone(),
            host: listener.advertised_host.to_string(),
            port: u16::try_from(listener.advertised_port).unwrap_or_default(),
            security_protocol: protocol(listener).id(),
        })
        .collect()
}

/// Puts the broker's configuration in the metadata into effect.
pub(super) fn apply_stored_settings(
    config: &DynamicConfig,
    image: &ClusterImage,
    id: BrokerId,
) -> Arc<BrokerConfig> {
    let entries = |resource| image.configs(&resource).cloned().unwrap_or_default();
    config.apply(
        &entries(ConfigResource::default_broker()),
        &entries(ConfigResource::broker(id)),
    )
}

/// Puts changes of the configuration of a node, whatever its roles are, into effect.
pub(super) fn config_subscriber(
    config: &Arc<DynamicConfig>,
    replicas: &Arc<ReplicaManager>,
    groups: &Arc<GroupCoordinator>,
    transactions: &Arc<TransactionCoordinator>,
    network: NetworkSettings,
    security: Arc<NodeSecurity>,
) -> MetadataSubscriber {
    let (id, config) = (BrokerId(config.current().node_id), Arc::clone(config));
    let replicas = Arc::clone(replicas);
    let (groups, transactions) = (Arc::clone(groups), Arc::clone(transactions));
    transactions
        .set_verification_enabled(config.current().transaction_partition_verification_enable);
    let own = [ConfigResource::default_broker(), ConfigResource::broker(id)];
    Box::new(move |image, delta| {
        let has_changed = |resource: &ConfigResource| delta.changed_configs.contains(resource);
        // A broker that is unregistered goes on with what it has.
        let remembers_anew = image.broker(id).is_some()
            && (delta.changed_brokers.contains(&id) || has_changed(&statements::notes()))
            && config.remember(&statements::in_force(image, id));
        if !remembers_anew && !own.iter().any(has_changed) {
            return;
        }
        let before = config.current();
        let now = apply_stored_settings(&config, image, id);
        if now.topic_defaults != before.topic_defaults {
            replicas.set_log_defaults(image, now.topic_defaults.clone());
        }
        replicas.logs().reconfigure(now.log_manager());
        if now.replication() != before.replication() {
            replicas.configure(now.replication());
        }
        if now.offsets_retention_minutes != before.offsets_retention_minutes {
            groups.set_offsets_retention(now.groups().offsets_retention_ms);
        }
        if now.consumer_groups != before.consumer_groups {
            groups.set_consumer_config(now.consumer_groups());
        }
        if now.share.groups != before.share.groups {
            groups.set_share_config(now.share.groups.clone());
        }
        if now.streams != before.streams {
            groups.set_streams_config(now.streams.clone());
        }
        transactions.set_verification_enabled(now.transaction_partition_verification_enable);
        if now.security != before.security {
            security.look_again();
        }
        network.replace(now.network());
        network.set_listeners(now.network_listeners());
    })
}

/// Who acts on changes of the metadata in a broker, in this order.
pub(super) fn broker_subscribers(
    id: BrokerId,
    replicas: &Arc<ReplicaManager>,
    groups: &Arc<GroupCoordinator>,
    transactions: &Arc<TransactionCoordinator>,
    share_coordinator: &Arc<ShareCoordinator>,
) -> Vec<MetadataSubscriber> {
    let (replicas, groups) = (Arc::clone(replicas), Arc::clone(groups));
    let (transactions, share) = (Arc::clone(transactions), Arc::clone(share_coordinator));
    vec![
        Box::new(move |image, delta| {
            let deadline = clock::now() + MAX_WORK_ON_LOGS;
            replicas.apply(image, delta, now_ms(), Some(deadline));
        }),
        // Before the groups, which may at once ask it for the state of a new partition.
        Box::new(move |image, delta| share.on_metadata(image, delta, id)),
        Box::new(move |image, delta| groups.on_metadata(image, delta, id)),
        Box::new(move |image, delta| transactions.on_metadata(image, delta, id)),
    ]
}
