//! Whether the threads that serve this node's connections still run. They append to logs, so a disk that hangs can take
//! them all. The consensus has a thread of its own, and would go on leading for a controller that answers no broker.

use std::time::Duration;

use highwater_host::clock::{self, Instant};
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::task::JoinHandle;

/// Longer than the threads are ever merely busy, and short enough that an election ends within the brokers' sessions.
const MAX_WAIT: Duration = Duration::from_secs(2);

pub(crate) struct NetworkThreads {
    runtime: Option<Handle>,
    /// An empty task, and when the threads were given it.
    probe: Option<(JoinHandle<()>, Instant)>,
}

impl NetworkThreads {
    /// Those of the caller's runtime. A runtime without threads of its own runs only when its owner lets it.
    pub(crate) fn current() -> Self {
        let has_threads = |it: &Handle| it.runtime_flavor() == RuntimeFlavor::MultiThread;
        Self {
            runtime: Handle::try_current().ok().filter(has_threads),
            probe: None,
        }
    }

    /// Returns at once, unless the threads have left the probe of an earlier call waiting for too long. Then it returns
    /// when they run again.
    pub(crate) async fn wait_while_stuck(&mut self) {
        if let Some((probe, since)) = &mut self.probe {
            if !probe.is_finished() && since.elapsed() < MAX_WAIT {
                return;
            }
            // It fails only when the runtime ends.
            let _ = probe.await;
        }
        self.probe = (self.runtime.as_ref()).map(|it| (it.spawn(async {}), clock::now()));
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
        has_begun.recv().expect("the thread is taken");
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
        threads.wait_while_stuck().await;
        runtime.shutdown_background();
    }
}
