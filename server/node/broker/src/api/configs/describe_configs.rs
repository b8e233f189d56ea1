//! DescribeConfigs: topics, brokers, loggers, groups and client metrics, every key with its source and synonyms.

use std::collections::{BTreeMap, BTreeSet};

use highwater_config::{
    BrokerConfigEntry, ConfigSource, ConfigType, ConfigValue, client_metrics, group_keys,
};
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

use super::alter_handler::about;
use super::authorization::guarding;
use super::config_changes::invalid;
use super::loggers;
use crate::api::config_entries::{
    BROKER_LOGGER, Synonym, TopicConfigEntry, dynamic_broker_configs, topic_config_entries,
};
use crate::api::coordinator_answer::text;
use crate::api::refusal::{Refusal, outcome_for};
use crate::node::ClusterPart;

/// Type of a key that is not in any table.
const UNKNOWN_TYPE: i8 = 0;
/// The source of a value that was set on the group itself.
const GROUP_CONFIG_SOURCE: i8 = 8;
/// The source of a value that was set on a subscription to client metrics.
const CLIENT_METRICS_CONFIG_SOURCE: i8 = 7;

const SHORT_VALUE_BYTES: usize = 256;

/// The keys of one resource, or why it is not described.
type Entries = Result<Vec<DescribeConfigsResourceResult>, Refusal>;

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
            "a client requested the configuration of an unknown resource type"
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
                let about = || about(resource.resource_type, &resource.resource_name);
                let (code, message) = outcome_for(ctx, about, Some(refusal));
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
        let asked = resource.configuration_keys.as_deref().unwrap_or_default();
        let entries = match ResourceType::from_id(resource.resource_type) {
            Some(ResourceType::Topic) => self.topic(name, asked)?,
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
            Some(ResourceType::ClientMetrics) => self.subscription(name),
            None if name.is_empty() => return Err(invalid("Broker id must not be empty")),
            None => {
                self.check_broker_id(name, "but")?;
                loggers::describe()?
            }
        };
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

    fn topic(&self, name: &str, asked: &[StrBytes]) -> Entries {
        topic_name::validate(name)?;
        if self.image.topic(name).is_none() {
            // Kafka leaves the text of an unknown topic empty.
            return Err(Refusal::new(ResponseError::UnknownTopicOrPartition, ""));
        }
        let overrides = self.image.topic_configs(name).cloned().unwrap_or_default();
        let entries = topic_config_entries(self.part, self.image, &overrides, asked).into_iter();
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

    /// What is set on a resource, as the strongest synonym of each key.
    fn set_on(
        &self,
        resource_type: ResourceType,
        name: &str,
        source: i8,
        type_of: impl Fn(&str) -> Option<ConfigType>,
    ) -> BTreeMap<String, Synonym> {
        let resource = ConfigResource {
            resource_type,
            name: name.into(),
        };
        let set = self
            .image
            .configs(&resource)
            .into_iter()
            .flat_map(|set| set.iter());
        let synonyms = set.map(|(name, text)| {
            let value = type_of(name).and_then(|kind| ConfigValue::parse(kind, text));
            let value = Some(value.map_or_else(|| text.clone(), |value| value.to_string()));
            (
                name.clone(),
                Synonym {
                    name: name.clone(),
                    value,
                    source,
                },
            )
        });
        synonyms.collect()
    }

    /// The keys that a group may set, and the others that Apache Kafka has stored for it.
    fn group(&self, name: &str) -> Vec<DescribeConfigsResourceResult> {
        let key_of = |name: &str| group_keys().find(|key| key.name == name);
        let type_of = |name: &str| key_of(name).map(|key| key.config_type());
        let mut own = self.set_on(ResourceType::Group, name, GROUP_CONFIG_SOURCE, type_of);
        let (all_brokers, this_broker) = dynamic_broker_configs(self.part, self.image);
        let listed = group_keys().filter(|key| !key.is_internal());
        let mut names = BTreeSet::from_iter(listed.map(|key| key.name.to_owned()));
        names.extend(own.keys().cloned());
        let entry = |name: String| {
            let key = key_of(&name);
            let set = own.remove(&name).and_then(|set| match key {
                Some(key) => Some(Synonym {
                    value: Some(self.part.config.group_value(key, set.value.as_ref()?)?),
                    ..set
                }),
                None => Some(set),
            });
            let mut synonyms = Vec::from_iter(set);
            match key.and_then(|key| key.default()) {
                Some(default) => synonyms.push(Synonym {
                    name: name.clone(),
                    value: Some(default.to_owned()),
                    source: ConfigSource::Default.code(),
                }),
                None => {
                    let of_broker =
                        self.part
                            .config
                            .group_synonyms(&name, &all_brokers, &this_broker);
                    synonyms.extend(of_broker.into_iter().map(Synonym::from));
                }
            }
            self.entry(
                &name,
                type_of(&name),
                key.map_or("", |key| key.doc),
                "",
                synonyms,
            )
        };
        names.into_iter().map(entry).collect()
    }

    fn subscription(&self, name: &str) -> Vec<DescribeConfigsResourceResult> {
        let type_of = |name: &str| Some(client_metrics::KEYS.iter().find(|key| key.0 == name)?.1);
        let mut own = self.set_on(
            ResourceType::ClientMetrics,
            name,
            CLIENT_METRICS_CONFIG_SOURCE,
            type_of,
        );
        let entries = client_metrics::KEYS.map(|(name, kind, default, doc)| {
            self.entry(
                name,
                Some(kind),
                doc,
                default,
                Vec::from_iter(own.remove(name)),
            )
        });
        entries.into()
    }

    /// A key with the value of its strongest synonym, or without any with `default`.
    fn entry(
        &self,
        name: &str,
        kind: Option<ConfigType>,
        doc: &'static str,
        default: &str,
        synonyms: Vec<Synonym>,
    ) -> DescribeConfigsResourceResult {
        let (value, source) = match synonyms.first() {
            Some(strongest) => (strongest.value.as_deref(), strongest.source),
            None => (Some(default), ConfigSource::Default.code()),
        };
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(value.map(text))
            .with_config_source(source)
            .with_config_type(kind.map_or(UNKNOWN_TYPE, ConfigType::describe_code))
            .with_documentation(self.documentation(doc))
            .with_synonyms(self.synonyms(synonyms))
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
