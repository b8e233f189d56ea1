//! `--reset-offsets` of consumer groups.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, Committer};

use super::arguments::ConsumerGroupsArguments;
use super::groups;
use crate::group_admin::reset::Reset;
use crate::group_admin::{NOT_FOUND, Offsets, print_error};

/// Works out the new offsets of each group, sets them with `--execute`, and prints them.
pub(super) async fn run(
    arguments: &ConsumerGroupsArguments,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let options = &arguments.common;
    let mut reset = Reset::new(options)?;
    reset.shift_by = arguments.shift_by;
    reset.by_duration = arguments.by_duration.as_deref();
    let wanted = groups::wanted(options, cluster).await?;
    reset.for_groups(&wanted);
    let mut plans = BTreeMap::new();
    for group in wanted {
        let state = match groups::describe(cluster, &group).await {
            Ok(description) => description.state,
            Err(error) if error.code == NOT_FOUND => "Dead".to_owned(),
            Err(error) => return Err(error.into()),
        };
        if !matches!(state.as_str(), "Empty" | "Dead") {
            let text = format!(
                "Assignments can only be reset if the group '{group}' is inactive, but the current state is {state}."
            );
            print_error(out, &text)?;
            plans.insert(group, Offsets::new());
            continue;
        }
        let committed = async || {
            let committed = cluster.committed(&group).await?.into_iter();
            Ok(committed.map(|(it, found)| (it, found.offset)).collect())
        };
        let offsets = reset.plan(cluster, &group, committed, out).await?;
        if options.execute {
            let committer = Committer {
                group: group.clone(),
                member_id: String::new(),
                generation: -1,
            };
            // A commit of nothing is no request.
            if !offsets.is_empty() {
                cluster.commit(&committer, &offsets).await?;
            }
        }
        plans.insert(group, offsets);
    }
    reset.print(&plans, out)
}
