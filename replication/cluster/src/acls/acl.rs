//! One ACL, and the enums of its fields with Kafka's codes.

use std::fmt;

use uuid::Uuid;

use crate::records::AccessControlEntryRecord;

/// The name of a literal pattern for all resources, and the host for all hosts.
pub const WILDCARD: &str = "*";
/// The principal that stands for everybody.
pub(crate) const WILDCARD_PRINCIPAL: &str = "User:*";
/// The name of the one resource of [`ResourceType::Cluster`].
pub const CLUSTER_NAME: &str = "kafka-cluster";

macro_rules! coded {
    ($(#[$doc:meta])* $name:ident { $( $(#[$variant_doc:meta])* $variant:ident = $code:literal, $text:literal; )* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            /// A code without a meaning to this release. It is kept, and allows nothing.
            Unknown(i8),
            /// In a filter: matches every value.
            Any,
            $( $(#[$variant_doc])* $variant, )*
        }

        impl $name {
            /// All that have a meaning, by code.
            pub const KNOWN: &[Self] = &[Self::Any, $( Self::$variant, )*];

            /// What a code of a request or a record stands for.
            pub fn from_code(code: i8) -> Self {
                match code {
                    1 => Self::Any,
                    $( $code => Self::$variant, )*
                    other => Self::Unknown(other),
                }
            }

            /// Kafka's code.
            pub const fn code(self) -> i8 {
                match self {
                    Self::Unknown(code) => code,
                    Self::Any => 1,
                    $( Self::$variant => $code, )*
                }
            }

            /// Kafka's name, in capitals with underscores.
            pub const fn name(self) -> &'static str {
                match self {
                    Self::Unknown(_) => "UNKNOWN",
                    Self::Any => "ANY",
                    $( Self::$variant => $text, )*
                }
            }

            /// Whether the code has no meaning.
            pub fn is_unknown(self) -> bool {
                matches!(self, Self::Unknown(_))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(self.name())
            }
        }
    };
}

coded! {
    /// What is done to a resource.
    Operation {
        /// In an ACL: every operation.
        All = 2, "ALL";
        /// Consume, join a group.
        Read = 3, "READ";
        /// Produce, run transactions.
        Write = 4, "WRITE";
        Create = 5, "CREATE";
        /// Delete a topic, records or a group.
        Delete = 6, "DELETE";
        /// Change a topic or the cluster.
        Alter = 7, "ALTER";
        /// See that it exists, and its state.
        Describe = 8, "DESCRIBE";
        /// What nodes ask of each other.
        ClusterAction = 9, "CLUSTER_ACTION";
        DescribeConfigs = 10, "DESCRIBE_CONFIGS";
        AlterConfigs = 11, "ALTER_CONFIGS";
        /// Get a producer id.
        IdempotentWrite = 12, "IDEMPOTENT_WRITE";
        /// Create a delegation token for another user.
        CreateTokens = 13, "CREATE_TOKENS";
        /// See another user's delegation tokens.
        DescribeTokens = 14, "DESCRIBE_TOKENS";
        /// Take part in a two-phase commit (KIP-939).
        TwoPhaseCommit = 15, "TWO_PHASE_COMMIT";
    }
}

coded! {
    /// The kinds of resource that have ACLs.
    ResourceType {
        Topic = 2, "TOPIC";
        Group = 3, "GROUP";
        /// The cluster, named [`CLUSTER_NAME`].
        Cluster = 4, "CLUSTER";
        TransactionalId = 5, "TRANSACTIONAL_ID";
        /// A delegation token, by its id.
        DelegationToken = 6, "DELEGATION_TOKEN";
        /// A principal, as the owner of delegation tokens.
        User = 7, "USER";
    }
}

impl ResourceType {
    /// The operations on such a resource, without `All`. "Authorized operations" reports on these (KIP-430).
    pub fn operations(self) -> &'static [Operation] {
        use Operation::*;
        match self {
            Self::Topic => &[
                Read,
                Write,
                Create,
                Delete,
                Alter,
                Describe,
                DescribeConfigs,
                AlterConfigs,
            ],
            Self::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            Self::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            Self::TransactionalId => &[Write, Describe, TwoPhaseCommit],
            Self::DelegationToken => &[Describe],
            Self::User => &[CreateTokens, DescribeTokens],
            Self::Any | Self::Unknown(_) => &[],
        }
    }
}

