//! What the controller logs about elections that may lose records.
//!
//! It follows the committed metadata, so it sees every such election whichever request or timer made it, and none that
//! was decided but not written.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_replication::cluster::risky_elections::{Risk, RiskyElection, risky_elections};
use highwater_replication::cluster::unclean_recovery::PartitionsByBroker;
use highwater_replication::log_at;
use highwater_storage::TopicPartition;
use parking_lot::Mutex;
use tracing::Level;

use crate::broker_sessions::BrokerSessions;
use crate::handle::ControllerHandle;
use crate::metadata::MetadataSubscriber;

const PARTITIONS_PER_LINE: usize = 100;

/// Subscribes to the committed metadata, to log and count each election that may have lost records. The reported log
/// ends of a partition are forgotten once it has a leader.
pub(super) fn follow(controller: &ControllerHandle, sessions: &Arc<BrokerSessions>) {
    let first = controller.committed().image();
    let previous = Mutex::new(Arc::clone(&first));
    let (quorum, sessions) = (Arc::clone(controller.quorum()), Arc::clone(sessions));
    let subscriber: MetadataSubscriber = Box::new(move |image, delta| {
        let before = std::mem::replace(&mut *previous.lock(), Arc::clone(image));
        let elections = sessions.log_ends().with(image, |recovery| {
            let elections = risky_elections(&before, image, delta, recovery);
            recovery.forget_led(image);
            elections
        });
        // Only the active controller counts, so that the sum over all nodes is right. Kafka does not count the other
        // risks as unclean elections.
        if quorum.is_active() {
            let is_unclean =
                |it: &&RiskyElection| matches!(it.risk, Risk::NotInSync | Risk::BeginsAnew);
            let unclean = elections.iter().filter(is_unclean).count();
            quorum.counters().unclean_elections.add(unclean as u64);
        }
        // Followers log the elections too, since the leader may die between the commit and its own log line.
        let follows = quorum.leader_id().is_some_and(|id| id != quorum.node_id());
        log(if follows { Level::INFO } else { Level::WARN }, elections);
    });
    controller.committed().join(&first, vec![subscriber]);
}

/// Logs partition `elections` that may have lost records. One for which the replicas had reported their log ends gets a
/// line of its own. The others share lines, because the crash of one broker can cause one in each of its partitions.
fn log(level: Level, elections: Vec<RiskyElection>) {
    let mut without_log_ends: BTreeMap<_, Vec<TopicPartition>> = BTreeMap::new();
    for election in elections {
        let Some(log_ends) = election.log_ends else {
            let alike = without_log_ends.entry((election.winner, election.risk));
            alike.or_default().push(election.partition);
            continue;
        };
        log_at!(
            level,
            partition = %election.partition,
            winner = election.winner.0,
            leader_epoch = election.leader_epoch.0,
            log_ends,
            "an election may have lost records: {}",
            election.risk.text()
        );
    }
    for ((winner, risk), partitions) in without_log_ends {
        for partitions in partitions.chunks(PARTITIONS_PER_LINE) {
            log_at!(
                level,
                partitions = %names(partitions),
                winner = winner.0,
                log_ends = "not reported",
                "an election may have lost records: {}",
                risk.text()
            );
        }
    }
}

/// Warns of each broker in `overdue` that elections of leaderless partitions still wait for, because its logs
/// may have more records but are not usable yet. The warning names the command that gives those records up.
pub(super) fn warn_of_overdue(overdue: &PartitionsByBroker) {
    for (broker, partitions) in overdue {
        for partitions in partitions.chunks(PARTITIONS_PER_LINE) {
            tracing::warn!(
                broker_id = broker.0,
                partitions = %names(partitions),
                "elections wait without a limit for a broker whose logs may have more records and are not \
                 usable yet. To elect a leader now and accept the loss of those records, run: highwater \
                 leader-election --bootstrap-server HOST:PORT --election-type unclean --topic TOPIC --partition \
                 PARTITION"
            );
        }
    }
}

/// Tells of each broker in `given_up` that clean elections have stopped waiting for.
pub(super) fn tell_of_given_up(given_up: &PartitionsByBroker) {
    for (broker, partitions) in given_up {
        for partitions in partitions.chunks(PARTITIONS_PER_LINE) {
            tracing::info!(
                broker_id = broker.0,
                partitions = %names(partitions),
                "gave up waiting for a replica: leaders were elected that have every record written with acks=all"
            );
        }
    }
}

/// The names of `partitions`, separated by commas.
fn names(partitions: &[TopicPartition]) -> String {
    let names: Vec<_> = partitions.iter().map(ToString::to_string).collect();
    names.join(",")
}
