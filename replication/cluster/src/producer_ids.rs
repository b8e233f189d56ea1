//! Blocks of producer ids (KIP-730). No id is given out twice in the life of the cluster, because
//! the record that advances the next block is committed before a block is used.

use std::ops::Range;

use highwater_types::{BrokerEpoch, BrokerId};

use super::brokers::check_broker_epoch;
use super::error::ClusterError;
use super::image::ClusterImage;
use super::rebuilds;
use super::records::{MetadataRecord, ProducerIdsRecord};

pub(crate) const PRODUCER_ID_BLOCK_SIZE: i64 = 1000;
/// A new cluster begins with one of so many blocks. That leaves a billion ids for clients that keep them in 32 bits.
const FIRST_BLOCKS: u32 = (1 << 30) / PRODUCER_ID_BLOCK_SIZE as u32;

/// Decides an AllocateProducerIds request: returns the record that reserves the next block of
/// producer ids for a broker, and that block.
///
/// The first block of a cluster, and the first after a [rebuild](rebuilds), skips a `random` number of blocks. Producers
/// may still use ids from an earlier cluster at the same address, or from an earlier restore of the same backup.
pub fn allocate_producer_ids(
    image: &ClusterImage,
    broker_id: BrokerId,
    broker_epoch: BrokerEpoch,
    random: impl FnOnce() -> u32,
) -> Result<(Vec<MetadataRecord>, Range<i64>), ClusterError> {
    check_broker_epoch(image, broker_id, broker_epoch)?;
    let mut records = Vec::from_iter(rebuilds::first_producer_ids_record(image));
    let blocks = if !records.is_empty() {
        random()
    } else if image.next_producer_id() == 0 {
        random() % FIRST_BLOCKS
    } else {
        0
    };
    let skipped = i64::from(blocks) * PRODUCER_ID_BLOCK_SIZE;
    let first = image.next_producer_id().saturating_add(skipped);
    let Some(next_producer_id) = first.checked_add(PRODUCER_ID_BLOCK_SIZE) else {
        return Err(ClusterError::UnknownServerError(format!(
            "Exhausted all producerIds as the next block's end producerId has exceeded the int64 type limit: {first}"
        )));
    };
    let record = ProducerIdsRecord {
        broker_id: broker_id.0,
        broker_epoch: broker_epoch.0,
        next_producer_id,
    };
    records.push(record.into());
    Ok((records, first..next_producer_id))
}
