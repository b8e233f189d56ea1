//! The follower's side of a fetch session (KIP-227). The leader remembers the partitions of the
//! session, so that an incremental fetch names only those that have changed.

use std::collections::{BTreeMap, BTreeSet};

use highwater_storage::TopicId;

use crate::runtime::leader_endpoint::{FetchPartition, TopicIdPartition};
use crate::state::follower::FetchPosition;

/// A partition by the id of its topic.
pub(super) type Key = (TopicId, i32);

/// A partition that may have changed since the last fetch, with `None` if it is not to be fetched.
pub(super) type Change = (Key, Option<Wanted>);

/// The first epoch of a session's incremental fetches; 0 opens one.
const FIRST_EPOCH: i32 = 1;

/// A partition that is to be fetched.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) partition: FetchPartition,
    /// The partition is new, or back from a slow step or a back-off, and has not used what the
    /// leader last said about it.
    pub(super) is_joining: bool,
    /// The partition's place in a request, lowest first. A leader fills its response in that order,
    /// so a partition gets the highest rank after each turn. Each then has its turn also
    /// without a session, or when it leaves the session and comes back.
    pub(super) rank: u64,
}

/// The follower's copy of what the leader remembers of the session.
#[derive(Debug, Default)]
pub(super) struct FetchSession {
    /// 0 for none.
    id: i32,
    /// The epoch of the next fetch; 0 opens a session and closes the one of `id`.
    next_epoch: i32,
    wanted: BTreeMap<Key, Wanted>,
    /// The partitions that the last fetch removed from the session only so that the next one can
    /// add them as new.
    rejoining: BTreeSet<Key>,
}

/// The part of a fetch request that depends on the session.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct SessionRequest {
    pub(super) session_id: i32,
    pub(super) session_epoch: i32,
    /// The partitions that are new or have changed.
    pub(super) partitions: Vec<FetchPartition>,
    pub(super) forgotten: Vec<TopicIdPartition>,
    /// Whether the leader may park the fetch. Not while a partition joins: a leader that does not
    /// know the partition yet would say so only after the wait, and would not notice its first
    /// records meanwhile.
    pub(super) may_wait: bool,
}

impl FetchSession {
    /// Applies `changes` to the session and builds its next fetch: a full one that opens a session,
    /// or an incremental one with only what has changed. `None` when there is nothing to fetch.
    pub(super) fn next(&mut self, changes: Vec<Change>) -> Option<SessionRequest> {
        let mut named = std::mem::take(&mut self.rejoining);
        let mut may_wait = named.is_empty();
        let mut forgotten = Vec::new();
        for (key, wanted) in changes {
            let Some(wanted) = wanted else {
                forgotten.extend(
                    self.wanted
                        .remove(&key)
                        .map(|told| told.partition.partition),
                );
                continue;
            };
            let is_joining = wanted.is_joining;
            may_wait &= !is_joining;
            match self.wanted.insert(key, wanted).map(|told| told.partition) {
                // Within a session the leader does not repeat a high watermark that it has sent
                // once, so the partition is removed and added again.
                Some(told) if is_joining => {
                    forgotten.push(told.partition);
                    named.remove(&key);
                    self.rejoining.insert(key);
                }
                Some(told) if !has_changed(&told, &self.wanted[&key].partition) => {}
                _ => {
                    named.insert(key);
                }
            }
        }
        debug_assert!(
            self.rejoining
                .iter()
                .all(|key| self.wanted.contains_key(key)),
            "a partition that rejoins is wanted"
        );
        // A session ends with its last partition.
        if self.wanted.len() == self.rejoining.len() {
            self.next_epoch = 0;
        }
        let mut named: Vec<&Wanted> = if self.next_epoch < FIRST_EPOCH {
            self.rejoining.clear();
            forgotten.clear();
            self.wanted.values().collect()
        } else {
            named
                .iter()
                .filter_map(|key| self.wanted.get(key))
                .collect()
        };
        named.sort_by_key(|wanted| wanted.rank);
        let partitions = named.iter().map(|it| it.partition.clone()).collect();
        (!self.wanted.is_empty()).then_some(SessionRequest {
            session_id: self.id,
            session_epoch: self.next_epoch,
            partitions,
            forgotten,
            may_wait,
        })
    }

    /// The fetch position that was last sent to the leader for a partition. An incremental fetch
    /// does not repeat it, but the leader's answers refer to it. `None` if the partition is not in
    /// the session, or is yet to rejoin it.
    pub(super) fn sent(&self, key: &Key) -> Option<FetchPosition> {
        let told = self.wanted.get(key)?;
        (!self.rejoining.contains(key)).then_some(told.partition.position)
    }

    /// Advances the session's epoch after a response. A `session_id` of 0 means that the leader
    /// keeps no session, and the next fetch is a full one.
    pub(super) fn on_response(&mut self, session_id: i32) {
        if session_id == 0 {
            self.id = 0;
            self.next_epoch = 0;
        } else {
            self.id = session_id;
            self.next_epoch = if self.next_epoch == i32::MAX {
                FIRST_EPOCH
            } else {
                self.next_epoch + 1
            };
        }
    }

    /// Forgets the session, because the leader does not have it or expects another epoch. The next
    /// fetch opens a new one.
    pub(super) fn on_session_error(&mut self) {
        self.id = 0;
        self.next_epoch = 0;
    }

    /// Handles a fetch without a response, which the leader may or may not have applied to the
    /// session. The next fetch closes the session and opens another.
    pub(super) fn on_no_response(&mut self) {
        self.next_epoch = 0;
    }
}

