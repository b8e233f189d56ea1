//! A shard with a log, a clock and markers that the test moves.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::AtomicI16;

use highwater_config::settings::TransactionConfig;
use highwater_storage::TopicPartition;
use kafka_protocol::ResponseError;

use crate::transactions::markers::TxnMarker;
use crate::transactions::metadata::{ProducerIdAndEpoch, TransactionMetadata, TransactionalId};
use crate::transactions::records::TransactionRecord;
use crate::transactions::state::effects::{Action, Append};
use crate::transactions::state::shard::TransactionShard;
use crate::transactions::state::transitions::{Outcome, Request};
use crate::{Effects, Now, ReplyToken, StateMachine};

pub(super) const ID: &str = "tx";
pub(super) const TIMEOUT_MS: i64 = 3000;
pub(super) const CONFIG: TransactionConfig = TransactionConfig {
    max_timeout_ms: 900_000,
    id_expiration_ms: 20_000,
    expiration_interval_ms: 5000,
    abort_interval_ms: 10_000,
};

pub(super) fn producer(id: i64, epoch: i16) -> ProducerIdAndEpoch {
    ProducerIdAndEpoch { id, epoch }
}

pub(super) fn partition(index: i32) -> TopicPartition {
    TopicPartition::new("t", index)
}

pub(super) fn init(known: Option<ProducerIdAndEpoch>) -> Request {
    init_after_restore(known, 0)
}

pub(super) fn init_after_restore(
    known: Option<ProducerIdAndEpoch>,
    restored_ids_end: i64,
) -> Request {
    Request::InitProducerId {
        timeout_ms: TIMEOUT_MS as i32,
        known,
        restored_ids_end,
    }
}

pub(super) fn add(producer: ProducerIdAndEpoch, index: i32) -> Request {
    Request::AddPartitions {
        producer,
        partitions: vec![partition(index)],
        transaction_version: 0,
    }
}

pub(super) fn end(
    producer: ProducerIdAndEpoch,
    is_commit: bool,
    transaction_version: i16,
) -> Request {
    Request::EndTxn {
        producer,
        is_commit,
        transaction_version,
    }
}

pub(super) struct Harness {
    pub(super) shard: TransactionShard,
    pub(super) feature_level: Arc<AtomicI16>,
    pub(super) now: Now,
    /// What is committed, as it reads back from its bytes.
    pub(super) log: Vec<TransactionRecord>,
    pub(super) uncommitted: VecDeque<Append>,
    pub(super) refuses_appends: bool,
    pub(super) sent: Vec<(TransactionalId, TxnMarker, TopicPartition)>,
    pub(super) written: Vec<(TxnMarker, i32)>,
    pub(super) replies: BTreeMap<ReplyToken, Outcome>,
    allocations: Vec<TransactionalId>,
    coordinator_epoch: i32,
    next_producer_id: i64,
    next_token: ReplyToken,
}

impl Harness {
    pub(super) fn new(feature_level: i16) -> Self {
        let feature_level = Arc::new(AtomicI16::new(feature_level));
        Harness {
            shard: TransactionShard::new(CONFIG, 0, feature_level.clone(), Default::default()),
            feature_level,
            now: Now {
                wall_ms: 1_000_000,
                monotonic_ms: 0,
            },
            log: Vec::new(),
            uncommitted: VecDeque::new(),
            refuses_appends: false,
            sent: Vec::new(),
            written: Vec::new(),
            replies: BTreeMap::new(),
            allocations: Vec::new(),
            coordinator_epoch: 0,
            next_producer_id: 0,
            next_token: 0,
        }
    }

    /// With [`ID`] empty, as producer 1 in `epoch`.
    pub(super) fn at_epoch(feature_level: i16, epoch: i16) -> (Self, ProducerIdAndEpoch) {
        let mut harness = Self::new(feature_level);
        assert_eq!(harness.call(init(None)), Ok(producer(1, 0)));
        harness.reload_with(|metadata| metadata.producer.epoch = epoch);
        (harness, producer(1, epoch))
    }

    /// The same with partition 0 in a transaction.
    pub(super) fn ongoing(feature_level: i16, epoch: i16) -> (Self, ProducerIdAndEpoch) {
        let (mut harness, producer) = Self::at_epoch(feature_level, epoch);
        harness.call(add(producer, 0)).unwrap();
        (harness, producer)
    }

    pub(super) fn reload_with(&mut self, edit: impl FnOnce(&mut TransactionMetadata)) {
        edit(self.log.last_mut().unwrap().metadata.as_mut().unwrap());
        self.crash(0);
    }

