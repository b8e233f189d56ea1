//! Requests about the settings of topics, brokers and groups. `resource_type` is Kafka's number for one of these.

use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{DescribeConfigsRequest, IncrementalAlterConfigsRequest};

use crate::strings::text;

/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;

/// Asks for these `keys` of each resource, or for all its settings.
pub fn describe_configs(
    resource_type: i8,
    names: &[&str],
    keys: Option<&[&str]>,
) -> DescribeConfigsRequest {
    let resources = names.iter().map(|name| {
        DescribeConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(text(name))
            .with_configuration_keys(keys.map(|keys| keys.iter().copied().map(text).collect()))
    });
    DescribeConfigsRequest::default().with_resources(resources.collect())
}

/// The changes to one resource, for [`alter_configs`]. A key without a value goes back to its default.
pub fn altered_resource<'a>(
    resource_type: i8,
    name: &str,
    changes: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
) -> AlterConfigsResource {
    let configs = changes.into_iter().map(|(key, value)| {
        AlterableConfig::default()
            .with_name(text(key))
            .with_config_operation(if value.is_some() { SET } else { DELETE })
            .with_value(value.map(text))
    });
    AlterConfigsResource::default()
        .with_resource_type(resource_type)
        .with_resource_name(text(name))
        .with_configs(configs.collect())
}

pub fn alter_configs(resources: Vec<AlterConfigsResource>) -> IncrementalAlterConfigsRequest {
    IncrementalAlterConfigsRequest::default().with_resources(resources)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_without_a_value_is_taken_back() {
        let resource = altered_resource(2, "t", [("a", Some("1")), ("b", None)]);
        assert_eq!(resource.resource_type, 2);
        assert_eq!(resource.resource_name.as_str(), "t");
        let configs = resource.configs.iter();
        let configs =
            configs.map(|it| (it.name.as_str(), it.config_operation, it.value.as_deref()));
        assert_eq!(
            Vec::from_iter(configs),
            [("a", SET, Some("1")), ("b", DELETE, None)]
        );
    }
}
