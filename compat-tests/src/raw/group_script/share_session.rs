//! The steps of a member's share session.
//!
//! Each word with a colon is an acknowledgement: `0-9:accept`, `4:release`, `0-2:accept,reject,gap`, or `t:1/0-9:renew`
//! for another partition than the first of the group's own topic. A number is a type too.

use anyhow::{Context, Result};
use kafka_protocol::messages::ShareFetchResponse;
use kafka_protocol::messages::share_fetch_request::ForgottenTopic;
use kafka_protocol::messages::share_fetch_response::PartitionData;

use super::step::Step;
use super::{GroupScript, Member, text};
use crate::raw::{Acknowledgement, SharePartition, ShareSession, batch_ranges, code, s};

/// In the order of their codes.
const TYPES: [&str; 5] = ["gap", "accept", "release", "reject", "renew"];
/// A fetch that is to find records may have to wait for its share partition to be loaded.
const WAIT_MS: i32 = 25_000;

impl GroupScript {
    /// ShareFetch. One that opens a session names the first partition of the group's own topic, unless `from` names
    /// others. With the word `parked` the answer is left for `fetched`.
    /// Fields: `from`, `forget`, `wait`, `min-bytes`, `bytes`, `records`, `size`, `mode`, and those of `ShareAcknowledge`.
    pub(super) fn share_fetch(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let usual = self.session(member, step)?;
        let session = ShareSession {
            max_wait_ms: step.number("wait", WAIT_MS)?,
            min_bytes: step.number("min-bytes", usual.min_bytes)?,
            max_bytes: step.number("bytes", usual.max_bytes)?,
            max_records: step.number("records", usual.max_records)?,
            batch_size: step.number("size", usual.batch_size)?,
            mode: step.number("mode", usual.mode)?,
            ..usual
        };
        if session.epoch != 0 {
            step.assume("from", "");
        }
        let mut named = Vec::new();
        for (topic, numbers) in self.partitions_or_own(step, "from")? {
            named.extend(
                numbers
                    .iter()
                    .map(|number| (self.topic_id(&topic), *number)),
            );
        }
        let forgotten = step.partitions("forget")?.into_iter().flatten();
        let forgotten = forgotten.map(|(topic, numbers)| {
            ForgottenTopic::default()
                .with_topic_id(self.topic_id(&topic))
                .with_partitions(numbers)
        });
        let acknowledgements = self.acknowledgements(step)?;
        let request = session
            .fetch_request(&named, &acknowledgements)
            .with_forgotten_topics_data(forgotten.collect());
        session.send_fetch(member.connection()?, &request)?;
        member.fetching = Some((session, acknowledgements));
        if step.flag("parked") {
            return Ok(String::new());
        }
        self.fetched(member, step)
    }

    /// Acquired ranges are `FIRST-LASTxCOUNT`. Neighbours of one count are joined, unless the step has the word `ranges`.
    pub(super) fn fetched(&mut self, member: &mut Member, step: &mut Step) -> Result<String> {
        let (mut session, sent) = member.fetching.take().context("no fetch is parked")?;
        let reply = session.receive_fetch(member.connection()?)?;
        if reply.error_code == code::NONE {
            member.session_epoch = session.epoch;
        }
        Ok(self.fetch_answer(&reply, &sent, step.flag("ranges")))
    }

