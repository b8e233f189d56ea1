//! The active controller's background work. A node that is not active does none of it.
//!
//! It fences silent brokers, moves leadership back to preferred replicas, elects unclean leaders where a topic allows
//! it, and elects the most complete replica where all have crashed. It also removes expired delegation tokens,
//! finalizes new features after an upgrade, and adds the replicas that a topic lacks because brokers were missing.
//!
//! # Broker liveness
//! The rules are in [`highwater_replication::cluster::liveness`]; this module feeds them and writes their result. A
//! broker is fenced when its session times out. It is fenced sooner if it is a *suspect*, because its heartbeat
//! connection has closed or the controller in its process refuses connections: after a short grace, or at once if all
//! its listeners refuse too. Silence does not count while the other voters cannot connect to this controller either.
//!
//! Each task first looks at the committed image to see whether there is work, and then decides again on the
//! controller's thread. Only that second decision is written, so a heartbeat that arrives in between still counts.
//!
//! For example, broker 2 leads `orders-0` in leader epoch 7 with the ISR {2, 3}, and is killed. Its heartbeat
//! connection closes, a probe of its listener is refused, and the controller commits one entry that fences 2 and makes
//! 3 the leader in epoch 8. If the machine of 2 loses power instead, nothing closes or refuses, and the same entry
//! follows after `broker.session.timeout.ms`.

use std::collections::BTreeSet;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use highwater_config::DynamicConfig;
use highwater_host::{clock, task};
use highwater_replication::cluster::broker_changes::fence_broker;
use highwater_replication::cluster::delegation_tokens::sweep_tokens;
use highwater_replication::cluster::election_passes::Pass;
use highwater_replication::cluster::features::{ControllerFeatures, finalize_added_features};
use highwater_replication::cluster::{ClusterImage, MetadataRecord, ReplicationDefaults};
use highwater_replication::runtime::log_names;
use highwater_storage::BrokerId;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval_at};

use crate::broker_sessions::BrokerSessions;
use crate::config_rules::replication_defaults;
use crate::deadline::sleep_until_due;
use crate::election_inputs::ElectionInputs;
use crate::election_log;
use crate::error::log_failure;
use crate::features::supported_features;
use crate::handle::{ControllerHandle, Decision};
use crate::lowered_topics::raise_lowered_topics;
use crate::process_probe::processes_gone;
use crate::scram_notes::provide_salt_secret;

/// The most elections in one pass, as in Kafka. If there may be more, the next pass follows at once.
const MAX_ELECTIONS: usize = 1000;

/// How often replicas on full and slow disks are looked for, while there is such a disk.
const AILING_DISK_INTERVAL: Duration = Duration::from_millis(500);

/// For so long after the last slow disk is fast again, its replicas get their leaderships back as they rejoin the ISRs.
const RETURN_MS: i64 = 30_000;

/// Expired tokens that one pass removes, as in Kafka.
const MAX_SWEPT_TOKENS: usize = 1000;

/// The periodic work of a controller. Dropping it ends the work.
#[derive(Debug)]
pub struct ControllerBackground {
    _tasks: JoinSet<()>,
}

/// What the background tasks share. Cheap to clone.
#[derive(Clone)]
struct Work {
    controller: ControllerHandle,
    sessions: Arc<BrokerSessions>,
    config: Arc<DynamicConfig>,
}

