//! Followers are woken in turn also for a partition that their sessions skip, and none waits behind a fetch that is over.

use create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use fetch_request::{FetchPartition, FetchTopic};
use highwater_storage::record_batch::RecordBatchBuilder;
use produce_request::{PartitionProduceData, TopicProduceData};

use super::*;
use crate::support::brokers;

const AN_HOUR_MS: i32 = 3_600_000;

/// Opens a further session for follower 2, and lets the empty partition fall idle in it. Returns its next request.
fn idle_session(client: &mut Client) -> FetchRequest {
    let partition = FetchPartition::default().with_partition_max_bytes(1000);
    let topic = FetchTopic::default()
        .with_topic(text("t").into())
        .with_partitions(vec![partition]);
    let request = FetchRequest::default()
        .with_replica_id(2.into())
        .with_min_bytes(1);
    let opening = request
        .clone()
        .with_session_epoch(0)
        .with_topics(vec![topic]);
    let mut session_id = 0;
    until("the partition is served", || {
        let response = client.call(&opening, 12);
        session_id = response.session_id;
        response.responses[0].partitions[0].error_code == 0
    });
    let at = |epoch| {
        request
            .clone()
            .with_session_id(session_id)
            .with_session_epoch(epoch)
    };
    for epoch in 1..=2 {
        assert_eq!(client.call(&at(epoch), 12).responses, []);
    }
    at(3)
}

#[test]
fn a_record_reaches_all_parked_followers_behind_one_that_has_not_come_back() {
    brokers::with(2, |address| {
        let mut producer = Client::to(address);
        let replicas =
            CreatableReplicaAssignment::default().with_broker_ids(vec![1.into(), 2.into()]);
        let topic = CreatableTopic::default()
            .with_name(text("t").into())
            .with_num_partitions(-1)
            .with_replication_factor(-1)
            .with_assignments(vec![replicas]);
        let request = CreateTopicsRequest::default()
            .with_timeout_ms(PATIENCE_MS)
            .with_topics(vec![topic]);
        until("the topic is created", || {
            producer.call(&request, 7).topics[0].error_code == 0
        });

        let mut gone = Client::to(address);
        let brief = idle_session(&mut gone).with_max_wait_ms(1);
        assert_eq!(gone.call(&brief, 12).responses, []);
        let mut parked = [(); 2].map(|()| {
            let mut follower = Client::to(address);
            let request = idle_session(&mut follower).with_max_wait_ms(AN_HOUR_MS);
            follower.send(&request, 12);
            follower
        });
        // Lets the broker park those fetches.
        assert_eq!(producer.call(&client_software("test"), 3).error_code, 0);

        let mut batch = RecordBatchBuilder::new();
        batch.append(highwater_host::clock::now_ms(), None, Some(b"v"));
        let data = PartitionProduceData::default().with_records(Some(batch.build().unwrap()));
        let data = TopicProduceData::default()
            .with_name(text("t").into())
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default()
            .with_acks(1)
            .with_topic_data(vec![data]);
        assert_eq!(
            producer.call(&request, 9).responses[0].partition_responses[0].error_code,
            0
        );
        for follower in &mut parked {
            let response = follower.receive::<FetchRequest>(12);
            assert_ne!(
                response.responses[0].partitions[0].records.as_deref(),
                Some(&[][..])
            );
        }
    });
}
