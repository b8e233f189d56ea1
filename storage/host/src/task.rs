//! Runtimes, tasks, threads and blocking work.
//!
//! Tasks are boxed before they are spawned. tokio compiles its task code for each type of future, so sharing one copy
//! keeps the build short.

use std::pin::Pin;
use std::{io, thread};

use tokio::runtime::{Builder, Handle, Runtime};
use tokio::task::JoinHandle;

use crate::{aside, host};

/// Builds a runtime with timers and sockets, whose threads have the host of this thread.
///
/// # Errors
/// When the operating system has no threads or descriptors left.
pub fn build_runtime(builder: &mut Builder) -> io::Result<Runtime> {
    host::with(|host| host.enable_drivers(builder));
    build_inheriting(builder)
}

/// Builds a single-threaded runtime with timers only, which needs no file descriptors.
///
/// # Errors
/// Those of [`build_runtime`].
pub fn build_timer_runtime() -> io::Result<Runtime> {
    build_inheriting(Builder::new_current_thread().enable_time())
}

/// Builds a runtime whose threads get this thread's host, and may use [`aside::run`].
fn build_inheriting(builder: &mut Builder) -> io::Result<Runtime> {
    let inherited = host::current();
    builder
        .on_thread_start(move || {
            aside::IS_OF_OWN_RUNTIME.set(true);
            drop(host::replace(inherited.clone()));
        })
        .build()
}

/// Runs a task on the current runtime. Tasks that end with their owner go into a `JoinSet` of the same runtime.
#[track_caller]
pub fn spawn<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(boxed(task))
}

/// Hides the type of a task that is about to be spawned. tokio's task code, more than a hundred functions, is then
/// compiled once for each result type and not for each caller.
pub fn boxed<'a, T>(
    task: impl Future<Output = T> + Send + 'a,
) -> Pin<Box<dyn Future<Output = T> + Send + 'a>> {
    Box::pin(task)
}

/// Runs work that may wait for the disk where it holds up no task.
#[track_caller]
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> JoinHandle<T> {
    // Boxed for the reason that `boxed` gives.
    let work: Box<dyn FnOnce() -> T + Send> = Box::new(host::inherit(work));
    tokio::task::spawn_blocking(work)
}

/// Starts a named thread that has the host of this thread and, if there is one, its runtime's clock. Unlike with
/// [`spawn_blocking`], a runtime that shuts down does not wait for it.
///
/// # Errors
/// When the operating system has no threads left.
pub fn spawn_thread(
    name: &str,
    work: impl FnOnce() + Send + 'static,
) -> io::Result<thread::JoinHandle<()>> {
    let runtime = Handle::try_current().ok();
    let work: Box<dyn FnOnce() + Send> = Box::new(host::inherit(move || {
        let _entered = runtime.as_ref().map(Handle::enter);
        work();
    }));
    thread::Builder::new().name(name.to_owned()).spawn(work)
}
