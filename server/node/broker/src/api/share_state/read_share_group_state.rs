//! ReadShareGroupState (key 84): gives a leader the state of share partitions, and fences earlier leaders.

use highwater_coordinator::share_coordinator::Operation;
use highwater_storage::tags::LOG_EPOCHS_TAG;
use kafka_protocol::messages::ReadShareGroupStateRequest;
use kafka_protocol::messages::read_share_group_state_response::{
    PartitionResult, ReadStateResult, StateBatch,
};

super::layout::state_request! {
    ReadShareGroupStateRequest => ReadStateResult, PartitionResult;
    operation(entry): super::layout::log_epochs(entry.unknown_tagged_fields.get(&LOG_EPOCHS_TAG))
        .map(|epochs| Operation::Read { leader_epoch: entry.leader_epoch, epochs });
    result(result, state): {
        let batches = state.batches.iter().map(|batch| {
            StateBatch::default()
                .with_first_offset(batch.first_offset)
                .with_last_offset(batch.last_offset)
                .with_delivery_state(batch.state as i8)
                .with_delivery_count(batch.delivery_count)
        });
        result.state_epoch = state.state_epoch;
        result.start_offset = state.start_offset;
        result.state_batches = batches.collect();
    }
}
