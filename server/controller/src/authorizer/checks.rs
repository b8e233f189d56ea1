//! The questions that handlers ask.

mod diagnosis;

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use highwater_cluster::acls::{Acls, Operation, ResourceType};
use highwater_config::AuthorizerConfig;
use highwater_network::{Loopbacks, RequestContext};
use kafka_protocol::ResponseError;

use crate::authorizer::audit::Audit;
use crate::authorizer::resource::Resource;
use crate::authorizer::right::{Purpose, Right};
use crate::authorizer::rule::{Question, Rule};
use crate::authorizer::table::line;
use crate::metadata::MetadataPublisher;

/// Says what clients may do. By default, and without `authorizer.class.name`, everything. Clones share their state.
///
/// A denial is the error for the type of resource. Until the ACLs are loaded, which only a controller's listeners get
/// to see, it is NOT_CONTROLLER: that is true as well, and makes clients ask again.
#[derive(Clone, Default)]
pub struct Authorizer(Option<Arc<Enabled>>);

struct Enabled {
    config: AuthorizerConfig,
    loopbacks: Loopbacks,
    metadata: Arc<MetadataPublisher>,
    is_loaded: AtomicBool,
    audit: Audit,
}

/// Whether a decision goes to the audit log and the metrics.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Logged {
    Yes,
    No,
}

impl Authorizer {
    /// One that judges by the ACLs in `metadata`, from [`on_metadata_loaded`](Self::on_metadata_loaded) on.
    /// `loopbacks` says what an ACL for a loopback address covers.
    pub fn new(
        config: Option<AuthorizerConfig>,
        metadata: Arc<MetadataPublisher>,
        loopbacks: Loopbacks,
    ) -> Self {
        Self(config.map(|config| {
            Arc::new(Enabled {
                config,
                loopbacks,
                metadata,
                is_loaded: AtomicBool::new(false),
                audit: Audit::default(),
            })
        }))
    }

    /// The metadata have all that was committed before this node started.
    pub fn on_metadata_loaded(&self) {
        if let Some(enabled) = &self.0 {
            enabled.is_loaded.store(true, Ordering::Release);
        }
    }

    /// Whether `authorizer.class.name` is set.
    #[inline]
    pub fn is_enabled(&self) -> bool {
        self.0.is_some()
    }

    /// The ACLs that it judges by at present.
    pub fn acls(&self) -> Option<Acls> {
        Some(self.0.as_ref()?.metadata.peek().acls().clone())
    }

    /// Whether this client may do everything.
    pub fn is_unrestricted(&self, ctx: &RequestContext) -> bool {
        self.0.as_deref().is_none_or(|enabled| {
            let is_open = || {
                enabled.config.allow_everyone_if_no_acl_found
                    && enabled.metadata.peek().acls().is_empty()
            };
            enabled
                .rule_of_client(ctx)
                .map_or_else(is_open, Rule::allows)
        })
    }

    /// Asks for the right on the cluster that the request as a whole needs, if it needs one.
    ///
    /// # Errors
    /// The denial.
    #[inline]
    pub fn admit(&self, ctx: &RequestContext) -> Result<(), ResponseError> {
        self.0
            .as_deref()
            .map_or(Ok(()), |enabled| enabled.admit(ctx))
    }

    /// [`require`](Self::require) for [`Purpose::Entry`].
    ///
    /// # Errors
    /// The denial.
    #[inline]
    pub fn check(&self, ctx: &RequestContext, resource: Resource<'_>) -> Result<(), ResponseError> {
        self.require(ctx, Purpose::Entry, resource)
    }

    /// Asks for the right that the table has for this API, purpose and type of resource.
    ///
    /// # Errors
    /// The denial, which is logged.
    #[inline]
    pub fn require(
        &self,
        ctx: &RequestContext,
        purpose: Purpose,
        resource: Resource<'_>,
    ) -> Result<(), ResponseError> {
        match &self.0 {
            Some(enabled) if !enabled.permits(ctx, purpose, resource, Logged::Yes) => {
                Err(enabled.denial(resource))
            }
            _ => Ok(()),
        }
    }

    /// As [`require`](Self::require), but nothing is logged: for what a list leaves out.
    #[inline]
    pub fn permits(&self, ctx: &RequestContext, purpose: Purpose, resource: Resource<'_>) -> bool {
        (self.0.as_deref())
            .is_none_or(|enabled| enabled.permits(ctx, purpose, resource, Logged::No))
    }

    /// Asks for the right of [`Purpose::AnyTopic`] (KIP-679).
    ///
    /// # Errors
    /// The denial, logged as that of the operation on the cluster.
    pub fn check_any_topic(&self, ctx: &RequestContext) -> Result<(), ResponseError> {
        match &self.0 {
            Some(enabled) if !enabled.permits_any_topic(ctx) => {
                Err(enabled.denial(Resource::Cluster))
            }
            _ => Ok(()),
        }
    }

    /// Asks for an operation by name, and logs a denial. The table must have it for this API.
    pub fn allows(
        &self,
        ctx: &RequestContext,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        (self.0.as_deref()).is_none_or(|enabled| {
            enabled.allows_listed(ctx, operation, (resource_type, name), Logged::Yes)
        })
    }

