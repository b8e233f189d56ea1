//! The list of acknowledged records, and what follows from it for the answers of a replica and for its files.

use std::collections::BTreeMap;
use std::ops::Range;

use bytes::Bytes;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::Partition;
use highwater_replication::runtime::read::{OffsetQuery, PartitionReadRequest, ReadIsolation};
use highwater_storage::LeaderEpoch;
use highwater_storage::record_batch::{
    AbortedTransactions, BatchFate, BatchHeader, Batches, DecompressLimits, Record, decode_records,
    verify_crc,
};

/// How a case has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Violation {
    /// A record is garbled, at another offset or in another epoch, or was never acknowledged.
    WrongRecord,
    /// A reader gets past a record without an error, or is told that the log ends before it.
    SkippedRecord,
    /// A reader of committed records takes an aborted one for committed, or the reverse.
    WrongOutcome,
    WrongSearch,
    /// The latest offset, or that of the next write, is not the one behind the acknowledged records.
    WrongEnd,
    /// A sound record stays unreadable, or one of which there is a sound copy.
    Withheld,
    /// The replicas do not get back in sync, or take no write.
    NotInSync,
    /// The damaged replica has been read and has sound copies, but its segments are not sound.
    NotWhole,
    SoundReplicaChanged,
    NoStart,
    Offline,
    TruncationFailed,
    CompactionFailed,
    Panic,
}

#[derive(Debug, Clone)]
pub(crate) struct Failure(pub(crate) Violation, pub(crate) String);

#[derive(Debug, Clone)]
struct Acknowledged {
    record: Record,
    leader_epoch: i32,
    producer_id: i64,
    fate: BatchFate,
    /// For a marker, the first offset of its transaction.
    begun_at: Option<i64>,
    /// Whether compaction may have removed it.
    is_dispensable: bool,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Oracle {
    /// By offset.
    records: Vec<Acknowledged>,
    /// Batches that are known to be right, with the offsets of their records. They need not be decoded again.
    right_batches: BTreeMap<(i64, u32), (Bytes, Vec<i64>)>,
    /// Offsets that a replica may refuse with an error.
    pub(crate) may_withhold: Range<i64>,
    /// Offsets about which any answer passes.
    pub(crate) unjudged: Range<i64>,
    /// Whether a transaction that is open across those offsets may be aborted too.
    pub(crate) may_abort_across: bool,
}

/// The first request that a replica has refused, or could not answer yet, although it may not do that for good.
pub(crate) type Refusal = Option<String>;

impl Oracle {
    pub(crate) fn end(&self) -> i64 {
        self.records.len() as i64
    }

    /// Adds a `batch`, as its producer has sent it.
    pub(crate) fn acknowledge(&mut self, offset: i64, leader_epoch: LeaderEpoch, batch: &Bytes) {
        assert_eq!(offset, self.end());
        let header = BatchHeader::parse(batch).expect("a batch");
        let fate = AbortedTransactions::new([]).judge(&header, batch);
        let (fate, producer_id) = (fate.expect("a batch"), header.producer_id);
        let mut begun_at = None;
        if header.is_control() {
            let own = (self.records.iter_mut().rev()).filter(|it| it.producer_id == producer_id);
            for open in own.take_while(|it| it.begun_at.is_none()) {
                begun_at = Some(open.record.offset);
                if fate == BatchFate::AbortMarker {
                    open.fate = BatchFate::Aborted;
                }
            }
        }
        for record in decode_records(batch, DecompressLimits::default()).expect("a batch") {
            self.records.push(Acknowledged {
                record: Record {
                    offset: self.end(),
                    ..record.expect("a record")
                },
                leader_epoch: leader_epoch.0,
                producer_id,
                fate,
                begun_at,
                is_dispensable: false,
            });
        }
    }

