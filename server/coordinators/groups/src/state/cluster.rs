//! What groups read and never change: the cluster's metadata and the settings of consumer groups.

use std::sync::Arc;

use arc_swap::ArcSwap;
use highwater_config::settings::{ConsumerGroupConfig, GroupTiming};
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::image::{ConfigResource, GROUP_VERSION_FEATURE, ResourceType};

use crate::ids::GroupId;

/// The latest [`Cluster`], shared by all shards. An operation reads it once.
pub(crate) type SharedCluster = Arc<ArcSwap<Cluster>>;

/// A snapshot of the cluster metadata and settings that groups depend on.
#[derive(Clone, Debug)]
pub struct Cluster {
    /// The metadata.
    pub image: ClusterImage,
    /// An offset of the metadata after which no topic was created.
    pub topics_created_at: i64,
    /// `group.consumer.*`
    pub config: ConsumerGroupConfig,
    /// `offsets.retention.minutes` in milliseconds, once the metadata has had its say on it.
    pub offsets_retention_ms: Option<i64>,
}

impl Default for Cluster {
    fn default() -> Self {
        Cluster {
            image: ClusterImage::empty(""),
            topics_created_at: -1,
            config: ConsumerGroupConfig::default(),
            offsets_retention_ms: None,
        }
    }
}

impl Cluster {
    /// Whether both the broker's settings and the feature `group.version` allow the consumer protocol.
    pub fn serves_consumer_protocol(&self) -> bool {
        self.config.is_enabled && self.image.feature_level(GROUP_VERSION_FEATURE) >= 1
    }

    /// The broker's timeouts and intervals for consumer groups, with this group's overrides applied.
    pub(super) fn timing(&self, group_id: &GroupId) -> GroupTiming {
        let own = self.image.configs(&ConfigResource {
            resource_type: ResourceType::Group,
            name: group_id.clone(),
        });
        self.config.timing(|key| Some(own?.get(key)?.as_str()))
    }
}
