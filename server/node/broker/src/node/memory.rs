//! What a node shows of its memory: how much of each budget is in use.

use std::sync::OnceLock;

use highwater_config::Budget;
use highwater_host::memory::{Account, Bound, Growth, Usage};
use highwater_storage::record_batch::decoder_memory;
use highwater_web::ResponseBudget;

use super::Broker;

/// The budgets that no other part of a node holds.
pub(crate) struct MemoryPart {
    pub(crate) coordinators: Account,
    /// `decompression.max.bytes`.
    pub(crate) decoders: usize,
    /// `http.max.response.bytes`. There once the node has its pages.
    pub(crate) http: OnceLock<ResponseBudget>,
    /// There once the node has a schema registry.
    pub(crate) schemas: OnceLock<Account>,
}

impl Broker {
    /// The account of the schema registry in this node's memory. Only the first call's `bound` counts.
    pub fn schemas_account(&self, bound: Bound) -> &Account {
        let open = || Account::new(&self.parts.records.memory, bound);
        self.parts.memory.schemas.get_or_init(open)
    }

    /// Counts the responses of the HTTP port among this node's budgets. Only the first call counts.
    pub fn count_http_responses(&self, budget: &ResponseBudget) {
        self.parts.memory.http.get_or_init(|| budget.clone());
    }

    /// Whether the node's state has left little memory for anything else.
    pub fn is_short_of_memory(&self) -> bool {
        !self.parts.records.memory.has_room(0, Growth::Minor)
    }

    /// The figure of the process, and the budgets of what stays until it expires or is deleted.
    pub fn state_usage(&self) -> Vec<Usage> {
        let parts = &self.parts;
        let kinds = [
            parts.memory.coordinators.usage(),
            parts.records.producer_memory.account.usage(),
            parts.cluster.metadata_budget.account.usage(),
            self.fetch_sessions.usage(),
            parts.share.usage(),
        ];
        let schemas = parts.memory.schemas.get().map(Account::usage);
        parts
            .records
            .memory
            .usage()
            .chain(kinds)
            .chain(schemas)
            .collect()
    }

    /// The budgets of requests and responses. Under load they fill and empty all the time.
    pub fn request_usage(&self) -> Vec<Usage> {
        let of = |budget: Budget, used, limit| Usage {
            budget: budget.key,
            used,
            limit: Some(limit),
        };
        let part = &self.parts.memory;
        let mut all = Vec::from_iter(self.network_metrics.memory_usage());
        all.push(of(Budget::DECOMPRESSION, decoder_memory(), part.decoders));
        all.extend((part.http.get()).map(|it| of(Budget::HTTP, it.used(), it.limit())));
        all
    }
}
