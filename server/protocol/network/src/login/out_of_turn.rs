//! The answer to another request than SaslAuthenticate amid the exchange of tokens.
//!
//! Apache Kafka has one for every API. Here only those are answered that a client sends first when it takes its login for
//! done, as kafkajs does with a refused OAUTHBEARER token: without an answer it would try for ever.

use bytes::Bytes;
use highwater_wire::ResponseBody;
use highwater_wire::messages::ApiVersionsResponse;
use highwater_wire::request_shape::weight;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::metadata_response::MetadataResponseTopic;
use kafka_protocol::messages::{ApiKey, MetadataRequest, MetadataResponse, SaslHandshakeResponse};

use super::frames::{self, Header};

/// The first version of Metadata with an error of the whole request.
const METADATA_ERROR_FROM: i16 = 13;

/// Of a heavier Metadata request, which names more than some dozen topics, nothing is decoded.
const MAX_WEIGHT: usize = 64 * 1024;

pub(super) fn response(frame: Bytes) -> Option<ResponseBody> {
    let illegal = ResponseError::IllegalSaslState.code();
    let header = Header::of(&frame)?;
    match ApiKey::try_from(header.api_key).ok()? {
        ApiKey::SaslHandshake => {
            Some(header.respond(&SaslHandshakeResponse::default().with_error_code(illegal)))
        }
        ApiKey::ApiVersions => Some(header.respond(&ApiVersionsResponse {
            error_code: illegal,
            ..Default::default()
        })),
        ApiKey::Metadata => {
            let request = if weight(&frame, MAX_WEIGHT) <= MAX_WEIGHT {
                frames::request::<MetadataRequest>(frame).ok()?.1
            } else {
                MetadataRequest::default()
            };
            let topics = request.topics.into_iter().flatten().map(|topic| {
                MetadataResponseTopic::default()
                    .with_name(Some(topic.name.unwrap_or_default()))
                    .with_topic_id(topic.topic_id)
                    .with_error_code(illegal)
            });
            let mut response = MetadataResponse::default().with_topics(topics.collect());
            if header.api_version >= METADATA_ERROR_FROM {
                response.error_code = illegal;
            }
            Some(header.respond(&response))
        }
        _ => None,
    }
}
