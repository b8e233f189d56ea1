//! Reads and parses the input on a thread of its own, while the main thread sends.

use std::fs::File;
use std::io::{self, Seek as _, SeekFrom};
use std::os::fd::AsFd as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use anyhow::{Error, Result, anyhow};
use highwater_cluster_client::producer::Record;
use highwater_contents::json_lines::Survey;
use highwater_contents::json_lines::input::{Format, Piece, Pieces, Reading};
use tokio::sync::mpsc;

/// A chunk has the records of one buffer of input, so that the threads do not wake each other for each record.
const CHUNKS_AHEAD: usize = 8;
const MAX_CHUNK_RECORDS: usize = 1024;

/// From this size on, larger batches are worth the requests that find the topic's limit.
const LARGE_FILE_BYTES: u64 = 1 << 20;

pub(super) struct Input {
    /// For error messages.
    name: String,
    file: File,
    reading: Reading,
    pub(super) survey: Option<Survey>,
}

/// An error is the last item.
pub(super) type Chunks = mpsc::Receiver<Result<Vec<Record>>>;

impl Input {
    /// Opens the file at `path`, or else standard input.
    pub(super) fn open(path: Option<&Path>, reading: Reading) -> Result<Self> {
        let (name, file) = match path {
            Some(path) => (path.display().to_string(), File::open(path)),
            None => ("standard input".to_owned(), standard_input()),
        };
        Ok(Input {
            file: file.map_err(unreadable(&name))?,
            name,
            reading,
            survey: None,
        })
    }

    /// A handle that shares its position with the others.
    pub(super) fn handle(&self) -> Result<File> {
        self.file.try_clone().map_err(unreadable(&self.name))
    }

    fn pieces(&self) -> Result<Pieces> {
        Pieces::new(Box::new(self.handle()?), self.reading).map_err(unreadable(&self.name))
    }

    /// Reads a regular file of text once before the load, so that a refusal leaves nothing behind.
    fn check(&mut self) -> Result<()> {
        let unreadable = unreadable(&self.name);
        let is_text = matches!(self.reading.format, Format::Text | Format::Json);
        if !is_text || !self.file.metadata().map_err(&unreadable)?.is_file() {
            return Ok(());
        }
        let start = self.file.stream_position().map_err(&unreadable)?;
        let (mut pieces, mut survey) = (self.pieces()?, self.survey.take());
        while let Some(piece) = pieces.read().map_err(&unreadable)? {
            if let Some(survey) = &mut survey
                && !survey.check(piece)?
            {
                break;
            }
        }
        self.file.seek(SeekFrom::Start(start)).map_err(unreadable)?;
        Ok(())
    }

    /// `add_records` receives each piece. The thread is not joined when the tool exits early.
    pub(super) fn read(
        mut self,
        mut add_records: impl FnMut(Piece<'_>, &mut Vec<Record>) -> Result<()> + Send + 'static,
    ) -> Result<Chunks> {
        let (sender, receiver) = mpsc::channel(CHUNKS_AHEAD);
        // The schemas' depth limits assume a stack like the main thread's.
        let thread = std::thread::Builder::new().stack_size(8 << 20);
        let started = thread.spawn(move || {
            let mut chunk = Vec::new();
            let read_all = || {
                self.check()?;
                let mut pieces = self.pieces()?;
                while let Some(piece) = pieces.read().map_err(unreadable(&self.name))? {
                    add_records(piece, &mut chunk)?;
                    if chunk.len() >= MAX_CHUNK_RECORDS || !pieces.is_ready() {
                        sender.blocking_send(Ok(std::mem::take(&mut chunk)))?;
                    }
                }
                Ok(())
            };
            // A panic must not look like the end of the input.
            let read = catch_unwind(AssertUnwindSafe(read_all));
            let read = read.unwrap_or_else(|_| Err(anyhow!("Reading the input has failed.")));
            if !chunk.is_empty() {
                sender.blocking_send(Ok(chunk))?;
            }
            read.or_else(|error| sender.blocking_send(Err(error)))
        });
        started.map_err(|error| anyhow!("Cannot start a thread: {error}."))?;
        Ok(receiver)
    }
}

fn standard_input() -> io::Result<File> {
    io::stdin().as_fd().try_clone_to_owned().map(File::from)
}

/// Whether the file at `path`, or else standard input, is a large regular file. [`Input::open`] reports the errors.
pub(super) fn is_large_file(path: Option<&Path>) -> bool {
    let metadata = path.map_or_else(|| standard_input()?.metadata(), Path::metadata);
    metadata.is_ok_and(|it| it.is_file() && it.len() >= LARGE_FILE_BYTES)
}

fn unreadable(name: &str) -> impl Fn(io::Error) -> Error {
    move |error| anyhow!("Cannot read {name}: {error}.")
}
