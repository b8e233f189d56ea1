//! Indexes, checkpoints and producer state answer as if they were rebuilt from the batches.

use std::collections::BTreeMap;

use highwater_storage::LeaderEpoch;

use crate::invariants::sample::{Answers, Checkpoints, Contents, Decision, ReplicaSample};
use crate::verdict::{Verdict, ensure};

const CHECKS: &[fn(&ReplicaSample, &Answers) -> Verdict] = &[
    offset_lookups,
    time_lookups,
    max_timestamps,
    producers,
    transactions,
    checkpoints,
];

pub(crate) fn check(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    CHECKS.iter().try_for_each(|check| check(sample, answers))
}

fn offset_lookups(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    for &(offset, found) in &answers.by_offset {
        let expected = sample
            .contents
            .reaching(offset)
            .first()
            .map(|batch| batch.base_offset);
        ensure!(
            found == expected,
            "offset-index",
            "a read at {offset} begins at {found:?}, not at {expected:?}"
        );
    }
    Ok(())
}

fn time_lookups(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    let log = &sample.contents;
    for &(time, found) in &answers.by_time {
        let batches = log
            .visible()
            .iter()
            .filter(|batch| batch.max_timestamp >= time);
        let expected = batches
            .flat_map(|batch| batch.records())
            .find(|record| record.timestamp >= time && record.offset >= log.start_offset)
            .map(|record| record.offset);
        ensure!(
            found == expected,
            "time-index",
            "time {time} is found at {found:?}, not at {expected:?}"
        );
    }
    Ok(())
}

fn max_timestamps(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    let segments = &sample.status.segments;
    for (index, found) in answers.segment_max_timestamps.iter().enumerate() {
        let base_offset = segments[index].0;
        let end = segments.get(index + 1).map_or(i64::MAX, |next| next.0);
        let batches = sample.contents.reaching(base_offset).iter();
        let expected = batches
            .take_while(|batch| batch.base_offset < end)
            .map(|batch| batch.max_timestamp)
            .max();
        ensure!(
            *found == expected,
            "time-index",
            "segment {base_offset} gives {found:?} as its largest timestamp, not {expected:?}"
        );
    }
    Ok(())
}

/// Producers whose batches were all deleted may be known or not.
fn producers(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    let batches = sample
        .contents
        .visible()
        .iter()
        .filter(|batch| batch.has_producer_id());
    let mut last_batches = BTreeMap::new();
    for batch in batches {
        let last = last_batches.entry(batch.producer_id).or_insert(batch);
        // Sequences go on after a marker of the same epoch.
        if !batch.is_control() || batch.producer_epoch != last.producer_epoch {
            *last = batch;
        }
    }
    for (id, last) in last_batches {
        let known = sample
            .status
            .producers
            .iter()
            .find(|known| known.producer_id == id);
        let known = known.map(|known| (known.producer_epoch, known.last_sequence));
        let expected = (last.producer_epoch, last.last_sequence());
        // Compaction keeps a producer's last batch only, and that one may have been truncated since.
        let has_gap = has_gap_behind(sample, last.next_offset());
        // The records before a marker may have been deleted.
        let fits = |known: (i16, i32)| {
            known == expected
                || (has_gap && known > expected)
                || (last.is_control() && known.0 == expected.0)
        };
        ensure!(
            known.map_or(last.max_timestamp < answers.producers_since_ms, fits),
            "producer-state",
            "producer {id} has epoch and sequence {known:?}, but {expected:?} in its last {last:?}"
        );
    }
    Ok(())
}

/// Whether some offset from `offset` to the log's end is in no batch.
fn has_gap_behind(sample: &ReplicaSample, offset: i64) -> bool {
    let later = sample.contents.reaching(offset).iter();
    let kept: i64 = later
        .map(|batch| batch.next_offset() - batch.base_offset)
        .sum();
    offset + kept < sample.contents.end_offset
}

fn transactions(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    let batches = sample.contents.decisions();
    for (batch, expected) in
        batches.filter(|(batch, _)| batch.is_transactional() && batch.records_count > 0)
    {
        let (id, offset) = (batch.producer_id, batch.base_offset);
        let is_open = sample.status.producers.iter().any(|known| {
            known.producer_id == id
                && known
                    .current_txn_start_offset
                    .is_some_and(|start| start <= offset)
        });
        let is_aborted = answers.aborted.iter().any(|aborted| {
            aborted.producer_id == id
                && (aborted.first_offset..aborted.last_offset).contains(&offset)
        });
        ensure!(
            (is_open, is_aborted) == (expected == Decision::Open, expected == Decision::Aborted),
            "transaction-index",
            "{batch:?} of producer {id} is {expected:?} by the markers, but open: {is_open}, aborted: {is_aborted}"
        );
        let stable = answers.last_stable_offset;
        ensure!(
            !is_open || stable <= offset.max(sample.contents.start_offset),
            "last-stable-offset",
            "it is {stable}, but {batch:?} is in an open transaction"
        );
    }
    Ok(())
}

fn checkpoints(sample: &ReplicaSample, answers: &Answers) -> Verdict {
    let status = &sample.status;
    // Unlike the log's end, this still shows a checkpoint from before a truncation when the log has grown again.
    let active = status.segments.last().map_or(0, |active| active.0);
    let cleaned = answers.checkpoints.cleaner_offset.unwrap_or(0);
    ensure!(
        cleaned <= active.max(status.log_start_offset),
        "checkpoints",
        "the cleaner's checkpoint {cleaned} is beyond the start of the active segment {active}"
    );
    check_checkpoints(answers.checkpoints, status.log_end_offset)
}

pub(crate) fn check_checkpoints(checkpoints: Checkpoints, end_offset: i64) -> Verdict {
    for (name, offset) in [
        ("log start", checkpoints.log_start_offset),
        ("recovery point", checkpoints.recovery_point),
        ("high watermark", checkpoints.high_watermark),
        ("cleaner", checkpoints.cleaner_offset),
    ] {
        let offset = offset.unwrap_or(0);
        ensure!(
            offset <= end_offset,
            "checkpoints",
            "the {name} checkpoint {offset} is beyond the log end {end_offset}"
        );
    }
    Ok(())
}

/// Each batch from offset `from` on lies in the epoch that it has.
pub(crate) fn check_epochs(epochs: &[(LeaderEpoch, i64)], log: &Contents, from: i64) -> Verdict {
    let epoch_at = |offset| {
        let begun = epochs.partition_point(|(_, start)| *start <= offset);
        epochs[..begun].last().map(|(epoch, _)| epoch.0)
    };
    for batch in log.reaching(from.max(log.start_offset)) {
        let expected = Some(batch.partition_leader_epoch);
        ensure!(
            epoch_at(batch.base_offset.max(log.start_offset)) == expected
                && epoch_at(batch.last_offset()) == expected,
            "leader-epochs",
            "the epoch starts {epochs:?} contradict {batch:?}"
        );
    }
    Ok(())
}
