//! The options of `acls` and their validation.

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster::acls::PatternType;
use highwater_tool_basics::cluster_options::EitherBootstrap;
use highwater_tool_basics::options::{Given, only_action};

/// Options of the tool.
#[derive(Debug, Args)]
pub struct AclsArguments {
    #[command(flatten)]
    given: Given,

    #[command(flatten)]
    pub(super) bootstrap: EitherBootstrap,

    /// Client properties file, for example with TLS and SASL settings
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,

    /// Do not ask for confirmation before removing ACLs
    #[arg(long)]
    pub(super) force: bool,

    /// Create ACLs
    #[arg(long, help_heading = "Action")]
    add: bool,

    /// Delete ACLs; without a principal, delete all ACLs of the given resources
    #[arg(long, help_heading = "Action")]
    remove: bool,

    /// Print the ACLs of the given resources, or all ACLs if no resource is given
    #[arg(long, help_heading = "Action")]
    list: bool,

    /// Topic that the ACLs apply to, or '*' for all topics
    #[arg(long, value_name = "NAME", help_heading = "Resources")]
    pub(super) topic: Vec<String>,

    /// Group that the ACLs apply to, or '*' for all groups
    #[arg(long, value_name = "ID", help_heading = "Resources")]
    pub(super) group: Vec<String>,

    /// Apply the ACLs to the cluster resource
    #[arg(long, help_heading = "Resources")]
    pub(super) cluster: bool,

    /// Transactional id that the ACLs apply to, or '*' for all
    #[arg(long, value_name = "ID", help_heading = "Resources")]
    pub(super) transactional_id: Vec<String>,

    /// Delegation token that the ACLs apply to, or '*' for all
    #[arg(long, value_name = "ID", help_heading = "Resources")]
    pub(super) delegation_token: Vec<String>,

    /// User resource that the ACLs apply to: an owner of delegation tokens, such as User:alice
    #[arg(long, value_name = "PRINCIPAL", help_heading = "Resources")]
    pub(super) user_principal: Vec<String>,

    /// Resource pattern type: literal or prefixed. --list and --remove also accept any (both types) and match (all
    /// patterns that match the name)
    #[arg(long, value_name = "TYPE", default_value = "literal", value_parser = pattern_type, help_heading = "Resources")]
    pub(super) resource_pattern_type: PatternType,

    /// Operation to allow or deny: Read, Write, Create, Delete, Alter, Describe, ClusterAction, DescribeConfigs,
    /// AlterConfigs, IdempotentWrite, CreateTokens, DescribeTokens, TwoPhaseCommit or All [default: All]
    #[arg(long, value_name = "NAME", help_heading = "Rights")]
    pub(super) operation: Vec<String>,

    /// Shorthand for a producer's ACLs: Write, Describe and Create on the topics; Write and Describe on the
    /// transactional ids
    #[arg(long, help_heading = "Rights")]
    pub(super) producer: bool,

    /// With --producer: also include IdempotentWrite on the cluster
    #[arg(long, help_heading = "Rights")]
    pub(super) idempotent: bool,

    /// Shorthand for a consumer's ACLs: Read and Describe on the topics; Read on the groups
    #[arg(long, help_heading = "Rights")]
    pub(super) consumer: bool,

    /// Principal to allow, such as User:alice, or 'User:*' for all users
    #[arg(long, value_name = "PRINCIPAL", help_heading = "Principals")]
    pub(super) allow_principal: Vec<String>,

    /// IP address or subnet, such as 10.0.0.0/8, from which --allow-principal is allowed [default: *]
    #[arg(long, value_name = "HOST", help_heading = "Principals")]
    pub(super) allow_host: Vec<String>,

    /// Principal to deny, even if other ACLs allow it
    #[arg(long, value_name = "PRINCIPAL", help_heading = "Principals")]
    pub(super) deny_principal: Vec<String>,

    /// IP address or subnet from which --deny-principal is denied [default: *]
    #[arg(long, value_name = "HOST", help_heading = "Principals")]
    pub(super) deny_host: Vec<String>,

    /// With --list: only the ACLs of this principal
    #[arg(long, value_name = "PRINCIPAL", help_heading = "Principals")]
    pub(super) principal: Vec<String>,
}

fn pattern_type(name: &str) -> Result<PatternType, &'static str> {
    let mut known = PatternType::KNOWN.iter().copied();
    known
        .find(|known| known.name().eq_ignore_ascii_case(name))
        .ok_or("literal, prefixed, any or match is expected")
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Action {
    Add,
    Remove,
    List,
}

impl AclsArguments {
    /// Returns the requested action. Fails if options conflict.
    pub(super) fn action(&self) -> Result<Action> {
        let actions = [
            (self.add, Action::Add),
            (self.remove, Action::Remove),
            (self.list, Action::List),
        ];
        let action = only_action(&actions, "--list, --add, --remove. ")?;
        let given = &self.given;
        given.exclude("list", &["producer", "consumer"])?;
        given.exclude("list", &["allow-host", "allow-principal"])?;
        given.exclude("list", &["deny-host", "deny-principal"])?;
        for role in ["producer", "consumer"] {
            given.exclude(role, &["operation", "deny-principal", "deny-host"])?;
        }
        let is_for_producers = self.cluster || !self.transactional_id.is_empty();
        if !self.principal.is_empty() && !self.list {
            bail!("The --principal option is only available if --list is set")
        } else if self.producer && self.topic.is_empty() {
            bail!("With --producer you must specify a --topic")
        } else if self.idempotent && !self.producer {
            bail!("The --idempotent option is only available if --producer is set")
        } else if self.consumer
            && (self.topic.is_empty()
                || self.group.is_empty()
                || (is_for_producers && !self.producer))
        {
            bail!(
                "With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id \
                 option should be specified."
            )
        } else {
            Ok(action)
        }
    }
}
