//! Damage in any file of a log directory: no read gives a wrong answer, and a copy of the batches mends the log.

use std::collections::BTreeMap;

use super::transactions::{ABORT, COMMIT, end, write};
use super::*;
use crate::checkpoint::Durability;
use crate::errors::ReadError;
use crate::index::AbortedTxn;
use crate::log::{PatchSource, flush_owed_together};
use crate::producer_state::TxnCheck;
use crate::record_batch::Effort;
use crate::types::TopicId;

const START: i64 = 1;

/// All that a log answers.
#[derive(Debug, PartialEq)]
struct Answers {
    offsets: (i64, i64),
    /// By last offset.
    batches: BTreeMap<i64, Vec<u8>>,
    aborted: Vec<AbortedTxn>,
    epochs: Vec<(i32, i64)>,
    by_time: Vec<Option<i64>>,
}

fn start(root: &Path) -> (LogManager, Arc<Log>) {
    let logs = start_manager(root, &small_segments());
    let (name, id) = (
        TopicPartition::new("t", 0),
        TopicId(uuid::Uuid::from_u128(1)),
    );
    let log = logs.get_or_create(&name, Some(id), small_segments(), NOW_MS);
    (logs, log.unwrap())
}

fn append_all(log: &Arc<Log>, epoch: i32) {
    let origin = AppendOrigin::Client;
    let batch = batch(log.log_end_offset(), 2);
    let batch = log
        .validate(&batch, origin, NOW_MS, Effort::Unlimited)
        .unwrap();
    let (epoch, check) = (LeaderEpoch(epoch), TxnCheck::None);
    (log.append_validated(
        batch.as_slice(),
        epoch,
        origin,
        check,
        Durability::Synced,
        NOW_MS,
    ))
    .unwrap();
    flush_owed_together(std::slice::from_ref(log));
    log.flush_owed().unwrap();
    log.set_high_watermark(log.log_end_offset());
}

/// A log directory with aborts, three epochs and a deletion, and what its log answers.
fn stored(is_clean: bool) -> (tempfile::TempDir, Answers) {
    let root = tempfile::tempdir().unwrap();
    let (logs, log) = start(root.path());
    append_all(&log, 0);
    for (sequence, outcome) in (0..).zip([ABORT, COMMIT, ABORT, ABORT, ABORT]) {
        write(&log, (7, 0), sequence, 0, TxnCheck::None).unwrap();
        end(&log, (7, 0), outcome, 1).unwrap();
    }
    (0..7).for_each(|_| append_all(&log, 1));
    log.increment_log_start_offset(START).unwrap();
    logs.run_flush(0, NOW_MS);
    logs.write_checkpoints().unwrap();
    (0..5).for_each(|_| append_all(&log, 3));
    let answers = answers(&log, None);
    if is_clean {
        logs.close(1).unwrap();
    }
    (root, answers)
}

/// Reads from each offset. Damage is repaired with the `right` batches, and must be the only cause of an error.
fn answers(log: &Log, right: Option<&Answers>) -> Answers {
    let (start, end) = (log.log_start_offset(), log.log_end_offset());
    let mut batches = BTreeMap::new();
    for offset in start..end {
        let read = log.read(offset, 200, end, true).or_else(|error| {
            assert!(matches!(error, ReadError::CorruptMessage(_)), "{error}");
            let offsets = log.damage().remove(0).offsets;
            let copy = right.unwrap().batches.range(offsets.clone());
            let copy = Vec::from_iter(copy.flat_map(|(_, batch)| batch).copied());
            assert!(
                log.repair(&offsets, &copy, PatchSource::Uncompacted, NOW_MS)
                    .unwrap()
            );
            assert_eq!(log.check_damage_again().unwrap(), []);
            log.read(offset, 200, end, true)
        });
        let records = read.unwrap().records;
        let read = Vec::from_iter(Batches::new(&records).map(Result::unwrap));
        assert!((read[0].0.base_offset..read[0].0.next_offset()).contains(&offset));
        for (header, bytes) in read {
            assert!(right.is_none_or(|right| right.batches[&header.last_offset()] == bytes));
            batches.insert(header.last_offset(), bytes.to_vec());
        }
    }
    log.sweep(NOW_MS).unwrap();
    let at_time = |offset| log.offset_for_timestamp(NOW_MS + offset, end).unwrap();
    Answers {
        offsets: (start, end),
        batches,
        aborted: log.aborted_transactions(start, end).unwrap(),
        epochs: log.epoch_starts(),
        by_time: (start..end).map(|it| Some(at_time(it)?.offset)).collect(),
    }
}