coded! {
    /// How an ACL's name is compared with a resource's.
    PatternType {
        /// In a filter: every pattern that covers the name.
        Match = 2, "MATCH";
        /// The name itself, or all names for [`WILDCARD`].
        Literal = 3, "LITERAL";
        /// All names that begin so.
        Prefixed = 4, "PREFIXED";
    }
}

coded! {
    /// What an ACL does to the requests that it applies to.
    Permission {
        /// Refuses them, whatever other ACLs say.
        Deny = 2, "DENY";
        /// Lets them pass.
        Allow = 3, "ALLOW";
    }
}

/// Who may, or may not, do what to which resources from where.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Acl {
    pub resource_type: ResourceType,
    /// The name or prefix.
    pub resource_name: String,
    /// Whether `resource_name` is a name or a prefix.
    pub pattern_type: PatternType,
    /// Like `User:alice`, or `WILDCARD_PRINCIPAL`.
    pub principal: String,
    /// [`WILDCARD`], an address as Java writes it, or a subnet like `10.0.0.0/8` (KIP-1276).
    pub host: String,
    pub operation: Operation,
    pub permission: Permission,
}

impl Acl {
    pub fn from_record(record: &AccessControlEntryRecord) -> Self {
        Self {
            resource_type: ResourceType::from_code(record.resource_type),
            resource_name: record.resource_name.clone(),
            pattern_type: PatternType::from_code(record.pattern_type),
            principal: record.principal.clone(),
            host: record.host.clone(),
            operation: Operation::from_code(record.operation),
            permission: Permission::from_code(record.permission_type),
        }
    }

    /// The record that creates this ACL under `id`.
    pub fn to_record(&self, id: Uuid) -> AccessControlEntryRecord {
        AccessControlEntryRecord {
            id,
            resource_type: self.resource_type.code(),
            resource_name: self.resource_name.clone(),
            pattern_type: self.pattern_type.code(),
            principal: self.principal.clone(),
            host: self.host.clone(),
            operation: self.operation.code(),
            permission_type: self.permission.code(),
        }
    }

    /// Whether this release can tell which resources the ACL covers.
    pub(super) fn has_known_pattern(&self) -> bool {
        matches!(
            self.pattern_type,
            PatternType::Literal | PatternType::Prefixed
        )
    }

    /// The name under which the ACL is looked up. One with an unknown pattern type may cover any
    /// resource, so it stands with the wildcards: there it denies on all, and allows on none.
    pub(super) fn indexed_name(&self) -> &str {
        if self.has_known_pattern() {
            &self.resource_name
        } else {
            WILDCARD
        }
    }

    /// Whether this ACL applies to `operation`. An Allow also covers the implied operations, as
    /// Read implies Describe; a Deny does not.
    pub(super) fn covers(&self, operation: Operation) -> bool {
        use Operation::*;
        let implied = match operation {
            Describe => matches!(self.operation, Read | Write | Delete | Alter),
            DescribeConfigs => self.operation == AlterConfigs,
            _ => false,
        };
        self.operation == operation
            || self.operation == All
            || (implied && self.permission == Permission::Allow)
    }
}

/// Formats an ACL as Kafka's audit log does.
impl fmt::Display for Acl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "StandardAcl[resourceType={}, resourceName={}, patternType={}, principal={}, host={}, operation={}, \
             permissionType={}]",
            self.resource_type,
            self.resource_name,
            self.pattern_type,
            self.principal,
            self.host,
            self.operation,
            self.permission
        )
    }
}
