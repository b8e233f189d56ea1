use highwater_config::QuorumVoter;
use highwater_error_code::ErrorCode;
use kafka_protocol::ResponseError;

use super::super::member::Member;
use super::*;

/// "123" stands for controllers 1, 2 and 3.
fn ids(digits: &str) -> Ids {
    digits
        .bytes()
        .map(|digit| u64::from(digit - b'0'))
        .collect()
}

/// Controller 1 leads. `lists` are those of controllers 1, 2 and so on; "-" is one that is down.
fn situation(voters: &str, lists: &[&str]) -> Situation {
    let profile = |id: u64, list: &str| Profile {
        address: ("host".to_owned(), id as u16),
        directory_id: [id as u8; 16],
        listed: ids(list),
        may_vote: true,
    };
    let running = (1..).zip(lists).filter(|(_, list)| **list != "-");
    let live = BTreeMap::from_iter(running.map(|(id, list)| (id, profile(id, list))));
    Situation {
        leader: 1,
        membership: Membership::new(voters.split(' ').map(ids).collect(), ()),
        caught_up: live.keys().copied().collect(),
        live,
        silent: Ids::new(),
        expired: Ids::new(),
        is_first_entry: false,
        is_compacted: true,
    }
}

/// The step after the details are stored.
fn settle(situation: &mut Situation, requested: Option<&Ids>) -> Option<Step> {
    if let Some(Step::SetMembers(details)) = situation.next_step(requested) {
        let nodes = details.into_iter().map(|(id, it)| (id, Member(Some(it))));
        let sets = situation.membership.get_joint_config().clone();
        situation.membership = Membership::new(sets, BTreeMap::from_iter(nodes));
    }
    situation.next_step(requested)
}

fn add(id: i32, directory: u8) -> VoterChange {
    let host = "host".to_owned();
    VoterChange::Add {
        voter: QuorumVoter { id, host, port: 1 },
        directory_id: Uuid::from_bytes([directory; 16]),
    }
}

fn remove(id: i32, directory: u8) -> VoterChange {
    let directory_id = Uuid::from_bytes([directory; 16]);
    VoterChange::Remove { id, directory_id }
}

fn refusal(situation: &Situation, change: &VoterChange) -> ResponseError {
    match situation.judge(change) {
        Verdict::Refuse(error) => error.error_code(),
        other => panic!("{change:?}: {other:?}"),
    }
}

#[test]
fn a_list_counts_once_all_that_it_names_have_it() {
    let cases: [(&str, &[&str], Option<&str>); 13] = [
        ("1", &["123", "123", "123"], Some("123")),
        ("1", &["123", "123", "-"], None),
        ("1", &["1", "123", "123"], None),
        ("1", &["", "23", "23"], None),
        ("123", &["123", "123", "123"], None),
        ("123", &["12345", "12345", "123", "12345", "12345"], None),
        ("123", &["12345"; 5], Some("12345")),
        ("123", &["124", "124", "-", "124"], Some("124")),
        ("123", &["123", "2", "123"], Some("2")),
        ("123", &["", "123", "123"], None),
        ("123", &["1", "23", "23"], None),
        // A change that has begun is completed whatever the lists say, by a leader that stays.
        ("1 123", &["1", "-", "3"], Some("123")),
        ("123 23", &["123", "23", "23"], None),
    ];
    for (voters, lists, goal) in cases {
        let step = settle(&mut situation(voters, lists), None);
        assert_eq!(
            step,
            goal.map(ids).map(Step::SetVoters),
            "{voters} {lists:?}"
        );
    }
}

#[test]
fn a_single_node_writes_nothing_and_compacts_before_its_first_learner() {
    for (lists, step) in [(["12", "-"], None), (["1", ""], Some(Step::Compact))] {
        let mut situation = situation("1", &lists);
        situation.is_compacted = false;
        assert_eq!(situation.next_step(None), step);
    }
}

