//! The shape of a line in the API table, and the macro that makes one from a handler.

use std::sync::Arc;

use bytes::Bytes;
use highwater_network::ListenerKind;
use highwater_network::context::RequestContext;
use highwater_wire::ResponseBody;
use kafka_protocol::ResponseError;

use crate::api::refusal::Refusable;
use crate::node::Broker;

/// Decodes a body and runs its handler.
pub type DispatchFn = fn(&Arc<Broker>, &RequestContext, Bytes) -> Result<Dispatched, DecodeError>;

/// Decodes a body and forwards the request: whole, as it came, then its body.
pub type ForwardFn =
    fn(&Arc<Broker>, &RequestContext, Bytes, Bytes) -> Result<Dispatched, DecodeError>;

/// Decodes a body and answers all of it with one error.
pub type RefuseFn = fn(&RequestContext, Bytes, ResponseError) -> Result<ResponseBody, DecodeError>;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServedOn {
    /// On those for clients and brokers.
    Broker,
    /// On those of the controller.
    Controller,
    /// On all.
    Both,
}

impl ServedOn {
    /// Whether listeners of this kind are among them.
    pub fn includes(self, kind: ListenerKind) -> bool {
        match self {
            Self::Broker => kind == ListenerKind::Broker,
            Self::Controller => kind == ListenerKind::Controller,
            Self::Both => true,
        }
    }
}

/// One API: its key, the versions served and the handler.
pub struct ApiEntry {
    pub key: i16,
    /// Kafka's name of the API, without "Request".
    pub name: &'static str,
    /// The lowest version with a handler.
    pub min_version: i16,
    /// The highest version with a handler.
    pub max_version: i16,
    /// The lowest version that ApiVersions reports; below `min_version` where clients need it (KIP-896: Produce 0).
    pub advertised_min_version: i16,
    pub served_on: ServedOn,
    /// Set where only the active controller can answer: another node's broker listener forwards the request to it with
    /// this, and another node's controller listener refuses it with NOT_CONTROLLER.
    pub forward: Option<ForwardFn>,
    /// Set where the request as a whole needs a right on the cluster.
    pub refuse: Option<RefuseFn>,
    pub dispatch: DispatchFn,
    /// Decodes a body of a version and forgets it: what fuzzing and tests aim at.
    pub decode: fn(i16, Bytes) -> Result<(), DecodeError>,
}

