//! The failovers of the last seconds, for Metadata responses that spare librdkafka its ticks of one second.
//!
//! librdkafka asks for metadata when its connection to a leader breaks, and then only at each tick. The first request
//! comes milliseconds before the election, so it waits for that if this broker has lost the same leader.
//!
//! From version 2.10 on, librdkafka also ends the thread of a broker that a response omits, and that thread clears the
//! leader of its partitions, even one that the same response has just set. So the response that moves the partitions
//! still lists their former leader, though not as a leader or an in-sync replica.
//!
//! The ended thread may also stay in a transactional producer's cache of group coordinators. The producer then waits
//! for it after AddOffsetsToTxn, and asks for the coordinator again only when one of its connections changes its state.
//! So a connection that falls silent between that and EndTxn is closed. If the transaction's own coordinator has
//! moved meanwhile, the connection to the new one is never used, so that is closed too. No other one must be: the
//! producer needs it at that moment to ask.

mod rules;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use highwater_controller::metadata::{MetadataPublisher, MetadataSubscriber};
use highwater_host::clock;
use highwater_network::RequestContext;
use highwater_records::Timing;
use highwater_replication::cluster::topic_name::TRANSACTION_STATE_TOPIC;
use highwater_replication::cluster::{ClusterDelta, ClusterImage};
use highwater_storage::{BrokerId, TopicId};
use kafka_protocol::messages::MetadataRequest;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use parking_lot::Mutex;
use tokio::time::Instant;

use self::rules::{Asker, REMEMBERED};

/// The version of Metadata that librdkafka sends since it removes brokers.
const REMOVES_BROKERS_FROM: i16 = 13;
/// That version of librdkafka itself.
const REMOVES_BROKERS_SINCE: (u32, u32) = (2, 10);
/// For how long librdkafka remembers a group's coordinator.
const COORDINATOR_CACHED: Duration = Duration::from_secs(15 * 60);
/// Within this time, a producer has found the successor of its transactions' coordinator.
const COORDINATOR_SOUGHT: Duration = Duration::from_secs(20);
/// librdkafka asks for a coordinator again only after a second. Far more than a round trip.
const COORDINATOR_AWAITED: Duration = Duration::from_secs(3);

/// The leaders that this broker has just lost, and those that have just been replaced.
pub(crate) struct Failovers {
    timing: Timing,
    /// Since when each of these leaders has not answered this broker's replica fetches.
    lost: Mutex<BTreeMap<BrokerId, Instant>>,
    departures: Mutex<BTreeMap<BrokerId, Departure>>,
    /// When a broker last left or returned, in a cluster that has several and is used for transactions.
    restarted_at: Mutex<Option<Instant>>,
}

/// A broker that has given up its leaderships because it has died or is shutting down.
#[derive(Default)]
struct Departure {
    /// The topics of the partitions that other brokers have taken over.
    topics: BTreeSet<TopicId>,
    fenced_at: Option<Instant>,
    /// The connections that have had a Metadata response since the fencing.
    answered: BTreeSet<u64>,
}

/// A response's wait for the fencing of `leader`.
pub(crate) struct Hold {
    pub(crate) leader: BrokerId,
    pub(crate) until: Instant,
}

impl Failovers {
    pub(crate) fn new(timing: Timing) -> Arc<Self> {
        Arc::new(Failovers {
            timing,
            lost: Mutex::default(),
            departures: Mutex::default(),
            restarted_at: Mutex::default(),
        })
    }

    /// Notes that `leader` has stopped answering replica fetches, or answers them again.
    pub(crate) fn on_contact(&self, leader: BrokerId, is_answering: bool) {
        let mut lost = self.lost.lock();
        if is_answering {
            lost.remove(&leader);
        } else {
            lost.insert(leader, clock::now());
        }
    }

    /// Stops listing the brokers that have left so far.
    pub(crate) fn forget_departures(&self) {
        self.departures.lock().clear();
    }

    /// Follows the changes that `publisher` is about to publish.
    pub(crate) fn subscriber(
        self: &Arc<Self>,
        publisher: &Arc<MetadataPublisher>,
    ) -> MetadataSubscriber {
        let (failovers, publisher) = (Arc::clone(self), Arc::downgrade(publisher));
        Box::new(move |image, delta| {
            if let Some(publisher) = publisher.upgrade() {
                failovers.on_metadata(&publisher.image(), image, delta);
            }
        })
    }

