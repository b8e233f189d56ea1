//! The kinds of metadata that have an effect only on a node that is set up for them.

/// A kind of metadata that a node may hold without acting on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum InertKind {
    /// Who may do what. Without an authorizer everything is allowed to everybody.
    AccessControlEntry,
    /// How much of the cluster a client may use.
    ClientQuota,
    /// Passwords for SASL/SCRAM.
    UserScramCredential,
    /// Delegation tokens.
    DelegationToken,
}
