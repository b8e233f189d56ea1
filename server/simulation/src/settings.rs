//! The `server.properties` of the nodes. Most seeds leave all settings at their shipped defaults, except those of
//! [`ALWAYS_SET`]. The others have short times and small limits, so that much happens within a seed.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use fastrand::Rng;

use crate::plan::{
    has_missed_removals, has_share_group, has_slow_copies, has_tight_fetches, one_of,
};

pub(crate) type Settings = Vec<(&'static str, String)>;

/// Of the internal topics.
pub(crate) const DEFAULT_MIN_INSYNC_REPLICAS: usize = 2;

/// Of `__consumer_offsets`.
pub(crate) const OFFSETS_PARTITIONS: i32 = 2;

/// Of `__share_group_state`.
pub(crate) const SHARE_STATE_PARTITIONS: i32 = 2;

/// The settings that never have their default, each with the values that a seed chooses from. `README.md` gives
/// the reasons.
const ALWAYS_SET: &[(&str, &[i64])] = &[
    ("min.insync.replicas", &[DEFAULT_MIN_INSYNC_REPLICAS as i64]),
    ("offsets.topic.num.partitions", &[OFFSETS_PARTITIONS as i64]),
    ("transaction.state.log.num.partitions", &[1, 2]),
    ("group.min.session.timeout.ms", &[1000]),
    ("group.consumer.min.session.timeout.ms", &[1000]),
    ("group.consumer.session.timeout.ms", &[4000]),
    ("group.consumer.min.heartbeat.interval.ms", &[500]),
    ("group.consumer.heartbeat.interval.ms", &[500]),
    ("group.streams.min.session.timeout.ms", &[1000]),
    ("group.streams.session.timeout.ms", &[4000]),
    ("group.streams.min.heartbeat.interval.ms", &[500]),
    ("group.streams.heartbeat.interval.ms", &[500]),
    ("group.streams.num.standby.replicas", &[1]),
];

/// As [`ALWAYS_SET`], in the seeds with a share group.
const WITH_SHARE_GROUP: &[(&str, &[i64])] = &[
    (
        "share.coordinator.state.topic.num.partitions",
        &[SHARE_STATE_PARTITIONS as i64],
    ),
    ("group.share.min.record.lock.duration.ms", &[1000]),
    ("group.share.min.session.timeout.ms", &[1000]),
    ("group.share.session.timeout.ms", &[4000]),
    ("group.share.min.heartbeat.interval.ms", &[500]),
    ("group.share.heartbeat.interval.ms", &[500]),
];

/// As [`HURRIED`], in the seeds with a share group.
const HURRIED_WITH_SHARE_GROUP: &[(&str, &[i64])] = &[
    (
        "share.coordinator.snapshot.update.records.per.snapshot",
        &[0, 3, 500],
    ),
    ("share.coordinator.state.topic.prune.interval.ms", &[2000]),
    (
        "share.coordinator.cold.partition.snapshot.interval.ms",
        &[3000, 300_000],
    ),
    ("share.coordinator.write.timeout.ms", &[2000]),
    ("group.share.initialize.retry.interval.ms", &[3000, 30_000]),
];

/// In place of the rows of [`HURRIED`] with the same keys, in the seeds that judge how followers share their limits.
const TIGHT_FETCHES: &[(&str, &[i64])] = &[
    ("replica.fetch.max.bytes", &[300, 1000]),
    ("replica.fetch.response.max.bytes", &[700, 2000, UNSET]),
    // Fetches are counted for a pair of brokers, whichever fetcher sends them.
    ("num.replica.fetchers", &[UNSET]),
];

/// Likewise, in the seeds in which a leader has to stop waiting for a follower before it removes tombstones.
const SHORT_PATIENCE: &[(&str, &[i64])] = &[(REPLICA_LAG, &[2000])];

/// In place of a value: the key is left out.
const UNSET: i64 = i64::MIN;
const SESSION_TIMEOUT: &str = "broker.session.timeout.ms";
const REPLICA_LAG: &str = "replica.lag.time.max.ms";
const UNCLEAN_RECOVERY_TIMEOUT: &str = "unclean.recovery.timeout.ms";

/// What the seeds with short times choose from.
const HURRIED: &[(&str, &[i64])] = &[
    ("broker.heartbeat.interval.ms", &[700, 1000]),
    (SESSION_TIMEOUT, &[3000]),
    ("controller.socket.timeout.ms", &[5000]),
    (
        "metadata.log.max.record.bytes.between.snapshots",
        &[1500, 6000, 20 << 20],
    ),
    ("metadata.log.segment.ms", &[3000, 600_000]),
    (REPLICA_LAG, &[2000, 3000, 6000]),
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
    (UNCLEAN_RECOVERY_TIMEOUT, &[UNSET, UNSET, 3000]),
    (
        "max.incremental.fetch.session.cache.slots",
        &[1, 1000, 1000],
    ),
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
    ("log.scrub.interval.ms", &[10_000]),
    ("log.cleaner.backoff.ms", &[1000, 3000]),
    ("log.cleaner.dedupe.buffer.size", &[1 << 20]),
    ("log.cleaner.io.max.bytes.per.second", &[2000, 1 << 30]),
    (
        "replica.alter.log.dirs.io.max.bytes.per.second",
        &[3000, 1 << 30],
    ),
    ("group.consumer.assignment.interval.ms", &[0, 1000]),
    ("group.streams.assignment.interval.ms", &[0, 1000]),
    ("group.streams.initial.rebalance.delay.ms", &[0, 500]),
    ("offsets.commit.timeout.ms", &[2000]),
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

/// The times of the seed's nodes that faults and judges go by.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Timing {
    pub(crate) session_ms: u64,
    pub(crate) replica_lag_ms: u64,
    pub(crate) unclean_recovery_ms: u64,
}

/// A process runs one seed.
static TIMING: OnceLock<Timing> = OnceLock::new();

impl Timing {
    /// The defaults, as the manual states them.
    const SHIPPED: Self = Self {
        session_ms: 9000,
        replica_lag_ms: 30_000,
        unclean_recovery_ms: 20_000,
    };

    pub(crate) fn of_seed() -> Self {
        TIMING.get().copied().unwrap_or(Self::SHIPPED)
    }

    fn of(settings: &Settings) -> Self {
        let find = |name, shipped| {
            let setting = settings.iter().find(|(key, _)| *key == name);
            setting.map_or(shipped, |(_, value)| value.parse().expect("a number"))
        };
        Self {
            session_ms: find(SESSION_TIMEOUT, Self::SHIPPED.session_ms),
            replica_lag_ms: find(REPLICA_LAG, Self::SHIPPED.replica_lag_ms),
            unclean_recovery_ms: find(UNCLEAN_RECOVERY_TIMEOUT, Self::SHIPPED.unclean_recovery_ms),
        }
    }
}

/// Four of seven seeds do, whatever their clients.
pub(crate) fn runs_defaults(seed: u64) -> bool {
    seed % 7 >= 3
}

fn draw(seed: u64, rng: &mut Rng) -> Settings {
    let (is_hurried, has_share_group) = (!runs_defaults(seed), has_share_group(seed));
    let tables = [
        (ALWAYS_SET, true),
        (HURRIED, is_hurried),
        (WITH_SHARE_GROUP, has_share_group),
        (HURRIED_WITH_SHARE_GROUP, is_hurried && has_share_group),
        (TIGHT_FETCHES, has_tight_fetches(seed)),
        (
            SHORT_PATIENCE,
            has_missed_removals(seed) || has_slow_copies(seed),
        ),
    ];
    let used = tables.into_iter().filter(|(_, is_used)| *is_used);
    let rows = used.flat_map(|(table, _)| table);
    let chosen = BTreeMap::from_iter(rows.map(|(key, values)| (*key, one_of(rng, values))));
    chosen
        .into_iter()
        .filter(|(_, value)| *value != UNSET)
        .map(|(key, value)| (key, value.to_string()))
        .collect()
}

/// What all nodes of a seed have in common.
pub(crate) fn draw_common(seed: u64, rng: &mut Rng) -> Settings {
    shipped_with(draw(seed, rng))
}

/// As [`draw_common`], for a seed that has the defaults except for `changes`.
pub(crate) fn shipped_with(changes: Settings) -> Settings {
    let mut settings = vec![("controller.listener.names", "CONTROLLER".to_owned())];
    settings.extend(changes);
    TIMING.get_or_init(|| Timing::of(&settings));
    settings
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn each_setting_has_its_default_in_most_seeds_or_is_listed_in_the_manual() {
        const SEEDS: u64 = 70;
        let mut counts = BTreeMap::<_, u64>::new();
        for seed in 0..SEEDS {
            let rng = &mut Rng::with_seed(seed);
            for (key, _) in draw_common(seed, rng) {
                *counts.entry(key).or_default() += 1;
            }
        }
        // It has no default.
        counts.remove("controller.listener.names");
        counts.retain(|_, count| *count * 2 >= SEEDS);
        counts.extend(WITH_SHARE_GROUP.iter().map(|(key, _)| (*key, SEEDS)));
        let manual = include_str!("../README.md");
        let (_, table) = manual.split_once("| never at its default |").unwrap();
        let rows = table.lines().skip(2).take_while(|row| row.starts_with('|'));
        let listed: BTreeSet<_> = rows
            .flat_map(|row| row.split('|').nth(1).unwrap().split('`').skip(1).step_by(2))
            .collect();
        assert_eq!(listed, counts.into_keys().collect());
    }
}
