//! Gathers the state of partitions from the metadata and from this broker's replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use highwater_controller::replication_defaults;
use highwater_diagnosis::replicas::{
    Absent, Disk, Hindrance, HindranceKind, OwnReplica, PartitionState, Replicas, Selection,
};
use highwater_diagnosis::stored::Place;
use highwater_diagnosis::text::clip;
use highwater_network::{Author, RequestContext};
use highwater_replication::cluster::topic_rules::TopicRules;
use highwater_replication::cluster::{ClusterImage, PartitionImage, TopicImage};
use highwater_replication::runtime::condition::{Condition, Obstacle};
use highwater_replication::state::repair::Copies;
use highwater_storage::disk::NOTICEABLE_SYNC;
use highwater_storage::log::Damage;
use highwater_storage::{BrokerId, LogManager};

use crate::node::Broker;

/// The partitions that a report lists of a selection, and without one.
const MAX_SELECTED: usize = 50_000;
const MAX_UNHEALTHY: usize = 4096;

/// The most partitions that a report for `selection` has.
pub(crate) fn most_listed(image: &ClusterImage, selection: Option<&Selection>) -> usize {
    let Some(selection) = selection else {
        return image.partition_count().min(MAX_UNHEALTHY);
    };
    let count = match &selection.topic {
        Some(name) => image.topic(name).map_or(0, |topic| topic.partitions.len()),
        None => image.partition_count(),
    };
    let range = selection.partitions.as_ref();
    count.min(range.map_or(MAX_SELECTED, |range| range.len().min(MAX_SELECTED)))
}

fn absent(partition: &PartitionImage) -> impl Iterator<Item = BrokerId> {
    (partition.replicas.iter().copied()).filter(|id| !partition.isr.contains(id))
}

/// The brokers that have replicas and are not active.
fn away(image: &ClusterImage) -> BTreeSet<i32> {
    let partitions = image.topics().flat_map(|topic| &topic.partitions);
    let brokers = partitions.flat_map(|partition| &partition.replicas);
    let away = brokers.filter(|id| !image.is_active(**id));
    away.map(|id| id.0).collect()
}

/// Shows the broker's watch what is out of sync now.
pub(crate) fn sample(broker: &Broker) {
    let (image, own) = (broker.image(), broker.controller.broker_id());
    let mut all = Vec::new();
    for topic in image.topics() {
        let partitions = (0..).zip(&topic.partitions);
        for (number, partition) in
            partitions.filter(|(_, each)| each.isr.len() < each.replicas.len())
        {
            let led = (partition.leader == Some(own))
                .then(|| broker.replicas.condition(topic.id, number))
                .flatten();
            all.extend(absent(partition).map(|id| Absent {
                key: (topic.id.0.as_u128(), number, id.0),
                led_in: (led.is_some() && image.is_active(id)).then_some(partition.leader_epoch.0),
                lag: led.as_ref().and_then(|led| {
                    let (_, end) = led.follower_ends.iter().find(|(each, _)| *each == id)?;
                    Some(led.log_end_offset? - end)
                }),
            }));
        }
    }
    let (away, now_ms) = (away(&image), broker.replicas.context().now_ms());
    (broker.replica_watch.lock()).sample(&all, away.into_iter(), now_ms);
}

