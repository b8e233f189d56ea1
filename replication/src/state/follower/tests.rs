use super::*;
use crate::state::epochs::{Epochs, Lacking};

const EPOCH: LeaderEpoch = LeaderEpoch(7);

fn log() -> Epochs {
    Epochs(vec![(2, 0), (4, 10)], 12, 20)
}

fn follower() -> FollowerState {
    let (state, truncate_to) = FollowerState::on_become_follower(EPOCH, &log());
    assert_eq!(truncate_to, None);
    state
}

#[test]
fn a_follower_begins_at_its_log_end_with_its_latest_epoch() {
    assert_eq!(
        follower().position(),
        FetchPosition {
            fetch_offset: 20,
            leader_epoch: EPOCH,
            last_fetched_epoch: Some(LeaderEpoch(4)),
        }
    );
}

#[test]
fn a_log_without_epochs_is_cut_to_its_high_watermark_first() {
    let (state, truncate_to) =
        FollowerState::on_become_follower(EPOCH, &Epochs(Vec::new(), 12, 20));
    assert_eq!(truncate_to, Some(12));
    assert_eq!(state.position().fetch_offset, 12);
    assert_eq!(state.position().last_fetched_epoch, None);
    let (_, truncate_to) = FollowerState::on_become_follower(EPOCH, &Epochs(Vec::new(), 0, 0));
    assert_eq!(truncate_to, None, "an empty log has nothing to cut");
}

#[test]
fn only_an_answer_to_the_very_position_counts() {
    let mut state = follower();
    let sent = state.position();
    assert!(state.expects(sent, 0));
    let of_other_leader_epoch = FetchPosition {
        leader_epoch: LeaderEpoch(6),
        ..sent
    };
    let before_the_log_came_back = FetchPosition {
        last_fetched_epoch: Some(LeaderEpoch(0)),
        ..sent
    };
    assert!(
        !state.expects(of_other_leader_epoch, 0) && !state.expects(before_the_log_came_back, 0)
    );
    state.on_log_changed(&Epochs(vec![(2, 0)], 10, 10));
    assert!(!state.expects(sent, 0));
}

#[test]
fn a_follower_goes_by_what_precedes_a_hole() {
    let log = Lacking::hole(8..15);
    let (state, cut) = FollowerState::on_become_follower(EPOCH, &log);
    let position = state.position();
    assert_eq!(
        (position.fetch_offset, position.last_fetched_epoch, cut),
        (8, Some(LeaderEpoch(2)), None)
    );
    let mut changed = follower();
    changed.on_log_changed(&log);
    assert_eq!(changed.position(), position);
}

#[test]
fn an_answer_while_it_rests_or_has_failed_is_dropped() {
    let mut state = follower();
    state.on_back_off(100);
    assert!(!state.is_ready(99));
    assert!(!state.expects(state.position(), 99));
    assert!(state.is_ready(100));
    state.on_failed();
    assert!(!state.is_ready(1_000));
    state.on_back_off(0);
    state.on_log_changed(&log());
    assert!(!state.is_ready(1_000), "only a new leader epoch helps");
}

#[test]
fn an_answer_without_records_keeps_the_last_fetched_epoch() {
    let mut state = follower();
    state.on_appended(20, None, 20);
    assert_eq!(state.position().last_fetched_epoch, Some(LeaderEpoch(4)));
    state.on_appended(25, Some(LeaderEpoch(7)), 20);
    assert_eq!(
        state.position(),
        FetchPosition {
            fetch_offset: 25,
            leader_epoch: EPOCH,
            last_fetched_epoch: Some(LeaderEpoch(7)),
        }
    );
}

#[test]
fn it_is_in_sync_when_it_has_what_is_committed() {
    let mut state = follower();
    assert!(!state.is_in_sync(), "not known before the first answer");
    state.on_appended(20, None, 21);
    assert!(!state.is_in_sync());
    assert_eq!(state.lag(), Some(1));
    state.on_appended(21, None, 21);
    assert!(state.is_in_sync());
}

#[test]
fn the_high_watermark_follows_the_leader_within_the_log_even_down() {
    let log = LogOffsets {
        log_start_offset: 5,
        high_watermark: 12,
        log_end_offset: 20,
    };
    assert_eq!(follower_high_watermark(15, log), 15);
    assert_eq!(follower_high_watermark(9, log), 9);
    assert_eq!(follower_high_watermark(99, log), 20);
    assert_eq!(follower_high_watermark(-1, log), 5);
}

#[test]
fn the_log_start_follows_the_leader_up_to_the_high_watermark() {
    let log = LogOffsets {
        log_start_offset: 5,
        high_watermark: 12,
        log_end_offset: 20,
    };
    assert_eq!(follower_log_start_offset(9, log), Some(9));
    assert_eq!(follower_log_start_offset(12, log), Some(12));
    assert_eq!(follower_log_start_offset(13, log), None);
    assert_eq!(follower_log_start_offset(5, log), None);
    assert_eq!(follower_log_start_offset(4, log), None);
}
