//! Single requests and answers between nodes that arrive after the election, restart or change that makes them stale.

use std::thread;

use fastrand::Rng;
use highwater_controller::QUORUM_API_KEY;
use kafka_protocol::messages::{ApiKey, BrokerId, ElectLeadersRequest};
use simulation_machine::network::{Held, LinkFault, Trap};
use simulation_machine::now_ms;

use super::aimed::leader_flaps;
use super::disk::remove_files;
use super::network::{both_ways, others, with_link_fault};
use super::process::{power_cycle, stop_or_kill};
use super::stage::{Claim, Stage, announce, duration_ms, wait};
use crate::admin::{reassign, with_controller};
use crate::exposure::Loss;
use crate::load::FLAPPING_TOPIC;
use crate::plan::{CLIENT_PORT, CONTROLLER_PORT, ip, one_of};
use crate::settings::{Timing, runs_defaults};

const POLL_MS: u64 = 20;
/// How long a fault waits for its message, or for a broker to come back.
const PATIENCE_MS: u64 = 4000;

/// A kind of request between nodes.
#[derive(Clone, Copy)]
struct Call {
    name: &'static str,
    api_key: i16,
    port: Option<u16>,
    /// Whether it is sent only after a broker's start.
    follows_start: bool,
}

const fn call(name: &'static str, api_key: ApiKey, follows_start: bool) -> Call {
    Call {
        name,
        api_key: api_key as i16,
        port: None,
        follows_start,
    }
}

const FETCH: Call = Call {
    port: Some(CLIENT_PORT),
    ..call("Fetch", ApiKey::Fetch, false)
};
const METADATA_FETCH: Call = Call {
    port: Some(CONTROLLER_PORT),
    ..call("metadata Fetch", ApiKey::Fetch, false)
};
const HEARTBEAT: Call = call("BrokerHeartbeat", ApiKey::BrokerHeartbeat, false);
const ALTER_PARTITION: Call = call("AlterPartition", ApiKey::AlterPartition, true);
const MARKERS: Call = call("WriteTxnMarkers", ApiKey::WriteTxnMarkers, false);
const WRITE_SHARE_STATE: Call = call("WriteShareGroupState", ApiKey::WriteShareGroupState, false);
const QUORUM: Call = Call {
    name: "quorum RPC",
    api_key: QUORUM_API_KEY,
    port: None,
    follows_start: false,
};

const CALLS: &[Call] = &[
    FETCH,
    FETCH,
    FETCH,
    METADATA_FETCH,
    ALTER_PARTITION,
    ALTER_PARTITION,
    HEARTBEAT,
    HEARTBEAT,
    QUORUM,
    QUORUM,
    call("BrokerRegistration", ApiKey::BrokerRegistration, true),
    call("AssignReplicasToDirs", ApiKey::AssignReplicasToDirs, false),
    call("AllocateProducerIds", ApiKey::AllocateProducerIds, true),
    call("FetchSnapshot", ApiKey::FetchSnapshot, true),
    call("ListOffsets", ApiKey::ListOffsets, true),
];
const TRANSACTION_CALLS: &[Call] = &[
    MARKERS,
    call("AddPartitionsToTxn", ApiKey::AddPartitionsToTxn, false),
];

const SHARE_CALLS: &[Call] = &[
    call(
        "InitializeShareGroupState",
        ApiKey::InitializeShareGroupState,
        false,
    ),
    call("ReadShareGroupState", ApiKey::ReadShareGroupState, true),
    WRITE_SHARE_STATE,
    WRITE_SHARE_STATE,
];

