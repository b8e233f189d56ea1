//! Every broker setting, declared once. Its field, its documentation and its checks follow from its row:
//!
//! ```text
//! "name" as field: Type = "default", options => "documentation", requires |number| condition, "what is expected";
//! ```
//!
//! * `as field` gives `BrokerConfig` that field, an `Option` if the key has no default. A key without one is read by the
//!   code that builds a larger value from it, such as the listeners. So is a new key: `BrokerConfig` is released, and
//!   another public field would break the programs that construct it.
//! * The options are methods of `ConfigKey`: the allowed values, when the key may change, Kafka's default if it differs.
//! * `requires` checks the number that is in effect. It is for limits that Apache Kafka does not document as a range.
//! * Keys under `not_supported_yet` are parsed and described as in Apache Kafka, but their feature does not exist here.

use super::table::settings;

/// The replica selector under which consumers read from the leader, as without one.
const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";
/// The replica selector that sends consumers to a replica of their rack.
pub(crate) const RACK_AWARE_REPLICA_SELECTOR: &str =
    "org.apache.kafka.common.replica.RackAwareReplicaSelector";
const NO_KERBEROS: &str = "GSSAPI is not served";

settings! {
    "Sockets and listeners":
    active {
        "listeners": List = "PLAINTEXT://127.0.0.1:9092", in_kafka(Some("PLAINTEXT://:9092")).per_broker() => "Addresses to listen on, as NAME://host:port. An empty host means every interface, port 0 a free port.";
        "advertised.listeners": List => "Addresses given to clients, as NAME://host:port. Default: those of `listeners`.";
        "listener.security.protocol.map": Text = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", per_broker() => "Security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.";
        "inter.broker.listener.name": Text => "Name of the listener that brokers use among themselves.";
        "security.inter.broker.protocol": Text = "PLAINTEXT", one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]) => "Protocol of the listener that brokers use among themselves; excludes `inter.broker.listener.name`.";
        "socket.request.max.bytes" as socket_request_max_bytes: Int = "104857600", at_least(1) => "Largest request that is read; a longer one closes the connection.";
        "socket.send.buffer.bytes" as socket_send_buffer_bytes: Int = "-1", in_kafka(Some("102400")).between(1, 2_147_483_647).or_minus_one() => "SO_SNDBUF of accepted connections; -1 leaves it to the operating system.";
        "socket.receive.buffer.bytes" as socket_receive_buffer_bytes: Int = "-1", in_kafka(Some("102400")).between(1, 2_147_483_647).or_minus_one() => "SO_RCVBUF of accepted connections; -1 leaves it to the operating system.";
        "socket.listen.backlog.size" as socket_listen_backlog_size: Int = "50", at_least(1) => "Connections the kernel may queue before they are accepted.";
        "connections.max.idle.ms" as connections_max_idle_ms: Long = "600000" => "A connection without a request for this long is closed.";
        "max.connections" as max_connections: Int = "2147483647", at_least(0).cluster_wide() => "Connections the broker holds open at the same time. Also for one listener.";
        "max.connections.per.ip" as max_connections_per_ip: Int = "2147483647", at_least(0).cluster_wide() => "Connections one client address may hold open.";
        "max.connections.per.ip.overrides": Text = "", cluster_wide() => "Other limits for single addresses, as host:count,host:count.";
        "num.network.threads": Int = "3", at_least(1).cluster_wide().no_counterpart("one worker a core does both network and request work") => "Threads that read requests and write responses.";
        "num.io.threads": Int = "8", at_least(1).cluster_wide().no_counterpart("one worker a core does both network and request work") => "Threads that process requests.";
        "queued.max.requests": Int = "500", at_least(1).no_counterpart("each connection has its own bound") => "Requests that may wait before the network threads stop reading.";
        "socket.connection.setup.timeout.ms" as socket_connection_setup_timeout_ms: Long = "10000" => "How long this broker waits for a connection to a peer at first.";
        "background.threads": Int = "10", at_least(1).cluster_wide().no_counterpart("background work runs on the shared runtime") => "Threads for background work.";
        "max.connection.creation.rate" as max_connection_creation_rate: Int = "2147483647", at_least(0).cluster_wide() => "New connections a second; above that, accepting pauses. Also for one listener.";
        "queued.max.request.bytes" as queued_max_request_bytes: Long = "-1" => "Bytes that requests may hold together while they arrive and are handled; further ones are not read meanwhile. -1 for a quarter of the memory.";
        "queued.max.waiting.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the requests that wait for their response; above it, fetches are answered early. -1 for an eighth of the memory. Highwater's own key.";
        "queued.max.response.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the responses that clients have not read yet, without their records. -1 for an eighth of the memory. Highwater's own key.";
        "fetch.sessions.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of all fetch sessions. -1 for a sixteenth of the memory. Highwater's own key.";
        "share.sessions.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of all share sessions and of the share partitions that they fetch from. -1 for an eighth of the memory. Highwater's own key.";
        "coordinator.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the groups, offsets, transactional ids and share state that this broker coordinates. -1 for no limit but that of the process. Highwater's own key.";
        "producer.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of what the partitions know of idempotent producers. -1 for no limit but that of the process. Highwater's own key.";
        "metadata.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the topics, settings, ACLs, quotas and credentials at the active controller, with its own replicas. -1 for a third of the memory. Highwater's own key.";
        "decompression.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the windows through which compressed records are read. -1 for an eighth of the memory. Highwater's own key.";
        "http.max.response.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory of the console's answers that are being sent, and the largest download. Scrapes have a quarter as much. -1 for an eighth of the memory. Highwater's own key.";
        "connection.failed.authentication.delay.ms" as connection_failed_authentication_delay_ms: Int = "100", at_least(0) => "Delay before a connection is closed that failed to log in.";
        "connections.max.reauth.ms": Long = "0" => "Longest life of a login before the client must log in again; 0 for no limit. Also for one listener and mechanism.";
        "connections.max.login.ms" as connections_max_login_ms: Long = "10000", at_least(1) => "Time that a connection has for the TLS handshake, and for each step of the SASL login. Not in Apache Kafka.";
        "max.connections.before.login" as max_connections_before_login: Int = "2147483647", at_least(1) => "Connections of one listener that may be amid TLS or SASL; further ones wait. The default follows the memory. Not in Apache Kafka.";
    }
    not_supported_yet {
        "request.timeout.ms": Int = "30000" => "How long this broker waits for the response to a request of its own.";
        "socket.connection.setup.timeout.max.ms": Long = "30000" => "How long this broker waits for a connection to a peer at most.";
        "server.max.startup.time.ms": Long = "9223372036854775807", at_least(0).internal() => "How long the start may take.";
        "unstable.api.versions.enable": Boolean = "false", internal() => "Offers API versions that are still being developed.";
    }

    "Node, cluster and metadata log":
    active {
        "node.id" as node_id: Int = "1", in_kafka(None).at_least(0) => "Id of this node in its cluster.";
        "broker.id": Int = "-1" => "Older name of `node.id`; when both are set they must agree.";
        "process.roles": List = "broker,controller", in_kafka(None).list_of(&["broker", "controller"]) => "Roles of this process: `broker` hosts partitions and serves clients, `controller` votes in the quorum that keeps the metadata.";
        "controller.listener.names": List = "", in_kafka(None) => "Listeners of the controller, by name. A node with the controller role opens them (they are in its `listeners`); a single node needs none, a broker only names them.";
        "controller.quorum.voters": List = "" => "Controllers of the quorum as id@host:port, the same on every node. Without it a node with the controller role is the only one.";
        "controller.quorum.bootstrap.servers": List = "" => "Addresses by which a node finds the controllers when it does not know `controller.quorum.voters`.";
        "controller.quorum.election.timeout.ms" as controller_quorum_election_timeout_ms: Int = "1000", at_least(0) => "The most that a controller waits for votes before it asks for them again.";
        "controller.quorum.election.backoff.max.ms": Int = "1000", at_least(0).no_counterpart("each controller draws its own time-outs for elections") => "Longest wait between two elections.";
        "controller.quorum.fetch.timeout.ms" as controller_quorum_fetch_timeout_ms: Int = "2000", at_least(0) => "Without word from the leader for half of this time, or for controller.quorum.election.timeout.ms if that is shorter, the controllers elect another; without word from a majority for so long, a leader decides nothing any more.";
        "controller.quorum.fetch.max.bytes" as controller_quorum_fetch_max_bytes: Int = "1048576", at_least(1) => "Bytes a controller asks for in one fetch.";
        "controller.quorum.fetch.snapshot.max.bytes" as controller_quorum_fetch_snapshot_max_bytes: Int = "1048576", at_least(1) => "Bytes of a snapshot in one response.";
        "controller.quorum.request.timeout.ms" as controller_quorum_request_timeout_ms: Int = "2000", at_least(0) => "How long a controller waits for a response; of another voter not longer than it takes to elect another leader.";
        "controller.quorum.retry.backoff.ms" as controller_quorum_retry_backoff_ms: Int = "20", at_least(0) => "How long a controller rests that could not reach another, at first.";
        "controller.quorum.append.linger.ms": Int = "25", at_least(0).no_counterpart("writes that arrive during a sync share the next one") => "How long the leader gathers writes before it forces them to disk.";
        "controller.socket.timeout.ms" as controller_socket_timeout_ms: Int = "30000" => "How long the controller waits for a broker.";
        "broker.heartbeat.interval.ms" as broker_heartbeat_interval_ms: Int = "2000" => "How often a broker tells the controller that it lives.";
        "broker.session.timeout.ms" as broker_session_timeout_ms: Int = "9000", at_least(1) => "A broker without a heartbeat for this long is fenced.";
        "initial.broker.registration.timeout.ms" as initial_broker_registration_timeout_ms: Int = "60000" => "How long a broker tries to register at start.";
        "metadata.log.dir" as metadata_log_dir: Text => "Directory of the metadata log; the first of `log.dirs` when absent.";
        "metadata.log.segment.bytes" as metadata_log_segment_bytes: Int = "1073741824", at_least(8388608) => "Size at which a segment of the metadata log is closed.";
        "metadata.log.segment.ms" as metadata_log_segment_ms: Long = "604800000" => "Age at which a segment of the metadata log is closed.";
        "metadata.log.max.record.bytes.between.snapshots" as metadata_log_max_record_bytes_between_snapshots: Long = "20971520", at_least(1) => "Bytes of metadata records after which a snapshot is taken.";
        "config.providers": List = "" => "Names of the providers that replace `${name:[path:]key}` in values at start.";
    }
    not_supported_yet {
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

    "Logs: directories, segments, retention, cleaning":
    active {
        "log.dirs": List => "Directories that hold the data; more than one is separated by commas.";
        "log.dir": List = "./highwater-data", in_kafka(Some("/tmp/kafka-logs")) => "Directory that holds the data; used when `log.dirs` is absent.";
        "cordoned.log.dirs": List = "", per_broker() => "Those of `log.dirs` that get no new replicas, or `*` for all.";
        "log.dir.failure.timeout.ms" as log_dir_failure_timeout_ms: Long = "30000", at_least(1) => "A broker stops if it cannot report a failed log to the controller for this long.";
        "log.reserve.ahead.bytes" as log_reserve_ahead_bytes: Int = "16777216", at_least(0) => "The most disk space that is reserved ahead of a busy partition's appends; 0 for none.";
        "log.writeback.bytes" as log_writeback_bytes: Int = "1048576", at_least(0) => "Appended bytes go to the disk in pieces of this size; 0 leaves it to the system.";
        "log.recovery.mark.bytes" as log_recovery_mark_bytes: Int = "1048576", at_least(0) => "About how much of a partition is checked after the broker was killed. A partition is flushed in the background after 64 times as much. 0 turns both off.";
        "log.segment.bytes": Int = "1073741824", at_least(1048576).cluster_wide() => "Size at which a segment file is closed and the next one begun.";
        "log.roll.ms": Long, cluster_wide() => "Age at which a segment is closed even when it is not full.",
            requires |ms| ms >= 1, "at least 1 is expected";
        "log.roll.hours": Int = "168", at_least(1) => "As `log.roll.ms`, in hours; used when that is absent.";
        "log.roll.jitter.ms": Long, cluster_wide() => "Random time taken off `log.roll.ms`, so that not all segments roll at once.",
            requires |ms| ms >= 0, "at least 0 is expected";
        "log.roll.jitter.hours": Int = "0", at_least(0) => "As `log.roll.jitter.ms`, in hours; used when that is absent.";
        "log.index.size.max.bytes": Int = "10485760", at_least(4).cluster_wide() => "Largest size of an offset or time index.";
        "log.index.interval.bytes": Int = "4096", at_least(0).cluster_wide() => "Bytes of records between two index entries.";
        "log.preallocate": Boolean = "false", cluster_wide() => "Reserve the whole file when a segment is begun.";
        "log.retention.ms": Long, cluster_wide() => "How long records are kept; -1 for ever.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for ever, is expected";
        "log.retention.minutes": Int => "As `log.retention.ms`, in minutes; used when that is absent.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for ever, is expected";
        "log.retention.hours": Int = "168" => "As `log.retention.ms`, in hours; used when neither of the others is set.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for ever, is expected";
        "log.retention.bytes": Long = "-1", cluster_wide() => "Size up to which a partition is kept; -1 without limit.";
        "log.retention.check.interval.ms" as log_retention_check_interval_ms: Long = "300000", at_least(1) => "How often retention is checked.";
        "log.cleanup.policy": List = "delete", list_of(&["compact", "delete"]).cluster_wide() => "What happens to old records: delete, compact, or both.";
        "log.segment.delete.delay.ms": Long = "60000", at_least(0).cluster_wide() => "How long a deleted file stays on disk under its `.deleted` name.";
        "log.flush.interval.messages": Long = "9223372036854775807", at_least(1).cluster_wide() => "Records after which a partition is forced to disk.";
        "log.flush.interval.ms": Long, cluster_wide() => "Time after which a partition's records are forced to disk.",
            requires |ms| ms >= 0, "at least 0 is expected";
        "log.flush.scheduler.interval.ms" as log_flush_scheduler_interval_ms: Long = "9223372036854775807" => "How often `log.flush.interval.ms` is checked; its value also serves when that is absent.";
        "log.flush.offset.checkpoint.interval.ms" as log_flush_offset_checkpoint_interval_ms: Int = "60000", at_least(0) => "How often the recovery points are written down.";
        "log.flush.start.offset.checkpoint.interval.ms" as log_flush_start_offset_checkpoint_interval_ms: Int = "60000", at_least(0) => "How often the log start offsets are written down.";
        "log.initial.task.delay.ms" as log_initial_task_delay_ms: Long = "30000", at_least(0).internal() => "How long after the start the periodic log tasks wait before their first run.";
        "log.message.timestamp.type": Text = "CreateTime", one_of(&["CreateTime", "LogAppendTime"]).cluster_wide() => "Whether a record's timestamp is the producer's or the time of the append.";
        "log.message.timestamp.before.max.ms": Long = "9223372036854775807", at_least(0).cluster_wide() => "How far in the past a producer's timestamp may lie.";
        "log.message.timestamp.after.max.ms": Long = "3600000", at_least(0).cluster_wide() => "How far in the future a producer's timestamp may lie.";
        "log.cleaner.enable" as log_cleaner_enable: Boolean = "true" => "Whether compacted topics are cleaned at all.";
        "log.cleaner.threads": Int = "1", at_least(0).cluster_wide() => "Logs that are compacted at a time; 0 for none. They share `log.cleaner.dedupe.buffer.size` and `log.cleaner.io.max.bytes.per.second`.";
        "log.cleaner.dedupe.buffer.size" as log_cleaner_dedupe_buffer_size: Long = "134217728", cluster_wide() => "Memory for the map of keys during cleaning. The default is at most an eighth of the memory limit.",
            requires |bytes| bytes >= 1 << 20, "at least 1048576 is expected";
        "log.cleaner.io.buffer.size": Int = "524288", at_least(0).cluster_wide().no_counterpart("segments are read through the page cache") => "Memory for the cleaner's input and output.";
        "log.cleaner.io.buffer.load.factor": Double = "0.9", cluster_wide().no_counterpart("the map of keys is filled up to its size") => "How full the map of keys may become.";
        "log.cleaner.io.max.bytes.per.second" as log_cleaner_io_max_bytes_per_second: Double = "1.7976931348623157E308", at_least(1).cluster_wide() => "Limit on what the cleaner reads and writes.";
        "log.cleaner.backoff.ms" as log_cleaner_backoff_ms: Long = "15000", at_least(0).cluster_wide() => "How long the cleaner rests when there is nothing to clean.";
        "log.cleaner.min.cleanable.ratio": Double = "0.5", between_real(0.0, 1.0).cluster_wide() => "Share of uncleaned bytes from which a log is cleaned.";
        "log.cleaner.min.compaction.lag.ms": Long = "0", at_least(0).cluster_wide() => "Records younger than this are not compacted.";
        "log.cleaner.max.compaction.lag.ms": Long = "9223372036854775807", at_least(1).cluster_wide() => "Records older than this are compacted whatever the ratio.";
        "log.cleaner.delete.retention.ms": Long = "86400000", at_least(0).cluster_wide() => "How long a tombstone stays after the first cleaning.";
        "internal.log.segment.bytes": Int, at_least(1).internal() => "As `log.segment.bytes`, without its lower bound; for tests.";
        "num.recovery.threads.per.data.dir" as num_recovery_threads_per_data_dir: Int = "2", at_least(1).cluster_wide() => "Logs of one directory that are opened at the same time.";
        "message.max.bytes": Int = "1048588", at_least(0).cluster_wide() => "Largest record batch that is accepted.";
        "max.decompressed.message.bytes": Int = "2147483639", between(1, 2147483639).cluster_wide() => "Largest record of a compressed batch, once it is decompressed.";
        "compression.type": Text = "producer", one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]).cluster_wide() => "Codec of stored batches; `producer` keeps the producer's.";
        "compression.gzip.level": Int = "-1", between(1, 9).or_minus_one().cluster_wide() => "Level when batches are stored with gzip; -1 for the codec's own.";
        "compression.lz4.level": Int = "9", between(1, 17).cluster_wide() => "Level when batches are stored with lz4.";
        "compression.zstd.level": Int = "3", between(-131072, 22).cluster_wide() => "Level when batches are stored with zstd.";
    }
    not_supported_yet {
        "num.replica.alter.log.dirs.threads": Int => "Threads that move replicas between directories.";
        "log.local.retention.bytes": Long = "-2", at_least(-2).cluster_wide().refused_unless_default() => "Size kept locally of a partition with remote storage; -2 takes `log.retention.bytes`.";
        "log.local.retention.ms": Long = "-2", at_least(-2).cluster_wide().refused_unless_default() => "Time records stay local with remote storage; -2 takes `log.retention.ms`.";
        "log.remote.copy.lag.bytes": Long = "-1", at_least(-1).cluster_wide().refused_unless_default() => "Bytes that stay uncopied to remote storage.";
        "log.remote.copy.lag.ms": Long = "0", at_least(-1).cluster_wide().refused_unless_default() => "Age that records must reach before they are copied to remote storage.";
    }

    "Topics":
    active {
        "auto.create.topics.enable" as auto_create_topics_enable: Boolean = "true" => "Whether a client that asks for an unknown topic makes it.";
        "create.topics": Text = "" => "Topics that a broker creates when it starts, unless they exist, as name[:partitions[:replicas]][:cleanup.policy][:key=value]... with commas between them. After a leading `?`, an entry of the first line that cannot be created is only warned of. Not in Apache Kafka.";
        "create.topics.separator": Text = "," => "What separates the entries of `create.topics`, besides blanks and line ends. Not in Apache Kafka.";
        "num.partitions" as num_partitions: Int = "1", at_least(1) => "Partitions of a topic made without a count. The controller's value counts; a broker's own, if set, only for the topics that it has made on demand.";
        "default.replication.factor" as default_replication_factor: Int = "1" => "Replicas of a topic made without a factor. Whose value counts is as for `num.partitions`.",
            requires |factor| factor >= 1, "a whole number from 1 to 32767 is expected";
        "delete.topic.enable" as delete_topic_enable: Boolean = "true" => "Whether topics may be deleted.";
        "min.insync.replicas": Int = "1", at_least(1).cluster_wide() => "In-sync replicas that a write with acks=all needs.";
        "max.request.partition.size.limit" as max_request_partition_size_limit: Int = "2000", at_least(1) => "Partitions that one DescribeTopicPartitions response may hold.";
    }
    not_supported_yet {
        "create.topic.policy.class.name": Class, refused_unless_default() => "Class that judges the creation of topics.";
        "alter.config.policy.class.name": Class, refused_unless_default() => "Class that judges changes of configurations.";
    }

    "Replication and fetching":
    active {
        "unclean.leader.election.enable": Boolean = "false", cluster_wide() => "Whether a replica outside the ISR may lead when no other is left.";
        "unclean.leader.election.interval.ms" as unclean_leader_election_interval_ms: Long = "300000", at_least(1).internal() => "How often the controller looks for partitions without a leader.";
        "unclean.recovery.timeout.ms" as unclean_recovery_timeout_ms: Long = "20000", at_least(0) => "How long an election waits for an absent broker that may have more records, when no replica is known to have all. A broker that sends heartbeats is waited for without a limit.";
        "auto.leader.rebalance.enable" as auto_leader_rebalance_enable: Boolean = "true" => "Whether leadership goes back to the preferred replicas by itself.";
        "leader.imbalance.check.interval.seconds" as leader_imbalance_check_interval_seconds: Long = "300", at_least(1) => "How often the controller looks for partitions not led by their preferred replica.";
        "replica.lag.time.max.ms" as replica_lag_time_max_ms: Long = "30000" => "A follower that has not caught up for this long leaves the ISR.";
        "replica.high.watermark.checkpoint.interval.ms" as replica_high_watermark_checkpoint_interval_ms: Long = "5000" => "How often the high watermarks are written down.";
        "num.replica.fetchers" as num_replica_fetchers: Int = "1", at_least(1).cluster_wide() => "Fetchers of a follower for each leader.";
        "replica.fetch.max.bytes" as replica_fetch_max_bytes: Int = "1048576", at_least(0) => "Bytes a follower asks for of one partition.";
        "replica.fetch.min.bytes" as replica_fetch_min_bytes: Int = "1" => "Bytes a follower waits for.";
        "replica.fetch.response.max.bytes" as replica_fetch_response_max_bytes: Int = "10485760", at_least(0) => "Bytes a follower asks for in one fetch.";
        "replica.fetch.wait.max.ms" as replica_fetch_wait_max_ms: Int = "500" => "How long a follower's fetch may wait for new records.";
        "replica.fetch.backoff.ms" as replica_fetch_backoff_ms: Int = "1000", at_least(0) => "How long a follower rests after an error.";
        "replica.socket.timeout.ms" as replica_socket_timeout_ms: Int = "30000" => "How long a follower waits for a response.";
        "replica.socket.receive.buffer.bytes" as replica_socket_receive_buffer_bytes: Int = "-1", in_kafka(Some("65536")) => "SO_RCVBUF of a follower's connections; -1 leaves it to the operating system.";
        "replica.selector.class" as replica_selector_class: Text, one_of(&[LEADER_SELECTOR, RACK_AWARE_REPLICA_SELECTOR]) => "Class that chooses the replica a consumer reads from.";
        "broker.rack" as broker_rack: Text => "Rack of this broker.";
        "fetch.max.bytes" as fetch_max_bytes: Int = "57671680", at_least(1024) => "Most bytes of records in one fetch response.";
        "max.incremental.fetch.session.cache.slots" as max_incremental_fetch_session_cache_slots: Int = "1000", at_least(0) => "Incremental fetch sessions that are remembered.";
        "fetch.purgatory.purge.interval.requests": Int = "1000", no_counterpart("finished operations leave at once") => "How often finished fetches are cleared from the purgatory.";
        "producer.purgatory.purge.interval.requests": Int = "1000", no_counterpart("finished operations leave at once") => "How often finished produce requests are cleared from the purgatory.";
        "delete.records.purgatory.purge.interval.requests": Int = "1", no_counterpart("finished operations leave at once") => "How often finished DeleteRecords requests are cleared from the purgatory.";
        "controlled.shutdown.enable" as controlled_shutdown_enable: Boolean = "true" => "Whether leadership moves away before the broker stops.";
    }

    "Idempotent producers and transactions":
    active {
        "producer.id.expiration.ms" as producer_id_expiration_ms: Int = "86400000", at_least(1).cluster_wide() => "A producer that has written nothing for this long is forgotten.";
        "producer.id.expiration.check.interval.ms": Int = "600000", at_least(1).internal().no_counterpart("they are looked for whenever retention is checked") => "How often forgotten producers are looked for.";
        "transactional.id.expiration.ms" as transactional_id_expiration_ms: Int = "604800000", at_least(1) => "An unused transactional id is forgotten after this time.";
        "transaction.max.timeout.ms" as transaction_max_timeout_ms: Int = "900000", at_least(1) => "Longest transaction time-out a producer may ask for.";
        "transaction.partition.verification.enable" as transaction_partition_verification_enable: Boolean = "true", cluster_wide() => "Whether a transactional write is checked against the coordinator.";
        "transaction.abort.timed.out.transaction.cleanup.interval.ms" as transaction_abort_timed_out_transaction_cleanup_interval_ms: Int = "10000", at_least(1) => "Longest wait before a failed abort is retried. The first try is at the time-out.";
        "transaction.remove.expired.transaction.cleanup.interval.ms" as transaction_remove_expired_transaction_cleanup_interval_ms: Int = "3600000", at_least(1) => "How often expired transactional ids are looked for.";
        "add.partitions.to.txn.retry.backoff.ms" as add_partitions_to_txn_retry_backoff_ms: Int = "20", at_least(1) => "Wait of the broker before it asks a busy coordinator again.";
        "add.partitions.to.txn.retry.backoff.max.ms" as add_partitions_to_txn_retry_backoff_max_ms: Int = "100", at_least(0) => "How long the broker goes on asking a busy coordinator.";
        "transaction.state.log.num.partitions" as transaction_state_log_num_partitions: Int = "50", at_least(1) => "Partitions of `__transaction_state`.";
        "transaction.state.log.replication.factor" as transaction_state_log_replication_factor: Short = "1", in_kafka(Some("3")).at_least(1) => "Replicas of `__transaction_state`. When not set: one for each broker, at most 3.";
        "transaction.state.log.min.isr" as transaction_state_log_min_isr: Int = "1", in_kafka(Some("2")).at_least(1) => "min.insync.replicas of `__transaction_state`. When not set: 2 from three replicas on.";
        "transaction.state.log.segment.bytes" as transaction_state_log_segment_bytes: Int = "104857600", at_least(1) => "Segment size of `__transaction_state`.";
        "transaction.state.log.load.buffer.size" as transaction_state_log_load_buffer_size: Int = "5242880", at_least(1) => "Bytes read at a time when `__transaction_state` is loaded.";
    }
    not_supported_yet {
        "transaction.two.phase.commit.enable": Boolean = "false" => "Whether transactions may be part of a two-phase commit elsewhere. Needs InitProducerId 6, which Apache Kafka 4.4 does not offer either.";
    }

    "Consumer groups and their offsets":
    active {
        "group.min.session.timeout.ms" as group_min_session_timeout_ms: Int = "6000" => "Shortest session time-out a member may ask for.";
        "group.max.session.timeout.ms" as group_max_session_timeout_ms: Int = "1800000" => "Longest session time-out a member may ask for.";
        "group.initial.rebalance.delay.ms" as group_initial_rebalance_delay_ms: Int = "0", in_kafka(Some("3000")) => "How long the first rebalance of a new group waits for more members.";
        "group.max.size" as group_max_size: Int = "2147483647", at_least(1) => "Most members of a classic group.";
        "group.coordinator.rebalance.protocols": List = "classic,consumer,streams", list_of(&["consumer", "classic", "share", "streams"]) => "Group protocols that are served. `classic` must be among them; `share` has no effect: share groups follow the feature `share.version`.";
        "group.consumer.session.timeout.ms": Int = "45000", at_least(1) => "Session time-out of a member with `group.protocol=consumer`.";
        "group.consumer.min.session.timeout.ms": Int = "45000", at_least(1) => "Lower bound of that time-out, also of a group's own.";
        "group.consumer.max.session.timeout.ms": Int = "60000", at_least(1) => "Upper bound of that time-out, also of a group's own.";
        "group.consumer.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval of a member with `group.protocol=consumer`. When not set: shorter while its group changes.";
        "group.consumer.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Lower bound of that setting, also of a group's own.";
        "group.consumer.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Upper bound of that setting, also of a group's own.";
        "group.consumer.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Shortest time between two assignments that the broker makes for a group.";
        "group.consumer.min.assignment.interval.ms": Int = "0", at_least(0) => "Lower bound of that time, also of a group's own.";
        "group.consumer.max.assignment.interval.ms": Int = "15000", at_least(0) => "Upper bound of that time, also of a group's own.";
        "group.consumer.max.size": Int = "2147483647", at_least(1) => "Most members of a group with the consumer protocol.";
        "group.consumer.assignors": List = "uniform,range" => "Assignors that members may ask for, of `uniform` and `range`; the first is the default.";
        "group.consumer.migration.policy": Text = "bidirectional", one_of_ignoring_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]) => "Whether a group with members may change from the classic to the consumer protocol (`upgrade`), back (`downgrade`), both or neither (`disabled`).";
        "group.consumer.regex.refresh.interval.ms": Int = "600000", at_least(10000).internal() => "How often the regular expressions of subscriptions are resolved again.";
        "group.consumer.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("an assignment is made in the heartbeat that needs it") => "Whether assignments are worked out on a background thread.";
        "group.coordinator.threads": Int = "4", at_least(1).no_counterpart("groups are served where their requests arrive") => "Threads of the group coordinator.";
        "group.coordinator.background.threads": Int = "2", at_least(1).no_counterpart("background work runs on the shared runtime") => "Threads for the group coordinator's background work.";
        "group.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524288).cluster_wide().no_counterpart("buffers are given back") => "Buffer the group coordinator keeps for its next write.";
        "offsets.topic.num.partitions" as offsets_topic_num_partitions: Int = "50", at_least(1) => "Partitions of `__consumer_offsets`.";
        "offsets.topic.replication.factor" as offsets_topic_replication_factor: Short = "1", in_kafka(Some("3")).at_least(1) => "Replicas of `__consumer_offsets`. When not set: one for each broker, at most 3.";
        "offsets.topic.segment.bytes" as offsets_topic_segment_bytes: Int = "104857600", at_least(1) => "Segment size of `__consumer_offsets`.";
        "offsets.topic.compression.codec" as offsets_topic_compression_codec: Int = "0" => "Codec of the batches in `__consumer_offsets`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.",
            requires |codec| (0..=4).contains(&codec), "a whole number from 0 to 4 is expected";
        "offsets.retention.minutes" as offsets_retention_minutes: Int = "10080", at_least(1) => "How long the offsets of an empty group are kept.";
        "offsets.retention.check.interval.ms" as offsets_retention_check_interval_ms: Long = "600000", at_least(1) => "How often expired offsets are looked for.";
        "offset.metadata.max.bytes" as offset_metadata_max_bytes: Int = "4096" => "Longest metadata text of a committed offset.";
        "offsets.commit.timeout.ms" as offsets_commit_timeout_ms: Int = "5000", at_least(1) => "How long an offset commit may wait for its replicas.";
        "offsets.load.buffer.size": Int = "5242880", at_least(1).no_counterpart("logs are read through the page cache") => "Bytes read at a time when `__consumer_offsets` is loaded.";
    }
    not_supported_yet {
        "group.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the group coordinator gathers writes; -1 adapts to the load.";
    }

    "Streams groups":
    active {
        "group.streams.session.timeout.ms": Int = "45000", at_least(1) => "Session time-out of a member of a Streams group.";
        "group.streams.min.session.timeout.ms": Int = "45000", at_least(1) => "Shortest session time-out a Streams group may set.";
        "group.streams.max.session.timeout.ms": Int = "60000", at_least(1) => "Longest session time-out a Streams group may set.";
        "group.streams.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval of a member of a Streams group. When not set: shorter while its group changes.";
        "group.streams.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Shortest heartbeat interval a Streams group may set.";
        "group.streams.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Longest heartbeat interval a Streams group may set.";
        "group.streams.max.size": Int = "2147483647", at_least(1) => "Most members of one Streams group.";
        "group.streams.num.standby.replicas": Int = "0", at_least(0) => "Standby replicas of each stateful task.";
        "group.streams.max.standby.replicas": Int = "2", at_least(0) => "Upper bound of a group's own number of standby replicas.";
        "group.streams.max.warmup.replicas": Int = "20", at_least(0).internal() => "Upper bound of a group's own number of warm-up replicas.";
        "group.streams.initial.rebalance.delay.ms": Int = "3000", at_least(0) => "How long the first assignment of a Streams group waits for more members.";
        "group.streams.acceptable.recovery.lag": Long = "10000", at_least(0).internal() => "Lag up to which a task counts as caught up. Members are told it.";
        "group.streams.assignors": List = "sticky" => "Assignors of Streams groups. `sticky` is the only one; a Java class is left out, with a warning.";
        "group.streams.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Shortest time between two assignments of a Streams group.";
        "group.streams.min.assignment.interval.ms": Int = "0", at_least(0) => "Lower bound of a group's own assignment interval.";
        "group.streams.max.assignment.interval.ms": Int = "15000", at_least(0) => "Upper bound of a group's own assignment interval.";
        "group.streams.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("an assignment is made in the heartbeat that needs it") => "Whether assignments are worked out on a background thread.";
        "group.streams.rack.aware.assignment.tags": List = "" => "Keys of the client tags that members should have; one that lacks any is told so. As in Apache Kafka 4.4, the assignor does not look at them.";
        "group.streams.task.offset.interval.ms": Int = "60000", at_least(1).internal() => "How often members report the offsets of their tasks.";
        "group.streams.min.task.offset.interval.ms": Int = "15000", at_least(1).internal() => "Lower bound of a group's own task offset interval.";
    }
    not_supported_yet {
        "group.streams.num.warmup.replicas": Int = "2", at_least(0).internal() => "Warm-up replicas of a Streams group. Apache Kafka 4.4 hands out none either.";
        "group.streams.topology.description.plugin.class": Class => "Class that stores descriptions of topologies. Java classes cannot be loaded.";
    }

    "Share groups":
    active {
        "group.share.session.timeout.ms": Int = "45000", at_least(1) => "Session time-out of a member of a share group.";
        "group.share.min.session.timeout.ms": Int = "45000", at_least(1) => "Shortest session time-out a share group may set.";
        "group.share.max.session.timeout.ms": Int = "60000", at_least(1) => "Longest session time-out a share group may set.";
        "group.share.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval given to the members of share groups. When not set: shorter while their group changes.";
        "group.share.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Shortest heartbeat interval a share group may set.";
        "group.share.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Longest heartbeat interval a share group may set.";
        "group.share.max.size": Int = "200", between(1, 1000) => "Most members of one share group.";
        "group.share.max.share.sessions": Int = "2000", at_least(1) => "Most share sessions of a broker; at least `group.share.max.size`.";
        "group.share.delivery.count.limit": Int = "5", between(2, 10) => "Times a record is delivered before it is given up.";
        "group.share.min.delivery.count.limit": Int = "2", between(2, 5) => "Lower bound of a group's own delivery limit.";
        "group.share.max.delivery.count.limit": Int = "10", between(5, 25) => "Upper bound of a group's own delivery limit.";
        "group.share.record.lock.duration.ms": Int = "30000", between(1000, 3600000) => "How long a delivered record is locked for its consumer.";
        "group.share.min.record.lock.duration.ms": Int = "15000", between(1000, 30000) => "Lower bound of a group's own lock time.";
        "group.share.max.record.lock.duration.ms": Int = "60000", between(30000, 3600000) => "Upper bound of a group's own lock time.";
        "group.share.partition.max.record.locks": Int = "2000", between(100, 10000) => "Records of a partition from the first unfinished one on that may be delivered.";
        "group.share.min.partition.max.record.locks": Int = "100", between(100, 2000) => "Lower bound of a group's own number of locks.";
        "group.share.max.partition.max.record.locks": Int = "4000", between(2000, 10000) => "Upper bound of a group's own number of locks.";
        "group.share.assignors": List = "simple" => "Assignor of share groups; `simple` is the only one.";
        "group.share.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Shortest time between two assignments of a share group.";
        "group.share.min.assignment.interval.ms": Int = "0", at_least(0) => "Lower bound of a group's own assignment interval.";
        "group.share.max.assignment.interval.ms": Int = "15000", at_least(0) => "Upper bound of a group's own assignment interval.";
        "group.share.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("an assignment is made in the heartbeat that needs it") => "Whether assignments are worked out on a background thread.";
        "group.share.initialize.retry.interval.ms": Int = "30000", at_least(1).internal() => "How long a failed set-up of a share partition waits before its next try.";
        "group.share.persister.class.name": Text = "org.apache.kafka.server.share.persister.DefaultStatePersister", internal().one_of(&["org.apache.kafka.server.share.persister.DefaultStatePersister"]) => "Class that stores the state of share groups.";
        "group.share.dlq.manager.class.name": Text = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", internal().one_of(&["org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"]) => "Class that writes to dead-letter topics.";
        "errors.deadletterqueue.auto.create.topics.enable": Boolean = "false", cluster_wide() => "Whether dead-letter topics of share groups are made when missing.";
        "errors.deadletterqueue.topic.name.prefix": Text = "dlq.", cluster_wide() => "Prefix that names of dead-letter topics must have.";
        "share.coordinator.state.topic.num.partitions": Int = "50", at_least(1) => "Partitions of `__share_group_state`.";
        "share.coordinator.state.topic.replication.factor": Short = "1", in_kafka(Some("3")).at_least(1) => "Replicas of `__share_group_state`. When not set: one for each broker, at most 3.";
        "share.coordinator.state.topic.min.isr": Short = "1", in_kafka(Some("2")).at_least(1) => "min.insync.replicas of `__share_group_state`. When not set: 2 from three replicas on.";
        "share.coordinator.state.topic.segment.bytes": Int = "104857600", at_least(1) => "Segment size of `__share_group_state`.";
        "share.coordinator.state.topic.compression.codec": Int = "0" => "Codec of the batches in `__share_group_state`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.",
            requires |codec| (0..=4).contains(&codec), "a whole number from 0 to 4 is expected";
        "share.coordinator.state.topic.prune.interval.ms": Int = "300000", at_least(1).internal() => "How often superseded records of `__share_group_state` are removed.";
        "share.coordinator.snapshot.update.records.per.snapshot": Int = "500", between(0, 500) => "Updates of share state between two snapshots.";
        "share.coordinator.cold.partition.snapshot.interval.ms": Int = "300000", at_least(1).internal() => "How often share state without updates gets a snapshot.";
        "share.coordinator.write.timeout.ms": Int = "5000", at_least(1) => "How long a write of share state may wait for its replicas.";
        "share.coordinator.load.buffer.size": Int = "5242880", at_least(1).no_counterpart("logs are read through the page cache") => "Bytes read at a time when share state is loaded.";
        "share.coordinator.threads": Int = "1", at_least(1).no_counterpart("share state is served where its requests arrive") => "Threads of the share coordinator.";
        "share.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524288).cluster_wide().no_counterpart("buffers are given back") => "Buffer the share coordinator keeps for its next write.";
        "share.fetch.purgatory.purge.interval.requests": Int = "1000", no_counterpart("finished operations leave at once") => "How often finished share fetches are cleared from the purgatory.";
    }
    not_supported_yet {
        "share.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the share coordinator gathers writes; -1 adapts to the load.";
    }

    "Metrics and the HTTP port":
    active {
        "http.listeners": List = "" => "Addresses of the HTTP port as host:port or https://host:port, with the console, /metrics (Prometheus), /health, /ready and /caught-up. Empty: no HTTP port. Highwater's own key.";
        "http.username": Text = "admin" => "The user of `http.password`. Highwater's own key.";
        "http.password": Password => "Password that the console and /metrics ask for, by HTTP Basic. Highwater's own key.";
        "http.bearer.token.file": Text => "File with a bearer token that opens the console and /metrics. Highwater's own key.";
        "http.console.access": Text = "overview", one_of(&["overview", "read", "write"]) => "What the console may do. overview: show names, states and offsets. read: also records, members, settings, ACLs, users and quotas. write: also produce, create and delete topics, and reset offsets. Highwater's own key.";
        "http.console.principal": Text => "With an authorizer, the principal whose ACLs limit what `http.console.access` allows, as User:console. Highwater's own key.";
        "http.ssl.keystore.location": Text => "Key store of the HTTP port: JKS, PKCS#12 or PEM. Default: that of `ssl.keystore.*`. Highwater's own key.";
        "http.ssl.keystore.password": Password => "Password of that key store. Highwater's own key.";
        "http.ssl.key.password": Password => "Password of its private key. Highwater's own key.";
        "metrics.num.samples": Int = "2", at_least(1).no_counterpart("Prometheus does the sampling") => "Samples kept for a metric.";
        "metrics.sample.window.ms": Long = "30000", at_least(1).no_counterpart("Prometheus does the sampling") => "Length of one sample of a metric.";
        "metrics.recording.level": Text = "INFO", no_counterpart("every metric is kept") => "Least level of the metrics that are kept.";
        "metrics.confluent.names.enable": Boolean = "false" => "Whether /metrics also has the names that Confluent's dashboards and alerts ask for. Highwater's own key.";
        "metrics.per.partition.enable": Boolean = "true" => "Whether /metrics has series for each partition. Highwater's own key.";
        "metrics.max.group.offsets": Int = "20000", at_least(0) => "The most committed offsets whose lag a broker shows in /metrics. Groups that do not fit are left out. Highwater's own key.";
    }
    not_supported_yet {
        "metric.reporters": List = "org.apache.kafka.common.metrics.JmxReporter", cluster_wide() => "Classes that report metrics.";
        "kafka.metrics.reporters": List = "" => "Classes that report the older metrics.";
        "kafka.metrics.polling.interval.secs": Int = "10", at_least(1) => "How often the older reporters are called.";
        "telemetry.max.bytes": Int = "1048576", at_least(1) => "Largest set of metrics a client may push.";
    }

    "Quotas":
    active {
        "quota.window.num" as quota_window_num: Int = "11", at_least(1) => "Samples kept for client quotas.";
        "quota.window.size.seconds" as quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for client quotas.";
        "controller.quota.window.num" as controller_quota_window_num: Int = "11", at_least(1) => "Samples kept for the quota on controller changes.";
        "controller.quota.window.size.seconds" as controller_quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for the quota on controller changes.";
        "replication.quota.window.num" as replication_quota_window_num: Int = "11", at_least(1) => "Samples kept for replication quotas.";
        "replication.quota.window.size.seconds" as replication_quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for replication quotas.";
        "leader.replication.throttled.rate" as leader_replication_throttled_rate: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Bytes a second that a leader sends to throttled followers.";
        "follower.replication.throttled.rate" as follower_replication_throttled_rate: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Bytes a second that a throttled follower fetches.";
        "replica.alter.log.dirs.io.max.bytes.per.second" as replica_alter_log_dirs_io_max_bytes_per_second: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Bytes a second that a broker copies between its log directories.";
    }
    not_supported_yet {
        "alter.log.dirs.replication.quota.window.num": Int = "11", at_least(1) => "Samples kept for the quota on moves between directories.";
        "alter.log.dirs.replication.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for the quota on moves between directories.";
        "client.quota.callback.class": Class, refused_unless_default() => "Class that decides on client quotas.";
    }

    "Remote (tiered) storage":
    not_supported_yet {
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

    "Authorizer":
    active {
        "authorizer.class.name": Text = "" => "`org.apache.kafka.metadata.authorizer.StandardAuthorizer` checks every request against the ACLs; set it on brokers and controllers. Empty: everybody may do everything. Other classes are refused.";
        "super.users": Text = "" => "Principals that may do everything, separated by semicolons: `User:admin;User:CN=broker`. Those of the brokers and controllers belong here.";
        "allow.everyone.if.no.acl.found": Text = "false" => "`true` lets everybody use a resource that no ACL names.";
        "early.start.listeners": List => "Controller listeners that serve super users before the ACLs are loaded; by default all. A broker's listeners always open after that.";
    }

    "Security":
    not_supported_yet {
        "principal.builder.class": Class = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", per_broker().refused_unless_default() => "Class that turns a login into a principal.";
        "security.providers": Text, refused_unless_default() => "Classes that add security algorithms.";
    }

    "Delegation tokens":
    active {
        "delegation.token.secret.key" as delegation_token_secret_key: Password => "Secret that the passwords of delegation tokens are derived from, the same on all nodes. Without one there are no tokens; with another, all tokens get other passwords.";
        "delegation.token.max.lifetime.ms" as delegation_token_max_lifetime_ms: Long = "604800000", at_least(1) => "Longest life of a delegation token.";
        "delegation.token.expiry.time.ms" as delegation_token_expiry_time_ms: Long = "86400000", at_least(1) => "Life of a delegation token before it must be renewed.";
        "delegation.token.expiry.check.interval.ms" as delegation_token_expiry_check_interval_ms: Long = "3600000", at_least(1) => "How often expired delegation tokens are removed.";
    }

    "TLS":
    active {
        "ssl.keystore.location": Text, per_broker() => "File of the key store.";
        "ssl.keystore.password": Password, per_broker() => "Password of the key store.";
        "ssl.keystore.type": Text = "JKS", per_broker() => "Format of the key store.";
        "ssl.keystore.key": Password, per_broker() => "Private key in PEM form.";
        "ssl.keystore.certificate.chain": Password, per_broker() => "Certificate chain in PEM form.";
        "ssl.key.password": Password, per_broker() => "Password of the private key.";
        "ssl.truststore.location": Text, per_broker() => "File of the trust store.";
        "ssl.truststore.password": Password, per_broker() => "Password of the trust store.";
        "ssl.truststore.type": Text = "JKS", per_broker() => "Format of the trust store.";
        "ssl.truststore.certificates": Password, per_broker() => "Trusted certificates in PEM form.";
        "ssl.client.auth": Text = "none", one_of(&["required", "requested", "none"]).per_broker() => "Whether clients must show a certificate.";
        "ssl.enabled.protocols": List = "TLSv1.2,TLSv1.3", per_broker() => "TLS versions that are offered.";
        "ssl.protocol": Text = "TLSv1.3", per_broker() => "TLS version that is preferred.";
        "ssl.cipher.suites": List = "", per_broker() => "Cipher suites that are offered.";
        "ssl.provider": Text, per_broker() => "Security provider of TLS.";
        "ssl.keymanager.algorithm": Text = "SunX509", per_broker() => "Algorithm of the key manager.";
        "ssl.trustmanager.algorithm": Text = "PKIX", per_broker() => "Algorithm of the trust manager.";
        "ssl.secure.random.implementation": Text, per_broker() => "Source of random numbers for TLS.";
        "ssl.endpoint.identification.algorithm": Text = "https", per_broker() => "How a server's name is checked against its certificate.";
        "ssl.engine.factory.class": Class, per_broker() => "Class that makes TLS engines.";
        "ssl.principal.mapping.rules": Text = "DEFAULT" => "Rules that make principals of certificate names.";
        "ssl.reload.interval.ms": Long = "60000", at_least(0) => "How often the files of the stores are looked at, and read again if they have changed; 0 for never. Not in Apache Kafka.";
        "ssl.allow.dn.changes": Boolean = "false" => "Whether a new key store may carry another distinguished name.";
        "ssl.allow.san.changes": Boolean = "false" => "Whether a new key store may lack alternative names of the old one.";
    }

    "SASL":
    active {
        "sasl.enabled.mechanisms": List = "GSSAPI", per_broker() => "SASL mechanisms offered to clients: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER. GSSAPI is refused.";
        "sasl.jaas.config": Password, per_broker() => "JAAS entry of a mechanism. Counts only as `listener.name.<listener>.<mechanism>.sasl.jaas.config`.";
        "java.security.auth.login.config": Text => "File with JAAS entries, for listeners without `sasl.jaas.config`. Default: the system property of this name in `KAFKA_OPTS` or another variable for Java, where Apache Kafka takes it from.";
        "sasl.mechanism.inter.broker.protocol": Text = "GSSAPI", per_broker() => "SASL mechanism among brokers.";
        "sasl.mechanism.controller.protocol": Text = "GSSAPI" => "SASL mechanism towards controllers.";
        "sasl.server.callback.handler.class": Class => "Class that answers the server's SASL callbacks.";
        "sasl.client.callback.handler.class": Class => "Class that answers the client's SASL callbacks.";
        "sasl.login.callback.handler.class": Class => "Class that answers the login's SASL callbacks.";
        "sasl.login.class": Class => "Class that logs in.";
        "sasl.server.max.receive.size": Int = "524288" => "Largest frame before the end of a login.";
        "sasl.kerberos.service.name": Text, per_broker().no_counterpart(NO_KERBEROS) => "Kerberos name of the broker's service.";
        "sasl.kerberos.kinit.cmd": Text = "/usr/bin/kinit", per_broker().no_counterpart(NO_KERBEROS) => "Path of kinit.";
        "sasl.kerberos.min.time.before.relogin": Long = "60000", per_broker().no_counterpart(NO_KERBEROS) => "Least time between two Kerberos logins.";
        "sasl.kerberos.principal.to.local.rules": List = "DEFAULT", per_broker().no_counterpart(NO_KERBEROS) => "Rules that make short names of Kerberos principals.";
        "sasl.kerberos.ticket.renew.jitter": Double = "0.05", per_broker().no_counterpart(NO_KERBEROS) => "Random share of the Kerberos renewal time.";
        "sasl.kerberos.ticket.renew.window.factor": Double = "0.8", per_broker().no_counterpart(NO_KERBEROS) => "Share of a ticket's life after which it is renewed.";
        "sasl.login.connect.timeout.ms": Int => "How long a connection to the login provider may take.";
        "sasl.login.read.timeout.ms": Int => "How long the login provider may take to answer.";
        "sasl.login.refresh.buffer.seconds": Short = "300", per_broker() => "Least time before expiry at which a login is renewed.";
        "sasl.login.refresh.min.period.seconds": Short = "60", per_broker() => "Least time between two renewals of a login.";
        "sasl.login.refresh.window.factor": Double = "0.8", per_broker() => "Share of a login's life after which it is renewed.";
        "sasl.login.refresh.window.jitter": Double = "0.05", per_broker() => "Random share of the renewal time.";
        "sasl.login.retry.backoff.ms": Long = "100" => "First wait before a failed login is tried again.";
        "sasl.login.retry.backoff.max.ms": Long = "10000" => "Longest wait before a failed login is tried again.";
        "sasl.oauthbearer.allow.unverified.audience": Boolean = "false" => "Whether tokens for any audience are taken.";
        "sasl.oauthbearer.allow.unverified.issuer": Boolean = "false" => "Whether tokens of any issuer are taken.";
        "sasl.oauthbearer.assertion.algorithm": Text = "RS256", one_of_ignoring_case(&["ES256", "RS256"]).not_supported_yet() => "Algorithm that signs assertions.";
        "sasl.oauthbearer.assertion.claim.aud": Text, not_supported_yet() => "Audience claim of assertions.";
        "sasl.oauthbearer.assertion.claim.exp.seconds": Int = "300", between(0, 86400).not_supported_yet() => "Life of an assertion.";
        "sasl.oauthbearer.assertion.claim.iss": Text, not_supported_yet() => "Issuer claim of assertions.";
        "sasl.oauthbearer.assertion.claim.jti.include": Boolean = "false", not_supported_yet() => "Whether assertions get an id.";
        "sasl.oauthbearer.assertion.claim.nbf.seconds": Int = "60", between(0, 3600).not_supported_yet() => "How far back an assertion is valid.";
        "sasl.oauthbearer.assertion.claim.sub": Text, not_supported_yet() => "Subject claim of assertions.";
        "sasl.oauthbearer.assertion.file": Text, not_supported_yet() => "File with a ready assertion.";
        "sasl.oauthbearer.assertion.private.key.file": Text, not_supported_yet() => "File with the key that signs assertions.";
        "sasl.oauthbearer.assertion.private.key.passphrase": Password, not_supported_yet() => "Passphrase of that key.";
        "sasl.oauthbearer.assertion.template.file": Text, not_supported_yet() => "File with a template for assertions.";
        "sasl.oauthbearer.client.credentials.client.id": Text => "Client id for the credentials grant.";
        "sasl.oauthbearer.client.credentials.client.secret": Password => "Client secret for the credentials grant.";
        "sasl.oauthbearer.clock.skew.seconds": Int = "30" => "Clock difference that is allowed.";
        "sasl.oauthbearer.expected.audience": List = "" => "Audiences that tokens must name.";
        "sasl.oauthbearer.expected.issuer": Text => "Issuer that tokens must name.";
        "sasl.oauthbearer.jwks.endpoint.url": Text => "Where the provider's keys are found.";
        "sasl.oauthbearer.jwks.endpoint.refresh.ms": Long = "3600000" => "How often the provider's keys are fetched.";
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": Long = "100" => "First wait before a failed fetch of keys is tried again.";
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": Long = "10000" => "Longest wait before a failed fetch of keys is tried again.";
        "sasl.oauthbearer.jwt.retriever.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever" => "Class that gets tokens.";
        "sasl.oauthbearer.jwt.validator.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator" => "Class that checks tokens.";
        "sasl.oauthbearer.scope": Text => "Scope asked for with a token.";
        "sasl.oauthbearer.scope.claim.name": Text = "scope" => "Claim that holds the scope.";
        "sasl.oauthbearer.sub.claim.name": Text = "sub" => "Claim that holds the subject.";
        "sasl.oauthbearer.token.endpoint.url": Text => "Where tokens are got.";
    }
}
