//! The topics of a seed, with segments so small that rolls, compaction and retention happen in seconds.

use std::fmt;
use std::sync::Arc;

use fastrand::Rng;
use kafka_protocol::messages::TopicName;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use crate::history::Cleanup;
use crate::plan::{Plan, one_of};

pub(super) const OFFSETS_TOPIC: &str = "__consumer_offsets";
pub(super) const TRANSACTIONS_TOPIC: &str = "__transaction_state";
pub(crate) const SHARE_STATE_TOPIC: &str = "__share_group_state";
/// The transactional topic that is not compacted.
pub(super) const LEDGER_TOPIC: &str = "x";
/// The other topic of transactions. A fault reorders its replicas, so the admin client leaves them alone.
pub(crate) const FLAPPING_TOPIC: &str = "y";
/// Well above the difference between clocks, so that a record is clearly young or clearly expired.
const RETENTION_MS: i64 = 600_000;

/// Settings without a bearing on what clients are promised, and values to choose from.
pub(super) const TUNABLE_SETTINGS: &[(&str, &[&str])] = &[
    ("segment.ms", &["2000", "6000", "604800000"]),
    ("segment.index.bytes", &["36", "64", "128", "4096"]),
    ("index.interval.bytes", &["1", "1", "200", "4096"]),
    ("file.delete.delay.ms", &["0", "1000", "5000"]),
    ("flush.ms", &["500", "9223372036854775807"]),
    ("min.cleanable.dirty.ratio", &["0.01", "0.3"]),
];

const NO_SYNCS: (&str, &str) = ("highwater.flush.acks.all", "false");

/// How every incarnation of a topic is created.
#[derive(Debug)]
pub(super) struct Topic {
    pub(super) name: &'static str,
    /// Whether it is deleted and created again. Requests that have no topic id could then reach any
    /// incarnation, so they are judged for the other topics only.
    pub(super) is_transient: bool,
    /// Whether it is for the transactional clients, and for them alone.
    pub(super) is_transactional: bool,
    pub(super) partitions: i32,
    pub(super) replicas: usize,
    pub(super) min_insync_replicas: usize,
    pub(super) cleanup: Cleanup,
    /// Until then all records get timestamps that have expired already.
    pub(super) backdated_until_ms: u64,
    /// A setting that syncs more or less than the default.
    flushing: Option<(&'static str, &'static str)>,
    allows_unclean_election: bool,
    tuning: Vec<(&'static str, &'static str)>,
}

pub(super) fn draw(rng: &mut Rng, plan: &Plan) -> Vec<Arc<Topic>> {
    let is_eager = plan.has_missed_removals();
    let retentions: &[_] = if is_eager {
        &[1, 1000]
    } else {
        &[1, 1000, 3000, 86_400_000]
    };
    let tuned = |topic: Topic| {
        Arc::new(if is_eager {
            topic.compacted_eagerly()
        } else {
            topic
        })
    };
    let plain = Cleanup::default();
    let compacted = Cleanup {
        delete_retention_ms: Some(one_of(rng, retentions)),
        ..plain
    };
    let retention_ms = Some(RETENTION_MS);
    let by_time = Cleanup {
        retention_ms,
        ..plain
    };
    let by_size = Cleanup {
        retention_bytes: Some(rng.usize(500..2000)),
        ..plain
    };
    let both = Cleanup {
        retention_ms,
        ..compacted
    };
    let kinds: [(_, _, &[_]); 4] = [
        ("a", false, &[plain]),
        ("b", false, &[compacted, compacted, both]),
        (
            "c",
            false,
            &[by_time, by_time, by_size, by_size, both, plain],
        ),
        ("t", true, &[plain, plain, compacted]),
    ];
    let topics = kinds.map(|(name, is_transient, cleanups)| {
        let cleanup = one_of(rng, cleanups);
        tuned(Topic::draw(rng, name, is_transient, cleanup))
    });
    if !plan.has_transactions() {
        return topics.into();
    }
    let ledger = one_of(rng, &[plain, plain, plain, by_size]);
    vec![
        Arc::clone(&topics[rng.usize(..3)]),
        Arc::new(Topic::draw_transactional(rng, LEDGER_TOPIC, ledger)),
        tuned(Topic::draw_transactional(rng, FLAPPING_TOPIC, compacted)),
    ]
}

impl Topic {
    pub(super) fn syncs_acks_all(&self) -> bool {
        self.flushing != Some(NO_SYNCS)
    }

