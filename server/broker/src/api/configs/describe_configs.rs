//! DescribeConfigs: topics, brokers, loggers and groups, every key with its source and synonyms.
//!
//! Client metrics have no key that acts here: they are described without entries.

use std::collections::BTreeSet;

use highwater_config::{BrokerConfigEntry, ConfigSource, ConfigValue, group_keys};
use highwater_network::{Draft, RequestContext};
use highwater_replication::cluster::{ClusterImage, ConfigResource, ResourceType, topic_name};
use highwater_wire::{Repeats, Reply};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use kafka_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse};
use kafka_protocol::protocol::StrBytes;

use super::authorization::guarding;
use super::config_changes::invalid;
use super::loggers;
use crate::api::config_entries::{
    BROKER_LOGGER, Synonym, TopicConfigEntry, dynamic_broker_configs, topic_config_entries,
};
use crate::api::coordinator_answer::text;
use crate::api::refusal::{Refusal, outcome};
use crate::node::ClusterPart;

/// Type of a key that is not in any table.
const UNKNOWN_TYPE: i8 = 0;
/// The source of a value that was set on the group itself.
const GROUP_CONFIG_SOURCE: i8 = 8;

const SHORT_VALUE_BYTES: usize = 256;

/// The keys of one resource, or why it is not described.
type Entries = Result<Vec<DescribeConfigsResourceResult>, Refusal>;

/// Handles a DescribeConfigs request.
pub(super) fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: DescribeConfigsRequest,
) -> Reply {
    let image = part.controller.image();
    if let Some(unknown) = request
        .resources
        .iter()
        .find(|resource| !is_known_type(resource.resource_type))
    {
        tracing::debug!(
            resource_type = unknown.resource_type,
            "configurations of an unknown type were asked for"
        );
        // The text of Kafka's code: it sends no other here.
        let refusal = invalid(
            "This most likely occurs because of a request being malformed by the client library or the message was \
             sent to an incompatible broker. See the broker logs for more details.",
        );
        return respond(ctx, &request, |_| Err(refusal.clone()));
    }
    let view = View {
        part,
        image: &image,
        with_synonyms: request.include_synonyms,
        with_documentation: request.include_documentation,
    };
    let (mut repeats, draft) = (Repeats::default(), Draft::new(ctx));
    respond(ctx, &request, |resource| {
        let guard = guarding(resource.resource_type, &resource.resource_name);
        part.authorizer.check(ctx, guard).map_err(Refusal::denial)?;
        // A broker's id has many spellings, and only one broker is described here.
        let is_broker =
            [ResourceType::Broker.id(), BROKER_LOGGER].contains(&resource.resource_type);
        let name = resource.resource_name.as_str();
        let id = name.parse::<i32>().ok().filter(|_| is_broker);
        let admitted = repeats.admit((resource.resource_type, id.ok_or(name)));
        admitted.map_err(|_| invalid("The request names this resource more than twice."))?;
        let entries = view.describe(resource)?;
        // The request's weight covers the entries, but not values of any length.
        let synonyms = entries.iter().flat_map(|entry| &entry.synonyms);
        let values = (entries.iter().map(|it| &it.value)).chain(synonyms.map(|it| &it.value));
        let bytes = values
            .flatten()
            .map(|value| value.len().saturating_sub(SHORT_VALUE_BYTES))
            .sum::<usize>();
        draft.begin_entry().add(bytes)?;
        Ok(entries)
    })
}

fn is_known_type(resource_type: i8) -> bool {
    resource_type == BROKER_LOGGER || ResourceType::from_id(resource_type).is_some()
}

/// Answers each resource of the request with what `describe` says of it.
fn respond<'a>(
    ctx: &RequestContext,
    request: &'a DescribeConfigsRequest,
    mut describe: impl FnMut(&'a DescribeConfigsResource) -> Entries,
) -> Reply {
    let results = request.resources.iter().map(|resource| {
        let result = DescribeConfigsResult::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(resource.resource_name.clone());
        match describe(resource) {
            Ok(configs) => result.with_configs(configs),
            Err(refusal) => {
                let (code, message) = outcome(ctx, Some(refusal));
                result.with_error_code(code).with_error_message(message)
            }
        }
    });
    let response = DescribeConfigsResponse::default().with_results(results.collect());
    ctx.encode(&response).into()
}

/// What one request wants to know.
struct View<'a> {
    part: &'a ClusterPart,
    image: &'a ClusterImage,
    with_synonyms: bool,
    with_documentation: bool,
}

