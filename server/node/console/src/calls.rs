//! The calls that the pages make: `POST /console/NAME` with a JSON object, and who may make which.
//!
//! Calls keep no state: each reads for a bounded time and returns cursors. A search or a live tail therefore ends when
//! its page stops calling, and leaves no stream to clean up. Streams would also use up the six connections that a
//! browser opens to one host.

use std::net::SocketAddr;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use highwater_config::ConsoleAccess;
use highwater_web::host::{is_own_host, is_same_origin};
use highwater_web::{Body, Handler, response};
use http_body_util::{BodyExt as _, Limited};
use hyper::body::Incoming;
use hyper::header::{ALLOW, AUTHORIZATION, CONTENT_TYPE, HeaderMap, HeaderValue};
use hyper::{Method, Request, Response, StatusCode};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::caller::Caller;
use crate::failure::{Failure, Result};
use crate::{
    Console, Shared, changes, clients, groups, health, overview, records, schemas, security,
    settings, topics, traffic, transactions,
};

const JSON: &str = "application/json";
/// Enough for a record of 1 MiB, the default of `message.max.bytes`, in Base64.
const MAX_BODY_BYTES: usize = 2 << 20;

/// The arguments of a call that is about one thing, or about those whose name contains a text.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Named {
    pub(crate) name: String,
    /// How many rows are on the pages before this one.
    pub(crate) skip: usize,
    pub(crate) internal: bool,
}

impl Handler for Console {
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>> {
        let console = self.clone();
        Box::pin(async move {
            answer(&console.0, request).await.unwrap_or_else(|failure| {
                let body = json!({ "error": failure.text }).to_string();
                let mut refusal = response(failure.status, JSON, body);
                refusal
                    .headers_mut()
                    .insert(ALLOW, HeaderValue::from_static("POST"));
                refusal
            })
        })
    }
}

async fn answer(console: &Shared, request: Request<Incoming>) -> Result<Response<Body>> {
    let (head, body) = request.into_parts();
    if head.method != Method::POST {
        return Err(Failure::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "This call requires the POST method.",
        ));
    }
    check_origin(&head.headers)?;
    let body = Limited::new(body, MAX_BODY_BYTES).collect().await;
    let too_large = |error| {
        Failure::invalid(format!(
            "The request body cannot be read (its size limit is 2 MiB): {error}"
        ))
    };
    let body = body.map_err(too_large)?.to_bytes();
    let browser = head.extensions.get::<SocketAddr>().copied();
    let allowed = |needed| {
        check_access(console, &head.headers, needed)?;
        let browser =
            browser.ok_or_else(|| Failure::forbidden("The client's address is not known."))?;
        let caller = Caller::of_principal(console, browser);
        caller.check_is_broker().map(|()| caller)
    };
    let (read, write) = (
        || allowed(ConsoleAccess::Read),
        || allowed(ConsoleAccess::Write),
    );
    let node = &Caller::of_node(console);
    let answer = match head
        .uri
        .path()
        .strip_prefix("/console/")
        .unwrap_or_default()
    {
        "about" => overview::about(node, read().err(), write().err()),
        "health" => health::report(node).await,
        "memory" => (console.node.memory)().report(),
        "topics" => topics::list(node, arguments(&body)?).await,
        "topic" => overview::topic(node, read().ok(), arguments(&body)?).await?,
        "broker" => overview::broker(node, arguments(&body)?).await?,
        "traffic" => traffic::totals(node, arguments(&body)?).await?,
        "groups" => groups::list(node, arguments(&body)?).await,
        "group" => groups::group(node, arguments(&body)?).await?,
        "transactions" => transactions::list(node, arguments(&body)?).await,
        "transaction" => transactions::transaction(node, arguments(&body)?).await?,
        "findings" => clients::findings(node, read(), arguments(&body)?).await?,
        "clients" => clients::connected(&read()?, arguments(&body)?).await?,
        "rebalances" => clients::rebalances(&read()?, arguments(&body)?).await?,
        "members" => groups::members(&read()?, arguments(&body)?).await?,
        "topology" => groups::topology(&read()?, arguments(&body)?).await?,
        "settings" => settings::settings(&read()?, arguments(&body)?).await?,
        "log-dirs" => settings::log_dirs(&read()?, arguments(&body)?).await?,
        "acls" => security::acls(&read()?, arguments(&body)?).await?,
        "users" => security::users(&read()?, arguments(&body)?).await?,
        "quotas" => security::quotas(&read()?, arguments(&body)?).await?,
        "subjects" => schemas::subjects(&read()?, arguments(&body)?).await?,
        "subject" => schemas::subject(&read()?, arguments(&body)?).await?,
        "schema" => schemas::schema(&read()?, arguments(&body)?)?,
        "records" => records::page(&read()?, arguments(&body)?).await?,
        "record" => records::record(&read()?, arguments(&body)?).await?,
        "download" => {
            let bytes = records::download(&read()?, arguments(&body)?).await?;
            return Ok(response(StatusCode::OK, "application/octet-stream", bytes));
        }
        "export" => {
            let lines = records::export(&read()?, arguments(&body)?).await?;
            return Ok(response(StatusCode::OK, "application/jsonl", lines));
        }
        "topic-subjects" => schemas::topic_subjects(&read()?, arguments(&body)?).await,
        "example" => records::example(&read()?, arguments(&body)?).await?,
        "check-record" => records::check_record(&write()?, arguments(&body)?).await?,
        "produce" => changes::produce(&write()?, arguments(&body)?).await?,
        "create-topic" => changes::create_topic(&write()?, arguments(&body)?).await?,
        "alter-topic" => changes::alter_topic(&write()?, arguments(&body)?).await?,
        "add-partitions" => changes::add_partitions(&write()?, arguments(&body)?).await?,
        "delete-topic" => changes::delete_topic(&write()?, arguments(&body)?).await?,
        "plan-offsets" => changes::plan_offsets(&write()?, arguments(&body)?).await?,
        "reset-offsets" => changes::reset_offsets(&write()?, arguments(&body)?).await?,
        _ => return Err(Failure::missing("such call")),
    };
    let body = console.responses.hold({ answer }.to_string());
    Ok(response(StatusCode::OK, JSON, body.await))
}

