//! Applies the acknowledgements of one ShareFetch or ShareAcknowledge request, and waits until they are stored.

use std::collections::BTreeMap;

use highwater_coordinator::share::{Acknowledgement, Failure, Member, TopicIdPartition};
use highwater_network::RequestContext;
use kafka_protocol::ResponseError;

use super::check_partition;
use crate::share::{Settings, SharePart, Stored};

/// Moves the acknowledgements out of a ShareFetch or ShareAcknowledge request, into a map by partition.
macro_rules! take_acknowledgements {
    ($request:expr) => {{
        let mut all = ::std::collections::BTreeMap::<_, Vec<_>>::new();
        for topic in &mut $request.topics {
            for partition in &mut topic.partitions {
                let batches = partition.acknowledgement_batches.drain(..);
                let of_partition = all.entry((topic.topic_id, partition.partition_index));
                of_partition.or_default().extend(batches.map(|batch| {
                    ::highwater_coordinator::share::Acknowledgement {
                        first_offset: batch.first_offset,
                        last_offset: batch.last_offset,
                        types: batch.acknowledge_types,
                    }
                }));
            }
        }
        all
    }};
}
pub(super) use take_acknowledgements;

/// The acknowledgements of a request by partition: refused, complete, or waiting for a write to the share coordinator.
pub(super) struct PendingAcks(Vec<(TopicIdPartition, Result<Option<Stored>, Failure>)>);

impl PendingAcks {
    /// Checks the acknowledgements of `member` and applies them to their share partitions, which starts the writes that
    /// store them. `may_renew` allows the type that renews a lock.
    pub(super) fn begin(
        part: &SharePart,
        ctx: &RequestContext,
        (member, settings): (&Member, &Settings),
        by_partition: BTreeMap<TopicIdPartition, Vec<Acknowledgement>>,
        may_renew: bool,
    ) -> Self {
        let begin = |id, acknowledgements: &[Acknowledgement]| {
            check_partition(part, ctx, id)?;
            Acknowledgement::check_form(acknowledgements, may_renew)?;
            if acknowledgements.is_empty() {
                return Ok(None);
            }
            let led = part.find(member, id);
            let led = led.ok_or_else(|| {
                let cause = "The group has not fetched from this partition on this broker.";
                Failure::new(ResponseError::UnknownTopicOrPartition, cause)
            })?;
            led.acknowledge(settings, &member.member_id, acknowledgements)
        };
        let all = by_partition.into_iter();
        Self(
            all.map(|(id, acknowledgements)| (id, begin(id, &acknowledgements)))
                .collect(),
        )
    }

    /// Waits for the writes. Returns every partition in ascending order, with its failure if it has one.
    pub(super) async fn outcomes(
        self,
        part: &SharePart,
    ) -> Vec<(TopicIdPartition, Option<Failure>)> {
        let mut outcomes = Vec::with_capacity(self.0.len());
        for (id, begun) in self.0 {
            let outcome = match begun {
                Ok(Some(stored)) => match part.context.records.stop.until_set(stored).await {
                    Some(Ok(outcome)) => outcome,
                    _ => Err(Failure::new(
                        ResponseError::NotLeaderOrFollower,
                        "The broker is shutting down.",
                    )),
                },
                other => other.map(drop),
            };
            outcomes.push((id, outcome.err()));
        }
        outcomes
    }
}
