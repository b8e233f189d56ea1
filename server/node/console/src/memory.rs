//! The memory of the node that serves the console. No request tells that of another node.

use highwater_host::memory::Usage;
use serde_json::{Value, json};

/// How much of its budgets a node uses.
#[derive(Debug, Default)]
pub struct MemoryUse {
    /// The figure of the process, and the budgets of what stays.
    pub state: Vec<Usage>,
    /// The budgets of requests and responses. It is no problem if these are full for a moment.
    pub requests: Vec<Usage>,
}

impl MemoryUse {
    /// The answer to the call `memory`.
    pub(crate) fn report(&self) -> Value {
        let row = |it: &Usage| json!({"budget": it.budget, "used": it.used, "limit": it.limit, "is_high": it.is_high()});
        json!({"rows": Vec::from_iter(self.state.iter().chain(&self.requests).map(row))})
    }

    /// A sentence for each budget of state that is almost full.
    pub(crate) fn problems(&self) -> impl Iterator<Item = String> {
        self.state.iter().filter(|it| it.is_high()).map(|it| {
            let percent = it.used / (it.limit.unwrap_or(0) / 100).max(1);
            match it.budget {
                "process" => format!("This node's memory is at {percent} % of the threshold at which new groups, \
                     transactional ids and topics are rejected."),
                "takeover" => format!(
                    "Including the reserve for taking over other brokers' groups and transactions, this node's \
                     memory is at {percent} % of the threshold at which new groups and transactions are rejected."
                ),
                setting => format!("This node uses {percent} % of the memory that {setting} allows."),
            }
        })
    }
}
