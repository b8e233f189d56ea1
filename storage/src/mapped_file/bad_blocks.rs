//! Changing a file that has [blocks which cannot be read](salvage), and getting rid of the filler in its map.
#![deny(unsafe_code)]

use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::atomic::Ordering;

use highwater_host::read_errors::check_intact;
use highwater_host::salvage;

use super::MappedFile;
use crate::errors::{is_out_of_space, is_transient};

/// A block is tried again after so many sweeps, about a minute. The error may have passed, but each try can take seconds.
const SWEEPS_BETWEEN_TRIES: u32 = 12;

impl MappedFile {
    /// Whether filler has taken the place of some bytes, in a map or in the file. Bytes that were checked once may have
    /// changed since then.
    pub(crate) fn has_bad_blocks(&self) -> bool {
        self.marks.has_bad_blocks.load(Ordering::SeqCst)
    }

    pub(crate) fn note_bad_blocks(&self) {
        self.marks.has_bad_blocks.store(true, Ordering::SeqCst);
    }

    /// Runs `change`, a write to `file` from `position` on or a cut there. If that fails because the kernel cannot read
    /// the rest of the block, the block is cleared, and `change` runs again. A file that can be neither read nor written
    /// has [failed as a whole](Self::is_unreadable).
    pub(super) fn change_at<T>(
        &self,
        file: &File,
        position: u64,
        change: impl Fn() -> io::Result<T>,
    ) -> io::Result<T> {
        let shared = self.changing.read();
        let changed = change();
        drop(shared);
        let changed = changed.or_else(|error| {
            if !salvage::is_bad_block(&error) {
                return Err(error);
            }
            // Clearing the last block lengthens the file for a moment, and would cut off an append.
            let _exclusive = self.changing.write();
            if !self.has_bad_blocks() && !salvage::fails_to_read(file, position) {
                return Err(error);
            }
            self.note_bad_blocks();
            salvage::clear_block(file, position)?;
            self.open.map.store(None);
            change()
        });
        changed.inspect_err(|error| {
            if self.has_bad_blocks() && !is_out_of_space(error) && !is_transient(error) {
                self.marks.is_unreadable.store(true, Ordering::SeqCst);
            }
        })
    }

    /// Gives later readers a new map if the present one has filler among these `positions`.
    pub(super) fn forget_filler(&self, positions: Range<usize>) {
        if self.has_bad_blocks()
            && let Some(map) = self.open.map.load_full()
            && check_intact(map.get(positions.start..positions.end.min(map.bytes().len()))).is_err()
        {
            self.open.map.store(None);
        }
    }

    /// The periodic care for bad blocks: has them read again now and then. Returns whether they are new.
    pub(crate) fn sweep_bad_blocks(&self) -> bool {
        if !self.has_bad_blocks() {
            return false;
        }
        let sweeps = self.sweeps_with_bad_blocks.fetch_add(1, Ordering::Relaxed);
        if sweeps == 0 {
            tracing::warn!(file = %self.path().display(), "the disk could not read a part of the file, which counts as damage");
        } else if sweeps.is_multiple_of(SWEEPS_BETWEEN_TRIES) {
            self.forget_filler(0..usize::MAX);
        }
        sweeps == 0
    }
}
