//! Changes of `cordoned.log.dirs`. They name paths, which only the broker knows; the controller hears of them from its
//! heartbeats.

use std::time::Duration;

use highwater_config::{CORDONED_LOG_DIRS, only_uncordons};
use highwater_replication::cluster::cordon::cordon_record;
use highwater_replication::cluster::{ConfigMap, ResourceType};
use kafka_protocol::ResponseError;
use tokio::time::timeout;

use super::config_changes::ResourceChange;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// The change is stored, so it is confirmed also if a controller is slow to take the heartbeat, or too old for it.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Judges a change that a client has sent to a controller's listener, so that the broker has not seen it.
pub(super) fn check_unscreened(before: &ConfigMap, after: &ConfigMap) -> Result<(), Refusal> {
    let [before, after] = [before, after].map(|it| it.get(CORDONED_LOG_DIRS).map(String::as_str));
    if only_uncordons(after, before) {
        Ok(())
    } else {
        Err(Refusal::new(
            ResponseError::InvalidConfig,
            // The two blanks are Kafka's.
            format!(
                "When updating {CORDONED_LOG_DIRS} via controllers,  the new value must be a subset of the current \
             configuration value."
            ),
        ))
    }
}

/// Whether a change names the cordoned directories of this broker.
pub(super) fn is_own_cordon(part: &ClusterPart, change: &ResourceChange) -> bool {
    change.resource_type == ResourceType::Broker.id()
        && change.name.parse() == Ok(part.controller.broker_id().0)
        && change.change.keys().contains(&CORDONED_LOG_DIRS)
}

/// Waits until the controller knows what this broker has cordoned, so that the client's next request is placed by it.
pub(crate) async fn until_cordon_is_reported(part: &ClusterPart) {
    let (id, publisher) = (part.controller.broker_id(), part.controller.publisher());
    let reported = publisher.wait_for(|image| {
        cordon_record(image, id, &part.replicas.cordoned_directory_ids()).is_none()
    });
    if timeout(REPORT_TIMEOUT, reported).await.is_err() {
        tracing::warn!(
            "the controller has not yet learned which of this broker's log directories are cordoned"
        );
    }
}
