//! What a leader sends to a follower that cannot append.

use highwater_storage::DiskState;
use uuid::Uuid;

use super::*;
use crate::cluster::disks::DiskReport;
use crate::cluster::records::{PartitionRecord, TopicRecord};

#[test]
fn a_follower_without_room_is_sent_no_more_than_markers() {
    let fixture = Fixture::leading(1, &[B1, B2]);
    let topic_id = fixture.partition.topic_id().0;
    let topic = TopicRecord {
        name: "t".to_owned(),
        topic_id,
    };
    let partition = PartitionRecord {
        topic_id,
        partition_id: 0,
        replicas: vec![1, 2, 3],
        isr: vec![1, 2],
        leader: 1,
        directories: vec![Uuid::nil(); 3],
        ..PartitionRecord::default()
    };
    let applied = image(&[]).apply(&[topic.into(), partition.into()], 4, 1);
    fixture.context.set_image(Arc::new(applied.unwrap().0));
    for records in [1, 100] {
        fixture.append(records, Acks::Leader).unwrap();
    }

    let is_sent = |headroom, can_append, offset| {
        let state = DiskState {
            headroom,
            ..DiskState::default()
        };
        let report = DiskReport::from_iter([(Uuid::from_u128(1 << 100), state)]);
        fixture.context.follower_disks().report(B3, report, || true);
        let mut follower = follower_read(B3, offset, true);
        follower.fetch.can_append = can_append;
        let read = (fixture.partition).read_for_follower(read_request(offset), follower);
        read.unwrap().records_bytes() > 0
    };
    assert!(is_sent(0, false, 0), "a batch of a marker's size");
    assert!(!is_sent(0, false, 1));
    assert!(is_sent(0, true, 1), "it has not failed yet");
    assert!(is_sent(1, false, 1), "it may try again");
}
