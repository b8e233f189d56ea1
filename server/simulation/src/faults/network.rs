//! Faults of the network, between nodes and towards the clients.

use std::net::IpAddr;

use fastrand::Rng;
use simulation_machine::network::{ConnectionFault, LinkFault};

use super::stage::{Stage, announce, duration_ms, wait};
use crate::plan::{CLIENTS, ip, one_of};

/// All machines but `id`, the clients last.
pub(super) fn others(stage: &Stage<'_>, id: i32) -> Vec<i32> {
    let nodes = stage.cluster.plan.nodes.iter().map(|node| node.id);
    nodes
        .filter(|&other| other != id)
        .chain([CLIENTS])
        .collect()
}

pub(super) fn both_ways(id: i32, others: &[i32]) -> Vec<(IpAddr, IpAddr)> {
    let links = |&other| [(ip(id), ip(other)), (ip(other), ip(id))];
    others.iter().flat_map(links).collect()
}

/// Has `fault` on `links` while `during` runs, and notes whose way to the active controller that hinders.
pub(super) fn with_link_fault(
    stage: &Stage<'_>,
    links: &[(IpAddr, IpAddr)],
    fault: LinkFault,
    during: impl FnOnce(),
) {
    let cluster = stage.cluster;
    let active = cluster.observer.active_controller().map(ip);
    let is_hindered = |node: IpAddr| {
        links.iter().any(|&link| {
            let ends = <[IpAddr; 2]>::from(link);
            ends.contains(&node)
                && !ends.contains(&ip(CLIENTS))
                && active.is_none_or(|active| ends.contains(&active))
        })
    };
    let hindered = Vec::from_iter(cluster.plan.brokers().filter(|id| is_hindered(ip(*id))));
    cluster.exposure.while_hindered(&hindered, || {
        cluster.network.with_link_fault(links, fault, during);
    });
}

/// Cuts a node off from all others. Mostly the clients still reach it, so that a deposed leader gets writes.
pub(super) fn isolate(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let id = stage.any_node(rng).plan.id;
    let mut others = others(stage, id);
    others.pop_if(|_| rng.u8(..4) != 0);
    disturb(stage, rng, "isolation", id, &others, LinkFault::Cut)
}

pub(super) fn cut_link(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let id = stage.any_node(rng).plan.id;
    let other = one_of(rng, &others(stage, id));
    disturb(stage, rng, "cut link", id, &[other], LinkFault::Cut)
}

pub(super) fn slow_link(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let id = stage.any_node(rng).plan.id;
    let mut others = others(stage, id);
    rng.shuffle(&mut others);
    others.truncate(rng.usize(1..=others.len()));
    let fault = LinkFault::Slow {
        delay_ms: one_of(rng, &[50, 400, 1500]),
        bytes_per_ms: one_of(rng, &[1, 100]),
    };
    disturb(stage, rng, "slow link", id, &others, fault)
}

/// All machines are far apart. That keeps no broker from reaching the controller, so it excuses nothing.
pub(super) fn distance(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let fault = LinkFault::Slow {
        delay_ms: one_of(rng, &[30, 100]),
        bytes_per_ms: one_of(rng, &[250, 10_000]),
    };
    announce("distance", format_args!("{fault:?}"));
    let (network, links) = (&stage.cluster.network, stage.cluster.plan.links());
    network.with_link_fault(&links, fault, || wait(rng.u64(2000..8000)));
    tracing::info!("distance ends");
    Some(())
}

fn disturb(
    stage: &Stage<'_>,
    rng: &mut Rng,
    name: &str,
    id: i32,
    others: &[i32],
    fault: LinkFault,
) -> Option<()> {
    let mut links = both_ways(id, others);
    let direction = one_of(rng, &["to", "from", "to and from", "to and from"]);
    match direction {
        "to" => links.retain(|(from, _)| *from == ip(id)),
        "from" => links.retain(|(_, to)| *to == ip(id)),
        _ => {}
    }
    let name_of = |&other| match other {
        CLIENTS => "the clients".to_owned(),
        node => format!("node {node}"),
    };
    let others = Vec::from_iter(others.iter().map(name_of)).join(", ");
    let details = format!("node {id} {direction} {others}");
    announce(name, format_args!("{details} ({fault:?})"));
    with_link_fault(stage, &links, fault, || wait(duration_ms(rng)));
    tracing::info!("{name} ends: {details}");
    Some(())
}

pub(super) fn reset_connections(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    doom(stage, rng, "connections reset", ConnectionFault::Reset)
}

pub(super) fn hang_connections(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    doom(stage, rng, "connections hang", ConnectionFault::Hang)
}

fn doom(stage: &Stage<'_>, rng: &mut Rng, name: &str, fault: ConnectionFault) -> Option<()> {
    let id = stage.any_node(rng).plan.id;
    let count = stage.cluster.network.doom_connections(ip(id), fault);
    (count > 0).then(|| {
        stage.cluster.exposure.on_hindered(id);
        announce(
            name,
            format_args!("{count} connections of node {id}, within their next 300 bytes"),
        )
    })
}
