//! What an earlier run has left in a cluster's folder.

use std::path::Path;

use anyhow::{Context as _, bail};
use highwater_broker::log_dirs;
use highwater_replication::cluster::lowered::INTERNAL_TOPICS;
use serde::{Deserialize, Serialize};

use super::plan::{
    Controllers, FIRST_DEDICATED_ID, MAX_BROKERS, MAX_CONTROLLERS, combined_voters, node_name,
    replication_factor, setting,
};
use crate::cli::secure::{self, Mode};

pub(super) const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";
const LAST_RUN_FILE: &str = "last-run.json";

/// The options of the last run that became ready.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct LastRun {
    brokers: u16,
    /// The override, if there was one.
    pub(super) min_insync_replicas: Option<i32>,
}

impl LastRun {
    /// A run of so many `brokers`, one of which has these `properties`.
    pub(super) fn of(brokers: u16, properties: &str) -> Self {
        let given = setting(properties, MIN_INSYNC_REPLICAS);
        Self {
            brokers,
            min_insync_replicas: given.and_then(|text| text.parse().ok()),
        }
    }

    fn read(dir: &Path) -> anyhow::Result<Self> {
        let file = dir.join(LAST_RUN_FILE);
        if let Some(text) = secure::read(&file)? {
            let context = || format!("cannot read {}, which may be deleted", file.display());
            return serde_json::from_str(&text).with_context(context);
        }
        // Earlier releases have only the nodes' files, which tell of the first three brokers and of the voters.
        let factor = last_setting(dir, "default.replication.factor")?;
        let factor = factor.and_then(|text| text.parse().ok());
        let voter = last_voter(dir)?.filter(|id| *id < FIRST_DEDICATED_ID);
        Ok(Self::of(
            factor.max(voter).unwrap_or(1),
            &last_properties(dir)?,
        ))
    }

    pub(super) fn write(self, dir: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string(&self)? + "\n";
        secure::write(&dir.join(LAST_RUN_FILE), text, Mode::Everybody)
    }
}

/// The cluster whose data is in a folder.
pub(super) struct StoredCluster {
    pub(super) id: String,
    pub(super) last_run: LastRun,
    controllers: Controllers,
    /// The brokers that have data, in ascending order.
    with_data: Vec<u16>,
    /// The last voter that the nodes' files name.
    last_voter: Option<u16>,
}

impl StoredCluster {
    /// `None` if no node has data in `dir`.
    pub(super) fn read(dir: &Path) -> anyhow::Result<Option<Self>> {
        let (mut cluster_id, mut with_data) = (None, Vec::new());
        for id in (1..=MAX_BROKERS).chain(FIRST_DEDICATED_ID..FIRST_DEDICATED_ID + MAX_CONTROLLERS)
        {
            if let Some(found) = log_dirs::read_cluster_id(&dir.join(node_name(id)))? {
                cluster_id.get_or_insert(found);
                with_data.push(id);
            }
        }
        let Some(id) = cluster_id else {
            return Ok(None);
        };
        // A controller whose directory was deleted is still a voter.
        let last_voter = last_voter(dir)?;
        let highest_node = with_data.last().copied().max(last_voter).unwrap_or(0);
        let controllers = match highest_node.checked_sub(FIRST_DEDICATED_ID) {
            Some(index) => Controllers::Dedicated(index + 1),
            None => Controllers::Combined,
        };
        with_data.retain(|id| *id < FIRST_DEDICATED_ID);
        Ok(Some(Self {
            id,
            last_run: LastRun::read(dir)?,
            controllers,
            with_data,
            last_voter,
        }))
    }

    /// How many brokers to start: by default those of the last run, even without their directories, and all that have
    /// data. Fewer are refused if a voter is among the others, because the quorum would go on without it.
    pub(super) fn brokers(&self, wanted: Option<u16>) -> anyhow::Result<u16> {
        let of_last_run = self.last_run.brokers.clamp(1, MAX_BROKERS);
        let size = of_last_run.max(self.with_data.last().copied().unwrap_or(0));
        let Some(wanted) = wanted else {
            return Ok(size);
        };
        // The files of a start that failed may name voters that have never run.
        let voters = combined_voters(size).min(self.last_voter.unwrap_or(MAX_CONTROLLERS));
        if self.controllers == Controllers::Combined && wanted < voters {
            bail!(
                "brokers 1 to {voters} are this cluster's controllers, and --brokers {wanted} would remove some of \
                 them: leave the option out, or create another cluster with --data-dir"
            );
        }
        Ok(wanted)
    }

    /// The brokers with data that a run of so many `brokers` leaves out.
    pub(super) fn absent(&self, brokers: u16) -> Vec<u16> {
        Vec::from_iter(self.with_data.iter().copied().filter(|id| *id > brokers))
    }

    /// Its controllers. Others are refused, because they would start without the metadata of the stored topics.
    pub(super) fn controllers(&self, wanted: Option<u16>) -> anyhow::Result<Controllers> {
        if wanted.is_none_or(|count| Controllers::Dedicated(count) == self.controllers) {
            return Ok(self.controllers);
        }
        let option = match self.controllers {
            Controllers::Combined => "without --controllers".to_owned(),
            Controllers::Dedicated(count) => format!("with --controllers {count}"),
        };
        bail!(
            "this cluster was created {option} and keeps its controllers: leave the option out, or create another \
             cluster with --data-dir"
        )
    }
}

/// If the last run in `dir` had fewer than so many `brokers`, the internal topics that now have too few replicas, each
/// with what precedes `.replication.factor` in the name of its setting.
pub(super) fn short_topics(
    dir: &Path,
    brokers: u16,
) -> anyhow::Result<Vec<(&'static str, &'static str)>> {
    let factor = replication_factor(brokers);
    let earlier = last_setting(dir, "default.replication.factor")?;
    let is_enlarged = earlier.is_some_and(|text| text.parse().is_ok_and(|had: u16| had < factor));
    let is_short = |topic: &str| {
        let folders = (1..=brokers).map(|id| dir.join(node_name(id)).join(format!("{topic}-0")));
        (1..factor.into()).contains(&folders.filter(|folder| folder.is_dir()).count())
    };
    let topics = INTERNAL_TOPICS.into_iter();
    Ok(Vec::from_iter(
        topics.filter(|(topic, _)| is_enlarged && is_short(topic)),
    ))
}

/// The id of the last voter of the last start.
fn last_voter(dir: &Path) -> anyhow::Result<Option<u16>> {
    let voters = last_setting(dir, "controller.quorum.voters")?;
    Ok(voters.and_then(|voters| voters.rsplit(',').next()?.split_once('@')?.0.parse().ok()))
}

/// What the last start has set for the first broker, before the overrides.
fn last_setting(dir: &Path, key: &str) -> anyhow::Result<Option<String>> {
    let text = last_properties(dir)?;
    let mut lines = text.lines();
    let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
    Ok(value.map(str::to_owned))
}

fn last_properties(dir: &Path) -> anyhow::Result<String> {
    let file = dir.join(node_name(1)).with_extension("properties");
    Ok(secure::read(&file)?.unwrap_or_default())
}
