//! Records: writing and reading them, the offsets of a log, and producers.

use highwater_records::api::share::{share_acknowledge, share_fetch};
use highwater_records::api::{
    delete_records, describe_producers, fetch, list_offsets, offset_for_leader_epoch, produce,
    write_txn_markers,
};
use highwater_wire::messages::{
    ListOffsetsRequest, ShareAcknowledgeRequest, ShareFetchRequest, WriteTxnMarkersRequest,
};
use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        raw Produce(ProduceRequest) => produce::decode_and_handle, advertised_from 0;
        raw Fetch(FetchRequest) => fetch::decode_and_handle;
        sync ShareFetch(ShareFetchRequest) => share_fetch::handle;
        sync ShareAcknowledge(ShareAcknowledgeRequest) => share_acknowledge::handle;
        sync ListOffsets(ListOffsetsRequest) => list_offsets::handle;
        sync OffsetForLeaderEpoch(OffsetForLeaderEpochRequest) => offset_for_leader_epoch::handle;
        async DeleteRecords(DeleteRecordsRequest) => delete_records::handle;
        sync DescribeProducers(DescribeProducersRequest) => describe_producers::handle;
        sync WriteTxnMarkers(WriteTxnMarkersRequest) => write_txn_markers::handle, refused_by write_txn_markers::refused;
    }
};
