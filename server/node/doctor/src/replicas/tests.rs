use highwater_diagnosis::outages::{Outages, TopicOutage, Trouble};
use highwater_diagnosis::replicas::{Disk, Replicas};
use highwater_diagnosis::{About, Certificate, Event, What};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::ApiKey;

use super::*;
use crate::{Cause, Finding, Scope, by_cause, examine};

/// Partition 0 of each topic is on the brokers 1 to 3, with `min.insync.replicas=2`. 1 leads, and 3 is out of sync.
struct World {
    topics: Vec<&'static str>,
    state: PartitionState,
    /// The brokers that answer.
    own: BTreeMap<i32, OwnReplica>,
    away_ms: BTreeMap<i32, u64>,
}

impl World {
    fn new() -> Self {
        let replica = |log_end| OwnReplica {
            log_end: Some(log_end),
            high_watermark: Some(log_end.min(120)),
            ..OwnReplica::default()
        };
        let mut own = BTreeMap::from([(1, replica(125)), (2, replica(120)), (3, replica(87))]);
        own.get_mut(&1).unwrap().follower_ends = [(2, 120), (3, 87)].into();
        Self {
            topics: vec!["t"],
            state: PartitionState {
                leader: Some(1),
                min_isr: Some(2),
                replicas: vec![1, 2, 3],
                isr: vec![1, 2],
                absent_ms: [(3, 240_000)].into(),
                ..PartitionState::default()
            },
            own,
            away_ms: BTreeMap::new(),
        }
    }

    fn hinder(&mut self, broker: i32, kind: HindranceKind) {
        let detail = "/data".to_owned();
        self.own.get_mut(&broker).unwrap().hindrance = Some(Hindrance { kind, detail });
    }

    /// The lag of broker 3 is 38 now.
    fn had_lag(&mut self, records: i64, age_ms: u64) {
        let earlier = EarlierLag {
            records: Some(records),
            lately: None,
            age_ms,
        };
        self.own
            .get_mut(&1)
            .unwrap()
            .earlier_lags
            .insert(3, earlier);
    }

    fn stop(&mut self, broker: i32, away_ms: u64) {
        self.own.remove(&broker);
        self.away_ms.insert(broker, away_ms);
    }

    fn reports(&self) -> Vec<Report> {
        let outages = self.topics.iter().map(|&topic| TopicOutage {
            topic: topic.to_owned(),
            trouble: match (self.state.leader, self.state.isr.len()) {
                (None, _) => Trouble::NoLeader,
                (_, ..2) => Trouble::UnderMinIsr,
                _ => Trouble::UnderReplicated,
            },
            partitions: vec![0],
            count: 1,
            min_isr: 2,
            missing: [3].into(),
            group: None,
        });
        let report = |(&broker, own): (&i32, &OwnReplica)| {
            let state = PartitionState {
                own: Some(own.clone()),
                ..self.state.clone()
            };
            Report {
                broker,
                outages: Outages {
                    topics: outages.clone().collect(),
                    ..Outages::default()
                },
                replicas: Some(Replicas {
                    topics: self
                        .topics
                        .iter()
                        .map(|&topic| (topic.to_owned(), vec![state.clone()]))
                        .collect(),
                    away_ms: self.away_ms.clone(),
                    ..Replicas::default()
                }),
                ..Report::default()
            }
        };
        self.own.iter().map(report).collect()
    }

    fn third(&self) -> ReplicaStatus {
        replicas(&self.reports()).remove(0).replicas.remove(2)
    }

    fn findings(&self) -> Vec<Finding> {
        examine(&self.reports(), &Scope::default()).findings
    }

    fn causes(&self) -> Vec<Cause> {
        self.findings()
            .iter()
            .map(|finding| finding.cause)
            .collect()
    }
}

#[test]
fn a_replica_that_cannot_append_is_a_problem_at_once() {
    let mut world = World::new();
    assert_eq!(world.causes(), []);
    world.hinder(3, HindranceKind::NoSpace);
    let third = world.third();
    assert_eq!((third.log_end_offset, third.behind), (Some(87), Some(38)));
    assert_eq!(third.state, "out of sync for 4 min: no space left in /data");
    assert_eq!(world.causes(), [Cause::ReplicaCannotAppend]);
}

