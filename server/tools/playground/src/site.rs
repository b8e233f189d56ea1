//! Serves the page and its control calls on a separate port. Requests must have the playground's token.
//!
//! A page of another site cannot use the calls. It does not have the token, cross-origin requests are rejected, and so
//! are requests with a foreign `Host` header, which defeats DNS rebinding.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use highwater_test_cluster::api::{self, ControlApi};
use highwater_web::page::{html, query_pairs};
use highwater_web::{Body, Handler, events, text};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::header::HeaderMap;
use hyper::{Method, Request, Response, StatusCode};

use crate::action::Action;
use crate::page;
use crate::world::World;

const TOKEN_HEADER: &str = "x-playground-token";
/// The maximum size of an action's JSON.
const MAX_BODY_BYTES: usize = 4096;
/// The minimum interval between updates that are sent to the page.
const WATCH_INTERVAL: Duration = Duration::from_millis(150);

/// Answers the requests to the playground's port.
pub(crate) struct PlaygroundSite {
    world: Arc<World>,
    gate: Gate,
}

impl PlaygroundSite {
    pub(crate) fn new(world: Arc<World>, gate: Gate) -> Self {
        PlaygroundSite { world, gate }
    }

    /// Passes a request to the test cluster's control API. A reset deletes the page's topic, so a new one is then
    /// created.
    fn call_api(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let world = Arc::clone(&self.world);
        let is_reset = request.uri().path().ends_with("/reset");
        let api = ControlApi {
            cluster: Arc::clone(&world.cluster),
            port: self.gate.port,
        };
        let answer = api.handle(request);
        Box::pin(async move {
            let answer = answer.await;
            if !is_reset || !answer.status().is_success() {
                return answer;
            }
            match world.begin_anew().await {
                Ok(()) => answer,
                Err(reason) => api::refusal(StatusCode::CONFLICT, &reason, None),
            }
        })
    }

    fn watch(&self) -> Response<Body> {
        let Ok(permit) = Arc::clone(&self.world.watchers).try_acquire_owned() else {
            return text(
                StatusCode::SERVICE_UNAVAILABLE,
                "too many pages are open already; close another playground tab\n",
            );
        };
        self.world.interest.notify_one();
        let world = Arc::clone(&self.world);
        events::stream(WATCH_INTERVAL, permit, move || {
            std::future::ready(world.rows())
        })
    }
}

impl Handler for PlaygroundSite {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let query = request.uri().query().unwrap_or_default();
        if let Err(reason) = self.gate.check(request.headers(), query) {
            let refusal = if request.uri().path().starts_with(api::PREFIX) {
                api::refusal(StatusCode::FORBIDDEN, reason, None)
            } else {
                text(StatusCode::FORBIDDEN, format!("{reason}\n"))
            };
            return Box::pin(std::future::ready(refusal));
        }
        let answer = match (request.method(), request.uri().path()) {
            (&Method::GET, "/") => html(page::PLAYGROUND),
            (&Method::GET, "/events") => self.watch(),
            (&Method::POST, "/control") => {
                let world = Arc::clone(&self.world);
                return Box::pin(control(world, request));
            }
            (_, path) if path.starts_with(api::PREFIX) => return self.call_api(request),
            (_, "/" | "/events" | "/control") => text(
                StatusCode::METHOD_NOT_ALLOWED,
                "this HTTP method is not allowed for this path\n",
            ),
            _ => text(StatusCode::NOT_FOUND, "page not found\n"),
        };
        Box::pin(std::future::ready(answer))
    }
}

/// Parses an action from the request body and performs it.
async fn control(world: Arc<World>, request: Request<Incoming>) -> Response<Body> {
    let body = Limited::new(request.into_body(), MAX_BODY_BYTES);
    let body = match body.collect().await {
        Ok(body) => body.to_bytes(),
        Err(error) => return text(StatusCode::BAD_REQUEST, format!("{error}\n")),
    };
    let action: Action = match serde_json::from_slice(&body) {
        Ok(action) => action,
        Err(error) => {
            return text(
                StatusCode::BAD_REQUEST,
                format!("invalid action: {error}\n"),
            );
        }
    };
    match world.act(action).await {
        Ok(()) => text(StatusCode::OK, "done\n"),
        Err(reason) => text(StatusCode::CONFLICT, format!("{reason}\n")),
    }
}

/// Admits only requests from the playground's own page, which has the token.
#[derive(Debug, Clone)]
pub(crate) struct Gate {
    token: String,
    port: u16,
}

impl Gate {
    pub(crate) fn new(token: String, port: u16) -> Self {
        Gate { token, port }
    }

    /// Rejects a request that has a foreign host or origin, or lacks the correct token.
    fn check(&self, headers: &HeaderMap, query: &str) -> Result<(), &'static str> {
        api::check_origin(headers, self.port)?;
        let in_header = headers.get(TOKEN_HEADER);
        let given = match in_header.and_then(|token| token.to_str().ok()) {
            Some(token) => Some(token.to_owned()),
            None => query_pairs(query)
                .find(|(key, _)| key == "token")
                .map(|(_, token)| token),
        };
        match given {
            Some(token) if is_same(token.as_bytes(), self.token.as_bytes()) => Ok(()),
            _ => Err(
                "the token is missing or wrong; open the full URL that the playground printed at startup",
            ),
        }
    }
}

/// Compares in constant time, so that the timing does not reveal how much of a guessed token is right.
fn is_same(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && one.iter().zip(other).fold(0, |sum, (a, b)| sum | (a ^ b)) == 0
}

#[cfg(test)]
mod tests {
    use hyper::header::{HOST, HeaderName, HeaderValue, ORIGIN};

    use super::*;

    fn check(headers: &[(HeaderName, &'static str)], query: &str) -> bool {
        let gate = Gate::new("secret".to_owned(), 9640);
        let headers: HeaderMap = headers
            .iter()
            .map(|(name, value)| (name.clone(), HeaderValue::from_static(value)))
            .collect();
        gate.check(&headers, query).is_ok()
    }

    #[test]
    fn only_the_page_with_the_token_is_let_in() {
        let token = HeaderName::from_static(TOKEN_HEADER);
        let host = (HOST, "127.0.0.1:9640");
        assert!(check(std::slice::from_ref(&host), "token=secret"));
        assert!(check(&[host.clone(), (token.clone(), "secret")], ""));
        assert!(check(
            &[(HOST, "localhost:9640"), (ORIGIN, "http://localhost:9640")],
            "a=b&token=secret"
        ));
        for (headers, query) in [
            (vec![host.clone()], ""),
            (vec![host.clone()], "token=secreT"),
            (vec![host.clone()], "token=secret2"),
            (vec![host.clone(), (token, "wrong")], "token=secret"),
            (vec![(HOST, "evil.example:9640")], "token=secret"),
            (vec![(HOST, "127.0.0.1:9641")], "token=secret"),
            (vec![], "token=secret"),
            (
                vec![host.clone(), (ORIGIN, "http://evil.example")],
                "token=secret",
            ),
            (vec![host, (ORIGIN, "null")], "token=secret"),
        ] {
            assert!(!check(&headers, query), "{headers:?} {query}");
        }
    }
}
