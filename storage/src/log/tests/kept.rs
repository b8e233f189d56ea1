//! Recovery drops only a torn tail, and a loss of flushed records makes the last shutdown unclean.

use super::*;
use crate::errors::StorageError;

const END: i64 = 30;

/// A log directory whose one log has several segments.
struct Stopped(tempfile::TempDir);

impl Stopped {
    fn cleanly() -> Self {
        Self::after(|logs, _| logs.close(7).expect("closed"))
    }

    /// With nothing flushed.
    fn by_crash() -> Self {
        Self::after(|logs, _| logs.write_checkpoints().expect("written"))
    }

    /// As earlier releases left a new directory.
    fn without_checkpoint() -> Self {
        let stopped = Self::after(|_, _| ());
        let checkpoint = stopped.0.path().join("recovery-point-offset-checkpoint");
        std::fs::remove_file(checkpoint).expect("removed");
        stopped
    }

    fn after(stop: impl FnOnce(&LogManager, &Log)) -> Self {
        let stopped = Self(tempfile::tempdir().expect("a directory"));
        let logs = stopped.start();
        let log = log_of(&logs).expect("created");
        for _ in 0..END {
            append(&log, &batch(0, 1)).expect("appended");
        }
        stop(&logs, &log);
        stopped
    }

    fn start(&self) -> LogManager {
        start_manager(self.0.path(), &small_segments())
    }

    /// What a broker registers with, before it opens its logs.
    fn is_verified_clean(&self) -> bool {
        let logs = open_manager(self.0.path());
        logs.verify_clean_shutdown();
        logs.log_dirs()[0].was_clean
    }

    fn files(&self, suffix: &str) -> Vec<PathBuf> {
        files(&self.0.path().join("t-0"), suffix)
    }

    fn contents(&self, suffix: &str) -> Vec<Vec<u8>> {
        self.files(suffix)
            .iter()
            .map(|path| std::fs::read(path).expect("read"))
            .collect()
    }

    fn change(&self, segment: usize, change: impl FnOnce(&mut Vec<u8>)) {
        let path = self.files(".log").remove(segment);
        let mut bytes = std::fs::read(&path).expect("read");
        change(&mut bytes);
        std::fs::write(path, bytes).expect("written");
    }

    /// Starts, and checks that every byte is in the log or in a file that a message names.
    fn start_and_lose_nothing(&self) -> LogManager {
        let before = self.contents(".log").concat();
        let (logs, text) = logged(|| self.start());
        let after = [self.contents(".log"), self.contents(".damaged")];
        assert!(after.concat().concat() == before, "{text}");
        for path in self.files(".damaged") {
            assert!(
                text.contains(&format!("kept_in={}", path.display())),
                "{text}"
            );
        }
        logs
    }
}

fn log_of(logs: &LogManager) -> Result<Arc<Log>, StorageError> {
    logs.get_or_create(&TopicPartition::new("t", 0), None, small_segments(), NOW_MS)
}

fn end_of(logs: &LogManager) -> i64 {
    log_of(logs).expect("online").log_end_offset()
}

fn batch_bytes() -> usize {
    batch(0, 1).len()
}

/// A message without key and value, which is shorter than the header of a batch.
fn old_message(magic: u8) -> Vec<u8> {
    let timestamp = vec![0; 8 * usize::from(magic)];
    let body = [&[magic, 0], &timestamp[..], &[0xff; 8]].concat();
    let mut crc = flate2::Crc::new();
    crc.update(&body);
    let length = body.len() as u32 + 4;
    [
        &[0; 8][..],
        &length.to_be_bytes(),
        &crc.sum().to_be_bytes(),
        &body,
    ]
    .concat()
}

#[test]
fn an_old_message_format_leaves_the_partition_untouched_and_offline() {
    for stop in [Stopped::cleanly, Stopped::by_crash] {
        for (magic, segment, position) in [(0, 0, 0), (1, 1, 0), (1, 2, 0), (0, 2, batch_bytes())] {
            let stopped = stop();
            stopped.change(segment, |bytes| {
                bytes.truncate(position);
                bytes.extend(old_message(magic));
            });
            let before = stopped.contents("");
            for _ in 0..2 {
                let logs = stopped.start();
                let error = log_of(&logs).expect_err("offline").to_string();
                assert!(
                    error.contains(&format!("message format v{magic} at position {position}")),
                    "{error}"
                );
                logs.close(8).expect("closed");
                assert!(stopped.contents("") == before);
            }
        }
    }
}

