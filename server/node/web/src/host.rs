//! The `Host` header, checked against DNS rebinding: a web site can make its own name resolve to 127.0.0.1, and its
//! scripts can then read whatever answers there under that name.

use std::net::IpAddr;

use hyper::header::{HOST, HeaderMap, HeaderValue, ORIGIN};
use hyper::http::uri::Authority;

/// The host and port that a request names, if it names valid ones.
pub fn requested_host(headers: &HeaderMap) -> Option<Authority> {
    let host = Authority::try_from(headers.get(HOST)?.as_bytes()).ok()?;
    (!host.as_str().contains('@')).then_some(host)
}

/// The hosts that requests to a listener may name. The port is not checked: tunnels change it.
#[derive(Debug, Clone)]
pub(super) enum AllowedHosts {
    /// The listener is on the network, under names that are not known here.
    Any,
    /// The host as it is configured, and those that no web site can own.
    Local(String),
}

impl AllowedHosts {
    pub(super) fn of_listener(configured: &str, bound: IpAddr) -> Self {
        if bound.to_canonical().is_loopback() {
            Self::Local(configured.to_owned())
        } else {
            Self::Any
        }
    }

    pub(super) fn allows(&self, headers: &HeaderMap) -> bool {
        match self {
            Self::Any => true,
            Self::Local(configured) => is_own_host(headers, configured),
        }
    }
}

/// Whether a request names the `configured` host, or one that no web site can own.
pub fn is_own_host(headers: &HeaderMap, configured: &str) -> bool {
    let Some(requested) = requested_host(headers) else {
        // Browsers always send one.
        return !headers.contains_key(HOST);
    };
    let name = requested.host().to_ascii_lowercase();
    name.eq_ignore_ascii_case(configured)
        || !name.contains('.')
        || name.ends_with(".localhost")
        || is_container_host(&name)
        || name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// Whether containers or virtual machines call their host so. No name under `.internal` resolves on the internet.
fn is_container_host(name: &str) -> bool {
    let labels = Vec::from_iter(name.split('.'));
    matches!(
        labels[..],
        ["host", _, "internal"] | [_, "docker", "internal"]
    )
}

/// Whether a request comes from a page of this server, or from no page at all.
pub fn is_same_origin(headers: &HeaderMap) -> bool {
    let is_own = |origin: &HeaderValue| {
        let origin = origin.to_str().ok().and_then(|it| it.split_once("://"));
        origin
            .zip(requested_host(headers))
            .is_some_and(|((_, authority), host)| host == authority)
    };
    // The browser's own verdict also holds behind a proxy that rewrites `Host`.
    match headers.get("sec-fetch-site") {
        Some(site) => site == "same-origin",
        None => headers.get_all(ORIGIN).iter().all(is_own),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(bound: &str, host: &str) -> bool {
        let headers = HeaderMap::from_iter([(HOST, host.parse().unwrap())]);
        AllowedHosts::of_listener("Broker.test", bound.parse().unwrap()).allows(&headers)
    }

    #[test]
    fn only_a_loopback_listener_refuses_domain_names_other_than_its_own() {
        for bound in ["127.0.0.1", "127.0.1.1", "::1", "::ffff:127.0.0.1"] {
            for host in [
                "LOCALHOST:80",
                "127.0.0.1:1",
                "[::1]:9644",
                "a.localhost",
                "laptop",
                "host.docker.internal:8081",
                "host.minikube.internal",
                "broker.test:1",
            ] {
                assert!(allows(bound, host), "{host} on {bound}");
            }
            for host in [
                "a.example:9644",
                "localhost.example",
                "127.0.0.1.example",
                "example.",
                "host.docker.internal.example",
                "wiki.corp.internal",
                "a.example@localhost",
                "a b",
            ] {
                assert!(!allows(bound, host), "{host} on {bound}");
                assert!(allows("0.0.0.0", host), "{host}");
            }
        }
    }
}
