//! What holds for one replica from one sample to the next.

use highwater_replication::runtime::partition::RoleView;
use highwater_storage::log::LogStatus;

use super::derived::check_epochs;
use crate::invariants::sample::ReplicaSample;
use crate::verdict::{Verdict, ensure};

const CHECKS: &[fn(&Step<'_>) -> Verdict] = &[
    offsets_are_ordered,
    batches_are_ordered,
    indexes_reach_batches,
    epochs_fit_batches,
    nothing_goes_back,
    commits_need_min_isr,
    restart_keeps_log,
    compaction_keeps_latest,
    a_batch_reaches_the_end,
];

/// What the files of a replica held when its process ended.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Kept {
    pub(crate) start_offset: i64,
    pub(crate) end_offset: i64,
    pub(crate) flushed_offset: i64,
}

impl Kept {
    pub(crate) fn after_power_cut(self) -> Self {
        Self {
            start_offset: 0,
            end_offset: self.flushed_offset,
            ..self
        }
    }
}

pub(crate) struct Step<'a> {
    /// The previous sample of the same open log.
    pub(crate) before: Option<&'a ReplicaSample>,
    pub(crate) now: &'a ReplicaSample,
    /// Only with the first sample after a restart.
    pub(crate) kept: Option<Kept>,
    /// Of a leader: the effective `min.insync.replicas` in its own metadata.
    pub(crate) min_isr: Option<usize>,
    pub(crate) is_compacted: bool,
}

impl Step<'_> {
    /// The batches below this offset are those of the previous sample.
    fn unchanged_below(&self) -> i64 {
        let before = self.before.filter(|_| !self.now.is_rewritten);
        before.map_or(0, |before| before.status.log_end_offset)
    }

    fn before_unless_truncated(&self) -> Option<&ReplicaSample> {
        self.before
            .filter(|before| before.status.truncations == self.now.status.truncations)
    }
}

pub(crate) fn check(step: &Step<'_>) -> Verdict {
    CHECKS.iter().try_for_each(|check| check(step))
}

fn offsets_are_ordered(step: &Step<'_>) -> Verdict {
    let LogStatus {
        log_start_offset: start,
        high_watermark,
        log_end_offset: end,
        recovery_point,
        ..
    } = step.now.status;
    ensure!(
        (start..=end).contains(&high_watermark) && recovery_point <= end,
        "offsets-ordered",
        "log start {start}, high watermark {high_watermark}, recovery point {recovery_point}, log end {end}"
    );
    Ok(())
}

fn batches_are_ordered(step: &Step<'_>) -> Verdict {
    let log = &step.now.contents;
    let continues = |end, next| next == end || (next > end && step.is_compacted);
    let from = log.start_offset.max(step.unchanged_below());
    let batches = log.reaching(from);
    let mut end = batches
        .first()
        .map_or(from, |first| first.base_offset.min(from));
    for batch in batches {
        ensure!(
            continues(end, batch.base_offset),
            "valid-batches",
            "{batch:?} is where offset {end} is due"
        );
        end = batch.next_offset();
    }
    ensure!(
        continues(end, log.end_offset),
        "valid-batches",
        "the batches end at {end}, the log at {}",
        log.end_offset
    );
    Ok(())
}

/// An index has 31 bits for the distance from the start of its segment.
fn indexes_reach_batches(step: &Step<'_>) -> Verdict {
    let segments = &step.now.status.segments;
    for batch in step.now.contents.reaching(step.unchanged_below()) {
        let begun = segments.partition_point(|(base, _)| *base <= batch.base_offset);
        let base_offset = segments[..begun].last().map(|(base, _)| *base);
        ensure!(
            base_offset.is_none_or(|base| batch.last_offset() - base <= i32::MAX.into()),
            "offset-index",
            "the segment that begins at {base_offset:?} has {batch:?}"
        );
    }
    Ok(())
}

/// A follower that copies an epoch from `leader` takes it to begin no later than the leader does, although compaction
/// may have removed its first batches. Only for a topic whose log start never moves, since that moves the epochs too.
pub(crate) fn check_copied_epochs(
    before: &ReplicaSample,
    now: &ReplicaSample,
    leader: &ReplicaSample,
) -> Verdict {
    let epoch = leader.view.leader_epoch;
    if !leader.view.is_leader() || [before, now].iter().any(|it| it.view.leader_epoch != epoch) {
        return Ok(());
    }
    let own = now.status.epochs.iter();
    for (epoch, start) in own.filter(|(_, start)| *start > before.status.log_end_offset) {
        let theirs = leader.status.epochs.iter().find(|(it, _)| it == epoch);
        ensure!(
            theirs.is_none_or(|(_, theirs)| start <= theirs),
            "leader-epochs",
            "it has copied epoch {epoch} with the start {start} from a leader that has {theirs:?}"
        );
    }
    Ok(())
}