    fn on_metadata(&self, before: &ClusterImage, image: &ClusterImage, delta: &ClusterDelta) {
        let is_leaving = |id| image.broker(id).is_some_and(|broker| !broker.is_active());
        if (delta.changed_brokers.iter()).any(|id| before.is_active(*id) != image.is_active(*id))
            && image.brokers().len() > 1
            && image.topic(TRANSACTION_STATE_TOPIC).is_some()
        {
            *self.restarted_at.lock() = Some(clock::now());
        }
        let mut moved = BTreeSet::new();
        for (topic, partitions) in &delta.changed_partitions {
            for index in partitions {
                let leader =
                    |image: &ClusterImage| image.topic_by_id(*topic)?.partition(*index)?.leader;
                if let Some(former) = leader(before).filter(|former| is_leaving(*former))
                    && leader(image).is_some_and(|leader| leader != former)
                {
                    moved.insert((former, *topic));
                }
            }
        }
        (self.lost.lock()).retain(|id, _| image.broker(*id).is_some() && !is_fenced(before, *id));
        let mut departures = self.departures.lock();
        for (former, topic) in moved {
            departures.entry(former).or_default().topics.insert(topic);
        }
        departures.retain(|id, _| is_leaving(*id));
        for (id, departure) in departures.iter_mut() {
            if is_fenced(image, *id) {
                departure.fenced_at.get_or_insert_with(clock::now);
            }
        }
    }

    /// To be called for AddOffsetsToTxn. EndTxn lifts the limit that this may set.
    pub(crate) fn on_offsets_added(&self, ctx: &RequestContext) {
        self.limit_silence_after_restart(ctx, COORDINATOR_CACHED);
    }

    /// To be called for ApiVersions. The first request after the handshakes lifts the limit that this may set.
    pub(crate) fn on_connected(&self, ctx: &RequestContext) {
        self.limit_silence_after_restart(ctx, COORDINATOR_SOUGHT);
    }

    fn limit_silence_after_restart(&self, ctx: &RequestContext, within: Duration) {
        let restarted_at = *self.restarted_at.lock();
        if restarted_at.is_some_and(|at| clock::now() <= at + within)
            && !self.timing.is_kafkas()
            && ctx.is_librdkafka_from(REMOVES_BROKERS_SINCE)
        {
            ctx.session.limit_silence(Some(COORDINATOR_AWAITED));
        }
    }

    /// The wait of a response with `topics`, if this broker has just lost one of their leaders.
    pub(crate) fn awaited(
        &self,
        ctx: &RequestContext,
        request: &MetadataRequest,
        topics: &[MetadataResponseTopic],
    ) -> Option<Hold> {
        let lost = self.lost.lock().clone();
        let partitions = topics.iter().flat_map(|topic| &topic.partitions);
        let (leader, lost_at) = partitions
            .filter_map(|partition| lost.get_key_value(&BrokerId(partition.leader_id.0)))
            .max_by_key(|(_, lost_at)| **lost_at)?;
        let until = self
            .asker(ctx, request)?
            .waits_until(*lost_at, clock::now())?;
        Some(Hold {
            leader: *leader,
            until,
        })
    }

    /// The former leaders of `topics` that the response lists although `image` has them fenced. Only a connection's
    /// first response after the fencing can have one.
    pub(crate) fn take_kept(
        &self,
        ctx: &RequestContext,
        request: &MetadataRequest,
        image: &ClusterImage,
        topics: &[MetadataResponseTopic],
    ) -> Vec<BrokerId> {
        let (now, mut former_leaders) = (clock::now(), Vec::new());
        let mut departures = self.departures.lock();
        departures
            .retain(|_, departure| departure.fenced_at.is_none_or(|at| now <= at + REMEMBERED));
        for (id, departure) in departures.iter_mut() {
            if let Some(fenced_at) = departure.fenced_at
                && is_fenced(image, *id)
                && departure.answered.insert(ctx.connection_id)
                && (topics.iter()).any(|topic| departure.topics.contains(&TopicId(topic.topic_id)))
            {
                former_leaders.push((*id, fenced_at));
            }
        }
        drop(departures);
        let is_kept = |fenced_at| {
            ctx.api_version >= REMOVES_BROKERS_FROM
                && (self.asker(ctx, request))
                    .is_some_and(|asker| asker.keeps_broker(fenced_at, now))
        };
        (former_leaders.into_iter())
            .filter_map(|(id, fenced_at)| is_kept(fenced_at).then_some(id))
            .collect()
    }

    /// `None` for a request that is answered as by Apache Kafka.
    fn asker(&self, ctx: &RequestContext, request: &MetadataRequest) -> Option<Asker> {
        let names_topics = (request.topics.as_ref()).is_some_and(|topics| !topics.is_empty());
        if !names_topics || self.timing.is_kafkas() || !ctx.is_librdkafka() {
            return None;
        }
        Some(Asker {
            history: ctx.history()?,
            is_consumer: !request.allow_auto_topic_creation,
        })
    }
}

fn is_fenced(image: &ClusterImage, id: BrokerId) -> bool {
    image.broker(id).is_some_and(|broker| broker.fenced)
}
