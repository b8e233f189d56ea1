//! Comparing a fetcher's position with the metadata log.

use std::fs::ReadDir;
use std::path::Path;
use std::sync::Mutex;

use highwater_controller::metadata::MetadataReplica;
use highwater_host::Host;
use highwater_storage::{LogManager, LogManagerSettings};

use super::*;

/// Has one record in each of the epochs 1 to 3.
fn replica(dir: &Path) -> MetadataReplica {
    let logs = LogManager::open(LogManagerSettings {
        log_dirs: vec![dir.to_owned()],
        ..LogManagerSettings::default()
    });
    let (name, config) = (
        metadata::metadata_topic_partition(),
        metadata::metadata_log_config(),
    );
    let log = logs.expect("opened").get_or_create(&name, None, config, 0);
    let mut replica = MetadataReplica::open(log.expect("created"), "c").expect("empty");
    for (offset, epoch) in (0..).zip(1..=3) {
        let batch = metadata::leader_change_batch(1, &[1], offset, epoch, 0).expect("a batch");
        replica.append(&batch, epoch, 0).expect("appended");
    }
    replica
}

/// Writes a snapshot that the first listing just misses.
struct LateSnapshot(Mutex<Option<MetadataReplica>>);

impl Host for LateSnapshot {
    fn read_dir(&self, path: &Path) -> std::io::Result<ReadDir> {
        let mut listing = std::fs::read_dir(path)?;
        let replica = self.0.lock().expect("not poisoned").take();
        if let Some(mut replica) = replica {
            // A listing is lazy, and would show the new file.
            listing.by_ref().for_each(drop);
            replica.write_snapshot(0).expect("written");
        }
        Ok(listing)
    }
}

#[test]
fn a_snapshot_during_the_comparison_is_no_divergence() {
    let dir = tempfile::tempdir().expect("a directory");
    let replica = replica(dir.path());
    let log = Arc::clone(replica.metadata_log());
    let _entered = highwater_host::enter(Arc::new(LateSnapshot(Mutex::new(Some(replica)))));
    let compared = compare(&log, 1, 1).expect("compared");
    let snapshot = log.latest_snapshot().expect("listed").expect("written");
    assert_eq!(compared, Compared::Snapshot(snapshot));
}

#[test]
fn the_end_of_the_snapshot_matches_a_log_without_epochs() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = replica(dir.path());
    replica.write_snapshot(0).expect("written");
    replica
        .log()
        .truncate_fully_and_start_at(3)
        .expect("emptied");
    let compared = compare(replica.metadata_log(), 3, 3).expect("compared");
    assert_eq!(compared, Compared::Same);
}
