//! The check of a request against its schema, which allocates nothing for a request that is in order.
//!
//! kafka-protocol's decoders reserve an array by the count on the wire before they read its first element. The check
//! goes over a request first and fails where a count or a length exceeds what is there, so that the decoder sees only
//! counts whose elements have arrived. A false count of 2^31 therefore reserves no memory, with any allocator.
//!
//! Kafka reads every negative length of a nullable value as null, the decoders only -1; it replaces invalid UTF-8, the
//! decoders refuse it. What Kafka reads more widely is put into the decoders' form, in a copy.

mod check;
mod error;
mod refusal;
mod rewrite;
mod weight;

use bytes::{Buf as _, Bytes};
use highwater_types::primitives::Reader;
use kafka_protocol::protocol::StrBytes;

pub use self::error::ShapeError;
pub use self::refusal::refusal;
pub use self::weight::weight;

use self::check::Check;
use self::rewrite::{Rewrite, decode_lossy};
use crate::schema::{Api, Encoding, walk_struct};

/// Goes over the body of a request and returns it in the form that kafka-protocol's decoders read; an api key without a
/// schema is a bug of the caller, and passes.
pub(crate) fn checked(api_key: i16, api_version: i16, body: Bytes) -> Result<Bytes, ShapeError> {
    let rewrites = walk(api_key, api_version, &body)?;
    Ok(rewrite::apply(body, rewrites))
}

/// Takes what follows the correlation id of a request header off `frame`, and returns the client id. Tagged fields,
/// of which a header defines none, are skipped.
pub fn take_client_id(
    frame: &mut Bytes,
    is_flexible: bool,
) -> Result<Option<StrBytes>, ShapeError> {
    let mut reader = Reader::new(frame);
    // The length is not compact in any version.
    let client_id = match usize::try_from(reader.int16()?) {
        Ok(length) => {
            let bytes = reader.take(length)?;
            Some(match StrBytes::from_utf8(frame.slice_ref(bytes)) {
                Ok(text) => text,
                Err(_) => StrBytes::from_string(decode_lossy(bytes)?),
            })
        }
        Err(_) => None,
    };
    let encoding = Encoding {
        version: 0,
        is_flexible,
    };
    walk_struct(&mut Check::new(frame, encoding, None), &[], &mut reader)?;
    let end = frame.len() - reader.remaining().len();
    frame.advance(end);
    Ok(client_id)
}

fn walk(api_key: i16, api_version: i16, body: &[u8]) -> Result<Vec<Rewrite>, ShapeError> {
    let Some(api) = Api::of(api_key) else {
        debug_assert!(false, "api key {api_key} has no schema");
        return Ok(Vec::new());
    };
    let mut check = Check::new(body, api.encoding(api_version), None);
    walk_struct(&mut check, api.request(), &mut Reader::new(body))?;
    Ok(check.rewrites)
}

#[cfg(test)]
mod tests;
