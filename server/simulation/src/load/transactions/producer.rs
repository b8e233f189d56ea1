//! The successive producers of one transactional id.
//!
//! Version 1 of the protocol cannot tell two transactions of an epoch apart, so a late request or a deposed coordinator
//! can mix them up, in Kafka too. Such a producer keeps its epoch only while nothing disturbs it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join;
use kafka_protocol::ResponseError;

use super::requests::{self, Identity};
use super::transaction::{Target, Transaction};
use super::transport::{Transport, is_refusal};
use crate::history::{RecordId, TransactionId};
use crate::load::client::{Failure, Outcome};
use crate::load::context::Context;
use crate::load::topics::Partition;
use crate::plan::{Weights, one_of};
use crate::story;

pub(crate) const TRANSACTIONAL_IDS: [&str; 2] = ["txn-1", "txn-2"];
const MAX_TIMEOUT_MS: i32 = 8000;
const ATTEMPTS: u32 = 12;

/// What follows the writes of a transaction.
#[derive(Debug, Clone, Copy)]
enum Operation {
    Commit,
    Abort,
    /// Aborts while a write is on its way.
    AbortInFlight,
    /// A new producer takes over, and this one becomes a zombie.
    Fence,
    /// Does nothing for about the time-out, then tries to write on and commit.
    Abandon,
}

const OPERATIONS: &[(Operation, u32)] = &[
    (Operation::Commit, 6),
    (Operation::Abort, 8),
    (Operation::AbortInFlight, 5),
    (Operation::Fence, 5),
    (Operation::Abandon, 2),
];

pub(crate) struct TransactionalProducer {
    name: &'static str,
    context: Arc<Context>,
    transport: Transport,
    /// Other connections, so that two requests can race.
    bypass: Transport,
    timeout_ms: i32,
    /// Without it, a new epoch is needed.
    next: Option<Transaction>,
    /// With it, the new epoch is asked for as a recovery (KIP-360).
    known: Option<Identity>,
    /// The previous transaction, of which requests arrive late.
    zombie: Option<Transaction>,
}

impl TransactionalProducer {
    pub(in crate::load) fn new(context: &Arc<Context>, name: &'static str) -> Self {
        TransactionalProducer {
            name,
            context: Arc::clone(context),
            transport: Transport::new(context, name),
            bypass: Transport::new(context, name),
            timeout_ms: MAX_TIMEOUT_MS,
            next: None,
            known: None,
            zombie: None,
        }
    }

    fn rng(&mut self) -> &mut fastrand::Rng {
        &mut self.transport.client.rng
    }

    pub(crate) async fn run(mut self) {
        let operations = Weights::draw(self.rng(), OPERATIONS);
        let max_idle_ms = one_of(self.rng(), &[500, 900, 1400]);
        self.timeout_ms = one_of(self.rng(), &[1500, 3000, MAX_TIMEOUT_MS]);
        loop {
            let operation = match self.rng().u32(..3) {
                0 => Operation::Commit,
                _ => operations.pick(self.rng()),
            };
            let outcome = Box::pin(self.perform(operation, max_idle_ms)).await;
            // Often at once, while the markers are on their way.
            if outcome.is_err() || self.rng().bool() {
                self.transport.client.idle(max_idle_ms).await;
            }
        }
    }

    async fn perform(&mut self, operation: Operation, max_idle_ms: u64) -> Outcome<()> {
        let mut transaction = self.begin().await?;
        let zombie = self.zombie.take();
        let targets = self.targets().await?;
        for _ in 0..self.rng().u32(1..=4) {
            let target = &targets[self.rng().usize(..targets.len())];
            if let Err(failure) = self.write(&mut transaction, target).await {
                self.transport.is_disturbed = true;
                return self.end(&transaction, false).await.and(Err(failure));
            }
        }
        self.transport.client.idle(max_idle_ms).await;
        let target = &targets[self.rng().usize(..targets.len())];
        self.look_at_offset().await;
        match (operation, target) {
            (Operation::Commit | Operation::Abort, _)
            | (Operation::AbortInFlight, Target::Offset) => {
                if let Some(zombie) = zombie {
                    self.send_late(zombie, &transaction, target).await;
                }
                self.end(&transaction, matches!(operation, Operation::Commit))
                    .await?;
            }
            (Operation::AbortInFlight, Target::Records(partition)) => {
                self.add(&mut transaction, target).await?;
                self.abort_in_flight(&mut transaction, partition).await?;
            }
            (Operation::Fence, _) => {
                story::count(story::Kind::Operation, "fence producer");
                (self.known, self.zombie) = (None, Some(transaction));
                return Ok(());
            }
            (Operation::Abandon, _) => {
                story::count(story::Kind::Operation, "abandon transaction");
                let ms = self.timeout_ms as u64 - 1000 + self.rng().u64(..2000);
                self.context.idle(ms).await;
                if self.rng().bool() {
                    self.write(&mut transaction, target).await?;
                }
                self.end(&transaction, true).await?;
            }
        }
        if self.next.is_some() && self.rng().bool() {
            self.zombie = Some(transaction);
        }
        self.look_at_offset().await;
        Ok(())
    }

