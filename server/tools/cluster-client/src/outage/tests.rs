use std::collections::{BTreeMap, BTreeSet};

use highwater_cluster::topic_name::GROUP_METADATA_TOPIC;
use highwater_diagnosis::outages::Outages;
use highwater_diagnosis::transport;

use super::state::{Address, Answer, Member, State, TICK, View, WaitKind};

const TICKS: u32 = 240;
const NEVER: u32 = 2 * TICKS;

#[derive(Default)]
struct Outcome {
    asked: BTreeSet<Address>,
    abandoned: BTreeSet<Address>,
    /// Each with its tick.
    warnings: Vec<(u32, String)>,
}

/// A minute of a command that uses nodes 0 and 1 of three, each of which answers after its delay in ticks.
fn run(wait: Option<WaitKind>, delays: [u32; 3], fenced: Option<i32>) -> Outcome {
    let addresses = ["a:0", "a:1", "a:2"].map(Address::from);
    let delays = BTreeMap::from_iter(addresses.iter().zip(delays));
    let members = (0..).map(|id| Member {
        id,
        is_fenced: fenced == Some(id),
    });
    let members = BTreeMap::from_iter(addresses.iter().cloned().zip(members));
    let mut state = State::default();
    addresses.iter().for_each(|address| state.add_node(address));
    addresses[..2]
        .iter()
        .for_each(|address| state.on_use(address));
    if let Some(kind) = wait {
        state.begin_wait(kind);
    }
    let (mut outcome, mut due) = (Outcome::default(), BTreeMap::new());
    for tick in 1..=TICKS {
        let short_wait = state.begin_wait(WaitKind::Blocked);
        let actions = state.tick();
        state.end_wait(short_wait);
        due.extend(
            actions
                .ask
                .iter()
                .map(|address| (address.clone(), tick + delays[address])),
        );
        for (address, _) in due.iter().filter(|(_, at)| **at == tick) {
            let view = View {
                members: members.clone(),
                outages: Some(Outages::default()),
                ..View::default()
            };
            state.on_answer(address, Answer::View(view));
        }
        outcome.asked.extend(actions.ask);
        outcome.abandoned.extend(actions.abandon);
        outcome
            .warnings
            .extend(actions.warnings.into_iter().map(|text| (tick, text)));
    }
    outcome
}

#[test]
fn nodes_are_asked_only_as_far_as_the_command_waits() {
    for (wait, asked) in [
        (None, 0),
        (Some(WaitKind::Idle), 2),
        (Some(WaitKind::Blocked), 3),
    ] {
        let outcome = run(wait, [0; 3], None);
        assert_eq!((outcome.asked.len(), outcome.warnings), (asked, vec![]));
    }
}

#[test]
fn a_distant_cluster_gets_no_warning() {
    assert_eq!(run(Some(WaitKind::Blocked), [8, 16, 20], None).warnings, []);
}

#[test]
fn a_blocked_command_names_a_frozen_node_and_is_never_silent_for_five_seconds() {
    for (delays, first) in [
        ([0, 0, NEVER], "Node 2 at a:2 does not answer."),
        ([NEVER; 3], "There is no answer from a:0 yet."),
    ] {
        let warnings = run(Some(WaitKind::Blocked), delays, None).warnings;
        assert_eq!(warnings[0].1, first);
        let mut last = 0;
        for tick in warnings.iter().map(|(tick, _)| *tick).chain([TICKS]) {
            assert!((TICK * (tick - last)).as_secs() < 5, "{warnings:?}");
            last = tick;
        }
    }
}

#[test]
fn an_idle_consumer_is_told_once() {
    assert_eq!(
        run(Some(WaitKind::Idle), [0, NEVER, 0], None)
            .warnings
            .len(),
        1
    );
}

#[test]
fn only_a_broker_that_is_both_silent_and_fenced_is_abandoned() {
    for (delay, fenced, abandoned) in [(NEVER, Some(1), 1), (NEVER, None, 0), (4, Some(1), 0)] {
        let outcome = run(Some(WaitKind::Blocked), [0, delay, 0], fenced);
        assert_eq!(outcome.abandoned.len(), abandoned);
    }
}

#[test]
fn the_query_of_a_command_on_many_topics_stays_within_a_nodes_limit() {
    let received = |query: &_| transport::query_of(&transport::request(query)).unwrap();
    let mut state = State::default();
    state.group = Some("g".repeat(i16::MAX as usize));
    state.topics = (0..2000).map(|number| format!("{number:0249}")).collect();
    state.topics.insert(GROUP_METADATA_TOPIC.to_owned());
    let mut query = received(&state.query()).unwrap();
    let named = query.only_outages_of.replace(state.topics).unwrap();
    assert!(named.contains(GROUP_METADATA_TOPIC));
    assert!(
        received(&query)
            .unwrap_err()
            .to_string()
            .contains("larger than")
    );
}
