//! What the journal and the checkpoint tell of the leader epochs of the last batches.

use highwater_host::testing::Syncs;

use super::*;
use crate::checkpoint::LEADER_EPOCH_CHECKPOINT;

/// The byte of a batch's header that has the lowest bits of its leader epoch.
const EPOCH_BYTE: usize = 15;

fn write_in_epoch(log: &Arc<Log>, value: i64, epoch: i32) {
    append_in_epoch(log, value, epoch);
    flush_owed_together(std::slice::from_ref(log));
    log.flush_owed().unwrap();
}

fn checkpoint(root: &Path) -> PathBuf {
    root.join("t-0").join(LEADER_EPOCH_CHECKPOINT)
}

#[test]
fn a_replay_goes_on_behind_a_stale_batch_and_replaces_one() {
    let size = batch(0, 1).len();
    for (kept, readable_from) in [(1, 1), (2, 0)] {
        let root = tempfile::tempdir().unwrap();
        crash_after(root.path(), |_, log| {
            (0..4).for_each(|value| write_in_epoch(log, value, 2));
        });
        keep_batches(root.path(), kept);
        let stale = placed(&batch(7, 1), kept as i64 - 1, 1);
        change_segment(root.path(), |bytes| {
            bytes[(kept - 1) * size..].copy_from_slice(&stale);
        });
        let (_logs, log) = start(root.path());
        let read = log.read(readable_from, usize::MAX, 4, true).unwrap();
        let right = (readable_from..4).map(|it| (it, it.to_string()));
        assert_eq!(records(&read.records), Vec::from_iter(right));
    }
}

/// Logs whose last batch is of epoch 2: within it, at its start, and alone.
const ENDING_IN_2: [&[i32]; 3] = [&[2, 2, 2], &[0, 0, 2], &[2]];

/// Leaves a batch of each of the `epochs`, of which the last claims epoch 3.
fn crashed_with_flipped_epoch(epochs: &[i32]) -> (tempfile::TempDir, i64) {
    let (root, last) = (tempfile::tempdir().unwrap(), epochs.len() - 1);
    crash_after(root.path(), |_, log| {
        (epochs.iter()).for_each(|epoch| append_in_epoch(log, 0, *epoch));
        log.flush_owed().unwrap();
    });
    let at = last * batch(0, 1).len() + EPOCH_BYTE;
    change_segment(root.path(), |bytes| bytes[at] ^= 1);
    (root, last as i64)
}

#[test]
fn an_epoch_that_only_the_last_batch_has_is_believed_by_a_leader_and_by_no_follower() {
    for (epochs, is_follower) in ENDING_IN_2
        .into_iter()
        .flat_map(|it| [(it, false), (it, true)])
    {
        let (root, last) = crashed_with_flipped_epoch(epochs);
        crash_after(root.path(), |_, log| {
            log.doubt_epochs_above(LeaderEpoch(3)).unwrap();
            assert_eq!(log.unconfirmed_offset(), Some(last));
            if is_follower {
                log.set_aside_unconfirmed(NOW_MS).unwrap();
            }
            log.on_leader_elected();
        });
        let (_logs, log) = start(root.path());
        assert_eq!((log.unconfirmed_offset(), log.is_whole()), (None, true));
        assert_eq!(log.log_end_offset(), last + i64::from(!is_follower));
        assert_eq!(log.latest_epoch() == Some(LeaderEpoch(3)), !is_follower);
    }
}

#[test]
fn an_epoch_stays_unconfirmed_through_restarts_and_is_damage_if_the_partition_never_had_it() {
    for epochs in ENDING_IN_2 {
        let (root, last) = crashed_with_flipped_epoch(epochs);
        crash_after(root.path(), |_, _| {});
        crash_after(root.path(), |logs, _| logs.close(1).unwrap());
        let (_logs, log) = start(root.path());
        assert_eq!(
            (log.unconfirmed_offset(), log.damage()),
            (Some(last), vec![])
        );
        log.doubt_epochs_above(LeaderEpoch(2)).unwrap();
        assert_eq!(log.latest_epoch(), Some(LeaderEpoch(2)));
        assert!(log.damage_at(last).unwrap().is_some());
    }
}

#[test]
fn an_epoch_that_the_journal_has_is_not_doubted() {
    let (root, mut earlier) = (tempfile::tempdir().unwrap(), Vec::new());
    crash_after(root.path(), |_, log| {
        write_in_epoch(log, 0, 2);
        earlier = std::fs::read(checkpoint(root.path())).unwrap();
        write_in_epoch(log, 1, 3);
    });
    std::fs::write(checkpoint(root.path()), earlier).unwrap();
    let (_logs, log) = start(root.path());
    assert_eq!(log.latest_epoch(), Some(LeaderEpoch(3)));
    assert_eq!(log.unconfirmed_offset(), None);
}

#[test]
fn the_checkpoint_is_synced_with_a_segment_whose_last_batch_begins_an_epoch() {
    let cases: [(&[i32], _); 5] = [
        (&[2, 2], false),
        (&[2, 3], true),
        (&[2, 3, 3], false),
        (&[0], false),
        (&[1], true),
    ];
    for (epochs, is_synced) in cases {
        let root = tempfile::tempdir().unwrap();
        let (_logs, log) = start(root.path());
        (epochs.iter()).for_each(|epoch| append_in_epoch(&log, 0, *epoch));
        let synced = Syncs::during(|| log.flush_owed().unwrap());
        assert_eq!(synced.contains(&checkpoint(root.path())), is_synced);
    }
}

#[test]
fn the_checkpoint_is_synced_before_the_journal_lets_go_of_an_epoch_s_only_batch() {
    for is_restarted in [false, true] {
        let root = tempfile::tempdir().unwrap();
        let mut running = start(root.path());
        write_in_epoch(&running.1, 0, 2);
        write_in_epoch(&running.1, 1, 3);
        if is_restarted {
            drop(running);
            running = start(root.path());
        }
        let log_dir = &running.1.location().log_dir;
        let synced = Syncs::during(|| log_dir.journal.remove(log_dir).unwrap());
        assert!(synced.contains(&checkpoint(root.path())));
    }
}
