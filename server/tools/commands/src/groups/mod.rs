//! `groups`: the groups of all types, as `kafka-groups.sh` (KIP-1043), and the short commands for them.

mod describe;
mod kind;
pub(crate) mod reset;
pub(crate) mod short;

use std::io::Write;

use anyhow::{Context as _, Result, bail};
use clap::Args;
use futures_util::future::try_join_all;
use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::cluster_options::ClusterOptions;
use highwater_tool_basics::error::{fail_on, warn_and_fail};
use highwater_tool_basics::printable::cell;
use kafka_protocol::messages::ListGroupsRequest;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use kafka_protocol::protocol::StrBytes;

use crate::java_order::{DEFAULT_CAPACITY, hash_map_order};

/// The types of groups, as they are printed.
const TYPES: [&str; 4] = ["Classic", "Consumer", "Share", "Streams"];

/// Why a group cannot be reset or deleted.
const HAS_MEMBERS: &str = "it has members. Stop them first; one that was killed stays until its session times out. \
                           `highwater groups describe --members` lists them.";

/// The options of `groups`.
#[derive(Debug, Args)]
pub struct GroupsArguments {
    #[command(flatten)]
    cluster: ClusterOptions,

    /// List the groups
    #[arg(long)]
    list: bool,

    #[command(flatten)]
    filter: Filter,
}

#[derive(Debug, Args)]
struct Filter {
    /// List only groups of this type: classic, consumer, share or streams
    #[arg(long, value_name = "TYPE")]
    group_type: Option<String>,

    /// List only groups with this protocol type
    #[arg(long)]
    protocol: Option<String>,

    /// List only consumer groups, with either the classic or the consumer protocol
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "share", "streams"])]
    consumer: bool,

    /// List only share groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol", "streams"])]
    share: bool,

    /// List only Streams groups
    #[arg(long, conflicts_with_all = ["group_type", "protocol"])]
    streams: bool,
}

pub(super) async fn run(arguments: GroupsArguments, out: &mut dyn Write) -> Result<()> {
    if !arguments.list {
        bail!("Command must include exactly one action: --list.");
    }
    print_list(&arguments.filter, &arguments.cluster.cluster()?, out).await
}

async fn print_list(filter: &Filter, cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let wanted_type = match &filter.group_type {
        Some(name) => Some(type_name(name).context("--group-type must be a valid group type.")?),
        None if filter.share => Some("Share"),
        None => filter.streams.then_some("Streams"),
    };
    let mut groups = match list(cluster, &[], &[], &[]).await {
        Ok(groups) => groups,
        Err(KafkaError { message, .. }) => {
            return fail_on(
                out,
                &format!("Error while executing groups command : {message}"),
            );
        }
    };
    hash_map_order(&mut groups, DEFAULT_CAPACITY, |group| &group.group_id);
    let rows = groups.iter().map(|group| {
        let type_ = match group.group_type.as_str() {
            "" => "",
            name => type_name(name).unwrap_or("Unknown"),
        };
        [group.group_id.as_str(), type_, &group.protocol_type]
    });
    let rows: Vec<_> = rows
        .filter(|[_, type_, protocol]| {
            wanted_type.is_none_or(|wanted| wanted == *type_)
                && filter
                    .protocol
                    .as_ref()
                    .is_none_or(|wanted| wanted == protocol)
                && (!filter.consumer || matches!(*protocol, "consumer" | ""))
        })
        .map(|row| row.map(cell))
        .collect();
    let widths = rows.iter().flatten().map(|text| text.chars().count());
    let width = widths.fold(20, usize::max);
    writeln!(
        out,
        "{:width$} {:width$} {:width$}",
        "GROUP", "TYPE", "PROTOCOL"
    )?;
    for [group, type_, protocol] in rows {
        writeln!(out, "{group:width$} {type_:width$} {protocol:width$} ")?;
    }
    Ok(())
}

fn type_name(name: &str) -> Option<&'static str> {
    TYPES
        .into_iter()
        .find(|known| known.eq_ignore_ascii_case(name))
}

/// As [`list_available`], but fails the command if a group that it needs may be left out. It needs the `named` groups, or
/// all if it names none.
pub(crate) async fn list(
    cluster: &Cluster,
    states: &[String],
    types: &[String],
    named: &[String],
) -> Result<Vec<ListedGroup>, KafkaError> {
    let groups = list_available(cluster, states, types).await?;
    if named.is_empty() {
        report_unlisted(cluster, None).await?;
    }
    for id in named {
        if !groups.iter().any(|group| group.group_id.as_str() == id) {
            report_unlisted(cluster, Some(id)).await?;
        }
    }
    Ok(groups)
}

/// Fails the command if this group, or else any group, has no coordinator to list it.
async fn report_unlisted(cluster: &Cluster, id: Option<&str>) -> Result<(), KafkaError> {
    if let Some(outage) = cluster
        .missing_coordinators(GROUP_METADATA_TOPIC, id)
        .await?
    {
        warn_and_fail(&format!(
            "{outage} The groups that are stored there have no coordinator, and are not listed."
        ));
    }
    Ok(())
}

/// Lists the groups of all brokers, sorted by id. Brokers that support the filters apply them. An empty filter matches
/// all groups.
async fn list_available(
    cluster: &Cluster,
    states: &[String],
    types: &[String],
) -> Result<Vec<ListedGroup>, KafkaError> {
    let texts = |list: &[String]| list.iter().cloned().map(StrBytes::from_string).collect();
    let request = |version| {
        ListGroupsRequest::default()
            .with_states_filter(texts(if version >= 4 { states } else { &[] }))
            .with_types_filter(texts(if version >= 5 { types } else { &[] }))
    };
    let mut first_nodes = Some(cluster.nodes().await?);
    let listed = cluster.retry("listGroups", async || {
        // Each attempt starts over, because the groups of a broker that has failed move to the others.
        let nodes = match first_nodes.take() {
            Some(nodes) => nodes,
            None => cluster.nodes().await?,
        };
        let listed = try_join_all(nodes.into_iter().map(async |node| {
            let client = cluster.client(node.id).await?;
            let (_, response) = client.call_within(0..=5, request).await?;
            KafkaError::check(response.error_code, None).map(|()| response.groups)
        }));
        Ok(listed.await?.concat())
    });
    let mut groups = listed.await?;
    // Two brokers may list a group while its coordinator moves.
    groups.sort_by(|one, other| one.group_id.cmp(&other.group_id));
    groups.dedup_by(|one, other| one.group_id == other.group_id);
    Ok(groups)
}
