//! One question to the authorizer, and the rule that answers it.

use std::fmt;
use std::net::IpAddr;

use highwater_cluster::acls::{Acl, Acls, Decision, Operation, ResourceType};
use highwater_config::AuthorizerConfig;
use highwater_network::{Loopbacks, Proof, RequestContext};

/// Who wants to do what, in which API.
#[derive(Debug, Clone, Copy, Hash)]
pub(crate) struct Question<'a> {
    pub(crate) principal: &'a str,
    pub(crate) host: IpAddr,
    pub(crate) api_key: i16,
    pub(crate) operation: Operation,
    pub(crate) resource_type: ResourceType,
    pub(crate) name: &'a str,
}

impl<'a> Question<'a> {
    pub(crate) fn new(
        ctx: &'a RequestContext,
        operation: Operation,
        (resource_type, name): (ResourceType, &'a str),
    ) -> Self {
        Self {
            principal: ctx.session.principal(),
            host: ctx.peer.ip(),
            api_key: ctx.api_key,
            operation,
            resource_type,
            name,
        }
    }
}

/// Why something is allowed or denied.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Rule<'a> {
    OwnNode,
    SuperUser,
    /// This node may still lack ACLs, or have some that were deleted.
    NotLoaded,
    AllowedBy(&'a Acl),
    DeniedBy(&'a Acl),
    DefaultAllow,
    DefaultDeny,
}

impl<'a> Rule<'a> {
    /// The rule for all that this client asks, if the ACLs have no say.
    pub(crate) fn of_client(
        config: &AuthorizerConfig,
        is_loaded: bool,
        ctx: &RequestContext,
    ) -> Option<Self> {
        if ctx.session.proof() == Proof::OwnNode {
            return Some(Self::OwnNode);
        }
        let early = config.early_start_listeners.as_ref();
        let is_served = is_loaded || early.is_none_or(|early| early.contains(&ctx.listener.name));
        if is_served && config.super_users.contains(ctx.session.principal()) {
            return Some(Self::SuperUser);
        }
        (!is_loaded).then_some(Self::NotLoaded)
    }

    pub(crate) fn of_acls(
        config: &AuthorizerConfig,
        loopbacks: Loopbacks,
        acls: &'a Acls,
        asked: &Question<'_>,
    ) -> Self {
        let decide = |host| {
            acls.decide(
                asked.principal,
                host,
                asked.operation,
                asked.resource_type,
                asked.name,
            )
        };
        match (decide(asked.host), loopbacks.alias(asked.host).map(decide)) {
            (Decision::Denied(acl), _) | (_, Some(Decision::Denied(acl))) => Self::DeniedBy(acl),
            (Decision::Allowed(acl), _) | (_, Some(Decision::Allowed(acl))) => Self::AllowedBy(acl),
            (Decision::NoAcl, _) if config.allow_everyone_if_no_acl_found => Self::DefaultAllow,
            (Decision::NoAcl | Decision::NoneApplies, _) => Self::DefaultDeny,
        }
    }

    pub(crate) fn allows(self) -> bool {
        match self {
            Self::OwnNode | Self::SuperUser | Self::AllowedBy(_) | Self::DefaultAllow => true,
            Self::NotLoaded | Self::DeniedBy(_) | Self::DefaultDeny => false,
        }
    }
}

/// In Kafka's words, where it has the rule.
impl fmt::Display for Rule<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AllowedBy(acl) | Self::DeniedBy(acl) => {
                return write!(f, "MatchingAcl(acl={acl})");
            }
            Self::OwnNode => "OwnNode",
            Self::SuperUser => "SuperUser",
            Self::NotLoaded => {
                "AclsNotLoaded (until then only super.users are served, on early.start.listeners)"
            }
            Self::DefaultAllow => "DefaultAllow",
            Self::DefaultDeny => "DefaultDeny",
        })
    }
}
