//! Turns the records of a fetch into changes, and hands them to the thread that applies them.

use std::ops::ControlFlow;

use highwater_contents::fetched::replay::{Replay, ReplayError, Step};
use highwater_subjects::{Change, TOPIC};
use kafka_protocol::messages::fetch_response::PartitionData;
use tokio::sync::mpsc;

use crate::failure::{Failure, Result};

/// The bytes of records whose changes are handed over at once. A compressed batch can hold far more.
const CHUNK_BYTES: usize = 128 << 10;

/// Blocks while the receiver is behind.
pub(crate) fn read_changes(
    replay: Replay,
    fetched: &PartitionData,
    sender: &mpsc::Sender<Vec<Change>>,
) -> Result<Step> {
    let (mut chunk, mut chunk_bytes) = (Vec::new(), 0);
    let step = replay.take(fetched, |offset, key, value| {
        match Change::read(key, value) {
            Ok(change) => chunk.push(change),
            Err(it) => tracing::warn!(
                reason = it.to_string(),
                "skipping offset {offset} of {TOPIC}"
            ),
        }
        chunk_bytes += key.len() + value.len();
        if chunk_bytes > CHUNK_BYTES {
            chunk_bytes = 0;
            if sender.blocking_send(std::mem::take(&mut chunk)).is_err() {
                return ControlFlow::Break(());
            }
        }
        ControlFlow::Continue(())
    });
    match step {
        Ok(Step::StartOver) => Ok(Step::StartOver),
        Ok(step) => sender
            .blocking_send(chunk)
            .map(|()| step)
            .map_err(Failure::unusable),
        Err(error @ ReplayError::NoRecords) => Err(Failure::retriable(error)),
        Err(error) => Err(Failure::unusable(error)),
    }
}
