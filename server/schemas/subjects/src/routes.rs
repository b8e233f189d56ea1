//! Which function answers which request.

use crate::call::{Call, Request};
use crate::error::*;
use crate::settings::Setting::{Config, Mode};
use crate::state::{GLOBAL, Link};
use crate::{compatibility, deletes, json, reads, register, settings};

/// Bounds the memory of a parsed body. A schema is one value, and a reference is four.
const MAX_BODY_VALUES: usize = 20_000;
const MAX_PARAMETERS: usize = 200;

#[derive(Clone, Copy)]
pub(crate) enum Route {
    Constant(&'static str),
    /// Reads only what never changes for an id or a guid.
    ById(fn(&mut Request<'_>) -> Result<String>),
    Read(fn(&mut Request<'_>) -> Result<String>),
    Write(fn(&mut Request<'_>) -> Result<String>),
    Delete(fn(&mut Request<'_>) -> Result<String>),
}
use Route::{ById, Constant, Delete, Read, Write};

fn route(method: &str, path: &[&str]) -> Option<Route> {
    Some(match (method, path) {
        ("HEAD", _) => route("GET", path)?,
        ("GET" | "POST", []) => Constant("{}"),
        ("GET", ["schemas", "types"]) => Constant(r#"["JSON","PROTOBUF","AVRO"]"#),
        ("GET", ["contexts"]) => Constant(r#"["."]"#),
        ("GET", ["associations", "resources" | "subjects", _, ..]) => Constant("[]"),
        ("GET", ["schemas"]) => Read(reads::schemas),
        ("GET", ["schemas", "ids" | "guids", _]) => ById(reads::by_id),
        ("GET", ["schemas", "ids", _, "schema"]) => ById(reads::text),
        ("GET", ["schemas", "ids", _, "subjects"]) => Read(reads::subjects_of_id),
        ("GET", ["schemas", "ids", _, "versions"]) => Read(reads::versions_of_id),
        ("GET", ["subjects"]) => Read(reads::subjects),
        ("GET", ["subjects", _, "versions"]) => Read(reads::versions),
        ("GET", ["subjects", _, "versions", _]) => Read(|it| it.answer(it.target()?)),
        ("GET", ["subjects", _, "versions", _, "schema"]) => Read(reads::text),
        ("GET", ["subjects", _, "versions", _, "referencedby"]) => Read(reads::referrers),
        ("POST", ["subjects", _]) => Read(register::look_up),
        ("POST", ["subjects", _, "versions"]) => Write(register::register),
        ("DELETE", ["subjects", _]) => Delete(deletes::subject),
        ("DELETE", ["subjects", _, "versions", _]) => Delete(deletes::version),
        ("POST", ["compatibility", "subjects", _, "versions"]) => Read(|it| it.verdict(None)),
        ("POST", ["compatibility", "subjects", _, "versions", _]) => Read(compatibility::with_one),
        ("GET", ["config"] | ["config", _]) => Read(|it| Config.get(it, NO_CONFIG)),
        ("PUT", ["config"] | ["config", _]) => Write(settings::put_config),
        ("DELETE", ["config"] | ["config", _]) => Delete(|it| Config.delete(it)),
        ("GET", ["mode"] | ["mode", _]) => Read(|it| Mode.get(it, NO_MODE)),
        ("PUT", ["mode"] | ["mode", _]) => Write(settings::put_mode),
        ("DELETE", ["mode"] | ["mode", _]) => Delete(|it| Mode.delete(it)),
        _ => return None,
    })
}

impl Call {
    /// `path` and `query` are still percent-encoded. No schema is parsed yet.
    pub fn parse(method: &str, path: &str, query: &str, body: &[u8]) -> Result<Self> {
        let parts = path.trim_matches('/').split_terminator('/').map(decoded);
        let parts = parts.collect::<Result<Vec<_>>>()?;
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let Some(route) = route(method, &parts) else {
            let other = route("GET", &parts).or(route("POST", &parts));
            let code = other.map_or(NO_ROUTE, |_| BAD_METHOD);
            refuse!(code, "Highwater does not support {method} {path}");
        };
        if query.split('&').count() > MAX_PARAMETERS {
            refuse!(BAD_REQUEST, "The URL has over {MAX_PARAMETERS} parameters");
        }
        let parts = parts.strip_prefix(&["compatibility"]).unwrap_or(&parts);
        let number = parts.get(3).filter(|_| parts[0] == "subjects");
        Ok(Self {
            route,
            subject: subject(parts, matches!(route, Write(_)))?.into(),
            version: version(number.unwrap_or(&"latest"))?,
            link: link(parts)?,
            query: (query.replace('+', " ").split('&').map(decoded)).collect::<Result<_>>()?,
            body: match body.trim_ascii() {
                _ if !matches!(method, "POST" | "PUT") || parts.is_empty() => None,
                b"" | b"null" => refuse!(UNPROCESSABLE, "The request needs a body"),
                _ if json::count_values(body) <= MAX_BODY_VALUES => Some(body.to_vec()),
                _ => refuse!(BAD_REQUEST, "The body has over {MAX_BODY_VALUES} values"),
            },
        })
    }
}

fn subject<'a>(path: &[&'a str], is_write: bool) -> Result<&'a str> {
    let ["subjects" | "config" | "mode", name, ..] = *path else {
        return Ok(GLOBAL);
    };
    let is_reserved = matches!(name, "__GLOBAL" | "__EMPTY") || name.contains(char::is_control);
    if name.is_empty() || (is_write && is_reserved) {
        refuse!(BAD_SUBJECT, "{name:?} is not a valid subject");
    }
    without_context(name)
}

pub(crate) fn without_context(name: &str) -> Result<&str> {
    if name.starts_with(":.") {
        refuse!(BAD_SUBJECT, "Highwater does not support contexts: {name:?}");
    }
    Ok(name)
}

fn version(text: &str) -> Result<Option<i32>> {
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        _ if text == "-1" || text.eq_ignore_ascii_case("latest") => Ok(None),
        _ => refuse!(BAD_VERSION, "Version '{text}' is not positive or 'latest'"),
    }
}

fn link(path: &[&str]) -> Result<Option<Link>> {
    let (link, code) = match path {
        ["schemas", "ids", id, ..] => (id.parse().ok().map(Link::Id), NO_ROUTE),
        ["schemas", "guids", guid, ..] => (guid.parse().ok().map(Link::Guid), NO_SCHEMA),
        _ => return Ok(None),
    };
    link.map_or_else(|| refuse!(code, "Malformed id or guid"), |it| Ok(Some(it)))
}

fn decoded(text: &str) -> Result<String> {
    let bytes = percent_encoding::percent_decode_str(text).collect();
    String::from_utf8(bytes).or_else(|_| refuse!(BAD_REQUEST, "'{text}' does not encode UTF-8"))
}
