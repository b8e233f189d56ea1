//! The file that says that a log has synced what `acks=all` asked for.

use test_kit::wait::until;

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

/// Whether a log has evidence and is whole, after a crash and `damage` to its three synced batches of equal size. Each has
/// sectors of zeros.
fn after_damage(damage: impl FnOnce(&mut Vec<u8>, usize)) -> (bool, bool) {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for _ in 0..3 {
        let mut builder = RecordBatchBuilder::new();
        builder.append(NOW_MS, None, Some(&[[0; 1500], [7; 1500]].concat()));
        append(&log, &builder.build().unwrap()).unwrap();
    }
    log.set_in_isr(true);
    log.cover_all();
    log.flush_evidence().unwrap();
    drop(log);
    let segment = &files(&fixture.dir(), ".log")[0];
    let mut bytes = std::fs::read(segment).unwrap();
    let batch_size = bytes.len() / 3;
    damage(&mut bytes, batch_size);
    std::fs::write(segment, bytes).unwrap();
    let log = fixture.open_after_crash(0);
    if log.log_end_offset() < 3 {
        assert_eq!(fixture.dir().join("synced").exists(), log.has_evidence());
    }
    (log.has_evidence(), log.is_whole())
}

#[test]
fn a_flipped_bit_in_a_synced_batch_leaves_no_evidence() {
    // In the offset, the length, the magic, the checksum and the record.
    for at in [7, 8, 9, 10, 11, 16, 17, 2000] {
        for (batch, bit) in [(1, 1), (1, 8), (1, 0x80), (2, 1), (2, 8), (2, 0x80)] {
            let (has_evidence, _) = after_damage(|bytes, size| bytes[batch * size + at] ^= bit);
            assert!(!has_evidence, "batch {batch}, byte {at}, bit {bit}");
        }
    }
}

#[test]
fn a_whole_batch_with_a_damaged_length_is_no_torn_end() {
    let cases: [fn(&mut Vec<u8>, usize); 4] = [
        |bytes, size| bytes[2 * size + 9] = 0x77,
        // Shorter than it is.
        |bytes, size| bytes[2 * size + 10] ^= 2,
        |bytes, size| {
            bytes[2 * size + 9] ^= 0x40;
            bytes.extend([0; 100]);
        },
        |bytes, size| {
            bytes[size + 9] ^= 0x40;
            bytes.truncate(2 * size + 30);
        },
    ];
    for (case, damage) in cases.into_iter().enumerate() {
        assert_eq!(after_damage(damage), (false, false), "case {case}");
    }
}

#[test]
fn a_torn_end_keeps_the_evidence_and_an_unwritten_sector_only_a_whole_log() {
    for written in [0, 30, 100, 2500] {
        let torn = after_damage(|bytes, size| bytes.truncate(2 * size + written));
        assert_eq!(torn, (true, true));
    }
    let zeros = after_damage(|bytes, size| bytes[2 * size..].fill(0));
    assert_eq!(zeros, (true, true));
    let sector = after_damage(|bytes, _| bytes[8192..8704].fill(0));
    assert_eq!(sector, (false, true));
}

#[test]
fn a_flush_that_waits_for_a_truncation_is_no_sign_of_a_hung_disk() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    append(&log, &batch(0, 10)).unwrap();
    log.set_in_isr(true);
    log.cover_all();
    let calls = &log.location().log_dir.calls;
    for flush in [Log::flush_owed, Log::flush_evidence] {
        std::thread::scope(|scope| {
            // A truncation holds it over many syncs.
            let _writer = log.writer.lock();
            scope.spawn(|| flush(&log).unwrap());
            for _ in 0..50 {
                assert_eq!(calls.look(1), None);
                std::thread::sleep(std::time::Duration::from_millis(1));
            }
        });
    }
    assert!(log.has_evidence());
}

#[test]
fn a_flush_behind_another_counts_as_hung_unless_both_wait_for_a_truncation() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    let calls = &log.location().log_dir.calls;
    std::thread::scope(|scope| {
        let _other_flush = log.flushing.lock();
        scope.spawn(|| log.flush_owed().unwrap());
        until("the disk hangs", || calls.look(1) == Some(true));
        let _truncation = (log.rewriting.lock(), log.writer.lock());
        until("it no longer hangs", || calls.look(1) == Some(false));
    });
}
