//! Which connection reads a partition for a group.
//!
//! A fetch names no group, and most clients keep their library's id. But a reader is never behind its group's commit,
//! so the groups whose members have one id get that id's readers in the order of their offsets.

use std::cmp::Reverse;

use highwater_diagnosis::groups::{GroupReport, Member};
use highwater_diagnosis::traffic::Cursor;

use crate::cluster::{Cluster, SKEW_MS, commit, may_be_same, owner};

#[derive(Clone, Copy)]
pub(crate) enum Reader<'a> {
    Known(&'a Cursor),
    /// Several fit. This is the furthest, so that no stranger gets the member blamed.
    AtBest(&'a Cursor),
    /// The member has not fetched the partition.
    Absent,
    Unknown,
}

impl<'a> Reader<'a> {
    pub(super) fn of(
        cluster: &Cluster<'a>,
        group: &GroupReport,
        member: &Member,
        topic: &str,
        partition: i32,
    ) -> Self {
        let stable_ms = group
            .details
            .as_ref()
            .map_or(0, |details| details.state_age_ms);
        let offset_of = |group| commit(group, topic, partition).map(|commit| commit.offset);
        let offset = offset_of(group);
        // The partition's previous owner may still be connected.
        let present = cluster.topic(topic).open_cursors().filter(|cursor| {
            cursor.partition == partition
                && (cursor.fetch_age_ms + SKEW_MS <= stable_ms
                    || cursor.start.age_ms <= stable_ms + SKEW_MS)
        });
        let mut alike = Vec::from_iter(
            present
                .clone()
                .filter(|cursor| may_be_same(cursor.client.as_ref(), member.client.as_ref())),
        );
        let others = cluster.groups().filter(|other| other.id != group.id);
        let others = others.filter_map(|other| Some((other, owner(other, topic, partition)?)));
        let others = Vec::from_iter(others);
        if alike.is_empty() {
            // Some libraries fetch with another client id than they join with.
            let may_be_other =
                present.count() > others.len() || cluster.untracked_in(topic).next().is_some();
            return if may_be_other {
                Self::Unknown
            } else {
                Self::Absent
            };
        }
        let rivals = others
            .iter()
            .filter(|(_, rival)| may_be_same(rival.client.as_ref(), member.client.as_ref()));
        let rivals = Vec::from_iter(rivals.map(|(other, _)| offset_of(other)));
        let is_at_commit = |cursor: &&&Cursor| {
            Some(cursor.position) == offset
                || cursor
                    .repetition
                    .is_some_and(|again| Some(again.offset) == offset)
        };
        if let [only] = Vec::from_iter(alike.iter().filter(is_at_commit))[..]
            && !rivals.contains(&offset)
        {
            return Self::Known(only);
        }
        alike.sort_by_key(|cursor| (Reverse(cursor.position), cursor.fetch_age_ms));
        let ahead = rivals
            .iter()
            .filter(|theirs| offset.is_some() && **theirs > offset);
        let is_ordered = rivals.iter().all(|theirs| {
            theirs
                .zip(offset)
                .is_some_and(|(theirs, ours)| theirs != ours)
        });
        match alike.get(ahead.count()) {
            Some(cursor) if is_ordered && alike.len() == rivals.len() + 1 => Self::Known(cursor),
            Some(cursor) => Self::AtBest(cursor),
            None if cluster.untracked_in(topic).next().is_some() => Self::Unknown,
            None => Self::Absent,
        }
    }

    pub(crate) fn cursor(self) -> Option<&'a Cursor> {
        match self {
            Self::Known(cursor) | Self::AtBest(cursor) => Some(cursor),
            Self::Absent | Self::Unknown => None,
        }
    }
}
