//! ListConfigResources (KIP-1142): what has, or may have, configurations. Version 0 lists client metrics only.

use std::collections::BTreeSet;

use highwater_network::RequestContext;
use highwater_replication::cluster::{ClusterImage, ResourceType};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::list_config_resources_response::ConfigResource;
use kafka_protocol::messages::{ListConfigResourcesRequest, ListConfigResourcesResponse};

use crate::api::config_entries::BROKER_LOGGER;
use crate::api::refusal::{Refusal, refused_with};
use crate::node::ClusterPart;

/// From this version on other types than client metrics are listed.
const ALL_TYPES_FROM: i16 = 1;

pub(super) fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &ListConfigResourcesRequest,
) -> Result<ListConfigResourcesResponse, Refusal> {
    use ResourceType::{Broker, ClientMetrics, Group, Topic};
    let mut supported = BTreeSet::from([Topic, Broker, ClientMetrics, Group].map(ResourceType::id));
    supported.insert(BROKER_LOGGER);
    let types: BTreeSet<i8> = match &request.resource_types[..] {
        _ if ctx.api_version < ALL_TYPES_FROM => [ClientMetrics.id()].into(),
        [] => supported.clone(),
        asked => asked.iter().copied().collect(),
    };
    if !types.is_subset(&supported) {
        return Err(ResponseError::UnsupportedVersion.into());
    }
    let image = part.controller.image();
    let resources = types.into_iter().flat_map(|resource_type| {
        names(&image, resource_type).into_iter().map(move |name| {
            ConfigResource::default()
                .with_resource_type(resource_type)
                .with_resource_name(name.into())
        })
    });
    Ok(ListConfigResourcesResponse::default().with_config_resources(resources.collect()))
}

refused_with!(error_code: ListConfigResourcesRequest);

fn names(image: &ClusterImage, resource_type: i8) -> Vec<String> {
    match ResourceType::from_id(resource_type) {
        Some(ResourceType::Topic) => image.topics().map(|topic| topic.name.to_string()).collect(),
        Some(kind @ (ResourceType::ClientMetrics | ResourceType::Group)) => {
            let resources = image.config_resources().map(|(resource, _)| resource);
            resources
                .filter(|resource| resource.resource_type == kind)
                .map(|resource| resource.name.to_string())
                .collect()
        }
        // Brokers and their loggers.
        Some(ResourceType::Broker) | None => {
            image.brokers().keys().map(|id| id.to_string()).collect()
        }
    }
}
