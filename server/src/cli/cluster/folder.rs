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

    fn read(dir: &Path, last_start: &LastStart) -> anyhow::Result<Self> {
        let file = dir.join(LAST_RUN_FILE);
        if let Some(text) = secure::read(&file)? {
            let context = || format!("cannot read {}, which may be deleted", file.display());
            return serde_json::from_str(&text).with_context(context);
        }
        // Earlier releases have only the nodes' files, which tell of the first three brokers and of the voters.
        let voter = last_start
            .last_voter()
            .filter(|id| *id < FIRST_DEDICATED_ID);
        let brokers = last_start.replication_factor().max(voter).unwrap_or(1);
        Ok(Self::of(brokers, &last_start.0))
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
    last_start: LastStart,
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
        let last_start = LastStart::read(dir)?;
        // A controller whose directory was deleted is still a voter.
        let last_voter = last_start.last_voter();
        let highest_node = with_data.last().copied().max(last_voter).unwrap_or(0);
        let controllers = match highest_node.checked_sub(FIRST_DEDICATED_ID) {
            Some(index) => Controllers::Dedicated(index + 1),
            None => Controllers::Combined,
        };
        with_data.retain(|id| *id < FIRST_DEDICATED_ID);
        Ok(Some(Self {
            id,
            last_run: LastRun::read(dir, &last_start)?,
            controllers,
            with_data,
            last_start,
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
        let voters =
            combined_voters(size).min(self.last_start.last_voter().unwrap_or(MAX_CONTROLLERS));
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

    /// If the last run had fewer than so many `brokers`, the internal topics in `dir` that now have too few replicas,
    /// each with what precedes `.replication.factor` in the name of its setting.
    pub(super) fn short_topics(
        &self,
        dir: &Path,
        brokers: u16,
    ) -> Vec<(&'static str, &'static str)> {
        let factor = replication_factor(brokers);
        let earlier = self.last_start.replication_factor();
        let is_enlarged = earlier.is_some_and(|had| had < factor);
        let is_short = |topic: &str| {
            let folders =
                (1..=brokers).map(|id| dir.join(node_name(id)).join(format!("{topic}-0")));
            (1..factor.into()).contains(&folders.filter(|folder| folder.is_dir()).count())
        };
        let topics = INTERNAL_TOPICS.into_iter();
        Vec::from_iter(topics.filter(|(topic, _)| is_enlarged && is_short(topic)))
    }
}

/// The first broker's properties as the last start wrote them, even if it then failed.
struct LastStart(String);

impl LastStart {
    fn read(dir: &Path) -> anyhow::Result<Self> {
        let file = dir.join(node_name(1)).with_extension("properties");
        Ok(Self(secure::read(&file)?.unwrap_or_default()))
    }

    fn last_voter(&self) -> Option<u16> {
        let last = self
            .planned("controller.quorum.voters")?
            .rsplit(',')
            .next()?;
        last.split_once('@')?.0.parse().ok()
    }

    fn replication_factor(&self) -> Option<u16> {
        self.planned("default.replication.factor")?.parse().ok()
    }

    /// The value of `key` before the overrides.
    fn planned(&self, key: &str) -> Option<&str> {
        let mut lines = self.0.lines();
        lines.find_map(|line| line.strip_prefix(key)?.strip_prefix('='))
    }
}
