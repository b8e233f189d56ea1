//! Files that were copied here are on disk before the first acknowledgement, and no others are synced for that.

use highwater_host::testing::{Syncs, copy_as_backup};

use super::*;
use crate::checkpoint::RECOVERY_POINT_CHECKPOINT;
use crate::types::{CLUSTER_METADATA_TOPIC, TopicId};

fn get(logs: &LogManager, topic: &str) -> Arc<Log> {
    let (name, id) = (TopicPartition::new(topic, 0), uuid::Uuid::from_u128(1));
    (logs.get_or_create(&name, Some(TopicId(id)), small_segments(), NOW_MS)).unwrap()
}

fn start(root: &Path) -> LogManager {
    let logs = open_manager(root);
    get(&logs, CLUSTER_METADATA_TOPIC);
    assert!(logs.load_logs(&|_| small_segments(), NOW_MS).is_empty());
    logs
}

/// A log directory with the topics `a` and `b`, each of several segments.
fn stored(is_clean: bool) -> tempfile::TempDir {
    let root = tempfile::tempdir().unwrap();
    std::fs::write(root.path().join("meta.properties"), "version=1").unwrap();
    let logs = start(root.path());
    for topic in ["a", "b", CLUSTER_METADATA_TOPIC] {
        let log = get(&logs, topic);
        (0..30).for_each(|value| _ = append(&log, &batch(value, 1)).unwrap());
        log.flush().unwrap();
    }
    logs.sync_copied_logs(0);
    logs.write_checkpoints().unwrap();
    if is_clean {
        logs.close(1).unwrap();
    }
    root
}

/// Replaces each file below `path` by a copy.
fn copy_in_place(path: &Path) {
    if path.is_dir() {
        return files(path, "").iter().for_each(|it| copy_in_place(it));
    }
    let copy = path.with_added_extension("copy");
    copy_as_backup(path, &copy).unwrap();
    std::fs::rename(copy, path).unwrap();
}

fn first_segment(root: &Path, topic: &str) -> PathBuf {
    files(&root.join(format!("{topic}-0")), ".log").remove(0)
}

/// Starts, acknowledges a record in `a`, and crashes after a sweep. Returns the syncs of the first two steps.
fn start_and_acknowledge(root: &Path) -> (Syncs, Syncs) {
    let mut logs = None;
    let at_start = Syncs::during(|| logs = Some(start(root)));
    let logs = logs.unwrap();
    let log = get(&logs, "a");
    append(&log, &batch(0, 1)).unwrap();
    log.syncs.owe_up_to(log.log_end_offset());
    let for_record = Syncs::during(|| log.flush_owed().unwrap());
    logs.run_flush(0, NOW_MS);
    logs.write_checkpoints().unwrap();
    (at_start, for_record)
}

#[test]
fn a_copied_directory_is_synced_once_and_its_logs_only_after_the_start() {
    for is_clean in [true, false] {
        let root = stored(is_clean);
        let root = root.path();
        copy_in_place(root);
        // A run that ends before the syncs does not count.
        drop(start(root));
        let own = [
            root.join("meta.properties"),
            first_segment(root, CLUSTER_METADATA_TOPIC),
        ];
        let of_logs = [
            first_segment(root, "a"),
            first_segment(root, "b"),
            root.join("b-0/partition.metadata"),
            root.join("b-0"),
        ];
        let (at_start, for_record) = start_and_acknowledge(root);
        assert!(own.iter().all(|path| at_start.contains(path)));
        assert!(
            of_logs
                .iter()
                .all(|path| for_record.contains(path) && !at_start.contains(path))
        );
        let (at_start, for_record) = start_and_acknowledge(root);
        let is_synced = |path: &PathBuf| at_start.contains(path) || for_record.contains(path);
        assert!(!own.iter().chain(&of_logs).any(is_synced));
    }
}

#[test]
fn a_single_log_that_was_put_here_is_synced_and_no_other() {
    for is_clean in [true, false] {
        let root = stored(is_clean);
        let root = root.path();
        copy_in_place(&root.join("b-0"));
        let (_, for_record) = start_and_acknowledge(root);
        assert!(for_record.contains(&root.join("b-0/partition.metadata")));
        assert!(for_record.contains(&first_segment(root, "b")));
        assert!(!for_record.contains(&first_segment(root, "a")));
    }
}

#[test]
fn a_single_segment_that_was_put_back_after_a_crash_is_synced() {
    let root = stored(false);
    let (root, changed) = (root.path(), |path| {
        highwater_host::fs::changed(path).unwrap()
    });
    let (segment, checkpoint) = (
        first_segment(root, "b"),
        root.join(RECOVERY_POINT_CHECKPOINT),
    );
    // The times of files advance in ticks.
    while changed(&segment) <= changed(&checkpoint) {
        copy_in_place(&segment);
    }
    let (_, for_record) = start_and_acknowledge(root);
    assert!(for_record.contains(&segment) && !for_record.contains(&first_segment(root, "a")));
}

#[test]
fn a_restart_in_place_syncs_no_old_file() {
    for is_clean in [true, false] {
        let root = stored(is_clean);
        let (at_start, for_record) = start_and_acknowledge(root.path());
        for topic in ["a", "b", CLUSTER_METADATA_TOPIC] {
            let path = first_segment(root.path(), topic);
            assert!(!at_start.contains(&path) && !for_record.contains(&path));
        }
    }
}

#[test]
fn a_clean_stop_syncs_the_small_files_without_which_kafka_does_not_start() {
    for is_broker in [true, false] {
        let root = tempfile::tempdir().unwrap();
        let logs = open_manager(root.path());
        let (metadata, empty) = (
            get(&logs, CLUSTER_METADATA_TOPIC).dir(),
            get(&logs, "a").dir(),
        );
        std::fs::write(metadata.join("quorum-state"), "{}").unwrap();
        let close = || {
            if is_broker {
                logs.close(1)
            } else {
                logs.close_unloaded()
            }
        };
        let synced = Syncs::during(|| close().unwrap());
        assert!(synced.contains(&metadata.join("quorum-state")));
        assert!(synced.contains(&metadata.join("partition.metadata")));
        assert!(synced.contains(&empty.join("partition.metadata")));
    }
}