/// The contents of all files below `root`, by their paths from there.
fn contents(root: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = [root, &root.join("t-0")].map(|dir| files(dir, "")).concat();
    let read = |path: PathBuf| {
        Some((
            path.strip_prefix(root).ok()?.into(),
            std::fs::read(&path).ok()?,
        ))
    };
    paths.into_iter().filter_map(read).collect()
}

/// Starts on a copy of `contents` in which `change` has damaged `file`.
fn start_damaged(
    contents: &BTreeMap<PathBuf, Vec<u8>>,
    file: &Path,
    change: impl FnOnce(&mut [u8]),
) -> (tempfile::TempDir, LogManager, Arc<Log>) {
    let (root, mut contents) = (tempfile::tempdir().unwrap(), contents.clone());
    change(contents.get_mut(file).unwrap());
    std::fs::create_dir(root.path().join("t-0")).unwrap();
    for (path, bytes) in contents {
        std::fs::write(root.path().join(path), bytes).unwrap();
    }
    let (logs, log) = start(root.path());
    log.doubt_epochs_above(LeaderEpoch(3)).unwrap();
    (root, logs, log)
}

fn flip_bits_in_each_file(is_clean: bool) {
    let seed = std::env::var("HIGHWATER_SEED").map_or(0, |seed| seed.parse().unwrap());
    let mut random = fastrand::Rng::with_seed(seed);
    let (root, right) = stored(is_clean);
    let contents = contents(root.path());
    let has_journal = contents
        .keys()
        .any(|it| it.to_string_lossy().starts_with("journal"));
    assert_eq!(has_journal, !is_clean);
    for (file, bytes) in &contents {
        let used = bytes
            .iter()
            .rposition(|byte| *byte != 0)
            .map_or(0, |at| at + 1);
        let mut places = Vec::from_iter((0..6.min(used)).map(|_| random.usize(..used)));
        if file.extension().is_some_and(|kind| kind == "log") {
            let mut position = 0;
            // The offset, the length and the epoch, which the checksum leaves out, and any other byte.
            for (_, batch) in Batches::new(bytes).map(Result::unwrap) {
                let fields = [6..8, 10..12, 15..16, 0..batch.len()];
                places.extend(fields.map(|field| position + random.usize(field)));
                position += batch.len();
            }
        }
        for at in places {
            let bit = random.u8(..8);
            eprintln!("bit {bit} of byte {at} in {}", file.display());
            let (_root, _logs, log) = start_damaged(&contents, file, |it| it[at] ^= 1 << bit);
            assert_eq!(answers(&log, Some(&right)), right);
        }
    }
}

#[test]
fn no_flipped_bit_changes_an_answer_after_a_clean_shutdown() {
    flip_bits_in_each_file(true);
}

#[test]
fn no_flipped_bit_changes_an_answer_after_a_crash() {
    flip_bits_in_each_file(false);
}

#[test]
fn a_block_of_zeros_or_noise_costs_only_its_batches() {
    let (root, right) = stored(true);
    let (contents, mut random) = (contents(root.path()), fastrand::Rng::with_seed(0));
    let logs = contents
        .iter()
        .filter(|(file, _)| file.to_string_lossy().ends_with(".log"));
    for (file, bytes) in logs {
        for (start, is_noise) in (0..bytes.len())
            .step_by(150)
            .zip([true, false].into_iter().cycle())
        {
            eprintln!("from byte {start} in {}", file.display());
            let (_root, _logs, log) = start_damaged(&contents, file, |bytes| {
                let block = bytes.iter_mut().skip(start).take(200);
                block.for_each(|byte| *byte = if is_noise { random.u8(..) } else { 0 });
            });
            assert_eq!(answers(&log, Some(&right)), right);
        }
    }
}

