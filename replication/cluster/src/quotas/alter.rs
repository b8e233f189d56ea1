//! AlterClientQuotas as records.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{
    CLIENT_ID, CONNECTION_CREATION_RATE, CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE,
    ClientQuotas, IP, PRODUCER_BYTE_RATE, QuotaEntity, REQUEST_PERCENTAGE, USER,
};
use crate::error::{ClusterError, EntryResult, check_record_count};
use crate::records::MetadataRecord;

#[derive(Debug, Clone, PartialEq)]
pub struct QuotaChange {
    pub entity: QuotaEntity,
    /// Keys with their new limits; `None` removes the quota.
    pub values: Vec<(String, Option<f64>)>,
}

/// The result for each entity of a request.
pub type QuotaResults = BTreeMap<QuotaEntity, EntryResult>;

/// The records that make `changes`, and a result for each entity. An entity that is refused stays as it is.
///
/// # Errors
/// When that takes more records than one request may have.
pub fn alter_client_quotas(
    quotas: &ClientQuotas,
    changes: &[QuotaChange],
) -> Result<(Vec<MetadataRecord>, QuotaResults), ClusterError> {
    let mut decided = BTreeMap::new();
    for change in changes {
        let mut keys = BTreeSet::new();
        let is_repeated = decided.contains_key(&change.entity)
            || !change.values.iter().all(|(key, _)| keys.insert(key));
        let result = if is_repeated {
            Err(format!("Ignoring duplicate entity {}", change.entity))
        } else {
            alter(quotas, change)
        };
        decided.insert(&change.entity, result);
    }
    let (mut records, mut results) = (Vec::new(), BTreeMap::new());
    for (entity, result) in decided {
        let result = result.map(|own| records.extend(own));
        results.insert(entity.clone(), result.map_err(ClusterError::InvalidRequest));
    }
    check_record_count(records.len())?;
    Ok((records, results))
}

/// Validates the changes of one entity, and returns a record for each value that differs from the
/// current one.
fn alter(
    quotas: &ClientQuotas,
    QuotaChange { entity, values }: &QuotaChange,
) -> Result<Vec<MetadataRecord>, String> {
    check_entity(entity)?;
    // Apache Kafka may have stored a quota for a host name. It can be removed, but not set.
    if let Some(Some(name)) = entity.name(IP)
        && name.parse::<IpAddr>().is_err()
        && values.iter().any(|(_, value)| value.is_some())
    {
        return Err(format!(
            "{name} is not a valid IP address; host names are not resolved."
        ));
    }
    let mut records = Vec::new();
    for (key, value) in values {
        if let Some(value) = value {
            check_value(entity, key, *value)?;
        }
        if quotas.get(entity, key) != *value {
            records.push(entity.to_record(key, *value).into());
        }
    }
    Ok(records)
}

/// Refuses an entity that is empty, has an unknown type or an empty name, or combines `ip` with
/// another type.
fn check_entity(entity: &QuotaEntity) -> Result<(), String> {
    for (entity_type, name) in &entity.0 {
        if ![USER, CLIENT_ID, IP].contains(&entity_type.as_str()) {
            return Err(format!("Unhandled client quota entity type: {entity_type}"));
        }
        if name.as_deref() == Some("") {
            return Err(format!("Empty {entity_type} not supported"));
        }
    }
    match (entity.0.len(), entity.name(IP)) {
        (0, _) => Err("Invalid empty client quota entity".to_owned()),
        // The missing space is in Kafka's message too, and people search for that text.
        (2.., Some(_)) => Err(
            "Invalid quota entity combination, IP entity shouldnot be combined with User or ClientId".to_owned(),
        ),
        _ => Ok(()),
    }
}

/// Refuses a quota key that the entity cannot have, or a value outside the key's range.
fn check_value(entity: &QuotaEntity, key: &str, value: f64) -> Result<(), String> {
    let whole_up_to = match (entity.name(IP).is_some(), key) {
        (true, CONNECTION_CREATION_RATE) => Some((f64::from(i32::MAX), "an INT")),
        (false, PRODUCER_BYTE_RATE | CONSUMER_BYTE_RATE) => Some((i64::MAX as f64, "a LONG")),
        (false, REQUEST_PERCENTAGE | CONTROLLER_MUTATION_RATE) => None,
        _ => return Err(format!("Invalid configuration key {key}")),
    };
    match whole_up_to {
        _ if !value.is_finite() => Err(format!("Quota {key} must be a finite number")),
        _ if value <= 0.0 => Err(format!("Quota {key} must be greater than 0")),
        Some((max, kind)) if value > max => {
            Err(format!("Proposed value for {key} is too large for {kind}."))
        }
        Some(_) if value.fract() > 1e-6 => Err(format!("{key} cannot be a fractional value.")),
        _ => Ok(()),
    }
}
