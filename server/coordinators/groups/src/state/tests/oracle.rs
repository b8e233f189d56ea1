//! What a log says about offsets, found without the code under test: by reading it backwards.

use super::*;

type Key = (String, String, i32);

/// Committed offsets, and unstable partitions.
fn expected(log: &[ReplayedRecord]) -> (BTreeMap<Key, i64>, BTreeSet<Key>) {
    let (mut committed, mut unstable) = (BTreeMap::new(), BTreeSet::new());
    let (mut next_marker, mut deleted) = (BTreeMap::new(), BTreeSet::new());
    for replayed in log.iter().rev() {
        let (record, counts) = match replayed {
            ReplayedRecord::Plain(record, _) => (record, Some(true)),
            ReplayedRecord::Transactional {
                producer_id,
                record,
            } => (record, next_marker.get(producer_id).copied()),
            ReplayedRecord::UnreadableMembership(_) => continue,
            ReplayedRecord::EndTransaction {
                producer_id,
                committed,
            } => {
                next_marker.insert(*producer_id, *committed);
                continue;
            }
        };
        let GroupRecord::OffsetCommit {
            group,
            topic,
            partition,
            value,
        } = record
        else {
            continue;
        };
        let key = (group.clone(), topic.clone(), *partition);
        match (value, counts) {
            _ if deleted.contains(&key) => {}
            (None, _) => {
                deleted.insert(key);
            }
            (Some(value), Some(true)) => {
                committed.entry(key).or_insert(value.offset);
            }
            (Some(_), Some(false)) => {}
            (Some(_), None) => {
                unstable.insert(key);
            }
        }
    }
    (committed, unstable)
}

pub(super) fn assert_offsets_match_log(h: &Harness) {
    let (mut committed, mut unstable) = (BTreeMap::new(), BTreeSet::new());
    for group in h.shard.groups() {
        let key = |topic: &str, partition| (group.id().to_string(), topic.to_owned(), partition);
        for (topic, partitions) in group.offsets() {
            for (partition, offset) in partitions {
                committed.insert(key(topic, *partition), offset.offset);
            }
        }
        for (topic, partition) in h.shard.unstable_partitions(group.id()) {
            unstable.insert(key(topic, partition));
        }
    }
    let indexed = (h.shard.groups_by_topic.iter())
        .flat_map(|(topic, groups)| groups.iter().map(move |group| (&**group, &**topic)));
    let with_offsets = committed
        .keys()
        .map(|(group, topic, _)| (&**group, &**topic));
    assert_eq!(BTreeSet::from_iter(indexed), with_offsets.collect());
    assert_eq!((committed, unstable), expected(&h.log));
}
