//! AlterConfigs: the older API, which sets all keys of a resource at once.

use kafka_protocol::messages::alter_configs_request::AlterConfigsResource;
use kafka_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use kafka_protocol::messages::{AlterConfigsRequest, AlterConfigsResponse};

use super::alter_handler::alter_handler;
use super::config_changes::{Change, ResourceChange};

alter_handler!(
    AlterConfigsRequest,
    AlterConfigsResponse,
    AlterConfigsResourceResponse,
    resource_change
);

fn resource_change(resource: &AlterConfigsResource) -> ResourceChange {
    let configs = resource.configs.iter().map(|config| {
        let value = config.value.as_ref().map(|value| value.to_string());
        (config.name.to_string(), value)
    });
    ResourceChange {
        resource_type: resource.resource_type,
        name: resource.resource_name.to_string(),
        change: Change::Replace(configs.collect()),
    }
}
