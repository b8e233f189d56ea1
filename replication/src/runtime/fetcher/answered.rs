//! One partition's answer on its way through a fetcher: what the fetch loop and the slow steps share.

use std::sync::Arc;

use super::followed::Followed;
use crate::state::follower::FetchPosition;

/// The partition that an answer is for, and the position that was fetched.
pub(super) struct Answered {
    pub(super) followed: Arc<Followed>,
    pub(super) sent: FetchPosition,
}
