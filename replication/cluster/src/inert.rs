//! The kinds of metadata that have an effect only on a node that is set up for them.

use std::convert::Infallible;

/// A kind of metadata that a node may hold without acting on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum InertKind {
    /// Who may do what. Without an authorizer everything is allowed to everybody.
    AccessControlEntry,
    /// How much of the cluster a client may use.
    ClientQuota,
    /// Passwords for SASL/SCRAM.
    UserScramCredential,
    DelegationToken,
}

/// The key of an [`InertRecord`]. The type has no values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct InertKey(Infallible);

impl InertKey {
    /// Never called, since the type has no values.
    pub fn kind(&self) -> InertKind {
        match self.0 {}
    }
}

/// A record that is kept without being understood. The type has no values, because every record has
/// its own variant of [`MetadataRecord`](super::MetadataRecord). It remains as part of the released
/// API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InertRecord(pub(super) Infallible);

impl InertRecord {
    /// Kafka's id of this type of record.
    pub fn api_key(&self) -> i16 {
        match self.0 {}
    }

    /// The version that it was written in.
    pub fn version(&self) -> i16 {
        match self.0 {}
    }

    /// What it is about.
    pub fn key(&self) -> &InertKey {
        match self.0 {}
    }
}