    /// As [`allows`](Self::allows), but nothing is logged.
    pub fn allows_quietly(
        &self,
        ctx: &RequestContext,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> bool {
        (self.0.as_deref()).is_none_or(|enabled| {
            enabled.allows_listed(ctx, operation, (resource_type, name), Logged::No)
        })
    }

    /// What the client may do to a resource, with a bit for each operation's code (KIP-430). Of the cluster it is told
    /// nothing unless it may describe it.
    pub fn operations(&self, ctx: &RequestContext, resource: Resource<'_>) -> i32 {
        let allows = |operation| {
            (self.0.as_deref()).is_none_or(|enabled| {
                enabled.allows(ctx, operation, resource.type_and_name(), Logged::No)
            })
        };
        if resource == Resource::Cluster && !allows(Operation::Describe) {
            return 0;
        }
        let operations = resource.type_and_name().0.operations();
        let allowed = operations.iter().filter(|each| allows(**each));
        allowed.map(|operation| 1 << operation.code()).sum()
    }

    /// The logged denials since the start, by type of resource; `None` without an authorizer.
    pub fn denials(&self) -> Option<impl Iterator<Item = (&'static str, u64)>> {
        self.0.as_deref().map(|enabled| enabled.audit.denials())
    }
}

impl Enabled {
    fn is_loaded(&self) -> bool {
        self.is_loaded.load(Ordering::Acquire)
    }

    fn rule_of_client(&self, ctx: &RequestContext) -> Option<Rule<'static>> {
        Rule::of_client(&self.config, self.is_loaded(), ctx)
    }

    fn denial(&self, resource: Resource<'_>) -> ResponseError {
        if self.is_loaded() {
            resource.denial()
        } else {
            ResponseError::NotController
        }
    }

    fn admit(&self, ctx: &RequestContext) -> Result<(), ResponseError> {
        let is_admitted = listed(ctx, line(ctx.api_key)).is_some_and(|line| {
            let right = line.for_request(ctx.listener.kind, ctx.api_version);
            right.is_none_or(|right| self.has(ctx, right, Resource::Cluster, Logged::Yes))
        });
        if is_admitted {
            Ok(())
        } else {
            Err(self.denial(Resource::Cluster))
        }
    }

    fn permits(
        &self,
        ctx: &RequestContext,
        purpose: Purpose,
        resource: Resource<'_>,
        logged: Logged,
    ) -> bool {
        let right = right(ctx, purpose, resource.type_and_name().0);
        right.is_some_and(|right| self.has(ctx, right, resource, logged))
    }

    fn has(
        &self,
        ctx: &RequestContext,
        right: &Right,
        resource: Resource<'_>,
        logged: Logged,
    ) -> bool {
        let cluster = Resource::Cluster.type_and_name();
        let instead = right
            .or_on_cluster
            .filter(|operation| self.allows(ctx, *operation, cluster, Logged::No));
        match instead {
            Some(operation) => logged == Logged::No || self.allows(ctx, operation, cluster, logged),
            None => self.allows(ctx, right.operation, resource.type_and_name(), logged),
        }
    }

    fn permits_any_topic(&self, ctx: &RequestContext) -> bool {
        let Some(right) = right(ctx, Purpose::AnyTopic, ResourceType::Topic) else {
            return false;
        };
        let on_cluster = |logged| {
            let cluster = Resource::Cluster.type_and_name();
            (right.or_on_cluster)
                .is_some_and(|operation| self.allows(ctx, operation, cluster, logged))
        };
        let on_a_topic_from = |host| {
            self.metadata.peek().acls().allows_any(
                ctx.session.principal(),
                host,
                right.operation,
                right.resource_type,
                self.config.allow_everyone_if_no_acl_found,
            )
        };
        let on_a_topic = || self.loopbacks.hosts(ctx.peer.ip()).any(on_a_topic_from);
        on_cluster(Logged::No) || (self.is_loaded() && on_a_topic()) || on_cluster(Logged::Yes)
    }

    fn allows_listed(
        &self,
        ctx: &RequestContext,
        operation: Operation,
        resource: (ResourceType, &str),
        logged: Logged,
    ) -> bool {
        let mut rights = line(ctx.api_key).into_iter().flat_map(|line| line.rights);
        let right =
            rights.find(|right| (right.operation, right.resource_type) == (operation, resource.0));
        listed(ctx, right).is_some() && self.allows(ctx, operation, resource, logged)
    }

    fn allows(
        &self,
        ctx: &RequestContext,
        operation: Operation,
        resource: (ResourceType, &str),
        logged: Logged,
    ) -> bool {
        let asked = Question::new(ctx, operation, resource);
        let conclude = |rule: Rule<'_>| {
            if logged == Logged::Yes {
                self.audit.record(&asked, rule);
                if !rule.allows() {
                    diagnosis::record_denial(ctx, &asked, rule);
                }
            }
            rule.allows()
        };
        match self.rule_of_client(ctx) {
            Some(rule) => conclude(rule),
            None => conclude(Rule::of_acls(
                &self.config,
                self.loopbacks,
                self.metadata.peek().acls(),
                &asked,
            )),
        }
    }
}

fn right(
    ctx: &RequestContext,
    purpose: Purpose,
    resource_type: ResourceType,
) -> Option<&'static Right> {
    listed(
        ctx,
        line(ctx.api_key).and_then(|line| line.right(purpose, resource_type)),
    )
}

fn listed<T>(ctx: &RequestContext, found: Option<T>) -> Option<T> {
    if found.is_none() {
        tracing::error!(
            api_key = ctx.api_key,
            "request denied, because the broker's table of API permissions has no entry for this check"
        );
    }
    found
}

impl fmt::Debug for Authorizer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let config = self.0.as_deref().map(|enabled| &enabled.config);
        f.debug_tuple("Authorizer").field(&config).finish()
    }
}
