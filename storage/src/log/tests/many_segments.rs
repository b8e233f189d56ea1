//! More segments than the process can have open or mapped.
#![cfg(target_os = "linux")]

use std::fs::{File, OpenOptions};
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};

use rustix::process::Resource;

use super::*;

fn maps_in(dir: &Path) -> usize {
    let maps = std::fs::read_to_string("/proc/self/maps").expect("read");
    maps.matches(dir.to_str().expect("text")).count()
}

/// A log in which each of `count` batches has begun a segment.
fn rolled(count: i64) -> (Fixture, Log) {
    let fixture = Fixture::new(LogConfig {
        segment_ms: 1,
        retention_ms: 1,
        ..small_segments()
    });
    let log = fixture.open();
    for number in 0..count {
        append(&log, &batch(2 * number, 1)).expect("appended");
    }
    assert_eq!(log.segments.load().as_slice().len() as i64, count);
    (fixture, log)
}

#[test]
fn segments_share_few_descriptors_and_maps() {
    if !is_alone_with("segments_share_few", Resource::Nofile, 64) {
        return;
    }
    let (fixture, log) = rolled(400);
    assert_eq!(read_all(&log, 0).len(), 400);
    assert!(maps_in(&fixture.dir()) <= 32);
    let spare: Vec<_> = (0..8).map(|_| File::open("/dev/null")).collect();
    assert!(spare.iter().all(Result::is_ok));

    let slice = log.read(398, 1 << 20, 400, true).expect("read").records;
    let old = log.segments.load_full();
    assert!(log.enforce_retention(NOW_MS + 1000).expect("deleted"));
    assert!(maps_in(&fixture.dir()) < 600);
    assert_eq!(records(&slice)[0].0, 398);
    // Readers of the old list get their bytes, or are sent to the new one.
    assert!(old.as_slice()[0].slice(0, 10).is_ok());
    let sent_back = old.as_slice()[300].slice(0, 10).expect_err("not mapped");
    assert!(sent_back.is_retired() && !sent_back.is_disk_failure());
}

#[test]
fn a_lack_of_descriptors_is_no_damage() {
    struct NoIndexes;
    impl highwater_host::Host for NoIndexes {
        fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
            if path.to_string_lossy().ends_with("index") {
                Err(rustix::io::Errno::MFILE.into())
            } else {
                options.open(path)
            }
        }
    }
    // Alone, because a lack of descriptors closes the files of all logs in the process, which other tests count.
    if !is_alone("a_lack_of_descriptors_is_no_damage") {
        return;
    }
    let (fixture, log) = rolled(3);
    log.close().expect("closed");
    let log = fixture.open();
    let _entered = highwater_host::enter(Arc::new(NoIndexes));
    let found = log
        .offset_for_timestamp(NOW_MS + 2, i64::MAX)
        .expect("scanned");
    assert_eq!(found.map(|found| found.offset), Some(1));
    let segments = log.segments.load();
    assert!(!segments.as_slice().iter().any(|it| it.take_needs_repair()));
}

#[test]
fn readers_go_on_while_hundreds_of_segments_are_merged() {
    // Alone, because it uses up the maps that the process keeps for readers of retired segments.
    // The limit is far below the 900 files. The quarter of it that the logs leave free has to hold the standard streams,
    // the spare descriptors that the cleaner tries, and what the reader opens meanwhile.
    if !is_alone_with("hundreds_of_segments_are_merged", Resource::Nofile, 128) {
        return;
    }
    let fixture = Fixture::new(LogConfig {
        segment_bytes: 1 << 20,
        ..compaction::compacted()
    });
    let log = fixture.open();
    for number in 0..300i64 {
        let mut builder = RecordBatchBuilder::new();
        builder.append(NOW_MS + number, Some(&number.to_be_bytes()), Some(b"v"));
        append(&log, &builder.build().expect("a batch")).expect("appended");
        log.roll(&mut log.writer.lock(), &log.config(), NOW_MS)
            .expect("rolled");
    }
    let dirty = log.dirty_range(NOW_MS).expect("readable").expect("due");
    std::thread::scope(|scope| {
        let cleaner =
            scope.spawn(|| log.compact(&dirty, 1 << 20, &Throttle::new(f64::MAX), NOW_MS));
        for offset in (270..300).cycle().take_while(|_| !cleaner.is_finished()) {
            let read = log.read(offset, 1, 300, true).expect("readable");
            assert_eq!(records(&read.records)[0].0, offset);
            let found = log
                .offset_for_timestamp(NOW_MS + offset, 300)
                .expect("readable");
            assert_eq!(found.map(|found| found.offset), Some(offset));
        }
        cleaner.join().expect("ended").expect("compacted");
    });
    assert_eq!(log.segments.load().as_slice().len(), 2);
}

#[test]
fn busy_logs_keep_to_their_descriptors_and_notice_a_failed_writeback() {
    #[derive(Default)]
    struct Writeback {
        fails: AtomicBool,
        has_waited: AtomicBool,
    }
    impl highwater_host::Host for Writeback {
        fn finish_writeback(&self, file: &File) -> io::Result<()> {
            self.has_waited.store(true, Ordering::Relaxed);
            self.check_writeback(file)
        }
        fn check_writeback(&self, _: &File) -> io::Result<()> {
            if self.fails.load(Ordering::Relaxed) {
                Err(rustix::io::Errno::IO.into())
            } else {
                Ok(())
            }
        }
    }
    if !is_alone_with("busy_logs_keep_to", Resource::Nofile, 128) {
        return;
    }
    let disk = Arc::new(Writeback::default());
    let _entered = highwater_host::enter(disk.clone());
    let descriptors = || std::fs::read_dir("/proc/self/fd").expect("listed").count();
    let root = tempfile::tempdir().expect("a directory");
    let manager = start_manager(root.path(), &small_segments());
    let create = |index| {
        let partition = TopicPartition::new("t", index);
        manager
            .get_or_create(&partition, None, small_segments(), NOW_MS)
            .expect("created")
    };
    let logs = Vec::from_iter((0..150).map(create));
    let rest = || (0..3).for_each(|_| logs.iter().for_each(|log| _ = log.sweep(NOW_MS)));
    rest();
    let before = descriptors();
    // With fewer logs than half the limit, no append waits.
    for log in logs[..60].iter().cycle().take(180) {
        append(log, &batch(0, 1)).expect("appended");
        assert!(descriptors() <= before + 60);
    }
    assert!(!disk.has_waited.load(Ordering::Relaxed));
    for number in 0..12 {
        for log in &logs {
            append(log, &batch(number, 1)).expect("appended");
            assert!(!read_all(log, 0).is_empty());
            assert!(descriptors() <= before + 96);
        }
    }
    for log in &logs {
        let first = Arc::clone(&log.segments.load().as_slice()[0]);
        first.rebuild_indexes(100, false).expect("built");
        assert!(descriptors() <= before + 96);
    }
    rest();
    assert_eq!(descriptors(), before);

    disk.fails.store(true, Ordering::Relaxed);
    let refused = logs.iter().filter(|log| append(log, &batch(0, 1)).is_err());
    assert!(refused.count() >= 150 - 64);
    rest();
    assert!(logs.iter().all(|log| log.failure().is_some()));
}
