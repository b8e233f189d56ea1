//! Denials as events for `highwater doctor`, and what a caller may see of a broker's report.

use highwater_cluster::acls::{Operation, ResourceType};
use highwater_diagnosis::text::is_clipped;
use highwater_diagnosis::{
    self as diagnosis, About, Client, Denial, MaskKey, Query, Report, Viewer, What,
};
use highwater_network::RequestContext;

use super::{Authorizer, Logged};
use crate::authorizer::resource::Resource;
use crate::authorizer::rule::{Question, Rule};

impl Authorizer {
    /// Removes from `report` what this client may not describe. Nothing is logged.
    pub fn restrict(&self, ctx: &RequestContext, report: &mut Report, query: &Query) {
        let Some(enabled) = &self.0 else { return };
        let may_describe = |resource: diagnosis::Resource<'_>| {
            let resource = match resource {
                diagnosis::Resource::Cluster => Resource::Cluster,
                diagnosis::Resource::Topic(name) => Resource::Topic(name),
                diagnosis::Resource::Group(name) => Resource::Group(name),
                diagnosis::Resource::TransactionalId(name) => Resource::TransactionalId(name),
            };
            enabled.allows(
                ctx,
                Operation::Describe,
                resource.type_and_name(),
                Logged::No,
            )
        };
        // A broker's incarnation id is random and in every node's metadata, and no client is told it. That of the broker
        // that has run longest changes least often.
        let image = enabled.metadata.peek();
        let oldest = image.brokers().values().min_by_key(|broker| broker.epoch);
        let mask_key = (oldest.filter(|_| query.reads_keyed_masks))
            .map(|broker| MaskKey::new(broker.incarnation_id.as_bytes()));
        drop(image);
        report
            .stored
            .retain(|stored| self.may_read(ctx, &stored.place.topic));
        report.restrict(&Viewer {
            user: ctx.session.principal(),
            may_describe: &may_describe,
            mask_key: mask_key.as_ref(),
        });
    }

    /// Whether this client may learn what the records of `topic` are like. Nothing is logged.
    pub fn may_read(&self, ctx: &RequestContext, topic: &str) -> bool {
        self.0.as_ref().is_none_or(|enabled| {
            enabled.allows(
                ctx,
                Operation::Read,
                Resource::Topic(topic).type_and_name(),
                Logged::No,
            )
        })
    }

    /// Whether this client may delete `topic` or its records.
    pub fn may_delete(&self, ctx: &RequestContext, topic: &str) -> bool {
        let resource = Resource::Topic(topic).type_and_name();
        (self.0.as_ref()).is_none_or(|it| it.allows(ctx, Operation::Delete, resource, Logged::Yes))
    }

    /// Whether the present ACLs would lead to a recorded denial again.
    pub fn still_denies(&self, client: &Client, denial: &Denial, about: &About) -> bool {
        let resource = (about.topic.as_deref().map(Resource::Topic))
            .or(about.group.as_deref().map(Resource::Group))
            .or(about
                .transactional_id
                .as_deref()
                .map(Resource::TransactionalId));
        let (resource_type, name) = resource.unwrap_or(Resource::Cluster).type_and_name();
        let mut operations = resource_type.operations().iter();
        let operation = operations.find(|each| option_name(**each) == denial.operation);
        let (Some(enabled), Some(&operation), Ok(host), false) =
            (&self.0, operation, client.host.parse(), is_clipped(name))
        else {
            return true;
        };
        let asked = Question {
            principal: &client.user,
            host,
            api_key: denial.api_key,
            operation,
            resource_type,
            name,
        };
        let (image, config) = (enabled.metadata.peek(), &enabled.config);
        let is_needless = match (operation, resource_type) {
            (Operation::Create, ResourceType::Topic) => image.topic(name).is_some(),
            (Operation::IdempotentWrite, _) => image.acls().allows_any(
                asked.principal,
                host,
                Operation::Write,
                ResourceType::Topic,
                config.allow_everyone_if_no_acl_found,
            ),
            _ => false,
        };
        let rule = Rule::of_acls(config, enabled.loopbacks, image.acls(), &asked);
        !is_needless && !rule.allows()
    }
}

#[cold]
pub(super) fn record_denial(ctx: &RequestContext, asked: &Question<'_>, rule: Rule<'_>) {
    let about = match asked.resource_type {
        ResourceType::Topic => About::topic(asked.name),
        ResourceType::Group => About::group(asked.name),
        ResourceType::TransactionalId => About::transactional_id(asked.name),
        ResourceType::Cluster => About::default(),
        _ => return,
    };
    // The console and the schema registry ask without a connection, and tell their users themselves.
    if rule != Rule::NotLoaded && ctx.metrics.census().is_open(ctx.connection_id) {
        let denial = Denial {
            api_key: asked.api_key,
            operation: option_name(asked.operation),
            is_explicit: matches!(rule, Rule::DeniedBy(_)),
        };
        ctx.record(about, What::Denied(denial), "");
    }
}

/// The value of `--operation`, such as `DescribeConfigs`.
fn option_name(operation: Operation) -> String {
    format!("{operation:?}")
}
