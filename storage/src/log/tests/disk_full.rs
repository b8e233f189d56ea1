//! A full disk (case I05), on a small file system of its own. Mounting one takes root.

use std::process::Command;

use super::*;
use crate::errors::StorageError;
use crate::log_manager::{LogManager, LogManagerSettings};
use crate::types::TopicId;

struct SmallDisk(tempfile::TempDir);

impl SmallDisk {
    /// None where mounting is not allowed, which is a failure if `HIGHWATER_SKIP_NOTHING` is set.
    ///
    /// Also None after the calling test has passed in a process of its own. A program that another test starts shares
    /// all open files until it is loaded, and for that time deleting one of them would free no space.
    fn mount() -> Option<Self> {
        if !is_alone(std::thread::current().name().expect("the test's name")) {
            return None;
        }
        let dir = tempfile::tempdir().expect("a directory");
        let status = Command::new("mount")
            .args(["-t", "tmpfs", "-o", "size=2m", "tmpfs"])
            .arg(dir.path())
            .status();
        if status.is_ok_and(|status| status.success()) {
            return Some(Self(dir));
        }
        assert!(
            std::env::var_os("HIGHWATER_SKIP_NOTHING").is_none(),
            "cannot mount a small tmpfs: run the tests as root"
        );
        None
    }

    /// The logs of a broker whose one directory it is.
    fn logs(&self) -> LogManager {
        let settings = LogManagerSettings {
            log_dirs: vec![self.0.path().to_owned()],
            ..LogManagerSettings::default()
        };
        LogManager::open(settings).expect("opened")
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        let _ = Command::new("umount").arg("-l").arg(self.0.path()).status();
    }
}

fn is_full<T: std::fmt::Debug>(result: Result<T, AppendError>) -> bool {
    matches!(result, Err(AppendError::Storage(error)) if error.is_storage_full())
}

#[test]
fn a_full_disk_refuses_appends_and_nothing_else() {
    let Some(disk) = SmallDisk::mount() else {
        return;
    };
    let logs = disk.logs();
    let config = LogConfig {
        segment_bytes: 100_000,
        ..LogConfig::default()
    };
    let create = |logs: &LogManager, topic: &str, id| {
        logs.get_or_create(&TopicPartition::new(topic, 0), id, config.clone(), NOW_MS)
    };
    let log = create(&logs, "a", Some(TopicId::random())).expect("created");
    let other = create(&logs, "b", Some(TopicId::random())).expect("created");
    append(&other, &batch(0, 3)).expect("appended");
    logs.write_checkpoints().expect("written");
    let mut number = 0;
    let fill = |log: &Log, number: &mut i64| -> Result<(), AppendError> {
        loop {
            append(log, &batch(*number, 50))?;
            *number += 50;
        }
    };
    assert!(is_full(fill(&log, &mut number)));
    let expected = |from: i64, to: i64| (from..to).map(|n| (n, n.to_string())).collect::<Vec<_>>();
    // Reads go on, and no half batch is visible or becomes so.
    assert_eq!(log.log_end_offset(), number);
    assert_eq!(read_all(&log, 0), expected(0, number));
    assert!(is_full(append(&log, &batch(number, 50))));
    assert_eq!(read_all(&log, 0), expected(0, number));

    // Deleting records makes room at once, without a restart.
    assert_eq!(
        log.increment_log_start_offset(number / 2).expect("moved"),
        number / 2
    );
    append(&log, &batch(number, 50)).expect("there is room again");
    number += 50;
    assert_eq!(read_all(&log, number / 2), expected(number / 2, number));
    assert!(is_full(fill(&log, &mut number)));

    // So does deleting a topic, and what was appended before can be forced to disk.
    log.flush().expect("flushed");
    drop(other);
    let end = number;
    logs.delete(&TopicPartition::new("b", 0), NOW_MS)
        .expect("deleted");
    assert!(logs.get(&TopicPartition::new("b", 0)).is_none());
    append(&log, &batch(end, 1)).expect("there is room again");
    number += 1;

    // And what was acknowledged is there after a crash at this moment.
    assert!(is_full(fill(&log, &mut number)));
    log.close_files_for_test();
    drop((log, logs));
    let logs = disk.logs();
    let second = logs.load_logs(&|_| config.clone(), NOW_MS);
    assert!(second.is_empty(), "{second:?}");
    assert!(
        logs.offline_partitions().is_empty(),
        "{:?}",
        logs.offline_partitions()
    );
    let log = logs.get(&TopicPartition::new("a", 0)).expect("there");
    assert_eq!(log.log_end_offset(), number);
    let start = log.log_start_offset();
    assert_eq!(read_all(&log, start), expected(start, number));
}