/// Whether an incremental fetch has to name a partition, because `wanted` differs from what the
/// leader was `told`. A new high watermark alone is no reason.
fn has_changed(told: &FetchPartition, wanted: &FetchPartition) -> bool {
    told.position != wanted.position
        || told.log_start_offset != wanted.log_start_offset
        || told.synced_offset != wanted.synced_offset
        || told.max_bytes != wanted.max_bytes
}

#[cfg(test)]
mod tests {
    use highwater_storage::{LeaderEpoch, TopicPartition};
    use uuid::Uuid;

    use super::*;

    const TOPIC_ID: TopicId = TopicId(Uuid::from_u128(1));

    fn changed(number: i32, change: impl FnOnce(&mut Wanted)) -> Change {
        let partition = FetchPartition {
            partition: TopicIdPartition {
                topic_id: TOPIC_ID,
                topic_partition: TopicPartition::new("t", number),
            },
            position: FetchPosition {
                fetch_offset: 5,
                leader_epoch: LeaderEpoch(1),
                last_fetched_epoch: None,
            },
            log_start_offset: 0,
            synced_offset: None,
            high_watermark: 0,
            max_bytes: 1,
        };
        let mut wanted = Wanted {
            partition,
            is_joining: false,
            rank: 0,
        };
        change(&mut wanted);
        ((TOPIC_ID, number), Some(wanted))
    }

    fn at(number: i32, fetch_offset: i64) -> Change {
        changed(number, |it| {
            it.partition.position.fetch_offset = fetch_offset
        })
    }

    fn joining(number: i32) -> Change {
        changed(number, |it| it.is_joining = true)
    }

    fn left_out(number: i32) -> Change {
        ((TOPIC_ID, number), None)
    }

    /// The session's id and epoch, the partitions that are named and forgotten, and whether the fetch may wait.
    fn next(
        session: &mut FetchSession,
        changes: Vec<Change>,
    ) -> (i32, i32, Vec<i32>, Vec<i32>, bool) {
        let request = session.next(changes).expect("something is wanted");
        let number = |partition: &TopicIdPartition| partition.topic_partition.partition;
        let named = request.partitions.iter();
        (
            request.session_id,
            request.session_epoch,
            named.map(|wanted| number(&wanted.partition)).collect(),
            request.forgotten.iter().map(number).collect(),
            request.may_wait,
        )
    }

    /// A session 7 that knows partitions 0 to 2 at offset 5.
    fn session() -> FetchSession {
        let mut session = FetchSession::default();
        let request = next(&mut session, (0..3).map(joining).collect());
        assert_eq!(request, (0, 0, vec![0, 1, 2], vec![], false));
        session.on_response(7);
        session
    }

    #[test]
    fn only_news_are_told_within_a_session() {
        let mut session = session();
        let request = next(&mut session, vec![at(0, 5), at(1, 6)]);
        assert_eq!(request, (7, 1, vec![1], vec![], true));
        session.on_response(7);
        let request = next(&mut session, vec![left_out(1), joining(3), left_out(4)]);
        assert_eq!(request, (7, 2, vec![3], vec![1], false));
    }

    #[test]
    fn a_high_watermark_alone_is_no_news_but_a_log_start_is() {
        let moved = changed(0, |it| it.partition.high_watermark = 5);
        let started = changed(1, |it| it.partition.log_start_offset = 1);
        assert_eq!(next(&mut session(), vec![moved, started]).2, [1]);
    }

    #[test]
    fn a_partition_that_joins_again_is_forgotten_first() {
        let mut session = session();
        let request = next(&mut session, vec![joining(1)]);
        assert_eq!(request, (7, 1, vec![], vec![1], false));
        assert_eq!(session.sent(&(TOPIC_ID, 1)), None);
        session.on_response(7);
        assert_eq!(next(&mut session, vec![]), (7, 2, vec![1], vec![], false));
        session.on_response(7);
        assert_eq!(next(&mut session, vec![]), (7, 3, vec![], vec![], true));
    }

    #[test]
    fn without_a_session_everything_is_told_each_time() {
        let mut session = session();
        for _ in 0..2 {
            session.on_response(0);
            let request = next(&mut session, vec![]);
            assert_eq!(request, (0, 0, vec![0, 1, 2], vec![], true));
        }
    }

    #[test]
    fn a_session_that_is_gone_is_opened_anew() {
        let mut session = session();
        session.on_session_error();
        let request = next(&mut session, vec![left_out(1)]);
        assert_eq!(request, (0, 0, vec![0, 2], vec![], true));
    }

    #[test]
    fn after_a_lost_answer_the_session_is_closed_and_another_one_opened() {
        let mut session = session();
        session.on_no_response();
        let request = next(&mut session, vec![]);
        assert_eq!(request, (7, 0, vec![0, 1, 2], vec![], true));
        session.on_response(8);
        let request = next(&mut session, vec![at(0, 6)]);
        assert_eq!(request, (8, 1, vec![0], vec![], true));
    }

    #[test]
    fn what_was_left_out_without_a_fetch_does_not_stay_in_the_session() {
        let mut session = session();
        assert_eq!(session.next((0..3).map(left_out).collect()), None);
        let request = next(&mut session, vec![at(0, 5)]);
        assert_eq!(request, (7, 0, vec![0], vec![], true));
    }

    #[test]
    fn the_epoch_wraps_to_one() {
        let mut session = session();
        session.next_epoch = i32::MAX;
        session.on_response(7);
        assert_eq!(next(&mut session, vec![]).1, 1);
    }

    #[test]
    fn it_is_known_what_was_asked_for() {
        let session = session();
        let sent = |number| Some(session.sent(&(TOPIC_ID, number))?.fetch_offset);
        assert_eq!((sent(1), sent(9)), (Some(5), None));
    }
}
