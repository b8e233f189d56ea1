//! Waits on a cluster's simulated time, which passes only inside them.

use std::sync::mpsc;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use super::Cluster;

/// How long anything may take that comes by itself.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);
/// Time for several elections, each of which is due within 1.5 s.
pub(crate) const SEVERAL_ELECTIONS: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a cluster may live on the real clock.
const REAL_LIMIT: Duration = Duration::from_secs(600);

/// A node that retries without a timer stops simulated time, so only the real clock can end its test.
pub(super) struct Watchdog {
    /// Closed after [`REAL_LIMIT`].
    alarm: watch::Receiver<()>,
    _alive: mpsc::Sender<()>,
}

impl Watchdog {
    pub(super) fn start() -> Self {
        let (in_time, alarm) = watch::channel(());
        let (_alive, dropped) = mpsc::channel();
        // A blocking task of the runtime would hold the clock.
        std::thread::spawn(move || {
            let _expired_or_dropped = dropped.recv_timeout(REAL_LIMIT);
            drop(in_time);
        });
        Self { alarm, _alive }
    }
}

impl Cluster {
    #[track_caller]
    fn run_watched<F: Future>(&self, future: F) -> F::Output {
        let mut alarm = self.watchdog.alarm.clone();
        let output = self.runtime.block_on(async {
            tokio::select! {
                output = future => Some(output),
                _ = alarm.changed() => None,
            }
        });
        output.expect("the test is out of real time: a node may be retrying without a timer")
    }

    pub(super) fn now(&self) -> Instant {
        let _entered = self.runtime.enter();
        clock::now()
    }

    /// Runs the nodes until `future` is done, which may itself wait for [`TIMEOUT`].
    #[track_caller]
    pub(crate) fn block_on<F: Future>(&self, future: F) -> F::Output {
        let limited = async { timeout(2 * TIMEOUT, future).await };
        self.run_watched(limited).expect("the call returns")
    }

    /// Lets the nodes do all that they would do in this time.
    #[track_caller]
    pub(crate) fn run_for(&self, time: Duration) {
        self.run_watched(async { sleep(time).await });
    }

    /// Calls something that reads the time.
    pub(crate) fn on_clock<T>(&self, call: impl FnOnce() -> T) -> T {
        let _entered = self.runtime.enter();
        call()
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
