//! Elections by the ends of the logs.

mod holes;
mod logged;
mod rebuilt;
mod sessions;
mod witnesses;

use highwater_types::{BrokerEpoch, LeaderEpoch};

use super::super::ClusterDelta;
use super::super::elect_leaders::{ElectionType, elect_leaders};
use super::super::intact::Intact;
use super::super::liveness::{BrokerLiveness, LivenessConfig};
use super::super::log_ends::{
    LogEnd, LogEndReport, decode_reports, encode_reports, log_ends_feature,
};
use super::super::records::FeatureRange;
use super::super::registration::register_broker;
use super::super::risky_elections::{Risk, risky_elections};
use super::super::unclean_recovery::{RecoveryPass, UncleanRecovery};
use super::*;

const TIMEOUT_MS: i64 = 1000;
const SESSION_MS: i64 = 9000;

fn log(offset: i64, epochs: &[(i32, i64)]) -> Option<LogEnd> {
    let epochs = epochs.iter().map(|&(epoch, at)| (LeaderEpoch(epoch), at));
    let epochs = epochs.collect();
    Some(LogEnd { offset, epochs })
}

fn up_to(offset: i64) -> Option<LogEnd> {
    log(offset, &[(0, 0)])
}

struct Scene {
    /// What the brokers register with, beside Kafka's features.
    features: Vec<FeatureRange>,
    image: ClusterImage,
    recovery: UncleanRecovery,
    liveness: BrokerLiveness,
}

impl Scene {
    fn new(replicas: &[i32], configs: &[(&str, &str)]) -> Self {
        Self::with_features(vec![log_ends_feature()], replicas, configs)
    }

    fn with_features(
        features: Vec<FeatureRange>,
        replicas: &[i32],
        configs: &[(&str, &str)],
    ) -> Self {
        let mut scene = Self {
            features,
            image: cluster_of(&[]),
            recovery: UncleanRecovery::default(),
            liveness: liveness::idle(&cluster_of(&[])),
        };
        scene.restart(replicas);
        scene.image = with_replicas(&scene.image, "t", &[replicas], configs);
        scene
    }

    /// Brokers 1, 2 and 3 led in epochs 0, 1 and 2 and crashed; some are back.
    fn crashed(min_isr: &str, back: &[i32]) -> Self {
        let mut scene = Self::new(&[1, 2, 3], &[("min.insync.replicas", min_isr)]);
        scene.fence(&[1, 2, 3]);
        scene.restart(back);
        assert_eq!(scene.leader(), -1);
        scene
    }

    fn fence(&mut self, ids: &[i32]) {
        for id in ids {
            self.image = fence(&self.image, *id);
        }
    }

    fn restart(&mut self, ids: &[i32]) {
        for id in ids {
            self.register(*id);
            self.image = unfence(&self.image, *id);
        }
    }

    /// A new run of the broker registers after a crash, and begins to open its logs.
    fn register(&mut self, id: i32) {
        self.register_after(id, None);
    }

    /// The same on a disk that says that the run `stopped` has stopped cleanly.
    fn register_after(&mut self, id: i32, stopped: Option<BrokerEpoch>) {
        let image = &self.image;
        let mut request = registration::request(id);
        request.incarnation_id = Uuid::from_u128(image.offset() as u128);
        request.features.extend(self.features.clone());
        request.previous_broker_epoch = stopped;
        let registered = register_broker(image, &RULES, &liveness::idle(image), request, 0);
        self.image = apply(image, &registered.unwrap().0);
    }

    fn heartbeat(&mut self, id: i32, now_ms: i64) {
        let (image, id) = (&self.image, BrokerId(id));
        let epoch = image.broker(id).unwrap().epoch;
        self.liveness.on_heartbeat(image, id, epoch, 0, now_ms);
    }

    fn fail_over(&mut self, now_ms: i64) {
        self.recovery = UncleanRecovery::default();
        self.liveness = BrokerLiveness::new(LivenessConfig::new(SESSION_MS), &self.image, now_ms);
    }

