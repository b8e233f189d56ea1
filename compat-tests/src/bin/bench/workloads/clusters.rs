//! Three brokers of which one is lost or behind.

use std::time::Instant;

use anyhow::Result;
use compat_tests::cluster::Cluster;
use compat_tests::raw::Batch;

use crate::broker::{Bench, wait_until};
use crate::load::Topic;
use crate::load::produce::{self, STORED_BATCH_BYTES, fill};
use crate::report::{Figure, figure};
use crate::settings::Settings;

/// What else the killed leader of a partition is.
#[derive(Clone, Copy)]
pub(crate) enum Victim {
    StandbyController,
    ActiveController,
}

impl Victim {
    pub(crate) fn node_in(self, cluster: &Cluster) -> Result<i32> {
        let active = cluster.quorum(1)?.leader;
        Ok(match self {
            Self::StandbyController => active % 3 + 1,
            Self::ActiveController => active,
        })
    }
}

/// From the `kill -9` of a leader to the first write that another one acknowledges.
pub(crate) fn fail_over(bench: &mut Bench, _: &Settings, victim: Victim) -> Result<Vec<Figure>> {
    let topic = bench.create_topic(3, &[])?;
    let cluster = bench.cluster()?;
    let leader = victim.node_in(cluster)?;
    let frame = produce::frame(
        &topic,
        leader as usize - 1,
        Batch::of_size(1 << 10).encode(),
    )?;
    let append = |cluster: &Cluster, id| produce::append(&mut cluster.connect(id)?, &frame);
    append(cluster, leader)?;
    let began = Instant::now();
    cluster.kill(leader)?;
    wait_until("another broker takes over", || {
        Ok((1..=3).any(|id| id != leader && append(cluster, id).is_ok()))
    })?;
    let took = began.elapsed();
    start_until_in_sync(cluster, leader, &topic)?;
    Ok(vec![figure(
        "first acknowledged write",
        "ms",
        took.as_secs_f64() * 1000.0,
    )])
}

fn start_until_in_sync(cluster: &mut Cluster, id: i32, topic: &Topic) -> Result<()> {
    cluster.start_again(id)?;
    (0..topic.partitions as i32).try_for_each(|partition| {
        wait_until("the follower is in sync", || {
            Ok(cluster
                .partition(id % 3 + 1, &topic.name, partition)?
                .isr
                .contains(&id))
        })
    })
}

/// A follower was down while the others took 2 GiB: from its start until it is in sync.
pub(crate) fn catch_up(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topic = bench.create_topic(2, &[])?;
    bench.cluster()?.stop(3)?;
    fill(&topic, STORED_BATCH_BYTES, settings.scaled(2 << 30))?;
    let before = bench.used()?;
    let began = Instant::now();
    start_until_in_sync(bench.cluster()?, 3, &topic)?;
    let took = began.elapsed();
    // The follower's process began at zero.
    let used = bench.used()?.since(before);
    bench.delete_topics(&[topic])?;
    Ok(vec![
        figure("in sync after", "s", took.as_secs_f64()),
        figure("CPU of all brokers", "s", used.cpu_seconds),
    ])
}
