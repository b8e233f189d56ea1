//! Which cluster a short command connects to: an option wins over its variable, and that over the default.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster};
use highwater_config::read_properties_file;
use tokio::net::TcpStream;

use super::local_cluster::{open_neighbours, survivors};
use crate::cluster_options::CLIENT_ID;
use crate::error::warn;
use crate::properties::client_properties;

const LOCAL_BROKER: &str = "127.0.0.1:9092";
/// Where `highwater cluster` keeps its data by default.
const LOCAL_CLUSTER: &str = "highwater-cluster";
const SERVER_VARIABLE: &str = "HIGHWATER_BOOTSTRAP_SERVER";
pub(super) const CONFIG_VARIABLE: &str = "HIGHWATER_COMMAND_CONFIG";
pub(super) const ADDRESS_HELP: &str =
    "Brokers to connect to [env: HIGHWATER_BOOTSTRAP_SERVER] [default: 127.0.0.1:9092]";
const SERVER_KEYS: [&str; 3] = [
    "bootstrap.servers",
    "metadata.broker.list",
    "bootstrap.controllers",
];
/// How many times to try connecting, [`PAUSE`] apart, so that a broker that is still starting can open its port.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Args)]
pub(crate) struct Connection {
    #[arg(short, long, value_name = "HOST:PORT,...", help = ADDRESS_HELP)]
    bootstrap_server: Option<String>,

    /// Client properties file, for example with TLS and SASL settings [env: HIGHWATER_COMMAND_CONFIG]
    #[arg(short = 'F', long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// Client property, which overrides the file; may be repeated
    #[arg(short = 'X', long, value_name = "KEY=VALUE")]
    pub(crate) command_property: Vec<String>,
}

impl Connection {
    pub(super) fn without_address(file: Option<&PathBuf>, properties: Vec<String>) -> Self {
        Self {
            bootstrap_server: None,
            command_config: file.cloned(),
            command_property: properties,
        }
    }

    fn given_address(&self) -> Option<String> {
        let of_variable = || Some(variable(SERVER_VARIABLE)?.to_string_lossy().into_owned());
        self.bootstrap_server.clone().or_else(of_variable)
    }

    /// The bootstrap servers.
    pub(crate) fn address(&self) -> String {
        self.given_address().unwrap_or(LOCAL_BROKER.to_owned())
    }

    /// As [`address`](Self::address), but if that is the default and no broker listens there, the other brokers of its
    /// cluster. Without any it fails quickly, where a client would retry for a minute.
    pub(crate) async fn checked_address(&self) -> Result<String> {
        if self.given_address().is_none() && self.has_other_servers() {
            warn(&format!(
                "The property bootstrap.servers is not used. Connecting to {LOCAL_BROKER}; add -b for another address."
            ));
        }
        if let Some(address) = self.live_address().await? {
            return Ok(address);
        }
        match open_neighbours().await.first() {
            Some(other) => bail!(
                "highwater finds no broker at {LOCAL_BROKER}. If your cluster has one at {other}, add --bootstrap-server {other}"
            ),
            None if Path::new(LOCAL_CLUSTER).is_dir() => bail!(
                "highwater finds no broker at {LOCAL_BROKER}: start the brokers in ./{LOCAL_CLUSTER} again, or add --bootstrap-server HOST:PORT"
            ),
            None => bail!(
                "highwater finds no broker at {LOCAL_BROKER}: start one with `highwater`, or add --bootstrap-server HOST:PORT"
            ),
        }
    }

    /// As [`checked_address`](Self::checked_address), but refuses the default if the client properties may be meant for
    /// other servers.
    pub(super) async fn undisputed_address(&self) -> Result<String> {
        if self.given_address().is_none() {
            ensure!(
                !self.has_other_servers(),
                "The client properties name other servers than the default {LOCAL_BROKER}, and are not used for that: \
                 name the brokers with -b"
            );
            ensure!(
                !self.file(None).as_deref().is_some_and(is_pipe),
                "Client properties in a pipe may be meant for other servers than the default {LOCAL_BROKER}: name the \
                 brokers with -b"
            );
        }
        self.checked_address().await
    }