impl View<'_> {
    fn describe(&self, resource: &DescribeConfigsResource) -> Entries {
        let name = resource.resource_name.as_str();
        let entries = match ResourceType::from_id(resource.resource_type) {
            Some(ResourceType::Topic) => self.topic(name)?,
            Some(ResourceType::Broker) if name.is_empty() => {
                let (all_brokers, _) = dynamic_broker_configs(self.part, self.image);
                self.broker_entries(self.part.config.describe_all_brokers(&all_brokers))
            }
            Some(ResourceType::Broker) => {
                self.check_broker_id(name, "or empty string, but")?;
                let (all_brokers, this_broker) = dynamic_broker_configs(self.part, self.image);
                self.broker_entries(self.part.config.describe(&all_brokers, &this_broker))
            }
            Some(ResourceType::ClientMetrics) if name.is_empty() => {
                return Err(invalid(
                    "Client metrics subscription name must not be empty",
                ));
            }
            Some(ResourceType::Group) if name.is_empty() => {
                return Err(invalid("Group name must not be empty"));
            }
            Some(ResourceType::Group) => self.group(name),
            Some(ResourceType::ClientMetrics) => Vec::new(),
            None if name.is_empty() => return Err(invalid("Broker id must not be empty")),
            None => {
                self.check_broker_id(name, "but")?;
                loggers::describe()?
            }
        };
        let asked = resource.configuration_keys.as_deref().unwrap_or_default();
        let is_asked =
            |entry: &DescribeConfigsResourceResult| asked.is_empty() || asked.contains(&entry.name);
        Ok(entries.into_iter().filter(is_asked).collect())
    }

    fn check_broker_id(&self, name: &str, conjunction: &str) -> Result<(), Refusal> {
        let own = self.part.controller.broker_id().0;
        match name.parse::<i32>() {
            Ok(id) if id == own => Ok(()),
            Ok(_) => Err(invalid(format!(
                "Unexpected broker id, expected {own} {conjunction} received {name}"
            ))),
            Err(_) => Err(invalid(format!(
                "Broker id must be an integer, but it is: {name}"
            ))),
        }
    }

    fn topic(&self, name: &str) -> Entries {
        topic_name::validate(name)?;
        if self.image.topic(name).is_none() {
            // Kafka leaves the text of an unknown topic empty.
            return Err(Refusal::new(ResponseError::UnknownTopicOrPartition, ""));
        }
        let overrides = self.image.topic_configs(name).cloned().unwrap_or_default();
        let entries = topic_config_entries(self.part, self.image, &overrides).into_iter();
        Ok(entries.map(|entry| self.topic_entry(entry)).collect())
    }

    fn topic_entry(&self, entry: TopicConfigEntry) -> DescribeConfigsResourceResult {
        DescribeConfigsResourceResult::default()
            .with_name(StrBytes::from_static_str(entry.name))
            .with_value(Some(entry.value.into()))
            .with_config_source(entry.source)
            .with_config_type(entry.config_type)
            .with_synonyms(self.synonyms(entry.synonyms))
            .with_documentation(self.documentation(entry.documentation))
    }

    /// The keys that a group may set, and the others that Apache Kafka has stored for it.
    fn group(&self, name: &str) -> Vec<DescribeConfigsResourceResult> {
        let resource = ConfigResource {
            resource_type: ResourceType::Group,
            name: name.into(),
        };
        let own = self.image.configs(&resource).cloned().unwrap_or_default();
        let (all_brokers, this_broker) = dynamic_broker_configs(self.part, self.image);
        let listed = group_keys().filter(|key| !key.is_internal());
        let mut names = BTreeSet::from_iter(listed.map(|key| key.name));
        names.extend(own.keys().map(String::as_str));
        let entry = |name: &str| {
            let key = group_keys().find(|key| key.name == name);
            let set = own.get(name).map(|text| {
                let value = key.and_then(|key| ConfigValue::parse(key.config_type(), text));
                Synonym {
                    name: name.to_owned(),
                    value: Some(value.map_or_else(|| text.clone(), |value| value.to_string())),
                    source: GROUP_CONFIG_SOURCE,
                }
            });
            let default = key.and_then(|key| key.default());
            let config = &self.part.config;
            let of_broker = match default {
                Some(_) => Vec::new(),
                None => config.group_synonyms(name, &all_brokers, &this_broker),
            };
            let synonyms: Vec<_> = set
                .into_iter()
                .chain(of_broker.into_iter().map(Synonym::from))
                .collect();
            let (value, source) = match synonyms.first() {
                Some(strongest) => (strongest.value.clone(), strongest.source),
                None => (Some(default?.to_owned()), ConfigSource::Default.code()),
            };
            let entry = DescribeConfigsResourceResult::default()
                .with_name(text(name))
                .with_value(value.map(StrBytes::from_string))
                .with_config_source(source)
                .with_config_type(key.map_or(UNKNOWN_TYPE, |key| key.config_type().describe_code()))
                .with_documentation(self.documentation(key.map_or("", |key| key.doc)));
            Some(entry.with_synonyms(self.synonyms(synonyms)))
        };
        names.into_iter().filter_map(entry).collect()
    }

    fn broker_entries(
        &self,
        entries: Vec<BrokerConfigEntry>,
    ) -> Vec<DescribeConfigsResourceResult> {
        let entry = |entry: BrokerConfigEntry| {
            let synonyms = entry.synonyms.into_iter().map(Synonym::from).collect();
            DescribeConfigsResourceResult::default()
                .with_name(entry.name.into())
                .with_value(entry.value.map(StrBytes::from_string))
                .with_read_only(entry.read_only)
                .with_config_source(entry.source.code())
                .with_is_sensitive(entry.sensitive)
                .with_config_type(
                    entry
                        .config_type
                        .map_or(UNKNOWN_TYPE, |kind| kind.describe_code()),
                )
                .with_synonyms(self.synonyms(synonyms))
                .with_documentation(self.documentation(entry.documentation))
        };
        entries.into_iter().map(entry).collect()
    }

    fn synonyms(&self, synonyms: Vec<Synonym>) -> Vec<DescribeConfigsSynonym> {
        if !self.with_synonyms {
            return Vec::new();
        }
        let synonym = |synonym: Synonym| {
            DescribeConfigsSynonym::default()
                .with_name(synonym.name.into())
                .with_value(synonym.value.map(StrBytes::from_string))
                .with_source(synonym.source)
        };
        synonyms.into_iter().map(synonym).collect()
    }

    fn documentation(&self, text: &'static str) -> Option<StrBytes> {
        self.with_documentation
            .then(|| StrBytes::from_static_str(text))
    }
}
