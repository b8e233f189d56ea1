//! What share consumers of one partition saw under faults, and the promises that it must keep.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use kafka_protocol::messages::AlterShareGroupOffsetsRequest;
use kafka_protocol::messages::alter_share_group_offsets_request::{
    AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};

use crate::raw::{Connection, code, group_id, topic_name};

/// Has a group without members begin partition 0 of `topic` at offset 0.
///
/// # Errors
/// When the coordinator refuses, as it does until it has loaded.
pub fn begin_at_start(coordinator: &mut Connection, group: &str, topic: &str) -> Result<()> {
    begin_at(coordinator, group, topic, 0)
}

/// Has a group without members begin partition 0 of `topic` at `offset`.
///
/// # Errors
/// When the coordinator refuses, as it does until it has loaded.
pub fn begin_at(coordinator: &mut Connection, group: &str, topic: &str, offset: i64) -> Result<()> {
    let partition = AlterShareGroupOffsetsRequestPartition::default().with_start_offset(offset);
    let topic = AlterShareGroupOffsetsRequestTopic::default()
        .with_topic_name(topic_name(topic))
        .with_partitions(vec![partition]);
    let request = AlterShareGroupOffsetsRequest::default()
        .with_group_id(group_id(group))
        .with_topics(vec![topic]);
    let reply = coordinator.call(0, &request)?;
    let mut partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
    ensure!(
        reply.error_code == code::NONE && partitions.all(|it| it.error_code == code::NONE),
        "{reply:?}"
    );
    Ok(())
}

/// A request that was answered.
#[derive(Debug, Clone, Copy)]
pub struct Call {
    /// When it was sent.
    pub asked: Instant,
    /// When the answer came.
    pub answered: Instant,
    /// The epoch in which the broker led both before and after it, if there is one.
    pub leader_epoch: Option<i32>,
}

/// One delivery of a record.
#[derive(Debug, Clone)]
pub struct Delivery {
    pub fetch: Call,
    /// Whether its consumer accepted or rejected it, and the broker has not refused that.
    pub may_be_settled: bool,
    /// The acknowledgement, if it succeeded.
    pub confirmed: Option<Call>,
}

/// The deliveries of each offset.
#[derive(Debug, Default)]
pub struct Deliveries(pub BTreeMap<i64, Vec<Delivery>>);

impl Deliveries {
    /// Whether the acceptance or rejection of `offset` was confirmed.
    #[must_use]
    pub fn is_confirmed(&self, offset: i64) -> bool {
        let mut all = self.0.get(&offset).into_iter().flatten();
        all.any(|delivery| delivery.may_be_settled && delivery.confirmed.is_some())
    }

    /// What is wrong in a group without lag, whose log ends at `end_offset` and whose locks last for `lock`.
    ///
    /// A deposed leader may deliver from its memory until it learns of its successor.
    #[must_use]
    pub fn violations(&self, end_offset: i64, lock: Duration) -> Vec<String> {
        let mut found = Vec::new();
        for offset in 0..end_offset {
            let all = self.0.get(&offset).map_or(&[][..], Vec::as_slice);
            if !all.iter().any(|delivery| delivery.may_be_settled) {
                found.push(format!("left behind: offset {offset}, {all:?}"));
            }
            for (first, second) in all
                .iter()
                .flat_map(|one| all.iter().map(move |it| (one, it)))
            {
                if let Some(what) = first.rules_out(second, lock) {
                    found.push(format!("{what}: offset {offset}, {first:?}, {second:?}"));
                }
            }
        }
        found
    }
}

impl Delivery {
    fn rules_out(&self, other: &Self, lock: Duration) -> Option<&'static str> {
        let (confirmed, fetch) = (self.confirmed?, other.fetch);
        let (epoch, other_epoch) = (confirmed.leader_epoch?, fetch.leader_epoch?);
        if self.may_be_settled && fetch.asked > confirmed.answered && other_epoch >= epoch {
            return Some("delivered again");
        }
        // The session took the acknowledgement, so it was open until that was sent.
        let owned_until = confirmed.asked.min(self.fetch.asked + lock);
        let other_owned_until = other.confirmed.map(|it| it.asked.min(fetch.asked + lock));
        let is_meanwhile = fetch.asked > self.fetch.answered
            || (fetch.answered > self.fetch.answered && other_owned_until > Some(fetch.answered));
        (self.fetch.leader_epoch == Some(other_epoch)
            && is_meanwhile
            && fetch.answered < owned_until)
            .then_some("two owners")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_broken_promise_is_named_and_a_deposed_leader_is_excused() {
        let (began, ms) = (Instant::now(), Duration::from_millis);
        let call = |at, epoch| Call {
            asked: began + ms(at),
            answered: began + ms(at + 1),
            leader_epoch: Some(epoch),
        };
        let judge = |is_accepted, second| {
            let delivery = |fetch, confirmed: Option<Call>| Delivery {
                fetch,
                may_be_settled: is_accepted && confirmed.is_some(),
                confirmed,
            };
            let both = vec![
                delivery(call(0, 2), Some(call(200, 2))),
                delivery(second, None),
            ];
            let found = Deliveries([(0, both)].into()).violations(1, ms(100));
            Vec::from_iter(
                found
                    .iter()
                    .filter_map(|it| Some(it.split_once(':')?.0.to_owned())),
            )
        };
        assert_eq!(judge(true, call(50, 2)), ["two owners"]);
        assert_eq!(judge(true, call(300, 3)), ["delivered again"]);
        assert_eq!(judge(false, call(300, 2)), ["left behind"]);
        for allowed in [call(50, 3), call(150, 2), call(300, 1)] {
            assert!(judge(true, allowed).is_empty());
        }
    }
}