/// The selected partitions, or else those that are not healthy.
pub(super) fn report(broker: &Broker, selection: Option<&Selection>) -> Replicas {
    let (image, defaults) = (
        broker.image(),
        replication_defaults(&broker.config.current()),
    );
    let topics = match selection.and_then(|selection| selection.topic.as_ref()) {
        Some(name) => Vec::from_iter(image.topic(name)),
        None => Vec::from_iter(image.topics()),
    };
    let range = selection.and_then(|selection| selection.partitions.clone());
    let range = range.unwrap_or(0..i32::MAX);
    let room = most_listed(&image, selection);
    let (mut listed, mut found) = (Vec::new(), 0);
    let keep_worst = |listed: &mut Vec<(&str, PartitionState)>| {
        listed.sort_by_cached_key(|(_, state)| (state.leader.is_some(), state.is_healthy()));
        listed.truncate(room);
    };
    for topic in topics {
        let rules = TopicRules::of(&image, topic, &defaults);
        let partitions = (0..).zip(&topic.partitions);
        for (number, partition) in partitions.filter(|(number, _)| range.contains(number)) {
            let state = state_of(broker, (topic, number, partition), &rules);
            if selection.is_some() || !state.is_healthy() {
                found += 1;
                listed.push((&*topic.name, state));
            }
            if listed.len() > 2 * room {
                keep_worst(&mut listed);
            }
        }
    }
    if found > room {
        keep_worst(&mut listed);
    }
    let mut topics = BTreeMap::<_, Vec<_>>::new();
    for (topic, state) in listed {
        topics.entry(topic).or_default().push(state);
    }
    let now_ms = broker.replicas.context().now_ms();
    let away_ms = |id| (id, broker.replica_watch.lock().away_ms(id, now_ms));
    Replicas {
        metadata_offset: image.offset(),
        topics: (topics
            .into_iter()
            .map(|(name, states)| (name.to_owned(), states)))
        .collect(),
        is_partial: found > room,
        hides_topics: false,
        away_ms: away(&image).into_iter().map(away_ms).collect(),
        disks: disks(broker.replicas.logs()),
        given_up: None,
    }
}

fn disks(logs: &LogManager) -> Vec<Disk> {
    let disks = logs.disk_states().map(|(path, state)| {
        let space = logs.spaces().find(|(other, ..)| *other == path);
        let (_, total_bytes, usable_bytes) = space.unwrap_or((path, 0, 0));
        let ms = u64::try_from(state.syncs.typical.as_millis()).unwrap_or(u64::MAX);
        Disk {
            directory: path.display().to_string(),
            total_bytes,
            usable_bytes,
            slow_sync_ms: Some(ms).filter(|ms| u128::from(*ms) > NOTICEABLE_SYNC.as_millis()),
            is_slow: state.is_slow(),
        }
    });
    disks.collect()
}

/// Gives up the damaged batches at `place`, if this broker has any there. Waits for the disk.
pub(super) fn give_up(
    broker: &Broker,
    ctx: &RequestContext,
    place: &Place,
) -> Option<Result<Range<i64>, String>> {
    if !broker.authorizer.may_delete(ctx, &place.topic) {
        return Some(Err(
            "that takes the permission to delete the topic".to_owned()
        ));
    }
    let partition = (broker.replicas.partition(&place.topic, place.partition)).ok()?;
    let given_up = partition.give_up(place.offset).transpose()?;
    if let Ok(it) = &given_up {
        let (partition, Range { start, end }) = (partition.topic_partition(), &it.offsets);
        Author::of(ctx).log(&format!(
            "gave up the offsets {start} to {} of {partition}",
            end - 1
        ));
    }
    Some(
        given_up
            .map(|it| it.offsets)
            .map_err(|error| error.to_string()),
    )
}