    /// Allows for a compaction of all records so far.
    pub(crate) fn on_compacted(&mut self) {
        let mut later_keys = Vec::new();
        for it in self.records.iter_mut().rev() {
            match it.fate {
                BatchFate::Aborted => it.is_dispensable = true,
                BatchFate::Plain | BatchFate::Committed => {
                    it.is_dispensable = later_keys.contains(&it.record.key);
                    later_keys.push(it.record.key.clone());
                }
                _ => {}
            }
        }
        // Nothing tells where damaged batches begin and end within a gap.
        if !self.may_withhold.is_empty() {
            let is_gap = |offset: &i64| self.at(*offset).is_some_and(|it| it.is_dispensable);
            let Range { start, end } = self.may_withhold;
            let start = (0..start).rev().take_while(is_gap).last().unwrap_or(start);
            self.may_withhold = start..end + (end..).take_while(is_gap).count() as i64;
        }
    }

    /// The first marker of the same producer behind `record`.
    fn next_marker(&self, record: &Acknowledged) -> Option<&Acknowledged> {
        let mut later = self.records[record.record.offset as usize + 1..].iter();
        later.find(|it| it.producer_id == record.producer_id && it.begun_at.is_some())
    }

    /// Whether the marker that decides on `record` is left out, or may seem to be.
    fn is_outcome_unjudged(&self, record: &Acknowledged) -> bool {
        self.next_marker(record).is_some_and(|marker| {
            let open = record.record.offset..marker.record.offset;
            self.unjudged.contains(&open.end)
                || (self.may_abort_across && open.contains(&self.unjudged.start))
        })
    }

    /// Checks a whole `log` without damage, and remembers its batches.
    pub(crate) fn learn_batches(&mut self, log: &Bytes) {
        self.judge_log(log).expect("a sound log");
        for (header, batch) in Batches::new(log).map(|it| it.expect("a batch")) {
            let batch = log.slice_ref(batch);
            let offsets = self.judge_batch(&header, &batch).expect("right");
            (self.right_batches).insert((header.base_offset, header.crc), (batch, offsets));
        }
    }

    /// Checks that the bytes of a `log` are the acknowledged records and nothing else.
    pub(crate) fn judge_log(&self, log: &Bytes) -> Result<(), Failure> {
        let end = self.judge_batches(0, log, None)?;
        self.judge_skip(end..self.end())
    }

    /// Reads `replica` from every offset, at both isolation levels.
    pub(crate) fn judge_reads(&self, replica: &Partition) -> Result<Refusal, Failure> {
        let mut refusal = None;
        for isolation in [ReadIsolation::HighWatermark, ReadIsolation::LastStable] {
            for offset in 0..self.end() {
                let about = |text| format!("a read from {offset} up to {isolation:?}: {text}");
                let judged = self.judge_read(replica, offset, isolation);
                let refused = judged.map_err(|Failure(kind, text)| Failure(kind, about(text)))?;
                if !self.may_refuse(offset, isolation) {
                    refusal = refusal.or_else(|| refused.map(about));
                }
            }
        }
        Ok(refusal)
    }

    /// Whether a marker or a record that the reader at `offset` needs may be unreadable.
    fn may_refuse(&self, offset: i64, isolation: ReadIsolation) -> bool {
        let is_excepted = |at: &i64| self.may_withhold.contains(at) || self.unjudged.contains(at);
        let hides_outcome = |it: &Acknowledged| {
            it.begun_at.is_some_and(|first| first <= offset)
                && is_excepted(&it.record.offset)
                // Until its producer's next marker, the transaction holds the last stable offset back.
                && (offset <= it.record.offset || self.next_marker(it).is_none())
        };
        is_excepted(&offset)
            || (isolation == ReadIsolation::LastStable && self.records.iter().any(hides_outcome))
    }

