use std::collections::BTreeMap;
use std::fs;

use super::samples::{batch, broken, image, leader};
use crate::exposure::Exposure;
use crate::invariants::judges::metadata::MetadataHistory;
use crate::invariants::judges::syncs::Syncs;
use crate::invariants::partition::{Disk, PartitionHistory};

/// Node 1 commits two batches while node 2, which is in the ISR and was never sampled, has `stored` in its files.
fn commit(stored: i64, has_unreported_loss: bool) -> Option<&'static str> {
    let root = tempfile::tempdir().unwrap();
    let dir = root.path().join("topic-0");
    let bytes = (0..stored).flat_map(|offset| batch(offset, 0, Some("value")).bytes.to_vec());
    fs::create_dir(&dir).unwrap();
    fs::write(dir.join("00000000000000000000.log"), Vec::from_iter(bytes)).unwrap();
    fs::write(root.path().join("meta.properties"), "").unwrap();
    let disk = Disk {
        log_dirs: vec![root.path().to_owned()],
        has_unreported_loss,
        ..Disk::default()
    };
    simulation_machine::run(0, move || {
        let image = image(5, 1, &[1, 2]);
        let topic = image.topic("topic").unwrap();
        let mut history =
            PartitionHistory::new(topic, 0, &topic.partitions[0], Exposure::default());
        let disks = BTreeMap::from([(2, disk)]);
        history
            .on_sample(
                1,
                leader(0, &[0, 0], 2),
                &MetadataHistory::default(),
                &disks,
            )
            .unwrap();
        broken(history.confirm_lack(2))
    })
}

#[test]
fn a_member_of_the_isr_has_synced_what_is_committed_if_its_topic_asks_for_that() {
    let commit = |(syncs, synced_offset)| {
        simulation_machine::run(0, move || {
            let image = image(5, 1, &[1]);
            let topic = image.topic("topic").unwrap();
            let mut history =
                PartitionHistory::new(topic, 0, &topic.partitions[0], Exposure::default());
            let mut sample = leader(0, &[0, 0], 2);
            (sample.syncs, sample.synced_offset) = (syncs, synced_offset);
            broken(history.on_sample(1, sample, &MetadataHistory::default(), &BTreeMap::new()))
        })
    };
    assert_eq!(commit((Syncs::Nothing, 0)), None);
    for syncs in [Syncs::AllRecords, Syncs::Everything] {
        assert_eq!(
            [(syncs, 2), (syncs, 1)].map(commit),
            [None, Some("isr-has-synced")]
        );
    }
}

#[test]
fn a_member_of_the_isr_has_what_is_committed_in_its_files() {
    assert_eq!(commit(2, false), None);
    assert_eq!(commit(1, false), Some("isr-has-committed"));
    assert_eq!(commit(1, true), None);
}
