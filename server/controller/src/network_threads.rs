//! Detects that the threads that serve this node's connections are stuck. They append to logs, so a hanging disk can
//! block them all. Raft has a thread of its own, and would go on leading for a controller that answers no broker.

use std::time::Duration;

use highwater_host::clock::{self, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinHandle;

/// How long a probe may wait for a thread: longer than any mere overload, and short enough that an election ends within
/// the brokers' session timeout.
const MAX_WAIT: Duration = Duration::from_secs(2);

pub(crate) struct NetworkThreads {
    runtime: Option<Handle>,
    /// An empty task that was spawned on the threads, and when.
    probe: Option<(JoinHandle<()>, Instant)>,
}

impl NetworkThreads {
    /// Watches the threads of the caller's tokio runtime. A current-thread runtime is not watched, since it runs only
    /// when its owner drives it.
    pub(crate) fn current() -> Self {
        Self {
            runtime: Handle::try_current().ok(),
            probe: None,
        }
    }

    /// The runtime of these threads; `None` if the caller of [`Self::current`] had none.
    pub(crate) fn runtime(&self) -> Option<&Handle> {
        self.runtime.as_ref()
    }

    /// Checks that the network threads run, by an empty probe task. Returns at once unless the probe of an earlier call
    /// has been waiting for [`MAX_WAIT`]; then it waits until the threads run that probe.
    pub(crate) async fn wait_while_stuck(&mut self) {
        if let Some((probe, since)) = &mut self.probe {
            if !probe.is_finished() && since.elapsed() < MAX_WAIT {
                return;
            }
            // The probe fails only when the runtime ends.
            let _ = probe.await;
        }
        let has_threads = |it: &&Handle| it.runtime_flavor() == RuntimeFlavor::MultiThread;
        self.probe =
            (self.runtime().filter(has_threads)).map(|it| (it.spawn(async {}), clock::now()));
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use tokio::runtime::Builder;
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn busy_threads_hold_nobody_up_and_stuck_ones_do() {
        let mut builder = Builder::new_multi_thread();
        let runtime = builder.worker_threads(1).build().expect("a runtime");
        let ((disk, hangs), (began, has_begun)) = (mpsc::channel::<()>(), mpsc::channel());
        runtime.spawn(async move { began.send(()).map(|()| hangs.recv()) });
        let begun = has_begun.recv_timeout(Duration::from_secs(60));
        begun.expect("the thread is taken");
        let mut threads = NetworkThreads {
            runtime: Some(runtime.handle().clone()),
            probe: None,
        };
        for is_stuck in [false, false, true] {
            let waited = timeout(MAX_WAIT * 100, threads.wait_while_stuck()).await;
            assert_eq!(waited.is_err(), is_stuck);
            sleep(MAX_WAIT * 2 / 3).await;
        }
        drop(disk);
        tokio::time::resume();
        let waited = timeout(Duration::from_secs(60), threads.wait_while_stuck()).await;
        waited.expect("the thread runs the probe");
        runtime.shutdown_background();
    }
}