    fn draw(rng: &mut Rng, name: &'static str, is_transient: bool, cleanup: Cleanup) -> Self {
        let (replicas, min_insync_replicas) = match rng.u32(..16) {
            0 => (1, 1),
            1 => (2, 1),
            2 => (2, 2),
            3 => (3, 1),
            4 => one_of(rng, &[(1, 2), (2, 3)]),
            _ => (3, 2),
        };
        let segment_bytes = one_of(rng, &["500", "900", "2000", "16000"]);
        let mut tuning = vec![("internal.segment.bytes", segment_bytes)];
        tuning.extend(
            TUNABLE_SETTINGS
                .iter()
                .map(|(key, values)| (*key, one_of(rng, values))),
        );
        Topic {
            name,
            is_transient,
            is_transactional: false,
            partitions: one_of(rng, &[1, 1, 1, 2]),
            replicas,
            min_insync_replicas,
            cleanup,
            backdated_until_ms: simulation_machine::now_ms() + rng.u64(3000..25_000),
            flushing: match rng.u32(..8) {
                0 => Some(("flush.messages", "1")),
                1 => Some(NO_SYNCS),
                _ => None,
            },
            // Nothing else truncates what has been compacted.
            allows_unclean_election: rng.u32(..if cleanup.is_compacted() { 4 } else { 12 }) == 0,
            tuning,
        }
    }

    /// With the usual guarantee, since a loss ends the judging of transactions in its partition.
    fn draw_transactional(rng: &mut Rng, name: &'static str, cleanup: Cleanup) -> Self {
        Topic {
            is_transactional: true,
            replicas: 3,
            min_insync_replicas: 2,
            allows_unclean_election: false,
            ..Topic::draw(rng, name, false, cleanup)
        }
    }

    /// If it is compacted, every run of the cleaner finds work.
    fn compacted_eagerly(mut self) -> Self {
        for (key, value) in self
            .tuning
            .iter_mut()
            .filter(|_| self.cleanup.is_compacted())
        {
            match *key {
                "internal.segment.bytes" => *value = "500",
                "min.cleanable.dirty.ratio" => *value = "0.01",
                _ => {}
            }
        }
        self
    }

    pub(super) fn wire_name(&self) -> TopicName {
        TopicName(StrBytes::from_static_str(self.name))
    }

    /// Whether `cleanup.policy` contains `delete`.
    pub(super) fn allows_deletion(&self) -> bool {
        !self.cleanup.is_compacted() || self.cleanup.retention_ms.is_some()
    }

    pub(super) fn settings(&self) -> Vec<(&'static str, String)> {
        let cleanup = self.cleanup;
        let policy = match (cleanup.is_compacted(), self.allows_deletion()) {
            (true, true) => "compact,delete",
            (true, false) => "compact",
            (false, _) => "delete",
        };
        let mut settings = vec![
            ("cleanup.policy", policy.to_owned()),
            (
                "unclean.leader.election.enable",
                self.allows_unclean_election.to_string(),
            ),
            ("min.insync.replicas", self.min_insync_replicas.to_string()),
            (
                "retention.ms",
                cleanup.retention_ms.unwrap_or(-1).to_string(),
            ),
            (
                "retention.bytes",
                cleanup
                    .retention_bytes
                    .map_or(-1, |bytes| bytes as i64)
                    .to_string(),
            ),
        ];
        settings.extend(
            cleanup
                .delete_retention_ms
                .map(|ms| ("delete.retention.ms", ms.to_string())),
        );
        settings.extend(self.flushing.map(|(key, value)| (key, value.to_owned())));
        settings.extend(
            self.tuning
                .iter()
                .map(|(key, value)| (*key, (*value).to_owned())),
        );
        settings
    }
}

/// A topic id and a partition index.
pub(super) type PartitionId = (Uuid, i32);

/// A partition as a client's metadata shows it.
#[derive(Debug, Clone)]
pub(super) struct Partition {
    pub(super) topic: Arc<Topic>,
    pub(super) topic_id: Uuid,
    pub(super) index: i32,
    /// -1 without one.
    pub(super) leader: i32,
    pub(super) leader_epoch: i32,
    pub(super) replicas: Vec<i32>,
}

impl Partition {
    pub(super) fn id(&self) -> PartitionId {
        (self.topic_id, self.index)
    }
}

impl fmt::Display for Partition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.topic.name, self.index)?;
        if self.topic.is_transient {
            write!(f, "({:08x})", self.topic_id.as_fields().0)?;
        }
        Ok(())
    }
}
