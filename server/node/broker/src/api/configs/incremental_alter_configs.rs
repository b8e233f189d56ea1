//! IncrementalAlterConfigs (KIP-339).

use kafka_protocol::messages::incremental_alter_configs_request::AlterConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse;
use kafka_protocol::messages::{IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse};

use super::alter_handler::alter_handler;
use super::config_changes::{Change, ResourceChange};

alter_handler!(
    IncrementalAlterConfigsRequest,
    IncrementalAlterConfigsResponse,
    AlterConfigsResourceResponse,
    resource_change
);

fn resource_change(resource: &AlterConfigsResource) -> ResourceChange {
    let operations = resource.configs.iter().map(|config| {
        let value = config.value.as_ref().map(|value| value.to_string());
        (config.name.to_string(), config.config_operation, value)
    });
    ResourceChange {
        resource_type: resource.resource_type,
        name: resource.resource_name.to_string(),
        change: Change::Incremental(operations.collect()),
    }
}
