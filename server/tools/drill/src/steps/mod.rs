//! Performs the steps of a scenario.

mod after_fetch;
mod at_commits;
mod refusals;

use std::time::Duration;

use anyhow::{Context as _, Result};
use highwater_cluster_client::admin::TopicPartition;
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::input::PARTS;
use crate::pace::{CLIENT_INTERVAL, wall_ms};
use crate::reference::Reference;
use crate::requests::FaultKind;
use crate::run::{FAILED_STARTS, Halt, Run};
use crate::scenario::{Fault, Step, Target};
use crate::verdict::Verdict;

/// The broker that is killed, and the one that has the coordinators meanwhile.
const LEADER: i32 = 2;
const COORDINATOR: i32 = 1;
/// Time for a client to act on a response.
const REACTION: Duration = Duration::from_millis(500);
/// How long a write stays held after SIGTERM, and how long a consumer has to fetch new input or find a new partition.
const SHORT_WAIT: Duration = Duration::from_secs(3);

/// The requests that a target stands for in one application.
struct Aim {
    api: &'static str,
    topics: Vec<String>,
    when: &'static str,
}

fn aim(target: Target, reference: &Reference) -> Result<Aim, Halt> {
    let of = |api| Aim {
        api,
        topics: Vec::new(),
        when: "before",
    };
    let lacks = |reason| Err(Halt::NotReached(reason));
    let commit_api = reference.habits.commit_api();
    match (target, commit_api.filter(|_| reference.has_input)) {
        (Target::Write | Target::Work, _) if !reference.topics.is_empty() => Ok(Aim {
            topics: reference.topics.clone(),
            ..of("Produce")
        }),
        (Target::Write, _) => lacks("there is no --output with records"),
        (Target::EndOfTransaction, _) if reference.habits.apis.contains("EndTxn") => {
            Ok(of("EndTxn"))
        }
        (Target::EndOfTransaction, _) => lacks("the application uses no transactions"),
        (Target::Commit | Target::Work, None) => lacks("the application commits no offsets"),
        (Target::Commit, Some(api)) => Ok(of(api)),
        (Target::Work, Some(_)) => Ok(Aim {
            when: "after",
            ..aim(Target::Commit, reference)?
        }),
    }
}

