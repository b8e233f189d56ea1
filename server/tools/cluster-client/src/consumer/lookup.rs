//! Looks up the leaders and the starting offsets of the assigned partitions.

use std::collections::{BTreeMap, BTreeSet};

use kafka_protocol::ResponseError;
use tokio::time::Instant;

use super::client::{Answer, Consumer};
use super::config::Reset;
use super::position::{ListedOffsets, Position, no_offset};
use super::subscription::{Start, Subscription};
use crate::admin::{EARLIEST, KafkaError, LATEST, TopicPartition, offsets_of};

impl Consumer {
    /// Makes one attempt to find the missing leaders and offsets. Failed lookups are repeated after the retry backoff,
    /// while the other partitions are fetched. ListOffsets requests run concurrently, like fetches, so that an
    /// unresponsive leader does not block the others.
    pub(super) async fn look_up(&mut self) -> Result<(), KafkaError> {
        let is_due = Instant::now() >= self.next_look_up;
        if !is_due || !self.positions.values().any(Position::is_incomplete) {
            return Ok(());
        }
        self.find_leaders().await?;
        self.find_committed().await?;
        self.begin_to_list_offsets()?;
        self.next_look_up = Instant::now() + self.config.retry_backoff;
        Ok(())
    }

    /// The partitions whose offset is not known.
    fn without_offset(&self) -> Vec<TopicPartition> {
        let positions = self.positions.iter();
        positions
            .filter(|(_, position)| position.fetch.is_none())
            .map(|(partition, _)| partition.clone())
            .collect()
    }

    /// Finds the start of each partition without a committed offset, as the subscription or `auto.offset.reset` says.
    fn begin_to_list_offsets(&mut self) -> Result<(), KafkaError> {
        let missing = self.without_offset();
        if missing.is_empty() {
            return Ok(());
        }
        let timestamp = match (&self.subscription, self.config.reset) {
            (Subscription::Partition(partition, Start::At(offset)), reset) => {
                if let Some(position) = self.positions.get_mut(partition)
                    && position.consumed.is_none()
                {
                    position.begin_at(*offset);
                    return Ok(());
                }
                timestamp(reset)
            }
            (Subscription::Partition(_, Start::Earliest), _) => Some(EARLIEST),
            (Subscription::Partition(_, Start::Latest), _) => Some(LATEST),
            (_, reset) => timestamp(reset),
        };
        let Some(timestamp) = timestamp else {
            return Err(no_offset(&missing));
        };
        let isolation_level = i8::from(self.config.is_read_committed);
        for (leader, partitions) in missing_of_leaders(&self.positions) {
            if self.busy.contains(&leader) {
                continue;
            }
            self.busy.push(leader);
            let client = self.cluster.connection(leader);
            self.in_flight.push(Box::pin(async move {
                let result = match client {
                    Some(client) => {
                        offsets_of(&client, &partitions, timestamp, isolation_level).await
                    }
                    // This error makes the consumer look up the leader again.
                    None => Err(ResponseError::NotLeaderOrFollower.into()),
                };
                Answer::Offsets(ListedOffsets {
                    leader,
                    partitions,
                    result,
                })
            }));
        }
        Ok(())
    }

    /// Handles a leader's ListOffsets response. After a retriable error, the partition's leader is looked up again.
    ///
    /// # Errors
    /// When the leader returns a non-retriable error.
    pub(super) fn on_offsets(&mut self, listed: ListedOffsets) -> Result<(), KafkaError> {
        self.busy.retain(|leader| *leader != listed.leader);
        let found = match listed.result {
            Err(error) if error.is_retriable => {
                let partitions = listed.partitions.into_iter();
                partitions
                    .map(|partition| (partition, Err(error.clone())))
                    .collect()
            }
            result => result?,
        };
        let has_group = self.membership.is_some();
        for (partition, offset) in found {
            let Some(position) = self.positions.get_mut(&partition) else {
                continue;
            };
            // The partition was reassigned since the request, so the group's committed offset takes precedence.
            if position.fetch.is_some() || (has_group && !position.has_asked_group) {
                continue;
            }
            match offset {
                Ok(offset) => position.begin_at(offset),
                Err(error) if error.is_retriable => position.leader = None,
                Err(error) => return Err(error.about_topic(&partition.topic)),
            }
        }
        Ok(())
    }

