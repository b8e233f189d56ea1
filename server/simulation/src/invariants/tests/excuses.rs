use super::samples::{batch, follower, with_batches};
use crate::invariants::judges::excuses::{Candidate, Damage, Election, Excuse, Missing};
use crate::invariants::judges::syncs::Syncs;

/// Node 1 wins with one batch. Nodes 2 and 3 had a second one, which `min.insync.replicas=2` protects.
fn election(destroyed_on: &[i32], left_on: &[i32]) -> Election {
    let log = |is_long| follower(if is_long { &[0, 0] } else { &[0] }, 0).contents;
    let candidate = |node| Candidate {
        node,
        log: log(left_on.contains(&node)),
        ..Candidate::default()
    };
    let damage = |&node| Damage {
        node,
        before: log(true),
        left: log(false),
        is_unsynced: false,
    };
    Election {
        leader_epoch: 5,
        winner: 1,
        candidates: (1..=3).map(candidate).collect(),
        damages: destroyed_on.iter().map(damage).collect(),
        promised_copies: 2,
        ..Election::default()
    }
}

fn excuse(election: &Election) -> Option<Excuse> {
    let found = election.excuse(Missing::Batch(&batch(1, 0, Some("value"))));
    assert_eq!(election.gives_up(0..2), found);
    found
}

#[test]
fn damage_excuses_only_what_has_no_copy_left() {
    assert_eq!(excuse(&election(&[2, 3], &[])), Some(Excuse::Destroyed));
    assert_eq!(excuse(&election(&[1, 2], &[3])), None);
    let first = batch(0, 0, Some("value"));
    assert_eq!(election(&[2, 3], &[]).excuse(Missing::Batch(&first)), None);
}

#[test]
fn a_lost_page_cache_is_no_excuse_for_a_batch_that_had_to_be_synced() {
    for (left_on, otherwise) in [(&[][..], Excuse::Destroyed), (&[3], Excuse::WaitEnded)] {
        let mut election = election(&[1, 2], left_on);
        let absent = &mut election.candidates[2];
        (absent.is_absent, absent.is_waited_out) = (true, true);
        election.syncs = Syncs::AllRecords;
        assert_eq!(excuse(&election), Some(otherwise));
        (election.damages.iter_mut()).for_each(|damage| damage.is_unsynced = true);
        assert_eq!(
            election.excuse(Missing::Batch(&batch(1, 0, Some("value")))),
            None
        );
        election.syncs = Syncs::Nothing;
        assert_eq!(excuse(&election), Some(otherwise));
    }
}

#[test]
fn a_copy_that_the_product_deleted_is_no_excuse() {
    let mut election = election(&[2], &[]);
    assert_eq!(excuse(&election), None);
    election.is_unclean_allowed = true;
    assert_eq!(excuse(&election), None);
}

#[test]
fn an_unclean_election_gives_up_only_what_no_live_replica_has() {
    let mut election = election(&[], &[2, 3]);
    election.is_unclean_allowed = true;
    election.candidates[1].is_absent = true;
    assert_eq!(excuse(&election), None);
    election.candidates[2].is_fenced = true;
    assert_eq!(excuse(&election), Some(Excuse::UncleanElection));
}

#[test]
fn the_wait_excuses_only_at_its_end_and_only_an_absent_broker() {
    for (has_waited, is_absent) in [(false, true), (true, false), (true, true)] {
        let mut election = election(&[2], &[3]);
        let holder = &mut election.candidates[2];
        (holder.is_fenced, holder.is_absent, holder.is_waited_out) = (true, is_absent, has_waited);
        let expected = (has_waited && is_absent).then_some(Excuse::WaitEnded);
        assert_eq!(excuse(&election), expected);
    }
}

#[test]
fn a_later_epoch_outranks_a_holder_but_not_the_last_leader() {
    let mut election = election(&[], &[2]);
    let batches = [batch(0, 0, Some("value")), batch(1, 3, None)];
    election.candidates[0].log = with_batches(follower(&[0, 3], 0), &batches).contents;
    assert_eq!(excuse(&election), None);
    election.is_unclean_allowed = true;
    assert_eq!(excuse(&election), Some(Excuse::UncleanElection));
    election.candidates[1].is_last_leader = true;
    assert_eq!(excuse(&election), None);
}
