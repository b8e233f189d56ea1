//! Several batches with one write, and the syncs of `flush.messages`.

use std::fs::{File, OpenOptions};
use std::io;

use highwater_host::testing::Syncs;

use super::*;
use crate::TxnCheck;
use crate::record_batch::Effort;

/// The base offset of each batch and whether it is a duplicate, or its error; and the number of calls that it took.
fn append_all(log: &Log, batches: &[Bytes], at_most: usize) -> (Vec<String>, usize) {
    let validate = |batch| log.validate(batch, AppendOrigin::Client, NOW_MS, Effort::Unlimited);
    let batches = Vec::from_iter(batches.iter().flat_map(|batch| validate(batch).unwrap()));
    let (mut outcomes, mut calls) = (Vec::new(), 0);
    while outcomes.len() < batches.len() {
        let rest = &batches[outcomes.len()..];
        let rest = &rest[..at_most.min(rest.len())];
        let (epoch, origin) = (LeaderEpoch(0), AppendOrigin::Client);
        calls += 1;
        match log.append_validated(
            rest,
            epoch,
            origin,
            TxnCheck::None,
            crate::Durability::Cached,
            NOW_MS,
        ) {
            Ok(infos) => outcomes.extend(infos.iter().map(|info| format!("{info:?}"))),
            Err(error) => outcomes.push(error.to_string()),
        }
    }
    (outcomes, calls)
}

#[test]
fn batches_that_share_writes_fare_as_if_each_came_alone() {
    let mut saved_calls = 0;
    for seed in 0..40 {
        let mut rng = fastrand::Rng::with_seed(seed);
        let (mut sequence, mut id, mut epoch, mut time) = (0, 1, 0, NOW_MS);
        let batches = Vec::from_iter((0..40).map(|_| {
            match rng.u8(..24) {
                0 => id = rng.i64(1..3),
                1 => (epoch, sequence) = (rng.i16(0..3), 0),
                2 => sequence = (sequence + rng.i32(-2..=2)).max(0),
                3 => time += 2000,
                _ => {}
            }
            let mut builder = RecordBatchBuilder::new();
            if seed % 4 > 0 && rng.u8(..10) > 0 {
                builder = builder.producer(id, epoch, sequence);
                if rng.u8(..60) == 0 {
                    builder = builder.transactional();
                }
                sequence += 1;
            }
            builder.append(time, None, Some(b"value"));
            builder.build().unwrap()
        }));
        let [(alone, calls_alone), (together, calls)] = [1, usize::MAX].map(|at_most| {
            let fixture = Fixture::new(LogConfig {
                segment_ms: 1000,
                segment_index_bytes: [36, 1024][seed as usize % 2],
                ..small_segments()
            });
            let log = fixture.open();
            let (outcomes, calls) = append_all(&log, &batches, at_most);
            log.close().unwrap();
            let stored = files(&fixture.dir(), "").into_iter();
            let stored = stored.map(|path| {
                let name = path.file_name().unwrap().to_owned();
                (name, std::fs::read(path).unwrap())
            });
            ((outcomes, Vec::from_iter(stored)), calls)
        });
        assert_eq!(alone, together, "seed {seed}");
        saved_calls += calls_alone - calls;
    }
    assert!(saved_calls > 400, "{saved_calls}");
}

fn flushing_log() -> (Fixture, Log) {
    let fixture = Fixture::new(LogConfig {
        flush_messages: 1,
        ..small_segments()
    });
    let log = fixture.open();
    append(&log, &batch(0, 1)).unwrap();
    (fixture, log)
}

#[test]
fn an_owed_flush_syncs_only_the_batches_and_the_name_of_a_new_segment() {
    let (fixture, log) = flushing_log();
    append_all(&log, &[batch(1, 9), batch(10, 9)], 2);
    assert!(log.is_flush_owed());
    let synced = Syncs::during(|| log.flush_owed().unwrap());
    assert!(synced.contains(&files(&fixture.dir(), ".log")[0]));
    assert!(!synced.contains(&files(&fixture.dir(), ".index")[0]));
    assert_eq!((log.synced_offset(), log.recovery_point()), (19, 1));
    assert!(!log.is_flush_owed());

    append_all(&log, &[batch(19, 1), batch(20, 40)], 2);
    let synced = Syncs::during(|| log.flush_owed().unwrap());
    let segments = files(&fixture.dir(), ".log");
    assert_eq!(segments.len(), 2);
    assert!(segments.iter().all(|segment| synced.contains(segment)));
    assert!(synced.contains(&fixture.dir()));
}

#[test]
fn a_flush_that_fails_at_the_start_stays_owed() {
    struct OutOfDescriptors;
    impl highwater_host::Host for OutOfDescriptors {
        fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
            if path.is_dir() {
                Err(rustix::io::Errno::MFILE.into())
            } else {
                options.open(path)
            }
        }
    }
    // Alone, because a lack of descriptors can close the files of all logs in the process.
    if !is_alone("a_flush_that_fails_at_the_start") {
        return;
    }
    let (fixture, log) = flushing_log();
    append_all(&log, &[batch(1, 2)], 1);
    drop(log);
    let entered = highwater_host::enter(Arc::new(OutOfDescriptors));
    let log = fixture.open_after_crash(0);
    assert_eq!((log.synced_offset(), log.is_flush_owed()), (0, true));
    drop(entered);
    log.flush_owed().unwrap();
    assert_eq!((log.synced_offset(), log.is_flush_owed()), (3, false));
}

#[test]
fn offsets_that_are_written_again_after_a_truncation_are_synced_again() {
    let cuts: [fn(&Log); 2] = [
        |log| log.truncate_to(1).unwrap(),
        |log| log.truncate_fully_and_start_at(1).unwrap(),
    ];
    for cut in cuts {
        let (_fixture, log) = flushing_log();
        append_all(&log, &[batch(1, 9)], 1);
        log.flush_owed().unwrap();
        cut(&log);
        assert!(!log.is_flush_owed());
        append_all(&log, &[batch(1, 2)], 1);
        assert!(log.is_flush_owed());
        assert_eq!(log.synced_offset(), 1);
    }
}
