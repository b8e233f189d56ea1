//! What suits a node in a container, where nothing else is said.

pub(crate) mod bitnami;
mod confluent_local;
pub(crate) mod data_dir;
mod listeners;
mod secrets;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::bitnami_variables::MOUNTED_VARIABLE;
use crate::environment::environment_properties;
use crate::error::ConfigError;

/// Where a properties file may be mounted: the place of Apache Kafka's image, ours, and Bitnami's.
const FILES: [&str; 4] = [
    "/mnt/shared/config/server.properties",
    "/etc/highwater/server.properties",
    "/bitnami/kafka/config/server.properties",
    "/opt/bitnami/kafka/config/server.properties",
];
/// Every interface: which of them is reached from outside is decided where the container is started.
const HTTP: &str = "0.0.0.0:9644";

/// The properties file that is mounted below `root`, if there is one.
///
/// # Errors
/// [`ConfigError::TwoFiles`]: which of them counts is not to be guessed; [`ConfigError::UnreadableFile`] when it cannot
/// be determined whether one is there: a node that went on would run without what is mounted for it.
pub fn container_file(root: &Path) -> Result<Option<PathBuf>, ConfigError> {
    let mut found = None;
    for file in FILES.map(|file| root.join(file.trim_start_matches('/'))) {
        if is_there(&file)?
            && let Some(first) = found.replace(file.clone())
        {
            return Err(ConfigError::TwoFiles {
                first,
                second: file,
            });
        }
    }
    Ok(found)
}

/// The properties file that another image would take although it is in none of the usual places: that in the folder of
/// Bitnami's `KAFKA_MOUNTED_CONF_DIR`, or that which Apache Kafka's image takes when no variable sets a key.
///
/// # Errors
/// Those of [`container_file`].
pub fn other_container_file(
    root: &Path,
    variables: &[(String, String)],
) -> Result<Option<PathBuf>, ConfigError> {
    let mounted = variables
        .iter()
        .find(|(name, dir)| name == MOUNTED_VARIABLE && !dir.is_empty());
    let has_keys = !environment_properties(variables.iter().cloned()).is_empty();
    let dirs = (mounted.map(|(_, dir)| dir.as_str()).into_iter())
        .chain((!has_keys).then_some("/etc/kafka/docker"));
    for dir in dirs {
        let file = root
            .join(dir.trim_start_matches('/'))
            .join("server.properties");
        if is_there(&file)? {
            return Ok(Some(file));
        }
    }
    Ok(None)
}

/// Whether something is mounted there; a link that leads nowhere counts, so that reading it says so.
fn is_there(file: &Path) -> Result<bool, ConfigError> {
    match file.symlink_metadata() {
        Ok(_) => Ok(true),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => {
            Ok(false)
        }
        Err(error) => Err(ConfigError::UnreadableFile {
            path: file.to_owned(),
            reason: error.to_string(),
        }),
    }
}

/// The entries that a container needs besides the given ones: data on the image's volume, and ports that can be reached
/// from outside of it. Without any word on listeners clients reach the broker as `localhost:9092`, as with Apache
/// Kafka's image; advertised ports are listened on; a given key is left alone.
pub(crate) fn container_defaults(given: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let is_given = |keys: &[&str]| keys.iter().any(|key| given.contains_key(*key));
    let mut defaults = listeners::defaults(given);
    let mut add = |key: &str, value: &str| defaults.insert(key.to_owned(), value.to_owned());
    if !is_given(&["log.dirs", "log.dir"]) {
        add("log.dirs", data_dir::OURS);
    }
    if !is_given(&["http.listeners"]) {
        add("http.listeners", HTTP);
    }
    defaults
}

