//! Derives the number of tasks and the required internal topics from a topology and the cluster's topics.
//!
//! The partition counts are the same as Apache Kafka's, so internal topics that Kafka created remain valid.

#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::sync::Arc;

use highwater_wire::java::java_hash;

use crate::topology::{Subtopology, SubtopologyId, TopicInfo, Topology};

/// The status while a source topic is missing.
pub(super) const MISSING_SOURCE_TOPICS: i8 = 1;
/// The status while partition counts do not match.
pub(super) const INCORRECTLY_PARTITIONED_TOPICS: i8 = 2;
/// The status while internal topics are missing.
pub(super) const MISSING_INTERNAL_TOPICS: i8 = 3;

/// A topology, resolved against the topics that exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ConfiguredTopology {
    /// The subtopologies by id. Empty while a source topic is missing or partition counts do not match.
    pub(super) subtopologies: BTreeMap<SubtopologyId, ConfiguredSubtopology>,
    /// The partitions that each repartition topic and changelog must have; empty when `subtopologies` is.
    pub(super) internal_partitions: BTreeMap<Arc<str>, i32>,
    /// The internal topics to be created, each with its number of partitions.
    pub(super) missing_topics: Arc<[TopicInfo]>,
    /// Why no task can run.
    pub(super) problem: Option<TopicProblem>,
}

/// What an assignor needs to know of a subtopology.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ConfiguredSubtopology {
    /// The number of tasks, which are numbered from 0.
    pub(super) tasks: i32,
    /// Whether it has a changelog, and so can have standbys.
    pub(super) is_stateful: bool,
}

/// A status of a heartbeat's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TopicProblem {
    /// Kafka's code.
    pub(super) status: i8,
    /// Kafka's text.
    pub(super) detail: String,
}

type Counts<'a> = BTreeMap<&'a str, i32>;

/// Resolves `topology` against the existing topics. `partitions_of` gives the number of partitions of a topic that
/// exists. A small topology can ask for billions of tasks, so more than `max_tasks` are reported as a problem.
pub(super) fn configure(
    topology: &Topology,
    max_tasks: usize,
    partitions_of: impl Fn(&str) -> Option<i32>,
) -> ConfiguredTopology {
    let parts = in_kafkas_order(topology);
    let sources = parts.iter().flat_map(|part| &part.source_topics);
    let missing = sources.filter(|name| partitions_of(name).is_none());
    let missing = BTreeSet::from_iter(missing.map(|name| &**name));
    let (status, detail) = if missing.is_empty() {
        match configure_with_sources(&parts, max_tasks, &partitions_of) {
            Ok(configured) => return configured,
            Err(detail) => (INCORRECTLY_PARTITIONED_TOPICS, detail),
        }
    } else {
        let detail = format!(
            "Source topics {} are missing.",
            summary(missing.into_iter())
        );
        (MISSING_SOURCE_TOPICS, detail)
    };
    ConfiguredTopology {
        problem: Some(TopicProblem { status, detail }),
        ..ConfiguredTopology::default()
    }
}

/// Rejects a topology in which the partition count of a repartition topic cannot be derived, whichever topics exist.
pub(super) fn check_repartition_topics(topology: &Topology) -> Result<(), String> {
    let parts = Vec::from_iter(&topology.subtopologies);
    repartition_counts(&parts, &|_| Some(1)).map(drop)
}

fn configure_with_sources(
    parts: &[&Subtopology],
    max_tasks: usize,
    partitions_of: &impl Fn(&str) -> Option<i32>,
) -> Result<ConfiguredTopology, String> {
    let mut counts = repartition_counts(parts, partitions_of)?;
    copartition(parts, partitions_of, &mut counts)?;
    let mut configured = ConfiguredTopology::default();
    let mut internal = BTreeMap::new();
    let mut all_tasks = 0;
    for part in parts {
        let count_of = |name: &Arc<str>| partitions_of(name).or(counts.get(&**name).copied());
        let tasks = part.sources().filter_map(count_of).max().unwrap_or(0);
        all_tasks += i64::from(tasks);
        let is_stateful = !part.state_changelog_topics.is_empty();
        let subtopology = ConfiguredSubtopology { tasks, is_stateful };
        configured
            .subtopologies
            .insert(Arc::clone(&part.id), subtopology);
        for topic in &part.repartition_source_topics {
            let count = match topic.partitions {
                0 => counts.get(&*topic.name).copied().unwrap_or(tasks),
                fixed => fixed,
            };
            internal.insert(&topic.name, (topic, count));
        }
        for topic in &part.state_changelog_topics {
            internal.insert(&topic.name, (topic, tasks));
        }
    }
    if all_tasks > max_tasks as i64 {
        return Err(format!(
            "The topology has {all_tasks} tasks, and a group can have at most {max_tasks}. The broker's \
             queued.max.request.bytes raises that limit."
        ));
    }
    let mut missing = Vec::new();
    for (name, (topic, partitions)) in internal {
        configured
            .internal_partitions
            .insert(Arc::clone(name), partitions);
        match partitions_of(name) {
            None => missing.push(TopicInfo {
                partitions,
                ..topic.clone()
            }),
            Some(found) if found == partitions => {}
            Some(found) => {
                return Err(format!(
                    "Existing topic {name} has different number of partitions: expected {partitions}, found {found}"
                ));
            }
        }
    }
    if !missing.is_empty() {
        let names = summary(missing.iter().map(|topic| &*topic.name));
        configured.problem = Some(TopicProblem {
            status: MISSING_INTERNAL_TOPICS,
            detail: format!("Internal topics are missing: {names}"),
        });
        configured.missing_topics = missing.into();
    }
    Ok(configured)
}

