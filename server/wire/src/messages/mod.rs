//! The messages of which kafka-protocol lacks a version, generated from Kafka's schemas.
//!
//! They implement kafka-protocol's traits. A field that a version does not have is left out when that version is
//! encoded, and has its default when it is decoded. Unknown tagged fields are skipped.

mod fields;
#[macro_use]
mod macros;
#[allow(missing_docs, reason = "Kafka's protocol guide describes each field")]
mod generated;

pub use fields::Opaque;
pub use generated::*;

use self::fields::{Output, Version};
use crate::ResponseWriter;

impl ShareFetchResponse {
    /// Encodes the response with its records spliced in, not copied.
    pub fn write_to(&self, writer: &mut ResponseWriter, number: i16) {
        let is_flexible = true;
        Output::of(
            self,
            Version {
                number,
                is_flexible,
            },
        )
        .splice_into(writer);
    }
}

#[cfg(test)]
mod tests;
