//! The loggers of a node (KIP-412). Their levels are not stored, and the node that is asked changes them itself.

use highwater_config::log_levels::{Level, LogLevels, ROOT};
use highwater_controller::authorizer::{Purpose, Resource};
use highwater_network::{ListenerKind, RequestContext};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;
use kafka_protocol::protocol::StrBytes;

use super::config_changes::{APPEND, DELETE, Operation, SET, SUBTRACT, invalid, node_id};
use crate::api::coordinator_answer::text;
use crate::api::refusal::Refusal;
use crate::loggers::{SharedLevels, served};
use crate::node::ClusterPart;

/// The source of every logger's level.
const LOGGER_CONFIG_SOURCE: i8 = 6;

fn levels() -> Result<&'static SharedLevels, Refusal> {
    served().ok_or_else(|| {
        invalid(
            "This node has no loggers of its own: it runs inside another program or shares its process with other \
             nodes, so the log filter of that process applies",
        )
    })
}

/// Every logger with its level.
pub(super) fn describe() -> Result<Vec<DescribeConfigsResourceResult>, Refusal> {
    let entry = |(name, level): (&str, Level)| {
        DescribeConfigsResourceResult::default()
            .with_name(text(name))
            .with_value(Some(StrBytes::from_static_str(level.0)))
            .with_config_source(LOGGER_CONFIG_SOURCE)
    };
    Ok(levels()?.read().all().map(entry).collect())
}

/// Changes the loggers of the node `name`: all that `operations` name, or none.
pub(super) fn alter(
    part: &ClusterPart,
    ctx: &RequestContext,
    name: &str,
    operations: &[Operation],
    validate_only: bool,
) -> Result<(), Refusal> {
    let purpose = match ctx.listener.kind {
        ListenerKind::Broker => Purpose::Entry,
        ListenerKind::Controller => Purpose::AsReplica,
    };
    let allowed = part.authorizer.require(ctx, purpose, Resource::Cluster);
    allowed.map_err(Refusal::denial)?;
    let (id, own) = (node_id(name)?, part.controller.broker_id().0);
    if id != own {
        return Err(invalid(format!(
            "Unexpected node id. Expected {own}, but received {id}"
        )));
    }
    let levels = levels()?;
    let changes = operations.iter().map(|each| checked(&levels.read(), each));
    let changes = changes.collect::<Result<Vec<_>, _>>()?;
    if validate_only {
        return Ok(());
    }
    let log = || {
        for (logger, level) in &changes {
            let to = level.map_or("the level of its parent logger", |level| level.0);
            let (principal, host) = (ctx.session.principal(), ctx.peer.ip().to_canonical());
            tracing::warn!(logger, to, principal, %host, "changing a log level");
        }
    };
    // The change may itself silence these lines, or let them through.
    let is_logged_before = tracing::enabled!(tracing::Level::WARN);
    if is_logged_before {
        log();
    }
    let mut changed = levels.write();
    for (logger, level) in &changes {
        changed.set(logger, *level);
    }
    // The subscriber reads them in each of the following steps.
    drop(changed);
    tracing::callsite::rebuild_interest_cache();
    if !is_logged_before {
        log();
    }
    Ok(())
}

/// The logger that an operation is about, and the level of its own that it has afterwards.
fn checked<'a>(
    levels: &LogLevels,
    (logger, operation, value): &'a Operation,
) -> Result<(&'a str, Option<Level>), Refusal> {
    let invalid_config = |text| Refusal::new(ResponseError::InvalidConfig, text);
    let not_allowed = |what: &str| {
        invalid(format!(
            "{what} is not allowed for the BROKER_LOGGER resource"
        ))
    };
    match *operation {
        SET | DELETE if !levels.exists(logger) => {
            Err(invalid_config(format!("Logger {logger} does not exist!")))
        }
        SET => {
            let value = value.as_deref().unwrap_or_default();
            let level = Level::ALL.into_iter().find(|level| level.0 == value);
            let level = level.ok_or_else(|| {
                invalid_config(format!(
                    "Cannot set the log level of {logger} to {value} as it is not a supported log level. Valid log \
                     levels are {}",
                    Level::ALL.map(|level| level.0).join(", ")
                ))
            })?;
            Ok((logger, Some(level)))
        }
        DELETE if logger == ROOT => Err(invalid(
            "Removing the log level of the root logger is not allowed",
        )),
        DELETE => Ok((logger, None)),
        APPEND => Err(not_allowed("APPEND operation")),
        SUBTRACT => Err(not_allowed("SUBTRACT operation")),
        other => Err(not_allowed(&format!("Unknown operation type {other}"))),
    }
}
