//! One pass over the partitions of a fetch: reads each, and decides whether that is enough to answer.

use std::fmt;
use std::sync::Arc;

use highwater_error_code::ErrorCode;
use highwater_host::clock;
use highwater_host::system::MIN_SENDFILE_BYTES;
use highwater_replication::runtime::error::PartitionError;
use highwater_replication::runtime::partition::{FollowerRead, Partition};
use highwater_replication::runtime::read::{PartitionRead, PartitionReadRequest, ReadIsolation};
use highwater_replication::state::replica_progress::FollowerFetch;
use highwater_storage::{BrokerEpoch, BrokerId};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::at_end::{AtEnd, partitions_of, replicas_of};
use super::authorization::Denials;
use crate::api::current_leader::means_another_leader;
use crate::api::partitions::{self, leader_epoch};
use crate::blocking_jobs::read_ahead;
use crate::fetch_session::{FetchTarget, PartitionKey, PartitionResult, TopicRef};
use crate::part::RecordsPart;

/// A response above this size triggers no read-ahead. It keeps the disk busy by itself, and its consumer may have so
/// many partitions that the page cache could not hold a few such fetches.
const MAX_BYTES_FOR_READ_AHEAD: usize = 16 << 20;

/// The consumer or follower that sent a fetch.
#[derive(Debug, Clone)]
pub(super) struct Reader {
    /// The follower's broker id and broker epoch; `None` for a consumer.
    pub follower: Option<(BrokerId, BrokerEpoch)>,
    /// When the follower's previous fetch on this connection was answered, by the clock of the replicas.
    pub answered_ms: Option<i64>,
    /// Whether a partition's limit of 0 bytes says that the follower cannot append to it.
    pub reports_blocked: bool,
    /// The offset up to which the reader may see records.
    pub isolation: ReadIsolation,
    /// Whether only a leader may serve the reader: fetching from followers needs v11.
    pub leader_only: bool,
    /// Whether the reader is a tool that inspects this very replica, in sync or not.
    pub is_debugging: bool,
    /// Whether a consumer's fetch leaves notes, moves cursors and counts when it is refused. A node's own does not.
    pub is_observed: bool,
    /// The consumer's rack; empty when it names none.
    pub rack: StrBytes,
}

impl fmt::Display for Reader {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.follower {
            Some((replica, epoch)) => write!(f, "replica {replica} in broker epoch {epoch}"),
            None => f.write_str("a consumer"),
        }
    }
}

/// Which pass over a fetch this is. Only the first pass of a follower's fetch updates the leader's record of that
/// follower's progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pass {
    First,
    /// A later pass: after the fetch was parked or, with `may_wait`, on a thread that may wait for the disk.
    Again {
        may_wait: bool,
    },
}

/// The size limits of a whole fetch.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Answer when there is at least this much to read, even if less fits into the response.
    pub min_bytes: usize,
    /// Stop when there is this much; the first batch is returned whatever its size.
    pub max_bytes: usize,
}

/// The result of reading one target.
#[derive(Debug)]
pub(super) struct Entry {
    pub key: PartitionKey,
    pub fetch_offset: i64,
    /// The partition, if this broker hosts it and the reader may see it.
    pub partition: Option<Arc<Partition>>,
    pub outcome: Result<PartitionRead, ReadFailure>,
    /// Whether the partition has more to read, but earlier ones had left less room than its own limit. It then keeps
    /// its place in the session, or it could get only such remainders for ever.
    is_cut_short: bool,
}

#[derive(Debug)]
pub(super) struct ReadFailure {
    pub error: ResponseError,
    /// Whether the whole fetch is answered at once. An unknown or forbidden partition does not cause that, since the
    /// other partitions may still get data.
    pub ends_wait: bool,
}

/// The results of one pass, in the order of the targets.
#[derive(Debug, Default)]
pub(super) struct Evaluation {
    pub entries: Vec<Entry>,
    /// The targets that did not have to be read. They have no entries.
    pub at_end: AtEnd,
    /// The bytes of records in all entries.
    bytes: usize,
    /// The bytes of readable records that did not fit. They are counted only until `min_bytes` is reached.
    bytes_left_out: usize,
    /// Whether some entry calls for an answer at once, however few bytes there are.
    ends_wait: bool,
    /// Whether any partition is hosted here: with none there is nothing to wait for.
    any_known: bool,
    is_cold: bool,
}

