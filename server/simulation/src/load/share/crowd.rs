//! A process with many idle share consumers is killed while their fetches wait, and then records arrive.
//!
//! It happens after the faults, since only then is a close known to reach the broker in a given time.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_wire::messages::ShareFetchRequest;
use simulation_machine::now_ms;
use tokio::time::{sleep, timeout};

use super::group::ShareGroup;
use super::session::{Acknowledgements, Session};
use crate::load::client::{Client, TIMEOUT_MS};
use crate::load::deadline::{AVAILABLE, Deadline};
use crate::load::producer::Producer;
use crate::load::topics::Partition;
use crate::plan::one_of;
use crate::story;

/// Enough to connect and send a fetch, or for a close to arrive, on the slowest network without faults.
const ARRIVAL: Duration = Duration::from_millis(500);

/// `drained` has each partition with the group's start offset, behind which there is nothing to deliver.
pub(super) async fn play(group: &Arc<ShareGroup>, drained: &[(Partition, i64)]) {
    let mut producer = Producer::new(&group.context, "producer-after-crowd");
    let rng = &mut producer.client.rng;
    let plain = drained.iter().filter(|(it, _)| !it.topic.is_transactional);
    let Some((partition, start_offset)) = rng.choice(Vec::from_iter(plain)) else {
        return;
    };
    let (size, version) = (
        group.rules.delivery_limit + rng.i16(1..=3),
        one_of(rng, &[1, 2]),
    );
    let member = |number| Client::new(&group.context, format!("share-crowd-{number}"));
    let crowd = Vec::from_iter((1..=size).map(member));
    let fetches = crowd
        .iter()
        .map(|client| wait_for_records(client, group, partition, version));
    _ = timeout(ARRIVAL, join_all(fetches)).await;
    for client in &crowd {
        let connection = client.connection(partition.leader);
        connection.disconnect("the consumer is killed");
    }
    story::count(story::Kind::Operation, "share crowd dies");
    tracing::info!("{size} idle share consumers of {partition} close their connections");
    sleep(ARRIVAL).await;

    group.history(partition, |history| history.on_all_closed(*start_offset));
    let deadline = Deadline::start();
    loop {
        let is_same = |it: &Partition| it.id() == partition.id() && it.leader >= 0;
        if let Some(led) = producer.client.any_partition(is_same).await
            && producer.probe(&led).await
        {
            break;
        }
        producer.client.mark_stale();
        let problem = format!("{partition} takes no write");
        deadline.back_off(AVAILABLE, problem).await;
    }
    // No living consumer competes for the records while those fetches could still wait.
    sleep(Duration::from_millis(TIMEOUT_MS.unsigned_abs().into())).await;
}

async fn wait_for_records(
    client: &Client,
    group: &ShareGroup,
    partition: &Partition,
    version: i16,
) {
    let id = format!("share#{}", group.context.unique());
    let mut session = Session::new(partition.leader, version, id.into(), now_ms());
    let request = ShareFetchRequest {
        max_wait_ms: TIMEOUT_MS,
        min_bytes: 1,
        max_records: 500,
        batch_size: 500,
        ..ShareFetchRequest::default()
    };
    let (wanted, none) = (std::slice::from_ref(partition), Acknowledgements::new());
    // An answer that comes before the kill is judged like any other.
    _ = Box::pin(session.fetch(client, group, request, wanted, &none)).await;
}