#[test]
fn a_learner_that_lags_or_may_not_vote_is_waited_for() {
    let mut lagging = situation("1", &["12", "12"]);
    lagging.caught_up.remove(&2);
    let mut new = situation("1", &["12", "12"]);
    new.live.values_mut().last().expect("two").may_vote = false;
    for mut situation in [lagging, new] {
        assert_eq!(settle(&mut situation, None), None);
        assert!(matches!(situation.judge(&add(2, 2)), Verdict::Wait(_)));
        situation.expired = ids("2");
        assert_eq!(
            situation.next_step(None),
            Some(Step::RemoveLearners(ids("2")))
        );
    }
}

#[test]
fn the_first_entry_is_repeated_even_if_it_has_all_details() {
    let mut situation = situation("12", &["", ""]);
    assert_eq!(settle(&mut situation, None), None);
    situation.is_first_entry = true;
    assert!(matches!(
        situation.next_step(None),
        Some(Step::SetMembers(_))
    ));
}

#[test]
fn after_a_request_no_list_counts() {
    let mut situation = situation("12", &["1", "", ""]);
    let goal = ids("123");
    assert_eq!(
        settle(&mut situation, Some(&goal)),
        Some(Step::SetVoters(goal))
    );
    assert_eq!(situation.next_step(None), None);
    // A request is judged again after that step.
    assert_eq!(situation.judge(&remove(2, 0)), Verdict::Grant(ids("1")));
}

#[test]
fn a_voter_that_has_never_run_counts_as_one_that_is_down() {
    let mut situation = situation("123", &["", "", "-", ""]);
    assert_eq!(settle(&mut situation, None), None);
    assert_eq!(situation.judge(&add(4, 4)), Verdict::Grant(ids("1234")));
    assert!(matches!(situation.judge(&remove(2, 2)), Verdict::Wait(_)));
}

#[test]
fn requests_are_granted_or_get_kafkas_errors() {
    let mut three = situation("123", &[""; 4]);
    settle(&mut three, None);
    for (change, goal) in [
        (add(4, 4), "1234"),
        (remove(1, 1), "23"),
        (remove(2, 0), "13"),
    ] {
        assert_eq!(three.judge(&change), Verdict::Grant(ids(goal)));
    }
    let (one, seven) = (situation("1", &[""]), situation("1234567", &[""; 8]));
    for (situation, change, error) in [
        (&three, add(2, 9), ResponseError::DuplicateVoter),
        (&three, add(4, 9), ResponseError::RequestTimedOut),
        (&three, remove(4, 4), ResponseError::VoterNotFound),
        (&three, remove(2, 9), ResponseError::VoterNotFound),
        (&one, remove(1, 1), ResponseError::VoterNotFound),
        (&seven, add(8, 8), ResponseError::InvalidRequest),
    ] {
        assert_eq!(refusal(situation, &change), error, "{change:?}");
    }
    three.live.remove(&3);
    assert!(matches!(three.judge(&remove(2, 2)), Verdict::Wait(_)));
    assert_eq!(three.judge(&remove(3, 3)), Verdict::Grant(ids("12")));
}

#[test]
fn a_learner_replaces_the_silent_voter_with_its_node_id() {
    const NEW: u64 = 1 << 32 | 3;
    // The list of all, whether directory and address are the voter's, and how silent that is.
    let cases = [
        ("123", false, true, "silent", true),
        ("123", false, true, "running", false),
        ("", false, true, "expired", false),
        ("", true, true, "silent", true),
        ("", true, false, "silent", false),
        ("", true, false, "expired", true),
    ];
    for case @ (list, has_directory, has_address, voter, is_replaced) in cases {
        let mut situation = situation("123", &[list; 3]);
        let mut learner = situation.live[&3].clone();
        learner.directory_id[0] += u8::from(!has_directory);
        learner.address.1 += u16::from(!has_address);
        situation.live.insert(NEW, learner);
        situation.silent.extend((voter != "running").then_some(3));
        situation.expired.extend((voter == "expired").then_some(3));
        assert_eq!(settle(&mut situation, None), None, "it lags");
        situation.caught_up.insert(NEW);
        let step = is_replaced.then(|| Step::SetVoters([1, 2, NEW].into()));
        assert_eq!(situation.next_step(None), step, "{case:?}");
    }
}
