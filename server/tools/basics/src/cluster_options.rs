//! The options that say which cluster a tool connects to.

use std::path::{Path, PathBuf};

use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster, Endpoint, KafkaError};

use crate::properties::properties_of_file;

/// The client id of tools that have none of their own in Kafka.
pub const CLIENT_ID: &str = "adminclient-1";

/// The `--bootstrap-server` and `--command-config` options.
#[derive(Debug, Clone, Default, Args)]
pub struct ClusterOptions {
    /// Bootstrap brokers to connect to; the other brokers are discovered automatically
    #[arg(long, value_name = "HOST:PORT,...")]
    pub bootstrap_server: String,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE")]
    pub command_config: Option<PathBuf>,
}

impl ClusterOptions {
    pub fn cluster(&self) -> Result<Cluster, KafkaError> {
        self.cluster_named(CLIENT_ID)
    }

    /// Like [`cluster`](Self::cluster), with `client_id` as the default client id.
    ///
    /// # Errors
    /// When an address or a property is wrong.
    pub fn cluster_named(&self, client_id: &str) -> Result<Cluster, KafkaError> {
        let properties = properties_of_file(self.command_config.as_deref())?;
        Cluster::new(&self.bootstrap_server, &properties, client_id)
    }
}

/// The bootstrap options of the tools that can connect to either brokers or controllers.
#[derive(Debug, Clone, Args)]
#[group(required = true, multiple = false)]
pub struct EitherBootstrap {
    /// Bootstrap brokers to connect to; the other brokers are discovered automatically
    #[arg(long, value_name = "HOST:PORT,...")]
    pub bootstrap_server: Option<String>,

    /// Controllers to connect to instead of brokers
    #[arg(long, value_name = "HOST:PORT,...")]
    pub bootstrap_controller: Option<String>,
}

impl EitherBootstrap {
    pub fn cluster(&self, command_config: Option<&Path>) -> Result<Cluster, KafkaError> {
        self.cluster_with(&properties_of_file(command_config)?)
    }

    /// Creates the admin client from properties that are already loaded.
    pub fn cluster_with(&self, properties: &ClientProperties) -> Result<Cluster, KafkaError> {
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

/// Creates the admin client. `defaults` apply to the properties that the file does not set.
///
/// # Errors
/// When an address or a property is wrong.
pub fn connect(
    bootstrap_server: &str,
    command_config: Option<&Path>,
    defaults: &[(&str, &str)],
) -> Result<Cluster, KafkaError> {
    let mut properties = properties_of_file(command_config)?;
    for (key, value) in defaults {
        properties.set_default(key, value);
    }
    Cluster::new(bootstrap_server, &properties, CLIENT_ID)
}
