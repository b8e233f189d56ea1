//! Makes sure that the quorum has outlived the start of the command.
//!
//! Brokers call a controller lost only after seconds of silence, and a controller takes as long to notice that it has
//! lost its majority. So their reports alone would call a cluster healthy that has just lost its quorum.

use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster::topic_name::CLUSTER_METADATA_TOPIC;
use highwater_cluster_client::admin::{Direct, requests};
use highwater_diagnosis::outages::Outages;
use highwater_diagnosis::{Query, transport};
use highwater_host::clock;
use tokio::time::sleep;

/// Enough for an election between continents.
const PATIENCE: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(100);
/// Brokers miss a controller just when the voters begin to elect another, so a shorter silence may be a failover.
const FAILOVER: Duration = Duration::from_secs(6);

pub(super) fn may_be_failover(outages: &Outages) -> bool {
    outages.lacks_controller
        && outages
            .silence_ms
            .is_some_and(|ms| Duration::from_millis(ms) < FAILOVER)
}

/// Waits until each broker has a controller again, or has lacked one for too long.
pub(super) async fn await_failover(brokers: &[Direct]) {
    async fn settled(broker: &Direct) {
        while outages(broker).await.as_ref().is_some_and(may_be_failover) {
            sleep(PAUSE).await;
        }
    }
    tokio::select! {
        _ = join_all(brokers.iter().map(settled)) => {}
        () = sleep(FAILOVER) => {}
    }
}

/// Waits for a sign of life, or until the brokers report the loss. DescribeQuorum takes Describe on the cluster, so a
/// caller who `is_restricted` has to do with a broker hearing from the active controller.
pub(super) async fn is_alive(brokers: &[Direct], is_restricted: bool) -> bool {
    tokio::select! {
        () = majority_answers(brokers), if !is_restricted => true,
        is_heard = watch(brokers, is_restricted) => is_heard,
        () = sleep(PATIENCE) => false,
    }
}

/// Returns `false` once all brokers have lost the controller, and `true` once one hears from it, if that `is_enough`.
async fn watch(brokers: &[Direct], is_enough: bool) -> bool {
    let began = clock::now();
    loop {
        sleep(PAUSE).await;
        let waited = began.elapsed();
        let answers = Vec::from_iter(
            join_all(brokers.iter().map(outages))
                .await
                .into_iter()
                .flatten(),
        );
        let is_lost = |answer: &Outages| answer.lacks_controller && !may_be_failover(answer);
        if !answers.is_empty() && answers.iter().all(is_lost) {
            return false;
        }
        let has_heard = |answer: &Outages| {
            !answer.lacks_controller
                && answer
                    .silence_ms
                    .is_none_or(|ms| Duration::from_millis(ms) < waited)
        };
        if is_enough && answers.iter().any(has_heard) {
            return true;
        }
    }
}

/// A broker that has just stopped gives no sign either way.
async fn outages(broker: &Direct) -> Option<Outages> {
    let request = |_| transport::request(&Query::brief(Vec::new()));
    let response = broker.call_unwatched(0..=1, request).await.ok()?;
    Some(transport::report_of(&response).ok()?.outages)
}

async fn majority_answers(brokers: &[Direct]) {
    // A request that waits for a controller holds up its connection.
    let brokers = Vec::from_iter(brokers.iter().map(Direct::another));
    let mut first = None;
    for broker in brokers.iter().cycle() {
        // Each further broker costs a handshake and a login, which take seconds at a distance.
        while let Some(heard) = heard(broker).await {
            // Another leader has another clock, but has had a majority since.
            let (epoch, began_ms) = *first.get_or_insert((heard.epoch, heard.now_ms));
            if heard.epoch > epoch || heard.majority_ms >= began_ms {
                return;
            }
            sleep(PAUSE).await;
        }
        sleep(PAUSE).await;
    }
}

/// Times on the clock of the active controller.
struct Heard {
    epoch: i32,
    now_ms: i64,
    /// Since this time, more than half of the voters have answered.
    majority_ms: i64,
}

/// `None` while no active controller answers.
async fn heard(broker: &Direct) -> Option<Heard> {
    let request = |_| requests::describe_quorum(CLUSTER_METADATA_TOPIC);
    let response = broker.call_unwatched(1..=1, request).await.ok()?;
    let quorum = response.topics.first()?.partitions.first()?;
    let mut times = Vec::from_iter(
        quorum
            .current_voters
            .iter()
            .map(|voter| voter.last_fetch_timestamp),
    );
    times.sort_unstable_by(|one, other| other.cmp(one));
    Some(Heard {
        epoch: quorum.leader_epoch,
        now_ms: *times.first()?,
        majority_ms: times[times.len() / 2],
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_short_silence_may_be_a_failover() {
        for (lacks_controller, silence_ms, expected) in [
            (false, Some(400), false),
            (true, Some(2500), true),
            (true, Some(6000), false),
            (true, None, false),
        ] {
            let outages = Outages {
                lacks_controller,
                silence_ms,
                ..Outages::default()
            };
            assert_eq!(may_be_failover(&outages), expected, "{silence_ms:?}");
        }
    }
}
