//! How the state of partitions begins and ends, with calls that fail and come late.

use kafka_protocol::ResponseError::NonEmptyGroup;

use super::*;

const NOTHING: [i32; 0] = [];
const FAILS_AND_COMES_LATE: Fate = Fate {
    takes_ms: 0,
    fails: true,
    is_also_late: true,
};
const IS_SLOW: Fate = Fate {
    takes_ms: 1_000,
    fails: false,
    is_also_late: false,
};

#[tokio::test(start_paused = true)]
async fn a_new_partition_starts_at_0_and_a_new_topic_of_the_name_afresh() {
    let world = World::with_member().await;
    world.add_partition(FOO, 2);
    assert_eq!(world.assigned("a").await, [0, 1, 2]);
    assert_eq!(world.stored(), [(2, -1), (2, -1), (4, 0)]);

    world.delete_topic("foo", FOO);
    let last = world.log.records.lock().last().cloned().unwrap();
    assert_eq!(last.1, Some(vec![0, 0, 1, 1, 1, 0]), "record 15 is empty");
    assert_eq!(world.told(beat("a", 5)).await, Ok((6, Some(vec![]))));
    world.create_topic("foo", BAR, 1);
    assert_eq!(world.assigned("a").await, [0]);
    assert_eq!(world.states().stored[&(BAR, 0)], (7, -1));
}

#[tokio::test(start_paused = true)]
async fn a_new_topic_begins_as_a_whole_and_its_late_calls_are_fenced() {
    let world = World::new();
    world.set_fates(|((_, index), _)| [Fate::default(), FAILS_AND_COMES_LATE][*index as usize]);
    assert_eq!(world.assigned("a").await, NOTHING);
    world.heal();
    assert_eq!(world.assigned("a").await, NOTHING, "it pauses");
    pass(250).await;
    assert_eq!(world.assigned("a").await, [0, 1]);
    world.states().apply_late();
    assert_eq!(world.stored(), [(3, -1), (3, -1)]);
}

#[tokio::test(start_paused = true)]
async fn the_next_coordinator_initializes_in_a_higher_epoch() {
    let mut world = World::new();
    world.set_fates(|_| Fate {
        is_also_late: true,
        ..IS_SLOW
    });
    assert_eq!(world.assigned("a").await, NOTHING);
    world.fail_over().await;
    world.heal();
    let reply = world.send(beat("a", 2)).await.unwrap();
    assert_eq!(reply.heartbeat_interval_ms, 500);
    assert_eq!(world.told(beat("a", 2)).await, Ok((3, Some(vec![0, 1]))));
    world.states().apply_late();
    assert_eq!(world.stored(), [(3, -1), (3, -1)]);
}

#[tokio::test(start_paused = true)]
async fn state_that_was_left_behind_is_outranked() {
    let world = World::new();
    world.states().stored = [((FOO, 0), (2, 70)), ((FOO, 1), (9, 70))].into();
    assert_eq!(world.assigned("a").await, NOTHING);
    pass(250).await;
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(10, -1), (10, -1)]);

    let world = World::new();
    world.states().stored = [((FOO, 0), (9, 70))].into();
    assert_eq!(world.alter(0, 5).await, Ok(()));
    assert_eq!(world.stored(), [(10, 5)]);
}

#[tokio::test(start_paused = true)]
async fn offsets_change_only_without_members_and_each_time_in_a_new_epoch() {
    let world = World::with_member().await;
    assert_eq!(world.alter(0, 5).await, Err(NonEmptyGroup));
    assert_eq!(world.delete_offsets(FOO).await, Err(NonEmptyGroup));
    assert_eq!(world.delete_group().await, Err(NonEmptyGroup));
    world.told(beat("a", -1)).await.unwrap();
    assert_eq!(world.alter(0, 5).await, Ok(()));
    assert_eq!(world.alter(0, 6).await, Ok(()));
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(6, 6), (2, -1)]);
}

