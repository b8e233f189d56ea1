// Written by generate.py in highwater-wire's src/schema, from Kafka's message schemas; not edited by hand.
use highwater_wire::schema::{Field, Kind::*, Message, array, field, message};

/// The records of the metadata log, by ascending api key.
#[rustfmt::skip]
pub static METADATA: &[Message] = &[
    message(0, "RegisterBrokerRecord", (0, 4)).flexible_since(0).of(&[
        field("brokerId", Int32), field("isMigratingZkBroker", Bool).since(2), field("incarnationId", Uuid),
        field("brokerEpoch", Int64),
        array("endPoints", Struct).of(&[
            field("name", String), field("host", String), field("port", Uint16),
            field("securityProtocol", Int16),
        ]),
        array("features", Struct).of(&[
            field("name", String), field("minSupportedVersion", Int16), field("maxSupportedVersion", Int16),
        ]),
        field("rack", String).nullable(), field("fenced", Bool).default(1),
        field("inControlledShutdown", Bool).since(1), array("logDirs", Uuid).since(3).tagged(0),
        array("cordonedLogDirs", Uuid).since(4).nullable().tagged(1).null_by_default(),
    ]),
    message(1, "UnregisterBrokerRecord", (0, 0)).flexible_since(0).of(&[field("brokerId", Int32), field("brokerEpoch", Int64)]),
    message(2, "TopicRecord", (0, 0)).flexible_since(0).of(&[field("name", String), field("topicId", Uuid)]),
    message(3, "PartitionRecord", (0, 2)).flexible_since(0).of(&[
        field("partitionId", Int32).default(-1), field("topicId", Uuid), array("replicas", Int32),
        array("isr", Int32), array("removingReplicas", Int32), array("addingReplicas", Int32),
        field("leader", Int32).default(-1), field("leaderRecoveryState", Int8).tagged(0),
        field("leaderEpoch", Int32).default(-1), field("partitionEpoch", Int32).default(-1),
        array("directories", Uuid).since(1),
        array("eligibleLeaderReplicas", Int32).since(2).nullable().tagged(1).null_by_default(),
        array("lastKnownElr", Int32).since(2).nullable().tagged(2).null_by_default(),
    ]),
    message(4, "ConfigRecord", (0, 0)).flexible_since(0).of(&[
        field("resourceType", Int8), field("resourceName", String), field("name", String),
        field("value", String).nullable(),
    ]),
    message(5, "PartitionChangeRecord", (0, 2)).flexible_since(0).of(&[
        field("partitionId", Int32).default(-1), field("topicId", Uuid),
        array("isr", Int32).nullable().tagged(0).null_by_default(),
        field("leader", Int32).tagged(1).default(-2),
        array("replicas", Int32).nullable().tagged(2).null_by_default(),
        array("removingReplicas", Int32).nullable().tagged(3).null_by_default(),
        array("addingReplicas", Int32).nullable().tagged(4).null_by_default(),
        field("leaderRecoveryState", Int8).tagged(5).default(-1),
        array("directories", Uuid).since(1).nullable().tagged(8).null_by_default(),
        array("eligibleLeaderReplicas", Int32).since(2).nullable().tagged(6).null_by_default(),
        array("lastKnownElr", Int32).since(2).nullable().tagged(7).null_by_default(),
    ]),
    message(7, "FenceBrokerRecord", (0, 0)).flexible_since(0).of(&[field("id", Int32), field("epoch", Int64)]),
    message(8, "UnfenceBrokerRecord", (0, 0)).flexible_since(0).of(&[field("id", Int32), field("epoch", Int64)]),
    message(9, "RemoveTopicRecord", (0, 0)).flexible_since(0).of(&[field("topicId", Uuid)]),
    message(10, "DelegationTokenRecord", (0, 0)).flexible_since(0).of(&[
        field("owner", String), field("requester", String), array("renewers", String),
        field("issueTimestamp", Int64), field("maxTimestamp", Int64), field("expirationTimestamp", Int64),
        field("tokenId", String),
    ]),
    message(11, "UserScramCredentialRecord", (0, 0)).flexible_since(0).of(&[
        field("name", String), field("mechanism", Int8), field("salt", Bytes), field("storedKey", Bytes),
        field("serverKey", Bytes), field("iterations", Int32),
    ]),
    message(12, "FeatureLevelRecord", (0, 0)).flexible_since(0).of(&[field("name", String), field("featureLevel", Int16)]),
    message(14, "ClientQuotaRecord", (0, 0)).flexible_since(0).of(&[
        array("entity", Struct).of(&[
            field("entityType", String), field("entityName", String).nullable(),
        ]),
        field("key", String), field("value", Float64), field("remove", Bool),
    ]),
    message(15, "ProducerIdsRecord", (0, 0)).flexible_since(0).of(&[
        field("brokerId", Int32), field("brokerEpoch", Int64).default(-1), field("nextProducerId", Int64),
    ]),
    message(17, "BrokerRegistrationChangeRecord", (0, 3)).flexible_since(0).of(&[
        field("brokerId", Int32), field("brokerEpoch", Int64), field("fenced", Int8).tagged(0),
        field("inControlledShutdown", Int8).since(1).tagged(1), array("logDirs", Uuid).since(2).tagged(2),
        array("cordonedLogDirs", Uuid).since(3).nullable().tagged(3).null_by_default(),
    ]),
    message(18, "AccessControlEntryRecord", (0, 0)).flexible_since(0).of(&[
        field("id", Uuid), field("resourceType", Int8), field("resourceName", String),
        field("patternType", Int8), field("principal", String), field("host", String),
        field("operation", Int8), field("permissionType", Int8),
    ]),
    message(19, "RemoveAccessControlEntryRecord", (0, 0)).flexible_since(0).of(&[field("id", Uuid)]),
    message(20, "NoOpRecord", (0, 0)).flexible_since(0).of(&[]),
    message(21, "ZkMigrationStateRecord", (0, 0)).flexible_since(0).of(&[field("zkMigrationState", Int8)]),
    message(22, "RemoveUserScramCredentialRecord", (0, 0)).flexible_since(0).of(&[field("name", String), field("mechanism", Int8)]),
    message(23, "BeginTransactionRecord", (0, 0)).flexible_since(0).of(&[
        field("name", String).nullable().tagged(0).null_by_default(),
    ]),
    message(24, "EndTransactionRecord", (0, 0)).flexible_since(0).of(&[]),
    message(25, "AbortTransactionRecord", (0, 0)).flexible_since(0).of(&[
        field("reason", String).nullable().tagged(0).null_by_default(),
    ]),
    message(26, "RemoveDelegationTokenRecord", (0, 0)).flexible_since(0).of(&[field("tokenId", String)]),
    message(27, "RegisterControllerRecord", (0, 0)).flexible_since(0).of(&[
        field("controllerId", Int32), field("incarnationId", Uuid), field("zkMigrationReady", Bool),
        array("endPoints", Struct).of(&[
            field("name", String), field("host", String), field("port", Uint16),
            field("securityProtocol", Int16),
        ]),
        array("features", Struct).of(&[
            field("name", String), field("minSupportedVersion", Int16), field("maxSupportedVersion", Int16),
        ]),
    ]),
    message(28, "ClearElrRecord", (0, 0)).flexible_since(0).of(&[field("topicName", String)]),
    message(29, "UnregisterControllerRecord", (0, 0)).flexible_since(0).of(&[field("controllerId", Int32)]),
];

