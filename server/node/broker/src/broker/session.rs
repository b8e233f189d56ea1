//! Tells the partitions when the broker's session with the controller ends, and logs what that means for clients.

use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_peer::lifecycle::{BrokerLifecycle, BrokerState};
use tokio::time::sleep_until;

use crate::node::Broker;

/// How often a broker without a session looks for leaders that are cut off.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Reports to partitions until when the controllers cannot have fenced this broker without its knowing.
pub(super) async fn watch_session(broker: Arc<Broker>, lifecycle: Arc<BrokerLifecycle>) {
    if lifecycle.until_running().await.is_err() {
        return;
    }
    let mut session_end = lifecycle.session_end();
    let (mut was_expired, mut was_cut_off) = (false, false);
    loop {
        let now = clock::now();
        let end = session_end.borrow_and_update().unwrap_or(now);
        broker.replicas.context().set_session_end(end);
        let is_expired = end <= now;
        let cut_off = if is_expired {
            broker.replicas.wake_cut_off_leaders()
        } else {
            0
        };
        // A controlled shutdown ends with being fenced.
        if *lifecycle.state().borrow() == BrokerState::Running {
            if std::mem::replace(&mut was_expired, is_expired) != is_expired {
                log_session(is_expired);
            }
            if !std::mem::replace(&mut was_cut_off, cut_off > 0) && cut_off > 0 {
                log_cut_off(cut_off);
            }
        }
        tokio::select! {
            changed = session_end.changed() => if changed.is_err() {
                return;
            },
            () = sleep_until(if is_expired { now + CHECK_INTERVAL } else { end }) => {}
        }
    }
}

fn log_session(is_expired: bool) {
    if is_expired {
        tracing::warn!(
            "this broker is fenced, or no heartbeat was answered for a session timeout: it now leads a partition only \
             while all in-sync followers keep fetching from it"
        );
    } else {
        tracing::info!("this broker's heartbeats are answered again by the controller");
    }
}

fn log_cut_off(partitions: usize) {
    tracing::warn!(
        partitions,
        "this broker hears neither a controller nor the followers that it needs to commit: for these partitions it \
         serves only committed records, and refuses writes with NOT_LEADER_OR_FOLLOWER"
    );
}
