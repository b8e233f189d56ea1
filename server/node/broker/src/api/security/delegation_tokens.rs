//! CreateDelegationToken, RenewDelegationToken, ExpireDelegationToken and DescribeDelegationToken (KIP-48, KIP-373).

use highwater_config::Secret;
use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_network::{ANONYMOUS, Proof, RequestContext};
use highwater_replication::cluster::acls::{Operation, ResourceType};
use highwater_replication::cluster::delegation_tokens::{
    NewToken, TokenError, TokenTimes, create_token, expire_token, renew_token,
};
use highwater_replication::cluster::records::DelegationTokenRecord;
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_security::sasl::{is_token_hmac, token_hmac};
use highwater_storage::TopicId;
use highwater_wire::Reply;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::describe_delegation_token_response::{
    DescribedDelegationToken, DescribedDelegationTokenRenewer,
};
use kafka_protocol::messages::*;
use kafka_protocol::protocol::StrBytes;

use crate::api::coordinator_answer::text;
use crate::api::metadata_change;
use crate::api::refusal::{Refusable, Refusal, refused_with};
use crate::node::ClusterPart;

/// From this version on, responses name the requester beside the owner.
const REQUESTER_FROM: i16 = 3;
/// The times in the answer to a client that may not ask.
const NO_TIME: i64 = -1;

/// Tokens are for clients that have proved who they are, and not by a token. Only the broker that is asked sees how.
fn check_login(ctx: &RequestContext) -> Result<(), ResponseError> {
    if ctx.session.proof() == Proof::None || ctx.session.is_by_token() {
        Err(ResponseError::DelegationTokenRequestNotAllowed)
    } else {
        Ok(())
    }
}

fn settings(part: &ClusterPart) -> Result<(Secret, TokenTimes), ResponseError> {
    let config = part.config.current();
    let times = TokenTimes {
        max_lifetime_ms: config.delegation_token_max_lifetime_ms,
        expiry_time_ms: config.delegation_token_expiry_time_ms,
    };
    let secret = config
        .delegation_token_secret()
        .ok_or(ResponseError::DelegationTokenAuthDisabled)?;
    Ok((secret.clone(), times))
}

fn principal(principal_type: &str, name: &str) -> String {
    format!("{principal_type}:{name}")
}

fn type_and_name(principal: &str) -> (StrBytes, StrBytes) {
    let (principal_type, name) = principal.split_once(':').unwrap_or(("", principal));
    (text(principal_type), text(name))
}

/// Runs `rule` on the controller's latest image and time, and waits until its record is published.
async fn submit<R: Send + 'static>(
    part: &ClusterPart,
    ctx: &RequestContext,
    rule: impl FnOnce(&ClusterImage, i64) -> Result<(MetadataRecord, R), TokenError> + Send + 'static,
) -> Result<R, ResponseError> {
    let submitted = metadata_change::submit(part, ctx, move |image| {
        Ok(match rule(image, clock::now_ms()) {
            Ok((record, response)) => (vec![record], Ok(response)),
            Err(error) => (Vec::new(), Err(error.error_code())),
        })
    });
    submitted
        .await
        .map_err(|error| Refusal::from(error).error)?
}

pub(super) async fn create(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &CreateDelegationTokenRequest,
) -> Result<CreateDelegationTokenResponse, Refusal> {
    let renewers = request.renewers.iter();
    let token = NewToken {
        token_id: TopicId::random().to_string(),
        owner: owner(request, ctx),
        requester: ctx.session.principal().to_owned(),
        renewers: renewers
            .map(|one| principal(&one.principal_type, &one.principal_name))
            .collect(),
        max_lifetime_ms: request.max_lifetime_ms,
    };
    let response = naming(&token.owner, &token.requester, ctx.api_version);
    let created = async {
        let (secret, times) = settings(part)?;
        let token = submit(part, ctx, move |_, now_ms| {
            create_token(token, times, now_ms).map(|record| (record.clone().into(), record))
        });
        token
            .await
            .map(|token| (token_hmac(secret.expose(), &token.token_id), token))
    };
    let response = match created.await {
        Ok((hmac, token)) => response
            .with_issue_timestamp_ms(token.issue_timestamp)
            .with_expiry_timestamp_ms(token.expiration_timestamp)
            .with_max_timestamp_ms(token.max_timestamp)
            .with_token_id(token.token_id.into())
            .with_hmac(hmac.into()),
        Err(error) => {
            ctx.count_error(error);
            response.with_error_code(error.code())
        }
    };
    Ok(response)
}

