//! The gate that every decoder passes, so that together they stay within their share of the memory.
//!
//! A decoder keeps a window of what it has put out. Small ones pass at once: a thread has one at a time. The others queue
//! in the [`Lane`] of their work, so that nobody waits behind work that takes much longer. The first of a lane passes
//! while the lane is below its limit, whatever its own size, so none waits for ever.

use std::cell::Cell;
use std::marker::PhantomData;

use parking_lot::{Condvar, Mutex};

/// A decoder up to this size is not counted.
const SMALL_BYTES: usize = 1 << 20;
const LANES: usize = 3;

/// Memory is the process's, and so is the gate.
static GATE: Gate = Gate::new(32 << 20);

thread_local! {
    static HAS_TURN: Cell<bool> = const { Cell::new(false) };
}

/// Lets the decoders of this process hold `max_bytes` together, and one more in each lane.
#[doc(hidden)]
pub fn limit_decoders(max_bytes: usize) {
    GATE.state.lock().limit = max_bytes.div_ceil(LANES).max(1);
    GATE.changed.notify_all();
}

/// How many decoders of this process have waited at the gate.
#[doc(hidden)]
pub fn decoder_waits() -> u64 {
    GATE.state.lock().waits
}

/// For how long a turn may be held.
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
    /// Of each lane.
    limit: usize,
    lanes: [Queue; LANES],
    waits: u64,
}

#[derive(Clone, Copy)]
struct Queue {
    taken_bytes: usize,
    /// How many have come, and how many of them have passed.
    come: u64,
    passed: u64,
}

impl Gate {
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

    fn pass(&'static self, lane: Lane, bytes: usize, may_wait: bool) -> Option<Turn> {
        // A thread that waited with a turn could be waiting for itself.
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

/// Lets this thread inflate until it is dropped.
pub(crate) struct Turn(Option<(&'static Gate, Lane, usize)>, PhantomData<*const ()>);

impl Turn {
    /// For a decoder of so many bytes. `None` if it would have to wait, and may not.
    pub(crate) fn take(lane: Lane, bytes: usize, may_wait: bool) -> Option<Self> {
        GATE.pass(lane, bytes, may_wait)
    }

    /// Whether a decoder of so many bytes may have to wait for others.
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
mod tests {
    use std::sync::mpsc;
    use std::thread;

    use super::*;

    const LARGE: usize = 16 << 20;

    #[test]
    fn a_decoder_waits_only_behind_its_own_lane() {
        static GATE: Gate = Gate::new(8 << 20);
        let passes = |lane, bytes| {
            let other = thread::spawn(move || GATE.pass(lane, bytes, false).is_some());
            other.join().unwrap()
        };
        let slow = GATE.pass(Lane::Slow, LARGE, false).unwrap();
        assert!(passes(Lane::Quick, LARGE) && passes(Lane::Expensive, LARGE));
        assert!(passes(Lane::Slow, SMALL_BYTES) && !passes(Lane::Slow, SMALL_BYTES + 1));

        // A second decoder of the same thread shares its turn, and does not end it.
        assert!(GATE.pass(Lane::Slow, LARGE, false).is_some());
        assert!(!passes(Lane::Slow, LARGE));
        drop(slow);
        assert!(passes(Lane::Slow, LARGE));
    }

    #[test]
    fn decoders_pass_in_the_order_in_which_they_came() {
        static GATE: Gate = Gate::new(8 << 20);
        let first = GATE.pass(Lane::Slow, LARGE, false).unwrap();
        let (passed, order) = mpsc::channel();
        for place in 1..=8 {
            let passed = passed.clone();
            thread::spawn(move || {
                let _turn = GATE.pass(Lane::Slow, LARGE, true);
                passed.send(place).unwrap();
            });
            while GATE.state.lock().lanes[Lane::Slow as usize].come <= place {
                thread::yield_now();
            }
        }
        drop((first, passed));
        assert_eq!(Vec::from_iter(order), Vec::from_iter(1..=8));
        assert_eq!(GATE.state.lock().waits, 8);
    }
}