    pub(crate) fn judge_read(
        &self,
        replica: &Partition,
        fetch_offset: i64,
        isolation: ReadIsolation,
    ) -> Result<Refusal, Failure> {
        let request = PartitionReadRequest {
            fetch_offset,
            // Most reads end after a few batches, and some take the rest of their segment.
            max_bytes: if fetch_offset % 8 == 0 { 1 << 20 } else { 1700 },
            at_least_one_batch: true,
            leader_only: false,
            current_leader_epoch: None,
            last_fetched_epoch: None,
            isolation,
            may_wait: true,
        };
        let read = match replica.read(request, "") {
            Ok(read) => read,
            // The consumer would reset its position.
            Err(error @ PartitionError::OffsetOutOfRange { .. }) if replica.view().is_leader() => {
                self.judge_skip(fetch_offset..self.end())?;
                return Ok(Some(error.to_string()));
            }
            Err(error) => return Ok(Some(error.to_string())),
        };
        let Some(batches) = read.records.filter(|it| !it.records.is_empty()) else {
            let (committed, stable) = (read.high_watermark, read.last_stable_offset);
            let text = format!("nothing, with {committed} committed and {stable} stable");
            // Damage has to be an error, or a consumer would wait there without a word.
            let is_silent = fetch_offset < stable && self.may_withhold.contains(&fetch_offset);
            if is_silent && !self.unjudged.contains(&fetch_offset) {
                return Err(Failure(Violation::SkippedRecord, text));
            }
            return Ok(Some(text));
        };
        let aborted = read.aborted_transactions.map(|all| {
            AbortedTransactions::new(all.iter().map(|it| (it.producer_id, it.first_offset)))
        });
        self.judge_batches(fetch_offset, &batches.records, aborted)?;
        Ok(None)
    }

    /// Checks the `batches` that a reader gets at `offset`, and returns where it goes on.
    fn judge_batches(
        &self,
        mut offset: i64,
        batches: &Bytes,
        mut aborted: Option<AbortedTransactions>,
    ) -> Result<i64, Failure> {
        let mut previous_end = 0;
        for batch in Batches::new(batches) {
            let (header, batch) = batch.map_err(wrong_record)?;
            let (batch, base_offset) = (batches.slice_ref(batch), header.base_offset);
            if base_offset < std::mem::replace(&mut previous_end, header.next_offset()) {
                return Err(wrong_record(format!("{base_offset} is out of order")));
            }
            let fate = aborted.as_mut().map(|it| it.judge(&header, &batch));
            let fate = fate.transpose().map_err(wrong_record)?;
            for at in self.judge_batch(&header, &batch)? {
                let right = &self.records[at as usize];
                // Such a transaction may be aborted, but an aborted one must never pass for committed.
                let may_be_aborted =
                    || fate == Some(BatchFate::Aborted) && self.is_outcome_unjudged(right);
                if fate.is_some_and(|fate| fate != right.fate) && !may_be_aborted() {
                    let text = format!("{at} is {:?}, but passes for {fate:?}", right.fate);
                    return Err(Failure(Violation::WrongOutcome, text));
                }
                self.judge_skip(offset..at)?;
                offset = offset.max(at + 1);
            }
            self.judge_skip(offset..header.next_offset())?;
            offset = offset.max(header.next_offset());
        }
        Ok(offset)
    }

    /// Checks that the records of a batch are the acknowledged ones, and returns the offsets of those that are judged.
    fn judge_batch(&self, header: &BatchHeader, batch: &Bytes) -> Result<Vec<i64>, Failure> {
        let known = self.right_batches.get(&(header.base_offset, header.crc));
        if let Some((_, offsets)) = known.filter(|(right, _)| right == batch) {
            return Ok(offsets.clone());
        }
        verify_crc(batch).map_err(wrong_record)?;
        let (epoch, mut offsets) = (header.partition_leader_epoch, Vec::new());
        for record in decode_records(batch, DecompressLimits::default()).map_err(wrong_record)? {
            let record = record.map_err(wrong_record)?;
            let offset = record.offset;
            if self.unjudged.contains(&offset) {
                continue;
            }
            let right = self.at(offset);
            if !right.is_some_and(|it| it.record == record && it.leader_epoch == epoch) {
                let text = format!("{:?} at {offset} in epoch {epoch}", record.key);
                return Err(wrong_record(text));
            }
            offsets.push(offset);
        }
        Ok(offsets)
    }

    fn at(&self, offset: i64) -> Option<&Acknowledged> {
        self.records.get(usize::try_from(offset).ok()?)
    }

