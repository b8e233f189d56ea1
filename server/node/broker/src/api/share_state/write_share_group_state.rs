//! WriteShareGroupState (key 85): merges a leader's changes into the state of share partitions.

use highwater_coordinator::share::{DeliveryState, Failure, StateBatch, StoredState};
use highwater_coordinator::share_coordinator::Operation;
use highwater_wire::messages::WriteShareGroupStateRequest;
use highwater_wire::messages::write_share_group_state_request::PartitionData;
use highwater_wire::messages::write_share_group_state_response::{
    PartitionResult, WriteStateResult,
};
use kafka_protocol::ResponseError;

super::layout::state_request! {
    WriteShareGroupStateRequest => WriteStateResult, PartitionResult;
    operation(entry): change(entry).map(Operation::Write);
}

fn change(entry: &PartitionData) -> Result<StoredState, Failure> {
    let batches = entry.state_batches.iter().map(|batch| {
        let code = batch.delivery_state;
        let state = DeliveryState::from_code(code).ok_or_else(|| {
            let message = format!("{code} is not a delivery state.");
            Failure::new(ResponseError::InvalidRequest, message)
        })?;
        Ok(StateBatch {
            first_offset: batch.first_offset,
            last_offset: batch.last_offset,
            state,
            delivery_count: batch.delivery_count,
        })
    });
    Ok(StoredState {
        state_epoch: entry.state_epoch,
        leader_epoch: entry.leader_epoch,
        start_offset: entry.start_offset,
        delivery_complete_count: entry.delivery_complete_count,
        batches: batches.collect::<Result<_, _>>()?,
    })
}
