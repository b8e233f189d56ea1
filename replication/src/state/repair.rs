//! What a replica does about damage in its log. It tries three remedies, in this order:
//!
//! | remedy | when | decided by |
//! |---|---|---|
//! | patch the offsets with the batches of any replica | they fit | `Patch` |
//! | copy the whole log again | only a replica that has compacted differently has them | `Attempt` |
//! | let an operator give them up | no replica has them | [`Copies`] |
//!
//! Two cases need none: damage among deleted records is removed, and batches that contradict only the log's leader
//! epochs are believed if no replica has others.
//!
//! Each replica compacts on its own, so two sound replicas can have different batches at the same offsets.

use std::collections::VecDeque;
use std::ops::Range;

use highwater_storage::BrokerId;
use highwater_storage::log::{Damage, PatchSource};
use highwater_storage::record_batch::{Batches, verify_crc};

use super::removals::LeaderRemovals;

/// Damage in a log that was never compacted is repaired in parts of about this size.
const PART_BYTES: usize = 16 << 20;
const FIRST_PAUSE_MS: u64 = 100;
const LONGEST_PAUSE_MS: u64 = 10_000;
/// A replica that is catching up, or has just started, may yet get a copy. This takes about three seconds.
const TRIES_BEFORE_NO_COPY: u32 = 5;

/// What the other replicas have of damaged batches. Of the answers of several replicas, the greatest counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum Copies {
    #[error("no replica has a sound copy")]
    None,
    #[error(
        "broker {0} lacks the first of them too, but has later ones, so its damage has to be given up first"
    )]
    Later(BrokerId),
    #[default]
    #[error("the other replicas are being asked for a copy")]
    Unknown,
    #[error(
        "broker {0} may have a sound copy, but does not answer, or is copying the log again. If it is gone for good, reassign the partition without it"
    )]
    Silent(BrokerId),
    #[error(
        "broker {0} has a sound copy, but has compacted it differently. This replica copies the log again once it or that broker leads, and that broker is in sync and can read all of its log"
    )]
    Differing(BrokerId),
    /// As `Differing`, on a replica that can read all of its log, and that leads or could take over from this one.
    #[error(
        "broker {0} has a sound copy, but has compacted it differently. This replica copies the log again as its follower, if its disk has room"
    )]
    WholeLog(BrokerId),
}

impl Copies {
    /// Whether a consumer waits at `damage`, in a partition of so many `replicas`: another replica may have a sound
    /// copy, or it may turn out to be no damage.
    pub(crate) fn is_worth_waiting(self, damage: &Damage, replicas: usize) -> bool {
        (replicas > 1 || damage.may_be_sound) && !matches!(self, Self::None | Self::Later(_))
    }

    /// Whether an operator may give the damage up, in a partition of so many `replicas`.
    pub(crate) fn allows_giving_up(self, replicas: usize) -> bool {
        self == Self::None || replicas <= 1
    }
}

/// What an [`Attempt`] does next. It is over if a step repairs the damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RepairStep {
    /// Remove the damage without a copy. Its records are deleted, but it would stop compaction.
    Remove,
    /// Fetch a [`Patch`] from this replica; then [`Attempt::on_no_patch`].
    PatchFrom(BrokerId),
    /// No replica has other batches, so believe those that contradict only the log's leader epochs.
    Believe,
    /// Find out whether this replica can read all that is committed; if so, [`Attempt::on_readable`]. A new copy takes
    /// this log's sound batches away from its source, which may need some.
    CheckReadable(BrokerId),
    /// Remember what the others have, and try again later.
    End(Copies),
}

/// The other replicas of a partition.
#[derive(Debug, Default)]
pub(crate) struct Peers {
    others: VecDeque<BrokerId>,
    /// Those from which the log could be copied anew: the leader, or for the leader its in-sync followers.
    sources: Vec<BrokerId>,
}

impl Peers {
    pub(crate) fn of(
        local: BrokerId,
        replicas: &[BrokerId],
        leader: Option<BrokerId>,
        isr: &[BrokerId],
    ) -> Self {
        Self {
            others: replicas.iter().copied().filter(|id| *id != local).collect(),
            sources: match leader {
                Some(leader) if leader == local => isr.to_vec(),
                leader => Vec::from_iter(leader),
            },
        }
    }
}

