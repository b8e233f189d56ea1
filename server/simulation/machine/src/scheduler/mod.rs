//! Runs all simulated threads on one real thread, in an order that the seed decides.

mod current;
mod executor;
mod queue;
mod thread_locals;
mod world;

pub use current::{crash, halt, now_ms, preempt, rng};
pub(crate) use current::{is_simulated, wait, with_world};
pub use executor::{run, try_run};
pub(crate) use queue::{Event, ProcessId};
pub use world::Halt;
