//! The state of a cluster as it is reported to tests.

use std::sync::Arc;

use highwater_diagnosis::replicas::Selection;
use highwater_doctor::PartitionReplicas;
use highwater_replication::cluster::ClusterImage;
use highwater_storage::{BrokerId, Log};
use serde::Serialize;

use crate::error::Result;
use crate::{CallError, Cluster, FaultKind};

/// A snapshot of a cluster's state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct ClusterState {
    /// The brokers, sorted by id.
    pub brokers: Vec<BrokerInfo>,
    /// All partitions in the controller's metadata, including those of internal topics.
    pub partitions: Vec<PartitionInfo>,
    /// The pending request faults, in the order in which they are matched against requests.
    pub request_faults: Vec<RequestFaultInfo>,
    /// How many requests `hold_requests` is holding now.
    pub held_requests: usize,
    /// The URL of each broker's schema registry. Empty if the registry is off.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schema_registry_urls: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct BrokerInfo {
    /// The broker id. Ids start at 1.
    pub id: i32,
    /// Host and port for clients.
    pub address: String,
    /// Whether the broker is starting, running, paused or stopped.
    pub state: BrokerState,
}

/// The lifecycle state of a broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum BrokerState {
    /// The broker has been started, but does not serve requests yet.
    Starting,
    /// The broker serves requests.
    Running,
    /// The broker is frozen, with its connections open.
    Paused,
    /// The broker was stopped or killed, or has failed.
    Stopped,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct PartitionInfo {
    pub topic: String,
    pub partition: i32,
    /// The leader's broker id; `None` while the partition is offline.
    pub leader: Option<i32>,
    /// Increases with each leader election.
    pub leader_epoch: i32,
    /// The assigned replicas, the preferred leader first.
    pub replicas: Vec<i32>,
    /// The in-sync replicas.
    pub isr: Vec<i32>,
    /// The followers that `hold_follower` has stopped from fetching the partition.
    pub held: Vec<i32>,
}

/// A pending request fault.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct RequestFaultInfo {
    /// The Kafka API name, such as `Produce`.
    pub api: &'static str,
    /// What the fault does to a matching request.
    pub kind: FaultKind,
    /// How many more requests the fault will affect.
    pub remaining: u32,
}

/// A group as its coordinator knows it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupInfo {
    /// The group id.
    pub group: String,
    /// The group's type: `classic`, `consumer`, `share` or `streams`.
    #[serde(rename = "type")]
    pub kind: &'static str,
    /// The group epoch, or the generation of a classic group. Increases with each rebalance.
    pub epoch: i32,
    /// Whether every member has been sent its assignment, and no further round of a rebalance is due.
    #[serde(rename = "stable")]
    pub is_stable: bool,
    /// The members, sorted by member id.
    pub members: Vec<MemberInfo>,
    /// The committed offsets, without those of open transactions.
    pub offsets: Vec<GroupOffset>,
}

/// A member of a group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct MemberInfo {
    pub member_id: String,
    pub client_id: String,
    /// The `group.instance.id` of a static member.
    pub instance_id: Option<String>,
    /// Empty in a group of the type `streams`, whose members are assigned tasks.
    pub partitions: Vec<AssignedPartition>,
}

/// A partition that is assigned to a member.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct AssignedPartition {
    pub topic: String,
    pub partition: i32,
}

/// A group's committed offset in a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct GroupOffset {
    pub topic: String,
    pub partition: i32,
    pub offset: i64,
}

impl Cluster {
    /// What the running brokers say of the replicas of `topic`, or of all. No fault of a link or a request affects this.
    pub(crate) fn replicas(&self, topic: Option<&str>) -> Result<Vec<PartitionReplicas>> {
        let selection = Selection {
            topic: topic.map(str::to_owned),
            partitions: None,
        };
        let running = self.broker_ids().filter_map(|id| self.serving(id).ok());
        let reports =
            Vec::from_iter(running.map(|node| node.broker.report_of_replicas(&selection)));
        let partitions = highwater_doctor::replicas(&reports);
        match topic {
            _ if reports.is_empty() => Err(CallError::conflict("no broker is running")),
            Some(topic) if partitions.is_empty() => Err(CallError::invalid(
                "topic",
                format!("there is no topic {topic}"),
            )),
            _ => Ok(partitions),
        }
    }

    /// A broker's own metadata, which may be stale; `None` unless it is running.
    pub fn image_of(&self, broker: i32) -> Option<Arc<ClusterImage>> {
        Some(self.serving(broker).ok()?.broker.image())
    }

    /// A broker's log of a partition; `None` unless it is running and has a replica.
    pub fn log_of(&self, broker: i32, topic: &str, partition: i32) -> Option<Arc<Log>> {
        let replicas = &self.serving(broker).ok()?.broker.replicas;
        Some(Arc::clone(replicas.partition(topic, partition).ok()?.log()))
    }

    /// Whether a broker is starting, running, paused or stopped.
    pub fn broker_state(&self, id: i32) -> BrokerState {
        self.node(id)
            .map_or(BrokerState::Stopped, |node| node.state())
    }

    /// The value for a client's `bootstrap.servers`.
    pub fn bootstrap_servers(&self) -> String {
        Vec::from_iter(self.brokers().map(|broker| broker.address)).join(",")
    }

    /// The addresses of the inter-broker listener. Its clients are super users and bypass request faults.
    pub fn admin_servers(&self) -> String {
        let count = self.plan.brokers as usize;
        Vec::from_iter(
            self.ports[count..2 * count]
                .iter()
                .map(|port| port.address.to_string()),
        )
        .join(",")
    }

    /// The URL of each broker's console. Empty if consoles are disabled.
    pub fn console_urls(&self) -> Vec<String> {
        let ports = self.ports.iter().skip(2 * self.plan.brokers as usize + 1);
        ports
            .map(|port| format!("http://{}/", port.address))
            .collect()
    }

    fn brokers(&self) -> impl Iterator<Item = BrokerInfo> {
        self.broker_ids()
            .zip(&self.ports)
            .map(|(id, port)| BrokerInfo {
                id,
                address: port.address.to_string(),
                state: self.broker_state(id),
            })
    }

    pub(crate) fn partitions(&self, image: &ClusterImage) -> Vec<PartitionInfo> {
        let ids = |ids: &[BrokerId]| ids.iter().map(|id| id.0).collect();
        let partitions = image.topics().flat_map(|topic| {
            (0..)
                .zip(&topic.partitions)
                .map(move |(index, partition)| PartitionInfo {
                    topic: topic.name.to_string(),
                    partition: index,
                    leader: partition.leader.map(|id| id.0),
                    leader_epoch: partition.leader_epoch.0,
                    replicas: ids(&partition.replicas),
                    isr: ids(&partition.isr),
                    held: self.faults.held(topic.id, index),
                })
        });
        partitions.collect()
    }

    pub(crate) fn state(&self) -> Result<ClusterState> {
        Ok(ClusterState {
            brokers: self.brokers().collect(),
            partitions: self.partitions(&*self.image()?),
            request_faults: self.faults.remaining(),
            held_requests: self.faults.held_requests(),
            schema_registry_urls: self.schema_registry_urls.clone(),
        })
    }
}