/// Holds any kind of message back while one of its two nodes restarts or is deposed, or while leaders change.
pub(super) fn any_message(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let plan = &stage.cluster.plan;
    let calls = if plan.has_transactions() && rng.bool() {
        TRANSACTION_CALLS
    } else if plan.has_share_group() && rng.bool() {
        SHARE_CALLS
    } else {
        CALLS
    };
    let call = one_of(rng, calls);
    let is_answer = rng.u8(..3) == 0;
    let restarted = if call.follows_start {
        Some(stage.claim(rng, |node| node.is_broker)?)
    } else {
        None
    };
    if let Some(node) = &restarted {
        stop_or_kill(node, rng);
        wait(duration_ms(rng));
        node.start();
    }
    // Not always the first one that a busy node sends.
    wait(if call.follows_start {
        0
    } else {
        rng.u64(..300)
    });
    hold(stage, call, is_answer, |from, to| {
        drop(restarted);
        // An answer needs its receiver to go on waiting, and a request needs its receiver to stay.
        let victim = |id| id == from || (!is_answer && id != to);
        match rng.u8(..5) {
            0 | 1 => {
                let node = stage.claim(rng, |node| node.id == from);
                let node = node.or_else(|| stage.claim(rng, |node| victim(node.id)))?;
                restart_with_loss(stage, &node, rng);
            }
            2 => leader_flaps(stage, rng)?,
            3 => {
                let links = both_ways(from, &others(stage, from));
                let ms = Timing::of_seed().session_ms + rng.u64(..2000);
                with_link_fault(stage, &links, LinkFault::Cut, || wait(ms));
            }
            _ => {
                let node = stage.claim(rng, |node| node.id != from && node.id != to)?;
                restart_with_loss(stage, &node, rng);
            }
        }
        wait(one_of(rng, &[0, 100, 1000, 4000]));
        Some(())
    })
}

/// A leader's request to take a follower into the ISR arrives when that follower has lost records and is back.
pub(super) fn isr_expansion(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    node.stop();
    node.start();
    hold(stage, ALTER_PARTITION, false, |leader, _| {
        if leader != node.plan.id {
            without_fetches(stage, node.plan.id, leader, || {
                restart_with_loss(stage, &node, rng)
            });
        }
        Some(())
    })
}

/// A fetch of a follower's earlier run arrives while the new run, which has lost records, gets none through.
pub(super) fn fetch_of_earlier_run(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let node = stage.claim(rng, |node| node.is_broker && stage.may_damage(node))?;
    let id = node.plan.id;
    let leader = rng.choice(Vec::from_iter(
        stage.cluster.plan.brokers().filter(|other| *other != id),
    ))?;
    let network = &stage.cluster.network;
    network.with_trap(trap(FETCH, false, &[id], &[leader]), |caught| {
        wait_for(|| caught().is_some()).then(|| {
            announce(
                "late message",
                format_args!("Fetch from node {id} to {leader}, past a restart"),
            );
            without_fetches(stage, id, leader, || restart_with_loss(stage, &node, rng));
        })
    })
}

/// The heartbeat by which a broker asks to shut down arrives when its next run is in service.
pub(super) fn shutdown_of_earlier_run(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let active = stage.cluster.observer.active_controller()?;
    let node = stage.claim(rng, |node| node.is_broker && node.id != active)?;
    let id = node.plan.id;
    announce(
        "late message",
        format_args!("BrokerHeartbeat from node {id}, past a restart"),
    );
    let heartbeat = trap(HEARTBEAT, false, &[id], &[active]);
    stage.cluster.network.with_trap(heartbeat, |caught| {
        thread::scope(|scope| {
            scope.spawn(|| node.stop());
            wait_for(|| caught().is_some());
            node.kill();
        });
        restart_with_loss(stage, &node, rng);
    });
    Some(())
}

/// A request for another ISR arrives after its leader has given up on it, and the ISR has changed several times.
pub(super) fn overtaken_proposal(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let timing = Timing::of_seed();
    // With the shipped times it would take most of two minutes.
    (!runs_defaults(stage.cluster.plan.seed)).then_some(())?;
    let node = stage.claim(rng, |node| node.is_broker)?;
    node.stop();
    node.start();
    thread::scope(|scope| {
        hold(stage, ALTER_PARTITION, false, |leader, _| {
            let followers = stage.cluster.plan.brokers().filter(|id| *id != leader);
            let follower = rng.choice(Vec::from_iter(followers))?;
            // The leader sends it again, and then drops a follower that it no longer hears.
            wait(timing.session_ms + 3000);
            let ms = timing.replica_lag_ms * 3 / 2 + 1500;
            scope.spawn(move || {
                let links = [(ip(follower), ip(leader))];
                with_link_fault(stage, &links, LinkFault::Cut, || wait(ms + 1000));
            });
            wait(ms);
            Some(())
        })
    })
}