/// The keys of `__consumer_offsets`, by ascending api key.
#[rustfmt::skip]
pub static GROUP_KEYS: &[Message] = &[
    message(0, "LegacyOffsetCommitKey", (0, 0)).of(&[
        field("group", String).until(0), field("topic", String).until(0),
        field("partition", Int32).until(0),
    ]),
    message(1, "OffsetCommitKey", (0, 0)).of(&[
        field("group", String).until(0), field("topic", String).until(0),
        field("partition", Int32).until(0),
    ]),
    message(2, "GroupMetadataKey", (0, 0)).of(&[field("group", String).until(0)]),
    message(3, "ConsumerGroupMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(4, "ConsumerGroupPartitionMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(5, "ConsumerGroupMemberMetadataKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(6, "ConsumerGroupTargetAssignmentMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(7, "ConsumerGroupTargetAssignmentMemberKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(8, "ConsumerGroupCurrentMemberAssignmentKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(10, "ShareGroupMemberMetadataKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(11, "ShareGroupMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(12, "ShareGroupTargetAssignmentMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(13, "ShareGroupTargetAssignmentMemberKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(14, "ShareGroupCurrentMemberAssignmentKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(15, "ShareGroupStatePartitionMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(16, "ConsumerGroupRegularExpressionKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("regularExpression", String).until(0),
    ]),
    message(17, "StreamsGroupMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(19, "StreamsGroupMemberMetadataKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(20, "StreamsGroupTargetAssignmentMetadataKey", (0, 0)).of(&[field("groupId", String).until(0)]),
    message(21, "StreamsGroupTargetAssignmentMemberKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(22, "StreamsGroupCurrentMemberAssignmentKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("memberId", String).until(0),
    ]),
    message(23, "StreamsGroupTopologyKey", (0, 0)).of(&[field("groupId", String).until(0)]),
];

/// The values of `__consumer_offsets`, by ascending api key.
#[rustfmt::skip]
pub static GROUP_VALUES: &[Message] = &[
    message(0, "LegacyOffsetCommitValue", (0, 0)).of(&[
        field("offset", Int64).until(0), field("metadata", String).until(0),
        field("commitTimestamp", Int64).until(0),
    ]),
    message(1, "OffsetCommitValue", (0, 4)).flexible_since(4).of(&[
        field("offset", Int64), field("leaderEpoch", Int32).since(3).default(-1), field("metadata", String),
        field("commitTimestamp", Int64), field("expireTimestamp", Int64).since(1).until(1).default(-1),
        field("topicId", Uuid).since(4).tagged(0),
    ]),
    message(2, "GroupMetadataValue", (0, 4)).flexible_since(4).of(&[
        field("protocolType", String), field("generation", Int32), field("protocol", String).nullable(),
        field("leader", String).nullable(), field("currentStateTimestamp", Int64).since(2).default(-1),
        array("members", Struct).of(MEMBER_METADATA),
    ]),
    message(3, "ConsumerGroupMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("epoch", Int32), field("metadataHash", Int64).tagged(0),
    ]),
    message(4, "ConsumerGroupPartitionMetadataValue", (0, 0)).flexible_since(0).of(&[
        array("topics", Struct).of(&[
            field("topicId", Uuid), field("topicName", String), field("numPartitions", Int32),
            array("partitionMetadata", Struct).of(&[field("partition", Int32), array("racks", String)]),
        ]),
    ]),
    message(5, "ConsumerGroupMemberMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("instanceId", String).nullable(), field("rackId", String).nullable(),
        field("clientId", String), field("clientHost", String), array("subscribedTopicNames", String),
        field("subscribedTopicRegex", String).nullable(), field("rebalanceTimeoutMs", Int32).default(-1),
        field("serverAssignor", String).nullable(),
        field("classicMemberMetadata", Struct).nullable().tagged(0).of(&[
            field("sessionTimeoutMs", Int32),
            array("supportedProtocols", Struct).of(&[field("name", String), field("metadata", Bytes)]),
        ]),
    ]),
    message(6, "ConsumerGroupTargetAssignmentMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("assignmentEpoch", Int32), field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(7, "ConsumerGroupTargetAssignmentMemberValue", (0, 0)).flexible_since(0).of(&[
        array("topicPartitions", Struct).of(&[field("topicId", Uuid), array("partitions", Int32)]),
    ]),
    message(8, "ConsumerGroupCurrentMemberAssignmentValue", (0, 0)).flexible_since(0).of(&[
        field("memberEpoch", Int32), field("previousMemberEpoch", Int32), field("state", Int8),
        array("assignedPartitions", Struct).of(TOPIC_PARTITIONS),
        array("partitionsPendingRevocation", Struct).of(TOPIC_PARTITIONS),
    ]),
    message(10, "ShareGroupMemberMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("rackId", String).nullable(), field("clientId", String), field("clientHost", String),
        array("subscribedTopicNames", String),
    ]),
    message(11, "ShareGroupMetadataValue", (0, 0)).flexible_since(0).of(&[field("epoch", Int32), field("metadataHash", Int64)]),
    message(12, "ShareGroupTargetAssignmentMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("assignmentEpoch", Int32), field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(13, "ShareGroupTargetAssignmentMemberValue", (0, 0)).flexible_since(0).of(&[
        array("topicPartitions", Struct).of(&[field("topicId", Uuid), array("partitions", Int32)]),
    ]),
    message(14, "ShareGroupCurrentMemberAssignmentValue", (0, 0)).flexible_since(0).of(&[
        field("memberEpoch", Int32), field("previousMemberEpoch", Int32), field("state", Int8),
        array("assignedPartitions", Struct).of(OTHER_TOPIC_PARTITIONS),
    ]),
    message(15, "ShareGroupStatePartitionMetadataValue", (0, 0)).flexible_since(0).of(&[
        array("initializingTopics", Struct).of(TOPIC_PARTITIONS_INFO),
        array("initializedTopics", Struct).of(TOPIC_PARTITIONS_INFO),
        array("deletingTopics", Struct).of(TOPIC_INFO),
    ]),
    message(16, "ConsumerGroupRegularExpressionValue", (0, 0)).flexible_since(0).of(&[
        array("topics", String), field("version", Int64), field("timestamp", Int64),
    ]),
    message(17, "StreamsGroupMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("epoch", Int32), field("metadataHash", Int64),
        field("validatedTopologyEpoch", Int32).tagged(0).default(-1),
        array("lastAssignmentConfigs", Struct).nullable().tagged(1).of(LAST_ASSIGNMENT_CONFIG),
        field("storedDescriptionTopologyEpoch", Int32).tagged(2).default(-1),
        field("failedDescriptionTopologyEpoch", Int32).tagged(3).default(-1),
    ]),
    message(19, "StreamsGroupMemberMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("instanceId", String).nullable(), field("rackId", String).nullable(),
        field("clientId", String), field("clientHost", String),
        field("rebalanceTimeoutMs", Int32).default(-1), field("topologyEpoch", Int32),
        field("processId", String), field("userEndpoint", Struct).nullable().of(ENDPOINT),
        array("clientTags", Struct).of(KEY_VALUE),
    ]),
    message(20, "StreamsGroupTargetAssignmentMetadataValue", (0, 0)).flexible_since(0).of(&[
        field("assignmentEpoch", Int32), field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(21, "StreamsGroupTargetAssignmentMemberValue", (0, 0)).flexible_since(0).of(&[
        array("activeTasks", Struct).of(TASK_IDS), array("standbyTasks", Struct).of(TASK_IDS),
        array("warmupTasks", Struct).of(TASK_IDS),
    ]),
    message(22, "StreamsGroupCurrentMemberAssignmentValue", (0, 0)).flexible_since(0).of(&[
        field("memberEpoch", Int32), field("previousMemberEpoch", Int32), field("state", Int8),
        array("activeTasks", Struct).of(OTHER_TASK_IDS), array("standbyTasks", Struct).of(OTHER_TASK_IDS),
        array("warmupTasks", Struct).of(OTHER_TASK_IDS),
        array("activeTasksPendingRevocation", Struct).of(OTHER_TASK_IDS),
        array("standbyTasksPendingRevocation", Struct).of(OTHER_TASK_IDS),
        array("warmupTasksPendingRevocation", Struct).of(OTHER_TASK_IDS),
    ]),
    message(23, "StreamsGroupTopologyValue", (0, 0)).flexible_since(0).of(&[
        field("epoch", Int32),
        array("subtopologies", Struct).of(&[
            field("subtopologyId", String), array("sourceTopics", String), array("sourceTopicRegex", String),
            array("stateChangelogTopics", Struct).of(OTHER_TOPIC_INFO), array("repartitionSinkTopics", String),
            array("repartitionSourceTopics", Struct).of(OTHER_TOPIC_INFO),
            array("copartitionGroups", Struct).of(&[
                array("sourceTopics", Int16), array("sourceTopicRegex", Int16),
                array("repartitionSourceTopics", Int16),
            ]),
        ]),
    ]),
];

/// The keys of `__transaction_state`, by ascending api key.
#[rustfmt::skip]
pub static TRANSACTION_KEYS: &[Message] = &[
    message(0, "TransactionLogKey", (0, 0)).of(&[field("transactionalId", String).until(0)]),
];

/// The values of `__transaction_state`, by ascending api key.
#[rustfmt::skip]
pub static TRANSACTION_VALUES: &[Message] = &[
    message(0, "TransactionLogValue", (0, 1)).flexible_since(1).of(&[
        field("producerId", Int64), field("previousProducerId", Int64).since(1).tagged(0).default(-1),
        field("nextProducerId", Int64).since(1).tagged(1).default(-1), field("producerEpoch", Int16),
        field("nextProducerEpoch", Int16).since(1).tagged(3).default(-1),
        field("transactionTimeoutMs", Int32), field("transactionStatus", Int8),
        array("transactionPartitions", Struct).nullable().of(&[field("topic", String), array("partitionIds", Int32)]),
        field("transactionLastUpdateTimestampMs", Int64), field("transactionStartTimestampMs", Int64),
        field("clientTransactionVersion", Int16).since(1).tagged(2),
    ]),
];

/// The keys of `__share_group_state`, by ascending api key.
#[rustfmt::skip]
pub static SHARE_KEYS: &[Message] = &[
    message(0, "ShareSnapshotKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("topicId", Uuid).until(0),
        field("partition", Int32).until(0),
    ]),
    message(1, "ShareUpdateKey", (0, 0)).of(&[
        field("groupId", String).until(0), field("topicId", Uuid).until(0),
        field("partition", Int32).until(0),
    ]),
];

