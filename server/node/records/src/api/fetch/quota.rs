//! A consumer's quota on the bytes that it fetches.

use highwater_network::RequestContext;
use highwater_security::quotas::{Allowance, QuotaKind};

/// The throttle time of a response, and whether it may carry its records.
pub(super) struct Verdict {
    pub(super) throttle_ms: i32,
    pub(super) is_sent: bool,
}

/// Charges `bytes` of records to the consumer's quota, and returns the throttle time and whether the records may be
/// sent. If the consumer is throttled, they are withheld and the charge is taken back. Records that exceed the quota by
/// themselves could never pass, so they are sent if the consumer was within its quota before.
pub(super) fn judge(ctx: &RequestContext, allowance: &Allowance, bytes: usize) -> Verdict {
    // A batch that exceeds the quota by itself would never pass, as in Kafka. Here it is sent, and paid for afterwards.
    let is_on_credit =
        bytes > allowance.max_fetch_bytes() && allowance.throttle_ms(QuotaKind::Fetch) == 0;
    allowance.record(QuotaKind::Fetch, bytes as f64);
    let throttle_ms = ctx.throttle(&[QuotaKind::Fetch, QuotaKind::Request]);
    let is_sent = throttle_ms == 0 || is_on_credit;
    if !is_sent {
        allowance.record(QuotaKind::Fetch, -(bytes as f64));
    }
    Verdict {
        throttle_ms,
        is_sent,
    }
}
