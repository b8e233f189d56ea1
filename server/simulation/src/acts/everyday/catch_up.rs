//! A node that was down has missed megabytes of metadata, and comes back behind a slow link.

use std::thread::sleep;
use std::time::Duration;

use fastrand::Rng;
use kafka_protocol::messages::AlterClientQuotasRequest;
use kafka_protocol::messages::alter_client_quotas_request::{EntityData, EntryData, OpData};
use simulation_machine::network::LinkFault;
use simulation_machine::now_ms;

use super::bystander::Bystander;
use super::pick;
use crate::acts::eventually;
use crate::acts::requests;
use crate::admin::change_metadata;
use crate::cluster::Cluster;
use crate::plan::{ip, one_of};
use crate::story::{self, announce};

pub(super) const MISSED_BYTES: u64 = 2_000_000;
/// Of the client id in each quota. Few large records cost less processor time than many small ones.
const NAME_BYTES: u64 = 25_000;
/// With the quotas, more entries than the quorum's log keeps behind a snapshot.
const ENTRIES_BEFORE_SNAPSHOT: i32 = 40;
/// For the start of the node and its registration, beside twice the time that the bytes need.
const MARGIN_MS: u64 = 15_000;

pub(super) fn by_entries(cluster: &Cluster, rng: &mut Rng) {
    let bytes_per_ms = one_of(rng, &[100, 250, 750]);
    play(cluster, rng, "catching up by entries", 0, bytes_per_ms);
}

pub(super) fn by_snapshot(cluster: &Cluster, rng: &mut Rng) {
    let (name, bytes_per_ms) = ("catching up by a snapshot", one_of(rng, &[60, 90]));
    play(cluster, rng, name, ENTRIES_BEFORE_SNAPSHOT, bytes_per_ms);
}

fn play(cluster: &Cluster, rng: &mut Rng, name: &str, small_entries: i32, bytes_per_ms: u64) {
    let id = pick(cluster, rng, |_| true);
    let (node, bystander) = (cluster.node(id), Bystander::new(cluster, Some(id), rng));
    node.stop();
    let mut left = small_entries;
    eventually("the metadata changes", || {
        let active = cluster.observer.active_controller()?;
        left -= change_metadata(&cluster.network, active, left);
        (left == 0).then_some(())
    });
    for number in 0..MISSED_BYTES / NAME_BYTES {
        set_quota(cluster, number);
    }
    let offset = eventually("a node has metadata", || cluster.observer.image()).offset();

    let fault = LinkFault::Slow {
        delay_ms: one_of(rng, &[0, 20]),
        bytes_per_ms,
    };
    let mut links = cluster.plan.links();
    links.retain(|(from, to)| [from, to].contains(&&ip(id)));
    let limit_ms = 2 * MISSED_BYTES / bytes_per_ms + MARGIN_MS;
    cluster.network.with_link_fault(&links, fault, || {
        bystander.writes_during(|| {
            announce(name, format_args!("node {id}, {fault:?}"));
            node.start();
            let began_ms = now_ms();
            while !cluster.observer.has_metadata_at(id, offset) {
                if now_ms() - began_ms > limit_ms {
                    story::fail(
                        "a slow link is enough",
                        format_args!("node {id} has not caught up within {limit_ms} ms"),
                    );
                }
                sleep(Duration::from_millis(200));
            }
            let took_ms = now_ms() - began_ms;
            tracing::info!("node {id} has caught up in {took_ms} of {limit_ms} ms");
            cluster.wait_until_whole();
        });
    });
}

fn set_quota(cluster: &Cluster, number: u64) {
    let name = format!("{number}{}", "x".repeat(NAME_BYTES as usize));
    let client = EntityData::default()
        .with_entity_type("client-id".into())
        .with_entity_name(Some(name.into()));
    let rate = OpData::default()
        .with_key("producer_byte_rate".into())
        .with_value(1e6);
    let entry = EntryData::default()
        .with_entity(vec![client])
        .with_ops(vec![rate]);
    let request = AlterClientQuotasRequest::default().with_entries(vec![entry]);
    eventually("a quota is set", || {
        let response = requests::ask_broker(cluster, &request)?;
        (response.entries.first()?.error_code == 0).then_some(())
    });
}
