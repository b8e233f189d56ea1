//! Files that cannot be read. One that is shortened from outside raises the same signal as a bad sector.

use std::io::{IoSlice, Write as _};
use std::task::Poll;

use super::compaction::compacted;
use super::*;
use crate::segment::Segment;
use crate::{check_intact, write_intact};

const COUNT: i64 = 30;

fn record(number: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS + number, Some(b"k"), Some(&[7; 10_000]));
    builder.build().expect("a batch")
}

/// A log of two segments, just opened.
fn opened() -> (Fixture, Log) {
    let mut config = LogConfig {
        segment_bytes: 200_000,
        ..compacted()
    };
    config.cleanup_policy.delete = true;
    let fixture = Fixture::new(config);
    let log = fixture.open();
    for number in 0..COUNT {
        append(&log, &record(number)).expect("appended");
    }
    log.close().expect("closed");
    let log = fixture.open_with(true, COUNT);
    log.set_high_watermark(COUNT);
    (fixture, log)
}

fn shorten(fixture: &Fixture, suffix: &str, new_len: impl Fn(u64) -> u64) {
    for path in files(&fixture.dir(), suffix) {
        let file = std::fs::File::options()
            .write(true)
            .open(path)
            .expect("opened");
        file.set_len(new_len(file.metadata().expect("there").len()))
            .expect("shortened");
    }
}

fn assert_offline_for(log: &Log, suffix: &str) {
    let failure = log.failure().expect("offline").to_string();
    assert!(
        failure.contains(&format!("{suffix}: the disk returned an error")),
        "{failure}"
    );
}

#[test]
fn every_use_of_a_shortened_segment_fails_and_takes_that_log_offline() {
    let failing: [fn(&Log) -> bool; 10] = [
        |log| log.read(0, 1 << 20, COUNT, true).is_err(),
        |log| log.read(15, 100, 17, true).is_err(),
        |log| log.read_from_disk(29, 1 << 20, COUNT, true).is_err(),
        |log| log.read_copy(0, 1 << 20, COUNT).is_err(),
        |log| log.offset_for_timestamp(NOW_MS + 15, COUNT).is_err(),
        |log| log.offset_of_max_timestamp(COUNT).is_err(),
        |log| log.enforce_retention(i64::MAX).is_err(),
        |log| log.truncate_to(15).is_err(),
        |log| append(log, &record(COUNT)).is_err(),
        |log| {
            let dirty = log.dirty_range(NOW_MS).expect("known").expect("due");
            log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS)
                .is_err()
        },
    ];
    // The last one stays within a page, and raises no signal.
    let lengths: [fn(u64) -> u64; 3] = [|_| 0, |len| len / 2, |len| len - 5];
    let (_other_fixture, other) = opened();
    for (number, fails) in failing.into_iter().enumerate() {
        for new_len in lengths {
            let (fixture, log) = opened();
            shorten(&fixture, ".log", new_len);
            let contents = || -> Vec<_> {
                files(&fixture.dir(), ".log")
                    .iter()
                    .map(|path| std::fs::read(path).expect("read"))
                    .collect()
            };
            let before = contents();
            assert!(fails(&log), "use {number}");
            assert_offline_for(&log, ".log");
            assert!(log.close().is_err());
            assert!(contents() == before, "use {number}");
            other.read_copy(0, 1 << 20, COUNT).expect("not affected");
        }
    }
}

#[test]
fn an_index_that_cannot_be_read_takes_the_log_offline_until_a_restart() {
    for suffix in [".index", ".timeindex"] {
        let (fixture, log) = opened();
        log.offset_for_timestamp(NOW_MS + 15, COUNT)
            .expect("readable");
        shorten(&fixture, suffix, |_| 0);
        assert!(log.offset_for_timestamp(NOW_MS + 15, COUNT).is_err());
        assert_offline_for(&log, suffix);
        assert_eq!(
            read_all(&fixture.open_after_crash(COUNT), 0).len(),
            COUNT as usize
        );
    }
}

#[test]
fn a_scan_does_not_take_a_read_error_for_a_torn_tail() {
    let (fixture, _log) = opened();
    let segment = Segment::open(&fixture.dir().into(), 0, &fixture.config).expect("opened");
    let whole = std::fs::read(segment.path()).expect("read");
    let scanned = segment.scan(0, segment.size(), |_, _, batch| {
        // As with a bad sector, the file has its full length when the scan ends.
        shorten(&fixture, ".log", |_| 0);
        std::hint::black_box(batch.to_vec());
        std::fs::write(segment.path(), &whole).expect("written");
        Ok(())
    });
    assert!(scanned.is_err(), "{scanned:?}");
}

#[test]
fn records_that_become_unreadable_after_the_read_are_never_sent() {
    let noticing: [fn(&crate::LogRead) -> bool; 3] = [
        |read| read.prefault().is_err(),
        |read| {
            std::thread::scope(|scope| {
                for _ in 0..4 {
                    scope.spawn(|| std::hint::black_box(read.records.to_vec()));
                }
            });
            check_intact(&read.records).is_err()
        },
        |read| {
            let (mut socket, _peer) = std::os::unix::net::UnixStream::pair().expect("connected");
            let slices = [IoSlice::new(&read.records)];
            let written = write_intact(&slices, || Poll::Ready(socket.write_vectored(&slices)));
            matches!(written, Poll::Ready(Err(_)))
        },
    ];
    for notices in noticing {
        let (fixture, log) = opened();
        let read = log.read(0, 30_000, COUNT, true).expect("readable");
        shorten(&fixture, ".log", |_| 0);
        assert!(notices(&read));
        let written = write_intact(&[IoSlice::new(&read.records)], || panic!("zeros were sent"));
        assert!(matches!(written, Poll::Ready(Err(_))));
        check_intact(&record(0)).expect("other memory");
        log.sweep(NOW_MS).expect("swept");
        assert_offline_for(&log, ".log");
    }
}
