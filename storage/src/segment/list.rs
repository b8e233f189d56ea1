//! The ordered set of a log's segments; replaced as a whole, so readers need no lock.

use std::sync::Arc;

use super::Segment;

/// Segments in order of their base offsets. Never empty once the log is open; the last one is the active one.
#[derive(Debug, Clone, Default)]
pub(crate) struct SegmentList(Vec<Arc<Segment>>);

impl SegmentList {
    /// An immutable list of a log's `segments`. There must be at least one, and their base offsets must ascend.
    pub(crate) fn new(segments: Vec<Arc<Segment>>) -> Self {
        debug_assert!(!segments.is_empty(), "a log has no segment");
        debug_assert!(
            segments.is_sorted_by(|a, b| a.base_offset() < b.base_offset()),
            "the base offsets of segments do not ascend"
        );
        Self(segments)
    }

    pub(crate) fn as_slice(&self) -> &[Arc<Segment>] {
        &self.0
    }

    /// The segment that is appended to.
    pub(crate) fn active(&self) -> Option<&Arc<Segment>> {
        self.0.last()
    }

    /// The index of the last segment whose base offset is at most `offset`, or 0 if there is none. With segments at 100
    /// and 200, the offsets 50 and 199 give 0, and 200 gives 1.
    pub(crate) fn index_for(&self, offset: i64) -> usize {
        self.0
            .partition_point(|segment| segment.base_offset() <= offset)
            .saturating_sub(1)
    }

    /// Whether this very segment is in the list, not merely one with its base offset.
    pub(crate) fn contains(&self, segment: &Arc<Segment>) -> bool {
        let found = self.0.get(self.index_for(segment.base_offset()));
        found.is_some_and(|found| Arc::ptr_eq(found, segment))
    }

    /// The end offset of the segment at `index`: the next one's base offset, or `log_end_offset` for the last.
    pub(crate) fn end_offset_of(&self, index: usize, log_end_offset: i64) -> i64 {
        self.0
            .get(index + 1)
            .map_or(log_end_offset, |next| next.base_offset())
    }

    /// The bytes of all segments.
    pub(crate) fn size_in_bytes(&self) -> u64 {
        self.0.iter().map(|segment| u64::from(segment.size())).sum()
    }

    /// A copy of this list with `segment` as its new last one.
    pub(crate) fn with(&self, segment: Arc<Segment>) -> Self {
        let mut segments = self.0.clone();
        segments.push(segment);
        Self::new(segments)
    }
}
