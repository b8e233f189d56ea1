//! Logs whose files were changed while the broker was down.

use std::ops::Range;

use super::*;
use crate::segment::file_name;

/// A log directory with one log, in which each segment has ten offsets.
struct Stored {
    root: tempfile::TempDir,
    config: LogConfig,
}

impl Stored {
    fn with_records(end: i64) -> Self {
        let stored = Self {
            root: tempfile::tempdir().expect("a directory"),
            config: LogConfig {
                segment_bytes: 2 * batch(10, 5).len() as u32,
                ..small_segments()
            },
        };
        stored.grow_to(end);
        stored
    }

    /// Runs `work` between a start and a clean stop. Also returns whether the broker would register as clean.
    fn run<T>(&self, work: impl FnOnce(&Log) -> T) -> (T, bool) {
        let logs = open_manager(self.root.path());
        logs.verify_clean_shutdown();
        let is_clean = logs.log_dirs()[0].was_clean;
        assert!(logs.load_logs(&|_| self.config.clone(), NOW_MS).is_empty());
        let log = logs.get_or_create(
            &TopicPartition::new("t", 0),
            None,
            self.config.clone(),
            NOW_MS,
        );
        let result = work(&log.expect("online"));
        logs.close(1).expect("closed");
        (result, is_clean)
    }

    fn grow_to(&self, end: i64) {
        self.run(|log| {
            for first in (log.log_end_offset()..end).step_by(5) {
                append(log, &batch(first, 5)).expect("appended");
            }
        });
    }

    /// The first hole, the number of records that can be read, and whether the start was clean.
    fn look(&self) -> (Option<Range<i64>>, usize, bool) {
        let look = |log: &Log| {
            (
                log.first_hole(),
                read_all(log, log.log_start_offset()).len(),
            )
        };
        let ((hole, count), is_clean) = self.run(look);
        (hole, count, is_clean)
    }

    fn path(&self, base_offset: i64, suffix: &str) -> PathBuf {
        self.root
            .path()
            .join("t-0")
            .join(file_name(base_offset, suffix))
    }

    fn remove(&self, base_offset: i64, suffixes: &[&str]) {
        for suffix in suffixes {
            std::fs::remove_file(self.path(base_offset, suffix)).expect("removed");
        }
    }

    /// Returns what lays the present files over those of a later time.
    fn backup(&self) -> impl FnOnce() + use<> {
        let dirs = [self.root.path().to_owned(), self.root.path().join("t-0")];
        let paths = dirs.into_iter().flat_map(|dir| files(&dir, ""));
        let copies = paths.filter_map(|path| Some((std::fs::read(&path).ok()?, path)));
        let copies = Vec::from_iter(copies);
        move || {
            for (bytes, path) in copies {
                std::fs::write(path, bytes).expect("written");
            }
        }
    }
}

const ALL_FILES: &[&str] = &[".log", ".index", ".timeindex"];

#[test]
fn a_lost_segment_is_a_hole_wherever_it_was_and_stays_known() {
    for (is_compacted, base_offset, suffixes) in [
        (false, 0, ALL_FILES),
        (false, 10, ALL_FILES),
        (true, 0, ALL_FILES),
        (true, 10, ALL_FILES),
        (true, 10, &[".log"]),
    ] {
        let mut stored = Stored::with_records(35);
        stored.config.cleanup_policy.compact = is_compacted;
        assert_eq!(stored.look(), (None, 35, true));
        stored.remove(base_offset, suffixes);
        for _ in 0..2 {
            assert_eq!(
                stored.look(),
                (Some(base_offset..base_offset + 10), 25, false)
            );
        }
    }
}

#[test]
fn a_log_without_its_first_segment_starts_where_it_did_until_retention_passes() {
    for (retention_ms, retention_bytes) in [(0, -1), (-1, 0)] {
        let mut stored = Stored::with_records(35);
        stored.remove(0, ALL_FILES);
        for _ in 0..2 {
            let accepted = stored.run(|log| {
                let hole = log.first_hole();
                log.accept_holes_below(10);
                (hole, log.log_start_offset())
            });
            assert_eq!(accepted.0, (Some(0..10), 0));
        }
        (stored.config.retention_ms, stored.config.retention_bytes) =
            (retention_ms, retention_bytes);
        stored.run(|log| {
            log.set_high_watermark(30);
            log.enforce_retention(NOW_MS + 1000).expect("deleted");
            assert_eq!(log.log_start_offset(), 30);
        });
    }
}

#[test]
fn the_stand_in_for_a_lost_segment_is_not_taken_for_the_work_of_a_crash() {
    let stored = Stored::with_records(35);
    stored.remove(0, ALL_FILES);
    stored.run(|log| log.accept_holes_below(10));
    for name in ["recovery-point-offset-checkpoint", ".kafka_cleanshutdown"] {
        std::fs::remove_file(stored.root.path().join(name)).expect("removed");
    }
    assert_eq!(stored.look(), (Some(0..10), 25, false));
    stored.run(|log| log.truncate_to(0).expect("truncated"));
    assert!(!stored.path(0, ".lost").exists());
}

