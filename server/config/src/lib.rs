//! Configuration of the broker: Kafka's keys, where their values come from, and what they mean.
//!
//! [`keys`] is the one table of all keys. It feeds the parser ([`StaticConfig`]), the typed [`BrokerConfig`] that the
//! rest of the server reads, DescribeConfigs and changes at run time ([`DynamicConfig`]), and the documentation that
//! `highwater config-docs` prints. [`settings`] has the plain values that each part of a node takes.
//!
//! A value comes from, strongest first: the configuration of this one broker changed at run time, the one of all
//! brokers, `--override`, the environment (`KAFKA_…`), the properties file, in a container what suits one, what
//! is remembered from earlier starts, the default.

mod authorizer;
mod bitnami_variables;
mod broker_config;
pub mod client_metrics;
mod console;
mod consumer_groups;
mod container;
mod cordon;
mod description;
mod documentation;
mod duration;
mod dynamic;
mod environment;
mod error;
mod given;
mod group_settings;
mod http;
mod initial_data;
mod initial_topics;
mod java_options;
mod kept;
mod key;
pub mod keys;
mod layers;
mod listeners;
pub mod log_levels;
mod memory_defaults;
mod metrics;
mod node;
mod notice;
mod overrides;
mod properties;
mod property;
mod protection;
mod providers;
mod reconfiguration;
mod redact;
mod roles;
mod schema_registry;
mod secret;
mod security;
pub mod settings;
pub mod share;
mod start_checks;
mod static_config;
mod stray_keys;
pub mod streams;
pub mod text;
mod value;

pub use authorizer::{AuthorizerConfig, STANDARD_AUTHORIZER};
pub use bitnami_variables::is_yes;
pub use broker_config::BrokerConfig;
pub use console::ConsoleAccess;
pub use container::container_file;
pub use container::data_dir::{VolumeLink, unused_volume_warnings, volume_links};
pub use container::other_container_file;
pub use cordon::{CORDONED_LOG_DIRS, only_uncordons};
pub use description::{BrokerConfigEntry, ConfigSource, ConfigSynonym};
pub use documentation::markdown;
pub use duration::iso_duration_ms;
pub use dynamic::{DynamicConfig, DynamicScope};
pub use environment::VARIABLES_WITHOUT_EFFECT;
pub use environment::{VARIABLE_PREFIX, environment_properties};
pub use error::ConfigError;
pub use given::{Origin, Sources};
pub use group_settings::{GROUP_KEYS, GroupKey};
pub use group_settings::{group_keys, validate_group};
pub use http::{
    Anonymous, HTTP_ANONYMOUS_ACCESS, HTTP_LISTENERS, HTTP_SASL_USERS, HttpAddress, HttpLogin,
    HttpSecurityConfig,
};
pub use initial_data::{INITIAL_RECORDS, INITIAL_SCHEMAS, InitialRecords};
pub use initial_topics::InitialTopic;
pub use java_options::{check_java_options, java_defaults};
pub use key::{Allowed, ConfigKey, Support, UpdateMode};
pub use listeners::{ListenerConfig, SecurityProtocol};
pub use memory_defaults::Budget;
pub use metrics::MetricsConfig;
pub use notice::ConfigNotice;
pub use properties::{parse_properties, read_properties_file};
pub use property::{Property, drop_overridden};
pub use providers::{is_provider_key, resolve_references};
pub use reconfiguration::LISTENER_KEYS;
pub use roles::{MAX_VOTERS, ProcessRoles, QuorumConfig, QuorumVoter, parse_voters};
pub use schema_registry::{REGISTRY_LISTENERS, SchemaRegistryConfig};
pub use secret::Secret;
pub use security::{
    ListenerSecurityConfig, MechanismConfig, OutgoingSecurityConfig, SECURITY_DOWNGRADE,
    SecurityConfig, SecuritySettings,
};
pub use static_config::StaticConfig;
pub use value::{ConfigType, ConfigValue};
