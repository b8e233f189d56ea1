//! Which producer ids may come from a backup.
//!
//! Nodes are backed up at different times, so a restored partition may know later epochs of a producer id than the
//! coordinator. It would fence a new producer that gets a lower epoch, and could drop the batches of one that gets the
//! same epoch as duplicates. So a new producer of such an id gets the last epoch, after which the id is replaced.
//!
//! A new id at once would not fence the old producer in the partitions, and its aborts would not end a transaction that
//! they still have open.

use highwater_replication::cluster::{ClusterImage, rebuilds};

/// A bound above all producer ids from before the last `recover-metadata`; 0 if that has never run.
///
/// The exact bound is not stored, so this one rises with each allocation. An id that it passes later only uses up its
/// epochs early.
pub(crate) fn restored_ids_end(image: &ClusterImage) -> i64 {
    if rebuilds::count(image) == 0 {
        return 0;
    }
    image
        .next_producer_id()
        .saturating_sub(rebuilds::PRODUCER_ID_GAP)
}
