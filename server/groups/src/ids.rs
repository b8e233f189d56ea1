//! The ids of groups and members, and the topic that stores them.

use std::sync::Arc;

/// The internal topic that holds groups and committed offsets.
pub const OFFSETS_TOPIC: &str = "__consumer_offsets";

/// A group's id.
pub type GroupId = Arc<str>;

/// A member's id, made by the coordinator.
pub type MemberId = Arc<str>;
