//! What a broker reports about its disks, in its heartbeats and its fetches.
//!
//! A replica on a full or slow disk is an ordinary one in the metadata: it has all records that it had, and may be elected. The
//! state of a disk is only in these reports, so it costs no record of the metadata log, and a new controller knows of it
//! after one heartbeat.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_types::disk::{Pace, SyncTime};
use highwater_types::primitives::{ReadError, Reader};
use highwater_types::{DiskState, Room};
use uuid::Uuid;

use super::directories::is_unassigned;

/// How often a broker measures its disks. It reports a change at once.
pub const MEASURE_INTERVAL_MS: i64 = 1000;
/// The most directories that are read from one request.
const MAX_DIRECTORIES: usize = 1000;

/// The states of a broker's log directories, by their ids.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DiskReport(BTreeMap<Uuid, DiskState>);

impl FromIterator<(Uuid, DiskState)> for DiskReport {
    /// Rounds the headroom down to a power of two, so that a report seldom changes.
    fn from_iter<T: IntoIterator<Item = (Uuid, DiskState)>>(states: T) -> Self {
        let rounded = |(id, state): (Uuid, DiskState)| {
            let headroom = state.headroom.checked_ilog2().map_or(0, |power| 1 << power);
            (id, DiskState { headroom, ..state })
        };
        Self(states.into_iter().map(rounded).collect())
    }
}

impl DiskReport {
    /// The state of `directory`. An unassigned one may be any, so the worst counts.
    pub fn of(&self, directory: Uuid) -> DiskState {
        if is_unassigned(directory) {
            self.worst()
        } else {
            self.0.get(&directory).copied().unwrap_or_default()
        }
    }

    /// The worst of all directories, in each respect.
    pub fn worst(&self) -> DiskState {
        let states = self.0.values().copied();
        states.reduce(DiskState::worse).unwrap_or_default()
    }

    /// Whether each directory has the same room in both reports.
    pub fn has_same_room(&self, other: &Self) -> bool {
        self.shortages().eq(other.shortages())
    }

    fn shortages(&self) -> impl Iterator<Item = (Uuid, Room)> {
        let rooms = self.0.iter().map(|(id, state)| (*id, state.room));
        rooms.filter(|(_, room)| *room != Room::Ample)
    }

    /// The value of a tagged field: for each directory whose room is not ample its id, and 1 if it is full or else 0.
    pub fn encode_shortages(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, room) in self.shortages() {
            out.extend(id.as_bytes());
            out.push(u8::from(room == Room::Full));
        }
        out
    }

    /// The value of a tagged field: for each directory its id and its headroom.
    pub fn encode_headroom(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, state) in &self.0 {
            out.extend(id.as_bytes());
            out.extend(state.headroom.to_be_bytes());
        }
        out
    }

    /// The value of a tagged field: for each directory its id, its pace, 1 if it is steady or else 0, and the ms of a
    /// typical sync.
    pub fn encode_sync_times(&self) -> Vec<u8> {
        let mut out = Vec::new();
        for (id, DiskState { syncs, .. }) in &self.0 {
            let typical_ms = u32::try_from(syncs.typical.as_millis()).unwrap_or(u32::MAX);
            out.extend(id.as_bytes());
            out.extend([syncs.pace as u8, u8::from(syncs.is_steady)]);
            out.extend(typical_ms.to_be_bytes());
        }
        out
    }

    /// Reads the tagged fields of a request. One that it lacks is empty.
    pub fn decode(shortages: &[u8], headroom: &[u8], sync_times: &[u8]) -> Result<Self, ReadError> {
        let mut report = Self::default();
        report.read(shortages, |state, reader| {
            let [is_full] = reader.array()?;
            state.room = if is_full == 1 { Room::Full } else { Room::Low };
            Ok(())
        })?;
        report.read(headroom, |state, reader| {
            state.headroom = u64::from_be_bytes(reader.array()?);
            Ok(())
        })?;
        report.read(sync_times, |state, reader| {
            let [pace, is_steady] = reader.array()?;
            state.syncs = SyncTime {
                pace: match pace {
                    1 => Pace::Recovering,
                    2 => Pace::Slow,
                    _ => Pace::Fast,
                },
                typical: Duration::from_millis(u32::from_be_bytes(reader.array()?).into()),
                is_steady: is_steady == 1,
            };
            Ok(())
        })?;
        Ok(report)
    }

    /// Reads a `field` that has ids of directories, each with a value for `read_value`.
    fn read(
        &mut self,
        field: &[u8],
        read_value: fn(&mut DiskState, &mut Reader<'_>) -> Result<(), ReadError>,
    ) -> Result<(), ReadError> {
        let mut reader = Reader::new(field);
        while !reader.remaining().is_empty() && self.0.len() < MAX_DIRECTORIES {
            let id = Uuid::from_bytes(reader.array()?);
            read_value(self.0.entry(id).or_default(), &mut reader)?;
        }
        Ok(())
    }
}
