//! An operator who keeps changing the settings of retention and compaction: those of one topic, of single brokers and
//! of all brokers. Each request is valid by itself, and together they may contradict each other.
//!
//! The topic has a producer of its own and no consumer. The observer judges what leaves its logs
//! (`invariants/judges/removals.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fastrand::Rng;
use highwater_replication::cluster::ConfigResource;
use highwater_storage::BrokerId;
use highwater_storage::record_batch::Compression;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use kafka_protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, ProduceRequest,
    TopicName,
};

use super::admin::TOPIC_RESOURCE;
use super::batch;
use super::client::{Client, Failure, TIMEOUT_MS, check, expect_retriable};
use super::context::Context;
use super::deadline::Deadline;
use crate::history::{Record, RecordId};
use crate::invariants::{Observer, Setting};
use crate::plan::one_of;
use crate::story;

pub(crate) const TUNED_TOPIC: &str = "tuned";
const DESCRIBED: &str = "settings are described as they were set";
const SET: i8 = 0;
const DELETE: i8 = 1;

const DAY_MS: i64 = 86_400_000;
/// The ages of the records, which fall as a seed goes on. Each is days away from the times in [`CHOICES`].
const AGES_MS: [i64; 4] = [30 * DAY_MS, 10 * DAY_MS, 4 * DAY_MS, 0];
const ONE_DAY: &str = "86400000";
const TWO_DAYS: &str = "172800000";
const TWENTY_DAYS: &str = "1728000000";
const SIXTY_DAYS: &str = "5184000000";

/// The values to choose from. The brokers' times hold for other topics too, so none is shorter than a seed.
const CHOICES: &[(Setting, &[&str])] = &[
    (
        Setting::POLICY,
        &["compact", "compact", "delete", "compact,delete"],
    ),
    (
        Setting::RETENTION_MS,
        &["-1", SIXTY_DAYS, TWENTY_DAYS, TWO_DAYS],
    ),
    (Setting::RETENTION_BYTES, &["-1", "1000", "2500"]),
    (Setting::DELETE_RETENTION, &[TWO_DAYS, SIXTY_DAYS]),
    (Setting::MIN_LAG, &["0", TWO_DAYS, TWENTY_DAYS, SIXTY_DAYS]),
    MAX_LAGS,
];
const MAX_LAGS: (Setting, &[&str]) = (Setting::MAX_LAG, &[ONE_DAY, ONE_DAY, TWENTY_DAYS]);

/// Whose setting a request changes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    Topic,
    Broker(i32),
    AllBrokers,
}

impl Scope {
    fn resource(self) -> ConfigResource {
        match self {
            Self::Topic => ConfigResource::topic(TUNED_TOPIC),
            Self::Broker(id) => ConfigResource::broker(BrokerId(id)),
            Self::AllBrokers => ConfigResource::default_broker(),
        }
    }

    fn key(self, setting: Setting) -> &'static str {
        match self {
            Self::Topic => setting.topic_key,
            Self::Broker(_) | Self::AllBrokers => setting.broker_key,
        }
    }
}

