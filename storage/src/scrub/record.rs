//! `scrub-checkpoint` in a log directory: how far the scrub has come, and how often damage was repaired there.
//!
//! The file is not synced. If it is lost or damaged, a new pass begins, and the repairs are counted from 0.
//!
//! ```text
//! repairs COUNT LAST_MS
//! pass BEGAN_MS STEPPED_MS COMPLETED_MS HAS_SKIPPED
//! log TOPIC PARTITION OFFSET END_OFFSET
//! ```

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use highwater_host::clock::{self, Instant};
use parking_lot::Mutex;

use super::pass::Pass;
use crate::checkpoint::{Durability, read_sealed, seal, write_atomically};
use crate::log_dir::LogDir;
use crate::types::TopicPartition;

const SCRUB_CHECKPOINT: &str = "scrub-checkpoint";
/// So many repairs of a directory stay in memory with their offsets.
const KEPT_REPAIRS: usize = 1024;

/// What the file has.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Stored {
    pub(super) repairs: u64,
    pub(super) repaired_ms: i64,
    pub(super) pass: Option<Pass>,
}

impl Stored {
    fn text(&self) -> String {
        let mut lines = vec![format!("repairs {} {}", self.repairs, self.repaired_ms)];
        if let Some(pass) = &self.pass {
            lines.push(format!(
                "pass {} {} {} {}",
                pass.began_ms, pass.stepped_ms, pass.completed_ms, pass.has_skipped
            ));
            lines.extend(pass.log.iter().map(|(name, Range { start, end })| {
                format!("log {} {} {start} {end}", name.topic, name.partition)
            }));
        }
        lines.join("\n")
    }

    fn parse(text: &str) -> Option<Self> {
        let mut stored = Self::default();
        for line in text.lines() {
            match Vec::from_iter(line.split(' '))[..] {
                ["repairs", count, ms] => {
                    (stored.repairs, stored.repaired_ms) = (count.parse().ok()?, ms.parse().ok()?);
                }
                ["pass", began, stepped, completed, has_skipped] => {
                    stored.pass = Some(Pass {
                        began_ms: began.parse().ok()?,
                        stepped_ms: stepped.parse().ok()?,
                        completed_ms: completed.parse().ok()?,
                        has_skipped: has_skipped.parse().ok()?,
                        log: None,
                    });
                }
                ["log", topic, partition, start, end] => {
                    let name = TopicPartition::new(topic, partition.parse().ok()?);
                    stored.pass.as_mut()?.log =
                        Some((name, start.parse().ok()?..end.parse().ok()?));
                }
                _ => return None,
            }
        }
        Some(stored)
    }
}

/// What a log directory knows of its scrub and its repairs.
#[derive(Debug, Default)]
pub(crate) struct ScrubRecord {
    /// Held for moments only.
    pub(super) known: Mutex<Known>,
    /// What was last written. Held while the file is written.
    in_file: Mutex<Stored>,
    /// Of the metadata log, if that is here.
    pub(crate) has_damaged_snapshot: AtomicBool,
}

#[derive(Debug, Default)]
pub(super) struct Known {
    pub(super) stored: Stored,
    /// By the background scrub, since the start.
    pub(super) bytes_read: u64,
    /// The oldest first.
    latest_repairs: VecDeque<(TopicPartition, Range<i64>, Instant)>,
}

impl ScrubRecord {
    pub(crate) fn read(log_dir: &Path) -> Self {
        let read = read_sealed(&log_dir.join(SCRUB_CHECKPOINT), Stored::parse);
        let read = read.inspect_err(|error| tracing::warn!(%error, "the scrub begins anew"));
        let stored = read.ok().flatten().unwrap_or_default();
        Self {
            has_damaged_snapshot: AtomicBool::new(false),
            in_file: Mutex::new(stored.clone()),
            known: Mutex::new(Known {
                stored,
                ..Known::default()
            }),
        }
    }
}

impl LogDir {
    /// Writes `scrub-checkpoint`, unless it is up to date. An error is only logged.
    pub(super) fn save_scrub(&self) {
        let mut in_file = self.scrub.in_file.lock();
        let stored = self.scrub.known.lock().stored.clone();
        if stored == *in_file || self.check_not_gone().is_err() {
            return;
        }
        let text = seal(&stored.text());
        match write_atomically(self.path(), SCRUB_CHECKPOINT, &text, Durability::Cached) {
            Ok(()) => *in_file = stored,
            Err(error) => tracing::warn!(%error, "a restart would forget the scrub's progress"),
        }
    }

    pub(crate) fn note_repair(&self, name: &TopicPartition, offsets: Range<i64>) {
        let mut known = self.scrub.known.lock();
        known.stored.repairs = known.stored.repairs.saturating_add(1);
        known.stored.repaired_ms = clock::now_ms();
        if known.latest_repairs.len() == KEPT_REPAIRS {
            known.latest_repairs.pop_front();
        }
        (known.latest_repairs).push_back((name.clone(), offsets, clock::now()));
        drop(known);
        self.save_scrub();
    }

    pub(crate) fn repairs_of(&self, name: &TopicPartition) -> Vec<(Range<i64>, Duration)> {
        let known = self.scrub.known.lock();
        let own = known.latest_repairs.iter().filter(|(of, ..)| of == name);
        own.map(|(_, offsets, at)| (offsets.clone(), at.elapsed()))
            .collect()
    }
}
