//! `--add-scram`, of `start` and of `storage format`.

use clap::Args;
use highwater_config::{BrokerConfig, Secret};
use highwater_controller::InitialCredentials;
use highwater_storage::LogManager;

/// The first users of a cluster.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct AddScram {
    /// A SCRAM user of a new cluster, as 'SCRAM-SHA-256=[name=alice,password=secret]'; give it to every controller
    #[arg(long, short = 'S', value_name = "CREDENTIAL")]
    add_scram: Vec<Secret>,
}

impl AddScram {
    pub(super) fn parse(&self) -> anyhow::Result<InitialCredentials> {
        InitialCredentials::parse(self.add_scram.iter().map(Secret::expose))
            .map_err(anyhow::Error::msg)
    }
}

/// Leaves `credentials` for a node that has no metadata yet, also after a start that failed. Says so if it has some.
pub(super) fn store(
    credentials: &InitialCredentials,
    config: &BrokerConfig,
    logs: &LogManager,
) -> anyhow::Result<()> {
    let settings = config.log_manager();
    let dir = settings
        .all_dirs()
        .into_iter()
        .find(|dir| settings.is_metadata_dir(dir));
    let Some(dir) = dir.filter(|_| !credentials.0.is_empty()) else {
        return Ok(());
    };
    if !config.quorum.roles.controller {
        tracing::warn!("--add-scram has no effect on a node without the controller role");
    } else if logs.has_metadata()? {
        tracing::info!(
            "--add-scram has no effect after the first start: change users with `highwater configs --entity-type users`"
        );
    } else {
        credentials.add_to(&dir)?;
    }
    Ok(())
}
