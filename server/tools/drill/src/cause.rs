//! Derives the cause of a failure from the requests of its run. Without evidence, there is none.

use crate::requests::{Commit, FaultKind, Log, Request};
use crate::verdict::{Comparison, Guarantee, Verdict};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    NoAcks,
    LeaderAck,
    CommitBeforeAck,
    CommitBeforeStore,
    RefusalIgnored,
    WriteForgotten,
    NoRewind,
    StartAtEnd,
    Replayed,
    Resent,
    Overtaken,
}

impl Cause {
    /// What has happened, and the remedy.
    pub(crate) fn advice(self) -> (&'static str, &'static str) {
        match self {
            Self::NoAcks => (
                "The producer has acks=0, so it never learns that a write has failed.",
                "Set acks=all.",
            ),
            Self::LeaderAck => (
                "The producer has acks=1, so a write counts as done before a follower has it.",
                "Set acks=all.",
            ),
            Self::CommitBeforeAck => (
                "Offsets were committed before their output was acknowledged, as by auto-commit or by closing the consumer.",
                "Commit or store an offset only after the acknowledgement, also in a rebalance and at shutdown.",
            ),
            Self::CommitBeforeStore => (
                "Offsets were committed before their records were stored, as by auto-commit or by closing the consumer.",
                "Commit or store an offset only after its record is stored, also in a rebalance and at shutdown.",
            ),
            Self::RefusalIgnored => (
                "The broker refused a write, and the application never repeated it. flush() also returns after a failure.",
                "Leave retries on, and check every delivery. After a failure, send the record again, or exit without a commit.",
            ),
            Self::WriteForgotten => (
                "A write was never acknowledged, and the application did not repeat it.",
                "Count a record as sent only after its acknowledgement.",
            ),
            Self::NoRewind => (
                "After a transaction was aborted, the application read on without fetching its input again.",
                "After an abort, exit, or seek back to the committed offsets, or to the beginning if there are none.",
            ),
            Self::StartAtEnd => (
                "The consumer found no committed offset, and started at the end of the partition.",
                "Set auto.offset.reset=earliest.",
            ),
            Self::Replayed => (
                "The application fetched records again whose result it had written, but whose offsets were not committed.",
                "Write the result and the offsets in one transaction, or store the result by a unique key.",
            ),
            Self::Resent => (
                "A write was sent again although the broker had it.",
                "Set enable.idempotence=true, and leave retries to the producer.",
            ),
            Self::Overtaken => (
                "A later write overtook one that had failed.",
                "Set enable.idempotence=true, and replay from a failed write on instead of sending only that one again.",
            ),
        }
    }
}

/// What a run has shown, up to its verdict.
pub(crate) struct History<'a> {
    pub(crate) log: &'a Log,
    /// The ids of the last request before the fault, and of the last one before the drill's final restart.
    pub(crate) mark: u64,
    pub(crate) end: u64,
    pub(crate) outputs: &'a [String],
    /// Whether the application writes one record for each that it reads.
    pub(crate) is_one_to_one: bool,
    pub(crate) has_lost_leader: bool,
}

