//! The hash by which a group notices that its topics have changed (KIP-1101).
//!
//! The hash is stored, so it must be the same as Apache Kafka's: XXH3-64 (from the `twox-hash` crate) over
//! little-endian numbers, and over strings as UTF-16 followed by their length. A group that moves between Kafka and
//! Highwater then keeps its epoch.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bytes::BufMut;
use highwater_replication::cluster::{ClusterImage, TopicImage};
use twox_hash::XxHash3_64;
use uuid::Uuid;

const VERSION: u8 = 0;

/// The hashes of topics in one image, shared by the groups of a shard.
#[derive(Debug, Default)]
pub(in crate::state) struct TopicHashes {
    image_offset: i64,
    hashes: HashMap<Uuid, u64>,
}

impl TopicHashes {
    /// The combined hash of the topics in `names` that exist, or 0 if none exists.
    pub(in crate::state) fn of_group<'a>(
        &mut self,
        image: &ClusterImage,
        names: impl Iterator<Item = &'a Arc<str>>,
    ) -> i64 {
        if self.image_offset != image.offset() {
            self.image_offset = image.offset();
            self.hashes.clear();
        }
        let names = BTreeSet::from_iter(names).into_iter();
        let mut bytes = Vec::new();
        for topic in names.filter_map(|name| image.topic(name)) {
            let hash = self.hashes.entry(topic.id.0);
            bytes.put_u64_le(*hash.or_insert_with(|| of_topic(image, topic)));
        }
        if bytes.is_empty() {
            return 0;
        }
        XxHash3_64::oneshot(&bytes) as i64
    }
}

fn of_topic(image: &ClusterImage, topic: &TopicImage) -> u64 {
    let mut bytes = vec![VERSION];
    let (high, low) = topic.id.0.as_u64_pair();
    bytes.put_u64_le(high);
    bytes.put_u64_le(low);
    put_string(&mut bytes, &topic.name);
    bytes.put_i32_le(topic.partitions.len() as i32);
    let mut racks = Vec::new();
    for (index, partition) in (0..).zip(&topic.partitions) {
        bytes.put_i32_le(index);
        let brokers = partition.replicas.iter().filter_map(|id| image.broker(*id));
        racks.extend(brokers.filter_map(|broker| broker.rack.as_deref()));
        racks.sort_unstable();
        for rack in racks.drain(..) {
            bytes.put_i32_le(java_length(rack));
            put_string(&mut bytes, rack);
        }
    }
    XxHash3_64::oneshot(&bytes)
}

fn put_string(bytes: &mut Vec<u8>, text: &str) {
    text.encode_utf16().for_each(|unit| bytes.put_u16_le(unit));
    bytes.put_i32_le(java_length(text));
}

fn java_length(text: &str) -> i32 {
    text.encode_utf16().count() as i32
}
