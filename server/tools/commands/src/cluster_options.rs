//! The options that say which cluster a tool connects to.

use std::path::{Path, PathBuf};

use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster, Endpoint, KafkaError};

/// The client id of tools that have none of their own in Kafka.
pub(crate) const CLIENT_ID: &str = "adminclient-1";

/// Where the cluster is, for the tools whose options are named so.
#[derive(Debug, Clone, Args)]
pub(crate) struct ClusterOptions {
    /// Brokers to connect to; the others are discovered
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(crate) bootstrap_server: String,

    /// Properties file of the client
    #[arg(long, value_name = "FILE")]
    pub(crate) command_config: Option<PathBuf>,
}

impl ClusterOptions {
    pub(crate) fn cluster(&self) -> Result<Cluster, KafkaError> {
        self.cluster_named(CLIENT_ID)
    }

    /// As [`cluster`](Self::cluster), where the brokers are sent this client id.
    ///
    /// # Errors
    /// When an address or a property is wrong.
    pub(crate) fn cluster_named(&self, client_id: &str) -> Result<Cluster, KafkaError> {
        let properties = ClientProperties::load(self.command_config.as_deref())?;
        Cluster::new(&self.bootstrap_server, &properties, client_id)
    }
}

/// Where the cluster is, for the tools that may ask the controllers too.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub(crate) struct EitherBootstrap {
    /// Brokers to connect to; the others are discovered
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(crate) bootstrap_server: Option<String>,

    /// Controllers to connect to instead of brokers
    #[arg(long, value_name = "HOST:PORT,...")]
    pub(crate) bootstrap_controller: Option<String>,
}

impl EitherBootstrap {
    pub(crate) fn cluster(&self, command_config: Option<&Path>) -> Result<Cluster, KafkaError> {
        self.cluster_with(&ClientProperties::load(command_config)?)
    }

    /// Creates the admin client from properties that are already loaded.
    pub(crate) fn cluster_with(
        &self,
        properties: &ClientProperties,
    ) -> Result<Cluster, KafkaError> {
        match (&self.bootstrap_controller, &self.bootstrap_server) {
            (Some(controllers), _) => {
                Cluster::of(Endpoint::Controllers, controllers, properties, CLIENT_ID)
            }
            (None, brokers) => {
                let brokers = brokers.as_deref().unwrap_or_default();
                Cluster::new(brokers, properties, CLIENT_ID)
            }
        }
    }
}

/// The client of the cluster with these brokers; `defaults` are properties where the file has none.
///
/// # Errors
/// When an address or a property is wrong.
pub(crate) fn connect(
    bootstrap_server: &str,
    command_config: Option<&Path>,
    defaults: &[(&str, &str)],
) -> Result<Cluster, KafkaError> {
    let mut properties = ClientProperties::load(command_config)?;
    for (key, value) in defaults {
        properties.set_default(key, value);
    }
    Cluster::new(bootstrap_server, &properties, CLIENT_ID)
}
