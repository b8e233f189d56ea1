//! What `highwater doctor` knows of a group, for the message of a call that has waited for it in vain.

use std::time::Duration;

use tokio::time::timeout;

use super::Coordinated;
use crate::cluster::Cluster;

/// Clients of the control API give a call a few seconds more than its own patience.
const PATIENCE: Duration = Duration::from_secs(3);

impl Cluster {
    /// Lines to append to a message. There are none if the group's coordinator does not answer, which the message
    /// then says itself.
    pub(super) async fn explain_group(&self, group: &str, topic: Option<&str>) -> String {
        let coordinator = self.find_coordinator(Coordinated::Group(group));
        let Ok(node) = coordinator.and_then(|id| self.serving(id)) else {
            return String::new();
        };
        let (console, group, topic) = (
            node.console.clone(),
            group.to_owned(),
            topic.map(str::to_owned),
        );
        let lines =
            node.run(|_| async move { console.explain_group(&group, topic.as_deref()).await });
        match timeout(PATIENCE, lines).await {
            Ok(Ok(lines)) => lines,
            _ => "\nThe brokers did not report the group's state in time.".to_owned(),
        }
    }
}
