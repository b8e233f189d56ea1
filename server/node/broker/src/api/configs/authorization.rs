//! On what a client needs its right to describe or to change a configuration.

use highwater_controller::authorizer::Resource;
use highwater_replication::cluster::ResourceType;

/// Brokers, their loggers and client metrics belong to the cluster.
pub(super) fn guarding(resource_type: i8, name: &str) -> Resource<'_> {
    match ResourceType::from_id(resource_type) {
        Some(ResourceType::Topic) => Resource::Topic(name),
        Some(ResourceType::Group) => Resource::Group(name),
        Some(ResourceType::Broker | ResourceType::ClientMetrics) | None => Resource::Cluster,
    }
}
