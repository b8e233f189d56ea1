//! Registration of brokers and controllers (KIP-631, KIP-919).
//!
//! A *run* is one broker process, from startup to exit. It has one broker epoch.
//!
//! # Invariants
//!
//! - A broker epoch is the offset of its registration record, so each run of a broker has a higher
//!   one than the run before.
//! - A second process with the same broker id is refused while the first has a live session.
//! - A new run starts fenced. If the previous run crashed, then with eligible leader replicas in
//!   use the broker is in no ISR and no ELR by the time that it is registered.
//!
//! # Example
//!
//! Broker 1, with broker epoch 40, is an eligible leader replica of one partition, and restarts
//! while the metadata log ends at offset 100. After a clean stop its request names 40 as the
//! previous epoch: it stays eligible, and is registered with epoch 100. After a crash it names
//! none: the record at 100 removes it from the ELR, and it is registered with epoch 101.

use std::collections::BTreeMap;

use highwater_types::{BrokerEpoch, BrokerId};
use uuid::Uuid;

use super::broker_changes::{departures, partition_changes};
use super::election_context::ElectionContext;
use super::error::ClusterError;
use super::image::{BrokerRegistration, ClusterImage, METADATA_VERSION_FEATURE, PartitionImage};
use super::liveness::BrokerLiveness;
use super::partition_change::Transition;
use super::records::{
    Endpoint, FeatureRange, MetadataRecord, RegisterBrokerRecord, RegisterControllerRecord,
    UnregisterControllerRecord,
};
use super::statements::on_registration;
use super::topic_rules::ReplicationDefaults;

/// Directory ids below this have meanings of their own (KIP-858).
const RESERVED_DIRECTORY_IDS: u128 = 100;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokerRegistrationRequest {
    pub id: BrokerId,
    /// The cluster that it belongs to.
    pub cluster_id: String,
    /// Id of this run of the process.
    pub incarnation_id: Uuid,
    /// Advertised listeners.
    pub end_points: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
    pub rack: Option<String>,
    /// Ids of its online log directories.
    pub log_dirs: Vec<Uuid>,
    /// The broker epoch of the run that closed all log directories cleanly; `None` after a crash or
    /// on a first start.
    pub previous_broker_epoch: Option<BrokerEpoch>,
}

impl BrokerRegistrationRequest {
    /// The epoch of the registered run of this broker, if this request proves that the run has
    /// ended: that run closed the log directories cleanly, or the sender holds the lock on the very
    /// directory that it had (see [`incarnation_id`]). Equal directory ids or addresses prove
    /// nothing, since a copy of the volume has them too.
    pub fn predecessor(&self, image: &ClusterImage) -> Option<BrokerEpoch> {
        check_cluster(image, self).ok()?;
        let known = image.broker(self.id)?;
        let place = |incarnation_id: Uuid| incarnation_id.as_u64_pair().1;
        let has_ended = self.previous_broker_epoch == Some(known.epoch)
            || place(self.incarnation_id) == place(known.incarnation_id);
        let is_new_run = self.incarnation_id != known.incarnation_id;
        (is_new_run && has_ended).then_some(known.epoch)
    }
}

/// Builds the incarnation id of a broker's run from a `random` half and a `place`, which is the
/// same for all runs on one log directory. `place` identifies the directory as the running kernel
/// knows it. Only one process at a time can hold its lock, so a new run with the same `place`
/// proves that the old one has ended.
pub fn incarnation_id(random: Uuid, place: u64) -> Uuid {
    Uuid::from_u64_pair(random.as_u64_pair().0, place)
}

