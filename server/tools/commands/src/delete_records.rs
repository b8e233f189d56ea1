//! `delete-records`: asks partition leaders to delete the records below an offset.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::{
    Cluster, KafkaError, REQUEST_TIMEOUT_MS, Results, TopicPartition, by_topic,
};
use highwater_tool_basics::cluster_options::ClusterOptions;
use highwater_tool_basics::error::fail_at_end;
use highwater_wire::strings::topic_name;
use kafka_protocol::messages::DeleteRecordsRequest;
use kafka_protocol::messages::delete_records_request::{
    DeleteRecordsPartition, DeleteRecordsTopic,
};
use kafka_protocol::messages::delete_records_response::DeleteRecordsResponse;

use crate::json;
use crate::lists::{duplicates, joined};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct DeleteRecordsArguments {
    #[command(flatten)]
    cluster: ClusterOptions,

    /// JSON file with an offset per partition:
    /// {"partitions": [{"topic": "foo", "partition": 1, "offset": 1}], "version": 1}
    #[arg(long, value_name = "FILE")]
    offset_json_file: PathBuf,
}

pub(super) async fn run(arguments: DeleteRecordsArguments, out: &mut dyn Write) -> Result<()> {
    let offsets = parse_offsets(&json::read_file(&arguments.offset_json_file)?)?;
    let cluster = arguments.cluster.cluster()?;
    writeln!(out, "Executing records delete operation")?;
    out.flush()?;
    let results = delete(&cluster, &offsets).await?;
    writeln!(out, "Records delete operation completed:")?;
    for (partition, result) in results {
        match result {
            Ok(offset) => writeln!(out, "partition: {partition}\tlow_watermark: {offset}")?,
            Err(error) => {
                fail_at_end();
                writeln!(out, "partition: {partition}\terror: {}", error.in_full())?;
            }
        }
    }
    Ok(())
}

type Offsets = BTreeMap<TopicPartition, i64>;

fn parse_offsets(text: &str) -> Result<Offsets> {
    let mut offsets = Vec::new();
    for entry in json::array(&json::parse(text)?, "partitions")? {
        offsets.push((json::partition(entry)?, json::integer(entry, "offset")?));
    }
    let repeated = joined(&duplicates(offsets.iter().map(|it| it.0.to_string())));
    if !repeated.is_empty() {
        bail!("Offset json file contains duplicate topic partitions: {repeated}");
    }
    Ok(offsets.into_iter().collect())
}

async fn delete(cluster: &Cluster, offsets: &Offsets) -> Result<Results<i64>, KafkaError> {
    let partitions = offsets.keys().cloned();
    cluster
        .ask_leaders("deleteRecords", partitions, async |leader, partitions| {
            let request = request(offsets, partitions);
            Ok(results(&cluster.try_node(leader, &request).await?))
        })
        .await
}

fn request(offsets: &Offsets, partitions: &[TopicPartition]) -> DeleteRecordsRequest {
    let topics = by_topic(partitions).into_iter().map(|(topic, indexes)| {
        let partitions = indexes.into_iter().filter_map(|index| {
            let offset = offsets.get(&TopicPartition::new(topic, index))?;
            let partition = DeleteRecordsPartition::default()
                .with_partition_index(index)
                .with_offset(*offset);
            Some(partition)
        });
        DeleteRecordsTopic::default()
            .with_name(topic_name(topic))
            .with_partitions(partitions.collect())
    });
    DeleteRecordsRequest::default()
        .with_topics(topics.collect())
        .with_timeout_ms(REQUEST_TIMEOUT_MS)
}

fn results(response: &DeleteRecordsResponse) -> Results<i64> {
    let mut results = Results::new();
    for topic in &response.topics {
        for found in &topic.partitions {
            let partition = TopicPartition::new(topic.name.as_str(), found.partition_index);
            let result = KafkaError::check(found.error_code, None);
            results.insert(partition, result.map(|()| found.low_watermark));
        }
    }
    results
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_becomes_a_request() {
        let text = r#"{"partitions": [{"topic": "a", "partition": 1, "offset": 5},
                       {"topic": "a", "partition": 0, "offset": -1}], "version": 1}"#;
        let offsets = parse_offsets(text).expect("parses");
        let partitions: Vec<_> = offsets.keys().cloned().collect();
        let request = request(&offsets, &partitions);
        let partitions = &request.topics[0].partitions;
        let partitions = partitions.iter().map(|p| (p.partition_index, p.offset));
        assert_eq!(partitions.collect::<Vec<_>>(), [(0, -1), (1, 5)]);
    }

    #[test]
    fn a_partition_must_not_be_there_twice() {
        let text = r#"{"partitions": [{"topic": "a", "partition": 1, "offset": 5},
                       {"topic": "a", "partition": 1, "offset": 6}]}"#;
        assert_eq!(
            parse_offsets(text).expect_err("twice").to_string(),
            "Offset json file contains duplicate topic partitions: a-1"
        );
    }
}
