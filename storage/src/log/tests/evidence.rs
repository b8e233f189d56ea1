//! The file that says that a log has synced what `acks=all` asked for.

use super::*;

/// A log in the ISR with ten batches in several segments, and with the file.
fn synced(fixture: &Fixture) -> Log {
    let log = fixture.open();
    for number in 0..10 {
        append(&log, &batch(number * 10, 10)).unwrap();
    }
    log.set_in_isr(true);
    log.cover_all();
    assert!(!log.store_evidence(), "the batches are not synced");
    log.flush_evidence().unwrap();
    assert!(log.has_evidence() && !log.is_flush_owed());
    log
}

#[test]
fn the_file_comes_and_goes_durably() {
    let disk = FaultyDisk::default();
    let fixture = Fixture::on(disk.clone(), small_segments());
    let is_on_disk = || {
        let mut syncs = disk.take_syncs_of(&fixture.dir());
        syncs.pop().unwrap().contains(&fixture.dir().join("synced"))
    };
    let log = synced(&fixture);
    assert!(is_on_disk());
    log.void_evidence().unwrap();
    assert!(!is_on_disk());
    assert!(!log.is_evidence_due() && !log.covers_acks_all());
}

#[test]
fn a_start_believes_only_the_file() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    append(&log, &batch(0, 1)).unwrap();
    drop(log);
    assert!(!fixture.open_after_crash(0).has_evidence());

    let fixture = Fixture::new(small_segments());
    drop(synced(&fixture));
    assert!(fixture.open_after_crash(0).was_opened_with_evidence());
}

#[test]
fn a_log_that_has_lost_records_has_no_evidence_until_it_is_in_the_isr_again() {
    for lost in [1, usize::MAX] {
        let fixture = Fixture::new(small_segments());
        synced(&fixture).close().unwrap();
        let segments = files(&fixture.dir(), ".log");
        std::fs::remove_file(&segments[lost.min(segments.len() - 1)]).unwrap();
        let log = fixture.open_after_crash(100);
        // As a follower does that copies the missing records.
        log.on_leader_elected();
        log.truncate_to(10).unwrap();
        log.cover_all();
        log.flush_evidence().unwrap();
        assert!(log.is_whole() && !log.has_evidence());
        assert!(!fixture.dir().join("synced").exists());
        log.set_in_isr(true);
        log.flush_evidence().unwrap();
        assert!(log.has_evidence());
    }
}

#[test]
fn a_log_that_is_copied_anew_loses_its_evidence() {
    let fixture = Fixture::new(small_segments());
    let log = synced(&fixture);
    log.begin_new_copy(0, 100).unwrap();
    log.delete_outdated_log().unwrap();
    log.flush_evidence().unwrap();
    assert!(log.is_whole() && !log.has_evidence());
}
