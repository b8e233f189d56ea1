//! Gathers, on the controller's thread, what a rule needs to choose leaders.

use std::sync::Arc;

use highwater_config::DynamicConfig;
use highwater_replication::cluster::{ClusterImage, ElectionContext, ReplicationDefaults};

use crate::broker_sessions::BrokerSessions;
use crate::config_rules::replication_defaults;
use crate::handle::ControllerHandle;

/// The parts of an [`ElectionContext`] beside the image. A request takes it along to the controller's thread.
#[derive(Debug)]
pub struct ElectionInputs {
    sessions: Arc<BrokerSessions>,
    /// `None` while this controller is not active, and so has no reports.
    epoch: Option<i32>,
    defaults: ReplicationDefaults,
}

impl ElectionInputs {
    pub fn new(
        controller: &ControllerHandle,
        sessions: &Arc<BrokerSessions>,
        config: &DynamicConfig,
    ) -> Self {
        Self {
            sessions: Arc::clone(sessions),
            epoch: controller.active_epoch(),
            defaults: replication_defaults(&config.current()),
        }
    }

    /// Calls `rule` with the context of `image` and of the brokers' latest reports.
    pub fn decide<R>(
        &self,
        image: &ClusterImage,
        rule: impl FnOnce(ElectionContext<'_>) -> R,
    ) -> R {
        let Some(epoch) = self.epoch else {
            return rule(ElectionContext::without_reports(image, &self.defaults));
        };
        // A copy, so that heartbeats need not wait for the rule.
        let liveness = self.sessions.with(epoch, image, |it, _| it.clone());
        rule(ElectionContext::new(image, &self.defaults, &liveness))
    }
}
