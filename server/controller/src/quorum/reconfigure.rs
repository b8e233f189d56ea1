//! Carries out the [plan](super::plan) while this node is the active controller, and answers AddRaftVoter and
//! RemoveRaftVoter requests. One request is pending at a time.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::clock;
use openraft::{ChangeMembers, ServerState};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until, timeout};

use super::member::{Ids, Member, entry_bytes};
use super::network::QuorumClient;
use super::node::Node;
use super::plan::{MAX_MEMBERS, Situation, Step, Verdict};
use super::types::{LogId, Metrics, Raft, is_membership_applied};
use crate::raft_id::{node_ids, raft_id};
use crate::voter_set::{VoterChange, VoterChangeError};

/// After this many leases of silence a learner is dropped, and a voter may be replaced by a learner at another address.
/// Either one pings the leader when it is back, and becomes a learner again.
const EXPIRY_LEASES: u32 = 10;
/// For this many leases after it inherited a half-done change, a leader expects the request for it to be sent again.
const RESEND_LEASES: u32 = 5;
/// Entries that a member may lack and still count as caught up.
const MAX_LAG: u64 = 100;

type Outcome = Result<(), VoterChangeError>;
type StepError = Box<dyn std::error::Error + Send + Sync>;

/// A request to change the voters, with the channel for its answer.
pub(super) struct Request {
    pub(super) change: VoterChange,
    pub(super) timeout: Duration,
    /// Whether success is reported only once the new voters are committed, or as soon as they are in this node's log.
    pub(super) ack_when_committed: bool,
    /// `None` once the request is answered.
    pub(super) reply: Option<oneshot::Sender<Outcome>>,
}

impl Request {
    /// Sends `outcome` to the requester, unless it has been answered already.
    fn answer(&mut self, outcome: Outcome) {
        if let Some(reply) = self.reply.take() {
            // Fails only if the requester has stopped waiting.
            let _ = reply.send(outcome);
        }
    }
}

/// The request that the leader is working on.
struct Pending {
    request: Request,
    deadline: Instant,
    /// The error message in case the request times out now.
    reason: String,
    /// The voters that were proposed for the request.
    proposed: Option<Ids>,
}

impl Pending {
    /// Returns whether the proposed voters are in the log. If so, a request without `ack_when_committed` is answered.
    /// It stays pending until the commit all the same, so that no other change begins.
    fn on_membership(&mut self, metrics: &Metrics) -> bool {
        let sets = metrics.membership_config.membership().get_joint_config();
        let has_begun = self.proposed.is_some() && self.proposed.as_ref() == sets.last();
        if has_begun && !self.request.ack_when_committed {
            self.request.answer(Ok(()));
        }
        has_begun
    }
}

/// A term in which this node has been the active controller.
struct ActiveTerm {
    term: u64,
    since: Instant,
}

/// A change of the voters that the previous leader left half done.
struct InheritedChange {
    /// The nodes that the change adds or removes.
    node_ids: BTreeSet<i32>,
    found_at: Instant,
}

/// The task that changes the membership.
pub(super) struct Reconfigurer {
    raft: Raft,
    node: Arc<Node>,
    pending: Option<Pending>,
    /// The last term in which this node was active.
    active: ActiveTerm,
    inherited: Option<InheritedChange>,
}

impl Reconfigurer {
    pub(super) fn new(raft: Raft, node: Arc<Node>) -> Self {
        Self {
            raft,
            node,
            pending: None,
            active: ActiveTerm {
                term: 0,
                since: clock::now(),
            },
            inherited: None,
        }
    }

    /// Takes requests, and the next step of the plan whenever there is one, until Raft shuts down. Silent members need
    /// no timer: every heartbeat changes openraft's metrics, which wakes this loop.
    pub(super) async fn run(mut self, mut requests: mpsc::Receiver<Request>) {
        let mut metrics = self.raft.metrics();
        let mut active = self.node.view.active_controller();
        loop {
            let now = metrics.borrow_and_update().clone();
            let situation = self.situation(&now);
            let requested = self.review(&now, situation.as_ref());
            if let Some(step) = situation.and_then(|it| it.next_step(requested.as_ref())) {
                if let (Step::SetVoters(_), Some(pending)) = (&step, &mut self.pending) {
                    pending.proposed = requested.or(pending.proposed.take());
                }
                let lease = self.node.lease.limit();
                // A step that times out here goes on in openraft; the next one waits until it is committed.
                if let Ok(Err(error)) = timeout(lease, self.take_step(step, &now)).await {
                    tracing::warn!(%error, "failed to change the membership of the controller quorum");
                    sleep(lease).await;
                }
                metrics.mark_changed();
            }
            let deadline = self.pending.as_ref().map(|pending| pending.deadline);
            tokio::select! {
                biased;
                Some(request) = requests.recv() => self.accept(request).await,
                changed = metrics.changed() => if changed.is_err() { return },
                Ok(()) = active.changed() => {}
                () = self.node.roster.news.notified() => {}
                () = sleep_until(deadline.unwrap_or_else(clock::now)), if deadline.is_some() => {}
            }
        }
    }