    fn report_of(&self, end: Option<LogEnd>) -> LogEndReport {
        LogEndReport {
            topic_id: self.image.topic("t").unwrap().id,
            partition: 0,
            partition_epoch: partition(&self.image).partition_epoch,
            intact: match end {
                Some(_) => Intact::Whole {
                    log_start_offset: 0,
                },
                None => Intact::Unknown,
            },
            end,
            is_synced: false,
            damage: None,
        }
    }

    fn report(&mut self, id: i32, end: Option<LogEnd>) {
        let (id, reports) = (BrokerId(id), vec![self.report_of(end)]);
        let epoch = self.image.broker(id).unwrap().epoch;
        self.recovery.on_reports(&self.image, id, epoch, reports);
    }

    fn pass(&mut self, now_ms: i64) -> RecoveryPass {
        let (image, recovery) = (&mut self.image, &mut self.recovery);
        recovery.forget_led(image);
        let outcome = recovery.elect(image, &RULES, &self.liveness, TIMEOUT_MS, 10, now_ms);
        *image = apply(image, &outcome.records);
        assert_invariants(image);
        outcome
    }

    /// The winner, the risk and the log ends of each election since `before` that may have lost records.
    fn risks_since(&self, before: &ClusterImage) -> Vec<(i32, Risk, Option<String>)> {
        let delta = ClusterDelta::between(before, &self.image);
        let elections = risky_elections(before, &self.image, &delta, &self.recovery).into_iter();
        elections
            .map(|it| (it.winner.0, it.risk, it.log_ends))
            .collect()
    }

    fn leader(&self) -> i32 {
        state(&self.image).3
    }

    fn leader_at(&mut self, now_ms: i64) -> i32 {
        self.pass(now_ms);
        self.leader()
    }
}

fn elected(logs: [Option<LogEnd>; 3]) -> i32 {
    let mut scene = Scene::crashed("2", &[1, 2, 3]);
    for (id, end) in (1..).zip(logs) {
        assert_eq!(scene.leader_at(0), -1);
        scene.report(id, end);
    }
    scene.leader_at(0)
}

#[test]
fn the_latest_epoch_wins_then_the_longest_log_then_the_last_leader() {
    assert_eq!(elected([up_to(9), log(7, &[(1, 5)]), up_to(5)]), 2);
    assert_eq!(elected([up_to(8), up_to(9), up_to(5)]), 2);
    assert_eq!(elected([up_to(9), up_to(9), up_to(9)]), 3);
    assert_eq!(elected([None, up_to(9), log(0, &[])]), 2);
}

#[test]
fn a_log_whose_records_were_all_deleted_is_not_behind() {
    assert_eq!(elected([up_to(5), up_to(5), log(9, &[])]), 3);
}

#[test]
fn what_a_deposed_leader_left_does_not_replace_what_the_last_one_may_have_committed() {
    let later = |epoch| log(7, &[(epoch, 5), (0, 0)]);
    assert_eq!(elected([up_to(9), later(1), up_to(9)]), 3);
    // The last leader came back with an older copy.
    assert_eq!(elected([later(1), later(1), up_to(9)]), 1);
    assert_eq!(elected([up_to(9), later(2), up_to(9)]), 2);
}

#[test]
fn an_absent_replica_is_waited_for_until_the_timeout() {
    let mut scene = Scene::crashed("1", &[2, 3]);
    scene.report(2, up_to(9));
    scene.report(3, up_to(5));
    assert_eq!(scene.pass(50).due_ms, Some(50 + TIMEOUT_MS));
    assert_eq!(Pass::Preferred.run(context(&scene.image), 10).0, []);
    assert_eq!(scene.leader_at(49 + TIMEOUT_MS), -1);
    assert_eq!(scene.pass(50 + TIMEOUT_MS).timed_out, 1);
    assert_eq!(scene.leader_at(50 + TIMEOUT_MS), 2);
    assert!(scene.recovery.is_empty());
}

#[test]
fn without_sessions_the_timeout_runs_for_every_replica() {
    let mut scene = Scene::crashed("1", &[1, 2, 3]);
    scene.report(3, up_to(5));
    let mut pass = |now_ms| {
        scene.recovery.elect(
            &scene.image,
            &RULES,
            &scene.liveness,
            TIMEOUT_MS,
            10,
            now_ms,
        )
    };
    assert_eq!(pass(0).due_ms, Some(TIMEOUT_MS));
    assert_eq!(pass(TIMEOUT_MS).timed_out, 1);
}

