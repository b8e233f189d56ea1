//! The frames of a login, which are read before anybody is trusted.

use bytes::{Buf, Bytes};
use highwater_wire::reply::response_header_version;
use highwater_wire::request_shape::{take_client_id, weight};
use highwater_wire::{Api, ResponseBody, ResponseWriter, decode};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::SaslAuthenticateResponse;
use kafka_protocol::protocol::{Encodable, HeaderVersion, Request};

const FIXED_HEADER_BYTES: usize = 8;
/// What a request may weigh besides two copies of its bytes, which are those of a token.
const MAX_WEIGHT: usize = 256 * 1024;

/// The api key of a request; -1 if it is too short for one.
pub(crate) fn api_key(frame: &[u8]) -> i16 {
    frame
        .first_chunk()
        .map_or(-1, |key| i16::from_be_bytes(*key))
}

/// The part of a request's header that its response needs.
#[derive(Debug, Clone, Copy)]
pub(super) struct Header {
    pub(super) api_key: i16,
    pub(super) api_version: i16,
    correlation_id: i32,
}

impl Header {
    /// `None` unless the frame begins with a known API in one of its versions.
    pub(super) fn of(frame: &[u8]) -> Option<Self> {
        let mut fixed = frame.get(..FIXED_HEADER_BYTES)?;
        let header = Header {
            api_key: fixed.get_i16(),
            api_version: fixed.get_i16(),
            correlation_id: fixed.get_i32(),
        };
        Api::of(header.api_key)?
            .versions()
            .contains(&header.api_version)
            .then_some(header)
    }

    pub(super) fn respond<R: Encodable + HeaderVersion>(self, response: &R) -> ResponseBody {
        let header_version = response_header_version::<R>(self.api_version);
        let mut writer = ResponseWriter::new(self.correlation_id, header_version, 128);
        writer.put(response, self.api_version);
        writer.finish()
    }
}

/// Whether decoding the request would take far more memory than its bytes.
pub(super) fn is_too_heavy(frame: &[u8]) -> bool {
    let limit = MAX_WEIGHT + 2 * frame.len();
    weight(frame, limit) > limit
}

/// Decodes a request whose api key is that of `R`.
pub(super) fn request<R: Request>(mut frame: Bytes) -> Result<(Header, R), String> {
    let header = Header::of(&frame)
        .ok_or("the request header is truncated, or its API version is not supported")?;
    if is_too_heavy(&frame) {
        return Err(
            "the request has too many fields for a client that has not authenticated".to_owned(),
        );
    }
    frame.advance(FIXED_HEADER_BYTES);
    let is_flexible = R::header_version(header.api_version) >= 2;
    take_client_id(&mut frame, is_flexible).map_err(|error| error.to_string())?;
    let request = decode(header.api_version, frame).map_err(|error| error.to_string())?;
    Ok((header, request))
}

/// The server's token: in the response to `header`, or else bare.
pub(super) fn token(header: Option<Header>, token: Vec<u8>, lifetime_ms: i64) -> ResponseBody {
    let Some(header) = header else {
        // One piece, since the token may be empty.
        let mut body = ResponseBody::from_frame(token.into());
        body.join();
        return body;
    };
    let response = SaslAuthenticateResponse::default()
        .with_auth_bytes(token.into())
        .with_session_lifetime_ms(if header.api_version > 0 {
            lifetime_ms
        } else {
            0
        });
    header.respond(&response)
}

/// The response that ends a login.
pub(super) fn refusal(header: Header, message: String) -> ResponseBody {
    let response = SaslAuthenticateResponse::default()
        .with_error_code(ResponseError::SaslAuthenticationFailed.code())
        .with_error_message(Some(message.into()));
    header.respond(&response)
}

/// Whether a response to ApiVersions has no error: its code follows length and correlation id.
pub(super) fn is_success(response: &ResponseBody) -> bool {
    response.to_vec().get(8..10) == Some(&[0, 0])
}
