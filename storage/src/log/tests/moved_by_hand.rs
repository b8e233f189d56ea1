//! Logs whose directories were moved to another log directory while the broker was down.

use std::ops::Range;

use super::compaction::{compacted, keyed};
use super::*;
use crate::segment::file_name;

const BOTH: &[&str] = &["old", "new"];
const ONLY_NEW: &[&str] = &["new"];
/// The offsets that compaction keeps of the records of [`fill`].
const KEPT: [i64; 6] = [0, 2, 4, 6, 7, 8];

fn record(key: u8) -> Bytes {
    keyed(&[(key, Some(b'v'))])
}

/// Each segment takes two records.
fn config() -> LogConfig {
    LogConfig {
        segment_bytes: 2 * record(0).len() as u32,
        ..compacted()
    }
}

fn fill(log: &Log) {
    for key in [0, 9, 1, 9, 2, 9, 9, 3, 3] {
        append(log, &record(key)).expect("appended");
    }
}

fn log_of(logs: &LogManager, topic: &str) -> Arc<Log> {
    let log = logs.get_or_create(&TopicPartition::new(topic, 0), None, config(), NOW_MS);
    log.expect("online")
}

/// The offsets that can be read, and the first hole.
fn contents(logs: &LogManager, topic: &str) -> (Vec<i64>, Option<Range<i64>>) {
    let log = log_of(logs, topic);
    let offsets = read_all(&log, 0).into_iter().map(|(offset, _)| offset);
    (offsets.collect(), log.first_hole())
}

/// The log directory `old` with the compacted logs `t-0` and `u-0`, and the log directory `new` with another log.
struct Disks {
    root: tempfile::TempDir,
    config: LogConfig,
}