/// A log of the offsets 0 to 5 in three batches, of which the second is damaged and was asked for.
fn with_damage() -> (Fixture, Log) {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for first in [0, 2, 4] {
        append(&log, &batch(first, 2)).unwrap();
    }
    flip(&files(&fixture.dir(), ".log")[0], 2 * batch(0, 2).len() - 2);
    assert_eq!(
        records(&log.read(0, 1000, 6, true).unwrap().records).len(),
        2
    );
    let read = log.read_if_resident(3, 1000, 6, true);
    assert!(matches!(read, Err(ReadError::CorruptMessage(_))));
    assert_eq!(log.damage()[0].offsets, 2..4);
    (fixture, log)
}

fn offsets(log: &Log) -> Vec<i64> {
    let mut all = records(&log.read(0, 1000, 6, true).unwrap().records);
    all.drain(..).map(|(offset, _)| offset).collect()
}

#[test]
fn a_copy_must_be_sound_and_whole_and_of_the_same_history() {
    let (_fixture, log) = with_damage();
    let mut unsound = placed(&batch(2, 2), 2, 0);
    unsound[70] ^= 1;
    let smaller = placed(&batch(3, 1), 3, 0);
    for (copy, source) in [
        (unsound, PatchSource::CompactedAlike),
        (placed(&batch(2, 2), 2, 1), PatchSource::CompactedAlike),
        (placed(&batch(2, 2), 3, 0), PatchSource::CompactedAlike),
        (smaller.clone(), PatchSource::Uncompacted),
        (smaller.clone(), PatchSource::Unknown),
        (Vec::new(), PatchSource::Uncompacted),
    ] {
        assert!(!log.repair(&(2..4), &copy, source, NOW_MS).unwrap());
    }
    assert!(
        log.repair(&(2..4), &smaller, PatchSource::CompactedAlike, NOW_MS)
            .unwrap()
    );
    assert_eq!(offsets(&log), [0, 1, 3, 4, 5]);
}

#[test]
fn a_log_inherits_the_removals_of_a_compacted_copy_unless_that_may_lack_a_marker() {
    let (_fixture, log) = with_damage();
    let inherited = |log: &Log| (log.removals().removed_end, log.whole_from());
    assert!(log.prepare_for_compacted_copy(&(2..4), 2, 5).unwrap());
    assert_eq!(inherited(&log), (0, 5));
    assert!(log.prepare_for_compacted_copy(&(2..4), 6, 6).unwrap());
    assert_eq!(inherited(&log), (4, 6));

    let open = write(&log, (7, 0), 0, 0, TxnCheck::None).unwrap();
    let behind = open + 1..open + 2;
    assert!(!log.prepare_for_compacted_copy(&behind, 9, 9).unwrap());
    assert_eq!(inherited(&log), (4, 6));
}

#[test]
fn a_large_read_of_old_batches_needs_a_blocking_thread_only_for_its_first_check() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for first in [0, 10_000] {
        append(&log, &batch(first, 10_000)).unwrap();
    }
    log.close().unwrap();
    let log = fixture.open();
    let at_once = |offset| log.read_if_resident(offset, 1, 20_000, true).unwrap();
    assert!(at_once(0).is_none());
    let checked = log.read_from_disk(0, 1, 20_000, true).unwrap();
    assert_eq!(at_once(0).unwrap().records, checked.records);
    assert!(at_once(10_000).is_none());
}

#[test]
fn batches_that_are_given_up_leave_no_damage_and_no_hole() {
    let (fixture, log) = with_damage();
    assert!(log.give_up(&(2..4), NOW_MS).unwrap());
    assert_eq!((log.damage(), offsets(&log)), (vec![], vec![0, 1, 4, 5]));
    assert_eq!(files(&fixture.dir(), ".damaged").len(), 1);
    drop(log);
    let log = fixture.open_after_crash(6);
    assert_eq!((log.first_hole(), offsets(&log)), (None, vec![0, 1, 4, 5]));
}

#[test]
fn a_transaction_index_that_is_damaged_while_the_log_is_open_is_rebuilt() {
    let (root, right) = stored(true);
    let (_logs, log) = start(root.path());
    // The producer id of the second of three entries, which is not in memory.
    flip(&files(&log.dir(), ".txnindex")[0], 34 + 9);
    assert!(log.aborted_transactions(START, right.offsets.1).is_err());
    assert_eq!(answers(&log, None), right);
}

