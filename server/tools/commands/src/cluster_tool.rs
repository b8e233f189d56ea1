//! `kafka-cluster.sh`: the cluster's id and its nodes.

use std::io::{self, Write};
use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::{Args, Subcommand};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_tool_basics::cluster_options::EitherBootstrap;
use highwater_tool_basics::error::fail_on;
use highwater_wire::messages::UnregisterControllerRequest;
use kafka_protocol::messages::describe_cluster_response::DescribeClusterBroker;
use kafka_protocol::messages::{BrokerId, UnregisterBrokerRequest};

use crate::broker_api_versions;

/// Commands of the tool.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Print the id of the cluster
    ClusterId(Connection),
    /// Unregister a broker that has been permanently removed
    Unregister(Unregister),
    /// Unregister a controller that has been permanently removed
    UnregisterController(Unregister),
    /// Print the addresses of the brokers or the controllers
    ListEndpoints {
        #[command(flatten)]
        connection: Connection,

        /// Also list fenced brokers
        #[arg(long)]
        include_fenced_brokers: bool,
    },
    /// Print the versions of each API that the brokers or the controllers serve
    ApiVersions(Connection),
}

/// The options of every command.
#[derive(Debug, Args)]
#[command(mut_arg("bootstrap_server", |option| option.short('b')))]
#[command(mut_arg("bootstrap_controller", |option| option.short('C')))]
pub struct Connection {
    #[command(flatten)]
    bootstrap: EitherBootstrap,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, short = 'c', value_name = "FILE")]
    command_config: Option<PathBuf>,

    /// Deprecated name of --command-config
    #[arg(long, value_name = "FILE", conflicts_with = "command_config")]
    config: Option<PathBuf>,
}

/// Which node is unregistered.
#[derive(Debug, Args)]
pub struct Unregister {
    #[command(flatten)]
    connection: Connection,

    /// Id of the node to unregister
    #[arg(long, short = 'i')]
    id: i32,
}

impl Connection {
    fn cluster(&self, out: &mut dyn Write) -> Result<Cluster> {
        if self.config.is_some() {
            writeln!(
                out,
                "Option --config has been deprecated and will be removed in a future version. Use --command-config instead."
            )?;
        }
        let file = self.command_config.as_deref().or(self.config.as_deref());
        Ok(self.bootstrap.cluster(file)?)
    }
}

pub(super) async fn run(command: ClusterCommand, out: &mut dyn Write) -> Result<()> {
    match command {
        ClusterCommand::ClusterId(connection) => {
            let described = connection.cluster(out)?.describe(false).await?;
            Ok(writeln!(out, "Cluster ID: {}", described.cluster_id)?)
        }
        ClusterCommand::Unregister(node) => {
            let cluster = node.connection.cluster(out)?;
            node.report("Broker", unregister_broker(&cluster, node.id).await, out)
        }
        ClusterCommand::UnregisterController(node) => {
            let cluster = node.connection.cluster(out)?;
            let outcome = unregister_controller(&cluster, node.id).await;
            node.report("Controller", outcome, out)
        }
        ClusterCommand::ListEndpoints {
            connection,
            include_fenced_brokers,
        } => {
            let are_brokers = connection.bootstrap.bootstrap_controller.is_none();
            if include_fenced_brokers && !are_brokers {
                bail!(
                    "The option --include-fenced-brokers is only supported with --bootstrap-server option"
                );
            }
            let mut described = connection
                .cluster(out)?
                .describe(include_fenced_brokers)
                .await?;
            described.brokers.sort_by_key(|node| node.broker_id);
            Ok(print_endpoints(&described.brokers, are_brokers, out)?)
        }
        ClusterCommand::ApiVersions(connection) => {
            broker_api_versions::print(&connection.cluster(out)?, out).await
        }
    }
}

async fn unregister_broker(cluster: &Cluster, id: i32) -> Result<(), KafkaError> {
    const CALL: &str = "unregisterBroker";
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(id));
    let attempt = async || {
        let response = cluster.call_controller(CALL, &request).await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())
    };
    cluster.retry(CALL, attempt).await
}

pub(crate) async fn unregister_controller(cluster: &Cluster, id: i32) -> Result<(), KafkaError> {
    const CALL: &str = "unregisterController";
    let request = UnregisterControllerRequest { controller_id: id };
    let attempt = async || {
        let response = cluster.call_controller(CALL, &request).await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())
    };
    cluster.retry(CALL, attempt).await
}

impl Unregister {
    fn report(
        &self,
        role: &str,
        outcome: Result<(), KafkaError>,
        out: &mut dyn Write,
    ) -> Result<()> {
        match outcome {
            Ok(()) => writeln!(out, "{role} {} is no longer registered.", self.id)?,
            Err(error) if error.is_unsupported() => {
                let role = role.to_lowercase();
                fail_on(
                    out,
                    &format!("The target cluster does not support the {role} unregistration API."),
                )?;
            }
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }
}

fn print_endpoints(
    nodes: &[DescribeClusterBroker],
    are_brokers: bool,
    out: &mut dyn Write,
) -> io::Result<()> {
    // As in Kafka, the headings do not affect the column widths.
    let hosts = nodes.iter().map(|node| node.host.chars().count());
    let racks = nodes.iter().filter_map(|node| node.rack.as_deref());
    let host_width = hosts.max().unwrap_or(100);
    let rack_width = racks.map(|rack| rack.chars().count()).max().unwrap_or(10);
    let mut row = |[id, host, port, rack, state, role]: [&str; 6]| {
        write!(
            out,
            "{id:10} {host:host_width$} {port:10} {rack:rack_width$} "
        )?;
        if are_brokers {
            write!(out, "{state:10} ")?;
        }
        writeln!(out, "{role:15}")
    };
    row(["ID", "HOST", "PORT", "RACK", "STATE", "ENDPOINT_TYPE"])?;
    nodes.iter().try_for_each(|node| {
        row([
            &node.broker_id.0.to_string(),
            &node.host,
            &node.port.to_string(),
            node.rack.as_deref().unwrap_or("null"),
            if node.is_fenced { "fenced" } else { "unfenced" },
            if are_brokers { "broker" } else { "controller" },
        ])
    })
}
