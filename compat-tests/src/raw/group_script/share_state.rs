//! The steps of a broker that asks the share coordinator.
//!
//! Fields of all: `group`, and `of` for other partitions than the first of the group's own topic. A stored range is
//! `FIRST-LAST:STATExCOUNT`.

use anyhow::{Context, Result};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;
use uuid::Uuid;

use super::step::Step;
use super::{GroupScript, text};
use crate::raw::{code, s};

/// In the order of their codes.
const STATES: [&str; 5] = [
    "available",
    "acquired",
    "acknowledged",
    "archiving",
    "archived",
];

/// One line for each partition of a reply. `$more` gives the rest of the line of one without an error.
macro_rules! answer {
    ($script:expr, $reply:expr, |$found:pat_param| $more:expr) => {{
        let mut lines = Vec::new();
        for topic in &$reply.results {
            for found in &topic.partitions {
                let (name, error) = ($script.topic_of(topic.topic_id), found.error_code);
                let $found = found;
                let more = Some($more)
                    .filter(|_| error == code::NONE)
                    .unwrap_or_default();
                lines.push(format!(
                    "{name}:{} {}{more}",
                    found.partition,
                    text::error(error)
                ));
            }
        }
        Ok(text::lines(lines))
    }};
}

impl GroupScript {
    /// FindCoordinator of key type 2 with the field `key`, in which `ID` stands for that of the group's own topic.
    pub(super) fn state_find(&mut self, step: &mut Step) -> Result<String> {
        use base64::Engine as _;
        let id =
            base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(self.topic_id(&self.group));
        let key = step.text("key").unwrap_or(format!("{}:ID:0", self.group));
        let request = FindCoordinatorRequest::default()
            .with_key_type(2)
            .with_coordinator_keys(vec![s(&key.replace("ID", &id))]);
        let found = self
            .connection
            .call(step.number("v", 6)?, &request)?
            .coordinators;
        let found = found.iter();
        Ok(text::lines(found.map(|one| {
            format!("{} node={}", text::error(one.error_code), one.node_id.0)
        })))
    }

    /// InitializeShareGroupState. Fields: `state-epoch`, `start`.
    pub(super) fn state_initialize(&mut self, step: &mut Step) -> Result<String> {
        use initialize_share_group_state_request::{InitializeStateData, PartitionData};
        let partition = PartitionData::default()
            .with_state_epoch(step.number("state-epoch", 1)?)
            .with_start_offset(step.number("start", 0)?);
        let (group, topics) = self.asked(
            step,
            |number| partition.clone().with_partition(number),
            |id, all| {
                InitializeStateData::default()
                    .with_topic_id(id)
                    .with_partitions(all)
            },
        )?;
        let request = InitializeShareGroupStateRequest::default()
            .with_group_id(group)
            .with_topics(topics);
        let reply = self.connection.call(0, &request)?;
        answer!(self, reply, |_| "")
    }

    /// ReadShareGroupState. Field: `leader-epoch`.
    pub(super) fn state_read(&mut self, step: &mut Step) -> Result<String> {
        use read_share_group_state_request::{PartitionData, ReadStateData};
        let partition = PartitionData::default().with_leader_epoch(step.number("leader-epoch", 0)?);
        let (group, topics) = self.asked(
            step,
            |number| partition.clone().with_partition(number),
            |id, all| {
                ReadStateData::default()
                    .with_topic_id(id)
                    .with_partitions(all)
            },
        )?;
        let request = ReadShareGroupStateRequest::default()
            .with_group_id(group)
            .with_topics(topics);
        let reply = self.connection.call(0, &request)?;
        answer!(self, reply, |found| {
            let ranges = text::ranges(found.state_batches.iter().map(|range| {
                let state = STATES
                    .get(range.delivery_state as usize)
                    .unwrap_or(&"unknown");
                let rest = format!(":{state}x{}", range.delivery_count);
                ((range.first_offset, range.last_offset), rest)
            }));
            let (epoch, start) = (found.state_epoch, found.start_offset);
            format!(" state-epoch={epoch} start={start} ranges=[{ranges}]")
        })
    }