    fn fetch_answer(
        &self,
        reply: &ShareFetchResponse,
        sent: &[Acknowledgement],
        as_sent: bool,
    ) -> String {
        let lines = reply.responses.iter().flat_map(|topic| {
            let name = self.topic_of(topic.topic_id);
            // Whether a partition is named of which there is nothing to say depends on time in Apache Kafka.
            let told = topic.partitions.iter().filter(|found| {
                let partition = (topic.topic_id, found.partition_index);
                found.error_code != code::NONE
                    || found.records.as_deref() != Some(&[])
                    || !found.acquired_records.is_empty()
                    || sent.iter().any(|each| each.partition == partition)
            });
            told.map(move |found| {
                let batches = found.records.as_deref().map(batch_ranges);
                let batches =
                    batches.map(|all| text::ranges(all.into_iter().map(|ends| (ends, ""))));
                format!(
                    "{name}:{} {} acknowledged={} acquired=[{}] batches=[{}]",
                    found.partition_index,
                    text::error(found.error_code),
                    text::error(found.acknowledge_error_code),
                    acquired(found, as_sent),
                    batches.as_deref().unwrap_or("null"),
                )
            })
        });
        let throttled = if reply.throttle_time_ms > 0 {
            " throttled"
        } else {
            ""
        };
        let (error, lock) = (
            text::error(reply.error_code),
            reply.acquisition_lock_timeout_ms,
        );
        let mut partitions = reply.responses.iter().flat_map(|topic| &topic.partitions);
        let has_none = partitions.all(|found| found.acquired_records.is_empty());
        let nothing = if has_none { " nothing" } else { "" };
        format!(
            "{error} lock={lock}{throttled}{nothing}{}",
            self.indented(lines)
        )
    }

    /// ShareAcknowledge. Fields: `group`, `id`, `epoch`; word: `renewing`. A refused request leaves the epoch as it is.
    pub(super) fn share_acknowledge(
        &mut self,
        member: &mut Member,
        step: &mut Step,
    ) -> Result<String> {
        let mut session = self.session(member, step)?;
        let acknowledgements = self.acknowledgements(step)?;
        let (reply, lock) = session.acknowledge(member.connection()?, &acknowledgements)?;
        if reply.error_code == code::NONE {
            member.session_epoch = session.epoch;
        }
        let lines = reply.responses.iter().flat_map(|topic| {
            let name = self.topic_of(topic.topic_id);
            topic.partitions.iter().map(move |found| {
                format!(
                    "{name}:{} {}",
                    found.partition_index,
                    text::error(found.error_code)
                )
            })
        });
        let lock = lock.map_or(String::new(), |lock| format!(" lock={lock}"));
        Ok(text::error(reply.error_code) + &lock + &self.indented(lines))
    }

    fn session(&self, member: &Member, step: &mut Step) -> Result<ShareSession> {
        Ok(ShareSession {
            group: self.group_id(step),
            member: s(&step.text("id").unwrap_or(member.name.clone())),
            version: step.number("v", 2)?,
            epoch: step.number("epoch", member.session_epoch)?,
            is_renew: step.flag("renewing"),
            ..ShareSession::new("", "")
        })
    }

    fn acknowledgements(&self, step: &mut Step) -> Result<Vec<Acknowledgement>> {
        let read = |word: &String| {
            let (partition, rest) = match word.split_once('/') {
                Some((partition, rest)) => (self.partition(partition)?, rest),
                None => ((self.topic_id(&self.group), 0), &**word),
            };
            let (range, types) = rest.split_once(':')?;
            let (first, last) = text::range(range)?;
            let types = types.split_terminator(',').map(|name| {
                let known = TYPES.iter().position(|known| *known == name);
                known.map(|code| code as i8).or(name.parse().ok())
            });
            Some(Acknowledgement {
                partition,
                first,
                last,
                types: types.collect::<Option<_>>()?,
            })
        };
        let words = step.words_with(':');
        words
            .iter()
            .map(|word| read(word).context("no acknowledgement"))
            .collect()
    }

    /// Reads `t:0`.
    fn partition(&self, text: &str) -> Option<SharePartition> {
        let (topic, number) = text.split_once(':')?;
        Some((self.topic_id(topic), number.parse().ok()?))
    }
}

fn acquired(partition: &PartitionData, as_sent: bool) -> String {
    let runs = partition.acquired_records.chunk_by(|a, b| {
        !as_sent && a.last_offset + 1 == b.first_offset && a.delivery_count == b.delivery_count
    });
    text::ranges(runs.map(|run| {
        let (first, last) = (&run[0], &run[run.len() - 1]);
        (
            (first.first_offset, last.last_offset),
            format!("x{}", first.delivery_count),
        )
    }))
}
