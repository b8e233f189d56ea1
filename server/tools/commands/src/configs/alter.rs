//! `configs --alter`: changes settings.

use std::io::Write;
use std::path::Path;

use anyhow::{Error, Result, ensure};
use highwater_cluster_client::admin::{Cluster, ConfigChanges, read_properties};

use super::arguments::ConfigsArguments;
use super::clients;
use super::entity::{Entity, EntityType, Whose, singular};
use super::parse::{Settings, check_keys, parse_settings};

/// Sets and deletes the settings that the options name.
pub(super) async fn alter(
    arguments: &ConfigsArguments,
    cluster: &Cluster,
    whose: &Whose,
    out: &mut dyn Write,
) -> Result<()> {
    let added = match (&arguments.add_config, &arguments.add_config_file) {
        (Some(text), _) => parse_settings(text.expose())?,
        (None, Some(file)) => read_settings(file)?,
        (None, None) => Settings::new(),
    };
    let deleted = arguments.delete_config.iter().map(|key| key.trim());
    let deleted: Vec<_> = deleted.filter(|key| !key.is_empty()).collect();
    let (kind, name) = match whose {
        Whose::Resource(entity) => {
            alter_resource(cluster, entity, added, &deleted).await?;
            (entity.kind.name(), &entity.name)
        }
        Whose::Clients(all) => {
            clients::alter(cluster, all, &added, &deleted).await?;
            (all[0].kind.name(), &all[0].name)
        }
    };
    match name.as_deref().unwrap_or_default() {
        "" => writeln!(
            out,
            "Completed updating default config for {kind} in the cluster."
        )?,
        name => writeln!(
            out,
            "Completed updating config for {} {name}.",
            singular(kind)
        )?,
    }
    Ok(())
}

async fn alter_resource(
    cluster: &Cluster,
    entity: &Entity,
    added: Settings,
    deleted: &[&str],
) -> Result<()> {
    let name = entity.name.as_deref().unwrap_or_default();
    if entity.kind == EntityType::BrokerLoggers {
        let loggers = added
            .keys()
            .map(String::as_str)
            .chain(deleted.iter().copied());
        check_loggers(cluster, name, loggers).await?;
    }
    let resource = (name.to_owned(), changes(added, deleted));
    cluster
        .alter_configs(entity.kind.resource_type(), &[resource])
        .await?;
    Ok(())
}

/// Refuses loggers that the broker does not have.
async fn check_loggers(
    cluster: &Cluster,
    broker: &str,
    loggers: impl Iterator<Item = &str>,
) -> Result<()> {
    let kind = EntityType::BrokerLoggers.resource_type();
    let configs = cluster.describe_configs(kind, &[broker], true).await?;
    let known: Vec<_> = configs
        .iter()
        .flatten()
        .map(|config| config.name.as_str())
        .collect();
    let unknown: Vec<_> = loggers.filter(|logger| !known.contains(logger)).collect();
    ensure!(
        unknown.is_empty(),
        "Invalid broker logger(s): {}",
        unknown.join(",")
    );
    Ok(())
}

fn read_settings(file: &Path) -> Result<Settings> {
    let entries = read_properties(file).map_err(Error::msg)?;
    let settings = entries.into_iter().collect();
    check_keys(&settings)?;
    Ok(settings)
}

/// The changes to send: first the added settings, then the deleted ones.
fn changes(added: Settings, deleted: &[&str]) -> ConfigChanges {
    let sets = added.into_iter().map(|(key, value)| (key, Some(value)));
    let deletes = deleted.iter().map(|key| ((*key).to_owned(), None));
    sets.chain(deletes).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_become_operations() {
        let added = Settings::from([("a".to_owned(), "1".to_owned())]);
        assert_eq!(
            changes(added, &["b"]),
            [
                ("a".to_owned(), Some("1".to_owned())),
                ("b".to_owned(), None)
            ]
        );
    }
}
