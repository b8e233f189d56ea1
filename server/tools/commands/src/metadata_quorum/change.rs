//! Adds voters to the controller quorum and removes them.

use std::io::Write;
use std::path::Path;

use anyhow::{Context as _, Error, Result, anyhow, ensure};
use highwater_cluster_client::admin::{ClientProperties, Cluster, KafkaError};
use highwater_storage::types::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::add_raft_voter_request::Listener;
use kafka_protocol::messages::{AddRaftVoterRequest, RemoveRaftVoterRequest};
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::print::bracketed;
use crate::cluster_tool::unregister_controller;

/// How long the quorum may take.
const TIMEOUT_MS: i32 = 60_000;
/// Where a node keeps its directory's id.
const META_PROPERTIES: &str = "meta.properties";

/// Adds the controller that `properties` configure to the voters.
pub(super) async fn add(
    cluster: &Cluster,
    properties: Option<&ClientProperties>,
    dry_run: bool,
    out: &mut dyn Write,
) -> Result<()> {
    let properties = properties.context(
        "You must supply the configuration file of the controller you are adding when using add-controller.",
    )?;
    let id = controller_id(properties)?;
    let directory_id = directory_id(metadata_directory(properties)?)?;
    let endpoints = endpoints(properties)?;
    if !dry_run {
        let listeners = endpoints.iter().map(|(name, host, port)| {
            Listener::default()
                .with_name(StrBytes::from_string(name.clone()))
                .with_host(StrBytes::from_string(host.clone()))
                .with_port(*port)
        });
        let request = AddRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_timeout_ms(TIMEOUT_MS)
            .with_voter_id(id)
            .with_voter_directory_id(directory_id)
            .with_listeners(listeners.collect());
        let response = cluster.call_controller("addRaftVoter", &request).await?;
        KafkaError::check(response.error_code, response.error_message.as_deref())?;
    }
    let endpoints: Vec<_> = endpoints
        .iter()
        .map(|(name, host, port)| format!("{name}://{}:{port}", bracketed(host)))
        .collect();
    writeln!(
        out,
        "{} controller {id} with directory id {} and endpoints: {}",
        if dry_run {
            "DRY RUN of adding"
        } else {
            "Added"
        },
        TopicId(directory_id),
        endpoints.join(", ")
    )?;
    Ok(())
}

/// Removes the controller from the voters. With `unregister`, also removes its registration.
pub(super) async fn remove(
    cluster: &Cluster,
    id: i32,
    directory_id: &str,
    unregister: bool,
    dry_run: bool,
    out: &mut dyn Write,
) -> Result<()> {
    ensure!(id >= 0, "Invalid negative --controller-id: {id}");
    let directory: TopicId = directory_id.trim().parse().map_err(|_| {
        anyhow!(
            "Failed to parse --controller-directory-id: {directory_id} is not 16 bytes in URL-safe base64"
)
    })?;
    if !dry_run {
        let request = RemoveRaftVoterRequest::default()
            .with_cluster_id(None)
            .with_voter_id(id)
            .with_voter_directory_id(directory.0);
        let response = cluster.call_controller("removeRaftVoter", &request).await;
        let removed =
            response.and_then(|it| KafkaError::check(it.error_code, it.error_message.as_deref()));
        let is_no_voter =
            |error: &KafkaError| error.is_unsupported() || error.is(ResponseError::VoterNotFound);
        removed.map_err(|error| {
            if unregister && is_no_voter(&error) {
                still_registered("remove KRaft voter", id, &error)
            } else {
                error.into()
            }
        })?;
    }
    writeln!(
        out,
        "{} KRaft controller {id} with directory id {directory}",
        if dry_run {
            "DRY RUN of removing"
        } else {
            "Removed"
        }
    )?;
    if unregister && dry_run {
        writeln!(out, "DRY RUN of unregistering KRaft controller {id}")?;
    } else if unregister {
        let unregistered = unregister_controller(cluster, id).await;
        unregistered.map_err(|error| still_registered("unregister controller", id, &error))?;
        writeln!(out, "Unregistered KRaft controller {id}")?;
    }
    Ok(())
}

fn still_registered(step: &str, id: i32, error: &KafkaError) -> Error {
    anyhow!(
        "Failed to {step} {id}: {}. To unregister the controller from the cluster, run \
         `kafka-cluster.sh unregister-controller --id {id}`.",
        error.message
    )
}

fn invalid(what: &str) -> Error {
    anyhow!("{what}. Is this a valid controller configuration file?")
}

fn controller_id(properties: &ClientProperties) -> Result<i32> {
    let id = properties
        .get("node.id")
        .ok_or_else(|| invalid("node.id not found in configuration file"))?;
    let id: i32 = id
        .parse()
        .map_err(|_| invalid("node.id was not a number in configuration file"))?;
    if id < 0 {
        return Err(invalid("node.id was negative in configuration file"));
    }
    let roles = properties.get("process.roles").unwrap_or_default();
    if roles.split(',').any(|role| role.trim() == "controller") {
        Ok(id)
    } else {
        Err(invalid(
            "process.roles did not contain 'controller' in configuration file",
        ))
    }
}

