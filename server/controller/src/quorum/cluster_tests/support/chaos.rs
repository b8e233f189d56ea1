//! Random kills and network partitions under a load of requests.

use super::*;

/// Requests at whatever node while nodes are killed, cut off and let back; says how many were answered.
pub(crate) fn chaos(seed: u64, duration: Duration) -> usize {
    let mut random = fastrand::Rng::with_seed(seed);
    let mut cluster = Cluster::start_with(|settings| {
        settings.quorum.max_bytes_between_snapshots = 20_000;
    });
    let mut answered = BTreeSet::new();
    let (mut number, mut faults) = (0, 0);
    let began = cluster.now();
    let mut next_fault = cluster.now() + Duration::from_secs(5);
    while cluster.now() < began + duration {
        cluster.run_for(Duration::from_millis(random.u64(1..100)));
        let running = cluster.running();
        let active = cluster.active();
        let node = if active.is_empty() {
            running[random.usize(..running.len())]
        } else {
            active[random.usize(..active.len())]
        };
        let name = format!("topic-{number:05}");
        number += 1;
        if cluster.create_at(node, &name).is_ok() {
            answered.insert(name);
        }
        if cluster.now() < next_fault {
            continue;
        }
        faults += 1;
        let victim = NODES[random.usize(..NODES.len())];
        let other = NODES[random.usize(..NODES.len())];
        match random.usize(..5) {
            0 if running.len() == NODES.len() => cluster.kill(victim),
            1 => cluster.isolate(victim),
            2 if victim != other => cluster.block_one_way(victim, other),
            _ => {
                cluster.heal();
                for id in NODES {
                    if !cluster.running().contains(&id) {
                        cluster.restart(id);
                    }
                }
            }
        }
        next_fault = cluster.now() + Duration::from_millis(random.u64(500..4250));
    }
    cluster.heal();
    for id in NODES {
        if !cluster.running().contains(&id) {
            cluster.restart(id);
        }
    }
    cluster.create("zz-last");
    cluster.wait_until("all have the last topic", || {
        NODES
            .into_iter()
            .all(|id| cluster.handle(id).image().topic("zz-last").is_some())
    });
    cluster.check_logs();
    for id in NODES {
        let there: BTreeSet<String> = topics(&cluster.handle(id).image()).into_iter().collect();
        let lost: Vec<_> = answered.difference(&there).collect();
        assert!(lost.is_empty(), "seed {seed}: node {id} lost {lost:?}");
    }
    eprintln!(
        "seed {seed}: {number} requests, {} answered, {faults} faults",
        answered.len()
    );
    answered.len()
}
