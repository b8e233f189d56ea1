//! The files of all replicas are equal at the end.

use crate::invariants::sample::Contents;
use crate::verdict::{Verdict, ensure};

/// The copy of each node reaches `min_end`, and below `equal_below` they are equal where they overlap.
pub(crate) fn check_equal(
    copies: &[(i32, Contents)],
    min_end: i64,
    equal_below: i64,
    is_compacted: bool,
) -> Verdict {
    for (node, copy) in copies {
        let end = copy.end_offset;
        ensure!(
            end >= min_end,
            "replicas-equal",
            "it ends at {end} on node {node}, which was in sync at {min_end}"
        );
        for (other_node, other) in copies.iter().filter(|(other, _)| other != node) {
            let batches = other.visible().iter();
            for batch in batches.take_while(|batch| batch.base_offset < end.min(equal_below)) {
                ensure!(
                    copy.covers(batch, is_compacted),
                    "replicas-equal",
                    "node {other_node} has {batch:?} where node {node} has {:?}",
                    copy.overlapping(batch)
                );
            }
        }
    }
    Ok(())
}