/// Makes a table of APIs from lines like these; the versions are those of the request's type.
///
/// ```ignore
/// api_table! {
///     on Broker {
///         raw Produce(ProduceRequest) => produce::decode_and_handle, advertised_from 0;
///         sync ListOffsets(ListOffsetsRequest) => list_offsets::handle, up_to 9;
///     }
///     on Both {
///         forwarded CreateTopics(CreateTopicsRequest) => create_topics::handle;
///     }
/// }
/// ```
///
/// | kind | handler |
/// |---|---|
/// | `sync` | `fn(&Part, &RequestContext, XRequest) -> Reply` |
/// | `async` | `async fn(&Part, RequestContext, XRequest) -> Reply` |
/// | `raw` | as `sync`, but it decodes the body itself, so that its decoder is compiled in its own crate, for speed |
/// | `query` | `fn(&Part, &RequestContext, &XRequest) -> Result<XResponse, Refusal>`, for a `Refusable` request |
/// | `change` | as `query`, but `async` |
/// | `forwarded` | as `change`, but only the active controller runs it |
/// | `screened` | as `forwarded`, after the broker has taken out what it refuses itself |
///
/// Every API also has a line in the authorizer's table. If that names a right for the whole request, the handler runs
/// only with it; else the answer is that of `Refusable::refused`, or of the function that `refused_by` names.
macro_rules! api_table {
    ($(on $served_on:ident { $($kind:ident $name:ident($request:ty) => $handler:path
        $(, advertised_from $from:literal)? $(, up_to $up_to:literal)? $(, refused_by $refused:path)?;)* })*) => {
        &[$($($crate::api::table::ApiEntry {
            key: <$request as ::kafka_protocol::protocol::Request>::KEY,
            name: stringify!($name),
            min_version: <$request as ::kafka_protocol::protocol::Message>::VERSIONS.min,
            max_version: $crate::api::table::first(
                &[$($up_to,)? <$request as ::kafka_protocol::protocol::Message>::VERSIONS.max],
            ),
            advertised_min_version: $crate::api::table::first(
                &[$($from,)? <$request as ::kafka_protocol::protocol::Message>::VERSIONS.min],
            ),
            served_on: $crate::api::table::ServedOn::$served_on,
            forward: $crate::api::table::api_table!(@forward $kind $request),
            refuse: $crate::api::table::api_table!(@refuse $kind $request $(, $refused)?),
            dispatch: $crate::api::table::api_table!(@dispatch $kind $request, $handler),
            decode: |api_version, body| {
                $crate::api::table::decode::<$request>(api_version, body).map(|_| ())
            },
        },)*)*]
    };
    (@forward forwarded $request:ty) => {
        Some($crate::api::forwarding::forward::<$request>)
    };
    (@forward screened $request:ty) => {
        Some($crate::api::forwarding::screen_and_forward::<$request>)
    };
    (@forward $kind:ident $request:ty) => { None };
    (@refuse $kind:ident $request:ty, $refused:path) => {
        Some(|ctx, body, error| {
            let request = $crate::api::table::decode::<$request>(ctx.api_version, body)?;
            Ok(ctx.encode(&$refused(&request, error, ctx.api_version)))
        })
    };
    (@refuse sync $request:ty) => { None };
    (@refuse async $request:ty) => { None };
    (@refuse raw $request:ty) => { None };
    (@refuse $kind:ident $request:ty) => { Some($crate::api::table::refuse::<$request>) };
    (@dispatch sync $request:ty, $handler:path) => {
        |broker, ctx, body| {
            let request = $crate::api::table::decode::<$request>(ctx.api_version, body)?;
            let part = $crate::api::from_broker::FromBroker::from_broker(broker);
            Ok($crate::api::table::Dispatched::from($handler(part, ctx, request)))
        }
    };
    (@dispatch raw $request:ty, $handler:path) => {
        |broker, ctx, body| {
            $handler($crate::api::from_broker::FromBroker::from_broker(broker), ctx, body)
        }
    };
    (@dispatch async $request:ty, $handler:path) => {
        |broker, ctx, body| {
            let request = $crate::api::table::decode::<$request>(ctx.api_version, body)?;
            let (broker, ctx) = (::std::sync::Arc::clone(broker), ctx.clone());
            let handled = async move {
                let part = $crate::api::from_broker::FromBroker::from_broker(&broker);
                $handler(part, ctx, request).await
            };
            Ok($crate::api::table::Dispatched::Running(Box::pin(handled)))
        }
    };
    (@dispatch query $request:ty, $handler:path) => {
        |broker, ctx, body| {
            use $crate::api::refusal::{Refusable, reply};
            let request = $crate::api::table::decode::<$request>(ctx.api_version, body)?;
            let part = $crate::api::from_broker::FromBroker::from_broker(broker);
            let here = request.answer_here(&broker.parts.cluster, ctx);
            Ok(here.unwrap_or_else(|| reply(ctx, &request, $handler(part, ctx, &request))).into())
        }
    };
    (@dispatch $change:ident $request:ty, $handler:path) => {
        |broker, ctx, body| {
            use $crate::api::refusal::{Refusable, reply};
            let request = $crate::api::table::decode::<$request>(ctx.api_version, body)?;
            if let Some(reply) = request.answer_here(&broker.parts.cluster, ctx) {
                return Ok(reply.into());
            }
            let (broker, ctx) = (::std::sync::Arc::clone(broker), ctx.clone());
            Ok($crate::api::table::Dispatched::Running(Box::pin(async move {
                let part = $crate::api::from_broker::FromBroker::from_broker(&broker);
                let handled = $handler(part, &ctx, &request).await;
                reply(&ctx, &request, handled)
            })))
        }
    };
}
pub(crate) use api_table;
pub(crate) use highwater_wire::DecodeError;
pub use highwater_wire::Dispatched;
pub(crate) use highwater_wire::decode;

/// The first number of a list that is not empty.
pub(crate) const fn first(numbers: &[i16]) -> i16 {
    numbers[0]
}

/// The [`RefuseFn`] of a request that knows its refusal.
pub(super) fn refuse<R: Refusable>(
    ctx: &RequestContext,
    body: Bytes,
    error: ResponseError,
) -> Result<ResponseBody, DecodeError> {
    let request = decode::<R>(ctx.api_version, body)?;
    Ok(ctx.encode(&request.refused(&error.into(), ctx.api_version)))
}
