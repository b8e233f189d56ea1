//! A controller that is killed at each step of installing a snapshot.

use super::*;

/// The log of a controller that starts with a snapshot up to `snapshot` on disk.
fn start(dir: &TempDir, snapshot: Option<LogId>) -> LogStore {
    let store = open(dir);
    store.recover(snapshot, blank(0, 0)).expect("recovered");
    store
}

fn open(dir: &TempDir) -> LogStore {
    LogStore::open(&dir.path().join("quorum-log"), Durability::Always).expect("opened")
}

/// A log that ends with entry 2 of term 3.
async fn short_log() -> TempDir {
    let dir = tempfile::tempdir().expect("a directory");
    let mut store = open(&dir);
    store
        .begin(blank(0, 0), Vote::new(5, 2), false)
        .expect("begun");
    store
        .blocking_append([blank(1, 1), blank(3, 2)])
        .await
        .expect("appended");
    dir
}

#[tokio::test]
async fn a_purge_reaches_the_disk_only_after_its_snapshot() {
    let (dir, last) = (short_log().await, log_id(4, 200));
    let mut store = start(&dir, None);
    store.purge(last).await.expect("purged");
    assert_eq!(store.last_log_id(), Some(last));

    let killed = start(&dir, None);
    assert_eq!(killed.first_index(), Some(0));
    assert_eq!(killed.last_log_id(), Some(log_id(3, 2)));
    assert!(killed.identity().is_some());

    store.on_snapshot_durable(Some(last)).expect("written");
    assert_eq!(open(&dir).last_log_id(), Some(last));
}

#[tokio::test]
async fn a_snapshot_without_its_purge_replaces_a_shorter_or_conflicting_log() {
    for last in [log_id(4, 200), log_id(2, 200), log_id(2, 1)] {
        let dir = short_log().await;
        let mut store = start(&dir, Some(last));
        assert_eq!(store.last_log_id(), Some(last));
        store
            .blocking_append([blank(5, last.index + 1)])
            .await
            .expect("appended");
        assert_eq!(start(&dir, Some(last)).first_index(), Some(last.index + 1));
    }
    let dir = short_log().await;
    assert_eq!(start(&dir, Some(log_id(1, 1))).first_index(), Some(0));
}

#[tokio::test]
async fn a_purge_without_its_snapshot_resets_the_log_and_keeps_the_vote() {
    for snapshot in [None, Some(log_id(1, 1))] {
        let dir = short_log().await;
        open(&dir).purge(log_id(4, 200)).await.expect("purged");
        for store in [start(&dir, snapshot), start(&dir, snapshot)] {
            assert_eq!(store.last_log_id(), snapshot.or(Some(log_id(0, 0))));
            assert_eq!(store.vote(), Some(Vote::new(5, 2)));
            assert_eq!(store.identity(), None);
        }
        assert!(dir.path().join("quorum-log.backup").exists());
    }
}

#[tokio::test]
async fn a_voter_syncs_what_it_reads_before_it_acknowledges_it() {
    let dir = short_log().await;
    let file = std::fs::metadata(dir.path().join("quorum-log")).expect("there");
    assert_eq!(open(&dir).synced(), file.len());
}