impl ControllerBackground {
    /// Spawns the background tasks of a node with the controller role. Must run inside a tokio runtime.
    pub fn start(
        controller: &ControllerHandle,
        sessions: &Arc<BrokerSessions>,
        config: &Arc<DynamicConfig>,
    ) -> Self {
        let work = Work {
            controller: controller.clone(),
            sessions: Arc::clone(sessions),
            config: Arc::clone(config),
        };
        election_log::follow(controller, sessions);
        let current = config.current();
        let mut tasks = JoinSet::new();
        tasks.spawn(task::boxed(work.clone().check_sessions()));
        tasks.spawn(task::boxed(work.clone().watch_disks()));
        tasks.spawn(task::boxed(work.clone().recover_partitions()));
        tasks.spawn(task::boxed(work.clone().finalize_features()));
        tasks.spawn(task::boxed(provide_salt_secret(controller.clone())));
        let raising = raise_lowered_topics(controller.clone(), Arc::clone(config));
        tasks.spawn(task::boxed(raising));
        if current.auto_leader_rebalance_enable {
            let seconds = current.leader_imbalance_check_interval_seconds;
            tasks.spawn(task::boxed(every(millis(seconds.saturating_mul(1000)), {
                let work = work.clone();
                move || work.clone().run_elections("preferred", Pass::Preferred)
            })));
        }
        if current.delegation_token_secret().is_some() {
            let interval_ms = current.delegation_token_expiry_check_interval_ms;
            tasks.spawn(task::boxed(every(millis(interval_ms), {
                let work = work.clone();
                move || work.clone().sweep_tokens()
            })));
        }
        let interval_ms = current.unclean_leader_election_interval_ms;
        tasks.spawn(task::boxed(every(millis(interval_ms), move || {
            work.clone().run_elections("unclean", Pass::Unclean)
        })));
        Self { _tasks: tasks }
    }
}

impl Work {
    /// Fences brokers whose heartbeats have stopped, and replaces leaders whose brokers apply no metadata, forever. It
    /// checks several times per session timeout, as soon as a broker is suspected to be dead (its connection has
    /// closed, for example), and again when that suspect's shorter grace period is over.
    async fn check_sessions(self) {
        let config = *self.sessions.config();
        let interval = millis(config.check_interval_ms());
        // One millisecond more, because a session expires only after more than the grace.
        let grace = config.disconnect_grace_ms.map(|grace| millis(grace + 1));
        let mut ticks = interval_at(clock::now() + interval, interval);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut gone = self.controller.quorum().gone();
        let mut active = self.controller.active_controller();
        let mut early: Option<Instant> = None;
        loop {
            let is_suspected = tokio::select! {
                _ = ticks.tick() => false,
                () = sleep_until_due(early) => {
                    early = None;
                    false
                }
                () = self.sessions.until_disconnected() => true,
                Ok(()) = gone.changed() => true,
                // A controller that has just become active may already know of processes that are gone.
                Ok(()) = active.changed() => self.controller.active_epoch().is_some(),
            };
            let ids = gone.borrow_and_update().clone();
            self.suspect(&ids);
            if is_suspected {
                early = early.or_else(|| Some(clock::now() + grace?));
                self.look_for_suspects().await;
            }
            self.fence_silent_brokers().await;
            self.replace_stalled_leaders().await;
        }
    }

    /// Marks as probably dead the brokers that share a process with one of the `gone` controllers, whose processes have
    /// ended. They are fenced unless they send a heartbeat within a short grace period. Does nothing unless this
    /// controller is active.
    fn suspect(&self, gone: &BTreeSet<i32>) {
        let Some(epoch) = self.controller.active_epoch() else {
            return;
        };
        let image = self.controller.committed().image();
        self.sessions.with(epoch, &image, |liveness, now_ms| {
            liveness.on_controllers_gone(&image, gone, now_ms);
        });
    }

    /// Tries to connect to the brokers that are suspected to be dead. If every listener of one refuses, its process has
    /// ended, and its session ends without the grace period, so that it is fenced sooner.
    async fn look_for_suspects(&self) {
        let Some(epoch) = self.controller.active_epoch() else {
            return;
        };
        let image = self.controller.committed().image();
        let suspects = self
            .sessions
            .with(epoch, &image, |liveness, _| liveness.suspects(&image));
        let gone = processes_gone(&image, suspects).await;
        self.sessions.with(epoch, &image, |liveness, _| {
            for (id, epoch) in gone {
                liveness.on_process_gone(id, epoch);
            }
        });
    }

