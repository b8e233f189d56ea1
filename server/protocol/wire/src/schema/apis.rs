// Written by generate.py in highwater-wire's src/schema, from Kafka's message schemas; not edited by hand.
use super::model::{Field, Kind::*, Message, Role::*, array, field, message};

/// The APIs of brokers and controllers, by ascending api key.
#[rustfmt::skip]
pub(super) static APIS: &[Message] = &[
    message(0, "Produce", (3, 13)).flexible_since(9).of(&[
        field("TransactionalId", String).since(3).nullable().role(TransactionalId), field("Acks", Int16),
        field("TimeoutMs", Int32),
        array("TopicData", Struct).of(&[
            field("Name", String).until(12).role(Topic), field("TopicId", Uuid).since(13).role(Topic),
            array("PartitionData", Struct).of(&[
                field("Index", Int32).role(Partition), field("Records", Bytes).nullable(),
            ]),
        ]),
    ]).response(&[
        array("Responses", Struct).of(&[
            field("Name", String).until(12).role(Topic), field("TopicId", Uuid).since(13).role(Topic),
            array("PartitionResponses", Struct).of(&[
                field("Index", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("BaseOffset", Int64).default(-1), field("LogAppendTimeMs", Int64).since(2).default(-1),
                field("LogStartOffset", Int64).since(5).default(-1),
                array("RecordErrors", Struct).since(8).of(&[
                    field("BatchIndex", Int32).since(8),
                    field("BatchIndexErrorMessage", String).since(8).nullable().role(ErrorMessage),
                ]),
                field("ErrorMessage", String).since(8).nullable().role(ErrorMessage),
                field("CurrentLeader", Struct).since(10).tagged(0).of(&[
                    field("LeaderId", Int32).since(10).default(-1), field("LeaderEpoch", Int32).since(10).default(-1),
                ]),
            ]),
        ]),
        field("ThrottleTimeMs", Int32).since(1),
        array("NodeEndpoints", Struct).since(10).tagged(0).of(&[
            field("NodeId", Int32).since(10), field("Host", String).since(10), field("Port", Int32).since(10),
            field("Rack", String).since(10).nullable(),
        ]),
    ]),
    message(1, "Fetch", (4, 18)).flexible_since(12).of(&[
        field("ClusterId", String).since(12).nullable().tagged(0).null_by_default(),
        field("ReplicaId", Int32).until(14).default(-1),
        field("ReplicaState", Struct).since(15).tagged(1).of(&[
            field("ReplicaId", Int32).since(15).default(-1), field("ReplicaEpoch", Int64).since(15).default(-1),
        ]),
        field("MaxWaitMs", Int32), field("MinBytes", Int32),
        field("MaxBytes", Int32).since(3).default(2147483647), field("IsolationLevel", Int8).since(4),
        field("SessionId", Int32).since(7), field("SessionEpoch", Int32).since(7).default(-1),
        array("Topics", Struct).of(&[
            field("Topic", String).until(12).role(Topic), field("TopicId", Uuid).since(13).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("CurrentLeaderEpoch", Int32).since(9).default(-1),
                field("FetchOffset", Int64).default(-1), field("LastFetchedEpoch", Int32).since(12).default(-1),
                field("LogStartOffset", Int64).since(5).default(-1), field("PartitionMaxBytes", Int32),
                field("ReplicaDirectoryId", Uuid).since(17).tagged(0),
                field("HighWatermark", Int64).since(18).tagged(1).default(9223372036854775807),
            ]),
        ]),
        array("ForgottenTopicsData", Struct).since(7).of(&[
            field("Topic", String).since(7).until(12).role(Topic), field("TopicId", Uuid).since(13).role(Topic),
            array("Partitions", Int32).since(7).role(Partition),
        ]),
        field("RackId", String).since(11),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).since(7).role(ErrorCode),
        field("SessionId", Int32).since(7),
        array("Responses", Struct).of(&[
            field("Topic", String).until(12).role(Topic), field("TopicId", Uuid).since(13).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("HighWatermark", Int64).default(-1), field("LastStableOffset", Int64).since(4).default(-1),
                field("LogStartOffset", Int64).since(5).default(-1),
                field("DivergingEpoch", Struct).since(12).tagged(0).of(&[
                    field("Epoch", Int32).since(12).default(-1), field("EndOffset", Int64).since(12).default(-1),
                ]),
                field("CurrentLeader", Struct).since(12).tagged(1).of(&[
                    field("LeaderId", Int32).since(12).default(-1), field("LeaderEpoch", Int32).since(12).default(-1),
                ]),
                field("SnapshotId", Struct).since(12).tagged(2).of(&[
                    field("EndOffset", Int64).default(-1), field("Epoch", Int32).default(-1),
                ]),
                array("AbortedTransactions", Struct).since(4).nullable().of(&[
                    field("ProducerId", Int64).since(4).default(-1), field("FirstOffset", Int64).since(4).default(-1),
                ]),
                field("PreferredReadReplica", Int32).since(11).default(-1), field("Records", Bytes).nullable(),
            ]),
        ]),
        array("NodeEndpoints", Struct).since(16).tagged(0).of(&[
            field("NodeId", Int32).since(16), field("Host", String).since(16), field("Port", Int32).since(16),
            field("Rack", String).since(16).nullable(),
        ]),
    ]),
    message(2, "ListOffsets", (1, 11)).flexible_since(6).of(&[
        field("ReplicaId", Int32), field("IsolationLevel", Int8).since(2),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition),
                field("CurrentLeaderEpoch", Int32).since(4).default(-1), field("Timestamp", Int64).default(-1),
            ]),
        ]),
        field("TimeoutMs", Int32).since(10),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(2),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("Timestamp", Int64).since(1).default(-1), field("Offset", Int64).since(1).default(-1),
                field("LeaderEpoch", Int32).since(4).default(-1),
            ]),
        ]),
    ]),
    message(3, "Metadata", (0, 13)).flexible_since(9).of(&[
        array("Topics", Struct).nullable_since(1).of(&[
            field("TopicId", Uuid).since(10).role(Topic), field("Name", String).nullable_since(10).role(Topic),
        ]),
        field("AllowAutoTopicCreation", Bool).since(4).default(1),
        field("IncludeClusterAuthorizedOperations", Bool).since(8).until(10),
        field("IncludeTopicAuthorizedOperations", Bool).since(8),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(3),
        array("Brokers", Struct).of(&[
            field("NodeId", Int32), field("Host", String), field("Port", Int32),
            field("Rack", String).since(1).nullable(),
        ]),
        field("ClusterId", String).since(2).nullable(), field("ControllerId", Int32).since(1).default(-1),
        array("Topics", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode), field("Name", String).nullable_since(12).role(Topic),
            field("TopicId", Uuid).since(10).role(Topic), field("IsInternal", Bool).since(1),
            array("Partitions", Struct).of(&[
                field("ErrorCode", Int16).role(ErrorCode), field("PartitionIndex", Int32).role(Partition),
                field("LeaderId", Int32), field("LeaderEpoch", Int32).since(7).default(-1),
                array("ReplicaNodes", Int32), array("IsrNodes", Int32), array("OfflineReplicas", Int32).since(5),
            ]),
            field("TopicAuthorizedOperations", Int32).since(8).default(-2147483648),
        ]),
        field("ClusterAuthorizedOperations", Int32).since(8).until(10).default(-2147483648),
        field("ErrorCode", Int16).since(13).role(ErrorCode),
    ]),
    message(8, "OffsetCommit", (2, 10)).flexible_since(8).of(&[
        field("GroupId", String).role(GroupId),
        field("GenerationIdOrMemberEpoch", Int32).since(1).default(-1), field("MemberId", String).since(1),
        field("GroupInstanceId", String).since(7).nullable(),
        field("RetentionTimeMs", Int64).since(2).until(4).default(-1),
        array("Topics", Struct).of(&[
            field("Name", String).until(9).role(Topic), field("TopicId", Uuid).since(10).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("CommittedOffset", Int64).default(-1),
                field("CommittedLeaderEpoch", Int32).since(6).default(-1),
                field("CommittedMetadata", String).nullable(),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(3),
        array("Topics", Struct).of(&[
            field("Name", String).until(9).role(Topic), field("TopicId", Uuid).since(10).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
            ]),
        ]),
    ]),
    message(9, "OffsetFetch", (1, 10)).flexible_since(6).of(&[
        field("GroupId", String).until(7).role(GroupId),
        array("Topics", Struct).until(7).nullable_since(2).of(&[
            field("Name", String).until(7).role(Topic),
            array("PartitionIndexes", Int32).until(7).role(Partition),
        ]),
        array("Groups", Struct).since(8).of(&[
            field("GroupId", String).since(8).role(GroupId), field("MemberId", String).since(9).nullable(),
            field("MemberEpoch", Int32).since(9).default(-1),
            array("Topics", Struct).since(8).nullable().of(&[
                field("Name", String).since(8).until(9).role(Topic), field("TopicId", Uuid).since(10).role(Topic),
                array("PartitionIndexes", Int32).since(8).role(Partition),
            ]),
        ]),
        field("RequireStable", Bool).since(7),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(3),
        array("Topics", Struct).until(7).of(&[
            field("Name", String).until(7).role(Topic),
            array("Partitions", Struct).until(7).of(&[
                field("PartitionIndex", Int32).until(7).role(Partition),
                field("CommittedOffset", Int64).until(7).default(-1),
                field("CommittedLeaderEpoch", Int32).since(5).until(7).default(-1),
                field("Metadata", String).until(7).nullable(), field("ErrorCode", Int16).until(7).role(ErrorCode),
            ]),
        ]),
        field("ErrorCode", Int16).since(2).until(7).role(ErrorCode),
        array("Groups", Struct).since(8).of(&[
            field("GroupId", String).since(8).role(GroupId),
            array("Topics", Struct).since(8).of(&[
                field("Name", String).since(8).until(9).role(Topic), field("TopicId", Uuid).since(10).role(Topic),
                array("Partitions", Struct).since(8).of(&[
                    field("PartitionIndex", Int32).since(8).role(Partition),
                    field("CommittedOffset", Int64).since(8).default(-1),
                    field("CommittedLeaderEpoch", Int32).since(8).default(-1),
                    field("Metadata", String).since(8).nullable(), field("ErrorCode", Int16).since(8).role(ErrorCode),
                ]),
            ]),
            field("ErrorCode", Int16).since(8).role(ErrorCode),
        ]),
    ]),
    message(10, "FindCoordinator", (0, 6)).flexible_since(3).of(&[
        field("Key", String).until(3).role(CoordinatorKey), field("KeyType", Int8).since(1),
        array("CoordinatorKeys", String).since(4).role(CoordinatorKey),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).until(3).role(ErrorCode),
        field("ErrorMessage", String).since(1).until(3).nullable().role(ErrorMessage),
        field("NodeId", Int32).until(3), field("Host", String).until(3), field("Port", Int32).until(3),
        array("Coordinators", Struct).since(4).of(&[
            field("Key", String).since(4), field("NodeId", Int32).since(4), field("Host", String).since(4),
            field("Port", Int32).since(4), field("ErrorCode", Int16).since(4).role(ErrorCode),
            field("ErrorMessage", String).since(4).nullable().role(ErrorMessage),
        ]),
    ]),
    message(11, "JoinGroup", (0, 9)).flexible_since(6).of(&[
        field("GroupId", String).role(GroupId), field("SessionTimeoutMs", Int32),
        field("RebalanceTimeoutMs", Int32).since(1).default(-1), field("MemberId", String),
        field("GroupInstanceId", String).since(5).nullable(), field("ProtocolType", String),
        array("Protocols", Struct).of(&[field("Name", String), field("Metadata", Bytes)]),
        field("Reason", String).since(8).nullable(),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(2), field("ErrorCode", Int16).role(ErrorCode),
        field("GenerationId", Int32).default(-1), field("ProtocolType", String).since(7).nullable(),
        field("ProtocolName", String).nullable_since(7), field("Leader", String),
        field("SkipAssignment", Bool).since(9), field("MemberId", String),
        array("Members", Struct).of(&[
            field("MemberId", String), field("GroupInstanceId", String).since(5).nullable(),
            field("Metadata", Bytes),
        ]),
    ]),
    message(12, "Heartbeat", (0, 4)).flexible_since(4).of(&[
        field("GroupId", String).role(GroupId), field("GenerationId", Int32), field("MemberId", String),
        field("GroupInstanceId", String).since(3).nullable(),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).role(ErrorCode),
    ]),
    message(13, "LeaveGroup", (0, 5)).flexible_since(4).of(&[
        field("GroupId", String).role(GroupId), field("MemberId", String).until(2),
        array("Members", Struct).since(3).of(&[
            field("MemberId", String).since(3), field("GroupInstanceId", String).since(3).nullable(),
            field("Reason", String).since(5).nullable(),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).role(ErrorCode),
        array("Members", Struct).since(3).of(&[
            field("MemberId", String).since(3), field("GroupInstanceId", String).since(3).nullable(),
            field("ErrorCode", Int16).since(3).role(ErrorCode),
        ]),
    ]),
    message(14, "SyncGroup", (0, 5)).flexible_since(4).of(&[
        field("GroupId", String).role(GroupId), field("GenerationId", Int32), field("MemberId", String),
        field("GroupInstanceId", String).since(3).nullable(),
        field("ProtocolType", String).since(5).nullable(),
        field("ProtocolName", String).since(5).nullable(),
        array("Assignments", Struct).of(&[field("MemberId", String), field("Assignment", Bytes)]),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).role(ErrorCode),
        field("ProtocolType", String).since(5).nullable(),
        field("ProtocolName", String).since(5).nullable(), field("Assignment", Bytes),
    ]),
    message(15, "DescribeGroups", (0, 6)).flexible_since(5).of(&[
        array("Groups", String).role(GroupId), field("IncludeAuthorizedOperations", Bool).since(3),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1),
        array("Groups", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).since(6).nullable().role(ErrorMessage),
            field("GroupId", String).role(GroupId), field("GroupState", String), field("ProtocolType", String),
            field("ProtocolData", String),
            array("Members", Struct).of(&[
                field("MemberId", String), field("GroupInstanceId", String).since(4).nullable(),
                field("ClientId", String), field("ClientHost", String), field("MemberMetadata", Bytes),
                field("MemberAssignment", Bytes),
            ]),
            field("AuthorizedOperations", Int32).since(3).default(-2147483648),
        ]),
    ]),
    message(16, "ListGroups", (0, 5)).flexible_since(3).of(&[
        array("StatesFilter", String).since(4), array("TypesFilter", String).since(5),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1), field("ErrorCode", Int16).role(ErrorCode),
        array("Groups", Struct).of(&[
            field("GroupId", String).role(GroupId), field("ProtocolType", String),
            field("GroupState", String).since(4), field("GroupType", String).since(5),
        ]),
    ]),
    message(17, "SaslHandshake", (0, 1)).of(&[field("Mechanism", String)]).response(&[
        field("ErrorCode", Int16).role(ErrorCode), array("Mechanisms", String),
    ]),
    message(18, "ApiVersions", (0, 5)).flexible_since(3).of(&[
        field("ClientSoftwareName", String).since(3), field("ClientSoftwareVersion", String).since(3),
        field("ClusterId", String).since(5).nullable(), field("NodeId", Int32).since(5).default(-1),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        array("ApiKeys", Struct).of(&[
            field("ApiKey", Int16), field("MinVersion", Int16), field("MaxVersion", Int16),
        ]),
        field("ThrottleTimeMs", Int32).since(1),
        array("SupportedFeatures", Struct).since(3).tagged(0).of(&[
            field("Name", String).since(3), field("MinVersion", Int16).since(3),
            field("MaxVersion", Int16).since(3),
        ]),
        field("FinalizedFeaturesEpoch", Int64).since(3).tagged(1).default(-1),
        array("FinalizedFeatures", Struct).since(3).tagged(2).of(&[
            field("Name", String).since(3), field("MaxVersionLevel", Int16).since(3),
            field("MinVersionLevel", Int16).since(3),
        ]),
        field("ZkMigrationReady", Bool).since(3).tagged(3),
    ]),
    message(19, "CreateTopics", (2, 7)).flexible_since(5).of(&[
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic), field("NumPartitions", Int32), field("ReplicationFactor", Int16),
            array("Assignments", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), array("BrokerIds", Int32),
            ]),
            array("Configs", Struct).of(&[field("Name", String), field("Value", String).nullable()]),
        ]),
        field("timeoutMs", Int32).default(60000), field("validateOnly", Bool).since(1),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(2),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic), field("TopicId", Uuid).since(7).role(Topic),
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).since(1).nullable().role(ErrorMessage),
            field("TopicConfigErrorCode", Int16).since(5).tagged(0),
            field("NumPartitions", Int32).since(5).default(-1),
            field("ReplicationFactor", Int16).since(5).default(-1),
            array("Configs", Struct).since(5).nullable().of(&[
                field("Name", String).since(5), field("Value", String).since(5).nullable(),
                field("ReadOnly", Bool).since(5), field("ConfigSource", Int8).since(5).default(-1),
                field("IsSensitive", Bool).since(5),
            ]),
        ]),
    ]),
    message(20, "DeleteTopics", (1, 6)).flexible_since(4).of(&[
        array("Topics", Struct).since(6).of(&[
            field("Name", String).since(6).nullable().role(Topic), field("TopicId", Uuid).since(6).role(Topic),
        ]),
        array("TopicNames", String).until(5).role(Topic), field("TimeoutMs", Int32),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(1),
        array("Responses", Struct).of(&[
            field("Name", String).nullable_since(6).role(Topic), field("TopicId", Uuid).since(6).role(Topic),
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).since(5).nullable().role(ErrorMessage),
        ]),
    ]),
    message(21, "DeleteRecords", (0, 2)).flexible_since(2).of(&[
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("Offset", Int64).default(-1),
            ]),
        ]),
        field("TimeoutMs", Int32),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("LowWatermark", Int64).default(-1),
                field("ErrorCode", Int16).role(ErrorCode),
            ]),
        ]),
    ]),
    message(22, "InitProducerId", (0, 6)).flexible_since(2).of(&[
        field("TransactionalId", String).nullable().role(TransactionalId),
        field("TransactionTimeoutMs", Int32), field("ProducerId", Int64).since(3).default(-1),
        field("ProducerEpoch", Int16).since(3).default(-1), field("Enable2Pc", Bool).since(6),
        field("KeepPreparedTxn", Bool).since(6),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ProducerId", Int64).default(-1), field("ProducerEpoch", Int16),
        field("OngoingTxnProducerId", Int64).since(6).default(-1),
        field("OngoingTxnProducerEpoch", Int16).since(6).default(-1),
    ]),
    message(23, "OffsetForLeaderEpoch", (2, 4)).flexible_since(4).of(&[
        field("ReplicaId", Int32).since(3).default(-2),
        array("Topics", Struct).of(&[
            field("Topic", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("CurrentLeaderEpoch", Int32).since(2).default(-1),
                field("LeaderEpoch", Int32),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32).since(2),
        array("Topics", Struct).of(&[
            field("Topic", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("ErrorCode", Int16).role(ErrorCode), field("Partition", Int32).role(Partition),
                field("LeaderEpoch", Int32).since(1).default(-1), field("EndOffset", Int64).default(-1),
            ]),
        ]),
    ]),
    message(24, "AddPartitionsToTxn", (0, 5)).flexible_since(3).of(&[
        array("Transactions", Struct).since(4).of(&[
            field("TransactionalId", String).since(4).role(TransactionalId),
            field("ProducerId", Int64).since(4).default(-1), field("ProducerEpoch", Int16).since(4),
            field("VerifyOnly", Bool).since(4),
            array("Topics", Struct).since(4).of(ADD_PARTITIONS_TO_TXN_TOPIC),
        ]),
        field("V3AndBelowTransactionalId", String).until(3).role(TransactionalId),
        field("V3AndBelowProducerId", Int64).until(3).default(-1),
        field("V3AndBelowProducerEpoch", Int16).until(3),
        array("V3AndBelowTopics", Struct).until(3).of(ADD_PARTITIONS_TO_TXN_TOPIC),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).since(4).role(ErrorCode),
        array("ResultsByTransaction", Struct).since(4).of(&[
            field("TransactionalId", String).since(4).role(TransactionalId),
            array("TopicResults", Struct).since(4).of(ADD_PARTITIONS_TO_TXN_TOPIC_RESULT),
        ]),
        array("ResultsByTopicV3AndBelow", Struct).until(3).of(ADD_PARTITIONS_TO_TXN_TOPIC_RESULT),
    ]),
    message(25, "AddOffsetsToTxn", (0, 4)).flexible_since(3).of(&[
        field("TransactionalId", String).role(TransactionalId), field("ProducerId", Int64).default(-1),
        field("ProducerEpoch", Int16), field("GroupId", String).role(GroupId),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
    ]),
    message(26, "EndTxn", (0, 5)).flexible_since(3).of(&[
        field("TransactionalId", String).role(TransactionalId), field("ProducerId", Int64).default(-1),
        field("ProducerEpoch", Int16), field("Committed", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ProducerId", Int64).since(5).default(-1), field("ProducerEpoch", Int16).since(5).default(-1),
    ]),
    message(27, "WriteTxnMarkers", (1, 2)).flexible_since(1).of(&[
        array("Markers", Struct).of(&[
            field("ProducerId", Int64).default(-1), field("ProducerEpoch", Int16),
            field("TransactionResult", Bool),
            array("Topics", Struct).of(&[
                field("Name", String).role(Topic), array("PartitionIndexes", Int32).role(Partition),
            ]),
            field("CoordinatorEpoch", Int32), field("TransactionVersion", Int8).since(2),
        ]),
    ]).response(&[
        array("Markers", Struct).of(&[
            field("ProducerId", Int64).default(-1),
            array("Topics", Struct).of(&[
                field("Name", String).role(Topic),
                array("Partitions", Struct).of(&[
                    field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                ]),
            ]),
        ]),
    ]),
    message(28, "TxnOffsetCommit", (0, 6)).flexible_since(3).of(&[
        field("TransactionalId", String).role(TransactionalId), field("GroupId", String).role(GroupId),
        field("ProducerId", Int64).default(-1), field("ProducerEpoch", Int16),
        field("GenerationIdOrMemberEpoch", Int32).since(3).default(-1), field("MemberId", String).since(3),
        field("GroupInstanceId", String).since(3).nullable(),
        array("Topics", Struct).of(&[
            field("Name", String).until(5).role(Topic), field("TopicId", Uuid).since(6).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("CommittedOffset", Int64).default(-1),
                field("CommittedLeaderEpoch", Int32).since(2).default(-1),
                field("CommittedMetadata", String).nullable(),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Topics", Struct).of(&[
            field("Name", String).until(5).role(Topic), field("TopicId", Uuid).since(6).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
            ]),
        ]),
    ]),
    message(29, "DescribeAcls", (1, 3)).flexible_since(2).of(&[
        field("ResourceTypeFilter", Int8), field("ResourceNameFilter", String).nullable(),
        field("PatternTypeFilter", Int8).since(1).default(3), field("PrincipalFilter", String).nullable(),
        field("HostFilter", String).nullable(), field("Operation", Int8), field("PermissionType", Int8),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Resources", Struct).of(&[
            field("ResourceType", Int8), field("ResourceName", String),
            field("PatternType", Int8).since(1).default(3),
            array("Acls", Struct).of(&[
                field("Principal", String), field("Host", String), field("Operation", Int8),
                field("PermissionType", Int8),
            ]),
        ]),
    ]),
    message(30, "CreateAcls", (1, 3)).flexible_since(2).of(&[
        array("Creations", Struct).of(&[
            field("ResourceType", Int8), field("ResourceName", String),
            field("ResourcePatternType", Int8).since(1).default(3), field("Principal", String),
            field("Host", String), field("Operation", Int8), field("PermissionType", Int8),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(31, "DeleteAcls", (1, 3)).flexible_since(2).of(&[
        array("Filters", Struct).of(&[
            field("ResourceTypeFilter", Int8), field("ResourceNameFilter", String).nullable(),
            field("PatternTypeFilter", Int8).since(1).default(3), field("PrincipalFilter", String).nullable(),
            field("HostFilter", String).nullable(), field("Operation", Int8), field("PermissionType", Int8),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("FilterResults", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
            array("MatchingAcls", Struct).of(&[
                field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage), field("ResourceType", Int8),
                field("ResourceName", String), field("PatternType", Int8).since(1).default(3),
                field("Principal", String), field("Host", String), field("Operation", Int8),
                field("PermissionType", Int8),
            ]),
        ]),
    ]),
    message(32, "DescribeConfigs", (1, 4)).flexible_since(4).of(&[
        array("Resources", Struct).of(&[
            field("ResourceType", Int8), field("ResourceName", String),
            array("ConfigurationKeys", String).nullable(),
        ]),
        field("IncludeSynonyms", Bool).since(1), field("IncludeDocumentation", Bool).since(3),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("ResourceType", Int8),
            field("ResourceName", String),
            array("Configs", Struct).of(&[
                field("Name", String), field("Value", String).nullable(), field("ReadOnly", Bool),
                field("ConfigSource", Int8).since(1).default(-1), field("IsSensitive", Bool),
                array("Synonyms", Struct).since(1).of(&[
                    field("Name", String).since(1), field("Value", String).since(1).nullable(),
                    field("Source", Int8).since(1),
                ]),
                field("ConfigType", Int8).since(3), field("Documentation", String).since(3).nullable(),
            ]),
        ]),
    ]),
    message(33, "AlterConfigs", (0, 2)).flexible_since(2).of(&[
        array("Resources", Struct).of(&[
            field("ResourceType", Int8), field("ResourceName", String),
            array("Configs", Struct).of(&[field("Name", String), field("Value", String).nullable()]),
        ]),
        field("ValidateOnly", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Responses", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("ResourceType", Int8),
            field("ResourceName", String),
        ]),
    ]),
    message(34, "AlterReplicaLogDirs", (1, 2)).flexible_since(2).of(&[
        array("Dirs", Struct).of(&[
            field("Path", String),
            array("Topics", Struct).of(&[
                field("Name", String).role(Topic), array("Partitions", Int32).role(Partition),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
            ]),
        ]),
    ]),
    message(35, "DescribeLogDirs", (1, 5)).flexible_since(2).of(&[
        array("Topics", Struct).nullable().of(&[
            field("Topic", String).role(Topic), array("Partitions", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).since(3).role(ErrorCode),
        array("Results", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode), field("LogDir", String),
            array("Topics", Struct).of(&[
                field("Name", String).role(Topic),
                array("Partitions", Struct).of(&[
                    field("PartitionIndex", Int32).role(Partition), field("PartitionSize", Int64).default(-1),
                    field("OffsetLag", Int64).default(-1), field("IsFutureKey", Bool),
                ]),
            ]),
            field("TotalBytes", Int64).since(4).default(-1), field("UsableBytes", Int64).since(4).default(-1),
            field("IsCordoned", Bool).since(5),
        ]),
    ]),
    message(36, "SaslAuthenticate", (0, 2)).flexible_since(2).of(&[field("AuthBytes", Bytes)]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage), field("AuthBytes", Bytes),
        field("SessionLifetimeMs", Int64).since(1),
    ]),
    message(37, "CreatePartitions", (0, 3)).flexible_since(2).of(&[
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic), field("Count", Int32),
            array("Assignments", Struct).nullable().of(&[array("BrokerIds", Int32)]),
        ]),
        field("TimeoutMs", Int32), field("ValidateOnly", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("Name", String).role(Topic), field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(38, "CreateDelegationToken", (1, 3)).flexible_since(2).of(&[
        field("OwnerPrincipalType", String).since(3).nullable(),
        field("OwnerPrincipalName", String).since(3).nullable(),
        array("Renewers", Struct).of(&[
            field("PrincipalType", String), field("PrincipalName", String),
        ]),
        field("MaxLifetimeMs", Int64).default(-1),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode), field("PrincipalType", String),
        field("PrincipalName", String), field("TokenRequesterPrincipalType", String).since(3),
        field("TokenRequesterPrincipalName", String).since(3), field("IssueTimestampMs", Int64).default(-1),
        field("ExpiryTimestampMs", Int64).default(-1), field("MaxTimestampMs", Int64).default(-1),
        field("TokenId", String), field("Hmac", Bytes), field("ThrottleTimeMs", Int32),
    ]),
    message(39, "RenewDelegationToken", (1, 2)).flexible_since(2).of(&[
        field("Hmac", Bytes), field("RenewPeriodMs", Int64).default(-1),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode), field("ExpiryTimestampMs", Int64).default(-1),
        field("ThrottleTimeMs", Int32),
    ]),
    message(40, "ExpireDelegationToken", (1, 2)).flexible_since(2).of(&[
        field("Hmac", Bytes), field("ExpiryTimePeriodMs", Int64).default(-1),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode), field("ExpiryTimestampMs", Int64).default(-1),
        field("ThrottleTimeMs", Int32),
    ]),
    message(41, "DescribeDelegationToken", (1, 3)).flexible_since(2).of(&[
        array("Owners", Struct).nullable().of(&[
            field("PrincipalType", String), field("PrincipalName", String),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        array("Tokens", Struct).of(&[
            field("PrincipalType", String), field("PrincipalName", String),
            field("TokenRequesterPrincipalType", String).since(3),
            field("TokenRequesterPrincipalName", String).since(3), field("IssueTimestamp", Int64).default(-1),
            field("ExpiryTimestamp", Int64).default(-1), field("MaxTimestamp", Int64).default(-1),
            field("TokenId", String), field("Hmac", Bytes),
            array("Renewers", Struct).of(&[
                field("PrincipalType", String), field("PrincipalName", String),
            ]),
        ]),
        field("ThrottleTimeMs", Int32),
    ]),
    message(42, "DeleteGroups", (0, 3)).flexible_since(2).of(&[array("GroupsNames", String).role(GroupId)]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("GroupId", String).role(GroupId), field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).since(3).nullable().role(ErrorMessage),
        ]),
    ]),
    message(43, "ElectLeaders", (0, 2)).flexible_since(2).of(&[
        field("ElectionType", Int8).since(1),
        array("TopicPartitions", Struct).nullable().of(&[
            field("Topic", String).role(Topic), array("Partitions", Int32).role(Partition),
        ]),
        field("TimeoutMs", Int32).default(60000),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).since(1).role(ErrorCode),
        array("ReplicaElectionResults", Struct).of(&[
            field("Topic", String).role(Topic),
            array("PartitionResult", Struct).of(&[
                field("PartitionId", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(44, "IncrementalAlterConfigs", (0, 1)).flexible_since(1).of(&[
        array("Resources", Struct).of(&[
            field("ResourceType", Int8), field("ResourceName", String),
            array("Configs", Struct).of(&[
                field("Name", String), field("ConfigOperation", Int8), field("Value", String).nullable(),
            ]),
        ]),
        field("ValidateOnly", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Responses", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("ResourceType", Int8),
            field("ResourceName", String),
        ]),
    ]),
    message(45, "AlterPartitionReassignments", (0, 1)).flexible_since(0).of(&[
        field("TimeoutMs", Int32).default(60000),
        field("AllowReplicationFactorChange", Bool).since(1).default(1),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), array("Replicas", Int32).nullable(),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("AllowReplicationFactorChange", Bool).since(1).default(1),
        field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Responses", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(46, "ListPartitionReassignments", (0, 0)).flexible_since(0).of(&[
        field("TimeoutMs", Int32).default(60000),
        array("Topics", Struct).nullable().of(&[
            field("Name", String).role(Topic), array("PartitionIndexes", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), array("Replicas", Int32),
                array("AddingReplicas", Int32), array("RemovingReplicas", Int32),
            ]),
        ]),
    ]),
    message(47, "OffsetDelete", (0, 0)).of(&[
        field("GroupId", String).role(GroupId),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[field("PartitionIndex", Int32).role(Partition)]),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode), field("ThrottleTimeMs", Int32),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
            ]),
        ]),
    ]),
    message(48, "DescribeClientQuotas", (0, 1)).flexible_since(1).of(&[
        array("Components", Struct).of(&[
            field("EntityType", String), field("MatchType", Int8), field("Match", String).nullable(),
        ]),
        field("Strict", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Entries", Struct).nullable().of(&[
            array("Entity", Struct).of(&[
                field("EntityType", String), field("EntityName", String).nullable(),
            ]),
            array("Values", Struct).of(&[field("Key", String), field("Value", Float64)]),
        ]),
    ]),
    message(49, "AlterClientQuotas", (0, 1)).flexible_since(1).of(&[
        array("Entries", Struct).of(&[
            array("Entity", Struct).of(&[
                field("EntityType", String), field("EntityName", String).nullable(),
            ]),
            array("Ops", Struct).of(&[
                field("Key", String), field("Value", Float64), field("Remove", Bool),
            ]),
        ]),
        field("ValidateOnly", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Entries", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
            array("Entity", Struct).of(&[
                field("EntityType", String), field("EntityName", String).nullable(),
            ]),
        ]),
    ]),
    message(50, "DescribeUserScramCredentials", (0, 0)).flexible_since(0).of(&[
        array("Users", Struct).nullable().of(&[field("Name", String)]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Results", Struct).of(&[
            field("User", String), field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
            array("CredentialInfos", Struct).of(&[field("Mechanism", Int8), field("Iterations", Int32)]),
        ]),
    ]),
    message(51, "AlterUserScramCredentials", (0, 0)).flexible_since(0).of(&[
        array("Deletions", Struct).of(&[field("Name", String), field("Mechanism", Int8)]),
        array("Upsertions", Struct).of(&[
            field("Name", String), field("Mechanism", Int8), field("Iterations", Int32), field("Salt", Bytes),
            field("SaltedPassword", Bytes),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Results", Struct).of(&[
            field("User", String), field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(52, "Vote", (0, 2)).flexible_since(0).of(&[
        field("ClusterId", String).nullable(), field("VoterId", Int32).since(1).default(-1),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ReplicaEpoch", Int32),
                field("ReplicaId", Int32), field("ReplicaDirectoryId", Uuid).since(1),
                field("VoterDirectoryId", Uuid).since(1), field("LastOffsetEpoch", Int32),
                field("LastOffset", Int64).default(-1), field("PreVote", Bool).since(2),
            ]),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("LeaderId", Int32), field("LeaderEpoch", Int32), field("VoteGranted", Bool),
            ]),
        ]),
        array("NodeEndpoints", Struct).since(1).tagged(0).of(&[
            field("NodeId", Int32).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]),
    message(53, "BeginQuorumEpoch", (0, 1)).flexible_since(1).of(&[
        field("ClusterId", String).nullable(), field("VoterId", Int32).since(1).default(-1),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("VoterDirectoryId", Uuid).since(1),
                field("LeaderId", Int32), field("LeaderEpoch", Int32),
            ]),
        ]),
        array("LeaderEndpoints", Struct).since(1).of(&[
            field("Name", String).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("LeaderId", Int32), field("LeaderEpoch", Int32),
            ]),
        ]),
        array("NodeEndpoints", Struct).since(1).tagged(0).of(&[
            field("NodeId", Int32).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]),
    message(54, "EndQuorumEpoch", (0, 1)).flexible_since(1).of(&[
        field("ClusterId", String).nullable(),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("LeaderId", Int32),
                field("LeaderEpoch", Int32), array("PreferredSuccessors", Int32).until(0),
                array("PreferredCandidates", Struct).since(1).of(&[
                    field("CandidateId", Int32).since(1), field("CandidateDirectoryId", Uuid).since(1),
                ]),
            ]),
        ]),
        array("LeaderEndpoints", Struct).since(1).of(&[
            field("Name", String).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("LeaderId", Int32), field("LeaderEpoch", Int32),
            ]),
        ]),
        array("NodeEndpoints", Struct).since(1).tagged(0).of(&[
            field("NodeId", Int32).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]),
    message(55, "DescribeQuorum", (0, 2)).flexible_since(0).of(&[
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[field("PartitionIndex", Int32).role(Partition)]),
        ]),
    ]).response(&[
        field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).since(2).nullable().role(ErrorMessage),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).since(2).nullable().role(ErrorMessage), field("LeaderId", Int32),
                field("LeaderEpoch", Int32), field("HighWatermark", Int64).default(-1),
                array("CurrentVoters", Struct).of(REPLICA_STATE), array("Observers", Struct).of(REPLICA_STATE),
            ]),
        ]),
        array("Nodes", Struct).since(2).of(&[
            field("NodeId", Int32).since(2),
            array("Listeners", Struct).since(2).of(&[
                field("Name", String).since(2), field("Host", String).since(2), field("Port", Uint16).since(2),
            ]),
        ]),
    ]),
    message(56, "AlterPartition", (2, 3)).flexible_since(0).of(&[
        field("BrokerId", Int32), field("BrokerEpoch", Int64).default(-1),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).since(2).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("LeaderEpoch", Int32),
                array("NewIsr", Int32).until(2),
                array("NewIsrWithEpochs", Struct).since(3).of(&[
                    field("BrokerId", Int32).since(3), field("BrokerEpoch", Int64).since(3).default(-1),
                ]),
                field("LeaderRecoveryState", Int8).since(1), field("PartitionEpoch", Int32),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).since(2).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("LeaderId", Int32), field("LeaderEpoch", Int32), array("Isr", Int32),
                field("LeaderRecoveryState", Int8).since(1), field("PartitionEpoch", Int32),
            ]),
        ]),
    ]),
    message(57, "UpdateFeatures", (0, 2)).flexible_since(0).of(&[
        field("timeoutMs", Int32).default(60000),
        array("FeatureUpdates", Struct).of(&[
            field("Feature", String), field("MaxVersionLevel", Int16), field("AllowDowngrade", Bool).until(0),
            field("UpgradeType", Int8).since(1).default(1),
        ]),
        field("ValidateOnly", Bool).since(1),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Results", Struct).until(1).of(&[
            field("Feature", String), field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(58, "Envelope", (0, 0)).flexible_since(0).of(&[
        field("RequestData", Bytes), field("RequestPrincipal", Bytes).nullable(),
        field("ClientHostAddress", Bytes),
    ]).response(&[
        field("ResponseData", Bytes).nullable(), field("ErrorCode", Int16).role(ErrorCode),
    ]),
    message(59, "FetchSnapshot", (0, 1)).flexible_since(0).of(&[
        field("ClusterId", String).nullable().tagged(0).null_by_default(),
        field("ReplicaId", Int32).default(-1), field("MaxBytes", Int32).default(2147483647),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("CurrentLeaderEpoch", Int32),
                field("SnapshotId", Struct).of(&[
                    field("EndOffset", Int64).default(-1), field("Epoch", Int32),
                ]),
                field("Position", Int64).default(-1), field("ReplicaDirectoryId", Uuid).since(1).tagged(0),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("Index", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("SnapshotId", Struct).of(&[
                    field("EndOffset", Int64).default(-1), field("Epoch", Int32),
                ]),
                field("CurrentLeader", Struct).tagged(0).of(&[field("LeaderId", Int32), field("LeaderEpoch", Int32)]),
                field("Size", Int64).default(-1), field("Position", Int64).default(-1),
                field("UnalignedRecords", Bytes),
            ]),
        ]),
        array("NodeEndpoints", Struct).since(1).tagged(0).of(&[
            field("NodeId", Int32).since(1), field("Host", String).since(1), field("Port", Uint16).since(1),
        ]),
    ]),
    message(60, "DescribeCluster", (0, 2)).flexible_since(0).of(&[
        field("IncludeClusterAuthorizedOperations", Bool), field("EndpointType", Int8).since(1).default(1),
        field("IncludeFencedBrokers", Bool).since(2),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        field("EndpointType", Int8).since(1).default(1), field("ClusterId", String),
        field("ControllerId", Int32).default(-1),
        array("Brokers", Struct).of(&[
            field("BrokerId", Int32), field("Host", String), field("Port", Int32),
            field("Rack", String).nullable(), field("IsFenced", Bool).since(2),
        ]),
        field("ClusterAuthorizedOperations", Int32).default(-2147483648),
    ]),
    message(61, "DescribeProducers", (0, 0)).flexible_since(0).of(&[
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic), array("PartitionIndexes", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Topics", Struct).of(&[
            field("Name", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
                array("ActiveProducers", Struct).of(&[
                    field("ProducerId", Int64).default(-1), field("ProducerEpoch", Int32),
                    field("LastSequence", Int32).default(-1), field("LastTimestamp", Int64).default(-1),
                    field("CoordinatorEpoch", Int32), field("CurrentTxnStartOffset", Int64).default(-1),
                ]),
            ]),
        ]),
    ]),
    message(62, "BrokerRegistration", (0, 4)).flexible_since(0).of(&[
        field("BrokerId", Int32), field("ClusterId", String), field("IncarnationId", Uuid),
        array("Listeners", Struct).of(&[
            field("Name", String), field("Host", String), field("Port", Uint16),
            field("SecurityProtocol", Int16),
        ]),
        array("Features", Struct).of(&[
            field("Name", String), field("MinSupportedVersion", Int16), field("MaxSupportedVersion", Int16),
        ]),
        field("Rack", String).nullable(), field("IsMigratingZkBroker", Bool).since(1),
        array("LogDirs", Uuid).since(2), field("PreviousBrokerEpoch", Int64).since(3).default(-1),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("BrokerEpoch", Int64).default(-1),
    ]),
    message(63, "BrokerHeartbeat", (0, 2)).flexible_since(0).of(&[
        field("BrokerId", Int32), field("BrokerEpoch", Int64).default(-1),
        field("CurrentMetadataOffset", Int64).default(-1), field("WantFence", Bool),
        field("WantShutDown", Bool), array("OfflineLogDirs", Uuid).since(1).tagged(0),
        array("CordonedLogDirs", Uuid).since(2).nullable().tagged(1).null_by_default(),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("IsCaughtUp", Bool), field("IsFenced", Bool).default(1), field("ShouldShutDown", Bool),
    ]),
    message(64, "UnregisterBroker", (0, 0)).flexible_since(0).of(&[field("BrokerId", Int32)]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
    message(65, "DescribeTransactions", (0, 0)).flexible_since(0).of(&[array("TransactionalIds", String).role(TransactionalId)]).response(&[
        field("ThrottleTimeMs", Int32),
        array("TransactionStates", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode), field("TransactionalId", String).role(TransactionalId),
            field("TransactionState", String), field("TransactionTimeoutMs", Int32),
            field("TransactionStartTimeMs", Int64).default(-1), field("ProducerId", Int64).default(-1),
            field("ProducerEpoch", Int16),
            array("Topics", Struct).of(&[
                field("Topic", String).role(Topic), array("Partitions", Int32).role(Partition),
            ]),
        ]),
    ]),
    message(66, "ListTransactions", (0, 2)).flexible_since(0).of(&[
        array("StateFilters", String), array("ProducerIdFilters", Int64),
        field("DurationFilter", Int64).since(1).default(-1),
        field("TransactionalIdPattern", String).since(2).nullable(),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        array("UnknownStateFilters", String),
        array("TransactionStates", Struct).of(&[
            field("TransactionalId", String).role(TransactionalId), field("ProducerId", Int64).default(-1),
            field("TransactionState", String),
        ]),
    ]),
    message(67, "AllocateProducerIds", (0, 0)).flexible_since(0).of(&[
        field("BrokerId", Int32), field("BrokerEpoch", Int64).default(-1),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ProducerIdStart", Int64).default(-1), field("ProducerIdLen", Int32),
    ]),
    message(68, "ConsumerGroupHeartbeat", (0, 1)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId), field("MemberId", String), field("MemberEpoch", Int32),
        field("InstanceId", String).nullable(), field("RackId", String).nullable(),
        field("RebalanceTimeoutMs", Int32).default(-1),
        array("SubscribedTopicNames", String).nullable().role(Topic),
        field("SubscribedTopicRegex", String).since(1).nullable(),
        field("ServerAssignor", String).nullable(),
        array("TopicPartitions", Struct).nullable().of(&[
            field("TopicId", Uuid).role(Topic), array("Partitions", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage), field("MemberId", String).nullable(),
        field("MemberEpoch", Int32), field("HeartbeatIntervalMs", Int32),
        field("Assignment", Struct).nullable().of(&[array("TopicPartitions", Struct).of(TOPIC_PARTITIONS)]),
    ]),
    message(69, "ConsumerGroupDescribe", (0, 1)).flexible_since(0).of(&[
        array("GroupIds", String).role(GroupId), field("IncludeAuthorizedOperations", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Groups", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("GroupId", String).role(GroupId),
            field("GroupState", String), field("GroupEpoch", Int32), field("AssignmentEpoch", Int32),
            field("AssignorName", String),
            array("Members", Struct).of(&[
                field("MemberId", String), field("InstanceId", String).nullable(),
                field("RackId", String).nullable(), field("MemberEpoch", Int32), field("ClientId", String),
                field("ClientHost", String), array("SubscribedTopicNames", String).role(Topic),
                field("SubscribedTopicRegex", String).nullable(), field("Assignment", Struct).of(ASSIGNMENT),
                field("TargetAssignment", Struct).of(ASSIGNMENT), field("MemberType", Int8).since(1).default(-1),
            ]),
            field("AuthorizedOperations", Int32).default(-2147483648),
        ]),
    ]),
    message(70, "ControllerRegistration", (0, 0)).flexible_since(0).of(&[
        field("ControllerId", Int32), field("IncarnationId", Uuid), field("ZkMigrationReady", Bool),
        array("Listeners", Struct).of(&[
            field("Name", String), field("Host", String), field("Port", Uint16),
            field("SecurityProtocol", Int16),
        ]),
        array("Features", Struct).of(&[
            field("Name", String), field("MinSupportedVersion", Int16), field("MaxSupportedVersion", Int16),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
    message(71, "GetTelemetrySubscriptions", (0, 0)).flexible_since(0).of(&[field("ClientInstanceId", Uuid)]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ClientInstanceId", Uuid), field("SubscriptionId", Int32),
        array("AcceptedCompressionTypes", Int8), field("PushIntervalMs", Int32),
        field("TelemetryMaxBytes", Int32), field("DeltaTemporality", Bool),
        array("RequestedMetrics", String),
    ]),
    message(72, "PushTelemetry", (0, 0)).flexible_since(0).of(&[
        field("ClientInstanceId", Uuid), field("SubscriptionId", Int32), field("Terminating", Bool),
        field("CompressionType", Int8), field("Metrics", Bytes),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
    ]),
    message(73, "AssignReplicasToDirs", (0, 0)).flexible_since(0).of(&[
        field("BrokerId", Int32), field("BrokerEpoch", Int64).default(-1),
        array("Directories", Struct).of(&[
            field("Id", Uuid),
            array("Topics", Struct).of(&[
                field("TopicId", Uuid).role(Topic),
                array("Partitions", Struct).of(&[field("PartitionIndex", Int32).role(Partition)]),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        array("Directories", Struct).of(&[
            field("Id", Uuid),
            array("Topics", Struct).of(&[
                field("TopicId", Uuid).role(Topic),
                array("Partitions", Struct).of(&[
                    field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                ]),
            ]),
        ]),
    ]),
    message(74, "ListConfigResources", (0, 1)).flexible_since(0).of(&[array("ResourceTypes", Int8).since(1)]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        array("ConfigResources", Struct).of(&[
            field("ResourceName", String), field("ResourceType", Int8).since(1).default(16),
        ]),
    ]),
    message(75, "DescribeTopicPartitions", (0, 0)).flexible_since(0).of(&[
        array("Topics", Struct).of(&[field("Name", String).role(Topic)]),
        field("ResponsePartitionLimit", Int32).default(2000),
        field("Cursor", Struct).nullable().of(&[
            field("TopicName", String).role(Topic), field("PartitionIndex", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Topics", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode), field("Name", String).nullable().role(Topic),
            field("TopicId", Uuid).role(Topic), field("IsInternal", Bool),
            array("Partitions", Struct).of(&[
                field("ErrorCode", Int16).role(ErrorCode), field("PartitionIndex", Int32).role(Partition),
                field("LeaderId", Int32), field("LeaderEpoch", Int32).default(-1), array("ReplicaNodes", Int32),
                array("IsrNodes", Int32), array("EligibleLeaderReplicas", Int32).nullable(),
                array("LastKnownElr", Int32).nullable(), array("OfflineReplicas", Int32),
            ]),
            field("TopicAuthorizedOperations", Int32).default(-2147483648),
        ]),
        field("NextCursor", Struct).nullable().of(&[
            field("TopicName", String).role(Topic), field("PartitionIndex", Int32).role(Partition),
        ]),
    ]),
    message(76, "ShareGroupHeartbeat", (1, 1)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId), field("MemberId", String), field("MemberEpoch", Int32),
        field("RackId", String).nullable(), array("SubscribedTopicNames", String).nullable().role(Topic),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage), field("MemberId", String).nullable(),
        field("MemberEpoch", Int32), field("HeartbeatIntervalMs", Int32),
        field("Assignment", Struct).nullable().of(&[array("TopicPartitions", Struct).of(TOPIC_PARTITIONS)]),
    ]),
    message(77, "ShareGroupDescribe", (1, 1)).flexible_since(0).of(&[
        array("GroupIds", String).role(GroupId), field("IncludeAuthorizedOperations", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Groups", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("GroupId", String).role(GroupId),
            field("GroupState", String), field("GroupEpoch", Int32), field("AssignmentEpoch", Int32),
            field("AssignorName", String),
            array("Members", Struct).of(&[
                field("MemberId", String), field("RackId", String).nullable(), field("MemberEpoch", Int32),
                field("ClientId", String), field("ClientHost", String),
                array("SubscribedTopicNames", String).role(Topic), field("Assignment", Struct).of(ASSIGNMENT),
            ]),
            field("AuthorizedOperations", Int32).default(-2147483648),
        ]),
    ]),
    message(78, "ShareFetch", (1, 2)).flexible_since(0).of(&[
        field("GroupId", String).nullable().role(GroupId), field("MemberId", String).nullable(),
        field("ShareSessionEpoch", Int32), field("MaxWaitMs", Int32), field("MinBytes", Int32),
        field("MaxBytes", Int32).default(2147483647), field("MaxRecords", Int32).since(1),
        field("BatchSize", Int32).since(1), field("ShareAcquireMode", Int8).since(2),
        field("IsRenewAck", Bool).since(2),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("PartitionMaxBytes", Int32).until(0),
                array("AcknowledgementBatches", Struct).of(&[
                    field("FirstOffset", Int64).default(-1), field("LastOffset", Int64).default(-1),
                    array("AcknowledgeTypes", Int8),
                ]),
            ]),
        ]),
        array("ForgottenTopicsData", Struct).of(&[
            field("TopicId", Uuid).role(Topic), array("Partitions", Int32).role(Partition),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        field("AcquisitionLockTimeoutMs", Int32).since(1),
        array("Responses", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
                field("AcknowledgeErrorCode", Int16).role(ErrorCode),
                field("AcknowledgeErrorMessage", String).nullable().role(ErrorMessage),
                field("CurrentLeader", Struct).of(&[field("LeaderId", Int32), field("LeaderEpoch", Int32)]),
                field("Records", Bytes).nullable(),
                array("AcquiredRecords", Struct).of(&[
                    field("FirstOffset", Int64).default(-1), field("LastOffset", Int64).default(-1),
                    field("DeliveryCount", Int16),
                ]),
            ]),
        ]),
        array("NodeEndpoints", Struct).of(&[
            field("NodeId", Int32), field("Host", String), field("Port", Int32),
            field("Rack", String).nullable(),
        ]),
    ]),
    message(79, "ShareAcknowledge", (1, 2)).flexible_since(0).of(&[
        field("GroupId", String).nullable().role(GroupId), field("MemberId", String).nullable(),
        field("ShareSessionEpoch", Int32), field("IsRenewAck", Bool).since(2),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition),
                array("AcknowledgementBatches", Struct).of(&[
                    field("FirstOffset", Int64).default(-1), field("LastOffset", Int64).default(-1),
                    array("AcknowledgeTypes", Int8),
                ]),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        field("AcquisitionLockTimeoutMs", Int32).since(2),
        array("Responses", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
                field("CurrentLeader", Struct).of(&[field("LeaderId", Int32), field("LeaderEpoch", Int32)]),
            ]),
        ]),
        array("NodeEndpoints", Struct).of(&[
            field("NodeId", Int32), field("Host", String), field("Port", Int32),
            field("Rack", String).nullable(),
        ]),
    ]),
    message(80, "AddRaftVoter", (0, 1)).flexible_since(0).of(&[
        field("ClusterId", String).nullable(), field("TimeoutMs", Int32), field("VoterId", Int32),
        field("VoterDirectoryId", Uuid),
        array("Listeners", Struct).of(&[
            field("Name", String), field("Host", String), field("Port", Uint16),
        ]),
        field("AckWhenCommitted", Bool).since(1).default(1),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
    message(81, "RemoveRaftVoter", (0, 0)).flexible_since(0).of(&[
        field("ClusterId", String).nullable(), field("VoterId", Int32), field("VoterDirectoryId", Uuid),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
    message(82, "UpdateRaftVoter", (0, 0)).flexible_since(0).of(&[
        field("ClusterId", String).nullable(), field("CurrentLeaderEpoch", Int32), field("VoterId", Int32),
        field("VoterDirectoryId", Uuid),
        array("Listeners", Struct).of(&[
            field("Name", String), field("Host", String), field("Port", Uint16),
        ]),
        field("KRaftVersionFeature", Struct).of(&[
            field("MinSupportedVersion", Int16), field("MaxSupportedVersion", Int16),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("CurrentLeader", Struct).tagged(0).of(&[
            field("LeaderId", Int32).default(-1), field("LeaderEpoch", Int32).default(-1),
            field("Host", String), field("Port", Int32),
        ]),
    ]),
    message(83, "InitializeShareGroupState", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("StateEpoch", Int32),
                field("StartOffset", Int64).default(-1),
            ]),
        ]),
    ]).response(&[
        array("Results", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(84, "ReadShareGroupState", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("LeaderEpoch", Int32),
            ]),
        ]),
    ]).response(&[
        array("Results", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage), field("StateEpoch", Int32),
                field("StartOffset", Int64).default(-1),
                array("StateBatches", Struct).of(&[
                    field("FirstOffset", Int64).default(-1), field("LastOffset", Int64).default(-1),
                    field("DeliveryState", Int8), field("DeliveryCount", Int16),
                ]),
            ]),
        ]),
    ]),
    message(85, "WriteShareGroupState", (0, 1)).flexible_since(0).of(&[
        field("GroupId", String),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("StateEpoch", Int32), field("LeaderEpoch", Int32),
                field("StartOffset", Int64).default(-1), field("DeliveryCompleteCount", Int32).since(1).default(-1),
                array("StateBatches", Struct).of(&[
                    field("FirstOffset", Int64).default(-1), field("LastOffset", Int64).default(-1),
                    field("DeliveryState", Int8), field("DeliveryCount", Int16),
                ]),
            ]),
        ]),
    ]).response(&[
        array("Results", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(86, "DeleteShareGroupState", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[field("Partition", Int32).role(Partition)]),
        ]),
    ]).response(&[
        array("Results", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(87, "ReadShareGroupStateSummary", (0, 1)).flexible_since(0).of(&[
        field("GroupId", String),
        array("Topics", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("LeaderEpoch", Int32),
            ]),
        ]),
    ]).response(&[
        array("Results", Struct).of(&[
            field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("Partition", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage), field("StateEpoch", Int32),
                field("LeaderEpoch", Int32), field("StartOffset", Int64).default(-1),
                field("DeliveryCompleteCount", Int32).since(1).default(-1),
            ]),
        ]),
    ]),
    message(88, "StreamsGroupHeartbeat", (0, 1)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId), field("MemberId", String), field("MemberEpoch", Int32),
        field("EndpointInformationEpoch", Int32), field("InstanceId", String).nullable(),
        field("RackId", String).nullable(), field("RebalanceTimeoutMs", Int32).default(-1),
        field("Topology", Struct).nullable().of(&[
            field("Epoch", Int32),
            array("Subtopologies", Struct).of(&[
                field("SubtopologyId", String), array("SourceTopics", String).role(Topic),
                array("SourceTopicRegex", String), array("StateChangelogTopics", Struct).of(TOPIC_INFO),
                array("RepartitionSinkTopics", String).role(Topic),
                array("RepartitionSourceTopics", Struct).of(TOPIC_INFO),
                array("CopartitionGroups", Struct).of(&[
                    array("SourceTopics", Int16), array("SourceTopicRegex", Int16),
                    array("RepartitionSourceTopics", Int16),
                ]),
            ]),
        ]),
        array("ActiveTasks", Struct).nullable().of(TASK_IDS),
        array("StandbyTasks", Struct).nullable().of(TASK_IDS),
        array("WarmupTasks", Struct).nullable().of(TASK_IDS), field("ProcessId", String).nullable(),
        field("UserEndpoint", Struct).nullable().of(ENDPOINT),
        array("ClientTags", Struct).nullable().of(KEY_VALUE),
        array("TaskOffsets", Struct).nullable().of(TASK_OFFSET),
        array("TaskEndOffsets", Struct).nullable().of(TASK_OFFSET), field("ShutdownApplication", Bool),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage), field("MemberId", String),
        field("MemberEpoch", Int32), field("HeartbeatIntervalMs", Int32),
        field("AcceptableRecoveryLagLegacy", Int32).until(0), field("TaskOffsetIntervalMs", Int32),
        field("AcceptableRecoveryLag", Int64).since(1).default(-1),
        array("Status", Struct).nullable().of(STATUS), array("ActiveTasks", Struct).nullable().of(TASK_IDS),
        array("StandbyTasks", Struct).nullable().of(TASK_IDS),
        array("WarmupTasks", Struct).nullable().of(TASK_IDS),
        field("TopologyDescriptionRequired", Bool).since(1), field("EndpointInformationEpoch", Int32),
        array("PartitionsByUserEndpoint", Struct).nullable().of(&[
            field("UserEndpoint", Struct).of(ENDPOINT), array("ActivePartitions", Struct).of(TOPIC_PARTITION),
            array("StandbyPartitions", Struct).of(TOPIC_PARTITION),
        ]),
    ]),
    message(89, "StreamsGroupDescribe", (0, 1)).flexible_since(0).of(&[
        array("GroupIds", String).role(GroupId), field("IncludeAuthorizedOperations", Bool),
        field("IncludeTopologyDescription", Bool).since(1),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Groups", Struct).of(&[
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage), field("GroupId", String).role(GroupId),
            field("GroupState", String), field("GroupEpoch", Int32), field("AssignmentEpoch", Int32),
            field("Topology", Struct).nullable().of(&[
                field("Epoch", Int32),
                array("Subtopologies", Struct).nullable().of(&[
                    field("SubtopologyId", String), array("SourceTopics", String).role(Topic),
                    array("RepartitionSinkTopics", String).role(Topic),
                    array("StateChangelogTopics", Struct).of(TOPIC_INFO),
                    array("RepartitionSourceTopics", Struct).of(TOPIC_INFO),
                ]),
            ]),
            array("Members", Struct).of(&[
                field("MemberId", String), field("MemberEpoch", Int32), field("InstanceId", String).nullable(),
                field("RackId", String).nullable(), field("ClientId", String), field("ClientHost", String),
                field("TopologyEpoch", Int32), field("ProcessId", String),
                field("UserEndpoint", Struct).nullable().of(ENDPOINT), array("ClientTags", Struct).of(KEY_VALUE),
                array("TaskOffsets", Struct).of(TASK_OFFSET), array("TaskEndOffsets", Struct).of(TASK_OFFSET),
                field("Assignment", Struct).of(OTHER_ASSIGNMENT),
                field("TargetAssignment", Struct).of(OTHER_ASSIGNMENT), field("IsClassic", Bool),
            ]),
            field("AuthorizedOperations", Int32).default(-2147483648),
            field("TopologyDescription", Struct).since(1).nullable().of(TOPOLOGY_DESCRIPTION),
            field("TopologyDescriptionStatus", Int8).since(1),
            field("AssignorName", String).since(1).nullable(),
        ]),
    ]),
    message(90, "DescribeShareGroupOffsets", (0, 1)).flexible_since(0).of(&[
        array("Groups", Struct).of(&[
            field("GroupId", String).role(GroupId),
            array("Topics", Struct).nullable().of(&[
                field("TopicName", String).role(Topic), array("Partitions", Int32).role(Partition),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32),
        array("Groups", Struct).of(&[
            field("GroupId", String).role(GroupId),
            array("Topics", Struct).of(&[
                field("TopicName", String).role(Topic), field("TopicId", Uuid).role(Topic),
                array("Partitions", Struct).of(&[
                    field("PartitionIndex", Int32).role(Partition), field("StartOffset", Int64).default(-1),
                    field("LeaderEpoch", Int32), field("Lag", Int64).since(1).default(-1),
                    field("ErrorCode", Int16).role(ErrorCode),
                    field("ErrorMessage", String).nullable().role(ErrorMessage),
                ]),
            ]),
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(91, "AlterShareGroupOffsets", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId),
        array("Topics", Struct).of(&[
            field("TopicName", String).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("StartOffset", Int64).default(-1),
            ]),
        ]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Responses", Struct).of(&[
            field("TopicName", String).role(Topic), field("TopicId", Uuid).role(Topic),
            array("Partitions", Struct).of(&[
                field("PartitionIndex", Int32).role(Partition), field("ErrorCode", Int16).role(ErrorCode),
                field("ErrorMessage", String).nullable().role(ErrorMessage),
            ]),
        ]),
    ]),
    message(92, "DeleteShareGroupOffsets", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId),
        array("Topics", Struct).of(&[field("TopicName", String).role(Topic)]),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
        array("Responses", Struct).of(&[
            field("TopicName", String).role(Topic), field("TopicId", Uuid).role(Topic),
            field("ErrorCode", Int16).role(ErrorCode),
            field("ErrorMessage", String).nullable().role(ErrorMessage),
        ]),
    ]),
    message(93, "StreamsGroupTopologyDescriptionUpdate", (0, 0)).flexible_since(0).of(&[
        field("GroupId", String).role(GroupId), field("MemberId", String), field("TopologyEpoch", Int32),
        field("TopologyDescription", Struct).of(OTHER_TOPOLOGY_DESCRIPTION),
    ]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
    message(94, "UnregisterController", (0, 0)).flexible_since(0).of(&[field("ControllerId", Int32)]).response(&[
        field("ThrottleTimeMs", Int32), field("ErrorCode", Int16).role(ErrorCode),
        field("ErrorMessage", String).nullable().role(ErrorMessage),
    ]),
];

