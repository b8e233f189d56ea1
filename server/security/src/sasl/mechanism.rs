//! The names of the mechanisms.

use std::fmt;

use crate::sasl::scram::Algorithm;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mechanism {
    /// Name and password as they are (RFC 4616).
    Plain,
    /// A proof of the password (RFC 7677).
    ScramSha256,
    /// A proof of the password as in RFC 7677, but with SHA-512.
    ScramSha512,
    /// A JSON web token (RFC 7628).
    OAuthBearer,
}

impl Mechanism {
    pub const ALL: [Self; 4] = [
        Self::Plain,
        Self::ScramSha256,
        Self::ScramSha512,
        Self::OAuthBearer,
    ];

    /// Reads a name from a setting, in any case.
    ///
    /// # Errors
    /// A text to follow the setting's key, which says what to use instead.
    pub fn parse(name: &str) -> Result<Self, String> {
        const CHOICE: &str = "set it to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER";
        let name = name.trim();
        match (Self::ALL.into_iter()).find(|known| known.name().eq_ignore_ascii_case(name)) {
            Some(known) => Ok(known),
            None if name.eq_ignore_ascii_case("GSSAPI") => Err(format!(
                "GSSAPI (Kerberos), the default, is not supported; {CHOICE}"
            )),
            None => Err(format!("the mechanism {name:?} is unknown; {CHOICE}")),
        }
    }

    /// The name in SaslHandshake.
    pub fn name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
            Self::OAuthBearer => "OAUTHBEARER",
        }
    }

    /// The hash function, if this is SCRAM.
    pub fn scram(self) -> Option<Algorithm> {
        match self {
            Self::ScramSha256 => Some(Algorithm::Sha256),
            Self::ScramSha512 => Some(Algorithm::Sha512),
            Self::Plain | Self::OAuthBearer => None,
        }
    }

    /// The class that a JAAS entry for this mechanism begins with.
    pub fn login_module(self) -> &'static str {
        match self {
            Self::Plain => "org.apache.kafka.common.security.plain.PlainLoginModule",
            Self::ScramSha256 | Self::ScramSha512 => {
                "org.apache.kafka.common.security.scram.ScramLoginModule"
            }
            Self::OAuthBearer => {
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
            }
        }
    }
}

impl From<Algorithm> for Mechanism {
    fn from(algorithm: Algorithm) -> Self {
        match algorithm {
            Algorithm::Sha256 => Self::ScramSha256,
            Algorithm::Sha512 => Self::ScramSha512,
        }
    }
}

impl fmt::Display for Mechanism {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