    /// Fences the brokers whose sessions have expired, one entry each, so that each election sees the result of the one
    /// before.
    async fn fence_silent_brokers(&self) {
        while let Some(epoch) = self.controller.active_epoch() {
            let image = self.controller.committed().image();
            let deaf_ms = self.deaf_ms(&image);
            let is_silent = self.sessions.with(epoch, &image, |liveness, now_ms| {
                liveness.expired_broker(&image, now_ms - deaf_ms).is_some()
            });
            if !is_silent {
                return;
            }
            let (sessions, inputs) = (Arc::clone(&self.sessions), self.election_inputs());
            let fenced = self.controller.commit(move |image, _| {
                // Check again: a heartbeat may have arrived since.
                let silent = sessions.with(epoch, image, |liveness, now_ms| {
                    liveness.expired_broker(image, now_ms - deaf_ms)
                });
                let records =
                    silent.map(|id| inputs.decide(image, |context| fence_broker(context, id)));
                match (silent, records) {
                    (Some(id), Some(Ok(records))) => Decision {
                        records,
                        response: Ok(Some(id)),
                    },
                    (_, Some(Err(error))) => Decision::unchanged(Err(error)),
                    _ => Decision::unchanged(Ok(None)),
                }
            });
            match fenced.await {
                Ok(Ok(Some(BrokerId(broker_id)))) => {
                    tracing::warn!(name: log_names::OUTAGE, broker_id, "fenced a broker that is silent");
                }
                Ok(Ok(None)) => return,
                Ok(Err(error)) => {
                    return tracing::error!(%error, "the controller failed to fence a broker");
                }
                Err(error) => return log_failure("fencing", &error),
            }
        }
    }

    /// How much of the latest silence may be this controller's own fault, since not even the other voters have reached it.
    /// Their calls may be one check of the sessions apart, which is less than any broker's grace.
    fn deaf_ms(&self, image: &ClusterImage) -> i64 {
        let config = self.sessions.config();
        let session = millis(config.session_timeout_ms);
        let unfenced = image.brokers().values().filter(|broker| !broker.fenced);
        let unfenced = Vec::from_iter(unfenced.map(|broker| broker.id.0));
        let unreached_ms = self
            .controller
            .quorum()
            .unreached_for(session, &unfenced)
            .as_millis();
        let unreached_ms = i64::try_from(unreached_ms).unwrap_or(i64::MAX);
        (unreached_ms - config.check_interval_ms()).max(0)
    }

    /// Moves leadership away from brokers that send heartbeats but apply no metadata. Partitions beyond
    /// [`MAX_ELECTIONS`] wait for the next check of the sessions.
    async fn replace_stalled_leaders(&self) {
        let (image, inputs) = (self.controller.committed().image(), self.election_inputs());
        let stalled = inputs.decide(&image, |context| context.stalled_brokers());
        let brokers: Vec<i32> = stalled.iter().map(|id| id.0).collect();
        if brokers.is_empty() {
            return;
        }
        let replaced = self.controller.commit(move |image, _| {
            let (records, _) = inputs.decide(image, |context| {
                Pass::StalledLeaders.run(context, MAX_ELECTIONS)
            });
            Decision {
                response: records.len(),
                records,
            }
        });
        match replaced.await {
            Ok(0) => {}
            Ok(partitions) => tracing::warn!(
                ?brokers,
                partitions,
                "brokers send heartbeats but apply no metadata, so their partitions were given other leaders: check \
                 their disks"
            ),
            Err(error) => log_failure("replacing stalled leaders", &error),
        }
    }

