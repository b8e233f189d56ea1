//! What each connection has written to each topic.

use std::sync::{Arc, OnceLock, Weak};

use highwater_diagnosis::{Client, traffic};
use highwater_network::RequestContext;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::AppendInfo;
use highwater_storage::record_batch::Compression;
use tokio::time::Instant;

use super::report::age_ms;
use super::slots::{Number, Slots};
use super::{Open, Readers, list};

const MAX_TOPICS: usize = 16;

pub(super) struct Writer {
    client: Client,
    is_librdkafka: bool,
    topics: Slots<Written, MAX_TOPICS>,
    pub(super) closed_at: OnceLock<Instant>,
}

#[derive(Default)]
struct Written {
    topic: Arc<str>,
    /// The first that was written to, for the topic's settings.
    partition: Weak<Partition>,
    records: Number,
    at_ms: Number,
    timestamp: Number,
    /// The id of the last codec other than none.
    codec: Number,
}

impl Readers {
    /// To be called for each batch that is appended. It takes no lock and allocates nothing, except for a topic that is
    /// new to the connection.
    #[inline]
    pub(crate) fn on_written(
        &self,
        ctx: &RequestContext,
        partition: &Arc<Partition>,
        appended: &AppendInfo,
        codec: Option<Compression>,
        now_ms: i64,
    ) {
        let Some(open) = Open::of(ctx) else { return };
        let writer = open.writer.get_or_init(|| self.list_writer(ctx));
        let topic = &partition.topic_partition().topic;
        let new = || Written {
            topic: Arc::clone(topic),
            partition: Arc::downgrade(partition),
            ..Written::default()
        };
        let Some(written) = (writer.topics).find_or_add(0, |it| it.topic == *topic, new) else {
            return;
        };
        let records = appended.last_offset - appended.base_offset + 1;
        written.records.set(written.records.get() + records);
        written.at_ms.set(now_ms);
        if !appended.duplicate {
            written.timestamp.set(appended.max_timestamp);
        }
        if let Some(codec) = codec.filter(|codec| *codec != Compression::None) {
            written.codec.set(codec as i64);
        }
    }

    #[cold]
    fn list_writer(&self, ctx: &RequestContext) -> Arc<Writer> {
        let writer = Arc::new(Writer {
            client: ctx.client(),
            is_librdkafka: ctx.metrics.census().is_librdkafka(ctx.connection_id),
            topics: Slots::default(),
            closed_at: OnceLock::new(),
        });
        list(&mut self.writers.lock(), &writer, |it| {
            (&it.client, it.closed_at.get().is_none())
        });
        writer
    }
}

impl Writer {
    /// Its topics that still exist.
    pub(super) fn report(&self, now_ms: i64) -> impl Iterator<Item = traffic::Writer> {
        self.topics.iter().filter_map(move |written| {
            let config = written.partition.upgrade()?.log().config();
            let timestamp = written.timestamp.get();
            let is_expired = config.cleanup_policy.delete
                && config.retention_ms >= 0
                && timestamp > 0
                && written.at_ms.get().saturating_sub(timestamp) > config.retention_ms;
            let codec = u8::try_from(written.codec.get()).ok().filter(|id| *id > 0);
            let codec = codec.and_then(|id| Compression::from_id(id).ok());
            Some(traffic::Writer {
                client: Some(self.client.clone()),
                is_librdkafka: self.is_librdkafka,
                topic: written.topic.to_string(),
                records: written.records.count(),
                age_ms: written.at_ms.age_ms(now_ms),
                compression: codec.map(|codec| format!("{codec:?}").to_lowercase()),
                expired_timestamp: is_expired.then_some(timestamp),
                closed_age_ms: self.closed_at.get().copied().map(age_ms),
            })
        })
    }
}