/// One attempt to repair one damage.
#[derive(Debug)]
pub(crate) struct Attempt {
    is_deleted: bool,
    /// Those that are left to ask.
    peers: Peers,
    tries: Tries,
    /// What the last attempt has found.
    before: Copies,
    copies: Copies,
    has_believed: bool,
    /// The sources with a sound copy that does not fit, which are left to check.
    differing: Vec<BrokerId>,
}

impl Attempt {
    /// An attempt at `damage` in a log that starts at `log_start_offset`. The earlier `tries` have found `before`.
    pub(crate) fn new(
        damage: &Damage,
        log_start_offset: i64,
        peers: Peers,
        tries: Tries,
        before: Copies,
    ) -> Self {
        let may_get_copy = !peers.others.is_empty() && !tries.are_enough();
        Self {
            is_deleted: damage.offsets.end <= log_start_offset,
            peers,
            tries,
            before,
            copies: if may_get_copy {
                Copies::Unknown
            } else {
                Copies::None
            },
            has_believed: false,
            differing: Vec::new(),
        }
    }

    pub(crate) fn next_step(&mut self) -> RepairStep {
        if self.is_deleted {
            return RepairStep::Remove;
        }
        if let Some(broker) = self.peers.others.pop_front() {
            return RepairStep::PatchFrom(broker);
        }
        if self.copies == Copies::None && !std::mem::replace(&mut self.has_believed, true) {
            return RepairStep::Believe;
        }
        // The controller may refuse the successor that was named, so all get their turn.
        let has_had_turn = |id| self.tries.are_enough() && Copies::WholeLog(id) <= self.before;
        let next = (self.differing.iter().copied()).min_by_key(|id| (has_had_turn(*id), *id));
        self.differing.retain(|id| Some(*id) != next);
        next.map_or(RepairStep::End(self.copies), RepairStep::CheckReadable)
    }

    /// A replica had nothing that fits, but has `copies`.
    pub(crate) fn on_no_patch(&mut self, copies: Copies) {
        if let Copies::Differing(broker) = copies
            && self.peers.sources.contains(&broker)
        {
            self.differing.push(broker);
        }
        self.copies = self.copies.max(copies);
    }

    pub(crate) fn on_readable(&mut self, broker: BrokerId) {
        self.copies = Copies::WholeLog(broker);
        self.differing.clear();
    }

    /// Whether its end is news for an operator.
    pub(crate) fn is_worth_logging(&self) -> bool {
        use std::mem::discriminant;
        discriminant(&self.copies) != discriminant(&self.before) && self.copies != Copies::Unknown
    }

    /// Whether the follower has to ask its leader anew, to begin the whole copy. Later attempts repeat that, since the
    /// disk may have had no room for it.
    pub(crate) fn needs_refetch(&self) -> bool {
        matches!(self.copies, Copies::WholeLog(_))
            && (self.copies != self.before || self.tries.are_enough())
    }
}

/// The batches that another replica has at damaged offsets, while they are fetched.
#[derive(Debug)]
pub(crate) struct Patch {
    /// The offsets that are left to fetch.
    missing: Range<i64>,
    own: Option<Compacted>,
    batches: Vec<u8>,
    /// `None` before the first response.
    source: Option<PatchSource>,
    /// What the last response has said about compaction.
    told: Option<LeaderRemovals>,
    is_stuck: bool,
}

/// What a [`Patch`] is good for.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fetched {
    /// Try these batches. If they do not fit, the replica counts as having these copies.
    Batches(Vec<u8>, PatchSource, Copies),
    Useless,
    /// The replica cannot read the first of these offsets either, but may have later ones.
    Unreadable(Range<i64>),
}

impl Patch {
    /// `own` is `None` for a log that was never compacted.
    pub(crate) fn new(offsets: &Range<i64>, log_start_offset: i64, own: Option<Compacted>) -> Self {
        Self {
            missing: offsets.start.max(log_start_offset)..offsets.end,
            own,
            batches: Vec::new(),
            source: None,
            told: None,
            is_stuck: false,
        }
    }

    /// Where to fetch next; `None` when the patch is as complete as it gets.
    pub(crate) fn next_offset(&self) -> Option<i64> {
        let is_compacted = self.own.is_some() || self.told.is_some();
        let has_room = is_compacted || self.batches.len() < PART_BYTES;
        (has_room && !self.is_stuck && !self.missing.is_empty()).then_some(self.missing.start)
    }