pub(super) struct Tuner {
    client: Client,
    observer: Observer,
    /// The values that each key was given or may have been given; `None` stands for a key that is not set.
    sent: BTreeMap<(Scope, &'static str), BTreeSet<Option<&'static str>>>,
}

impl Tuner {
    /// Creates the topic. No fault runs yet.
    pub(super) async fn start(context: &Arc<Context>, observer: Observer) -> Self {
        let mut client = Client::new(context, "tuner");
        let own = first_settings(&mut client.rng);
        let small_segments = BTreeMap::from([
            ("internal.segment.bytes", "500"),
            ("min.cleanable.dirty.ratio", "0.01"),
        ]);
        let configs = own.iter().chain(&small_segments).map(|(key, value)| {
            CreatableTopicConfig::default()
                .with_name((*key).into())
                .with_value(Some((*value).into()))
        });
        let topic = CreatableTopic::default()
            .with_name(TopicName(TUNED_TOPIC.into()))
            .with_num_partitions(1)
            .with_replication_factor(3)
            .with_configs(configs.collect());
        let request = CreateTopicsRequest::default()
            .with_topics(vec![topic])
            .with_timeout_ms(TIMEOUT_MS);
        let (details, deadline) = (format!("{TUNED_TOPIC} with {own:?}"), Deadline::start());
        loop {
            let created = client.administer("create topic", &details, &request, |response| {
                check(response.topics[0].error_code)
            });
            match created.await {
                Ok(_) | Err(Failure::Error(ResponseError::TopicAlreadyExists)) => break,
                Err(failure) => (deadline.back_off("a new cluster creates topics", failure)).await,
            }
        }
        let mut sent = BTreeMap::new();
        let brokers = context.brokers.iter().copied().map(Scope::Broker);
        for scope in brokers.chain([Scope::Topic, Scope::AllBrokers]) {
            for (setting, _) in CHOICES {
                let key = scope.key(*setting);
                let first = own.get(key).copied().filter(|_| scope == Scope::Topic);
                sent.insert((scope, key), BTreeSet::from([first]));
            }
        }
        Self {
            client,
            observer,
            sent,
        }
    }

    pub(super) async fn run(mut self) {
        loop {
            self.client.idle(1800).await;
            let broker = one_of(&mut self.client.rng, &self.client.context.brokers);
            self.describe(broker).await;
            self.change(broker).await;
            self.check_stored();
        }
    }

    async fn change(&mut self, broker: i32) {
        let rng = &mut self.client.rng;
        let scope = one_of(
            rng,
            &[Scope::Topic, Scope::Broker(broker), Scope::AllBrokers],
        );
        // A broker's maximum lag is not checked against the minimum of any topic, so it leads to contradictions.
        let (setting, values) = match scope {
            Scope::Broker(_) | Scope::AllBrokers if rng.u8(..3) == 0 => MAX_LAGS,
            _ => one_of(rng, CHOICES),
        };
        let (key, value) = (scope.key(setting), one_of(rng, values));
        let value = (rng.u8(..4) > 0).then_some(value);
        self.sent.entry((scope, key)).or_default().insert(value);
        let config = AlterableConfig::default()
            .with_name(key.into())
            .with_config_operation(if value.is_some() { SET } else { DELETE })
            .with_value(value.map(Into::into));
        let resource = scope.resource();
        let resource = AlterConfigsResource::default()
            .with_resource_type(resource.resource_type.id())
            .with_resource_name(resource.name.to_string().into())
            .with_configs(vec![config]);
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        // It is rightly refused if the broker or the controller sees a contradiction.
        let outcome = self.client.call(broker, &request).await;
        let outcome = outcome.and_then(|(response, answer)| {
            check(response.responses[0].error_code).map(|()| answer)
        });
        let details = format_args!("of {scope:?}, {key} = {value:?}");
        self.client.report("change cleanup", details, &outcome);
    }

    /// The observer goes by the values in the metadata, so each must come from a request.
    fn check_stored(&self) {
        let image = self.observer.image().expect("the cluster has started");
        if image.topic(TUNED_TOPIC).is_none() {
            return;
        }
        for ((scope, key), sent) in &self.sent {
            let configs = image.configs(&scope.resource());
            let stored = configs.and_then(|configs| configs.get(*key));
            if !sent.iter().any(|it| *it == stored.map(String::as_str)) {
                story::fail(
                    DESCRIBED,
                    format_args!("{key} of {scope:?} is {stored:?}, but {sent:?} were sent"),
                );
            }
        }
    }

