//! What an earlier run has left in a cluster's folder.

use std::io::ErrorKind;
use std::path::Path;

use anyhow::{Context as _, bail};
use highwater_broker::log_dirs;

use super::plan::{Controllers, FIRST_DEDICATED_ID, MAX_CONTROLLERS, node_name};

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

/// The id of the last voter in the first broker's properties file.
fn last_voter(dir: &Path) -> anyhow::Result<Option<u16>> {
    let file = dir.join(node_name(1)).with_extension("properties");
    let bytes = match std::fs::read(&file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        read => read.with_context(|| format!("cannot read {}", file.display()))?,
    };
    Ok(String::from_utf8_lossy(&bytes).lines().find_map(|line| {
        let voters = line.strip_prefix("controller.quorum.voters=")?;
        let (id, _) = voters.rsplit(',').next()?.split_once('@')?;
        id.parse().ok()
    }))
}
