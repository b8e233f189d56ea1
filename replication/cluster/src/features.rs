//! Changes of the finalized feature levels (KIP-584): by UpdateFeatures, and at the end of an upgrade.
//!
//! A level that an operator chooses, such as for `transaction.version` or `group.version`, is also
//! stored as a setting of broker -1 (see `CHOICES`). This distinguishes a disabled feature from one
//! that was never set, which an upgrade turns on.

use std::collections::BTreeMap;

use highwater_types::BrokerId;

use super::configs::config_record;
use super::error::ClusterError;
use super::image::{
    ClusterImage, ConfigResource, ELR_FEATURE, GROUP_VERSION_FEATURE, METADATA_VERSION_FEATURE,
    ResourceType, SHARE_VERSION_FEATURE, STREAMS_VERSION_FEATURE, TRANSACTION_VERSION_FEATURE,
};
use super::records::{FeatureLevelRecord, FeatureRange, MetadataRecord};
use super::topic_rules::{MIN_INSYNC_REPLICAS, ReplicationDefaults};

/// Features that earlier releases lacked, and that are turned on once every node has them.
pub const ADDED_FEATURES: &[&str] = &[
    GROUP_VERSION_FEATURE,
    SHARE_VERSION_FEATURE,
    STREAMS_VERSION_FEATURE,
    TRANSACTION_VERSION_FEATURE,
];

/// The broker id under whose settings an operator's choice of feature levels is stored. Level 0
/// leaves no trace in a snapshot, so the choice needs a record of its own. No broker can have this
/// id; earlier releases and Apache Kafka keep such settings and ignore them.
const CHOICES: BrokerId = BrokerId(-1);

/// In which direction a level may go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UpgradeType {
    /// Up only.
    Upgrade,
    /// Down, if nothing is lost.
    SafeDowngrade,
    /// Down, whatever is lost.
    UnsafeDowngrade,
    /// A direction that this release does not know.
    Unknown,
}