    /// Fetches each partition's committed offset, once. It is not fetched again after OFFSET_OUT_OF_RANGE, since it
    /// would be out of range again.
    async fn find_committed(&mut self) -> Result<(), KafkaError> {
        let (Some(group), true) = (&self.config.group, self.membership.is_some()) else {
            return Ok(());
        };
        let is_open = |position: &Position| position.fetch.is_none() && !position.has_asked_group;
        if !self.positions.values().any(is_open) {
            return Ok(());
        }
        let open = self
            .positions
            .iter()
            .filter_map(|(partition, position)| is_open(position).then_some(partition));
        let committed = self.cluster.stable_offsets(group, open).await?;
        for (partition, position) in &mut self.positions {
            if !is_open(position) {
                continue;
            }
            position.has_asked_group = true;
            if let Some(committed) = committed.get(partition) {
                position.begin_at(committed.offset);
            }
        }
        Ok(())
    }

    async fn find_leaders(&mut self) -> Result<(), KafkaError> {
        let unled = self.positions.iter().filter(|(_, it)| it.leader.is_none());
        let missing = BTreeSet::from_iter(unled.map(|(partition, _)| partition.clone()));
        if missing.is_empty() {
            return Ok(());
        }
        let leaders = match self.cluster.leaders_now(&missing).await {
            Err(error) if error.is_retriable => return Ok(()),
            result => result?,
        };
        self.check_not_deleted(&missing).await?;
        for (partition, leader) in leaders {
            let leader = match leader {
                Err(error) if error.is_retriable => continue,
                result => result.map_err(|error| error.about_topic(&partition.topic))?,
            };
            if let Some(position) = self.positions.get_mut(&partition) {
                position.leader = (leader >= 0).then_some(leader);
            }
        }
        Ok(())
    }
}

/// The partitions whose offset is not known, grouped by leader. Omits partitions without a leader.
fn missing_of_leaders(
    positions: &BTreeMap<TopicPartition, Position>,
) -> BTreeMap<i32, Vec<TopicPartition>> {
    let mut of_leader: BTreeMap<i32, Vec<TopicPartition>> = BTreeMap::new();
    for (partition, position) in positions {
        if let (None, Some(leader)) = (position.fetch, position.leader) {
            of_leader.entry(leader).or_default().push(partition.clone());
        }
    }
    of_leader
}

fn timestamp(reset: Reset) -> Option<i64> {
    match reset {
        Reset::Earliest => Some(EARLIEST),
        Reset::Latest => Some(LATEST),
        Reset::None => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_without_a_leader_does_not_hold_up_the_others() {
        let position = |fetch, leader| Position {
            fetch,
            leader,
            ..Position::default()
        };
        let positions = [
            position(None, None),
            position(None, Some(2)),
            position(Some(5), Some(2)),
            position(Some(5), None),
            position(None, Some(3)),
        ];
        let positions = (0..).zip(positions);
        let positions: BTreeMap<_, _> = positions
            .map(|(index, position)| (TopicPartition::new("t", index), position))
            .collect();
        let incomplete = positions.values().map(Position::is_incomplete);
        assert_eq!(
            incomplete.collect::<Vec<_>>(),
            [true, true, false, true, true]
        );
        let expected =
            [(2, 1), (3, 4)].map(|(leader, p)| (leader, vec![TopicPartition::new("t", p)]));
        assert_eq!(missing_of_leaders(&positions), BTreeMap::from(expected));
    }
}