/// Decides a BrokerRegistration request. Returns its records, and the broker epoch: the offset of
/// the registration record.
///
/// A new run starts fenced. The records first take the broker out of its ISRs, and after a crash
/// out of the eligible leader replicas too (KIP-966). A run that registers again keeps its epoch
/// and whether it is fenced.
pub fn register_broker(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    liveness: &BrokerLiveness,
    request: BrokerRegistrationRequest,
    now_ms: i64,
) -> Result<(Vec<MetadataRecord>, BrokerEpoch), ClusterError> {
    let id = request.id;
    check_cluster(image, &request)?;
    let existing = image.broker(id);
    let same_run = existing.filter(|broker| broker.incarnation_id == request.incarnation_id);
    if let Some(existing) = existing
        && same_run.is_none()
        && may_be_running(image, liveness, existing, &request, now_ms)
    {
        return Err(ClusterError::DuplicateBrokerRegistration(
            "Another broker is registered with that broker id. If the broker was recently restarted this should \
             self-resolve once the heartbeat manager expires the broker's session."
                .to_owned(),
        ));
    }
    check_registration(image, &request)?;
    let mut records = Vec::new();
    if same_run.is_none() {
        let context = ElectionContext::new(image, defaults, liveness);
        records = end_of_previous_run(context, &request);
        records.extend(on_registration(image, id, &request.features));
    }
    let new_epoch = BrokerEpoch(image.offset() + 1 + records.len() as i64);
    let epoch = same_run.map_or(new_epoch, |broker| broker.epoch);
    let same_run = same_run.map(|broker| &**broker);
    let mut record = registration_record(request, epoch, same_run);
    // Replicas are also placed on a fenced broker, so a cordon holds until the first heartbeat says otherwise.
    let cordoned = existing.and_then(|broker| broker.cordoned_log_dirs.clone());
    record.cordoned_log_dirs = cordoned.filter(|dirs| !dirs.is_empty());
    records.push(record.into());
    debug_assert_eq!(
        new_epoch.0,
        image.offset() + records.len() as i64,
        "a new broker epoch is the offset of its registration record"
    );
    Ok((records, epoch))
}

/// Whether the `registered` run may still be alive, so that the new one of `request` has to be
/// refused as a duplicate. Under a new controller a fenced run gets the benefit of the doubt if the
/// request may come from a copy of its disks.
fn may_be_running(
    image: &ClusterImage,
    liveness: &BrokerLiveness,
    registered: &BrokerRegistration,
    request: &BrokerRegistrationRequest,
    now_ms: i64,
) -> bool {
    let mut directories = request.log_dirs.iter();
    let may_be_copy = directories.any(|id| registered.log_dirs.contains(id))
        && request.predecessor(image).is_none();
    liveness.has_live_session(registered.id, registered.epoch, now_ms)
        || (may_be_copy && liveness.unheard_until_ms(registered.id, now_ms).is_some())
}