/// Fails if the runs without faults show that the fault of these steps cannot happen to the application.
pub(crate) fn check_reachable(steps: &[Step], reference: &Reference) -> Result<(), Halt> {
    steps.iter().try_for_each(|step| match step {
        Step::Strike(target, _) => aim(*target, reference).map(drop),
        Step::RefuseCommit | Step::KillAtCommits { .. } => aim(Target::Commit, reference).map(drop),
        Step::Deliver(_) | Step::AddPartition | Step::Rebalance | Step::Evict
            if !reference.has_input =>
        {
            Err(Halt::NotReached("there is no --input"))
        }
        Step::Deliver(fault) => check_reachable(&[**fault], reference),
        Step::Rebalance | Step::Evict if reference.habits.joined.is_empty() => {
            Err(Halt::NotReached("the application joins no group"))
        }
        _ => Ok(()),
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Doubt {
    NotReached(&'static str),
    /// The fault applies to the application, but the drill was too slow for it. Other scenarios do not make up for that.
    Overloaded,
    /// The command has not passed SIGTERM on, so the application may never have begun its shutdown.
    Unsignalled,
}

impl Doubt {
    /// What takes the place of a pass, and why.
    pub(crate) fn verdict(self) -> (Verdict, &'static str) {
        match self {
            Self::NotReached(reason) => (Verdict::FaultNotReached, reason),
            Self::Overloaded => (
                Verdict::NotJudged,
                "the machine was too busy for a kill right after a commit; repeat this scenario with less load",
            ),
            Self::Unsignalled => (
                Verdict::NotJudged,
                "a child of the command needed SIGKILL, and may never have had SIGTERM; if the command is a script, \
                 let it start the application with exec",
            ),
        }
    }
}

pub(crate) struct Performer<'r, 'a> {
    pub(crate) run: &'r mut Run<'a>,
    pub(crate) reference: &'r Reference,
    /// The id of the last request before the fault.
    pub(crate) mark: u64,
    /// Why the fault may have met no work. The run then goes on, and can fail, but not pass.
    pub(crate) doubt: Option<Doubt>,
    /// Whether a fault lets the first write to a topic pass. That is the warm-up of an application without input.
    pub(crate) spares_first_write: bool,
}

impl Performer<'_, '_> {
    /// Performs the steps, and waits until the run can be judged.
    pub(crate) async fn perform(&mut self, steps: &[Step]) -> Result<(), Halt> {
        for step in steps {
            self.step(*step).await?;
        }
        let run = &mut *self.run;
        // The last part waits until the application has recovered, so that even one that has skipped records commits.
        if run.fed.parts < PARTS {
            run.feed(PARTS - 1 - run.fed.parts).await?;
            run.wait(Run::is_ready).await?;
            run.feed(1).await?;
        }
        loop {
            run.check_if_due().await?;
            let found = self.reference.expected.compare(&run.seen.output());
            let is_complete = found.missing.is_empty() && run.is_checked();
            let (now, guarantee) = (run.standing(), run.arguments.expect);
            let is_over = if run.input.is_empty() {
                run.has_finished() || run.pace.is_writing_over(now.quiet, guarantee, is_complete)
            } else {
                run.pace.is_scenario_over(now, guarantee, is_complete)
            };
            if is_over {
                return Ok(());
            }
            run.tick().await?;
        }
    }

    async fn step(&mut self, step: Step) -> Result<(), Halt> {
        let run = &mut *self.run;
        if step.is_fault() {
            run.application.output.mark_fault(wall_ms());
        }
        match step {
            Step::WarmUp => self.warm_up().await,
            Step::Strike(target, fault) => self.strike(target, fault).await,
            Step::Feed => run.feed(1).await,
            Step::Deliver(fault) => self.deliver(*fault).await,
            Step::HoldHeartbeat => self.hold_heartbeat().await,
            Step::AllowWrites => {
                let time = run.pace.time_to_write();
                run.wait_at_most(time, |_| false).await.map(drop)
            }
            Step::AllowCommit => {
                let is_over = |run: &Run<'_>| run.seen.is_committed || !run.is_holding;
                if run.pace.may_commit {
                    run.wait_at_most(run.pace.commit_interval(), is_over)
                        .await?;
                }
                Ok(())
            }
            Step::Release => self.release().await,
            Step::FailWrite => self.fail_write().await,
            Step::RefuseCommit => self.refuse_commit().await,
            Step::KillAtCommits { spread } => self.kill_at_commits(spread).await,
            // An application that has given up on the held request has died with its work in hand all the same.
            Step::Kill if !run.is_holding && run.application.exits.is_empty() => {
                self.require_hold()
            }
            Step::Kill if !run.is_holding => Ok(()),
            Step::Kill => run
                .signal(Signal::KILL, run.pace.patience())
                .await
                .map(drop),
            Step::Terminate => {
                self.require_hold()?;
                if !self.run.signal(Signal::TERM, SHORT_WAIT).await? {
                    self.release().await?;
                    self.run.await_shutdown().await?;
                }
                if self.run.application.had_unsignalled {
                    self.doubt = Some(Doubt::Unsignalled);
                }
                Ok(())
            }
            Step::Rebalance => {
                self.disturb_groups("rebalance_group", "begins a rebalance")
                    .await
            }
            Step::Evict => {
                self.disturb_groups("expire_sessions", "expires the session")
                    .await
            }
            Step::AbortTransaction => {
                let held = run.log.struck(self.mark, "EndTxn");
                let id = held.and_then(|it| it.transactional_id.clone());
                run.note("the drill lets the transaction time out");
                self.require("expire_transaction", json!({ "transactional_id": id }))
                    .await
            }
            Step::AddPartition => self.add_partition().await,
            Step::PlaceLeaders => Ok(self.place_leaders().await?),
            Step::KillLeader => self.kill_leader().await,
        }
    }

    async fn warm_up(&mut self) -> Result<(), Halt> {
        if self.run.input.is_empty() {
            self.spares_first_write = true;
            return Ok(());
        }
        if self.run.pace.commits_rarely {
            self.commit_start().await?;
        }
        self.run.feed(1).await?;
        self.run.wait(Run::is_ready).await
    }

    /// Gives the application's groups an offset to go back to, without waiting for their first commit.
    async fn commit_start(&self) -> Result<()> {
        for (group, topics) in &self.reference.habits.committed {
            let partitions = self.run.input.partitions();
            let own = partitions.filter(|partition| topics.contains(&partition.topic));
            self.run.cluster.commit_start(group, own).await?;
        }
        Ok(())
    }

    /// Makes a call that conflicts if the application has moved on.
    async fn require(&self, name: &str, body: Value) -> Result<(), Halt> {
        let answer = self.run.cluster.attempt(name, body).await?;
        let late = |_| Halt::NotReached("the application gave up before the fault");
        answer.map(drop).map_err(late)
    }

    fn require_hold(&self) -> Result<(), Halt> {
        let exited = Halt::NotReached("the request was over before the fault");
        self.run.is_holding.then_some(()).ok_or(exited)
    }

    async fn release(&mut self) -> Result<(), Halt> {
        self.run.is_holding = false;
        Ok(self
            .run
            .cluster
            .call("clear_request_faults", json!({}))
            .await?)
    }

    async fn arm(&self, aim: &Aim, fault: Fault) -> Result<()> {
        let (name, mut body) = match fault {
            Fault::LoseResponse => ("disconnect_requests", json!({ "when": "after" })),
            Fault::Refuse => ("fail_requests", json!({ "error": "INVALID_RECORD" })),
            Fault::HoldOne => ("hold_requests", json!({ "when": aim.when })),
            Fault::HoldAll => (
                "hold_requests",
                json!({ "when": aim.when, "count": i32::MAX }),
            ),
        };
        body["api"] = aim.api.into();
        let mut topics = Vec::from_iter(aim.topics.iter().map(Some));
        topics.extend(topics.is_empty().then_some(None));
        for topic in topics {
            let writes = topic.and_then(|topic| self.reference.habits.writes.get(topic));
            body["skip"] = u8::from(self.spares_first_write && writes > Some(&1)).into();
            body["topic"] = json!(topic);
            self.run.cluster.call(name, body.clone()).await?;
        }
        Ok(())
    }

    async fn strike(&mut self, target: Target, fault: Fault) -> Result<(), Halt> {
        let aimed = aim(target, self.reference)?;
        // An application without input writes as soon as it has started.
        if self.reference.has_input {
            self.run.begin().await?;
        }
        self.mark = self.run.log.last;
        // Some clients commit the same offsets again and again. The fault is meant for a commit of new work, so it is
        // added while a write is held.
        let follows_write = aimed.api == "OffsetCommit"
            && !self.reference.topics.is_empty()
            && self.run.fed.parts > 0;
        if follows_write {
            let mut write = aim(Target::Write, self.reference)?;
            // The hold of a second topic would outlast the release.
            write.topics.truncate(1);
            self.arm(&write, Fault::HoldOne).await?;
            self.feed_until_struck(&write).await?;
        }
        self.arm(&aimed, fault).await?;
        if follows_write {
            self.require("release_requests", json!({})).await?;
            let (mark, run) = (self.mark, &mut *self.run);
            let is_struck = |run: &Run<'_>| run.log.struck(mark, aimed.api).is_some();
            run.wait(|run| is_struck(run) || run.pace.has_digested(run.standing()))
                .await?;
        }
        self.feed_until_struck(&aimed).await?;
        let struck = self.run.log.struck(self.mark, aimed.api);
        if let (Some(request), Fault::LoseResponse | Fault::Refuse) = (struck, fault) {
            self.run.application.output.mark_fault(request.time);
        }
        let is_held = struck.is_some_and(|it| it.fault == Some(FaultKind::Hold) && !it.answered);
        self.run.is_holding = is_held && self.run.application.is_running();
        Ok(())
    }

    async fn feed_until_struck(&mut self, aim: &Aim) -> Result<(), Halt> {
        let (mark, run) = (self.mark, &mut *self.run);
        let is_struck = |run: &Run<'_>| run.log.struck(mark, aim.api).is_some();
        while !is_struck(run) {
            run.feed(1).await?;
            let is_last = run.fed.parts == PARTS;
            let awaits_commit = is_last && aim.topics.is_empty();
            run.wait(|run| is_struck(run) || run.pace.has_missed(run.standing(), awaits_commit))
                .await?;
            if is_last && !is_struck(run) {
                return Err(Halt::Missed);
            }
        }
        Ok(())
    }

    /// Makes the call `name` for each group with members, and keeps a write held until a member has heard of it.
    async fn disturb_groups(&mut self, name: &str, what: &str) -> Result<(), Halt> {
        self.require_hold()?;
        let mut groups = self.run.cluster.groups().await?;
        groups.retain(|group| !group.members.is_empty());
        if groups.is_empty() {
            return Err(Halt::NotReached("the application had left its group"));
        }
        for group in &groups {
            self.require(name, json!({ "group": group.group })).await?;
        }
        let run = &mut *self.run;
        run.read_log().await?;
        run.note(format!("the drill {what}"));
        let (last, exits) = (run.log.last, run.application.exits.len());
        if !run.log.holds_heartbeat() {
            // Behind a held commit, the heartbeat waits unseen on the same connection.
            let is_unseen =
                self.reference.topics.is_empty() && run.log.habits.apis.contains("JoinGroup");
            let limit = if is_unseen {
                SHORT_WAIT
            } else {
                CLIENT_INTERVAL
            };
            run.wait_at_most(limit, |run| run.log.last_heartbeat > last)
                .await?;
            run.wait_at_most(REACTION, |_| false).await?;
        }
        self.release().await?;
        self.await_rejoin(exits).await
    }

    /// Waits until a group is stable again, or the application has exited more than `exits` times.
    async fn await_rejoin(&mut self, exits: usize) -> Result<(), Halt> {
        self.run.look().await?;
        let has_rejoined = |run: &Run<'_>| {
            let mut groups = run.seen.groups.iter();
            run.application.exits.len() > exits
                || groups.any(|group| group.stable && !group.members.is_empty())
        };
        self.run.wait(has_rejoined).await
    }

    /// Clients look for new partitions every five minutes by default, so the application is restarted to find it.
    async fn add_partition(&mut self) -> Result<(), Halt> {
        let run = &mut *self.run;
        self.mark = run.log.last;
        // A consumer that finds the partition at once must not learn its end before the records are there.
        let hold = json!({ "api": "ListOffsets", "count": i32::MAX });
        run.cluster.call("hold_requests", hold).await?;
        let mut added = Vec::new();
        for topic in &run.input.0 {
            run.cluster.grow(&topic.name, topic.partitions + 1).await?;
            added.push(TopicPartition::new(&*topic.name, topic.partitions));
        }
        run.fed.has_new_partition = true;
        run.feed(1).await?;
        let names = Vec::from_iter(added.iter().map(ToString::to_string)).join(", ");
        run.note(format!("the drill adds {names}, with records"));
        self.release().await?;

        let run = &mut *self.run;
        let is_found = |run: &Run<'_>| added.iter().all(|it| run.log.positions.contains_key(it));
        if run.wait_at_most(SHORT_WAIT, is_found).await? {
            return Ok(());
        }
        run.signal(Signal::TERM, Duration::ZERO).await?;
        run.await_shutdown().await?;
        run.log.positions.clear();
        let hopeless = run.application.exits.len() + FAILED_STARTS;
        let has_started =
            |run: &Run<'_>| run.fetched_partitions() > 0 || run.application.exits.len() >= hopeless;
        run.wait_at_most(run.pace.patience(), has_started).await?;
        if run.wait_at_most(CLIENT_INTERVAL, is_found).await? {
            return Ok(());
        }
        Err(Halt::NotReached(
            "the application does not read a new partition, even after a restart",
        ))
    }

    async fn place_leaders(&self) -> Result<()> {
        let Run {
            cluster,
            input,
            arguments,
            ..
        } = &*self.run;
        for it in cluster.partitions().await? {
            let is_used = input.has(&it.topic) || arguments.output.contains(&it.topic);
            let broker = if is_used { LEADER } else { COORDINATOR };
            if it.leader.context("a partition has no leader")? != broker {
                let body =
                    json!({ "topic": it.topic, "partition": it.partition, "broker": broker });
                cluster.call("move_leader", body).await?;
            }
        }
        Ok(())
    }

    /// Lets the leader store the held write while its followers are cut off. It can acknowledge only `acks=1`.
    async fn kill_leader(&mut self) -> Result<(), Halt> {
        self.require_hold()?;
        let cut = json!({ "broker": LEADER, "peer": "brokers" });
        self.run.cluster.call("cut_link", cut).await?;
        self.release().await?;
        sleep(REACTION).await;
        let (run, leader) = (&mut *self.run, json!({ "broker": LEADER }));
        run.read_log().await?;
        run.note("the drill kills the leader");
        run.cluster.call("kill_broker", leader.clone()).await?;
        run.cluster.call("heal_links", json!({})).await?;
        // A topic may have no other replica, or need all three.
        Ok(run.cluster.call("start_broker", leader).await?)
    }
}