fn state_of(
    broker: &Broker,
    (topic, number, partition): (&TopicImage, i32, &PartitionImage),
    rules: &TopicRules,
) -> PartitionState {
    let ids = |ids: &[BrokerId]| Vec::from_iter(ids.iter().map(|id| id.0));
    let observers = partition
        .replicas
        .iter()
        .filter(|id| rules.is_observer(**id));
    let has_crashed = (partition.crashed_elr).contains(&broker.controller.broker_id());
    let condition = broker.replicas.condition(topic.id, number);
    let mut state = PartitionState {
        number,
        leader: partition.leader.map(|id| id.0),
        epoch: partition.leader_epoch.0,
        min_isr: Some(rules.min_isr_of(partition)),
        replicas: ids(&partition.replicas),
        isr: ids(&partition.isr),
        adding: ids(&partition.adding_replicas),
        removing: ids(&partition.removing_replicas),
        observers: observers.map(|id| id.0).collect(),
        eligible: ids(&partition.eligible_leader_replicas),
        last_known: ids(&partition.last_known_elr),
        absent_ms: BTreeMap::new(),
        own: condition.map(|condition| own_replica(condition, has_crashed)),
    };
    for BrokerId(id) in absent(partition) {
        let key = (topic.id.0.as_u128(), number, id);
        let (watch, now_ms) = (
            broker.replica_watch.lock(),
            broker.replicas.context().now_ms(),
        );
        state.absent_ms.insert(id, watch.absent_ms(&key, now_ms));
        if let (Some(own), Some(lag)) =
            (&mut state.own, watch.earlier_lag(&key, state.epoch, now_ms))
        {
            own.earlier_lags.insert(id, lag);
        }
    }
    state
}

fn own_replica(condition: Condition, has_crashed: bool) -> OwnReplica {
    let follower_ends = condition.follower_ends.into_iter();
    OwnReplica {
        log_end: condition.log_end_offset,
        high_watermark: condition.high_watermark,
        is_witness: has_crashed && condition.is_synced,
        without_copy: match &condition.obstacle {
            Some(Obstacle::Damaged(damage, Copies::None)) => Some(damage.offsets.clone()),
            _ => None,
        },
        hindrance: condition.obstacle.map(hindrance),
        throttle: condition.throttle,
        follower_ends: follower_ends.map(|(id, end)| (id.0, end)).collect(),
        earlier_lags: BTreeMap::new(),
    }
}

fn hindrance(obstacle: Obstacle) -> Hindrance {
    let (kind, detail) = match obstacle {
        Obstacle::NoSpace(path) => (HindranceKind::NoSpace, path.display().to_string()),
        Obstacle::DiskHangs(path) => (HindranceKind::DiskHangs, path.display().to_string()),
        Obstacle::SlowDisk(path, time) => {
            let (path, ms) = (path.display(), time.as_millis());
            (
                HindranceKind::SlowDisk,
                format!("a sync in {path} takes {ms} ms"),
            )
        }
        Obstacle::LogFailed(error) => (HindranceKind::LogFailed, error),
        Obstacle::LogUnavailable(error) => (HindranceKind::LogUnavailable, error),
        Obstacle::AppendFails(error) => (HindranceKind::AppendFails, error),
        Obstacle::FetchRefused(error) => (HindranceKind::FetchRefused, error),
        Obstacle::FetchFails(error) => (HindranceKind::FetchFails, error),
        Obstacle::Damaged(Damage { offsets, file, .. }, copies) => {
            let (first, last, file) = (offsets.start, offsets.end - 1, file.display());
            let detail = match copies {
                Copies::None | Copies::Unknown => format!("offsets {first} to {last} in {file}"),
                copies => format!("offsets {first} to {last} in {file}; {copies}"),
            };
            (HindranceKind::Damaged, detail)
        }
        Obstacle::CompactionFails(error) => (HindranceKind::CompactionFails, error),
    };
    Hindrance {
        kind,
        detail: clip(&without_error_number(detail)),
    }
}

/// Takes the "(os error 111)" from an I/O error's text. The words before it say the same.
fn without_error_number(mut text: String) -> String {
    if let Some(start) = text.find(" (os error ")
        && let Some(length) = text[start..].find(')')
    {
        text.replace_range(start..=start + length, "");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hindrance_has_the_words_of_the_operating_system_without_its_number() {
        let error = "connecting to a:1 failed: Connection refused (os error 111)";
        let told = hindrance(Obstacle::FetchFails(error.to_owned()));
        assert_eq!(told.detail, "connecting to a:1 failed: Connection refused");
    }
}
