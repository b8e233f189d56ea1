//! Deletions on a disk that refuses renames, as one that is at its quota does.

use std::fs::{File, OpenOptions};
use std::io;

use highwater_host::{Entered, Host};
use rustix::io::Errno;

use super::*;
use crate::checkpoint::PARTITION_METADATA;

const FULL: [Errno; 2] = [Errno::NOSPC, Errno::DQUOT];

/// Refuses renames and new segments, and removes only so many files.
struct Refusing {
    errno: Errno,
    removals: AtomicUsize,
}

impl Host for Refusing {
    fn rename(&self, _: &Path, _: &Path) -> io::Result<()> {
        Err(self.errno.into())
    }

    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        if path.extension().is_some_and(|kind| kind == "log") && !path.exists() {
            return Err(self.errno.into());
        }
        options.open(path)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        let take = |left: usize| left.checked_sub(1);
        (self
            .removals
            .try_update(Ordering::Relaxed, Ordering::Relaxed, take))
        .or(Err(Errno::IO))?;
        std::fs::remove_file(path)
    }
}

fn refuse(errno: Errno, removals: usize) -> Entered {
    let removals = removals.into();
    highwater_host::enter(Arc::new(Refusing { errno, removals }))
}

fn names(dir: &Path, part: &str) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("listed");
    let names = entries.map(|entry| {
        entry
            .expect("read")
            .file_name()
            .into_string()
            .expect("UTF-8")
    });
    names.filter(|name| name.contains(part)).collect()
}

/// A manager with the log `t-0`, which has three segments of one record.
fn with_log(topic_id: Option<TopicId>) -> (tempfile::TempDir, LogManager) {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let log = logs.get_or_create(&tp("t", 0), topic_id, LogConfig::default(), NOW_MS);
    let log = log.expect("created");
    for _ in 0..3 {
        log.roll_now(NOW_MS).expect("rolled");
        append(&log);
    }
    (dir, logs)
}

#[test]
fn a_deleted_log_is_unlinked_in_place_on_a_full_disk() {
    for errno in FULL {
        let (dir, logs) = with_log(Some(TopicId::random()));
        let _full = refuse(errno, usize::MAX);
        logs.delete(&tp("t", 0), NOW_MS).expect("deleted");
        assert_eq!(names(dir.path(), "t-0"), [""; 0]);
    }
}

#[test]
fn the_target_of_a_link_keeps_the_files_of_the_operator() {
    let [dir, target] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    std::os::unix::fs::symlink(target.path(), dir.path().join("t-0")).expect("linked");
    std::fs::write(target.path().join("notes"), "mine").expect("written");
    let logs = open(&[dir.path()]);
    append(&create(&logs, &tp("t", 0)));
    let _full = refuse(Errno::DQUOT, usize::MAX);
    logs.delete(&tp("t", 0), NOW_MS).expect("deleted");
    assert_eq!(names(dir.path(), "t-0"), [""; 0]);
    assert_eq!(names(target.path(), ""), ["notes"]);
}

#[test]
fn records_that_an_interrupted_deletion_leaves_have_their_topic_id() {
    for removals in 0.. {
        let (dir, logs) = with_log(Some(TopicId::random()));
        let folder = dir.path().join("t-0");
        std::fs::write(folder.join("whole-from"), "0").expect("written");
        let _full = refuse(Errno::DQUOT, removals);
        if logs.delete(&tp("t", 0), NOW_MS).is_ok() {
            break;
        }
        assert!(folder.join(PARTITION_METADATA).exists(), "{removals}");
        assert!(removals < 100, "the deletion never succeeds");
    }
}

#[test]
fn a_failed_deletion_is_tried_again() {
    let retries: [fn(&LogManager); 2] = [
        |logs| logs.delete_renamed(i64::MAX),
        |logs| logs.close(1).expect("closed"),
    ];
    for retry in retries {
        let (dir, logs) = with_log(Some(TopicId::random()));
        let broken = refuse(Errno::IO, usize::MAX);
        logs.delete(&tp("t", 0), NOW_MS).expect_err("refused");
        logs.delete_renamed(NOW_MS);
        assert_eq!(names(&dir.path().join("t-0"), ".log").len(), 3);
        drop(broken);
        retry(&logs);
        assert!(!dir.path().join("t-0").exists());
    }
}