    /// Moves leaderships away from full and slow disks, takes slow ones out of the ISRs, and gives the leaderships back
    /// once no disk is slow, forever. Costs nothing while all disks are sound.
    async fn watch_disks(self) {
        let worst_disk = || {
            let (epoch, image) = (
                self.controller.active_epoch()?,
                self.controller.committed().image(),
            );
            Some((self.sessions).with(epoch, &image, |liveness, now_ms| {
                liveness.worst_disk(now_ms)
            }))
        };
        loop {
            self.sessions.until_disk_ails().await;
            let mut return_until_ms = i64::MIN;
            while let Some(worst) = worst_disk() {
                let now_ms = self.sessions.now_ms();
                let ails = worst.is_full() || worst.is_slow();
                if ails {
                    let pass = Pass::AilingDisks { now_ms };
                    (self
                        .clone()
                        .run_elections("away from full and slow disks", pass))
                    .await;
                }
                if worst.is_slow() {
                    return_until_ms = now_ms + RETURN_MS;
                } else if now_ms < return_until_ms
                    && self.config.current().auto_leader_rebalance_enable
                {
                    (self.clone().run_elections("preferred", Pass::Preferred)).await;
                } else if !ails {
                    break;
                }
                tokio::time::sleep(AILING_DISK_INTERVAL).await;
            }
        }
    }

    /// Runs the unclean recovery of leaderless partitions, forever: whenever brokers report log ends, the metadata
    /// changes, or a wait for replicas is over.
    async fn recover_partitions(self) {
        let reports = self.sessions.log_ends();
        let mut arrivals = reports.arrivals();
        let mut published = self.controller.committed().published_offset();
        loop {
            let has_work = self.controller.is_active()
                && !reports.with(&self.controller.committed().image(), |recovery| {
                    recovery.is_empty()
                });
            let due_ms = if has_work {
                self.elect_most_complete().await
            } else {
                None
            };
            let due = due_ms.map(|ms| clock::now() + millis((ms - self.sessions.now_ms()).max(0)));
            tokio::select! {
                Ok(()) = arrivals.changed() => {}
                Ok(()) = published.changed(), if has_work => {}
                () = sleep_until_due(due) => {}
            }
        }
    }

    /// Runs one pass of the unclean recovery, which elects the replicas that reported the most complete logs. Returns
    /// when the next pass is due, on the clock of [`BrokerSessions::now_ms`]. A failed pass is repeated with the next
    /// heartbeat's reports.
    async fn elect_most_complete(&self) -> Option<i64> {
        let (sessions, defaults) = (Arc::clone(&self.sessions), self.defaults());
        let timeout_ms = self.config.current().unclean_recovery_timeout_ms;
        let epoch = self.controller.active_epoch()?;
        let submitted = self.controller.commit(move |image, _| {
            // A copy, so that heartbeats need not wait for the pass.
            let (liveness, now_ms) =
                sessions.with(epoch, image, |liveness, now_ms| (liveness.clone(), now_ms));
            let mut pass = sessions.log_ends().with(image, |recovery| {
                recovery.elect(
                    image,
                    &defaults,
                    &liveness,
                    timeout_ms,
                    MAX_ELECTIONS,
                    now_ms,
                )
            });
            let records = std::mem::take(&mut pass.records);
            let elections = records
                .iter()
                .filter(|it| matches!(it, MetadataRecord::PartitionChange(_)));
            Decision {
                response: (elections.count(), pass),
                records,
            }
        });
        let failed = |error| log_failure("unclean recovery", &error);
        let (elected, pass) = submitted.await.map_err(failed).ok()?;
        if let partitions @ 1.. = pass.began_waiting {
            tracing::info!(
                partitions,
                timeout_ms,
                "leader elections wait for replicas that may have more records"
            );
        }
        election_log::warn_of_overdue(&pass.overdue);
        election_log::tell_of_given_up(&pass.given_up);
        if elected > 0 {
            tracing::info!(
                elected,
                "elected the replicas with the most complete logs as leaders"
            );
        }
        if let partitions @ 1.. = pass.timed_out {
            tracing::warn!(
                partitions,
                "unclean.recovery.timeout.ms is over: leaders were elected without the unavailable replicas, and \
                 records that only those replicas have are lost"
            );
        }
        pass.due_ms
    }

