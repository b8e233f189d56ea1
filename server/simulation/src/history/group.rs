//! One consumer group: its committed offsets, the assignment of each generation, and who owns what.

use std::collections::BTreeMap;

use super::answer::{Answer, MayHaveLost};
use super::freshness::Freshness;
use super::ownership::Ownership;
use super::register::Register;
use crate::verdict::{Verdict, Violation, ensure};

/// A committed offset, which its metadata makes unique.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Commit {
    pub(crate) offset: i64,
    pub(crate) metadata: String,
}

/// What a group leader sent with SyncGroup.
#[derive(Debug)]
struct Proposal {
    generation: i32,
    /// By member id. No two proposals have an assignment in common.
    assignments: BTreeMap<String, String>,
    sent_ms: u64,
}

#[derive(Debug, Default)]
pub(crate) struct GroupHistory {
    offsets: BTreeMap<String, Register<Commit>>,
    proposals: Vec<Proposal>,
    /// The index of the proposal that members got in each generation.
    generations: BTreeMap<i32, (usize, Answer)>,
    /// A group without offsets may expire and count its generations from 1 again.
    first_commit: Option<Answer>,
    freshness: Freshness,
    pub(crate) ownership: Ownership,
}

impl GroupHistory {
    fn offset(&mut self, partition: &str) -> &mut Register<Commit> {
        self.offsets.entry(partition.to_owned()).or_default()
    }

    pub(crate) fn on_commit_sent(&mut self, partition: &str, commit: Commit, sent_ms: u64) {
        self.offset(partition).on_sent(commit, sent_ms);
    }

    pub(crate) fn on_commit_refused(&mut self, partition: &str, commit: &Commit) {
        self.offset(partition).on_refused(commit);
    }

    pub(crate) fn on_committed(&mut self, partition: &str, commit: &Commit, answer: Answer) {
        self.offset(partition).on_acknowledged(commit, answer);
        self.freshness.on_write(answer.asked_ms, answer);
        self.first_commit.get_or_insert(answer);
    }

    pub(crate) fn on_offset_fetched(
        &mut self,
        partition: &str,
        found: Option<&Commit>,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let register = self.offsets.entry(partition.to_owned()).or_default();
        if let Some(found) = found {
            ensure!(
                register.was_sent(found),
                "only committed offsets are fetched",
                "{answer} has {found:?} for {partition}, which was refused or never sent"
            );
            register.on_acknowledged(found, answer);
        }
        let is_binding =
            |sent_ms, done: &Answer| self.freshness.must_know(&answer, done) && !lost(sent_ms);
        match register.missed_write(is_binding, |commit| Some(commit) == found) {
            None => Ok(()),
            Some((commit, done)) => Err(Violation {
                invariant: "committed offsets stay",
                message: format!(
                    "{answer} has {found:?} for {partition}, but {done} confirmed {commit:?}"
                ),
            }),
        }
    }

    /// A heartbeat of the member was accepted.
    pub(crate) fn on_member_confirmed(
        &self,
        member: &str,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        self.ownership
            .check_sole_owner(member, answer, &self.freshness, lost)
    }

    /// The coordinator says that the member's epoch is higher than any that it has given.
    pub(crate) fn on_epoch_unknown(
        &self,
        member: &str,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        self.ownership
            .check_epoch_may_be_unknown(member, answer, &self.freshness, lost)
    }

    pub(crate) fn on_proposed(
        &mut self,
        generation: i32,
        assignments: BTreeMap<String, String>,
        sent_ms: u64,
    ) {
        self.proposals.push(Proposal {
            generation,
            assignments,
            sent_ms,
        });
    }

    pub(crate) fn on_assigned(
        &mut self,
        generation: i32,
        member: &str,
        assignment: &str,
        answer: Answer,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        const INVARIANT: &str = "one assignment per generation";
        let index = self.proposals.iter().rposition(|proposal| {
            proposal.generation == generation
                && proposal
                    .assignments
                    .get(member)
                    .is_some_and(|own| own == assignment)
        });
        let gave = || format!("{answer} gave {member} {assignment:?} in generation {generation}");
        let index = index.ok_or_else(|| Violation {
            invariant: INVARIANT,
            message: format!("{}, which no leader proposed", gave()),
        })?;
        self.freshness
            .on_write(self.proposals[index].sent_ms, answer);
        if let Some((other, earlier)) = self.generations.insert(generation, (index, answer)) {
            let is_kept = self
                .first_commit
                .is_some_and(|first| earlier.is_after(&first) && !lost(first.asked_ms));
            ensure!(
                other == index || !is_kept,
                INVARIANT,
                "{}, but {earlier} gave out {:?}",
                gave(),
                self.proposals[other].assignments
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn commit(group: &mut GroupHistory, offset: i64, ms: u64) -> Commit {
        let commit = Commit {
            offset,
            metadata: ms.to_string(),
        };
        group.on_commit_sent("t-0", commit.clone(), ms);
        group.on_committed("t-0", &commit, Answer::at(1, ms));
        commit
    }

    #[test]
    fn an_older_offset_needs_a_deposed_coordinator_or_an_excuse() {
        let mut group = GroupHistory::default();
        let (old, new) = (commit(&mut group, 5, 10), commit(&mut group, 7, 20));
        let unsent = Commit {
            offset: 8,
            ..new.clone()
        };
        let mut accepts = |found, broker, is_lost| {
            group
                .on_offset_fetched("t-0", found, Answer::at(broker, 30), &|_| is_lost)
                .is_ok()
        };
        assert!(accepts(Some(&new), 1, false));
        assert!(!accepts(Some(&old), 1, false));
        assert!(!accepts(None, 1, false));
        assert!(accepts(Some(&old), 2, false));
        assert!(accepts(None, 1, true));
        assert!(!accepts(Some(&unsent), 1, true));
    }

    #[test]
    fn members_of_a_generation_get_the_same_proposal() {
        let mut group = GroupHistory::default();
        commit(&mut group, 0, 0);
        for name in ["first", "second"] {
            let assignments =
                ["a", "b"].map(|member| (member.to_owned(), format!("{name} {member}")));
            group.on_proposed(3, assignments.into(), 10);
        }
        let mut accepts = |member, assignment| {
            group
                .on_assigned(3, member, assignment, Answer::at(1, 20), &|_| false)
                .is_ok()
        };
        assert!(accepts("a", "first a"));
        assert!(accepts("b", "first b"));
        assert!(!accepts("b", "first a"));
        assert!(!accepts("b", "second b"));
    }
}
