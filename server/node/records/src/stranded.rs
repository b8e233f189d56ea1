//! Makes a client ask another broker when this one is cut off.
//!
//! A leader that is cut off refuses its clients, which then ask for metadata. But many ask over a connection that they
//! already have, and so hear again and again that this broker leads. They try another broker only while that connection
//! is throttled, as Java's consumers do, or once it has closed.
//!
//! Neither is done while no other broker can have become the leader: some clients give up when they lose their last connection.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_network::RequestContext;
use highwater_replication::runtime::replica_manager::ReplicaManager;
use highwater_wire::{CloseReason, Reply};

/// For how long after its first refusal a connection stays open. That is the least time between two closings for one
/// client, which may find no other broker.
const GRACE: Duration = Duration::from_secs(3);
/// Longer than a client's back-off between two requests for metadata.
const THROTTLE_MS: i32 = 1500;

/// Closes the connection of a client that was refused a while ago, if its request `is_for_cut_off_leader` again.
#[inline]
pub fn close_if_stranded(
    replicas: &ReplicaManager,
    ctx: &RequestContext,
    is_for_cut_off_leader: impl FnOnce() -> bool,
) -> Option<Reply> {
    let refused_at = ctx.session.misdirected_at()?;
    let is_stranded = replicas.context().may_have_successors().load(Relaxed)
        && refused_at.elapsed() >= GRACE
        && is_for_cut_off_leader();
    is_stranded.then(|| {
        tracing::debug!(peer = %ctx.peer, "closing a connection, so that its client asks a broker that is not cut off");
        Reply::Close(CloseReason::FailedWithoutResponse)
    })
}

/// The throttle time of a response that has no records, and sends a consumer away from a leader that is cut off.
pub(crate) fn throttle_ms(replicas: &ReplicaManager) -> i32 {
    if replicas.context().may_have_successors().load(Relaxed) {
        THROTTLE_MS
    } else {
        0
    }
}
