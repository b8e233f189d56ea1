//! Share sessions: the partitions that each member fetches from one broker, and the order of its requests.
//!
//! A session has no timeout and is never evicted. It ends when its member closes it, or with the connection that opened
//! it. The caller must then release the member's acquired records.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kafka_protocol::ResponseError;

use crate::share::stored::TopicIdPartition;

/// The epoch of the request that opens a session.
pub const INITIAL_EPOCH: i32 = 0;
/// The epoch of the request that closes it.
pub const FINAL_EPOCH: i32 = -1;
/// The memory of a session without its group's id, and that of a partition in it.
const SESSION_BYTES: usize = 2048;
const PARTITION_BYTES: usize = 2 * size_of::<SessionPartition>();
/// A session up to this size is exempt from the memory limit, so that large sessions cannot lock it out. The limit on
/// the number of sessions still applies.
const SMALL_SESSION_BYTES: usize = 4096;
/// One session may use the memory limit of all sessions divided by this, because each fetch briefly needs many times
/// the session's memory.
const SESSIONS_IN_ROOM: usize = 16;

/// The member that a session belongs to.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Member {
    pub group_id: Arc<str>,
    /// The id that the client has chosen.
    pub member_id: Arc<str>,
    /// Distinguishes a session from the one that it has replaced.
    serial: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionPartition {
    pub id: TopicIdPartition,
    /// Whether the next response includes the partition even without records: it is new in the session, or had an
    /// error.
    pub must_report: bool,
    /// Whether the partition was ever reported without an error, and so has existed.
    pub was_served: bool,
}

#[derive(Debug)]
struct Session {
    member: Member,
    connection_id: u64,
    next_epoch: i32,
    has_fetched: bool,
    /// In the order in which the next fetch tries them.
    partitions: Vec<SessionPartition>,
}

impl Session {
    fn bytes(&self) -> usize {
        SESSION_BYTES + self.member.group_id.len() + self.partitions.len() * PARTITION_BYTES
    }
}

#[derive(Debug, Default)]
pub struct Sessions {
    by_group: BTreeMap<Arc<str>, BTreeMap<Arc<str>, Session>>,
    by_connection: BTreeSet<(u64, Member)>,
    bytes: usize,
    opened: u64,
}

impl Sessions {
    pub fn count(&self) -> usize {
        self.by_connection.len()
    }

    /// An estimate of the memory that the sessions take.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// Whether a member of this group has a session.
    pub fn has_group(&self, group_id: &str) -> bool {
        self.by_group.contains_key(group_id)
    }

    pub fn has(&self, member: &Member) -> bool {
        let members = self.by_group.get(&member.group_id);
        members.is_some_and(|members| members.contains_key(&member.member_id))
    }

    /// Whether the session that `member` identifies is still open and has not been replaced.
    pub fn is_current(&self, member: &Member) -> bool {
        let members = self.by_group.get(&member.group_id);
        let session = members.and_then(|members| members.get(&member.member_id));
        session.is_some_and(|session| session.member.serial == member.serial)
    }

    /// Opens a session without partitions. It replaces the member's existing session, if any, without releasing
    /// records.
    ///
    /// # Errors
    /// SHARE_SESSION_LIMIT_REACHED.
    pub fn open(
        &mut self,
        (group_id, member_id): (&str, &str),
        connection_id: u64,
        max_sessions: usize,
    ) -> Result<Member, ResponseError> {
        self.opened += 1;
        let known = self.by_group.get_key_value(group_id);
        let member = Member {
            group_id: known.map_or_else(|| group_id.into(), |(id, _)| Arc::clone(id)),
            member_id: member_id.into(),
            serial: self.opened,
        };
        if !self.close(&member) && self.count() >= max_sessions {
            return Err(ResponseError::ShareSessionLimitReached);
        }
        self.by_connection.insert((connection_id, member.clone()));
        let session = Session {
            member: member.clone(),
            connection_id,
            next_epoch: 1,
            has_fetched: false,
            partitions: Vec::new(),
        };
        self.bytes += session.bytes();
        let members = self.by_group.entry(Arc::clone(&member.group_id));
        let member_id = Arc::clone(&member.member_id);
        members.or_default().insert(member_id, session);
        Ok(member)
    }