/// The given entries, completed for this container and its volumes.
pub(crate) fn in_container(
    mut given: BTreeMap<String, String>,
) -> Result<BTreeMap<String, String>, ConfigError> {
    // Compose passes an unset `${VARIABLE}` as empty, and other images take that for absent.
    given.retain(|key, value| {
        !value.is_empty()
            || !["listeners", "advertised.listeners", "log.dirs"].contains(&key.as_str())
    });
    listeners::replace_old_keys(&mut given);
    confluent_local::complete(&mut given);
    let mut entries = container_defaults(&given);
    if let Some(dir) = entries.get_mut("log.dirs") {
        data_dir::find().clone_into(dir);
    }
    entries.extend(given.clone());
    listeners::keep_default_port(&given, &mut entries);
    secrets::resolve(&mut entries, Path::new(secrets::FOLDER))?;
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::data_dir::OURS as DATA;
    use super::*;

    fn defaults(given: &[(&str, &str)]) -> Vec<(String, String)> {
        let given = given.iter().map(|(k, v)| (k.to_string(), v.to_string()));
        container_defaults(&given.collect()).into_iter().collect()
    }

    fn entries(list: &[(&str, &str)]) -> Vec<(String, String)> {
        list.iter()
            .map(|(k, v)| (k.to_string(), v.to_string()))
            .collect()
    }

    #[test]
    fn a_container_without_settings_is_one_broker_that_its_host_reaches() {
        assert_eq!(
            defaults(&[]),
            entries(&[
                ("advertised.listeners", "PLAINTEXT://localhost:9092"),
                ("http.listeners", HTTP),
                ("listeners", "PLAINTEXT://:9092"),
                ("log.dirs", DATA),
            ])
        );
    }

    #[test]
    fn what_is_given_is_left_alone() {
        assert_eq!(
            defaults(&[
                ("listeners", "A://:1"),
                ("log.dir", "/d"),
                ("http.listeners", "")
            ]),
            []
        );
        assert_eq!(
            defaults(&[("advertised.listeners", "PLAINTEXT://h:1")]),
            entries(&[
                ("http.listeners", HTTP),
                ("listeners", "PLAINTEXT://:1"),
                ("log.dirs", DATA)
            ])
        );
        assert_eq!(
            defaults(&[("process.roles", "controller")]),
            entries(&[("http.listeners", HTTP), ("log.dirs", DATA)])
        );
    }

    #[test]
    fn empty_listeners_count_as_absent() {
        let given = entries(&[("listeners", ""), ("advertised.listeners", "A://h:1")]);
        assert_eq!(
            in_container(given.into_iter().collect()).unwrap()["listeners"],
            "A://:1"
        );
    }

    #[test]
    fn a_file_that_may_not_be_looked_at_is_not_taken_for_none() {
        let root = tempfile::tempdir().expect("a directory");
        // Too long a name fails for root too, whom permissions do not stop.
        let unusable = root.path().join("n".repeat(300));
        let error = container_file(&unusable)
            .expect_err("not known")
            .to_string();
        assert!(
            error.starts_with("cannot read the configuration file "),
            "{error}"
        );
        let link = root.path().join("etc/highwater/server.properties");
        std::fs::create_dir_all(link.parent().expect("a folder")).expect("made");
        std::os::unix::fs::symlink("nowhere", &link).expect("linked");
        assert_eq!(container_file(root.path()), Ok(Some(link)));
    }

    #[test]
    fn a_file_is_also_found_where_only_one_image_looks() {
        let root = tempfile::tempdir().expect("a directory");
        let found = |name: &str| {
            let variables = entries(&[(name, "/etc/kafka/docker")]);
            other_container_file(root.path(), &variables)
                .expect("known")
                .is_some()
        };
        assert!(!found("PATH"));
        let dir = root.path().join("etc/kafka/docker");
        std::fs::create_dir_all(&dir).expect("made");
        std::fs::write(dir.join("server.properties"), "").expect("written");
        assert!(found("PATH") && found("KAFKA_MOUNTED_CONF_DIR") && !found("KAFKA_LOG_DIRS"));
    }

    #[test]
    fn a_mounted_file_is_found_and_two_are_refused() {
        let root = tempfile::tempdir().expect("a directory");
        assert_eq!(container_file(root.path()), Ok(None));
        for (index, file) in FILES.iter().enumerate() {
            let path = root.path().join(file.trim_start_matches('/'));
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("made");
            std::fs::write(&path, "node.id=1\n").expect("written");
            let found = container_file(root.path());
            if index == 0 {
                assert_eq!(found, Ok(Some(path)));
            } else {
                let error = found.expect_err("two files").to_string();
                assert!(error.ends_with("are there: mount one of them"), "{error}");
            }
        }
    }
}
