//! Producer ids, and the requests to the transaction coordinator.

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod describe_transactions;
mod end_txn;
mod fenced;
mod init_producer_id;
mod list_transactions;

use kafka_protocol::messages::*;

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        async InitProducerId(InitProducerIdRequest) => init_producer_id::handle;
        sync AddPartitionsToTxn(AddPartitionsToTxnRequest) => add_partitions_to_txn::handle, refused_by add_partitions_to_txn::refused;
        sync AddOffsetsToTxn(AddOffsetsToTxnRequest) => add_offsets_to_txn::handle;
        sync EndTxn(EndTxnRequest) => end_txn::handle;
        sync DescribeTransactions(DescribeTransactionsRequest) => describe_transactions::handle;
        sync ListTransactions(ListTransactionsRequest) => list_transactions::handle;
    }
};
