//! Records: writing and reading them, the offsets of a log, and producers.

mod current_leader;
mod delete_records;
mod describe_producers;
mod fetch;
mod init_producer_id;
mod list_offsets;
mod offset_for_leader_epoch;
mod partitions;
mod pending;
mod produce;

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        sync Produce(ProduceRequest) => produce::handle, advertised_from 0;
        sync Fetch(FetchRequest) => fetch::handle;
        sync ListOffsets(ListOffsetsRequest) => list_offsets::handle;
        sync OffsetForLeaderEpoch(OffsetForLeaderEpochRequest) => offset_for_leader_epoch::handle;
        async DeleteRecords(DeleteRecordsRequest) => delete_records::handle;
        sync DescribeProducers(DescribeProducersRequest) => describe_producers::handle;
        async InitProducerId(InitProducerIdRequest) => init_producer_id::handle;
    }
};
