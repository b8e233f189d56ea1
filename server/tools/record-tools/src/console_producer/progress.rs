//! How many records have been written, and the line that shows it on a terminal.

use std::fs::File;
use std::io::{Seek as _, Write as _, stderr};
use std::time::Duration;

use tokio::time::Instant;

const INTERVAL: Duration = Duration::from_millis(200);
const ERASE_LINE: &str = "\x1b[K";

#[derive(Default)]
pub(super) struct Counts {
    /// The records that were taken from the input, and the line of the last one.
    pub(super) taken: u64,
    pub(super) last_line: u64,
    pub(super) written: u64,
    pub(super) failed: u64,
    /// Those of the failed records that may be in the log all the same.
    pub(super) in_doubt: u64,
}

impl Counts {
    pub(super) fn pending(&self) -> u64 {
        self.taken - self.written - self.failed
    }

    pub(super) fn summary(&self) -> String {
        let mut text = format!("{} record(s) were written.", self.written);
        let (refused, unknown) = (self.failed - self.in_doubt, self.in_doubt + self.pending());
        if refused > 0 {
            text += &format!(" {refused} record(s) were not written.");
        }
        if unknown > 0 {
            text += &format!(
                " {unknown} record(s) were not acknowledged, but may have been written: sending them again can cause duplicates."
            );
        }
        text
    }
}

/// The cursor stays at the start of the line, so that a warning replaces it. Like a warning, the line is lost where
/// standard error is gone.
pub(super) struct Progress {
    /// Shares its position with the reader's handle.
    file: File,
    next: Instant,
    is_shown: bool,
}

impl Progress {
    pub(super) fn new(file: File) -> Self {
        Progress {
            file,
            next: Instant::now() + INTERVAL,
            is_shown: false,
        }
    }

    pub(super) fn show(&mut self, counts: &Counts) {
        if Instant::now() >= self.next {
            (self.next, self.is_shown) = (Instant::now() + INTERVAL, true);
            let read = self.percent().map(|it| format!(", {it}% read"));
            let (written, read) = (counts.written, read.unwrap_or_default());
            let _ = write!(stderr(), "{written} records written{read}{ERASE_LINE}\r");
        }
    }

    /// `None` for a pipe.
    fn percent(&self) -> Option<u64> {
        let mut file = &self.file;
        (100 * file.stream_position().ok()?).checked_div(file.metadata().ok()?.len())
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.is_shown {
            let _ = write!(stderr(), "{ERASE_LINE}");
        }
    }
}
