//! The quota on partitions that a client creates or deletes (KIP-599). From the version `refusals_from` on, a client above
//! it is refused; in earlier ones all is done, and it waits afterwards.

use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_security::quotas::QuotaKind;

const KIND: QuotaKind = QuotaKind::ControllerMutation;

/// Counts a topic's partitions; false when it has to be refused. The one that overdraws the quota still passes.
pub(super) fn admitter(
    ctx: &RequestContext,
    refusals_from: i16,
) -> impl FnMut(usize) -> bool + use<> {
    let (allowance, refuses) = (ctx.allowance.clone(), ctx.api_version >= refusals_from);
    move |partitions| {
        let Some(allowance) = &allowance else {
            return true;
        };
        let is_admitted = !refuses || allowance.throttle_ms(KIND) == 0;
        if is_admitted {
            allowance.record(KIND, partitions as f64);
        }
        is_admitted
    }
}

/// Counts the partitions of a topic that a Metadata request or a heartbeat would have created; false while the client
/// is above its quota. The topic then stays unknown, and the client asks again.
pub(in crate::api) fn admits_automatic(ctx: &RequestContext, partitions: i32) -> bool {
    ctx.allowance.as_ref().is_none_or(|allowance| {
        let is_admitted = allowance.report(&[KIND]) == 0;
        if is_admitted {
            allowance.record(KIND, partitions.into());
        }
        is_admitted
    })
}

/// The throttle time of a response with these errors. A client that understands refusals is told one only with them.
pub(super) fn throttle<'a>(
    ctx: &RequestContext,
    refusals_from: i16,
    mut errors: impl Iterator<Item = &'a ClusterError>,
) -> i32 {
    let is_refusal = |error| matches!(error, &ClusterError::ThrottlingQuotaExceeded);
    if ctx.api_version < refusals_from || errors.any(is_refusal) {
        ctx.throttle(&[KIND])
    } else {
        0
    }
}
