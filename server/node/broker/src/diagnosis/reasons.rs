//! The reasons for lasting errors that the metadata explain. Handlers do not spell these out, because every failover
//! causes them by the thousand.

use highwater_coordinator::transactions::coordinator_of;
use highwater_diagnosis::text::{clip, counted};
use highwater_diagnosis::{Event, What};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;
use kafka_protocol::ResponseError as Error;

use crate::node::Broker;

pub(super) fn of(broker: &Broker, image: &ClusterImage, event: &Event) -> Option<String> {
    let What::KeepsFailing { code, .. } = event.what else {
        return None;
    };
    let (own, about) = (broker.controller.broker_id(), &event.about);
    let topic = about.topic.as_deref().and_then(|name| image.topic(name));
    Some(match Error::try_from_code(code)? {
        Error::UnknownTopicId => "no topic has this id, as after a topic was deleted".to_owned(),
        Error::UnknownTopicOrPartition if about.topic.is_some() => match topic {
            Some(topic) => format!(
                "the topic has {}, numbered from 0",
                counted(topic.partitions.len(), "partition")
            ),
            None => "the topic does not exist".to_owned(),
        },
        Error::NotLeaderOrFollower | Error::FencedLeaderEpoch | Error::UnknownLeaderEpoch => {
            let partitions = topic?.partitions.iter().enumerate();
            let led = partitions.filter(|(_, partition)| partition.leader == Some(own));
            let led = Vec::from_iter(led.map(|(number, partition)| {
                format!("partition {number} in epoch {}", partition.leader_epoch.0)
            }));
            if led.is_empty() {
                format!("broker {own} leads no partition of the topic")
            } else {
                clip(&format!("broker {own} leads {}", led.join(", ")))
            }
        }
        Error::NotCoordinator
        | Error::CoordinatorNotAvailable
        | Error::CoordinatorLoadInProgress => {
            let coordinator = match &about.group {
                Some(group) => {
                    image
                        .partition(GROUP_METADATA_TOPIC, broker.groups.partition_for(group))?
                        .leader
                }
                None => coordinator_of(image, about.transactional_id.as_deref()?),
            };
            format!(
                "it asks broker {own}, and the coordinator is broker {}",
                coordinator?
            )
        }
        _ => return None,
    })
}
