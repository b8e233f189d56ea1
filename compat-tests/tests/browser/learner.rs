//! The playground in the hands of a learner, who reads first and presses other buttons.

use compat_tests::own_tools;

use crate::support::{Playground, node};

/// Runs a scenario of `learner.js`.
fn learn_in(scenario: &str, playground: &Playground) {
    let arguments = [scenario, &playground.url, &playground.console(3)];
    node("learner.js", &arguments).unwrap();
}

fn learn(scenario: &str) {
    learn_in(scenario, &Playground::start());
}

#[test]
fn an_election_before_its_step_counts_and_the_step_keeps_its_explanation() {
    learn("electionBeforeItsStep");
}

#[test]
fn held_followers_stay_in_sync_while_the_learner_reads() {
    learn("heldFollowers");
}

#[test]
fn a_step_that_was_done_by_hand_completes() {
    learn("stepsDoneByHand");
}

#[test]
fn an_impossible_step_says_so_and_offers_to_start_again() {
    learn("impossibleStep");
}

#[test]
fn a_record_of_an_isolated_leader_turns_to_lost() {
    learn("lostWithAcksOne");
}

#[test]
fn a_record_turns_to_lost_in_an_unclean_election() {
    learn("lostInUncleanElection");
}

#[test]
fn a_waiting_write_shows_and_hides_no_high_watermark() {
    learn("waitingWrite");
}

#[test]
fn a_cut_off_follower_refuses_no_consumer_when_there_is_none() {
    learn("cutOffFollower");
}

#[test]
fn the_lane_of_an_isolated_leader_stands_still() {
    learn("isolatedLeader");
}

#[test]
fn a_setting_from_the_command_line_is_shown_and_explains_the_refusal() {
    let playground = Playground::start();
    let arguments = format!(
        "--bootstrap-server 127.0.0.1:{} --alter --topic topic-1 --add-config min.insync.replicas=4",
        playground.port + 1
    );
    let run = own_tools::run("configs", &Vec::from_iter(arguments.split(' ')), b"").unwrap();
    assert_eq!(run.status, 0, "{}", run.err);
    learn_in("foreignSetting", &playground);
}

#[test]
fn leaving_discards_nothing_that_is_done_afterwards() {
    learn("leaving");
}

#[test]
fn a_script_asks_before_it_deletes_records() {
    learn("recordsBeforeScript");
}

#[test]
fn the_sixth_tab_says_why_it_waits_and_clicks_still_work() {
    learn("sixTabs");
}

#[test]
fn random_buttons_between_steps_lead_to_no_dead_end() {
    let seed = std::env::var("PLAYGROUND_SEED").unwrap_or_else(|_| "1".to_owned());
    let playground = Playground::start();
    node("random.js", &[&playground.url, &seed]).unwrap();
}