/// The subtopologies in the order of Java's `HashMap` of their ids. The order matters when a subtopology has sources of
/// different sizes: the partition count of its sink topic depends on which sources are already resolved when it is
/// visited.
fn in_kafkas_order(topology: &Topology) -> Vec<&Subtopology> {
    let mut parts = Vec::from_iter(&topology.subtopologies);
    let buckets = (parts.len() * 4).div_ceil(3).next_power_of_two().max(16);
    parts.sort_by_cached_key(|part| {
        let hash = java_hash(&part.id) as u32;
        (hash ^ (hash >> 16)) as usize % buckets
    });
    parts
}

/// Computes the partition count of each repartition topic: its explicit count, or that of the largest known source of
/// the first subtopology that writes it.
///
/// Kafka loops over all subtopologies until every count is known, which takes quadratic time. This visits each one
/// once, in the pass and at the place where Kafka would first know one of its sources.
fn repartition_counts<'a>(
    parts: &[&'a Subtopology],
    partitions_of: &impl Fn(&str) -> Option<i32>,
) -> Result<Counts<'a>, String> {
    let mut counts = Counts::new();
    let mut readers: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (place, part) in parts.iter().enumerate() {
        for topic in &part.repartition_source_topics {
            readers.entry(&topic.name).or_default().push(place);
            if topic.partitions != 0 {
                counts.insert(&topic.name, topic.partitions);
            }
        }
    }
    let mut turns = BinaryHeap::from_iter((0..parts.len()).map(|place| Reverse((0, place))));
    let mut is_done = vec![false; parts.len()];
    while let Some(Reverse((pass, place))) = turns.pop() {
        if is_done[place] {
            continue;
        }
        let part = parts[place];
        let external = part.source_topics.iter();
        let repartitioned = part.repartition_source_topics.iter();
        let known = repartitioned.filter_map(|topic| counts.get(&*topic.name).copied());
        let Some(largest) = external
            .filter_map(|name| partitions_of(name))
            .chain(known)
            .max()
        else {
            continue;
        };
        is_done[place] = true;
        for sink in &part.repartition_sink_topics {
            counts.entry(sink).or_insert(largest);
            for reader in readers.remove(&**sink).unwrap_or_default() {
                turns.push(Reverse((pass + usize::from(reader < place), reader)));
            }
        }
    }
    let mut sinks = parts.iter().flat_map(|part| &part.repartition_sink_topics);
    let failure = "Failed to compute number of partitions for all repartition topics";
    if sinks.any(|name| !counts.contains_key(&**name)) {
        Err(format!(
            "{failure}. There may be loops in the topology that cannot be resolved."
        ))
    } else if readers.keys().any(|name| !counts.contains_key(name)) {
        Err(format!(
            "{failure}, because a repartition source topic is never used as a sink topic."
        ))
    } else {
        Ok(counts)
    }
}

/// Gives the repartition topics of each co-partition group the same partition count. The count comes from the group's
/// external topics, or else from its topics with an explicit count, or else from its largest topic.
fn copartition<'a>(
    parts: &[&'a Subtopology],
    partitions_of: &impl Fn(&str) -> Option<i32>,
    counts: &mut Counts<'a>,
) -> Result<(), String> {
    let mut is_fixed: BTreeMap<&str, bool> = BTreeMap::new();
    for topic in parts
        .iter()
        .flat_map(|part| &part.repartition_source_topics)
    {
        *is_fixed.entry(&topic.name).or_default() |= topic.partitions != 0;
    }
    for part in parts {
        for group in &part.copartition_groups {
            let [mut external, mut fixed, mut flexible] = [const { Counts::new() }; 3];
            for name in part.copartitioned(group).flatten() {
                let kind = match is_fixed.get(&**name) {
                    None => &mut external,
                    Some(true) => &mut fixed,
                    Some(false) => &mut flexible,
                };
                let count = partitions_of(name).or(counts.get(&**name).copied());
                kind.extend(count.map(|count| (&**name, count)));
            }
            let deciding = if external.is_empty() {
                &fixed
            } else {
                &external
            };
            let largest = flexible.values().max().copied();
            let Some(count) = common_count(deciding)?.or(largest) else {
                continue;
            };
            if let Some((name, own)) = fixed.iter().find(|(_, own)| **own != count) {
                return Err(format!(
                    "Number of partitions [{own}] of repartition topic [{name}] doesn't match number of partitions \
                     [{count}] of the source topic."
                ));
            }
            counts.extend(flexible.into_keys().map(|name| (name, count)));
        }
    }
    Ok(())
}

/// Returns the partition count that all `topics` share, or `None` if there are none. Fails if the counts differ.
fn common_count(topics: &Counts<'_>) -> Result<Option<i32>, String> {
    const MAX_NAMED: usize = 20;
    let first = topics.values().next();
    let Some(other) = topics.values().position(|count| Some(count) != first) else {
        return Ok(first.copied());
    };
    let named = topics.iter().enumerate();
    let named = named.filter(|(place, _)| *place < MAX_NAMED || *place == other);
    let named = Vec::from_iter(named.map(|(_, (name, count))| format!("{name}={count}")));
    Err(format!(
        "Following topics do not have the same number of partitions: [{{{}}}]",
        named.join(", ")
    ))
}

/// The first three names, and how many more there are.
fn summary<'a>(mut names: impl ExactSizeIterator<Item = &'a str>) -> String {
    let first = Vec::from_iter(names.by_ref().take(3)).join(", ");
    match names.len() {
        0 => first,
        more => format!("{first} and {more} additional topics"),
    }
}