fn owner(request: &CreateDelegationTokenRequest, ctx: &RequestContext) -> String {
    match request.owner_principal_name.as_deref() {
        None | Some("") => ctx.session.principal().to_owned(),
        Some(name) => principal(
            request.owner_principal_type.as_deref().unwrap_or_default(),
            name,
        ),
    }
}

/// A response that says whom the token is for, and no more.
fn naming(owner: &str, requester: &str, version: i16) -> CreateDelegationTokenResponse {
    let mut response = CreateDelegationTokenResponse::default();
    (response.principal_type, response.principal_name) = type_and_name(owner);
    if version >= REQUESTER_FROM {
        (
            response.token_requester_principal_type,
            response.token_requester_principal_name,
        ) = type_and_name(requester);
    }
    response
}

fn not_created(
    response: CreateDelegationTokenResponse,
    error: ResponseError,
) -> CreateDelegationTokenResponse {
    response
        .with_error_code(error.code())
        .with_issue_timestamp_ms(NO_TIME)
        .with_expiry_timestamp_ms(NO_TIME)
        .with_max_timestamp_ms(NO_TIME)
}

impl Refusable for CreateDelegationTokenRequest {
    fn refused(&self, refusal: &Refusal, version: i16) -> CreateDelegationTokenResponse {
        not_created(naming(ANONYMOUS, ANONYMOUS, version), refusal.error)
    }

    fn answer_here(&self, part: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
        let (owner, requester) = (owner(self, ctx), ctx.session.principal());
        let may_create =
            || (part.authorizer).allows(ctx, Operation::CreateTokens, ResourceType::User, &owner);
        let mut renewers = self.renewers.iter();
        let error = if let Err(error) = check_login(ctx) {
            error
        } else if owner != requester && !may_create() {
            ResponseError::DelegationTokenAuthorizationFailed
        } else if renewers.any(|renewer| &*renewer.principal_type != "User") {
            ResponseError::InvalidPrincipalType
        } else {
            return None;
        };
        ctx.count_error(error);
        let response = naming(&owner, requester, ctx.api_version);
        Some(ctx.encode(&not_created(response, error)).into())
    }
}

/// Gives the token with `hmac` the expiry that `rule` decides on for the client's principal at the controller's time.
async fn change_expiry(
    part: &ClusterPart,
    ctx: &RequestContext,
    hmac: &[u8],
    rule: impl FnOnce(
        &DelegationTokenRecord,
        &str,
        TokenTimes,
        i64,
    ) -> Result<(MetadataRecord, i64), TokenError>
    + Send
    + 'static,
) -> Result<i64, ResponseError> {
    let (secret, times) = settings(part)?;
    let image = part.controller.image();
    let mut ids = image.delegation_tokens().map(|token| &token.token_id);
    let id = ids
        .find(|id| is_token_hmac(secret.expose(), id, hmac))
        .cloned();
    let principal = ctx.session.principal().to_owned();
    // Also without an id: only the active controller knows that there is no such token.
    submit(part, ctx, move |image, now_ms| {
        let token = id.and_then(|id| image.delegation_token(&id));
        let token = token.ok_or(TokenError::NotFound)?;
        rule(token, &principal, times, now_ms)
    })
    .await
}

