//! The requests of [`crate::requests`], and those that only matter to an authorizer.

use std::time::Duration;

use compat_tests::broker::Broker;
use compat_tests::process::eventually;
use compat_tests::raw::{ShareMember, TxnProducer, produce_request};
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialDeletion;
use kafka_protocol::messages::delete_topics_request::DeleteTopicState;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::offset_commit_request::{
    OffsetCommitRequestPartition, OffsetCommitRequestTopic,
};
use kafka_protocol::messages::*;
use uuid::Uuid;

use super::acl::{allow, describe_all};
use crate::requests::share_groups::about;
use crate::requests::{Subject, variants};
use crate::support::{
    batch, code, connect, create_topic, fetch_partition, fetch_request, group_id, s, topic_name,
};
use crate::versions::SERVED;

/// A topic, a group and a transactional id that exist, and that every user is denied.
pub(super) const SECRET: &str = "secret";

/// Share groups whose one member has partitions.
const SHARING: &str = "sharing";
const SHARING_A_SECRET: &str = "sharing-a-secret";

/// With an authorizer, Apache Kafka answers these with UNKNOWN_SERVER_ERROR if they name an unknown topic id.
const FAIL_ON_UNKNOWN_IDS: [ApiKey; 2] = [ApiKey::ShareFetch, ApiKey::ShareAcknowledge];

