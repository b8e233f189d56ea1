//! The level of the feature `kraft.version`, which is not always stored.
//!
//! A quorum without `controller.quorum.voters` can change its voters, which is what level 1 means. No record says so,
//! because earlier releases would refuse a log that has one.

use highwater_config::BrokerConfig;
use highwater_controller::KRAFT_VERSION_FEATURE;
use highwater_replication::cluster::features::FeatureUpdate;
use highwater_replication::cluster::{ClusterError, ClusterImage};

/// Whether level 1 holds although the metadata does not have it.
pub(super) fn is_implied(config: &BrokerConfig, image: &ClusterImage) -> bool {
    config.quorum.voters.is_empty() && image.feature_level(KRAFT_VERSION_FEATURE) == 0
}

/// Takes out of `updates` a request for the level 1 that holds already, and refuses a downgrade from an implied level.
pub(super) fn screen_updates(
    config: &BrokerConfig,
    image: &ClusterImage,
    updates: &mut Vec<FeatureUpdate>,
) -> Result<(), ClusterError> {
    let sets = |update: &FeatureUpdate, level| {
        update.name == KRAFT_VERSION_FEATURE && update.level == level
    };
    if config.quorum.voters.is_empty() {
        updates.retain(|update| !sets(update, 1));
    }
    if is_implied(config, image) && updates.iter().any(|update| sets(update, 0)) {
        return Err(ClusterError::InvalidUpdateVersion(format!(
            "Invalid update version 0 for feature {KRAFT_VERSION_FEATURE}. Can't downgrade the version of this feature."
        )));
    }
    Ok(())
}