fn epochs_fit_batches(step: &Step<'_>) -> Verdict {
    let (epochs, log) = (&step.now.status.epochs, &step.now.contents);
    if step
        .before
        .is_some_and(|before| before.status.epochs == *epochs)
        && !step.now.is_rewritten
    {
        return check_epochs(epochs, log, step.unchanged_below());
    }
    ensure!(
        epochs.is_sorted_by(|a, b| a.0 < b.0 && a.1 < b.1)
            && epochs.last().is_none_or(|last| last.1 <= log.end_offset),
        "leader-epochs",
        "a log that ends at {} has the epoch starts {epochs:?}",
        log.end_offset
    );
    check_epochs(epochs, log, 0)
}

/// A follower's high watermark goes back with a new leader's, and a truncation can take the log start along.
fn nothing_goes_back(step: &Step<'_>) -> Verdict {
    let (Some(before), now) = (step.before, step.now) else {
        return Ok(());
    };
    let (old, new) = (&before.view, &now.view);
    // A leader that resigns shows the metadata again, which the answer to its AlterPartition may have overtaken.
    let has_resigned = new.role == RoleView::None;
    ensure!(
        new.leader_epoch >= old.leader_epoch
            && (new.partition_epoch >= old.partition_epoch || has_resigned),
        "epochs-grow",
        "it went from {old:?} to {new:?}"
    );
    let has_led = now.led_since().is_some() && now.led_since() == before.led_since();
    let is_whole = has_led || step.before_unless_truncated().is_some();
    let (old, new) = (&before.status, &now.status);
    for (name, is_promised, old, new) in [
        (
            "high watermark",
            has_led,
            old.high_watermark,
            new.high_watermark,
        ),
        (
            "log start",
            is_whole,
            old.log_start_offset,
            new.log_start_offset,
        ),
        ("log end", is_whole, old.log_end_offset, new.log_end_offset),
    ] {
        ensure!(
            !is_promised || new >= old,
            "offsets-grow",
            "the {name} went from {old} to {new}"
        );
    }
    ensure!(
        !has_led || old.truncations == new.truncations,
        "offsets-grow",
        "the leader has truncated its log"
    );
    Ok(())
}

fn commits_need_min_isr(step: &Step<'_>) -> Verdict {
    let (Some(before), now, Some(min_isr)) = (step.before, step.now, step.min_isr) else {
        return Ok(());
    };
    let is_same_state = before.metadata_offset == now.metadata_offset
        && before.view.leadership == now.view.leadership;
    let (old, new, isr) = (
        before.status.high_watermark,
        now.status.high_watermark,
        &now.view.isr,
    );
    ensure!(
        !is_same_state || new == old || isr.len() >= min_isr,
        "min-isr",
        "the high watermark went from {old} to {new} with ISR {isr:?} and min.insync.replicas {min_isr}"
    );
    Ok(())
}

fn restart_keeps_log(step: &Step<'_>) -> Verdict {
    let (Some(kept), status) = (step.kept, &step.now.status) else {
        return Ok(());
    };
    let (start, end) = (status.log_start_offset, status.recovered_end_offset);
    ensure!(
        end >= kept.end_offset && (start >= kept.start_offset || status.truncations > 0),
        "restart-keeps-log",
        "it has {start}..{end} after a restart that had to keep {}..{}",
        kept.start_offset,
        kept.end_offset
    );
    Ok(())
}

/// Compaction removes the latest record of a key only if that is a tombstone, and then all others of the key too.
fn compaction_keeps_latest(step: &Step<'_>) -> Verdict {
    let Some(before) = step
        .before_unless_truncated()
        .filter(|_| step.now.is_rewritten)
    else {
        return Ok(());
    };
    let log = &step.now.contents;
    let latest = log.latest_by_key(log.start_offset);
    let old_latest = before.contents.latest_by_key(log.start_offset);
    // A tombstone that was copied with its delete horizon can come and go between two samples.
    let has_grown = log.end_offset > before.contents.end_offset;
    for (key, old) in old_latest {
        let new = latest.get(key).map(|record| record.offset);
        ensure!(
            new.map_or(old.value.is_none() || has_grown, |new| new >= old.offset),
            "compaction",
            "the latest record of key {key:?} was at {}, and is at {new:?} after compaction",
            old.offset
        );
    }
    Ok(())
}

/// Not even compaction may leave a gap at the end: no fetch would get across it.
fn a_batch_reaches_the_end(step: &Step<'_>) -> Verdict {
    let log = &step.now.contents;
    let last = log.visible().last();
    let end = last.map_or(log.start_offset, |last| last.next_offset());
    ensure!(
        end == log.end_offset || step.now.ends_in_hole(),
        "log-end",
        "the batches end at {end}, the log at {}",
        log.end_offset
    );
    Ok(())
}