/// The values of `__share_group_state`, by ascending api key.
#[rustfmt::skip]
pub static SHARE_VALUES: &[Message] = &[
    message(0, "ShareSnapshotValue", (0, 0)).flexible_since(0).of(&[
        field("snapshotEpoch", Int32), field("stateEpoch", Int32), field("leaderEpoch", Int32),
        field("startOffset", Int64), field("deliveryCompleteCount", Int32).tagged(0).default(-1),
        field("createTimestamp", Int64), field("writeTimestamp", Int64),
        array("stateBatches", Struct).of(&[
            field("firstOffset", Int64), field("lastOffset", Int64), field("deliveryState", Int8),
            field("deliveryCount", Int16),
        ]),
    ]),
    message(1, "ShareUpdateValue", (0, 0)).flexible_since(0).of(&[
        field("snapshotEpoch", Int32), field("leaderEpoch", Int32), field("startOffset", Int64),
        field("deliveryCompleteCount", Int32).tagged(0).default(-1),
        array("stateBatches", Struct).of(&[
            field("firstOffset", Int64), field("lastOffset", Int64), field("deliveryState", Int8),
            field("deliveryCount", Int16),
        ]),
    ]),
];

#[rustfmt::skip]
pub static LEADER_CHANGE: Message = message(-1, "LeaderChangeMessage", (0, 1)).flexible_since(0).of(&[
    field("version", Int16), field("leaderId", Int32), array("voters", Struct).of(VOTER),
    array("grantingVoters", Struct).of(VOTER),
]);

