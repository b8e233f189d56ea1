//! Defaults that follow the memory of the process.

use highwater_host::memory::{Bound, Growth};
use highwater_host::system::GIVEN_MEMORY;

use crate::error::Findings;
use crate::{BrokerConfig, StaticConfig};

const PROCESS_MEMORY: &str = "process.memory.max.bytes";

/// A part of the memory that clients can make a node hold. Each has a setting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    pub key: &'static str,
    /// The default is the memory divided by this.
    divisor: usize,
}

impl Budget {
    /// Requests while they arrive and are handled.
    pub const REQUESTS: Self = Self::new("queued.max.request.bytes", 4);
    /// Requests that wait for their response.
    pub const WAITING: Self = Self::new("queued.max.waiting.bytes", 8);
    /// Responses that their clients have not read.
    pub const RESPONSES: Self = Self::new("queued.max.response.bytes", 8);
    pub const FETCH_SESSIONS: Self = Self::new("fetch.sessions.max.bytes", 16);
    /// Share sessions, and share partitions on their leader.
    pub const SHARE_SESSIONS: Self = Self::new("share.sessions.max.bytes", 8);
    /// The state of the three coordinators. Unless it is set, only the memory of the process limits it.
    pub const COORDINATORS: Self = Self::new("coordinator.state.max.bytes", 3);
    /// The state of idempotent producers. Unless it is set, only the memory of the process limits them.
    pub const PRODUCERS: Self = Self::new("producer.state.max.bytes", 8);
    /// The metadata, and the replicas that it gives this node.
    pub const METADATA: Self = Self::new("metadata.state.max.bytes", 3);
    /// The windows of decoders.
    pub const DECOMPRESSION: Self = Self::new("decompression.max.bytes", 8);
    /// Responses of the HTTP port.
    pub const HTTP: Self = Self::new("http.max.response.bytes", 8);

    const fn new(key: &'static str, divisor: usize) -> Self {
        Budget { key, divisor }
    }

    /// The default in a process that may use `memory_bytes`.
    pub fn within(self, memory_bytes: usize) -> usize {
        memory_bytes / self.divisor
    }
}

impl StaticConfig {
    /// The bytes of a budget in a process that may use `memory_bytes`.
    pub fn budget(&self, budget: Budget, memory_bytes: usize) -> usize {
        (self.given_budget(budget)).unwrap_or(budget.within(memory_bytes))
    }

    /// The bytes of a budget, if it is set.
    pub fn given_budget(&self, budget: Budget) -> Option<usize> {
        let given = self.number(budget.key);
        given.filter(|bytes| *bytes > 0)
    }

    /// A budget as the bound of a kind of state, which has no limit unless it is set.
    pub fn bound(&self, budget: Budget, eighths: fn(Growth) -> usize) -> Bound {
        let (key, limit) = (budget.key, self.given_budget(budget));
        Bound {
            key,
            limit,
            is_set: limit.is_some(),
            eighths,
        }
    }

    /// The value of `process.memory.max.bytes`, unless it is -1.
    pub fn given_memory(&self) -> Option<u64> {
        self.number(PROCESS_MEMORY)
    }

    /// Reports a `process.memory.max.bytes` that is not in effect.
    fn judge_given_memory(&self, findings: &mut Findings) {
        let Some(given) = self.given_memory() else {
            return;
        };
        if GIVEN_MEMORY.get() != Some(&given) {
            findings.refusals.push(format!(
                "{PROCESS_MEMORY} needs a node with a process of its own. In an embedded broker or a test \
                 cluster, set {}, {} and {}",
                Budget::COORDINATORS.key,
                Budget::PRODUCERS.key,
                Budget::METADATA.key
            ));
        } else if let Some(limit) = highwater_host::memory_limit().filter(|limit| *limit < given) {
            findings.warnings.push(format!(
                "{PROCESS_MEMORY}={given} is more than the container, the machine or `ulimit -d` allows: the node \
                 keeps to {limit} bytes"
            ));
        }
    }

    /// Reports the settings that cannot take effect with the memory of the process.
    pub(crate) fn judge_memory(&self, config: &BrokerConfig, findings: &mut Findings) {
        self.judge_given_memory(findings);
        let batch_bytes = self.entries().get("message.max.bytes");
        let batch_bytes = batch_bytes
            .and_then(|text| text.trim().parse().ok())
            .unwrap_or(0);
        let request_bytes = config.socket_request_max_bytes;
        if batch_bytes > request_bytes && !self.entries().contains_key("socket.request.max.bytes") {
            findings.warnings.push(format!(
                "message.max.bytes={batch_bytes} cannot be used in full: socket.request.max.bytes is \
                 {request_bytes}, its default for this much memory. Raise socket.request.max.bytes too, or give \
                 the broker more memory"
            ));
        }
    }
}

/// Keys whose default is at most the memory limit divided by this.
const SHARES: [(&str, u64); 2] = [
    ("log.cleaner.dedupe.buffer.size", 8),
    ("socket.request.max.bytes", 8),
];
/// A small memory limit lowers no default below this.
const MIN_BYTES: u64 = 1 << 20;

/// The default of `key`, for which the table of keys has `default`.
pub(crate) fn within_memory(key: &str, default: i64) -> i64 {
    let share = SHARES.iter().find(|(name, _)| *name == key);
    let most = share.and_then(|(_, divisor)| Some(highwater_host::memory_limit()? / divisor));
    most.and_then(|most| i64::try_from(most.max(MIN_BYTES)).ok())
        .map_or(default, |most| most.min(default))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::layers::{Entries, Layers};

    struct Container(Option<u64>);

    impl highwater_host::Host for Container {
        fn memory_limit(&self) -> Option<u64> {
            self.0
        }
    }

    #[test]
    fn the_cleaner_gets_a_share_of_the_memory_unless_it_is_set() {
        const KEY: &str = "log.cleaner.dedupe.buffer.size";
        let mib_within = |limit_mib: Option<u64>, entries: &Entries| {
            let _entered = highwater_host::enter(Arc::new(Container(limit_mib.map(|it| it << 20))));
            Layers(vec![entries]).get::<i64>(KEY).expect("a number") >> 20
        };
        for (limit_mib, mib) in [
            (None, 128),
            (Some(4096), 128),
            (Some(128), 16),
            (Some(4), 1),
        ] {
            assert_eq!(mib_within(limit_mib, &Entries::new()), mib);
        }
        let set = Entries::from([(KEY.to_owned(), "67108864".to_owned())]);
        assert_eq!(mib_within(Some(128), &set), 64);
    }

    #[test]
    fn a_budget_is_a_share_of_the_memory_unless_it_is_set() {
        let budget = |given: &str| {
            let config = StaticConfig::from_entries([(Budget::HTTP.key, given)]).unwrap();
            config.budget(Budget::HTTP, 800)
        };
        assert_eq!([budget("-1"), budget(" 5000 ")], [100, 5000]);
    }

    #[test]
    fn a_batch_limit_that_the_memory_contradicts_is_said_at_the_start() {
        let warnings = |limit_mib: u64| {
            let _entered = highwater_host::enter(Arc::new(Container(Some(limit_mib << 20))));
            let given = StaticConfig::from_entries([("message.max.bytes", "50000000")]).unwrap();
            let config = BrokerConfig::from_static(&given).unwrap();
            given.check_protection(&config).unwrap().concat()
        };
        assert!(warnings(256).contains("socket.request.max.bytes is 33554432"));
        assert_eq!(warnings(1024), "");
    }
}