#[tokio::test(start_paused = true)]
async fn an_alteration_that_has_failed_is_fenced_before_its_partition_is_assigned() {
    let mut world = World::after_member().await;
    world.states().stored.insert((FOO, 0), (2, 40));
    world.set_fates(|_| FAILS_AND_COMES_LATE);
    assert_eq!(world.alter(0, 5).await, Err(UNAVAILABLE));
    world.fail_over().await;
    world.heal();
    assert_eq!(world.told(joining("a")).await, Ok((6, Some(vec![1]))));
    assert_eq!(world.assigned("a").await, [0, 1]);
    world.states().apply_late();
    assert_eq!(world.stored(), [(6, 40), (2, -1)]);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_joins_during_a_round_gets_its_partitions_after_it() {
    let world = World::after_member().await;
    world.set_fates(|_| IS_SLOW);
    let join = || async {
        pass(10).await;
        world.assigned("a").await
    };
    assert_eq!(tokio::join!(world.alter(0, 5), join()), (Ok(()), vec![1]));
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(5, 5), (2, -1)]);

    world.told(beat("a", -1)).await.unwrap();
    assert_eq!(
        tokio::join!(world.delete_group(), join()),
        (Err(NonEmptyGroup), vec![])
    );
    assert_eq!(world.stored(), []);
    world.heal();
    assert_eq!(world.assigned("a").await, [0, 1]);
}

#[tokio::test(start_paused = true)]
async fn an_administrator_waits_for_the_running_round() {
    let world = World::new();
    world.set_fates(|_| IS_SLOW);
    world.told(joining("a")).await.unwrap();
    world.told(beat("a", -1)).await.unwrap();
    assert_eq!(world.delete_group().await, Ok(()));
    pass(5_000).await;
    assert_eq!(world.stored(), []);
}

#[tokio::test(start_paused = true)]
async fn deletions_can_be_repeated_after_a_failure() {
    let mut world = World::after_member().await;
    assert_eq!(world.delete_offsets(BAR).await, Ok(0));
    world.set_fates(|((_, index), _)| [Fate::default(), FAILS_AND_COMES_LATE][*index as usize]);
    assert_eq!(world.delete_offsets(FOO).await, Err(UNAVAILABLE));
    assert_eq!(world.initialized(), []);
    assert_eq!(world.delete_group().await, Err(UNAVAILABLE));
    world.fail_over().await;
    world.heal();
    assert_eq!(world.delete_group().await, Ok(()));
    assert_eq!(world.stored(), []);
    assert_eq!(
        world.delete_group().await,
        Err(ResponseError::GroupIdNotFound)
    );
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(
        world.stored(),
        [(5, -1), (5, -1)],
        "above the deleted group"
    );
}

#[tokio::test(start_paused = true)]
async fn state_that_a_late_delete_has_removed_begins_again_without_a_gap() {
    let world = World::after_member().await;
    world.set_fates(|_| FAILS_AND_COMES_LATE);
    assert_eq!(world.delete_offsets(FOO).await, Err(UNAVAILABLE));
    world.heal();
    pass(250).await;
    assert_eq!(world.assigned("a").await, [0, 1]);
    world.states().apply_late();
    pass(30_000).await;
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(6, 0), (6, 0)]);
}

#[tokio::test(start_paused = true)]
async fn the_first_heartbeat_after_a_load_finds_lost_state() {
    let mut world = World::with_member().await;
    world.states().stored.remove(&(FOO, 1));
    world.fail_over().await;
    world.told(beat("a", 3)).await.unwrap();
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(2, -1), (4, 0)]);
}

#[tokio::test(start_paused = true)]
async fn retries_that_send_no_initialize_keep_their_epoch() {
    let world = World::new();
    world.states().failing_summaries = usize::MAX;
    for _ in 0..5 {
        assert_eq!(world.told(joining("a")).await, Ok((2, Some(vec![]))));
        pass(8_000).await;
    }
    world.heal();
    assert_eq!(world.assigned("a").await, [0, 1]);
    assert_eq!(world.stored(), [(2, -1), (2, -1)]);
}
