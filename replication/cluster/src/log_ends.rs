//! The log ends that brokers report in their heartbeats for partitions without a leader, so that
//! [unclean recovery](crate::unclean_recovery) can compare the logs. The reports are Highwater's
//! own extension of the protocol.

use std::ops::Range;

use highwater_types::{LeaderEpoch, PartitionEpoch, TopicId};
use uuid::Uuid;

use super::image::BrokerRegistration;
use super::intact::Intact;
use super::records::FeatureRange;
use highwater_types::primitives::{ReadError, Reader};

/// The most reports that one heartbeat carries.
pub const MAX_REPORTS: usize = 2000;
/// The most leader epochs that one report carries.
pub const MAX_EPOCHS: usize = 8;

const FEATURE: &str = "highwater.log.end.reports";
const SYNC_EVIDENCE_FEATURE: &str = "highwater.sync.evidence";
const NO_LOG: i64 = -1;

/// The feature by which a broker says in its registration that it sends reports. It is never
/// finalized, so any controller accepts it.
pub fn log_ends_feature() -> FeatureRange {
    FeatureRange {
        name: FEATURE.to_owned(),
        min_supported_version: 0,
        max_supported_version: 1,
    }
}

/// The feature by which a broker says in the same way that it keeps the evidence for [`LogEndReport::is_synced`] up to
/// date.
pub fn sync_evidence_feature() -> FeatureRange {
    FeatureRange {
        name: SYNC_EVIDENCE_FEATURE.to_owned(),
        ..log_ends_feature()
    }
}

impl BrokerRegistration {
    /// Whether this broker sends log end reports. Kafka's brokers do not.
    pub(super) fn reports_log_ends(&self) -> bool {
        self.features.iter().any(|range| range.name == FEATURE)
    }

    /// Whether the evidence of syncs that this run leaves on its disks can be believed. A run that knows no such
    /// evidence leaves that of an earlier one in place, whatever it fails to sync.
    pub fn keeps_sync_evidence(&self) -> bool {
        (self.features.iter()).any(|range| range.name == SYNC_EVIDENCE_FEATURE)
    }
}

/// The end offset of a log, and its last leader epochs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEnd {
    pub offset: i64,
    /// The epochs of the last batches with their start offsets, newest first. An empty log may have none.
    pub epochs: Vec<(LeaderEpoch, i64)>,
}

impl LogEnd {
    /// The log's latest leader epoch, if it has any.
    pub(super) fn epoch(&self) -> Option<LeaderEpoch> {
        self.epochs.first().map(|(epoch, _)| *epoch)
    }

    /// The part of this log below `offset`.
    pub(super) fn cut_at(&self, offset: i64) -> Self {
        let epochs = self.epochs.iter().filter(|(_, start)| *start < offset);
        let epochs = epochs.copied().collect();
        Self { offset, epochs }
    }

    /// Whether this log has records of a later epoch than `other`'s last, at offsets where `other`
    /// has records too. The two logs have then diverged.
    pub(super) fn overwrites(&self, other: &Self) -> bool {
        other.epoch().is_some_and(|last| {
            let mut epochs = self.epochs.iter();
            epochs.any(|(epoch, start)| *epoch > last && *start < other.offset)
        })
    }

    /// Whether this log has the last record of `other`, and so all before it. `None` if it reaches that far, but no
    /// reported epoch goes back that far.
    pub(super) fn continues(&self, other: &Self) -> Option<bool> {
        if other.offset == 0 {
            return Some(true);
        }
        if self.offset < other.offset {
            return Some(false);
        }
        let (there, _) = self.epochs.iter().find(|(_, at)| *at < other.offset)?;
        Some(*there == other.epoch()?)
    }

    /// Whether this log ends in a later epoch than `other`, or else at a higher offset. An empty log without epochs has
    /// only its offset.
    pub(super) fn is_ahead_of(&self, other: &Self) -> bool {
        match (self.epoch(), other.epoch()) {
            (Some(own), Some(theirs)) if own != theirs => own > theirs,
            _ => self.offset > other.offset,
        }
    }
}

