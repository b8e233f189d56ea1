//! A broker that sends heartbeats is waited for without a limit.

use super::*;

const HOUR_MS: i64 = 3_600_000;

/// All crashed. 1 and the last leader 3 are back with short logs, and 2 is opening its own.
fn with_slow_start() -> Scene {
    let mut scene = Scene::crashed("2", &[1, 3]);
    scene.register(2);
    scene.report(1, up_to(5));
    scene.report(3, up_to(5));
    scene
}

fn finish_start(scene: &mut Scene, id: i32, now_ms: i64) -> i32 {
    scene.report(id, up_to(9));
    scene.heartbeat(id, now_ms);
    assert_eq!(scene.leader_at(now_ms), -1, "it has more, but is fenced");
    scene.heartbeat(id, now_ms + HOUR_MS);
    assert_eq!(scene.leader_at(now_ms + HOUR_MS), -1);
    scene.image = unfence(&scene.image, id);
    scene.leader_at(now_ms + HOUR_MS)
}

#[test]
fn a_broker_that_opens_its_logs_is_waited_for_and_named_once() {
    let mut scene = with_slow_start();
    let overdue = [0, TIMEOUT_MS, HOUR_MS].map(|now_ms| {
        scene.heartbeat(2, now_ms);
        Vec::from_iter(scene.pass(now_ms).overdue.into_keys())
    });
    assert_eq!(overdue, [vec![], vec![BrokerId(2)], vec![]]);
    assert_eq!(finish_start(&mut scene, 2, HOUR_MS), 2);
}

#[test]
fn the_timeout_begins_anew_whenever_the_broker_has_been_there() {
    let mut scene = with_slow_start();
    assert_eq!(scene.pass(0).due_ms, Some(TIMEOUT_MS));
    scene.heartbeat(2, 10);
    assert_eq!(scene.pass(10).due_ms, None);
    // Also after a controller that was frozen.
    assert_eq!(scene.pass(HOUR_MS).due_ms, Some(HOUR_MS + TIMEOUT_MS));
    scene.register(2);
    assert_eq!(scene.leader_at(HOUR_MS + TIMEOUT_MS), -1);
    assert_eq!(scene.leader_at(HOUR_MS + 2 * TIMEOUT_MS), 3);
}

#[test]
fn the_timeout_of_an_absent_broker_runs_while_another_one_starts() {
    let mut scene = Scene::crashed("1", &[3]);
    scene.register(2);
    scene.report(3, up_to(5));
    scene.heartbeat(2, 0);
    assert_eq!(scene.pass(0).due_ms, Some(TIMEOUT_MS));
    assert_eq!(finish_start(&mut scene, 2, TIMEOUT_MS), 2);
}

#[test]
fn a_new_controller_gives_a_fenced_broker_a_session_to_be_heard() {
    for (is_heard, leader) in [(true, -1), (false, 3)] {
        let mut scene = with_slow_start();
        scene.fail_over(0);
        scene.report(1, up_to(5));
        scene.report(3, up_to(5));
        assert_eq!(scene.pass(0).due_ms, Some(SESSION_MS));
        assert_eq!(scene.leader_at(SESSION_MS - 1), -1);
        if is_heard {
            scene.heartbeat(2, SESSION_MS - 1);
        }
        assert_eq!(scene.leader_at(SESSION_MS), leader);
    }
}

#[test]
fn a_running_broker_with_the_second_best_log_is_waited_for_when_the_best_stays_away() {
    let mut scene = with_slow_start();
    scene.report(1, up_to(12));
    scene.fence(&[1]);
    scene.report(2, up_to(9));
    scene.heartbeat(2, 0);
    assert_eq!(scene.leader_at(0), -1);
    assert_eq!(finish_start(&mut scene, 2, TIMEOUT_MS), 2);
}

#[test]
fn a_topic_that_allows_unclean_elections_waits_for_a_starting_broker_too() {
    let mut scene = Scene::new(&[1, 2, 3], &[("unclean.leader.election.enable", "true")]);
    scene.fence(&[3, 1, 2]);
    scene.register(2);
    scene.restart(&[1]);
    scene.report(1, up_to(5));
    scene.heartbeat(2, 0);
    assert_eq!(scene.leader_at(0), -1);
    assert_eq!(Pass::Unclean.run(context(&scene.image), 10).0, []);
    assert_eq!(finish_start(&mut scene, 2, HOUR_MS), 2);
}

#[test]
fn an_operator_can_elect_without_a_broker_that_never_reports() {
    let mut scene = with_slow_start();
    scene.heartbeat(2, 0);
    let (image, recovery) = (&scene.image, &scene.recovery);
    assert!(recovery.has_live_reports(image, &RULES, None));
    let elected = elect_leaders(context(image), recovery, ElectionType::Unclean, None);
    assert_eq!(state(&apply(image, &elected.unwrap().0)).3, 3);
}
