//! The offsets of a Streams group, and the other types of group with its id.

use super::*;

pub(super) fn committing(
    member_id: &str,
    epoch: i32,
    topic: &str,
    partition: i32,
) -> CommitRequest {
    CommitRequest {
        group_id: "g".into(),
        member_id: member_id.into(),
        instance_id: None,
        generation: epoch,
        retention_ms: None,
        unknown_group_error: ResponseError::GroupIdNotFound,
        offsets: vec![OffsetToCommit {
            topic: topic.into(),
            topic_id: Uuid::nil(),
            partition,
            offset: 42,
            leader_epoch: -1,
            metadata: "".into(),
        }],
    }
}

impl App {
    pub(super) fn commit(&mut self, request: &CommitRequest) -> Result<(), ResponseError> {
        let (_, effects) = self.shard.commit_offsets(request, 1, self.now);
        self.written(effects)
    }

    pub(super) fn topics_with_offsets(&self) -> Vec<&str> {
        let offsets = self.shard.group("g").map(Group::offsets).into_iter();
        offsets.flatten().map(|(topic, _)| &**topic).collect()
    }

    /// The error of a JoinGroup, if it has one at once.
    pub(super) fn join_classic(&mut self) -> Option<ResponseError> {
        self.replies.clear();
        let effects = self.shard.join(newcomer("g", "classic"), 1, self.now);
        self.run(effects);
        match self.replies.pop()? {
            GroupReply::Join(reply) => reply.error,
            other => panic!("{other:?}"),
        }
    }

    fn join_with(&mut self, group_type: GroupType, epoch: i32) -> Result<(), ResponseError> {
        let mut request = joining("other", "").member;
        (request.epoch, request.owned) = (epoch, Some(Default::default()));
        request.topics = Some(Arc::new(["in".into()].into()));
        let effects = match group_type {
            GroupType::Share => self.shard.share_heartbeat(&request, 1, self.now),
            _ => self.shard.consumer_heartbeat(&request, 1, self.now),
        };
        self.run(effects);
        match self.replies.pop() {
            Some(GroupReply::Heartbeat(reply)) => reply.map(drop).map_err(|no| no.error),
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn an_older_epoch_commits_only_for_active_tasks_that_the_member_has_had_since() {
    let stale = Err(ResponseError::StaleMemberEpoch);
    let app = App::two_members(1);
    for (request, expected) in [
        (committing("a", 3, "other", 9), Ok(())),
        (committing("a", 2, "in", 0), Ok(())),
        (committing("a", 2, "rep", 0), Ok(())),
        (committing("a", 2, "rep", 1), stale),
        (committing("a", 2, "log", 0), stale),
        (committing("a", 1, "in", 0), stale),
        (committing("a", 4, "in", 0), stale),
        (committing("b", 2, "in", 1), stale),
        (
            committing("c", 3, "in", 0),
            Err(ResponseError::UnknownMemberId),
        ),
    ] {
        for is_transactional in [false, true] {
            let verdict = app
                .shard
                .validate_for_other_types(&request, is_transactional);
            assert_eq!(verdict, Some(expected), "{request:?}");
        }
    }
    let anonymous = committing("", -1, "in", 0);
    let verdicts =
        [false, true].map(|in_txn| app.shard.validate_for_other_types(&anonymous, in_txn));
    assert_eq!(
        verdicts,
        [Some(Err(ResponseError::UnknownMemberId)), Some(Ok(()))]
    );
    let fetches = [3, 2].map(|epoch| app.shard.validate_offset_fetch("g", Some("a"), epoch));
    assert_eq!(fetches, [Ok(()), stale]);
}

#[test]
fn offsets_of_sources_stay_while_the_group_has_members() {
    let mut app = App::new();
    app.configure(|config| {
        config.session_timeout.default = i32::MAX;
        config.session_timeout.max = i32::MAX;
    });
    app.send(joining("a", "p")).unwrap();
    for topic in ["in", "rep", "other"] {
        assert_eq!(app.commit(&committing("a", 2, topic, 0)), Ok(()));
    }
    let delete = |app: &mut App| {
        let (outcome, effects) = app.shard.delete_offsets("g", &[("rep".into(), 0)], 1);
        app.written(effects).and(outcome.unwrap()[0])
    };
    assert_eq!(delete(&mut app), Err(ResponseError::GroupSubscribedToTopic));
    let config = GroupConfig::default();
    let check_ms = config.offsets_retention_check_interval_ms;
    app.advance(config.offsets_retention_ms + check_ms);
    assert_eq!(app.topics_with_offsets(), ["in", "rep"]);

    app.send(beat("a", -1)).unwrap();
    assert_eq!(delete(&mut app), Ok(()));
    app.reload();
    app.advance(config.offsets_retention_ms - 1);
    assert_eq!(app.topics_with_offsets(), ["in"]);
    app.advance(check_ms + 1);
    assert_eq!(app.shard.list().count(), 0);
    app.compact();
    assert_eq!(app.log, []);
}

#[test]
fn an_empty_group_changes_to_classic_and_back_with_its_offsets() {
    let mut app = App::new();
    app.send(joining("a", "p")).unwrap();
    app.commit(&committing("a", 2, "in", 0)).unwrap();
    assert_eq!(
        app.join_classic(),
        Some(ResponseError::InconsistentGroupProtocol)
    );
    let leaving = |member_id: &str| LeavingMember {
        member_id: member_id.into(),
        instance_id: None,
        reason: "".into(),
    };
    let (results, _) = app.shard.leave("g", &[leaving("a")], 1, app.now);
    assert_eq!(results, [Err(ResponseError::UnknownMemberId)]);
    app.send(beat("a", -1)).unwrap();

    assert_eq!(app.join_classic(), None);
    assert_eq!(app.shard.group_type("g"), Some(GroupType::Classic));
    assert_eq!(app.told(joining("a", "p")), "GroupIdNotFound");
    let (_, effects) = app.shard.leave("g", &[leaving("classic")], 1, app.now);
    app.run(effects);
    assert_eq!(app.told(joining("a", "p")), "2: 0_0 0_1 1_0 1_1");
    for _ in 0..2 {
        let listed = Vec::from_iter(app.shard.list());
        let listed = listed
            .iter()
            .map(|g| (g.group_type, &*g.protocol_type, g.state));
        assert!(listed.eq([(GroupType::Streams, "streams", "Stable")]));
        assert_eq!(app.topics_with_offsets(), ["in"]);
        app.reload();
    }
}

#[test]
fn consumer_and_share_groups_do_not_share_an_id_with_a_streams_group() {
    for other in [GroupType::Consumer, GroupType::Share] {
        let mut app = App::new();
        app.send(joining("a", "p")).unwrap();
        app.send(beat("a", -1)).unwrap();
        assert_eq!(app.join_with(other, 0), Err(ResponseError::GroupIdNotFound));
        assert!(app.shard.describe_consumer_group("g").is_err());
        assert_eq!(app.shard.describe("g"), None);
        app.assert_matches_log();

        app.delete_group().unwrap();
        app.join_with(other, 0).unwrap();
        app.join_with(other, -1).unwrap();
        let refusal = app.send(joining("a", "p")).unwrap_err();
        assert_eq!(refusal.message.unwrap(), "Group g is not a streams group.");
        assert!(app.shard.describe_streams_group("g").is_err());
        app.reload();
        assert_eq!(app.shard.group_type("g"), Some(other));
    }
}