    /// Checks a request's epoch and advances the session's. [`FINAL_EPOCH`] is always accepted, and must be followed by
    /// [`close`](Self::close).
    ///
    /// # Errors
    /// SHARE_SESSION_NOT_FOUND, or INVALID_SHARE_SESSION_EPOCH.
    pub fn go_on(&mut self, ids: (&str, &str), epoch: i32) -> Result<Member, ResponseError> {
        if epoch == INITIAL_EPOCH {
            return Err(ResponseError::InvalidShareSessionEpoch);
        }
        let session = find(&mut self.by_group, ids).ok_or(ResponseError::ShareSessionNotFound)?;
        if epoch == session.next_epoch {
            session.next_epoch = epoch.checked_add(1).unwrap_or(1);
        } else if epoch != FINAL_EPOCH {
            return Err(ResponseError::InvalidShareSessionEpoch);
        }
        Ok(session.member.clone())
    }

    /// Adds and removes the partitions that a fetch names, and returns all, in the order in which to try them.
    ///
    /// # Errors
    /// SHARE_SESSION_LIMIT_REACHED when the session is too large for `room`, the memory limit of all sessions. The
    /// caller must then close the session.
    pub fn update(
        &mut self,
        member: &Member,
        named: &[TopicIdPartition],
        forgotten: &[TopicIdPartition],
        room: usize,
    ) -> Result<Vec<SessionPartition>, ResponseError> {
        let session = find(&mut self.by_group, (&member.group_id, &member.member_id));
        let session = session.ok_or(ResponseError::ShareSessionNotFound)?;
        let before = session.bytes();
        let partitions = &mut session.partitions;
        if !named
            .iter()
            .eq(partitions.iter().map(|partition| &partition.id))
        {
            let mut known: BTreeSet<_> = partitions.iter().map(|partition| partition.id).collect();
            let new = named.iter().filter(|id| known.insert(**id));
            partitions.extend(new.map(|&id| SessionPartition {
                id,
                must_report: true,
                was_served: false,
            }));
        }
        if !forgotten.is_empty() {
            let forgotten: BTreeSet<_> = forgotten.iter().collect();
            partitions.retain(|partition| !forgotten.contains(&partition.id));
            partitions.shrink_to_fit();
        }
        let (bytes, partitions) = (session.bytes(), &session.partitions);
        self.bytes = self.bytes - before + bytes;
        if bytes > SMALL_SESSION_BYTES
            && (bytes > before || !session.has_fetched)
            && (self.bytes > room || bytes > room / SESSIONS_IN_ROOM)
        {
            return Err(ResponseError::ShareSessionLimitReached);
        }
        session.has_fetched = true;
        Ok(partitions.clone())
    }

    /// Moves a partition to the back of the fetch order after it was the first in a response to deliver records, and so
    /// could use the full fetch limits. Each of n partitions with available records thus comes first within n non-empty
    /// responses, however many empty fetches lie between them.
    pub fn on_served_first(&mut self, member: &Member, id: TopicIdPartition) {
        if let Some(session) = find(&mut self.by_group, (&member.group_id, &member.member_id))
            && let Some(index) = session.partitions.iter().position(|it| it.id == id)
        {
            session.partitions[index..].rotate_left(1);
        }
    }

    /// Notes for some partitions whether the response has an error for them.
    pub fn on_reported(&mut self, member: &Member, errors: &BTreeMap<TopicIdPartition, bool>) {
        let session = find(&mut self.by_group, (&member.group_id, &member.member_id));
        for partition in session
            .into_iter()
            .flat_map(|session| &mut session.partitions)
        {
            if let Some(&has_error) = errors.get(&partition.id) {
                partition.must_report = has_error;
                partition.was_served |= !has_error;
            }
        }
    }

    /// Ends the member's session, and returns whether it had one.
    pub fn close(&mut self, member: &Member) -> bool {
        let Some(members) = self.by_group.get_mut(&member.group_id) else {
            return false;
        };
        let Some(session) = members.remove(&member.member_id) else {
            return false;
        };
        if members.is_empty() {
            self.by_group.remove(&member.group_id);
        }
        self.bytes -= session.bytes();
        let by_connection = (session.connection_id, session.member);
        self.by_connection.remove(&by_connection)
    }

    /// The members whose present sessions were opened on this connection.
    pub fn of_connection(&self, connection_id: u64) -> Vec<Member> {
        if self.by_connection.is_empty() {
            return Vec::new();
        }
        let lowest = Member {
            group_id: "".into(),
            member_id: "".into(),
            serial: 0,
        };
        let from = self.by_connection.range((connection_id, lowest)..);
        let own = from.take_while(|(id, _)| *id == connection_id);
        own.map(|(_, member)| member.clone()).collect()
    }
}

