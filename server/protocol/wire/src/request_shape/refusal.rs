//! The response to a request that is refused without being decoded.

use bytes::{Buf as _, BufMut as _};
use highwater_types::primitives::{Prefix, write_bytes, write_length, write_tagged_fields};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use crate::schema::{Api, Kind};
use crate::{ResponseBody, ResponseWriter};

/// Answers the request in `frame`, of which only the header is read, with `error` and a short `message`.
///
/// `None` if its response has no error code for the whole request. The codes of topics, partitions or groups cannot
/// stand in: a client takes a response without its entries for a success, or for a fault of the broker.
pub fn refusal(mut frame: &[u8], error: ResponseError, message: &str) -> Option<ResponseBody> {
    let (api, version) = (
        Api::of(frame.try_get_i16().ok()?)?,
        frame.try_get_i16().ok()?,
    );
    let correlation_id = frame.try_get_i32().ok()?;
    // franz-go would forget all brokers: it takes them from the response before it looks at the error.
    if api.key() == ApiKey::Metadata as i16 {
        return None;
    }
    let fields = || {
        api.response()
            .iter()
            .filter(|field| field.is_mandatory_in(version))
    };
    if !api.versions().contains(&version) || !fields().any(|field| field.name == "ErrorCode") {
        return None;
    }
    let is_flexible = api.is_flexible(version);
    let (of_string, of_array) = (
        Prefix::of_string(is_flexible),
        Prefix::of_array(is_flexible),
    );
    let mut writer = ResponseWriter::new(correlation_id, api.response_header_version(version), 0);
    let out = writer.buffer();
    // All but the error is zero, empty or null.
    for field in fields() {
        match (field.name, field.kind) {
            ("ErrorCode", _) => out.put_i16(error.code()),
            ("ErrorMessage", _) => write_bytes(message.as_bytes(), of_string, out),
            (_, kind) if field.is_array || kind == Kind::Bytes => write_length(0, of_array, out),
            (_, Kind::String) => write_length(0, of_string, out),
            (_, Kind::Struct) => {
                debug_assert!(field.has_null_marker(), "{} cannot be null", field.name);
                out.put_i8(-1);
            }
            (_, kind) => out.put_bytes(0, kind.width()?),
        }
    }
    if is_flexible {
        write_tagged_fields(&[], out);
    }
    Some(writer.finish())
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use kafka_protocol::messages::{ResponseHeader, ResponseKind};
    use kafka_protocol::protocol::Decodable;

    use super::*;
    use crate::messages::StreamsGroupHeartbeatResponse;

    /// The body of the refusal.
    fn refused(api: Api, version: i16) -> Option<Bytes> {
        let frame = [api.key(), version, 0, 7].map(i16::to_be_bytes).concat();
        let response = refusal(&frame, ResponseError::InvalidRequest, "the cause")?;
        let mut body = Bytes::from(response.to_vec()).slice(4..);
        let header = ResponseHeader::decode(&mut body, api.response_header_version(version));
        assert_eq!(header.unwrap().correlation_id, 7);
        Some(body)
    }

    #[test]
    fn a_refusal_decodes_in_every_version() {
        let mut count = 0;
        for key in ApiKey::iter() {
            let Some(api) = Api::of(key as i16) else {
                continue;
            };
            for version in key.valid_versions().min..=key.valid_versions().max {
                let Some(mut body) = refused(api, version) else {
                    continue;
                };
                let response = ResponseKind::decode(key, &mut body, version).unwrap();
                let shown = format!("{response:?}");
                assert!(
                    body.is_empty() && shown.contains("error_code: 42"),
                    "{shown}"
                );
                count += 1;
            }
        }
        assert!(count > 100, "{count}");
    }

    #[test]
    fn a_refusal_has_the_message_where_the_response_has_one() {
        let api = Api::all().find(|api| api.name() == "StreamsGroupHeartbeat");
        let mut body = refused(api.unwrap(), 1).unwrap();
        let response = StreamsGroupHeartbeatResponse::decode(&mut body, 1).unwrap();
        assert_eq!(response.error_message.as_deref(), Some("the cause"));
        assert_eq!((response.error_code, body.len()), (42, 0));
    }

    #[test]
    fn there_is_no_refusal_without_a_code_for_the_whole_request() {
        let is_refused = |key, version| refused(Api::of(key as i16).unwrap(), version).is_some();
        let versions = [6, 7, 99].map(|version| is_refused(ApiKey::Fetch, version));
        assert_eq!(versions, [false, true, false]);
        assert!(!is_refused(ApiKey::Produce, 9) && !is_refused(ApiKey::Metadata, 13));
    }
}
