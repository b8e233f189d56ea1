//! Polls the cluster while a page or a lesson needs it. Asks each broker on its client port for its metadata and
//! offsets, and reads the broker's log from disk.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_peer::offsets;
use highwater_wire::client::requests::FETCH_BY_NAME;
use tokio::time::{sleep, timeout};

use crate::plan::{BROKERS, CONTROLLER};
use crate::view::{BrokerView, Process, View};
use crate::world::World;
use crate::{admin, log_tail, narrator};

/// How often the cluster is polled.
const INTERVAL: Duration = Duration::from_millis(200);
/// A broker that takes longer than this to respond is shown as not responding.
const TIMEOUT: Duration = Duration::from_millis(800);

/// Polls the cluster in a loop, and pauses while nothing needs its views.
pub(crate) async fn observe(world: Arc<World>) {
    loop {
        if !world.is_watched() {
            world.interest.notified().await;
        }
        look(&world).await;
        sleep(INTERVAL).await;
    }
}

/// Polls the brokers once, updates the view, and narrates what has changed.
async fn look(world: &Arc<World>) {
    let topic = world.state.lock().topic.clone();
    if topic.is_empty() {
        return;
    }
    let brokers = join_all(BROKERS.map(|id| broker(world, id, &topic))).await;
    let eligible = world.cluster.image().ok().and_then(|image| {
        let eligible = &image.partition(&topic, 0)?.eligible_leader_replicas;
        Some(eligible.iter().map(|id| id.0).collect())
    });
    let mut now = View {
        brokers,
        eligible: eligible.unwrap_or_default(),
        ..View::empty(&topic)
    };
    let event = {
        let mut state = world.state.lock();
        if state.topic != topic {
            return;
        }
        now.remember(&state.view);
        let event = narrator::of_views(&state.view, &now);
        state.view = now;
        event
    };
    if let Some(event) = event {
        world.add_event(event);
    }
}

async fn broker(world: &Arc<World>, id: i32, topic: &str) -> BrokerView {
    let process = world.process(id);
    let mut view = BrokerView::unknown(id, process);
    let links = world.cluster.network.links();
    view.is_cut_off = links.is_cut_between(id, CONTROLLER);
    if process == Process::Running
        && let Some(client) = world.clients.get(&id)
    {
        let partitions = vec![(Arc::from(topic), 0)];
        let asked = async {
            let belief = admin::belief(client, topic).await;
            let list = |request| async move { client.call(&request).await };
            let fetch = |request| async move {
                let fetched = client.call_within(FETCH_BY_NAME..=FETCH_BY_NAME, |_| request);
                Ok(fetched.await?.1)
            };
            let offsets = offsets::of_replicas(&partitions, list, fetch).await;
            (belief, offsets)
        };
        if let Ok((belief, offsets)) = timeout(TIMEOUT, asked).await {
            view.belief = belief.ok().flatten();
            let offsets = offsets.ok().and_then(|answer| answer.into_values().next());
            if let Some(Ok(offsets)) = offsets {
                view.log_end_offset = Some(offsets.log_end_offset);
                view.high_watermark = offsets.high_watermark;
            }
        }
    }
    let (world, dir) = (Arc::clone(world), world.replica_dir(id, topic));
    let read = tokio::task::spawn_blocking(move || {
        let mut tails = world.tails.lock();
        let tail = tails.entry(id).or_default();
        if let Err(error) = tail.read(&dir) {
            tracing::debug!(%error, dir = %dir.display(), "cannot read a replica's log");
        }
        (tail.records(), tail.end(), log_tail::epochs(&dir))
    });
    if let Ok((records, end, epochs)) = read.await {
        view.tail = records;
        view.epochs = epochs;
        view.log_end_offset = view.log_end_offset.or(end);
    }
    view
}
