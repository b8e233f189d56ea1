//! The gate that every decoder passes, so that together they stay within their share of the memory.
//!
//! A decoder keeps a window of what it has put out. Small ones pass at once: a thread has one at a time. The others are
//! of two kinds with a limit each, so that the windows of ordinary producers never wait behind the largest. A decoder
//! passes while its kind is below the limit, whatever its own size, so none waits for ever.

use std::cell::Cell;
use std::marker::PhantomData;

use parking_lot::{Condvar, Mutex};

/// A decoder up to this size is not counted.
pub(super) const SMALL_BYTES: usize = 1 << 20;
/// The most that a client with default settings needs: an lz4 frame with its largest blocks.
const ORDINARY_BYTES: usize = 4 << 20;

/// Memory is the process's, and so is the gate.
static GATE: Gate = Gate::new(32 << 20);

thread_local! {
    static HAS_TURN: Cell<bool> = const { Cell::new(false) };
}

/// Lets the decoders of this process hold `max_bytes` together, and one more of each kind.
#[doc(hidden)]
pub fn limit_decoders(max_bytes: usize) {
    GATE.state.lock().limit = (max_bytes / 2).max(1);
    GATE.freed.notify_all();
}

struct Gate {
    state: Mutex<State>,
    freed: Condvar,
}

struct State {
    /// Of each kind.
    limit: usize,
    taken: [usize; 2],
}

impl Gate {
    const fn new(limit: usize) -> Self {
        let taken = [0; 2];
        Gate {
            state: Mutex::new(State { limit, taken }),
            freed: Condvar::new(),
        }
    }

    fn pass(&'static self, bytes: usize, may_wait: bool) -> Option<Turn> {
        // A thread that waited with a turn could be waiting for itself.
        if bytes <= SMALL_BYTES || HAS_TURN.get() {
            return Some(Turn(None, PhantomData));
        }
        let mut state = self.state.lock();
        while state.taken[kind(bytes)] >= state.limit {
            if !may_wait {
                return None;
            }
            self.freed.wait(&mut state);
        }
        state.taken[kind(bytes)] += bytes;
        HAS_TURN.set(true);
        Some(Turn(Some((self, bytes)), PhantomData))
    }
}

fn kind(bytes: usize) -> usize {
    usize::from(bytes > ORDINARY_BYTES)
}

/// Lets this thread inflate until it is dropped.
pub(crate) struct Turn(Option<(&'static Gate, usize)>, PhantomData<*const ()>);

impl Turn {
    /// For a decoder of so many bytes. `None` if it would have to wait, and may not.
    pub(crate) fn take(bytes: usize, may_wait: bool) -> Option<Self> {
        GATE.pass(bytes, may_wait)
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some((gate, bytes)) = self.0 {
            HAS_TURN.set(false);
            gate.state.lock().taken[kind(bytes)] -= bytes;
            gate.freed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::thread;

    use super::*;

    #[test]
    fn a_decoder_waits_only_behind_its_own_kind() {
        static GATE: Gate = Gate::new(8 << 20);
        let passes = |bytes| thread::spawn(move || GATE.pass(bytes, false).is_some()).join();
        let largest = GATE.pass(128 << 20, false).unwrap();
        let sizes = [SMALL_BYTES, ORDINARY_BYTES, ORDINARY_BYTES + 1];
        assert_eq!(
            sizes.map(|bytes| passes(bytes).unwrap()),
            [true, true, false]
        );

        // A second decoder of the same thread shares its turn, and does not end it.
        assert!(GATE.pass(128 << 20, false).is_some());
        assert!(!passes(16 << 20).unwrap());

        let waiting = thread::spawn(|| GATE.pass(16 << 20, true).is_some());
        drop(largest);
        assert!(waiting.join().unwrap());
        assert_eq!(GATE.state.lock().taken, [0; 2]);
    }
}
