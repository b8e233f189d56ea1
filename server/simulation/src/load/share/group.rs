//! The share group's settings, its start, and the history that its consumers have in common.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_storage::TopicId;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};
use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::incremental_alter_configs_request::{
    AlterConfigsResource, AlterableConfig,
};
use kafka_protocol::messages::{
    CreateTopicsRequest, DescribeConfigsRequest, IncrementalAlterConfigsRequest, TopicName,
};
use parking_lot::Mutex;

use super::consumer::ShareConsumer;
use crate::admin::with_shipped_cleanup;
use crate::history::{Losses, ShareHistory, ShareRules, Start};
use crate::load::client::{Client, Failure, Outcome, TIMEOUT_MS, check};
use crate::load::context::{Context, partition_for};
use crate::load::deadline::Deadline;
use crate::load::topics::{Partition, PartitionId, SHARE_STATE_TOPIC};
use crate::plan::one_of;
use crate::settings::SHARE_STATE_PARTITIONS;
use crate::story;
use crate::verdict::Verdict;

/// The key of a share partition has colons too.
pub(super) const GROUP: &str = "share:group";
pub(in crate::load) const DEAD_LETTER_TOPIC: &str = "dlq.letters";
const GROUP_RESOURCE: i8 = 32;
const STARTS: &str = "a new cluster starts a share group";

pub(in crate::load) struct ShareGroup {
    pub(super) context: Arc<Context>,
    pub(super) rules: ShareRules,
    pub(super) has_dead_letters: bool,
    /// Whether a crowd of idle consumers dies after the load.
    pub(super) has_crowd: bool,
    is_earliest: bool,
    /// Whether a consumer has fetched from each of the first partitions before anything was produced.
    has_early_start: bool,
    histories: Mutex<BTreeMap<PartitionId, ShareHistory>>,
}

impl ShareGroup {
    /// Draws the settings, and waits until each broker has them. No fault and no producer runs yet.
    pub(in crate::load) async fn start(context: &Arc<Context>, has_crowd: bool) -> Arc<Self> {
        let mut client = Client::new(context, "share-admin");
        let rng = &mut client.rng;
        let is_earliest = rng.bool();
        let group = Arc::new(Self {
            context: Arc::clone(context),
            rules: ShareRules {
                lock_ms: one_of(rng, &[1000, 2000, 4000, 30_000]),
                delivery_limit: one_of(rng, &[2, 3, 5, 5, 10]),
                is_read_committed: rng.u8(..3) > 0,
            },
            has_dead_letters: rng.u8(..3) == 0,
            has_crowd,
            is_earliest,
            has_early_start: !is_earliest && rng.u8(..3) > 0,
            histories: Mutex::default(),
        });
        let settings = group.settings(one_of(rng, &[100, 2000]), rng.bool());
        let deadline = Deadline::start();
        while let Err(failure) = group.configure(&mut client, &settings).await {
            deadline.back_off(STARTS, failure).await;
        }
        if group.has_early_start {
            let mut consumer = ShareConsumer::new(&group, "first-share-consumer");
            while let Err(failure) = consumer.visit_all().await {
                deadline.back_off(STARTS, failure).await;
            }
        }
        group
    }

    fn settings(&self, max_locks: i32, copies_records: bool) -> Vec<(&'static str, String)> {
        let rules = self.rules;
        let reset = if self.is_earliest {
            "earliest"
        } else {
            "latest"
        };
        let isolation = if rules.is_read_committed {
            "read_committed"
        } else {
            "read_uncommitted"
        };
        let mut settings = vec![
            ("share.record.lock.duration.ms", rules.lock_ms.to_string()),
            (
                "share.delivery.count.limit",
                rules.delivery_limit.to_string(),
            ),
            ("share.partition.max.record.locks", max_locks.to_string()),
            ("share.auto.offset.reset", reset.to_owned()),
            ("share.isolation.level", isolation.to_owned()),
        ];
        if self.has_dead_letters {
            settings.extend([
                (
                    "errors.deadletterqueue.topic.name",
                    DEAD_LETTER_TOPIC.to_owned(),
                ),
                (
                    "errors.deadletterqueue.copy.record.enable",
                    copies_records.to_string(),
                ),
            ]);
        }
        settings
    }

