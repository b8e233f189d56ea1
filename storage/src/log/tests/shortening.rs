//! A truncation shortens its segment in place, under readers that still hold what it cuts.

use std::os::unix::fs::MetadataExt as _;

use super::*;
use crate::log::LogRead;
use crate::record_batch::EndTransactionMarker;

const COUNT: i64 = 100;

/// A batch of one record, which is longer than a page.
fn large(byte: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS + byte, None, Some(&[byte as u8; 5000]));
    builder.build().expect("a batch")
}

fn fill(log: &Log, first_byte: i64) {
    while log.log_end_offset() < COUNT {
        append(log, &large(first_byte + log.log_end_offset())).expect("appended");
    }
}

fn read(log: &Log, offsets: std::ops::Range<i64>) -> LogRead {
    let read = log.read(offsets.start, usize::MAX, offsets.end, true);
    read.expect("readable")
}

#[test]
fn a_truncation_writes_none_of_its_files_anew() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    let abort = || {
        let mut data = RecordBatchBuilder::new()
            .producer(log.log_end_offset(), 0, 0)
            .transactional();
        data.append(NOW_MS, None, None);
        let marker = EndTransactionMarker {
            is_commit: false,
            coordinator_epoch: 0,
        };
        let end = RecordBatchBuilder::end_transaction(marker, log.log_end_offset(), 0, 0);
        for batch in [data, end] {
            let batch = batch.build().expect("a batch");
            let batch = placed(&batch, log.log_end_offset(), 0).into();
            log.append_as_follower(&batch, &[], LeaderEpoch(0), NOW_MS)
                .expect("appended");
        }
    };
    abort();
    fill(&log, 1);
    abort();
    log.flush().expect("flushed");
    let look = || {
        [".log", ".index", ".timeindex", ".txnindex"].map(|suffix| {
            let found = files(&fixture.dir(), suffix)[0].metadata().expect("there");
            (found.ino(), found.len())
        })
    };
    let before = look();
    let ((), text) = logged(|| log.truncate_to(COUNT - 2).expect("truncated"));
    assert!(!text.contains("indexes"), "{text}");
    for (old, new) in before.into_iter().zip(look()) {
        assert!(new.0 == old.0 && new.1 < old.1, "{old:?}, then {new:?}");
    }
    assert_eq!(
        log.aborted_transactions(0, i64::MAX).expect("read").len(),
        1
    );
}

#[test]
fn slices_stay_as_they_were_through_any_number_of_truncations_and_a_restart() {
    let fixture = Fixture::new(LogConfig::default());
    let mut log = fixture.open();
    let mut held = Vec::new();
    for (round, cut) in (1..).zip([90, 95, 40, 41, 0, 99]) {
        fill(&log, round);
        for offsets in [0..COUNT, 39..42, 89..90, 90..91, 99..COUNT] {
            let slice = read(&log, offsets).records;
            held.push((slice.to_vec(), slice));
        }
        if round == 3 {
            log.close().expect("closed");
            log = fixture.open_with(true, COUNT);
        }
        log.truncate_to(cut).expect("truncated");
        assert!(held.iter().all(|(copy, slice)| slice == copy), "{cut}");
    }
    assert!(log.failure().is_none());
}

#[test]
fn a_reader_of_the_old_segment_keeps_its_map_or_is_sent_back() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    fill(&log, 1);
    let old = log.active_segment().expect("open");
    let (map, all) = (old.map(old.size()).expect("mapped"), 0..old.size() as usize);
    let copy = map.get(all.clone()).to_vec();
    log.truncate_to(10).expect("truncated");
    assert!(map.get(all) == copy && old.check_readable().is_ok());
    assert!(old.map(old.size()).is_err_and(|error| error.is_retired()));
}

/// Only files on ext4 are sent like this.
#[cfg(target_os = "linux")]
#[test]
fn pages_that_a_socket_holds_stay_as_they_were() {
    use std::io::Read as _;
    use std::os::unix::net::UnixStream;

    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    fill(&log, 1);
    let file = std::fs::File::open(&files(&fixture.dir(), ".log")[0]).expect("opened");
    let is_portable = std::env::var_os("HIGHWATER_PORTABLE").is_some_and(|value| value == "1");
    if is_portable || rustix::fs::fstatfs(&file).expect("known").f_type != 0xef53 {
        return;
    }
    // The first of these lies in the file's last block.
    append(&log, &batch(0, 1)).expect("appended");
    for cut in [COUNT, 50, 1] {
        let answer = read(&log, cut - 1..cut + 1);
        let (copy, mut position) = (answer.records.to_vec(), answer.position.into());
        drop(answer);
        let (sender, mut receiver) = UnixStream::pair().expect("connected");
        let sent = rustix::fs::sendfile(sender, &file, Some(&mut position), copy.len());
        assert_eq!(sent, Ok(copy.len()));
        log.truncate_to(cut).expect("truncated");
        fill(&log, cut);
        let mut received = Vec::new();
        receiver.read_to_end(&mut received).expect("received");
        assert!(received == copy, "{cut}");
    }
}
