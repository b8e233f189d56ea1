//! Logs the changes of the partitions' leaders and ISRs, as Kafka's `state-change.log` does.
//!
//! The story of `highwater cluster` is made of these lines. It tells by their `metadata_offset`
//! which of them another node has already logged.

mod lines;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_host::clock::{self, Instant};
use highwater_replication::cluster::topic_rules::ReplicationDefaults;
use highwater_replication::cluster::{ClusterDelta, ClusterImage, ConfigResource, ResourceType};
use highwater_replication::runtime::log_names;
use highwater_storage::TopicId;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::sleep_until;

/// So many lines are logged without a pause, so that each step of a few partitions has its own.
const BURST: u32 = 10;
/// The pause for each further line. What changes meanwhile is summed up, as when a broker joins many ISRs in turn.
const LINE_INTERVAL: Duration = Duration::from_millis(200);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The newest image, and the topics that may have changed since the last one that was logged.
type Unlogged = Option<(Arc<ClusterImage>, BTreeSet<TopicId>)>;

/// Logs all changes from now on. The metadata must be current, or the node would tell old news.
pub(super) fn follow(
    publisher: &MetadataPublisher,
    defaults: ReplicationDefaults,
) -> impl Future<Output = ()> + use<> {
    let mut logged = publisher.image();
    let shared = Arc::new((Mutex::new(Unlogged::None), Notify::new()));
    let of_subscriber = Arc::clone(&shared);
    let subscriber: MetadataSubscriber = Box::new(move |image, delta| {
        let (unlogged, changed) = &*of_subscriber;
        let touched = touched_topics(image, delta);
        if !touched.is_empty() {
            let mut unlogged = unlogged.lock();
            let mut topics = unlogged
                .take()
                .map(|(_, topics)| topics)
                .unwrap_or_default();
            topics.extend(touched);
            *unlogged = Some((Arc::clone(image), topics));
            changed.notify_one();
        }
    });
    publisher.join(&logged, vec![subscriber]);
    async move {
        let (unlogged, changed) = &*shared;
        let mut pace = Pace(clock::now());
        loop {
            changed.notified().await;
            let Some((image, topics)) = unlogged.lock().take() else {
                continue;
            };
            let lines = lines::between(&logged, &image, &topics, &defaults);
            for line in &lines {
                tracing::info!(name: log_names::STATE_CHANGE, metadata_offset = image.offset(), "{line}");
            }
            logged = image;
            if let Some(until) = pace.after(lines.len(), clock::now()) {
                sleep_until(until).await;
            }
        }
    }
}

/// The time at which the lines so far would have been logged, at one for each [`LINE_INTERVAL`].
struct Pace(Instant);

impl Pace {
    /// Until when to pause after so many `lines`.
    fn after(&mut self, lines: usize, now: Instant) -> Option<Instant> {
        let (burst, lines) = (
            LINE_INTERVAL * BURST,
            u32::try_from(lines).unwrap_or(u32::MAX),
        );
        self.0 = (self.0.max(now) + LINE_INTERVAL * lines).min(now + burst + LONGEST_PAUSE);
        (self.0 > now + burst).then(|| self.0 - burst)
    }
}

/// The topics with a changed partition, or whose `min.insync.replicas` may have changed.
fn touched_topics(image: &ClusterImage, delta: &ClusterDelta) -> Vec<TopicId> {
    if delta
        .changed_configs
        .contains(&ConfigResource::default_broker())
    {
        return image.topics().map(|topic| topic.id).collect();
    }
    let configured = (delta.changed_configs.iter())
        .filter(|resource| resource.resource_type == ResourceType::Topic)
        .filter_map(|resource| Some(image.topic(&resource.name)?.id));
    let changed = delta.changed_partitions.keys().copied();
    changed.chain(configured).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_exceeds_a_burst_is_followed_by_a_pause() {
        let now = clock::now();
        let mut pace = Pace(now);
        for _ in 0..BURST {
            assert_eq!(pace.after(1, now), None);
        }
        assert_eq!(pace.after(1, now), Some(now + LINE_INTERVAL));
        assert_eq!(pace.after(20, now), Some(now + LONGEST_PAUSE));
        assert_eq!(pace.after(1, now + 2 * LONGEST_PAUSE), None);
    }
}
