//! What answers HTTP requests, and the responses that it builds.

use std::convert::Infallible;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue, X_CONTENT_TYPE_OPTIONS};
use hyper::{Request, Response, StatusCode};

const PLAIN_TEXT: &str = "text/plain; charset=utf-8";

pub type Body = UnsyncBoxBody<Bytes, Infallible>;

pub trait Handler: Send + Sync + 'static {
    /// The answer to one request. A response of type `text/event-stream` may last. The client's `SocketAddr` is among
    /// the request's extensions.
    fn handle(&self, request: Request<Incoming>) -> BoxFuture<'static, Response<Body>>;

    /// Whether programs call `path`, through proxies and sidecars and so under any name. A listener on a loopback address
    /// refuses domain names other than its own, except for such a path behind a login, and for an open one.
    fn is_for_programs(&self, _path: &str) -> bool {
        false
    }

    /// Whether `path` is served without a login on a port that has one. Why it fails is then not told.
    fn is_open(&self, _path: &str) -> bool {
        false
    }

    /// The response to a request that the server refuses for its host name or its login.
    fn refusal(&self, status: StatusCode, reason: &'static str) -> Response<Body> {
        text(status, reason)
    }
}

/// A response of this type that is not to be kept.
pub fn response(
    status: StatusCode,
    content_type: &'static str,
    body: impl Into<Bytes>,
) -> Response<Body> {
    let mut response = Response::new(Full::new(body.into()).boxed_unsync());
    *response.status_mut() = status;
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    headers.insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
    response
}

pub fn text(status: StatusCode, body: impl Into<Bytes>) -> Response<Body> {
    response(status, PLAIN_TEXT, body)
}
