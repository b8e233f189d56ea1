//! `--add-scram`, of `start` and of `storage format`.

use std::path::PathBuf;

use clap::Args;
use highwater_config::text::{TextError, numbered_lines, read_text};
use highwater_config::{BrokerConfig, Secret};
use highwater_controller::InitialCredentials;
use highwater_storage::LogManager;

/// The first users of a cluster.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct AddScram {
    /// Add a SCRAM user to a new cluster, such as 'SCRAM-SHA-256=[name=alice,password=secret]'; pass the same users to
    /// every controller
    #[arg(long, short = 'S', value_name = "CREDENTIAL")]
    add_scram: Vec<Secret>,

    /// Read SCRAM users from a file, one per line in the format of --add-scram, which keeps the passwords out of `ps`;
    /// use /dev/stdin to read from a pipe
    #[arg(long, value_name = "FILE")]
    add_scram_file: Option<PathBuf>,
}

impl AddScram {
    pub(super) fn parse(&self) -> anyhow::Result<InitialCredentials> {
        let mut all = InitialCredentials::parse(self.add_scram.iter().map(Secret::expose))
            .map_err(anyhow::Error::msg)?;
        let Some(file) = &self.add_scram_file else {
            return Ok(all);
        };
        // An error would repeat the file's name.
        anyhow::ensure!(
            !file.to_string_lossy().contains("=[") || file.exists(),
            "--add-scram-file expects a file name; to pass a user directly, use --add-scram"
        );
        let (text, given) = (read_text(file)?, all.0.len());
        let lines = numbered_lines(&text).map(|(number, line)| (number, line.trim()));
        for (number, line) in lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#')) {
            let user = InitialCredentials::parse([line]);
            all.0.extend(
                user.map_err(|reason| TextError::at(file, (number, reason)))?
                    .0,
            );
        }
        anyhow::ensure!(all.0.len() > given, "{} contains no user", file.display());
        Ok(all)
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
            "--add-scram has no effect after the first startup: change users with `highwater configs \
             --entity-type users`"
        );
    } else {
        credentials.add_to(&dir)?;
    }
    Ok(())
}
