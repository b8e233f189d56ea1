//! An application's latency while one of three disks syncs slowly. Its broker leads a third of the partitions.

use std::time::Duration;

use anyhow::Result;

use super::{ApplicationLoad, P50, P99, RATE, try_rate, with_application};
use crate::broker::{Bench, wait_until};
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::workloads::clusters::Victim;

const SYNC_DELAY: Duration = Duration::from_millis(500);
/// Highwater promises to be fast again within 15 s and three of the slow syncs.
const TRANSITION: Duration = Duration::from_secs(17);

pub(crate) fn run(
    bench: &mut Bench,
    settings: &Settings,
    load: ApplicationLoad,
) -> Result<Vec<Figure>> {
    with_application(bench, settings, load, |bench, application, topic| {
        let mut measure = |bench: &Bench, length| {
            try_rate(bench, application, settings.rate, length).map(|(trial, _)| trial)
        };
        let slow = Victim::StandbyController.node_in(bench.cluster()?)?;
        let before = measure(bench, settings.measured)?;
        bench.cluster()?.delay_syncs(slow, SYNC_DELAY)?;
        let at_first = measure(bench, TRANSITION)?;
        let later = measure(bench, settings.measured)?;

        // The next round begins with three sound brokers.
        let cluster = bench.cluster()?;
        cluster.delay_syncs(slow, Duration::ZERO)?;
        for partition in 0..topic.partitions as i32 {
            wait_until("all replicas are in sync", || {
                Ok(cluster.partition(slow, &topic.name, partition)?.isr.len() == 3)
            })?;
        }
        Ok(vec![
            figure(RATE, "records/s", f64::from(later.rate)),
            figure(P50, "ms", later.p50_ms),
            figure(P99, "ms", later.p99_ms),
            figure("p99 in the first 17 s", "ms", at_first.p99_ms),
            figure("p99 before", "ms", before.p99_ms),
        ])
    })
}
