//! Keys that are parsed and described as in Apache Kafka, but whose feature does not exist here.
//!
//! To support a key, move it to the file of its group.

use super::table::table;

table! {
    not_supported_yet:
    NETWORK {
        "request.timeout.ms": Int = "30000" => "How long this broker waits for the response to a request of its own.";
        "socket.connection.setup.timeout.max.ms": Long = "30000" => "How long this broker waits for a connection to a peer at most.";
        "server.max.startup.time.ms": Long = "9223372036854775807", at_least(0).internal() => "How long the start may take.";
        "unstable.api.versions.enable": Boolean = "false", internal() => "Offers API versions that are still being developed.";
    }
    CLUSTER {
        "controller.quorum.auto.join.enable": Boolean = "false" => "Whether a controller joins the quorum by itself.";
        "controller.performance.sample.period.ms": Long = "60000", at_least(100).internal() => "How often the controller reports its performance.";
        "controller.performance.always.log.threshold.ms": Long = "2000", at_least(0).internal() => "Controller work that takes longer than this is logged.";
        "metadata.log.max.snapshot.interval.ms": Long = "3600000", at_least(0) => "Longest time between two metadata snapshots.";
        "metadata.max.retention.bytes": Long = "104857600" => "Size up to which metadata is kept.";
        "metadata.max.retention.ms": Long = "604800000" => "How long metadata is kept.";
        "metadata.max.idle.interval.ms": Int = "500", at_least(0) => "How often the controller writes a no-op record when nothing happens.";
        "internal.metadata.log.segment.bytes": Int, internal() => "Segment size of the metadata log, for tests of Apache Kafka.";
        "internal.metadata.max.batch.size.in.bytes": Int = "8388608", internal() => "Largest batch of the metadata log, for tests of Apache Kafka.";
        "internal.metadata.delete.delay.millis": Long = "60000", internal() => "Delay before metadata files are deleted, for tests of Apache Kafka.";
        "unstable.feature.versions.enable": Boolean = "false", internal() => "Offers feature versions that are still being developed.";
    }
    LOG {
        "cordoned.log.dirs": List = "", per_broker() => "Data directories that get no new partitions.";
        "num.replica.alter.log.dirs.threads": Int => "Threads that move replicas between directories.";
        "log.local.retention.bytes": Long = "-2", at_least(-2).cluster_wide().refused_unless_default() => "Size kept locally of a partition with remote storage; -2 takes `log.retention.bytes`.";
        "log.local.retention.ms": Long = "-2", at_least(-2).cluster_wide().refused_unless_default() => "Time records stay local with remote storage; -2 takes `log.retention.ms`.";
        "log.remote.copy.lag.bytes": Long = "-1", at_least(-1).cluster_wide().refused_unless_default() => "Bytes that stay uncopied to remote storage.";
        "log.remote.copy.lag.ms": Long = "0", at_least(-1).cluster_wide().refused_unless_default() => "Age that records must reach before they are copied to remote storage.";
    }
    TOPICS {
        "create.topic.policy.class.name": Class, refused_unless_default() => "Class that judges the creation of topics.";
        "alter.config.policy.class.name": Class, refused_unless_default() => "Class that judges changes of configurations.";
    }
    PRODUCERS {
        "transaction.two.phase.commit.enable": Boolean = "false" => "Whether transactions may be part of a two-phase commit elsewhere. Needs InitProducerId 6, which Apache Kafka 4.4 does not offer either.";
    }
    GROUPS {
        "group.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the group coordinator gathers writes; -1 adapts to the load.";
    }
    STREAMS_GROUPS {
        "group.streams.session.timeout.ms": Int = "45000", at_least(1) => "Session time-out of a member of a streams group.";
        "group.streams.min.session.timeout.ms": Int = "45000", at_least(1) => "Shortest session time-out a streams group may set.";
        "group.streams.max.session.timeout.ms": Int = "60000", at_least(1) => "Longest session time-out a streams group may set.";
        "group.streams.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval given to the members of streams groups.";
        "group.streams.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Shortest heartbeat interval a streams group may set.";
        "group.streams.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Longest heartbeat interval a streams group may set.";
        "group.streams.max.size": Int = "2147483647", at_least(1) => "Most members of one streams group.";
        "group.streams.num.standby.replicas": Int = "0", at_least(0) => "Standby replicas of each stateful task.";
        "group.streams.max.standby.replicas": Int = "2", at_least(0) => "Upper bound of a group's own number of standby replicas.";
        "group.streams.num.warmup.replicas": Int = "2", at_least(0).internal() => "Warm-up replicas of a streams group.";
        "group.streams.max.warmup.replicas": Int = "20", at_least(0).internal() => "Upper bound of a group's own number of warm-up replicas.";
        "group.streams.initial.rebalance.delay.ms": Int = "3000", at_least(0) => "How long the first assignment of a streams group waits for more members.";
        "group.streams.acceptable.recovery.lag": Long = "10000", at_least(0).internal() => "Lag up to which a task counts as caught up.";
        "group.streams.assignors": List = "sticky" => "Assignors of streams groups.";
        "group.streams.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Shortest time between two assignments of a streams group.";
        "group.streams.min.assignment.interval.ms": Int = "0", at_least(0) => "Lower bound of a group's own assignment interval.";
        "group.streams.max.assignment.interval.ms": Int = "15000", at_least(0) => "Upper bound of a group's own assignment interval.";
        "group.streams.assignor.offload.enable": Boolean = "true", cluster_wide().internal() => "Whether assignments are worked out on a background thread.";
        "group.streams.rack.aware.assignment.tags": List = "" => "Client tags over which standby replicas are spread.";
        "group.streams.task.offset.interval.ms": Int = "60000", at_least(1).internal() => "How often members report the offsets of their tasks.";
        "group.streams.min.task.offset.interval.ms": Int = "15000", at_least(1).internal() => "Lower bound of a group's own task offset interval.";
        "group.streams.topology.description.plugin.class": Class => "Class that describes topologies.";
    }
    SHARE_GROUPS {
        "group.share.session.timeout.ms": Int = "45000", at_least(1) => "Session time-out of a member of a share group.";
        "group.share.min.session.timeout.ms": Int = "45000", at_least(1) => "Shortest session time-out a share group may set.";
        "group.share.max.session.timeout.ms": Int = "60000", at_least(1) => "Longest session time-out a share group may set.";
        "group.share.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval given to the members of share groups.";
        "group.share.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Shortest heartbeat interval a share group may set.";
        "group.share.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Longest heartbeat interval a share group may set.";
        "group.share.max.size": Int = "200", between(1, 1000) => "Most members of one share group.";
        "group.share.max.share.sessions": Int = "2000", at_least(1) => "Share sessions of a broker.";
        "group.share.delivery.count.limit": Int = "5", between(2, 10) => "Times a record is delivered before it is given up.";
        "group.share.min.delivery.count.limit": Int = "2", between(2, 5) => "Lower bound of a group's own delivery limit.";
        "group.share.max.delivery.count.limit": Int = "10", between(5, 25) => "Upper bound of a group's own delivery limit.";
        "group.share.record.lock.duration.ms": Int = "30000", between(1000, 3600000) => "How long a delivered record is locked for its consumer.";
        "group.share.min.record.lock.duration.ms": Int = "15000", between(1000, 30000) => "Lower bound of a group's own lock time.";
        "group.share.max.record.lock.duration.ms": Int = "60000", between(30000, 3600000) => "Upper bound of a group's own lock time.";
        "group.share.partition.max.record.locks": Int = "2000", between(100, 10000) => "Records of a partition that may be locked at the same time.";
        "group.share.min.partition.max.record.locks": Int = "100", between(100, 2000) => "Lower bound of a group's own number of locks.";
        "group.share.max.partition.max.record.locks": Int = "4000", between(2000, 10000) => "Upper bound of a group's own number of locks.";
        "group.share.assignors": List = "simple" => "Assignors of share groups.";
        "group.share.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Shortest time between two assignments of a share group.";
        "group.share.min.assignment.interval.ms": Int = "0", at_least(0) => "Lower bound of a group's own assignment interval.";
        "group.share.max.assignment.interval.ms": Int = "15000", at_least(0) => "Upper bound of a group's own assignment interval.";
        "group.share.assignor.offload.enable": Boolean = "true", cluster_wide().internal() => "Whether assignments are worked out on a background thread.";
        "group.share.initialize.retry.interval.ms": Int = "30000", at_least(1).internal() => "How long a failed set-up of a share partition waits before its next try.";
        "group.share.persister.class.name": Text = "org.apache.kafka.server.share.persister.DefaultStatePersister", internal() => "Class that stores the state of share groups.";
        "group.share.dlq.manager.class.name": Text = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", internal() => "Class that writes to dead-letter topics.";
        "errors.deadletterqueue.auto.create.topics.enable": Boolean = "false", cluster_wide() => "Whether dead-letter topics of share groups are made when missing.";
        "errors.deadletterqueue.topic.name.prefix": Text = "dlq.", cluster_wide() => "Prefix that names of dead-letter topics must have.";
        "share.coordinator.state.topic.num.partitions": Int = "50", at_least(1) => "Partitions of `__share_group_state`.";
        "share.coordinator.state.topic.replication.factor": Short = "3", default_here("1").at_least(1) => "Replicas of `__share_group_state`.";
        "share.coordinator.state.topic.min.isr": Short = "2", default_here("1").at_least(1) => "min.insync.replicas of `__share_group_state`.";
        "share.coordinator.state.topic.segment.bytes": Int = "104857600", at_least(1) => "Segment size of `__share_group_state`.";
        "share.coordinator.state.topic.compression.codec": Int = "0" => "Codec of the batches in `__share_group_state`.";
        "share.coordinator.state.topic.prune.interval.ms": Int = "300000", at_least(1).internal() => "How often superseded records of `__share_group_state` are removed.";
        "share.coordinator.snapshot.update.records.per.snapshot": Int = "500", between(0, 500) => "Updates of share state between two snapshots.";
        "share.coordinator.cold.partition.snapshot.interval.ms": Int = "300000", at_least(1).internal() => "How often share state without updates gets a snapshot.";
        "share.coordinator.write.timeout.ms": Int = "5000", at_least(1) => "How long a write of share state may wait for its replicas.";
        "share.coordinator.load.buffer.size": Int = "5242880", at_least(1) => "Bytes read at a time when share state is loaded.";
        "share.coordinator.threads": Int = "1", at_least(1) => "Threads of the share coordinator.";
        "share.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the share coordinator gathers writes; -1 adapts to the load.";
        "share.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524288).cluster_wide() => "Buffer the share coordinator keeps for its next write.";
        "share.fetch.purgatory.purge.interval.requests": Int = "1000" => "How often finished share fetches are cleared from the purgatory.";
    }
    METRICS {
        "metric.reporters": List = "org.apache.kafka.common.metrics.JmxReporter", cluster_wide() => "Classes that report metrics.";
        "kafka.metrics.reporters": List = "" => "Classes that report the older metrics.";
        "kafka.metrics.polling.interval.secs": Int = "10", at_least(1) => "How often the older reporters are called.";
        "telemetry.max.bytes": Int = "1048576", at_least(1) => "Largest set of metrics a client may push.";
    }
    QUOTAS {
        "alter.log.dirs.replication.quota.window.num": Int = "11", at_least(1) => "Samples kept for the quota on moves between directories.";
        "alter.log.dirs.replication.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for the quota on moves between directories.";
        "client.quota.callback.class": Class, refused_unless_default() => "Class that decides on client quotas.";
    }
    REMOTE {
        "remote.log.storage.system.enable": Boolean = "false", refused_unless_default() => "Whether closed segments move to remote storage.";
        "remote.fetch.max.wait.ms": Int = "500", at_least(1).cluster_wide() => "How long a fetch may wait for remote storage.";
        "remote.list.offsets.request.timeout.ms": Long = "30000", at_least(1).cluster_wide() => "How long a look-up by timestamp may wait for remote storage.";
        "remote.log.index.file.cache.total.size.bytes": Long = "1073741824", at_least(1).cluster_wide() => "Disk space for cached remote indexes.";
        "remote.log.index.file.cache.ttl.ms": Long = "900000", at_least(-1).internal() => "How long an unused remote index stays cached.";
        "remote.log.manager.copier.thread.pool.size": Int = "10", at_least(1).cluster_wide() => "Threads that copy segments to remote storage.";
        "remote.log.manager.copy.max.bytes.per.second": Long = "9223372036854775807", at_least(1).cluster_wide() => "Bytes a second copied to remote storage.";
        "remote.log.manager.copy.quota.window.num": Int = "11", at_least(1) => "Samples kept for that quota.";
        "remote.log.manager.copy.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for that quota.";
        "remote.log.manager.expiration.thread.pool.size": Int = "10", at_least(1).cluster_wide() => "Threads that delete expired remote segments.";
        "remote.log.manager.fetch.max.bytes.per.second": Long = "9223372036854775807", at_least(1).cluster_wide() => "Bytes a second read from remote storage.";
        "remote.log.manager.fetch.quota.window.num": Int = "11", at_least(1) => "Samples kept for that quota.";
        "remote.log.manager.fetch.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for that quota.";
        "remote.log.manager.follower.thread.pool.size": Int = "2", at_least(1).cluster_wide() => "Threads of followers that read the highest remote offset.";
        "remote.log.manager.task.interval.ms": Long = "30000", at_least(1) => "How often remote storage is worked on.";
        "remote.log.manager.task.retry.backoff.ms": Long = "500", at_least(1).internal() => "First wait before failed remote work is tried again.";
        "remote.log.manager.task.retry.backoff.max.ms": Long = "30000", at_least(1).internal() => "Longest wait before failed remote work is tried again.";
        "remote.log.manager.task.retry.jitter": Double = "0.2", between_real(0.0, 0.5).internal() => "Random share of that wait.";
        "remote.log.manager.thread.pool.size": Int = "2", at_least(1) => "Older name of `remote.log.manager.follower.thread.pool.size`.";
        "remote.log.metadata.custom.metadata.max.bytes": Int = "128", at_least(0) => "Largest custom metadata of a remote segment.";
        "remote.log.metadata.manager.class.name": Text = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", not_empty() => "Class that keeps the metadata of remote segments.";
        "remote.log.metadata.manager.class.path": Text => "Where that class is found.";
        "remote.log.metadata.manager.impl.prefix": Text = "rlmm.config.", not_empty() => "Prefix of that class's own keys.";
        "remote.log.metadata.manager.listener.name": Text, not_empty() => "Listener that class connects to.";
        "remote.log.reader.max.pending.tasks": Int = "100", at_least(1) => "Reads from remote storage that may wait.";
        "remote.log.reader.threads": Int = "10", at_least(1).cluster_wide() => "Threads that read from remote storage.";
        "remote.log.storage.manager.class.name": Text, not_empty() => "Class that stores remote segments.";
        "remote.log.storage.manager.class.path": Text => "Where that class is found.";
        "remote.log.storage.manager.impl.prefix": Text = "rsm.config.", not_empty() => "Prefix of that class's own keys.";
        "follower.fetch.last.tiered.offset.enable": Boolean = "false", cluster_wide() => "Whether an empty follower begins after the last remote offset.";
    }
    SECURITY {
        "principal.builder.class": Class = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", per_broker().refused_unless_default() => "Class that turns a login into a principal.";
        "security.providers": Text, refused_unless_default() => "Classes that add security algorithms.";
    }
}
