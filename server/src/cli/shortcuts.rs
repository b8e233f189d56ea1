//! `--port`, `--data-dir`, `--topic`, `--console` and the other flags that stand for the most common settings.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use highwater_config::{
    BrokerConfig, ConfigNotice, HttpAddress, INITIAL_RECORDS, INITIAL_SCHEMAS, InitialRecords,
    REGISTRY_LISTENERS, Sources,
};

/// The flags.
#[derive(Debug, Clone, Default, Args)]
pub(super) struct Shortcuts {
    /// Listen on this port of 127.0.0.1; 0 picks a free port [default: 9092]
    #[arg(long, value_name = "PORT", conflicts_with = "container")]
    port: Option<u16>,

    /// Folder for the data; takes precedence over log.dirs [default: ./highwater-data]
    #[arg(long, value_name = "DIR")]
    data_dir: Option<PathBuf>,

    #[command(flatten)]
    topics: Topics,

    /// Serve the console on 127.0.0.1, and let it show records and make changes [default port: 9644]
    #[arg(long, value_name = "PORT", require_equals = true)]
    pub(super) console: Option<Option<u16>>,

    /// Serve a schema registry on 127.0.0.1, or with --container on all interfaces [default port: 8081]
    #[arg(long, value_name = "PORT", require_equals = true)]
    schema_registry: Option<Option<u16>>,
}

/// The port of `--console` if it names none.
pub(super) const CONSOLE_PORT: u16 = 9644;
pub(super) const REGISTRY_PORT: u16 = 8081;

/// Sets the key that `--schema-registry` stands for. Listeners that are given stay, since they may have TLS.
pub(super) fn allow_registry(
    sources: &mut Sources,
    port: Option<u16>,
    (host, default_port): (&str, u16),
) -> anyhow::Result<()> {
    let written = sources.written();
    let given = written.iter().rfind(|(key, _)| key == REGISTRY_LISTENERS);
    if given.is_none_or(|(_, value)| value.trim().is_empty()) {
        let port = port.unwrap_or(default_port);
        sources.set(REGISTRY_LISTENERS, &format!("{host}:{port}"));
    } else if port.is_some() {
        anyhow::bail!("--schema-registry names a port, but {REGISTRY_LISTENERS} is set");
    }
    Ok(())
}

/// Sets the keys that `--console` stands for. A lower `http.console.access` is kept.
fn allow_console(
    sources: &mut Sources,
    port: Option<u16>,
    is_container: bool,
) -> anyhow::Result<()> {
    ensure!(
        !is_container,
        "--console listens on 127.0.0.1, which a container cannot publish: set KAFKA_HTTP_CONSOLE_ACCESS=write \
         instead"
    );
    if sources.has("http.listeners") {
        ensure!(
            port.is_none(),
            "--console names a port, but http.listeners is set: change the port there"
        );
    } else {
        let port = port.unwrap_or(CONSOLE_PORT);
        sources.set("http.listeners", &format!("127.0.0.1:{port}"));
    }
    if !sources.has("http.console.access") {
        sources.set("http.console.access", "write");
    }
    Ok(())
}

/// `--console` opens nothing to other machines.
pub(super) fn check_console(config: &BrokerConfig) -> anyhow::Result<()> {
    ensure!(
        !config.http_listeners.is_empty()
            && config.http_listeners.iter().all(HttpAddress::is_loopback),
        "--console needs http.listeners to be on 127.0.0.1; for another address, set http.console.access instead"
    );
    Ok(())
}

/// The flags that add to `create.topics`, `initial.schemas` and `initial.records`.
#[derive(Debug, Clone, Default, PartialEq, Args)]
pub(super) struct Topics {
    /// Create this topic at startup unless it exists, such as orders:3 or users:1:1:compact:segment.ms=60000
    #[arg(
        long = "topic",
        value_name = "NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE]"
    )]
    entries: Vec<String>,

    /// Register the schemas in this folder or file at startup, or a file as the schema of TOPIC; implies --schema-registry
    #[arg(long, value_name = "[TOPIC=]PATH", value_parser = schemas_entry)]
    schemas: Vec<String>,

    /// Fill new topics from a file TOPIC.jsonl or a folder of such files, in the format of `produce --json`; PATH may end in :key-field=NAME, :key-separator=TEXT, :as=values, :as=records, :encoding=NAME or :decimals=digits|bytes
    #[arg(long, value_name = "[TOPIC=]PATH", value_parser = records_entry)]
    records: Vec<String>,
}

impl Topics {
    pub(super) fn apply(&self, sources: &mut Sources) {
        for (key, entries) in [
            ("create.topics", &self.entries),
            (INITIAL_SCHEMAS, &self.schemas),
            (INITIAL_RECORDS, &self.records),
        ] {
            for entry in entries {
                sources.add_line(key, entry);
            }
        }
    }

    /// The value of `--schema-registry`, which `--schemas` implies.
    pub(super) fn registry(&self, given: Option<Option<u16>>) -> Option<Option<u16>> {
        given.or((!self.schemas.is_empty()).then_some(None))
    }
}

/// A path as an entry of a setting. It is absolute, because `highwater cluster` writes it to its brokers' files.
fn listable(path: &Path) -> anyhow::Result<String> {
    let path = std::path::absolute(path)?;
    let text = path
        .to_str()
        .filter(|text| !text.contains([',', '\n']) && !text.contains("${"));
    let text = text.with_context(|| {
        format!(
            "the path {} must be UTF-8, without a comma or ${{",
            path.display()
        )
    })?;
    Ok(text.to_owned())
}

fn schemas_entry(text: &str) -> anyhow::Result<String> {
    let path = Path::new(text);
    if path.exists() {
        listable(path)
    } else {
        records_entry(text)
    }
}

fn records_entry(text: &str) -> anyhow::Result<String> {
    let entry = InitialRecords::parse(text);
    Ok(entry.topic.map_or_else(String::new, |topic| topic + "=") + &listable(&entry.path)?)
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
        is_container: bool,
    ) -> anyhow::Result<Option<ConfigNotice>> {
        self.topics.apply(sources);
        if let Some(port) = self.console {
            allow_console(sources, port, is_container)?;
        }
        if let Some(port) = self.topics.registry(self.schema_registry) {
            let host = if is_container { "0.0.0.0" } else { "127.0.0.1" };
            allow_registry(sources, port, (host, REGISTRY_PORT))?;
        }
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
                    "--data-dir '{}': the name must be UTF-8, must not contain a comma or ${{, and must not \
                     begin or end with a space",
                    dir.display()
                )
            })?;
        sources.set("log.dirs", text);
        let lost = ["log.dirs", "log.dir"]
            .into_iter()
            .find(|key| is_among(key, overrides));
        let text =
            lost.map(|key| format!("--override {key} has no effect together with --data-dir"));
        Ok(text.map(ConfigNotice::Suspicious))
    }
}

/// Whether one of the `overrides` sets `key`.
pub(super) fn is_among(key: &str, overrides: &[String]) -> bool {
    let mut entries = overrides.iter().filter_map(|text| text.split_once('='));
    entries.any(|(name, _)| name.trim() == key)
}
