//! The users' SCRAM credentials (KIP-554).

use std::collections::BTreeMap;

use rpds::RedBlackTreeMapSync;

use super::records::{RemoveUserScramCredentialRecord, UserScramCredentialRecord};

/// The hash function of a credential.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum ScramMechanism {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl ScramMechanism {
    /// Both.
    pub const ALL: [Self; 2] = [Self::Sha256, Self::Sha512];

    /// Kafka's code, as in requests and records.
    pub fn code(self) -> i8 {
        match self {
            Self::Sha256 => 1,
            Self::Sha512 => 2,
        }
    }

    /// The mechanism with this code.
    pub fn from_code(code: i8) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.code() == code)
    }

    /// Its name in SASL.
    pub fn name(self) -> &'static str {
        match self {
            Self::Sha256 => "SCRAM-SHA-256",
            Self::Sha512 => "SCRAM-SHA-512",
        }
    }

    /// The mechanism with this name in SASL.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|known| known.name() == name)
    }
}

/// Credentials by user and code of the mechanism; no user is without one.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct ScramCredentials(
    pub(super) RedBlackTreeMapSync<String, BTreeMap<i8, UserScramCredentialRecord>>,
);

impl ScramCredentials {
    pub(super) fn insert(&mut self, record: &UserScramCredentialRecord) {
        let mut of_user = self.0.get(&record.name).cloned().unwrap_or_default();
        of_user.insert(record.mechanism, record.clone());
        self.0.insert_mut(record.name.clone(), of_user);
    }

    pub(super) fn remove(&mut self, record: &RemoveUserScramCredentialRecord) {
        let Some(of_user) = self.0.get_mut(&record.name) else {
            return;
        };
        of_user.remove(&record.mechanism);
        if of_user.is_empty() {
            self.0.remove_mut(&record.name);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &UserScramCredentialRecord> {
        self.0.values().flat_map(BTreeMap::values)
    }
}
