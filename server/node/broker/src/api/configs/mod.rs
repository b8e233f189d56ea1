//! Configurations of topics and brokers.

mod alter_configs;
mod alter_handler;
mod authorization;
mod config_changes;
mod cordon;
mod describe_configs;
mod incremental_alter_configs;
mod list_config_resources;
mod loggers;
mod open_listeners;
mod screening;

use kafka_protocol::messages::*;

pub(super) use self::cordon::until_cordon_is_reported;
use super::table::{ApiEntry, api_table};

pub(super) const APIS: &[ApiEntry] = api_table! {
    on Broker {
        query ListConfigResources(ListConfigResourcesRequest) => list_config_resources::handle;
    }
    on Both {
        screened AlterConfigs(AlterConfigsRequest) => alter_configs::handle;
        screened IncrementalAlterConfigs(IncrementalAlterConfigsRequest) => incremental_alter_configs::handle;
        sync DescribeConfigs(DescribeConfigsRequest) => describe_configs::handle;
    }
};
