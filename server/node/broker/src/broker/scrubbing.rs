//! Drives the [scrub](Scrub) of a log directory by `log.scrub.interval.ms` as it is at the time.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::DynamicConfig;
use highwater_host::clock;
use highwater_storage::{LogManager, Scrub};
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep;

pub(super) struct Scrubbing {
    /// Used by one run at a time.
    scrub: Mutex<Scrub>,
    /// The interval of the last run, and the rest that it has asked for.
    rest: Mutex<(i64, Duration)>,
    config: Arc<DynamicConfig>,
    config_changed: Arc<Notify>,
}

impl Scrubbing {
    pub(super) fn new(
        scrub: Scrub,
        config: &Arc<DynamicConfig>,
        config_changed: Arc<Notify>,
    ) -> Self {
        let interval_ms = config.current().log_scrub_interval_ms;
        Self {
            scrub: Mutex::new(scrub),
            rest: Mutex::new((interval_ms, Scrub::look_interval(interval_ms))),
            config: Arc::clone(config),
            config_changed,
        }
    }

    /// Waits for the disk.
    pub(super) fn run(&self, logs: &LogManager) {
        let interval_ms = self.config.current().log_scrub_interval_ms;
        let rest = match interval_ms {
            0 => Duration::ZERO,
            _ => self.scrub.lock().run(logs, interval_ms, clock::now_ms()),
        };
        *self.rest.lock() = (interval_ms, rest);
    }

    /// Ends when the next run is due, or the interval has changed.
    pub(super) async fn rest(self: Arc<Self>) {
        let (interval_ms, rest) = *self.rest.lock();
        let changed = async {
            while self.config.current().log_scrub_interval_ms == interval_ms {
                self.config_changed.notified().await;
            }
        };
        tokio::select! {
            () = sleep(rest), if interval_ms > 0 => {}
            () = changed => {}
        }
    }
}
