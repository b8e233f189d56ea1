//! Which requests count against a client's quotas, and the time that their handlers take.

use std::future::poll_fn;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use highwater_network::{Proof, RequestContext};
use highwater_security::quotas::{Allowance, ClientQuotas, QuotaKind};
use highwater_wire::{Dispatched, Reply};
use kafka_protocol::messages::ApiKey;

/// Gives the request in `ctx` its client's quotas. `is_of_cluster` says whether it is one that only nodes may send, from
/// somebody who may.
#[inline]
pub(super) fn admit(
    quotas: &Arc<ClientQuotas>,
    ctx: &mut RequestContext,
    is_of_cluster: impl FnOnce(&RequestContext) -> bool,
) {
    let kept = ctx.allowance.take();
    if quotas.has_rules() && ctx.session.proof() != Proof::OwnNode && !is_of_cluster(ctx) {
        let client_id = ctx.client_id.as_deref().unwrap_or_default();
        ctx.allowance = Some(quotas.allowance(kept, ctx.session.user(), client_id));
    }
}

/// The allowance that the handler's time counts against. There is none for Produce and Fetch, which count their time
/// themselves, and for a forwarded request, which the forwarding broker counts.
#[inline]
pub(super) fn timed(ctx: &RequestContext) -> Option<&Arc<Allowance>> {
    ctx.allowance.as_ref().filter(|allowance| {
        let is_own = [ApiKey::Produce as i16, ApiKey::Fetch as i16].contains(&ctx.api_key);
        allowance.limits(QuotaKind::Request)
            && !is_own
            && !matches!(ctx.session.proof(), Proof::Forwarded { .. })
    })
}

/// Counts the time of what a handler has left to do.
pub(super) fn time_rest(allowance: &Arc<Allowance>, dispatched: Dispatched) -> Dispatched {
    fn time<T: 'static>(
        allowance: &Arc<Allowance>,
        mut rest: BoxFuture<'static, T>,
    ) -> BoxFuture<'static, T> {
        let allowance = Arc::clone(allowance);
        Box::pin(poll_fn(move |cx| {
            let _stopwatch = allowance.stopwatch();
            rest.as_mut().poll(cx)
        }))
    }
    match dispatched {
        Dispatched::Running(rest) => Dispatched::Running(time(allowance, rest)),
        Dispatched::Done(Reply::Parked(rest)) => Reply::Parked(time(allowance, rest)).into(),
        done => done,
    }
}