#[test]
fn an_offline_partition_keeps_its_checkpoints() {
    let stopped = Stopped::after(|logs, log| {
        log.increment_log_start_offset(3).expect("moved");
        logs.close(7).expect("closed");
    });
    let good = stopped.contents(".log").remove(0);
    stopped.change(0, |bytes| *bytes = old_message(1));
    stopped.start().close(8).expect("closed");
    stopped.change(0, |bytes| *bytes = good);
    let log = log_of(&stopped.start()).expect("online");
    assert_eq!(
        (
            log.log_start_offset(),
            log.high_watermark(),
            log.recovery_point()
        ),
        (3, END, END)
    );
}

#[test]
fn a_torn_tail_beyond_the_recovery_point_is_dropped() {
    for missing in [1, 30] {
        let stopped = Stopped::by_crash();
        stopped.change(2, |bytes| bytes.truncate(bytes.len() - missing));
        assert_eq!(end_of(&stopped.start()), END - 1);
        assert!(stopped.files(".damaged").is_empty());
    }
}

#[test]
fn damage_in_several_batches_is_kept_with_all_that_follows() {
    // The length, the magic twice, a record.
    for (at, byte) in [(8, 0x7f), (16, 1), (16, 3), (65, 0xee)] {
        let stopped = Stopped::by_crash();
        for batch in [1, 2] {
            stopped.change(0, |bytes| bytes[batch * batch_bytes() + at] = byte);
        }
        assert_eq!(end_of(&stopped.start_and_lose_nothing()), 1);
        let kept = stopped.contents(".damaged");
        stopped.change(0, |bytes| bytes[16] = 3);
        stopped.start();
        let more = stopped.contents(".damaged");
        assert!(more.len() > kept.len() && kept.iter().all(|file| more.contains(file)));
    }
}

#[test]
fn a_bad_checksum_just_below_the_recovery_point_costs_no_batch() {
    let stopped = Stopped::after(|logs, log| {
        log.flush().expect("flushed");
        logs.write_checkpoints().expect("written");
    });
    stopped.change(2, |bytes| *bytes.last_mut().expect("some") ^= 1);
    assert_eq!(end_of(&stopped.start_and_lose_nothing()), END);
}

#[test]
fn zeros_after_a_complete_segment_cost_no_batch() {
    let stopped = Stopped::by_crash();
    stopped.change(0, |bytes| bytes.extend([0; 100]));
    assert_eq!(end_of(&stopped.start()), END);
}

#[test]
fn unflushed_batches_that_a_crash_lost_leave_no_hole() {
    let stopped = Stopped::by_crash();
    stopped.change(0, |bytes| bytes.truncate(4 * batch_bytes()));
    assert_eq!(end_of(&stopped.start_and_lose_nothing()), 4);
}

#[test]
fn a_log_that_is_younger_than_the_checkpoint_gets_no_hole() {
    let stopped = Stopped::by_crash();
    let checkpoint = stopped.0.path().join("recovery-point-offset-checkpoint");
    std::fs::write(checkpoint, "0\n1\nolder 0 0\n").expect("written");
    stopped.change(0, |bytes| bytes.truncate(4 * batch_bytes()));
    assert_eq!(end_of(&stopped.start_and_lose_nothing()), 4);
}

#[test]
fn the_metadata_log_gets_no_hole_even_without_a_checkpoint() {
    let stopped = Stopped::without_checkpoint();
    stopped.change(0, |bytes| bytes.truncate(4 * batch_bytes()));
    let (root, metadata) = (
        stopped.0.path(),
        TopicPartition::new("__cluster_metadata", 0),
    );
    std::fs::rename(root.join("t-0"), root.join(metadata.to_string())).expect("renamed");
    let log = open_manager(root).get_or_create(&metadata, None, small_segments(), NOW_MS);
    assert_eq!(log.expect("online").log_end_offset(), 4);
}

#[test]
fn the_gaps_of_an_interrupted_compaction_are_no_loss() {
    let root = tempfile::tempdir().expect("a directory");
    let mut config = small_segments();
    config.cleanup_policy.compact = true;
    let logs = start_manager(root.path(), &config);
    let log = log_of(&logs).expect("created");
    log.set_config(config.clone());
    logs.write_checkpoints().expect("written");
    for _ in 0..END {
        let mut builder = RecordBatchBuilder::new();
        builder.append(NOW_MS, Some(b"k"), Some(b"v"));
        append(&log, &builder.build().expect("a batch")).expect("appended");
    }
    logs.run_cleaner(NOW_MS);
    drop((log, logs));
    let remove = |name| std::fs::remove_file(root.path().join(name)).expect("removed");
    remove("cleaner-offset-checkpoint");
    assert_eq!(end_of(&start_manager(root.path(), &config)), END);
    remove("recovery-point-offset-checkpoint");
    start_manager(root.path(), &config)
        .write_checkpoints()
        .expect("written");
    assert_eq!(end_of(&start_manager(root.path(), &config)), END);
}

