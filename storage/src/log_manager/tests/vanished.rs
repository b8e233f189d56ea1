//! Files and directories that are removed under a running broker.

use super::*;

const SEGMENT: &str = "00000000000000000000.log";

fn remove(dir: &Path) {
    std::fs::remove_dir_all(dir).expect("removed");
}

fn empty(dir: &Path) {
    remove(dir);
    std::fs::create_dir(dir).expect("created");
}

fn sweep_until_idle(logs: &LogManager, log: &Log) {
    for turn in 1..10 {
        flush_dirs(logs, NOW_MS + turn * 60_000);
    }
    assert!(log.is_idle());
}

#[test]
fn a_log_in_use_fails_with_the_next_sweep() {
    let losses: [fn(&Path); 7] = [
        remove,
        empty,
        |dir| remove(&dir.join("t-0")),
        |dir| empty(&dir.join("t-0")),
        |dir| std::fs::rename(dir.join("t-0"), dir.join("other")).expect("renamed"),
        |dir| std::fs::remove_file(dir.join("t-0").join(SEGMENT)).expect("removed"),
        |dir| {
            empty(&dir.join("t-0"));
            std::fs::write(dir.join("t-0").join(SEGMENT), "").expect("written");
        },
    ];
    for (case, lose) in losses.into_iter().enumerate() {
        let [dir, other] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
        let logs = open(&[dir.path(), other.path()]);
        let [lost, kept] = [0, 1].map(|index| create(&logs, &tp("t", index)));
        [&lost, &kept].into_iter().for_each(|log| append(log));
        lose(dir.path());
        flush_dirs(&logs, NOW_MS);
        assert!(lost.failure().is_some(), "{case}");
        append(&kept);
    }
}

#[test]
fn an_idle_log_fails_when_its_folder_or_log_directory_goes() {
    let losses: [fn(&Path); 3] = [remove, empty, |dir| remove(&dir.join("t-0"))];
    for (case, lose) in losses.into_iter().enumerate() {
        let dir = tempfile::tempdir().expect("a directory");
        let logs = open(&[dir.path()]);
        let log = create(&logs, &tp("t", 0));
        append(&log);
        sweep_until_idle(&logs, &log);
        lose(dir.path());
        flush_dirs(&logs, NOW_MS);
        assert!(log.failure().is_some(), "{case}");
    }
}

#[test]
fn an_idle_log_is_not_looked_at_until_it_is_used() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let log = create(&logs, &tp("t", 0));
    sweep_until_idle(&logs, &log);
    std::fs::remove_file(log.dir().join(SEGMENT)).expect("removed");
    create(&logs, &tp("t", 1));
    flush_dirs(&logs, NOW_MS);
    assert!(log.failure().is_none());
    log.note_use();
    flush_dirs(&logs, NOW_MS);
    assert!(log.failure().is_some());
}

#[test]
fn a_roll_does_not_hide_the_loss() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let log = create(&logs, &tp("t", 0));
    append(&log);
    empty(&log.dir());
    log.roll_now(NOW_MS).expect_err("the log is gone");
    assert!(log.failure().is_some());
}

#[test]
fn a_log_directory_that_was_emptied_gets_no_new_logs() {
    let [dir, other] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    std::fs::write(dir.path().join("meta.properties"), "").expect("written");
    let logs = open(&[dir.path(), other.path()]);
    flush_dirs(&logs, NOW_MS);
    empty(dir.path());
    flush_dirs(&logs, NOW_MS);
    for index in 0..2 {
        assert_eq!(create(&logs, &tp("t", index)).log_dir(), other.path());
    }
}

