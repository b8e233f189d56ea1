//! Every broker setting, declared once. Its field, its documentation and its checks follow from its row:
//!
//! ```text
//! "name" as field: Type = "default", options => "documentation", requires |number| condition, "what is expected";
//! ```
//!
//! * `as field` gives `BrokerConfig` that field, an `Option` if the key has no default. A key without one is read by the
//!   code that builds a larger value from it, such as the listeners.
//! * The options are methods of `ConfigKey`: the allowed values, when the key may change, Kafka's default if it differs.
//! * `requires` checks the number that is in effect. It is for limits that Apache Kafka does not document as a range.
//! * Keys under `not_supported_yet` are parsed and described as in Apache Kafka, but their feature does not exist here.

use super::table::settings;

/// The replica selector under which consumers read from the leader, as without one.
const LEADER_SELECTOR: &str = "org.apache.kafka.common.replica.LeaderSelector";
/// The replica selector that sends consumers to a replica of their rack.
pub(crate) const RACK_AWARE_REPLICA_SELECTOR: &str =
    "org.apache.kafka.common.replica.RackAwareReplicaSelector";
const NO_KERBEROS: &str = "GSSAPI (Kerberos) is not supported";

settings! {
    "Sockets and listeners":
    active {
        "listeners": List = "PLAINTEXT://127.0.0.1:9092", in_kafka(Some("PLAINTEXT://:9092")).per_broker() => "Addresses to listen on, as NAME://host:port. An empty host means every interface, and port 0 picks a free port.";
        "advertised.listeners": List => "Addresses that the broker advertises to clients, as NAME://host:port. Defaults to `listeners`.";
        "listener.security.protocol.map": Text = "SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT", per_broker() => "Security protocol of each listener name: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL.";
        "inter.broker.listener.name": Text => "Name of the listener for communication between brokers.";
        "security.inter.broker.protocol": Text = "PLAINTEXT", one_of(&["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"]) => "Security protocol for communication between brokers. It cannot be set together with `inter.broker.listener.name`.";
        "socket.request.max.bytes" as socket_request_max_bytes: Int = "104857600", at_least(1) => "Maximum size of a request. The broker closes a connection that sends a larger one.";
        "socket.send.buffer.bytes" as socket_send_buffer_bytes: Int = "-1", in_kafka(Some("102400")).between(1, 2_147_483_647).or_minus_one() => "SO_SNDBUF of accepted connections; -1 uses the operating system's default.";
        "socket.receive.buffer.bytes" as socket_receive_buffer_bytes: Int = "-1", in_kafka(Some("102400")).between(1, 2_147_483_647).or_minus_one() => "SO_RCVBUF of accepted connections; -1 uses the operating system's default.";
        "socket.listen.backlog.size" as socket_listen_backlog_size: Int = "50", at_least(1) => "Maximum number of connections that the kernel queues until the broker accepts them.";
        "connections.max.idle.ms" as connections_max_idle_ms: Long = "600000" => "A connection without a request for this long is closed.";
        "max.connections" as max_connections: Int = "2147483647", at_least(0).cluster_wide() => "Maximum number of open connections to the broker. It can also be set per listener.";
        "max.connections.per.ip" as max_connections_per_ip: Int = "2147483647", at_least(0).cluster_wide() => "Maximum number of open connections from one IP address.";
        "max.connections.per.ip.overrides": Text = "", cluster_wide() => "Overrides of `max.connections.per.ip` for individual hosts, as host:count,host:count.";
        "num.network.threads": Int = "3", at_least(1).cluster_wide().no_counterpart("Highwater runs one worker thread per core, which handles both network I/O and requests") => "Number of threads that read requests and write responses.";
        "num.io.threads": Int = "8", at_least(1).cluster_wide().no_counterpart("Highwater runs one worker thread per core, which handles both network I/O and requests") => "Number of threads that process requests.";
        "queued.max.requests": Int = "500", at_least(1).no_counterpart("each connection has its own limit on queued requests") => "Maximum number of queued requests before the network threads stop reading.";
        "socket.connection.setup.timeout.ms" as socket_connection_setup_timeout_ms: Long = "10000" => "Initial timeout for establishing a connection to another node.";
        "background.threads": Int = "10", at_least(1).cluster_wide().no_counterpart("background work runs on the shared worker threads") => "Number of threads for background work.";
        "max.connection.creation.rate" as max_connection_creation_rate: Int = "2147483647", at_least(0).cluster_wide() => "Maximum number of new connections per second. Above this rate, the broker pauses accepting connections. It can also be set per listener.";
        "queued.max.request.bytes" as queued_max_request_bytes: Long = "-1" => "Memory limit for all requests that are being received or handled. At the limit, the broker applies backpressure by not reading further requests. -1 means a quarter of the node's memory.";
        "process.memory.max.bytes": Long = "-1", between(32 << 20, i64::MAX).or_minus_one() => "Memory that the node may use, from which its other memory limits are derived. -1 means the limit of its container or machine. Highwater's own key.";
        "queued.max.waiting.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for requests that are waiting for their response. Above the limit, fetches are answered early. -1 means an eighth of the node's memory. Highwater's own key.";
        "queued.max.response.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the responses that clients have not read yet, not counting their records. -1 means an eighth of the node's memory. Highwater's own key.";
        "fetch.sessions.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for all fetch sessions. -1 means a sixteenth of the node's memory. Highwater's own key.";
        "share.sessions.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for all share sessions and of the share partitions that they fetch from. -1 means an eighth of the node's memory. Highwater's own key.";
        "coordinator.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the groups, offsets, transactional ids and share state that this broker coordinates. -1 means that only the process's memory limit applies. Highwater's own key.";
        "producer.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the state that partitions keep about idempotent producers. -1 means that only the process's memory limit applies. Highwater's own key.";
        "metadata.state.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the topics, settings, ACLs, quotas and credentials on the active controller, including the replicas that this node hosts. -1 means a third of the node's memory. Highwater's own key.";
        "decompression.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the buffers used to decompress records. -1 means an eighth of the node's memory. Highwater's own key.";
        "http.max.response.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the console's responses that are being sent, and the maximum size of a download. Metrics scrapes may use a quarter as much. -1 means an eighth of the node's memory. Highwater's own key.";
        "connection.failed.authentication.delay.ms" as connection_failed_authentication_delay_ms: Int = "100", at_least(0) => "Delay before the broker closes a connection whose authentication failed.";
        "security.downgrade.enable" as security_downgrade_enable: Boolean = "false" => "Lets the node start without a login, TLS or an authorizer that it last had. It counts only if the start before did not have it. Highwater's own key.";
        "connections.max.reauth.ms": Long = "0" => "Maximum lifetime of a SASL session before the client must re-authenticate; 0 means no limit. It can also be set per listener and mechanism.";
        "connections.max.login.ms" as connections_max_login_ms: Long = "10000", at_least(1) => "Timeout for the TLS handshake, and for each step of SASL authentication. Not in Apache Kafka.";
        "max.connections.before.login" as max_connections_before_login: Int = "2147483647", at_least(1) => "Maximum number of connections per listener that are still in the TLS handshake or in SASL authentication. Further connections wait. The default depends on the memory limit. Not in Apache Kafka.";
    }
    not_supported_yet {
        "request.timeout.ms": Int = "30000" => "How long this broker waits for the response to a request that it has sent.";
        "socket.connection.setup.timeout.max.ms": Long = "30000" => "Maximum timeout for establishing a connection to another node.";
        "server.max.startup.time.ms": Long = "9223372036854775807", at_least(0).internal() => "Maximum time that startup may take.";
        "unstable.api.versions.enable": Boolean = "false", internal() => "Offers API versions that are still being developed.";
    }

    "Node, cluster and metadata log":
    active {
        "node.id" as node_id: Int = "1", in_kafka(None).at_least(0) => "Id of this node in its cluster.";
        "broker.id": Int = "-1" => "Older name of `node.id`; when both are set they must agree.";
        "process.roles": List = "broker,controller", in_kafka(None).list_of(&["broker", "controller"]) => "Roles of this process: `broker` hosts partitions and serves clients, `controller` votes in the quorum that keeps the metadata.";
        "controller.listener.names": List = "", in_kafka(None) => "Names of the controller listeners. A node with the controller role opens them, so they must be in its `listeners`. A broker-only node names them but does not open them. A single node needs none.";
        "controller.quorum.voters": List = "" => "Controllers of the quorum as id@host:port, the same on every node. If it is not set, a node with the controller role is the only controller.";
        "controller.quorum.bootstrap.servers": List = "" => "Addresses that a node uses to find the controllers when `controller.quorum.voters` is not set.";
        "controller.quorum.election.timeout.ms" as controller_quorum_election_timeout_ms: Int = "1000", at_least(0) => "Maximum time that a controller waits for votes before it requests them again.";
        "controller.quorum.election.backoff.max.ms": Int = "1000", at_least(0).no_counterpart("each controller picks its own random election timeouts") => "Maximum wait between two elections.";
        "controller.quorum.fetch.timeout.ms" as controller_quorum_fetch_timeout_ms: Int = "2000", at_least(0) => "The controllers elect a new leader when they have not heard from the current one for half of this time, or for `controller.quorum.election.timeout.ms` if that is shorter. A leader that has not heard from a majority for as long stops making decisions.";
        "controller.quorum.fetch.max.bytes" as controller_quorum_fetch_max_bytes: Int = "1048576", at_least(1) => "Number of bytes a controller asks for in one fetch.";
        "controller.quorum.fetch.snapshot.max.bytes" as controller_quorum_fetch_snapshot_max_bytes: Int = "1048576", at_least(1) => "Number of bytes of a snapshot in one response.";
        "controller.quorum.request.timeout.ms" as controller_quorum_request_timeout_ms: Int = "2000", at_least(0) => "How long a controller waits for a response. For requests to another voter, the wait is limited to the time that it takes to elect a new leader.";
        "controller.quorum.retry.backoff.ms" as controller_quorum_retry_backoff_ms: Int = "20", at_least(0) => "Initial backoff before a controller retries after it could not reach another controller.";
        "controller.quorum.append.linger.ms": Int = "25", at_least(0).no_counterpart("writes that arrive during an fsync are batched into the next one") => "How long the quorum's leader batches writes before it flushes them to disk.";
        "controller.socket.timeout.ms" as controller_socket_timeout_ms: Int = "30000" => "How long the controller waits for a broker.";
        "broker.heartbeat.interval.ms" as broker_heartbeat_interval_ms: Int = "2000" => "How often a broker sends a heartbeat to the controller.";
        "broker.session.timeout.ms" as broker_session_timeout_ms: Int = "9000", at_least(1) => "A broker without a heartbeat for this long is fenced.";
        "initial.broker.registration.timeout.ms" as initial_broker_registration_timeout_ms: Int = "60000" => "How long a broker tries to register with the controller at startup.";
        "metadata.log.dir" as metadata_log_dir: Text => "Directory of the metadata log. Defaults to the first directory of `log.dirs`.";
        "metadata.log.segment.bytes" as metadata_log_segment_bytes: Int = "1073741824", at_least(8388608) => "Size at which a segment of the metadata log is rolled.";
        "metadata.log.segment.ms" as metadata_log_segment_ms: Long = "604800000" => "Age at which a segment of the metadata log is rolled.";
        "metadata.log.max.record.bytes.between.snapshots" as metadata_log_max_record_bytes_between_snapshots: Long = "20971520", at_least(1) => "Number of bytes of metadata records after which a snapshot is taken.";
        "config.providers": List = "" => "Names of the config providers that replace `${name:[path:]key}` in values at startup.";
    }
    not_supported_yet {
        "controller.quorum.auto.join.enable": Boolean = "false" => "Whether a controller joins the quorum automatically.";
        "controller.performance.sample.period.ms": Long = "60000", at_least(100).internal() => "How often the controller reports its performance.";
        "controller.performance.always.log.threshold.ms": Long = "2000", at_least(0).internal() => "Controller work that takes longer than this is logged.";
        "metadata.log.max.snapshot.interval.ms": Long = "3600000", at_least(0) => "Maximum time between two metadata snapshots.";
        "metadata.max.retention.bytes": Long = "104857600" => "Retention size of the metadata log.";
        "metadata.max.retention.ms": Long = "604800000" => "How long metadata is kept.";
        "metadata.max.idle.interval.ms": Int = "500", at_least(0) => "How often the controller writes a no-op record when nothing happens.";
        "internal.metadata.log.segment.bytes": Int, internal() => "Segment size of the metadata log, for tests of Apache Kafka.";
        "internal.metadata.max.batch.size.in.bytes": Int = "8388608", internal() => "Largest batch of the metadata log, for tests of Apache Kafka.";
        "internal.metadata.delete.delay.millis": Long = "60000", internal() => "Delay before metadata files are deleted, for tests of Apache Kafka.";
        "unstable.feature.versions.enable": Boolean = "false", internal() => "Offers feature versions that are still being developed.";
    }

    "Logs: directories, segments, retention, cleaning":
    active {
        "log.dirs": List => "Comma-separated list of the directories that hold the log data.";
        "log.dir": List = "./highwater-data", in_kafka(Some("/tmp/kafka-logs")) => "Directory that holds the data; used when `log.dirs` is not set.";
        "cordoned.log.dirs": List = "", per_broker() => "Directories of `log.dirs` in which no new replicas are placed, or `*` for all of them.";
        "log.dir.failure.timeout.ms" as log_dir_failure_timeout_ms: Long = "30000", at_least(1) => "A broker stops if it cannot report a failed log to the controller for this long.";
        "log.dir.min.free.bytes" as log_dir_min_free_bytes: Long = "-1", at_least(-1).cluster_wide() => "Free disk space below which producers' records are refused, so that groups, transactions, deletions and restarts still work. -1 is 64 MiB and 16 KiB for each replica, but at most a quarter of the disk. 0 turns the floor off.";
        "log.reserve.ahead.bytes" as log_reserve_ahead_bytes: Int = "134217728", at_least(0) => "Maximum disk space that is preallocated ahead of a busy partition's appends; 0 disables preallocation.";
        "log.writeback.bytes" as log_writeback_bytes: Int = "1048576", at_least(0) => "Appended data is written back to disk in chunks of this size; 0 leaves writeback to the operating system.";
        "log.recovery.mark.bytes" as log_recovery_mark_bytes: Int = "1048576", at_least(0) => "Approximate number of bytes per partition that log recovery checks after the broker was killed. A partition is also flushed in the background after 64 times this many bytes. 0 disables both.";
        "log.scrub.interval.ms" as log_scrub_interval_ms: Long = "604800000", at_least(0).cluster_wide() => "Time in which the background scrub reads all logs from the disk once, to find and repair damaged data. 0 turns the scrub off.";
        "log.segment.bytes": Int = "1073741824", at_least(1048576).cluster_wide() => "Size at which a log segment is rolled.";
        "log.roll.ms": Long, cluster_wide() => "Age at which a log segment is rolled even if it is not full.",
            requires |ms| ms >= 1, "at least 1 is expected";
        "log.roll.hours": Int = "168", at_least(1) => "Same as `log.roll.ms`, in hours; used when that is not set.";
        "log.roll.jitter.ms": Long, cluster_wide() => "Maximum random jitter subtracted from `log.roll.ms`, so that not all segments roll at once.",
            requires |ms| ms >= 0, "at least 0 is expected";
        "log.roll.jitter.hours": Int = "0", at_least(0) => "Same as `log.roll.jitter.ms`, in hours; used when that is not set.";
        "log.index.size.max.bytes": Int = "10485760", at_least(4).cluster_wide() => "Largest size of an offset or time index.";
        "log.index.interval.bytes": Int = "4096", at_least(0).cluster_wide() => "Number of bytes of records between two index entries.";
        "log.preallocate": Boolean = "false", cluster_wide() => "Whether the full size of a new segment file is preallocated on disk.";
        "log.retention.ms": Long, cluster_wide() => "How long records are retained; -1 means no time limit. With the default of seven days, a record's age counts from its arrival if that is later than its timestamp.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for no limit, is expected";
        "log.retention.minutes": Int => "Same as `log.retention.ms`, in minutes; used when that is not set.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for no limit, is expected";
        "log.retention.hours": Int = "168" => "Same as `log.retention.ms`, in hours; used when neither `log.retention.ms` nor `log.retention.minutes` is set.",
            requires |time| time == -1 || time >= 1, "at least 1, or -1 for no limit, is expected";
        "log.retention.bytes": Long = "-1", cluster_wide() => "Size above which a partition's oldest segments are deleted; -1 means no limit.";
        "log.retention.check.interval.ms" as log_retention_check_interval_ms: Long = "300000", at_least(1) => "How often retention is checked.";
        "log.cleanup.policy": List = "delete", list_of(&["compact", "delete"]).cluster_wide() => "What happens to old records: delete, compact, or both.";
        "log.segment.delete.delay.ms": Long = "60000", at_least(0).cluster_wide() => "How long a deleted file stays on disk under its `.deleted` name.";
        "log.flush.acks.all": Boolean = "true", cluster_wide() => "Whether a write with `acks=all`, or of a coordinator, is on the disk of each in-sync replica before it is acknowledged or read. With `false`, as in Apache Kafka, a power cut can lose it.";
        "log.flush.interval.messages": Long = "9223372036854775807", at_least(1).cluster_wide() => "Number of records after which a partition is flushed to disk (fsync).";
        "log.flush.interval.ms": Long, cluster_wide() => "Time after which a partition's records are flushed to disk (fsync).",
            requires |ms| ms >= 0, "at least 0 is expected";
        "log.flush.scheduler.interval.ms" as log_flush_scheduler_interval_ms: Long = "9223372036854775807" => "How often the broker checks whether a log needs flushing. This is also the flush interval if `log.flush.interval.ms` is not set.";
        "log.flush.offset.checkpoint.interval.ms" as log_flush_offset_checkpoint_interval_ms: Int = "60000", at_least(0) => "How often the recovery points are written to their checkpoint file.";
        "log.flush.start.offset.checkpoint.interval.ms" as log_flush_start_offset_checkpoint_interval_ms: Int = "60000", at_least(0) => "How often the log start offsets are written to their checkpoint file.";
        "log.initial.task.delay.ms" as log_initial_task_delay_ms: Long = "30000", at_least(0).internal() => "How long after startup the periodic log tasks wait before their first run.";
        "log.message.timestamp.type": Text = "CreateTime", one_of(&["CreateTime", "LogAppendTime"]).cluster_wide() => "Whether a record's timestamp is the producer's or the time of the append.";
        "log.message.timestamp.before.max.ms": Long = "9223372036854775807", at_least(0).cluster_wide() => "How far in the past a producer's timestamp may be.";
        "log.message.timestamp.after.max.ms": Long = "3600000", at_least(0).cluster_wide() => "How far in the future a producer's timestamp may be.";
        "log.cleaner.enable" as log_cleaner_enable: Boolean = "true" => "Whether the log cleaner, which compacts topics, is enabled.";
        "log.cleaner.threads" as log_cleaner_threads: Int = "1", at_least(0).cluster_wide() => "Number of log cleaner threads, each of which compacts one log at a time; 0 disables compaction. The threads share `log.cleaner.dedupe.buffer.size` and `log.cleaner.io.max.bytes.per.second`.";
        "log.cleaner.dedupe.buffer.size" as log_cleaner_dedupe_buffer_size: Long = "134217728", cluster_wide() => "Memory for the log cleaner's deduplication buffer. The default is at most an eighth of the memory limit.",
            requires |bytes| bytes >= 1 << 20, "at least 1048576 is expected";
        "log.cleaner.io.buffer.size": Int = "524288", at_least(0).cluster_wide().no_counterpart("segments are read through the page cache") => "Memory for the cleaner's input and output.";
        "log.cleaner.io.buffer.load.factor": Double = "0.9", cluster_wide().no_counterpart("the log cleaner fills its whole deduplication buffer") => "How full the log cleaner's deduplication buffer may become.";
        "log.cleaner.io.max.bytes.per.second" as log_cleaner_io_max_bytes_per_second: Double = "1.7976931348623157E308", at_least(1).cluster_wide() => "Maximum number of bytes per second that the log cleaner reads and writes.";
        "log.cleaner.backoff.ms" as log_cleaner_backoff_ms: Long = "15000", at_least(0).cluster_wide() => "How long the log cleaner sleeps when there is nothing to clean.";
        "log.cleaner.min.cleanable.ratio": Double = "0.5", between_real(0.0, 1.0).cluster_wide() => "Minimum ratio of uncompacted (dirty) bytes at which a log is compacted.";
        "log.cleaner.min.compaction.lag.ms": Long = "0", at_least(0).cluster_wide() => "Records younger than this are not compacted.";
        "log.cleaner.max.compaction.lag.ms": Long = "9223372036854775807", at_least(1).cluster_wide() => "Records older than this are compacted regardless of `log.cleaner.min.cleanable.ratio`.";
        "log.cleaner.delete.retention.ms": Long = "86400000", at_least(0).cluster_wide() => "How long a tombstone is retained after its first compaction.";
        "internal.log.segment.bytes": Int, at_least(1).internal() => "Same as `log.segment.bytes`, without its lower bound; for tests.";
        "num.recovery.threads.per.data.dir" as num_recovery_threads_per_data_dir: Int = "2", at_least(1).cluster_wide() => "Number of logs per data directory that are loaded in parallel.";
        "message.max.bytes": Int = "1048588", at_least(0).cluster_wide() => "Largest record batch that is accepted.";
        "max.decompressed.message.bytes": Int = "2147483639", between(1, 2147483639).cluster_wide() => "Maximum decompressed size of one record in a compressed batch.";
        "compression.type": Text = "producer", one_of(&["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"]).cluster_wide() => "Compression codec of stored batches; `producer` keeps the codec that the producer used.";
        "compression.gzip.level": Int = "-1", between(1, 9).or_minus_one().cluster_wide() => "Compression level when batches are stored with gzip; -1 for the codec's default.";
        "compression.lz4.level": Int = "9", between(1, 17).cluster_wide() => "Compression level when batches are stored with lz4.";
        "compression.zstd.level": Int = "3", between(-131072, 22).cluster_wide() => "Compression level when batches are stored with zstd.";
        "log.local.retention.bytes": Long = "-2", at_least(-2).cluster_wide().no_counterpart("it applies only with tiered storage, which is always off") => "Size kept locally of a partition with remote storage; -2 means the same as `log.retention.bytes`.";
        "log.local.retention.ms": Long = "-2", at_least(-2).cluster_wide().no_counterpart("it applies only with tiered storage, which is always off") => "Time records stay local with remote storage; -2 means the same as `log.retention.ms`.";
        "log.remote.copy.lag.bytes": Long = "-1", at_least(-1).cluster_wide().no_counterpart("it applies only with tiered storage, which is always off") => "Number of bytes that are held back from being copied to remote storage.";
        "log.remote.copy.lag.ms": Long = "0", at_least(-1).cluster_wide().no_counterpart("it applies only with tiered storage, which is always off") => "Age that records must reach before they are copied to remote storage.";
    }
    not_supported_yet {
        "num.replica.alter.log.dirs.threads": Int => "Number of threads that move replicas between directories.";
    }

    "Topics":
    active {
        "auto.create.topics.enable" as auto_create_topics_enable: Boolean = "true" => "Whether a topic that does not exist is created automatically when a client asks for it.";
        "create.topics": Text = "" => "Topics that a broker creates at startup, or gives the settings that they lack, as a comma-separated list of name[:partitions[:replicas]][:cleanup.policy][:key=value]... If the value begins with `?`, an entry on its first line that cannot be created only causes a warning. Not in Apache Kafka.";
        "create.topics.separator": Text = "," => "Separator between the entries of `create.topics`, in addition to spaces and newlines. Not in Apache Kafka.";
        "initial.records": Text = "" => "Files of JSON lines with which a broker fills topics that have never had a record, as a comma-separated list of files named TOPIC.jsonl, folders of such files, or TOPIC=FILE. A path may end in the options of --records, such as :key-field=id. Not in Apache Kafka.";
        "initial.schemas": Text = "" => "Schemas that a broker registers at startup, as a comma-separated list of Avro, Protobuf and JSON Schema files, folders of them, or TOPIC=FILE. Needs `schema.registry.listeners`. Not in Apache Kafka.";
        "num.partitions" as num_partitions: Int = "1", at_least(1) => "Default number of partitions of a new topic. The controller's value applies. A value set on a broker applies only to the topics that this broker auto-creates.";
        "default.replication.factor" as default_replication_factor: Int = "1" => "Default replication factor of a new topic. If it is not set, a cluster that began with Highwater 0.1.45 or later gives a topic a replica on each broker, up to three. The controller's value applies; in such a cluster, one that all brokers set takes the place of the three. A value set on one broker applies to the topics that this broker auto-creates.",
            requires |factor| factor >= 1, "a whole number from 1 to 32767 is expected";
        "delete.topic.enable" as delete_topic_enable: Boolean = "true" => "Whether topics may be deleted.";
        "min.insync.replicas": Int = "1", at_least(1).cluster_wide() => "Minimum number of in-sync replicas for a write with acks=all to be accepted. If it is not set, a new cluster uses 2 from its third broker on, and 1 for topics with two replicas. A node's value raises the cluster's, unless that was set at run time.";
        "max.request.partition.size.limit" as max_request_partition_size_limit: Int = "2000", at_least(1) => "Maximum number of partitions in one DescribeTopicPartitions response.";
    }
    not_supported_yet {
        "create.topic.policy.class.name": Class, refused_unless_default() => "Policy class that validates requests to create topics.";
        "alter.config.policy.class.name": Class, refused_unless_default() => "Policy class that validates requests to alter configs.";
    }

    "Replication and fetching":
    active {
        "unclean.leader.election.enable": Boolean = "false", cluster_wide() => "Whether a replica outside the ISR may be elected leader when no other replica is left. This can lose records.";
        "unclean.leader.election.interval.ms" as unclean_leader_election_interval_ms: Long = "300000", at_least(1).internal() => "How often the controller looks for partitions without a leader.";
        "unclean.recovery.timeout.ms" as unclean_recovery_timeout_ms: Long = "20000", at_least(0) => "When no replica is known to have all records, how long a leader election waits for a broker that is down and may have more of them. There is no time limit for a broker that still sends heartbeats.";
        "auto.leader.rebalance.enable" as auto_leader_rebalance_enable: Boolean = "true" => "Whether leadership goes back to the preferred replicas automatically.";
        "leader.imbalance.check.interval.seconds" as leader_imbalance_check_interval_seconds: Long = "300", at_least(1) => "How often the controller looks for partitions not led by their preferred replica.";
        "replica.lag.time.max.ms" as replica_lag_time_max_ms: Long = "30000" => "A follower that has not caught up for this long leaves the ISR.";
        "replica.high.watermark.checkpoint.interval.ms" as replica_high_watermark_checkpoint_interval_ms: Long = "5000" => "How often the high watermarks are written to their checkpoint file.";
        "num.replica.fetchers" as num_replica_fetchers: Int = "1", at_least(1).cluster_wide() => "Number of fetchers that a broker runs for each broker that it replicates from.";
        "replica.fetch.max.bytes" as replica_fetch_max_bytes: Int = "1048576", at_least(0) => "Maximum number of bytes per partition in a follower's fetch.";
        "replica.fetch.min.bytes" as replica_fetch_min_bytes: Int = "1" => "Minimum number of bytes that a follower's fetch waits for.";
        "replica.fetch.response.max.bytes" as replica_fetch_response_max_bytes: Int = "10485760", at_least(0) => "Maximum number of bytes in a follower's fetch, over all partitions.";
        "replica.fetch.wait.max.ms" as replica_fetch_wait_max_ms: Int = "500" => "How long a follower's fetch may wait for new records.";
        "replica.fetch.backoff.ms" as replica_fetch_backoff_ms: Int = "1000", at_least(0) => "How long a follower waits before it retries after a fetch error.";
        "replica.socket.timeout.ms" as replica_socket_timeout_ms: Int = "30000" => "How long a follower waits for a response.";
        "replica.socket.receive.buffer.bytes" as replica_socket_receive_buffer_bytes: Int = "-1", in_kafka(Some("65536")) => "SO_RCVBUF of a follower's connections; -1 uses the operating system's default.";
        "replica.selector.class" as replica_selector_class: Text, one_of(&[LEADER_SELECTOR, RACK_AWARE_REPLICA_SELECTOR]) => "Class that chooses the replica a consumer reads from.";
        "broker.rack" as broker_rack: Text => "Rack of this broker.";
        "fetch.max.bytes" as fetch_max_bytes: Int = "57671680", at_least(1024) => "Maximum number of bytes of records in one fetch response.";
        "max.incremental.fetch.session.cache.slots" as max_incremental_fetch_session_cache_slots: Int = "1000", at_least(0) => "Maximum number of cached incremental fetch sessions.";
        "fetch.purgatory.purge.interval.requests": Int = "1000", no_counterpart("completed requests are removed immediately, so there is no purgatory to purge") => "How often finished fetches are cleared from the purgatory.";
        "producer.purgatory.purge.interval.requests": Int = "1000", no_counterpart("completed requests are removed immediately, so there is no purgatory to purge") => "How often finished produce requests are cleared from the purgatory.";
        "delete.records.purgatory.purge.interval.requests": Int = "1", no_counterpart("completed requests are removed immediately, so there is no purgatory to purge") => "How often finished DeleteRecords requests are cleared from the purgatory.";
        "controlled.shutdown.enable" as controlled_shutdown_enable: Boolean = "true" => "Whether a broker moves its partition leadership to other brokers before it shuts down.";
    }

    "Idempotent producers and transactions":
    active {
        "producer.id.expiration.ms" as producer_id_expiration_ms: Int = "86400000", at_least(1).cluster_wide() => "A producer id expires when the producer has written nothing for this long.";
        "producer.id.expiration.check.interval.ms": Int = "600000", at_least(1).internal().no_counterpart("the broker removes expired producer ids at each retention check") => "How often the broker checks for expired producer ids.";
        "transactional.id.expiration.ms" as transactional_id_expiration_ms: Int = "604800000", at_least(1) => "An unused transactional id expires after this time.";
        "transaction.max.timeout.ms" as transaction_max_timeout_ms: Int = "900000", at_least(1) => "Maximum transaction timeout a producer may ask for.";
        "transaction.partition.verification.enable" as transaction_partition_verification_enable: Boolean = "true", cluster_wide() => "Whether a transactional write is checked against the coordinator.";
        "transaction.abort.timed.out.transaction.cleanup.interval.ms" as transaction_abort_timed_out_transaction_cleanup_interval_ms: Int = "10000", at_least(1) => "Maximum wait before the coordinator retries a failed abort of a timed-out transaction. The first attempt is made as soon as the transaction times out.";
        "transaction.remove.expired.transaction.cleanup.interval.ms" as transaction_remove_expired_transaction_cleanup_interval_ms: Int = "3600000", at_least(1) => "How often the coordinator checks for expired transactional ids.";
        "add.partitions.to.txn.retry.backoff.ms" as add_partitions_to_txn_retry_backoff_ms: Int = "20", at_least(1) => "Backoff before the broker retries adding a partition to a transaction when the coordinator is busy.";
        "add.partitions.to.txn.retry.backoff.max.ms" as add_partitions_to_txn_retry_backoff_max_ms: Int = "100", at_least(0) => "How long the broker keeps retrying to add a partition to a transaction when the coordinator is busy.";
        "transaction.state.log.num.partitions" as transaction_state_log_num_partitions: Int = "50", at_least(1) => "Number of partitions of `__transaction_state`.";
        "transaction.state.log.replication.factor" as transaction_state_log_replication_factor: Short = "1", in_kafka(Some("3")).at_least(1) => "Replication factor of `__transaction_state`. If it is not set, it is the number of brokers, up to 3.";
        "transaction.state.log.min.isr" as transaction_state_log_min_isr: Int = "1", in_kafka(Some("2")).at_least(1) => "min.insync.replicas of `__transaction_state`. If it is not set, it is 2 when the topic has three or more replicas.";
        "transaction.state.log.segment.bytes" as transaction_state_log_segment_bytes: Int = "104857600", at_least(1) => "Segment size of `__transaction_state`.";
        "transaction.state.log.load.buffer.size" as transaction_state_log_load_buffer_size: Int = "5242880", at_least(1) => "Number of bytes read at a time when `__transaction_state` is loaded.";
    }
    not_supported_yet {
        "transaction.two.phase.commit.enable": Boolean = "false" => "Whether transactions may take part in an external two-phase commit. This needs version 6 of InitProducerId, which Apache Kafka 4.4 does not offer either.";
    }

    "Consumer groups and their offsets":
    active {
        "group.min.session.timeout.ms" as group_min_session_timeout_ms: Int = "6000" => "Minimum session timeout a member may ask for.";
        "group.max.session.timeout.ms" as group_max_session_timeout_ms: Int = "1800000" => "Maximum session timeout a member may ask for.";
        "group.initial.rebalance.delay.ms" as group_initial_rebalance_delay_ms: Int = "150", in_kafka(Some("3000")) => "How long the first rebalance of a new group waits for more members.";
        "group.max.size" as group_max_size: Int = "2147483647", at_least(1) => "Maximum number of members of a classic group.";
        "group.coordinator.rebalance.protocols": List = "classic,consumer,streams", list_of(&["consumer", "classic", "share", "streams"]) => "Group protocols that are enabled. `classic` must be among them; `share` has no effect: share groups are enabled by the feature `share.version`.";
        "group.consumer.session.timeout.ms": Int = "45000", at_least(1) => "Session timeout of a member with `group.protocol=consumer`.";
        "group.consumer.min.session.timeout.ms": Int = "45000", at_least(1) => "Minimum session timeout of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.max.session.timeout.ms": Int = "60000", at_least(1) => "Maximum session timeout of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval of a member with `group.protocol=consumer`. If it is not set, the broker shortens the interval while the group rebalances.";
        "group.consumer.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Minimum heartbeat interval of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Maximum heartbeat interval of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Minimum time between two partition assignments that the broker computes for a consumer group.";
        "group.consumer.min.assignment.interval.ms": Int = "0", at_least(0) => "Minimum assignment interval of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.max.assignment.interval.ms": Int = "15000", at_least(0) => "Maximum assignment interval of a group with the consumer protocol. It limits both the broker's default and a group's own config.";
        "group.consumer.max.size": Int = "2147483647", at_least(1) => "Maximum number of members of a group with the consumer protocol.";
        "group.consumer.assignors": List = "uniform,range" => "Server-side assignors that members may ask for: `uniform`, `range` or both. The first in the list is the default.";
        "group.consumer.migration.policy": Text = "bidirectional", one_of_ignoring_case(&["DISABLED", "DOWNGRADE", "UPGRADE", "BIDIRECTIONAL"]) => "Whether a group with members may change from the classic to the consumer protocol (`upgrade`), back (`downgrade`), both or neither (`disabled`).";
        "group.consumer.regex.refresh.interval.ms": Int = "600000", at_least(10000).internal() => "How often the regular expressions of subscriptions are resolved again.";
        "group.consumer.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("the broker computes an assignment while it handles the heartbeat that needs it") => "Whether assignments are computed on a background thread.";
        "group.coordinator.threads": Int = "4", at_least(1).no_counterpart("group requests are handled on the thread that receives them") => "Number of threads of the group coordinator.";
        "group.coordinator.background.threads": Int = "2", at_least(1).no_counterpart("background work runs on the shared worker threads") => "Number of threads for the group coordinator's background work.";
        "group.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524288).cluster_wide().no_counterpart("the coordinator frees its buffers instead of caching them") => "Buffer the group coordinator keeps for its next write.";
        "offsets.topic.num.partitions" as offsets_topic_num_partitions: Int = "50", at_least(1) => "Number of partitions of `__consumer_offsets`.";
        "offsets.topic.replication.factor" as offsets_topic_replication_factor: Short = "1", in_kafka(Some("3")).at_least(1) => "Replication factor of `__consumer_offsets`. If it is not set, it is the number of brokers, up to 3.";
        "offsets.topic.segment.bytes" as offsets_topic_segment_bytes: Int = "104857600", at_least(1) => "Segment size of `__consumer_offsets`.";
        "offsets.topic.compression.codec" as offsets_topic_compression_codec: Int = "0" => "Compression codec of the batches in `__consumer_offsets`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.",
            requires |codec| (0..=4).contains(&codec), "a whole number from 0 to 4 is expected";
        "offsets.retention.minutes" as offsets_retention_minutes: Int = "10080", at_least(1) => "How long the offsets of an empty group are kept.";
        "offsets.retention.check.interval.ms" as offsets_retention_check_interval_ms: Long = "600000", at_least(1) => "How often the coordinator checks for expired offsets.";
        "offset.metadata.max.bytes" as offset_metadata_max_bytes: Int = "4096" => "Maximum size of the metadata string of a committed offset.";
        "offsets.commit.timeout.ms" as offsets_commit_timeout_ms: Int = "5000", at_least(1) => "How long an offset commit may wait for its replicas.";
        "offsets.load.buffer.size": Int = "5242880", at_least(1).no_counterpart("logs are read through the page cache") => "Number of bytes read at a time when `__consumer_offsets` is loaded.";
    }
    not_supported_yet {
        "group.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the group coordinator batches writes; -1 adapts to the load.";
    }

    "Streams groups":
    active {
        "group.streams.session.timeout.ms": Int = "45000", at_least(1) => "Session timeout of a member of a Streams group.";
        "group.streams.min.session.timeout.ms": Int = "45000", at_least(1) => "Minimum session timeout a Streams group may set.";
        "group.streams.max.session.timeout.ms": Int = "60000", at_least(1) => "Maximum session timeout a Streams group may set.";
        "group.streams.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval of a member of a Streams group. If it is not set, the broker shortens the interval while the group rebalances.";
        "group.streams.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Minimum heartbeat interval a Streams group may set.";
        "group.streams.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Maximum heartbeat interval a Streams group may set.";
        "group.streams.max.size": Int = "2147483647", at_least(1) => "Maximum number of members of one Streams group.";
        "group.streams.num.standby.replicas": Int = "0", at_least(0) => "Number of standby replicas of each stateful task.";
        "group.streams.max.standby.replicas": Int = "2", at_least(0) => "Maximum number of standby replicas that a group config may set.";
        "group.streams.max.warmup.replicas": Int = "20", at_least(0).internal() => "Maximum number of warm-up replicas that a group config may set.";
        "group.streams.initial.rebalance.delay.ms": Int = "3000", at_least(0) => "How long the first assignment of a Streams group waits for more members.";
        "group.streams.acceptable.recovery.lag": Long = "10000", at_least(0).internal() => "Maximum lag at which a Streams task counts as caught up. The broker passes this value on to the group's members.";
        "group.streams.assignors": List = "sticky" => "Assignors of Streams groups. `sticky` is the only one; a Java class is ignored, with a warning.";
        "group.streams.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Minimum time between two assignments of a Streams group.";
        "group.streams.min.assignment.interval.ms": Int = "0", at_least(0) => "Minimum assignment interval that a group config may set.";
        "group.streams.max.assignment.interval.ms": Int = "15000", at_least(0) => "Maximum assignment interval that a group config may set.";
        "group.streams.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("the broker computes an assignment while it handles the heartbeat that needs it") => "Whether assignments are computed on a background thread.";
        "group.streams.rack.aware.assignment.tags": List = "" => "Client tag keys that members of a Streams group should set. The broker notifies a member that lacks one. As in Apache Kafka 4.4, the assignor ignores the tags.";
        "group.streams.task.offset.interval.ms": Int = "60000", at_least(1).internal() => "How often members report the offsets of their tasks.";
        "group.streams.min.task.offset.interval.ms": Int = "15000", at_least(1).internal() => "Minimum task offset interval that a group config may set.";
    }
    not_supported_yet {
        "group.streams.num.warmup.replicas": Int = "2", at_least(0).internal() => "Number of warm-up replicas of a Streams group. Neither Highwater nor Apache Kafka 4.4 assigns any.";
        "group.streams.topology.description.plugin.class": Class => "Class that stores descriptions of topologies. Java classes cannot be loaded.";
    }

    "Share groups":
    active {
        "group.share.session.timeout.ms": Int = "45000", at_least(1) => "Session timeout of a member of a share group.";
        "group.share.min.session.timeout.ms": Int = "45000", at_least(1) => "Minimum session timeout a share group may set.";
        "group.share.max.session.timeout.ms": Int = "60000", at_least(1) => "Maximum session timeout a share group may set.";
        "group.share.heartbeat.interval.ms": Int = "5000", at_least(1) => "Heartbeat interval given to the members of share groups. If it is not set, the broker shortens the interval while the group rebalances.";
        "group.share.min.heartbeat.interval.ms": Int = "5000", at_least(1) => "Minimum heartbeat interval a share group may set.";
        "group.share.max.heartbeat.interval.ms": Int = "15000", at_least(1) => "Maximum heartbeat interval a share group may set.";
        "group.share.max.size": Int = "200", between(1, 1000) => "Maximum number of members of one share group.";
        "group.share.max.share.sessions": Int = "2000", at_least(1) => "Maximum number of share sessions of a broker; at least `group.share.max.size`.";
        "group.share.delivery.count.limit": Int = "5", between(2, 10) => "Maximum number of delivery attempts for a record in a share group.";
        "group.share.min.delivery.count.limit": Int = "2", between(2, 5) => "Minimum delivery limit that a group config may set.";
        "group.share.max.delivery.count.limit": Int = "10", between(5, 25) => "Maximum delivery limit that a group config may set.";
        "group.share.record.lock.duration.ms": Int = "30000", between(1000, 3600000) => "How long a delivered record is locked for its consumer.";
        "group.share.min.record.lock.duration.ms": Int = "15000", between(1000, 30000) => "Minimum record lock duration that a group config may set.";
        "group.share.max.record.lock.duration.ms": Int = "60000", between(30000, 3600000) => "Maximum record lock duration that a group config may set.";
        "group.share.partition.max.record.locks": Int = "2000", between(100, 10000) => "Maximum number of in-flight records per partition of a share group, counted from the first record whose delivery is not complete.";
        "group.share.min.partition.max.record.locks": Int = "100", between(100, 2000) => "Minimum number of record locks per partition that a group config may set.";
        "group.share.max.partition.max.record.locks": Int = "4000", between(2000, 10000) => "Maximum number of record locks per partition that a group config may set.";
        "group.share.assignors": List = "simple" => "Assignor of share groups; `simple` is the only one.";
        "group.share.assignment.interval.ms": Int = "1000", at_least(0).cluster_wide() => "Minimum time between two assignments of a share group.";
        "group.share.min.assignment.interval.ms": Int = "0", at_least(0) => "Minimum assignment interval that a group config may set.";
        "group.share.max.assignment.interval.ms": Int = "15000", at_least(0) => "Maximum assignment interval that a group config may set.";
        "group.share.assignor.offload.enable": Boolean = "true", cluster_wide().internal().no_counterpart("the broker computes an assignment while it handles the heartbeat that needs it") => "Whether assignments are computed on a background thread.";
        "group.share.initialize.retry.interval.ms": Int = "30000", at_least(1).internal() => "How long the broker waits before it retries a failed initialisation of a share partition.";
        "group.share.persister.class.name": Text = "org.apache.kafka.server.share.persister.DefaultStatePersister", internal().one_of(&["org.apache.kafka.server.share.persister.DefaultStatePersister"]) => "Class that stores the state of share groups.";
        "group.share.dlq.manager.class.name": Text = "org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager", internal().one_of(&["org.apache.kafka.server.share.dlq.DefaultShareGroupDLQManager"]) => "Class that writes to dead-letter topics.";
        "errors.deadletterqueue.auto.create.topics.enable": Boolean = "false", cluster_wide() => "Whether dead-letter topics of share groups are created automatically if they do not exist.";
        "errors.deadletterqueue.topic.name.prefix": Text = "dlq.", cluster_wide() => "Prefix that names of dead-letter topics must have.";
        "share.coordinator.state.topic.num.partitions": Int = "50", at_least(1) => "Number of partitions of `__share_group_state`.";
        "share.coordinator.state.topic.replication.factor": Short = "1", in_kafka(Some("3")).at_least(1) => "Replication factor of `__share_group_state`. If it is not set, it is the number of brokers, up to 3.";
        "share.coordinator.state.topic.min.isr": Short = "1", in_kafka(Some("2")).at_least(1) => "min.insync.replicas of `__share_group_state`. If it is not set, it is 2 when the topic has three or more replicas.";
        "share.coordinator.state.topic.segment.bytes": Int = "104857600", at_least(1) => "Segment size of `__share_group_state`.";
        "share.coordinator.state.topic.compression.codec": Int = "0" => "Compression codec of the batches in `__share_group_state`: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd.",
            requires |codec| (0..=4).contains(&codec), "a whole number from 0 to 4 is expected";
        "share.coordinator.state.topic.prune.interval.ms": Int = "300000", at_least(1).internal() => "How often superseded records of `__share_group_state` are removed.";
        "share.coordinator.snapshot.update.records.per.snapshot": Int = "500", between(0, 500) => "Number of updates of share state between two snapshots.";
        "share.coordinator.cold.partition.snapshot.interval.ms": Int = "300000", at_least(1).internal() => "How often share state without updates gets a snapshot.";
        "share.coordinator.write.timeout.ms": Int = "5000", at_least(1) => "How long a write of share state may wait for its replicas.";
        "share.coordinator.load.buffer.size": Int = "5242880", at_least(1).no_counterpart("logs are read through the page cache") => "Number of bytes read at a time when share state is loaded.";
        "share.coordinator.threads": Int = "1", at_least(1).no_counterpart("share state requests are handled on the thread that receives them") => "Number of threads of the share coordinator.";
        "share.coordinator.cached.buffer.max.bytes": Int = "1048588", at_least(524288).cluster_wide().no_counterpart("the coordinator frees its buffers instead of caching them") => "Buffer the share coordinator keeps for its next write.";
        "share.fetch.purgatory.purge.interval.requests": Int = "1000", no_counterpart("completed requests are removed immediately, so there is no purgatory to purge") => "How often finished share fetches are cleared from the purgatory.";
    }
    not_supported_yet {
        "share.coordinator.append.linger.ms": Int = "-1", at_least(-1) => "How long the share coordinator batches writes; -1 adapts to the load.";
    }

    "Metrics and the HTTP port":
    active {
        "http.listeners": List = "" => "Addresses of the HTTP port as host:port or https://host:port. The port serves the console, /metrics (Prometheus), /health, /ready and /caught-up. An empty value disables the HTTP port. Highwater's own key.";
        "http.username": Text = "admin" => "User name for HTTP Basic authentication, used with `http.password`. Highwater's own key.";
        "http.password": Password => "Password for HTTP Basic authentication on the console, /metrics and the schema registry. Highwater's own key.";
        "http.sasl.users": Password => "The users of `--sasl`, which sets this key, as one USER:PASSWORD on each line. They guard the HTTP port and the schema registry where these have no login of their own. Highwater's own key.";
        "http.bearer.token.file": Text => "File with a bearer token that grants access to the console and /metrics. Highwater's own key.";
        "http.anonymous.access": List = "", list_of(&["metrics", "console", "registry"]) => "What an HTTP port without a login of its own serves although every client listener needs one: metrics, console (with the metrics), or registry. Otherwise it serves only the probes. Highwater's own key.";
        "http.console.access": Text = "overview", one_of(&["overview", "read", "write"]) => "What the console may do. overview: show names, states and offsets. read: also records, members, settings, ACLs, users and quotas. write: also produce, create and delete topics, and reset offsets. Highwater's own key.";
        "http.console.principal": Text => "With an authorizer, the principal whose ACLs limit what `http.console.access` allows, such as User:console. Highwater's own key.";
        "http.ssl.keystore.location": Text => "Keystore of the HTTP port: JKS, PKCS#12 or PEM. Defaults to the keystore configured by `ssl.keystore.*`. Highwater's own key.";
        "http.ssl.keystore.password": Password => "Password of the HTTP port's keystore. Highwater's own key.";
        "http.ssl.key.password": Password => "Password of the private key in the HTTP port's keystore. Highwater's own key.";
        "schema.registry.listeners": List = "" => "Addresses of the schema registry as host:port or https://host:port, conventionally on port 8081. The registry uses the keystore of the HTTP port. An empty value disables the registry. Highwater's own key.";
        "schema.registry.username": Text = "registry" => "User name for HTTP Basic authentication, used with `schema.registry.password`. Highwater's own key.";
        "schema.registry.password": Password => "Password for applications, which opens only the schema registry. Highwater's own key.";
        "schema.registry.compatibility.level": Text = "BACKWARD", one_of_ignoring_case(&["NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"]) => "Compatibility level of the subjects for which none is set through the schema registry's API. Highwater's own key.";
        "schema.registry.principal": Text => "With an authorizer, the principal whose ACLs on the topic `_schemas` apply to the schema registry, such as User:registry. Highwater's own key.";
        "schema.registry.max.bytes": Long = "-1", between(1, i64::MAX).or_minus_one() => "Memory limit for the schemas of the schema registry. With -1, only the node's memory limits them. Highwater's own key.";
        "metrics.num.samples": Int = "2", at_least(1).no_counterpart("Prometheus does the sampling") => "Number of samples kept for a metric.";
        "metrics.sample.window.ms": Long = "30000", at_least(1).no_counterpart("Prometheus does the sampling") => "Length of one sample of a metric.";
        "metrics.recording.level": Text = "INFO", no_counterpart("all metrics are always recorded") => "Recording level that decides which metrics are recorded.";
        "metrics.confluent.names.enable" as metrics_confluent_names_enable: Boolean = "false" => "Whether /metrics also exports the metric names that Confluent's dashboards and alerts use. Highwater's own key.";
        "metrics.per.partition.enable" as metrics_per_partition_enable: Boolean = "true" => "Whether /metrics has series for each partition. Highwater's own key.";
        "metrics.max.group.offsets" as metrics_max_group_offsets: Int = "20000", at_least(0) => "Maximum number of committed offsets whose lag a broker shows in /metrics. Groups beyond this limit are omitted. Highwater's own key.";
    }
    not_supported_yet {
        "metric.reporters": List = "org.apache.kafka.common.metrics.JmxReporter", cluster_wide() => "Classes that report metrics.";
        "kafka.metrics.reporters": List = "" => "Classes that report the older metrics.";
        "kafka.metrics.polling.interval.secs": Int = "10", at_least(1) => "How often the older reporters are called.";
        "telemetry.max.bytes": Int = "1048576", at_least(1) => "Largest set of metrics a client may push.";
    }

    "Quotas":
    active {
        "quota.window.num" as quota_window_num: Int = "11", at_least(1) => "Number of samples kept for client quotas.";
        "quota.window.size.seconds" as quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for client quotas.";
        "controller.quota.window.num" as controller_quota_window_num: Int = "11", at_least(1) => "Number of samples kept for the controller mutation quota.";
        "controller.quota.window.size.seconds" as controller_quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for the controller mutation quota.";
        "replication.quota.window.num" as replication_quota_window_num: Int = "11", at_least(1) => "Number of samples kept for replication quotas.";
        "replication.quota.window.size.seconds" as replication_quota_window_size_seconds: Int = "1", at_least(1) => "Length of one sample for replication quotas.";
        "leader.replication.throttled.rate" as leader_replication_throttled_rate: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Maximum number of bytes per second that a leader sends to throttled followers.";
        "follower.replication.throttled.rate" as follower_replication_throttled_rate: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Maximum number of bytes per second that a throttled follower fetches.";
        "replica.alter.log.dirs.io.max.bytes.per.second" as replica_alter_log_dirs_io_max_bytes_per_second: Long = "9223372036854775807", at_least(0).cluster_wide().internal() => "Maximum number of bytes per second that a broker copies between its log directories.";
    }
    not_supported_yet {
        "alter.log.dirs.replication.quota.window.num": Int = "11", at_least(1) => "Number of samples kept for the quota on moves between directories.";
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
        "remote.log.manager.copier.thread.pool.size": Int = "10", at_least(1).cluster_wide() => "Number of threads that copy segments to remote storage.";
        "remote.log.manager.copy.max.bytes.per.second": Long = "9223372036854775807", at_least(1).cluster_wide() => "Maximum number of bytes per second copied to remote storage.";
        "remote.log.manager.copy.quota.window.num": Int = "11", at_least(1) => "Number of samples kept for the quota on copies to remote storage.";
        "remote.log.manager.copy.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for the quota on copies to remote storage.";
        "remote.log.manager.expiration.thread.pool.size": Int = "10", at_least(1).cluster_wide() => "Number of threads that delete expired remote segments.";
        "remote.log.manager.fetch.max.bytes.per.second": Long = "9223372036854775807", at_least(1).cluster_wide() => "Maximum number of bytes per second read from remote storage.";
        "remote.log.manager.fetch.quota.window.num": Int = "11", at_least(1) => "Number of samples kept for the quota on fetches from remote storage.";
        "remote.log.manager.fetch.quota.window.size.seconds": Int = "1", at_least(1) => "Length of one sample for the quota on fetches from remote storage.";
        "remote.log.manager.follower.thread.pool.size": Int = "2", at_least(1).cluster_wide() => "Number of threads of followers that read the highest remote offset.";
        "remote.log.manager.task.interval.ms": Long = "30000", at_least(1) => "How often the remote log manager runs its tasks.";
        "remote.log.manager.task.retry.backoff.ms": Long = "500", at_least(1).internal() => "Initial backoff before a failed remote storage task is retried.";
        "remote.log.manager.task.retry.backoff.max.ms": Long = "30000", at_least(1).internal() => "Maximum backoff before a failed remote storage task is retried.";
        "remote.log.manager.task.retry.jitter": Double = "0.2", between_real(0.0, 0.5).internal() => "Random jitter applied to the retry backoff of remote storage tasks.";
        "remote.log.manager.thread.pool.size": Int = "2", at_least(1) => "Older name of `remote.log.manager.follower.thread.pool.size`.";
        "remote.log.metadata.custom.metadata.max.bytes": Int = "128", at_least(0) => "Largest custom metadata of a remote segment.";
        "remote.log.metadata.manager.class.name": Text = "org.apache.kafka.server.log.remote.metadata.storage.TopicBasedRemoteLogMetadataManager", not_empty() => "Class that keeps the metadata of remote segments.";
        "remote.log.metadata.manager.class.path": Text => "Class path of the remote log metadata manager.";
        "remote.log.metadata.manager.impl.prefix": Text = "rlmm.config.", not_empty() => "Prefix of the configs that are passed to the remote log metadata manager.";
        "remote.log.metadata.manager.listener.name": Text, not_empty() => "Listener that the remote log metadata manager connects to.";
        "remote.log.reader.max.pending.tasks": Int = "100", at_least(1) => "Maximum number of queued reads from remote storage.";
        "remote.log.reader.threads": Int = "10", at_least(1).cluster_wide() => "Number of threads that read from remote storage.";
        "remote.log.storage.manager.class.name": Text, not_empty() => "Class that stores remote segments.";
        "remote.log.storage.manager.class.path": Text => "Class path of the remote storage manager.";
        "remote.log.storage.manager.impl.prefix": Text = "rsm.config.", not_empty() => "Prefix of the configs that are passed to the remote storage manager.";
        "follower.fetch.last.tiered.offset.enable": Boolean = "false", cluster_wide() => "Whether an empty follower begins after the last remote offset.";
    }

    "Authorizer":
    active {
        "authorizer.class.name": Text = "" => "`org.apache.kafka.metadata.authorizer.StandardAuthorizer` checks every request against the ACLs; set it on brokers and controllers. If it is empty, every client is allowed every operation. Kafka's `AclAuthorizer` and `SimpleAclAuthorizer` select the same authorizer. Other classes are refused.";
        "super.users": Text = "" => "Principals that may do everything, separated by semicolons: `User:admin;User:CN=broker`. Include the principals of the brokers and controllers.";
        "allow.everyone.if.no.acl.found": Text = "false" => "If `true`, every principal may access a resource that has no ACLs.";
        "early.start.listeners": List => "Controller listeners that serve super users before the ACLs are loaded; by default, all controller listeners do. A broker's listeners always open after the ACLs are loaded.";
    }

    "Security":
    not_supported_yet {
        "principal.builder.class": Class = "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", per_broker().refused_unless_default() => "Class that builds the principal of an authenticated connection.";
        "security.providers": Text, refused_unless_default() => "Classes that add security algorithms.";
    }

    "Delegation tokens":
    active {
        "delegation.token.secret.key" as delegation_token_secret_key: Password => "Secret from which the passwords of delegation tokens are derived. It must be the same on all nodes. If it is not set, delegation tokens are disabled. Changing it changes the password of every token.";
        "delegation.token.max.lifetime.ms" as delegation_token_max_lifetime_ms: Long = "604800000", at_least(1) => "Maximum lifetime of a delegation token.";
        "delegation.token.expiry.time.ms" as delegation_token_expiry_time_ms: Long = "86400000", at_least(1) => "How long a delegation token is valid before it must be renewed.";
        "delegation.token.expiry.check.interval.ms" as delegation_token_expiry_check_interval_ms: Long = "3600000", at_least(1) => "How often expired delegation tokens are removed.";
    }

    "TLS":
    active {
        "ssl.keystore.location": Text, per_broker() => "Path of the keystore.";
        "ssl.keystore.password": Password, per_broker() => "Password of the keystore.";
        "ssl.keystore.type": Text = "JKS", per_broker() => "Format of the keystore.";
        "ssl.keystore.key": Password, per_broker() => "Private key in PEM form.";
        "ssl.keystore.certificate.chain": Password, per_broker() => "Certificate chain in PEM form.";
        "ssl.key.password": Password, per_broker() => "Password of the private key.";
        "ssl.truststore.location": Text, per_broker() => "Path of the truststore.";
        "ssl.truststore.password": Password, per_broker() => "Password of the truststore.";
        "ssl.truststore.type": Text = "JKS", per_broker() => "Format of the truststore.";
        "ssl.truststore.certificates": Password, per_broker() => "Trusted certificates in PEM form.";
        "ssl.client.auth": Text = "none", one_of(&["required", "requested", "none"]).per_broker() => "Whether clients must present a certificate (mutual TLS).";
        "ssl.enabled.protocols": List = "TLSv1.2,TLSv1.3", per_broker() => "TLS versions that are offered.";
        "ssl.protocol": Text = "TLSv1.3", per_broker() => "TLS version that is preferred.";
        "ssl.cipher.suites": List = "", per_broker() => "Cipher suites that are offered.";
        "ssl.provider": Text, per_broker() => "Security provider of TLS.";
        "ssl.keymanager.algorithm": Text = "SunX509", per_broker() => "Algorithm of the key manager.";
        "ssl.trustmanager.algorithm": Text = "PKIX", per_broker() => "Algorithm of the trust manager.";
        "ssl.secure.random.implementation": Text, per_broker() => "Source of random numbers for TLS.";
        "ssl.endpoint.identification.algorithm": Text = "https", per_broker() => "How a server's name is checked against its certificate.";
        "ssl.engine.factory.class": Class, per_broker() => "Class that creates TLS engines.";
        "ssl.principal.mapping.rules": Text = "DEFAULT" => "Rules that map the distinguished name of a client certificate to a principal name.";
        "ssl.reload.interval.ms": Long = "60000", at_least(0) => "How often the node checks its keystore and truststore files, and reloads any that have changed; 0 disables this. Not in Apache Kafka.";
        "ssl.allow.dn.changes": Boolean = "false" => "Whether the certificate in an updated keystore may have a different distinguished name.";
        "ssl.allow.san.changes": Boolean = "false" => "Whether the certificate in an updated keystore may omit subject alternative names (SANs) of the old certificate.";
    }

    "SASL":
    active {
        "sasl.enabled.mechanisms": List = "GSSAPI", per_broker() => "SASL mechanisms offered to clients: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER. GSSAPI is refused.";
        "sasl.scram.users": Password, internal() => "JAAS entry with SCRAM users for every listener. Bitnami's user variables set this key. Highwater's own key.";
        "sasl.jaas.config": Password, per_broker() => "JAAS entry of a mechanism. On a broker it takes effect only in the form `listener.name.<listener>.<mechanism>.sasl.jaas.config`.";
        "java.security.auth.login.config": Text => "File with JAAS entries, for listeners without `sasl.jaas.config`. Defaults to the Java system property of this name in `KAFKA_OPTS` or another variable with Java options, which is where Apache Kafka reads it.";
        "sasl.mechanism.inter.broker.protocol": Text = "GSSAPI", per_broker() => "SASL mechanism for communication between brokers.";
        "sasl.mechanism.controller.protocol": Text = "GSSAPI" => "SASL mechanism for connections to controllers.";
        "sasl.server.callback.handler.class": Class => "Class that answers the server's SASL callbacks.";
        "sasl.client.callback.handler.class": Class => "Class that answers the client's SASL callbacks.";
        "sasl.login.callback.handler.class": Class => "Class that answers the login's SASL callbacks.";
        "sasl.login.class": Class => "Class that performs the SASL login.";
        "sasl.server.max.receive.size": Int = "524288" => "Maximum size of a request before SASL authentication has completed.";
        "sasl.kerberos.service.name": Text, per_broker().no_counterpart(NO_KERBEROS) => "Kerberos name of the broker's service.";
        "sasl.kerberos.kinit.cmd": Text = "/usr/bin/kinit", per_broker().no_counterpart(NO_KERBEROS) => "Path of kinit.";
        "sasl.kerberos.min.time.before.relogin": Long = "60000", per_broker().no_counterpart(NO_KERBEROS) => "Minimum time between two Kerberos logins.";
        "sasl.kerberos.principal.to.local.rules": List = "DEFAULT", per_broker().no_counterpart(NO_KERBEROS) => "Rules that map Kerberos principals to short names.";
        "sasl.kerberos.ticket.renew.jitter": Double = "0.05", per_broker().no_counterpart(NO_KERBEROS) => "Random jitter added to the Kerberos renewal time.";
        "sasl.kerberos.ticket.renew.window.factor": Double = "0.8", per_broker().no_counterpart(NO_KERBEROS) => "Fraction of a ticket's lifetime after which it is renewed.";
        "sasl.login.connect.timeout.ms": Int => "How long a connection to the login provider may take.";
        "sasl.login.read.timeout.ms": Int => "How long the login provider may take to answer.";
        "sasl.login.refresh.buffer.seconds": Short = "300", per_broker() => "Minimum time before expiry at which a login is renewed.";
        "sasl.login.refresh.min.period.seconds": Short = "60", per_broker() => "Minimum time between two renewals of a login.";
        "sasl.login.refresh.window.factor": Double = "0.8", per_broker() => "Fraction of a login's lifetime after which it is renewed.";
        "sasl.login.refresh.window.jitter": Double = "0.05", per_broker() => "Random jitter added to the renewal time.";
        "sasl.login.retry.backoff.ms": Long = "100" => "Initial backoff before a failed login is retried.";
        "sasl.login.retry.backoff.max.ms": Long = "10000" => "Maximum backoff before a failed login is retried.";
        "sasl.oauthbearer.allow.unverified.audience": Boolean = "false" => "Whether tokens for any audience are accepted.";
        "sasl.oauthbearer.allow.unverified.issuer": Boolean = "false" => "Whether tokens of any issuer are accepted.";
        "sasl.oauthbearer.assertion.algorithm": Text = "RS256", one_of_ignoring_case(&["ES256", "RS256"]).not_supported_yet() => "Algorithm that signs assertions.";
        "sasl.oauthbearer.assertion.claim.aud": Text, not_supported_yet() => "Audience claim of assertions.";
        "sasl.oauthbearer.assertion.claim.exp.seconds": Int = "300", between(0, 86400).not_supported_yet() => "Lifetime of an assertion.";
        "sasl.oauthbearer.assertion.claim.iss": Text, not_supported_yet() => "Issuer claim of assertions.";
        "sasl.oauthbearer.assertion.claim.jti.include": Boolean = "false", not_supported_yet() => "Whether assertions get an id.";
        "sasl.oauthbearer.assertion.claim.nbf.seconds": Int = "60", between(0, 3600).not_supported_yet() => "How many seconds before its creation an assertion becomes valid (the nbf claim).";
        "sasl.oauthbearer.assertion.claim.sub": Text, not_supported_yet() => "Subject claim of assertions.";
        "sasl.oauthbearer.assertion.file": Text, not_supported_yet() => "File with a pre-generated assertion.";
        "sasl.oauthbearer.assertion.private.key.file": Text, not_supported_yet() => "File with the key that signs assertions.";
        "sasl.oauthbearer.assertion.private.key.passphrase": Password, not_supported_yet() => "Passphrase of the private key that signs assertions.";
        "sasl.oauthbearer.assertion.template.file": Text, not_supported_yet() => "File with a template for assertions.";
        "sasl.oauthbearer.client.credentials.client.id": Text => "Client id for the credentials grant.";
        "sasl.oauthbearer.client.credentials.client.secret": Password => "Client secret for the credentials grant.";
        "sasl.oauthbearer.clock.skew.seconds": Int = "30" => "Clock skew that is tolerated when a token's times are validated.";
        "sasl.oauthbearer.expected.audience": List = "" => "Audiences that tokens must name.";
        "sasl.oauthbearer.expected.issuer": Text => "Issuer that tokens must name.";
        "sasl.oauthbearer.jwks.endpoint.url": Text => "URL of the identity provider's signing keys (JWKS).";
        "sasl.oauthbearer.jwks.endpoint.refresh.ms": Long = "3600000" => "How often the identity provider's signing keys (JWKS) are fetched.";
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": Long = "100" => "Initial backoff before a failed fetch of keys is retried.";
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms": Long = "10000" => "Maximum backoff before a failed fetch of keys is retried.";
        "sasl.oauthbearer.jwt.retriever.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever" => "Class that retrieves OAuth tokens.";
        "sasl.oauthbearer.jwt.validator.class": Class = "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator" => "Class that validates OAuth tokens.";
        "sasl.oauthbearer.scope": Text => "Scope to request from the token endpoint.";
        "sasl.oauthbearer.scope.claim.name": Text = "scope" => "Claim that holds the scope.";
        "sasl.oauthbearer.sub.claim.name": Text = "sub" => "Claim that holds the subject.";
        "sasl.oauthbearer.token.endpoint.url": Text => "URL of the identity provider's token endpoint.";
    }
}