impl Disks {
    fn stopped(is_clean: bool) -> Self {
        let disks = Self {
            root: tempfile::tempdir().expect("a directory"),
            config: config(),
        };
        let (old, new) = (disks.start(&["old"]), disks.start(ONLY_NEW));
        log_of(&new, "other");
        for topic in ["t", "u"] {
            let log = log_of(&old, topic);
            fill(&log);
            let dirty = log.dirty_range(NOW_MS).expect("read").expect("due");
            log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS)
                .expect("compacted");
        }
        if is_clean {
            old.close(1).expect("closed");
            new.close(1).expect("closed");
        }
        disks
    }

    /// Dropping the result is a crash.
    fn start(&self, log_dirs: &[&str]) -> LogManager {
        let settings = LogManagerSettings {
            log_dirs: log_dirs.iter().map(|name| self.path(name)).collect(),
            recovery_threads_per_dir: 1,
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        assert!(logs.load_logs(&|_| self.config.clone(), NOW_MS).is_empty());
        logs
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    /// Returns the log's new directory.
    fn move_log(&self, name: &str) -> PathBuf {
        let target = self.path("new").join(name);
        std::fs::rename(self.path("old").join(name), &target).expect("moved");
        target
    }
}

fn shorten_segment(dir: &Path, base_offset: i64, record_count: usize) {
    let path = dir.join(file_name(base_offset, ".log"));
    let bytes = std::fs::read(&path).expect("read");
    std::fs::write(path, &bytes[..record_count * record(0).len()]).expect("written");
}

#[test]
fn a_compacted_log_stays_whole_over_a_move_and_later_crashes() {
    for (log_dirs, has_gaps_file) in [(ONLY_NEW, true), (BOTH, true), (BOTH, false)] {
        for (is_clean, is_compacted) in [(true, true), (true, false), (false, true), (false, false)]
        {
            let mut disks = Disks::stopped(is_clean);
            disks.config.cleanup_policy.compact = is_compacted;
            disks.config.cleanup_policy.delete = !is_compacted;
            let dir = disks.move_log("t-0");
            if !has_gaps_file {
                std::fs::remove_file(dir.join("gaps")).expect("removed");
            }
            let case = (log_dirs, has_gaps_file, is_clean, is_compacted);
            for writes_checkpoints in [false, true, false] {
                let logs = disks.start(log_dirs);
                assert_eq!(contents(&logs, "t"), (KEPT.to_vec(), None), "{case:?}");
                if writes_checkpoints {
                    logs.write_checkpoints().expect("written");
                }
            }
        }
    }
}

#[test]
fn records_that_are_lost_in_a_move_are_a_hole() {
    for (log_dirs, is_clean) in [(BOTH, true), (BOTH, false), (ONLY_NEW, true)] {
        let disks = Disks::stopped(is_clean);
        shorten_segment(&disks.move_log("t-0"), 2, 0);
        let found = contents(&disks.start(log_dirs), "t");
        assert_eq!(found, (vec![0, 4, 6, 7, 8], Some(2..4)));
    }
}

#[test]
fn a_moved_log_ends_at_the_first_gap_that_a_crash_may_have_left() {
    let disks = Disks::stopped(false);
    let dir = disks.move_log("t-0");
    shorten_segment(&dir, 6, 1);
    let found = contents(&disks.start(ONLY_NEW), "t");
    assert_eq!(found, (vec![0, 2, 4, 6], None));
    assert_eq!(files(&dir, ".damaged").len(), 1);
}

#[test]
fn the_checkpoint_that_one_log_creates_does_not_cut_off_the_next() {
    let disks = Disks::stopped(false);
    std::fs::remove_file(disks.path("new/recovery-point-offset-checkpoint")).expect("removed");
    for name in ["t-0", "u-0"] {
        shorten_segment(&disks.move_log(name), 2, 0);
    }
    let logs = disks.start(ONLY_NEW);
    for topic in ["t", "u"] {
        assert_eq!(contents(&logs, topic), (vec![0, 4, 6, 7, 8], Some(2..4)));
    }
}

#[test]
fn the_checkpoint_that_one_log_creates_does_not_make_the_next_look_changed() {
    let disks = Disks::stopped(true);
    let checkpoint = disks.path("old/recovery-point-offset-checkpoint");
    std::fs::remove_file(&checkpoint).expect("removed");
    for name in ["old/t-0", "old/u-0"] {
        shorten_segment(&disks.path(name), 2, 0);
    }
    let (_logs, text) = logged(|| disks.start(&["old"]));
    assert!(checkpoint.exists());
    assert!(text.contains("t-0") && text.contains("u-0"), "{text}");
    assert!(!text.contains("changed since the clean shutdown"), "{text}");
}

#[test]
fn the_checkpoint_that_one_log_creates_gets_the_other_logs_too() {
    let disks = Disks::stopped(false);
    let checkpoint = disks.path("new/recovery-point-offset-checkpoint");
    std::fs::remove_file(&checkpoint).expect("removed");
    shorten_segment(&disks.move_log("t-0"), 2, 0);
    disks.move_log("u-0");
    drop(disks.start(ONLY_NEW));
    let text = std::fs::read_to_string(checkpoint).expect("read");
    assert!(text.contains("\nu 0 8\t"), "{text}");
}

#[test]
fn a_gap_from_before_a_truncation_does_not_hide_a_loss() {
    let disks = Disks::stopped(true);
    let logs = disks.start(BOTH);
    let log = log_of(&logs, "t");
    log.truncate_to(0).expect("truncated");
    fill(&log);
    drop((log, logs));
    shorten_segment(&disks.path("old/t-0"), 2, 1);
    assert_eq!(contents(&disks.start(BOTH), "t"), (vec![0, 1, 2], None));
}

#[test]
fn a_log_that_is_created_again_elsewhere_has_not_moved() {
    let disks = Disks::stopped(true);
    std::fs::remove_dir_all(disks.path("old/t-0")).expect("removed");
    let logs = disks.start(&["new", "old"]);
    fill(&log_of(&logs, "t"));
    drop(logs);
    shorten_segment(&disks.path("new/t-0"), 2, 1);
    assert_eq!(contents(&disks.start(BOTH), "t"), (vec![0, 1, 2], None));
}

#[test]
fn a_truncation_right_after_a_move_does_not_hide_a_loss() {
    let disks = Disks::stopped(true);
    let dir = disks.move_log("t-0");
    let logs = disks.start(BOTH);
    let log = log_of(&logs, "t");
    log.truncate_to(0).expect("truncated");
    fill(&log);
    drop((log, logs));
    shorten_segment(&dir, 2, 1);
    assert_eq!(contents(&disks.start(BOTH), "t"), (vec![0, 1, 2], None));
}

#[test]
fn a_cleaner_offset_that_cannot_be_written_is_adopted_later() {
    let disks = Disks::stopped(false);
    std::fs::remove_file(disks.move_log("t-0").join("gaps")).expect("removed");
    let obstacle = disks.path("new/cleaner-offset-checkpoint.tmp");
    std::fs::create_dir(&obstacle).expect("created");
    let logs = disks.start(BOTH);
    assert_eq!(logs.offline_partitions().len(), 1);
    logs.write_checkpoints().expect("written");
    drop(logs);
    std::fs::remove_dir(obstacle).expect("removed");
    assert_eq!(contents(&disks.start(BOTH), "t"), (KEPT.to_vec(), None));
}

#[test]
fn a_log_that_left_long_ago_is_created_without_a_write_to_its_old_disk() {
    let disks = Disks::stopped(true);
    std::fs::remove_dir_all(disks.path("old/t-0")).expect("removed");
    let logs = disks.start(&["new", "old"]);
    logs.write_checkpoints().expect("written");
    let read = || std::fs::read(disks.path("old/cleaner-offset-checkpoint")).expect("read");
    let before = read();
    log_of(&logs, "t");
    assert_eq!(read(), before);
}
