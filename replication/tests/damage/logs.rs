//! The kinds of log. Three brokers write each of them once, and the cases work on copies of their files.
//!
//! A log is written in 26 turns, and rolls before the turns 6 and 14. Its recovery point is checkpointed at the first
//! roll. In every kind, broker 1 has the replica that will be damaged.

use std::sync::Arc;

use highwater_host::clock::now_ms;
use highwater_replication::state::commit::Acks;
use highwater_storage::record_batch::{EndTransactionMarker, RecordBatchBuilder};
use highwater_storage::{BrokerId, Log};

use crate::cluster::{B1, B2, B3, Cluster};
use crate::files::{Files, Stored};
use crate::machine::{Machine, START_MS};
use crate::oracle::Oracle;

const TURNS: usize = 26;
/// The turn from which a rewritten log had other records at first.
const REWRITTEN_FROM: usize = 16;
/// The turn after which the journal may take the batches.
const LATE_TURN: usize = 21;
/// About five batches fit a block.
const VALUES_BYTES: usize = 700;
/// For each turn: `a` and `b` write in their transactions, `A` and `B` commit, `x` and `y` abort, and `p` has none.
const TRANSACTIONS: &[u8; TURNS] = b"abxbaBabpxaBbayAabpybaApby";
const ALL: [BrokerId; 3] = [B1, B2, B3];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LogKind {
    Plain,
    Transactional,
    /// All replicas have a gap of two offsets behind each batch of their closed segments.
    Compacted,
    /// As `Compacted`, but broker 1 has compacted only its first segment, and the topic is no longer compacted.
    CompactedOnce,
    /// Broker 1 has truncated ten batches, and copied others of the same size in a later epoch.
    Rewritten,
}

impl LogKind {
    pub(crate) const ALL: [Self; 5] = [
        Self::Plain,
        Self::Transactional,
        Self::Compacted,
        Self::CompactedOnce,
        Self::Rewritten,
    ];

    fn has_gaps(self) -> bool {
        matches!(self, Self::Compacted | Self::CompactedOnce)
    }

    pub(crate) fn cleanup_policy(self) -> &'static str {
        match self {
            Self::Compacted => "compact",
            _ => "delete",
        }
    }
}

/// How the last four batches of a log have reached the disk. The others were synced in their segments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LastSyncs {
    /// As large batches do.
    InSegment,
    InJournal,
}

/// The files of one broker after each way of ending.
#[derive(Debug)]
pub(crate) struct Disk {
    pub(crate) stopped: Files,
    pub(crate) killed: Files,
    /// Without all that was not synced.
    pub(crate) without_power: Files,
}

#[derive(Debug)]
pub(crate) struct PreparedLog {
    pub(crate) kind: LogKind,
    pub(crate) last_syncs: LastSyncs,
    pub(crate) oracle: Oracle,
    /// The replica that will be damaged, and its batches.
    pub(crate) suspect: Disk,
    pub(crate) batches: Vec<Stored>,
    /// What its files held before they were truncated or compacted.
    pub(crate) earlier: Files,
    pub(crate) sound: Disk,
    /// An offset in the middle of a closed segment, and one in the middle of the active segment.
    pub(crate) middle_offset: i64,
    pub(crate) late_offset: i64,
    /// The checkpointed recovery point after a crash.
    pub(crate) recovery_point: i64,
    /// Later than any in the files.
    pub(crate) next_leader_epoch: i32,
}

impl PreparedLog {
    pub(crate) fn new(kind: LogKind, last_syncs: LastSyncs) -> Self {
        Machine::run("", async |machine| {
            let mut cluster = Cluster::new(machine, &ALL, 1);
            for id in ALL {
                cluster.install(id, &Files::default());
                cluster.resume(id).expect("started");
            }
            let writer = Writer {
                kind,
                cluster,
                oracle: Oracle::default(),
                sequences: [0; 3],
                earlier: Files::default(),
            };
            writer.write(last_syncs).await
        })
    }
}

struct Writer {
    kind: LogKind,
    cluster: Cluster,
    oracle: Oracle,
    /// The next sequence of each producer, by its id.
    sequences: [i32; 3],
    earlier: Files,
}

impl Writer {
    async fn write(mut self, last_syncs: LastSyncs) -> PreparedLog {
        let (kind, mut offsets) = (self.kind, Vec::new());
        if kind.has_gaps() {
            (self.cluster.controller()).configure("cleanup.policy", "compact");
        }
        for turn in 0..TURNS {
            self.begin_turn(turn).await;
            offsets.push(self.oracle.end());
            let is_journaled = turn > LATE_TURN && last_syncs == LastSyncs::InJournal;
            let batch = self.batch_of(turn, self.oracle.end(), b'v');
            self.commit(batch, is_journaled).await;
            if kind.has_gaps() && turn < 14 {
                let batch = records(
                    RecordBatchBuilder::new(),
                    self.oracle.end(),
                    &["busy"; 2],
                    b'v',
                );
                self.commit(batch, false).await;
            }
        }
        (self.cluster.controller()).configure("cleanup.policy", kind.cleanup_policy());
        let (suspect, sound) = (self.end(B1).await, self.end(B2).await);
        for files in [&suspect.stopped, &sound.stopped] {
            self.oracle.learn_batches(&files.log());
        }
        let leader_epoch = self.cluster.controller().partition().leader_epoch;
        PreparedLog {
            kind,
            last_syncs,
            oracle: self.oracle,
            batches: suspect.stopped.batches(),
            suspect,
            earlier: self.earlier,
            sound,
            middle_offset: offsets[if kind.has_gaps() { 4 } else { 9 }],
            late_offset: offsets[LATE_TURN],
            recovery_point: offsets[6],
            next_leader_epoch: leader_epoch.0 + 1,
        }
    }

