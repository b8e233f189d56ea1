//! Limits how many clusters run at once, however many tests do. More of them would keep each other from renewing their
//! short leases, and would need more file descriptors than the 1,024 that a process commonly has.

use parking_lot::{Condvar, Mutex};

const AT_ONCE: usize = 5;

static RUNNING: Mutex<usize> = Mutex::new(0);
static ENDED: Condvar = Condvar::new();

/// A cluster's permission to run.
pub(super) struct Turn(());

impl Turn {
    pub(super) fn wait() -> Self {
        let mut running = RUNNING.lock();
        ENDED.wait_while(&mut running, |running| *running == AT_ONCE);
        *running += 1;
        Self(())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        *RUNNING.lock() -= 1;
        ENDED.notify_one();
    }
}
