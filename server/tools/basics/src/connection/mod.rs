//! The options with which a command names its cluster, and the files, variables and ports that they lead to.

pub mod destination;
mod local_cluster;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster, Endpoint};
use highwater_config::{Property, drop_overridden, is_provider_key, resolve_references};
use tokio::net::TcpStream;

use self::destination::{
    Addresses, CONFIG_VARIABLE, LOCAL_BROKER, Named, SERVER_VARIABLE, Sources,
};
use self::local_cluster::{open_neighbours, survivors};
use crate::cluster_options::CLIENT_ID;
use crate::error::{explain_failure, warn};
use crate::properties::{client_properties, entries_of_file, key_value};

/// Where `highwater cluster` keeps its data by default.
const LOCAL_CLUSTER: &str = "highwater-cluster";
pub const ADDRESS_HELP: &str = "Brokers to connect to [env: HIGHWATER_BOOTSTRAP_SERVER] \
                                       [default: the property bootstrap.servers, or else 127.0.0.1:9092]";
/// The properties that name servers. The first one that is set counts.
const SERVER_KEYS: [(&str, Endpoint); 3] = [
    ("bootstrap.servers", Endpoint::Brokers),
    ("metadata.broker.list", Endpoint::Brokers),
    ("bootstrap.controllers", Endpoint::Controllers),
];
const REGISTRY_KEY: &str = "schema.registry.url";
/// How many times to try connecting, [`PAUSE`] apart, so that a broker that is still starting can open its port.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);

/// For whom shared code runs. Kafka's tools must keep Kafka's behaviour and output.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Style {
    #[default]
    Kafka,
    Short,
}

#[derive(Debug, Args)]
pub struct Connection {
    #[arg(short, long, value_name = "HOST:PORT,...", help = ADDRESS_HELP)]
    bootstrap_server: Option<String>,

    /// Client properties file, for example with TLS and SASL settings [env: HIGHWATER_COMMAND_CONFIG]
    #[arg(short = 'F', long, value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// Client property, which overrides the file; may be repeated
    #[arg(short = 'X', long, value_name = "KEY=VALUE")]
    pub command_property: Vec<String>,
}

impl Connection {
    pub fn target(&self) -> Result<Target> {
        self.target_with(None, None, &[])
    }

    /// As [`target`](Self::target), for a command that also has `--registry`, or older names of `-F` and `-X`.
    pub fn target_with(
        &self,
        registry: Option<&String>,
        file: Option<&PathBuf>,
        properties: &[String],
    ) -> Result<Target> {
        let options = Named {
            servers: (self.bootstrap_server.clone()).map(|it| (Endpoint::Brokers, Addresses(it))),
            registry: registry.cloned().map(Addresses),
        };
        let file = self.command_config.as_ref().or(file);
        let properties = [&self.command_property, properties].concat();
        Target::of(Style::Short, options, file, properties)
    }

    pub async fn cluster(&self) -> Result<Cluster> {
        let target = self.target()?;
        target.cluster(&target.properties()?).await
    }
}

/// Where a command connects to, and with which client properties.
#[derive(Debug)]
pub struct Target {
    pub sources: Sources,
    /// The file of client properties.
    pub file: Option<PathBuf>,
    /// The client properties of the command line.
    overrides: Vec<String>,
}

