//! The thread on which this node's broker acts on new metadata. It may wait for the disk, which the controller's thread
//! must not: that one answers the heartbeats of all brokers.

use std::io;
use std::sync::{Arc, mpsc};
use std::thread::JoinHandle;
use std::time::Duration;

use highwater_host::{clock, task};
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use crate::metadata::MetadataPublisher;

/// Responses stop waiting for a broker that has had work and published nothing for this long. The cluster must stay
/// manageable while the disk of the active controller's broker hangs.
const OVERDUE_AFTER: Duration = Duration::from_secs(5);

/// The newest image that the thread has not taken yet, and all that has changed since the last one that it took.
type Waiting = Mutex<Option<(Arc<ClusterImage>, ClusterDelta)>>;

/// The controller thread's handle on the publishing thread.
pub(super) struct Publishing {
    waiting: Arc<Waiting>,
    wake: mpsc::SyncSender<()>,
    /// The offset of the last image that was handed over.
    handed: i64,
    /// The offset of the last image that the thread has published. It is closed when the thread ends.
    published: watch::Receiver<i64>,
    /// Since when the thread has had work and published nothing.
    busy_since: Instant,
    is_overdue: watch::Sender<bool>,
    thread: JoinHandle<()>,
}

impl Publishing {
    /// Starts the thread that passes each handed-over image to `publisher`.
    pub(super) fn start(publisher: Arc<MetadataPublisher>) -> io::Result<Self> {
        let handed = publisher.image().offset();
        let (progress, published) = watch::channel(handed);
        let (wake, woken) = mpsc::sync_channel(1);
        let waiting = Arc::<Waiting>::default();
        let taken = Arc::clone(&waiting);
        let thread = task::spawn_thread("metadata", move || {
            for () in woken {
                let next = taken.lock().take();
                if let Some((image, delta)) = next {
                    publisher.publish(&image, &delta);
                    progress.send_replace(image.offset());
                }
            }
        })?;
        Ok(Self {
            waiting,
            wake,
            handed,
            published,
            busy_since: clock::now(),
            is_overdue: watch::Sender::new(false),
            thread,
        })
    }

    /// A watch of whether the broker has made no progress for [`OVERDUE_AFTER`]. It closes when the publishing stops.
    pub(super) fn is_overdue(&self) -> watch::Receiver<bool> {
        self.is_overdue.subscribe()
    }

    /// Whether a committed metadata image was passed to the publishing thread, and this node's broker has not finished
    /// applying it.
    fn is_busy(&self) -> bool {
        *self.published.borrow() < self.handed
    }

    /// Passes a committed `image` to the thread on which this node's broker applies metadata, without waiting. It
    /// replaces an image that the thread has not taken yet, and their deltas are merged.
    pub(super) fn hand_over(&mut self, image: Arc<ClusterImage>, mut delta: ClusterDelta) {
        if !self.is_busy() {
            self.busy_since = clock::now();
        }
        self.handed = image.offset();
        #[cfg(test)]
        crate::simulated_time::hold_until(&self.published, self.handed);
        let mut waiting = self.waiting.lock();
        if let Some((_, earlier)) = waiting.take() {
            let later = std::mem::replace(&mut delta, earlier);
            delta.merge(later);
        }
        *waiting = Some((image, delta));
        drop(waiting);
        // A full channel means that a wake-up is pending, and `until_ended` reports a closed one.
        let _ = self.wake.try_send(());
    }

    /// Waits until the thread ends, which it does early only if a subscriber panics. While it is polled, it keeps
    /// [`is_overdue`](Self::is_overdue) current. Cancel safe.
    pub(super) async fn until_ended(&mut self) {
        loop {
            let may_fall_due = self.is_busy() && !*self.is_overdue.borrow();
            let is_overdue = tokio::select! {
                biased;
                progress = self.published.changed() => match progress {
                    Ok(()) => false,
                    Err(_) => return,
                },
                () = sleep_until(self.busy_since + OVERDUE_AFTER), if may_fall_due => true,
            };
            self.busy_since = clock::now();
            let set = |was: &mut bool| std::mem::replace(was, is_overdue) != is_overdue;
            self.is_overdue.send_if_modified(set);
        }
    }

    /// Waits until all that was handed over is published. Blocks.
    pub(super) fn stop(self) {
        drop(self.wake);
        if self.thread.join().is_err() {
            tracing::error!("the thread that applies the metadata panicked");
        }
    }
}