    /// One transaction: a commit of records in every partition, or an abort of an offset.
    pub(super) async fn probe(&mut self, is_commit: bool) -> Outcome<()> {
        let mut transaction = self.begin().await?;
        for target in self.targets().await? {
            // An earlier transaction of this producer may be open there for ever.
            let is_blocked = self.may_have_lost(&target) && TRANSACTIONAL_IDS.contains(&self.name);
            if matches!(target, Target::Records(_)) == is_commit && !is_blocked {
                self.write(&mut transaction, &target).await?;
            }
        }
        if transaction.added.is_empty() {
            return Ok(());
        }
        self.end(&transaction, is_commit).await
    }

    async fn targets(&mut self) -> Outcome<Vec<Target>> {
        let partitions = self.transport.client.partitions().await;
        if partitions.is_empty() {
            return Err(Failure::Error(ResponseError::LeaderNotAvailable));
        }
        let records = partitions.into_iter().map(Target::Records);
        Ok(records.chain([Target::Offset]).collect())
    }

    fn new_transaction(&mut self, identity: Identity) -> Transaction {
        self.known = Some(identity);
        let id = TransactionId(self.context.unique());
        (self.context.transactions.lock()).on_begun(id, self.name, !identity.is_version_2);
        Transaction {
            id,
            identity,
            sequences: BTreeMap::new(),
            added: BTreeSet::new(),
            shares_epoch: false,
        }
    }

    async fn begin(&mut self) -> Outcome<Transaction> {
        if let Some(next) = self.next.take() {
            return Ok(next);
        }
        let mut identity = self.known.take().unwrap_or(Identity {
            name: self.name,
            producer_id: -1,
            epoch: -1,
            is_version_2: self.rng().bool(),
        });
        let (call, details) = (identity.init(self.timeout_ms), format!("as {identity}"));
        let (response, answer) = self.transport.send(&call, &details, ATTEMPTS).await?;
        (identity.producer_id, identity.epoch) = (response.producer_id.0, response.producer_epoch);
        self.context.judge_transactions(self.name, |history| {
            history.on_epoch(identity.producer_id, identity.epoch, answer)
        });
        self.transport.is_disturbed = false;
        Ok(self.new_transaction(identity))
    }

    async fn add(&mut self, transaction: &mut Transaction, target: &Target) -> Outcome<()> {
        let Transaction { id, identity, .. } = *transaction;
        if !transaction.added.insert(target.destination()) || identity.is_version_2 {
            return Ok(());
        }
        let transport = &mut self.transport;
        match target {
            Target::Records(partition) => {
                let details = format!("{id} {identity} {partition}");
                transport
                    .send(&identity.add_partition(partition), &details, ATTEMPTS)
                    .await?;
            }
            Target::Offset => {
                let details = format!("{id} {identity} offsets");
                transport
                    .send(&identity.add_offsets(), &details, ATTEMPTS)
                    .await?;
            }
        }
        Ok(())
    }

    async fn write(&mut self, transaction: &mut Transaction, target: &Target) -> Outcome<()> {
        // An unanswered attempt at the first offset could overwrite a second one.
        if matches!(target, Target::Offset) && transaction.added.contains(&target.destination()) {
            return Ok(());
        }
        self.add(transaction, target).await?;
        self.send(transaction, target, ATTEMPTS).await
    }

    async fn send(
        &mut self,
        transaction: &mut Transaction,
        target: &Target,
        attempts: u32,
    ) -> Outcome<()> {
        let id = RecordId(self.context.unique());
        let (name, offset, answer) = match target {
            Target::Records(partition) => {
                let (call, details) =
                    transaction.new_record(&mut self.transport.client, partition, id);
                if attempts > 1 && self.rng().u32(..8) == 0 {
                    // As if this answer were lost.
                    self.transport.send(&call, &details, attempts).await?;
                }
                let (response, answer) = self.transport.send(&call, &details, attempts).await?;
                let offset = response.responses[0].partition_responses[0].base_offset;
                (partition.to_string(), offset, answer)
            }
            Target::Offset => {
                self.context
                    .transactions
                    .lock()
                    .on_sent(transaction.id, self.name, id, 0);
                let call = transaction.identity.commit_offset(id.0 as i64);
                let details = format!("{} {} {id}", transaction.id, transaction.identity);
                let (_, answer) = self.transport.send(&call, &details, attempts).await?;
                (self.name.to_owned(), id.0 as i64, answer)
            }
        };
        if !self.may_have_lost(target) {
            self.context.judge_transactions(&name, |history| {
                history.on_acknowledged(&name, id, offset, answer)
            });
        }
        Ok(())
    }

