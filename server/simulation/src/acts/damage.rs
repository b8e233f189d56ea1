//! An act before the load: a bit or a block of one node's files changes, or another batch on each replica. No answer may
//! be wrong, and every replica has to become whole by itself.

use std::path::PathBuf;

use bytes::Bytes;
use fastrand::Rng;
use highwater_storage::record_batch::Batches;

use super::eventually;
use super::witness::Witness;
use crate::cluster::Cluster;
use crate::node::Node;
use crate::story::{self, announce};

/// The invariants inside the nodes skip this topic, since they take its files at their word.
pub(crate) const TOPIC: &str = "damaged";
const RECORDS: usize = 12;
const LOG_START: i64 = 1;
const MAX_BLOCK_BYTES: usize = 200;

/// Begins and ends with a whole cluster.
pub(crate) fn play(cluster: &Cluster, rng: &mut Rng) {
    let mut replicas = Vec::from_iter(cluster.plan.brokers());
    rng.shuffle(&mut replicas);
    replicas.truncate(3);
    if replicas.len() < 2 {
        return;
    }
    let mut witness = Witness::named(TOPIC, cluster, &replicas);
    (0..RECORDS).for_each(|_| witness.write());
    witness.delete_records(LOG_START);
    cluster.wait_until_whole();
    let sound = read(&witness, replicas[0], None);

    for _ in 0..rng.u8(1..=4) {
        if rng.u8(..4) == 0 {
            let mut batches = sound.clone();
            rng.shuffle(&mut batches);
            for (id, batch) in replicas.iter().zip(batches) {
                while_down(cluster, *id, rng, |node, rng| flip_in(node, &batch, rng));
            }
        } else {
            let id = replicas[rng.usize(..replicas.len())];
            while_down(cluster, id, rng, damage_any_file);
        }
        rng.shuffle(&mut replicas);
        for id in &replicas {
            read(&witness, *id, Some(&sound));
        }
    }
    witness.delete();
    cluster.wait_until_whole();
}

/// Stops or kills a node, lets `damage` change its files, and waits until it is back.
fn while_down(cluster: &Cluster, id: i32, rng: &mut Rng, damage: impl FnOnce(&Node, &mut Rng)) {
    let node = cluster.node(id);
    if rng.bool() {
        node.stop();
    } else {
        node.kill();
    }
    damage(node, rng);
    node.start();
    cluster.wait_until_whole();
}

/// The files of the topic, and the checkpoints and journals beside them.
fn files(node: &Node) -> Vec<PathBuf> {
    let is_hit = |path: &PathBuf| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_of_topic = (path.parent()).is_some_and(|dir| dir.ends_with(format!("{TOPIC}-0")));
        is_of_topic || name.ends_with("-offset-checkpoint") || name.starts_with("journal")
    };
    node.disk.files().into_iter().filter(is_hit).collect()
}

fn damage_any_file(node: &Node, rng: &mut Rng) {
    let Some(file) = rng.choice(files(node)) else {
        return;
    };
    node.disk.damage(&file, |bytes| {
        let at = rng.usize(..bytes.len().max(1));
        let (id, path) = (node.plan.id, file.display());
        announce("damaged file", format_args!("node {id}, {path} at {at}"));
        if let Some(byte) = bytes.get_mut(at).filter(|_| rng.bool()) {
            *byte ^= 1 << rng.u8(..8);
            return;
        }
        let is_noise = rng.bool();
        for byte in bytes
            .iter_mut()
            .skip(at)
            .take(rng.usize(1..MAX_BLOCK_BYTES))
        {
            *byte = if is_noise { rng.u8(..) } else { 0 };
        }
    });
}

/// Flips one bit of `batch` wherever the node has it, so that its journal cannot mend the segment.
fn flip_in(node: &Node, batch: &[u8], rng: &mut Rng) {
    let (at, bit) = (rng.usize(..batch.len()), rng.u8(..8));
    for file in files(node) {
        node.disk.damage(&file, |bytes| {
            if let Some(start) = bytes.windows(batch.len()).position(|it| it == batch) {
                let (id, path, at) = (node.plan.id, file.display(), start + at);
                announce("damaged batch", format_args!("node {id}, {path} at {at}"));
                bytes[at] ^= 1 << bit;
            }
        });
    }
}

/// Reads the log of one replica until it has served all of it. Fails the seed if a batch is not the `sound` one.
fn read(witness: &Witness<'_>, replica: i32, sound: Option<&[Bytes]>) -> Vec<Bytes> {
    let (mut offset, mut served) = (LOG_START, Vec::new());
    while offset < witness.end_offset() {
        let what = format_args!("{TOPIC}: broker {replica} serves offset {offset}");
        let records = eventually(what, || witness.read_replica(replica, offset));
        for (header, batch) in Batches::new(&records).map_while(Result::ok) {
            if sound.is_some_and(|sound| sound.get(served.len()).is_none_or(|it| it != batch)) {
                story::fail(
                    "damage is never served",
                    format_args!(
                        "{TOPIC}: broker {replica} serves another batch at offset {offset}"
                    ),
                );
            }
            offset = header.next_offset();
            served.push(records.slice_ref(batch));
        }
    }
    served
}
