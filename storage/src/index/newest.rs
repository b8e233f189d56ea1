//! The newest entries of a sparse index, which are in memory.

/// Entries that are not in the file yet, after a few that are: readers at the log's end need no page of the file.
#[derive(Debug)]
pub(super) struct Newest<E> {
    entries: Vec<E>,
    /// How many of the first `entries` are in the file.
    written: usize,
}

impl<E: Copy> Newest<E> {
    pub(super) fn new() -> Self {
        Self {
            entries: Vec::new(),
            written: 0,
        }
    }

    /// The entries that are not in the file yet.
    pub(super) fn pending(&self) -> &[E] {
        &self.entries[self.written..]
    }

    /// Adds `entry` as the newest index entry in memory. It counts as not yet written to the file.
    pub(super) fn push(&mut self, entry: E) {
        self.entries.push(entry);
    }

    /// The newest index entry, if any is in memory.
    pub(super) fn last(&self) -> Option<E> {
        self.entries.last().copied()
    }

    /// The last entry for which `is_before` holds. It must hold for a prefix of the entries.
    pub(super) fn last_where(&self, is_before: impl Fn(&E) -> bool) -> Option<E> {
        Some(self.entries[self.entries.partition_point(is_before).checked_sub(1)?])
    }

    /// Records that the first `count` pending entries are in the file now.
    pub(super) fn on_written(&mut self, count: usize) {
        debug_assert!(
            count <= self.pending().len(),
            "more index entries are written than were pending"
        );
        self.written += count;
    }

    /// Drops the entries that are in the file from memory, except for the last `keep`.
    pub(super) fn trim(&mut self, keep: usize) {
        self.entries.drain(..self.written.saturating_sub(keep));
        self.written = self.written.min(keep);
        self.entries.shrink_to(2 * self.entries.len());
    }
}
