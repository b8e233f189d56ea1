//! Calls that create topics, move leaders and coordinators, and hold followers back.

use std::sync::Arc;

use highwater_broker::broker::Broker;
use highwater_controller::{Decision, replication_defaults};
use highwater_replication::cluster::shrink_isr::without_follower;
use highwater_replication::cluster::topic_name::{GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC};
use highwater_replication::cluster::{ClusterImage, PartitionImage};
use highwater_storage::BrokerId;
use highwater_wire::client::requests::{self, ElectionType, NewTopic};
use highwater_wire::kafka_names::error_name;
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::{partition_of, topic_of};
use crate::cluster::{Cluster, LOOK_INTERVAL, PATIENCE, in_time, until};
use crate::error::{CallError, Result};
use crate::node::Serving;
use crate::plan::Settings;

const TIMEOUT_MS: i32 = PATIENCE.as_millis() as i32;

/// A group or a transactional id, whose coordinator a call finds or moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Coordinated<'a> {
    Group(&'a str),
    /// The producer with this transactional id.
    TransactionalId(&'a str),
}

impl Coordinated<'_> {
    fn partition(self, image: &ClusterImage) -> Result<(&'static str, i32)> {
        let (field, topic, key) = match self {
            Self::Group(id) => ("group", GROUP_METADATA_TOPIC, id),
            Self::TransactionalId(id) => ("transactional_id", TRANSACTION_STATE_TOPIC, id),
        };
        if key.is_empty() || key.len() > i16::MAX as usize {
            return Err(CallError::invalid(field, "must be 1 to 32,767 bytes long"));
        }
        let missing = || CallError::conflict(format!("{topic} has been deleted"));
        let partitions = image.topic(topic).ok_or_else(missing)?.partitions.len();
        Ok((
            topic,
            highwater_coordinator::partition_for(key, partitions as i32),
        ))
    }

    /// Whether `node` is the coordinator of this group or transactional id and has loaded its state.
    pub(super) fn is_loaded(self, node: &Serving) -> bool {
        match self {
            Self::Group(id) => node.broker.groups.describe(id).is_ok(),
            Self::TransactionalId(id) => {
                matches!(
                    node.broker.transactions.describe(id),
                    Ok(_) | Err(ResponseError::TransactionalIdNotFound)
                )
            }
        }
    }
}

impl Cluster {
    pub(crate) async fn create_topic(
        &self,
        name: &str,
        partitions: Option<i32>,
        replicas: Option<i16>,
        settings: Settings,
    ) -> Result {
        self.wait_for_failover().await?;
        for (field, count) in [
            ("partitions", partitions),
            ("replicas", replicas.map(i32::from)),
        ] {
            if count.is_some_and(|count| count < 1) {
                return Err(CallError::invalid(field, "must be at least 1"));
            }
        }
        let topic = NewTopic {
            name,
            partitions,
            replication_factor: replicas,
            assignment: &[],
            configs: &settings,
        };
        let request = requests::create_topic(&topic, TIMEOUT_MS);
        for result in self.ask_controller(request).await?.topics {
            let reason = reason(result.error_code, result.error_message);
            let field = match ResponseError::try_from_code(result.error_code) {
                None => continue,
                Some(ResponseError::InvalidTopicException) => "topic",
                Some(ResponseError::InvalidPartitions | ResponseError::PolicyViolation) => {
                    "partitions"
                }
                Some(ResponseError::InvalidReplicationFactor) => "replicas",
                Some(ResponseError::InvalidConfig) => "settings",
                Some(_) => return Err(CallError::Conflict(reason)),
            };
            return Err(CallError::invalid(field, reason));
        }
        self.until_known().await
    }

