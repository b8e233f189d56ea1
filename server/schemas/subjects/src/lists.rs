//! The routes that list subjects, versions and ids.

use std::sync::Arc;

use serde_json::json;

use crate::call::{Request, SMALL_ANSWER_BYTES};
use crate::error::{Error, Result};
use crate::json::print;
use crate::reads::{entry, place};
use crate::routes::in_default_context;
use crate::state::{Link, Subject, Version, Visibility};

const DEFAULT_CONTEXT: &str = ".";

pub(crate) fn contexts(request: &mut Request<'_>) -> Result<String> {
    let query = &request.call.query;
    let is_listed = DEFAULT_CONTEXT.starts_with(&query.context_prefix) && query.page().contains(&0);
    Ok(print(is_listed.then_some(DEFAULT_CONTEXT).as_slice()))
}

pub(crate) fn subjects(request: &mut Request<'_>) -> Result<String> {
    // A subject counts as deleted only if it has no live version.
    let subjects = request.with_prefix()?;
    let mut latest = subjects.filter_map(|it| it.latest().or_else(|| it.all().next()));
    request.list(&mut latest, |it| print(&*it.subject))
}

pub(crate) fn schemas(request: &mut Request<'_>) -> Result<String> {
    let query = &request.call.query;
    if let Some(name) = query.association_filter {
        return Err(Error::UnsupportedParameter(name));
    }
    // Only another registry can have stored an alias.
    if query.aliases && request.with_prefix()?.any(Subject::is_alias) {
        return Err(Error::UnsupportedParameter("aliases"));
    }
    let subjects = request.with_prefix()?;
    let item = |it: &Version| entry(it, &it.content);
    if query.latest_only {
        let mut latest = subjects.filter_map(|it| it.visible(query.listed()).next_back());
        return request.list(&mut latest, item);
    }
    request.list(&mut subjects.flat_map(Subject::all), item)
}

pub(crate) fn versions(request: &mut Request<'_>) -> Result<String> {
    let subject = request.subjects.get(&request.target()?.subject);
    let negates = request.call.query.deleted_as_negative;
    request.list(&mut subject.all(), |version| {
        let sign = if negates && version.is_deleted { -1 } else { 1 };
        (sign * version.number).to_string()
    })
}

pub(crate) fn subjects_of_id(request: &mut Request<'_>) -> Result<String> {
    let listed = request.call.query.listed();
    let versions = request.subjects.linked(Link::Id(request.target()?.id));
    let mut shown = Vec::from_iter(versions.filter(|it| listed.includes(it)));
    shown.dedup_by_key(|it| &it.subject);
    request.list(&mut shown.into_iter(), |it| print(&*it.subject))
}

pub(crate) fn versions_of_id(request: &mut Request<'_>) -> Result<String> {
    let mut versions = request.subjects.linked(Link::Id(request.target()?.id));
    request.list(&mut versions, |it| format!("{{{}}}", place(it)))
}

/// One id for each context that has the guid.
pub(crate) fn ids_of_guid(request: &mut Request<'_>) -> Result<String> {
    let found = request.target().ok();
    let id = found.map(|it| json!({"context": DEFAULT_CONTEXT, "id": it.id}));
    Ok(print(id.as_slice()))
}

pub(crate) fn referrers(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let target = subjects.find(&call.subject, call.version, Visibility::All)?;
    let mut referrers = subjects.referrers(target);
    referrers.sort_by_key(|it| (it.id, it.is_deleted));
    referrers.dedup_by_key(|it| it.id);
    request.list(&mut referrers.into_iter(), |it| it.id.to_string())
}

impl<'a> Request<'a> {
    fn with_prefix(&self) -> Result<impl Iterator<Item = &'a Subject> + use<'a>> {
        let prefix = in_default_context(&self.call.query.subject_prefix)?;
        let from = self.subjects.subjects.range(Arc::<str>::from(prefix)..);
        Ok(from.map_while(move |(name, subject)| name.starts_with(prefix).then_some(subject)))
    }

    /// The page of `versions` that the query asks for, as a JSON array.
    fn list(
        &mut self,
        versions: &mut dyn Iterator<Item = &'a Version>,
        item: impl Fn(&Version) -> String,
    ) -> Result<String> {
        let (query, budget) = (&self.call.query, &mut self.parser.budget);
        let page = query.page();
        let listed = versions.filter(|it| query.listed().includes(it));
        let mut out = "[".to_owned();
        for (position, version) in listed.take(page.end).enumerate() {
            budget.visit(1)?;
            if position < page.start {
                continue;
            }
            let item = item(version);
            budget.scan(item.len())?;
            // A string doubles its capacity when it grows.
            let excess = (out.len() + item.len()).saturating_sub(SMALL_ANSWER_BYTES);
            if 2 * excess > budget.free_bytes {
                return Err(budget.exceeded(Error::ListTooLarge));
            }
            if position > page.start {
                out.push(',');
            }
            out.push_str(&item);
        }
        out.push(']');
        out.shrink_to_fit();
        Ok(out)
    }
}