    async fn begin_turn(&mut self, turn: usize) {
        match (turn, self.kind) {
            (6 | 14, _) => self.roll(turn == 6),
            (8, _) => self.cluster.controller().appoint(B1),
            (REWRITTEN_FROM, LogKind::Rewritten) => self.diverge().await,
            _ => {}
        }
    }

    fn roll(&mut self, is_first: bool) {
        for id in ALL {
            self.log(id).roll_now(now_ms()).expect("rolled");
            self.cluster.sweep(id);
            if is_first {
                self.cluster.logs(id).write_checkpoints().expect("written");
            }
        }
        let compacting: &[BrokerId] = match (self.kind, is_first) {
            (LogKind::Compacted, false) => &ALL,
            (LogKind::CompactedOnce, true) => &[B1],
            (LogKind::CompactedOnce, false) => &[B2, B3],
            _ => &[],
        };
        for &id in compacting {
            if id == B1 {
                self.earlier = Files::read(&self.cluster.dir(id));
            }
            let compacted = self.cluster.logs(id).compact_now(&self.log(id), now_ms());
            compacted.expect("compacted");
            self.oracle.on_compacted();
            self.cluster.logs(id).delete_renamed(i64::MAX);
        }
    }

    /// Has broker 1 write the remaining turns alone, and then truncate them as a follower of broker 2.
    async fn diverge(&mut self) {
        self.cluster.isolate(&[B1]);
        let sequences = self.sequences;
        for turn in REWRITTEN_FROM..TURNS {
            let batch = self.batch_of(turn, self.log(B1).log_end_offset(), b'n');
            let batch = batch.build().expect("a batch");
            self.cluster.append(&batch, Acks::Leader).expect("appended");
        }
        self.log(B1).flush().expect("flushed");
        (self.sequences, self.earlier) = (sequences, Files::read(&self.cluster.dir(B1)));
        self.cluster.controller().appoint(B2);
        self.cluster.isolate(&[]);
        assert!(self.cluster.work_until(|| self.cluster.is_in_sync()).await);
    }

    /// The batch of a turn. Its values consist of `filling`.
    fn batch_of(&mut self, turn: usize, offset: i64, filling: u8) -> RecordBatchBuilder {
        let marker = |producer_id, is_commit| {
            let marker = EndTransactionMarker {
                is_commit,
                coordinator_epoch: 0,
            };
            RecordBatchBuilder::end_transaction(marker, producer_id, 0, timestamp(offset))
        };
        let is_transactional = self.kind == LogKind::Transactional;
        let producer_id = match TRANSACTIONS[turn] {
            _ if !is_transactional => 0,
            b'a' => 1,
            b'b' => 2,
            b'A' => return marker(1, true),
            b'B' => return marker(2, true),
            b'x' => return marker(1, false),
            b'y' => return marker(2, false),
            _ => 0,
        };
        // The last turns write the keys of the first again.
        let keys = [format!("k{:02}", turn % 22), format!("l{turn:02}")];
        let keys = &keys[..if self.kind.has_gaps() {
            1
        } else {
            1 + turn % 2
        }];
        let sequence = &mut self.sequences[producer_id as usize];
        let mut builder = RecordBatchBuilder::new().producer(producer_id, 0, *sequence);
        *sequence += keys.len() as i32;
        if producer_id > 0 {
            builder = builder.transactional();
        }
        records(builder, offset, keys, filling)
    }

    /// Appends a batch, and waits until all replicas have it on disk and know that it is committed.
    async fn commit(&mut self, batch: RecordBatchBuilder, is_journaled: bool) {
        let (cluster, batch) = (&self.cluster, batch.build().expect("a batch"));
        let acks = if is_journaled {
            Acks::All
        } else {
            Acks::Leader
        };
        let offset = cluster.append(&batch, acks).expect("appended");
        assert!(cluster.work_until(|| cluster.is_in_sync()).await);
        if !is_journaled {
            for id in ALL {
                self.log(id).flush().expect("flushed");
            }
        }
        let leader_epoch = cluster.controller().partition().leader_epoch;
        self.oracle.acknowledge(offset, leader_epoch, &batch);
    }

    fn log(&self, id: BrokerId) -> Arc<Log> {
        Arc::clone(self.cluster.replica(id).expect("online").log())
    }

    async fn end(&mut self, id: BrokerId) -> Disk {
        let dir = self.cluster.dir(id);
        let killed = Files::read(&dir);
        let mut without_power = killed.clone();
        for (name, bytes) in &mut without_power.0 {
            bytes.truncate(self.cluster.machine.synced_len(&dir.join(name)));
        }
        self.cluster.stop(id).await;
        Disk {
            stopped: Files::read(&dir),
            killed,
            without_power,
        }
    }
}

/// Adds a record for each of the `keys` to a batch that will begin at `offset`.
pub(crate) fn records(
    mut builder: RecordBatchBuilder,
    offset: i64,
    keys: &[impl AsRef<[u8]>],
    filling: u8,
) -> RecordBatchBuilder {
    let value = vec![filling; VALUES_BYTES / keys.len()];
    for (offset, key) in (offset..).zip(keys) {
        builder.append(timestamp(offset), Some(key.as_ref()), Some(&value));
    }
    builder
}

/// The time of the record at `offset`. No two are the same, and some are later than their successors.
fn timestamp(offset: i64) -> i64 {
    START_MS + 10 * offset + if offset % 7 == 3 { 25 } else { 0 }
}
