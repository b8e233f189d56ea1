//! Each client's transactions, on one broker without any setting and on three.

use std::process::Command;

use compat_tests::clients::{Client, oldest_java};
use compat_tests::cluster::for_each_shared_cluster;
use compat_tests::each_broker::for_each_broker;

use crate::support::{create_topic, unique, until_seen};
use crate::transact::{COMMITTED, GroupOffset, Program, UNCOMMITTED, group_offset};

/// The readers fetch while a transaction is open: had the broker given its record away, they would show it later.
fn commits_and_aborts(program: &mut Program, topics: &[&str; 2]) {
    let producer = program.producer(&unique("writer"));
    program.commit(&producer, topics, "first");
    program.write(&producer, topics, "aborted");
    let other = program.producer(&unique("writer"));
    program.commit(&other, topics, "between");

    let dirty = program.reader(topics[0], UNCOMMITTED);
    let readers = topics.map(|topic| program.reader(topic, COMMITTED));
    program.reads(&dirty, &["first", "aborted", "between"]);
    for reader in &readers {
        program.reads(reader, &["first"]);
    }
    program.step(&["abort", &producer]);
    program.commit(&producer, topics, "last");
    for reader in &readers {
        program.reads(reader, &["between", "last"]);
    }
    program.reads(&dirty, &["last"]);
}

/// Begins a transaction that copies the next record in capitals. Says whether its offset is at the broker.
fn copy(program: &mut Program, copier: &str, output: &str) -> bool {
    let value = program.step(&["poll", copier]);
    program.write(copier, &[output], &value.to_uppercase());
    program.step(&["offsets", copier]) != "deferred"
}

/// `input` is as [`commits_and_aborts`] left it. The copier's second run begins with the record that the first gave up.
fn copies_each_record_once(program: &mut Program, bootstrap: &str, input: &str, output: &str) {
    let group = unique("copiers");
    let offset = || group_offset(bootstrap, &group, input);
    let copier = program.member(input, &group, COMMITTED);
    program.init(&copier, &group);
    for end in ["commit", "abort"] {
        if copy(program, &copier, output) {
            until_seen(offset, GroupOffset::Pending);
        }
        program.step(&[end, &copier]);
        until_seen(offset, GroupOffset::Stable(1));
    }
    program.step(&["leave", &copier]);

    let copier = program.member(input, &group, COMMITTED);
    program.init(&copier, &group);
    for _ in 0..2 {
        copy(program, &copier, output);
        program.step(&["commit", &copier]);
    }
    let reader = program.reader(output, COMMITTED);
    program.reads(&reader, &["FIRST", "BETWEEN", "LAST"]);
}

/// One zombie is stopped by the partition's leader, the other by the coordinator.
fn fences_zombies(program: &mut Program, topic: &str) {
    let id = unique("shared");
    let [first, second, third] = ["first", "second", "third"].map(|value| {
        let producer = program.producer(&id);
        program.write(&producer, &[topic], value);
        producer
    });
    program.fenced(&["commit", &second]);
    program.step(&["commit", &third]);
    // Not while its successor has a transaction open: see `clients/kafka-python/FINDINGS.md`.
    program.fenced(&["send", &first, topic, "zombie"]);
    let other = program.producer(&unique("writer"));
    program.commit(&other, &[topic], "last");
    let [reader, dirty] = [COMMITTED, UNCOMMITTED].map(|level| program.reader(topic, level));
    program.reads(&reader, &["third", "last"]);
    program.reads(&dirty, &["first", "second", "third", "last"]);
}

/// `meanwhile` runs while the time passes.
fn times_out(program: &mut Program, topic: &str, meanwhile: impl FnOnce(&mut Program)) {
    let id = unique("slow");
    let other = program.producer(&unique("writer"));
    let slow = program.abandon(&id, topic);
    program.commit(&other, &[topic], "behind");
    meanwhile(program);
    let reader = program.reader(topic, COMMITTED);
    program.reads(&reader, &["behind"]);
    program.commits_too_late(&slow);
    let restarted = program.producer(&id);
    program.commit(&restarted, &[topic], "again");
    program.reads(&reader, &["again"]);
}

fn transacts(command: Command, bootstrap: &str, create: impl FnMut(&String)) {
    let mut program = Program::start(command, bootstrap);
    let topics = ["left", "right", "copied", "zombies", "slow"].map(unique);
    topics.iter().for_each(create);
    let [left, right, copied, zombies, slow] = &topics;
    times_out(&mut program, slow, |program| {
        commits_and_aborts(program, &[left, right]);
        copies_each_record_once(program, bootstrap, left, copied);
        fences_zombies(program, zombies);
    });
}

fn on_one_broker_and_on_three(command: impl Fn() -> anyhow::Result<Command> + Sync) {
    // Side by side, since clients wait most of the time.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for_each_broker(|broker| {
                transacts(command().unwrap(), &broker.bootstrap(), |topic| {
                    create_topic(broker, topic, 1, &[]);
                });
            });
        });
        for_each_shared_cluster(|cluster| {
            let mut replicas = [1, 2, 3];
            transacts(command().unwrap(), &cluster.bootstrap(), |topic| {
                replicas.rotate_left(1);
                cluster.create_topic(topic, &[&replicas], &[]);
            });
        });
    });
}

#[test]
fn confluent_kafka_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::ConfluentKafka.command());
}

#[test]
fn kafka_python_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::KafkaPython.command());
}

#[test]
fn aiokafka_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::Aiokafka.command());
}

#[test]
fn franz_go_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::FranzGo.command());
}

#[test]
fn sarama_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::Sarama.command());
}

#[test]
fn kafkajs_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::KafkaJs.command());
}

#[test]
fn rdkafka_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::Rdkafka.command());
}

#[test]
fn java_client_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(|| Client::Java.command());
}

#[test]
fn oldest_java_client_commits_aborts_copies_fences_and_times_out() {
    on_one_broker_and_on_three(oldest_java);
}