impl Evaluation {
    /// The bytes of records in all entries.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether the fetch should stop waiting: there are `min_bytes` to read, an entry calls for an answer at once,
    /// records must be read from disk, or no partition is hosted here.
    pub(super) fn is_due(&self, limits: &Limits) -> bool {
        let readable = self.bytes.saturating_add(self.bytes_left_out);
        self.ends_wait || self.is_cold || !self.any_known || readable >= limits.min_bytes
    }

    /// Records that the fetch's session also has idle partitions: ones that are hosted here but were not read, because
    /// they have not changed. The fetch may then wait for them, even if it has read no hosted partition.
    pub(super) fn count_idle(&mut self) {
        self.any_known = true;
    }

    /// Whether records were left out because they are not in the page cache.
    pub(super) fn is_cold(&self) -> bool {
        self.is_cold
    }

    /// Brings all records into memory; waits for the disk. A partition whose records cannot be
    /// read gets an error in their place, and its log goes offline if the file has failed as a whole.
    pub(super) fn prefault(&mut self) {
        for entry in &mut self.entries {
            if let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome)
                && let Some(records) = &read.records
                && let Err(error) = records.prefault()
            {
                tracing::error!(topic_partition = %partition.topic_partition(), %error, "records cannot be read from \
                     the log for a fetch request");
                partition.log().fail_if_unreadable();
                entry.outcome = Err(ReadFailure {
                    error: ResponseError::KafkaStorageError,
                    ends_wait: true,
                });
            }
        }
    }

    /// Starts loading the records that follow those of this fetch into the page cache, in the background, so that the
    /// next fetch finds them there.
    pub(super) fn start_read_ahead(&self) {
        if !(MIN_SENDFILE_BYTES..=MAX_BYTES_FOR_READ_AHEAD).contains(&self.bytes) {
            return;
        }
        let jobs = self.entries.iter().filter_map(|entry| {
            let records = entry.outcome.as_ref().ok()?.records.as_ref()?;
            entry.partition.as_ref()?.log().next_read_ahead(records)
        });
        read_ahead(jobs.collect());
    }

    /// Adds the entries to their partitions' traffic metrics, as sent to a follower or else to a consumer.
    pub(super) fn count_as_sent(&self, part: &RecordsPart, to_follower: bool) {
        if !self.at_end.is_empty() {
            let hosted = part.replicas.hosted_replicas();
            for stretch in self.at_end.stretches() {
                let replicas = replicas_of(&hosted, stretch.topic);
                let mut partitions = stretch.partitions.iter();
                // The partitions of a topic share their counters.
                if let Some(partition) = partitions.find_map(|each| replicas.usable(each.index)) {
                    (partition.traffic().fetches).add(stretch.partitions.len() as u64);
                }
            }
        }
        for entry in &self.entries {
            let Some(partition) = &entry.partition else {
                continue;
            };
            let traffic = partition.traffic();
            match &entry.outcome {
                Ok(read) if to_follower => partition.on_sent_to_follower(read),
                Ok(read) => traffic.bytes_out.add(read.records_bytes() as u64),
                // No failure: client and broker disagree for a moment at each change of the leader.
                Err(ReadFailure { error, .. })
                    if means_another_leader(error.code())
                        || *error == ResponseError::UnknownLeaderEpoch =>
                {
                    continue;
                }
                Err(_) => traffic.failed_fetches.add(1),
            }
            traffic.fetches.add(1);
        }
    }

    /// For each partition that was read, in order: its offsets and whether it has records or an error. The fetch
    /// session decides by them what an incremental response may leave out.
    pub(super) fn results(&self) -> Vec<(PartitionKey, PartitionResult)> {
        self.entries
            .iter()
            .map(|entry| (entry.key.clone(), entry.result()))
            .collect()
    }

    /// Counts what the latest entry has left unread of its partition, from `fetch_offset` up to `end_offset`, unless
    /// the fetch is due anyway. Nothing counts for a response that is still empty: only a replication throttle keeps
    /// its first batch out, and answering would make the follower ask again at once.
    fn count_left_out(&mut self, fetch_offset: i64, end_offset: i64, limits: &Limits) {
        if self.bytes > 0
            && !self.is_due(limits)
            && let Some(entry) = self.entries.last()
            && let (Some(partition), Ok(read)) = (&entry.partition, &entry.outcome)
            && read.next_offset(fetch_offset) < end_offset
        {
            match partition.bytes_between(fetch_offset, end_offset) {
                Some(bytes) => self.bytes_left_out += bytes.saturating_sub(read.records_bytes()),
                None => self.ends_wait = true,
            }
        }
    }

    /// Appends `entry`, and updates the totals that decide whether the fetch is due.
    fn add(&mut self, entry: Entry) {
        match &entry.outcome {
            Ok(read) => {
                self.any_known = true;
                self.is_cold |= read.is_cold;
                self.bytes += read.records_bytes();
                self.ends_wait |=
                    read.diverging_epoch.is_some() || read.preferred_read_replica.is_some();
            }
            Err(failure) => {
                self.ends_wait |= failure.ends_wait;
            }
        }
        self.entries.push(entry);
    }
}

