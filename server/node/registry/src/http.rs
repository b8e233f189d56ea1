//! The HTTP side of a call: its media type, the memory of its response, and who may make it. The server has checked the login already.

use std::net::SocketAddr;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use highwater_config::{Budget, SchemaRegistryConfig};
use highwater_controller::authorizer::Resource;
use highwater_host::guarded::Guarded;
use highwater_network::{ANONYMOUS, Author, Proof, RequestContext, Session};
use highwater_subjects::{Call, Code, TOPIC};
use highwater_web::host::{is_own_host, is_same_origin};
use highwater_web::{Body, Handler, ResponseBudget, basic_user, response};
use hyper::body::{Body as _, Incoming};
use hyper::header::{CONTENT_TYPE, ORIGIN};
use hyper::http::request::Parts;
use hyper::{Method, Request, Response, StatusCode};
use kafka_protocol::messages::ApiKey;

use crate::failure::{ApiError, Deadline};
use crate::memory::SizeClasses;
use crate::registry::Registry;
use crate::uploads::Uploads;
use crate::writer::Writer;

const MEDIA_TYPE: &str = "application/vnd.schemaregistry.v1+json";
const ACCEPTED_TYPES: [&str; 4] = [
    MEDIA_TYPE,
    "application/vnd.schemaregistry+json",
    "application/json",
    "application/octet-stream",
];

pub(crate) struct Api(pub(crate) Arc<Shared>);

pub(crate) struct Shared {
    pub(crate) registry: Arc<Registry>,
    pub(crate) writer: Writer,
    /// That of `schema.registry.principal`.
    session: Arc<Session>,
    needs_login: bool,
    uploads: SizeClasses<Uploads>,
    responses: SizeClasses<ResponseBudget>,
}

impl Api {
    pub(crate) fn new(
        registry: Arc<Registry>,
        writer: Writer,
        settings: &SchemaRegistryConfig,
    ) -> Self {
        let config = &registry.topic.broker.config;
        let needs_login = settings.security(&config.current()).needs_login();
        let principal = settings.principal.as_deref();
        let limit = config
            .static_config()
            .budget(Budget::HTTP, registry.replica.account.memory.limit);
        Self(Arc::new(Shared {
            registry,
            writer,
            session: Arc::new(Session::new(principal.unwrap_or(ANONYMOUS), Proof::None)),
            needs_login,
            uploads: SizeClasses::new(limit, Uploads::new),
            // By default, these fit into the margin that the schemas leave.
            responses: SizeClasses::new(limit / 2, ResponseBudget::new),
        }))
    }
}

impl Handler for Api {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let shared = Arc::clone(&self.0);
        Box::pin(async move {
            match shared.answer(request).await {
                Ok(body) => {
                    shared.registry.replica.health.count_success();
                    response(StatusCode::OK, MEDIA_TYPE, body)
                }
                Err(error) => shared.failed(&error),
            }
        })
    }

    fn is_for_programs(&self, _path: &str) -> bool {
        true
    }

    fn refusal(&self, status: StatusCode, reason: &'static str) -> Response<Body> {
        let code = match status {
            StatusCode::UNAUTHORIZED => Code::Unauthorized,
            _ => Code::Forbidden,
        };
        self.0.failed(&ApiError::new(code, reason.trim_end()))
    }
}

impl Shared {
    fn failed(&self, error: &ApiError) -> Response<Body> {
        self.registry.replica.health.count_error(error);
        response(error.status(), MEDIA_TYPE, error.body())
    }

