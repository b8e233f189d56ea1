//! How one broker asks another for a [conditional append](highwater_replication::state::conditional).
//!
//! The condition is a tagged field of a Produce request. A broker of Apache Kafka would skip that field and
//! append anyway, so the request also has a value of `acks` that such a broker rejects. It means `acks=all`.
//! Only brokers may send it, because a writer that waits for its turn holds up the others.

use bytes::{Buf as _, BufMut as _};
use highwater_controller::authorizer::{Authorizer, Purpose, Resource};
use highwater_network::RequestContext;
pub use highwater_replication::state::conditional::Condition;
use highwater_storage::tags::CONDITION_TAG;
use highwater_storage::{BrokerId, LeaderEpoch};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::{ApiKey, ProduceRequest};

const ACKS: i16 = -2;

/// The error for a batch whose condition does not hold.
pub const CONFLICT: ResponseError = ResponseError::OffsetOutOfRange;

/// A request with this condition, and no topics yet.
pub fn request(condition: &Condition) -> ProduceRequest {
    let mut field = Vec::new();
    field.put_i64(condition.offset);
    field.put_i32(condition.leader_epoch.0);
    field.put_i32(condition.writer.0);
    field.put_u16(condition.turn_ms);
    ProduceRequest::default()
        .with_acks(ACKS)
        .with_unknown_tagged_field(CONDITION_TAG, field.into())
}

/// Requires what a follower's fetch needs, which is ClusterAction.
pub(super) fn authorize(
    authorizer: &Authorizer,
    ctx: &RequestContext,
) -> Result<(), ResponseError> {
    let mut ctx = ctx.clone();
    ctx.api_key = ApiKey::Fetch as i16;
    authorizer.require(&ctx, Purpose::AsReplica, Resource::Cluster)
}

pub(super) fn condition_of(request: &ProduceRequest) -> Option<Condition> {
    let field = request.unknown_tagged_fields.get(&CONDITION_TAG);
    let mut field = &field.filter(|_| request.acks == ACKS)?[..];
    Some(Condition {
        offset: field.try_get_i64().ok()?,
        leader_epoch: LeaderEpoch(field.try_get_i32().ok()?),
        writer: BrokerId(field.try_get_i32().ok()?),
        turn_ms: field.try_get_u16().ok()?,
    })
}
