//! What `--container` adds to a start, for set-ups that were written for other images of Kafka.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use anyhow::bail;
use highwater_broker::log_dirs::{may_replace_cluster_id, refuse_unsupported};
use highwater_config::{BrokerConfig, DynamicConfig, VARIABLES_WITHOUT_EFFECT};
use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::health::Check;
use super::volumes::use_volumes;

/// Bitnami's variables for the cluster id.
const CLUSTER_ID_VARIABLES: [&str; 2] = ["KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"];
/// The default of Apache Kafka's image, by which nodes without `CLUSTER_ID` form one cluster.
pub(super) const SHARED_CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
/// Where Bitnami's image looks for scripts to run.
const INIT_SCRIPTS: &str = "/docker-entrypoint-initdb.d";

/// Warns of what other images would do and this one does not, and puts the data on a volume.
///
/// # Errors
/// When the data directory belongs to another user, the health check could never pass, or the settings count on
/// ZooKeeper to join this broker with others.
pub(super) fn check(
    config: &DynamicConfig,
    variable: impl Fn(&str) -> Option<String>,
) -> anyhow::Result<()> {
    Check::from_environment()?;
    let idle = VARIABLES_WITHOUT_EFFECT.iter().copied();
    let idle = Vec::from_iter(idle.filter(|name| variable(name).is_some()));
    if !idle.is_empty() {
        tracing::info!(
            "these variables of other Kafka container images have no effect here: {}",
            idle.join(", ")
        );
    }
    let current = config.current();
    let zookeeper = config.static_config().entries().get("zookeeper.connect");
    if zookeeper.is_some_and(|servers| !servers.trim().is_empty()) && !names_controllers(&current) {
        let factor = current.offsets_topic_replication_factor;
        if factor > 1 {
            // Correcting the settings would not open the data of a ZooKeeper broker.
            refuse_unsupported(&current.log_manager().all_dirs())?;
            bail!(
                "zookeeper.connect and offsets.topic.replication.factor={factor} are meant for a cluster of several \
                 brokers, but ZooKeeper is not used, so each would be a cluster of its own. For one cluster, set \
                 controller.quorum.voters (KAFKA_CONTROLLER_QUORUM_VOTERS), process.roles, controller.listener.names \
                 and a controller listener: see docs/from-apache-kafka.md#replace-zookeeper. For a single broker, \
                 set the factor to 1"
            );
        }
        tracing::warn!(
            "ZooKeeper is not used, so this node is a cluster of its own; several brokers need controller.quorum.voters"
        );
    }
    if Path::new(INIT_SCRIPTS).exists() {
        tracing::warn!(
            "the scripts in {INIT_SCRIPTS} are not run; run them in the container's command"
        );
    }
    use_volumes(&current.log_manager().all_dirs())?;
    // With several directories the node may start without one.
    if let [dir] = current.log_dirs.as_slice()
        && let Some(nearest) = dir.ancestors().find(|dir| dir.is_dir())
        && access(nearest, Access::WRITE_OK) == Err(Errno::ACCESS)
    {
        let owner = nearest.metadata()?.uid();
        let user = rustix::process::getuid().as_raw();
        if owner != user {
            bail!(
                "cannot use the data directory {}: Permission denied, as {} belongs to user {owner}: mount a folder of \
                 user {user}, or run the container with --user {owner}",
                dir.display(),
                nearest.display()
            );
        }
    }
    Ok(())
}

fn names_controllers(config: &BrokerConfig) -> bool {
    !config.quorum.voters.is_empty() || !config.quorum.bootstrap_servers.is_empty()
}

/// The cluster id for empty directories when `CLUSTER_ID` gives none. Those of a node that has joined keep theirs.
pub(super) fn cluster_id(
    config: &BrokerConfig,
    variable: impl Fn(&str) -> Option<String>,
) -> Option<String> {
    let given = CLUSTER_ID_VARIABLES
        .into_iter()
        .filter_map(variable)
        .find(|id| !id.is_empty());
    if (config.log_dirs.iter()).any(|dir| dir.join("meta.properties").exists()) {
        return given.filter(|_| may_replace_cluster_id(config));
    }
    given.or_else(|| names_controllers(config).then(|| SHARED_CLUSTER_ID.to_owned()))
}

/// The lines of Apache Kafka's log that Testcontainers and scripts wait for.
pub(super) fn started_lines(config: &BrokerConfig) -> String {
    let id = config.node_id;
    let node = format!("[KafkaRaftServer nodeId={id}] Kafka Server started\n");
    if config.quorum.roles.broker {
        format!(
            "[BrokerLifecycleManager id={id}] Transitioning from RECOVERY to RUNNING.\n[KafkaServer id={id}] started\n{node}"
        )
    } else {
        node
    }
}

#[cfg(test)]
mod tests {
    use highwater_config::StaticConfig;

    use super::*;

    #[test]
    fn only_empty_directories_get_bitnamis_or_the_shared_cluster_id() {
        let dir = tempfile::tempdir().expect("a directory");
        let id = |voters: &str, given: &str| {
            let entries = [
                ("log.dirs", dir.path().to_str().expect("text")),
                ("controller.quorum.voters", voters),
            ];
            let config = StaticConfig::from_entries(entries).expect("entries");
            let config = BrokerConfig::from_static(&config).expect("a configuration");
            cluster_id(&config, |name| {
                (name == "KAFKA_KRAFT_CLUSTER_ID").then(|| given.to_owned())
            })
        };
        assert_eq!(id("", ""), None);
        assert_eq!(id("1@h:1", "").as_deref(), Some(SHARED_CLUSTER_ID));
        assert_eq!(id("1@h:1", "mine").as_deref(), Some("mine"));
        std::fs::write(dir.path().join("meta.properties"), "").expect("written");
        assert_eq!(id("1@h:1", "mine"), None);
    }
}