#[test]
fn nobody_is_elected_without_the_log_of_the_last_leader() {
    let mut scene = Scene::crashed("1", &[1, 2]);
    for is_back in [false, true] {
        if is_back {
            scene.restart(&[3]);
            scene.report(3, None);
        }
        scene.report(1, up_to(9));
        scene.report(2, up_to(9));
        assert_eq!(scene.pass(0), RecoveryPass::default());
        assert_eq!(scene.leader_at(TIMEOUT_MS), -1);
    }
}

#[test]
fn a_fenced_replica_that_has_reported_is_waited_for_only_if_it_has_more() {
    for (offset, leader) in [(5, 3), (9, -1)] {
        let mut scene = Scene::crashed("1", &[1, 2, 3]);
        for (id, offset) in [(1, offset), (2, 5), (3, 5)] {
            scene.report(id, up_to(offset));
        }
        scene.fence(&[1]);
        assert_eq!(scene.leader_at(0), leader);
        assert_eq!(scene.leader_at(TIMEOUT_MS), 3);
    }
}

#[test]
fn reports_of_an_earlier_partition_epoch_or_broker_epoch_do_not_count() {
    let mut scene = Scene::crashed("1", &[1, 2]);
    scene.report(1, up_to(9));
    scene.restart(&[3]);
    scene.report(2, up_to(7));
    scene.report(3, up_to(5));
    assert_eq!(scene.leader_at(0), -1);
    scene.report(1, up_to(9));
    scene.restart(&[1]);
    assert_eq!(scene.leader_at(0), -1);
    scene.report(1, up_to(0));
    assert_eq!(scene.leader_at(0), 2);
}

#[test]
fn an_only_replica_and_a_mixed_cluster_get_the_last_leader_at_once() {
    let mut scene = Scene::new(&[1], &[]);
    scene.restart(&[1]);
    assert_eq!(scene.leader(), 1);

    let mut scene = Scene::crashed("1", &[1]);
    scene.image = with_broker(&scene.image, 2);
    scene.restart(&[3]);
    assert_eq!(scene.leader(), 3);
}

#[test]
fn a_topic_that_allows_unclean_elections_waits_for_live_replicas_only() {
    let mut scene = Scene::new(&[1, 2, 3], &[("unclean.leader.election.enable", "true")]);
    scene.restart(&[1, 2]);
    scene.fence(&[3]);
    scene.report(1, up_to(5));
    assert_eq!(scene.leader_at(0), -1);
    scene.report(2, up_to(9));
    assert_eq!(scene.leader_at(0), 2);
    scene.fence(&[2]);
    scene.report(1, up_to(5));
    assert_eq!(scene.leader_at(0), 1);
}

#[test]
fn an_unclean_election_that_is_asked_for_takes_the_best_replica_that_is_known() {
    let ask = |Scene {
                   image, recovery, ..
               }: &Scene| {
        let elected = elect_leaders(context(image), recovery, ElectionType::Unclean, None);
        let leader = state(&apply(image, &elected.unwrap().0)).3;
        (recovery.has_live_reports(image, &RULES, None), leader)
    };
    let mut scene = Scene::crashed("1", &[1, 2]);
    assert_eq!(ask(&scene), (false, 1));
    scene.report(1, up_to(5));
    scene.report(2, up_to(9));
    assert_eq!(ask(&scene), (true, 2));
}

#[test]
fn reports_are_read_as_written_and_refused_when_cut_short() {
    let scene = Scene::new(&[1], &[]);
    let reports = [None, log(0, &[]), log(9, &[(4, 7), (1, 0)])].map(|end| scene.report_of(end));
    let (bytes, intact) = encode_reports(&reports);
    assert_eq!(decode_reports(&bytes, &intact).unwrap(), reports);
    assert!(decode_reports(&bytes[..bytes.len() - 1], &intact).is_err());
}
