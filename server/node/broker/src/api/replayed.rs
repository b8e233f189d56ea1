//! Answering a forwarded change only once this broker has it too, so that the client's next request here meets it.
//!
//! The controller notes the offset of its image in the EnvelopeResponse, in a tagged field of Highwater's own. Under
//! Apache Kafka's controllers there is none, and nothing is waited for.

use std::time::Duration;

use highwater_controller::ControllerHandle;
use kafka_protocol::messages::{ApiKey, EnvelopeResponse};

const OFFSET_TAG: i32 = 0x4857;
/// The change is committed, so a broker that lags answers all the same.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(5);

/// `response` with the offset that `controller` has committed.
pub(super) fn with_offset(
    response: EnvelopeResponse,
    controller: &ControllerHandle,
) -> EnvelopeResponse {
    let offset = controller.committed().image().offset().to_be_bytes();
    response.with_unknown_tagged_field(OFFSET_TAG, offset.to_vec().into())
}

/// Waits, for a bounded time, until this node has published the offset that `response` names.
pub(super) async fn until_replayed(response: &EnvelopeResponse, controller: &ControllerHandle) {
    let field = response.unknown_tagged_fields.get(&OFFSET_TAG);
    let Some(offset) = field
        .and_then(|bytes| bytes.first_chunk().copied())
        .map(i64::from_be_bytes)
    else {
        return;
    };
    let replayed = controller
        .publisher()
        .wait_for(|image| image.offset() >= offset);
    if tokio::time::timeout(REPLAY_TIMEOUT, replayed)
        .await
        .is_err()
    {
        tracing::warn!(
            offset,
            "timed out waiting for a change to reach this broker's metadata; responding to the client anyway"
        );
    }
}

/// Whether the requests of an API are answered only once this broker has their change: those about security are.
pub(super) fn is_awaited(api_key: i16) -> bool {
    use ApiKey::*;
    matches!(
        ApiKey::try_from(api_key),
        Ok(CreateAcls
            | DeleteAcls
            | AlterClientQuotas
            | AlterUserScramCredentials
            | CreateDelegationToken
            | RenewDelegationToken
            | ExpireDelegationToken)
    )
}
