//! The workloads that measure Highwater's own commands, and no broker.

use crate::broker::Setup::Fresh;
use crate::goal::Base::Unit;
use crate::goal::at_most;
use crate::workload::{Workload, with};
use crate::workloads::tools::{CPU_RATIOS, MEMORY_RATIOS, beside_kcat};

pub(super) fn all() -> Vec<Workload> {
    let sizes = [("tools-1", 1), ("tools-200", 200), ("tools-3000", 3000)];
    let cpu = CPU_RATIOS.map(|name| at_most(name, 0.5, Unit));
    let memory = MEMORY_RATIOS.map(|name| at_most(name, 2.0, Unit));
    let all = sizes.map(|(name, partitions)| Workload {
        has_kafka: false,
        goals: [cpu, memory].concat(),
        ..with(name, Fresh, beside_kcat, partitions).rounds(5)
    });
    all.into()
}
