//! Shows the progress of the moves: a bar on a terminal, and plain lines elsewhere.

use std::io::{self, IsTerminal as _, Write};
use std::time::Duration;

use anyhow::{Error, Result, anyhow};
use tokio::time::Instant;

use super::Move;
use crate::lists::joined;
use crate::table::size;

const BAR_WIDTH: u64 = 20;
/// The longest interval between plain progress lines. A line is also printed whenever a partition has moved.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// An amount of work.
#[derive(Debug, Clone, Copy, Default)]
struct Work {
    partitions: u64,
    bytes: u64,
}

/// The display of one run.
pub(super) struct Progress<'a> {
    out: &'a mut dyn Write,
    is_terminal: bool,
    all: Work,
    done: Work,
    /// When progress was last shown, and how many partitions had moved by then.
    shown: Option<(Instant, u64)>,
}

impl<'a> Progress<'a> {
    pub(super) fn new(moves: &[&Move], out: &'a mut dyn Write) -> Self {
        Progress {
            out,
            is_terminal: io::stdout().is_terminal(),
            all: Work {
                partitions: moves.len() as u64,
                bytes: moves.iter().map(|it| it.bytes_to_copy()).sum(),
            },
            done: Work::default(),
            shown: None,
        }
    }

    pub(super) fn count(&mut self, ended: &Move) {
        self.done.partitions += 1;
        self.done.bytes += ended.bytes_to_copy();
    }

    /// Shows that the running moves have copied `copied` bytes, not counting the `silent` brokers, which did not
    /// answer.
    pub(super) fn show(&mut self, copied: u64, silent: &[i32]) -> Result<()> {
        let done = Work {
            bytes: self.done.bytes + copied,
            ..self.done
        };
        let mut text = line(done, self.all);
        if !silent.is_empty() {
            text += &format!(", no answer from broker {}", joined(silent));
        }
        let is_due =
            |(at, moved): (Instant, u64)| moved < done.partitions || at.elapsed() >= LINE_INTERVAL;
        let written = if self.is_terminal {
            write!(self.out, "\r{} {text}\x1b[K", bar(done, self.all))
        } else if self.shown.is_none_or(is_due) {
            writeln!(self.out, "{text}")
        } else {
            return Ok(());
        };
        self.shown = Some((Instant::now(), done.partitions));
        written.and_then(|()| self.out.flush()).map_err(unwritable)
    }

    /// Ends the bar's line.
    pub(super) fn end(&mut self) -> Result<()> {
        if self.is_terminal && self.shown.is_some() {
            writeln!(self.out)
                .and_then(|()| self.out.flush())
                .map_err(unwritable)?;
        }
        Ok(())
    }
}

/// Turns a write error into a failure. Other tools exit with 0 on a broken pipe, but a rebalance is then unfinished.
pub(super) fn unwritable(error: io::Error) -> Error {
    anyhow!("cannot write: {error}")
}

/// How much of `whole` is done: bytes and partitions count half each, since empty partitions take time too.
fn share(done: Work, all: Work, whole: u64) -> u64 {
    let of_partitions = (whole * done.partitions)
        .checked_div(all.partitions)
        .unwrap_or(whole);
    let of_bytes = (whole * done.bytes)
        .checked_div(all.bytes)
        .unwrap_or(of_partitions);
    of_partitions.midpoint(of_bytes)
}

fn bar(done: Work, all: Work) -> String {
    let filled = "#".repeat(share(done, all, BAR_WIDTH) as usize);
    format!("[{filled:-<0$}]", BAR_WIDTH as usize)
}

fn line(done: Work, all: Work) -> String {
    format!(
        "{:3}% {} of {} partitions, {} of {}",
        share(done, all, 100),
        done.partitions,
        all.partitions,
        size(done.bytes),
        size(all.bytes)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_and_bytes_both_count() {
        let work = |partitions, bytes| Work { partitions, bytes };
        let (done, all) = (work(1, 3 << 20), work(4, 4 << 20));
        assert_eq!(
            line(done, all),
            " 50% 1 of 4 partitions, 3.0 MiB of 4.0 MiB"
        );
        assert_eq!(bar(done, all), "[##########----------]");
        assert_eq!(
            line(work(1, 0), work(4, 0)),
            " 25% 1 of 4 partitions, 0 B of 0 B"
        );
    }
}
