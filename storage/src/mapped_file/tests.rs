use super::*;

fn new_file() -> (tempfile::TempDir, MappedFile) {
    let dir = tempfile::tempdir().expect("a directory");
    let file = MappedFile::new(dir.path().into(), "00000000000000000000.log");
    file.create().expect("created");
    (dir, file)
}

#[test]
fn a_map_made_before_a_write_sees_it() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(b"abc")])
        .expect("written");
    let map = file.map(3, 1 << 20).expect("mapped");
    let later: Vec<u8> = (0..100_000).map(|i| i as u8).collect();
    file.write_at(3, &mut [IoSlice::new(b""), IoSlice::new(&later)])
        .expect("written");
    assert_eq!(map.get(0..3), b"abc");
    assert_eq!(map.get(3..100_003), &later[..]);
    assert_eq!(file.file_len().expect("known"), 100_003);
}

#[test]
fn a_map_beyond_the_end_of_the_file_can_be_shown() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(b"abc")])
        .expect("written");
    let _map = file.map(3, 1 << 20).expect("mapped");
    assert!(format!("{file:?}").contains("FileMap { len: 1048576 }"));
}

#[test]
fn slices_outlive_close_and_unlink() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(b"abcdef")])
        .expect("written");
    let slice = file.map(6, 100).expect("mapped").slice(2..4);
    assert!(file.close());
    assert!(!file.close());
    std::fs::remove_file(file.path()).expect("unlinked");
    assert_eq!(&slice[..], b"cd");
}

#[test]
fn a_longer_end_than_the_map_makes_a_new_map() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(&[7; 10_000])])
        .expect("written");
    assert_eq!(file.map(10, 10).expect("mapped").get(0..10), &[7; 10]);
    assert_eq!(
        file.map(10_000, 10).expect("mapped").get(9_990..10_000),
        &[7; 10]
    );
}

#[test]
fn what_was_just_written_is_resident_and_can_be_prefaulted() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(&[7; 100_000])])
        .expect("written");
    let slice = file
        .map(100_000, 1 << 30)
        .expect("mapped")
        .slice(5_000..100_000);
    assert!(is_resident(&slice));
    prefault(&slice).expect("prefaulted");
    prefault(&slice[..0]).expect("nothing to do");
}

#[test]
fn reserving_space_does_not_change_the_length() {
    let (_dir, file) = new_file();
    file.reserve(1 << 20).expect("reserved, or done without");
    assert_eq!(file.file_len().expect("known"), 0);
}

#[test]
fn a_retired_file_is_not_mistaken_for_its_successor() {
    let (_dir, file) = new_file();
    file.write_at(0, &mut [IoSlice::new(b"old bytes")])
        .expect("written");
    file.close();
    file.retire(|| Ok(9));
    std::fs::write(file.path(), b"new").expect("replaced");
    // The successor has other bytes in the same file here; what matters is which map is used.
    assert_eq!(file.map(9, 9).expect("mapped before").len(), 9);
    assert!(file.map(10, 10).is_err() && file.file().is_err());
}

#[test]
fn an_absent_file_is_an_error_not_a_new_file() {
    let dir = tempfile::tempdir().expect("a directory");
    let file = MappedFile::new(dir.path().into(), "x.log");
    let kind = |error: io::Error| error.kind();
    assert_eq!(
        file.map(0, 10).map_err(kind).err(),
        Some(io::ErrorKind::NotFound)
    );
    assert_eq!(file.file_len().map_err(kind), Err(io::ErrorKind::NotFound));
    assert_eq!(
        file.write_at(0, &mut [IoSlice::new(b"x")]).map_err(kind),
        Err(io::ErrorKind::NotFound)
    );
}

/// The handler must not turn a bug elsewhere into silent zeros or an endless loop.
#[test]
fn a_bus_error_that_is_not_of_a_log_still_ends_the_process() {
    use std::os::unix::process::ExitStatusExt as _;

    use rustix::process::{Resource, Rlimit, setrlimit};

    const CHILD_DIR: &str = "HIGHWATER_TEST_BUS_ERROR_DIR";
    if let Some(dir) = std::env::var_os(CHILD_DIR) {
        setrlimit(
            Resource::Core,
            Rlimit {
                current: Some(0),
                maximum: Some(0),
            },
        )
        .expect("set");
        let file = MappedFile::new(Path::new(&dir).into(), "x.log");
        file.create().expect("created");
        let map = file.map(1, 1).expect("mapped");
        read_errors::unregister(map.get(0..1));
        touch_pages(map.get(0..1));
        return;
    }
    let dir = tempfile::tempdir().expect("a directory");
    let child = std::process::Command::new(std::env::current_exe().expect("known"))
        .arg("a_bus_error_that_is_not_of_a_log")
        .env(CHILD_DIR, dir.path())
        .output()
        .expect("run");
    assert_eq!(child.status.signal(), Some(libc::SIGBUS));
}

#[test]
fn the_trial_of_a_map_finds_that_this_system_shows_appends() {
    assert!(super::map_sees_append(65_536).expect("tried"));
}