#[rustfmt::skip]
const ADD_PARTITIONS_TO_TXN_TOPIC: &[Field] = &[
    field("Name", String).role(Topic), array("Partitions", Int32).role(Partition),
];

#[rustfmt::skip]
const ADD_PARTITIONS_TO_TXN_PARTITION_RESULT: &[Field] = &[
    field("PartitionIndex", Int32).role(Partition), field("PartitionErrorCode", Int16).role(ErrorCode),
];

#[rustfmt::skip]
const ADD_PARTITIONS_TO_TXN_TOPIC_RESULT: &[Field] = &[
    field("Name", String).role(Topic),
    array("ResultsByPartition", Struct).of(ADD_PARTITIONS_TO_TXN_PARTITION_RESULT),
];

#[rustfmt::skip]
const REPLICA_STATE: &[Field] = &[
    field("ReplicaId", Int32), field("ReplicaDirectoryId", Uuid).since(2),
    field("LogEndOffset", Int64).default(-1), field("LastFetchTimestamp", Int64).since(1).default(-1),
    field("LastCaughtUpTimestamp", Int64).since(1).default(-1),
];

#[rustfmt::skip]
const TOPIC_PARTITIONS: &[Field] = &[
    field("TopicId", Uuid).role(Topic), array("Partitions", Int32).role(Partition),
];

