//! The rights that each API needs, as Apache Kafka asks for them. `docs/rights.md` is made from this.
//!
//! All permissions are in this one table, and handlers ask for them by purpose. Anything that the table lacks is
//! denied, so a new API cannot be left unprotected by oversight.

use highwater_cluster::acls::{Operation, ResourceType};

use crate::authorizer::right::{Line, Purpose, Right};

/// A line is `key Api: Purpose Operation on ResourceType or OperationOnTheCluster, ...;`.
macro_rules! table {
    (@or) => { None };
    (@or $or:ident) => { Some(Operation::$or) };
    ($($key:literal $api:ident: $($purpose:ident $(($version:literal))? $operation:ident on $type:ident $(or $or:ident)?),*;)*) => {
        /// Every API, by ascending key.
        pub(crate) const TABLE: &[Line] = &[$(Line {
            key: $key,
            api: stringify!($api),
            rights: &[$(Right {
                purpose: Purpose::$purpose $(($version))?,
                operation: Operation::$operation,
                resource_type: ResourceType::$type,
                or_on_cluster: table!(@or $($or)?),
            }),*],
        }),*];
    };
}

table! {
    0 Produce: Entry Write on TransactionalId, Entry Write on Topic;
    1 Fetch: OnController ClusterAction on Cluster, AsReplica ClusterAction on Cluster, Entry Read on Topic;
    2 ListOffsets: Entry Describe on Topic;
    3 Metadata: Entry Describe on Topic, AutoCreate Create on Topic or Create;
    8 OffsetCommit: Entry Read on Group, Entry Read on Topic;
    9 OffsetFetch: Entry Describe on Group, Entry Describe on Topic;
    10 FindCoordinator: Entry Describe on Group, Entry Describe on TransactionalId, Entry ClusterAction on Cluster;
    11 JoinGroup: Entry Read on Group;
    12 Heartbeat: Entry Read on Group;
    13 LeaveGroup: Entry Read on Group;
    14 SyncGroup: Entry Read on Group;
    15 DescribeGroups: Entry Describe on Group;
    16 ListGroups: See Describe on Group or Describe;
    17 SaslHandshake: ;
    18 ApiVersions: ;
    19 CreateTopics: Entry Create on Topic or Create, See DescribeConfigs on Topic;
    20 DeleteTopics: See Describe on Topic or Delete, Entry Delete on Topic or Delete;
    21 DeleteRecords: Entry Delete on Topic;
    22 InitProducerId: Entry Write on TransactionalId, AnyTopic Write on Topic or IdempotentWrite;
    23 OffsetForLeaderEpoch: Entry Describe on Topic or ClusterAction;
    24 AddPartitionsToTxn: FromVersion(4) ClusterAction on Cluster, Entry Write on TransactionalId, Entry Write on Topic;
    25 AddOffsetsToTxn: Entry Write on TransactionalId, Entry Read on Group;
    26 EndTxn: Entry Write on TransactionalId;
    27 WriteTxnMarkers: Request ClusterAction on Cluster or Alter;
    28 TxnOffsetCommit: Entry Write on TransactionalId, Entry Read on Group, Entry Read on Topic;
    29 DescribeAcls: Request Describe on Cluster;
    30 CreateAcls: Request Alter on Cluster;
    31 DeleteAcls: Request Alter on Cluster;
    32 DescribeConfigs: Entry DescribeConfigs on Topic, Entry DescribeConfigs on Group, Entry DescribeConfigs on Cluster;
    33 AlterConfigs: Entry AlterConfigs on Topic, Entry AlterConfigs on Group, Entry AlterConfigs on Cluster;
    34 AlterReplicaLogDirs: Request Alter on Cluster;
    35 DescribeLogDirs: Request Describe on Cluster;
    36 SaslAuthenticate: ;
    37 CreatePartitions: Entry Alter on Topic;
    38 CreateDelegationToken: Entry CreateTokens on User;
    39 RenewDelegationToken: ;
    40 ExpireDelegationToken: ;
    41 DescribeDelegationToken: See Describe on DelegationToken, See DescribeTokens on User;
    42 DeleteGroups: Entry Delete on Group;
    43 ElectLeaders: Request Alter on Cluster;
    44 IncrementalAlterConfigs: Entry AlterConfigs on Topic, Entry AlterConfigs on Group, Entry AlterConfigs on Cluster, AsReplica ClusterAction on Cluster;
    45 AlterPartitionReassignments: Request Alter on Cluster;
    46 ListPartitionReassignments: Request Describe on Cluster;
    47 OffsetDelete: Entry Delete on Group, Entry Read on Topic;
    48 DescribeClientQuotas: Request DescribeConfigs on Cluster;
    49 AlterClientQuotas: Request AlterConfigs on Cluster;
    50 DescribeUserScramCredentials: Request Describe on Cluster;
    51 AlterUserScramCredentials: Request Alter on Cluster;
    55 DescribeQuorum: Request Describe on Cluster;
    56 AlterPartition: Request ClusterAction on Cluster;
    57 UpdateFeatures: Request Alter on Cluster;
    58 Envelope: Request ClusterAction on Cluster;
    59 FetchSnapshot: Request ClusterAction on Cluster;
    60 DescribeCluster: OnController Alter on Cluster;
    61 DescribeProducers: Entry Read on Topic;
    62 BrokerRegistration: Request ClusterAction on Cluster;
    63 BrokerHeartbeat: Request ClusterAction on Cluster;
    64 UnregisterBroker: Request Alter on Cluster;
    65 DescribeTransactions: Entry Describe on TransactionalId, See Describe on Topic;
    66 ListTransactions: See Describe on TransactionalId;
    67 AllocateProducerIds: Request ClusterAction on Cluster;
    68 ConsumerGroupHeartbeat: Entry Read on Group, Entry Describe on Topic;
    69 ConsumerGroupDescribe: Entry Describe on Group, Entry Describe on Topic;
    70 ControllerRegistration: Request ClusterAction on Cluster;
    73 AssignReplicasToDirs: Request ClusterAction on Cluster;
    74 ListConfigResources: Request DescribeConfigs on Cluster;
    75 DescribeTopicPartitions: Entry Describe on Topic;
    76 ShareGroupHeartbeat: Entry Read on Group, Entry Describe on Topic;
    77 ShareGroupDescribe: Entry Describe on Group, Entry Describe on Topic;
    78 ShareFetch: Entry Read on Group, Entry Read on Topic;
    79 ShareAcknowledge: Entry Read on Group, Entry Read on Topic;
    80 AddRaftVoter: Request Alter on Cluster;
    81 RemoveRaftVoter: Request Alter on Cluster;
    83 InitializeShareGroupState: Request ClusterAction on Cluster;
    84 ReadShareGroupState: Request ClusterAction on Cluster;
    85 WriteShareGroupState: Request ClusterAction on Cluster;
    86 DeleteShareGroupState: Request ClusterAction on Cluster;
    87 ReadShareGroupStateSummary: Request ClusterAction on Cluster;
    88 StreamsGroupHeartbeat: Entry Read on Group, Entry Describe on Topic, AutoCreate Create on Topic or Create;
    89 StreamsGroupDescribe: Entry Describe on Group, Entry Describe on Topic;
    90 DescribeShareGroupOffsets: Entry Describe on Group, Entry Describe on Topic;
    91 AlterShareGroupOffsets: Entry Read on Group, Entry Read on Topic;
    92 DeleteShareGroupOffsets: Entry Delete on Group, Entry Read on Topic;
    93 StreamsGroupTopologyDescriptionUpdate: Entry Read on Group;
    94 UnregisterController: Request Alter on Cluster;
    0x4857 QuorumMessage: Request ClusterAction on Cluster;
}

/// The line of an api key.
pub fn line(key: i16) -> Option<&'static Line> {
    let place = TABLE.binary_search_by_key(&key, |line| line.key);
    place.ok().map(|place| &TABLE[place])
}
