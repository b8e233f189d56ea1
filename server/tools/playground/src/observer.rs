//! Looks at the cluster while a page or a lesson needs it. Reads each broker's metadata and offsets from its memory,
//! and its records from disk.
//!
//! It sends no requests. A broker would make them wait, refuse them or close their connection, and the page would show
//! that as something that has happened to the partition.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_replication::cluster::PartitionImage;
use highwater_storage::BrokerId;
use tokio::time::sleep;

use crate::plan::{BROKERS, CONTROLLER};
use crate::view::{Belief, BrokerView, View};
use crate::world::World;
use crate::{fate, narrator};

/// How often the cluster is looked at.
const INTERVAL: Duration = Duration::from_millis(200);

/// Looks at the cluster in a loop, and pauses while nothing needs its views.
pub(crate) async fn observe(world: Arc<World>) {
    loop {
        if !world.is_watched() {
            world.interest.notified().await;
        }
        look(&world).await;
        sleep(INTERVAL).await;
    }
}

/// Looks at the brokers once, updates the view, and narrates what has changed.
async fn look(world: &Arc<World>) {
    let topic = world.state.lock().topic.clone();
    if topic.is_empty() {
        return;
    }
    let brokers = join_all(BROKERS.map(|id| broker(world, id, &topic))).await;
    let eligible = world.cluster.image().ok().and_then(|image| {
        let partition = image.partition(&topic, 0)?;
        Some(sorted(&partition.eligible_leader_replicas))
    });
    let mut now = View {
        brokers,
        eligible: eligible.unwrap_or_default(),
        ..View::empty(&topic)
    };
    let events = {
        let mut state = world.state.lock();
        if state.topic != topic {
            return;
        }
        now.remember(&state.view);
        let moved = narrator::of_views(&state.view, &now);
        let lost = fate::follow(state.produced.make_contiguous(), &now);
        state.view = now;
        [moved, lost]
    };
    for event in events.into_iter().flatten() {
        world.add_event(event);
    }
}

async fn broker(world: &Arc<World>, id: i32, topic: &str) -> BrokerView {
    let cluster = &world.cluster;
    let mut view = BrokerView::unknown(id, world.process(id));
    view.is_cut_off = cluster.network.links().is_cut_between(id, CONTROLLER);
    // The metadata first: if it names the broker as leader, the log below is that of a leader.
    let image = cluster.image_of(id);
    view.belief = image.and_then(|image| Some(belief(image.partition(topic, 0)?)));
    if let Some(log) = cluster.log_of(id, topic, 0) {
        view.high_watermark = Some(log.high_watermark());
        view.log_end_offset = Some(log.log_end_offset());
        view.epochs = log.epoch_starts();
    }
    let (world, dir) = (Arc::clone(world), world.replica_dir(id, topic));
    let read = tokio::task::spawn_blocking(move || {
        let mut tails = world.tails.lock();
        let tail = tails.entry(id).or_default();
        if let Err(error) = tail.read(&dir) {
            tracing::debug!(%error, dir = %dir.display(), "cannot read a replica's log");
        }
        (tail.records(), tail.end())
    });
    if let Ok((records, end)) = read.await {
        view.tail = records;
        view.log_end_offset = view.log_end_offset.or(end);
    }
    view
}

fn belief(partition: &PartitionImage) -> Belief {
    Belief {
        leader: partition.leader.map(|id| id.0),
        leader_epoch: partition.leader_epoch.0,
        isr: sorted(&partition.isr),
        replicas: partition.replicas.iter().map(|id| id.0).collect(),
    }
}

fn sorted(ids: &[BrokerId]) -> Vec<i32> {
    let mut ids = Vec::from_iter(ids.iter().map(|id| id.0));
    ids.sort_unstable();
    ids
}