impl UpgradeType {
    /// The direction with Kafka's id.
    pub fn from_id(id: i8) -> Self {
        match id {
            1 => Self::Upgrade,
            2 => Self::SafeDowngrade,
            3 => Self::UnsafeDowngrade,
            _ => Self::Unknown,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FeatureUpdate {
    pub name: String,
    /// The level; 0 turns it off.
    pub level: i16,
    /// In which direction it may go.
    pub upgrade_type: UpgradeType,
}

/// The controllers that have to support a feature level before it is finalized.
#[derive(Debug, Clone, Copy)]
pub struct ControllerFeatures<'a> {
    /// The id of the active controller.
    pub node_id: i32,
    /// The feature levels that the active controller supports.
    pub supported: &'a [FeatureRange],
    /// The ids of all controllers of the quorum; each must have registered.
    pub quorum: &'a [i32],
}

/// Decides an UpdateFeatures request. Returns the records of all updates, or the error of the first
/// that is refused.
pub fn update_features(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    controllers: ControllerFeatures<'_>,
    updates: &[FeatureUpdate],
) -> Result<Vec<MetadataRecord>, ClusterError> {
    let mut records = Vec::new();
    let updates: BTreeMap<&str, &FeatureUpdate> = updates
        .iter()
        .map(|update| (update.name.as_str(), update))
        .collect();
    for update in updates.into_values() {
        check_update(image, controllers, update)?;
        records.extend(remember_choice(image, &update.name, update.level));
        if image.feature_level(&update.name) == update.level {
            continue;
        }
        if update.name == ELR_FEATURE && update.level > 0 {
            records.extend(unify_min_isr(image, defaults));
        }
        records.push(
            FeatureLevelRecord {
                name: update.name.clone(),
                feature_level: update.level,
            }
            .into(),
        );
    }
    Ok(records)
}

/// The record that stores an operator's choice of `level` for one of the [`ADDED_FEATURES`], so
/// that [`finalize_added_features`] does not override it. `None` if no record is needed.
pub fn remember_choice(image: &ClusterImage, name: &str, level: i16) -> Option<MetadataRecord> {
    let is_needed = ADDED_FEATURES.contains(&name) && chosen_level(image, name) != Some(level);
    let resource = ConfigResource::broker(CHOICES);
    is_needed.then(|| config_record(&resource, name, Some(level.to_string())))
}

/// The level that an operator has chosen for feature `name`, if any.
fn chosen_level(image: &ClusterImage, name: &str) -> Option<i16> {
    let choices = image.configs(&ConfigResource::broker(CHOICES))?;
    choices.get(name)?.parse().ok()
}

/// The records that turn on the features which are off only because an earlier release lacked them,
/// once every node supports them.
pub fn finalize_added_features(
    image: &ClusterImage,
    controllers: ControllerFeatures<'_>,
) -> Vec<FeatureLevelRecord> {
    let finalize = |range: &FeatureRange| {
        let name = range.name.as_str();
        if !ADDED_FEATURES.contains(&name) || image.feature_level(name) > 0 {
            return None;
        }
        let level = chosen_level(image, name).unwrap_or(range.max_supported_version);
        let is_due = level > 0 && why_not_supported(image, controllers, name, level).is_none();
        is_due.then(|| FeatureLevelRecord {
            name: name.to_owned(),
            feature_level: level,
        })
    };
    controllers.supported.iter().filter_map(finalize).collect()
}

/// Refuses a feature level that some node does not support, a change against the update's
/// direction, and any downgrade of `metadata.version`.
fn check_update(
    image: &ClusterImage,
    controllers: ControllerFeatures<'_>,
    update: &FeatureUpdate,
) -> Result<(), ClusterError> {
    let FeatureUpdate {
        name,
        level,
        upgrade_type,
    } = update;
    let refuse = |reason: String| {
        Err(ClusterError::InvalidUpdateVersion(format!(
            "Invalid update version {level} for feature {name}. {reason}"
        )))
    };
    if *upgrade_type == UpgradeType::Unknown {
        return refuse("The controller does not support the given upgrade type.".to_owned());
    }
    if *level < 0 {
        return refuse("A feature version cannot be less than 0.".to_owned());
    }
    if let Some(reason) = why_not_supported(image, controllers, name, *level) {
        return refuse(reason);
    }
    let current = image.feature_level(name);
    if *level < current && *upgrade_type == UpgradeType::Upgrade {
        return refuse(
            "Can't downgrade the version of this feature without setting the upgrade type to either safe or unsafe \
             downgrade."
                .to_owned(),
        );
    }
    if *level > current && *upgrade_type != UpgradeType::Upgrade {
        return refuse("Can't downgrade to a newer version.".to_owned());
    }
    if name == METADATA_VERSION_FEATURE && *level < current {
        return Err(ClusterError::InvalidUpdateVersion(format!(
            "Invalid metadata.version {level}. Refusing to perform the requested downgrade because it might delete \
             metadata information."
        )));
    }
    Ok(())
}

/// A message that names the first controller or broker that does not support `level` of feature
/// `name`; `None` if all do.
fn why_not_supported(
    image: &ClusterImage,
    controllers: ControllerFeatures<'_>,
    name: &str,
    level: i16,
) -> Option<String> {
    let range_of = |features: &[FeatureRange]| {
        let range = features.iter().find(|range| range.name == name)?;
        Some((range.min_supported_version, range.max_supported_version))
    };
    if let Some(reason) = why_outside(
        &format!("Local controller {}", controllers.node_id),
        range_of(controllers.supported),
        level,
    ) {
        return Some(reason);
    }
    for broker in image.brokers().values() {
        let reason = why_outside(
            &format!("Broker {}", broker.id),
            range_of(&broker.features),
            level,
        );
        if reason.is_some() {
            return reason;
        }
    }
    for (id, controller) in image.controllers() {
        // The registration of a removed voter stays in the metadata.
        if *id == controllers.node_id || !controllers.quorum.contains(id) {
            continue;
        }
        let reason = why_outside(
            &format!("Controller {id}"),
            range_of(&controller.features),
            level,
        );
        if reason.is_some() {
            return reason;
        }
    }
    let is_registered =
        |id: &&i32| **id == controllers.node_id || image.controllers().contains_key(*id);
    let missing = controllers.quorum.iter().find(|id| !is_registered(id))?;
    Some(format!(
        "controller {missing} has not registered, and may not support this feature"
    ))
}

/// A message if the node `who`, with this supported `range`, cannot work at `level`.
fn why_outside(who: &str, range: Option<(i16, i16)>, level: i16) -> Option<String> {
    match range {
        _ if level == 0 && range.is_none() => None,
        None => Some(format!("{who} does not support this feature.")),
        Some((min, max)) if level < min || level > max => {
            Some(format!("{who} only supports versions {min}-{max}"))
        }
        Some(_) => None,
    }
}

/// The records that give the cluster one default `min.insync.replicas` and remove those of single
/// brokers. Eligible leader replicas need leaders and controller to agree on the value (KIP-966).
fn unify_min_isr(image: &ClusterImage, defaults: &ReplicationDefaults) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    let cluster = ConfigResource::default_broker();
    let is_set = image
        .configs(&cluster)
        .is_some_and(|configs| configs.contains_key(MIN_INSYNC_REPLICAS));
    if !is_set {
        let value = Some(defaults.min_insync_replicas.to_string());
        records.push(config_record(&cluster, MIN_INSYNC_REPLICAS, value));
    }
    for (resource, configs) in image.config_resources() {
        let is_of_one_broker =
            resource.resource_type == ResourceType::Broker && !resource.name.is_empty();
        if is_of_one_broker && configs.contains_key(MIN_INSYNC_REPLICAS) {
            records.push(config_record(resource, MIN_INSYNC_REPLICAS, None));
        }
    }
    records
}
