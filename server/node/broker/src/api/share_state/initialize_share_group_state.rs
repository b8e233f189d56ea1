//! InitializeShareGroupState (key 83): begins the state of share partitions anew.

use highwater_coordinator::share_coordinator::Operation;
use kafka_protocol::messages::InitializeShareGroupStateRequest;
use kafka_protocol::messages::initialize_share_group_state_response::{
    InitializeStateResult, PartitionResult,
};

super::layout::state_request! {
    InitializeShareGroupStateRequest => InitializeStateResult, PartitionResult;
    operation(entry): Ok(Operation::Initialize {
        state_epoch: entry.state_epoch,
        start_offset: entry.start_offset,
    });
}
