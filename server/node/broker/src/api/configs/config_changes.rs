//! What AlterConfigs and IncrementalAlterConfigs share: the checks before the controller is asked, and the wait for it.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use highwater_config::{ConfigType, DynamicScope, keys};
use highwater_controller::{ServerConfigRules, replication_defaults};
use highwater_network::{ListenerKind, Proof, RequestContext};
use highwater_replication::cluster::configs::{
    ConfigOperation, incremental_alter_configs, legacy_alter_configs,
};
use highwater_replication::cluster::reassign::complete_after_config_changes;
use highwater_replication::cluster::{ConfigMap, ConfigResource, ResourceType};
use kafka_protocol::ResponseError;

use super::authorization::guarding;
use super::open_listeners::{check_protocols, check_unscreened};
use super::{cordon, loggers};
use crate::api::config_entries::{BROKER_LOGGER, dynamic_broker_configs};
use crate::api::metadata_change;
use crate::api::metadata_change::unless_validating;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// A change of one resource, whichever API it came with.
#[derive(Debug, Clone)]
pub(super) struct ResourceChange {
    pub(super) resource_type: i8,
    pub(super) name: String,
    pub(super) change: Change,
}

/// A key, the number of the operation on it, and a value.
pub(super) type Operation = (String, i8, Option<String>);

#[derive(Debug, Clone)]
pub(super) enum Change {
    /// One operation for each key (IncrementalAlterConfigs).
    Incremental(Vec<Operation>),
    /// All keys that shall be set (AlterConfigs).
    Replace(Vec<(String, Option<String>)>),
}

impl Change {
    pub(super) fn keys(&self) -> Vec<&str> {
        match self {
            Self::Incremental(operations) => {
                operations.iter().map(|(key, ..)| key.as_str()).collect()
            }
            Self::Replace(configs) => configs.iter().map(|(key, _)| key.as_str()).collect(),
        }
    }

    /// Keys that need a value and have none.
    fn keys_without_value(&self) -> Vec<&str> {
        match self {
            Self::Incremental(operations) => {
                let lacks = operations
                    .iter()
                    .filter(|(_, operation, value)| *operation != DELETE && value.is_none());
                lacks.map(|(key, ..)| key.as_str()).collect()
            }
            Self::Replace(configs) => configs
                .iter()
                .filter(|(_, value)| value.is_none())
                .map(|(key, _)| key.as_str())
                .collect(),
        }
    }
}

pub(super) const SET: i8 = 0;
pub(super) const DELETE: i8 = 1;
pub(super) const APPEND: i8 = 2;
pub(super) const SUBTRACT: i8 = 3;

/// A change that passed the checks of this broker.
pub(super) enum Checked {
    Incremental(ConfigResource, Vec<(String, ConfigOperation)>),
    Replace(ConfigResource, ConfigMap),
}

/// Makes the changes (or only validates them) and returns for each, in their order, its refusal if there is one.
pub(super) async fn alter_configs(
    part: &ClusterPart,
    ctx: &RequestContext,
    changes: Vec<ResourceChange>,
    validate_only: bool,
) -> Vec<Option<Refusal>> {
    let repeated = repeated_resources(&changes);
    let cordons = changes.iter().any(|it| cordon::is_own_cordon(part, it));
    let mut refusals = vec![None; changes.len()];
    let (mut places, mut checked) = (Vec::new(), Vec::new());
    for (place, change) in changes.into_iter().enumerate() {
        let result = if repeated.contains(&(change.resource_type, change.name.clone())) {
            Err(invalid("Each resource must appear at most once."))
        } else {
            check(part, ctx, change, validate_only)
        };
        match result {
            Ok(Some(change)) => {
                places.push(place);
                checked.push(change);
            }
            Ok(None) => {}
            Err(refusal) => refusals[place] = Some(refusal),
        }
    }
    let decided = submit(part, ctx, checked, validate_only).await;
    for (place, refusal) in places.into_iter().zip(decided) {
        refusals[place] = refusal;
    }
    if cordons {
        cordon::until_cordon_is_reported(part).await;
    }
    refusals
}

pub(super) fn invalid(text: impl Into<String>) -> Refusal {
    Refusal::new(ResponseError::InvalidRequest, text)
}

