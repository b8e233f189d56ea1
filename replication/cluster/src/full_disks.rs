//! What a broker reports about the room on its disks.
//!
//! A full replica is an ordinary one in the metadata: it has all records that it had, and may be elected. How much
//! room a broker has is only in its heartbeats, so full disks cost no record of the metadata log, and a new controller
//! knows of them after one heartbeat.

use std::collections::BTreeMap;

use highwater_types::Room;
use highwater_types::primitives::{ReadError, Reader};
use uuid::Uuid;

use super::directories::is_unassigned;

/// How often a broker measures its free space. It reports a change at once.
pub const MEASURE_INTERVAL_MS: i64 = 1000;
/// The most directories that are read from one request.
const MAX_DIRECTORIES: usize = 1000;

/// What `all` has for `directory`. An unassigned one may be any, so the least counts.
fn reported<T: Ord + Copy>(all: &BTreeMap<Uuid, T>, directory: Uuid) -> Option<T> {
    if is_unassigned(directory) {
        all.values().min().copied()
    } else {
        all.get(&directory).copied()
    }
}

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

    /// The room of `directory`.
    pub(super) fn room_in(&self, directory: Uuid) -> Room {
        reported(&self.0, directory).unwrap_or(Room::Ample)
    }
}

/// How many more bytes of producers' records each of a follower's log directories takes, by their ids. Each figure is
/// rounded down to a power of two, so that it seldom changes.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Headroom(BTreeMap<Uuid, u64>);

impl FromIterator<(Uuid, u64)> for Headroom {
    fn from_iter<T: IntoIterator<Item = (Uuid, u64)>>(left: T) -> Self {
        let rounded = |bytes: u64| bytes.checked_ilog2().map_or(0, |power| 1 << power);
        Self(left.into_iter().map(|(id, it)| (id, rounded(it))).collect())
    }
}

impl Headroom {
    /// The value of the tagged field of fetches: for each directory its id and its bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, bytes) in &self.0 {
            out.extend(id.as_bytes());
            out.extend(bytes.to_be_bytes());
        }
        out
    }

    /// Reads what [`encode`](Self::encode) gave.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let (mut reader, mut left) = (Reader::new(bytes), BTreeMap::new());
        while !reader.remaining().is_empty() && left.len() < MAX_DIRECTORIES {
            let id = Uuid::from_bytes(reader.array()?);
            left.insert(id, u64::from_be_bytes(reader.array()?));
        }
        Ok(Self(left))
    }

    /// That of `directory`; `u64::MAX` if it is unknown.
    pub fn of(&self, directory: Uuid) -> u64 {
        reported(&self.0, directory).unwrap_or(u64::MAX)
    }
}

/// What each fetch of a follower says about its disks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskReport {
    pub shortages: Shortages,
    pub headroom: Headroom,
}
