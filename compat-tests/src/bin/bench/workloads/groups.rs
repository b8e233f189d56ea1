//! Groups of the consumer protocol (KIP-848), each of 100 members on the same 1,000 partitions.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use anyhow::Result;
use compat_tests::groups::coordinator::set_heartbeat_interval;

use crate::broker::Bench;
use crate::load::member::{Group, Member, committing};
use crate::load::{Length, LoadThread, Measured, Samples, Topic, run_window};
use crate::page_cache;
use crate::report::{Figure, figure};
use crate::settings::Settings;
use crate::warm_up::warm_up;

const MEMBERS: usize = 100;
const PARTITIONS_A_MEMBER: usize = 10;
/// Of the workload that only sends heartbeats.
const GROUPS: usize = 20;
/// Apache Kafka's default.
const INTERVAL: Duration = Duration::from_secs(5);
/// For 20 s after a change, Highwater tells shorter intervals.
const QUIET: Duration = Duration::from_secs(21);
/// Setting up takes long, so one round has several windows.
const WINDOWS: usize = 3;
/// So many quiet groups get one more member.
const JOINS: u32 = 5;

/// Whether the group's `consumer.heartbeat.interval.ms` is set to the default, which Highwater then keeps to.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Interval {
    Unset,
    Set,
}

/// All members of a new group join at once.
pub(crate) fn settle(
    bench: &mut Bench,
    settings: &Settings,
    interval: Interval,
) -> Result<Vec<Figure>> {
    let topic = prepare(bench, settings)?;
    let id = new_group_id();
    if interval == Interval::Set {
        set_heartbeat_interval(bench.addresses[0], &id, INTERVAL.as_millis() as i32)?;
    }
    let mut group = Group::new(&topic, id);
    let began = group.add(settings.scaled(MEMBERS), Duration::ZERO)?;
    let taken = group.settle()? - began;
    group.leave()?;
    Ok(vec![figure("settled", "ms", taken.as_secs_f64() * 1e3)])
}

/// Quiet groups only send heartbeats; then some get one more member.
pub(crate) fn heartbeats(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topic = prepare(bench, settings)?;
    let mut groups = Vec::from_iter((0..GROUPS).map(|_| Group::new(&topic, new_group_id())));
    for group in &mut groups {
        group.add(settings.scaled(MEMBERS), INTERVAL)?;
    }
    for group in &mut groups {
        group.settle()?;
        group.wait_for_one_epoch()?;
    }
    std::thread::sleep(QUIET);
    for group in &mut groups {
        group.wait_for_interval(INTERVAL)?;
    }
    let mut figures = Vec::new();
    for _ in 0..WINDOWS {
        let measured = run_window(settings.length(), Vec::new(), &bench.pids()?)?;
        figures.push(measured.cpu_share("broker CPU"));
    }
    // At different times between two heartbeats of the others.
    let mut joined = Vec::new();
    for group in &mut groups[..JOINS as usize] {
        joined.push(group.add(1, Duration::ZERO)?);
        std::thread::sleep(INTERVAL / JOINS);
    }
    for (group, began) in groups.iter_mut().zip(joined) {
        let taken = (group.settle()? - began).as_secs_f64();
        figures.push(figure("settled with one more member", "ms", taken * 1e3));
    }
    groups.into_iter().try_for_each(Group::leave)?;
    Ok(figures)
}

/// Each member of a settled group commits its partitions back to back.
pub(crate) fn commits(bench: &mut Bench, settings: &Settings) -> Result<Vec<Figure>> {
    let topic = prepare(bench, settings)?;
    let mut group = Group::new(&topic, new_group_id());
    group.add(settings.scaled(MEMBERS), Duration::ZERO)?;
    group.settle()?;
    group.wait_for_one_epoch()?;
    let mut members = group.stop()?;
    let mut window = |bench: &mut Bench, length| {
        let thread = committing(&mut members)?;
        page_cache::settle()?;
        run_window(length, vec![thread], &bench.pids()?)
    };
    warm_up(bench, "commits", settings.warm_up, &mut window)?;
    let mut figures = Vec::new();
    for _ in 0..WINDOWS {
        let mut measured = window(bench, settings.length())?;
        let each = 1e6 / measured.samples.latencies.count() as f64;
        let [p50, p99, _] = measured.samples.latencies.figures("");
        figures.extend([
            figure("commits", "1/s", measured.requests_per_second()),
            figure(
                "broker CPU",
                "µs a commit",
                measured.used.cpu_seconds * each,
            ),
            figure("load CPU", "µs a commit", measured.load_cpu_seconds * each),
            p50,
            p99,
        ]);
    }
    members.iter_mut().try_for_each(Member::leave)?;
    Ok(figures)
}

fn new_group_id() -> String {
    static NEXT: AtomicUsize = AtomicUsize::new(0);
    format!("group-{}", NEXT.fetch_add(1, Ordering::Relaxed))
}

/// Gives the topic that all these workloads share, on warm brokers.
fn prepare(bench: &mut Bench, settings: &Settings) -> Result<Topic> {
    let partitions = settings.scaled(MEMBERS) * PARTITIONS_A_MEMBER;
    let topic = match bench.kept.clone() {
        Some(topic) if topic.partitions == partitions => topic,
        _ => {
            bench.delete_kept()?;
            let topic = bench.create_topic(partitions, &[])?;
            bench.kept.insert(topic).clone()
        }
    };
    warm_up(bench, "groups", settings.warm_up * 2, |bench, length| {
        churn(bench, length, &topic)
    })?;
    Ok(topic)
}

/// Heartbeats at their interval are too few to warm a JVM. These come back to back, with a commit or a change of
/// members now and then.
fn churn(bench: &Bench, length: Length, topic: &Topic) -> Result<Measured> {
    let mut threads: Vec<LoadThread<'_>> = Vec::new();
    for _ in 0..4 {
        let id = new_group_id();
        let members = (0..10).map(|number| Member::connect(topic, &id, number));
        let mut members = members.collect::<Result<Vec<_>>>()?;
        threads.push(Box::new(move |window| {
            let mut samples = Samples::default();
            for turn in (1..).take_while(|_| !window.is_over_at(Instant::now())) {
                let member = &mut members[turn % 10];
                let sent = Instant::now();
                if turn % 301 == 0 {
                    member.leave()?;
                }
                member.heartbeat()?;
                if turn % 11 == 0 {
                    member.commit(PARTITIONS_A_MEMBER)?;
                }
                samples.latencies.push(sent.elapsed());
            }
            for member in &mut members {
                // One that has not had its turn joins first.
                member.heartbeat()?;
                member.leave()?;
            }
            Ok(samples)
        }));
    }
    run_window(length, threads, &bench.pids()?)
}
