//! The workloads whose results are decided by the timers of brokers and clients.

use crate::broker::Setup::{OwnCluster, WithoutRebalanceDelay};
use crate::goal::Base::Unit;
use crate::goal::at_most;
use crate::workload::{Workload, with, workload};
use crate::workloads::client_waits;
use crate::workloads::clusters::{self, Victim};

pub(super) fn all() -> Vec<Workload> {
    let fail_over = |name, victim| with(name, OwnCluster, clusters::fail_over, victim).rounds(5);
    let all = [
        fail_over("cluster-fail-over", Victim::StandbyController),
        fail_over("cluster-controller-fail-over", Victim::ActiveController),
        workload("client-fail-over", OwnCluster, client_waits::fail_over)
            .rounds(9)
            .goal(at_most("consumed after SIGTERM", 600.0, Unit).in_every_round())
            .goal(at_most("consumed after SIGKILL", 600.0, Unit))
            .goal(at_most(
                "consumed after SIGKILL of the controller",
                1800.0,
                Unit,
            )),
        workload("client-hang", OwnCluster, client_waits::hang),
        workload(
            "client-idle",
            WithoutRebalanceDelay,
            client_waits::idle_consumer,
        )
        .rounds(5)
        .goal(at_most("watermarks", 50.0, Unit))
        .goal(at_most("topic listed", 10.0, Unit))
        // One wait for an empty fetch alone takes so long.
        .goal(at_most("first record of a new group", 500.0, Unit).in_every_round()),
    ];
    all.map(Workload::fair_when_cold).into()
}