/// Segments of two offsets each. Compaction has removed the offsets 1, 3 and 5, and six records are left.
fn compacted() -> Stored {
    let mut stored = Stored::with_records(0);
    let keyed_batch = |key| compaction::keyed(&[(key, Some(b'v'))]);
    stored.config = compaction::compacted();
    stored.config.segment_bytes = 2 * keyed_batch(0).len() as u32;
    stored.run(|log| {
        for key in [0, 9, 1, 9, 2, 9, 9, 3, 3] {
            append(log, &keyed_batch(key)).expect("appended");
        }
        let dirty = log.dirty_range(NOW_MS).expect("read").expect("due");
        log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS)
            .expect("compacted");
    });
    stored
}

#[test]
fn the_gaps_of_compaction_are_told_from_holes() {
    let cut_short = |stored: &Stored| std::fs::write(stored.path(2, ".log"), "").expect("cut");
    let removed = |stored: &Stored| stored.remove(2, ALL_FILES);
    for (damage, hole) in [(&cut_short as &dyn Fn(&Stored), 2..4), (&removed, 1..4)] {
        let stored = compacted();
        assert_eq!(stored.look(), (None, 6, true));
        damage(&stored);
        assert_eq!(stored.look(), (Some(hole), 5, false));
    }
}

#[test]
fn the_gaps_that_another_cleaner_has_left_are_no_holes() {
    for gaps in [None, Some("2\n1 2\n"), Some("\0")] {
        let stored = compacted();
        let path = stored.root.path().join("t-0/gaps");
        std::fs::remove_file(&path).expect("removed");
        if let Some(text) = gaps {
            std::fs::write(&path, text).expect("written");
        }
        assert_eq!(stored.look(), (None, 6, true));
    }
}

#[test]
fn holes_are_accepted_one_by_one_and_end_with_a_truncation() {
    let stored = Stored::with_records(55);
    stored.remove(10, ALL_FILES);
    stored.remove(30, ALL_FILES);
    stored.run(|log| {
        log.accept_holes_below(20);
        assert_eq!(log.first_hole(), Some(30..40));
        log.truncate_to(10).expect("truncated");
        assert_eq!(log.first_hole(), None);
    });
    stored.grow_to(55);
    assert_eq!(stored.look(), (None, 55, true));
}

#[test]
fn deleted_records_are_no_hole() {
    let stored = Stored::with_records(35);
    stored.run(|log| {
        log.increment_log_start_offset(20).expect("moved");
        assert!(log.enforce_retention(NOW_MS).expect("deleted"));
    });
    assert_eq!(stored.look(), (None, 15, true));
    stored.run(|log| log.truncate_fully_and_start_at(50).expect("emptied"));
    assert_eq!(stored.look(), (None, 0, true));
}

#[test]
fn what_follows_an_older_copy_is_served_but_not_trusted() {
    for (copied_at, hole, count) in [(15, 15..20, 30), (20, 20..35, 35)] {
        let stored = Stored::with_records(copied_at);
        let overlay = stored.backup();
        stored.grow_to(35);
        overlay();
        for _ in 0..2 {
            assert_eq!(stored.look(), (Some(hole.clone()), count, false));
            assert_eq!(
                stored.run(|log| log.defects().lacks_records()).0,
                count < 35
            );
        }
    }
}

#[test]
fn a_truncation_at_a_hole_drops_the_aborted_transactions_of_the_hole() {
    let stored = Stored::with_records(15);
    let overlay = stored.backup();
    stored.grow_to(35);
    overlay();
    stored.run(|log| {
        let later = crate::index::AbortedTxn {
            producer_id: 7,
            first_offset: 12,
            last_offset: 17,
            last_stable_offset: 18,
        };
        let segments = log.segments.load_full();
        segments.as_slice()[1]
            .txn_index
            .append(later)
            .expect("written");
        let aborted = || log.aborted_transactions(0, 15).expect("read").len();
        assert_eq!(aborted(), 1);
        log.truncate_to(15).expect("truncated");
        assert_eq!(aborted(), 0);
    });
}

#[test]
fn an_older_copy_of_the_last_segment_is_no_clean_shutdown() {
    let stored = Stored::with_records(15);
    let overlay = stored.backup();
    stored.grow_to(20);
    overlay();
    assert_eq!(stored.look(), (None, 15, false));
}

#[test]
fn segments_of_two_histories_do_not_overlap() {
    let stored = Stored::with_records(30);
    let overlay = stored.backup();
    stored.run(|log| log.truncate_fully_and_start_at(15).expect("emptied"));
    stored.grow_to(35);
    overlay();
    assert_eq!(stored.look(), (None, 20, false));
    assert_eq!(files(&stored.root.path().join("t-0"), ".damaged").len(), 3);
}
