//! Changes that are too large for one batch.

use super::subscriptions::by_regex;
use super::*;

const MAX_BATCH_BYTES: usize = 2_000;

/// Each member was stored by itself, and no target has been made yet but that of the first.
fn with_members(members: usize, partitions: i32) -> Harness {
    let mut h = Harness::with_topic(partitions);
    h.configure(|config| config.assignment_interval.default = 1_000);
    h.max_batch_bytes = MAX_BATCH_BYTES;
    for member in 0..members {
        h.told(joining(&format!("member-{member}"))).unwrap();
    }
    h
}

/// Runs `check` at a successor that has loaded the first batches of the last append, for any number of them.
fn after_each_batch(h: &mut Harness, check: impl Fn(&mut Harness)) {
    let (log, ends, now) = (h.log.clone(), h.batch_ends.clone(), h.now);
    assert!(ends.len() > 2, "{ends:?}");
    for end in ends {
        (h.log, h.now) = (log[..end].to_vec(), now);
        h.restart();
        check(h);
    }
}

fn assert_each_partition_has_one_target(h: &Harness, partitions: i32) {
    let stored = &h.shard.consumers["g"].stored;
    let targets = stored.members.keys().flat_map(|id| stored.target(id));
    let mut indexes = Vec::from_iter(targets.map(|(_, index)| *index));
    indexes.sort_unstable();
    assert_eq!(indexes, Vec::from_iter(0..partitions));
}

#[test]
fn members_whose_sessions_end_together_are_removed() {
    let mut h = with_members(50, 50);
    h.advance(1_000);
    h.told(joining("member-0")).unwrap();
    h.advance(CONSUMER_SESSION_MS - 1_000);
    assert_eq!(h.described().members.len(), 1);
    after_each_batch(&mut h, |h| {
        h.told(joining("member-0")).unwrap();
        assert_each_partition_has_one_target(h, 50);
    });
}

#[test]
fn an_assignment_of_several_batches_is_completed_by_a_successor() {
    let mut h = with_members(80, 80);
    h.advance(1_000);
    h.told(joining("member-1")).unwrap();
    after_each_batch(&mut h, |h| {
        h.told(joining("member-1")).unwrap();
        assert_each_partition_has_one_target(h, 80);
    });
}

#[test]
fn a_group_outlasts_its_offsets_when_it_is_deleted() {
    let mut h = with_members(1, 1);
    h.told(beat("member-0", -1)).unwrap();
    for partition in 0..100 {
        h.must_commit(&CommitRequest {
            offsets: vec![to_commit("t", partition, 5)],
            ..commit("g", "", -1, 0)
        });
    }
    let token = h.token();
    let (_, effects) = h.shard.delete_groups(&["g".into()], token);
    h.run_effects(effects);
    assert_eq!((h.written(token), h.shard.list().count()), (Ok(()), 0));
    after_each_batch(&mut h, |h| {
        let has_offsets = h.shard.group("g").is_some();
        assert!(!has_offsets || h.shard.group_type("g") == Some(GroupType::Consumer));
    });
}

#[test]
fn members_are_removed_without_a_downgrade_that_is_too_large() {
    let mut h = with_members(50, 1);
    h.advance(CONSUMER_SESSION_MS - 1);
    let token = h.join(classic_joining("", &[]));
    assert_eq!(h.join_error(token), None);
    h.advance(1_000);
    assert_eq!(h.described().members.len(), 1);
}

#[test]
fn topics_that_are_too_many_to_store_are_not_searched_for_at_every_heartbeat() {
    let mut h = with_members(0, 1);
    for number in 0..20 {
        h.create_topic(&format!("{number:0200}"), Uuid::from_u128(100 + number), 1);
    }
    h.told(by_regex("a", ".*")).unwrap();
    h.run_searches();
    h.advance(20_000);
    h.told(beat("a", 1)).unwrap();
    assert!(h.searches.is_empty());
    h.told(by_regex("a", "t")).unwrap();
    h.run_searches();
    assert_eq!(h.told(beat("a", 1)), Ok((2, Some(vec![0]))));
}