/// Refuses a broker with another cluster id, with invalid or foreign log directories, or without
/// support for the finalized features.
pub(super) fn check_registration(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> Result<(), ClusterError> {
    check_cluster(image, request)?;
    check_log_dirs(image, request)?;
    check_features(image, &request.features)
}

/// The record that registers `request` with `epoch`. If the run is registered already, `same_run`
/// is that registration, and the broker keeps its fenced and shutdown state.
pub(super) fn registration_record(
    request: BrokerRegistrationRequest,
    epoch: BrokerEpoch,
    same_run: Option<&BrokerRegistration>,
) -> RegisterBrokerRecord {
    RegisterBrokerRecord {
        broker_id: request.id.0,
        is_migrating_zk_broker: false,
        incarnation_id: request.incarnation_id,
        broker_epoch: epoch.0,
        end_points: request.end_points,
        features: request.features,
        rack: request.rack,
        fenced: same_run.is_none_or(|broker| broker.fenced),
        in_controlled_shutdown: same_run.is_some_and(|broker| broker.in_controlled_shutdown),
        log_dirs: request.log_dirs,
        cordoned_log_dirs: None,
    }
}

/// The partition changes for the end of a broker's previous run, which the controller may not
/// have noticed yet: the broker leaves its ISRs, and unless that run stopped cleanly the eligible leader replicas
/// too.
fn end_of_previous_run(
    context: ElectionContext<'_>,
    request: &BrokerRegistrationRequest,
) -> Vec<MetadataRecord> {
    let (id, stopped) = (request.id, request.previous_broker_epoch);
    let previous = context.image.broker(id);
    // A missing log directory loses records just as a crash may, however the previous run ended.
    let is_clean = previous.is_some_and(|previous| {
        let mut directories = previous.log_dirs.iter();
        stopped == Some(previous.epoch)
            && directories.all(|directory| request.log_dirs.contains(directory))
    });
    // The clean stop of an earlier run gives a restored backup away.
    let is_believed = previous.is_some_and(|previous| {
        previous.keeps_sync_evidence() && stopped.is_none_or(|epoch| epoch == previous.epoch)
    });
    let has_crashed = !is_clean && context.image.is_elr_enabled();
    let is_complete = |partition: &PartitionImage| {
        partition.isr.contains(&id) || partition.eligible_leader_replicas.contains(&id)
    };
    let mut records = match (has_crashed, is_believed) {
        (false, _) => departures(context, id),
        (true, true) => partition_changes(context, Transition::Crash(id), is_complete),
        (true, false) => partition_changes(context, Transition::UncleanShutdown(id), is_complete),
    };
    if !is_believed {
        let has_crashed_before = |partition: &PartitionImage| partition.crashed_elr.contains(&id);
        let no_witness = Transition::UncleanShutdown(id);
        records.extend(partition_changes(context, no_witness, has_crashed_before));
    }
    records
}

/// Refuses a broker with another cluster id.
fn check_cluster(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> Result<(), ClusterError> {
    if request.cluster_id == **image.cluster_id() {
        Ok(())
    } else {
        Err(ClusterError::InconsistentClusterId(format!(
            "Expected cluster ID {}, but got cluster ID {}",
            image.cluster_id(),
            request.cluster_id
        )))
    }
}

/// Refuses a registration without log directories, or with a directory id that is reserved,
/// repeated or another broker's.
fn check_log_dirs(
    image: &ClusterImage,
    request: &BrokerRegistrationRequest,
) -> Result<(), ClusterError> {
    let refuse = |text: &str| Err(ClusterError::InvalidRegistration(text.to_owned()));
    if request.log_dirs.is_empty() {
        return refuse("No directories specified in request");
    }
    let is_reserved = |directory: &Uuid| directory.as_u128() < RESERVED_DIRECTORY_IDS;
    if request.log_dirs.iter().any(is_reserved) {
        return refuse("Reserved directory ID in request");
    }
    for (index, directory) in request.log_dirs.iter().enumerate() {
        if request.log_dirs[..index].contains(directory) {
            return refuse("Duplicate directory ID in request");
        }
        let mut others = image
            .brokers()
            .values()
            .filter(|broker| broker.id != request.id);
        if let Some(owner) = others.find(|broker| broker.log_dirs.contains(directory)) {
            let directory = highwater_types::TopicId(*directory);
            return Err(ClusterError::InvalidRegistration(format!(
                "Broker {} is already registered with directory {directory}",
                owner.id
            )));
        }
    }
    Ok(())
}

/// Refuses a broker that does not support every finalized feature level. A feature that it does not
/// name has the range 0 to 0.
fn check_features(image: &ClusterImage, features: &[FeatureRange]) -> Result<(), ClusterError> {
    if !features
        .iter()
        .any(|feature| feature.name == METADATA_VERSION_FEATURE)
    {
        return Err(ClusterError::InvalidRegistration(format!(
            "Request features do not contain '{METADATA_VERSION_FEATURE}'"
        )));
    }
    let named: BTreeMap<&str, (i16, i16)> = features
        .iter()
        .map(|feature| {
            let range = (feature.min_supported_version, feature.max_supported_version);
            (feature.name.as_str(), range)
        })
        .collect();
    let finalized = image.features().keys().map(String::as_str);
    for name in named.keys().copied().chain(finalized) {
        let (min, max) = named.get(name).copied().unwrap_or((0, 0));
        let level = image.feature_level(name);
        if level < min || level > max {
            return Err(ClusterError::UnsupportedVersion(format!(
                "Unable to register because the broker does not support finalized version {level} of {name}. The \
                 broker wants a version between {min} and {max}, inclusive."
            )));
        }
    }
    Ok(())
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ControllerRegistrationRequest {
    pub id: i32,
    /// Id of this run of the process.
    pub incarnation_id: Uuid,
    pub end_points: Vec<Endpoint>,
    pub features: Vec<FeatureRange>,
}

pub fn register_controller(request: ControllerRegistrationRequest) -> MetadataRecord {
    RegisterControllerRecord {
        controller_id: request.id,
        incarnation_id: request.incarnation_id,
        zk_migration_ready: false,
        end_points: request.end_points,
        features: request.features,
    }
    .into()
}

/// The record that removes the registration of the controller `id` (KIP-1312); `None` if it has none.
///
/// # Errors
/// When it is `active`, the controller that decides.
pub fn unregister_controller(
    image: &ClusterImage,
    active: i32,
    id: i32,
) -> Result<Option<MetadataRecord>, ClusterError> {
    if id == active {
        return Err(ClusterError::InvalidRequest(
            "Controller cannot unregister itself while it is active.".to_owned(),
        ));
    }
    let record = UnregisterControllerRecord { controller_id: id };
    Ok(image.controllers().contains_key(&id).then(|| record.into()))
}