    /// Collects what the leader needs to choose its next membership change: the members, and which controllers are
    /// running, caught up or silent. `None` unless this node is the active controller and the newest membership is
    /// applied. The first call in a term also records a change that the previous leader left half done.
    fn situation(&mut self, metrics: &Metrics) -> Option<Situation> {
        let Node { roster, lease, .. } = &*self.node;
        let leads = metrics.state == ServerState::Leader && self.node.view.is_active();
        if !leads || !is_membership_applied(metrics) {
            return None;
        }
        let stored = &metrics.membership_config;
        let membership = stored.membership().clone();
        if self.active.term != metrics.current_term {
            self.active = ActiveTerm {
                term: metrics.current_term,
                since: clock::now(),
            };
            self.inherited = match membership.get_joint_config().as_slice() {
                [old, new] => Some(InheritedChange {
                    node_ids: &node_ids(old) ^ &node_ids(new),
                    found_at: clock::now(),
                }),
                _ => None,
            };
        }
        let mut live = roster.live();
        live.insert(metrics.id, roster.profile());
        let near_end = metrics.last_log_index.unwrap_or(0).saturating_sub(MAX_LAG);
        let caught_up = metrics.replication.iter().flatten().filter(|(_, matched)| {
            *matched >= stored.log_id() && matched.is_some_and(|it| it.index >= near_end)
        });
        let silent_for = |limit: Duration| {
            let members = membership.nodes().map(|(id, _)| *id);
            let silent = members.filter(|id| {
                let since = roster.last_heard(*id).unwrap_or(self.active.since);
                *id != metrics.id && since.max(self.active.since).elapsed() > limit
            });
            silent.collect()
        };
        Some(Situation {
            leader: metrics.id,
            live,
            caught_up: caught_up.map(|(id, _)| *id).collect(),
            silent: silent_for(lease.limit() / 2),
            expired: silent_for(lease.limit() * EXPIRY_LEASES),
            is_first_entry: !is_past_first(*stored.log_id()),
            is_compacted: is_past_first(metrics.purged),
            membership,
        })
    }

    /// Makes `request` the pending one if it passes [`Self::check_request`], and answers it with the error otherwise.
    async fn accept(&mut self, mut request: Request) {
        let deadline = clock::now() + request.timeout;
        match self.check_request(&request.change).await {
            Err(error) => request.answer(Err(error)),
            Ok(()) => {
                debug_assert!(self.pending.is_none(), "one change of the voters at a time");
                self.pending = Some(Pending {
                    request,
                    deadline,
                    reason: "The quorum did not commit the voter change before the timeout."
                        .to_owned(),
                    proposed: None,
                });
            }
        }
    }

    /// The checks of a new request: this node is the active controller, no other change is pending, and a controller
    /// that is to be added answers a ping at the given address.
    async fn check_request(&self, change: &VoterChange) -> Outcome {
        if !self.node.view.is_active() {
            return Err(VoterChangeError::NotLeader);
        }
        if self.pending.is_some() {
            let text = "Another change of the voters is under way.";
            return Err(VoterChangeError::TimedOut(text.to_owned()));
        }
        match change {
            VoterChange::Add { voter, .. } if !self.node.view.is_voter(voter.id) => {
                if self.node.roster.settings.own.port == 0 {
                    let text = "The active controller needs a controller listener before another controller can be added.";
                    return Err(VoterChangeError::Invalid(text.to_owned()));
                }
                let address = (voter.host.clone(), voter.port);
                let client = QuorumClient::new(&self.node, raft_id(voter.id), Some(address));
                client.ping().await.map(drop).map_err(|error| {
                    VoterChangeError::TimedOut(format!(
                        "Controller {voter} cannot be added: {error}"
                    ))
                })
            }
            _ => Ok(()),
        }
    }

