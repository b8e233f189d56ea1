//! Which groups read each topic. No request answers that, so every group is described.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use kafka_protocol::messages::list_groups_response::ListedGroup;
use tokio::time::Instant;

use super::{describe, listed};
use crate::caller::Caller;

/// How long the result of a search is reused, for every browser.
const LIFETIME: Duration = Duration::from_secs(5);
/// The search stops after so long, and says so.
const MAX_TIME: Duration = Duration::from_secs(5);
const GROUPS_PER_REQUEST: usize = 200;
/// How many of a topic's groups are listed by name.
const MAX_NAMED: usize = 3;

/// The last search, and when it ended.
pub(crate) type LastReaders = parking_lot::Mutex<Option<(Instant, Arc<Readers>)>>;

/// The groups that have an offset in a topic, or a member that is assigned a partition of it.
#[derive(Default)]
pub(crate) struct Readers {
    pub(crate) by_topic: BTreeMap<Arc<str>, OfTopic>,
    /// Why some may be missing.
    pub(crate) problems: BTreeSet<String>,
}

#[derive(Default)]
pub(crate) struct OfTopic {
    pub(crate) count: i64,
    /// The names of the first few readers.
    pub(crate) first: Vec<String>,
}

pub(crate) async fn readers(caller: &Caller<'_>) -> Arc<Readers> {
    let last = caller.console.topic_readers.lock().clone();
    if let Some((_, readers)) = last.filter(|(at, _)| at.elapsed() < LIFETIME) {
        return readers;
    }
    let began = clock::now();
    let name: fn(&ListedGroup) -> &str = |group| &group.group_id;
    let (mut all, problems) = caller
        .list_everywhere(|broker| listed(caller, broker), name, "")
        .await;
    let mut readers = Readers {
        problems: problems.into_iter().collect(),
        ..Readers::default()
    };
    all.sort_by_key(|(broker, _)| *broker);
    let of_brokers = all.chunk_by(|one, other| one.0 == other.0);
    for chunk in of_brokers.flat_map(|groups| groups.chunks(GROUPS_PER_REQUEST)) {
        if began.elapsed() > MAX_TIME {
            readers
                .problems
                .insert("Querying the groups timed out, so some readers are missing.".to_owned());
            break;
        }
        let groups = chunk.iter().map(|(_, group)| group.clone()).collect();
        let described = describe(caller, chunk[0].0, groups).await;
        let described = described.map_err(|failure| readers.problems.insert(failure.text));
        for group in described.unwrap_or_default() {
            readers.problems.extend(group.problem.clone());
            for topic in BTreeSet::from_iter(group.partitions().into_iter().map(|(topic, _)| topic))
            {
                let of_topic = readers.by_topic.entry(Arc::clone(topic)).or_default();
                let place = of_topic
                    .first
                    .partition_point(|name| *name < group.group_id);
                of_topic.count += 1;
                of_topic.first.insert(place, group.group_id.clone());
                of_topic.first.truncate(MAX_NAMED);
            }
        }
    }
    let readers = Arc::new(readers);
    *caller.console.topic_readers.lock() = Some((clock::now(), Arc::clone(&readers)));
    readers
}
