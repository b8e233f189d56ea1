//! The steps of an administrator. Each change is waited for, since Apache Kafka answers before its broker acts.

use anyhow::{Context, Result, ensure};
use kafka_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, CreatePartitionsRequest, CreateTopicsRequest,
    DeleteGroupsRequest, DeleteTopicsRequest, DescribeConfigsRequest,
    IncrementalAlterConfigsRequest, ListGroupsRequest, MetadataRequest, UpdateFeaturesRequest,
};
use uuid::Uuid;

use super::step::Step;
use super::{GroupScript, LONG_MS, text, until};
use crate::raw::{code, group_id, s, topic_name};

const TOPIC_RESOURCE: i8 = 2;
const GROUP_RESOURCE: i8 = 32;
/// The sources of a value that was set for a topic, and for a group.
const DYNAMIC_CONFIGS: [i8; 2] = [1, 8];

impl GroupScript {
    /// `topic NAME COUNT` makes the topic, or gives it more partitions, unless it has that many. Each field is a setting
    /// of a new topic.
    pub(super) fn topic(&mut self, step: &mut Step) -> Result<String> {
        let (name, count) = (step.word()?, step.word()?.parse()?);
        let (_, present) = self.look_up(&name)?;
        if present == 0 {
            let configs = step.other_fields().into_iter().map(|(key, value)| {
                CreatableTopicConfig::default()
                    .with_name(s(&key))
                    .with_value(Some(s(&value)))
            });
            let topic = CreatableTopic::default()
                .with_configs(configs.collect())
                .with_name(topic_name(&name))
                .with_num_partitions(count)
                .with_replication_factor(1);
            let request = CreateTopicsRequest::default().with_topics(vec![topic]);
            let reply = self.connection.call(7, &request)?;
            ensure!(
                reply
                    .topics
                    .iter()
                    .all(|topic| topic.error_code == code::NONE),
                "{reply:?}"
            );
        } else if present < count {
            let topic = CreatePartitionsTopic::default()
                .with_name(topic_name(&name))
                .with_count(count)
                .with_assignments(None);
            let request = CreatePartitionsRequest::default()
                .with_topics(vec![topic])
                .with_timeout_ms(LONG_MS);
            let reply = self.connection.call(3, &request)?;
            ensure!(
                reply
                    .results
                    .iter()
                    .all(|topic| topic.error_code == code::NONE),
                "{reply:?}"
            );
        }
        self.wait_for_partitions(&name, count)?;
        let (id, _) = self.look_up(&name)?;
        self.topics.insert(name, id);
        Ok(String::new())
    }

    /// `describe-topic NAME` waits for the topic, and answers with its number of partitions and the settings of its own.
    pub(super) fn describe_topic(&mut self, step: &mut Step) -> Result<String> {
        let name = step.word()?;
        until("the topic is there", || Ok(self.look_up(&name)?.1 > 0))?;
        let (_, count) = self.look_up(&name)?;
        let settings = self.settings(TOPIC_RESOURCE, &name)?;
        let settings = settings.iter().map(|(key, value)| format!("{key}={value}"));
        Ok(format!("partitions={count}{}", self.indented(settings)))
    }

    /// From then on the topic's id is called `NAME-old`.
    pub(super) fn delete_topic(&mut self, step: &mut Step) -> Result<String> {
        let name = step.word()?;
        let request = DeleteTopicsRequest::default()
            .with_topic_names(vec![topic_name(&name)])
            .with_timeout_ms(LONG_MS);
        let reply = self.connection.call(5, &request)?;
        ensure!(
            reply
                .responses
                .iter()
                .all(|topic| topic.error_code == code::NONE),
            "{reply:?}"
        );
        self.wait_for_partitions(&name, 0)?;
        let old = format!("{name}-old");
        for member in self.members.values_mut() {
            if let Some(partitions) = member.assigned.remove(&name) {
                member.assigned.insert(old.clone(), partitions);
            }
        }
        let id = self.topics.remove(&name).context("no step made it")?;
        self.topics.insert(old, id);
        Ok(String::new())
    }

    /// A topic's id and number of partitions.
    fn look_up(&mut self, name: &str) -> Result<(Uuid, i32)> {
        let topic = MetadataRequestTopic::default().with_name(Some(topic_name(name)));
        let request = MetadataRequest::default()
            .with_topics(Some(vec![topic]))
            .with_allow_auto_topic_creation(false);
        let topic = self.connection.call(12, &request)?.topics.pop();
        let topic = topic.context("the answer has no topic")?;
        Ok((topic.topic_id, topic.partitions.len().try_into()?))
    }

