//! The workloads of one broker, by name.

use anyhow::Result;

use crate::broker::Bench;
use crate::report::Figure;
use crate::workloads::{self, Settings};

/// Which broker a workload wants to be given.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Setup {
    /// One that has run the earlier workloads too, and is warm.
    Shared,
    /// A new process on an empty directory.
    Fresh,
}

/// One line of the plan.
pub(crate) struct Workload {
    pub(crate) name: &'static str,
    pub(crate) setup: Setup,
    /// Rounds when the command line names none.
    pub(crate) rounds: usize,
    pub(crate) run: fn(&mut Bench, &Settings) -> Result<Vec<Figure>>,
}

/// Everything, in the order in which it runs.
pub(crate) const ALL: &[Workload] = &[
    Workload {
        name: "ready-empty",
        setup: Setup::Fresh,
        rounds: 3,
        run: workloads::ready_empty,
    },
    Workload {
        name: "produce-64k",
        setup: Setup::Shared,
        rounds: 5,
        run: workloads::produce_64k,
    },
    Workload {
        name: "produce-1k",
        setup: Setup::Shared,
        rounds: 5,
        run: workloads::produce_1k,
    },
    Workload {
        name: "produce-1k-one",
        setup: Setup::Shared,
        rounds: 5,
        run: workloads::produce_1k_one,
    },
    Workload {
        name: "fetch-fresh",
        setup: Setup::Shared,
        rounds: 5,
        run: workloads::fetch_fresh,
    },
    Workload {
        name: "fetch-old",
        setup: Setup::Fresh,
        rounds: 2,
        run: crate::restarts::fetch_old,
    },
    Workload {
        name: "idle-connections",
        setup: Setup::Fresh,
        rounds: 1,
        run: crate::idle::idle_connections,
    },
    Workload {
        name: "idle-consumers",
        setup: Setup::Fresh,
        rounds: 1,
        run: crate::idle::idle_consumers,
    },
    Workload {
        name: "parked-consumers",
        setup: Setup::Fresh,
        rounds: 1,
        run: crate::idle::parked_consumers,
    },
    Workload {
        name: "partitions-1000",
        setup: Setup::Fresh,
        rounds: 2,
        run: crate::restarts::partitions_1000,
    },
    Workload {
        name: "partitions-10000",
        setup: Setup::Fresh,
        rounds: 1,
        run: crate::restarts::partitions_10000,
    },
    Workload {
        name: "memory-steady",
        setup: Setup::Fresh,
        rounds: 1,
        run: workloads::memory_steady,
    },
    Workload {
        name: "ready-after-kill",
        setup: Setup::Fresh,
        rounds: 2,
        run: crate::restarts::ready_after_kill,
    },
];
