//! The first voters of a quorum without `controller.quorum.voters`, from `storage format` or from Bitnami's variables.

use std::path::Path;

use anyhow::{Context as _, ensure};
use highwater_broker::log_dirs;
use highwater_config::{BrokerConfig, is_yes};
use highwater_controller::InitialControllers;
use highwater_storage::MetaProperties;

use super::container;

const INITIAL_CONTROLLERS: &str = "KAFKA_INITIAL_CONTROLLERS";
const KRAFT_VERSION: &str = "KAFKA_KRAFT_VERSION";
const SKIP_FORMAT: &str = "KAFKA_SKIP_KRAFT_STORAGE_INIT";

/// Leaves `initial` in the metadata directory `dir`, which has just been formatted. If the list has this node, the
/// directory gets the id that it has there, and the result is true.
pub(super) fn store(
    initial: &InitialControllers,
    dir: &Path,
    cluster_id: &str,
    node_id: i32,
) -> anyhow::Result<bool> {
    initial.write(dir)?;
    let InitialControllers::Listed(voters) = initial else {
        return Ok(false);
    };
    let Some(&(_, directory_id)) = voters.iter().find(|(voter, _)| voter.id == node_id) else {
        return Ok(false);
    };
    let properties = MetaProperties {
        cluster_id: cluster_id.to_owned(),
        node_id,
        directory_id,
    };
    properties.write(dir)?;
    Ok(true)
}

/// Formats a new controller as Bitnami's image does, if its variables list the first voters. Without such a list the
/// start formats the directories itself.
pub(super) fn format_by_variables(
    config: &BrokerConfig,
    cluster_id: Option<&str>,
    variable: impl Fn(&str) -> Option<String>,
) -> anyhow::Result<()> {
    let settings = config.log_manager();
    let mut dirs = settings.all_dirs().into_iter();
    let formatted =
        dirs.find(|dir| settings.is_metadata_dir(dir) && dir.join("meta.properties").exists());
    ensure!(
        formatted.is_some() || !variable(SKIP_FORMAT).is_some_and(|it| is_yes(&it)),
        "{SKIP_FORMAT} is set, but the data directory is not formatted: run kafka-storage.sh format first"
    );
    let Some(list) = variable(INITIAL_CONTROLLERS).filter(|_| config.quorum.roles.controller)
    else {
        return Ok(());
    };
    if !config.quorum.voters.is_empty() || variable(KRAFT_VERSION).is_some_and(|level| level != "1")
    {
        tracing::warn!(
            "{INITIAL_CONTROLLERS} has no effect together with controller.quorum.voters or {KRAFT_VERSION}=0"
        );
        return Ok(());
    }
    // A list in a compose file leaves the quotes around a value.
    let initial = InitialControllers::parse_list(list.trim_matches('"'));
    if let Some(dir) = formatted {
        // `None` is what remains of any choice once the cluster has formed.
        let stored = InitialControllers::read(&dir)?;
        if stored != Some(InitialControllers::None) && stored != initial.ok() {
            let dir = dir.display();
            tracing::warn!(
                "{INITIAL_CONTROLLERS} has no effect, since {dir} was formatted without this list: a new cluster needs empty directories"
            );
        }
        return Ok(());
    }
    let initial = initial
        .map_err(anyhow::Error::msg)
        .context(INITIAL_CONTROLLERS)?;
    // With an id of its own, a node could never join the others.
    let cluster_id =
        (cluster_id.map(str::to_owned)).or_else(|| container::cluster_id(config, &variable));
    let cluster_id = cluster_id
        .as_deref()
        .unwrap_or(container::SHARED_CLUSTER_ID);
    let dirs = log_dirs::open(settings.clone(), config.node_id, Some(cluster_id))?;
    if let Some(dir) = dirs
        .formatted
        .iter()
        .find(|dir| settings.is_metadata_dir(dir))
    {
        store(&initial, dir, cluster_id, config.node_id)?;
        tracing::info!(dir = %dir.display(), cluster_id, "formatted the data directory with the voters of {INITIAL_CONTROLLERS}");
    }
    Ok(())
}