/// A marker arrives when its receiver has given up its partitions and leads them again.
pub(super) fn marker_past_elections(stage: &Stage<'_>, rng: &mut Rng) -> Option<()> {
    let cluster = stage.cluster;
    hold(stage, MARKERS, false, |_, leader| {
        let (active, image) = (
            cluster.observer.active_controller()?,
            cluster.observer.image()?,
        );
        let mut led = Vec::new();
        for (index, state) in (0..).zip(image.topic(FLAPPING_TOPIC)?.partitions.iter()) {
            if state.leader.is_some_and(|id| id.0 == leader) && state.replicas.len() == 3 {
                let replicas = Vec::from_iter(state.replicas.iter().map(|id| BrokerId(id.0)));
                led.push((index, replicas));
            }
        }
        for leads in [false, true] {
            with_controller(&cluster.network, active, 3000, async |controller| {
                for (index, replicas) in &mut led {
                    replicas.sort_by_key(|id| (id.0 == leader) != leads);
                    controller
                        .call(&reassign(FLAPPING_TOPIC, *index, replicas))
                        .await?;
                }
                let all = ElectLeadersRequest::default().with_topic_partitions(None);
                controller.call(&all).await
            });
            wait(rng.u64(100..if leads { 1500 } else { 300 }));
        }
        Some(())
    })
}

fn trap(call: Call, is_answer: bool, senders: &[i32], receivers: &[i32]) -> Trap {
    Trap {
        api_key: call.api_key,
        port: call.port,
        is_answer,
        senders: senders.iter().copied().map(ip).collect(),
        receivers: receivers.iter().copied().map(ip).collect(),
    }
}

/// Holds the next such message between two nodes back while `change` runs, which gets its sender and receiver.
fn hold(
    stage: &Stage<'_>,
    call: Call,
    is_answer: bool,
    change: impl FnOnce(i32, i32) -> Option<()>,
) -> Option<()> {
    let cluster = stage.cluster;
    let nodes = Vec::from_iter(cluster.plan.nodes.iter().map(|node| node.id));
    cluster
        .network
        .with_trap(trap(call, is_answer, &nodes, &nodes), |caught| {
            wait_for(|| caught().is_some());
            let Held { from, to, .. } = caught()?;
            let [from, to] = [from, to].map(|end| nodes.iter().copied().find(|id| ip(*id) == end));
            let (from, to) = from.zip(to)?;
            let kind = if is_answer { "answer" } else { "request" };
            let message = format!("{} {kind} from node {from} to {to}", call.name);
            announce("late message", &message);
            let caller = if is_answer { to } else { from };
            cluster.exposure.while_hindered(&[caller], || {
                if change(from, to).is_none() {
                    wait(Timing::of_seed().session_ms);
                }
            });
            tracing::info!("the {message} goes on");
            Some(())
        })
}

/// Runs `restart`, and keeps the follower's new run from fetching until a moment after this has returned.
fn without_fetches(stage: &Stage<'_>, follower: i32, leader: i32, restart: impl FnOnce()) {
    let network = stage.cluster.network.clone();
    let (ended, end) = std::sync::mpsc::channel::<()>();
    let fetch = trap(FETCH, false, &[follower], &[leader]);
    thread::spawn(move || {
        network.with_trap(fetch, |_| {
            // Ends when the sender is dropped.
            while end.recv().is_ok() {}
            wait(1000);
        });
    });
    restart();
    drop(ended);
}

/// Waits until the new run of a broker is in service.
fn restart_with_loss(stage: &Stage<'_>, node: &Claim<'_>, rng: &mut Rng) {
    let id = node.plan.id;
    let active_epoch = || {
        let image = stage.cluster.observer.image()?;
        let broker = image.brokers().values().find(|broker| broker.id.0 == id)?;
        broker.is_active().then_some(broker.epoch)
    };
    let before = active_epoch();
    node.kill();
    if stage.may_damage(node.plan) {
        if node.plan.is_broker && rng.bool() {
            remove_files(stage, node, rng)
        } else {
            stage.damage(node.plan, Loss::Unsynced);
            power_cycle(stage, node, rng);
        }
    }
    node.start();
    wait_for(|| !node.plan.is_broker || active_epoch() > before);
}

fn wait_for(is_done: impl Fn() -> bool) -> bool {
    let deadline_ms = now_ms() + PATIENCE_MS;
    while !is_done() && now_ms() < deadline_ms {
        wait(POLL_MS);
    }
    is_done()
}
