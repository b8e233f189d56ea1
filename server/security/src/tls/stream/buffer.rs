//! Room for encrypted bytes, borrowed from the thread while a connection is busy.

use std::cell::RefCell;

/// The most that one read or write of a socket moves.
pub(super) const BUFFER_BYTES: usize = 256 * 1024;
/// Up to this much is moved to an allocation of its own size while the connection waits.
const MAX_PARKED_BYTES: usize = 32 * 1024;
const MAX_SPARES: usize = 4;

thread_local! {
    /// Each is `BUFFER_BYTES` long. Reuse saves zeroing them, and they are still in the cache.
    static SPARES: RefCell<Vec<Vec<u8>>> = const { RefCell::new(Vec::new()) };
}

#[derive(Default)]
pub(super) struct Buffer {
    bytes: Vec<u8>,
    start: usize,
    end: usize,
}

impl Buffer {
    pub(super) fn filled(&self) -> &[u8] {
        &self.bytes[self.start..self.end]
    }

    pub(super) fn filled_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..self.end]
    }

    pub(super) fn consume(&mut self, count: usize) {
        self.start += count;
    }

    /// At least `least` bytes behind what is filled.
    pub(super) fn room(&mut self, least: usize) -> &mut [u8] {
        if self.bytes.len() - self.end < least {
            let held = self.filled().len();
            let mut bytes = SPARES
                .with_borrow_mut(Vec::pop)
                .unwrap_or_else(|| vec![0; BUFFER_BYTES]);
            bytes.resize(BUFFER_BYTES.max(held + least), 0);
            bytes[..held].copy_from_slice(self.filled());
            self.move_to(bytes);
        }
        &mut self.bytes[self.end..]
    }

    /// Counts the first bytes of the room as filled.
    pub(super) fn commit(&mut self, count: usize) {
        self.end += count;
    }

    /// Gives the memory back, unless much of it is filled.
    pub(super) fn park(&mut self) {
        let held = self.filled().len();
        if held < self.bytes.len() && held <= MAX_PARKED_BYTES {
            self.move_to(self.filled().to_vec());
        }
    }

    /// `bytes` begins with a copy of what is filled.
    fn move_to(&mut self, bytes: Vec<u8>) {
        (self.start, self.end) = (0, self.end - self.start);
        let old = std::mem::replace(&mut self.bytes, bytes);
        if old.len() == BUFFER_BYTES {
            SPARES.with_borrow_mut(|spares| {
                if spares.len() < MAX_SPARES {
                    spares.push(old);
                }
            });
        }
    }

    #[cfg(test)]
    pub(super) fn capacity(&self) -> usize {
        self.bytes.capacity()
    }
}
