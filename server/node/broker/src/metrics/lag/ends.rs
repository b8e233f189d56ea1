//! Where the partitions that groups read begin and end: from this broker's own logs, and from the other leaders.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use highwater_peer::connections::Connections;
use highwater_peer::offsets::{TopicPartitions, list_offsets, log_ends};
use highwater_peer::share::end_for_consumers;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;
use highwater_wire::client::requests::{EARLIEST, LATEST};
use highwater_wire::client::{Client, ClientError};

use super::leaders::ask_each;
use super::offsets::Group;
use crate::node::Broker;

/// The offsets from the log start to the high watermark, by partition; `None` where they are not known.
type TopicEnds = BTreeMap<i32, Option<Range<i64>>>;

#[derive(Default)]
pub(super) struct Ends {
    topics: BTreeMap<Arc<str>, TopicEnds>,
    /// The partitions that other brokers lead, until those are asked.
    elsewhere: BTreeMap<BrokerId, TopicPartitions>,
}

impl Ends {
    /// Reads the ends of those partitions of `groups` that this broker leads, and notes who leads the others.
    pub(super) fn read_own(broker: &Broker, image: &ClusterImage, groups: &[Group]) -> Self {
        let mut all = Ends::default();
        for (topic, offsets) in groups.iter().flat_map(|group| &group.topics) {
            let ends = all.topics.entry(Arc::clone(topic)).or_default();
            ends.extend(offsets.iter().map(|(index, _)| (*index, None)));
        }
        let own = broker.controller.broker_id();
        let own_end = |name: &str, index| {
            let partition = broker.replicas.partition(name, index).ok()?;
            let log = partition.log();
            Some(log.log_start_offset()..end_for_consumers(&partition.view(), log)?)
        };
        for (name, ends) in &mut all.topics {
            let topic = image.topic(name);
            for (&index, end) in ends {
                match topic.and_then(|topic| topic.partition(index)?.leader) {
                    Some(leader) if leader == own => *end = own_end(name, index),
                    Some(leader) => {
                        let of_leader = all.elsewhere.entry(leader).or_default();
                        of_leader.push((Arc::clone(name), index));
                    }
                    None => {}
                }
            }
        }
        all
    }

    /// Asks the leaders of the other partitions for their ends.
    pub(super) async fn ask_leaders(&mut self, image: &ClusterImage, leaders: &Connections) {
        let elsewhere = std::mem::take(&mut self.elsewhere);
        let ask =
            |client: Arc<Client>, partitions| async move { readable(&client, &partitions).await };
        let answers = ask_each(image, leaders, elsewhere, ask).await;
        for ((topic, index), end) in answers.into_iter().flatten() {
            let of_topic = self.topics.get_mut(&topic);
            if let Some(known) = of_topic.and_then(|ends| ends.get_mut(&index)) {
                *known = Some(end);
            }
        }
    }

    pub(super) fn of(&self, topic: &str, index: i32) -> Option<&Range<i64>> {
        self.topics.get(topic)?.get(&index)?.as_ref()
    }
}

/// Asks a leader from where to where consumers may read these partitions.
async fn readable(
    client: &Client,
    partitions: &TopicPartitions,
) -> Result<BTreeMap<(Arc<str>, i32), Range<i64>>, ClientError> {
    let [starts, ends] = [EARLIEST, LATEST].map(|timestamp| list_offsets(partitions, timestamp));
    let (starts, ends) = tokio::try_join!(client.call(&starts), client.call(&ends))?;
    let mut ends = log_ends(&ends);
    let both = log_ends(&starts)
        .into_iter()
        .filter_map(|(partition, start)| {
            let end = ends.remove(&partition)?;
            Some((
                partition,
                start.ok()?.log_end_offset..end.ok()?.log_end_offset,
            ))
        });
    Ok(both.collect())
}
