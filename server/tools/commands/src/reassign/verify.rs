//! `--verify`: reports the progress of a reassignment.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::io::Write;

use anyhow::Result;
use highwater_cluster_client::admin::{Cluster, KafkaError, TopicPartition};

use super::log_dirs::{ReplicaDirs, replica_dirs};
use super::plan::{Assignment, Plan, Replica};
use super::{generate, throttle};
use crate::lists::joined;
use crate::topics::list_reassignments;

#[derive(Debug, PartialEq, Eq)]
struct State {
    current: Vec<i32>,
    target: Vec<i32>,
    is_done: bool,
}

/// Prints the state of each partition and move. Removes the throttles if nothing is in progress.
pub(super) async fn verify(
    plan: &Plan,
    preserve_throttles: bool,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let under_way = list_reassignments(cluster, None).await?;
    let partitions = plan.entries.iter().map(|(partition, _)| partition);
    let at_rest = partitions.filter(|partition| !under_way.contains_key(partition));
    let topics = at_rest.map(|partition| partition.topic.as_str()).collect();
    let replicas = replicas_of(cluster, topics).await?;
    let mut states = BTreeMap::new();
    for (partition, target) in &plan.entries {
        let (current, is_done) = match under_way.get(partition) {
            Some(reassignment) => (reassignment.replicas.clone(), false),
            None => (replicas.get(partition).cloned().unwrap_or_default(), true),
        };
        let state = State {
            current,
            target: target.clone(),
            is_done,
        };
        states.insert(partition.clone(), state);
    }
    print_states(&states, out)?;
    let replica_dirs = replica_dirs(cluster, plan.directories.keys().cloned()).await?;
    let moves: Vec<_> = plan
        .directories
        .iter()
        .map(|(replica, target)| move_state(replica, target, replica_dirs.get(replica)))
        .collect();
    let lines: Vec<_> = moves.iter().map(|(line, _)| line.as_str()).collect();
    writeln!(out, "{}", lines.join("\n"))?;
    let is_done = under_way.is_empty() && moves.iter().all(|(_, is_done)| *is_done);
    if is_done && !preserve_throttles {
        throttle::clear(cluster, &plan.entries, out).await?;
    }
    Ok(())
}

/// The replicas of the topics' partitions. Omits topics that do not exist.
async fn replicas_of(cluster: &Cluster, topics: BTreeSet<&str>) -> Result<Assignment, KafkaError> {
    let mut replicas = Assignment::new();
    for topic in topics {
        match generate::describe(cluster, &[topic]).await {
            Ok(topics) => replicas.extend(generate::assignment(&topics)),
            Err(error) if error.class == "UnknownTopicOrPartitionException" => {}
            Err(error) => return Err(error),
        }
    }
    Ok(replicas)
}

fn print_states(states: &BTreeMap<TopicPartition, State>, out: &mut dyn Write) -> io::Result<()> {
    writeln!(out, "Status of partition reassignment:")?;
    for (partition, state) in states {
        if !state.is_done {
            writeln!(
                out,
                "Reassignment of partition {partition} is still in progress."
            )?;
        } else if state.current == state.target {
            writeln!(out, "Reassignment of partition {partition} is completed.")?;
        } else {
            writeln!(
                out,
                "There is no active reassignment of partition {partition}, but replica set is {} rather than {}.",
                joined(&state.current),
                joined(&state.target)
            )?;
        }
    }
    Ok(())
}

/// The status line of a move between log directories, and whether the move has finished. As in Kafka, a missing replica
/// counts as unfinished, so the throttles stay.
fn move_state(replica: &Replica, target: &str, place: Option<&ReplicaDirs>) -> (String, bool) {
    let (partition, broker) = (&replica.partition, replica.broker);
    let dirs = place.map(|place| (place.current.as_deref(), place.future.as_deref()));
    let text = match dirs {
        None => format!(
            "Partition {partition} cannot be found in any live log directory on broker {broker}."
        ),
        Some((None, _)) => format!(
            "Partition {partition} is not found in any live log dir on broker {broker}. There is likely an offline \
             log directory on the broker."
        ),
        Some((_, Some(future))) if future == target => {
            format!("Reassignment of replica {replica} is still in progress.")
        }
        Some((_, Some(future))) => format!(
            "Partition {partition} on broker {broker} is being moved to log dir {future} instead of {target}."
        ),
        Some((Some(current), None)) if current == target => {
            format!("Reassignment of replica {replica} completed successfully.")
        }
        Some((Some(current), None)) => format!(
            "Partition {partition} on broker {broker} is not being moved from log dir {current} to {target}."
        ),
    };
    (text, matches!(dirs, Some((Some(_), None))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_state_of_a_partition_is_a_line() {
        let state = |current: &[i32], is_done| State {
            current: current.to_vec(),
            target: vec![2, 3],
            is_done,
        };
        let states = BTreeMap::from([
            (TopicPartition::new("t", 0), state(&[2, 3], true)),
            (TopicPartition::new("t", 1), state(&[1, 2], true)),
            (TopicPartition::new("t", 2), state(&[1, 2, 3], false)),
        ]);
        let mut out = Vec::new();
        print_states(&states, &mut out).expect("written");
        assert_eq!(
            String::from_utf8(out).expect("text"),
            "Status of partition reassignment:\n\
             Reassignment of partition t-0 is completed.\n\
             There is no active reassignment of partition t-1, but replica set is 1,2 rather than 2,3.\n\
             Reassignment of partition t-2 is still in progress.\n"
        );
    }

    #[test]
    fn the_state_of_a_move_is_a_line() {
        let replica = Replica::new(TopicPartition::new("t", 0), 1);
        let state = |current: Option<&str>, future: Option<&str>| {
            let place = ReplicaDirs {
                current: current.map(str::to_owned),
                future: future.map(str::to_owned),
            };
            move_state(&replica, "/b", Some(&place))
        };
        let (text, is_done) = move_state(&replica, "/b", None);
        assert!(text.contains("cannot be found") && !is_done, "{text}");
        let (text, is_done) = state(None, None);
        assert_eq!(
            text,
            "Partition t-0 is not found in any live log dir on broker 1. There is likely an offline log directory on \
             the broker."
        );
        assert!(!is_done);
        let (text, is_done) = state(Some("/a"), Some("/b"));
        assert_eq!(
            (text.as_str(), is_done),
            ("Reassignment of replica t-0-1 is still in progress.", false)
        );
        assert!(!state(Some("/a"), Some("/c")).1);
        assert!(
            state(Some("/b"), None)
                .0
                .ends_with("completed successfully.")
        );
        assert!(
            state(Some("/a"), None)
                .0
                .ends_with("is not being moved from log dir /a to /b.")
        );
    }
}
