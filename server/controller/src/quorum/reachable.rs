//! Logs when another controller stops or starts answering.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use highwater_replication::log_at;
use highwater_replication::runtime::outage::Outage;
use parking_lot::Mutex;

use super::message::{NO_RIGHT_HINT, OTHER_CLUSTER_HINT};

/// Which controllers answer, so that the log reports it once when it changes. None is known at first. The flag says
/// whether the last failure was a refusal.
#[derive(Clone, Default)]
pub(super) struct Reachable(Arc<Mutex<BTreeMap<String, (Outage, bool)>>>);

impl Reachable {
    /// Followers do not ask, so a failure says nothing about the time long after it.
    const FORGET_AFTER: Duration = Duration::from_secs(10);

    pub(super) fn note(&self, controller: &str, failure: Option<&io::Error>) {
        let mut outages = self.0.lock();
        let is_new = !outages.contains_key(controller);
        let (outage, was_refused) = outages.entry(controller.to_owned()).or_default();
        if let Some(error) = failure {
            // The reason for a refusal is news, also after a silence.
            let is_refused = error.kind() == io::ErrorKind::PermissionDenied;
            let has_changed = std::mem::replace(was_refused, is_refused) != is_refused;
            if has_changed {
                outage.end();
            }
            let now = clock::now();
            outage.expire(Self::FORGET_AFTER, now);
            let level = outage.on_failure(now);
            drop(outages);
            // A controller that is stopping refuses too, which is no reason to warn.
            let hints = [OTHER_CLUSTER_HINT, NO_RIGHT_HINT];
            if has_changed
                && is_refused
                && hints.iter().any(|hint| error.to_string().contains(hint))
            {
                tracing::warn!(%controller, %error, "controller refuses this node");
            } else {
                log_at!(level, %controller, %error, "controller does not answer");
            }
        } else if outage.end() || is_new {
            drop(outages);
            tracing::info!(%controller, "controller answers");
        }
    }
}
