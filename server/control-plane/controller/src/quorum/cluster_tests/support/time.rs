//! Waits on a cluster's simulated time, which passes only inside them.

use std::time::Duration;

use highwater_host::clock::{self, Instant};
use tokio::time::{sleep, timeout};

use super::Cluster;

/// How long anything may take that comes by itself.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// Time for several elections, each of which is due within 1.5 s.
pub(crate) const SEVERAL_ELECTIONS: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

impl Cluster {
    pub(super) fn now(&self) -> Instant {
        let _entered = self.runtime.enter();
        clock::now()
    }

    /// Runs the nodes until `future` is done, which may itself wait for [`TIMEOUT`].
    #[track_caller]
    pub(crate) fn block_on<F: Future>(&self, future: F) -> F::Output {
        let limited = async { timeout(2 * TIMEOUT, future).await };
        self.runtime.block_on(limited).expect("the call returns")
    }

    /// Lets the nodes do all that they would do in this time.
    pub(crate) fn run_for(&self, time: Duration) {
        self.runtime.block_on(async { sleep(time).await });
    }

    /// Waits until something has come by itself.
    #[track_caller]
    pub(crate) fn wait_until(&self, what: &str, mut is_so: impl FnMut() -> bool) {
        let _entered = self.runtime.enter();
        let began = clock::now();
        while !is_so() {
            assert!(began.elapsed() < TIMEOUT, "not within {TIMEOUT:?}: {what}");
            self.run_for(POLL_INTERVAL);
        }
    }

    /// Time for several elections passes without one.
    #[track_caller]
    pub(crate) fn assert_nobody_leads(&self) {
        let end = self.now() + SEVERAL_ELECTIONS;
        while self.now() < end {
            self.run_for(POLL_INTERVAL);
            let active = self.active();
            assert!(active.is_empty(), "{active:?} leads");
        }
    }
}