#[test]
fn checkpoints_on_a_full_disk_keep_their_old_content() {
    let Some(disk) = SmallDisk::mount() else {
        return;
    };
    let logs = disk.logs();
    let log = logs
        .get_or_create(
            &TopicPartition::new("a", 0),
            None,
            LogConfig::default(),
            NOW_MS,
        )
        .expect("created");
    append(&log, &batch(0, 3)).expect("appended");
    logs.write_checkpoints().expect("written");
    append(&log, &batch(3, 3)).expect("appended");
    let filler = disk.0.path().join("filler");
    let _ = std::fs::write(&filler, vec![1; 2 << 20]);
    let result = logs.write_checkpoints();
    assert!(
        matches!(&result, Err(error) if error.is_storage_full()),
        "{result:?}"
    );
    let path = disk.0.path().join("replication-offset-checkpoint");
    assert_eq!(
        std::fs::read_to_string(&path).expect("read").trim_end(),
        "0\n1\na 0 3"
    );
    std::fs::remove_file(filler).expect("removed");
    logs.write_checkpoints().expect("written");
    assert_eq!(
        std::fs::read_to_string(&path).expect("read").trim_end(),
        "0\n1\na 0 6"
    );
    let closed: Result<(), StorageError> = logs.close(1);
    closed.expect("closed");
}

#[test]
fn reserved_space_is_there_when_the_disk_is_full() {
    let Some(disk) = SmallDisk::mount() else {
        return;
    };
    let logs = disk.logs();
    let log = logs
        .get_or_create(
            &TopicPartition::new("a", 0),
            None,
            LogConfig::default(),
            NOW_MS,
        )
        .expect("created");
    append(&log, &batch(0, 3)).expect("appended");
    log.reserve_space(100_000).expect("reserved");
    // The fallback for other systems keeps no space back; it only reports the full disk.
    let can_reserve = std::env::var_os("HIGHWATER_PORTABLE").is_none_or(|value| value != "1");
    let filler = disk.0.path().join("filler");
    let _ = std::fs::write(&filler, vec![1; 2 << 20]);
    let before = log.size_in_bytes();
    let mut number = 3;
    while can_reserve && log.size_in_bytes() < before + 95_000 {
        append(&log, &batch(number, 50)).expect("there is space");
        number += 50;
    }
    let error = log.reserve_space(100_000).expect_err("the disk is full");
    assert!(error.is_storage_full(), "{error}");
}

#[test]
fn the_rest_of_a_refused_append_is_off_the_disk_before_its_segment_ends() {
    struct Full;
    impl highwater_host::Host for Full {
        fn write_vectored_at(
            &self,
            _: &std::fs::File,
            _: &[std::io::IoSlice<'_>],
            _: u64,
        ) -> std::io::Result<usize> {
            Err(std::io::ErrorKind::StorageFull.into())
        }
    }
    let endings: [fn(&Log); 2] = [
        |log| log.close().expect("closed"),
        |log| {
            let config = log.config.load_full();
            log.roll(&mut log.writer.lock(), &config, NOW_MS)
                .expect("rolled");
        },
    ];
    for end in endings {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        append(&log, &batch(0, 3)).expect("appended");
        log.flush().expect("flushed");
        let full = highwater_host::enter(Arc::new(Full));
        assert!(is_full(append(&log, &batch(3, 3))));
        drop(full);
        let segment = log.active_segment().expect("open").path();
        assert!(highwater_host::testing::Syncs::during(|| end(&log)).contains(&segment));
    }
}

#[test]
fn a_truncation_needs_no_free_space() {
    let Some(disk) = SmallDisk::mount() else {
        return;
    };
    let (logs, name) = (disk.logs(), TopicPartition::new("t", 0));
    let log = logs.get_or_create(&name, None, LogConfig::default(), NOW_MS);
    let log = log.expect("created");
    let mut cut = 0;
    for number in (0..).step_by(50) {
        match log.size_in_bytes() {
            0..750_000 => cut = log.log_end_offset(),
            750_000..1_100_000 => {}
            _ => break,
        }
        append(&log, &batch(number, 50)).expect("there is space");
    }
    log.flush().expect("flushed");
    let _ = std::fs::write(disk.0.path().join("filler"), vec![1; 2 << 20]);
    log.set_aside_from(cut, NOW_MS).expect("truncated");
    assert_eq!(log.log_end_offset(), cut);
    append(&log, &batch(cut, 50)).expect("the cut has made room");
}

/// As on a follower that was behind when its leader deleted the records.
#[test]
fn a_log_starts_anew_behind_its_end_without_free_space() {
    let Some(disk) = SmallDisk::mount() else {
        return;
    };
    let (logs, name) = (disk.logs(), TopicPartition::new("t", 0));
    let log = logs.get_or_create(&name, None, LogConfig::default(), NOW_MS);
    let log = log.expect("created");
    while log.size_in_bytes() < 500_000 {
        append(&log, &batch(log.log_end_offset(), 50)).expect("there is space");
    }
    log.flush().expect("flushed");
    logs.write_checkpoints().expect("written");
    let _ = std::fs::write(disk.0.path().join("filler"), vec![1; 2 << 20]);
    let start = log.log_end_offset() + 100;
    log.truncate_fully_and_start_at(start).expect("emptied");
    append(&log, &batch(start, 1)).expect("that has made room");
    assert_eq!(read_all(&log, start), [(start, start.to_string())]);
}