#[rustfmt::skip]
pub static SNAPSHOT_HEADER: Message = message(-1, "SnapshotHeaderRecord", (0, 0)).flexible_since(0).of(&[
    field("version", Int16), field("lastContainedLogTimestamp", Int64),
]);

#[rustfmt::skip]
pub static SNAPSHOT_FOOTER: Message = message(-1, "SnapshotFooterRecord", (0, 0)).flexible_since(0).of(&[field("version", Int16)]);

#[rustfmt::skip]
pub static KRAFT_VERSION: Message = message(-1, "KRaftVersionRecord", (0, 0)).flexible_since(0).of(&[field("version", Int16), field("kRaftVersion", Int16)]);

#[rustfmt::skip]
pub static KRAFT_VOTERS: Message = message(-1, "VotersRecord", (0, 0)).flexible_since(0).of(&[
    field("version", Int16),
    array("voters", Struct).of(&[
        field("voterId", Int32), field("voterDirectoryId", Uuid),
        array("endpoints", Struct).of(&[
            field("name", String), field("host", String), field("port", Uint16),
        ]),
        field("kRaftVersionFeature", Struct).of(&[
            field("minSupportedVersion", Int16), field("maxSupportedVersion", Int16),
        ]),
    ]),
]);

#[rustfmt::skip]
pub static SUBSCRIPTION: Message = message(-1, "ConsumerProtocolSubscription", (0, 3)).of(&[
    array("topics", String), field("userData", Bytes).nullable(),
    array("ownedPartitions", Struct).since(1).of(&[
        field("topic", String).since(1), array("partitions", Int32).since(1),
    ]),
    field("generationId", Int32).since(2).default(-1), field("rackId", String).since(3).nullable(),
]);

