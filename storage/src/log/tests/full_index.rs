//! Time indexes that reach `segment.index.bytes`, and the files that lookups open.

use super::compaction::{compacted, pass};
use super::*;

const COUNT: i64 = 60;

fn config(segment_index_bytes: u32) -> LogConfig {
    let mut config = LogConfig {
        segment_bytes: 1 << 20,
        segment_index_bytes,
        index_interval_bytes: 1,
        retention_ms: 1000,
        ..compacted()
    };
    config.cleanup_policy.delete = true;
    config
}

fn record(offset: i64) -> Bytes {
    let mut builder = RecordBatchBuilder::new()
        .base_offset(offset)
        .leader_epoch(0);
    builder.append(NOW_MS + offset, Some(&offset.to_be_bytes()), Some(b"v"));
    builder.build().expect("a batch")
}

/// A log of rolled segments whose records came `per_append` at a time.
fn filled(fixture: &Fixture, per_append: usize) -> Log {
    let log = fixture.open();
    let batches: Vec<_> = (0..COUNT).map(record).collect();
    for part in batches.chunks(per_append) {
        log.append_as_follower(&part.concat().into(), &[], LeaderEpoch(0), NOW_MS)
            .expect("appended");
    }
    log.roll(&mut log.writer.lock(), &fixture.config, NOW_MS)
        .expect("rolled");
    log.set_high_watermark(COUNT);
    log
}

fn assert_times(log: &Log) {
    for offset in 0..COUNT {
        let found = log
            .offset_for_timestamp(NOW_MS + offset, COUNT)
            .expect("readable");
        assert_eq!(found.map(|found| found.offset), Some(offset));
    }
    log.set_high_watermark(COUNT);
    log.enforce_retention(NOW_MS + 1030).expect("enforced");
    assert!(log.log_start_offset() <= 30, "young records were deleted");
}

#[test]
fn compaction_merges_no_more_than_an_index_holds() {
    let fixture = Fixture::new(config(120));
    let log = filled(&fixture, 1);
    assert!(pass(&log, NOW_MS));
    for index in files(&fixture.dir(), "index") {
        assert!(index.metadata().expect("there").len() <= 120);
    }
    assert_times(&log);
}

#[test]
fn a_limit_that_was_lowered_before_compaction_loses_no_timestamp() {
    for limit in [4, 12, 120] {
        let fixture = Fixture::new(config(1 << 20));
        let log = filled(&fixture, 1);
        log.set_config(config(limit));
        assert!(pass(&log, NOW_MS));
        let ((), text) = logged(|| assert_times(&log));
        assert!(!text.contains("WARN"), "{text}");
    }
}

#[test]
fn a_follower_that_appends_more_than_an_index_holds_loses_no_timestamp() {
    let fixture = Fixture::new(config(120));
    filled(&fixture, 50).close().expect("closed");
    let ((), text) = logged(|| assert_times(&fixture.open_with(true, COUNT)));
    assert!(!text.contains("WARN"), "{text}");
}

#[test]
fn a_time_index_that_overflowed_earlier_is_noticed_and_rebuilt() {
    for limit in [120, 1 << 20] {
        let mut fixture = Fixture::new(config(1 << 20));
        filled(&fixture, 1).close().expect("closed");
        let index = files(&fixture.dir(), ".timeindex").remove(0);
        let whole = std::fs::read(&index).expect("read");
        std::fs::write(&index, &whole[..120]).expect("written");
        fixture.config = config(limit);
        let log = fixture.open_with(true, COUNT);
        assert_times(&log);
        log.sweep(NOW_MS).expect("swept");
        assert_eq!(std::fs::read(&index).expect("read"), whole);
    }
}

fn descriptors_in(dir: &Path) -> usize {
    let dir = dir.canonicalize().expect("there");
    let descriptors = files(Path::new("/proc/self/fd"), "").into_iter();
    descriptors
        .filter(|link| link.read_link().is_ok_and(|path| path.starts_with(&dir)))
        .count()
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn retention_and_lookups_by_time_keep_no_descriptor_until_the_next_sweep() {
    let fixture = Fixture::new(config(120));
    filled(&fixture, 1).close().expect("closed");
    let log = fixture.open_with(true, COUNT);
    assert_times(&log);
    log.offset_of_max_timestamp(COUNT).expect("readable");
    assert_eq!(descriptors_in(&fixture.dir()), 0);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn whatever_opens_the_files_of_an_idle_log_they_are_closed_again() {
    let uses: [fn(&Log); 7] = [
        |log| assert!(log.enforce_retention(NOW_MS).is_ok()),
        |log| assert!(log.offset_for_timestamp(NOW_MS + 50, COUNT).is_ok()),
        |log| assert!(log.offset_of_max_timestamp(COUNT).is_ok()),
        |log| assert!(log.read(0, 1, COUNT, false).is_ok()),
        |log| assert!(log.reserve_space(1).is_ok()),
        |log| assert!(log.truncate_to(30).is_ok()),
        |log| {
            read_all(log, 0);
            log.set_failed(crate::StorageError::corrupt("x", "given up"));
        },
    ];
    for (number, use_log) in uses.into_iter().enumerate() {
        let fixture = Fixture::new(config(360));
        let dir = fixture.dir().canonicalize().expect("there");
        let open_files = || {
            let maps = std::fs::read_to_string("/proc/self/maps").expect("read");
            descriptors_in(&dir) + maps.matches(&*dir.to_string_lossy()).count()
        };
        filled(&fixture, 1).close().expect("closed");
        let log = fixture.open_with(true, COUNT);
        log.set_high_watermark(COUNT);
        let idle = || (0..2).for_each(|_| log.sweep(NOW_MS).expect("swept"));
        idle();
        use_log(&log);
        assert!(open_files() > 0, "use {number}");
        idle();
        assert_eq!(open_files(), 0, "use {number}");
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
fn a_log_that_falls_idle_keeps_no_descriptor_for_its_last_index_entries() {
    let fixture = Fixture::new(config(1 << 20));
    let log = filled(&fixture, 1);
    (0..2).for_each(|_| log.sweep(NOW_MS).expect("swept"));
    assert_eq!(descriptors_in(&fixture.dir()), 0);
}