    pub(crate) fn on_response(&mut self, records: &[u8], told: Option<LeaderRemovals>) {
        let now = patch_source(self.own, told, self.missing.end);
        let is_same = self.source.is_none_or(|it| it == now);
        self.source = Some(if is_same { now } else { PatchSource::Unknown });
        self.told = told;
        let before = self.missing.start;
        for (header, batch) in Batches::new(records).map_while(Result::ok) {
            if header.base_offset < self.missing.end {
                self.batches.extend_from_slice(batch);
            }
            self.missing.start = self.missing.start.max(header.next_offset());
        }
        self.is_stuck = self.missing.start == before;
    }

    /// What the log has to note about its compaction before it takes this patch, if anything.
    pub(crate) fn inherited(&self) -> Option<LeaderRemovals> {
        (self.told).filter(|_| self.source == Some(PatchSource::CompactedAlike))
    }

    /// The log cannot lack what the other has [removed](Self::inherited).
    pub(crate) fn on_not_inherited(&mut self) {
        self.source = Some(PatchSource::Unknown);
    }

    /// Judges what `broker` has sent.
    pub(crate) fn finish(self, broker: BrokerId) -> Fetched {
        let is_part = !self.missing.is_empty();
        let is_sound =
            |batches| Batches::new(batches).all(|it| it.is_ok_and(|it| verify_crc(it.1).is_ok()));
        let (source, otherwise) = match self.source {
            None => return Fetched::Unreadable(self.missing),
            Some(PatchSource::CompactedAlike) if is_part => {
                (PatchSource::CompactedPart, Copies::None)
            }
            // A part that happens to have the size of the whole must not pass for it.
            Some(PatchSource::Unknown) if is_part => return Fetched::Useless,
            Some(PatchSource::Unknown) if is_sound(&self.batches) => {
                (PatchSource::Unknown, Copies::Differing(broker))
            }
            Some(source) => (source, Copies::None),
        };
        Fetched::Batches(self.batches, source, otherwise)
    }
}

/// How far a log is compacted.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Compacted {
    /// The records below have displaced all earlier ones of their keys.
    pub(crate) cleaner_offset: i64,
    /// No tombstone or marker is missing from here on.
    pub(crate) removed_end: i64,
}

/// How the log of a replica that tells `other` of its removals relates to this one, up to `end_offset`. `None` stands
/// for a log that was never compacted, and also for any log of Apache Kafka.
fn patch_source(
    own: Option<Compacted>,
    other: Option<LeaderRemovals>,
    end_offset: i64,
) -> PatchSource {
    let (own, other) = match (own, other) {
        (None, None) => return PatchSource::Uncompacted,
        (own, Some(other)) => (own.unwrap_or_default(), other),
        (Some(_), None) => return PatchSource::Unknown,
    };
    // Otherwise the copy could bring back an aborted record, or one whose tombstone this log has removed.
    let has_nothing_more =
        other.cleaner_offset >= own.cleaner_offset.min(end_offset).max(own.removed_end);
    // Otherwise it could lack the tombstone for a record that this log still has.
    let lacks_nothing = own.cleaner_offset >= other.removed_end.min(end_offset);
    if has_nothing_more && lacks_nothing {
        PatchSource::CompactedAlike
    } else {
        PatchSource::Unknown
    }
}

/// The attempts in a row that have left the damage of a log as it was.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Tries(u32);

impl Tries {
    /// Counts another one, and returns the pause before the next.
    pub(crate) fn on_failure(&mut self) -> u64 {
        let pause_ms = FIRST_PAUSE_MS << self.0.min(16);
        self.0 = self.0.saturating_add(1);
        pause_ms.min(LONGEST_PAUSE_MS)
    }

    /// Whether replicas that answer without a sound copy have had the time to get one.
    fn are_enough(self) -> bool {
        self.0 >= TRIES_BEFORE_NO_COPY
    }
}

#[cfg(test)]
mod tests {
    use highwater_storage::record_batch::RecordBatchBuilder;

    use super::RepairStep::{Believe, CheckReadable, End, PatchFrom, Remove};
    use super::*;

    const ALL: [BrokerId; 3] = [BrokerId(1), BrokerId(2), BrokerId(3)];
    const ENOUGH: Tries = Tries(TRIES_BEFORE_NO_COPY);

    fn damage() -> Damage {
        Damage {
            offsets: 5..8,
            ..Damage::default()
        }
    }

