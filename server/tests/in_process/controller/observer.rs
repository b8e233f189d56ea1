//! A copy of the controller's metadata log.

use super::*;

/// The metadata log as an observer has it.
#[derive(Default)]
pub(super) struct Observer {
    pub(super) next_offset: i64,
    pub(super) last_epoch: i32,
    pub(super) leader_epoch: i32,
    pub(super) records: Vec<(i64, MetadataRecord)>,
}

impl Observer {
    pub(super) fn request(&self, max_wait_ms: i32) -> FetchRequest {
        let partition = fetch_request::FetchPartition::default()
            .with_partition(0)
            .with_current_leader_epoch(self.leader_epoch)
            .with_fetch_offset(self.next_offset)
            .with_last_fetched_epoch(self.last_epoch);
        let topic = fetch_request::FetchTopic::default()
            .with_topic_id(METADATA_TOPIC_ID)
            .with_partitions(vec![partition]);
        let replica = fetch_request::ReplicaState::default().with_replica_id(BrokerId(ME));
        FetchRequest::default()
            .with_replica_state(replica)
            .with_max_wait_ms(max_wait_ms)
            .with_topics(vec![topic])
    }

    pub(super) fn take(&mut self, response: FetchResponse) -> fetch_response::PartitionData {
        assert_eq!(response.error_code, 0);
        let partition = response.responses[0].partitions[0].clone();
        self.leader_epoch = partition.current_leader.leader_epoch;
        for batch in Batches::new(partition.records.as_deref().unwrap_or_default()) {
            let (header, batch) = batch.unwrap();
            self.next_offset = header.next_offset();
            self.last_epoch = header.partition_leader_epoch;
            if header.is_control() {
                continue;
            }
            for record in
                decode_records(&Bytes::copy_from_slice(batch), DecompressLimits::default()).unwrap()
            {
                let record = record.unwrap();
                let value = MetadataRecord::decode(&record.value.unwrap()).unwrap();
                self.records.push((record.offset, value));
            }
        }
        partition
    }

    /// Fetches until nothing new comes.
    pub(super) fn catch_up(&mut self, client: &mut Client) {
        until("the observer has caught up", || {
            let partition = self.take(client.call(&self.request(0), 17));
            let is_empty = partition.records.is_none_or(|records| records.is_empty());
            partition.error_code == 0 && is_empty
        });
    }
}