    /// The coordinator hears of topics after the broker does, so a group of its own asks it.
    fn wait_for_partitions(&mut self, topic: &str, count: i32) -> Result<()> {
        let join = ConsumerGroupHeartbeatRequest::default()
            .with_group_id(group_id("probe"))
            .with_member_id(s("probe"))
            .with_rebalance_timeout_ms(LONG_MS)
            .with_subscribed_topic_names(Some(vec![topic_name(topic)]))
            .with_topic_partitions(Some(Vec::new()));
        until("the coordinator knows the topic", || {
            let reply = self.connection.call(1, &join)?;
            let assignment = reply.assignment.as_ref();
            let topics = &assignment
                .with_context(|| format!("{reply:?}"))?
                .topic_partitions;
            let assigned: usize = topics.iter().map(|topic| topic.partitions.len()).sum();
            Ok(i32::try_from(assigned)? == count && self.look_up(topic)?.1 == count)
        })?;
        self.connection.call(1, &join.with_member_epoch(-1))?;
        self.ask("delete groups=probe => probe ok").map(drop)
    }

    /// Each field is a setting of the current group; `null` removes it. The answer has all that are set.
    pub(super) fn set(&mut self, step: &mut Step) -> Result<String> {
        const DELETE: i8 = 1;
        let changes = step.other_fields();
        let configs = changes.iter().map(|(key, value)| {
            let config = AlterableConfig::default().with_name(s(key));
            match value.as_str() {
                "null" => config.with_config_operation(DELETE).with_value(None),
                value => config.with_value(Some(s(value))),
            }
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(s(&self.group))
            .with_configs(configs.collect());
        if !changes.is_empty() {
            let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
            let reply = self.connection.call(1, &request)?.responses.pop();
            let reply = reply.context("the answer has no resource")?;
            if reply.error_code != code::NONE {
                return Ok(text::error_with(
                    reply.error_code,
                    reply.error_message.as_ref(),
                ));
            }
        }
        let mut settings = Vec::new();
        until("the broker has the settings", || {
            settings = self.settings(GROUP_RESOURCE, &self.group.clone())?;
            Ok(changes.iter().all(|(key, value)| {
                let found = settings.iter().find(|(name, _)| name == key);
                found.map_or("null", |(_, value)| value) == value
            }))
        })?;
        let settings = settings.iter().map(|(key, value)| format!("{key}={value}"));
        Ok(format!("ok{}", self.indented(settings)))
    }

    fn settings(&mut self, resource_type: i8, name: &str) -> Result<Vec<(String, String)>> {
        let resource = DescribeConfigsResource::default()
            .with_resource_type(resource_type)
            .with_resource_name(s(name))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let results = self.connection.call(4, &request)?.results.into_iter();
        Ok(results
            .flat_map(|result| result.configs)
            .filter(|config| DYNAMIC_CONFIGS.contains(&config.config_source))
            .map(|config| {
                (
                    config.name.to_string(),
                    text::nullable(config.value.as_ref()).to_owned(),
                )
            })
            .collect())
    }

    /// `feature NAME LEVEL`, up, or down to 0 or with the word `down`. The broker acts on it a moment later.
    pub(super) fn feature(&mut self, step: &mut Step) -> Result<String> {
        const UPGRADE: i8 = 1;
        const SAFE_DOWNGRADE: i8 = 2;
        let (name, level) = (step.word()?, step.word()?.parse()?);
        let update = FeatureUpdateKey::default()
            .with_feature(s(&name))
            .with_max_version_level(level)
            .with_upgrade_type(if level == 0 || step.flag("down") {
                SAFE_DOWNGRADE
            } else {
                UPGRADE
            });
        let request = UpdateFeaturesRequest::default().with_feature_updates(vec![update]);
        Ok(text::error(self.connection.call(2, &request)?.error_code))
    }

    /// ListGroups. Fields: `states`, `types`.
    pub(super) fn list(&mut self, step: &mut Step) -> Result<String> {
        let mut filter = |key| {
            step.list(key)
                .iter()
                .flatten()
                .map(|name| s(name))
                .collect()
        };
        let request = ListGroupsRequest::default()
            .with_states_filter(filter("states"))
            .with_types_filter(filter("types"));
        let reply = self.connection.call(step.number("v", 5)?, &request)?;
        let groups = reply.groups.iter().map(|group| {
            format!(
                "{} type={} state={} protocol={}",
                group.group_id.as_str(),
                group.group_type,
                group.group_state,
                group.protocol_type
            )
        });
        Ok(text::error(reply.error_code) + &self.indented(groups))
    }

    /// DeleteGroups. Field: `groups`.
    pub(super) fn delete(&mut self, step: &mut Step) -> Result<String> {
        let request = DeleteGroupsRequest::default().with_groups_names(self.group_ids(step));
        let results = self
            .connection
            .call(step.number("v", 2)?, &request)?
            .results;
        let results = Vec::from_iter(results.iter().map(|result| {
            format!(
                "{} {}",
                result.group_id.as_str(),
                text::error(result.error_code)
            )
        }));
        Ok(text::names(results.iter().map(String::as_str)))
    }
}
