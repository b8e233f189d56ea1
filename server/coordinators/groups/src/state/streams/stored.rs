//! What the records of a Streams group add to those of a consumer group.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use crate::ids::MemberId;
use crate::records::ConsumerRecord;
use crate::records::streams::{
    AssignmentBasis, CurrentTasks, StreamThread, StreamsFields, TasksByRole,
};
use crate::state::consumer::{ConsumerGroupState, StoredGroup};
use crate::topology::{SubtopologyId, Topology};

static NO_PARTS: LazyLock<StreamsParts> = LazyLock::new(StreamsParts::default);
static NO_THREAD: LazyLock<Arc<StreamThread>> = LazyLock::new(Arc::default);
static NO_TARGET: LazyLock<Arc<TasksByRole>> = LazyLock::new(Arc::default);
static NO_TASKS: LazyLock<Arc<CurrentTasks>> = LazyLock::new(Arc::default);

/// The latest Streams fields of each record key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(in crate::state) struct StreamsParts {
    pub(super) basis: Arc<AssignmentBasis>,
    pub(in crate::state) topology: Option<Arc<Topology>>,
    /// The subtopology that reads each source and repartition topic.
    pub(super) readers: Arc<BTreeMap<Arc<str>, SubtopologyId>>,
    pub(super) threads: BTreeMap<MemberId, Arc<StreamThread>>,
    pub(super) targets: BTreeMap<MemberId, Arc<TasksByRole>>,
    pub(in crate::state) currents: BTreeMap<MemberId, Arc<CurrentTasks>>,
}

impl StreamsParts {
    /// Sets the fields that come with a record, or drops those of a tombstone's key.
    pub(in crate::state) fn apply(&mut self, record: &ConsumerRecord, fields: StreamsFields) {
        use ConsumerRecord::*;
        match (record, fields) {
            (_, StreamsFields::Group(basis)) => self.basis = basis,
            (Group(_), _) => self.basis = Arc::default(),
            (_, StreamsFields::Topology(topology)) => self.set_topology(Some(topology)),
            (PartitionMetadata(_), _) => self.set_topology(None),
            (Member(id, _), StreamsFields::Member(new)) => _ = self.threads.insert(id.clone(), new),
            (Member(id, _), _) => _ = self.threads.remove(id),
            (Target(id, _), StreamsFields::Target(new)) => _ = self.targets.insert(id.clone(), new),
            (Target(id, _), _) => _ = self.targets.remove(id),
            (Current(id, _), StreamsFields::Current(new)) => {
                self.currents.insert(id.clone(), new);
            }
            (Current(id, _), _) => _ = self.currents.remove(id),
            (TargetMetadata(_) | Regex(..), _) => {}
        }
    }

    /// Returns the Streams fields currently stored under the key of `record`. If `instead` is given, that member's
    /// fields are returned in place of the fields of the record's member.
    pub(in crate::state) fn fields_for(
        &self,
        record: &ConsumerRecord,
        instead: Option<&MemberId>,
    ) -> StreamsFields {
        use ConsumerRecord::*;
        match record {
            Group(Some(_)) => StreamsFields::Group(self.basis.clone()),
            PartitionMetadata(Some(_)) => {
                StreamsFields::Topology(self.topology.clone().unwrap_or_default())
            }
            Member(id, Some(_)) => {
                StreamsFields::Member(self.thread(instead.unwrap_or(id)).clone())
            }
            Target(id, Some(_)) => {
                StreamsFields::Target(self.target(instead.unwrap_or(id)).clone())
            }
            Current(id, Some(_)) => {
                StreamsFields::Current(self.current(instead.unwrap_or(id)).clone())
            }
            _ => StreamsFields::Nothing,
        }
    }

    fn set_topology(&mut self, topology: Option<Arc<Topology>>) {
        let subtopologies = topology.iter().flat_map(|topology| &topology.subtopologies);
        let readers = subtopologies
            .flat_map(|part| part.sources().map(|topic| (topic.clone(), part.id.clone())));
        self.readers = Arc::new(readers.collect());
        self.topology = topology;
    }

    pub(in crate::state) fn thread(&self, member_id: &str) -> &Arc<StreamThread> {
        self.threads.get(member_id).unwrap_or(&NO_THREAD)
    }

    pub(in crate::state) fn target(&self, member_id: &str) -> &Arc<TasksByRole> {
        self.targets.get(member_id).unwrap_or(&NO_TARGET)
    }

    pub(in crate::state) fn current(&self, member_id: &str) -> &Arc<CurrentTasks> {
        self.currents.get(member_id).unwrap_or(&NO_TASKS)
    }

    pub(in crate::state) fn reads(&self, topic: &str) -> bool {
        self.readers.contains_key(topic)
    }

    /// The member epoch since which a member has had the active task that reads a partition.
    pub(in crate::state) fn reads_since(
        &self,
        member_id: &str,
        topic: &str,
        partition: i32,
    ) -> Option<i32> {
        let task = (self.readers.get(topic)?.clone(), partition);
        self.current(member_id).active_since.get(&task).copied()
    }
}

impl CurrentTasks {
    /// What a static member keeps when it leaves for a while. Its successor starts at epoch 0.
    pub(in crate::state) fn while_away(&self) -> Self {
        let active = self.assigned.active.iter();
        CurrentTasks {
            assigned: self.assigned.clone(),
            pending_revocation: TasksByRole::default(),
            active_since: active.map(|task| (task.clone(), 0)).collect(),
        }
    }
}

impl StoredGroup {
    pub(in crate::state) fn is_streams(&self) -> bool {
        self.streams.is_some()
    }

    /// The group's Streams state, which is empty for other types of group.
    pub(in crate::state) fn streams(&self) -> &StreamsParts {
        self.streams.as_deref().unwrap_or(&NO_PARTS)
    }

    /// Kafka's name of the state of a Streams group.
    pub(in crate::state) fn streams_state(&self) -> &'static str {
        let parts = self.streams();
        let topology_epoch = parts.topology.as_ref().map(|topology| topology.epoch);
        let is_ready = topology_epoch == Some(parts.basis.validated_topology_epoch);
        match self.state() {
            state if is_ready || state == ConsumerGroupState::Empty => state.as_str(),
            _ => "NotReady",
        }
    }
}