#[rustfmt::skip]
const OTHER_TOPIC_PARTITIONS: &[Field] = &[
    field("TopicId", Uuid).role(Topic), field("TopicName", String).role(Topic),
    array("Partitions", Int32).role(Partition),
];

#[rustfmt::skip]
const ASSIGNMENT: &[Field] = &[
    array("TopicPartitions", Struct).of(OTHER_TOPIC_PARTITIONS),
];

#[rustfmt::skip]
const KEY_VALUE: &[Field] = &[field("Key", String), field("Value", String)];

#[rustfmt::skip]
const TOPIC_INFO: &[Field] = &[
    field("Name", String).role(Topic), field("Partitions", Int32).role(Partition),
    field("ReplicationFactor", Int16), array("TopicConfigs", Struct).of(KEY_VALUE),
];

#[rustfmt::skip]
const TASK_IDS: &[Field] = &[
    field("SubtopologyId", String), array("Partitions", Int32).role(Partition),
];

#[rustfmt::skip]
const ENDPOINT: &[Field] = &[field("Host", String), field("Port", Uint16)];

#[rustfmt::skip]
const TASK_OFFSET: &[Field] = &[
    field("SubtopologyId", String), field("Partition", Int32).role(Partition),
    field("Offset", Int64).default(-1),
];

