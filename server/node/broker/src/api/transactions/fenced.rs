//! PRODUCER_FENCED for clients that are older than that error (KIP-588).

use highwater_network::RequestContext;
use kafka_protocol::ResponseError;

use crate::api::coordinator_answer::code;

/// The counted error code, for an API that has PRODUCER_FENCED from version `fenced_from` on.
pub(super) fn producer_code(
    ctx: &RequestContext,
    error: Option<ResponseError>,
    fenced_from: i16,
) -> i16 {
    match error {
        Some(ResponseError::ProducerFenced) if ctx.api_version < fenced_from => {
            code(ctx, Some(ResponseError::InvalidProducerEpoch))
        }
        _ => code(ctx, error),
    }
}
