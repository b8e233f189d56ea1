//! Logs when another controller stops or starts answering.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_replication::log_at;
use highwater_replication::runtime::log_names;
use highwater_replication::runtime::outage::Outage;
use parking_lot::Mutex;

use super::message::{NO_RIGHT_HINT, OTHER_CLUSTER_HINT};

/// The outage of each peer, by name, so that a change is logged once and not for every request.
#[derive(Clone, Default)]
pub(super) struct Reachable(Arc<Mutex<BTreeMap<String, PeerOutage>>>);

#[derive(Default)]
struct PeerOutage {
    outage: Outage,
    /// Whether the peer's last failure was a refusal.
    was_refused: bool,
}

impl Reachable {
    /// A failure after this long a pause starts a new outage. A follower rarely calls its peers, so an old failure says
    /// nothing about the time since.
    const FORGET_AFTER: Duration = Duration::from_secs(10);

    /// Records the result of a request to `controller`, `None` for success, and logs when the peer starts or stops
    /// answering.
    pub(super) fn note(&self, controller: &str, failure: Option<&io::Error>) {
        let mut outages = self.0.lock();
        let is_new = !outages.contains_key(controller);
        let PeerOutage {
            outage,
            was_refused,
        } = outages.entry(controller.to_owned()).or_default();
        if let Some(error) = failure {
            // A change between silence and refusal starts a new outage, so that the reason for the refusal is logged.
            let is_refused = error.kind() == io::ErrorKind::PermissionDenied;
            let has_changed = std::mem::replace(was_refused, is_refused) != is_refused;
            if has_changed {
                outage.end();
            }
            let now = clock::now();
            outage.expire(Self::FORGET_AFTER, now);
            let level = outage.on_failure(now);
            drop(outages);
            // Warn only of a wrong cluster id or a missing permission: a controller that is stopping refuses too.
            let hints = [OTHER_CLUSTER_HINT, NO_RIGHT_HINT];
            if has_changed
                && is_refused
                && hints.iter().any(|hint| error.to_string().contains(hint))
            {
                tracing::warn!(%controller, %error, "another controller refuses this node's quorum requests");
            } else {
                log_at!(level, name: log_names::OUTAGE, %controller, %error, "another controller does not answer this node's quorum requests");
            }
        } else if outage.end() || is_new {
            drop(outages);
            tracing::info!(%controller, "another controller answers this node's quorum requests");
        }
    }
}