impl History<'_> {
    pub(crate) fn cause(
        &self,
        verdict: Verdict,
        guarantee: Guarantee,
        found: &Comparison,
    ) -> Option<Cause> {
        let is_unanswered = |write: &Request| write.id > self.mark && !write.answered;
        match verdict {
            Verdict::Lost | Verdict::CheckFailed if self.has_started_at_end() => {
                Some(Cause::StartAtEnd)
            }
            Verdict::Lost => self.cause_of_loss(found),
            Verdict::CheckFailed => self.cause_of_wrong_result(guarantee),
            Verdict::Doubled if self.has_rewound(self.mark) => Some(Cause::Replayed),
            Verdict::Doubled => {
                let is_stored =
                    |write: &Request| write.offsets().any(|(_, offset)| offset.is_some());
                let is_resent =
                    |write| is_unanswered(write) && (self.has_lost_leader || is_stored(write));
                self.writes().any(is_resent).then_some(Cause::Resent)
            }
            Verdict::Reordered => self.failed_write().map(|_| Cause::Overtaken),
            Verdict::Passed | Verdict::Stuck | Verdict::NotJudged | Verdict::FaultNotReached => {
                None
            }
        }
    }

    fn cause_of_loss(&self, found: &Comparison) -> Option<Cause> {
        let has_acks = |acks| {
            self.writes()
                .any(|write| write.fault.is_some() && write.acks == Some(acks))
        };
        // If the write had been repeated, its records would not be missing.
        let unrepeated = self.failed_write().filter(|write| {
            found
                .missing
                .iter()
                .any(|item| write.topics.contains(&item.topic))
        });
        if has_acks(0) {
            Some(Cause::NoAcks)
        } else if has_acks(1) && self.has_lost_leader {
            Some(Cause::LeaderAck)
        } else if self.has_read_on_after_abort() {
            Some(Cause::NoRewind)
        } else if let Some(refused) = unrepeated.filter(|write| write.error.is_some()) {
            // An application that goes back to its committed offsets has noticed the failure.
            let has_resumed = self
                .after(refused.id)
                .any(|request| request.api == "OffsetFetch");
            if has_resumed && self.has_early_commit(refused.open_until) {
                Some(Cause::CommitBeforeAck)
            } else {
                Some(Cause::RefusalIgnored)
            }
        } else if self.has_early_commit(self.end) {
            Some(Cause::CommitBeforeAck)
        } else {
            unrepeated.map(|_| Cause::WriteForgotten)
        }
    }

    /// `--check` does not say whether records are missing or stored twice. Duplicates need a second fetch.
    fn cause_of_wrong_result(&self, guarantee: Guarantee) -> Option<Cause> {
        let resumed = self
            .after(self.mark)
            .find(|request| request.api == "OffsetFetch" && request.is_accepted())?;
        let committed: i64 = resumed.offsets().filter_map(|(_, offset)| offset).sum();
        let mut earlier = self
            .log
            .commits
            .iter()
            .filter(|commit| commit.id <= self.mark);
        let has_advanced = committed > earlier.next_back().map_or(0, |commit| commit.covered);
        let may_have_duplicates =
            guarantee == Guarantee::ExactlyOnce && self.has_rewound(self.mark);
        match (has_advanced, may_have_duplicates) {
            (true, false) => Some(Cause::CommitBeforeStore),
            (false, true) => Some(Cause::Replayed),
            _ => None,
        }
    }

    fn after(&self, id: u64) -> impl Iterator<Item = &Request> {
        let later = self.log.kept.range(id + 1..).map(|(_, request)| request);
        later.take_while(|request| request.id <= self.end)
    }

    fn writes(&self) -> impl Iterator<Item = &Request> {
        self.after(0).filter(|request| {
            request.api == "Produce"
                && request
                    .topics
                    .iter()
                    .any(|topic| self.outputs.contains(topic))
        })
    }

    /// The first write that the fault has kept out of its topic.
    fn failed_write(&self) -> Option<&Request> {
        self.writes().find(|write| {
            write.id > self.mark
                && !write.is_accepted()
                && write.fault != Some(FaultKind::Disconnect)
        })
    }

    fn has_rewound(&self, after: u64) -> bool {
        let mut moves = self.log.moves.iter();
        moves.any(|fetch| fetch.is_rewind && (after..=self.end).contains(&fetch.id))
    }

    fn has_read_on_after_abort(&self) -> bool {
        let abort = self.after(self.mark).find(|request| {
            let has_failed = request.fault.is_some() && request.error.is_some();
            request.commit == Some(false)
                || (has_failed && (request.commit.is_some() || request.api == "TxnOffsetCommit"))
        });
        abort.is_some_and(|abort| self.after(abort.id).any(Request::is_commit))
            && !self.has_rewound(self.mark)
    }

    /// Whether a commit up to the request `last` covered input whose output had no response yet.
    fn has_early_commit(&self, last: u64) -> bool {
        let is_early = |commit: &Commit| {
            let is_over = |write: &&Request| write.open_until < commit.id;
            let (over, open): (Vec<_>, Vec<_>) = self.writes().partition(is_over);
            let sent: i64 = over.into_iter().map(Request::records).sum();
            (self.is_one_to_one && commit.covered > sent)
                || open.iter().any(|write| commit.covered >= write.fed)
        };
        self.log.commits.iter().any(|commit| {
            let request = &self.log.kept[&commit.id];
            let counts = request.api == "OffsetCommit" && request.is_accepted();
            counts && (self.mark..=last).contains(&commit.id) && is_early(commit)
        })
    }

    fn has_started_at_end(&self) -> bool {
        let mut lookups = self
            .after(self.mark)
            .filter(|request| request.api == "OffsetFetch" && request.is_accepted());
        lookups.any(|lookup| {
            let mut uncommitted = lookup.offsets().filter(|(_, offset)| offset.is_none());
            uncommitted.any(|(partition, _)| {
                let mut moves = self.log.moves.iter();
                let next = moves.find(|fetch| fetch.id > lookup.id && fetch.partition == partition);
                let lists = self
                    .after(lookup.id)
                    .filter(|request| request.api == "ListOffsets");
                let mut ends = lists.flat_map(Request::offsets);
                next.is_some_and(|fetch| {
                    fetch.offset > 0
                        && ends.any(|end| end == (partition.clone(), Some(fetch.offset)))
                })
            })
        })
    }
}