    /// Moves a partition's leadership the way an operator would: a reassignment puts the target broker first in the
    /// replica list, and a preferred leader election follows. Returns the new leader.
    pub(crate) async fn move_leader(
        &self,
        topic: &str,
        index: i32,
        to: Option<i32>,
    ) -> Result<i32> {
        self.wait_for_failover().await?;
        let image = self.image()?;
        let partition = partition_of(&image, topic, index)?;
        let leader = leader_of(partition, topic, index)?;
        let target = BrokerId(self.next_leader(&image, partition, to)?);
        let mut replicas = partition.replicas.clone();
        let replaced = if replicas.contains(&target) {
            target
        } else {
            BrokerId(leader)
        };
        replicas.retain(|id| *id != replaced);
        replicas.insert(0, target);

        self.reassign(topic, index, Some(&replicas)).await?;
        let is_reassigned = |image: &ClusterImage| {
            image
                .partition(topic, index)
                .is_some_and(|it| it.replicas == replicas)
        };
        if let Err(error) = self
            .until_decided("the new replica has not caught up", is_reassigned)
            .await
        {
            // Cancel the reassignment, or it could complete later and move the leader unexpectedly.
            if !is_reassigned(&*self.image()?) {
                self.reassign(topic, index, None).await?;
            }
            return Err(error);
        }

        let request =
            requests::elect_leaders(ElectionType::Preferred, Some(&[(topic, index)]), TIMEOUT_MS);
        let response = self.ask_controller(request).await?;
        check(response.error_code, None)?;
        for result in response
            .replica_election_results
            .into_iter()
            .flat_map(|topic| topic.partition_result)
        {
            if result.error_code != ResponseError::ElectionNotNeeded.code() {
                check(result.error_code, result.error_message)?;
            }
        }
        self.until_known().await?;
        self.until_taken_over(&image).await?;
        Ok(target.0)
    }

    /// Starts a partition reassignment, or cancels it if `replicas` is `None`.
    async fn reassign(&self, topic: &str, index: i32, replicas: Option<&[BrokerId]>) -> Result {
        let replicas = replicas.map(|ids| Vec::from_iter(ids.iter().map(|id| id.0)));
        let request = requests::reassign([(topic, index, replicas.as_deref())], TIMEOUT_MS);
        let response = self.ask_controller(request).await?;
        check(response.error_code, response.error_message)?;
        let mut results = response
            .responses
            .into_iter()
            .flat_map(|topic| topic.partitions);
        results.try_for_each(|result| check(result.error_code, result.error_message))
    }

    /// Checks that broker `to` can become the leader, or picks a broker if `to` is `None`. A member of the ISR is
    /// preferred to a broker that has to copy the log first.
    fn next_leader(
        &self,
        image: &ClusterImage,
        partition: &PartitionImage,
        to: Option<i32>,
    ) -> Result<i32> {
        let up = self.reachable();
        let objection = |id: BrokerId| {
            if !up.iter().any(|node| node.id == id.0) || !image.is_active(id) {
                Some("is not running, or is cut off from the controller")
            } else if partition.replicas.contains(&id) {
                (!partition.isr.contains(&id)).then_some("is not in the ISR")
            } else {
                (partition.isr.len() < partition.replicas.len()).then_some(
                    "has no replica, and cannot get one while a replica is out of the ISR",
                )
            }
        };
        if let Some(id) = to {
            self.check_broker("broker", id)?;
            let refusal = |objection| Err(CallError::conflict(format!("broker {id} {objection}")));
            return objection(BrokerId(id)).map_or(Ok(id), refusal);
        }
        let mut candidates = partition
            .isr
            .iter()
            .copied()
            .chain(self.broker_ids().map(BrokerId));
        let found = candidates.find(|id| Some(*id) != partition.leader && objection(*id).is_none());
        found
            .map(|id| id.0)
            .ok_or_else(|| CallError::conflict("no other broker can take over as leader"))
    }

    pub(crate) fn find_coordinator(&self, of: Coordinated<'_>) -> Result<i32> {
        let image = self.image()?;
        let (topic, index) = of.partition(&image)?;
        leader_of(partition_of(&image, topic, index)?, topic, index)
    }

    pub(crate) async fn move_coordinator(
        &self,
        of: Coordinated<'_>,
        to: Option<i32>,
    ) -> Result<i32> {
        let (topic, index) = of.partition(&*self.image()?)?;
        self.move_leader(topic, index, to).await?;
        Ok(self.loaded_coordinator(of).await?.id)
    }

    pub(super) async fn loaded_coordinator(&self, of: Coordinated<'_>) -> Result<Serving> {
        self.wait_for_failover().await?;
        let id = self.find_coordinator(of)?;
        let is_decided = || self.serving(id).map_or(true, |node| of.is_loaded(&node));
        until("the coordinator has not loaded its state", is_decided).await?;
        self.serving(id)
    }

