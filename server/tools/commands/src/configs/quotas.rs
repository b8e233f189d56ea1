//! The quotas of users, clients and addresses.

use std::io::Write;

use anyhow::{Result, anyhow, ensure};
use highwater_cluster::quotas::{CLIENT_ID, IP, MATCH_ANY, MATCH_DEFAULT, MATCH_EXACT, USER};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::printable::cell;
use highwater_wire::java::java_hash;
use kafka_protocol::messages::alter_client_quotas_request::{self as altered, OpData};
use kafka_protocol::messages::describe_client_quotas_request::ComponentData;
use kafka_protocol::messages::describe_client_quotas_response::EntryData;
use kafka_protocol::messages::{AlterClientQuotasRequest, DescribeClientQuotasRequest};
use kafka_protocol::protocol::StrBytes;

use super::entity::Client;
use super::parse::Settings;
use crate::java_order::{hash_map_order, hash_map_order_by};
use highwater_contents::internal_json::java_double;

/// The types of entities, and how each is printed.
const TITLES: [(&str, &str); 3] = [
    (USER, "user-principal"),
    (CLIENT_ID, "client-id"),
    (IP, "ip"),
];

/// The name in a request: null for the default.
fn wire_name(client: &Client) -> Option<StrBytes> {
    client
        .name
        .clone()
        .filter(|name| !name.is_empty())
        .map(Into::into)
}

/// The entities that have exactly these types, with their quotas.
async fn find(cluster: &Cluster, clients: &[Client]) -> Result<Vec<EntryData>, KafkaError> {
    let components = clients.iter().map(|client| {
        ComponentData::default()
            .with_entity_type(client.kind.entity_type().into())
            .with_match(wire_name(client))
            .with_match_type(match client.name.as_deref() {
                None => MATCH_ANY,
                Some("") => MATCH_DEFAULT,
                Some(_) => MATCH_EXACT,
            })
    });
    let request = DescribeClientQuotasRequest::default()
        .with_components(components.collect())
        .with_strict(true);
    let response = cluster.call_any("describeClientQuotas", &request).await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    Ok(response.entries.unwrap_or_default())
}

/// Prints a line for each entity.
pub(super) async fn describe(
    cluster: &Cluster,
    clients: &[Client],
    out: &mut dyn Write,
) -> Result<()> {
    let mut entries = find(cluster, clients).await?;
    let count = entries.len();
    hash_map_order_by(&mut entries, count, entity_hash);
    for mut entry in entries {
        let names = TITLES.into_iter().filter_map(|(kind, title)| {
            let mut parts = entry.entity.iter();
            let part = parts.find(|part| &*part.entity_type == kind)?;
            Some(match part.entity_name.as_deref() {
                None | Some("") => format!("the default {title}"),
                Some(name) => format!("{title} '{}'", cell(name)),
            })
        });
        let whose = Vec::from_iter(names).join(", ");
        let count = entry.values.len();
        hash_map_order(&mut entry.values, count, |value| &value.key);
        let values = entry
            .values
            .iter()
            .map(|value| format!("{}={}", value.key, java_double(value.value)));
        writeln!(
            out,
            "Quota configs for {whose} are {}",
            Vec::from_iter(values).join(", ")
        )?;
    }
    Ok(())
}

/// `ClientQuotaEntity.hashCode`.
fn entity_hash(entry: &EntryData) -> i32 {
    let parts = entry.entity.iter();
    let hashes = parts.map(|part| {
        java_hash(&part.entity_type) ^ part.entity_name.as_deref().map_or(0, java_hash)
    });
    hashes.fold(31, i32::wrapping_add)
}

/// Sets and removes quotas of one entity.
pub(super) async fn alter(
    cluster: &Cluster,
    clients: &[Client],
    added: &Settings,
    deleted: &[&str],
) -> Result<()> {
    // Only deleting a quota needs permission to describe the existing quotas.
    if !deleted.is_empty() {
        let found = find(cluster, clients).await?;
        let is_set = |key: &str| {
            found
                .iter()
                .flat_map(|entry| &entry.values)
                .any(|value| &*value.key == key)
        };
        let unset: Vec<&str> = deleted.iter().copied().filter(|key| !is_set(key)).collect();
        ensure!(unset.is_empty(), "Invalid config(s): {}", unset.join(","));
    }
    let op = |key: &str| OpData::default().with_key(key.to_owned().into());
    let mut ops = Vec::new();
    for (key, text) in added {
        let unreadable = |_| anyhow!("Cannot parse quota configuration value for {key}: {text}");
        ops.push(op(key).with_value(text.trim().parse().map_err(unreadable)?));
    }
    ops.extend(deleted.iter().map(|key| op(key).with_remove(true)));
    let entity = clients.iter().map(|client| {
        altered::EntityData::default()
            .with_entity_type(client.kind.entity_type().into())
            .with_entity_name(wire_name(client))
    });
    let entry = altered::EntryData::default()
        .with_entity(entity.collect())
        .with_ops(ops);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    let response = cluster.call_controller("alterClientQuotas", &request);
    for entry in response.await?.entries {
        KafkaError::check(entry.error_code, entry.error_message.as_deref())?;
    }
    Ok(())
}
