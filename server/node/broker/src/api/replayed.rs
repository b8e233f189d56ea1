//! Answering a forwarded change only once this broker has it too, so that the client's next request here meets it.
//!
//! The controller notes the offset of its image in the EnvelopeResponse, in a tagged field of Highwater's own. Under
//! Apache Kafka's controllers there is none, and nothing is waited for.

use std::time::Duration;

use highwater_controller::ControllerHandle;
use highwater_peer::controller_channel::envelope_tags::committed_offset;
use kafka_protocol::messages::{ApiKey, EnvelopeResponse};

/// The change is committed, so a broker that lags answers all the same.
const REPLAY_TIMEOUT: Duration = Duration::from_secs(5);

/// Waits, for a bounded time, until this node has published the offset that `response` names.
pub(super) async fn until_replayed(response: &EnvelopeResponse, controller: &ControllerHandle) {
    let Some(offset) = committed_offset(response) else {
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
