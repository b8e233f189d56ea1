//! A shard over a log in memory, which commits and refuses when the test says so.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, Ordering};

use highwater_config::share::ShareCoordinatorConfig;
use kafka_protocol::ResponseError;
use uuid::Uuid;

use crate::share::{DeliveryState, SharePartitionKey, StateBatch, StoredState};
use crate::share_coordinator::operation::{Operation, Outcome};
use crate::share_coordinator::records::ShareRecord;
use crate::share_coordinator::state::{Append, Context, Prune, ShareShard};
use crate::{Effects, Now, ReplyToken, StateMachine};

/// The partitions of the one topic.
pub(super) const PARTITIONS: i32 = 3;

pub(super) fn key(partition: i32) -> SharePartitionKey {
    SharePartitionKey {
        group_id: "g".into(),
        topic_id: Uuid::from_u128(7),
        partition,
    }
}

pub(super) fn batch(first: i64, last: i64, state: DeliveryState, count: i16) -> StateBatch {
    StateBatch {
        first_offset: first,
        last_offset: last,
        state,
        delivery_count: count,
    }
}

pub(super) fn state(epochs: (i32, i32), start_offset: i64, batches: &[StateBatch]) -> StoredState {
    StoredState {
        state_epoch: epochs.0,
        leader_epoch: epochs.1,
        start_offset,
        delivery_complete_count: 0,
        batches: batches.to_vec(),
    }
}

pub(super) fn initialize(state_epoch: i32, start_offset: i64) -> Operation {
    Operation::Initialize {
        state_epoch,
        start_offset,
    }
}

pub(super) fn read(leader_epoch: i32) -> Operation {
    Operation::Read {
        leader_epoch,
        epochs: None,
    }
}

pub(super) struct World {
    pub(super) shard: ShareShard,
    pub(super) context: Arc<Context>,
    pub(super) has_topic: Arc<AtomicBool>,
    /// The leader epoch of all partitions in the metadata.
    pub(super) leader_epoch: Arc<AtomicI32>,
    /// The committed records, from offset 0.
    pub(super) log: Vec<ShareRecord>,
    pub(super) log_start: usize,
    /// Whether the log refuses what is appended.
    pub(super) refuses: bool,
    pub(super) replies: BTreeMap<ReplyToken, Outcome>,
    /// Shareable appends that the log has not seen yet.
    gathered: Vec<Append>,
    uncommitted: VecDeque<Result<Append, (ReplyToken, Outcome)>>,
    next_token: ReplyToken,
    now: Now,
}

impl World {
    pub(super) fn new(updates_per_snapshot: i32) -> Self {
        let has_topic = Arc::new(AtomicBool::new(true));
        let flag = Arc::clone(&has_topic);
        let leader_epoch = Arc::new(AtomicI32::new(0));
        let current = Arc::clone(&leader_epoch);
        let context = Arc::new(Context {
            config: ShareCoordinatorConfig {
                updates_per_snapshot,
                ..ShareCoordinatorConfig::default()
            },
            leader_epoch_of: Box::new(move |key| {
                let exists = flag.load(Ordering::Relaxed) && key.partition < PARTITIONS;
                exists.then(|| current.load(Ordering::Relaxed))
            }),
            group_ids: Default::default(),
            writes: 0.into(),
        });
        World {
            shard: ShareShard::new(Arc::clone(&context)),
            context,
            has_topic,
            leader_epoch,
            log: Vec::new(),
            log_start: 0,
            refuses: false,
            replies: BTreeMap::new(),
            gathered: Vec::new(),
            uncommitted: VecDeque::new(),
            next_token: 0,
            now: Now {
                wall_ms: 0,
                monotonic_ms: 0,
            },
        }
    }

    pub(super) fn begin(&mut self, partition: i32, operation: &Operation) -> ReplyToken {
        self.next_token += 1;
        let (key, token) = (key(partition), self.next_token);
        if let Err(refused) = operation.check(&key) {
            self.replies.insert(token, Err(refused));
        } else {
            let effects = self.shard.run(&key, operation, token, self.now);
            self.carry_out(effects);
        }
        token
    }

    /// Commits all, and gives the state or the error's code.
    pub(super) fn ask(&mut self, partition: i32, operation: Operation) -> Result<StoredState, i16> {
        let token = self.begin(partition, &operation);
        self.commit_all();
        let outcome = self.replies.remove(&token).unwrap();
        outcome.map_err(|failure| failure.error.code())
    }

    pub(super) fn carry_out(&mut self, effects: Effects<ShareShard>) {
        self.replies.extend(effects.replies);
        for append in effects.appends {
            let is_shareable = append.is_shareable();
            self.gathered.push(append);
            if !is_shareable {
                self.write_gathered();
            }
        }
        for reply in effects.replies_after_commit {
            self.write_gathered();
            self.uncommitted.push_back(Err(reply));
        }
        for Prune(offset) in effects.actions {
            self.log_start = self.log_start.max(offset as usize);
        }
    }

    pub(super) fn write_gathered(&mut self) {
        for append in std::mem::take(&mut self.gathered) {
            if self.refuses {
                let refusal = Err(ResponseError::NotEnoughReplicas);
                let effects = self.shard.on_appended(append, refusal, self.now);
                self.carry_out(effects);
            } else {
                self.uncommitted.push_back(Ok(append));
            }
        }
    }

    pub(super) fn commit_one(&mut self) {
        match self.uncommitted.pop_front() {
            Some(Ok(append)) => {
                let (key, value) = (append.record.key(), append.record.value());
                assert!(key.len() + value.as_ref().map_or(0, Vec::len) <= append.record.size());
                let offset = self.log.len() as i64;
                (self.log).push(ShareRecord::decode(&key, value.as_deref()).unwrap());
                let effects = self.shard.on_appended(append, Ok(offset), self.now);
                self.carry_out(effects);
            }
            Some(Err((token, reply))) => drop(self.replies.insert(token, reply)),
            None => {}
        }
    }

    pub(super) fn commit_all(&mut self) {
        self.write_gathered();
        while !self.uncommitted.is_empty() {
            self.commit_one();
        }
    }

    /// Another coordinator loads the committed records from an offset on.
    pub(super) fn reload_from(&mut self, offset: usize) {
        (self.gathered, self.uncommitted) = Default::default();
        self.shard = ShareShard::new(Arc::clone(&self.context));
        for (offset, record) in self.log.iter().enumerate().skip(offset) {
            self.shard.replay(offset as i64, record.clone(), self.now);
        }
        let effects = self.shard.on_loaded(self.now);
        self.carry_out(effects);
    }

    /// Runs the next timer, if there is one.
    pub(super) fn pass_time(&mut self) -> bool {
        let Some(due_ms) = self.shard.next_deadline_ms() else {
            return false;
        };
        (self.now.wall_ms, self.now.monotonic_ms) = (due_ms, due_ms);
        let effects = self.shard.on_time(self.now);
        self.carry_out(effects);
        true
    }

    /// Runs timers until there are none.
    pub(super) fn settle(&mut self) {
        let has_settled = (0..20).any(|_| {
            self.commit_all();
            !self.pass_time()
        });
        assert!(has_settled);
    }
}