#[rustfmt::skip]
pub static ASSIGNMENT: Message = message(-1, "ConsumerProtocolAssignment", (0, 3)).of(&[
    array("assignedPartitions", Struct).of(&[field("topic", String), array("partitions", Int32)]),
    field("userData", Bytes).nullable(),
]);

#[rustfmt::skip]
const MEMBER_METADATA: &[Field] = &[
    field("memberId", String), field("groupInstanceId", String).since(3).nullable(),
    field("clientId", String), field("clientHost", String),
    field("rebalanceTimeout", Int32).since(1).default(-1), field("sessionTimeout", Int32),
    field("subscription", Bytes), field("assignment", Bytes),
];

#[rustfmt::skip]
const TOPIC_PARTITIONS: &[Field] = &[
    field("topicId", Uuid), array("partitions", Int32),
    array("assignmentEpochs", Int32).nullable().tagged(0),
];

#[rustfmt::skip]
const OTHER_TOPIC_PARTITIONS: &[Field] = &[field("topicId", Uuid), array("partitions", Int32)];

#[rustfmt::skip]
const TOPIC_PARTITIONS_INFO: &[Field] = &[
    field("topicId", Uuid), field("topicName", String), array("partitions", Int32),
];

#[rustfmt::skip]
const TOPIC_INFO: &[Field] = &[field("topicId", Uuid), field("topicName", String)];

#[rustfmt::skip]
const LAST_ASSIGNMENT_CONFIG: &[Field] = &[field("key", String), field("value", String)];

#[rustfmt::skip]
const ENDPOINT: &[Field] = &[field("host", String), field("port", Uint16)];

#[rustfmt::skip]
const KEY_VALUE: &[Field] = &[field("key", String), field("value", String)];

#[rustfmt::skip]
const TASK_IDS: &[Field] = &[field("subtopologyId", String), array("partitions", Int32)];

#[rustfmt::skip]
const OTHER_TASK_IDS: &[Field] = &[
    field("subtopologyId", String), array("partitions", Int32),
    array("assignmentEpochs", Int32).nullable().tagged(0),
];

#[rustfmt::skip]
const TOPIC_CONFIG: &[Field] = &[field("key", String), field("value", String)];

#[rustfmt::skip]
const OTHER_TOPIC_INFO: &[Field] = &[
    field("name", String), field("partitions", Int32), field("replicationFactor", Int16),
    array("topicConfigs", Struct).of(TOPIC_CONFIG),
];

#[rustfmt::skip]
const VOTER: &[Field] = &[
    field("voterId", Int32), field("voterDirectoryId", Uuid).since(1),
];