impl Entry {
    /// This partition's offsets, and whether it has records or something else that must be sent, such as an error. The
    /// fetch session decides by them whether an incremental response may leave it out.
    fn result(&self) -> PartitionResult {
        match &self.outcome {
            Ok(read) => PartitionResult {
                high_watermark: read.high_watermark,
                log_start_offset: read.log_start_offset,
                has_records: read.records_bytes() > 0 && !self.is_cut_short,
                must_send: read.records_bytes() > 0
                    || read.diverging_epoch.is_some()
                    || read.preferred_read_replica.is_some(),
                is_error: false,
            },
            Err(_) => PartitionResult {
                high_watermark: -1,
                log_start_offset: -1,
                has_records: false,
                must_send: true,
                is_error: true,
            },
        }
    }
}

/// Reads all `targets` in order, within the byte limits. Once the limit is reached, the remaining targets report only
/// their offsets and errors. Unless `pass` may wait for the disk, records that are not in the page cache are left out,
/// and the evaluation is marked as cold. With `may_skip_at_end`, targets without committed records to read get no entry.
pub(super) fn evaluate(
    part: &RecordsPart,
    reader: &Reader,
    limits: &Limits,
    targets: &[FetchTarget],
    denials: &Denials,
    pass: Pass,
    may_skip_at_end: bool,
) -> Evaluation {
    let mut evaluation = Evaluation::default();
    let hosted = may_skip_at_end.then(|| part.replicas.hosted_replicas());
    let usable = (hosted.as_ref()).map(|hosted| partitions_of(hosted, targets));
    let usable = usable.as_deref().unwrap_or_default();
    if !may_skip_at_end {
        evaluation.entries.reserve_exact(targets.len());
    }
    for (position, target) in targets.iter().enumerate() {
        let (entries_before, targets_left) = (evaluation.entries.len(), targets.len() - position);
        let usable = usable.get(position).copied().flatten();
        if let Some(partition) = usable
            && denials.get(position).is_none()
            && (evaluation.at_end).try_add(target, partition, entries_before, targets_left)
        {
            evaluation.any_known = true;
            continue;
        }
        let own_limit = (usize::try_from(target.max_bytes).unwrap_or(0)).min(limits.max_bytes);
        let max_bytes = own_limit.min(limits.max_bytes.saturating_sub(evaluation.bytes));
        let request = PartitionReadRequest {
            fetch_offset: target.fetch_offset,
            max_bytes,
            // The first batch of the response may exceed every limit, so that a consumer always makes progress.
            at_least_one_batch: evaluation.bytes == 0,
            current_leader_epoch: leader_epoch(target.current_leader_epoch),
            last_fetched_epoch: leader_epoch(target.last_fetched_epoch),
            isolation: reader.isolation,
            leader_only: reader.leader_only,
            may_wait: pass == Pass::Again { may_wait: true },
        };
        let found = match denials.get(position) {
            Some(error) => Err(ReadFailure {
                error,
                ends_wait: false,
            }),
            None => usable.cloned().map_or_else(|| find(part, target), Ok),
        };
        // Taken before the read, so that records which arrive meanwhile do not look as if they had not fitted.
        let end_offset = (found.as_ref().ok())
            .filter(|_| limits.min_bytes > 1 || max_bytes < own_limit)
            .map(|partition| partition.upper_bound(reader.isolation));
        let (partition, outcome) = match found {
            Err(failure) => (None, Err(failure)),
            Ok(partition) => {
                let outcome = read(part, &partition, reader, target, request, pass);
                (Some(partition), outcome)
            }
        };
        let is_cut_short = max_bytes < own_limit
            && (outcome.as_ref().ok().zip(end_offset))
                .is_some_and(|(read, end)| read.next_offset(target.fetch_offset) < end);
        evaluation.add(Entry {
            key: target.key.clone(),
            fetch_offset: target.fetch_offset,
            partition,
            outcome,
            is_cut_short,
        });
        if let Some(end_offset) = end_offset {
            evaluation.count_left_out(target.fetch_offset, end_offset, limits);
        }
    }
    evaluation
}

