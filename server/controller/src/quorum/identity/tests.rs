use openraft::CommittedLeaderId;

use super::*;

const NEW: u64 = 1 << 32;

fn entry(index: u64) -> Option<LogId> {
    Some(LogId::new(CommittedLeaderId::new(index.min(1), 0), index))
}

/// Controllers 1, 2 and so on, all of them voters. `-` is down; `s5` is admitted with entries up to 5, and `s0/5` has 5 as
/// its `min_log_id`; `c5` is a copy; `e` is empty; `r` has records but no metadata.
fn nodes(text: &str) -> Vec<LogStatus> {
    let voters = vec![Ids::from_iter(1..=text.split(' ').count() as u64)];
    let running = (1..).zip(text.split(' ')).filter(|(_, word)| *word != "-");
    let status = |(id, word): (u64, &str)| {
        let (kind, numbers) = word.split_at(1);
        let mut numbers = numbers.split('/').map(|number| number.parse().unwrap_or(0));
        let last = numbers.next().unwrap_or(0);
        LogStatus {
            id: if kind == "s" { id } else { NEW | id },
            is_admitted: kind == "s",
            last_log_id: entry(last),
            min_log_id: numbers.next().and_then(entry),
            unused_term: last,
            voters: voters.clone(),
            has_data: kind == "r" || last > 0,
            stored_id: ["s", "c"].contains(&kind).then_some(id),
            ..LogStatus::default()
        }
    };
    running.map(status).collect()
}

/// What controller 1 decides, with a list of all.
fn decided(text: &str, change: impl FnOnce(&mut Round)) -> Admission {
    let mut answers = nodes(text);
    let own = answers.remove(0);
    let mut round = Round {
        answers,
        listed: node_ids(&own.voters[0]),
        ..Round::default()
    };
    change(&mut round);
    decide(&own, &round)
}

fn votes(min_log_id: u64) -> Admission {
    Admission::Vote {
        id: 1,
        min_log_id: entry(min_log_id).filter(|_| min_log_id > 0),
        term: min_log_id,
    }
}

#[test]
fn who_is_admitted() {
    use Admission::Wait;
    use Awaited::*;
    let cases = [
        ("e e e", votes(0)),
        ("e s0 e", votes(0)),
        ("e e -", Wait(Founders([3].into()))),
        ("e e r", Wait(Recovery)),
        ("r e -", Wait(Recovery)),
        ("e s5 s4", Wait(Leader)),
        ("c9 s5 s4", Wait(Leader)),
        ("e s5 s4 s4 -", Wait(Leader)),
        ("e s5 -", Wait(Voters([3].into()))),
        ("c4 s4 -", Wait(Voters([3].into()))),
        ("c4 c4 -", Wait(Voters([3].into()))),
        ("e s5", votes(5)),
        ("c4 -", Wait(Voters([2].into()))),
        ("e e s5", Wait(Recovery)),
        ("e e s5 s5", Wait(Recovery)),
        ("c4 e", votes(4)),
        ("c4 c6 c5", votes(6)),
        ("e c6 s5", Wait(Leader)),
        ("c6 e s5", votes(6)),
        ("c6 s4/6 s5/6", votes(6)),
        ("c4 s6/6 s5/6", Wait(Leader)),
        ("c4", votes(4)),
    ];
    for (text, admission) in cases {
        assert_eq!(decided(text, |_| {}), admission, "{text}");
    }
}

#[test]
fn a_committed_membership_lets_a_learner_join_whoever_else_answers() {
    let joined = decided("e s5 -", |round| round.answers[0].knows_asker = true);
    assert_eq!(joined, Admission::Join);
}

#[test]
fn a_majority_founds_only_what_was_formatted_as_new_and_has_no_history() {
    let declared = |text| decided(text, |round| round.listed.clear());
    assert_eq!(declared("e e -"), votes(0));
    assert!(matches!(declared("e - -"), Admission::Wait(_)));
    assert!(matches!(declared("e s5 -"), Admission::Wait(_)));
    let other_list = decided("e e e", |round| round.answers[1].voters[0].clear());
    assert_eq!(other_list, Admission::Wait(Awaited::Founders([3].into())));
}

#[test]
fn a_copy_of_the_only_voter_hears_all_that_its_settings_name() {
    let listed = decided("c4", |round| round.listed = [1, 2].into());
    assert_eq!(listed, Admission::Wait(Awaited::Voters([2].into())));
    let silent = decided("c4", |round| round.has_silent_server = true);
    assert_eq!(silent, Admission::Wait(Awaited::BootstrapServers));
}

#[test]
fn a_copy_resumes_only_the_id_that_it_has_stored() {
    for listed in [vec![], vec![1, 2, 3]] {
        let decided = |stored_id| {
            let mut answers = nodes("c6 c6 s5");
            let mut own = answers.remove(0);
            own.stored_id = Some(stored_id);
            let listed = BTreeSet::from_iter(listed.clone());
            decide(
                &own,
                &Round {
                    answers,
                    listed,
                    ..Round::default()
                },
            )
        };
        assert_eq!(decided(1), votes(6));
        // That of an observer, or of a voter that has been replaced.
        assert_eq!(decided((2 * NEW) | 1), Admission::Wait(Awaited::Leader));
    }
}

#[test]
fn one_of_two_voters_is_not_replaced_while_the_other_leads() {
    let beside = decided("e s5", |round| {
        (round.answers[0].leads, round.answers[0].knows_asker) = (true, true);
    });
    assert_eq!(beside, Admission::Wait(Awaited::Leader));
}

#[test]
fn a_node_without_a_voters_log_answers_for_it_only_where_a_list_names_it() {
    for other in ["c4 s5 e", "c4 s5 s9"] {
        let decided = |has_list: bool| {
            decided(other, |round| {
                round.answers[1].id = NEW | 3;
                round.listed.retain(|_| has_list);
            })
        };
        let Admission::Vote { min_log_id, .. } = decided(true) else {
            panic!("not admitted beside {other}");
        };
        assert_eq!(min_log_id, entry(5));
        assert_eq!(decided(false), Admission::Wait(Awaited::Voters([3].into())));
    }
}

#[test]
fn an_id_that_a_running_node_holds_is_not_taken() {
    for (text, original) in [("c4", "s4"), ("e s4", "s4 -"), ("e e e", "s0 - -")] {
        let beside = decided(text, |round| round.answers.extend(nodes(original)));
        assert_eq!(beside, Admission::Wait(Awaited::Leader), "{text}");
    }
}

#[test]
fn an_observer_does_not_raise_the_min_log_id() {
    let mut observer = nodes("e s7").remove(1);
    observer.id = 3;
    let Admission::Vote { min_log_id, .. } = decided("e s5", |round| round.answers.push(observer))
    else {
        panic!("not admitted");
    };
    assert_eq!(min_log_id, entry(5));
}