    /// The address that was given, or else the default if a broker listens there, or else the other brokers of its cluster.
    pub(crate) async fn live_address(&self) -> Result<Option<String>> {
        if self.given_address().is_some() || has_local_broker().await {
            return Ok(Some(self.address()));
        }
        let neighbours = open_neighbours().await;
        // An answer in plaintext is no reason to send a login to an address that the user has not named.
        let may_have_login = self.file(None).is_some()
            || self
                .command_property
                .iter()
                .any(|property| property.contains("security.protocol"));
        if neighbours.is_empty() || may_have_login {
            return Ok(None);
        }
        let found = Box::pin(survivors(LOCAL_BROKER, &neighbours)).await?;
        if let Some(others) = &found {
            warn(&format!(
                "The broker at {LOCAL_BROKER} is down; using {others} of the same cluster."
            ));
        }
        Ok(found)
    }

    /// The file of client properties. `deprecated` is the value of an older name of `--command-config`.
    pub(crate) fn file(&self, deprecated: Option<&PathBuf>) -> Option<PathBuf> {
        let given = self.command_config.as_ref().or(deprecated).cloned();
        given.or_else(|| variable(CONFIG_VARIABLE).map(PathBuf::from))
    }

    /// Reads the client properties. Call this only once, because the file may be a pipe.
    pub(crate) fn properties(&self) -> Result<ClientProperties> {
        Ok(client_properties(
            [&self.file(None), &None],
            &self.command_property,
        )?)
    }

    /// Whether the client properties name other brokers than the local one.
    fn has_other_servers(&self) -> bool {
        let servers = self.servers_with(self.file(None).as_deref());
        servers
            .iter()
            .any(|servers| ![LOCAL_BROKER, "localhost:9092"].contains(&servers.trim()))
    }

    /// Whether the client properties of the command line name any brokers, or are in a pipe, which may.
    pub(super) fn may_name_servers(&self) -> bool {
        let file = self.command_config.as_deref();
        file.is_some_and(is_pipe) || !self.servers_with(file).is_empty()
    }

    /// For each key that names servers, its value in the options' properties, or else in `file`. A pipe is left unread, and a file that
    /// cannot be read is reported when the properties are loaded.
    fn servers_with(&self, file: Option<&Path>) -> Vec<String> {
        let entries = file
            .filter(|file| file.is_file())
            .and_then(|file| read_properties_file(file).ok())
            .unwrap_or_default();
        let of_file = entries.iter().map(|entry| (&*entry.key, &*entry.written));
        let of_options = self
            .command_property
            .iter()
            .filter_map(|property| property.split_once('='));
        let last_values = BTreeMap::from_iter(of_file.chain(of_options));
        let servers = SERVER_KEYS.iter().filter_map(|key| last_values.get(key));
        servers.map(|&servers| servers.to_owned()).collect()
    }

    pub(crate) async fn cluster(&self) -> Result<Cluster> {
        self.cluster_with(&self.properties()?).await
    }

    pub(crate) async fn cluster_with(&self, properties: &ClientProperties) -> Result<Cluster> {
        let address = self.checked_address().await?;
        Ok(Cluster::new(&address, properties, CLIENT_ID)?)
    }
}

/// Whether the file has content that can be read only once.
fn is_pipe(file: &Path) -> bool {
    let is_stream = |found: std::fs::Metadata| !found.is_file() && !found.is_dir();
    file != Path::new("/dev/null") && file.metadata().is_ok_and(is_stream)
}

fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

async fn has_local_broker() -> bool {
    for _ in 0..TRIES {
        if TcpStream::connect(LOCAL_BROKER).await.is_ok() {
            return true;
        }
        tokio::time::sleep(PAUSE).await;
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse;

    #[test]
    fn other_servers_are_noticed_in_the_file_and_in_an_option() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "bootstrap.servers = far:1\r\n").unwrap();
        let file = file.path().display();
        for (line, expected) in [
            ("-F /dev/null", false),
            ("-X bootstrap.servers=far:1", true),
            (&format!("-F {file}"), true),
            (
                &format!("-F {file} -X bootstrap.servers=localhost:9092"),
                false,
            ),
        ] {
            let connection: Connection = parse(line).unwrap();
            assert_eq!(connection.has_other_servers(), expected, "{line}");
        }
    }
}
