//! Finds the registry: at a given URL, or else by the settings of the brokers.

use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, Cluster, NodeInfo, ResourceType};
use highwater_config::REGISTRY_LISTENERS;
use highwater_subjects::files::Registry;
use highwater_tool_basics::connection::{Connection, Target};
use serde_json::Value;
use tokio::time::timeout;

use super::http::HttpRegistry;

/// After this time without a broker's settings, the next broker is asked.
const BROKER_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Debug, Args)]
pub(super) struct RegistryOptions {
    /// Registry to connect to; for a login, add -X basic.auth.user.info=USER:PASSWORD [default: the property
    /// schema.registry.url, or else the brokers' own registry]
    #[arg(
        short = 'r',
        long = "registry",
        value_name = "URL,...",
        conflicts_with = "bootstrap_server"
    )]
    urls: Option<String>,

    #[command(flatten)]
    connection: Connection,
}

impl RegistryOptions {
    pub(super) async fn connect(&self) -> Result<Box<dyn Registry>> {
        let target = self.connection.target_with(self.urls.as_ref(), None, &[])?;
        let properties = target.properties()?;
        match target.registry()? {
            Some(urls) => Ok(Box::new(HttpRegistry::new(
                urls,
                &properties.without_librdkafka_tls(),
            )?)),
            None => Self::discover(&target, &properties).await.map_err(|error| {
                anyhow!("{error:#}\nTo name a registry's address, add --registry URL.")
            }),
        }
    }

    async fn discover(target: &Target, properties: &ClientProperties) -> Result<Box<dyn Registry>> {
        let cluster = target.cluster(properties).await?;
        let mut failure = None;
        for node in cluster.nodes().await? {
            match Self::of_broker(target, &cluster, &node, properties).await {
                Ok(Some(registry)) => return Ok(registry),
                Ok(None) => {}
                Err(error) => {
                    failure = failure.or(Some(error.context(format!(
                        "Cannot use the schema registry of broker {}",
                        node.id
                    ))))
                }
            }
        }
        if let Some(failure) = failure {
            return Err(failure);
        }
        let brokers = match Box::pin(cluster.describe(true)).await {
            Err(error) if error.is_unsupported() => Vec::new(),
            described => described?.brokers,
        };
        match brokers.iter().find(|broker| broker.is_fenced) {
            Some(broker) => bail!(
                "Broker {} is down, and no other runs a schema registry.",
                broker.broker_id.0
            ),
            None => {
                bail!("No broker runs a schema registry: start Highwater with --schema-registry.")
            }
        }
    }

    async fn of_broker(
        target: &Target,
        cluster: &Cluster,
        node: &NodeInfo,
        properties: &ClientProperties,
    ) -> Result<Option<Box<dyn Registry>>> {
        let names = [&*node.id.to_string()];
        let asked = cluster.describe_configs(ResourceType::Broker, &names, false);
        let configs = timeout(BROKER_TIMEOUT, asked)
            .await
            .context("it does not answer")??;
        let found = configs
            .into_iter()
            .flatten()
            .find(|it| &*it.name == REGISTRY_LISTENERS);
        let Some(listeners) = found
            .and_then(|it| it.value)
            .filter(|it| !it.trim().is_empty())
        else {
            return Ok(None);
        };
        let bootstrap = target.address()?;
        let is_local = bootstrap.split(',').all(|it| {
            it.rsplit_once(':')
                .is_some_and(|(host, _)| is_loopback(host))
        });
        let urls = listeners
            .split(',')
            .map(|it| url_of(it.trim(), &node.host, is_local));
        let urls = urls.collect::<Result<Vec<_>>>()?.join(",");
        let registry: Box<dyn Registry> = Box::new(HttpRegistry::new(&urls, properties)?);
        // Behind a container's or a tunnel's ports, that address can belong to another registry.
        let identity: Value = registry.get("/v1/metadata/id").await?;
        let cluster_id = cluster.metadata(Some(&[])).await?.cluster_id;
        ensure!(
            identity["scope"]["clusters"]["kafka-cluster"].as_str() == cluster_id.as_deref(),
            "from here, {urls} leads to the registry of another cluster"
        );
        Ok(Some(registry))
    }
}

fn ip_of(host: &str) -> Option<IpAddr> {
    host.trim_matches(['[', ']']).parse().ok()
}

fn is_loopback(host: &str) -> bool {
    host == "localhost" || ip_of(host).is_some_and(|it| it.is_loopback())
}

/// The URL of a listener of the broker that advertises `broker_host`. `is_local` says that it runs on this machine.
fn url_of(listener: &str, broker_host: &str, is_local: bool) -> Result<String> {
    let (scheme, address) = listener.split_once("://").unwrap_or(("http", listener));
    let (host, port) = address
        .rsplit_once(':')
        .context("its listener has no port")?;
    ensure!(
        port != "0",
        "it has chosen a free port, which is in its ready line"
    );
    let is_any = host.is_empty() || ip_of(host).is_some_and(|it| it.is_unspecified());
    let host = if is_any || (is_loopback(host) && !is_local) {
        broker_host
    } else {
        host
    };
    Ok(match ip_of(host) {
        Some(IpAddr::V6(ip)) => format!("{scheme}://[{ip}]:{port}"),
        _ => format!("{scheme}://{host}:{port}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_without_an_address_for_clients_is_on_the_host_of_its_broker() {
        for (listener, broker, is_local, url) in [
            ("0.0.0.0:1", "b", true, "http://b:1"),
            ("https://:1", "::2", false, "https://[::2]:1"),
            ("127.0.0.1:1", "b", true, "http://127.0.0.1:1"),
            ("127.0.0.1:1", "b", false, "http://b:1"),
            ("own:1", "b", false, "http://own:1"),
        ] {
            assert_eq!(url_of(listener, broker, is_local).unwrap(), url);
        }
    }
}
