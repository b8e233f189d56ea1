//! What to do about the replicas of a topic. A remedy that gives up a copy or a record is offered only if no running
//! broker can help.

use std::collections::{BTreeMap, BTreeSet};

use highwater_diagnosis::text::shell_word;

use super::{PartitionReplicas, ReplicaReason, ReplicaRole, ReplicaStatus};
use crate::cluster::Cluster;
use crate::finding::Part;
use crate::words::{brokers, ranges};

/// The sentences of a finding.
pub(crate) type Sentences = Vec<(Part, String)>;

/// A replica that a finding is about.
pub(crate) type Troubled<'a> = (&'a PartitionReplicas, &'a ReplicaStatus);

/// The replicas that `partitions` lack, or that have a hindrance.
pub(crate) fn troubled<'a>(partitions: &[&'a PartitionReplicas]) -> Vec<Troubled<'a>> {
    let all = (partitions.iter()).flat_map(|&partition| {
        partition
            .replicas
            .iter()
            .map(move |status| (partition, status))
    });
    let troubled = all.filter(|(partition, status)| match status.role {
        ReplicaRole::Adding | ReplicaRole::Observer => false,
        ReplicaRole::Leader | ReplicaRole::InSync => status.reason.is_some(),
        // Nothing is wrong with a follower that has nobody to follow.
        ReplicaRole::OutOfSync | ReplicaRole::Eligible => {
            status.reason.is_some() || partition.leader.is_some()
        }
    });
    troubled.collect()
}

/// Why these replicas of `topic` are behind, and what cures each reason.
pub(crate) fn by_reason(topic: &str, troubled: &[Troubled<'_>]) -> Sentences {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for &(partition, status) in troubled {
        groups
            .entry(status.reason)
            .or_default()
            .push((partition, status));
    }
    let mut sentences = Sentences::new();
    for (reason, group) in groups {
        // One replica stands for the others of its broker.
        let whys = BTreeMap::from_iter(
            group
                .iter()
                .rev()
                .map(|(_, status)| (status.broker, &status.more.why)),
        );
        let these = brokers(whys.keys());
        match reason {
            None => sentences.push((Part::Reason, format!("Running, but not in sync: {these}."))),
            Some(ReplicaReason::BrokerDown) => {
                sentences.push((Part::Reason, format!("Missing: {these}.")))
            }
            Some(_) => {
                let whys = whys
                    .iter()
                    .map(|(id, why)| format!("The replica on broker {id}: {why}."));
                sentences.extend(whys.map(|why| (Part::Reason, why)));
            }
        }
        sentences.extend(remedy(topic, reason, &these, &group));
    }
    sentences
}

