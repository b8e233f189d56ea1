//! Refusals as a broker gives them. A client may rely on what an error implies: that a generation which has been refused
//! is never accepted again, for example.

use serde_json::json;

use super::{Doubt, Performer, aim};
use crate::pace::{CLIENT_INTERVAL, wall_ms};
use crate::requests::Request;
use crate::run::{Halt, Run};
use crate::scenario::{Fault, Target};

impl Performer<'_, '_> {
    /// Both errors describe a state that can be over by the next request. A broker counts the in-sync replicas only for
    /// `acks=all`.
    pub(super) async fn fail_write(&mut self) -> Result<(), Halt> {
        let held = self.run.log.struck(self.mark, "Produce");
        let error = if held.is_some_and(Request::lacks_acks) {
            "NOT_LEADER_OR_FOLLOWER"
        } else {
            "NOT_ENOUGH_REPLICAS"
        };
        self.require("release_requests", json!({ "error": error }))
            .await?;
        self.release().await
    }

    /// Expires the session of the member that commits. If the commit names no member, a broker refuses it only because
    /// its transaction has timed out, or the coordinator has moved.
    pub(super) async fn refuse_commit(&mut self) -> Result<(), Halt> {
        let mut commit = self.hold_commit().await?;
        let joined = &self.run.log.habits.joined;
        if commit
            .group
            .as_ref()
            .is_some_and(|group| joined.contains(group))
            && commit.may_name_member()
        {
            let exits = self.run.application.exits.len();
            self.run.note("the drill expires the session");
            self.require("expire_sessions", json!({ "group": commit.group }))
                .await?;
            let is_refused = self.release_commit(&commit).await?;
            self.await_rejoin(exits).await?;
            self.run.log.forget_positions();
            if is_refused {
                return Ok(());
            }
            commit = self.hold_commit().await?;
        }
        if let Some(id) = &commit.transactional_id {
            self.run.note("the drill lets the transaction time out");
            self.require("expire_transaction", json!({ "transactional_id": id }))
                .await?;
        } else {
            self.run.note("the drill moves the coordinator");
            self.require("move_coordinator", json!({ "group": commit.group }))
                .await?;
        }
        if !self.release_commit(&commit).await? {
            self.doubt = Some(Doubt::NotReached("the broker did not refuse the commit"));
        }
        Ok(())
    }

    async fn hold_commit(&mut self) -> Result<Request, Halt> {
        self.strike(Target::Commit, Fault::HoldAll).await?;
        self.require_hold()?;
        let api = aim(Target::Commit, self.reference)?.api;
        self.run
            .log
            .struck(self.mark, api)
            .cloned()
            .ok_or(Halt::Missed)
    }

    /// Returns whether the broker has refused the commit.
    async fn release_commit(&mut self, commit: &Request) -> Result<bool, Halt> {
        self.run.application.output.mark_fault(wall_ms());
        self.release().await?;
        let is_answered = |run: &Run<'_>| run.log.kept[&commit.id].answered;
        self.run.wait_at_most(CLIENT_INTERVAL, is_answered).await?;
        Ok(self.run.log.kept[&commit.id].error.is_some())
    }
}