#[test]
fn a_lag_is_a_problem_if_it_has_not_shrunk_for_half_a_minute_outside_a_move() {
    let mut world = World::new();
    world.had_lag(638, 30_000);
    assert!(world.third().state.ends_with("catching up by 20 records/s"));
    assert_eq!(world.causes(), []);
    let earlier_lags = &mut world.own.get_mut(&1).unwrap().earlier_lags;
    earlier_lags.get_mut(&3).unwrap().lately = Some(37);
    assert_eq!(world.third().state, "out of sync for 4 min");
    world.had_lag(38, 29_000);
    assert_eq!(world.causes(), []);
    world.had_lag(38, 30_000);
    assert_eq!(world.causes(), [Cause::ReplicaBehind]);
    world.state.adding = vec![3];
    assert_eq!(world.causes(), []);
    world.hinder(3, HindranceKind::FetchFails);
    assert_eq!(world.causes(), [Cause::ReplicaBehind]);
    world.own.get_mut(&3).unwrap().hindrance = None;
    (world.state.adding, world.state.observers) = (vec![], vec![3]);
    assert!(world.causes().is_empty() && replicas(&world.reports())[0].is_healthy);
}

#[test]
fn a_broker_is_a_problem_after_five_minutes_unless_it_is_being_drained() {
    let mut world = World::new();
    world.stop(3, 299_000);
    assert_eq!(
        (world.third().log_end_offset, world.causes()),
        (Some(87), vec![])
    );
    world.stop(3, 300_000);
    assert_eq!(world.causes(), [Cause::BrokerAway]);
    world.state.removing = vec![3];
    assert_eq!(world.causes(), []);
}

#[test]
fn no_election_is_offered_while_a_running_broker_has_the_complete_log() {
    let mut world = World::new();
    (world.state.leader, world.state.isr, world.state.eligible) = (None, vec![], vec![1]);
    world.hinder(1, HindranceKind::LogFailed);
    let change = &world.findings()[0].change;
    assert!(
        change.contains("restart broker 1") && !change.contains("unclean"),
        "{change}"
    );
    world.hinder(1, HindranceKind::LogUnavailable);
    assert!(
        world.findings()[0]
            .change
            .ends_with("unclean --topic t --partition 0")
    );
}

#[test]
fn no_election_is_offered_while_a_witness_only_waits_for_the_timeout() {
    let mut world = World::new();
    (world.state.leader, world.state.isr, world.state.eligible) = (None, vec![], vec![1]);
    world.stop(1, 10_000);
    let says = |world: &World, text| world.findings()[0].change.contains(text);
    assert!(says(&world, "--election-type unclean") && !says(&world, "had synced"));
    world.own.get_mut(&2).unwrap().is_witness = true;
    assert!(says(&world, "unclean.recovery.timeout.ms") && !says(&world, "--election-type"));
    world.stop(3, 10_000);
    assert!(says(&world, "fewer than min.insync.replicas") && says(&world, "--election-type"));
    world.state.min_isr = Some(3);
    assert!(says(&world, "a second replica runs") && says(&world, "--election-type"));
}

#[test]
fn brokers_that_only_the_doctor_cannot_reach_are_not_missing() {
    let mut world = World::new();
    world.state.isr = vec![1];
    world.own.retain(|broker, _| *broker == 1);
    let text = world.findings()[0].sentence();
    assert!(
        !text.contains("Missing") && !text.contains("Lowering"),
        "{text}"
    );
}

#[test]
fn a_leader_is_to_be_stopped_only_if_no_other_is_out_of_reach() {
    let mut world = World::new();
    world.topics = vec!["a", "b"];
    (world.state.isr, world.state.eligible) = (vec![1], vec![2, 3]);
    world.hinder(2, HindranceKind::FetchFails);
    world.hinder(3, HindranceKind::FetchFails);
    let offers = |reports: &[Report]| {
        examine(reports, &Scope::default()).findings[0]
            .change
            .contains("Or stop broker 1")
    };
    let mut reports = world.reports();
    assert!(offers(&reports));
    for replicas in reports.iter_mut().flat_map(|report| &mut report.replicas) {
        replicas.topics.get_mut("b").unwrap()[0].leader = Some(2);
    }
    assert!(!offers(&reports));
}

#[test]
fn people_get_one_outage_once_with_a_command_for_each_topic() {
    let mut world = World::new();
    world.topics = vec!["a", "b"];
    (world.state.leader, world.state.isr, world.state.eligible) = (None, vec![], vec![1]);
    world.stop(1, 600_000);
    assert_eq!(world.causes(), [Cause::NoLeader; 2]);
    let [merged] = &by_cause(&world.findings())[..] else {
        panic!("one cause");
    };
    assert_eq!(merged.observed.matches("Missing: broker 1.").count(), 1);
    let commands = merged
        .change
        .lines()
        .filter(|line| line.starts_with("highwater "));
    assert_eq!(
        (commands.count(), merged.change.lines().count()),
        (2, 4),
        "{}",
        merged.change
    );
}

