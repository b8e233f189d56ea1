//! What brokers say of their own settings when they register, and what the controller makes of it.
//!
//! A statement is the name of a feature that is never finalized, so any controller accepts and stores it. What has to
//! outlast a registration becomes a *note*: a setting of broker -5, which cannot exist.
//!
//! # Invariants
//!
//! - A setting that keeps more data than its default is noted for its broker, until that broker states another value.
//!   A registration that leaves the setting out changes nothing.
//! - Apache Kafka's controllers write no notes. Under them, a broker [states itself](to_repeat) what would be noted.
//! - A broker that joins the cluster gets the notes that most others have, unless it has wider ones from before it was
//!   unregistered. No broker changes those of another.
//! - A stated `min.insync.replicas` only raises the stored one, and never one that an operator has set at run time.
//!   Eligible leader replicas stay: nothing is committed under the higher minimum that would not be under the lower.
//!
//! # Example
//!
//! | broker 1 registers with | its note | in effect |
//! |---|---|---|
//! | `log.retention.ms=-1` | -1 | -1 |
//! | nothing | -1 | -1 |
//! | `log.retention.hours=1` | | one hour |

use std::collections::{BTreeMap, BTreeSet};

use highwater_types::BrokerId;

use super::automatic_min_isr::{for_third_broker, leave_to_user, stored};
use super::configs::config_record;
use super::image::{ClusterImage, ConfigResource};
use super::records::{FeatureRange, MetadataRecord};
use super::topic_name::{SHARE_GROUP_STATE_TOPIC, TRANSACTION_STATE_TOPIC};
use super::topic_rules::MIN_INSYNC_REPLICAS;

const KEEPS_FEATURE: &str = "highwater.keeps:";
const MIN_ISR_FEATURE: &str = "highwater.min.isr:";
const FACTOR_FEATURE: &str = "highwater.replication.factor:";
/// With a broker's id, a dot and a setting's key.
const KEPT_NOTE: &str = "kept.";
/// With the name of a resource whose minimum an operator has set.
const OPERATOR_NOTE: &str = "operator.min.isr:";
/// The brokers from which a cluster has the [automatic minimum](super::automatic_min_isr).
const BROKERS_FOR_MINIMUM: usize = 3;

/// One setting that a broker has written down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Statement {
    /// A setting that decides what is kept. It has no `value` if that keeps no more than the default.
    Keeps { key: String, value: Option<String> },
    /// The minimum ISR of an internal topic, or of all brokers if `topic` is empty.
    MinIsr { topic: String, value: i32 },
    /// `default.replication.factor`.
    Factor(i16),
}

impl Statement {
    /// The feature that stands for it in a registration.
    pub fn to_feature(&self) -> FeatureRange {
        let name = match self {
            Self::Keeps { key, value: None } => format!("{KEEPS_FEATURE}{key}"),
            Self::Keeps {
                key,
                value: Some(value),
            } => format!("{KEEPS_FEATURE}{key}={value}"),
            Self::MinIsr { topic, value } => format!("{MIN_ISR_FEATURE}{topic}={value}"),
            Self::Factor(factor) => format!("{FACTOR_FEATURE}{factor}"),
        };
        FeatureRange {
            name,
            min_supported_version: 0,
            max_supported_version: 1,
        }
    }

    fn of_feature(feature: &FeatureRange) -> Option<Self> {
        if let Some(factor) = feature.name.strip_prefix(FACTOR_FEATURE) {
            return factor.parse().ok().map(Self::Factor);
        }
        if let Some((key, value)) = keeps(feature) {
            return Some(Self::Keeps {
                key: key.to_owned(),
                value: value.map(str::to_owned),
            });
        }
        let (topic, value) = feature
            .name
            .strip_prefix(MIN_ISR_FEATURE)?
            .split_once('=')?;
        Some(Self::MinIsr {
            topic: topic.to_owned(),
            value: value.parse().ok()?,
        })
    }
}

/// The resource that has the notes.
pub fn notes() -> ConfigResource {
    ConfigResource::broker(BrokerId(-5))
}

/// The key and the value of a feature that stands for [`Statement::Keeps`].
fn keeps(feature: &FeatureRange) -> Option<(&str, Option<&str>)> {
    let setting = feature.name.strip_prefix(KEEPS_FEATURE)?;
    let (key, value) = setting.split_once('=').unzip();
    Some((key.unwrap_or(setting), value))
}

/// `values`, with what the `features` state laid over them.
fn overlaid<'a>(
    mut values: BTreeMap<&'a str, &'a str>,
    features: &'a [FeatureRange],
) -> BTreeMap<&'a str, &'a str> {
    for (key, value) in features.iter().filter_map(keeps) {
        match value {
            Some(value) => values.insert(key, value),
            None => values.remove(key),
        };
    }
    values
}

