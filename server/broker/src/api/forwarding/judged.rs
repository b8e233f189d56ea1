//! A broker leaves it to the controller to judge what it forwards, so it must know that the controller does.

use highwater_network::RequestContext;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::DescribeAclsRequest;
use kafka_protocol::protocol::StrBytes;

use super::channel_error;
use crate::node::Broker;

/// Kafka's codes in a filter of ACLs.
const ANY: i8 = 1;
const LITERAL: i8 = 3;

/// Refuses a client whom ACLs restrict, unless the active controller has an authorizer. That is asked once for each
/// election, with a request that Apache Kafka's controllers and those of every release answer.
pub(super) async fn require_judge(
    broker: &Broker,
    ctx: &RequestContext,
) -> Result<(), ResponseError> {
    if broker.authorizer.is_unrestricted(ctx) {
        return Ok(());
    }
    let active = || broker.controller.active_controller().borrow().clone();
    let asked = active();
    if asked.is_some() && asked == *broker.judging_controller.lock() {
        return Ok(());
    }
    let no_acls = DescribeAclsRequest::default()
        .with_resource_type_filter(ANY)
        .with_resource_name_filter(Some(StrBytes::default()))
        .with_pattern_type_filter(LITERAL)
        .with_operation(ANY)
        .with_permission_type(ANY);
    let answer = broker.forwarding.call(&no_acls).await;
    let answer = answer.map_err(|error| channel_error(ctx, error))?;
    if answer.error_code == ResponseError::SecurityDisabled.code() {
        tracing::error!(
            api_key = ctx.api_key,
            principal = ?ctx.session.principal(),
            "a request is refused, because the active controller has no authorizer and would allow everything: set \
             authorizer.class.name on the controllers too"
        );
        return Err(ResponseError::ClusterAuthorizationFailed);
    }
    if asked == active() {
        *broker.judging_controller.lock() = asked;
    }
    Ok(())
}
