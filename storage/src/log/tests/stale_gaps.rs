//! The gaps of compaction must not excuse the loss of other records that have got their offsets.

use std::io;

use super::compaction::{compacted, keyed};
use super::*;
use crate::segment::file_name;

/// A log with a segment for each record, of which compaction has left the offsets 0, 2, 6 and 7.
fn with_gaps() -> (Fixture, Log) {
    let size = keyed(&[(0, Some(b'v'))]).len() as u32;
    let fixture = Fixture::new(LogConfig {
        segment_bytes: size,
        ..compacted()
    });
    let log = fixture.open();
    fill(&log, [0, 9, 1, 9, 9, 9, 9, 2]);
    let dirty = log.dirty_range(NOW_MS).expect("read").expect("due");
    log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS)
        .expect("compacted");
    (fixture, log)
}

fn fill(log: &Log, keys: impl IntoIterator<Item = u8>) {
    for key in keys {
        append(log, &keyed(&[(key, Some(b'v'))])).expect("appended");
    }
}

/// Stops `log`, removes the segment with offset 4, and asserts that the next start finds just that hole.
fn assert_loss_is_noticed(fixture: &Fixture, log: Log) {
    log.flush().expect("flushed");
    let end_offset = log.log_end_offset();
    drop(log);
    for path in files(&fixture.dir(), "") {
        if path.to_string_lossy().contains(&file_name(4, ".")) {
            std::fs::remove_file(path).expect("removed");
        }
    }
    assert_eq!(
        fixture.open_after_crash(end_offset).first_hole(),
        Some(4..5)
    );
}

#[test]
fn every_truncation_trims_the_gaps() {
    type Truncation = fn(&Log) -> Result<(), crate::errors::StorageError>;
    let truncations: [Truncation; 5] = [
        |log| log.truncate_to(3),
        |log| log.set_aside_from(5, NOW_MS),
        |log| log.truncate_fully_and_start_at(0),
        |log| log.set_aside_all_and_start_at(1, NOW_MS),
        |log| log.begin_new_copy(0, 8),
    ];
    for truncate in truncations {
        let (fixture, log) = with_gaps();
        truncate(&log).expect("truncated");
        fill(&log, 10..20);
        assert_loss_is_noticed(&fixture, log);
    }
}

#[test]
fn a_start_trims_the_gaps_that_a_crash_or_an_earlier_release_has_left() {
    for refilled in [10..10, 10..20] {
        let (fixture, log) = with_gaps();
        let path = fixture.dir().join("gaps");
        let stale = std::fs::read(&path).expect("read");
        log.truncate_to(3).expect("truncated");
        fill(&log, refilled);
        log.close().expect("closed");
        std::fs::write(path, stale).expect("written");
        let log = fixture.open_with(true, log.log_end_offset());
        fill(&log, 20..30);
        assert_loss_is_noticed(&fixture, log);
    }
}

#[test]
fn on_a_full_disk_a_sweep_trims_the_gaps() {
    struct Full;
    impl highwater_host::Host for Full {
        fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
            if to.ends_with("gaps") || to.extension().is_some_and(|kind| kind == "truncated") {
                return Err(io::ErrorKind::QuotaExceeded.into());
            }
            std::fs::rename(from, to)
        }
    }
    let (fixture, log) = with_gaps();
    let full = highwater_host::enter(Arc::new(Full));
    log.set_aside_from(3, NOW_MS).expect("truncated");
    drop(full);
    fill(&log, 10..20);
    log.sweep(NOW_MS).expect("swept");
    assert_loss_is_noticed(&fixture, log);
}
