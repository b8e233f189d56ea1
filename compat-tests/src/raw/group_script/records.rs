//! The steps about records. The field `at` names a partition; without it they take the first of the group's own topic.

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::{AlterClientQuotasRequest, DeleteRecordsRequest};
use kafka_protocol::records::RecordBatchDecoder;

use super::step::Step;
use super::{GroupScript, LONG_MS, text, until};
use crate::raw::{
    Batch, Record, TxnProducer, code, fetch_partition, fetch_request, produce_request, s,
    topic_name,
};

impl GroupScript {
    /// `produce 10,10` writes batches of that many records with a header, and answers with their offsets.
    /// Fields: `key` for all records, `bytes` of a value, `age` in seconds, and `in` for the name of a transaction.
    pub(super) fn produce(&mut self, step: &mut Step) -> Result<String> {
        const TRANSACTIONAL: i16 = 1 << 4;
        let (topic, number) = self.place(step)?;
        let (key, age) = (step.text("key"), step.number("age", 0_i64)?);
        let (value, transaction) = ("v".repeat(step.number("bytes", 1)?), step.text("in"));
        let mut written = Vec::new();
        for count in step.word()?.split(',') {
            let count: i32 = count.parse()?;
            let mut batch = Batch::of(Vec::from_iter((0..count).map(|index| Record {
                headers: vec![("own".to_owned(), None)],
                ..Record::new(key.as_ref().unwrap_or(&format!("k{index}")), &value)
            })));
            batch.base_timestamp -= age * 1000;
            let mut id = None;
            if let Some(name) = &transaction {
                let producer = self.begin(name, &topic, number)?;
                batch = batch.from_producer(producer.producer_id.0, producer.epoch, 0);
                (batch.attributes, id) = (TRANSACTIONAL, Some(producer.id));
            }
            let request = produce_request(&topic, vec![(number, batch.encode())]);
            let request = request.with_transactional_id(id);
            until("the leader takes the batch", || {
                let reply = self.connection.call(11, &request)?;
                let found = &reply.responses[0].partition_responses[0];
                if found.error_code == code::NOT_LEADER_OR_FOLLOWER {
                    return Ok(false);
                }
                ensure!(found.error_code == code::NONE, "{reply:?}");
                let first = found.base_offset;
                written.push(((first, first + i64::from(count) - 1), ""));
                Ok(true)
            })?;
        }
        Ok(text::ranges(written))
    }

    /// A transaction has one batch.
    fn begin(&mut self, name: &str, topic: &str, number: i32) -> Result<TxnProducer> {
        let id = format!("{}-{name}", self.group);
        let mut coordinator = TxnProducer::coordinator(&mut self.connection, &id);
        let producer = TxnProducer::start(&mut coordinator, &id);
        coordinator.call(3, &producer.add_partitions(3, topic, &[number]))?;
        self.transactions.insert(name.to_owned(), producer.clone());
        Ok(producer)
    }

    /// `end NAME commit` or `end NAME abort`; waits for the marker.
    pub(super) fn end_transaction(&mut self, step: &mut Step) -> Result<String> {
        let producer = self.transactions.remove(&step.word()?);
        let producer = producer.context("no such transaction")?;
        let ended = self
            .connection
            .call(4, &producer.end(step.word()? == "commit"))?;
        ensure!(ended.error_code == code::NONE, "{ended:?}");
        until("the marker is written", || {
            let states = self
                .connection
                .call(0, &producer.describe())?
                .transaction_states;
            Ok(states[0].transaction_state.starts_with("Complete"))
        })?;
        Ok(String::new())
    }

    /// `delete-records OFFSET`.
    pub(super) fn delete_records(&mut self, step: &mut Step) -> Result<String> {
        let (topic, number) = self.place(step)?;
        let partition = DeleteRecordsPartition::default()
            .with_partition_index(number)
            .with_offset(step.word()?.parse()?);
        let topic = DeleteRecordsTopic::default()
            .with_name(topic_name(&topic))
            .with_partitions(vec![partition]);
        let request = DeleteRecordsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(LONG_MS);
        let reply = self.connection.call(2, &request)?;
        Ok(text::error(reply.topics[0].partitions[0].error_code))
    }

    /// The offsets of the partition's records; with the word `whole` also the records, in an order of their own.
    pub(super) fn read(&mut self, step: &mut Step) -> Result<String> {
        let ((topic, number), is_whole) = (self.place(step)?, step.flag("whole"));
        let mut records = Vec::new();
        let mut next = 0;
        loop {
            let request = fetch_request(&topic, vec![fetch_partition(number, next)]);
            let found = self
                .connection
                .call(12, &request)?
                .responses
                .remove(0)
                .partitions
                .remove(0);
            if found.error_code != code::NONE {
                return Ok(text::error(found.error_code));
            }
            let mut bytes = found.records.unwrap_or_default();
            let Some((_, last)) = crate::raw::batch_ranges(&bytes).pop() else {
                break;
            };
            next = last + 1;
            let batches = RecordBatchDecoder::decode_all(&mut bytes)?;
            records.extend(batches.into_iter().flat_map(|batch| batch.records));
        }
        let runs = records.chunk_by(|a, b| a.offset + 1 == b.offset);
        let offsets =
            text::ranges(runs.map(|run| ((run[0].offset, run[run.len() - 1].offset), "")));
        let shown = |bytes: &Option<Bytes>| match bytes {
            Some(bytes) => String::from_utf8_lossy(bytes).into_owned(),
            None => "null".to_owned(),
        };
        let lines = records.iter().filter(|_| is_whole).map(|record| {
            let headers = record.headers.iter();
            let headers = headers.map(|(name, value)| format!("{name}={} ", shown(value)));
            let (key, value) = (shown(&record.key), shown(&record.value));
            format!("{}key={key} value={value}", String::from_iter(headers))
        });
        Ok(format!("offsets=[{offsets}]{}", self.indented(lines)))
    }

    /// `quota MEMBER RATE` limits the bytes that the member of this name may fetch in a second.
    pub(super) fn quota(&mut self, step: &mut Step) -> Result<String> {
        let entity = EntityData::default()
            .with_entity_type(s("client-id"))
            .with_entity_name(Some(s(&step.word()?)));
        let rate = OpData::default()
            .with_key(s("consumer_byte_rate"))
            .with_value(step.word()?.parse()?);
        let entry = EntryData::default()
            .with_entity(vec![entity])
            .with_ops(vec![rate]);
        let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
        Ok(text::error(
            self.connection.call(1, &request)?.entries[0].error_code,
        ))
    }

    fn place(&self, step: &mut Step) -> Result<(String, i32)> {
        let first = self.partitions_or_own(step, "at")?.pop_first();
        let place = first.and_then(|(topic, numbers)| Some((topic, *numbers.first()?)));
        place.context("no partition")
    }
}
