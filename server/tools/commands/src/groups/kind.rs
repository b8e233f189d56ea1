//! The types of groups, each of which has requests of its own.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::printable::cell;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// With the classic or the consumer protocol.
    Consumer,
    Share,
    Streams,
    /// A classic group whose members are not consumers, such as the workers of Kafka Connect.
    Other,
}

/// The kind of each group that the client may see.
pub(super) async fn kinds(cluster: &Cluster) -> Result<BTreeMap<String, Kind>, KafkaError> {
    let listed = super::list_available(cluster, &[], &[]).await?;
    let kinds = listed.iter().map(|group| {
        let kind = match (
            super::type_name(&group.group_type),
            group.protocol_type.as_str(),
        ) {
            (Some("Share"), _) => Kind::Share,
            (Some("Streams"), _) => Kind::Streams,
            (_, "" | "consumer") => Kind::Consumer,
            _ => Kind::Other,
        };
        (group.group_id.to_string(), kind)
    });
    Ok(kinds.collect())
}

/// The kind of group `id` among the [`kinds`]. Fails if nobody can tell, because the group has no coordinator.
pub(super) async fn kind_of(
    cluster: &Cluster,
    kinds: &BTreeMap<String, Kind>,
    id: &str,
) -> Result<Option<Kind>> {
    let kind = kinds.get(id).copied();
    if kind.is_none()
        && cluster
            .missing_coordinators(GROUP_METADATA_TOPIC, Some(id))
            .await?
            .is_some()
    {
        bail!(
            "The group {} has no coordinator, because its partition of {GROUP_METADATA_TOPIC} has no leader.",
            cell(id)
        );
    }
    Ok(kind)
}

/// What to say of a group that is not among the [`kinds`].
pub(super) fn not_listed(id: &str) -> String {
    format!(
        "The group {} does not exist, or you do not have permission to describe it.",
        cell(id)
    )
}
