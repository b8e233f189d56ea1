//! Parses and writes the reassignment JSON file.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use highwater_cluster_client::admin::TopicPartition;
use serde::Serialize;
use serde_json::Value;

use crate::json;
use crate::lists::{duplicates, joined};

/// The `log_dirs` entry that lets the broker choose the directory.
const ANY: &str = "any";

/// A replica: its broker and its partition, in the order in which they are reported.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Replica {
    pub(super) broker: i32,
    pub(super) partition: TopicPartition,
}

impl Replica {
    pub(super) fn new(partition: TopicPartition, broker: i32) -> Self {
        Replica { broker, partition }
    }
}

impl std::fmt::Display for Replica {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}-{}", self.partition, self.broker)
    }
}

/// Replicas of partitions.
pub(super) type Assignment = BTreeMap<TopicPartition, Vec<i32>>;
/// Directories of replicas.
pub(super) type Directories = BTreeMap<Replica, String>;

/// The new replicas, and the log directories that the file specifies for them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The entries in file order, which may repeat a partition.
    pub(super) entries: Vec<(TopicPartition, Vec<i32>)>,
    pub(super) directories: Directories,
}

/// Reads the file.
///
/// # Errors
/// When the input is invalid. The message is the same as Kafka's.
pub(super) fn parse(text: &str) -> Result<Plan> {
    let document = json::parse(text)?;
    let mut plan = Plan::default();
    if document.get("partitions").is_none() {
        return Ok(plan);
    }
    for entry in json::array(&document, "partitions")? {
        let partition = json::partition(entry)?;
        let replicas = ids(entry)?;
        if entry.get("log_dirs").is_some() {
            let directories = texts(entry, "log_dirs")?;
            ensure!(
                directories.len() == replicas.len(),
                "Size of replicas list {replicas:?} is different from size of log dirs list [{}] for partition \
                     {partition}",
                directories.join(", ")
            );
            for (&broker, directory) in replicas.iter().zip(directories) {
                if directory != ANY {
                    let replica = Replica::new(partition.clone(), broker);
                    plan.directories.insert(replica, directory.to_owned());
                }
            }
        }
        plan.entries.push((partition, replicas));
    }
    Ok(plan)
}

fn ids(entry: &Value) -> Result<Vec<i32>> {
    let ids = json::array(entry, "replicas")?.iter().map(|id| {
        let number = id.as_i64().and_then(|id| i32::try_from(id).ok());
        number.with_context(|| format!("replicas must be integers in {entry}"))
    });
    ids.collect()
}

fn texts<'a>(entry: &'a Value, key: &str) -> Result<Vec<&'a str>> {
    let texts = json::array(entry, key)?.iter().map(|text| {
        let text = text.as_str();
        text.with_context(|| format!("{key} must be strings in {entry}"))
    });
    texts.collect()
}

impl Plan {
    /// Validates the plan, and returns the replicas of each partition.
    ///
    /// # Errors
    /// When the plan is empty or has duplicates. The message is the same as Kafka's.
    pub(super) fn assignment(&self) -> Result<Assignment> {
        if self.entries.is_empty() {
            bail!("Partition reassignment list cannot be empty");
        }
        if self.entries.iter().any(|(_, replicas)| replicas.is_empty()) {
            bail!("Partition replica list cannot be empty");
        }
        let repeated = duplicates(self.entries.iter().map(|(partition, _)| partition));
        ensure!(
            repeated.is_empty(),
            "Partition reassignment contains duplicate topic partitions: {}",
            joined(&repeated)
        );
        let mut repeated = Vec::new();
        for (partition, replicas) in &self.entries {
            let ids = joined(&duplicates(replicas));
            if !ids.is_empty() {
                repeated.push(format!("{partition} contains multiple entries for {ids}"));
            }
        }
        ensure!(
            repeated.is_empty(),
            "Partition replica lists may not contain duplicate entries: {}",
            repeated.join(". ")
        );
        Ok(self.entries.iter().cloned().collect())
    }
}

#[derive(Debug, Serialize)]
struct File<'a> {
    version: i32,
    partitions: Vec<FileEntry<'a>>,
}

#[derive(Debug, Serialize)]
struct FileEntry<'a> {
    topic: &'a str,
    partition: i32,
    replicas: &'a [i32],
    log_dirs: Vec<&'a str>,
}

/// Formats an assignment as a reassignment JSON file.
///
/// # Errors
/// When JSON serialisation fails.
pub(super) fn format(assignment: &Assignment, directories: &Directories) -> Result<String> {
    let partitions = assignment.iter().map(|(partition, replicas)| {
        let directory = |&broker: &i32| {
            let replica = Replica::new(partition.clone(), broker);
            directories.get(&replica).map_or(ANY, String::as_str)
        };
        FileEntry {
            topic: &partition.topic,
            partition: partition.partition,
            replicas,
            log_dirs: replicas.iter().map(directory).collect(),
        }
    });
    let file = File {
        version: 1,
        partitions: partitions.collect(),
    };
    Ok(serde_json::to_string(&file)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TWO: &str = r#"{"version":1,"partitions":[{"topic":"b","partition":1,"replicas":[2,3],"log_dirs":["/x","any"]},{"topic":"a","partition":0,"replicas":[1]}]}"#;

    #[test]
    fn the_file_is_read_and_written() {
        let plan = parse(TWO).expect("parses");
        let replica = Replica::new(TopicPartition::new("b", 1), 2);
        assert_eq!(replica.to_string(), "b-1-2");
        assert_eq!(
            plan.directories,
            BTreeMap::from([(replica, "/x".to_owned())])
        );
        let assignment = plan.assignment().expect("sound");
        assert_eq!(
            format(&assignment, &plan.directories).expect("serializes"),
            r#"{"version":1,"partitions":[{"topic":"a","partition":0,"replicas":[1],"log_dirs":["any"]},{"topic":"b","partition":1,"replicas":[2,3],"log_dirs":["/x","any"]}]}"#
        );
    }

    #[test]
    fn what_cannot_be_carried_out_is_refused() {
        let entry =
            |replicas: &str| format!(r#"{{"topic":"a","partition":0,"replicas":[{replicas}]}}"#);
        let error = |entries: &[String]| {
            let text = format!(r#"{{"partitions":[{}]}}"#, entries.join(","));
            let plan = parse(&text).expect("parses");
            plan.assignment().expect_err("unsound").to_string()
        };
        assert_eq!(error(&[]), "Partition reassignment list cannot be empty");
        assert_eq!(
            error(&[entry("")]),
            "Partition replica list cannot be empty"
        );
        assert_eq!(
            error(&[entry("1"), entry("2")]),
            "Partition reassignment contains duplicate topic partitions: a-0"
        );
        assert_eq!(
            error(&[entry("2,2")]),
            "Partition replica lists may not contain duplicate entries: a-0 contains multiple entries for 2"
        );
        let text =
            r#"{"partitions":[{"topic":"a","partition":0,"replicas":[1,2],"log_dirs":["any"]}]}"#;
        let error = parse(text).expect_err("one directory for two").to_string();
        assert!(
            error.starts_with("Size of replicas list [1, 2] is different"),
            "{error}"
        );
    }
}
