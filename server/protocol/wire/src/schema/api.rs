//! Every API of Apache Kafka, also those that kafka-protocol's `ApiKey` lacks.

use std::ops::RangeInclusive;

use kafka_protocol::messages::ApiKey;

use super::apis::APIS;
use super::model::{Encoding, Field, Message};

/// An API as Kafka's schemas describe it, whether or not Highwater serves it.
#[derive(Clone, Copy)]
pub struct Api(&'static Message);

impl Api {
    pub fn of(key: i16) -> Option<Self> {
        Message::find(APIS, key).map(Self)
    }

    /// All APIs, by ascending key.
    pub fn all() -> impl Iterator<Item = Self> {
        APIS.iter().map(Self)
    }

    pub fn key(self) -> i16 {
        self.0.api_key
    }

    /// Kafka's name, such as `ListOffsets`.
    pub fn name(self) -> &'static str {
        self.0.name
    }

    /// The versions that Kafka's schemas have.
    pub fn versions(self) -> RangeInclusive<i16> {
        self.0.versions.0..=self.0.versions.1
    }

    /// Whether a version has compact lengths and tagged fields, also in the request's header.
    pub fn is_flexible(self, version: i16) -> bool {
        self.encoding(version).is_flexible
    }

    pub fn encoding(self, version: i16) -> Encoding {
        self.0.encoding(version)
    }

    pub fn request(self) -> &'static [Field] {
        self.0.fields
    }

    pub fn response(self) -> &'static [Field] {
        self.0.response
    }

    /// The version of a response's header. That of ApiVersions is read before the client knows the response's version.
    pub fn response_header_version(self, version: i16) -> i16 {
        (self.is_flexible(version) && self.key() != ApiKey::ApiVersions as i16).into()
    }
}