#[test]
fn a_damaged_swap_replaces_nothing() {
    let stopped = Stopped::by_crash();
    let swap = stopped.files(".log")[0].with_extension("log.swap");
    std::fs::write(swap, &stopped.contents(".log")[0][..100]).expect("written");
    assert!(log_of(&stopped.start_and_lose_nothing()).is_err());
}

#[test]
fn a_loss_of_flushed_records_is_no_clean_shutdown() {
    let losses: [fn(&Stopped); 5] = [
        |stopped| stopped.change(2, |bytes| bytes.truncate(bytes.len() - 1)),
        |stopped| stopped.change(2, |bytes| bytes.truncate(batch_bytes())),
        |stopped| stopped.change(1, Vec::clear),
        |stopped| std::fs::remove_file(&stopped.files(".log")[2]).expect("removed"),
        |stopped| {
            let path = stopped.0.path().join("log-start-offset-checkpoint");
            std::fs::write(path, "0\n1\nt 0 99\n").expect("written");
        },
    ];
    for lose in losses {
        let stopped = Stopped::cleanly();
        lose(&stopped);
        assert!(!stopped.is_verified_clean());
        let logs = stopped.start_and_lose_nothing();
        let status = logs.log_dirs().remove(0);
        assert_eq!(
            (status.was_clean, status.previous_broker_epoch),
            (false, -1)
        );
        logs.leave_unchanged().expect("left");
        drop(logs);
        assert!(!stopped.start().log_dirs()[0].was_clean);
    }
    let stopped = Stopped::cleanly();
    std::fs::remove_dir_all(stopped.0.path().join("t-0")).expect("removed");
    assert!(!stopped.is_verified_clean());
    assert!(Stopped::cleanly().is_verified_clean());
}

#[test]
fn the_empty_segment_of_a_failed_roll_hides_no_records() {
    for stop in [Stopped::cleanly, Stopped::by_crash] {
        for base_offset in [3, END - 1] {
            let stopped = stop();
            let path = stopped.0.path().join(format!("t-0/{base_offset:020}.log"));
            std::fs::File::create_new(&path).expect("created");
            assert_eq!(end_of(&stopped.start_and_lose_nothing()), END);
            assert!(!path.exists());
        }
    }
}

#[test]
fn a_failed_roll_leaves_no_segment() {
    Stopped::after(|_, log| {
        let path = log.dir().join(format!("{END:020}.log"));
        std::fs::create_dir(path.with_extension("index")).expect("created");
        assert!(
            log.roll(&mut log.writer.lock(), &log.config(), NOW_MS)
                .is_err()
        );
        assert!(!path.exists());
    });
}

#[test]
fn a_high_watermark_checkpoint_that_cannot_be_lowered_is_removed() {
    let stopped = Stopped::by_crash();
    let checkpoint = stopped.0.path().join("replication-offset-checkpoint");
    std::fs::write(&checkpoint, "0\n1\nt 0 99\n").expect("written");
    std::fs::create_dir(checkpoint.with_extension("tmp")).expect("created");
    assert_eq!(end_of(&stopped.start()), END);
    assert!(!checkpoint.exists());
}

#[test]
fn an_emptied_segment_leaves_no_hole_before_the_first_checkpoint() {
    let stopped = Stopped::without_checkpoint();
    stopped.change(0, Vec::clear);
    assert_eq!(end_of(&stopped.start_and_lose_nothing()), 0);
}

#[test]
fn a_lost_tail_before_an_empty_segment_leaves_no_hole_before_the_first_checkpoint() {
    let stopped = Stopped::without_checkpoint();
    stopped.change(0, |bytes| bytes.truncate(4 * batch_bytes()));
    stopped.change(1, Vec::clear);
    assert_eq!(end_of(&stopped.start()), 4);
}

#[test]
fn a_start_without_a_checkpoint_protects_the_next_one_from_a_hole() {
    let stopped = Stopped::without_checkpoint();
    let logs = stopped.start();
    let log = log_of(&logs).expect("online");
    let active = stopped.files(".log").len() - 1;
    let flushed = log.recovery_point();
    for _ in 0..END {
        append(&log, &batch(0, 1)).expect("appended");
    }
    drop((log, logs));
    stopped.change(active, |bytes| bytes.truncate(batch_bytes()));
    assert_eq!(end_of(&stopped.start()), flushed + 1);
}

#[test]
fn the_first_log_of_a_directory_gets_no_hole() {
    let stopped = Stopped::after(|_, _| ());
    stopped.change(0, |bytes| bytes.truncate(4 * batch_bytes()));
    assert_eq!(end_of(&stopped.start_and_lose_nothing()), 4);
}
