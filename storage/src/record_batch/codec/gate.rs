//! Limits the memory that all decompressors of the process use together.
//!
//! A decoder keeps a window of its output in memory. Small decoders pass this gate at once, since a thread runs only
//! one at a time. Larger ones need a [`Turn`], and queue for it in the [`Lane`] for their amount of work, so that none
//! waits behind work that takes much longer. The first in a lane passes whenever the lane is below its limit, whatever
//! its own size, so none waits for ever.

use std::cell::Cell;
use std::marker::PhantomData;

use parking_lot::{Condvar, Mutex};

/// An [`inflating_cost`](crate::record_batch::inflating_cost) above this may take more than some milliseconds, and
/// does not belong on a thread that serves other connections.
pub const EXPENSIVE_COST: usize = 16 << 20;

/// An [`inflating_cost`](crate::record_batch::inflating_cost) above this may take seconds. Recompressing a batch of a
/// producer with its default settings costs less.
pub const EXTREME_COST: usize = 32 * EXPENSIVE_COST;

/// A decoder up to this size is not counted.
const SMALL_BYTES: usize = 1 << 20;
const LANES: usize = 3;

/// One gate for the whole process, whose memory it limits.
static GATE: Gate = Gate::new(32 << 20);

thread_local! {
    static HAS_TURN: Cell<bool> = const { Cell::new(false) };
}

/// Limits the memory of all large decompressors in the process to about `max_bytes`; further ones wait. The limit is
/// split evenly among the queues for quick, expensive and slow work, each of which may exceed its share by one
/// decompressor.
pub fn limit_decoders(max_bytes: usize) {
    GATE.state.lock().limit = max_bytes.div_ceil(LANES).max(1);
    GATE.changed.notify_all();
}

/// The memory that the large decompressors of this process take now.
pub fn decoder_memory() -> usize {
    GATE.state
        .lock()
        .lanes
        .iter()
        .map(|it| it.taken_bytes)
        .sum()
}

/// How many decompressors of this process have had to wait for memory so far.
pub fn decoder_waits() -> u64 {
    GATE.state.lock().waits
}

/// The queue in which a decoder waits, chosen by how long it will hold its turn.
#[derive(Clone, Copy)]
pub(crate) enum Lane {
    /// A produced batch that takes a few milliseconds.
    Quick,
    /// One that takes a fraction of a second, or an ordinary stored batch, whose reader may also wait for the disk.
    Expensive,
    /// A batch that may take longer.
    Slow,
}

struct Gate {
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    /// The bytes from which on a lane admits no further decoder.
    limit: usize,
    lanes: [Queue; LANES],
    waits: u64,
}

/// One lane: the memory that its decoders hold, and their order of arrival.
#[derive(Clone, Copy)]
struct Queue {
    taken_bytes: usize,
    /// How many decoders have arrived, and how many of them have passed.
    come: u64,
    passed: u64,
}

impl Gate {
    /// A gate that admits decompressors to each of its queues while those admitted there hold less than `limit` bytes.
    const fn new(limit: usize) -> Self {
        let empty = Queue {
            taken_bytes: 0,
            come: 0,
            passed: 0,
        };
        Gate {
            state: Mutex::new(State {
                limit,
                lanes: [empty; LANES],
                waits: 0,
            }),
            changed: Condvar::new(),
        }
    }

    /// Admits a decompressor that needs `bytes` of memory, in order of arrival in the queue `lane`, once that lane is
    /// below its memory limit. Returns a guard that holds the memory, or `None` if it would have to wait and `may_wait`
    /// is false. A small one passes at once, and so does a thread that holds a guard already.
    fn pass(&'static self, lane: Lane, bytes: usize, may_wait: bool) -> Option<Turn> {
        // A thread that has a turn passes at once, since it could otherwise wait for itself.
        if bytes <= SMALL_BYTES || HAS_TURN.get() {
            return Some(Turn(None, PhantomData));
        }
        let (mut state, at) = (self.state.lock(), lane as usize);
        let place = state.lanes[at].come;
        let must_wait = |state: &State| {
            state.lanes[at].passed < place || state.lanes[at].taken_bytes >= state.limit
        };
        if !may_wait && must_wait(&state) {
            return None;
        }
        state.waits += u64::from(must_wait(&state));
        state.lanes[at].come += 1;
        self.changed
            .wait_while(&mut state, |state| must_wait(state));
        state.lanes[at].passed += 1;
        state.lanes[at].taken_bytes += bytes;
        self.changed.notify_all();
        HAS_TURN.set(true);
        Some(Turn(Some((self, lane, bytes)), PhantomData))
    }
}

/// This thread's permission to run a decoder. Its memory counts against the limit until this is dropped.
pub(crate) struct Turn(Option<(&'static Gate, Lane, usize)>, PhantomData<*const ()>);

impl Turn {
    /// Reserves `bytes` of the memory that all decompressors share, until the result is dropped. Waits in the queue
    /// `lane` if too much is in use, or returns `None` then if `may_wait` is false.
    pub(crate) fn take(lane: Lane, bytes: usize, may_wait: bool) -> Option<Self> {
        GATE.pass(lane, bytes, may_wait)
    }

    /// Whether a decompressor that needs `bytes` of memory is large enough to count against the shared limit, and so
    /// may have to wait for others.
    pub(crate) fn is_needed(bytes: usize) -> bool {
        bytes > SMALL_BYTES
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        if let Some((gate, lane, bytes)) = self.0 {
            HAS_TURN.set(false);
            gate.state.lock().lanes[lane as usize].taken_bytes -= bytes;
            gate.changed.notify_all();
        }
    }
}

#[cfg(test)]
mod tests;
