//! Moves leaderships away from full disks, and keeps preferred elections from moving them back.
//!
//! A full replica is an ordinary one in the metadata: it has all records that it had, and may be elected. How much
//! room a broker has is only in its heartbeats, so full disks cost no record of the metadata log, and a new controller
//! knows of them after one heartbeat.

use std::collections::BTreeMap;

use highwater_types::primitives::{ReadError, Reader};
use highwater_types::{BrokerId, Room};
use uuid::Uuid;

use super::directories::is_unassigned;
use super::image::{ClusterImage, PartitionImage};
use super::liveness::BrokerLiveness;
use super::partition_change::PartitionChangeBuilder;
use super::records::MetadataRecord;
use super::topic_rules::{ReplicationDefaults, TopicRules};

/// How often a broker measures its free space. It reports a change at once.
pub const MEASURE_INTERVAL_MS: i64 = 1000;
/// A report moves a leadership only after it has stood this long. Disks tend to fill and to get room together, and by
/// then the other brokers have reported theirs.
const SETTLE_MS: i64 = MEASURE_INTERVAL_MS + 200;
/// The most directories that are read from one request.
const MAX_DIRECTORIES: usize = 1000;

/// Those of a broker's log directories whose room is not ample, by their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Shortages(BTreeMap<Uuid, Room>);

impl FromIterator<(Uuid, Room)> for Shortages {
    fn from_iter<T: IntoIterator<Item = (Uuid, Room)>>(rooms: T) -> Self {
        let rooms = rooms.into_iter();
        Self(rooms.filter(|(_, room)| *room != Room::Ample).collect())
    }
}

impl Shortages {
    /// The value of the tagged field of heartbeats and fetches: for each directory its id, and 1 if it is full or else 0.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, room) in &self.0 {
            out.extend(id.as_bytes());
            out.push(u8::from(*room == Room::Full));
        }
        out
    }

    /// Reads what [`encode`](Self::encode) gave.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let (mut reader, mut rooms) = (Reader::new(bytes), BTreeMap::new());
        while !reader.remaining().is_empty() && rooms.len() < MAX_DIRECTORIES {
            let id = Uuid::from_bytes(reader.array()?);
            let [is_full] = reader.array()?;
            rooms.insert(id, if is_full == 1 { Room::Full } else { Room::Low });
        }
        Ok(Self(rooms))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn is_any_full(&self) -> bool {
        self.is_full(Uuid::nil())
    }

    pub fn is_full(&self, directory: Uuid) -> bool {
        self.room_in(directory) == Room::Full
    }

    /// The room of `directory`. An unassigned one may be any.
    fn room_in(&self, directory: Uuid) -> Room {
        let room = if is_unassigned(directory) {
            self.0.values().min()
        } else {
            self.0.get(&directory)
        };
        room.copied().unwrap_or(Room::Ample)
    }
}

/// The room of the replica of `partition` on broker `id`, and since when that broker has reported the same. `None`
/// before its first heartbeat to this controller, and for a release that reports none.
fn room_of(
    image: &ClusterImage,
    liveness: &BrokerLiveness,
    partition: &PartitionImage,
    id: BrokerId,
) -> Option<(Room, i64)> {
    let (shortages, since_ms) = liveness.shortages(id, image.broker(id)?.epoch)?;
    Some((shortages.room_in(partition.directory_of(id)), since_ms))
}

/// Whether the replica on `candidate` has less room than the leader's, so that electing it would serve producers worse.
pub(super) fn has_less_room_than_leader(
    image: &ClusterImage,
    liveness: &BrokerLiveness,
    partition: &PartitionImage,
    candidate: BrokerId,
) -> bool {
    let room = |id| room_of(image, liveness, partition, id).map(|(room, _)| room);
    let rooms = room(candidate).zip(partition.leader.and_then(room));
    rooms.is_some_and(|(of_candidate, of_leader)| of_candidate < of_leader)
}

/// The records that give up to `max` partitions, whose leaders' disks are full, to in-sync replicas with ample room.
/// Where there is none, the leader stays and serves reads. No ISR changes.
pub fn replace_full_leaders(
    image: &ClusterImage,
    defaults: &ReplicationDefaults,
    liveness: &BrokerLiveness,
    max: usize,
    now_ms: i64,
) -> Vec<MetadataRecord> {
    let mut records = Vec::new();
    for topic in image.topics() {
        // The rules are read lazily, because most passes change nothing.
        let mut rules = None;
        for (index, partition) in (0..).zip(&topic.partitions) {
            let settled = |id: BrokerId| {
                let (room, since_ms) = room_of(image, liveness, partition, id)?;
                (now_ms - since_ms >= SETTLE_MS).then_some(room)
            };
            let is_full = partition.leader.and_then(settled) == Some(Room::Full);
            let has_room = |id: &BrokerId| settled(*id) == Some(Room::Ample);
            if !is_full || !partition.isr.iter().any(has_room) {
                continue;
            }
            if records.len() >= max {
                return records;
            }
            let rules = rules.get_or_insert_with(|| TopicRules::of(image, topic, defaults));
            let change = PartitionChangeBuilder::new(image, rules, index, partition);
            let mut candidates = partition.replicas.iter().copied().filter(has_room);
            if let Some(id) =
                candidates.find(|id| partition.isr.contains(id) && change.is_acceptable(*id))
            {
                records.extend(change.successor(id).build().map(MetadataRecord::from));
            }
        }
    }
    records
}