    /// A transaction whose marker is lost may stay open, or be aborted with a later one, so this excuse does not end.
    fn may_have_lost(&self, target: &Target) -> bool {
        match target {
            Target::Records(partition) => self.context.may_have_lost(partition, 0),
            Target::Offset => self.context.may_have_lost_group(self.name, 0),
        }
    }

    async fn end(&mut self, transaction: &Transaction, is_commit: bool) -> Outcome<()> {
        let Transaction {
            id, mut identity, ..
        } = *transaction;
        if is_commit {
            self.context.transactions.lock().on_commit_sent(id);
        }
        let details = format!("{id} {identity}");
        let outcome = self
            .transport
            .send(&identity.end(is_commit), &details, ATTEMPTS)
            .await;
        let is_calm = !self.transport.is_disturbed;
        if is_commit && let Some(answer) = self.transport.last_answer {
            self.context
                .judge_transactions(self.name, |history| match &outcome {
                    Ok(_) if is_calm || !transaction.shares_epoch => {
                        history.on_committed(id, answer)
                    }
                    Err(failure) if is_calm && is_refusal(failure) => {
                        history.on_commit_refused(id, answer)
                    }
                    _ => Ok(()),
                });
        }
        let (response, answer) = outcome?;
        if identity.is_version_2 {
            (identity.producer_id, identity.epoch) =
                (response.producer_id.0, response.producer_epoch);
            self.context.judge_transactions(self.name, |history| {
                history.on_epoch(identity.producer_id, identity.epoch, answer)
            });
            self.transport.is_disturbed = false;
            self.next = Some(self.new_transaction(identity));
        } else if is_calm {
            self.next = Some(Transaction {
                sequences: transaction.sequences.clone(),
                shares_epoch: true,
                ..self.new_transaction(identity)
            });
        }
        Ok(())
    }

    /// Whether the write is taken or not, it must never be read, nor stay open.
    async fn abort_in_flight(
        &mut self,
        transaction: &mut Transaction,
        partition: &Partition,
    ) -> Outcome<()> {
        let (write, details) = transaction.new_record(
            &mut self.transport.client,
            partition,
            RecordId(self.context.unique()),
        );
        let abort = transaction.identity.end(false);
        let delay = Duration::from_millis(one_of(self.rng(), &[0, 2, 10, 40]));
        let writing = async {
            tokio::time::sleep(delay).await;
            self.bypass.send(&write, &details, 1).await
        };
        let (written, _) = join(writing, self.transport.send(&abort, &details, 1)).await;
        self.transport.is_disturbed |= written.is_err();
        self.end(transaction, false).await
    }

    /// Sends requests of an earlier transaction when `current` has done all its writes. Only a success is judged.
    async fn send_late(&mut self, mut zombie: Transaction, current: &Transaction, target: &Target) {
        story::count(story::Kind::Operation, "late request");
        self.context.transactions.lock().on_complete(zombie.id);
        if zombie.identity == current.identity {
            // Only the verification with the coordinator keeps this one out.
            if !self.transport.is_disturbed && !current.added.contains(&target.destination()) {
                zombie.sequences.clone_from(&current.sequences);
                _ = self.send(&mut zombie, target, 1).await;
            }
        } else if self.rng().bool() {
            _ = self.send(&mut zombie, target, 1).await;
        } else {
            let is_commit = self.rng().bool();
            let details = format!("{} {}, late", zombie.id, zombie.identity);
            let outcome = self
                .transport
                .send(&zombie.identity.end(is_commit), &details, 1)
                .await;
            if let Ok((_, answer)) = outcome
                && is_commit
                && !zombie.shares_epoch
            {
                self.context.judge_transactions(self.name, |history| {
                    history.on_committed(zombie.id, answer)
                });
            }
        }
    }

    /// Now and then. Only a success is judged.
    async fn look_at_offset(&mut self) {
        if self.rng().u32(..3) == 0 {
            let is_stable = self.rng().u32(..3) > 0;
            _ = self.fetch_offset(is_stable).await;
        }
    }

    pub(super) async fn fetch_offset(&mut self, is_stable: bool) -> Outcome<()> {
        // An offset whose marker is lost stays pending for ever.
        let is_stable = is_stable && !self.may_have_lost(&Target::Offset);
        let call = requests::fetch_offset(self.name, is_stable);
        let (response, answer) = self.transport.send(&call, "of its group", 1).await?;
        let offset = response.groups[0].topics[0].partitions[0].committed_offset;
        let has_lost = self.may_have_lost(&Target::Offset);
        let found = u64::try_from(offset).ok().map(RecordId);
        self.context.judge_transactions(
            format_args!("offset {offset} of {}", self.name),
            |history| match found {
                _ if !has_lost => history.on_offset_fetched(self.name, found, is_stable, answer),
                Some(id) => history.on_shown_after_loss(self.name, id, answer),
                None => Ok(()),
            },
        );
        Ok(())
    }
}
