//! What a request can make a broker do beside other requests, describe, inflate and create.

use highwater_storage::record_batch::{Compression, RecordBatchBuilder};
use kafka_protocol::ResponseError;

use super::*;

const INVALID_REQUEST: i16 = 42;

fn with_broker(test: impl FnOnce(&Node, Client)) {
    let node = Node::start(&[]);
    test(&node, node.connect());
    node.stop();
}

fn metadata(names: &[&str], creates: bool) -> MetadataRequest {
    let topic = |name: &&str| {
        metadata_request::MetadataRequestTopic::default().with_name(Some(text(name).into()))
    };
    MetadataRequest::default()
        .with_topics(Some(names.iter().map(topic).collect()))
        .with_allow_auto_topic_creation(creates)
}

fn topic_errors(response: &MetadataResponse) -> Vec<i16> {
    Vec::from_iter(response.topics.iter().map(|topic| topic.error_code))
}

#[test]
fn a_request_sees_what_a_parked_one_before_it_has_done() {
    with_broker(|_, mut client| {
        for name in ["a", "b", "c"] {
            client.send(&metadata(&[name], true), 12);
            client.send(&metadata(&[name], false), 12);
            for _ in 0..2 {
                assert_eq!(topic_errors(&client.receive::<MetadataRequest>(12)), [0]);
            }
        }
    });
}

#[test]
fn a_short_request_with_very_many_names_is_not_decoded() {
    with_broker(|node, mut client| {
        let groups = vec![GroupId::default(); 300_000];
        client.send(&DescribeGroupsRequest::default().with_groups(groups), 0);
        assert!(client.is_closed());
        let mut counts = node.broker().network_metrics.refused_for_memory();
        assert!(counts.any(|count| count == ("request_too_heavy", 1)));
    });
}

#[test]
fn nothing_is_described_more_than_twice_in_one_response() {
    fn assert_third_is_refused(errors: impl Iterator<Item = i16>) {
        let refused = Vec::from_iter(errors.map(|error| error == INVALID_REQUEST));
        assert_eq!(refused, [false, false, true]);
    }
    with_broker(|node, mut client| {
        let groups = vec![GroupId(text("g")); 3];
        let request = DescribeGroupsRequest::default().with_groups(groups.clone());
        let described = client.call(&request, 5).groups;
        assert_third_is_refused(described.iter().map(|each| each.error_code));

        let request = ConsumerGroupDescribeRequest::default().with_group_ids(groups);
        let described = client.call(&request, 0).groups;
        assert_third_is_refused(described.iter().map(|each| each.error_code));

        let group = offset_fetch_request::OffsetFetchRequestGroup::default();
        let request = OffsetFetchRequest::default().with_groups(vec![group; 3]);
        let described = client.call(&request, 8).groups;
        assert_third_is_refused(described.iter().map(|each| each.error_code));

        let ids = vec![TransactionalId(text("x")); 3];
        let request = DescribeTransactionsRequest::default().with_transactional_ids(ids);
        let described = client.call(&request, 0).transaction_states;
        assert_third_is_refused(described.iter().map(|each| each.error_code));

        let topic = describe_producers_request::TopicRequest::default();
        let topics = vec![topic.with_partition_indexes(vec![0; 3])];
        let described = client.call(&DescribeProducersRequest::default().with_topics(topics), 0);
        assert_third_is_refused(
            described.topics[0]
                .partitions
                .iter()
                .map(|each| each.error_code),
        );

        let id = node.broker().controller.broker_id().0;
        let spellings = ["", "0", "+"].map(|prefix| {
            describe_configs_request::DescribeConfigsResource::default()
                .with_resource_type(4)
                .with_resource_name(text(&format!("{prefix}{id}")))
        });
        let request = DescribeConfigsRequest::default().with_resources(spellings.into());
        let described = client.call(&request, 4).results;
        assert_third_is_refused(described.iter().map(|each| each.error_code));
    });
}

#[test]
fn topics_are_created_automatically_only_within_the_mutation_quota() {
    use alter_client_quotas_request::{EntityData, EntryData, OpData};

    with_broker(|_, mut client| {
        let entity = EntityData::default()
            .with_entity_type(text("client-id"))
            .with_entity_name(None);
        let rate = OpData::default()
            .with_key(text("controller_mutation_rate"))
            .with_value(0.0001);
        let entry = EntryData::default()
            .with_entity(vec![entity])
            .with_ops(vec![rate]);
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
        assert_eq!(client.call(&request, 1).entries[0].error_code, 0);
        // The one that overdraws the quota passes.
        let unknown = ResponseError::UnknownTopicOrPartition.code();
        for _ in 0..2 {
            let response = client.call(&metadata(&["a", "b", "c"], true), 12);
            assert_eq!(topic_errors(&response), [0, unknown, unknown]);
        }
    });
}

#[test]
fn batches_that_are_validated_on_another_thread_keep_their_order() {
    use produce_request::{PartitionProduceData, TopicProduceData};

    let entry = |value_bytes: usize| {
        let mut batch = RecordBatchBuilder::new().compression(Compression::Zstd);
        batch.append(0, None, Some(&vec![0; value_bytes]));
        PartitionProduceData::default().with_records(Some(batch.build().unwrap()))
    };
    let (cheap, expensive) = (entry(1), entry(17 << 20));
    let topic = |entries: &[&PartitionProduceData]| {
        TopicProduceData::default()
            .with_name(text("t").into())
            .with_partition_data(entries.iter().copied().cloned().collect())
    };
    let topics = vec![topic(&[&cheap, &expensive, &cheap]), topic(&[&expensive])];
    let produce = |topics| {
        ProduceRequest::default()
            .with_acks(-1)
            .with_topic_data(topics)
    };
    with_broker(|_, mut client| {
        client.call(&metadata(&["t"], true), 12);
        client.send(&produce(topics), 9);
        client.send(&produce(vec![topic(&[&cheap])]), 9);
        let responses = [(); 2].map(|()| client.receive::<ProduceRequest>(9).responses);
        let entries = responses
            .iter()
            .flatten()
            .flat_map(|topic| &topic.partition_responses);
        let offsets = Vec::from_iter(entries.map(|entry| entry.base_offset));
        assert_eq!(offsets, [0, 1, 2, 3, 4]);
    });
}