#[test]
fn a_new_log_neither_adopts_the_old_directory_nor_goes_in_its_place() {
    for old_id in [None, Some(TopicId::random())] {
        let (dir, logs) = with_log(old_id);
        let new_id = Some(TopicId::random());
        let create = || logs.get_or_create(&tp("t", 0), new_id, LogConfig::default(), NOW_MS);
        let broken = refuse(Errno::IO, usize::MAX);
        logs.delete(&tp("t", 0), NOW_MS).expect_err("refused");
        assert!(!logs.lies_here(&tp("t", 0)));
        create().expect_err("the old directory is in the way");
        drop(broken);
        let log = create().expect("created");
        assert_eq!(log.log_end_offset(), 0);
        append(&log);
        logs.delete_renamed(i64::MAX);
        assert_eq!(names(dir.path(), "t-0"), ["t-0"]);
        assert_eq!(names(&log.dir(), ".log").len(), 1);
    }
}

#[test]
fn a_retry_spares_a_directory_of_another_topic() {
    let (dir, logs) = with_log(Some(TopicId::random()));
    let broken = refuse(Errno::IO, usize::MAX);
    logs.delete(&tp("t", 0), NOW_MS).expect_err("refused");
    drop(broken);
    let folder = dir.path().join("t-0");
    let other = format!("version: 0\ntopic_id: {}", TopicId::random());
    std::fs::write(folder.join(PARTITION_METADATA), other).expect("written");
    logs.delete_renamed(i64::MAX);
    assert_eq!(names(&folder, ".log").len(), 3);
}

#[test]
fn a_stray_log_is_never_unlinked() {
    let (dir, logs) = with_log(None);
    let full = refuse(Errno::DQUOT, usize::MAX);
    logs.set_aside(&tp("t", 0), NOW_MS).expect_err("refused");
    // As when a later topic of this name is deleted.
    logs.delete(&tp("t", 0), NOW_MS).expect_err("it has no log");
    logs.delete_renamed(i64::MAX);
    drop(full);
    logs.delete_renamed(i64::MAX);
    let strays = names(dir.path(), "-stray");
    assert_eq!(strays.len(), 1);
    assert_eq!(names(&dir.path().join(&strays[0]), ".log").len(), 3);
}

#[test]
fn retention_frees_the_rolled_segments_on_a_full_disk() {
    for errno in FULL {
        let (dir, logs) = with_log(None);
        let full = refuse(errno, usize::MAX);
        assert_eq!(logs.run_retention(i64::MAX / 2), [tp("t", 0)]);
        let left = names(&dir.path().join("t-0"), ".log");
        assert_eq!(left, ["00000000000000000002.log"]);
        drop(full);
        logs.run_retention(i64::MAX / 2);
        assert_eq!(create(&logs, &tp("t", 0)).log_start_offset(), 3);
    }
}

#[test]
fn retention_needs_no_space_for_a_preallocated_segment() {
    struct Full;
    impl Host for Full {
        fn reserve(&self, _: &File, _: u64) -> io::Result<()> {
            Err(Errno::NOSPC.into())
        }
    }
    let (_dir, logs) = with_log(None);
    let log = create(&logs, &tp("t", 0));
    log.set_config(LogConfig {
        preallocate: true,
        ..LogConfig::default()
    });
    let _full = highwater_host::enter(Arc::new(Full));
    logs.run_retention(i64::MAX / 2);
    assert_eq!(log.log_start_offset(), 3);
}

#[test]
fn deleted_records_free_their_segments_without_a_checkpoint() {
    let (dir, logs) = with_log(None);
    let _full = refuse(Errno::DQUOT, usize::MAX);
    let log = create(&logs, &tp("t", 0));
    log.increment_log_start_offset(2)
        .expect_err("no checkpoint");
    assert_eq!(names(&dir.path().join("t-0"), ".log").len(), 1);
}

#[test]
fn an_index_beyond_the_quota_does_not_stop_a_flush() {
    struct AtQuota;
    impl Host for AtQuota {
        fn write_vectored_at(&self, _: &File, _: &[io::IoSlice<'_>], _: u64) -> io::Result<usize> {
            Err(Errno::DQUOT.into())
        }
    }
    let (_dir, logs) = with_log(None);
    let log = create(&logs, &tp("t", 0));
    (0..200).for_each(|_| append(&log));
    let _full = highwater_host::enter(Arc::new(AtQuota));
    log.flush().expect("flushed");
}

#[test]
fn a_deleted_log_that_overlayfs_cannot_rename_is_removed_in_place() {
    let (dir, logs) = with_log(Some(TopicId::random()));
    let _refusing = refuse(Errno::XDEV, usize::MAX);
    logs.delete(&tp("t", 0), NOW_MS).expect("deleted");
    assert_eq!(names(dir.path(), "t-0"), Vec::<String>::new());
}
