//! Runs all simulated threads on one real thread, in an order that the seed decides.

mod current;
mod executor;
mod queue;
mod thread_locals;
mod world;

pub(crate) use current::{check_progress, is_simulated, wait, with_world};
pub use current::{crash, halt, now_ms, preempt, rng, without_preemption};
pub use executor::{run, try_run};
pub(crate) use queue::{Event, ProcessId};
pub use world::Halt;