impl Target {
    /// Adds the variables to what a command line has.
    pub fn of(
        style: Style,
        options: Named,
        own_file: Option<&PathBuf>,
        overrides: Vec<String>,
    ) -> Result<Self> {
        let of_variable = || variable(CONFIG_VARIABLE).map(PathBuf::from);
        let mut file = own_file.cloned().or_else(of_variable);
        let read = entries_of_file(file.as_deref());
        let mut given = Vec::new();
        for text in &overrides {
            let (key, value) = key_value(text)?;
            given.push(Property::new(key, value));
        }
        let mut providers = [read.as_deref().unwrap_or_default(), &given].concat();
        providers.retain(|entry| is_provider_key(&entry.key));
        let mut sources = Sources {
            style,
            options,
            properties: named_by(given, &providers)?,
            file: Named::default(),
            is_file_of_variable: own_file.is_none(),
            variable: variable(SERVER_VARIABLE).map(|it| Addresses(it.to_string_lossy().into())),
        };
        let of_file = read.map_err(Into::into);
        let of_file = of_file.and_then(|entries| named_by(entries, &providers));
        // What a file that cannot be read is meant for is not known, which matters only if it is used.
        let readable = of_file.map(|named| sources.file = named);
        if own_file.is_some() {
            if sources.options.servers.is_none() && sources.properties.servers.is_none() {
                readable?;
            }
        } else if let Some(strangers) = sources.strangers()
            && let Some(ignored) = file.take()
        {
            explain_failure(format!(
                "{CONFIG_VARIABLE} was ignored, because it may be meant for other servers than {strangers}. To use it \
                 there, add -F {}",
                ignored.display()
            ));
            sources.file.registry = None;
        } else {
            readable?;
        }
        Ok(Target {
            sources,
            file,
            overrides,
        })
    }

    pub fn properties(&self) -> Result<ClientProperties> {
        Ok(client_properties([&self.file, &None], &self.overrides)?)
    }

    /// The URLs of the schema registry, unless the brokers are to be asked for them.
    pub fn registry(&self) -> Result<Option<&str>> {
        Ok(self.sources.registry()?.map(|Addresses(urls)| &**urls))
    }

    fn named_address(&self) -> Result<Option<String>> {
        match self.sources.servers()? {
            Some((Endpoint::Controllers, named)) => bail!(
                "The client properties name the controllers {named}, but this command needs brokers. Name them with -b."
            ),
            servers => Ok(servers.map(|(_, Addresses(list))| list)),
        }
    }

    /// The bootstrap servers.
    pub fn address(&self) -> Result<String> {
        Ok(self.named_address()?.unwrap_or(LOCAL_BROKER.to_owned()))
    }

    /// As [`address`](Self::address), but if that is the default and no broker listens there, the other brokers of its
    /// cluster. Without any it fails quickly, where a client would retry for a minute.
    pub async fn checked_address(&self) -> Result<String> {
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

    /// The address that was named, or else the default if a broker listens there, or else the other brokers of its cluster.
    pub async fn live_address(&self) -> Result<Option<String>> {
        if self.named_address()?.is_some() || has_local_broker().await {
            return self.address().map(Some);
        }
        let neighbours = open_neighbours().await;
        // An answer in plaintext is no reason to send a login to an address that the user has not named.
        let may_have_login = self.file.is_some()
            || (self.overrides.iter()).any(|property| property.contains("security.protocol"));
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

    pub async fn cluster(&self, properties: &ClientProperties) -> Result<Cluster> {
        let address = self.checked_address().await?;
        Ok(Cluster::new(&address, properties, CLIENT_ID)?)
    }
}

/// What these client properties name, once the config `providers` have resolved their references.
fn named_by(mut entries: Vec<Property>, providers: &[Property]) -> Result<Named> {
    entries
        .retain(|it| it.key == REGISTRY_KEY || SERVER_KEYS.iter().any(|(key, _)| it.key == *key));
    entries.extend_from_slice(providers);
    drop_overridden(&mut entries);
    resolve_references(&mut entries, &|name| std::env::var(name).ok())?;
    let get = |key: &str| {
        let list = entries.iter().find(|it| it.key == key)?.value().trim();
        (!list.is_empty()).then(|| Addresses(list.to_owned()))
    };
    Ok(Named {
        servers: (SERVER_KEYS.iter()).find_map(|(key, endpoint)| Some((*endpoint, get(key)?))),
        registry: get(REGISTRY_KEY),
    })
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
