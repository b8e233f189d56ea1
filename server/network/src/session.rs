//! Who is at the other end of a connection.

/// The principal of a client that has not proved who it is.
pub const ANONYMOUS: &str = "User:ANONYMOUS";

/// How a client has proved who it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Proof {
    /// Not at all: plain text, or TLS without a certificate of the client.
    None,
    /// By its certificate.
    Certificate,
    /// By a SASL login other than with a delegation token.
    Sasl,
    /// By a delegation token; the principal is the token's owner.
    DelegationToken,
    /// It is this node, which asks its own controller without a socket.
    OwnNode,
    /// To the broker that forwards its request.
    Forwarded {
        /// Whether with a delegation token.
        by_token: bool,
    },
}

/// What all requests of a connection share.
#[derive(Debug)]
pub struct Session {
    principal: String,
    proof: Proof,
}

impl Session {
    /// The session of `principal`, which has its type: `User:alice`.
    pub fn new(principal: impl Into<String>, proof: Proof) -> Self {
        Session {
            principal: principal.into(),
            proof,
        }
    }

    /// The session of a client that has proved nothing.
    pub fn anonymous() -> Self {
        Self::new(ANONYMOUS, Proof::None)
    }

    /// The principal with its type: `User:alice`.
    pub fn principal(&self) -> &str {
        &self.principal
    }

    /// The principal without its type.
    pub fn user(&self) -> &str {
        let (_, name) = self.principal.split_once(':').unwrap_or_default();
        name
    }

    /// How the client has proved it.
    pub fn proof(&self) -> Proof {
        self.proof
    }

    /// Whether the client has logged in with a delegation token, here or at the broker that forwards.
    pub fn is_by_token(&self) -> bool {
        matches!(
            self.proof,
            Proof::DelegationToken | Proof::Forwarded { by_token: true }
        )
    }
}