/// Reads one partition for a consumer or a follower. The first read of a follower's fetch also tells the leader how far
/// that follower is; later ones, after a wait, do not. An error makes the fetch answer at once, and is counted in the
/// metrics if it is about replication.
fn read(
    part: &RecordsPart,
    partition: &Arc<Partition>,
    reader: &Reader,
    target: &FetchTarget,
    request: PartitionReadRequest,
    pass: Pass,
) -> Result<PartitionRead, ReadFailure> {
    let read = match reader.follower {
        None if reader.is_debugging => partition.inspect(request),
        None => match partition.read_or_send_to_leader(request, &reader.rack) {
            // A node that reads for itself would take an empty response for the end of the records.
            Err(PartitionError::BeingRepaired(_)) if reader.is_observed => {
                Ok(partition.withheld(request.isolation))
            }
            read => read,
        },
        Some((replica, broker_epoch)) => {
            let fetch = FollowerFetch {
                replica,
                broker_epoch,
                fetch_offset: target.fetch_offset,
                synced_offset: target.synced_offset,
                log_start_offset: target.log_start_offset,
                can_append: !reader.reports_blocked || target.max_bytes != 0,
            };
            let follower = FollowerRead {
                fetch,
                is_first_look: pass == Pass::First,
                answered_ms: reader.answered_ms,
            };
            partition.read_for_follower(request, follower)
        }
    };
    read.map_err(|error| {
        if reader.is_observed {
            let topic_partition = partition.topic_partition();
            part.refusals
                .on_partition_error(&error, topic_partition, reader, clock::now_ms());
        }
        ReadFailure {
            error: error.error_code(),
            ends_wait: true,
        }
    })
}

/// Looks up the hosted partition that `target` names. Fails with `INCONSISTENT_TOPIC_ID` if the session's topic was
/// deleted and another created under its name.
pub(super) fn find(
    part: &RecordsPart,
    target: &FetchTarget,
) -> Result<Arc<Partition>, ReadFailure> {
    let index = target.key.partition;
    let found = match (&target.key.topic, &target.topic_name) {
        (TopicRef::Name(name), _) => partitions::by_name(part, name, index),
        (TopicRef::Id(id), None) => partitions::by_id(part, *id, index),
        (TopicRef::Id(id), Some(name)) => {
            match partitions::by_name(part, name, index) {
                // The session's topic id belongs to a deleted topic of the same name.
                Ok(partition) if partition.topic_id().0 != *id => {
                    let error = ResponseError::InconsistentTopicId;
                    return Err(ReadFailure {
                        error,
                        ends_wait: true,
                    });
                }
                other => other,
            }
        }
    };
    found.map_err(|error| {
        let unknown = matches!(
            error,
            ResponseError::UnknownTopicOrPartition | ResponseError::UnknownTopicId
        );
        ReadFailure {
            error,
            ends_wait: !unknown,
        }
    })
}
