//! ReadShareGroupStateSummary (key 87): the state of share partitions without its batches.

use highwater_coordinator::share_coordinator::Operation;
use highwater_wire::messages::ReadShareGroupStateSummaryRequest;
use highwater_wire::messages::read_share_group_state_summary_response::{
    PartitionResult, ReadStateSummaryResult,
};

super::layout::state_request! {
    ReadShareGroupStateSummaryRequest => ReadStateSummaryResult, PartitionResult;
    operation(entry): super::layout::log_epochs(entry.log_epochs.as_ref().map(|it| &it.0)).map(Operation::Summary);
    result(result, state): {
        result.state_epoch = state.state_epoch;
        result.leader_epoch = state.leader_epoch;
        result.start_offset = state.start_offset;
        result.delivery_complete_count = state.delivery_complete_count;
    }
}
