//! Waiting for the disk in code that a network thread may run.
//!
//! A network thread serves many connections, and all of them stand still while it waits. So before a step that may
//! wait, the thread hands its other tasks to another thread, which becomes the network thread in its place. That takes
//! some tens of microseconds, so it is for rare steps such as a roll, and not for every append.
//!
//! A roll needs the handover because creating files may wait for the disk. A thread also hands over when a partition's
//! lock stays taken for 1 ms; the other producers of that partition then wait without occupying a thread. This way the
//! append itself remains one plain call, the same for coordinators and followers as for producers.
//!
//! Writes of batches and index entries into the page cache stay on the network thread, since a handover costs more than
//! they do. The kernel can still delay those writes.

use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

/// A lock that is held for longer than this is held by somebody who waits for the disk.
pub(crate) const BRIEF_HOLD: Duration = Duration::from_millis(1);

#[cfg(feature = "tokio")]
thread_local! {
    /// Whether this thread is one of a runtime that this crate has built. On other threads tokio may refuse to hand
    /// tasks over, and it refuses by a panic.
    pub(crate) static IS_OF_OWN_RUNTIME: std::cell::Cell<bool> = const { std::cell::Cell::new(false) };
}

/// The threads of this process that are in [`run`].
static WAITING_THREADS: AtomicUsize = AtomicUsize::new(0);

/// Counts a thread in [`WAITING_THREADS`] until it is dropped.
struct Waiting;

impl Waiting {
    fn begin() -> Self {
        WAITING_THREADS.fetch_add(1, Relaxed);
        Self
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        WAITING_THREADS.fetch_sub(1, Relaxed);
    }
}

/// Does `work`, which may wait for the disk, without holding up the other tasks of this thread.
pub fn run<T>(work: impl FnOnce() -> T) -> T {
    let _waiting = Waiting::begin();
    #[cfg(feature = "tokio")]
    {
        use tokio::runtime::{Handle, RuntimeFlavor};
        let has_workers = |runtime: Handle| runtime.runtime_flavor() == RuntimeFlavor::MultiThread;
        if IS_OF_OWN_RUNTIME.get() && Handle::try_current().is_ok_and(has_workers) {
            return tokio::task::block_in_place(work);
        }
    }
    work()
}

/// Takes a lock whose holder may be waiting for the disk.
#[inline]
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    let soon = mutex.try_lock_for(BRIEF_HOLD);
    soon.unwrap_or_else(|| run(|| mutex.lock()))
}

/// Whether `mutex` stays taken for `BRIEF_HOLD`, which this waits to see.
///
/// While no thread is in [`run`], the answer is no without that wait, because callers would queue twice for a lock that
/// is merely busy. If its holder waits for the disk unannounced, the first caller of [`lock`] reveals that.
#[inline]
pub fn is_held_up<T>(mutex: &Mutex<T>) -> bool {
    WAITING_THREADS.load(Relaxed) > 0
        && mutex.is_locked()
        && mutex.try_lock_for(BRIEF_HOLD).is_none()
}

#[cfg(all(test, feature = "tokio"))]
mod tests {
    use std::sync::{Arc, mpsc};

    use tokio::runtime::Builder;

    use super::*;
    use crate::task::build_runtime;

    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn a_lock_is_held_up_once_its_holder_or_a_waiter_has_stepped_aside() {
        let mutex = Mutex::new(());
        assert!(!run(|| is_held_up(&mutex)));
        std::thread::scope(|scope| {
            let _held = mutex.lock();
            assert!(run(|| is_held_up(&mutex)));
            scope.spawn(|| drop(lock(&mutex)));
            let began = crate::clock::now();
            while !is_held_up(&mutex) {
                assert!(began.elapsed() < PATIENCE, "the waiter is not noticed");
                std::thread::yield_now();
            }
        });
    }

    #[test]
    fn the_only_worker_serves_other_tasks_while_one_waits_and_one_wants_its_lock() {
        let runtime = build_runtime(Builder::new_multi_thread().worker_threads(1)).unwrap();
        let (shared, (finish, finished)) = (Arc::new(Mutex::new(0)), mpsc::channel());
        let (tell, told) = mpsc::channel();
        let (held, tell_held) = (Arc::clone(&shared), tell.clone());
        runtime.spawn(async move {
            let mut value = lock(&held);
            tell_held.send(()).unwrap();
            *value = run(|| finished.recv_timeout(PATIENCE).expect("a third task runs"));
        });
        told.recv_timeout(PATIENCE).expect("the lock is taken");
        let waiter = runtime.spawn(async move {
            tell.send(()).unwrap();
            *lock(&shared)
        });
        told.recv_timeout(PATIENCE).expect("a second task runs");
        runtime.spawn(async move { finish.send(7).unwrap() });
        assert_eq!(runtime.block_on(waiter).unwrap(), 7);
    }
}
