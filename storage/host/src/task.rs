//! Runtimes, tasks and blocking work.

use std::io;

use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinHandle;

use crate::host;

/// Builds a runtime with timers and sockets, whose threads have the host of this thread.
///
/// # Errors
/// When the operating system has no threads or descriptors left.
pub fn build_runtime(builder: &mut Builder) -> io::Result<Runtime> {
    let inherited = host::current();
    builder
        .on_thread_start(move || drop(host::replace(inherited.clone())))
        .enable_all()
        .build()
}

/// Runs a task on the current runtime. Tasks that end with their owner go into a `JoinSet` of the same runtime.
#[track_caller]
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(task)
}

/// Runs work that may wait for the disk where it holds up no task.
#[track_caller]
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    // Boxed, so that tokio's task code is compiled once for each result type and not for each caller.
    spawn_boxed(Box::new(host::inherit(work)))
}

#[track_caller]
fn spawn_boxed<T: Send + 'static>(work: Box<dyn FnOnce() -> T + Send>) -> JoinHandle<T> {
    match host::with(|host| host.has_threads()) {
        true => tokio::task::spawn_blocking(work),
        false => tokio::spawn(async move { work() }),
    }
}
