//! `--reset-offsets` of consumer groups.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::Result;
use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt as _};
use highwater_cluster_client::admin::Cluster;
use highwater_tool_basics::error::warn_and_fail;
use highwater_tool_basics::printable::cell;
use kafka_protocol::ResponseError;

use super::arguments::ConsumerGroupsArguments;
use super::groups;
use crate::group_admin::reset::Reset;
use crate::group_admin::{Offsets, committed};

/// Each has the metadata of its topics in memory while it is planned.
const GROUPS_AT_ONCE: usize = 32;

/// Works out the new offsets of all groups, then sets them with `--execute`, and prints them.
pub(super) async fn run(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let options = &arguments.common;
    let mut reset = Reset::new(options)?;
    reset.relative = arguments.relative.clone();
    let wanted = groups::wanted(options, cluster).await?;
    reset.for_groups(&wanted);
    let planning = wanted.into_iter().map(async |group| {
        let mut remarks = Vec::new();
        let offsets = plan(&reset, cluster, &group, &mut remarks).await;
        (group, offsets, remarks)
    });
    let mut planning = stream::iter(planning).buffered(GROUPS_AT_ONCE);
    let mut plans = BTreeMap::new();
    while let Some((group, offsets, remarks)) = planning.next().await {
        out.write_all(&remarks)?;
        plans.insert(group, offsets?);
    }
    if options.execute {
        let commits = plans
            .iter()
            .map(|(group, offsets)| committed::set(cluster, group, offsets));
        let results = join_all(commits).await;
        let mut failures = Vec::new();
        for (group, result) in plans.keys().zip(results) {
            failures.extend(result.err().map(|error| (group.clone(), error)));
        }
        // Alone, a group fails as in Kafka's tool. Of several, the output has to tell which have changed.
        if plans.len() == 1
            && let Some((_, error)) = failures.pop()
        {
            return Err(error.into());
        }
        for (group, error) in failures {
            warn_and_fail(&format!(
                "Resetting the offsets of group {} failed: {}",
                cell(&group),
                error.message
            ));
            plans.remove(&group);
        }
    }
    reset.print(&plans, out)
}

/// The new offsets of a group, which are none if it has members.
async fn plan(
    reset: &Reset<'_>,
    cluster: &Cluster,
    group: &str,
    out: &mut dyn Write,
) -> Result<Offsets> {
    let state = match groups::describe(cluster, group).await {
        Ok(description) => description.state,
        Err(error) if error.is(ResponseError::GroupIdNotFound) => "Dead".to_owned(),
        Err(error) => return Err(error.into()),
    };
    if !committed::is_inactive(group, &state, out)? {
        return Ok(Offsets::new());
    }
    let current = async || {
        let committed = cluster.committed(group).await?.into_iter();
        Ok(committed.map(|(it, found)| (it, found.offset)).collect())
    };
    reset.plan(cluster, group, current, out).await
}
