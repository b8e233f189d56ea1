//! The records of a Streams group (KIP-1071): key types 17 and 19 to 23. Every value is flexible and has version 0.
//!
//! In memory each is a [`ConsumerRecord`] with what both kinds of group have (epochs, a member's client, its state) and
//! [`StreamsFields`] with the rest. The sets of partitions stay empty, and `PartitionMetadata` stands for the topology.

mod codec;
mod topology;

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

pub(crate) use self::codec::decode;
pub(super) use self::codec::{put_key, put_value};
use super::{ConsumerRecord, Part};
use crate::topology::{TaskId, Tasks, Topology};

/// Marks an absent topology epoch.
pub(crate) const NO_EPOCH: i32 = -1;

/// What a record of a Streams group has beyond that of a consumer group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum StreamsFields {
    /// No extra fields: used for a tombstone and for the epoch of the target assignment.
    Nothing,
    Group(Arc<AssignmentBasis>),
    Topology(Arc<Topology>),
    Member(Arc<StreamThread>),
    Target(Arc<TasksByRole>),
    Current(Arc<CurrentTasks>),
}

/// The inputs of a group epoch other than the members and the topics.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AssignmentBasis {
    /// The topology's epoch if all its topics exist with the right partition counts, otherwise `NO_EPOCH`.
    pub(crate) validated_topology_epoch: i32,
    /// The settings of the assignor.
    pub(crate) settings: BTreeMap<Arc<str>, Arc<str>>,
    /// The topology epochs whose description an Apache Kafka plugin has stored and refused, in that order. Highwater
    /// preserves them but does not use them.
    pub(crate) description_epochs: [i32; 2],
}

impl Default for AssignmentBasis {
    fn default() -> Self {
        AssignmentBasis {
            validated_topology_epoch: NO_EPOCH,
            settings: BTreeMap::new(),
            description_epochs: [NO_EPOCH; 2],
        }
    }
}

/// The member metadata that is specific to Streams groups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct StreamThread {
    /// The epoch of the topology that the member runs.
    pub topology_epoch: i32,
    /// The id of the member's process. Threads of one process share a state directory.
    pub process_id: Arc<str>,
    /// `application.server`.
    pub endpoint: Option<Endpoint>,
    /// `client.tag.*`.
    pub tags: BTreeMap<Arc<str>, Arc<str>>,
}

/// Where a process answers interactive queries.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Endpoint {
    pub host: Arc<str>,
    pub port: u16,
}

/// How a member holds a task.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Role {
    Active,
    Standby,
    Warmup,
}

impl Role {
    /// All roles, in the order in which records store them.
    pub(crate) const ALL: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];
}

/// The tasks of one member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct TasksByRole {
    /// The tasks that the member processes.
    pub active: Tasks,
    /// The tasks for which the member keeps a copy of the state.
    pub standby: Tasks,
    /// The tasks whose state the member is restoring in order to take them over.
    pub warmup: Tasks,
}

impl TasksByRole {
    pub(crate) fn of(&self, role: Role) -> &Tasks {
        match role {
            Role::Active => &self.active,
            Role::Standby => &self.standby,
            Role::Warmup => &self.warmup,
        }
    }

    pub(crate) fn of_mut(&mut self, role: Role) -> &mut Tasks {
        match role {
            Role::Active => &mut self.active,
            Role::Standby => &mut self.standby,
            Role::Warmup => &mut self.warmup,
        }
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&TaskId, Role)> {
        let of_role = |role| self.of(role).iter().map(move |task| (task, role));
        Role::ALL.into_iter().flat_map(of_role)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.iter().next().is_none()
    }

    pub(crate) fn role_of(&self, task: &TaskId) -> Option<Role> {
        let mut roles = Role::ALL.into_iter();
        roles.find(|role| self.of(*role).contains(task))
    }
}

/// The tasks that a member owns.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct CurrentTasks {
    /// The tasks currently assigned to the member.
    pub(crate) assigned: TasksByRole,
    /// The tasks that the member must revoke. It owns them until it confirms the revocation.
    pub(crate) pending_revocation: TasksByRole,
    /// The member epoch in which each active task was assigned, including tasks pending revocation.
    pub(crate) active_since: BTreeMap<TaskId, i32>,
}

impl CurrentTasks {
    pub(crate) fn held(&self) -> impl Iterator<Item = (&TaskId, Role)> {
        self.assigned.iter().chain(self.pending_revocation.iter())
    }
}

impl Part {
    pub(crate) fn topology(topology: Arc<Topology>) -> Self {
        let record = ConsumerRecord::PartitionMetadata(Some(Bytes::new()));
        Part::streams(record, StreamsFields::Topology(topology))
    }

    pub(crate) fn streams(record: ConsumerRecord, fields: StreamsFields) -> Self {
        Part {
            record,
            streams: Some(fields),
        }
    }
}
