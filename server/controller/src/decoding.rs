//! Reads what the controllers have encoded with postcard.

use std::io::{self, ErrorKind};

use serde::Deserialize;

/// The value that `bytes` begin with, and the bytes behind it.
pub(crate) fn take<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<(T, &'a [u8])> {
    // The error's own text leaves out its cause.
    let invalid = |error| {
        io::Error::new(
            ErrorKind::InvalidData,
            format!("invalid encoding: {error:?}"),
        )
    };
    postcard::take_from_bytes(bytes).map_err(invalid)
}

/// The value that `bytes` begin with. A later release may have appended more.
///
/// # Errors
/// When they are cut short, or are no such value.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> io::Result<T> {
    Ok(take(bytes)?.0)
}