#[rustfmt::skip]
const STATUS: &[Field] = &[field("StatusCode", Int8), field("StatusDetail", String)];

#[rustfmt::skip]
const TOPIC_PARTITION: &[Field] = &[
    field("Topic", String).role(Topic), array("Partitions", Int32).role(Partition),
];

#[rustfmt::skip]
const OTHER_ASSIGNMENT: &[Field] = &[
    array("ActiveTasks", Struct).of(TASK_IDS), array("StandbyTasks", Struct).of(TASK_IDS),
    array("WarmupTasks", Struct).of(TASK_IDS),
];

#[rustfmt::skip]
const TOPOLOGY_DESCRIPTION_NODE: &[Field] = &[
    field("Name", String).since(1), field("NodeType", Int8).since(1),
    array("SourceTopics", String).since(1).role(Topic),
    field("SinkTopic", String).since(1).nullable().role(Topic), array("Stores", String).since(1),
    array("Successors", String).since(1),
];

#[rustfmt::skip]
const TOPOLOGY_DESCRIPTION_SUBTOPOLOGY: &[Field] = &[
    field("SubtopologyId", String).since(1),
    array("Nodes", Struct).since(1).of(TOPOLOGY_DESCRIPTION_NODE),
];

#[rustfmt::skip]
const TOPOLOGY_DESCRIPTION_GLOBAL_STORE: &[Field] = &[
    field("Source", Struct).since(1).of(TOPOLOGY_DESCRIPTION_NODE),
    field("Processor", Struct).since(1).of(TOPOLOGY_DESCRIPTION_NODE),
];

