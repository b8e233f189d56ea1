//! Released functions that a node no longer calls, in terms of those that it does.

use std::collections::BTreeMap;
use std::path::Path;

use crate::dynamic::{DynamicConfig, DynamicScope};
use crate::error::ConfigError;
use crate::given::{Origin, Sources};
use crate::group_settings::validate_group;
use crate::settings::ConsumerGroupConfig;
use crate::share::ShareConfig;
use crate::static_config::StaticConfig;
use crate::streams::StreamsConfig;

impl StaticConfig {
    /// As [`StaticConfig::load`], and under all of them what suits a container
    /// ([`container_defaults`](super::container_defaults)).
    ///
    /// # Errors
    /// Those of [`StaticConfig::load`].
    pub fn load_in_container(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        Sources::read(Origin::Container, file, environment, overrides)?.config()
    }

    /// As [`StaticConfig::load`], but variables set no keys: only config providers see them.
    ///
    /// # Errors
    /// Those of [`StaticConfig::load`].
    pub fn load_file(
        file: Option<&Path>,
        environment: impl IntoIterator<Item = (String, String)>,
        overrides: &[String],
    ) -> Result<Self, ConfigError> {
        Sources::read(Origin::Script, file, environment, overrides)?.config()
    }
}

impl DynamicConfig {
    /// As [`after_change`](Self::after_change), without its result.
    ///
    /// # Errors
    /// Those of [`validate`](Self::validate).
    pub fn validate_for_node(
        &self,
        scope: DynamicScope,
        entries: &BTreeMap<String, String>,
        all_brokers: &BTreeMap<String, String>,
        this_broker: &BTreeMap<String, String>,
    ) -> Result<(), String> {
        self.after_change(scope, entries, all_brokers, this_broker)
            .map(drop)
    }
}

/// Judges `settings`, all that a group would have after a change; those of share and Streams groups by the default
/// bounds. Keys that a group cannot set may stay as they are in `previous`, since Apache Kafka may have stored them.
///
/// # Errors
/// A sentence for the client; the code is INVALID_CONFIG.
pub fn validate_group_settings(
    config: &ConsumerGroupConfig,
    settings: &BTreeMap<String, String>,
    previous: &BTreeMap<String, String>,
) -> Result<(), String> {
    let (shares, streams) = (ShareConfig::default(), StreamsConfig::default());
    validate_group(config, &shares, &streams, settings, previous)
}
