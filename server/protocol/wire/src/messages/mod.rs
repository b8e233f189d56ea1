//! The messages that `generate.py` makes from Kafka's schemas, with Highwater's own tagged fields.
//!
//! They implement kafka-protocol's traits. A field that a version does not have is left out when that version is
//! encoded, and has its default when it is decoded. Unknown tagged fields are skipped.

mod fields;
#[macro_use]
mod macros;
mod generated;

pub use fields::Opaque;
pub use generated::*;

use self::fields::{Output, Version};
use crate::ResponseWriter;

impl Version {
    fn flexible(number: i16) -> Self {
        let is_flexible = true;
        Version {
            number,
            is_flexible,
        }
    }
}

impl ShareFetchResponse {
    /// Encodes the response with its records spliced in, not copied.
    pub fn write_to(&self, writer: &mut ResponseWriter, number: i16) {
        Output::of(self, Version::flexible(number)).splice_into(writer);
    }
}

/// The size of any struct of these messages, in a flexible version.
#[expect(
    private_bounds,
    reason = "all of them have the trait, and nothing else may"
)]
pub fn encoded_bytes(part: &impl fields::Field, number: i16) -> usize {
    Output::of(part, Version::flexible(number)).len()
}

#[cfg(test)]
mod tests;
