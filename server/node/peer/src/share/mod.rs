//! What share groups ask of other brokers: their state of the share coordinator, the ends of partitions of the leaders,
//! and room for dead letters. Where the other is this node, that is a plain call.

mod dead_letter_batch;
mod dead_letters;
mod latest_offsets;
mod leader_epochs;
mod persister;
mod state_calls;

pub use dead_letter_batch::{DeadLetter, DeadLetterCause, DeadLetterSource};
pub use dead_letters::{DeadLetterError, DeadLetterWriter};
pub use latest_offsets::{LatestOffsets, end_for_consumers};
pub use leader_epochs::epochs_of_leader;
pub use persister::SharePersister;