    /// Answers the pending request if it is complete, refused or timed out. Returns the voters to propose for it if it
    /// has been granted and has not begun yet.
    fn review(&mut self, metrics: &Metrics, situation: Option<&Situation>) -> Option<Ids> {
        let mut pending = self.pending.take()?;
        let has_begun = pending.on_membership(metrics);
        let change = &pending.request.change;
        let sets = metrics.membership_config.membership().get_joint_config();
        let mut granted = None;
        let outcome = if has_begun {
            pending.reason = "The change has begun, but is not committed yet.".to_owned();
            (sets.len() == 1 && is_membership_applied(metrics)).then_some(Ok(()))
        } else {
            match situation.map(|situation| situation.judge(change)) {
                None if metrics.state == ServerState::Leader => None,
                // The entry has left this node's log, but a later leader may still have it.
                None if pending.proposed.is_some() => Some(Err(unknown_outcome())),
                None => Some(Err(VoterChangeError::NotLeader)),
                Some(Verdict::Refuse(_)) if self.is_resent(change, sets) => Some(Ok(())),
                Some(Verdict::Refuse(error)) => Some(Err(error)),
                Some(Verdict::Wait(reason)) => {
                    pending.reason = reason;
                    None
                }
                Some(Verdict::Grant(goal)) => {
                    granted = Some(goal);
                    None
                }
            }
        };
        if outcome.is_none() && clock::now() < pending.deadline {
            self.pending = Some(pending);
            return granted;
        }
        let outcome = outcome.unwrap_or(Err(VoterChangeError::TimedOut(pending.reason)));
        pending.request.answer(outcome);
        None
    }

    /// Whether `change` repeats the one that this leader inherited and has completed, so that it counts as a success
    /// and not as a duplicate. A client that got no answer asks the next leader. True at most once.
    fn is_resent(&mut self, change: &VoterChange, sets: &[Ids]) -> bool {
        let (id, is_added) = match change {
            VoterChange::Add { voter, .. } => (voter.id, true),
            VoterChange::Remove { id, .. } => (*id, false),
        };
        let is_done = sets
            .iter()
            .all(|set| node_ids(set).contains(&id) == is_added);
        let limit = self.node.lease.limit() * RESEND_LEASES;
        self.inherited
            .take_if(|it| is_done && it.node_ids.contains(&id) && it.found_at.elapsed() < limit)
            .is_some()
    }

    /// Carries out `step`, and waits until its entry is applied. `before` are the metrics that the step was chosen on.
    async fn take_step(&mut self, step: Step, before: &Metrics) -> Result<(), StepError> {
        self.node
            .disk_space
            .reserve(entry_bytes(MAX_MEMBERS), false)?;
        let change = match step {
            Step::Compact => return self.compact(before).await,
            Step::SetMembers(details) => {
                let members = details.into_iter().map(|(id, it)| (id, Member(Some(it))));
                ChangeMembers::SetNodes(members.collect())
            }
            Step::RemoveLearners(ids) => ChangeMembers::RemoveNodes(ids),
            Step::SetVoters(ids) => ChangeMembers::ReplaceAllVoters(ids),
        };
        // Removed voters are not retained as learners, but added again in a later step. As learners with the last entry
        // uncommitted they could not be candidates, yet would refuse their votes to shorter logs.
        let mut changed = pin!(self.raft.change_membership(change, false));
        let mut metrics = self.raft.metrics();
        let previous = before.membership_config.log_id();
        // `changed` is not polled past its first entry, because openraft would then end a joint membership by itself.
        tokio::select! {
            biased;
            appended = metrics.wait_for(|now| now.membership_config.log_id() != previous) => drop(appended?),
            result = &mut changed => drop(result?),
        }
        if let Some(pending) = &mut self.pending {
            pending.on_membership(&metrics.borrow());
        }
        metrics.wait_for(is_membership_applied).await?;
        Ok(())
    }

    /// Takes a snapshot if there is none, and purges the log behind it, so that a new learner is sent the snapshot.
    async fn compact(&self, before: &Metrics) -> Result<(), StepError> {
        let mut metrics = self.raft.metrics();
        if !is_past_first(before.snapshot) {
            self.raft.trigger().snapshot().await?;
            metrics.wait_for(|now| is_past_first(now.snapshot)).await?;
        }
        let last = before.last_log_index.unwrap_or(0);
        self.raft.trigger().purge_log(last).await?;
        metrics.wait_for(|now| is_past_first(now.purged)).await?;
        Ok(())
    }
}

/// The answer to a request that this node has worked on, and cannot finish.
pub(super) fn unknown_outcome() -> VoterChangeError {
    let text = "This node is no longer the active controller. The change may have taken effect.";
    VoterChangeError::TimedOut(text.to_owned())
}

/// Whether `log_id` is an entry after entry 0, the initial membership.
fn is_past_first(log_id: Option<LogId>) -> bool {
    log_id.is_some_and(|log_id| log_id.index > 0)
}
