//! Soft and permanent deletes, written so that compaction brings nothing back.
//!
//! - A subject is soft-deleted by one small `DELETE_SUBJECT` record. It replaces the previous one,
//!   so it covers the versions that are deleted already too, and it stays until the last one goes.
//! - Writers spell keys differently, so an entry gets a tombstone for each spelling in the topic.
//! - We write no `CLEAR_SUBJECT`: what it drops stays in the topic, and returns when the
//!   `DELETE_SUBJECT` before it is replaced. Deletes add tombstones for such leftovers of others.

use crate::call::Request;
use crate::error::*;
use crate::settings::{IMPORT, READWRITE};
use crate::state::{GLOBAL, Version};
use crate::topic::{Entry, record};

pub(crate) fn subject(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let permanent = request.call.flag("permanent");
    if request.subjects.find(name, None, true)?.is_deleted && !permanent {
        refuse!(SUBJECT_DELETED, "Subject '{name}' is already soft-deleted");
    }
    let subject = request.subjects.get(name);
    let versions: Vec<_> = subject.visible(permanent).collect();
    request.check_deletable(&versions, SUBJECT_LIVE)?;
    let is_leftover = |it| matches!(it, Entry::Version(n) if !subject.versions.contains_key(&n));
    request.remove(name, &|it| permanent || is_leftover(it));
    if let Some((last, _)) = subject.versions.last().filter(|_| !permanent) {
        let up_to = format!(r#""version":{last}"#);
        let record = record("DELETE_SUBJECT", name, None, &up_to);
        request.records.push(record);
    }
    Ok(serde_json::Value::from_iter(versions.iter().map(|it| it.number)).to_string())
}

pub(crate) fn version(request: &mut Request<'_>) -> Result<String> {
    let name = &request.call.subject;
    let permanent = request.call.flag("permanent");
    let version = request.subjects.find(name, request.call.version, true)?;
    let number = version.number;
    if version.is_deleted && !permanent {
        refuse!(VERSION_DELETED, "Version {number} is already soft-deleted");
    }
    request.check_deletable(&[version], VERSION_LIVE)?;
    if permanent {
        let is_last = request.subjects.get(name).versions.size() == 1;
        request.remove(name, &|it| is_last || it == Entry::Version(number));
    } else {
        request.records.push(version.record(true));
    }
    Ok(number.to_string())
}

impl Request<'_> {
    /// Writes tombstones for the entries of a subject that `is_removed` selects.
    pub(crate) fn remove(&mut self, name: &str, is_removed: &dyn Fn(Entry) -> bool) {
        let keys = self.subjects.get(name).keys.iter();
        let keys = keys.filter(|(entry, _)| is_removed(*entry));
        self.records
            .extend(keys.map(|(_, key)| (key.clone(), None)));
    }

    /// Removes the earlier soft-deleted versions that have the id of `new`, unless they are referenced.
    pub(crate) fn remove_superseded(&mut self, new: &Version) {
        let subjects = self.subjects;
        for (number, old) in subjects.get(&new.subject).versions.range(..new.number) {
            if old.is_deleted && old.id == new.id && subjects.referrers(old).is_empty() {
                self.remove(&new.subject, &|it| it == Entry::Version(*number));
            }
        }
    }

    /// Removes the soft-deleted versions in the call's scope, which must have no live ones.
    pub(crate) fn purge_for_import(&mut self) -> Result<()> {
        let scope = &*self.call.subject;
        let mut versions: Vec<_> = self.subjects.in_scope(&self.call.subject).collect();
        if let Some(live) = versions.iter().find(|it| !it.is_deleted) {
            refuse!(FORBIDDEN, "Use force=true, as {} exists", live.label());
        }
        self.check_referrers(&versions, &|it| scope != GLOBAL && *it.subject != *scope)?;
        versions.dedup_by_key(|it| &it.subject);
        for Version { subject, .. } in versions {
            self.remove(subject, &|it| !matches!(it, Entry::Setting(_)));
        }
        Ok(())
    }

    pub(crate) fn check_writable(&self) -> Result<()> {
        match self.subjects.mode(&self.call.subject) {
            READWRITE | IMPORT => Ok(()),
            mode => refuse!(FORBIDDEN, "The mode is {mode}, which allows no changes"),
        }
    }

    fn check_deletable(&self, versions: &[&Version], code_if_live: u32) -> Result<()> {
        let permanent = self.call.flag("permanent");
        self.check_writable()?;
        let whole_subject = (code_if_live == SUBJECT_LIVE).then_some(&self.call.subject);
        let stays = |it: &Version| Some(&it.subject) != whole_subject;
        self.check_referrers(versions, &|it| stays(it) && (permanent || !it.is_deleted))?;
        match versions.iter().find(|it| permanent && !it.is_deleted) {
            Some(live) => refuse!(code_if_live, "Soft-delete {} first", live.label()),
            None => Ok(()),
        }
    }

    fn check_referrers(&self, of: &[&Version], blocks: &dyn Fn(&Version) -> bool) -> Result<()> {
        for target in of {
            if let Some(referrer) = self.subjects.referrers(target).iter().find(|it| blocks(it)) {
                refuse!(REFERENCED, "{} uses {}", referrer.label(), target.label());
            }
        }
        Ok(())
    }
}