    /// The steps of broker 1, if each other replica has `copies` and can read its log.
    fn steps(
        leader: BrokerId,
        tries: Tries,
        before: Copies,
        copies: fn(BrokerId) -> Copies,
    ) -> Vec<RepairStep> {
        let peers = Peers::of(ALL[0], &ALL, Some(leader), &ALL);
        let (mut attempt, mut steps) =
            (Attempt::new(&damage(), 0, peers, tries, before), Vec::new());
        while !matches!(steps.last(), Some(End(_))) {
            let step = attempt.next_step();
            match step {
                PatchFrom(broker) => attempt.on_no_patch(copies(broker)),
                CheckReadable(broker) => attempt.on_readable(broker),
                Remove | Believe | End(_) => {}
            }
            steps.push(step);
        }
        assert_eq!(steps[..2], [PatchFrom(ALL[1]), PatchFrom(ALL[2])]);
        steps.split_off(2)
    }

    #[test]
    fn there_is_no_copy_only_if_all_have_said_so_for_a_while() {
        let end = |tries, copies| steps(ALL[0], tries, Copies::Unknown, copies);
        assert_eq!(end(Tries(0), |_| Copies::None), [End(Copies::Unknown)]);
        assert_eq!(end(ENOUGH, |_| Copies::None), [Believe, End(Copies::None)]);
        assert_eq!(end(ENOUGH, Copies::Silent), [End(Copies::Silent(ALL[2]))]);
    }

    #[test]
    fn a_whole_copy_comes_from_the_leader_or_from_each_of_its_followers_in_turn() {
        let [own, second, third] = ALL;
        for (leader, tries, before, source) in [
            (third, Tries(0), Copies::Unknown, third),
            (own, Tries(0), Copies::WholeLog(second), second),
            (own, ENOUGH, Copies::WholeLog(second), third),
            (own, ENOUGH, Copies::WholeLog(third), second),
        ] {
            let expected = [CheckReadable(source), End(Copies::WholeLog(source))];
            assert_eq!(steps(leader, tries, before, Copies::Differing), expected);
        }
    }

    #[test]
    fn damage_among_deleted_records_needs_no_copy() {
        let first = |start| {
            Attempt::new(&damage(), start, Peers::default(), ENOUGH, Copies::None).next_step()
        };
        assert_eq!([first(7), first(8)], [Believe, Remove]);
    }

    #[test]
    fn a_part_counts_only_if_the_other_log_is_known_to_be_alike() {
        let mut batch = RecordBatchBuilder::new().base_offset(5);
        batch.append(0, None, None);
        let batch = batch.build().unwrap().to_vec();
        let (compacted, broker) = (Some(Compacted::default()), ALL[1]);
        let tried = |source, copies| Fetched::Batches(batch.clone(), source, copies);
        for (end, own, told, expected) in [
            (8, None, None, tried(PatchSource::Uncompacted, Copies::None)),
            (
                8,
                compacted,
                Some(LeaderRemovals::NONE),
                tried(PatchSource::CompactedPart, Copies::None),
            ),
            (8, compacted, None, Fetched::Useless),
            (
                6,
                compacted,
                None,
                tried(PatchSource::Unknown, Copies::Differing(broker)),
            ),
        ] {
            let mut patch = Patch::new(&(0..end), 5, own);
            assert_eq!(patch.next_offset(), Some(5));
            patch.on_response(&batch, told);
            assert_eq!(patch.next_offset(), (end > 6).then_some(6));
            assert_eq!(patch.finish(broker), expected);
        }
    }

    #[test]
    fn a_compacted_copy_stands_in_only_if_no_record_comes_back_and_no_tombstone_is_missed() {
        for (own, other, expected) in [
            ((0, 0), (0, 0), PatchSource::CompactedAlike),
            ((0, 0), (500, 0), PatchSource::CompactedAlike),
            ((500, 0), (100, 0), PatchSource::CompactedAlike),
            ((500, 300), (400, 400), PatchSource::CompactedAlike),
            ((500, 0), (99, 0), PatchSource::Unknown),
            ((500, 300), (299, 0), PatchSource::Unknown),
            ((50, 0), (500, 60), PatchSource::Unknown),
        ] {
            let (cleaner_offset, removed_end) = own;
            let told = LeaderRemovals {
                cleaner_offset: other.0,
                removed_end: other.1,
                ..LeaderRemovals::NONE
            };
            let compacted = Some(Compacted {
                cleaner_offset,
                removed_end,
            });
            assert_eq!(
                patch_source(compacted, Some(told), 100),
                expected,
                "{own:?} {other:?}"
            );
            assert_eq!(patch_source(compacted, None, 100), PatchSource::Unknown);
            if own == (0, 0) {
                assert_eq!(patch_source(None, Some(told), 100), expected);
            }
        }
    }
}
