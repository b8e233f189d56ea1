//! Users, clients and addresses, whose settings are quotas and credentials.

use std::io::Write;

use anyhow::{Result, bail, ensure};
use highwater_cluster::quotas::{
    CONNECTION_CREATION_RATE, CONSUMER_BYTE_RATE, CONTROLLER_MUTATION_RATE, PRODUCER_BYTE_RATE,
    REQUEST_PERCENTAGE,
};
use highwater_cluster::scram::ScramMechanism;
use highwater_cluster_client::admin::Cluster;

use super::entity::{Client, ClientType};
use super::parse::Settings;
use super::{quotas, scram};

const QUOTA_KEYS: [&str; 4] = [
    PRODUCER_BYTE_RATE,
    CONSUMER_BYTE_RATE,
    REQUEST_PERCENTAGE,
    CONTROLLER_MUTATION_RATE,
];

/// Prints quotas. If only users are selected, also prints their SCRAM credentials.
pub(super) async fn describe(
    cluster: &Cluster,
    clients: &[Client],
    out: &mut dyn Write,
) -> Result<()> {
    quotas::describe(cluster, clients, out).await?;
    match clients {
        [user] if user.kind == ClientType::Users && user.name.as_deref() != Some("") => {
            scram::describe(cluster, user.name.as_deref(), out).await
        }
        _ => Ok(()),
    }
}

/// Changes either quotas or credentials.
pub(super) async fn alter(
    cluster: &Cluster,
    clients: &[Client],
    added: &Settings,
    deleted: &[&str],
) -> Result<()> {
    let added_keys: Vec<&str> = added.keys().map(String::as_str).collect();
    match credentials_of(clients, &added_keys, deleted)? {
        Some(user) => scram::alter(cluster, user, added, deleted).await,
        None => quotas::alter(cluster, clients, added, deleted).await,
    }
}

/// The user whose SCRAM credentials the keys change, or `None` if the keys are quotas.
fn credentials_of<'a>(
    clients: &'a [Client],
    added: &[&str],
    deleted: &[&str],
) -> Result<Option<&'a str>> {
    let is_scram = |key: &&str| ScramMechanism::from_name(key).is_some();
    let is_quota = |key: &&str| QUOTA_KEYS.contains(key);
    let check = |known: &dyn Fn(&&str) -> bool, what: &str, of: &str| {
        for (verb, keys) in [("added", added), ("deleted", deleted)] {
            let unexpected: Vec<&str> = keys.iter().copied().filter(|key| !known(key)).collect();
            ensure!(
                unexpected.is_empty(),
                "Only {what} configs can be {verb} for '{of}' using --bootstrap-server. Unexpected config names: {}",
                unexpected.join(",")
            );
        }
        Ok(None)
    };
    let user = match clients {
        [user] if user.kind == ClientType::Users => user.name.as_deref().unwrap_or_default(),
        [ip] if ip.kind == ClientType::Ips => {
            let is_rate = |key: &&str| *key == CONNECTION_CREATION_RATE;
            return check(&is_rate, "connection quota", "ips");
        }
        _ => return check(&is_quota, "quota", "clients"),
    };
    let is_known = |key: &&str| is_quota(key) || is_scram(key);
    check(&is_known, "quota and SCRAM credential", "users")?;
    let keys = [added, deleted].concat();
    if !keys.iter().any(is_scram) {
        Ok(None)
    } else if user.is_empty() {
        bail!(
            "The use of --entity-default or --user-defaults is not allowed with User SCRAM Credentials using \
             --bootstrap-server."
        )
    } else if keys.iter().any(is_quota) {
        bail!(
            "Cannot alter both quota and SCRAM credential configs simultaneously for 'users' using --bootstrap-server."
        )
    } else {
        Ok(Some(user))
    }
}