    /// Makes the leader reject the follower's fetches, and has the controller remove the follower from the ISR. Left to
    /// the leader, the ISR would shrink only after `replica.lag.time.max.ms`, and only if new records arrive.
    pub(crate) async fn hold_follower(&self, topic: &str, index: i32, id: i32) -> Result {
        self.wait_for_failover().await?;
        let image = self.image()?;
        self.leader_above(&image, topic, index, id)?;
        let hold = (topic_of(&image, topic)?.id, index, id);
        let is_new = self.faults.set_held(hold, true);
        // Repeated, because an ISR change that the leader already had in flight may add the follower back once.
        let shrinking = async {
            while !self.shrink_isr(topic, index, BrokerId(id)).await? {
                tokio::time::sleep(LOOK_INTERVAL).await;
            }
            Ok(())
        };
        let held = in_time("the follower is still in the ISR", shrinking)
            .await
            .flatten();
        if held.is_err() && is_new {
            self.faults.set_held(hold, false);
        }
        held
    }

    /// Has the controller remove `follower` from the ISR. Returns whether the leader has seen the change and no longer
    /// waits for the follower.
    async fn shrink_isr(&self, topic: &str, index: i32, follower: BrokerId) -> Result<bool> {
        let shrunk = {
            let (controller, name) = (self.controller()?.broker, topic.to_owned());
            let defaults = replication_defaults(&controller.config.current());
            controller.controller.submit(move |image, _| Decision {
                records: Vec::from_iter(without_follower(
                    image,
                    &defaults,
                    (&name, index),
                    follower,
                )),
                response: (),
            })
        };
        shrunk.await.map_err(CallError::conflict)?;
        self.until_known().await?;
        let (leader, name) = (
            self.leader_above(&*self.image()?, topic, index, follower.0)?,
            topic.to_owned(),
        );
        let forget = |broker: Arc<Broker>| async move {
            broker
                .replicas
                .partition(&name, index)
                .is_ok_and(|it| it.forget_follower(follower))
        };
        leader.run(forget).await
    }

    /// The leader of a partition of which `follower` has a replica. Fails if `follower` itself is the leader, or if the
    /// leader is not running or cannot reach the controller.
    fn leader_above(
        &self,
        image: &ClusterImage,
        topic: &str,
        index: i32,
        follower: i32,
    ) -> Result<Serving> {
        let leader = leader_of(self.replica(image, topic, index, follower)?, topic, index)?;
        let reason = match self.reachable().into_iter().find(|node| node.id == leader) {
            Some(node) if leader != follower => return Ok(node),
            Some(_) => ", so it cannot be held as a follower",
            None => ", but is not running or is cut off from the controller",
        };
        Err(CallError::conflict(format!(
            "broker {leader} leads {topic}-{index}{reason}"
        )))
    }

    pub(crate) async fn release_follower(&self, topic: &str, index: i32, id: i32) -> Result {
        let image = self.image()?;
        if !self
            .faults
            .set_held((topic_of(&image, topic)?.id, index, id), false)
        {
            self.replica(&image, topic, index, id)?;
            return Err(CallError::conflict(format!(
                "broker {id} is not held in {topic}-{index}; call hold_follower first"
            )));
        }
        self.until_recovered().await
    }

    fn replica<'a>(
        &self,
        image: &'a ClusterImage,
        topic: &str,
        index: i32,
        id: i32,
    ) -> Result<&'a PartitionImage> {
        let partition = partition_of(image, topic, index)?;
        self.check_broker("broker", id)?;
        if partition.replicas.contains(&BrokerId(id)) {
            Ok(partition)
        } else {
            Err(CallError::invalid(
                "broker",
                format!("broker {id} has no replica of {topic}-{index}"),
            ))
        }
    }

    async fn ask_controller<R>(&self, request: R) -> Result<R::Response>
    where
        R: highwater_peer::controller_channel::ControllerRequest + Send + Sync + 'static,
        R::Response: Send,
    {
        let asked = self
            .controller()?
            .run(|node| async move { node.forwarding.call(&request).await });
        asked.await?.map_err(CallError::conflict)
    }
}

pub(super) fn leader_of(partition: &PartitionImage, topic: &str, index: i32) -> Result<i32> {
    let offline = || CallError::conflict(format!("{topic}-{index} has no leader"));
    partition.leader.map(|id| id.0).ok_or_else(offline)
}

fn reason(code: i16, message: Option<StrBytes>) -> String {
    let message = message.filter(|message| !message.is_empty());
    let text = message
        .map(|message| message.to_string())
        .or_else(|| error_name(code));
    text.unwrap_or_else(|| format!("error {code}"))
}

pub(super) fn check(code: i16, message: Option<StrBytes>) -> Result {
    match code {
        0 => Ok(()),
        _ => Err(CallError::Conflict(reason(code, message))),
    }
}
