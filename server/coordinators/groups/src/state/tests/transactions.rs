//! Offsets in transactions.

use highwater_storage::TxnCheck;

use super::*;

const DAY_MS: i64 = 24 * 60 * 60 * 1_000;

impl Harness {
    pub(super) fn commit_in(&mut self, producer_id: i64, request: &CommitRequest) -> CommitOutcome {
        let producer = TransactionalProducer {
            producer_id,
            producer_epoch: 0,
            check: TxnCheck::None,
        };
        let token = self.token();
        let (outcome, effects) = self
            .shard
            .commit_transactional_offsets(request, producer, token, self.now);
        self.run_effects(effects);
        outcome
    }

    pub(super) fn end(&mut self, producer_id: i64, is_commit: bool) -> ReplyToken {
        let marker = TransactionMarker {
            producer_id,
            producer_epoch: 0,
            is_commit,
            coordinator_epoch: 0,
            transaction_version: 1,
        };
        let token = self.token();
        let effects = self.shard.write_marker(marker, token);
        self.run_effects(effects);
        token
    }

    /// The offset of group "g" for partition 0 of "t", and whether it is stable.
    fn fetch(&self) -> (Option<i64>, bool) {
        let offset = || Some(self.shard.group("g")?.offsets().get("t")?.get(&0)?.offset);
        (
            offset(),
            !self.shard.unstable_partitions("g").contains(&("t", 0)),
        )
    }
}

fn simple(offset: i64) -> CommitRequest {
    commit("g", "", -1, offset)
}

#[test]
fn an_offset_is_unstable_from_its_append_until_its_marker_is_committed() {
    for (is_commit, expected) in [(true, 5), (false, 1)] {
        let mut h = Harness::without_delay();
        h.must_commit(&simple(1));
        h.holds_commits = true;
        h.commit_in(9, &simple(5)).unwrap();
        assert_eq!(h.fetch(), (Some(1), false));
        h.commit();
        h.restart();
        assert_eq!(h.shard.unstable_partitions("g"), [("t", 0)].into());
        assert!(h.shard.unstable_partitions("other").is_empty());
        let marker = h.end(9, is_commit);
        assert!(h.is_parked(marker));
        assert_eq!(h.fetch(), (Some(1), false));
        h.commit();
        assert_eq!(h.written(marker), Ok(()));
        assert_eq!(h.fetch(), (Some(expected), true));
        assert_eq!(h.shard.pending, Default::default());
    }
}

#[test]
fn what_is_refused_changes_nothing() {
    let mut h = Harness::without_delay();
    h.append_error = Some(ResponseError::InvalidTxnState);
    h.commit_in(9, &simple(4)).unwrap();
    assert_eq!(h.written(h.next_token), Err(ResponseError::InvalidTxnState));
    let mut too_large = simple(4);
    too_large.offsets[0].metadata = "x".repeat(4_097).into();
    assert_eq!(
        h.commit_in(9, &too_large),
        Ok(vec![Err(ResponseError::OffsetMetadataTooLarge)])
    );
    assert_eq!(h.written(h.next_token), Ok(()));
    assert_eq!(h.fetch(), (None, true));

    h.commit_in(9, &simple(5)).unwrap();
    h.append_error = Some(ResponseError::InvalidProducerEpoch);
    h.end(9, true);
    assert_eq!(h.fetch(), (None, false));
}

#[test]
fn a_member_of_an_earlier_generation_is_fenced() {
    let mut h = Harness::without_delay();
    assert_eq!(
        h.commit_in(9, &commit("g", "a", 1, 5)),
        Err(ResponseError::IllegalGeneration)
    );
    let old = h.stable("g", &["a"]);
    h.must_commit(&commit("g", "a", old, 1));
    h.join(JoinRequest {
        instance_id: Some("i".into()),
        ..newcomer("g", "b")
    });
    h.join(request("g", "a"));
    assert_eq!(h.state("g"), GroupState::CompletingRebalance);
    let replaced = CommitRequest {
        instance_id: Some("i".into()),
        ..commit("g", "a", old + 1, 5)
    };
    for (request, error) in [
        (commit("g", "a", old, 5), ResponseError::IllegalGeneration),
        (commit("g", "a", -1, 5), ResponseError::IllegalGeneration),
        (commit("g", "x", old + 1, 5), ResponseError::UnknownMemberId),
        (commit("g", "", old + 1, 5), ResponseError::UnknownMemberId),
        (replaced, ResponseError::FencedInstanceId),
    ] {
        assert_eq!(h.commit_in(9, &request), Err(error));
    }
    assert_eq!(h.fetch(), (Some(1), true));
    // The rebalance stops neither a current member, nor a producer that names none, nor the marker.
    h.commit_in(9, &commit("g", "a", old + 1, 6)).unwrap();
    h.commit_in(9, &simple(7)).unwrap();
    h.end(9, true);
    assert_eq!(h.fetch(), (Some(7), true));
}