pub(super) async fn renew(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &RenewDelegationTokenRequest,
) -> Result<RenewDelegationTokenResponse, Refusal> {
    let period_ms = request.renew_period_ms;
    let changed = change_expiry(
        part,
        ctx,
        &request.hmac,
        move |token, who, times, now_ms| renew_token(token, who, period_ms, times, now_ms),
    );
    Ok(RenewDelegationTokenResponse::default().with_expiry_timestamp_ms(changed.await?))
}

pub(super) async fn expire(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &ExpireDelegationTokenRequest,
) -> Result<ExpireDelegationTokenResponse, Refusal> {
    let period_ms = request.expiry_time_period_ms;
    let changed = change_expiry(part, ctx, &request.hmac, move |token, who, _, now_ms| {
        expire_token(token, who, period_ms, now_ms)
    });
    Ok(ExpireDelegationTokenResponse::default().with_expiry_timestamp_ms(changed.await?))
}

/// Defines the refusals of RenewDelegationToken or ExpireDelegationToken, whose responses have no trait in common.
macro_rules! expiry_refusals {
    ($request:ty) => {
        impl Refusable for $request {
            fn refused(&self, refusal: &Refusal, _version: i16) -> Self::Response {
                Self::Response::default().with_error_code(refusal.code())
            }

            fn answer_here(&self, _: &ClusterPart, ctx: &RequestContext) -> Option<Reply> {
                let error = check_login(ctx).err()?;
                ctx.count_error(error);
                let response = Self::Response::default().with_expiry_timestamp_ms(NO_TIME);
                Some(ctx.encode(&response.with_error_code(error.code())).into())
            }
        }
    };
}

expiry_refusals!(RenewDelegationTokenRequest);
expiry_refusals!(ExpireDelegationTokenRequest);
refused_with!(error_code: DescribeDelegationTokenRequest);

pub(super) fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DescribeDelegationTokenRequest,
) -> Result<DescribeDelegationTokenResponse, Refusal> {
    check_login(ctx)?;
    let (secret, _) = settings(part)?;
    let owners: Option<Vec<String>> = request.owners.as_ref().map(|owners| {
        owners
            .iter()
            .map(|one| principal(&one.principal_type, &one.principal_name))
            .collect()
    });
    let is_asked_for = |token: &DelegationTokenRecord| {
        owners
            .as_ref()
            .is_none_or(|owners| owners.iter().any(|owner| token.concerns(owner)))
    };
    let may = |operation, resource_type, name: &str| {
        part.authorizer
            .allows_quietly(ctx, operation, resource_type, name)
    };
    let is_visible = |token: &DelegationTokenRecord| {
        token.concerns(ctx.session.principal())
            || may(
                Operation::Describe,
                ResourceType::DelegationToken,
                &token.token_id,
            )
            || may(Operation::DescribeTokens, ResourceType::User, &token.owner)
    };
    let image = part.controller.image();
    let tokens = image
        .delegation_tokens()
        .filter(|token| is_asked_for(token) && is_visible(token));
    let tokens = tokens.map(|token| description(token, &secret, ctx.api_version));
    Ok(DescribeDelegationTokenResponse::default().with_tokens(tokens.collect()))
}

fn description(
    token: &DelegationTokenRecord,
    secret: &Secret,
    version: i16,
) -> DescribedDelegationToken {
    let renewers = token.renewers.iter().map(|renewer| {
        let (principal_type, name) = type_and_name(renewer);
        DescribedDelegationTokenRenewer::default()
            .with_principal_type(principal_type)
            .with_principal_name(name)
    });
    let mut described = DescribedDelegationToken::default()
        .with_issue_timestamp(token.issue_timestamp)
        .with_expiry_timestamp(token.expiration_timestamp)
        .with_max_timestamp(token.max_timestamp)
        .with_token_id(text(&token.token_id))
        .with_hmac(token_hmac(secret.expose(), &token.token_id).into())
        .with_renewers(renewers.collect());
    (described.principal_type, described.principal_name) = type_and_name(&token.owner);
    if version >= REQUESTER_FROM {
        (
            described.token_requester_principal_type,
            described.token_requester_principal_name,
        ) = type_and_name(&token.requester);
    }
    described
}
