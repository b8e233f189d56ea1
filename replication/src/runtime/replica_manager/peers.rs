//! How a replica manager reaches the other nodes.

use std::sync::Arc;

use crate::runtime::alter_partition::AlterPartitionChannel;
use crate::runtime::leader_endpoint::LeaderEndpointFactory;

#[derive(Debug, Clone)]
pub struct Peers {
    /// To the brokers that lead what we follow.
    pub endpoints: Arc<dyn LeaderEndpointFactory>,
    /// To the active controller.
    pub controller: Arc<dyn AlterPartitionChannel>,
}
