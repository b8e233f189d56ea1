//! What the releases that wrote the archives report for them.

use std::path::Path;

/// What the archives of a release hold. Each variant adds to those before it.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Contents {
    Records,
    /// With a group of the consumer protocol, a login and a quota.
    Transactions,
    ShareGroup,
    Registry,
    /// Topics from which compaction and DeleteRecords have removed records.
    Removals,
}

/// The two archives of a release.
#[derive(Clone, Copy)]
pub(super) enum Brokers {
    One,
    Three,
}

/// Topic, partition, the first archives that have it, and its end offset for each of [`Brokers`]. Sorted.
const PARTITIONS: &[(&str, u8, Contents, [usize; 2])] = &[
    ("_schemas", 0, Contents::Registry, [6, 6]),
    ("compacted", 0, Contents::Records, [321, 321]),
    ("compacted", 1, Contents::Records, [279, 279]),
    ("jobs", 0, Contents::ShareGroup, [50, 50]),
    ("ledger", 0, Contents::Transactions, [110, 110]),
    ("ledger", 1, Contents::Transactions, [110, 110]),
    ("plain", 0, Contents::Records, [0, 0]),
    ("plain", 1, Contents::Records, [1216, 91]),
    ("plain", 2, Contents::Records, [784, 1909]),
    ("set", 0, Contents::Records, [3000, 3000]),
    ("typed", 0, Contents::Registry, [3, 3]),
];

/// The offsets of the group `readers` in each partition of `plain`, for each of [`Brokers`].
const READERS: [&[&str]; 2] = [
    &[
        "readers plain 0 0",
        "readers plain 1 1216",
        "readers plain 2 18",
    ],
    &["readers plain 0 0", "readers plain 2 1234"],
];

/// What differs between archives with the same contents: the topic ids, and the offsets of the group `auditors` in each
/// partition of `ledger`.
pub(super) type Particulars = (&'static str, &'static [u16]);

/// The dynamic settings in the archives of a release, by the arguments that describe them.
pub(super) type Settings = &'static [(&'static str, &'static str)];

const SET: (&str, &str) = (
    "topics --entity-name set",
    "max.message.bytes=2000000 retention.ms=-1 segment.bytes=1048576",
);
const SETTINGS_OF_2EDCB69: Settings = &[
    ("topics --entity-name plain", ""),
    (
        "topics --entity-name compacted",
        "cleanup.policy=compact min.cleanable.dirty.ratio=0.01 segment.bytes=1048576",
    ),
    SET,
    (
        "brokers --entity-default",
        "log.cleaner.threads=2 min.insync.replicas=1",
    ),
];
const SETTINGS_OF_C3DABFF: Settings = &[
    ("topics --entity-name plain", "retention.ms=-1"),
    ("topics --entity-name ledger", "retention.ms=-1"),
    (
        "topics --entity-name compacted",
        "cleanup.policy=compact min.cleanable.dirty.ratio=0.01 segment.bytes=1048576",
    ),
    SET,
    (
        "brokers --entity-default",
        "log.cleaner.threads=2 log.retention.ms=-1 min.insync.replicas=1",
    ),
];

/// Topics that lack some of their offsets. They are not in [`Expected::partitions`], and have checks of their own.
pub(super) const WITH_REMOVALS: [&str; 2] = ["swept", "trimmed"];

/// What the release that wrote an archive reports for it.
pub(super) struct Expected {
    /// Separated by blanks.
    pub(super) topic_ids: &'static str,
    pub(super) settings: Settings,
    /// Topic, partition and end offset, sorted.
    pub(super) partitions: Vec<(&'static str, u8, usize)>,
    /// Group, topic, partition and offset, sorted.
    pub(super) committed: Vec<String>,
}

impl Expected {
    pub(super) fn new(contents: Contents, brokers: Brokers, particulars: Particulars) -> Self {
        let (topic_ids, auditors) = particulars;
        let column = brokers as usize;
        let partitions = PARTITIONS
            .iter()
            .filter(|(_, _, since, _)| contents >= *since)
            .map(|(topic, partition, _, ends)| (*topic, *partition, ends[column]));
        let committed = auditors
            .iter()
            .enumerate()
            .map(|(partition, offset)| format!("auditors ledger {partition} {offset}"))
            .chain(READERS[column].iter().map(ToString::to_string));
        Self {
            topic_ids,
            settings: if contents == Contents::Records {
                SETTINGS_OF_2EDCB69
            } else {
                SETTINGS_OF_C3DABFF
            },
            partitions: partitions.collect(),
            committed: committed.collect(),
        }
    }

    /// The only segment of each of the partitions.
    pub(super) fn segments(&self, log_dir: &Path) -> Vec<Vec<u8>> {
        let segments = self.partitions.iter().map(|(topic, partition, _)| {
            let path = log_dir.join(format!("{topic}-{partition}/00000000000000000000.log"));
            std::fs::read(path).expect("the segment")
        });
        segments.collect()
    }
}
