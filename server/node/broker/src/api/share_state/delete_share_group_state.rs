//! DeleteShareGroupState (key 86): removes the state of share partitions.

use highwater_coordinator::share_coordinator::Operation;
use kafka_protocol::messages::DeleteShareGroupStateRequest;
use kafka_protocol::messages::delete_share_group_state_response::{
    DeleteStateResult, PartitionResult,
};

super::layout::state_request! {
    DeleteShareGroupStateRequest => DeleteStateResult, PartitionResult;
    operation(_): Ok(Operation::Delete);
}