pub(super) fn repeated_resources(changes: &[ResourceChange]) -> HashSet<(i8, String)> {
    let mut seen = HashSet::new();
    let repeated = changes
        .iter()
        .filter(|change| !seen.insert((change.resource_type, &change.name)));
    repeated
        .map(|change| (change.resource_type, change.name.clone()))
        .collect()
}

async fn submit(
    part: &ClusterPart,
    ctx: &RequestContext,
    changes: Vec<Checked>,
    validate_only: bool,
) -> Vec<Option<Refusal>> {
    if changes.is_empty() {
        return Vec::new();
    }
    let count = changes.len();
    let voters = part.controller.quorum().voter_ids();
    let rules = ServerConfigRules::new(part.config.clone()).with_voters(voters);
    let defaults = replication_defaults(&part.config.current());
    let submitted = metadata_change::submit(part, ctx, move |image| {
        let mut records = Vec::new();
        let refusals = Vec::from_iter(changes.iter().map(|change| {
            let changed = match change {
                Checked::Incremental(resource, operations) => {
                    incremental_alter_configs(image, resource, operations, &rules)
                }
                Checked::Replace(resource, configs) => {
                    legacy_alter_configs(image, resource, configs, &rules)
                }
            };
            changed
                .map(|changed| records.extend(changed))
                .err()
                .map(Refusal::from)
        }));
        records.extend(complete_after_config_changes(image, &defaults, &records)?);
        unless_validating(validate_only, Ok((records, refusals)))
    });
    let all_refused = |error| vec![Some(Refusal::from(error)); count];
    submitted.await.unwrap_or_else(all_refused)
}

/// Checks a change as the broker that received it does. One of loggers is also made, and leaves `None`.
pub(super) fn check(
    part: &ClusterPart,
    ctx: &RequestContext,
    change: ResourceChange,
    validate_only: bool,
) -> Result<Option<Checked>, Refusal> {
    let ResourceChange {
        resource_type,
        name,
        change,
    } = change;
    let keys = change.keys();
    if keys.iter().collect::<HashSet<_>>().len() < keys.len() {
        return Err(invalid("Error due to duplicate config keys"));
    }
    let without_value = change.keys_without_value();
    if !without_value.is_empty() {
        return Err(invalid(format!(
            "Null value not supported for : {}",
            without_value.join(", ")
        )));
    }
    let Some(kind) = ResourceType::from_id(resource_type) else {
        return match change {
            Change::Incremental(operations) if resource_type == BROKER_LOGGER => {
                loggers::alter(part, ctx, &name, &operations, validate_only).map(|()| None)
            }
            _ => Err(invalid(format!("Unknown resource type {resource_type}"))),
        };
    };
    // Before the values are looked at, unlike in Kafka: checking them may read files and tell of other settings.
    let allowed = part.authorizer.check(ctx, guarding(resource_type, &name));
    allowed.map_err(Refusal::denial)?;
    let resource = ConfigResource {
        resource_type: kind,
        name: name.as_str().into(),
    };
    if kind == ResourceType::Broker {
        check_broker_change(part, ctx, &resource, &change)?;
    }
    Ok(Some(match change {
        Change::Incremental(operations) => {
            Checked::Incremental(resource, parse_operations(operations, kind)?)
        }
        Change::Replace(configs) => {
            let configs = configs
                .into_iter()
                .filter_map(|(key, value)| Some((key, value?)));
            Checked::Replace(resource, configs.collect())
        }
    }))
}

pub(super) fn node_id(name: &str) -> Result<i32, Refusal> {
    name.parse()
        .map_err(|_| invalid(format!("Node id must be an integer, but it is: {name}")))
}

fn parse_operations(
    operations: Vec<Operation>,
    kind: ResourceType,
) -> Result<Vec<(String, ConfigOperation)>, Refusal> {
    let parse = |(key, operation, value): Operation| {
        let value = value.unwrap_or_default();
        let operation = match operation {
            SET => ConfigOperation::Set(value),
            DELETE => ConfigOperation::Delete,
            APPEND => ConfigOperation::Append(value),
            SUBTRACT => ConfigOperation::Subtract(value),
            // Kafka distinguishes the two, too.
            other if kind == ResourceType::Broker => {
                return Err(invalid(format!("Unknown operations type {other}")));
            }
            _ => return Err(ResponseError::UnknownServerError.into()),
        };
        Ok((key, operation))
    };
    operations.into_iter().map(parse).collect()
}

