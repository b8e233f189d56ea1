//! Tests of the search itself.

use std::fs;

use crate::event::Event;
use crate::explore::{Failure, explore};
use crate::fingerprint::Identified;
use crate::model::rules::Rule;
use crate::scope::Scope;
use crate::shape::Shapes;
use crate::{scopes, scopes_in};

const ONE_WRITE: &str = "search\nat-most 1: produce 1 acks=all";

fn scope(text: &str) -> Scope {
    Scope::parse(text, None).expect("a scope")
}

/// Whether two histories of a cluster with the ISR {1, 2} end in the same state.
fn are_merged(first: &str, second: &str) -> bool {
    let scope = scope(&format!("cluster isr=1,2\n{ONE_WRITE}\nslow 1"));
    let mut shapes = Shapes::default();
    let [first, second] = [first, second].map(|history| {
        let state = scope.start.after(&Event::of(history), &scope);
        let state = state.unwrap_or_else(|violation| panic!("{}", violation.wrong));
        Identified::new(state, None, &mut shapes).fingerprint
    });
    first == second
}

#[test]
fn states_that_differ_in_names_or_absolute_time_are_merged() {
    for (first, second) in [
        ("send-fetch 2; send-fetch 3", "send-fetch 3; send-fetch 2"),
        ("produce 1 acks=1", "produce 2 acks=1; produce 1 acks=1"),
        ("time-out; fetch 2", "time-out; time-out; fetch 2"),
    ] {
        assert!(are_merged(first, second), "{first} | {second}");
    }
}

#[test]
fn states_with_different_futures_are_kept_apart() {
    for (first, second) in [
        ("time-out; fetch 2", "fetch 2; time-out"),
        ("time-out; heartbeat 2", "heartbeat 2; time-out"),
        ("send-fetch 2", "send-fetch 2; give-up 2 fetch"),
        ("send-fetch 2", "send-fetch 2; lose fetch 2->1"),
        ("produce 1 acks=1", "produce 1 acks=all"),
        ("crash 3", "stop 3"),
        // Only the image in between differs, which broker 1 has yet to see.
        ("fence 2; fence 3", "fence 3; fence 2"),
    ] {
        assert!(!are_merged(first, second), "{first} | {second}");
    }
}

#[test]
fn a_scope_whose_times_would_be_merged_wrongly_is_refused() {
    for (line, is_valid) in [
        ("advance 5000", false),
        ("advance 60000", true),
        ("cluster lag-max=60000", false),
        ("cluster lag-max=59999", true),
    ] {
        let parsed = Scope::parse(&format!("{line}\n{ONE_WRITE}"), None);
        assert_eq!(parsed.is_ok(), is_valid, "{line}");
    }
}

#[test]
fn a_search_that_is_cut_short_fails() {
    let mut scope = scope(ONE_WRITE);
    scope.max_states = explore(&scope).expect("no violation");
    assert!(explore(&scope).is_ok());
    scope.max_states -= 1;
    assert!(matches!(explore(&scope), Err(Failure::CutShort(_))));
}

#[test]
fn a_partition_that_takes_no_writes_is_found() {
    for (line, expected) in [
        ("gone 2", "# recovery: no write"),
        ("always writable", "# always writable"),
    ] {
        let text = format!("cluster replicas=1,2\nsearch\nat-most 1: crash 2\n{line}");
        let failure = explore(&scope(&text)).expect_err("too few replicas");
        assert!(failure.to_string().contains(expected), "{failure}");
    }
}

#[test]
fn a_leader_that_waits_for_ever_for_a_stranded_follower_is_found() {
    let scope = Scope::parse(ONE_WRITE, Some(Rule::LagCheck)).expect("a scope");
    let failure = explore(&scope).expect_err("broker 2 stays in the ISR");
    let expected = "# recovery while 2 cannot fetch: no write";
    assert!(failure.to_string().contains(expected), "{failure}");
}

#[test]
fn the_readme_lists_every_scope() {
    let readme = fs::read_to_string(scopes().join("../../README.md")).expect("the README");
    for (name, _) in ["gate", "deep"].into_iter().flat_map(scopes_in) {
        assert!(readme.contains(&format!("| `{name}` |")), "{name}");
    }
}
