//! The syncs that `acks=all` asks for, and the evidence of them that a broker stores. The product's `SyncEvidence` decides
//! when there is any.

use std::time::Duration;

use highwater_storage::BrokerId;
use highwater_storage::log::SyncEvidence;
use highwater_types::DiskState;
use highwater_types::disk::{Pace, SyncTime};

use super::around::Around;
use super::broker::Broker;
use super::rules::Rule;

/// What a broker has to do with syncs.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Syncing {
    /// `log.flush.acks.all`.
    pub(crate) is_on: bool,
    /// The records below have to be on disk before they are committed.
    pub(crate) owed_offset: i64,
    pub(crate) evidence: SyncEvidence,
    /// It runs a release that knows no evidence, and leaves alone what it finds.
    pub(crate) is_old_release: bool,
    /// It has found its disk slow.
    pub(crate) is_slow: bool,
}

/// What a broker reports of a disk that `is_slow` or not.
pub(crate) fn disk_state(is_slow: bool) -> DiskState {
    let (pace, ms) = if is_slow {
        (Pace::Slow, 500)
    } else {
        (Pace::Fast, 2)
    };
    let syncs = SyncTime {
        pace,
        typical: Duration::from_millis(ms),
        is_steady: true,
    };
    DiskState {
        syncs,
        ..DiskState::default()
    }
}

/// What a leader says of syncs with its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SyncRequest {
    flush_offset: i64,
    covers_acks_all: bool,
}

impl Syncing {
    /// Only what is on the disk stays, for the next process.
    pub(crate) fn reopen(&mut self) {
        self.owed_offset = 0;
        self.evidence = SyncEvidence::at_start(self.evidence.is_stored);
    }

    pub(crate) fn request(self) -> SyncRequest {
        SyncRequest {
            flush_offset: self.owed_offset,
            covers_acks_all: self.evidence.is_covered() && !self.is_old_release,
        }
    }

    pub(crate) fn has_evidence(self) -> bool {
        self.evidence.is_stored && !self.is_old_release
    }
}

impl Broker {
    /// How far the log is on disk, while it owes a sync.
    pub(crate) fn synced_offset_if_owing(&self) -> Option<i64> {
        let owed = self.syncing.owed_offset.min(self.log.end_offset());
        (owed > 0)
            .then(|| self.log.synced_end_offset())
            .filter(|synced| *synced < owed)
    }

    /// Whether [`Self::sync`] has anything to do.
    pub(crate) fn has_to_sync(&self) -> bool {
        let is_due = self.syncing.evidence.is_due() && !self.syncing.is_old_release;
        self.awake().is_some() && (is_due || self.synced_offset_if_owing().is_some())
    }

    /// The evidence is stored if it may be, or else a sync ends. That covers one more record, since the others may have
    /// been appended after it began.
    pub(crate) fn sync(&mut self, around: &mut Around<'_>) {
        let (id, synced, end) = (self.id, self.log.synced_end_offset(), self.log.end_offset());
        let believed = if around.is_off(Rule::FullSync) {
            end
        } else {
            synced
        };
        if self.syncing.evidence.may_be_stored(believed, end) && !self.syncing.is_old_release {
            self.syncing.evidence.is_stored = true;
            return around
                .notes
                .add(|| format!("{id}: stores evidence of its syncs"));
        }
        self.log.sync_below(synced + 1);
        around.notes.add(|| format!("{id}: syncs {synced}"));
        self.after_change_of_log(0, around);
    }

    /// The setting changes.
    pub(crate) fn switch_syncs(&mut self, is_on: bool) {
        if !std::mem::replace(&mut self.syncing.is_on, is_on) && self.image().is_some() {
            self.cover_all();
        }
    }

    /// New metadata has come, and the replica is about to take its role.
    pub(super) fn prepare_log_for(
        &mut self,
        has_leader: bool,
        isr: &[BrokerId],
        around: &mut Around<'_>,
    ) {
        if has_leader && !self.syncing.is_on {
            self.void_evidence(around);
        }
        let is_in_isr = isr.contains(&self.id) || around.is_off(Rule::EvidenceInIsr);
        self.syncing.evidence.is_in_isr = is_in_isr && around.setup.syncs;
    }

    pub(super) fn cover_all(&mut self) {
        if self.syncing.is_on {
            self.syncing.owed_offset = self.log.end_offset();
            self.syncing.evidence.on_covered(self.log.end_offset());
        }
    }

    /// A leader has appended a record for `acks=all`.
    pub(super) fn on_appended_for_acks_all(&mut self, around: &mut Around<'_>) {
        if self.syncing.is_on {
            self.syncing.owed_offset = self.log.end_offset();
        } else {
            self.void_evidence(around);
        }
    }

    /// A follower has appended records that came with `request`.
    pub(super) fn on_copied(&mut self, request: SyncRequest, around: &mut Around<'_>) {
        if self.syncing.is_on {
            let owed = request.flush_offset.min(self.log.end_offset());
            self.syncing.owed_offset = self.syncing.owed_offset.max(owed);
        }
        if !self.syncing.is_on || !(request.covers_acks_all || around.is_off(Rule::CoveringLeader))
        {
            self.void_evidence(around);
        } else if !self.syncing.evidence.is_covered() {
            self.cover_all();
        }
    }

    fn void_evidence(&mut self, around: &mut Around<'_>) {
        let (id, evidence) = (self.id, &mut self.syncing.evidence);
        evidence.on_uncovered();
        if evidence.is_stored && !self.syncing.is_old_release && !around.is_off(Rule::VoidEvidence)
        {
            evidence.is_stored = false;
            around
                .notes
                .add(|| format!("{id}: removes the evidence of its syncs"));
        }
    }
}