    /// WriteShareGroupState; each word is a range. Fields: `state-epoch`, `leader-epoch`, `start`, `complete`.
    pub(super) fn state_write(&mut self, step: &mut Step) -> Result<String> {
        use write_share_group_state_request::{PartitionData, StateBatch, WriteStateData};
        let range = |word: &String| {
            let (range, rest) = word.split_once(':')?;
            let ((first, last), (state, count)) = (text::range(range)?, rest.rsplit_once('x')?);
            let range = StateBatch::default()
                .with_first_offset(first)
                .with_last_offset(last)
                .with_delivery_state(STATES.iter().position(|known| *known == state)? as i8)
                .with_delivery_count(count.parse().ok()?);
            Some(range)
        };
        let ranges = Option::from_iter(step.words_with(':').iter().map(range));
        let partition = PartitionData::default()
            .with_state_epoch(step.number("state-epoch", 1)?)
            .with_leader_epoch(step.number("leader-epoch", 0)?)
            .with_start_offset(step.number("start", 0)?)
            .with_delivery_complete_count(step.number("complete", 0)?)
            .with_state_batches(ranges.context("no range")?);
        let (group, topics) = self.asked(
            step,
            |number| partition.clone().with_partition(number),
            |id, all| {
                WriteStateData::default()
                    .with_topic_id(id)
                    .with_partitions(all)
            },
        )?;
        let request = WriteShareGroupStateRequest::default()
            .with_group_id(group)
            .with_topics(topics);
        let reply = self.connection.call(step.number("v", 1)?, &request)?;
        answer!(self, reply, |_| "")
    }

    /// DeleteShareGroupState.
    pub(super) fn state_delete(&mut self, step: &mut Step) -> Result<String> {
        use delete_share_group_state_request::{DeleteStateData, PartitionData};
        let (group, topics) = self.asked(
            step,
            |number| PartitionData::default().with_partition(number),
            |id, all| {
                DeleteStateData::default()
                    .with_topic_id(id)
                    .with_partitions(all)
            },
        )?;
        let request = DeleteShareGroupStateRequest::default()
            .with_group_id(group)
            .with_topics(topics);
        let reply = self.connection.call(0, &request)?;
        answer!(self, reply, |_| "")
    }

    /// ReadShareGroupStateSummary. Field: `leader-epoch`.
    pub(super) fn state_summary(&mut self, step: &mut Step) -> Result<String> {
        use read_share_group_state_summary_request::{PartitionData, ReadStateSummaryData};
        let partition = PartitionData::default().with_leader_epoch(step.number("leader-epoch", 0)?);
        let (group, topics) = self.asked(
            step,
            |number| partition.clone().with_partition(number),
            |id, all| {
                ReadStateSummaryData::default()
                    .with_topic_id(id)
                    .with_partitions(all)
            },
        )?;
        let request = ReadShareGroupStateSummaryRequest::default()
            .with_group_id(group)
            .with_topics(topics);
        let version = step.number("v", 1)?;
        let reply = self.connection.call(version, &request)?;
        let complete = |count| (version >= 1).then(|| format!(" complete={count}"));
        answer!(self, reply, |found| format!(
            " state-epoch={} leader-epoch={} start={}{}",
            found.state_epoch,
            found.leader_epoch,
            found.start_offset,
            complete(found.delivery_complete_count).unwrap_or_default()
        ))
    }

    /// The group and the topics of a request.
    fn asked<P, T>(
        &self,
        step: &mut Step,
        partition: impl Fn(i32) -> P,
        topic: impl Fn(Uuid, Vec<P>) -> T,
    ) -> Result<(StrBytes, Vec<T>)> {
        let topics = self.partitions_or_own(step, "of")?.into_iter();
        let topics = topics.map(|(name, numbers)| {
            topic(
                self.topic_id(&name),
                numbers.into_iter().map(&partition).collect(),
            )
        });
        Ok((self.group_id(step).0, topics.collect()))
    }
}
