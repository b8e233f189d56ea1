//! Logs how many partitions a broker leads, and warns of those that stay without a leader.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_controller::ControllerHandle;
use highwater_host::clock::{self, Instant};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::log_names;
use highwater_storage::{BrokerId, TopicPartition};
use tokio::time::{sleep, sleep_until};

/// Changes of the metadata within this time share one summary.
const GATHER: Duration = Duration::from_secs(1);
/// How many partitions a warning names.
const EXAMPLES: usize = 5;

/// Logs how many partitions this broker leads and follows, and warns of all that have had no leader for `warn_after`.
pub(super) async fn run(controller: ControllerHandle, warn_after: Duration) {
    let mut published = controller.publisher().published_offset();
    let mut roles = Roles::default();
    let mut leaderless = Leaderless::default();
    loop {
        published.mark_unchanged();
        let (current, without_leader) = survey(&controller.image(), controller.broker_id());
        if current != roles {
            roles = current;
            tracing::info!(
                leads = roles.leads,
                follows = roles.follows,
                "the number of partitions that this broker leads or follows has changed"
            );
        }
        let now = clock::now();
        match leaderless
            .update(without_leader, now, warn_after)
            .as_deref()
        {
            None => {}
            Some([]) => {
                tracing::info!("the partitions that had no leader have one again, or were deleted")
            }
            Some(overdue) => {
                let examples = overdue.iter().take(EXAMPLES).map(ToString::to_string);
                tracing::warn!(name: log_names::OUTAGE,
                    partitions = overdue.len(),
                    examples = examples.collect::<Vec<_>>().join(","),
                    "partitions have no leader: waiting for a replica that has all committed records"
                );
            }
        }
        let due = leaderless.next_deadline(now);
        tokio::select! {
            changed = published.changed() => match changed {
                Ok(()) => sleep(GATHER).await,
                Err(_) => return,
            },
            () = sleep_until(due.unwrap_or(now)), if due.is_some() => {}
        }
    }
}

#[derive(Default, PartialEq)]
struct Roles {
    leads: usize,
    follows: usize,
}

/// The roles of a broker, and the cluster's partitions without a leader.
fn survey(image: &ClusterImage, broker: BrokerId) -> (Roles, Vec<TopicPartition>) {
    let (mut roles, mut without_leader) = (Roles::default(), Vec::new());
    for topic in image.topics() {
        for (index, partition) in (0..).zip(&topic.partitions) {
            match partition.leader {
                None => without_leader.push(TopicPartition::new(topic.name.clone(), index)),
                Some(leader) if leader == broker => roles.leads += 1,
                Some(_) => roles.follows += usize::from(partition.replicas.contains(&broker)),
            }
        }
    }
    (roles, without_leader)
}

#[derive(Default)]
struct Leaderless {
    deadlines: BTreeMap<TopicPartition, Instant>,
    overdue: Vec<TopicPartition>,
}

impl Leaderless {
    /// Takes the partitions that have no leader now. Returns those past their deadline, if that list has changed.
    fn update(
        &mut self,
        partitions: Vec<TopicPartition>,
        now: Instant,
        warn_after: Duration,
    ) -> Option<Vec<TopicPartition>> {
        let before = std::mem::take(&mut self.deadlines);
        let mut overdue = Vec::new();
        for partition in partitions {
            let deadline = before.get(&partition).copied().unwrap_or(now + warn_after);
            if deadline <= now {
                overdue.push(partition.clone());
            }
            self.deadlines.insert(partition, deadline);
        }
        (overdue != self.overdue).then(|| {
            self.overdue.clone_from(&overdue);
            overdue
        })
    }

    fn next_deadline(&self, now: Instant) -> Option<Instant> {
        self.deadlines
            .values()
            .copied()
            .filter(|at| *at > now)
            .min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_partition_has_its_own_deadline_and_is_reported_once() {
        let start = clock::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let named = |topics: &str| -> Vec<_> {
            topics
                .split_whitespace()
                .map(|topic| TopicPartition::new(topic, 0))
                .collect()
        };
        let mut leaderless = Leaderless::default();
        for (now, without_leader, reported, next) in [
            (0, "a", None, Some(10)),
            (9, "b", None, Some(19)),
            (12, "a b", None, Some(19)),
            (19, "a b", Some("b"), Some(22)),
            (22, "a b", Some("a b"), None),
            (50, "a b", None, None),
            (51, "", Some(""), None),
        ] {
            let news = leaderless.update(named(without_leader), at(now), Duration::from_secs(10));
            assert_eq!(news, reported.map(named), "at {now}");
            assert_eq!(leaderless.next_deadline(at(now)), next.map(at), "at {now}");
        }
    }
}