#[test]
fn the_offset_later_in_the_log_holds_whenever_the_markers_come() {
    let mut h = Harness::without_delay();
    h.commit_in(9, &simple(5)).unwrap();
    h.must_commit(&simple(7));
    h.end(9, true);
    assert_eq!(h.fetch(), (Some(7), true));
    h.restart();
    assert_eq!(h.fetch(), (Some(7), true));

    h.commit_in(8, &simple(11)).unwrap();
    h.commit_in(9, &simple(10)).unwrap();
    h.end(9, true);
    assert_eq!(h.fetch(), (Some(10), false));
    h.end(8, true);
    assert_eq!(h.fetch(), (Some(10), true));
}

#[test]
fn deletions_drop_pending_offsets_also_before_they_are_replicated() {
    let deletions: [fn(&mut GroupShard, ReplyToken) -> Effects; 3] = [
        |shard, token| shard.delete_groups(&["g".into()], token).1,
        |shard, token| shard.delete_offsets("g", &[("t".into(), 0)], token).1,
        |shard, _| shard.on_topics_deleted(&[("t".into(), Uuid::from_u128(7))]),
    ];
    for delete in deletions {
        for holds_commits in [false, true] {
            let mut h = Harness::without_delay();
            h.must_commit(&CommitRequest {
                offsets: vec![to_commit("other", 0, 1)],
                ..simple(0)
            });
            h.holds_commits = holds_commits;
            h.commit_in(9, &simple(5)).unwrap();
            let token = h.token();
            let effects = delete(&mut h.shard, token);
            h.run_effects(effects);
            h.commit();
            assert_eq!(h.fetch(), (None, true));
            h.end(9, true);
            h.commit();
            assert_eq!(h.fetch(), (None, true));
        }
    }
}

#[test]
fn a_pending_offset_of_a_later_topic_with_the_same_name_stays() {
    let mut h = Harness::without_delay();
    h.must_commit(&simple(1));
    let mut later = simple(5);
    later.offsets[0].topic_id = Uuid::from_u128(8);
    h.commit_in(9, &later).unwrap();
    let effects = h
        .shard
        .on_topics_deleted(&[("t".into(), Uuid::from_u128(7))]);
    h.run_effects(effects);
    h.end(9, true);
    assert_eq!(h.fetch(), (Some(5), true));
}

#[test]
fn a_pending_offset_keeps_the_committed_one_and_the_group_from_expiring() {
    for committed in [None, Some(1)] {
        let mut h = Harness::without_delay();
        if let Some(offset) = committed {
            h.must_commit(&simple(offset));
        }
        h.commit_in(9, &simple(5)).unwrap();
        h.advance(8 * DAY_MS);
        assert_eq!(h.state("g"), GroupState::Empty);
        assert_eq!(h.fetch(), (committed, false));
        h.end(9, false);
        h.advance(DAY_MS);
        assert!(h.shard.group("g").is_none());
    }
}

#[test]
fn expiry_does_not_drop_a_commit_that_is_being_replicated() {
    for is_transactional in [false, true] {
        let mut h = Harness::without_delay();
        h.must_commit(&simple(1));
        h.advance(7 * DAY_MS - 1);
        h.holds_commits = true;
        if is_transactional {
            h.commit_in(9, &simple(5)).unwrap();
        } else {
            h.commit_request(&simple(5)).0.unwrap();
        }
        h.advance(1);
        h.end(9, true);
        h.commit();
        assert_eq!(h.fetch(), (Some(5), true));
    }
}
