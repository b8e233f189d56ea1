//! Consumers of both protocols that behave as the real ones do, one request at a time.

use ResponseError::*;

use super::*;

#[derive(Debug, Default)]
pub(super) struct Client {
    pub(super) is_classic: bool,
    pub(super) instance_id: Option<Arc<str>>,
    pub(super) member_id: String,
    pub(super) by_regex: bool,
    pub(super) epoch: i32,
    /// The partitions of "t" that it reads.
    pub(super) reads: Vec<i32>,
    /// An assignment that it was told and has not taken up yet.
    told: Option<Vec<i32>>,
    next: Next,
    pub(super) waits_for: Option<ReplyToken>,
}

#[derive(Debug, Default, PartialEq)]
enum Next {
    /// JoinGroup, or a full heartbeat.
    #[default]
    Join,
    Sync(Vec<String>),
    Acknowledge,
    Heartbeat,
}

impl Client {
    pub(super) fn new(number: usize, is_classic: bool, instance_id: Option<Arc<str>>) -> Self {
        Client {
            is_classic,
            instance_id,
            member_id: if is_classic {
                String::new()
            } else {
                format!("n{number}")
            },
            by_regex: number.is_multiple_of(3),
            ..Client::default()
        }
    }

    pub(super) fn is_at_rest(&self) -> bool {
        self.next == Next::Heartbeat && self.told.is_none()
    }

    /// Takes up its assignment. Until then it reads what it was told to give up, and sends heartbeats.
    pub(super) fn reconcile(&mut self) {
        if let Some(told) = self.told.take() {
            let has_revoked = self.reads.iter().any(|index| !told.contains(index));
            self.reads = told;
            if self.is_classic && has_revoked {
                self.next = Next::Join;
            } else if !self.is_classic && self.next == Next::Heartbeat {
                self.next = Next::Acknowledge;
            }
        }
    }

    pub(super) fn notice_metadata(&mut self) {
        self.give_up();
        self.next = Next::Join;
    }

    /// The answer is lost, or has not come in time.
    pub(super) fn give_up(&mut self) {
        if self.waits_for.take().is_some() {
            self.next = Next::Join;
        }
    }

    /// Reads the answer that it waits for, or sends the next request.
    pub(super) fn step(&mut self, h: &mut Harness) {
        let Some(token) = self.waits_for else {
            return self.send(h);
        };
        if h.is_parked(token) {
            return;
        }
        match h.replies.get(&token).cloned() {
            None => self.give_up(),
            Some(GroupReply::Heartbeat(_)) => self.on_heartbeat(h.answer(token)),
            Some(GroupReply::Join(reply)) => self.on_join(&reply),
            Some(GroupReply::Sync(reply)) => match reply.error {
                None => {
                    self.told = Some(assigned_indexes(&reply.assignment));
                    self.next = Next::Heartbeat;
                }
                Some(error) => self.on_classic_error(error),
            },
            Some(other) => panic!("{other:?}"),
        }
        self.waits_for = None;
    }

    fn send(&mut self, h: &mut Harness) {
        if !self.is_classic {
            let request = self.heartbeat();
            self.next = Next::Heartbeat;
            self.waits_for = Some(h.send(&request));
            return;
        }
        match &self.next {
            Next::Join => {
                self.reconcile();
                self.waits_for = Some(h.join(JoinRequest {
                    new_member_id: format!("c{}", h.next_token).into(),
                    instance_id: self.instance_id.clone(),
                    requires_known_member_id: true,
                    supports_skipping_assignment: true,
                    ..classic_joining(&self.member_id, &self.reads)
                }));
            }
            Next::Sync(members) => {
                let assignments = assign_cooperatively(h, members);
                let of: Vec<_> = assignments
                    .iter()
                    .map(|(id, own)| (*id, &own[..]))
                    .collect();
                self.waits_for = Some(h.classic_sync(&self.member_id, self.epoch, &of));
            }
            _ => {
                if let Err(error) = h.heartbeat("g", &self.member_id, self.epoch) {
                    self.on_classic_error(error);
                }
            }
        }
    }

    fn heartbeat(&self) -> ConsumerHeartbeat {
        let id = &self.member_id;
        let request = match self.next {
            Next::Join => ConsumerHeartbeat {
                epoch: self.epoch,
                owned: Some(of_t(&self.reads)),
                regex: self.by_regex.then(|| "t+".into()),
                ..joining_to(id, if self.by_regex { &[] } else { &["t"] })
            },
            Next::Acknowledge => owning(id, self.epoch, &self.reads),
            _ => beat(id, self.epoch),
        };
        ConsumerHeartbeat {
            instance_id: self.instance_id.clone(),
            ..request
        }
    }

    fn on_heartbeat(&mut self, answer: Result<(i32, Option<Vec<i32>>), ResponseError>) {
        match answer {
            Ok((epoch, assignment)) => {
                assert!(epoch >= self.epoch, "an epoch never goes back");
                self.epoch = epoch;
                self.told = assignment.or(self.told.take());
            }
            Err(CoordinatorNotAvailable) => self.next = Next::Join,
            Err(_) => self.lose_everything(),
        }
    }

    fn on_join(&mut self, reply: &JoinReply) {
        match reply.error {
            None => {
                self.member_id = reply.member_id.to_string();
                self.epoch = reply.generation;
                let members = reply.members.iter().filter(|_| !reply.skip_assignment);
                self.next = Next::Sync(members.map(|m| m.member_id.to_string()).collect());
            }
            Some(MemberIdRequired) => self.member_id = reply.member_id.to_string(),
            Some(error) => self.on_classic_error(error),
        }
    }

    fn on_classic_error(&mut self, error: ResponseError) {
        self.next = Next::Join;
        if matches!(error, UnknownMemberId | FencedInstanceId) {
            self.member_id.clear();
        }
        if matches!(
            error,
            UnknownMemberId | FencedInstanceId | IllegalGeneration
        ) {
            self.lose_everything();
        }
    }

    pub(super) fn lose_everything(&mut self) {
        (self.epoch, self.told, self.next) = (0, None, Next::Join);
        self.reads.clear();
    }
}

/// Round robin; a partition that another member says it owns stays unassigned for a round.
fn assign_cooperatively<'a>(h: &Harness, members: &'a [String]) -> Vec<(&'a str, Vec<i32>)> {
    let partitions = h.cluster.load().image.topic("t").unwrap().partitions.len();
    let claims = h.shard.group("g").into_iter().flat_map(Group::members);
    let claims = claims.map(|(id, member)| {
        let owned = &member.protocols[0].metadata[subscription("t").len()..];
        (id, assigned_indexes(&[&[0, 1], owned, &[0; 4]].concat()))
    });
    let claims: Vec<_> = claims.collect();
    let share = |(rank, member_id): (usize, &'a String)| {
        let is_free = |index: &i32| {
            let mut others = claims.iter().filter(|(id, _)| ***id != **member_id);
            !others.any(|(_, owned)| owned.contains(index))
        };
        let mine = (rank..partitions)
            .step_by(members.len())
            .map(|index| index as i32);
        (member_id.as_str(), mine.filter(is_free).collect())
    };
    members.iter().enumerate().map(share).collect()
}