#[test]
fn what_the_broker_does_to_its_files_is_no_loss() {
    let [dir, other, target] = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    std::os::unix::fs::symlink(target.path(), dir.path().join("link-0")).expect("linked");
    std::fs::write(dir.path().join("meta.properties"), "").expect("written");
    let logs = open(&[dir.path(), other.path()]);
    let [linked, log] = ["link", "t"].map(|topic| create(&logs, &tp(topic, 0)));
    let is_done = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Ordering::Relaxed) {
                flush_dirs(&logs, NOW_MS);
            }
        });
        let changes = scope.spawn(|| {
            for to in [&other, &dir].into_iter().cycle().take(10) {
                for log in [&linked, &log] {
                    append(log);
                    log.roll_now(NOW_MS).expect("rolled");
                    append(log);
                    log.truncate_to(log.log_end_offset() - 2)
                        .expect("truncated");
                    log.truncate_fully_and_start_at(7).expect("emptied");
                    append(log);
                }
                logs.move_log(&tp("t", 0), to.path()).expect("begun");
                while logs.run_move() != MoveStep::Idle {}
                assert_eq!(log.log_dir(), to.path());
                let deleted = create(&logs, &tp("deleted", 0));
                logs.delete(&tp("deleted", 0), NOW_MS).expect("deleted");
                logs.delete_renamed(i64::MAX);
                assert!(deleted.failure().is_none());
            }
        });
        let ended = changes.join();
        is_done.store(true, Ordering::Relaxed);
        ended.expect("no failure");
    });
    for name in [
        ".lock",
        "meta.properties",
        "recovery-point-offset-checkpoint",
    ] {
        std::fs::remove_file(dir.path().join(name)).expect("removed");
    }
    flush_dirs(&logs, NOW_MS);
    assert!(logs.offline_partitions().is_empty());
}

#[test]
fn a_node_needs_its_metadata_log_and_one_log_directory() {
    for (lost, can_go_on) in [
        (&["a"][..], true),
        (&["a", "b"], false),
        (&["metadata"], false),
        (&["metadata/__cluster_metadata-0"], false),
    ] {
        let root = tempfile::tempdir().expect("a directory");
        let settings = LogManagerSettings {
            log_dirs: vec![root.path().join("a"), root.path().join("b")],
            metadata_log_dir: Some(root.path().join("metadata")),
            ..LogManagerSettings::default()
        };
        let logs = LogManager::open(settings).expect("opened");
        create(&logs, &tp(CLUSTER_METADATA_TOPIC, 0));
        logs.check_needed_dirs().expect("all is there");
        lost.iter().for_each(|name| remove(&root.path().join(name)));
        (0..2).for_each(|dir| logs.run_flush(dir, NOW_MS));
        assert_eq!(logs.check_needed_dirs().is_ok(), can_go_on, "{lost:?}");
    }
}

#[test]
fn nothing_is_written_to_an_emptied_log_directory() {
    let [dir, other] = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    std::fs::write(dir.path().join("meta.properties"), "").expect("written");
    let logs = open(&[dir.path(), other.path()]);
    (0..2).for_each(|index| append(&create(&logs, &tp("t", index))));
    flush_dirs(&logs, NOW_MS);
    empty(dir.path());
    logs.write_checkpoints().expect("the others are written");
    logs.delete(&tp("t", 0), NOW_MS).expect("deleted");
    logs.close(1).expect_err("a directory is gone");
    assert_eq!(std::fs::read_dir(dir.path()).expect("listed").count(), 0);
}

#[test]
fn a_closed_segment_fails_its_log_only_once_a_read_misses_it() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let log = create(&logs, &tp("t", 0));
    append(&log);
    log.roll_now(NOW_MS).expect("rolled");
    sweep_until_idle(&logs, &log);
    std::fs::remove_file(log.dir().join(SEGMENT)).expect("removed");
    append(&log);
    flush_dirs(&logs, NOW_MS);
    assert!(log.failure().is_none());
    log.read(0, 1000, i64::MAX, true).expect_err("it is gone");
    flush_dirs(&logs, NOW_MS);
    assert!(log.failure().is_some());
}

#[test]
fn a_controller_needs_its_own_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let logs = open(&[dir.path()]);
    let path = (create(&logs, &tp(CLUSTER_METADATA_TOPIC, 0)).dir()).join(QUORUM_LOG);
    logs.check_needed_dirs().expect("a broker has none");
    std::fs::write(&path, "").expect("written");
    logs.check_needed_dirs().expect("it is there");
    std::fs::remove_file(&path).expect("removed");
    logs.check_needed_dirs().expect_err("it is gone");
}