fn metadata_directory(properties: &ClientProperties) -> Result<&Path> {
    let dir = properties.get("metadata.log.dir").or_else(|| {
        let dirs = properties.get("log.dirs")?;
        dirs.split(',').next().map(str::trim)
    });
    dir.filter(|dir| !dir.is_empty())
        .map(Path::new)
        .ok_or_else(|| invalid("Neither metadata.log.dir nor log.dirs were found"))
}

fn directory_id(directory: &Path) -> Result<Uuid> {
    let file = directory.join(META_PROPERTIES);
    let display = directory.display();
    let text = std::fs::read(&file)
        .map_err(|error| anyhow!("Unable to read meta.properties from {display}: {error}"))?;
    let entries = highwater_config::parse_properties(&text)
        .map_err(|(line, reason)| anyhow!("{}: line {line}: {reason}", file.display()))?;
    let mut entries = entries.into_iter();
    let TopicId(id) = entries
        .find(|(key, _)| key == "directory.id")
        .and_then(|(_, id)| id.trim().parse().ok())
        .with_context(|| format!("No directory id found in {display}"))?;
    Ok(id)
}

/// The listeners for controllers: name, host and port, as advertised.
fn endpoints(properties: &ClientProperties) -> Result<Vec<(String, String, u16)>> {
    let names = properties
        .get("controller.listener.names")
        .ok_or_else(|| invalid("controller.listener.names was not found"))?;
    let listeners = properties.get("listeners").unwrap_or_default();
    let advertised = properties.get("advertised.listeners").unwrap_or_default();
    // `advertised.listeners` takes precedence over `listeners`.
    let all = || advertised.split(',').chain(listeners.split(','));
    let endpoints = names.split(',').map(str::trim).map(|name| {
        let mut found = all().filter_map(|listener| listener.trim().split_once("://"));
        let address = found
            .find(|(listener, _)| listener.eq_ignore_ascii_case(name))
            .and_then(|(_, address)| address.rsplit_once(':'));
        let endpoint = address.and_then(|(host, port)| {
            let host = host.trim_start_matches('[').trim_end_matches(']');
            let host = if host.is_empty() { "localhost" } else { host };
            Some((
                name.to_ascii_uppercase(),
                host.to_owned(),
                port.parse().ok()?,
            ))
        });
        endpoint.with_context(|| {
            format!("Cannot find information about controller listener name: {name}")
        })
    });
    endpoints.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(entries: &[(&str, &str)]) -> ClientProperties {
        let mut properties = ClientProperties::default();
        for (key, value) in entries {
            properties.set(key, value);
        }
        properties
    }

    #[test]
    fn the_controller_is_read_from_its_properties() {
        let properties = properties(&[
            ("node.id", "7"),
            ("process.roles", "broker,controller"),
            ("log.dirs", "/a,/b"),
            ("controller.listener.names", "CONTROLLER"),
            ("listeners", "PLAINTEXT://:9092,CONTROLLER://[::1]:9093"),
        ]);
        assert_eq!(controller_id(&properties).expect("an id"), 7);
        assert_eq!(
            metadata_directory(&properties).expect("a dir"),
            Path::new("/a")
        );
        let spaced = self::properties(&[("log.dirs", " /a , /b")]);
        assert_eq!(metadata_directory(&spaced).expect("a dir"), Path::new("/a"));
        let endpoint = ("CONTROLLER".to_owned(), "::1".to_owned(), 9093);
        assert_eq!(endpoints(&properties).expect("endpoints"), [endpoint]);
    }

    #[test]
    fn what_is_missing_is_named() {
        let error = |entries: &[(&str, &str)]| {
            let error = controller_id(&properties(entries)).expect_err("not a controller");
            error.to_string()
        };
        assert!(error(&[]).starts_with("node.id not found"));
        assert!(error(&[("node.id", "-1")]).starts_with("node.id was negative"));
        assert!(error(&[("node.id", "1")]).starts_with("process.roles did not contain"));
        assert!(metadata_directory(&properties(&[])).is_err());
        let error = endpoints(&properties(&[("controller.listener.names", "C")]));
        assert_eq!(
            error.expect_err("no listener").to_string(),
            "Cannot find information about controller listener name: C"
        );
    }

    #[test]
    fn the_directory_id_is_in_meta_properties() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join(META_PROPERTIES);
        std::fs::write(&file, "version=1\ndirectory.id=AAAAAAAAAAAAAAAAAAAAAQ\n").expect("written");
        assert_eq!(
            directory_id(folder.path()).expect("an id"),
            Uuid::from_u128(1)
        );
        std::fs::write(&file, "version=1\n").expect("written");
        assert!(directory_id(folder.path()).is_err());
    }
}