#[cfg(test)]
mod tests {
    use highwater_cluster_client::admin::TopicPartition;

    use super::*;
    use crate::cluster::Offset;
    use crate::verdict::Item;

    fn request(api: &str, offset: Option<i64>, records: Option<i64>) -> Request {
        let topic = if api == "Produce" { "out" } else { "in" }.to_owned();
        Request {
            api: api.to_owned(),
            group: Some("group".to_owned()),
            topics: vec![topic.clone()],
            partitions: vec![Offset {
                topic,
                partition: 0,
                offset,
                records,
            }],
            answered: true,
            ..Request::default()
        }
    }

    fn write(acks: i16, error: Option<&str>) -> Request {
        Request {
            acks: Some(acks),
            error: error.map(str::to_owned),
            fault: Some(FaultKind::Hold),
            ..request("Produce", None, Some(2))
        }
    }

    fn commit() -> Request {
        request("OffsetCommit", Some(2), None)
    }

    /// The cause of a loss, if the input has two records.
    fn cause(requests: &[Request]) -> Option<Cause> {
        let mut log = Log::default();
        let numbered = (1..).zip(requests).map(|(id, request)| Request {
            id,
            ..request.clone()
        });
        log.add(
            numbered.collect(),
            &[(TopicPartition::new("in", 0), 2)].into(),
        );
        let found = Comparison {
            missing: vec![Item {
                topic: "out".to_owned(),
                id: String::new(),
            }],
            ..Comparison::default()
        };
        let history = History {
            log: &log,
            mark: 0,
            end: log.last,
            outputs: &["out".to_owned()],
            is_one_to_one: false,
            has_lost_leader: false,
        };
        history.cause(Verdict::Lost, Guarantee::AtLeastOnce, &found)
    }

    #[test]
    fn acks_are_blamed_only_for_what_they_explain() {
        assert_eq!(cause(&[write(0, None), commit()]), Some(Cause::NoAcks));
        assert_eq!(
            cause(&[write(1, Some("INVALID_RECORD")), commit()]),
            Some(Cause::RefusalIgnored)
        );
        assert_eq!(cause(&[write(1, None), commit()]), None);
    }

    #[test]
    fn a_commit_is_early_before_the_write_or_its_response() {
        let held = Request {
            answered: false,
            ..write(-1, None)
        };
        assert_eq!(cause(&[held, commit()]), Some(Cause::CommitBeforeAck));
        assert_eq!(
            cause(&[commit(), write(-1, None)]),
            Some(Cause::CommitBeforeAck)
        );
    }

    #[test]
    fn an_abort_is_the_cause_only_without_a_rewind() {
        let fetch = |offset| request("Fetch", Some(offset), Some(1));
        let abort = || Request {
            commit: Some(false),
            ..request("EndTxn", None, None)
        };
        assert_eq!(
            cause(&[fetch(0), abort(), fetch(1), commit()]),
            Some(Cause::NoRewind)
        );
        assert_eq!(cause(&[fetch(0), abort(), fetch(0), commit()]), None);
    }

    #[test]
    fn asking_for_the_end_is_not_starting_there() {
        for (start, expected) in [(2, Some(Cause::StartAtEnd)), (0, None)] {
            let requests = [
                ("OffsetFetch", None),
                ("ListOffsets", Some(2)),
                ("Fetch", Some(start)),
            ];
            assert_eq!(
                cause(&requests.map(|(api, offset)| request(api, offset, None))),
                expected
            );
        }
    }
}
