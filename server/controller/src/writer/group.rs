//! The records of the requests that share one Raft entry, and the image that results from them.

use bytes::{Bytes, BytesMut};
use highwater_replication::cluster::{ClusterImage, MetadataRecord};

use crate::in_flight::Releases;
use crate::metadata::{MetadataError, data_batch};
use crate::quorum::MetadataEntry;

/// Decided requests that will be proposed as one entry.
pub(super) struct Group {
    pub(super) epoch: i32,
    pub(super) base_offset: i64,
    /// The committed image plus the records of the group so far.
    pub(super) image: ClusterImage,
    pub(super) batches: BytesMut,
    pub(super) releases: Releases,
    /// Whether a request in it is [a way out](is_way_out) of full disks, so that the group may use the reserve.
    pub(super) has_way_out: bool,
}

impl Group {
    /// An empty group of requests, which will share one Raft entry of `epoch`. Its records will follow those of
    /// `image`.
    pub(super) fn new(image: &ClusterImage, epoch: i32) -> Self {
        Self {
            epoch,
            base_offset: image.offset() + 1,
            image: image.clone(),
            batches: BytesMut::new(),
            releases: Releases::default(),
            has_way_out: false,
        }
    }

    /// Adds `records` as one batch, and applies them to the group's image, so that the next request sees them. After an
    /// error the group is unchanged.
    pub(super) fn add(
        &mut self,
        records: &[MetadataRecord],
        now_ms: i64,
    ) -> Result<(), MetadataError> {
        if records.is_empty() {
            return Ok(());
        }
        let base_offset = self.image.offset() + 1;
        let image = self.image_with(records, base_offset + records.len() as i64 - 1)?;
        let batch = data_batch(records, base_offset, self.epoch, now_ms)?;
        self.batches.extend_from_slice(&batch);
        self.image = image;
        self.has_way_out |= is_way_out(records);
        Ok(())
    }

    /// Adds a control batch of one record, which takes an offset but changes no metadata.
    pub(super) fn add_control(&mut self, batch: &Bytes) -> Result<(), MetadataError> {
        self.image = self.image_with(&[], self.image.offset() + 1)?;
        self.batches.extend_from_slice(batch);
        Ok(())
    }

    /// The group's image after `records`, advanced to `last_offset`.
    fn image_with(
        &self,
        records: &[MetadataRecord],
        last_offset: i64,
    ) -> Result<ClusterImage, MetadataError> {
        let applied = self.image.apply(records, last_offset, self.epoch);
        applied
            .map(|(image, _)| image)
            .map_err(|source| MetadataError::Apply {
                offset: last_offset + 1,
                source,
            })
    }

    /// Moves the group's batches into an entry for the quorum.
    pub(super) fn entry(&mut self) -> MetadataEntry {
        MetadataEntry {
            epoch: self.epoch,
            base_offset: self.base_offset,
            end_offset: self.image.offset() + 1,
            batches: std::mem::take(&mut self.batches).freeze(),
        }
    }
}

/// Whether an operator may need these `records` of one request to free disk space: they delete a topic,
/// change the retention, the cleanup policy or the floor of free space, or put a broker back into service.
fn is_way_out(records: &[MetadataRecord]) -> bool {
    use MetadataRecord::{
        BrokerRegistrationChange, Config, FenceBroker, RegisterBroker, RemoveTopic, Topic,
        UnfenceBroker,
    };
    let helps = |record: &MetadataRecord| match record {
        Config(config) => matches!(
            config.name.trim_start_matches("log."),
            "retention.ms" | "retention.bytes" | "cleanup.policy" | "dir.min.free.bytes"
        ),
        RemoveTopic(_)
        | RegisterBroker(_)
        | BrokerRegistrationChange(_)
        | FenceBroker(_)
        | UnfenceBroker(_) => true,
        _ => false,
    };
    records.iter().any(helps) && !records.iter().any(|record| matches!(record, Topic(_)))
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::{ConfigRecord, TopicRecord};

    use super::*;

    fn setting(name: &str) -> MetadataRecord {
        MetadataRecord::from(ConfigRecord {
            resource_type: 2,
            resource_name: "orders".to_owned(),
            name: name.to_owned(),
            value: Some("0".to_owned()),
        })
    }

    #[test]
    fn only_settings_that_free_space_may_use_the_reserve() {
        for name in [
            "retention.ms",
            "log.retention.bytes",
            "log.dir.min.free.bytes",
        ] {
            assert!(is_way_out(&[setting(name)]), "{name}");
        }
        assert!(!is_way_out(&[setting(
            "leader.replication.throttled.replicas"
        )]));
        let topic = TopicRecord {
            name: "orders".to_owned(),
            topic_id: uuid::Uuid::new_v4(),
        };
        assert!(!is_way_out(&[topic.into(), setting("retention.ms")]));
    }
}
