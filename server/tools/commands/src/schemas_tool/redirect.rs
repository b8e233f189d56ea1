//! Where a redirect leads, and whether to follow it.

use anyhow::{Context as _, Result, ensure};
use highwater_security::http_client::{StatusCode, Uri};

/// The URL at which to repeat a request for `from`, with the same method and body. A browser would turn some requests
/// into a GET, whose success would say nothing about the change.
pub(super) fn follow(method: &str, from: &Uri, status: StatusCode, location: &str) -> Result<Uri> {
    let to = resolve(from, location).context("it redirects to something other than an HTTP URL")?;
    ensure!(
        is_https(&to) || !is_https(from),
        "it redirects to {}, which is not encrypted",
        shown(&to)
    );
    ensure!(
        status != StatusCode::SEE_OTHER || method == "GET",
        "it redirects to {} with HTTP status {status}, which does not allow repeating a {method}",
        shown(&to)
    );
    Ok(to)
}

pub(super) fn is_https(url: &Uri) -> bool {
    url.scheme_str() == Some("https")
}

/// Whether two URLs have the same scheme, host and port, so that the credentials for one are also for the other.
pub(super) fn is_same_origin(one: &Uri, other: &Uri) -> bool {
    let origin = |url: &Uri| {
        let port = url
            .port_u16()
            .unwrap_or(if is_https(url) { 443 } else { 80 });
        (is_https(url), url.host().map(str::to_ascii_lowercase), port)
    };
    origin(one) == origin(other)
}

/// Without the query, in which a gateway may pass a token.
pub(super) fn shown(url: &Uri) -> String {
    before(&url.to_string(), '?').to_owned()
}

/// Resolves a reference by RFC 3986, and drops its login and fragment.
fn resolve(base: &Uri, reference: &str) -> Option<Uri> {
    let reference = before(reference, '#');
    let (place, query) = reference.split_at(before(reference, '?').len());
    let (scheme, place) = match place.split_once(':') {
        Some((scheme, rest)) if !scheme.contains('/') => (scheme, rest),
        _ => (base.scheme_str()?, place),
    };
    let (authority, path) = match place.strip_prefix("//") {
        Some(rest) => rest.split_at(before(rest, '/').len()),
        None if place.is_empty() => (base.authority()?.as_str(), base.path()),
        None => (base.authority()?.as_str(), place),
    };
    let mut steps = Vec::new();
    if !path.is_empty() && !path.starts_with('/') {
        steps.extend(base.path().split('/').skip(1));
        steps.pop();
    }
    for step in path.strip_prefix('/').unwrap_or(path).split('/') {
        if step == ".." {
            steps.pop();
        } else if step != "." {
            steps.push(step);
        }
    }
    let (server, path) = (authority.rsplit('@').next()?, steps.join("/"));
    http_url(&format!("{scheme}://{server}/{path}{query}"))
}

/// `None` unless `text` is a URL for HTTP or HTTPS, with a valid port or none.
pub(super) fn http_url(text: &str) -> Option<Uri> {
    let url: Uri = text.parse().ok()?;
    let has_valid_port = url.port().is_some() || url.authority()?.as_str() == url.host()?;
    (has_valid_port && matches!(url.scheme_str()?, "http" | "https")).then_some(url)
}

fn before(text: &str, end: char) -> &str {
    text.split_once(end).map_or(text, |(start, _)| start)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_location_is_resolved_and_never_leaves_https() {
        let from = Uri::from_static("https://a/b/c?d");
        let target = |location| follow("POST", &from, StatusCode::FOUND, location);
        for (location, expected, is_same) in [
            (
                "/x%2Fy/?u=http://z/#f",
                "https://a/x%2Fy/?u=http://z/",
                true,
            ),
            ("x", "https://a/b/x", true),
            (".././../x", "https://a/x", true),
            ("?e", "https://a/b/c?e", true),
            ("HTTPS://A:443", "https://A:443/", true),
            ("//a:1/x", "https://a:1/x", false),
            ("https://a:secret@[::1]/x", "https://[::1]/x", false),
        ] {
            let to = target(location).unwrap();
            assert_eq!(to.to_string(), expected);
            assert_eq!(is_same_origin(&from, &to), is_same, "{location}");
        }
        for location in ["http://a/b", "ftp://a/b", "https://a:99999/", "https://"] {
            target(location).expect_err(location);
        }
    }
}
