//! PLAIN (RFC 4616): one message, `authorization id NUL user NUL password`.

use std::collections::BTreeMap;

use ring::digest::{self, Digest};
use subtle::ConstantTimeEq;

use crate::sasl::step::Step;

/// The users of a listener. Digests of their passwords are compared, which have one length.
pub(crate) struct PlainServer(BTreeMap<String, Digest>);

impl PlainServer {
    pub(crate) fn new(users: BTreeMap<String, String>) -> Self {
        let users = users.into_iter();
        Self(users.map(|(name, word)| (name, hash(&word))).collect())
    }

    pub(crate) fn has_users(&self) -> bool {
        !self.0.is_empty()
    }

    pub(crate) fn step(&self, token: &[u8]) -> Step {
        let text = String::from_utf8_lossy(token);
        let parts: Vec<&str> = text.splitn(4, '\0').collect();
        let [identity, user, password] = parts[..] else {
            let count = parts.len();
            let message = format!("Invalid SASL/PLAIN response: expected 3 tokens, got {count}");
            return Step::failed(
                &message,
                "the client's message is not a valid SASL/PLAIN message",
                None,
            );
        };
        if user.is_empty() {
            let message = "Authentication failed: username not specified";
            return Step::failed(message, "no user name", None);
        }
        if password.is_empty() {
            let message = "Authentication failed: password not specified";
            return Step::failed(message, "no password", Some(user));
        }
        let (shown, known) = (hash(password), self.0.get(user));
        let is_equal = bool::from(known.unwrap_or(&shown).as_ref().ct_eq(shown.as_ref()));
        let refused = |reason| {
            let message = "Authentication failed: Invalid username or password";
            Step::failed(message, reason, Some(user))
        };
        match known {
            None => refused(Step::UNKNOWN_USER),
            Some(_) if !is_equal => refused("wrong password"),
            Some(_) if !identity.is_empty() && identity != user => Step::other_identity(user),
            Some(_) => Step::done(Vec::new(), format!("User:{user}"), false, None),
        }
    }
}

/// What a client sends.
pub(crate) fn message(user: &str, password: &str) -> Vec<u8> {
    format!("\0{user}\0{password}").into_bytes()
}

fn hash(password: &str) -> Digest {
    digest::digest(&digest::SHA256, password.as_bytes())
}
