//! Flushing many logs side by side.

use std::sync::Arc;

use highwater_host::system::Threads;
use parking_lot::Mutex;

use super::Log;

/// A log with new records takes several fsyncs to flush, and a disk serves many of them at once.
const UNFLUSHED_LOGS_PER_THREAD: usize = 8;

/// Runs `work` for each of `logs`, on more threads the more of them have to wait for the disk. A log has to if its
/// recovery point is below its `flush_offset`.
pub(crate) fn on_flushing_threads(
    logs: &[Arc<Log>],
    flush_offset: impl Fn(&Log) -> i64,
    work: impl Fn(&Log) + Sync,
) {
    let rest = Mutex::new(logs.iter());
    let work = || std::iter::from_fn(|| rest.lock().next()).for_each(|log| work(log));
    let unflushed = logs
        .iter()
        .filter(|log| log.recovery_point() < flush_offset(log));
    let threads = (unflushed.count() / UNFLUSHED_LOGS_PER_THREAD).min(Threads::allowed().per_pool);
    std::thread::scope(|scope| {
        for _ in 1..threads {
            let work = highwater_host::inherit(work);
            if let Err(error) = std::thread::Builder::new().spawn_scoped(scope, work) {
                tracing::warn!(%error, "cannot start another thread; flushing the logs with fewer threads");
                break;
            }
        }
        work();
    });
}