    async fn answer(&self, request: Request<Incoming>) -> Result<Bytes, ApiError> {
        let (head, body) = request.into_parts();
        let length = body
            .size_hint()
            .exact()
            .map_or(usize::MAX, |it| it as usize);
        let (body, upload) = self.uploads.of(length).read(body).await?;
        if !body.is_empty() {
            check_media_type(&head)?;
        }
        let query = head.uri.query().unwrap_or_default();
        let call = Call::parse(head.method.as_str(), head.uri.path(), query, body.clone())?;
        let call = Arc::new(call);
        self.permit(&head, call.is_change())?;
        let answer = self.carry_out(&call, &head, &body).await?;
        let bytes = answer.capacity();
        match self.responses.of(bytes).reserve(bytes).now_or_never() {
            Some(room) => Ok(room.hold(answer.into())),
            // The answer to a change is about as large as its request.
            None if call.is_change() => Ok(Bytes::from_owner(Guarded(answer, upload))),
            // Many requests may wait for room, so each builds its answer again instead of keeping it.
            None => {
                drop(answer);
                let room = self.responses.of(bytes).reserve(bytes).await;
                Ok(room.hold(self.carry_out(&call, &head, &body).await?.into()))
            }
        }
    }

    async fn carry_out(
        &self,
        call: &Arc<Call>,
        head: &Parts,
        body: &[u8],
    ) -> Result<String, ApiError> {
        if let Some(answer) = self.registry.answer(call, &Deadline::begin()).await? {
            return Ok(answer);
        }
        self.log_change(head, body);
        // Boxed, since it would double the size of every request's future.
        Box::pin(self.writer.write(call)).await
    }

    /// The body of a PUT is a config or a mode. That of a POST is a whole schema.
    fn log_change(&self, head: &Parts, body: &[u8]) {
        let Parts { method, uri, .. } = head;
        let user = basic_user(&head.headers).filter(|_| self.needs_login);
        let principal = user.map_or_else(|| ANONYMOUS.to_owned(), |user| format!("User:{user}"));
        let mut what = format!("the schema registry makes a change: {method} {uri}");
        if method == Method::PUT {
            // Only these, since other fields could push them out of the line.
            let mut sent =
                serde_json::from_slice::<serde_json::Map<_, _>>(body).unwrap_or_default();
            sent.retain(|key, _| ["compatibility", "mode", "normalize"].contains(&key.as_str()));
            what = format!("{what} {}", serde_json::Value::Object(sent));
        }
        if let Some(client) = head.extensions.get::<SocketAddr>() {
            Author::new(&principal, client.ip()).log(&what);
        }
    }

    fn permit(&self, head: &Parts, is_change: bool) -> Result<(), ApiError> {
        let (topic, headers) = (&self.registry.topic, &head.headers);
        // By DNS rebinding, a web site can have the same origin as this port. It then still lacks the login.
        let may_be_rebound = headers.contains_key(ORIGIN) && !is_own_host(headers, "localhost");
        if is_change && (!is_same_origin(headers) || may_be_rebound && !self.needs_login) {
            let message = "Changes from a web page of another origin are not allowed";
            return Err(ApiError::new(Code::Forbidden, message));
        }
        if !topic.broker.authorizer.is_enabled() {
            return Ok(());
        }
        let (api, operation) = if is_change {
            (ApiKey::Produce, "Write")
        } else {
            (ApiKey::Fetch, "Read")
        };
        let peer = head.extensions.get::<SocketAddr>();
        let ctx = RequestContext {
            api_key: api as i16,
            peer: *peer.ok_or_else(|| {
                ApiError::new(Code::Forbidden, "The client's address is not known")
            })?,
            session: Arc::clone(&self.session),
            ..topic.client.ctx.clone()
        };
        let verdict = topic.broker.authorizer.check(&ctx, Resource::Topic(TOPIC));
        verdict.map_err(|_| {
            let user = self.session.principal();
            let message = format!("The ACLs do not allow {user} to {operation} the topic {TOPIC}");
            ApiError::new(Code::Denied, message)
        })
    }
}

fn check_media_type(head: &Parts) -> Result<(), ApiError> {
    let header = head.headers.get(CONTENT_TYPE);
    let header = header.map_or(MEDIA_TYPE, |it| it.to_str().unwrap_or_default());
    let media_type = header.split(';').next().unwrap_or_default().to_lowercase();
    if ACCEPTED_TYPES.contains(&media_type.trim()) {
        return Ok(());
    }
    let message = format!("Unsupported media type: send the header Content-Type: {MEDIA_TYPE}");
    Err(ApiError::new(Code::WrongMediaType, message))
}
