//! The records of ACLs, SCRAM credentials, client quotas and delegation tokens.

use std::fmt;

use uuid::Uuid;

use crate::codec::{Field, Reader, RecordError, write_tagged_fields};
use crate::record_struct::record_struct;

/// A salt or a key. `Debug` does not show it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SecretBytes(pub Vec<u8>);

impl fmt::Debug for SecretBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("[hidden]")
    }
}

impl Field for SecretBytes {
    fn encode(&self, version: i16, out: &mut Vec<u8>) {
        self.0.encode(version, out);
    }
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        Vec::decode(version, reader).map(Self)
    }
}

/// A FLOAT64. Two are equal when their bytes are.
#[derive(Debug, Clone, Copy, Default)]
pub struct Float64(pub f64);

impl PartialEq for Float64 {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_bits() == other.0.to_bits()
    }
}

impl Eq for Float64 {}

impl Field for Float64 {
    fn encode(&self, version: i16, out: &mut Vec<u8>) {
        self.0.encode(version, out);
    }
    fn decode(version: i16, reader: &mut Reader<'_>) -> Result<Self, RecordError> {
        f64::decode(version, reader).map(Self)
    }
}

record_struct! {
    /// An ACL is created (KIP-801).
    AccessControlEntryRecord {
        /// What its removal names it by.
        id: Uuid = Uuid::nil(), since 0;
        /// Kafka's code of the kind of resource.
        resource_type: i8 = 0, since 0;
        /// The name or prefix.
        resource_name: String = String::new(), since 0;
        /// 3 literal, 4 prefixed.
        pattern_type: i8 = 0, since 0;
        /// Whom it is for, like `User:alice`.
        principal: String = String::new(), since 0;
        /// `*`, an address or a subnet.
        host: String = String::new(), since 0;
        /// Kafka's code of the operation.
        operation: i8 = 0, since 0;
        /// 2 deny, 3 allow.
        permission_type: i8 = 0, since 0;
    }
}

record_struct! {
    RemoveAccessControlEntryRecord {
        /// The id that it was created with.
        id: Uuid = Uuid::nil(), since 0;
    }
}

record_struct! {
    /// One part of whom a quota is for.
    EntityData {
        /// `user`, `client-id` or `ip`.
        entity_type: String = String::new(), since 0;
        /// The name; null is the default of the type.
        entity_name: Option<String> = None, since 0;
    }
}

record_struct! {
    /// A quota is set or removed (KIP-546).
    ClientQuotaRecord {
        /// Whom it is for.
        entity: Vec<EntityData> = Vec::new(), since 0;
        /// Which quota.
        key: String = String::new(), since 0;
        /// The limit.
        value: Float64 = Float64(0.0), since 0;
        /// Whether the quota is removed; the value then means nothing.
        remove: bool = false, since 0;
    }
}

record_struct! {
    /// A user gets a SCRAM credential, or a new one (KIP-554).
    UserScramCredentialRecord {
        /// The user.
        name: String = String::new(), since 0;
        /// 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
        mechanism: i8 = 0, since 0;
        /// What the password was salted with.
        salt: SecretBytes = SecretBytes::default(), since 0;
        /// RFC 5802's StoredKey.
        stored_key: SecretBytes = SecretBytes::default(), since 0;
        /// RFC 5802's ServerKey.
        server_key: SecretBytes = SecretBytes::default(), since 0;
        /// How often the password was hashed.
        iterations: i32 = 0, since 0;
    }
}

record_struct! {
    RemoveUserScramCredentialRecord {
        /// The user.
        name: String = String::new(), since 0;
        /// 1 SCRAM-SHA-256, 2 SCRAM-SHA-512.
        mechanism: i8 = 0, since 0;
    }
}

record_struct! {
    /// A delegation token is created, or gets another expiry (KIP-48). Its password is derived from the id and the
    /// cluster's secret, and is stored nowhere.
    DelegationTokenRecord {
        /// The principal that a login by the token acts as.
        owner: String = String::new(), since 0;
        /// The principal that asked for it (KIP-373).
        requester: String = String::new(), since 0;
        /// Further principals that may renew and expire it.
        renewers: Vec<String> = Vec::new(), since 0;
        /// When it was created, in milliseconds since 1970.
        issue_timestamp: i64 = 0, since 0;
        /// Up to when it can be renewed.
        max_timestamp: i64 = 0, since 0;
        /// Up to when it is valid.
        expiration_timestamp: i64 = 0, since 0;
        /// The name to log in with.
        token_id: String = String::new(), since 0;
    }
}

record_struct! {
    RemoveDelegationTokenRecord {
        token_id: String = String::new(), since 0;
    }
}
