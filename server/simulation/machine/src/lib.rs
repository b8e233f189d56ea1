//! Processes, time, network and disks that depend on a seed alone.
//!
//! Inside [`run`], ordinary code runs unchanged, with its threads, locks and tokio runtimes. The functions of libc
//! that start threads, wait, and read clocks or randomness are replaced, so that every thread is a coroutine on the
//! calling thread. Sockets and files are replaced through `highwater_host`.
//!
//! A thread loses control only when it blocks, reads the wall clock or uses the disk. Its process may be paused or
//! killed there, so a lock that processes share must not be held over any of these.
//!
//! # Why this is our own code
//!
//! Nodes have to run as they are shipped, with worker threads, locks and blocking disk calls that interleave. madsim
//! would replace tokio through `cfg`, and turmoil runs only async code and steps every host at each tick. So only the
//! coroutines come from a library, corosensei.
//!
//! turmoil-net and turmoil-fs keep their state in the locals of one thread, and the files of turmoil-fs cannot be
//! memory-mapped. Here, real files play the role of the page cache, and a model tracks what has reached the disk.

#![cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]

pub mod disk;
mod host;
mod libc_overrides;
pub mod network;
mod process;
mod scheduler;

pub use host::Machine;
pub use process::Process;
pub use scheduler::{Halt, crash, halt, now_ms, preempt, rng, run, try_run, without_preemption};