/// A broker's report on its replica of one partition without a leader.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogEndReport {
    pub topic_id: TopicId,
    pub partition: i32,
    /// The partition epoch that the broker had applied before it read the log's end. The report is
    /// void in any other, since the log may have changed.
    pub partition_epoch: PartitionEpoch,
    /// `None` when the log is missing or could not be opened.
    pub end: Option<LogEnd>,
    pub intact: Intact,
    /// The log has stored evidence that it has synced every record that it has acknowledged for `acks=all`.
    pub is_synced: bool,
    /// The last offsets that the log cannot read, unless they are known to be committed.
    pub damage: Option<Range<i64>>,
}

impl LogEndReport {
    /// The end of the log, if it lacks nothing.
    pub(super) fn whole_log(&self) -> Option<&LogEnd> {
        let is_whole = matches!(self.intact, Intact::Whole { .. });
        self.end.as_ref().filter(|_| is_whole)
    }
}

/// Encodes `reports` as the values of two tagged fields of a heartbeat: the log ends, and the intact parts in the same
/// order. A byte for each `is_synced` follows those, and then each `damage` with the index of its report. A controller
/// stops reading where it knows no more.
pub fn encode_reports(reports: &[LogEndReport]) -> (Vec<u8>, Vec<u8>) {
    let (mut ends, mut intact) = (Vec::new(), Vec::new());
    for report in reports {
        ends.extend(report.topic_id.0.as_bytes());
        ends.extend(report.partition.to_be_bytes());
        ends.extend(report.partition_epoch.0.to_be_bytes());
        encode_end(report.end.as_ref(), &mut ends);
        report.intact.encode(&mut intact);
    }
    intact.extend(reports.iter().map(|report| u8::from(report.is_synced)));
    for (index, report) in (0_i32..).zip(reports) {
        if let Some(damage) = &report.damage {
            intact.extend(index.to_be_bytes());
            intact.extend([damage.start, damage.end].map(i64::to_be_bytes).concat());
        }
    }
    (ends, intact)
}

/// Appends the log end of one report to `out`.
pub(super) fn encode_end(end: Option<&LogEnd>, out: &mut Vec<u8>) {
    let Some(end) = end else {
        out.extend(NO_LOG.to_be_bytes());
        return;
    };
    out.extend(end.offset.to_be_bytes());
    let epochs = end.epochs.iter().take(MAX_EPOCHS);
    out.push(epochs.len() as u8);
    for (epoch, start) in epochs {
        out.extend(epoch.0.to_be_bytes());
        out.extend(start.to_be_bytes());
    }
}

/// Reads what [`encode_reports`] gave, up to [`MAX_REPORTS`].
pub fn decode_reports(ends: &[u8], intact: &[u8]) -> Result<Vec<LogEndReport>, ReadError> {
    let (mut reader, mut intact) = (Reader::new(ends), Reader::new(intact));
    let mut reports = Vec::new();
    while !reader.remaining().is_empty() && reports.len() < MAX_REPORTS {
        reports.push(LogEndReport {
            topic_id: TopicId(Uuid::from_bytes(reader.array()?)),
            partition: reader.int32()?,
            partition_epoch: PartitionEpoch(reader.int32()?),
            end: decode_end(&mut reader)?,
            intact: Intact::decode(&mut intact)?,
            is_synced: false,
            damage: None,
        });
    }
    if reader.remaining().is_empty() && !intact.remaining().is_empty() {
        for report in &mut reports {
            report.is_synced = intact.array()? == [1];
        }
        while !intact.remaining().is_empty() {
            let (index, damage) = (intact.int32()?, intact.int64()?..intact.int64()?);
            if let Some(report) = reports.get_mut(index as usize) {
                report.damage = Some(damage);
            }
        }
    }
    Ok(reports)
}

/// Reads the log end of one report; `None` if the broker has no log.
pub(super) fn decode_end(reader: &mut Reader<'_>) -> Result<Option<LogEnd>, ReadError> {
    let offset = reader.int64()?;
    if offset == NO_LOG {
        return Ok(None);
    }
    let [count] = reader.array()?;
    let epochs = (0..count).map(|_| Ok((LeaderEpoch(reader.int32()?), reader.int64()?)));
    let epochs = epochs.collect::<Result<_, ReadError>>()?;
    Ok(Some(LogEnd { offset, epochs }))
}