fn arguments<T: DeserializeOwned>(body: &Bytes) -> Result<T> {
    serde_json::from_slice(body)
        .map_err(|error| Failure::invalid(format!("The request is invalid: {error}")))
}

/// Refuses what a page of another origin has sent. A form cannot send this content type, and a script can only after a
/// preflight, which is refused. The two headers are a second line of defence.
fn check_origin(headers: &HeaderMap) -> Result<()> {
    if !is_same_origin(headers) {
        return Err(Failure::forbidden(
            "Cross-origin requests to the console are not allowed.",
        ));
    }
    let content_type = headers
        .get(CONTENT_TYPE)
        .and_then(|value| value.to_str().ok());
    match content_type.and_then(|value| value.split(';').next()) {
        Some(value) if value.trim().eq_ignore_ascii_case(JSON) => Ok(()),
        _ => Err(Failure::new(
            StatusCode::UNSUPPORTED_MEDIA_TYPE,
            "The request must have the header Content-Type: application/json.",
        )),
    }
}

/// Without a login the name of the host is checked on every address, and not only on loopback: a container listens on
/// all of its own while it is published on 127.0.0.1, where DNS rebinding reaches it.
fn check_access(console: &Shared, headers: &HeaderMap, needed: ConsoleAccess) -> Result<()> {
    let config = &console.node.config;
    if config.current().http_console_access < needed {
        return Err(Failure::forbidden(format!(
            "This is switched off. Start the broker with --console, or with http.console.access={}.",
            needed.name()
        )));
    }
    let config = config.current();
    let scheme = headers
        .get(AUTHORIZATION)
        .and_then(|value| value.as_bytes().get(..5));
    if !config.http_security.login.basic().is_empty()
        && !scheme.is_some_and(|it| it.eq_ignore_ascii_case(b"basic"))
    {
        return Err(Failure::forbidden(
            "This needs the password. When http.password is set, the bearer token gives access only to the overview \
             and the metrics.",
        ));
    }
    let mut listeners = config.http_listeners.iter();
    if config.http_security.needs_login() || listeners.any(|own| is_own_host(headers, &own.host)) {
        Ok(())
    } else {
        Err(Failure::forbidden(
            "The console needs a login when it is opened under this host name. Use localhost or the IP address, or \
             set http.password.",
        ))
    }
}

#[cfg(test)]
mod tests {
    use hyper::header::HeaderName;

    use super::*;

    fn status(headers: &[(&'static str, &str)]) -> u16 {
        let own = [
            ("host", "localhost:9644"),
            ("content-type", "application/json; charset=utf-8"),
        ];
        let mut map = HeaderMap::new();
        for (name, value) in own.iter().chain(headers) {
            map.insert(HeaderName::from_static(name), value.parse().unwrap());
        }
        check_origin(&map).map_or_else(|failure| failure.status.as_u16(), |()| 200)
    }

    #[test]
    fn only_the_consoles_own_pages_and_programs_may_call() {
        assert_eq!(status(&[]), 200);
        assert_eq!(status(&[("origin", "http://localhost:9644")]), 200);
        assert_eq!(
            status(&[
                ("origin", "https://proxy.test"),
                ("sec-fetch-site", "same-origin")
            ]),
            200
        );
        for origin in [
            "http://localhost:3000",
            "http://localhost",
            "null",
            "http://a.test:9644",
            "",
        ] {
            assert_eq!(status(&[("origin", origin)]), 403, "{origin}");
        }
        for site in ["cross-site", "same-site", "none"] {
            assert_eq!(status(&[("sec-fetch-site", site)]), 403, "{site}");
        }
        for content_type in ["text/plain", "text/plain; application/json", ""] {
            assert_eq!(
                status(&[("content-type", content_type)]),
                415,
                "{content_type}"
            );
        }
    }
}
