//! Deleted records stay deleted whatever happens to `log-start-offset-checkpoint`.

use super::*;

const CHECKPOINT: &str = "log-start-offset-checkpoint";
const BACKUP: &str = "log-start-offsets.backup";

/// What a fault leaves of a file's bytes; `None` for no file.
type Damage = fn(&[u8]) -> Option<Vec<u8>>;

const MISSING: Damage = |_| None;
const EMPTIED: Damage = |_| Some(Vec::new());
const ZEROED: Damage = |bytes| Some(vec![0; bytes.len()]);
const CUT_IN_NUMBER: Damage = |bytes| Some(bytes[..bytes.len() - 2].to_vec());
const CUT_AFTER_COUNT: Damage = |bytes| Some(bytes[..4].to_vec());
const DAMAGES: [Damage; 5] = [MISSING, EMPTIED, ZEROED, CUT_IN_NUMBER, CUT_AFTER_COUNT];

fn damage(dir: &Path, name: &str, damage: Damage) {
    let path = dir.join(name);
    match damage(&std::fs::read(&path).unwrap()) {
        Some(bytes) => std::fs::write(path, bytes).unwrap(),
        None => std::fs::remove_file(path).unwrap(),
    }
}

/// A log directory whose only log has 20 records in one segment, and starts at `start`.
fn starting_at(start: i64, is_clean: bool) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let logs = open(&[dir.path()]);
    let log = create(&logs, &tp("t", 0));
    (0..20).for_each(|_| append(&log));
    log.increment_log_start_offset(start).unwrap();
    if is_clean {
        logs.close(1).unwrap();
    }
    dir
}

/// Starts and crashes. Returns the log start offset, or why the start has failed.
fn log_start(dir: &Path) -> Result<i64, String> {
    let settings = LogManagerSettings {
        log_dirs: vec![dir.to_owned()],
        ..LogManagerSettings::default()
    };
    let logs = LogManager::open_usable(settings).map_err(|error| error.to_string())?;
    load(&logs);
    Ok(logs.get(&tp("t", 0)).unwrap().log_start_offset())
}

#[test]
fn either_file_restores_the_other() {
    for is_clean in [false, true] {
        let dir = starting_at(15, is_clean);
        for fault in DAMAGES {
            for name in [CHECKPOINT, BACKUP] {
                damage(dir.path(), name, fault);
                assert_eq!(log_start(dir.path()), Ok(15));
            }
        }
    }
}

#[test]
fn without_a_backup_the_start_fails_and_says_how_to_go_on() {
    for fault in DAMAGES {
        for fault_of_backup in [MISSING, ZEROED] {
            let dir = starting_at(15, true);
            damage(dir.path(), CHECKPOINT, fault);
            damage(dir.path(), BACKUP, fault_of_backup);
            for _ in 0..2 {
                let message = log_start(dir.path()).unwrap_err();
                assert!(message.contains("printf '0\\n0\\n' >"), "{message}");
            }
            std::fs::write(dir.path().join(CHECKPOINT), "0\n0\n").unwrap();
            assert_eq!(log_start(dir.path()), Ok(0));
        }
    }
}

#[test]
fn a_directory_of_kafka_or_an_earlier_release_needs_no_checkpoint_before_its_first_deletion() {
    for fault in [MISSING, EMPTIED] {
        let dir = starting_at(0, true);
        damage(dir.path(), CHECKPOINT, fault);
        damage(dir.path(), BACKUP, MISSING);
        assert_eq!(log_start(dir.path()), Ok(0));
    }
}

#[test]
fn a_checkpoint_that_another_broker_has_written_replaces_the_backup() {
    let dir = starting_at(15, true);
    std::fs::write(dir.path().join(CHECKPOINT), "0\n1\nt 0 17\n").unwrap();
    assert_eq!(log_start(dir.path()), Ok(17));
    damage(dir.path(), CHECKPOINT, ZEROED);
    assert_eq!(log_start(dir.path()), Ok(17));
}

#[test]
fn a_checkpoint_that_the_log_and_the_backup_contradict_is_corrected() {
    for text in ["0\n1\nt 0 11\n", "0\n1\nt 1 15\n"] {
        let dir = starting_at(15, true);
        std::fs::write(dir.path().join(CHECKPOINT), text).unwrap();
        assert_eq!(log_start(dir.path()), Ok(15));
        damage(dir.path(), CHECKPOINT, ZEROED);
        assert_eq!(log_start(dir.path()), Ok(15));
    }
}

#[test]
fn the_backup_from_an_earlier_topic_of_that_name_deletes_nothing() {
    for start in [0, 5] {
        let dir = starting_at(start, true);
        std::fs::write(dir.path().join(BACKUP), "0\n1\nt 0 15\n").unwrap();
        assert_eq!(log_start(dir.path()), Ok(start));
    }
}
