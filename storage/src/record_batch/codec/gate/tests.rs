use std::sync::mpsc;
use std::thread;

use test_kit::wait::{PATIENCE, until};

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
        until("the decoder queues", || {
            GATE.state.lock().lanes[Lane::Slow as usize].come > place
        });
    }
    drop(first);
    for place in 1..=8 {
        assert_eq!(order.recv_timeout(PATIENCE), Ok(place));
    }
    assert_eq!(GATE.state.lock().waits, 8);
}
