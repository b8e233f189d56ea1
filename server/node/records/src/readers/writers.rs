//! What each connection has written to each topic.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use highwater_diagnosis::{Client, traffic};
use highwater_network::RequestContext;
use highwater_replication::runtime::partition::Partition;
use highwater_storage::record_batch::Compression;
use highwater_storage::{AppendInfo, TopicId};
use tokio::time::Instant;

use super::list::Listed;
use super::report::age_ms;
use super::slots::{Number, Slots};
use super::{Open, Readers};

const MAX_TOPICS: usize = 16;

pub(super) struct Writer {
    client: Client,
    topics: Slots<Written, MAX_TOPICS>,
    pub(super) closed_at: OnceLock<Instant>,
}

#[derive(Default)]
struct Written {
    /// Not the name, which a topic that is deleted and created again keeps.
    topic: Option<TopicId>,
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
        let topic = Some(partition.topic_id());
        let new = || {
            Some(Written {
                topic,
                ..Written::default()
            })
        };
        let Some(written) = (writer.topics).find_or_add(0, |it| it.topic == topic, new) else {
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
            topics: Slots::default(),
            closed_at: OnceLock::new(),
        });
        self.writers.lock().add(&writer);
        writer
    }
}

impl Listed for Writer {
    const BYTES: usize = size_of::<Self>() + MAX_TOPICS * size_of::<Written>();

    fn client(&self) -> &Client {
        &self.client
    }

    fn closed_at(&self) -> Option<Instant> {
        self.closed_at.get().copied()
    }
}

impl Writer {
    pub(super) fn has_overflowed(&self) -> bool {
        self.topics.has_overflowed()
    }

    /// Its topics that are among the `hosted`, which has one partition of each.
    pub(super) fn report(
        &self,
        hosted: &HashMap<TopicId, &Partition>,
        now_ms: i64,
    ) -> impl Iterator<Item = traffic::Writer> {
        self.topics.iter().filter_map(move |written| {
            let partition = hosted.get(&written.topic?)?;
            let config = partition.log().config();
            let timestamp = written.timestamp.get();
            let is_expired = config.cleanup_policy.delete
                && config.retention_ms >= 0
                && !config.ages_from_arrival
                && timestamp > 0
                && written.at_ms.get().saturating_sub(timestamp) > config.retention_ms;
            let codec = u8::try_from(written.codec.get()).ok().filter(|id| *id > 0);
            let codec = codec.and_then(|id| Compression::from_id(id).ok());
            Some(traffic::Writer {
                client: Some(self.client.clone()),
                topic: partition.topic_partition().topic.to_string(),
                records: written.records.count(),
                age_ms: written.at_ms.age_ms(now_ms),
                compression: codec.map(|codec| format!("{codec:?}").to_lowercase()),
                expired_timestamp: is_expired.then_some(timestamp),
                closed_age_ms: self.closed_at.get().copied().map(age_ms),
            })
        })
    }
}
