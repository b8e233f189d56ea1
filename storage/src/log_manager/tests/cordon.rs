//! Cordoned directories.

use super::*;

fn three_dirs() -> ([tempfile::TempDir; 3], LogManager) {
    let dirs = [(); 3].map(|()| tempfile::tempdir().expect("a directory"));
    let logs = open(&dirs.each_ref().map(|dir| dir.path()));
    (dirs, logs)
}

fn cordon(logs: &LogManager, dirs: &[PathBuf]) {
    change_settings(logs, |it| it.cordoned_log_dirs = dirs.to_vec());
}

#[test]
fn new_logs_are_spread_over_the_directories_that_are_not_cordoned() {
    let (dirs, logs) = three_dirs();
    let counts = |topic: &str| {
        let places = Vec::from_iter((0..6).map(|index| create(&logs, &tp(topic, index)).log_dir()));
        (dirs.each_ref()).map(|dir| places.iter().filter(|place| *place == dir.path()).count())
    };
    cordon(&logs, &[dirs[1].path().to_owned()]);
    assert_eq!(counts("one"), [3, 0, 3]);
    cordon(&logs, &dirs.each_ref().map(|dir| dir.path().to_owned()));
    assert_eq!(counts("all"), [2, 2, 2]);
    assert_eq!(counts("one"), [3, 0, 3], "logs that exist stay");
    cordon(&logs, &[]);
    assert_eq!(counts("none"), [2, 2, 2]);
}

#[test]
fn a_directory_that_was_asked_for_before_it_was_cordoned_is_passed_over() {
    let (dirs, logs) = three_dirs();
    let wanted = dirs[2].path();
    for index in [0, 1] {
        let refused = logs.move_log(&tp("t", index), wanted);
        assert!(matches!(refused, Err(MoveError::NoLog)));
    }
    assert_eq!(create(&logs, &tp("t", 0)).log_dir(), wanted);
    cordon(&logs, &[wanted.to_owned()]);
    assert_ne!(create(&logs, &tp("t", 1)).log_dir(), wanted);
}

#[test]
fn the_metadata_log_is_created_in_its_directory_although_that_is_cordoned() {
    let (dirs, logs) = three_dirs();
    cordon(&logs, &[dirs[0].path().to_owned()]);
    let log = create(&logs, &tp(CLUSTER_METADATA_TOPIC, 0));
    assert_eq!(log.log_dir(), dirs[0].path());
}
