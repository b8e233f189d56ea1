//! What an earlier run has left in a cluster's folder.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, bail};
use highwater_broker::log_dirs;
use highwater_replication::cluster::lowered::INTERNAL_TOPICS;

use super::plan::{
    Controllers, FIRST_DEDICATED_ID, MAX_CONTROLLERS, node_name, replication_factor,
};

/// The cluster whose data is in a folder.
pub(super) struct StoredCluster {
    pub(super) id: String,
    controllers: Controllers,
}

impl StoredCluster {
    /// `None` if neither one of so many `brokers` nor a dedicated controller has data in `dir`.
    pub(super) fn read(dir: &Path, brokers: u16) -> anyhow::Result<Option<Self>> {
        let (mut cluster_id, mut highest_node) = (None, 0);
        for id in (1..=brokers).chain(FIRST_DEDICATED_ID..FIRST_DEDICATED_ID + MAX_CONTROLLERS) {
            if let Some(found) = log_dirs::read_cluster_id(&dir.join(node_name(id)))? {
                cluster_id.get_or_insert(found);
                highest_node = id;
            }
        }
        let Some(id) = cluster_id else {
            return Ok(None);
        };
        // A controller whose directory was deleted is still a voter.
        let highest_node = highest_node.max(last_voter(dir)?.unwrap_or(0));
        let controllers = match highest_node.checked_sub(FIRST_DEDICATED_ID) {
            Some(index) => Controllers::Dedicated(index + 1),
            None => Controllers::Combined,
        };
        Ok(Some(Self { id, controllers }))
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

/// The id of the last voter of the last run.
fn last_voter(dir: &Path) -> anyhow::Result<Option<u16>> {
    let voters = last_setting(dir, "controller.quorum.voters")?;
    Ok(voters.and_then(|voters| voters.rsplit(',').next()?.split_once('@')?.0.parse().ok()))
}

/// What the last run has set for the first broker, before the overrides.
fn last_setting(dir: &Path, key: &str) -> anyhow::Result<Option<String>> {
    let file = dir.join(node_name(1)).with_extension("properties");
    let bytes = match std::fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(|| format!("cannot read {}", file.display()))?,
    };
    let text = String::from_utf8_lossy(&bytes);
    let mut lines = text.lines();
    let value = lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='));
    Ok(value.map(str::to_owned))
}
