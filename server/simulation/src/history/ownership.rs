//! Which member reads which partition, as the members see it.
//!
//! Two may read one partition for a while, if the group has removed the first. They may not once the first is confirmed
//! as a member by a coordinator that knows of the second.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::answer::{Answer, MayHaveLost};
use super::freshness::Freshness;
use crate::verdict::{Verdict, ensure};

type PartitionId = (Uuid, i32);

#[derive(Debug, Default)]
pub(crate) struct Ownership {
    members: BTreeMap<String, Member>,
    /// What all unanswered requests of a member named as owned. One that arrives late releases everything else.
    unanswered: BTreeMap<String, BTreeSet<PartitionId>>,
}

#[derive(Debug, Default)]
struct Member {
    reads: BTreeMap<PartitionId, Reading>,
    epoch_told: Option<Answer>,
}

#[derive(Debug)]
struct Reading {
    told: Answer,
    /// Others who were given the partition meanwhile.
    rivals: Vec<(String, Answer)>,
}

impl Ownership {
    /// The member reads exactly these partitions from now on, as it was `told`.
    pub(crate) fn on_owning(
        &mut self,
        member: &str,
        partitions: &BTreeSet<PartitionId>,
        told: Answer,
    ) {
        let mut own = self.members.remove(member).unwrap_or_default();
        own.reads
            .retain(|partition, _| partitions.contains(partition));
        for partition in partitions {
            own.reads.entry(*partition).or_insert_with(|| {
                let others = self.members.values_mut();
                for reading in others.filter_map(|other| other.reads.get_mut(partition)) {
                    reading.rivals.push((member.to_owned(), told));
                }
                let rivals = Vec::new();
                Reading { told, rivals }
            });
        }
        self.members.insert(member.to_owned(), own);
    }

    pub(crate) fn on_epoch(&mut self, member: &str, told: Answer) {
        self.members
            .entry(member.to_owned())
            .or_default()
            .epoch_told = Some(told);
    }

    pub(crate) fn on_stopped(&mut self, member: &str) {
        self.members.remove(member);
    }

    pub(crate) fn on_unanswered(&mut self, member: &str, owned: &BTreeSet<PartitionId>) {
        let named = self.unanswered.entry(member.to_owned());
        named
            .or_insert_with(|| owned.clone())
            .retain(|partition| owned.contains(partition));
    }

    pub(super) fn check_sole_owner(
        &self,
        member: &str,
        confirmed: Answer,
        freshness: &Freshness,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let named = self.unanswered.get(member);
        let reads = self
            .members
            .get(member)
            .into_iter()
            .flat_map(|own| &own.reads);
        for (partition, Reading { told, rivals }) in reads {
            if named.is_some_and(|named| !named.contains(partition)) || lost(told.asked_ms) {
                continue;
            }
            for (rival, given) in rivals {
                ensure!(
                    !(freshness.must_know(given, told) && freshness.must_know(&confirmed, given)),
                    "a partition has one owner",
                    "{told} gave {member} {partition:?} and {given} gave it to {rival}, but {member} has not given it up \
                     and is still a member for {confirmed}"
                );
            }
        }
        Ok(())
    }

    /// Only a coordinator that was deposed before the epoch was told, or a join that came late, explains it.
    pub(super) fn check_epoch_may_be_unknown(
        &self,
        member: &str,
        answer: Answer,
        freshness: &Freshness,
        lost: MayHaveLost<'_>,
    ) -> Verdict {
        let Some(told) = self.members.get(member).and_then(|own| own.epoch_told) else {
            return Ok(());
        };
        let may_join_late = self.unanswered.get(member).is_some_and(BTreeSet::is_empty);
        ensure!(
            !freshness.must_know(&answer, &told) || lost(told.asked_ms) || may_join_late,
            "member epochs stay",
            "{answer} does not know the epoch that {told} gave {member}"
        );
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PARTITION: PartitionId = (Uuid::nil(), 0);

    fn read_by_two() -> Ownership {
        let mut ownership = Ownership::default();
        ownership.on_owning("a", &[PARTITION].into(), Answer::at(1, 10));
        ownership.on_owning("b", &[PARTITION].into(), Answer::at(1, 20));
        ownership
    }

    fn confirms(ownership: &Ownership, member: &str, broker: i32) -> bool {
        let (answer, freshness) = (Answer::at(broker, 30), Freshness::default());
        let verdict = ownership.check_sole_owner(member, answer, &freshness, &|_| false);
        verdict.is_ok()
    }

    #[test]
    fn the_earlier_owner_is_confirmed_only_by_a_deposed_coordinator() {
        let ownership = read_by_two();
        assert!(!confirms(&ownership, "a", 1));
        assert!(confirms(&ownership, "a", 2));
        assert!(confirms(&ownership, "b", 1));
    }

    #[test]
    fn a_late_request_excuses_only_what_it_did_not_name() {
        let mut ownership = read_by_two();
        ownership.on_unanswered("a", &[PARTITION].into());
        assert!(!confirms(&ownership, "a", 1));
        ownership.on_unanswered("a", &[].into());
        assert!(confirms(&ownership, "a", 1));
    }

    #[test]
    fn a_coordinator_knows_the_epochs_that_it_has_told() {
        let mut ownership = Ownership::default();
        ownership.on_epoch("a", Answer::at(1, 10));
        let may_not_know = |broker, is_lost| {
            let (answer, freshness) = (Answer::at(broker, 30), Freshness::default());
            let verdict =
                ownership.check_epoch_may_be_unknown("a", answer, &freshness, &|_| is_lost);
            verdict.is_ok()
        };
        assert_eq!(
            [
                may_not_know(1, false),
                may_not_know(2, false),
                may_not_know(1, true)
            ],
            [false, true, true]
        );
    }
}
