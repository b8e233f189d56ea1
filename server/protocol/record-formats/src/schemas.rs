// Written by generate.py from Kafka's message schemas; not edited by hand.
use super::schema::Default::*;
use super::schema::Kind::*;
use super::schema::{Field, Message, field, message};

/// Records of the metadata log, by api key.
pub static METADATA: &[Message] = &[
    message(0, "RegisterBrokerRecord", (0, 4)).of(&[
        field("brokerId", Int32),
        field("isMigratingZkBroker", Bool).since(2),
        field("incarnationId", Uuid),
        field("brokerEpoch", Int64),
        field("endPoints", Array(&Struct)).of(&[
            field("name", Text),
            field("host", Text),
            field("port", Uint16),
            field("securityProtocol", Int16),
        ]),
        field("features", Array(&Struct)).of(&[
            field("name", Text),
            field("minSupportedVersion", Int16),
            field("maxSupportedVersion", Int16),
        ]),
        field("rack", Text).nullable(),
        field("fenced", Bool),
        field("inControlledShutdown", Bool).since(1),
        field("logDirs", Array(&Uuid)).since(3).tagged(0),
        field("cordonedLogDirs", Array(&Uuid))
            .since(4)
            .nullable()
            .tagged(1)
            .default(Null),
    ]),
    message(1, "UnregisterBrokerRecord", (0, 0))
        .of(&[field("brokerId", Int32), field("brokerEpoch", Int64)]),
    message(2, "TopicRecord", (0, 0)).of(&[field("name", Text), field("topicId", Uuid)]),
    message(3, "PartitionRecord", (0, 2)).of(&[
        field("partitionId", Int32),
        field("topicId", Uuid),
        field("replicas", Array(&Int32)),
        field("isr", Array(&Int32)),
        field("removingReplicas", Array(&Int32)),
        field("addingReplicas", Array(&Int32)),
        field("leader", Int32),
        field("leaderRecoveryState", Int8).tagged(0),
        field("leaderEpoch", Int32),
        field("partitionEpoch", Int32),
        field("directories", Array(&Uuid)).since(1),
        field("eligibleLeaderReplicas", Array(&Int32))
            .since(2)
            .nullable()
            .tagged(1)
            .default(Null),
        field("lastKnownElr", Array(&Int32))
            .since(2)
            .nullable()
            .tagged(2)
            .default(Null),
    ]),
    message(4, "ConfigRecord", (0, 0)).of(&[
        field("resourceType", Int8),
        field("resourceName", Text),
        field("name", Text),
        field("value", Text).nullable(),
    ]),
    message(5, "PartitionChangeRecord", (0, 2)).of(&[
        field("partitionId", Int32),
        field("topicId", Uuid),
        field("isr", Array(&Int32))
            .nullable()
            .tagged(0)
            .default(Null),
        field("leader", Int32).tagged(1).default(Number(-2)),
        field("replicas", Array(&Int32))
            .nullable()
            .tagged(2)
            .default(Null),
        field("removingReplicas", Array(&Int32))
            .nullable()
            .tagged(3)
            .default(Null),
        field("addingReplicas", Array(&Int32))
            .nullable()
            .tagged(4)
            .default(Null),
        field("leaderRecoveryState", Int8)
            .tagged(5)
            .default(Number(-1)),
        field("directories", Array(&Uuid))
            .since(1)
            .nullable()
            .tagged(8)
            .default(Null),
        field("eligibleLeaderReplicas", Array(&Int32))
            .since(2)
            .nullable()
            .tagged(6)
            .default(Null),
        field("lastKnownElr", Array(&Int32))
            .since(2)
            .nullable()
            .tagged(7)
            .default(Null),
    ]),
    message(7, "FenceBrokerRecord", (0, 0)).of(&[field("id", Int32), field("epoch", Int64)]),
    message(8, "UnfenceBrokerRecord", (0, 0)).of(&[field("id", Int32), field("epoch", Int64)]),
    message(9, "RemoveTopicRecord", (0, 0)).of(&[field("topicId", Uuid)]),
    message(10, "DelegationTokenRecord", (0, 0)).of(&[
        field("owner", Text),
        field("requester", Text),
        field("renewers", Array(&Text)),
        field("issueTimestamp", Int64),
        field("maxTimestamp", Int64),
        field("expirationTimestamp", Int64),
        field("tokenId", Text),
    ]),
    message(11, "UserScramCredentialRecord", (0, 0)).of(&[
        field("name", Text),
        field("mechanism", Int8),
        field("salt", Binary),
        field("storedKey", Binary),
        field("serverKey", Binary),
        field("iterations", Int32),
    ]),
    message(12, "FeatureLevelRecord", (0, 0))
        .of(&[field("name", Text), field("featureLevel", Int16)]),
    message(14, "ClientQuotaRecord", (0, 0)).of(&[
        field("entity", Array(&Struct)).of(&[
            field("entityType", Text),
            field("entityName", Text).nullable(),
        ]),
        field("key", Text),
        field("value", Float64),
        field("remove", Bool),
    ]),
    message(15, "ProducerIdsRecord", (0, 0)).of(&[
        field("brokerId", Int32),
        field("brokerEpoch", Int64),
        field("nextProducerId", Int64),
    ]),
    message(17, "BrokerRegistrationChangeRecord", (0, 3)).of(&[
        field("brokerId", Int32),
        field("brokerEpoch", Int64),
        field("fenced", Int8).tagged(0),
        field("inControlledShutdown", Int8).since(1).tagged(1),
        field("logDirs", Array(&Uuid)).since(2).tagged(2),
        field("cordonedLogDirs", Array(&Uuid))
            .since(3)
            .nullable()
            .tagged(3)
            .default(Null),
    ]),
    message(18, "AccessControlEntryRecord", (0, 0)).of(&[
        field("id", Uuid),
        field("resourceType", Int8),
        field("resourceName", Text),
        field("patternType", Int8),
        field("principal", Text),
        field("host", Text),
        field("operation", Int8),
        field("permissionType", Int8),
    ]),
    message(19, "RemoveAccessControlEntryRecord", (0, 0)).of(&[field("id", Uuid)]),
    message(20, "NoOpRecord", (0, 0)).of(&[]),
    message(21, "ZkMigrationStateRecord", (0, 0)).of(&[field("zkMigrationState", Int8)]),
    message(22, "RemoveUserScramCredentialRecord", (0, 0))
        .of(&[field("name", Text), field("mechanism", Int8)]),
    message(23, "BeginTransactionRecord", (0, 0))
        .of(&[field("name", Text).nullable().tagged(0).default(Null)]),
    message(24, "EndTransactionRecord", (0, 0)).of(&[]),
    message(25, "AbortTransactionRecord", (0, 0))
        .of(&[field("reason", Text).nullable().tagged(0).default(Null)]),
    message(26, "RemoveDelegationTokenRecord", (0, 0)).of(&[field("tokenId", Text)]),
    message(27, "RegisterControllerRecord", (0, 0)).of(&[
        field("controllerId", Int32),
        field("incarnationId", Uuid),
        field("zkMigrationReady", Bool),
        field("endPoints", Array(&Struct)).of(&[
            field("name", Text),
            field("host", Text),
            field("port", Uint16),
            field("securityProtocol", Int16),
        ]),
        field("features", Array(&Struct)).of(&[
            field("name", Text),
            field("minSupportedVersion", Int16),
            field("maxSupportedVersion", Int16),
        ]),
    ]),
    message(28, "ClearElrRecord", (0, 0)).of(&[field("topicName", Text)]),
    message(29, "UnregisterControllerRecord", (0, 0)).of(&[field("controllerId", Int32)]),
];

