//! What the leaders of partitions and the group coordinators ask of the share coordinator (keys 83 to 87).

mod delete_share_group_state;
mod initialize_share_group_state;
mod layout;
mod read_share_group_state;
mod read_share_group_state_summary;
mod write_share_group_state;

use highwater_wire::messages::{ReadShareGroupStateSummaryRequest, WriteShareGroupStateRequest};
use kafka_protocol::messages::{
    DeleteShareGroupStateRequest, InitializeShareGroupStateRequest, ReadShareGroupStateRequest,
};

use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        sync InitializeShareGroupState(InitializeShareGroupStateRequest) => layout::handle, refused_by layout::refused;
        sync ReadShareGroupState(ReadShareGroupStateRequest) => layout::handle, refused_by layout::refused;
        sync WriteShareGroupState(WriteShareGroupStateRequest) => layout::handle, refused_by layout::refused;
        sync DeleteShareGroupState(DeleteShareGroupStateRequest) => layout::handle, refused_by layout::refused;
        sync ReadShareGroupStateSummary(ReadShareGroupStateSummaryRequest) => layout::handle, refused_by layout::refused;
    }
};
