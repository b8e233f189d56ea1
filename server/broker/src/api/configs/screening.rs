//! What a broker checks before it forwards changes: only it knows its own listeners.

use std::time::Duration;

use highwater_config::{LISTENER_KEYS, keys};
use highwater_network::RequestContext;
use highwater_replication::cluster::ResourceType;
use tokio::time::timeout;

use super::config_changes::{ResourceChange, check, repeated_resources};
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// How long a refusal is held back. A change may build on the one before it, which the controller has acknowledged
/// and this broker has yet to see.
const METADATA_LAG: Duration = Duration::from_millis(500);

/// For each change, why it is not to be forwarded.
pub(super) async fn refusals(
    part: &ClusterPart,
    ctx: &RequestContext,
    changes: &[ResourceChange],
) -> Vec<Option<Refusal>> {
    let own = part.controller.broker_id().0;
    let repeated = repeated_resources(changes);
    let is_screened = |change: &ResourceChange| {
        // Nobody would check the listeners of another broker, so `check` gets to refuse them.
        let has_listeners = || change.change.keys().iter().any(|key| is_of_listeners(key));
        change.resource_type == ResourceType::Broker.id()
            && (change.name.is_empty() || change.name.parse() == Ok(own) || has_listeners())
            && !repeated.contains(&(change.resource_type, change.name.clone()))
    };
    let refusal = |change: &ResourceChange| match is_screened(change) {
        true => check(part, ctx, change.clone()).err(),
        false => None,
    };
    let publisher = part.controller.publisher();
    let all_pass = publisher.wait_for(|_| changes.iter().all(|change| refusal(change).is_none()));
    match timeout(METADATA_LAG, all_pass).await {
        Ok(_) => vec![None; changes.len()],
        Err(_) => changes.iter().map(refusal).collect(),
    }
}

/// Whether only the broker that it is for can judge a key.
fn is_of_listeners(key: &str) -> bool {
    LISTENER_KEYS.contains(&key) || keys::secured_listener(key).is_some()
}
