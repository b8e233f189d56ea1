//! The state of a log directory's disk, which its broker measures, and by which leaders and the controller decide.

mod sync_time;

pub use sync_time::{FAR_SLOWER, NOTICEABLE_SYNC, Pace, SLOW_SYNC, SyncTime, SyncWatch};

/// The setting that chooses the floor of free space.
const FLOOR_KEY: &str = "log.dir.min.free.bytes";

/// How well a log directory can serve its replicas.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskState {
    pub room: Room,
    /// How many more bytes of producers' records a follower may copy to it; `u64::MAX` if there is no floor.
    pub headroom: u64,
    pub syncs: SyncTime,
}

/// A disk of which nothing is known counts as sound.
impl Default for DiskState {
    fn default() -> Self {
        Self {
            room: Room::Ample,
            headroom: u64::MAX,
            syncs: SyncTime::default(),
        }
    }
}

impl DiskState {
    pub fn is_full(self) -> bool {
        self.room == Room::Full
    }

    pub fn is_slow(self) -> bool {
        self.syncs.is_slow()
    }

    /// The state to assume for a replica that may be on either disk.
    #[must_use]
    pub fn worse(self, other: Self) -> Self {
        Self {
            room: self.room.min(other.room),
            headroom: self.headroom.min(other.headroom),
            syncs: self.syncs.worse(other.syncs),
        }
    }
}

/// How much space a log directory has for producers, the least first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Room {
    /// The floor of free space is reached, or a write has found the disk full.
    Full,
    /// So close to the floor that it is not worth taking over a leadership.
    Low,
    Ample,
}

/// Why a broker refuses a write without trying it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoSpace {
    #[error(
        "the disk is full: {free} bytes are free, and {FLOOR_KEY} keeps {floor} for groups, transactions and \
         restarts. Delete a topic or records, or lower that setting"
    )]
    BelowFloor { free: u64, floor: u64 },
    #[error(
        "the disk is too full for {bytes} bytes: {free} are free, and {FLOOR_KEY} keeps {floor} for groups, \
         transactions and restarts. Delete a topic or records, or lower that setting"
    )]
    TooLarge { bytes: u64, free: u64, floor: u64 },
    #[error(
        "the disk is full or its quota is reached: a write has failed, and records are refused until a trial write \
         succeeds (unless {FLOOR_KEY} is 0). Delete a topic or records"
    )]
    WriteFailed,
    #[error(
        "the disk is full on the brokers {0:?}, without which the partition has fewer than min.insync.replicas. Delete a \
         topic or records, or lower {FLOOR_KEY}"
    )]
    OnFollowers(Vec<i32>),
}
