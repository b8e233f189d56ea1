//! A flipped bit in a file that describes a log is never believed.

use std::fmt::Debug;

use super::compaction::{compacted, keyed, pass};
use super::*;
use crate::log::compaction_history::gaps::Gaps;
use crate::log::compaction_history::whole_from::read_whole_from;
use crate::log::defects::holes::remember_holes;
use crate::log::listing::{GAPS, HOLES, Listing, OUTDATED_LOG, REMOVALS, WHOLE_FROM};
use crate::log::outdated::OutdatedLog;

fn compacted_log() -> (Fixture, Log) {
    let fixture = Fixture::new(compacted());
    let log = fixture.open();
    for round in 0..35 {
        append(&log, &keyed(&[(round % 5, Some(round))])).expect("appended");
    }
    assert!(pass(&log, NOW_MS));
    log.flush().expect("flushed");
    (fixture, log)
}

/// Flips one bit of each byte of a file in turn. `read` must find what it finds in the sound file, or in an empty one.
fn assert_no_flip_is_believed<T: PartialEq + Debug>(path: &Path, read: impl Fn() -> T) {
    let bytes = std::fs::read(path).expect("the file is there");
    let read_as = |bytes: &[u8]| {
        std::fs::write(path, bytes).expect("written");
        read()
    };
    let (sound, unknown) = (read_as(&bytes), read_as(&[]));
    assert_ne!(sound, unknown);
    let mut random = fastrand::Rng::with_seed(1);
    for at in 0..bytes.len() {
        // The lowest bit turns a digit into another.
        for bit in [0, random.u8(1..8)] {
            let mut damaged = bytes.clone();
            damaged[at] ^= 1 << bit;
            let found = read_as(&damaged);
            assert!(
                found == sound || found == unknown,
                "{found:?} for {sound:?} after bit {bit} of byte {at}"
            );
        }
    }
}

#[test]
fn the_gaps_of_compaction() {
    let (fixture, _log) = compacted_log();
    let dir = fixture.dir();
    let listing = Listing::of(&dir).expect("listed");
    assert_no_flip_is_believed(&dir.join(GAPS), || {
        Gaps::read(&dir, &listing, None).expect("read")
    });
}

#[test]
fn the_offset_from_which_a_copy_is_whole() {
    let (fixture, log) = compacted_log();
    log.raise_whole_from(77).expect("raised");
    let listing = Listing::of(&fixture.dir()).expect("listed");
    assert_no_flip_is_believed(&fixture.dir().join(WHOLE_FROM), || {
        read_whole_from(&log.dir(), &listing).expect("read")
    });
}

#[test]
fn the_removed_tombstones() {
    let (fixture, log) = compacted_log();
    log.set_removals(12, None).expect("set");
    let version = log.removals().version;
    assert_no_flip_is_believed(&fixture.dir().join(REMOVALS), || {
        log.history
            .removals
            .load(&log.dir(), log.high_watermark())
            .expect("read");
        (
            log.removals().removed_end,
            log.removals().version == version,
        )
    });
}

#[test]
fn the_outdated_log() {
    let (fixture, log) = compacted_log();
    log.begin_new_copy(2, 100).expect("begun");
    let path = fixture.dir().join(OUTDATED_LOG);
    assert_no_flip_is_believed(&path, || OutdatedLog::read(&path).expect("read"));
}

#[test]
fn the_holes() {
    let (fixture, log) = compacted_log();
    let (dir, name) = (fixture.dir(), log.topic_partition());
    let remember = |found| {
        let listing = Listing::of(&dir).expect("listed");
        remember_holes(name, &dir, &listing, found, 0..100).ok()
    };
    remember(vec![3..6, 20..42]);
    assert_no_flip_is_believed(&dir.join(HOLES), || remember(Vec::new()));
}