/// A broker validates changes of its own configuration, and of that of all brokers, before the controller does.
fn check_broker_change(
    part: &ClusterPart,
    ctx: &RequestContext,
    resource: &ConfigResource,
    change: &Change,
) -> Result<(), Refusal> {
    let own = part.controller.broker_id().0;
    let name = &*resource.name;
    // A broker takes changes of its own configuration only, and hands them on to the controller.
    let any_broker = ctx.listener.kind == ListenerKind::Controller;
    let is_unscreened = any_broker && !matches!(ctx.session.proof(), Proof::Forwarded { .. });
    if is_unscreened {
        check_unscreened(part, name, &change.keys())?;
    }
    let scope = if name.is_empty() {
        DynamicScope::AllBrokers
    } else {
        DynamicScope::Broker
    };
    if !name.is_empty() && node_id(name)? != own && !any_broker {
        return Err(invalid(format!(
            "Unexpected broker id, expected {own}, but received {name}"
        )));
    }
    let image = part.controller.committed().image();
    let current = image.configs(resource).cloned().unwrap_or_default();
    let entries: BTreeMap<String, String> = match change {
        Change::Replace(configs) => configs
            .iter()
            .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
            .collect(),
        Change::Incremental(operations) => {
            after_operations(ConfigMap::clone(&current), operations)?
        }
    };
    let changed: BTreeSet<String> = change.keys().into_iter().map(str::to_owned).collect();
    part.config
        .validate(scope, &entries, &changed)
        .map_err(invalid)?;
    if is_unscreened {
        cordon::check_unscreened(&current, &entries)?;
    }
    // A controller does not know what the broker that forwarded a change runs with.
    if any_broker && name.parse() != Ok(own) {
        return Ok(());
    }
    let (all_brokers, this_broker) = dynamic_broker_configs(part, &image);
    let after = part
        .config
        .after_change(scope, &entries, &all_brokers, &this_broker);
    let after = after.map_err(invalid)?;
    check_protocols(&part.config.current(), &after)?;
    let security = after.security;
    let named = Vec::from_iter(changed.iter().filter_map(|key| keys::secured_listener(key)));
    part.security.check(&security, &named).map_err(invalid)?;
    if !named.is_empty() {
        // Setting a store's location to what it is changes no record, and is how operators ask for a reload.
        part.security.look_again();
    }
    Ok(())
}

/// The entries of a broker resource after the operations.
fn after_operations(
    mut entries: ConfigMap,
    operations: &[Operation],
) -> Result<ConfigMap, Refusal> {
    for (key, operation, value) in operations {
        let value = value.as_deref().unwrap_or_default();
        match *operation {
            SET => {
                entries.insert(key.clone(), value.to_owned());
            }
            DELETE => {
                entries.remove(key);
            }
            APPEND | SUBTRACT => {
                check_is_list(key, *operation)?;
                let default = keys::find(key)
                    .and_then(|key| key.default)
                    .unwrap_or_default();
                let current = entries.get(key).map_or(default, String::as_str);
                let mut parts: Vec<&str> =
                    current.split(',').filter(|part| !part.is_empty()).collect();
                for part in value.split(',') {
                    match (parts.iter().position(|known| *known == part), *operation) {
                        (None, APPEND) => parts.push(part),
                        (Some(position), SUBTRACT) => {
                            parts.remove(position);
                        }
                        _ => {}
                    }
                }
                let joined = parts.join(",");
                entries.insert(key.clone(), joined);
            }
            other => return Err(invalid(format!("Unknown operations type {other}"))),
        }
    }
    Ok(entries)
}

fn check_is_list(key: &str, operation: i8) -> Result<(), Refusal> {
    let verb = if operation == APPEND {
        "append"
    } else {
        "subtract"
    };
    let text = match keys::find(key).map(|key| key.config_type) {
        Some(ConfigType::List) => return Ok(()),
        Some(_) => format!("Config value {verb} is not allowed for config key: {key}"),
        None => format!("Unknown config name: {key}"),
    };
    Err(Refusal::new(ResponseError::InvalidConfig, text))
}