    async fn configure(
        &self,
        client: &mut Client,
        settings: &[(&'static str, String)],
    ) -> Outcome<()> {
        if self.has_dead_letters {
            create_dead_letter_topic(client).await?;
        }
        let configs = settings.iter().map(|(key, value)| {
            AlterableConfig::default()
                .with_name((*key).into())
                .with_value(Some(value.clone().into()))
        });
        let resource = AlterConfigsResource::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(GROUP.into())
            .with_configs(configs.collect());
        let request = IncrementalAlterConfigsRequest::default().with_resources(vec![resource]);
        client
            .administer(
                "set share group",
                &format!("{settings:?}"),
                &request,
                |response| check(response.responses[0].error_code),
            )
            .await?;
        let resource = DescribeConfigsResource::default()
            .with_resource_type(GROUP_RESOURCE)
            .with_resource_name(GROUP.into())
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![resource]);
        for &broker in &self.context.brokers {
            let (response, _) = client.call(broker, &request).await?;
            let is_known = |(key, value): &(&str, String)| {
                let mut known = response.results[0].configs.iter();
                known.any(|it| it.name.as_str() == *key && it.value.as_deref() == Some(value))
            };
            if !settings.iter().all(is_known) {
                return Err(Failure::Error(ResponseError::InvalidConfig));
            }
        }
        Ok(())
    }

    /// A partition that is added to a topic which the group knows begins at 0.
    pub(super) fn start_in(&self, partition: &Partition) -> Start {
        if self.is_earliest {
            Start::Earliest
        } else if self.has_early_start && !partition.topic.is_transient {
            Start::LatestOfEmptyLog
        } else {
            Start::Latest
        }
    }

    /// Whether a loss may have left the share partition without its state at some time from `since_ms` on.
    pub(super) fn may_lack_state(&self, partition: &Partition, since_ms: u64) -> bool {
        self.judge(partition, |history, losses| {
            Ok(history.may_load_anew(since_ms, losses))
        })
    }

    pub(super) fn history<T>(
        &self,
        partition: &Partition,
        access: impl FnOnce(&mut ShareHistory) -> T,
    ) -> T {
        let mut histories = self.histories.lock();
        let entry = histories.entry(partition.id());
        access(entry.or_insert_with(|| ShareHistory::new(self.rules)))
    }

    pub(super) fn judge<T>(
        &self,
        partition: &Partition,
        check: impl FnOnce(&mut ShareHistory, Losses<'_>) -> Verdict<T>,
    ) -> T {
        let is_own = |index| {
            let (topic_id, own) = (TopicId(partition.topic_id), partition.index);
            index == partition_for(&format!("{GROUP}:{topic_id}:{own}"), SHARE_STATE_PARTITIONS)
        };
        let exposure = &self.context.exposure;
        let losses = Losses {
            state: &|since_ms| exposure.may_have_lost_in(SHARE_STATE_TOPIC, is_own, since_ms),
            group: &|since_ms| self.context.may_have_lost_group(GROUP, since_ms),
            records: &|since_ms| self.context.may_have_lost(partition, since_ms),
            agreed_below: (exposure.abandoned_logs(TopicId(partition.topic_id), partition.index))
                .first_fork,
        };
        let verdict = self.history(partition, |history| check(history, losses));
        verdict.unwrap_or_else(|violation| {
            story::fail(
                violation.invariant,
                format_args!("{partition}: {}", violation.message),
            )
        })
    }
}

async fn create_dead_letter_topic(client: &mut Client) -> Outcome<()> {
    let takes_letters = CreatableTopicConfig::default()
        .with_name("errors.deadletterqueue.group.enable".into())
        .with_value(Some("true".into()));
    let topic = CreatableTopic::default()
        .with_name(TopicName(DEAD_LETTER_TOPIC.into()))
        .with_num_partitions(1)
        .with_replication_factor(3)
        .with_configs(with_shipped_cleanup([takes_letters]));
    let request = CreateTopicsRequest::default()
        .with_topics(vec![topic])
        .with_timeout_ms(TIMEOUT_MS);
    let created = client.administer("create topic", DEAD_LETTER_TOPIC, &request, |response| {
        check(response.topics[0].error_code)
    });
    match created.await {
        Ok(_) | Err(Failure::Error(ResponseError::TopicAlreadyExists)) => Ok(()),
        Err(failure) => Err(failure),
    }
}
