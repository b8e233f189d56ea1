//! Refusing a request, or one entry of it.

use std::fmt::Display;

use highwater_controller::authorizer::denial_text;
use highwater_diagnosis::About;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::ClusterError;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;
use kafka_protocol::protocol::{Request, StrBytes};

use super::coordinator_answer::error_message;
use crate::node::ClusterPart;

/// The error code and the error message of a response, or of an entry in it.
#[derive(Debug, Clone)]
pub(crate) struct Refusal {
    pub(super) error: ResponseError,
    pub(super) message: Option<StrBytes>,
}

impl Refusal {
    pub(super) fn new(error: ResponseError, message: impl Into<String>) -> Self {
        let message = Some(error_message(message.into()));
        Self { error, message }
    }

    /// The authorizer's `error`, with Kafka's text for it.
    pub(super) fn denial(error: ResponseError) -> Self {
        let message = denial_text(error);
        Self { error, message }
    }

    /// Counts the error, and logs it if no retry cures it.
    fn count(&self, ctx: &RequestContext, about: About) {
        // The message about a broker's setting may quote a secret.
        let may_have_secret = about == About::default()
            && [
                ApiKey::AlterConfigs as i16,
                ApiKey::IncrementalAlterConfigs as i16,
            ]
            .contains(&ctx.api_key);
        let reason = self.message.as_deref().filter(|_| !may_have_secret);
        ctx.refuse(self.error, about, reason.unwrap_or_default());
    }

    /// Counts the error of a user or a quota's entity. Its name goes into the reason, which only the log gets.
    pub(super) fn count_for(&self, ctx: &RequestContext, entity: impl Display) {
        let reason = match self.message.as_deref() {
            Some(message) => format!("{entity}: {message}"),
            None => entity.to_string(),
        };
        ctx.refuse(self.error, About::default(), &reason);
    }

    pub(super) fn code(&self) -> i16 {
        self.error.code()
    }

    /// The error code and the error message, as [`outcome`] gives them, without counting the error.
    pub(super) fn fields(&self) -> (i16, Option<StrBytes>) {
        (self.code(), self.message.clone())
    }
}

impl From<ResponseError> for Refusal {
    fn from(error: ResponseError) -> Self {
        Self {
            error,
            message: None,
        }
    }
}

impl From<ClusterError> for Refusal {
    fn from(error: ClusterError) -> Self {
        Self::new(error.error_code(), error.to_string())
    }
}

/// The error code and the error message of one entry of a response. An error is counted.
pub(super) fn outcome(
    ctx: &RequestContext,
    error: Option<impl Into<Refusal>>,
) -> (i16, Option<StrBytes>) {
    outcome_for(ctx, About::default, error)
}

/// As [`outcome`], for an entry whose resource the log can name.
pub(super) fn outcome_for(
    ctx: &RequestContext,
    about: impl FnOnce() -> About,
    error: Option<impl Into<Refusal>>,
) -> (i16, Option<StrBytes>) {
    let Some(refusal) = error.map(Into::<Refusal>::into) else {
        return (0, None);
    };
    refusal.count(ctx, about());
    (refusal.code(), refusal.message)
}

/// A request that can be refused as a whole: by its handler, by the authorizer, or because it cannot be forwarded.
pub(crate) trait Refusable: Request {
    /// The response that gives `refusal` for everything that the request of `version` asks for.
    fn refused(&self, refusal: &Refusal, version: i16) -> Self::Response;

    /// How many errors a refusal by the handler counts as.
    fn entries(&self) -> usize {
        1
    }

    /// The answer, if the node that is asked gives it before the request is forwarded or handled.
    fn answer_here(&self, _part: &ClusterPart, _ctx: &RequestContext) -> Option<Reply> {
        None
    }
}

/// Encodes what the handler of `request` has returned.
pub(super) fn reply<R: Refusable>(
    ctx: &RequestContext,
    request: &R,
    handled: Result<R::Response, Refusal>,
) -> Reply {
    let response = handled.unwrap_or_else(|refusal| {
        (0..request.entries()).for_each(|_| refusal.count(ctx, About::default()));
        request.refused(&refusal, ctx.api_version)
    });
    ctx.encode(&response).into()
}

/// Implements [`Refusable`] for requests whose refusal is an error code, or that and a message, and nothing else. It is
/// a macro because the responses have no trait in common.
macro_rules! refused_with {
    (error_code $(and $message:ident)?: $request:ty) => {
        impl $crate::api::refusal::Refusable for $request {
            fn refused(&self, refusal: &$crate::api::refusal::Refusal, _version: i16) -> Self::Response {
                let mut response = Self::Response::default();
                response.error_code = refusal.code();
                $(response.error_message = refusal.$message.clone();)?
                response
            }
        }
    };
}
pub(super) use refused_with;