    pub(super) fn metadata(&self) -> &TransactionMetadata {
        self.shard.metadata(ID).unwrap()
    }

    /// The epochs and results of all markers so far.
    pub(super) fn markers(&self) -> Vec<(i16, bool)> {
        self.written
            .iter()
            .map(|(marker, _)| (marker.producer.epoch, marker.is_commit))
            .collect()
    }

    fn run(&mut self, event: impl FnOnce(&mut TransactionShard, Now) -> Effects<TransactionShard>) {
        let effects = event(&mut self.shard, self.now);
        self.carry_out(effects);
    }

    fn carry_out(&mut self, effects: Effects<TransactionShard>) {
        for (token, outcome) in effects.replies {
            assert_eq!(self.replies.insert(token, outcome), None, "answered twice");
        }
        for append in effects.appends {
            assert!(append.records().count() > 0);
            if self.refuses_appends {
                self.run(|shard, now| {
                    shard.on_appended(append, Err(ResponseError::NotEnoughReplicas), now)
                })
            } else {
                self.uncommitted.push_back(append)
            }
        }
        for action in effects.actions {
            match action {
                Action::AllocateProducerId { id } => self.allocations.push(id),
                Action::RepeatMarker { .. } => panic!("no marker has told an outcome"),
                Action::SendMarkers {
                    id,
                    marker,
                    partitions,
                } => {
                    assert_eq!(marker.coordinator_epoch, self.coordinator_epoch);
                    self.sent
                        .extend(partitions.into_iter().map(|to| (id.clone(), marker, to)));
                }
            }
        }
    }

    pub(super) fn send_as(&mut self, id: &str, request: Request) -> ReplyToken {
        self.next_token += 1;
        let token = self.next_token;
        self.run(|shard, now| shard.request(id, request, token, now));
        token
    }

    pub(super) fn send(&mut self, request: Request) -> ReplyToken {
        self.send_as(ID, request)
    }

    pub(super) fn call(&mut self, request: Request) -> Outcome {
        let token = self.send(request);
        self.settle();
        self.replies[&token]
    }

    fn store(&mut self) -> Option<Append> {
        let append = self.uncommitted.pop_front()?;
        for record in append.records() {
            self.log
                .push(TransactionRecord::decode(&record.key(), record.value().as_deref()).unwrap());
        }
        Some(append)
    }

    pub(super) fn commit(&mut self) {
        let offset = self.log.len() as i64;
        if let Some(append) = self.store() {
            self.run(|shard, now| shard.on_appended(append, Ok(offset), now));
        }
    }

    pub(super) fn write_marker(&mut self, index: usize) {
        if index < self.sent.len() {
            let (id, marker, partition) = self.sent.remove(index);
            self.written.push((marker, partition.partition));
            self.run(|shard, now| shard.on_markers_written(&id, &[partition], now));
        }
    }

    pub(super) fn allocate(&mut self, succeeds: bool) {
        if let Some(id) = self.allocations.pop() {
            self.next_producer_id += i64::from(succeeds);
            let producer_id = succeeds.then_some(self.next_producer_id);
            self.run(|shard, now| shard.on_producer_id(&id, producer_id, now));
        }
    }

    pub(super) fn settle(&mut self) {
        while self.allocations.len() + self.uncommitted.len() + self.sent.len() > 0 {
            self.allocate(true);
            self.commit();
            self.write_marker(0);
        }
    }

    pub(super) fn pass(&mut self, ms: i64) {
        self.now.wall_ms += ms;
        self.now.monotonic_ms += ms;
        if self
            .shard
            .next_deadline_ms()
            .is_some_and(|at_ms| at_ms <= self.now.monotonic_ms)
        {
            self.run(TransactionShard::on_time);
        }
    }

    pub(super) fn replayed(&self) -> TransactionShard {
        let mut shard = TransactionShard::new(
            CONFIG,
            self.coordinator_epoch,
            self.feature_level.clone(),
            Default::default(),
        );
        for (offset, record) in (0..).zip(&self.log) {
            shard.replay(offset, record.clone(), self.now);
        }
        shard
    }

    /// The next coordinator takes over, with the first `surviving` of the uncommitted batches.
    pub(super) fn crash(&mut self, surviving: usize) {
        self.uncommitted.truncate(surviving);
        while self.store().is_some() {}
        self.sent.clear();
        self.allocations.clear();
        self.coordinator_epoch += 1;
        self.shard = self.replayed();
        self.run(TransactionShard::on_loaded);
    }
}
