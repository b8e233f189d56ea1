//! How a consumer learns which partitions it reads: from its group in either protocol, or from the metadata.

use tokio::time::Instant;

use super::client::{Consumer, METADATA_INTERVAL};
use super::config::Reset;
use super::group::HeartbeatOutcome;
use super::member::{Change, Member};
use super::position::Position;
use super::protocol::Protocol;
use super::subscription::Subscription;
use crate::admin::KafkaError;

impl Consumer {
    /// Updates the set of partitions that this consumer reads.
    pub(super) async fn assign(&mut self) -> Result<(), KafkaError> {
        match &mut self.membership {
            None => self.assign_alone().await,
            Some(Protocol::Consumer(_)) => self.reconcile().await,
            Some(Protocol::Classic(membership)) => {
                let outcome = if self.has_joined {
                    membership.beat().await?
                } else {
                    HeartbeatOutcome::Evicted
                };
                match outcome {
                    HeartbeatOutcome::Fine => return Ok(()),
                    HeartbeatOutcome::Rebalance => self.hand_over().await?,
                    HeartbeatOutcome::Evicted => {}
                }
                self.join().await
            }
        }
    }

    async fn assign_alone(&mut self) -> Result<(), KafkaError> {
        if Instant::now() < self.next_metadata {
            return Ok(());
        }
        self.next_metadata = Instant::now() + METADATA_INTERVAL;
        let partitions = match &self.subscription {
            Subscription::Partition(partition, _) => vec![partition.clone()],
            Subscription::Topics(_) | Subscription::Pattern(_) => self.partitions().await?,
        };
        // A partition that appears later is read from its beginning, because all of its records are new.
        let is_first = self.positions.is_empty();
        for partition in partitions {
            let fetch = (!is_first && self.config.reset == Reset::Latest).then_some(0);
            self.positions.entry(partition).or_insert_with(|| Position {
                fetch,
                consumed: fetch,
                ..Position::default()
            });
        }
        Ok(())
    }

    /// Commits if auto-commit is on, so that the next owner of the partitions continues where this consumer stopped.
    pub(super) async fn hand_over(&mut self) -> Result<(), KafkaError> {
        match self.config.auto_commit {
            Some(_) => self.commit().await,
            None => Ok(()),
        }
    }

    /// The names of the topics that are subscribed to.
    async fn topics(&self) -> Result<Vec<String>, KafkaError> {
        // This Metadata request creates a missing topic if the broker auto-creates topics.
        let partitions = self.partitions().await?;
        if let Subscription::Topics(topics) = &self.subscription {
            return Ok(topics.clone());
        }
        let mut topics: Vec<_> = partitions.into_iter().map(|found| found.topic).collect();
        topics.dedup();
        Ok(topics)
    }

    async fn join(&mut self) -> Result<(), KafkaError> {
        let began = Instant::now();
        let topics = self.topics().await?;
        let known = Vec::from_iter(self.bounded_partitions().cloned());
        let Some(Protocol::Classic(membership)) = &mut self.membership else {
            return Ok(());
        };
        let partitions = membership.join(&topics, &known).await?;
        self.has_joined = true;
        self.received.clear();
        self.next_look_up = Instant::now();
        self.positions = partitions
            .into_iter()
            .map(|partition| (partition, Position::default()))
            .collect();
        self.rebalance_time += began.elapsed();
        Ok(())
    }

    fn member(&mut self) -> Option<&mut Member> {
        match &mut self.membership {
            Some(Protocol::Consumer(member)) => Some(member),
            _ => None,
        }
    }

    /// Applies the coordinator's assignment (KIP-848). Partitions that stay assigned are read without interruption.
    async fn reconcile(&mut self) -> Result<(), KafkaError> {
        if !self.has_joined {
            self.joining_since.get_or_insert_with(Instant::now);
        }
        let may_change = !self.has_joined || matches!(self.subscription, Subscription::Pattern(_));
        if may_change && Instant::now() >= self.next_metadata {
            let topics = self.topics().await?;
            self.next_metadata = Instant::now() + METADATA_INTERVAL;
            if let Some(member) = self.member() {
                member.subscribe(topics);
            }
        }
        let Some(member) = self.member() else {
            return Ok(());
        };
        let assigned = match member.beat().await? {
            None => return Ok(()),
            Some(Change::Lost) => {
                self.has_joined = false;
                self.positions.clear();
                return Ok(());
            }
            Some(Change::Assigned(assigned)) => assigned,
        };
        if member.loses_any(&assigned) {
            self.hand_over().await?;
        }
        let kept = self
            .member()
            .map(|member| member.acknowledge(assigned.clone()));
        let kept = kept.unwrap_or_default();
        self.positions
            .retain(|partition, _| kept.contains_key(partition));
        for partition in assigned.into_keys() {
            self.positions.entry(partition).or_default();
        }
        self.has_joined = true;
        self.next_look_up = Instant::now();
        if let Some(began) = self.joining_since.take() {
            self.rebalance_time += began.elapsed();
        }
        Ok(())
    }
}