fn remedy(
    topic: &str,
    reason: Option<ReplicaReason>,
    these: &str,
    group: &[Troubled<'_>],
) -> Sentences {
    use ReplicaReason::*;
    let leaders = brokers(&BTreeSet::from_iter(
        group.iter().filter_map(|(partition, _)| partition.leader),
    ));
    let text = match reason {
        Some(BrokerDown) => start(these),
        Some(NoAnswer) => format!(
            "Check the processes of {these}. If they run, ask again from a machine that reaches them."
        ),
        Some(Fenced) => format!(
            "Unless it is restarting, check the network between {these} and the controllers."
        ),
        Some(NoSpace) => format!(
            "Free disk space on {these}: delete a topic or records, lower a retention, or enlarge the disk."
        ),
        Some(DiskHangs | SlowDisk) => format!("Check the disks of {these}."),
        Some(LogFailed) => format!(
            "Mend the disks, and restart {these}, one at a time: a log that has failed stays offline until then."
        ),
        Some(LogUnavailable) => format!("Restore the log directories, and restart {these}."),
        Some(AppendFails) => format!("Read the errors logged by {these}."),
        Some(FetchFails)
            if !leaders.is_empty() && group.iter().all(|(_, status)| !status.more.is_cut_off) =>
        {
            format!("If this lasts, read the errors logged by {leaders}, the leader.")
        }
        Some(FetchFails) if !leaders.is_empty() => format!(
            "Check the network from {these} to {leaders}, and the advertised.listeners of {leaders} for inter.broker.listener.name."
        ),
        Some(Damaged) => return mend(topic, these, group),
        Some(CompactionFails) => format!(
            "Read the errors logged by {these}. Compaction is tried again after a pause, which grows up to an hour."
        ),
        Some(Throttled) => return lift_throttle(topic, group),
        Some(CatchingUp) => format!("Wait for {these} to catch up."),
        Some(Stalled | FetchFails) | None => {
            format!(
                "If this lasts, read the errors logged by {these}, and check the disks and the network there."
            )
        }
    };
    vec![(Part::Remedy, text)]
}

pub(crate) fn start(brokers: &str) -> String {
    format!("Start {brokers}, with the same log directories. Restart a broker that hangs.")
}

fn mend(topic: &str, these: &str, group: &[Troubled<'_>]) -> Sentences {
    let mut group = group.iter();
    let lost = group.find_map(|(it, status)| Some((it.partition, status.more.without_copy?)));
    let Some((partition, offset)) = lost else {
        let text = format!(
            "Check the disks of {these}. The batches are repaired as soon as a replica supplies a sound copy that fits."
        );
        return vec![(Part::Remedy, text)];
    };
    let offer = format!(
        "No replica has a sound copy, so consumers stop there. Check the disks of {these}, and restore the file from a \
         backup. Otherwise this gives those records up:"
    );
    let command = format!(
        "highwater replicas --bootstrap-server HOST:PORT {} --give-up {partition}:{offset}",
        shell_word(topic)
    );
    vec![(Part::GiveUp, offer), (Part::GiveUpCommand, command)]
}

fn lift_throttle(topic: &str, group: &[Troubled<'_>]) -> Sentences {
    let at_follower = group.iter().any(|(_, status)| status.more.is_throttled);
    let mut replicas = group.iter().flat_map(|(partition, _)| &partition.replicas);
    let at_leader =
        replicas.any(|status| status.role == ReplicaRole::Leader && status.more.is_throttled);
    let keys = [(at_leader, "leader"), (at_follower, "follower")].into_iter();
    let keys = keys
        .filter(|(is_set, _)| *is_set)
        .map(|(_, side)| format!("{side}.replication.throttled.replicas"));
    let command = format!(
        "highwater configs --bootstrap-server HOST:PORT --alter --topic {} --delete-config {}",
        shell_word(topic),
        Vec::from_iter(keys).join(",")
    );
    vec![
        (
            Part::Throttle,
            "Unless a reassignment needs the throttle, this removes it:".to_owned(),
        ),
        (Part::ThrottleCommand, command),
    ]
}

/// The ways to let writes through without waiting for the replicas, in `partitions` that are below their minimum.
pub(crate) fn below_minimum(cluster: &Cluster<'_>, partitions: &[&PartitionReplicas]) -> Sentences {
    let mut sentences = Sentences::new();
    let leader = partitions
        .iter()
        .find(|partition| has_successors(partition))
        .and_then(|partition| partition.leader);
    if let Some(leader) = leader.filter(|leader| can_spare(cluster, *leader)) {
        let text = format!(
            "Or stop broker {leader}, so that a follower with all committed records leads. That loses only what was \
             written with acks=1 or acks=0 since the followers fell behind, and partitions of which it has the only \
             complete replica are offline until it is back."
        );
        sentences.push((Part::Remedy, text));
    }
    if partitions.iter().any(|partition| lacks_brokers(partition)) {
        let text =
            "Lowering the topic's min.insync.replicas also lets writes through, with fewer copies.";
        sentences.push((Part::Remedy, text.to_owned()));
    }
    sentences
}

/// Whether `leader` is the only broker that cannot be reached, and the quorum would go on without it.
fn can_spare(cluster: &Cluster<'_>, leader: i32) -> bool {
    let is_another_lost = cluster.partitions.iter().any(|partition| {
        let mut replicas = partition.replicas.iter();
        replicas.any(|status| {
            status.is_down()
                || (status.more.is_cut_off
                    && partition.leader != Some(leader)
                    && status.broker != leader)
        })
    });
    let mut quorums = cluster.reports.iter().map(|report| &report.outages);
    !is_another_lost
        && !quorums.any(|quorum| {
            quorum.lacks_controller || (quorum.voters.len() < 3 && quorum.voters.contains(&leader))
        })
}

/// Whether the followers that cannot fetch from the leader would be enough without it.
fn has_successors(partition: &PartitionReplicas) -> bool {
    let followers = partition.replicas.iter().filter(|status| {
        matches!(status.role, ReplicaRole::OutOfSync | ReplicaRole::Eligible)
            && status.more.is_cut_off
    });
    (followers.clone()).any(|status| status.role == ReplicaRole::Eligible)
        && Some(followers.count()) >= partition.min_insync_replicas
}

/// Whether the leader could take writes, but too few brokers run to meet the minimum.
fn lacks_brokers(partition: &PartitionReplicas) -> bool {
    let mut replicas = partition.replicas.iter();
    let running = (replicas.clone())
        .filter(|status| !status.is_down() && status.role != ReplicaRole::Observer);
    Some(running.count()) < partition.min_insync_replicas
        && replicas.any(|status| status.role == ReplicaRole::Leader && status.reason.is_none())
}

/// Whether only an unclean election can give `partition` a leader while its other brokers stay away.
pub(crate) fn needs_election(partition: &PartitionReplicas) -> bool {
    let mut running = (partition.replicas.iter())
        .filter(|status| !status.is_down() && status.role != ReplicaRole::Observer);
    let has_complete_log = |status: &ReplicaStatus| match status.reason {
        Some(ReplicaReason::LogUnavailable) => false,
        Some(ReplicaReason::LogFailed | ReplicaReason::DiskHangs) if status.more.is_last_known => {
            true
        }
        _ => matches!(status.role, ReplicaRole::InSync | ReplicaRole::Eligible),
    };
    let can_lead = |status: &ReplicaStatus| {
        !matches!(
            status.reason,
            Some(ReplicaReason::LogFailed | ReplicaReason::DiskHangs)
        )
    };
    running.clone().any(can_lead)
        && !running.any(has_complete_log)
        && logs_that_witness_lacks(partition) != Some(0)
}

/// How many more replicas have to run for an election that relies on a witness; `None` if no witness runs.
fn logs_that_witness_lacks(partition: &PartitionReplicas) -> Option<usize> {
    let voters = (partition.replicas.iter()).filter(|status| status.role != ReplicaRole::Observer);
    let (sound, others): (Vec<_>, Vec<_>) = voters.partition(|status| status.reason.is_none());
    let has_witness = sound.iter().any(|status| status.more.is_witness);
    let may_lack = partition.min_insync_replicas?.saturating_sub(1);
    let replicas = sound.len() + others.len();
    let needed = replicas.saturating_sub(may_lack).max(replicas.min(2));
    has_witness.then(|| needed.saturating_sub(sound.len()))
}

/// What those of the leaderless `partitions` wait for in which a replica has crashed with a synced log.
pub(crate) fn of_witnesses(partitions: &[&PartitionReplicas]) -> Sentences {
    let lacking = partitions
        .iter()
        .filter_map(|it| logs_that_witness_lacks(it));
    let sentence = |are_enough| {
        let text = if are_enough {
            "A running replica has crashed, but had synced its log. The controller elects a leader with every record \
             written with acks=all, once it has waited unclean.recovery.timeout.ms for the brokers that are down. If \
             this lasts, read the log of the active controller."
        } else {
            "A running replica has crashed, but had synced its log. Since a restored snapshot of a disk looks the \
             same, the controller elects a leader only once a second replica runs, and fewer than \
             min.insync.replicas replicas are missing."
        };
        (Part::Remedy, text.to_owned())
    };
    let cases = BTreeSet::from_iter(lacking.map(|logs| logs == 0));
    cases.into_iter().map(sentence).collect()
}

/// For a finding that has had no room for all that is affected.
pub(crate) fn again() -> (Part, String) {
    (
        Part::Remedy,
        "Not all partitions are covered here, so run the doctor again afterwards.".to_owned(),
    )
}

/// The unclean election of exactly these partitions.
pub(crate) fn election(topic: &str, numbers: &[i32]) -> Sentences {
    if numbers.is_empty() {
        return Sentences::new();
    }
    let offer = "If those logs are lost for good, this elects the most complete running replica. It loses the \
                 acknowledged records that this replica lacks, which may be all:";
    let command = format!(
        "highwater leader-election --bootstrap-server HOST:PORT --election-type unclean --topic {} --partition {}",
        shell_word(topic),
        ranges(numbers)
    );
    vec![
        (Part::Election, offer.to_owned()),
        (Part::ElectionCommand, command),
    ]
}
