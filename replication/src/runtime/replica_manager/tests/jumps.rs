//! Several changes of the metadata that arrive at once have the effect that they have one by one.

use super::*;
use crate::cluster::records::PartitionChangeRecord;

#[tokio::test(start_paused = true)]
async fn a_lower_min_isr_commits_nothing_for_a_leader_that_was_replaced_before_it() {
    let cluster = Cluster::start();
    let topic = cluster.create_topic(&[B1, B2]);
    cluster.produce_all(B1).await;
    cluster.isolate(B2);
    let appended = cluster.produce(B1, Acks::All).expect("appended");
    cluster.fence(B2);
    cluster.isolate(B1);
    cluster.0.commit(&[PartitionChangeRecord {
        topic_id: topic.0,
        partition_id: 0,
        leader: B2.0,
        isr: Some(vec![B2.0]),
        ..PartitionChangeRecord::default()
    }
    .into()]);
    cluster.configure_topic("min.insync.replicas", "1");
    cluster.heal(B1);
    assert_eq!(cluster.partition(B1).log().high_watermark(), 1);
    let outcome = appended.commit.expect("waiting").committed().await;
    assert!(matches!(outcome, Err(PartitionError::NotLeader { .. })));
    assert_eq!(cluster.partition(B1).view().leader, Some(B2));
}