/// The version, a name and the request.
pub(super) type Case = (i16, &'static str, RequestKind);

const TOPIC: i8 = 2;
const BROKER: i8 = 4;
const BROKER_LOGGER: i8 = 8;
const CLIENT_METRICS: i8 = 16;
const GROUP: i8 = 32;

/// Makes what is secret, and returns the id of the topic.
pub(super) fn prepare(broker: &Broker, on: &Subject) -> Uuid {
    let id = create_topic(broker, SECRET, 1);
    let mut admin = connect(broker);
    TxnProducer::start(&mut admin, SECRET);
    for group in [SECRET, &on.group] {
        let reply = admin.call(9, &commit(group, &[SECRET])).unwrap();
        assert_eq!(reply.topics[0].partitions[0].error_code, code::NONE);
    }
    for (group, topic) in [(SHARING, &*on.topic), (SHARING_A_SECRET, SECRET)] {
        let mut member = ShareMember::new(group, "member", &[topic]);
        eventually(Duration::from_secs(60), "an assignment", || {
            member.heartbeat(&mut admin).unwrap();
            member.assigned.first().copied()
        });
    }
    id
}

pub(super) fn commit(group: &str, topics: &[&str]) -> OffsetCommitRequest {
    let topics = topics.iter().map(|topic| {
        OffsetCommitRequestTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(vec![OffsetCommitRequestPartition::default()])
    });
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_topics(topics.collect())
}

/// Those of the APIs about users. Their other tests do not count on an authorizer.
fn about_users(key: ApiKey) -> Option<Case> {
    let (version, request) = match key {
        ApiKey::DescribeAcls => (
            3,
            describe_all()
                .with_principal_filter(Some(s("User:unknown")))
                .into(),
        ),
        ApiKey::CreateAcls => {
            let acls = vec![allow("other", "Read", "Topic", "orders")];
            (3, CreateAclsRequest::default().with_creations(acls).into())
        }
        ApiKey::DeleteAcls => {
            let filter = delete_acls_request::DeleteAclsFilter::default()
                .with_resource_type_filter(TOPIC)
                .with_principal_filter(Some(s("User:unknown")))
                .with_operation(1)
                .with_permission_type(1);
            (
                3,
                DeleteAclsRequest::default()
                    .with_filters(vec![filter])
                    .into(),
            )
        }
        ApiKey::DescribeClientQuotas => (1, DescribeClientQuotasRequest::default().into()),
        ApiKey::AlterClientQuotas => {
            let entity = EntityData::default()
                .with_entity_type(s("user"))
                .with_entity_name(Some(s("other")));
            let rate = OpData::default()
                .with_key(s("producer_byte_rate"))
                .with_value(1e6);
            let entry = EntryData::default()
                .with_entity(vec![entity])
                .with_ops(vec![rate]);
            (
                1,
                AlterClientQuotasRequest::default()
                    .with_entries(vec![entry])
                    .with_validate_only(true)
                    .into(),
            )
        }
        ApiKey::DescribeUserScramCredentials => {
            (0, DescribeUserScramCredentialsRequest::default().into())
        }
        ApiKey::AlterUserScramCredentials => {
            let deletion = ScramCredentialDeletion::default()
                .with_name(s("other"))
                .with_mechanism(1);
            (
                0,
                AlterUserScramCredentialsRequest::default()
                    .with_deletions(vec![deletion])
                    .into(),
            )
        }
        ApiKey::CreateDelegationToken => {
            let request = CreateDelegationTokenRequest::default()
                .with_owner_principal_type(Some(s("User")))
                .with_owner_principal_name(Some(s("other")));
            (3, request.into())
        }
        ApiKey::DescribeDelegationToken => (
            3,
            DescribeDelegationTokenRequest::default()
                .with_owners(None)
                .into(),
        ),
        _ => return None,
    };
    Some((version, "about another user", request))
}

/// The oldest and the newest version of what the comparison without an authorizer sends.
fn usual(key: ApiKey, on: &Subject) -> Vec<Case> {
    if let Some(case) = about_users(key) {
        return vec![case];
    }
    let served = SERVED.iter().filter(|(each, ..)| *each == key);
    let mut versions = Vec::from_iter(served.flat_map(|(_, min, max)| [*min, *max]));
    versions.dedup();
    let cases = versions.into_iter().flat_map(|version| {
        let variants = variants(key, version, on).into_iter();
        variants.map(move |(name, request)| (version, name, request))
    });
    cases.collect()
}

/// Requests whose replies are compared.
pub(super) fn compared(key: ApiKey, on: &Subject, secret_id: Uuid) -> Vec<Case> {
    let mut cases = with_secrets(key, on, secret_id);
    if !FAIL_ON_UNKNOWN_IDS.contains(&key) {
        cases.extend(usual(key, on));
    }
    // Highwater asks for the right before it looks at a broker's values; Apache Kafka finds the mistake first.
    if matches!(key, ApiKey::AlterConfigs | ApiKey::IncrementalAlterConfigs) {
        cases.retain(|(_, name, _)| *name != "another broker");
    }
    cases
}

/// Each names what may be allowed, what does not exist, and what is denied.
fn with_secrets(key: ApiKey, on: &Subject, secret_id: Uuid) -> Vec<Case> {
    let topics = [&*on.topic, "absent", SECRET];
    let ids = [on.topic_id, Uuid::from_u128(7), secret_id];
    let groups = Vec::from_iter([&*on.group, "absent", SECRET].map(group_id));
    let (by_name, by_id) = ("with a secret", "with a secret, by id");
    match key {
        ApiKey::Produce => {
            let records = batch(1).at(on.timestamp, &[]).encode();
            let of = |topic| produce_request(topic, vec![(0, records.clone())]);
            let named = of("").with_topic_data(
                topics
                    .into_iter()
                    .flat_map(|topic| of(topic).topic_data)
                    .collect(),
            );
            let mut identified = named.clone();
            for (topic, id) in identified.topic_data.iter_mut().zip(ids) {
                (topic.name, topic.topic_id) = (topic_name(""), id);
            }
            let transactional = |topic| on.producer.produce(topic, 0, 0, on.timestamp).into();
            vec![
                (12, by_name, named.into()),
                (13, by_id, identified.into()),
                (11, "in a transaction", transactional(&on.topic)),
                (12, "a secret in a transaction", transactional(SECRET)),
            ]
        }
        ApiKey::Fetch => {
            let of = |topic| fetch_request(topic, vec![fetch_partition(0, 1000)]);
            let named = of("").with_topics(
                topics
                    .into_iter()
                    .flat_map(|topic| of(topic).topics)
                    .collect(),
            );
            let mut identified = named.clone();
            for (topic, id) in identified.topics.iter_mut().zip(ids) {
                (topic.topic, topic.topic_id) = (topic_name(""), id);
            }
            vec![
                (12, by_name, named.into()),
                (17, by_id, identified.into()),
                (
                    12,
                    "as a replica",
                    of("absent").with_replica_id(BrokerId(9)).into(),
                ),
            ]
        }
        ApiKey::Metadata => {
            let topic = MetadataRequestTopic::default;
            let request = |topics: [MetadataRequestTopic; 3]| {
                MetadataRequest::default()
                    .with_topics(Some(topics.into()))
                    .with_allow_auto_topic_creation(false)
                    .with_include_topic_authorized_operations(true)
            };
            let named = request(topics.map(|name| topic().with_name(Some(topic_name(name)))));
            let identified = request(ids.map(|id| topic().with_name(None).with_topic_id(id)));
            vec![
                (
                    10,
                    by_name,
                    named
                        .with_include_cluster_authorized_operations(true)
                        .into(),
                ),
                (12, by_id, identified.into()),
            ]
        }
        ApiKey::OffsetCommit => vec![(9, by_name, commit(&on.group, &topics).into())],
        ApiKey::OffsetFetch => {
            let asked = topics.map(|name| {
                offset_fetch_request::OffsetFetchRequestTopics::default()
                    .with_name(topic_name(name))
                    .with_partition_indexes(vec![0])
            });
            let groups = groups.into_iter().map(|group| {
                offset_fetch_request::OffsetFetchRequestGroup::default()
                    .with_group_id(group)
                    .with_topics(Some(asked.to_vec()))
            });
            vec![(
                9,
                by_name,
                OffsetFetchRequest::default()
                    .with_groups(groups.collect())
                    .into(),
            )]
        }
        ApiKey::FindCoordinator => {
            let request = FindCoordinatorRequest::default().with_key(s(SECRET));
            vec![
                (3, by_name, request.clone().into()),
                (3, "a secret id", request.with_key_type(1).into()),
            ]
        }
        ApiKey::DescribeGroups => {
            let request = DescribeGroupsRequest::default().with_groups(groups);
            vec![(
                5,
                by_name,
                request.with_include_authorized_operations(true).into(),
            )]
        }
        ApiKey::DeleteGroups => vec![(
            2,
            by_name,
            DeleteGroupsRequest::default()
                .with_groups_names(groups[1..].into())
                .into(),
        )],
        ApiKey::InitProducerId => vec![(
            4,
            "with a transactional id",
            TxnProducer::new("another").init().into(),
        )],
        ApiKey::AddPartitionsToTxn => {
            let mut request = on.producer.add_partitions(3, &on.topic, &[0]);
            let others = topics[1..].iter().flat_map(|topic| {
                on.producer
                    .add_partitions(3, topic, &[0])
                    .v3_and_below_topics
            });
            request.v3_and_below_topics.extend(others);
            vec![(3, by_name, request.into())]
        }
        ApiKey::DescribeConfigs => {
            let resources = [
                (TOPIC, SECRET),
                (GROUP, SECRET),
                (GROUP, "absent"),
                (BROKER, ""),
                (CLIENT_METRICS, "absent"),
            ];
            let resources = resources.map(|(resource_type, name)| {
                DescribeConfigsResource::default()
                    .with_resource_type(resource_type)
                    .with_resource_name(s(name))
                    .with_configuration_keys(Some(vec![s("no.such.key")]))
            });
            vec![(
                4,
                by_name,
                DescribeConfigsRequest::default()
                    .with_resources(resources.into())
                    .into(),
            )]
        }
        ApiKey::AlterConfigs => {
            let resources =
                [(TOPIC, SECRET), (GROUP, "absent"), (BROKER, "")].map(|(resource_type, name)| {
                    alter_configs_request::AlterConfigsResource::default()
                        .with_resource_type(resource_type)
                        .with_resource_name(s(name))
                });
            vec![(
                2,
                by_name,
                AlterConfigsRequest::default()
                    .with_resources(resources.into())
                    .with_validate_only(true)
                    .into(),
            )]
        }
        ApiKey::IncrementalAlterConfigs => {
            let resources =
                [(TOPIC, SECRET), (GROUP, SECRET), (BROKER, "")].map(|(resource_type, name)| {
                    incremental_alter_configs_request::AlterConfigsResource::default()
                        .with_resource_type(resource_type)
                        .with_resource_name(s(name))
                });
            vec![(
                1,
                by_name,
                IncrementalAlterConfigsRequest::default()
                    .with_resources(resources.into())
                    .into(),
            )]
        }
        _ => {
            let mut topics = Vec::from_iter(topics.into_iter().zip(ids));
            topics.retain(|(name, _)| *name != "absent" || !FAIL_ON_UNKNOWN_IDS.contains(&key));
            let groups = [
                ("a secret group", SECRET),
                ("secrets of a new group", "new"),
                ("secrets of a group that has none", SHARING),
                ("secrets of a group that has one", SHARING_A_SECRET),
            ];
            let version = key.valid_versions().max;
            let case = |(name, group)| Some((version, name, about(key, group, &topics)?));
            groups.into_iter().filter_map(case).collect()
        }
    }
}

/// Requests of which only the verdict is compared.
pub(super) fn judged(key: ApiKey) -> Vec<Case> {
    match key {
        // Apache Kafka does not wait for the topic. The name is invalid, so that it is missing for every user.
        ApiKey::Metadata => {
            let topic =
                MetadataRequestTopic::default().with_name(Some(topic_name("never created")));
            vec![(
                12,
                "with creation",
                MetadataRequest::default()
                    .with_topics(Some(vec![topic]))
                    .into(),
            )]
        }
        ApiKey::DescribeConfigs | ApiKey::IncrementalAlterConfigs => vec![about_loggers(key)],
        _ => Vec::new(),
    }
}

/// Describes the log levels of the node, or changes none of them.
fn about_loggers(key: ApiKey) -> Case {
    if key == ApiKey::DescribeConfigs {
        let loggers = DescribeConfigsResource::default()
            .with_resource_type(BROKER_LOGGER)
            .with_resource_name(s("1"));
        let request = DescribeConfigsRequest::default().with_resources(vec![loggers]);
        return (4, "loggers", request.into());
    }
    let loggers = incremental_alter_configs_request::AlterConfigsResource::default()
        .with_resource_type(BROKER_LOGGER)
        .with_resource_name(s("1"));
    let request = IncrementalAlterConfigsRequest::default().with_resources(vec![loggers]);
    (1, "loggers", request.into())
}

/// Requests for a controller's listener.
pub(super) fn to_controller(key: ApiKey, on: &Subject) -> Vec<Case> {
    use ApiKey::*;
    let (version, request) = match key {
        Fetch => (17, FetchRequest::default().into()),
        FetchSnapshot => (1, FetchSnapshotRequest::default().into()),
        AlterPartition => (3, AlterPartitionRequest::default().into()),
        Envelope => (0, EnvelopeRequest::default().into()),
        BrokerRegistration => (4, BrokerRegistrationRequest::default().into()),
        BrokerHeartbeat => (1, BrokerHeartbeatRequest::default().into()),
        AllocateProducerIds => (0, AllocateProducerIdsRequest::default().into()),
        ControllerRegistration => (
            0,
            ControllerRegistrationRequest::default()
                .with_controller_id(9)
                .into(),
        ),
        AssignReplicasToDirs => (0, AssignReplicasToDirsRequest::default().into()),
        DescribeCluster => (
            2,
            DescribeClusterRequest::default()
                .with_endpoint_type(2)
                .into(),
        ),
        DeleteTopics => {
            let absent = DeleteTopicState::default().with_name(Some(topic_name("absent")));
            (
                6,
                DeleteTopicsRequest::default()
                    .with_topics(vec![absent])
                    .with_timeout_ms(30_000)
                    .into(),
            )
        }
        DescribeConfigs | IncrementalAlterConfigs => {
            return vec![usual(key, on).remove(0), about_loggers(key)];
        }
        CreateTopics
        | CreatePartitions
        | AlterConfigs
        | ElectLeaders
        | AlterPartitionReassignments
        | ListPartitionReassignments
        | UnregisterBroker
        | UpdateFeatures
        | DescribeQuorum
        | AddRaftVoter
        | RemoveRaftVoter
        | DescribeAcls
        | CreateAcls
        | DeleteAcls
        | AlterClientQuotas
        | AlterUserScramCredentials
        | CreateDelegationToken => {
            return usual(key, on).into_iter().take(1).collect();
        }
        _ => return Vec::new(),
    };
    vec![(version, "empty", request)]
}
