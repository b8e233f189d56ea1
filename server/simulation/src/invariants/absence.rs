//! When a replica on a running broker counts as absent at an election.

use highwater_replication::cluster::directories::LOST_DIRECTORY;
use simulation_machine::now_ms;
use uuid::Uuid;

use crate::settings::Timing;

/// A broker that was hindered needs a session to get through to the controller again, and this much more.
const RECONNECT_MS: u64 = 2000;

/// The controller may not have heard from a broker that had trouble at this time or later.
pub(super) fn recent_ms() -> u64 {
    now_ms().saturating_sub(Timing::of_seed().session_ms + RECONNECT_MS)
}

/// Whether a replica cannot be used. The metadata names its `directory` and says whether that `is_online`, and
/// `offline_ms` is when its log was last seen to be failed or unopened.
///
/// A broker's report that a replica is lost counts only if that has been seen, so a full disk is no excuse.
pub(super) fn is_offline(
    is_online: bool,
    directory: Uuid,
    offline_ms: Option<u64>,
    recent_ms: u64,
) -> bool {
    let is_confirmed = directory != LOST_DIRECTORY || offline_ms.is_some();
    (!is_online && is_confirmed) || offline_ms >= Some(recent_ms)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_replica_that_is_reported_lost_with_a_working_log_is_not_absent() {
        assert!(!is_offline(false, LOST_DIRECTORY, None, 10));
        assert!(is_offline(false, LOST_DIRECTORY, Some(0), 10));
    }

    #[test]
    fn a_missing_directory_and_a_recent_failure_need_no_report() {
        let directory = Uuid::from_u128(1000);
        assert!(is_offline(false, directory, None, 10));
        assert!(is_offline(true, directory, Some(10), 10));
        assert!(!is_offline(true, directory, Some(9), 10));
    }
}
