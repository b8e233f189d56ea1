//! Refusals that only an operator can end. Many connections meet them again and again, so each is logged now and then.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

use crate::client::ClientError;

const QUIET: Duration = Duration::from_secs(60);
/// The most lines in that time.
const MAX_LINES: usize = 256;

/// When each was logged, by the node's address and the kind of refusal.
static LOGGED: Mutex<BTreeMap<(String, String), Instant>> = Mutex::new(BTreeMap::new());

fn is_news(address: &str, what: &str) -> bool {
    let now = clock::now();
    let mut logged = LOGGED.lock();
    logged.retain(|_, at| now.saturating_duration_since(*at) < QUIET);
    let key = (address.to_owned(), what.to_owned());
    logged.len() < MAX_LINES && !logged.contains_key(&key) && logged.insert(key, now).is_none()
}

pub(crate) fn log_if_refused(error: &ClientError) {
    if let ClientError::Authentication {
        address, reason, ..
    } = error
        && is_news(address, reason)
    {
        tracing::error!("{error}");
    }
}

/// Logs, at most once a minute for a node, that it refused this node's request to `api` for want of a right.
pub fn log_missing_right(address: &str, api: &str) {
    if is_news(address, "ClusterAction") {
        tracing::error!(
            "{address} refuses {api}: the principal that this node connects as lacks ClusterAction on the cluster; add it to super.users on every node"
        );
    }
}
