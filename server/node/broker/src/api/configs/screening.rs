//! What a broker checks before it forwards changes: only it knows its own listeners, directories and loggers.

use std::time::Duration;

use highwater_config::{CORDONED_LOG_DIRS, LISTENER_KEYS, keys};
use highwater_network::RequestContext;
use highwater_replication::cluster::ResourceType;
use tokio::time::timeout;

use super::config_changes::{ResourceChange, check, repeated_resources};
use crate::api::config_entries::BROKER_LOGGER;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// How long a refusal is held back. A change may build on the one before it, which the controller has acknowledged
/// and this broker has yet to see.
const METADATA_LAG: Duration = Duration::from_millis(500);

/// For each change, this broker's answer, or `None` if it is to be forwarded.
pub(super) async fn answers(
    part: &ClusterPart,
    ctx: &RequestContext,
    changes: &[ResourceChange],
    validate_only: bool,
) -> Vec<Option<Result<(), Refusal>>> {
    let own = part.controller.broker_id().0;
    let repeated = repeated_resources(changes);
    let is_single =
        |change: &ResourceChange| !repeated.contains(&(change.resource_type, change.name.clone()));
    let is_screened = |change: &ResourceChange| {
        // Nobody would check such keys of another broker, so `check` gets to refuse them.
        let needs_broker = || change.change.keys().iter().any(|key| needs_its_broker(key));
        change.resource_type == ResourceType::Broker.id()
            && (change.name.is_empty() || change.name.parse() == Ok(own) || needs_broker())
            && is_single(change)
    };
    let check = |change: &ResourceChange| check(part, ctx, change.clone(), validate_only).map(drop);
    let refusal = |change: &ResourceChange| {
        if is_screened(change) {
            check(change).err()
        } else {
            None
        }
    };
    let publisher = part.controller.publisher();
    let all_pass = publisher.wait_for(|_| changes.iter().all(|change| refusal(change).is_none()));
    let have_passed = timeout(METADATA_LAG, all_pass).await.is_ok();
    let answer = |change: &ResourceChange| match change.resource_type {
        BROKER_LOGGER if is_single(change) => Some(check(change)),
        _ if have_passed => None,
        _ => refusal(change).map(Err),
    };
    changes.iter().map(answer).collect()
}

/// Whether only the broker that it is for can judge a key.
fn needs_its_broker(key: &str) -> bool {
    key == CORDONED_LOG_DIRS
        || LISTENER_KEYS.contains(&key)
        || keys::secured_listener(key).is_some()
}
