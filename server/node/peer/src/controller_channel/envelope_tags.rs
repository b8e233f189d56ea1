//! Highwater's own tagged fields in an Envelope and its response. Apache Kafka ignores them, and sends none.

use highwater_storage::tags::{EPOCH_TAG, OFFSET_TAG, decode_offset, encode_offset};
use kafka_protocol::messages::{EnvelopeRequest, EnvelopeResponse};

pub(super) fn with_epoch(envelope: EnvelopeRequest, epoch: i32) -> EnvelopeRequest {
    envelope.with_unknown_tagged_field(EPOCH_TAG, epoch.to_be_bytes().to_vec().into())
}

/// Whether `envelope` was sent before the controller's present `epoch`. Its sender may have repeated it meanwhile.
pub fn is_of_earlier_epoch(envelope: &EnvelopeRequest, epoch: i32) -> bool {
    let field = envelope.unknown_tagged_fields.get(&EPOCH_TAG);
    let meant = field.and_then(|bytes| bytes.first_chunk().copied());
    meant.is_some_and(|meant| i32::from_be_bytes(meant) < epoch)
}

pub fn with_committed_offset(response: EnvelopeResponse, offset: i64) -> EnvelopeResponse {
    response.with_unknown_tagged_field(OFFSET_TAG, encode_offset(offset))
}

pub fn committed_offset(response: &EnvelopeResponse) -> Option<i64> {
    decode_offset(response.unknown_tagged_fields.get(&OFFSET_TAG)?)
}
