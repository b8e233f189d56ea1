//! Space that is reserved ahead of appends comes back, as `du` sees it.

use std::sync::atomic::Ordering::Relaxed;

use highwater_host::fs;

use super::compaction::{compacted, pass};
use super::upkeep::{Machine, Node, SETTINGS, sequenced};
use super::*;
use crate::errors::StorageError;
use crate::log_manager::MoveStep;

/// Of all files below `path`, also of those that wait to be unlinked.
fn reserved(path: &Path) -> u64 {
    if path.is_dir() {
        files(path, "").iter().map(|path| reserved(path)).sum()
    } else {
        fs::reserved_bytes(path).expect("a file")
    }
}

/// A node with reserved space; `None` on a system that reserves none.
fn busy() -> Option<Node> {
    fs::reserve(&tempfile::tempfile().expect("a file"), 1).ok()?;
    let node = Node::start(SETTINGS);
    node.produce(60);
    assert!((100 << 10..=260 << 10).contains(&reserved(node.root.path())));
    Some(node)
}

#[test]
fn space_comes_back_however_a_segment_ends() {
    let _entered = Machine::enter();
    let endings: [fn(&Node); 8] = [
        |node| {
            node.roll();
            node.logs.run_flush(0, NOW_MS);
        },
        |node| node.logs.close(1).expect("closed"),
        |node| node.log.truncate_to(30).expect("truncated"),
        |node| node.log.truncate_fully_and_start_at(90).expect("truncated"),
        |node| {
            node.roll();
            node.log.set_config(compacted());
            assert!(pass(&node.log, NOW_MS));
        },
        |node| assert!(node.log.enforce_retention(2 * NOW_MS).expect("enforced")),
        |node| {
            node.logs
                .delete(node.log.topic_partition(), NOW_MS)
                .expect("deleted")
        },
        |node| {
            let target = node.root.path().join("b");
            node.logs
                .move_log(node.log.topic_partition(), &target)
                .expect("started");
            assert_eq!(node.logs.run_move(), MoveStep::Moved);
        },
    ];
    for (number, end) in endings.into_iter().enumerate() {
        let Some(node) = busy() else { return };
        end(&node);
        assert_eq!(reserved(node.root.path()), 0, "ending {number}");
        assert_eq!(node.logs.log_dirs()[0].usable_bytes, 1 << 30);
    }
}

#[test]
fn an_idle_log_gives_its_space_back_and_keeps_its_records_and_age() {
    let _entered = Machine::enter();
    let Some(node) = busy() else { return };
    let modified = || fs::modified(&files(&node.log.dir(), ".log")[0]).expect("a time");
    let before = modified();
    node.logs.run_flush(0, NOW_MS);
    assert!(reserved(node.root.path()) > 0);
    node.logs.run_flush(0, NOW_MS + 5000);
    assert_eq!((reserved(node.root.path()), modified()), (0, before));
    node.produce(20);
    assert!(reserved(node.root.path()) > 0);
    assert_eq!(read_all(&node.log, 0).len(), 80);
}

#[test]
fn space_that_a_crash_left_comes_back() {
    let _entered = Machine::enter();
    let Some(node) = busy() else { return };
    node.roll();
    node.produce(1);
    let node = node.kill_and_start(|_| {});
    node.logs.run_flush(0, NOW_MS);
    assert_eq!(reserved(node.root.path()), 0);
    assert_eq!(read_all(&node.log, 0).len(), 61);
}

#[test]
fn a_disk_that_fills_up_gets_all_space_back() {
    for has_refused in [false, true] {
        let (machine, _entered) = Machine::enter();
        let Some(node) = busy() else { return };
        assert!(node.logs.log_dirs()[0].usable_bytes > (1 << 30) + (100 << 10));
        let full = StorageError::io("write", "", std::io::ErrorKind::StorageFull);
        if has_refused {
            node.log.location().log_dir.note_error(&full)
        } else {
            machine.is_nearly_full.store(true, Relaxed)
        }
        node.produce(10);
        assert_eq!(reserved(node.root.path()), 0);
    }
}

#[test]
fn a_slow_log_reserves_nothing() {
    let (machine, _entered) = Machine::enter();
    let node = Node::start(SETTINGS);
    for period in 0..20 {
        node.produce(1);
        node.logs.run_flush(0, NOW_MS + 5000 * period);
    }
    assert_eq!(machine.reservations.load(Relaxed), 0);
}

#[test]
fn nothing_is_reserved_while_the_disk_is_behind_but_in_a_burst() {
    let (machine, _entered) = Machine::enter();
    let reservations_behind_the_disk = |node: &Node, burst_bytes| {
        for _ in 0..100 {
            append(&node.log, &sequenced(node.log.log_end_offset())).expect("appended");
        }
        let bursts = &node.log.location().log_dir.upkeep.bursts;
        bursts.on_appended(burst_bytes);
        node.logs.run_upkeep(&node.queues[0]);
        machine.reservations.swap(0, Relaxed)
    };
    // Two nodes, since a file system that cannot reserve is asked only once.
    let [steady, bursting] = [(); 2].map(|()| Node::start(SETTINGS));
    assert_eq!(reservations_behind_the_disk(&steady, 0), 0);
    steady.produce(8);
    assert_eq!(machine.reservations.swap(0, Relaxed), 1);
    assert_eq!(reservations_behind_the_disk(&bursting, 1 << 50), 1);
}

#[test]
fn space_is_topped_up_only_while_the_disk_is_responsive() {
    let (machine, _entered) = Machine::enter();
    let Some(node) = busy() else { return };
    let reserved = || node.log.active_segment().expect("open").reserved_bytes();
    machine.is_disk_busy.store(true, Relaxed);
    // A top-up is due below 192 KiB, and the log is about to run out below 128 KiB.
    let has_fallen = (0..100).any(|_| {
        node.produce(1);
        reserved() < 160 << 10
    });
    assert!(has_fallen);

    machine.is_disk_busy.store(false, Relaxed);
    node.log.flush().expect("flushed");
    node.log.mark();
    assert!(reserved() < 160 << 10, "that mark had nothing to write");

    append(&node.log, &sequenced(node.log.log_end_offset())).expect("appended");
    // A mark during which this thread was not scheduled counts as slow.
    let is_topped_up = (0..1000).any(|_| {
        node.log.mark();
        reserved() == SETTINGS.reserve_ahead_bytes
    });
    assert!(is_topped_up);
}

#[test]
fn a_file_system_that_cannot_reserve_is_asked_once() {
    let (machine, _entered) = Machine::enter();
    machine.cannot_reserve.store(true, Relaxed);
    let node = Node::start(SETTINGS);
    node.produce(60);
    assert_eq!(machine.reservations.load(Relaxed), 1);
    assert_eq!(node.logs.log_dirs()[0].usable_bytes, 1 << 30);
}
