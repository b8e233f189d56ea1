//! The racks of a cluster's brokers.

use anyhow::ensure;

use crate::Cluster;

const RACK: &str = "broker.rack";
const SELECTOR: &str = "replica.selector.class";
const RACK_AWARE: &str = "org.apache.kafka.common.replica.RackAwareReplicaSelector";

impl Cluster {
    /// Assigns `racks` to the brokers in turn, and lets consumers read from the replica in their rack unless the
    /// settings name another selector. Call it before the start. An empty list changes nothing.
    ///
    /// # Errors
    /// When a rack has no name or gets no broker, or the settings have `broker.rack` too.
    pub fn with_racks(mut self, racks: &[impl AsRef<str>]) -> anyhow::Result<Self> {
        if racks.is_empty() {
            return Ok(self);
        }
        self.racks = racks
            .iter()
            .map(|rack| rack.as_ref().trim().to_owned())
            .collect();
        let (count, brokers) = (racks.len(), self.plan.brokers);
        ensure!(
            count <= brokers as usize,
            "{count} racks need at least {count} brokers, but the cluster has {brokers}"
        );
        ensure!(
            !self.racks.iter().any(String::is_empty),
            "the name of a rack is empty"
        );
        let is_set = |wanted: &str| self.plan.settings.iter().any(|(key, _)| key == wanted);
        ensure!(!is_set(RACK), "{RACK} cannot be set together with racks");
        if !is_set(SELECTOR) {
            self.plan
                .settings
                .push((SELECTOR.into(), RACK_AWARE.into()));
        }
        Ok(self)
    }

    /// The setting that puts `node` into its rack, if it has one.
    pub(crate) fn rack_setting(&self, node: i32) -> Option<(String, String)> {
        let mut assigned = self.broker_ids().zip(self.racks.iter().cycle());
        let (_, rack) = assigned.find(|(broker, _)| *broker == node)?;
        Some((RACK.to_owned(), rack.clone()))
    }
}
