//! Which function answers which request.

use crate::call::{Call, Request};
use crate::error::{Error, Result};
use crate::query::{Query, decoded};
use crate::state::{GLOBAL, Link};
use crate::{compatibility, deletes, lists, reads, register, settings};

type Handler = fn(&mut Request<'_>) -> Result<String>;

#[derive(Clone, Copy)]
pub(crate) struct Route {
    pub kind: Kind,
    pub run: Handler,
}

#[derive(Clone, Copy)]
pub(crate) enum Kind {
    /// Does not read the state.
    Constant,
    /// Reads the schema of an id or a guid.
    ById,
    /// Reads one version of a subject.
    ByVersion,
    /// Reads a list or a setting.
    Read,
    LookUp,
    /// Tests compatibility.
    Check,
    Register,
    /// Changes a setting.
    Update,
    Delete,
}

/// For how long a successful answer that writes nothing stays right. The most durable comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Freshness {
    /// An id never stands for another schema.
    Timeless,
    /// It names a version that exists.
    UntilDeleted,
    /// A list, a setting or the latest version.
    Changing,
    /// A verdict or a change, which would mislead if it rested on an old state.
    Current,
}

fn route(method: &str, path: &[&str]) -> Option<Route> {
    use Kind::*;
    let (kind, run): (Kind, Handler) = match (method, path) {
        ("HEAD", _) => return route("GET", path),
        ("GET" | "POST", []) => (Constant, |_| Ok("{}".into())),
        ("GET", ["v1", "metadata", "id"]) => (Constant, reads::cluster_id),
        ("GET", ["v1", "metadata", "version"]) => (Constant, reads::server_version),
        ("GET", ["schemas", "types"]) => (Constant, |_| Ok(r#"["JSON","PROTOBUF","AVRO"]"#.into())),
        ("GET", ["contexts"]) => (Constant, lists::contexts),
        ("GET", ["associations", "resources" | "subjects", _, ..]) => {
            (Constant, |_| Ok("[]".into()))
        }
        ("GET", ["schemas"]) => (Read, lists::schemas),
        ("GET", ["schemas", "ids" | "guids", _]) => (ById, reads::by_id),
        ("GET", ["schemas", "ids", _, "schema"]) => (ById, reads::text),
        ("GET", ["schemas", "ids", _, "subjects"]) => (Read, lists::subjects_of_id),
        ("GET", ["schemas", "ids", _, "versions"]) => (Read, lists::versions_of_id),
        ("GET", ["schemas", "guids", _, "ids"]) => (Read, lists::ids_of_guid),
        ("GET", ["subjects"]) => (Read, lists::subjects),
        ("GET", ["subjects", _, "metadata"]) => (Read, reads::latest_with_metadata),
        ("GET", ["subjects", _, "versions"]) => (Read, lists::versions),
        ("GET", ["subjects", _, "versions", _]) => (ByVersion, reads::version),
        ("GET", ["subjects", _, "versions", _, "schema"]) => (ByVersion, reads::text),
        ("GET", ["subjects", _, "versions", _, "referencedby"]) => (Read, lists::referrers),
        ("POST", ["subjects", _]) => (LookUp, register::look_up),
        ("POST", ["subjects", _, "versions"]) => (Register, register::register),
        ("DELETE", ["subjects", _]) => (Delete, deletes::subject),
        ("DELETE", ["subjects", _, "versions", _]) => (Delete, deletes::version),
        ("POST", ["compatibility", "subjects", _, "versions"]) => (Check, compatibility::with_all),
        ("POST", ["compatibility", "subjects", _, "versions", _]) => {
            (Check, compatibility::with_one)
        }
        ("GET", ["config"] | ["config", _]) => (Read, settings::get_config),
        ("PUT", ["config"] | ["config", _]) => (Update, settings::put_config),
        ("DELETE", ["config"] | ["config", _]) => (Delete, settings::delete_config),
        ("GET", ["mode"] | ["mode", _]) => (Read, settings::get_mode),
        ("PUT", ["mode"] | ["mode", _]) => (Update, settings::put_mode),
        ("DELETE", ["mode"] | ["mode", _]) => (Delete, settings::delete_mode),
        _ => return None,
    };
    Some(Route { kind, run })
}

impl Call {
    /// `path` and `query` are still percent-encoded. The body is not read yet.
    pub fn parse(method: &str, path: &str, query: &str, body: Vec<u8>) -> Result<Self> {
        let parts = path.trim_matches('/').split_terminator('/').map(decoded);
        let parts = parts.collect::<Result<Vec<_>>>()?;
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        let Some(route) = route(method, &parts) else {
            let (method, path) = (method.to_owned(), path.to_owned());
            return Err(match route("GET", &parts).or(route("POST", &parts)) {
                Some(_) => Error::WrongMethod { method, path },
                None => Error::NoRoute { method, path },
            });
        };
        let parts = parts.strip_prefix(&["compatibility"]).unwrap_or(&parts);
        Ok(Self {
            route,
            subject: subject(parts, route.kind)?.into(),
            version: version(parts)?,
            link: link(parts)?,
            query: Query::parse(query)?,
            body: needed_body(route.kind, body)?,
        })
    }
}

fn needed_body(kind: Kind, body: Vec<u8>) -> Result<Option<Vec<u8>>> {
    if !matches!(
        kind,
        Kind::LookUp | Kind::Check | Kind::Register | Kind::Update
    ) {
        return Ok(None);
    }
    match body.trim_ascii() {
        b"" | b"null" => Err(Error::NoBody),
        _ => Ok(Some(body)),
    }
}

fn subject<'a>(path: &[&'a str], kind: Kind) -> Result<&'a str> {
    let ["subjects" | "config" | "mode", name, ..] = *path else {
        return Ok(GLOBAL);
    };
    let is_reserved = matches!(name, "__GLOBAL" | "__EMPTY") || name.contains(char::is_control);
    if name.is_empty() || (is_reserved && matches!(kind, Kind::Register | Kind::Update)) {
        return Err(Error::InvalidSubject(name.to_owned()));
    }
    without_context(name)
}

pub(crate) fn without_context(name: &str) -> Result<&str> {
    if name.starts_with(":.") {
        return Err(Error::UnsupportedContext(name.to_owned()));
    }
    Ok(name)
}

/// In a parameter, clients put `:*:` before a subject for all contexts, and `:.:` for the default one.
pub(crate) fn in_default_context(name: &str) -> Result<&str> {
    without_context(name.trim_start_matches(":*:").trim_start_matches(":.:"))
}

fn version(path: &[&str]) -> Result<Option<i32>> {
    let ["subjects", _, "versions", text, ..] = *path else {
        return Ok(None);
    };
    match text.trim().parse() {
        Ok(number @ 1..) => Ok(Some(number)),
        _ if text == "-1" || text.eq_ignore_ascii_case("latest") => Ok(None),
        _ => Err(Error::InvalidVersion(text.to_owned())),
    }
}

fn link(path: &[&str]) -> Result<Option<Link>> {
    Ok(Some(match path {
        ["schemas", "ids", id, ..] => Link::Id(id.parse().map_err(|_| Error::InvalidId)?),
        ["schemas", "guids", guid, ..] => Link::Guid(guid.parse().map_err(|_| Error::NoSchema)?),
        _ => return Ok(None),
    }))
}
