//! How a node shows in its first message that it has the cluster's metadata.
//!
//! When the password that the nodes log in with is changed in the metadata, they know only the old one until they are
//! restarted. A server takes that from a client with this mark, and from nobody else. The mark alone logs nobody in.
//! It is an extension of the message, which Apache Kafka ignores.

use super::keys::{self, Algorithm};

pub(super) const EXTENSION: &str = "member";

/// Its value in a login with the client's `nonce`. The first byte sets it apart from the salts of the same secret.
pub(super) fn mark(secret: &str, nonce: &str) -> String {
    let text = [&[2], nonce.as_bytes()].concat();
    keys::base36(&Algorithm::Sha256.hmac(secret.as_bytes(), &text))
}