fn find<'a>(
    by_group: &'a mut BTreeMap<Arc<str>, BTreeMap<Arc<str>, Session>>,
    (group_id, member_id): (&str, &str),
) -> Option<&'a mut Session> {
    by_group.get_mut(group_id)?.get_mut(member_id)
}

#[cfg(test)]
mod tests {
    use ResponseError::*;
    use uuid::Uuid;

    use super::*;

    const A: (&str, &str) = ("g", "a");

    fn indexes(sessions: &mut Sessions, epoch: i32, named: &[i32], forgotten: &[i32]) -> Vec<i32> {
        let ids = |all: &[i32]| {
            all.iter()
                .map(|index| (Uuid::nil(), *index))
                .collect::<Vec<_>>()
        };
        let member = sessions.go_on(A, epoch).unwrap();
        let all = sessions.update(&member, &ids(named), &ids(forgotten), usize::MAX);
        all.unwrap().iter().map(|one| one.id.1).collect()
    }

    #[test]
    fn requests_come_in_the_order_of_their_epochs() {
        let mut sessions = Sessions::default();
        assert_eq!(sessions.go_on(A, 1), Err(ShareSessionNotFound));
        assert_eq!(sessions.go_on(A, FINAL_EPOCH), Err(ShareSessionNotFound));
        let member = sessions.open(A, 1, 10).unwrap();
        for wrong in [0, 2, -2] {
            assert_eq!(sessions.go_on(A, wrong), Err(InvalidShareSessionEpoch));
        }
        find(&mut sessions.by_group, A).unwrap().next_epoch = i32::MAX;
        for epoch in [i32::MAX, 1, 2, FINAL_EPOCH] {
            assert_eq!(sessions.go_on(A, epoch).as_ref(), Ok(&member));
        }
    }

    #[test]
    fn partitions_are_added_forgotten_and_rotated() {
        let mut sessions = Sessions::default();
        let member = sessions.open(A, 1, 10).unwrap();
        assert_eq!(indexes(&mut sessions, 1, &[5, 3, 5, 4], &[]), [5, 3, 4]);
        sessions.on_served_first(&member, (Uuid::nil(), 5));
        // A ShareAcknowledge.
        sessions.go_on(A, 2).unwrap();
        assert_eq!(indexes(&mut sessions, 3, &[3], &[]), [3, 4, 5]);
        assert_eq!(indexes(&mut sessions, 4, &[6], &[3, 9]), [4, 5, 6]);
        assert!(sessions.close(&member));
        assert_eq!((sessions.bytes(), sessions.has_group("g")), (0, false));
    }

    #[test]
    fn the_end_of_an_older_connection_leaves_a_newer_session() {
        let mut sessions = Sessions::default();
        let older = sessions.open(A, 1, 10).unwrap();
        let other = sessions.open(("h", "b"), 1, 10).unwrap();
        let member = sessions.open(A, 2, 10).unwrap();
        assert!(
            sessions.has(&older) && !sessions.is_current(&older) && sessions.is_current(&member)
        );
        assert_eq!(sessions.of_connection(1), [other]);
        assert_eq!(sessions.of_connection(2), [member]);
    }

    #[test]
    fn sessions_and_their_partitions_are_bounded() {
        let mut sessions = Sessions::default();
        sessions.open(A, 1, 1).unwrap();
        assert_eq!(
            sessions.open(("g", "b"), 2, 1),
            Err(ShareSessionLimitReached)
        );
    }

    #[test]
    fn large_sessions_leave_room_for_other_large_ones_and_never_keep_out_a_small_one() {
        let mut sessions = Sessions::default();
        let mut opens = |group_id: &str, partitions: i32| {
            let member = sessions.open((group_id, "m"), 1, 100).unwrap();
            let named = Vec::from_iter((0..partitions).map(|index| (Uuid::nil(), index)));
            let is_open = sessions.update(&member, &named, &[], 16 << 20).is_ok();
            is_open || !sessions.close(&member)
        };
        assert!(!opens("huge", 50_000));
        let large = (0..20).filter(|group| opens(&group.to_string(), 20_000));
        assert_eq!(large.count(), 17);
        assert!(opens("small", 40));
    }
}