    /// Compares what `broker` says of the topic with the settings that the observer goes by.
    async fn describe(&mut self, broker: i32) {
        let Some(since) = self.observer.metadata_offset(broker) else {
            return;
        };
        let keys = Setting::OF_RULES.map(|setting| setting.topic_key.into());
        let resource = DescribeConfigsResource::default()
            .with_resource_type(TOPIC_RESOURCE)
            .with_resource_name(TUNED_TOPIC.into())
            .with_configuration_keys(Some(keys.into()));
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        let outcome = self.client.call(broker, &request).await;
        let outcome = outcome.and_then(|(response, _)| {
            let result = &response.results[0];
            check(result.error_code)?;
            Ok(Setting::OF_RULES.map(|setting| {
                let mut entries = result.configs.iter();
                let entry = entries.find(|entry| entry.name.as_str() == setting.topic_key);
                let value = entry.and_then(|entry| entry.value.as_deref());
                value.unwrap_or_default().to_owned()
            }))
        });
        let text = outcome.clone().map(|values| values.join(" "));
        let details = format!("{TUNED_TOPIC} at {broker}");
        self.client.report("describe cleanup", details, &text);
        let deadline = Deadline::start();
        for (setting, value) in Setting::OF_RULES.into_iter().zip(outcome.iter().flatten()) {
            // The broker may be in the middle of a change that no node has published yet.
            while !(self.observer)
                .has_image_since(since, |it| setting.value(it, TUNED_TOPIC, broker) == value)
            {
                let problem = format!("broker {broker} has said {}={value}", setting.topic_key);
                deadline.back_off(DESCRIBED, problem).await;
            }
        }
    }
}

/// Mostly settings that keep old records, which the defaults would not.
fn first_settings(rng: &mut Rng) -> BTreeMap<&'static str, &'static str> {
    let mut settings = BTreeMap::new();
    for (setting, values) in CHOICES {
        let is_limit = [Setting::RETENTION_BYTES, Setting::MAX_LAG].map(|it| it.topic_key);
        if !is_limit.contains(&setting.topic_key) && rng.u8(..4) > 0 {
            settings.insert(setting.topic_key, one_of(rng, values));
        }
    }
    settings
}

/// Writes to the topic, without retries.
pub(super) async fn produce(context: Arc<Context>, observer: Observer) {
    let mut client = Client::new(&context, "tuned-producer");
    // Retention by time stops at the first young record, so the old ones come first.
    let mut ages_ms = &AGES_MS[..];
    loop {
        client.idle(1400).await;
        let image = observer.image().expect("the cluster has started");
        let topic = image.topic(TUNED_TOPIC);
        let led = topic.and_then(|topic| Some((topic.id.0, topic.partition(0)?.leader?.0)));
        let Some((topic_id, leader)) = led else {
            continue;
        };
        let rng = &mut client.rng;
        if ages_ms.len() > 1 && rng.u8(..16) == 0 {
            ages_ms = &ages_ms[1..];
        }
        let timestamp = highwater_host::clock::now_ms() - ages_ms[0];
        let records = Vec::from_iter((0..rng.u32(2..=6)).map(|_| {
            let id = context.unique();
            Record {
                id: RecordId(id),
                key: id / 80 + rng.u64(..8),
                is_tombstone: rng.u8(..5) == 0,
                timestamp,
            }
        }));
        let partition = PartitionProduceData::default().with_records(Some(batch::encode(
            &records,
            None,
            Compression::None,
        )));
        let topic = TopicProduceData::default()
            .with_topic_id(topic_id)
            .with_partition_data(vec![partition]);
        let request = ProduceRequest::default()
            .with_acks(1)
            .with_timeout_ms(TIMEOUT_MS)
            .with_topic_data(vec![topic]);
        let outcome = client
            .call(leader, &request)
            .await
            .and_then(|(response, _)| {
                let answer = &response.responses[0].partition_responses[0];
                check(answer.error_code).map(|()| format!("offset {}", answer.base_offset))
            });
        let (count, days) = (records.len(), ages_ms[0] / DAY_MS);
        let details = format_args!("{TUNED_TOPIC}-0 {count} records, {days} days old, at {leader}");
        client.report("produce", details, &outcome);
        if let Err(failure) = &outcome {
            expect_retriable(failure, format_args!("produce to {TUNED_TOPIC}"));
        }
    }
}