/// Keys of `__consumer_offsets`.
pub static GROUP_KEYS: &[Message] = &[
    message(0, "LegacyOffsetCommitKey", (0, 0))
        .never_flexible()
        .of(&[
            field("group", Text),
            field("topic", Text),
            field("partition", Int32),
        ]),
    message(1, "OffsetCommitKey", (0, 0)).never_flexible().of(&[
        field("group", Text),
        field("topic", Text),
        field("partition", Int32),
    ]),
    message(2, "GroupMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("group", Text)]),
    message(3, "ConsumerGroupMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(4, "ConsumerGroupPartitionMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(5, "ConsumerGroupMemberMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(6, "ConsumerGroupTargetAssignmentMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(7, "ConsumerGroupTargetAssignmentMemberKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(8, "ConsumerGroupCurrentMemberAssignmentKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(10, "ShareGroupMemberMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(11, "ShareGroupMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(12, "ShareGroupTargetAssignmentMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(13, "ShareGroupTargetAssignmentMemberKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(14, "ShareGroupCurrentMemberAssignmentKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(15, "ShareGroupStatePartitionMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(16, "ConsumerGroupRegularExpressionKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("regularExpression", Text)]),
    message(17, "StreamsGroupMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(19, "StreamsGroupMemberMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(20, "StreamsGroupTargetAssignmentMetadataKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
    message(21, "StreamsGroupTargetAssignmentMemberKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(22, "StreamsGroupCurrentMemberAssignmentKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text), field("memberId", Text)]),
    message(23, "StreamsGroupTopologyKey", (0, 0))
        .never_flexible()
        .of(&[field("groupId", Text)]),
];

/// Values of `__consumer_offsets`.
pub static GROUP_VALUES: &[Message] = &[
    message(0, "LegacyOffsetCommitValue", (0, 0))
        .never_flexible()
        .of(&[
            field("offset", Int64),
            field("metadata", Text),
            field("commitTimestamp", Int64),
        ]),
    message(1, "OffsetCommitValue", (0, 4))
        .flexible_since(4)
        .of(&[
            field("offset", Int64),
            field("leaderEpoch", Int32).since(3),
            field("metadata", Text),
            field("commitTimestamp", Int64),
            field("expireTimestamp", Int64).since(1).until(1),
            field("topicId", Uuid).since(4).tagged(0),
        ]),
    message(2, "GroupMetadataValue", (0, 4))
        .flexible_since(4)
        .of(&[
            field("protocolType", Text),
            field("generation", Int32),
            field("protocol", Text).nullable(),
            field("leader", Text).nullable(),
            field("currentStateTimestamp", Int64).since(2),
            field("members", Array(&Struct)).of(MEMBER_METADATA),
        ]),
    message(3, "ConsumerGroupMetadataValue", (0, 0)).of(&[
        field("epoch", Int32),
        field("metadataHash", Int64).tagged(0),
    ]),
    message(4, "ConsumerGroupPartitionMetadataValue", (0, 0)).of(&[field(
        "topics",
        Array(&Struct),
    )
    .of(&[
        field("topicId", Uuid),
        field("topicName", Text),
        field("numPartitions", Int32),
        field("partitionMetadata", Array(&Struct))
            .of(&[field("partition", Int32), field("racks", Array(&Text))]),
    ])]),
    message(5, "ConsumerGroupMemberMetadataValue", (0, 0)).of(&[
        field("instanceId", Text).nullable(),
        field("rackId", Text).nullable(),
        field("clientId", Text),
        field("clientHost", Text),
        field("subscribedTopicNames", Array(&Text)),
        field("subscribedTopicRegex", Text).nullable(),
        field("rebalanceTimeoutMs", Int32),
        field("serverAssignor", Text).nullable(),
        field("classicMemberMetadata", Struct)
            .nullable()
            .tagged(0)
            .of(&[
                field("sessionTimeoutMs", Int32),
                field("supportedProtocols", Array(&Struct))
                    .of(&[field("name", Text), field("metadata", Binary)]),
            ]),
    ]),
    message(6, "ConsumerGroupTargetAssignmentMetadataValue", (0, 0)).of(&[
        field("assignmentEpoch", Int32),
        field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(7, "ConsumerGroupTargetAssignmentMemberValue", (0, 0)).of(&[field(
        "topicPartitions",
        Array(&Struct),
    )
    .of(&[field("topicId", Uuid), field("partitions", Array(&Int32))])]),
    message(8, "ConsumerGroupCurrentMemberAssignmentValue", (0, 0)).of(&[
        field("memberEpoch", Int32),
        field("previousMemberEpoch", Int32),
        field("state", Int8),
        field("assignedPartitions", Array(&Struct)).of(TOPIC_PARTITIONS),
        field("partitionsPendingRevocation", Array(&Struct)).of(TOPIC_PARTITIONS),
    ]),
    message(10, "ShareGroupMemberMetadataValue", (0, 0)).of(&[
        field("rackId", Text).nullable(),
        field("clientId", Text),
        field("clientHost", Text),
        field("subscribedTopicNames", Array(&Text)),
    ]),
    message(11, "ShareGroupMetadataValue", (0, 0))
        .of(&[field("epoch", Int32), field("metadataHash", Int64)]),
    message(12, "ShareGroupTargetAssignmentMetadataValue", (0, 0)).of(&[
        field("assignmentEpoch", Int32),
        field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(13, "ShareGroupTargetAssignmentMemberValue", (0, 0)).of(&[field(
        "topicPartitions",
        Array(&Struct),
    )
    .of(&[field("topicId", Uuid), field("partitions", Array(&Int32))])]),
    message(14, "ShareGroupCurrentMemberAssignmentValue", (0, 0)).of(&[
        field("memberEpoch", Int32),
        field("previousMemberEpoch", Int32),
        field("state", Int8),
        field("assignedPartitions", Array(&Struct)).of(OTHER_TOPIC_PARTITIONS),
    ]),
    message(15, "ShareGroupStatePartitionMetadataValue", (0, 0)).of(&[
        field("initializingTopics", Array(&Struct)).of(TOPIC_PARTITIONS_INFO),
        field("initializedTopics", Array(&Struct)).of(TOPIC_PARTITIONS_INFO),
        field("deletingTopics", Array(&Struct)).of(TOPIC_INFO),
    ]),
    message(16, "ConsumerGroupRegularExpressionValue", (0, 0)).of(&[
        field("topics", Array(&Text)),
        field("version", Int64),
        field("timestamp", Int64),
    ]),
    message(17, "StreamsGroupMetadataValue", (0, 0)).of(&[
        field("epoch", Int32),
        field("metadataHash", Int64),
        field("validatedTopologyEpoch", Int32)
            .tagged(0)
            .default(Number(-1)),
        field("lastAssignmentConfigs", Array(&Struct))
            .nullable()
            .tagged(1)
            .of(LAST_ASSIGNMENT_CONFIG),
        field("storedDescriptionTopologyEpoch", Int32)
            .tagged(2)
            .default(Number(-1)),
        field("failedDescriptionTopologyEpoch", Int32)
            .tagged(3)
            .default(Number(-1)),
    ]),
    message(19, "StreamsGroupMemberMetadataValue", (0, 0)).of(&[
        field("instanceId", Text).nullable(),
        field("rackId", Text).nullable(),
        field("clientId", Text),
        field("clientHost", Text),
        field("rebalanceTimeoutMs", Int32),
        field("topologyEpoch", Int32),
        field("processId", Text),
        field("userEndpoint", Struct).nullable().of(ENDPOINT),
        field("clientTags", Array(&Struct)).of(KEY_VALUE),
    ]),
    message(20, "StreamsGroupTargetAssignmentMetadataValue", (0, 0)).of(&[
        field("assignmentEpoch", Int32),
        field("assignmentTimestamp", Int64).tagged(0),
    ]),
    message(21, "StreamsGroupTargetAssignmentMemberValue", (0, 0)).of(&[
        field("activeTasks", Array(&Struct)).of(TASK_IDS),
        field("standbyTasks", Array(&Struct)).of(TASK_IDS),
        field("warmupTasks", Array(&Struct)).of(TASK_IDS),
    ]),
    message(22, "StreamsGroupCurrentMemberAssignmentValue", (0, 0)).of(&[
        field("memberEpoch", Int32),
        field("previousMemberEpoch", Int32),
        field("state", Int8),
        field("activeTasks", Array(&Struct)).of(OTHER_TASK_IDS),
        field("standbyTasks", Array(&Struct)).of(OTHER_TASK_IDS),
        field("warmupTasks", Array(&Struct)).of(OTHER_TASK_IDS),
        field("activeTasksPendingRevocation", Array(&Struct)).of(OTHER_TASK_IDS),
        field("standbyTasksPendingRevocation", Array(&Struct)).of(OTHER_TASK_IDS),
        field("warmupTasksPendingRevocation", Array(&Struct)).of(OTHER_TASK_IDS),
    ]),
    message(23, "StreamsGroupTopologyValue", (0, 0)).of(&[
        field("epoch", Int32),
        field("subtopologies", Array(&Struct)).of(&[
            field("subtopologyId", Text),
            field("sourceTopics", Array(&Text)),
            field("sourceTopicRegex", Array(&Text)),
            field("stateChangelogTopics", Array(&Struct)).of(OTHER_TOPIC_INFO),
            field("repartitionSinkTopics", Array(&Text)),
            field("repartitionSourceTopics", Array(&Struct)).of(OTHER_TOPIC_INFO),
            field("copartitionGroups", Array(&Struct)).of(&[
                field("sourceTopics", Array(&Int16)),
                field("sourceTopicRegex", Array(&Int16)),
                field("repartitionSourceTopics", Array(&Int16)),
            ]),
        ]),
    ]),
];

/// Keys of `__transaction_state`.
pub static TRANSACTION_KEYS: &[Message] = &[message(0, "TransactionLogKey", (0, 0))
    .never_flexible()
    .of(&[field("transactionalId", Text)])];

/// Values of `__transaction_state`.
pub static TRANSACTION_VALUES: &[Message] = &[message(0, "TransactionLogValue", (0, 1))
    .flexible_since(1)
    .of(&[
        field("producerId", Int64),
        field("previousProducerId", Int64)
            .since(1)
            .tagged(0)
            .default(Number(-1)),
        field("nextProducerId", Int64)
            .since(1)
            .tagged(1)
            .default(Number(-1)),
        field("producerEpoch", Int16),
        field("nextProducerEpoch", Int16)
            .since(1)
            .tagged(3)
            .default(Number(-1)),
        field("transactionTimeoutMs", Int32),
        field("transactionStatus", Int8),
        field("transactionPartitions", Array(&Struct))
            .nullable()
            .of(&[field("topic", Text), field("partitionIds", Array(&Int32))]),
        field("transactionLastUpdateTimestampMs", Int64),
        field("transactionStartTimestampMs", Int64),
        field("clientTransactionVersion", Int16).since(1).tagged(2),
    ])];

/// Keys of `__share_group_state`.
pub static SHARE_KEYS: &[Message] = &[
    message(0, "ShareSnapshotKey", (0, 0))
        .never_flexible()
        .of(&[
            field("groupId", Text),
            field("topicId", Uuid),
            field("partition", Int32),
        ]),
    message(1, "ShareUpdateKey", (0, 0)).never_flexible().of(&[
        field("groupId", Text),
        field("topicId", Uuid),
        field("partition", Int32),
    ]),
];

/// Values of `__share_group_state`.
pub static SHARE_VALUES: &[Message] = &[
    message(0, "ShareSnapshotValue", (0, 0)).of(&[
        field("snapshotEpoch", Int32),
        field("stateEpoch", Int32),
        field("leaderEpoch", Int32),
        field("startOffset", Int64),
        field("deliveryCompleteCount", Int32)
            .tagged(0)
            .default(Number(-1)),
        field("createTimestamp", Int64),
        field("writeTimestamp", Int64),
        field("stateBatches", Array(&Struct)).of(&[
            field("firstOffset", Int64),
            field("lastOffset", Int64),
            field("deliveryState", Int8),
            field("deliveryCount", Int16),
        ]),
    ]),
    message(1, "ShareUpdateValue", (0, 0)).of(&[
        field("snapshotEpoch", Int32),
        field("leaderEpoch", Int32),
        field("startOffset", Int64),
        field("deliveryCompleteCount", Int32)
            .tagged(0)
            .default(Number(-1)),
        field("stateBatches", Array(&Struct)).of(&[
            field("firstOffset", Int64),
            field("lastOffset", Int64),
            field("deliveryState", Int8),
            field("deliveryCount", Int16),
        ]),
    ]),
];

/// `LeaderChangeMessage`.
pub static LEADER_CHANGE: Message = message(-1, "LeaderChangeMessage", (0, 1)).of(&[
    field("version", Int16),
    field("leaderId", Int32),
    field("voters", Array(&Struct)).of(VOTER),
    field("grantingVoters", Array(&Struct)).of(VOTER),
]);

/// `SnapshotHeaderRecord`.
pub static SNAPSHOT_HEADER: Message = message(-1, "SnapshotHeaderRecord", (0, 0)).of(&[
    field("version", Int16),
    field("lastContainedLogTimestamp", Int64),
]);

/// `SnapshotFooterRecord`.
pub static SNAPSHOT_FOOTER: Message =
    message(-1, "SnapshotFooterRecord", (0, 0)).of(&[field("version", Int16)]);

/// `KRaftVersionRecord`.
pub static KRAFT_VERSION: Message = message(-1, "KRaftVersionRecord", (0, 0))
    .of(&[field("version", Int16), field("kRaftVersion", Int16)]);

/// `VotersRecord`.
pub static KRAFT_VOTERS: Message = message(-1, "VotersRecord", (0, 0)).of(&[
    field("version", Int16),
    field("voters", Array(&Struct)).of(&[
        field("voterId", Int32),
        field("voterDirectoryId", Uuid),
        field("endpoints", Array(&Struct)).of(&[
            field("name", Text),
            field("host", Text),
            field("port", Uint16),
        ]),
        field("kRaftVersionFeature", Struct).of(&[
            field("minSupportedVersion", Int16),
            field("maxSupportedVersion", Int16),
        ]),
    ]),
]);

/// `ConsumerProtocolSubscription`.
pub static SUBSCRIPTION: Message = message(-1, "ConsumerProtocolSubscription", (0, 3))
    .never_flexible()
    .of(&[
        field("topics", Array(&Text)),
        field("userData", Binary).nullable(),
        field("ownedPartitions", Array(&Struct)).since(1).of(&[
            field("topic", Text).since(1),
            field("partitions", Array(&Int32)).since(1),
        ]),
        field("generationId", Int32).since(2),
        field("rackId", Text).since(3).nullable(),
    ]);

/// `ConsumerProtocolAssignment`.
pub static ASSIGNMENT: Message = message(-1, "ConsumerProtocolAssignment", (0, 3))
    .never_flexible()
    .of(&[
        field("assignedPartitions", Array(&Struct))
            .of(&[field("topic", Text), field("partitions", Array(&Int32))]),
        field("userData", Binary).nullable(),
    ]);

const MEMBER_METADATA: &[Field] = &[
    field("memberId", Text),
    field("groupInstanceId", Text).since(3).nullable(),
    field("clientId", Text),
    field("clientHost", Text),
    field("rebalanceTimeout", Int32).since(1),
    field("sessionTimeout", Int32),
    field("subscription", Binary),
    field("assignment", Binary),
];

const TOPIC_PARTITIONS: &[Field] = &[
    field("topicId", Uuid),
    field("partitions", Array(&Int32)),
    field("assignmentEpochs", Array(&Int32))
        .nullable()
        .tagged(0),
];

const OTHER_TOPIC_PARTITIONS: &[Field] =
    &[field("topicId", Uuid), field("partitions", Array(&Int32))];

const TOPIC_PARTITIONS_INFO: &[Field] = &[
    field("topicId", Uuid),
    field("topicName", Text),
    field("partitions", Array(&Int32)),
];

const TOPIC_INFO: &[Field] = &[field("topicId", Uuid), field("topicName", Text)];

const LAST_ASSIGNMENT_CONFIG: &[Field] = &[field("key", Text), field("value", Text)];

const ENDPOINT: &[Field] = &[field("host", Text), field("port", Uint16)];

const KEY_VALUE: &[Field] = &[field("key", Text), field("value", Text)];

const TASK_IDS: &[Field] = &[
    field("subtopologyId", Text),
    field("partitions", Array(&Int32)),
];

const OTHER_TASK_IDS: &[Field] = &[
    field("subtopologyId", Text),
    field("partitions", Array(&Int32)),
    field("assignmentEpochs", Array(&Int32))
        .nullable()
        .tagged(0),
];

const TOPIC_CONFIG: &[Field] = &[field("key", Text), field("value", Text)];

const OTHER_TOPIC_INFO: &[Field] = &[
    field("name", Text),
    field("partitions", Int32),
    field("replicationFactor", Int16),
    field("topicConfigs", Array(&Struct)).of(TOPIC_CONFIG),
];

const VOTER: &[Field] = &[
    field("voterId", Int32),
    field("voterDirectoryId", Uuid).since(1),
];
