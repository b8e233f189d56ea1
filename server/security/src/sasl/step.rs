//! What a server makes of a client's token.

use crate::sasl::mechanism::Mechanism;

/// How much of a name or other text of a stranger is kept for the log.
const MAX_LOGGED_CHARS: usize = 128;

/// The outcome of one round of a login.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Send this and wait for the next token.
    Challenge(Vec<u8>),
    /// The client is logged in.
    Done {
        /// The last token to send, which may be empty.
        reply: Vec<u8>,
        /// "User:alice".
        principal: String,
        /// Whether it showed a delegation token.
        by_token: bool,
        /// When its credential ends, in milliseconds since 1970. Always after the time of the step.
        expires_at_ms: Option<i64>,
    },
    /// The login is over.
    Failed {
        /// For the client. It does not tell whether the user exists.
        message: String,
        /// For the log.
        reason: String,
        /// Who the client claimed to be, shortened and escaped for the log.
        user: Option<String>,
    },
}

impl Step {
    /// The reason of a failure whose user name is only a client's text.
    pub const UNKNOWN_USER: &str = "unknown user for this mechanism";

    pub(crate) fn failed(message: &str, reason: &str, user: Option<&str>) -> Self {
        Self::Failed {
            message: message.to_owned(),
            reason: reason.to_owned(),
            user: user.map(for_log),
        }
    }

    /// A failure with the message that Kafka has for all that it does not explain.
    pub(crate) fn invalid(mechanism: Mechanism, reason: &str, user: Option<&str>) -> Self {
        let message = format!(
            "Authentication failed during authentication due to invalid credentials with SASL mechanism {mechanism}"
        );
        Self::failed(&message, reason, user)
    }

    /// The failure of a client that asks to act as somebody else.
    pub(crate) fn other_identity(user: &str) -> Self {
        Self::failed(
            "Authentication failed: Client requested an authorization id that is different from username",
            "the authorization id is not the user's name",
            Some(user),
        )
    }

    /// The end of a login whose proof was right. Nobody may be `User:*`, which in an ACL means everybody.
    pub(crate) fn done(
        reply: Vec<u8>,
        principal: String,
        by_token: bool,
        expires_at_ms: Option<i64>,
    ) -> Self {
        if principal == "User:*" {
            return Self::failed(
                "Authentication failed: * is not a valid user name",
                "the user name * is reserved as the wildcard in ACLs",
                Some("*"),
            );
        }
        Self::Done {
            reply,
            principal,
            by_token,
            expires_at_ms,
        }
    }
}

/// A stranger's text as one short line.
pub(crate) fn for_log(text: &str) -> String {
    let mut line = String::new();
    for character in text.chars().take(MAX_LOGGED_CHARS) {
        if character.is_control() {
            line.extend(character.escape_default())
        } else {
            line.push(character)
        }
    }
    line
}
