use highwater_types::LeaderEpoch;

use super::*;
use crate::deletions::*;
use crate::records::RemoveTopicRecord;

fn deletion(epoch: i32, offset: i64) -> Deletion {
    Deletion {
        leader_epoch: LeaderEpoch(epoch),
        offset,
    }
}

/// A partition that broker 1 leads in epoch 0.
fn led() -> (ClusterImage, PartitionKey) {
    let image = with_replicas(&cluster_of(&[1, 2]), "t", &[&[1, 2]], &[]);
    let key = (image.topic("t").expect("the topic").id, 0);
    (image, key)
}

fn record(image: &ClusterImage, sender: i32, asked: (PartitionKey, Deletion)) -> ClusterImage {
    let asked = decode_deletions(&encode_deletions(&[asked])).expect("decoded");
    let (records, accepted) = record_deletions(image, BrokerId(sender), &asked);
    assert_eq!(accepted, [true]);
    apply(image, &records)
}

#[test]
fn a_deletion_stays_until_another_covers_it_or_its_topic_goes() {
    let (empty, key) = led();
    let image = record(&empty, 1, (key, deletion(0, 100)));
    assert_eq!(newly_recorded(&empty, &image), [key]);
    assert_eq!(newly_recorded(&image, &image), []);
    let late = record_deletions(&image, BrokerId(1), &[(key, deletion(0, 90))]);
    assert_eq!(late, (vec![], vec![true]));

    let image = record(&fence(&image, 1), 2, (key, deletion(1, 60)));
    assert_eq!(recorded(&image, key), [deletion(0, 100), deletion(1, 60)]);
    let image = record(&image, 2, (key, deletion(1, 120)));
    assert_eq!(recorded(&image, key), [deletion(1, 120)]);

    let image = apply(&image, &[RemoveTopicRecord { topic_id: key.0.0 }.into()]);
    assert!(image.config_resources().eq(empty.config_resources()));
}

#[test]
fn only_the_leader_has_a_deletion_recorded() {
    let (image, key) = led();
    let image = fence(&image, 1);
    for (sender, key, epoch) in [
        (1, key, 0),
        (2, key, 2),
        (2, key, i32::MIN),
        (2, (key.0, 1), 1),
    ] {
        let decided = record_deletions(&image, BrokerId(sender), &[(key, deletion(epoch, 5))]);
        assert_eq!(decided, (vec![], vec![false]), "{sender} in {epoch}");
    }
}
