//! The `server.properties` of the nodes. Times are short, so that much happens within a seed.

use fastrand::Rng;

use crate::plan::{CLIENT_PORT, CONTROLLER_PORT, NodePlan, Plan, ip, one_of};

pub(crate) type Settings = Vec<(&'static str, String)>;

/// Of the internal topics.
pub(crate) const DEFAULT_MIN_INSYNC_REPLICAS: usize = 2;

/// Each key with the values that a seed chooses from.
const CHOICES: &[(&str, &[i64])] = &[
    ("broker.heartbeat.interval.ms", &[700, 1000]),
    ("broker.session.timeout.ms", &[3000]),
    ("controller.socket.timeout.ms", &[5000]),
    (
        "metadata.log.max.record.bytes.between.snapshots",
        &[1500, 6000, 20 << 20],
    ),
    ("metadata.log.segment.ms", &[3000, 600_000]),
    ("replica.lag.time.max.ms", &[2000, 3000, 6000]),
    ("replica.fetch.wait.max.ms", &[500, 1000]),
    ("replica.fetch.backoff.ms", &[300, 1000]),
    ("replica.fetch.max.bytes", &[300, 1 << 20]),
    ("replica.socket.timeout.ms", &[4000]),
    (
        "replica.high.watermark.checkpoint.interval.ms",
        &[1000, 5000],
    ),
    ("num.replica.fetchers", &[1, 1, 1, 2]),
    ("leader.imbalance.check.interval.seconds", &[4, 300]),
    ("unclean.recovery.timeout.ms", &[300_000]),
    (
        "max.incremental.fetch.session.cache.slots",
        &[1, 1000, 1000],
    ),
    ("min.insync.replicas", &[DEFAULT_MIN_INSYNC_REPLICAS as i64]),
    ("log.initial.task.delay.ms", &[0, 1000]),
    ("log.retention.check.interval.ms", &[1000, 3000]),
    ("log.segment.delete.delay.ms", &[0, 2000]),
    ("log.flush.offset.checkpoint.interval.ms", &[2000, 60_000]),
    (
        "log.flush.start.offset.checkpoint.interval.ms",
        &[2000, 60_000],
    ),
    ("log.writeback.bytes", &[0, 1000]),
    ("log.reserve.ahead.bytes", &[0, 4000]),
    ("log.recovery.mark.bytes", &[0, 50, 500]),
    ("log.cleaner.backoff.ms", &[1000, 3000]),
    ("log.cleaner.dedupe.buffer.size", &[1 << 20]),
    ("log.cleaner.io.max.bytes.per.second", &[2000, 1 << 30]),
    (
        "replica.alter.log.dirs.io.max.bytes.per.second",
        &[3000, 1 << 30],
    ),
    ("group.min.session.timeout.ms", &[1000]),
    ("group.consumer.min.session.timeout.ms", &[1000]),
    ("group.consumer.session.timeout.ms", &[4000]),
    ("group.consumer.min.heartbeat.interval.ms", &[500]),
    ("group.consumer.heartbeat.interval.ms", &[500]),
    ("group.consumer.assignment.interval.ms", &[0, 1000]),
    ("offsets.topic.num.partitions", &[2]),
    ("offsets.topic.replication.factor", &[3]),
    ("offsets.commit.timeout.ms", &[2000]),
    ("transaction.state.log.num.partitions", &[1, 2]),
    ("transaction.state.log.replication.factor", &[3]),
    (
        "transaction.state.log.min.isr",
        &[DEFAULT_MIN_INSYNC_REPLICAS as i64],
    ),
    (
        "transaction.abort.timed.out.transaction.cleanup.interval.ms",
        &[1000],
    ),
    (
        "transaction.remove.expired.transaction.cleanup.interval.ms",
        &[2000],
    ),
    (
        "transactional.id.expiration.ms",
        &[3000, 604_800_000, 604_800_000],
    ),
    // For the internal topics, so that they are compacted too.
    ("log.roll.ms", &[4000, 600_000]),
];

/// What all nodes of a seed have in common.
pub(crate) fn draw_common(plan: &Plan, rng: &mut Rng) -> Settings {
    let voter = |id| format!("{id}@{}:{CONTROLLER_PORT}", ip(id));
    let voters: Vec<_> = plan.controllers().map(voter).collect();
    let mut settings = vec![
        ("controller.quorum.voters", voters.join(",")),
        ("controller.listener.names", "CONTROLLER".to_owned()),
        ("auto.create.topics.enable", "false".to_owned()),
    ];
    for (key, values) in CHOICES {
        settings.push((key, one_of(rng, values).to_string()));
    }
    settings
}

/// What is particular to one node.
pub(crate) fn of_node(node: NodePlan, log_dirs: &[String]) -> Settings {
    let (mut roles, mut listeners) = (Vec::new(), Vec::new());
    if node.is_broker {
        roles.push("broker");
        listeners.push(format!("PLAINTEXT://{}:{CLIENT_PORT}", ip(node.id)));
    }
    if node.is_controller {
        roles.push("controller");
        listeners.push(format!("CONTROLLER://{}:{CONTROLLER_PORT}", ip(node.id)));
    }
    vec![
        ("node.id", node.id.to_string()),
        ("process.roles", roles.join(",")),
        ("listeners", listeners.join(",")),
        ("log.dirs", log_dirs.join(",")),
    ]
}