#[test]
fn only_what_has_happened_to_a_node_is_a_problem() {
    let examined = |days: i64, usable_bytes| {
        let mut reports = World::new().reports();
        reports[0].certificates.push(Certificate {
            listener: "SSL".into(),
            subject: "CN=authority".into(),
            left_ms: days * 86_400_000,
        });
        reports[1].replicas.as_mut().unwrap().disks.push(Disk {
            directory: "/data".into(),
            total_bytes: 1000,
            usable_bytes,
            ..Disk::default()
        });
        let examination = examine(&reports, &Scope::default());
        let text = String::from_iter(examination.remarks.iter().map(Finding::sentence));
        (
            examination.findings.len(),
            text.contains("CN=authority expires in 3 days"),
            text.contains("/data on broker 2"),
        )
    };
    assert_eq!(examined(31, 100), (0, false, false));
    assert_eq!(examined(3, 99), (0, true, true));
    assert_eq!(examined(-1, 100), (1, false, false));
}

impl World {
    /// The reports if the syncs of the brokers take these times.
    fn with_syncs(mut self, times_ms: [u64; 3]) -> Vec<Report> {
        for (broker, ms) in (1..).zip(times_ms) {
            if ms > 100 && self.own.contains_key(&broker) {
                self.hinder(broker, HindranceKind::SlowDisk);
            }
        }
        let mut reports = self.reports();
        for (report, ms) in reports.iter_mut().zip(times_ms) {
            report.replicas.as_mut().unwrap().disks.push(Disk {
                directory: "/data".into(),
                slow_sync_ms: Some(ms).filter(|ms| *ms > 5),
                is_slow: ms > 100,
                ..Disk::default()
            });
        }
        reports
    }
}

/// The causes of the findings, and all that is said.
fn told(reports: &[Report]) -> (Vec<Cause>, String) {
    let examination = examine(reports, &Scope::default());
    let all = examination.findings.iter().chain(&examination.remarks);
    let causes = examination.findings.iter().map(|it| it.cause);
    (causes.collect(), all.map(Finding::sentence).collect())
}

#[test]
fn syncs_are_given_up_only_if_no_disk_is_fast_and_a_broker_is_drained_only_for_a_faster_one() {
    for (times_ms, is_problem, drained, gives_up_syncs) in [
        ([1, 1, 1], false, None, false),
        ([1, 1, 20], false, None, false),
        ([20, 20, 20], false, None, true),
        ([1, 1, 6000], true, Some("3"), false),
        ([20, 20, 500], true, Some("3"), false),
        ([1, 500, 500], true, Some("2,3"), false),
        ([150, 150, 6000], true, Some("3"), false),
        ([90, 90, 110], true, None, false),
        ([500, 400, 900], true, None, true),
    ] {
        let (causes, text) = told(&World::new().with_syncs(times_ms));
        assert_eq!(
            causes,
            Vec::from_iter(is_problem.then_some(Cause::SlowDisk)),
            "{text}"
        );
        let drain = text
            .split_once("--drain ")
            .and_then(|(_, ids)| ids.split(' ').next());
        assert_eq!(drain, drained, "{text}");
        assert_eq!(text.contains("add a broker"), drained.is_some(), "{text}");
        assert_eq!(
            text.contains("log.flush.acks.all"),
            gives_up_syncs,
            "{text}"
        );
        let named = format!("/data on broker 3 ({} ms)", times_ms[2]);
        assert_eq!(text.contains(&named), times_ms[2] > 5, "{text}");
    }

    // The disk of a broker that is down may be fast.
    let mut world = World::new();
    world.stop(3, 1000);
    let (_, text) = told(&world.with_syncs([500, 500, 1]));
    assert!(
        text.contains("in 1 partition") && !text.contains("log.flush.acks.all"),
        "{text}"
    );
}

#[test]
fn a_slow_replica_is_not_also_one_that_stays_behind_and_is_named_without_its_disk() {
    let mut world = World::new();
    world.had_lag(38, 60_000);
    world.hinder(3, HindranceKind::SlowDisk);
    let (causes, text) = told(&world.reports());
    assert_eq!(causes, [Cause::SlowDisk]);
    assert!(
        text.contains("slow on broker 3. These replicas are out of sync"),
        "{text}"
    );
}

#[test]
fn a_coordinator_is_not_blamed_for_the_slow_disk_of_another_broker() {
    let causes = |times_ms| {
        let mut reports = World::new().with_syncs(times_ms);
        reports[0].events.push(Event {
            what: What::KeepsFailing {
                api_key: ApiKey::OffsetCommit as i16,
                code: ResponseError::CoordinatorNotAvailable.code(),
            },
            about: About::group("g"),
            client: None,
            detail: String::new(),
            count: 9,
            first_age_ms: 40_000,
            age_ms: 0,
            is_connected: true,
        });
        told(&reports).0
    };
    assert_eq!(causes([1, 1, 1]), [Cause::RefusedRequest]);
    assert_eq!(causes([1, 1, 6000]), [Cause::SlowDisk]);
}
