//! What a node's file says of its roles and of the quorum, and how its empty disk is formatted.

use highwater_broker::log_dirs;
use highwater_config::BrokerConfig;
use highwater_controller::InitialControllers;
use highwater_storage::MetaProperties;

use super::budget::{Budget, Ids};
use crate::plan::{CLIENT_PORT, CONTROLLER_PORT, NodePlan, VotersBy, ip};
use crate::settings::Settings;

pub(crate) const CLUSTER_ID: &str = "c2ltdWxhdGVkY2x1c3Rlcg";

/// Takes effect at the node's next start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Setup {
    pub(crate) is_controller: bool,
    pub(crate) voters_by: VotersBy,
    /// Those in `controller.quorum.voters`, or else in `controller.quorum.bootstrap.servers`.
    pub(crate) controllers: Ids,
    /// The option of `storage format`; without one the node starts on the empty disk as it is.
    pub(crate) format: Option<InitialControllers>,
}

impl Setup {
    /// As the manual has it. A broker has the controller role only while it may vote.
    pub(super) fn of(
        node: NodePlan,
        budget: &Budget,
        voters_by: VotersBy,
        format: Option<InitialControllers>,
    ) -> Self {
        let is_controller = !node.is_broker || budget.members().contains(&node.id);
        let mut controllers = match voters_by {
            VotersBy::List if budget.wanted.contains(&node.id) => budget.wanted.clone(),
            VotersBy::List if budget.voters.contains(&node.id) => budget.voters.clone(),
            _ => budget.members(),
        };
        controllers.extend(is_controller.then_some(node.id));
        Self {
            is_controller,
            voters_by,
            controllers,
            format,
        }
    }

    /// Whether a node that runs with `running` has to be restarted for this to count in the quorum.
    pub(crate) fn outdates(&self, running: &Self) -> bool {
        let has_list = self.is_controller && self.voters_by == VotersBy::List;
        self.is_controller != running.is_controller
            || (has_list && self.controllers != running.controllers)
    }

    /// What is particular to one node.
    pub(crate) fn settings(&self, node: NodePlan) -> Settings {
        let own = ip(node.machine);
        let (mut roles, mut listeners) = (Vec::new(), Vec::new());
        if node.is_broker {
            roles.push("broker");
            listeners.push(format!("PLAINTEXT://{own}:{CLIENT_PORT}"));
        }
        if self.is_controller {
            roles.push("controller");
            listeners.push(format!("CONTROLLER://{own}:{CONTROLLER_PORT}"));
        }
        let entry = |&id: &i32| {
            let host = if id == node.id { own } else { ip(id) };
            match self.voters_by {
                VotersBy::List => format!("{id}@{host}:{CONTROLLER_PORT}"),
                VotersBy::Requests => format!("{host}:{CONTROLLER_PORT}"),
            }
        };
        let key = match self.voters_by {
            VotersBy::List => "controller.quorum.voters",
            VotersBy::Requests => "controller.quorum.bootstrap.servers",
        };
        let controllers = Vec::from_iter(self.controllers.iter().map(entry));
        let dirs = (0..node.log_dirs).map(|index| node.log_dir(index).display().to_string());
        vec![
            ("node.id", node.id.to_string()),
            ("process.roles", roles.join(",")),
            ("listeners", listeners.join(",")),
            ("log.dirs", Vec::from_iter(dirs).join(",")),
            (key, controllers.join(",")),
        ]
    }

    /// What `storage format --ignore-formatted` does, which a container runs before each start.
    pub(crate) fn format(&self, config: &BrokerConfig) -> anyhow::Result<()> {
        let (Some(initial), dir) = (&self.format, &config.log_dirs[0]) else {
            return Ok(());
        };
        if MetaProperties::read(dir)?.is_some() {
            return Ok(());
        }
        let _locked = log_dirs::open(config.log_manager(), config.node_id, Some(CLUSTER_ID))?;
        initial.write(dir)?;
        if let InitialControllers::Listed(voters) = initial
            && let Some((_, directory_id)) = voters.iter().find(|(it, _)| it.id == config.node_id)
        {
            let properties = MetaProperties {
                cluster_id: CLUSTER_ID.to_owned(),
                node_id: config.node_id,
                directory_id: *directory_id,
            };
            properties.write(dir)?;
        }
        Ok(())
    }
}