/// The keys and values that the metadata has for broker `id`, in its notes or in its registration.
pub fn in_force(image: &ClusterImage, id: BrokerId) -> BTreeMap<&str, &str> {
    let features = image.broker(id).map_or(&[][..], |it| &it.features);
    overlaid(kept(image, id), features)
}

/// The settings that broker `id` has to state if it leaves them out, because its controller may write no notes.
///
/// `current` is the metadata of the active controller, if the broker has it. What the broker has `on_disk` may be out
/// of date.
pub fn to_repeat<'a>(
    on_disk: &'a ClusterImage,
    current: Option<&'a ClusterImage>,
    id: BrokerId,
) -> Vec<(&'a str, Option<&'a str>)> {
    let own = |image| unnoted(image, id, &in_force(image, id));
    let Some(current) = current else {
        return own(on_disk);
    };
    if current.broker(id).is_some() {
        return own(current);
    }
    let values = on_joining(current, in_force(on_disk, id));
    let stated = values.into_iter().map(|(key, value)| (key, Some(value)));
    stated.collect()
}

/// The values of a broker that is not registered: its `own` from an earlier membership, and the usual ones where it
/// has none or a lower limit.
fn on_joining<'a>(
    image: &'a ClusterImage,
    own: BTreeMap<&'a str, &'a str>,
) -> BTreeMap<&'a str, &'a str> {
    let mut values = usual(image);
    for (key, value) in own {
        if (values.get(key)).is_none_or(|usual| width(usual) <= width(value)) {
            values.insert(key, value);
        }
    }
    values
}

/// The changes that would make `wanted` the notes of broker `id`.
fn unnoted<'a>(
    image: &'a ClusterImage,
    id: BrokerId,
    wanted: &BTreeMap<&'a str, &'a str>,
) -> Vec<(&'a str, Option<&'a str>)> {
    let noted = kept(image, id);
    let keys = BTreeSet::from_iter(noted.keys().chain(wanted.keys()).copied());
    keys.into_iter()
        .filter(|key| noted.get(key) != wanted.get(key))
        .map(|key| (key, wanted.get(key).copied()))
        .collect()
}

/// The keys and values that are noted for broker `id`.
pub(crate) fn kept(image: &ClusterImage, id: BrokerId) -> BTreeMap<&str, &str> {
    let own = all_kept(image).filter(|(broker, ..)| *broker == id);
    own.map(|(_, key, value)| (key, value)).collect()
}

fn all_kept(image: &ClusterImage) -> impl Iterator<Item = (BrokerId, &str, &str)> {
    let notes = image.configs(&notes()).into_iter().flat_map(|it| it.iter());
    notes.filter_map(|(name, value)| {
        let (id, key) = name.strip_prefix(KEPT_NOTE)?.split_once('.')?;
        Some((BrokerId(id.parse().ok()?), key, value.as_str()))
    })
}

/// The highest `default.replication.factor` of the brokers, if each of them states one.
pub(super) fn stated_factor(image: &ClusterImage) -> Option<i16> {
    let factors = registered(image).into_values().map(|stated| {
        stated.into_iter().find_map(|statement| match statement {
            Statement::Factor(factor) => Some(factor),
            _ => None,
        })
    });
    factors.collect::<Option<Vec<_>>>()?.into_iter().max()
}

/// The records that go with the registration of broker `id`, which has these `features`.
pub(super) fn on_registration(
    image: &ClusterImage,
    id: BrokerId,
    features: &[FeatureRange],
) -> Vec<MetadataRecord> {
    let mut brokers = registered(image);
    let is_new = brokers.insert(id, statements(features)).is_none();
    let own = kept(image, id);
    let before = if is_new { on_joining(image, own) } else { own };
    let mut records = kept_records(image, id, &overlaid(before, features));
    records.extend(minimums(image, &brokers, None));
    records
}

/// The records of a controller that becomes active with its `own_min_isr`. The one before may have been of a release
/// that ignores statements.
pub fn on_activation(image: &ClusterImage, own_min_isr: Option<i32>) -> Vec<MetadataRecord> {
    let brokers = registered(image);
    let of_each = brokers
        .keys()
        .flat_map(|id| kept_records(image, *id, &in_force(image, *id)));
    of_each
        .chain(minimums(image, &brokers, own_min_isr))
        .collect()
}

/// The record that keeps statements from the minimum of `resource`, which an operator is setting.
pub(super) fn leave_to_operator(
    image: &ClusterImage,
    resource: &ConfigResource,
) -> Option<MetadataRecord> {
    let is_due = resources_with_minimum().contains(resource) && !is_operators(image, resource);
    is_due.then(|| config_record(&notes(), &operator_note(resource), Some("true".to_owned())))
}

