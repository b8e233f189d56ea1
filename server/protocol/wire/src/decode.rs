//! From the bytes of a request body to its message.

use bytes::Bytes;
use kafka_protocol::protocol::Request;

use crate::request_shape;
use crate::request_shape::ShapeError;

#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// A count or length exceeds what the request holds.
    #[error("request body does not parse: {0}")]
    Shape(#[from] ShapeError),
    /// The decoder rejected a value, such as a null where none is allowed.
    #[error("request body does not parse: {0}")]
    Body(String),
}

/// Checks a request body against its schema and decodes it. Bytes after the body are ignored, as Kafka does.
pub fn decode<R: Request>(api_version: i16, body: Bytes) -> Result<R, DecodeError> {
    let mut body = request_shape::checked(R::KEY, api_version, body)?;
    R::decode(&mut body, api_version).map_err(|error| DecodeError::Body(error.to_string()))
}
