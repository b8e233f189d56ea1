//! Which requests may begin while an earlier one of their connection is parked.
//!
//! A request has to see the effects of every earlier one of its connection, and a parked request may have effects that
//! show only when it is answered: a committed offset, a high watermark, a new topic. So a request waits for the answer,
//! as every request does in Apache Kafka, unless it is listed here.
//!
//! Apache Kafka handles one request of a connection at a time, so while a produce waits for its replicas, the following
//! produces wait too. Here a connection can have several requests in progress. Only certain kinds of write are listed,
//! so a read always sees what its connection has written, and a new API is safe by default.

use kafka_protocol::messages::ApiKey;

const PRODUCE: i16 = ApiKey::Produce as i16;
const FETCH: i16 = ApiKey::Fetch as i16;
const OFFSET_COMMIT: i16 = ApiKey::OffsetCommit as i16;
const WRITE_SHARE_STATE: i16 = ApiKey::WriteShareGroupState as i16;

/// Writes of one kind are appended in the order of their arrival, and each is checked against what was appended, not
/// against what is committed. A parked fetch has no effect that a write could miss.
pub(super) fn may_overlap(parked_api_key: i16, api_key: i16) -> bool {
    matches!(
        (parked_api_key, api_key),
        (PRODUCE | FETCH, PRODUCE)
            | (OFFSET_COMMIT | FETCH, OFFSET_COMMIT)
            | (WRITE_SHARE_STATE, WRITE_SHARE_STATE)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_may_overlap_the_latest_parked_request_may_overlap_those_before_it() {
        let keys = || 0..highwater_wire::API_KEYS as i16;
        for (first, second) in keys().flat_map(|a| keys().map(move |b| (a, b))) {
            if may_overlap(first, second) {
                let mut thirds = keys().filter(|third| may_overlap(second, *third));
                assert!(thirds.all(|third| may_overlap(first, third)));
            }
        }
    }
}