    /// Finalizes the features that an earlier release lacked, as soon as every node has registered with support for
    /// them. Runs until the controller stops.
    async fn finalize_features(self) {
        let quorum = self.controller.quorum();
        let mut published = self.controller.committed().published_offset();
        let mut active = self.controller.active_controller();
        let mut voter_set = quorum.voter_set();
        loop {
            let node_id = quorum.node_id();
            let voters = quorum.voter_ids();
            let due = move |image: &ClusterImage| {
                let controllers = ControllerFeatures {
                    node_id,
                    supported: &supported_features(),
                    quorum: &voters,
                };
                finalize_added_features(image, controllers)
            };
            if self.controller.is_active() && !due(&self.controller.committed().image()).is_empty()
            {
                let submitted = self.controller.commit(move |image, _| {
                    let response = due(image);
                    let records = response.iter().cloned().map(Into::into).collect();
                    Decision { records, response }
                });
                match submitted.await {
                    Ok(finalized) => {
                        for record in finalized {
                            let (feature, level) = (record.name, record.feature_level);
                            tracing::info!(
                                feature,
                                level,
                                "finalized a feature that every node supports now"
                            );
                        }
                    }
                    Err(error) => log_failure("finalizing features", &error),
                }
            }
            tokio::select! {
                Ok(()) = published.changed() => {}
                Ok(()) = active.changed() => {}
                Ok(()) = voter_set.changed() => {}
                else => return,
            }
        }
    }

    /// Elects partition leaders by `pass`, at most `MAX_ELECTIONS` in each commit, until none are left, a commit
    /// fails, or this node is no longer the active controller. `kind` names the elections in the log.
    async fn run_elections(self, kind: &'static str, pass: Pass) {
        while self.controller.is_active() {
            let inputs = self.election_inputs();
            let elected = self.controller.commit(move |image, _| {
                let (records, may_be_more) =
                    inputs.decide(image, |context| pass.run(context, MAX_ELECTIONS));
                Decision {
                    response: (records.len(), may_be_more),
                    records,
                }
            });
            match elected.await {
                Ok((0, _)) => return,
                Ok((elected, may_be_more)) => {
                    tracing::info!(kind, elected, "elected partition leaders");
                    if !may_be_more {
                        return;
                    }
                }
                Err(error) => return log_failure(kind, &error),
            }
        }
    }

    /// Removes expired delegation tokens, in passes, until none are left.
    async fn sweep_tokens(self) {
        while self.controller.is_active() {
            let swept = self.controller.commit(|image, now_ms| {
                let records = sweep_tokens(image, MAX_SWEPT_TOKENS, now_ms);
                Decision {
                    response: records.len(),
                    records,
                }
            });
            match swept.await {
                Ok(0) => return,
                Ok(tokens) => tracing::info!(tokens, "removed expired delegation tokens"),
                Err(error) => return log_failure("removing expired tokens", &error),
            }
        }
    }

    fn election_inputs(&self) -> ElectionInputs {
        ElectionInputs::new(&self.controller, &self.sessions, &self.config)
    }

    /// This controller's current `min.insync.replicas` and `unclean.leader.election.enable`, for topics whose metadata
    /// sets neither.
    fn defaults(&self) -> ReplicationDefaults {
        replication_defaults(&self.config.current())
    }
}

/// Runs `work` every `interval`; a run that takes longer delays the next.
async fn every<W: Future<Output = ()>>(interval: Duration, work: impl Fn() -> W) {
    let mut ticks = interval_at(clock::now() + interval, interval);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        work().await;
    }
}

/// Converts a setting in milliseconds to a duration between 1 ms and a year. A negative value means "never", and
/// becomes a year.
fn millis(ms: i64) -> Duration {
    const YEAR: Duration = Duration::from_secs(365 * 24 * 60 * 60);
    u64::try_from(ms).map_or(YEAR, |ms| Duration::from_millis(ms.max(1)).min(YEAR))
}
