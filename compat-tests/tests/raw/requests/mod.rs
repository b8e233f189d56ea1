//! For each API and version: valid requests, first the smallest one that touches what it names, then
//! ones that must fail. Sent to one broker in order they do the same on the other.

mod admin;
mod classic_groups;
mod cluster;
mod consumer_groups;
pub(crate) mod latest;
mod partitions;
pub(crate) mod share_groups;
mod transactions;

use compat_tests::raw::TxnProducer;
use kafka_protocol::messages::{
    ApiKey, ApiVersionsRequest, DescribeClusterRequest, DescribeGroupsRequest, HeartbeatRequest,
    InitProducerIdRequest, ListConfigResourcesRequest, ProducerId, RequestKind, TransactionalId,
};
use uuid::Uuid;

use crate::support::{group_id, s};

/// What the requests are about; the same on both brokers but for the id.
pub(crate) struct Subject {
    /// A topic with two partitions and some records in partition 0.
    pub(crate) topic: String,
    pub(crate) topic_id: Uuid,
    /// A group that only commits offsets.
    pub(crate) group: String,
    /// Of the topic's records, in milliseconds.
    pub(crate) timestamp: i64,
    /// A producer that has not begun a transaction.
    pub(crate) producer: TxnProducer,
}

/// A named request.
pub(crate) type Variant = (&'static str, RequestKind);

pub(crate) const UNKNOWN_ID: Uuid = Uuid::from_u128(0x1234_5678_9abc_def0_1234_5678_9abc_def0);
pub(crate) const UNKNOWN: &str = "no-such-topic";

/// The requests of one API at one version; none for an API that this table does not know.
pub(crate) fn variants(key: ApiKey, version: i16, on: &Subject) -> Vec<Variant> {
    match key {
        ApiKey::Produce => partitions::produce(version, on),
        ApiKey::Fetch => partitions::fetch(version, on),
        ApiKey::ListOffsets => partitions::list_offsets(version, on),
        ApiKey::Metadata => partitions::metadata(version, on),
        ApiKey::OffsetCommit => classic_groups::offset_commit(version, on),
        ApiKey::OffsetFetch => classic_groups::offset_fetch(version, on),
        ApiKey::FindCoordinator => classic_groups::find_coordinator(version, on),
        ApiKey::JoinGroup => classic_groups::join_group(version),
        ApiKey::Heartbeat => vec![(
            "unknown group",
            RequestKind::Heartbeat(
                HeartbeatRequest::default()
                    .with_group_id(group_id("no-such-group"))
                    .with_generation_id(1)
                    .with_member_id(s("nobody")),
            ),
        )],
        ApiKey::LeaveGroup => classic_groups::leave_group(version, on),
        ApiKey::SyncGroup => classic_groups::sync_group(version),
        ApiKey::DescribeGroups => vec![(
            "known and unknown",
            RequestKind::DescribeGroups(
                DescribeGroupsRequest::default()
                    .with_groups(vec![group_id(&on.group), group_id("no-such-group")])
                    .with_include_authorized_operations(version >= 3),
            ),
        )],
        ApiKey::DescribeAcls | ApiKey::CreateAcls | ApiKey::DeleteAcls => vec![(
            "no authorizer",
            crate::acls::request(key, crate::acls::READ),
        )],
        ApiKey::SaslHandshake
        | ApiKey::SaslAuthenticate
        | ApiKey::CreateDelegationToken
        | ApiKey::RenewDelegationToken
        | ApiKey::ExpireDelegationToken
        | ApiKey::DescribeDelegationToken
        | ApiKey::DescribeClientQuotas
        | ApiKey::AlterClientQuotas
        | ApiKey::DescribeUserScramCredentials
        | ApiKey::AlterUserScramCredentials => {
            vec![("without a login", crate::security_metadata::harmless(key))]
        }
        ApiKey::ListGroups => classic_groups::list_groups(version),
        ApiKey::ApiVersions => api_versions(version),
        ApiKey::InitProducerId => init_producer_id(version),
        ApiKey::OffsetForLeaderEpoch => partitions::offset_for_leader_epoch(version, on),
        ApiKey::DescribeCluster => vec![(
            "plain",
            RequestKind::DescribeCluster(
                DescribeClusterRequest::default().with_include_cluster_authorized_operations(true),
            ),
        )],
        ApiKey::ListConfigResources => {
            let types = if version == 0 { vec![] } else { vec![2] };
            let request = ListConfigResourcesRequest::default().with_resource_types(types);
            vec![("of a type", RequestKind::ListConfigResources(request))]
        }
        ApiKey::AddPartitionsToTxn
        | ApiKey::AddOffsetsToTxn
        | ApiKey::EndTxn
        | ApiKey::WriteTxnMarkers
        | ApiKey::TxnOffsetCommit
        | ApiKey::DescribeTransactions
        | ApiKey::ListTransactions => {
            transactions::variants(key, version, &on.producer, &on.topic, &on.group)
        }
        ApiKey::ConsumerGroupHeartbeat => consumer_groups::heartbeat(version, on),
        ApiKey::ConsumerGroupDescribe => consumer_groups::describe(on),
        _ => share_groups::variants(key, on).unwrap_or_else(|| admin::variants(key, version, on)),
    }
}

fn api_versions(version: i16) -> Vec<Variant> {
    let mut request = ApiVersionsRequest::default();
    if version < 3 {
        return vec![("plain", RequestKind::ApiVersions(request))];
    }
    let nameless = RequestKind::ApiVersions(request.clone());
    request.client_software_name = s("raw");
    request.client_software_version = s("1.0");
    vec![
        ("plain", RequestKind::ApiVersions(request)),
        ("without a name", nameless),
    ]
}

fn init_producer_id(version: i16) -> Vec<Variant> {
    let plain = || {
        InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(60_000)
            .with_producer_id(ProducerId(-1))
            .with_producer_epoch(-1)
    };
    let mut out = vec![
        ("idempotent", RequestKind::InitProducerId(plain())),
        (
            "empty transactional id",
            RequestKind::InitProducerId(
                plain().with_transactional_id(Some(TransactionalId(s("")))),
            ),
        ),
    ];
    if version >= 3 {
        let halves = plain().with_producer_id(ProducerId(5));
        out.push(("id without epoch", RequestKind::InitProducerId(halves)));
    }
    out
}
