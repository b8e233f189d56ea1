//! `--port`, `--data-dir` and `--topic`, which stand for the settings that people change most.

use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::Args;
use highwater_config::{ConfigNotice, Sources};

/// The flags.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct Shortcuts {
    /// Listen on this port of 127.0.0.1, or with 0 on a free one [default: 9092]
    #[arg(long, value_name = "PORT", conflicts_with = "container")]
    port: Option<u16>,

    /// Folder for the data; wins over log.dirs [default: ./highwater-data]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,

    #[command(flatten)]
    topics: Topics,
}

/// The flag that adds to `create.topics`.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct Topics {
    /// Create this topic at the start unless it exists, as orders:3 or users:1:1:compact:segment.ms=60000
    #[arg(
        long = "topic",
        value_name = "NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE]"
    )]
    entries: Vec<String>,
}

impl Topics {
    pub(super) fn apply(&self, sources: &mut Sources) {
        for entry in &self.entries {
            sources.add_line("create.topics", entry);
        }
    }
}

/// The only variables that count for a command that runs several brokers. The others are meant for one broker.
pub(super) fn topic_variables() -> impl Iterator<Item = (String, String)> {
    let names = ["KAFKA_CREATE_TOPICS", "KAFKA_CREATE_TOPICS_SEPARATOR"].into_iter();
    names.filter_map(|name| Some((name.to_owned(), std::env::var(name).ok()?)))
}

impl Shortcuts {
    /// Sets the keys that the flags stand for. Returns a notice if that takes the effect from one of the `overrides`.
    pub(super) fn apply(
        &self,
        sources: &mut Sources,
        overrides: &[String],
    ) -> anyhow::Result<Option<ConfigNotice>> {
        self.topics.apply(sources);
        if let Some(port) = self.port {
            // Replacing them could put an open listener in the place of a secure one.
            for key in ["listeners", "advertised.listeners"] {
                ensure!(
                    !sources.has(key),
                    "--port is for the default listener, but {key} is set: change the port there"
                );
            }
            sources.set("listeners", &format!("PLAINTEXT://127.0.0.1:{port}"));
        }
        let Some(dir) = &self.data_dir else {
            return Ok(None);
        };
        // As a setting, the name is read as a list and as a reference to a config provider.
        let is_plain =
            |text: &&str| !text.contains(',') && !text.contains("${") && text.trim() == *text;
        let text = dir.to_str().filter(is_plain).with_context(|| {
                format!(
                    "--data-dir '{}': the name must be UTF-8, without a comma, ${{ or blanks at its ends",
                    dir.display()
                )
            })?;
        sources.set("log.dirs", text);
        let lost = ["log.dirs", "log.dir"]
            .into_iter()
            .find(|key| is_among(key, overrides));
        let text = lost.map(|key| format!("--override {key} has no effect beside --data-dir"));
        Ok(text.map(ConfigNotice::Suspicious))
    }
}

/// Whether one of the `overrides` sets `key`.
pub(super) fn is_among(key: &str, overrides: &[String]) -> bool {
    let mut entries = overrides.iter().filter_map(|text| text.split_once('='));
    entries.any(|(name, _)| name.trim() == key)
}