#[rustfmt::skip]
const TOPOLOGY_DESCRIPTION: &[Field] = &[
    array("Subtopologies", Struct).since(1).of(TOPOLOGY_DESCRIPTION_SUBTOPOLOGY),
    array("GlobalStores", Struct).since(1).of(TOPOLOGY_DESCRIPTION_GLOBAL_STORE),
];

#[rustfmt::skip]
const OTHER_TOPOLOGY_DESCRIPTION_NODE: &[Field] = &[
    field("Name", String), field("NodeType", Int8), array("SourceTopics", String).role(Topic),
    field("SinkTopic", String).nullable().role(Topic), array("Stores", String),
    array("Successors", String),
];

#[rustfmt::skip]
const OTHER_TOPOLOGY_DESCRIPTION_SUBTOPOLOGY: &[Field] = &[
    field("SubtopologyId", String), array("Nodes", Struct).of(OTHER_TOPOLOGY_DESCRIPTION_NODE),
];

#[rustfmt::skip]
const OTHER_TOPOLOGY_DESCRIPTION_GLOBAL_STORE: &[Field] = &[
    field("Source", Struct).of(OTHER_TOPOLOGY_DESCRIPTION_NODE),
    field("Processor", Struct).of(OTHER_TOPOLOGY_DESCRIPTION_NODE),
];

#[rustfmt::skip]
const OTHER_TOPOLOGY_DESCRIPTION: &[Field] = &[
    array("Subtopologies", Struct).of(OTHER_TOPOLOGY_DESCRIPTION_SUBTOPOLOGY),
    array("GlobalStores", Struct).of(OTHER_TOPOLOGY_DESCRIPTION_GLOBAL_STORE),
];
