//! The active controller's task that raises what was lowered in a topic for lack of brokers. The rules are in
//! [`highwater_replication::cluster::lowered`]. It also fits the [`automatic_min_isr`] to the replicas of each topic.

use std::sync::Arc;
use std::time::Duration;

use highwater_config::DynamicConfig;
use highwater_replication::cluster::lowered::{Raised, Step, Wanted, next_step, settings_prefix};
use highwater_replication::cluster::{ClusterImage, automatic_factor, automatic_min_isr};
use tokio::time::sleep;

use crate::config_rules::replication_defaults;
use crate::error::log_failure;
use crate::handle::{ControllerHandle, Decision};

/// How soon a step that could not be committed is tried again, if the metadata does not change.
const RETRY_BACKOFF: Duration = Duration::from_secs(1);

/// Commits each step as it becomes due. Runs until the controller stops.
pub(crate) async fn raise_lowered_topics(controller: ControllerHandle, config: Arc<DynamicConfig>) {
    let mut published = controller.committed().published_offset();
    loop {
        let is_due = due_step(&controller.committed().image(), &config).is_some();
        if is_due && controller.is_active() {
            commit_step(&controller, Arc::clone(&config)).await;
        }
        tokio::select! {
            biased;
            Ok(()) = published.changed() => {}
            () = sleep(RETRY_BACKOFF), if is_due => {}
            else => return,
        }
    }
}

async fn commit_step(controller: &ControllerHandle, config: Arc<DynamicConfig>) {
    let committed = controller.commit(move |image, _| {
        let step = due_step(image, &config).unwrap_or_default();
        Decision {
            records: step.records,
            response: step.raised,
        }
    });
    match committed.await {
        Ok(Some(Raised::Replicas { topic, replicas })) => tracing::info!(
            %topic,
            replicas,
            "adding replicas to a topic that was created when the cluster had too few brokers"
        ),
        Ok(Some(Raised::MinIsr { topic, min_isr })) => tracing::info!(
            %topic,
            min_isr,
            "raised min.insync.replicas of a topic that now has all its replicas"
        ),
        Ok(Some(Raised::AutomaticMinIsr { topic, has_own })) => {
            let change = if has_own {
                "set min.insync.replicas=1 for a topic that now has two replicas"
            } else {
                "a topic that was given min.insync.replicas=1 for its two replicas now has the cluster's minimum"
            };
            tracing::info!(%topic, "{change}");
        }
        Ok(None) => {}
        Err(error) => log_failure(
            "changing the replicas or the minimum ISR of a topic",
            &error,
        ),
    }
}

fn due_step(image: &ClusterImage, config: &DynamicConfig) -> Option<Step> {
    let defaults = replication_defaults(&config.current());
    automatic_min_isr::next_step(image, &defaults).or_else(|| {
        next_step(image, &defaults, &|topic, wanted| {
            within_settings(config, image, topic, wanted)
        })
    })
}

/// Limits what is `wanted` for an internal topic to this node's settings.
fn within_settings(
    config: &DynamicConfig,
    image: &ClusterImage,
    topic: &str,
    wanted: Wanted,
) -> Wanted {
    let Some(prefix) = settings_prefix(topic) else {
        return wanted;
    };
    let setting = |key: &str| config.static_config().number::<usize>(key);
    let default_factor = setting("default.replication.factor");
    let factor = setting(&format!("{prefix}.replication.factor"));
    // The topic's own settings are those of brokers, and mean nothing on a node that is only a controller.
    let is_broker = config.current().quorum.roles.broker;
    let limit = match (wanted.is_set, factor) {
        (true, _) => factor.filter(|_| is_broker),
        (false, None) => {
            Some(default_factor.unwrap_or_else(|| automatic_factor::full_factor(image)))
        }
        // The topic was created under other settings, so today's default tells nothing about that time.
        (false, Some(_)) => Some(1),
    };
    let replicas = limit.map_or(wanted.replicas, |limit| wanted.replicas.min(limit));
    let min_isr = setting(&format!("{prefix}.min.isr")).filter(|_| is_broker);
    Wanted {
        replicas,
        min_isr: wanted.min_isr.min(min_isr.unwrap_or(replicas)),
        ..wanted
    }
}