type Brokers = BTreeMap<BrokerId, Vec<Statement>>;

fn statements(features: &[FeatureRange]) -> Vec<Statement> {
    features.iter().filter_map(Statement::of_feature).collect()
}

fn registered(image: &ClusterImage) -> Brokers {
    let brokers = image.brokers().iter();
    brokers
        .map(|(id, it)| (*id, statements(&it.features)))
        .collect()
}

fn resources_with_minimum() -> [ConfigResource; 3] {
    [
        ConfigResource::default_broker(),
        ConfigResource::topic(TRANSACTION_STATE_TOPIC),
        ConfigResource::topic(SHARE_GROUP_STATE_TOPIC),
    ]
}

fn operator_note(resource: &ConfigResource) -> String {
    format!("{OPERATOR_NOTE}{}", resource.name)
}

fn is_operators(image: &ClusterImage, resource: &ConfigResource) -> bool {
    (image.configs(&notes())).is_some_and(|notes| notes.contains_key(&operator_note(resource)))
}

fn minimums(
    image: &ClusterImage,
    brokers: &Brokers,
    of_controller: Option<i32>,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for resource in resources_with_minimum() {
        let is_of_cluster = resource == ConfigResource::default_broker();
        let of_brokers = Vec::from_iter(brokers.values().filter_map(|stated| {
            stated.iter().find_map(|statement| match statement {
                Statement::MinIsr { topic, value } if *topic == *resource.name => Some(*value),
                _ => None,
            })
        }));
        let of_controller = of_controller.filter(|_| is_of_cluster);
        match of_brokers.iter().copied().chain(of_controller).max() {
            Some(highest @ 2..) => records.extend(raise(image, &resource, highest)),
            // Brokers that all ask for 1 keep it.
            _ if is_of_cluster
                && brokers.len() >= BROKERS_FOR_MINIMUM
                && of_brokers.len() < brokers.len() =>
            {
                records.extend(for_third_broker(image));
            }
            _ => {}
        }
    }
    records
}

/// The records that make `value` the minimum of `resource`, unless that is higher or an operator's.
fn raise(image: &ClusterImage, resource: &ConfigResource, value: i32) -> Vec<MetadataRecord> {
    let now = stored(image, resource).and_then(|text| text.trim().parse::<i32>().ok());
    let Some(now) = now.filter(|now| *now <= value && !is_operators(image, resource)) else {
        return Vec::new();
    };
    let raised = (now < value)
        .then(|| config_record(resource, MIN_INSYNC_REPLICAS, Some(value.to_string())));
    raised
        .into_iter()
        .chain(leave_to_user(image, resource))
        .collect()
}

/// The records that give broker `id` the notes `wanted`.
fn kept_records(
    image: &ClusterImage,
    id: BrokerId,
    wanted: &BTreeMap<&str, &str>,
) -> Vec<MetadataRecord> {
    let record = |(key, value): (&str, Option<&str>)| {
        let value = value.map(str::to_owned);
        config_record(&notes(), &format!("{KEPT_NOTE}{id}.{key}"), value)
    };
    unnoted(image, id, wanted).into_iter().map(record).collect()
}

/// For each key that at least half of the brokers have in force, the commonest value, and of equally common limits
/// the widest. A cleanup policy needs more than half, because compaction removes records too. Brokers that were
/// unregistered count only while there is no other, and Apache Kafka's never, since they state nothing.
fn usual(image: &ClusterImage) -> BTreeMap<&str, &str> {
    let brokers = (image.brokers().iter()).filter(|(_, it)| it.reports_log_ends());
    let brokers = Vec::from_iter(brokers.map(|(id, _)| *id));
    let mut counts = BTreeMap::<&str, BTreeMap<&str, usize>>::new();
    let of_registered = brokers.iter().flat_map(|id| in_force(image, *id));
    let of_others = all_kept(image).filter(|_| brokers.is_empty());
    for (key, value) in of_registered.chain(of_others.map(|(_, key, value)| (key, value))) {
        *counts.entry(key).or_default().entry(value).or_default() += 1;
    }
    counts.retain(|key, values| {
        2 * values.values().sum::<usize>()
            >= brokers.len() + usize::from(*key == "log.cleanup.policy")
    });
    let commonest = counts.into_iter().filter_map(|(key, values)| {
        let (value, _) = values
            .into_iter()
            .max_by_key(|(value, count)| (*count, width(value)))?;
        Some((key, value))
    });
    commonest.collect()
}

/// Orders limits by how much they keep. A negative limit is none.
fn width(value: &str) -> u64 {
    value.parse().map_or(0, i64::cast_unsigned)
}