#[test]
fn after_a_crash_the_last_batch_cannot_raise_the_log_s_epoch_or_its_end() {
    for (at, end) in [(15, 6), (6, 4)] {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        for first in [0, 2, 4] {
            append(&log, &batch(first, 2)).unwrap();
        }
        drop(log);
        flip(
            &files(&fixture.dir(), ".log")[0],
            2 * batch(0, 2).len() + at,
        );
        let log = fixture.open_after_crash(0);
        log.doubt_epochs_above(LeaderEpoch(0)).unwrap();
        assert_eq!(
            (log.latest_epoch(), log.log_end_offset()),
            (Some(LeaderEpoch(0)), end)
        );
    }
}

#[test]
fn a_damaged_batch_that_a_start_replays_costs_no_later_one_and_makes_none_a_duplicate() {
    let of_producer = |sequence| {
        let mut builder = RecordBatchBuilder::new().producer(7, 0, sequence);
        builder.append(NOW_MS, None, Some(b"v"));
        builder.build().unwrap()
    };
    // The producer's id, its epoch and the sequence.
    for at in [50, 52, 56] {
        let fixture = Fixture::new(LogConfig::default());
        let log = fixture.open();
        append(&log, &of_producer(0)).unwrap();
        append(&log, &batch(1, 2)).unwrap();
        let sound = log.read(0, 1, 1, true).unwrap().records.to_vec();
        drop(log);
        flip(&files(&fixture.dir(), ".log")[0], at);
        let log = fixture.open_after_crash(0);
        assert_eq!(log.log_end_offset(), 3);
        assert!(
            log.repair(&(0..1), &sound, PatchSource::Uncompacted, NOW_MS)
                .unwrap()
        );
        assert!(append(&log, &of_producer(0)).unwrap().duplicate);
        assert_eq!(append(&log, &of_producer(1)).unwrap().base_offset, 3);
    }
}

#[test]
fn a_search_by_time_does_not_pass_damage_at_the_end_of_a_segment() {
    let (root, right) = stored(true);
    let contents = contents(root.path());
    let is_log = |file: &&PathBuf| file.extension().is_some_and(|kind| kind == "log");
    let file = contents.keys().rfind(is_log).unwrap();
    let (_root, _logs, log) = start_damaged(&contents, file, |bytes| {
        let last = bytes.len() - batch(right.offsets.1 - 2, 2).len();
        bytes[last + 16] ^= 1;
    });
    let end = right.offsets.1;
    assert!(log.offset_for_timestamp(NOW_MS + end - 1, end).is_err());
    assert!(log.offset_of_max_timestamp(end).is_err());
    assert_eq!(answers(&log, Some(&right)), right);
    let latest = log.offset_of_max_timestamp(end).unwrap();
    assert_eq!(latest.map(|it| it.offset), Some(end - 1));
}

#[test]
fn another_replica_can_take_over_what_was_given_up() {
    let [(_one, one), (_other, other)] = [with_damage(), with_damage()];
    assert!(one.give_up(&(2..4), NOW_MS).unwrap());
    let copy = one.read(2, 1, 4, true).unwrap().records;
    assert!(
        other
            .repair(&(2..4), &copy, PatchSource::Uncompacted, NOW_MS)
            .unwrap()
    );
    assert_eq!(offsets(&other), [0, 1, 4, 5]);
}

#[test]
fn a_first_part_from_a_compacted_log_leaves_the_rest_damaged() {
    let fixture = Fixture::new(LogConfig::default());
    let log = fixture.open();
    for first in [0, 2, 4, 6] {
        append(&log, &batch(first, 2)).unwrap();
    }
    let size = batch(0, 2).len();
    for end in [2 * size, 3 * size] {
        flip(&files(&fixture.dir(), ".log")[0], end - 2);
    }
    assert_eq!(log.damage_at(2).unwrap().unwrap().offsets, 2..6);
    let part = placed(&batch(3, 1), 3, 0);
    assert!(
        log.repair(&(2..6), &part, PatchSource::CompactedPart, NOW_MS)
            .unwrap()
    );
    assert_eq!(offsets(&log), [0, 1, 3]);
    assert_eq!(log.check_damage_again().unwrap()[0].offsets, 4..6);
}
