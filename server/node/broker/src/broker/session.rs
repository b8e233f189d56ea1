//! Tells the partitions when the broker's session with the controller ends, and finds out what that means for clients.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_controller::{is_refusing, processes_gone};
use highwater_host::clock;
use highwater_peer::lifecycle::{BrokerLifecycle, BrokerState};
use highwater_replication::runtime::log_names;
use tokio::sync::watch;
use tokio::time::{sleep, sleep_until, timeout};

use crate::node::Broker;

/// How often a broker without a session looks for leaders that are cut off.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// While such leaders can have successors, the broker sends its clients away for so long...
const CLOSING_TIME: Duration = Duration::from_secs(2);
/// ...and then serves those that have found no other broker for so long.
const SERVING_TIME: Duration = Duration::from_secs(4);
/// For how long the leaders still count as having no successors: nodes that start listen before a controller is elected.
const RETURN_TIME: Duration = Duration::from_secs(15);

/// Follows the session for as long as the broker runs.
pub(super) async fn watch_session(broker: Arc<Broker>, lifecycle: Arc<BrokerLifecycle>) {
    if lifecycle.until_running().await.is_ok() {
        let (is_cut_off, watched) = watch::channel(false);
        tokio::join!(
            report_end(&broker, &lifecycle, is_cut_off),
            send_clients_away(&broker, watched)
        );
    }
}

/// Reports to partitions until when the controllers cannot have replaced this broker without its knowing, and to
/// `is_cut_off` whether any leader is.
async fn report_end(broker: &Broker, lifecycle: &BrokerLifecycle, is_cut_off: watch::Sender<bool>) {
    let (mut session_end, mut outdated_at) = (lifecycle.session_end(), lifecycle.outdated_at());
    let timeout_ms = broker.config.current().broker_session_timeout_ms.into();
    let mut was_expired = false;
    loop {
        let now = clock::now();
        let end = session_end.borrow_and_update().unwrap_or(now);
        let end = end.min(outdated_at.borrow_and_update().unwrap_or(end));
        broker.replicas.context().set_session(end, timeout_ms);
        let is_expired = end <= now;
        let cut_off = if is_expired {
            broker.replicas.wake_cut_off_leaders()
        } else {
            0
        };
        let is_any = cut_off > 0;
        let is_news = is_cut_off.send_if_modified(|was| std::mem::replace(was, is_any) != is_any);
        // A controlled shutdown ends with being fenced.
        if *lifecycle.state().borrow() == BrokerState::Running {
            if std::mem::replace(&mut was_expired, is_expired) != is_expired {
                log_session(is_expired);
            }
            if is_news && is_any {
                log_cut_off(cut_off);
            }
        }
        tokio::select! {
            changed = session_end.changed() => if changed.is_err() {
                return;
            },
            Ok(()) = outdated_at.changed() => {}
            () = sleep_until(if is_expired { now + CHECK_INTERVAL } else { end }) => {}
        }
    }
}

/// While leaders are cut off, has clients look for other leaders from time to time. They would find none if the
/// processes of all other brokers have ended, or those of too many voters.
async fn send_clients_away(broker: &Broker, mut is_cut_off: watch::Receiver<bool>) {
    let mut alone_until = None;
    while is_cut_off.wait_for(|is_cut_off| *is_cut_off).await.is_ok() {
        let (image, own) = (broker.image(), broker.controller.broker_id());
        let others = image.brokers().values().filter(|other| other.id != own);
        let others = Vec::from_iter(others.map(|other| (other.id, other.epoch)));
        let count = others.len();
        let (gone, is_quorum_gone) =
            tokio::join!(processes_gone(&image, others), is_quorum_gone(broker));
        if gone.len() == count || is_quorum_gone {
            alone_until = Some(clock::now() + RETURN_TIME);
        }
        let may_have_successors = alone_until < Some(clock::now()) && *is_cut_off.borrow();
        broker.network.send_clients_away(may_have_successors);
        let is_over = is_cut_off.wait_for(|is_cut_off| !is_cut_off);
        drop(timeout(CLOSING_TIME, is_over).await);
        broker.network.send_clients_away(false);
        sleep(SERVING_TIME).await;
    }
}

async fn is_quorum_gone(broker: &Broker) -> bool {
    let voters = broker.controller.quorum().voters();
    let probes = (voters.iter().filter(|voter| voter.port != 0))
        .map(|voter| is_refusing(&voter.host, voter.port));
    let gone = join_all(probes)
        .await
        .into_iter()
        .filter(|is_gone| *is_gone);
    !voters.is_empty() && gone.count() * 2 >= voters.len()
}

fn log_session(is_expired: bool) {
    if is_expired {
        tracing::warn!(name: log_names::OUTAGE,
            "this broker is fenced, or no heartbeat was answered for a session timeout, or its metadata lacks a change \
             of leader: it now leads a partition only while all in-sync followers keep fetching from it"
        );
    } else {
        tracing::info!("this broker's heartbeats are answered again by the controller");
    }
}

fn log_cut_off(partitions: usize) {
    tracing::warn!(name: log_names::OUTAGE,
        partitions,
        "this broker hears neither a controller nor the followers that it needs to commit: for these partitions it \
         serves only committed records, and refuses writes with NOT_LEADER_OR_FOLLOWER"
    );
}
