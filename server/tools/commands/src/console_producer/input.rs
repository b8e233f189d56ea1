//! Reads and parses the input on a thread of its own, while the main thread sends.

use std::io::Read;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;

use anyhow::{Result, anyhow};
use highwater_cluster_client::producer::Record;
use highwater_json_lines::Contents;
use highwater_json_lines::input::{Format, Pieces};
use tokio::sync::mpsc;

use crate::error::warn;

/// A chunk has the records of one buffer of input, so that the threads do not wake each other for each record.
const CHUNKS_AHEAD: usize = 8;
const MAX_CHUNK_RECORDS: usize = 1024;

pub(super) struct Input {
    /// For error messages.
    pub(super) name: String,
    pub(super) source: Box<dyn Read + Send>,
    pub(super) format: Format,
    pub(super) contents: Option<Contents>,
    pub(super) max_record_bytes: usize,
}

/// An error is the last item.
pub(super) type Chunks = mpsc::Receiver<Result<Vec<Record>>>;

impl Input {
    /// `add_records` receives each piece with the number of its line. The thread is not joined when the tool exits early.
    pub(super) fn read(
        self,
        mut add_records: impl FnMut(u64, &[u8], &mut Vec<Record>) -> Result<()> + Send + 'static,
    ) -> Result<Chunks> {
        let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
        let mut lines = Pieces::new(self.source, self.format, Arc::new(warn))
            .with_contents(self.contents)
            .with_records_up_to(self.max_record_bytes);
        // Returns whether more may follow.
        let mut fill = move |chunk: &mut Vec<Record>| -> Result<bool> {
            let unreadable = |error| anyhow!("Cannot read {}: {error}.", self.name);
            while let Some((number, line)) = lines.read().map_err(unreadable)? {
                add_records(number, line, chunk)?;
                if chunk.len() >= MAX_CHUNK_RECORDS || !lines.is_ready() {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        // The schemas' depth limits assume a stack like the main thread's.
        let thread = std::thread::Builder::new().stack_size(8 << 20);
        let started = thread.spawn(move || {
            loop {
                let mut chunk = Vec::new();
                // A panic must not look like the end of the input.
                let filled = catch_unwind(AssertUnwindSafe(|| fill(&mut chunk)));
                let filled =
                    filled.unwrap_or_else(|_| Err(anyhow!("Reading the input has failed.")));
                if matches!(filled, Ok(false)) && chunk.is_empty() {
                    return Ok(());
                }
                sender.blocking_send(Ok(chunk))?;
                if let Err(error) = filled {
                    return sender.blocking_send(Err(error));
                }
            }
        });
        started.map_err(|error| anyhow!("Cannot start a thread: {error}."))?;
        Ok(receiver)
    }
}
