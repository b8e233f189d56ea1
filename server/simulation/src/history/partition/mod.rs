//! One partition of one incarnation of a topic. `state` has what is known; the other files judge a
//! kind of answer each.

mod cleanup;
mod fetch;
mod offsets;
mod produce;
mod state;
#[cfg(test)]
mod tests;

pub(crate) use fetch::{Fetched, FetchedBatch};
pub(crate) use state::{Cleanup, PartitionHistory, Record, RecordId, Sequence};
