//! How much a start after a crash reads. A changed byte shows it: recovery ends the log where it finds one.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::Ordering::Relaxed;

use super::upkeep::{Machine, Node, SETTINGS, sequenced};
use super::*;
use crate::errors::StorageError;

/// Positions in a batch.
const EPOCH: u64 = 15;
const MAGIC: u64 = 16;
const VALUE: u64 = 1000;

fn position(offset: u64) -> u64 {
    offset * sequenced(0).len() as u64
}

fn open(path: &Path) -> File {
    File::options().write(true).open(path).expect("opened")
}

fn change(segment: &Path, offset: u64, field: u64) {
    open(segment)
        .write_all_at(&[9], position(offset) + field)
        .expect("written");
}

/// 42 batches, of which 40 are below the mark.
fn marked() -> Node {
    let node = Node::start(SETTINGS);
    node.produce(42);
    node
}

#[test]
fn after_a_kill_only_what_follows_the_mark_is_read() {
    let _entered = Machine::enter();
    let (node, text) = logged(|| marked().kill_and_start(|segment| change(segment, 10, MAGIC)));
    assert!(!text.contains("WARN"), "{text}");
    assert_eq!(
        (node.log.log_end_offset(), node.log.recovery_point()),
        (42, 0)
    );
    let repeated = append(&node.log, &sequenced(37)).expect("known");
    assert_eq!((repeated.duplicate, repeated.base_offset), (true, 37));
}

#[test]
fn a_torn_batch_after_the_mark_is_dropped() {
    let _entered = Machine::enter();
    let node =
        marked().kill_and_start(|segment| open(segment).set_len(position(41) + 99).expect("cut"));
    assert_eq!(node.log.log_end_offset(), 41);
    let node = node.kill_and_start(|segment| change(segment, 40, VALUE));
    assert_eq!(read_all(&node.log, 0).len(), 40);
    node.logs.close(1).expect("closed");
    assert_eq!(files(&node.log.dir(), "40.snapshot").len(), 1);
    assert!(files(&node.log.dir(), "-mark").is_empty());
}

#[test]
fn a_mark_counts_only_for_the_very_files_in_the_same_boot() {
    let events: [fn(&Machine, &Path); 6] = [
        |machine, _| machine.boots.store(1, Relaxed),
        |_, segment| {
            let copy = segment.with_extension("copy");
            std::fs::copy(segment, &copy).expect("copied");
            std::fs::rename(copy, segment).expect("renamed");
        },
        |_, segment| open(segment).set_len(position(30)).expect("cut"),
        |_, segment| change(segment, 39, EPOCH),
        |_, segment| {
            open(&segment.with_extension("timeindex"))
                .set_len(12)
                .expect("cut")
        },
        |_, segment| {
            open(&segment.with_file_name("recovery-mark"))
                .set_len(30)
                .expect("cut")
        },
    ];
    for (number, event) in events.into_iter().enumerate() {
        let (machine, _entered) = Machine::enter();
        let node = marked().kill_and_start(|segment| {
            change(segment, 10, VALUE);
            event(&machine, segment);
        });
        assert_eq!(node.log.damage()[0].offsets, 10..11, "event {number}");
        assert!(files(&node.log.dir(), "-mark").is_empty());
    }
}

#[test]
fn a_mark_hides_no_gap_in_an_earlier_segment() {
    let _entered = Machine::enter();
    let node = marked();
    node.roll();
    node.produce(10);
    let node = node.kill_and_start(|segment| open(segment).set_len(position(30)).expect("cut"));
    assert_eq!(node.log.log_end_offset(), 30);
}

#[test]
fn a_log_that_failed_is_checked_from_its_recovery_point() {
    let _entered = Machine::enter();
    let node = marked();
    node.log
        .set_failed(StorageError::io("flush", "", rustix::io::Errno::IO));
    let node = node.kill_and_start(|segment| change(segment, 10, VALUE));
    assert_eq!(node.log.damage()[0].offsets, 10..11);
}

#[test]
fn a_truncated_log_is_marked_again_without_appends() {
    let _entered = Machine::enter();
    let node = marked();
    node.log.truncate_to(30).expect("truncated");
    node.logs.run_flush(0, NOW_MS);
    node.run_upkeep();
    let node = node.kill_and_start(|segment| change(segment, 10, VALUE));
    assert_eq!(node.log.active_producers()[0].last_sequence, 29);
}

#[test]
fn after_a_power_cut_a_busy_log_is_read_from_its_last_checkpoint() {
    let (machine, _entered) = Machine::enter();
    let node = Node::start(SETTINGS);
    for _ in 0..3 {
        node.logs.write_checkpoints().expect("written");
        node.produce(260);
        node.logs.run_flush(0, NOW_MS);
    }
    assert_eq!(files(&node.log.dir(), ".snapshot").len(), 2);
    machine.boots.store(1, Relaxed);
    let (node, text) = logged(|| node.kill_and_start(|segment| change(segment, 500, MAGIC)));
    assert!(!text.contains("WARN"), "{text}");
    assert_eq!(node.log.recovery_point(), 520);
    assert_eq!(node.log.active_producers()[0].last_sequence, 779);
}