    /// Checks that a reader misses nothing if it gets no record at these `offsets`.
    fn judge_skip(&self, offsets: Range<i64>) -> Result<(), Failure> {
        let mut records = offsets.map_while(|offset| self.at(offset));
        match records.find(|it| self.is_needed(it)) {
            Some(it) => {
                let text = format!("{} is missing", it.record.offset);
                Err(Failure(Violation::SkippedRecord, text))
            }
            None => Ok(()),
        }
    }

    fn is_needed(&self, it: &Acknowledged) -> bool {
        !it.is_dispensable && !self.unjudged.contains(&it.record.offset)
    }

    /// Searches `replica` for the time of each record, for a time behind them all, and for the latest time.
    pub(crate) fn judge_searches(&self, replica: &Partition) -> Result<Refusal, Failure> {
        let needed = self.records.iter().filter(|it| self.is_needed(it));
        let latest = needed.map(|it| it.record.timestamp).max().unwrap_or(0);
        let times = self.records.iter().map(|it| it.record.timestamp);
        let queries = times.chain([latest + 1]).map(OffsetQuery::AtTimestamp);
        let mut refusal = None;
        for query in queries.chain([OffsetQuery::MaxTimestamp]) {
            refusal = refusal.or(self.judge_search(replica, query, latest)?);
        }
        Ok(refusal)
    }

    fn judge_search(
        &self,
        replica: &Partition,
        query: OffsetQuery,
        latest: i64,
    ) -> Result<Refusal, Failure> {
        let (time, looks_at_all) = match query {
            OffsetQuery::AtTimestamp(time) => (time, false),
            _ => (latest, true),
        };
        let matches = |it: &Acknowledged| it.record.timestamp >= time;
        let first = (self.records.iter()).find(|it| matches(it) && self.is_needed(it));
        let first = first.map_or(i64::MAX, |it| it.record.offset);
        let excepted = [&self.may_withhold, &self.unjudged];
        // Any batch before the answer could have had a later time.
        let may_refuse =
            (excepted.iter()).any(|it| !it.is_empty() && (looks_at_all || it.start <= first));
        let is_behind = replica.log().high_watermark() < self.end();
        let is_right = match replica.list_offset(query, ReadIsolation::HighWatermark, None, false) {
            Err(error) => return Ok((!may_refuse).then(|| format!("{query:?}: {error}"))),
            Ok(_) if looks_at_all && self.unjudged.end >= self.end() => Ok(()),
            // Clients ask only leaders, and so never hear of a follower's lag.
            Ok(_) if is_behind && !replica.view().is_leader() => {
                return Ok(Some(format!("{query:?}: the follower is behind")));
            }
            Ok(None) if first == i64::MAX => Ok(()),
            Ok(None) => Err(None),
            Ok(Some(found)) => {
                let is_it =
                    |it: &Acknowledged| matches(it) && it.record.timestamp == found.timestamp;
                let exists = self.at(found.offset).is_some_and(is_it);
                let exists = exists || self.unjudged.contains(&found.offset);
                // A record that compaction may remove can be later than all others.
                let is_first = found.offset <= first || (looks_at_all && found.timestamp > latest);
                (exists && is_first).then_some(()).ok_or(Some(found))
            }
        };
        is_right.map(|()| None).map_err(|found| {
            let text = format!("{query:?} finds {found:?}, not offset {first}");
            Failure(Violation::WrongSearch, text)
        })
    }

    /// Checks an `offset` that a leader gives out as the end of the log.
    pub(crate) fn judge_end(&self, offset: i64) -> Result<(), Failure> {
        let end = self.end();
        if offset == end || (self.unjudged.start <= offset && self.unjudged.end >= end) {
            return Ok(());
        }
        let text = format!("the log ends at {offset}, not at {end}");
        Err(Failure(Violation::WrongEnd, text))
    }
}

fn wrong_record(what: impl ToString) -> Failure {
    Failure(Violation::WrongRecord, what.to_string())
}
