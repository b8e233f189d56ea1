//! Keys: delegation tokens.

use crate::key::ConfigKey;
use crate::value::ConfigType::{Long, Password};

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("delegation.token.secret.key", Password, None).doc(
        "Secret that the passwords of delegation tokens are derived from, the same on all nodes. Without one there \
         are no tokens; with another, all tokens get other passwords.",
    ),
    ConfigKey::new("delegation.token.max.lifetime.ms", Long, Some("604800000"))
        .at_least(1)
        .doc("Longest life of a delegation token."),
    ConfigKey::new("delegation.token.expiry.time.ms", Long, Some("86400000"))
        .at_least(1)
        .doc("Life of a delegation token before it must be renewed."),
    ConfigKey::new("delegation.token.expiry.check.interval.ms", Long, Some("3600000"))
        .at_least(1)
        .doc("How often expired delegation tokens are removed."),
];
