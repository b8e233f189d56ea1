//! The settings of a share group, as its share partitions apply them.

use highwater_config::DynamicConfig;
use highwater_config::share::OffsetReset;
use highwater_coordinator::share::Limits;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::runtime::read::ReadIsolation;

/// The level of the feature `share.version` that brings dead letters.
const DEAD_LETTERS_FROM: i16 = 2;

/// The settings of one group at one moment.
#[derive(Clone, Debug)]
pub(crate) struct Settings {
    pub(crate) limits: Limits,
    pub(super) isolation: ReadIsolation,
    pub(super) offset_reset: OffsetReset,
    pub(super) dead_letter_topic: Option<String>,
    /// Whether a dead letter carries the key and value of its record.
    pub(super) copies_dead_letters: bool,
}

impl Settings {
    /// The settings that `image` has for the group `group_id`, with the defaults of `config` for the rest.
    pub(super) fn of_group(config: &DynamicConfig, image: &ClusterImage, group_id: &str) -> Self {
        let group = (config.current().share.partitions).of_group(image.group_settings(group_id));
        let dead_letter_topic =
            (group.dead_letter_topic).filter(|_| image.share_version() >= DEAD_LETTERS_FROM);
        Self {
            limits: Limits {
                lock_duration_ms: group.lock_duration_ms.into(),
                delivery_count_limit: group.delivery_count_limit,
                max_record_locks: group.max_record_locks.into(),
                is_renew_enabled: group.is_renew_enabled,
                has_dead_letters: dead_letter_topic.is_some(),
            },
            isolation: if group.is_read_committed {
                ReadIsolation::LastStable
            } else {
                ReadIsolation::HighWatermark
            },
            offset_reset: group.offset_reset,
            dead_letter_topic,
            copies_dead_letters: group.copies_dead_letters,
        }
    }
}
