//! Soft and permanent deletes, written so that compaction brings nothing back.
//!
//! - A subject is soft-deleted by one small `DELETE_SUBJECT` record. It replaces the previous one,
//!   so it covers the versions that are deleted already too, and it stays until the last one goes.
//! - Writers spell keys differently, so an entry gets a tombstone for each spelling in the topic.
//! - We write no `CLEAR_SUBJECT`: what it drops stays in the topic, and returns when the
//!   `DELETE_SUBJECT` before it is replaced. Deletes add tombstones for such leftovers of others.

use crate::call::Request;
use crate::error::{Error, Result};
use crate::state::{GLOBAL, Version, Visibility};
use crate::topic::{Entry, record};

/// Deleting a version takes about as long as visiting so many.
const VISITS_PER_DELETE: usize = 50;

pub(crate) fn subject(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let permanent = request.call.query.permanent;
    let subject = request.subjects.get(name);
    let Some(last) = subject.all().next_back() else {
        return Err(Error::NoSubject(name.clone()));
    };
    request
        .parser
        .budget
        .visit(VISITS_PER_DELETE * subject.versions.size())?;
    let affected = request.affected();
    let versions = Vec::from_iter(subject.visible(affected));
    if versions.is_empty() {
        return Err(Error::SubjectDeleted(name.clone()));
    }
    request.check_writable()?;
    request.check_referrers(&versions, |it| it.subject != *name && affected.includes(it))?;
    if !permanent {
        let is_leftover =
            |it| matches!(it, Entry::Version(n) if !subject.versions.contains_key(&n));
        request.remove(name, is_leftover);
        let up_to = format!(r#""version":{}"#, last.number);
        request.records.push(record(name, Entry::Delete, &up_to));
    } else if let Some(live) = subject.live().next() {
        return Err(Error::SubjectLive(live.place()));
    } else {
        request.remove(name, |_| true);
    }
    Ok(serde_json::Value::from_iter(versions.iter().map(|it| it.number)).to_string())
}

pub(crate) fn version(request: &mut Request<'_>) -> Result<String> {
    let Request { call, subjects, .. } = *request;
    let version = subjects.find(&call.subject, call.version, Visibility::All)?;
    let affected = request.affected();
    if !affected.includes(version) {
        return Err(Error::VersionDeleted(version.number));
    }
    request.check_writable()?;
    request.check_referrers(&[version], |it| affected.includes(it))?;
    if !call.query.permanent {
        request.records.push(version.soft_deleted().record());
    } else if version.is_deleted {
        let is_last = subjects.get(&call.subject).versions.size() == 1;
        request.remove(&call.subject, |it| {
            is_last || it == Entry::Version(version.number)
        });
    } else {
        return Err(Error::VersionLive(version.place()));
    }
    Ok(version.number.to_string())
}

impl Request<'_> {
    /// Writes tombstones for the entries of a subject that `is_removed` selects.
    pub(crate) fn remove(&mut self, name: &str, is_removed: impl Fn(Entry) -> bool) {
        for (entry, key) in &self.subjects.get(name).keys {
            if is_removed(*entry) {
                self.records.push((key.clone(), None));
            }
        }
    }

    /// Removes the earlier soft-deleted versions that have the id of `new`, unless they are referenced.
    pub(crate) fn remove_superseded(&mut self, new: &Version) {
        let subjects = self.subjects;
        for (number, old) in subjects.get(&new.subject).versions.range(..new.number) {
            if old.is_deleted && old.id == new.id && subjects.referrers(old).is_empty() {
                self.remove(&new.subject, |it| it == Entry::Version(*number));
            }
        }
    }

    /// Removes the soft-deleted versions in the call's scope, which must have no live ones.
    pub(crate) fn purge_for_import(&mut self) -> Result<()> {
        let scope = &*self.call.subject;
        let mut versions: Vec<_> = self.subjects.in_scope(&self.call.subject).collect();
        if let Some(live) = versions.iter().find(|it| !it.is_deleted) {
            return Err(Error::ImportNeedsForce(live.place()));
        }
        self.parser
            .budget
            .visit(VISITS_PER_DELETE * versions.len())?;
        self.check_referrers(&versions, |it| scope != GLOBAL && *it.subject != *scope)?;
        versions.dedup_by_key(|it| &it.subject);
        for Version { subject, .. } in versions {
            self.remove(subject, |it| !matches!(it, Entry::Setting(_)));
        }
        Ok(())
    }

    /// The versions that a delete can apply to, and whose references block it.
    fn affected(&self) -> Visibility {
        if self.call.query.permanent {
            Visibility::All
        } else {
            Visibility::Live
        }
    }

    fn check_referrers(
        &self,
        targets: &[&Version],
        blocks: impl Fn(&Version) -> bool,
    ) -> Result<()> {
        for target in targets {
            if let Some(referrer) = self.subjects.referrers(target).iter().find(|it| blocks(it)) {
                return Err(Error::Referenced {
                    referrer: referrer.place(),
                    target: target.place(),
                });
            }
        }
        Ok(())
    }
}
