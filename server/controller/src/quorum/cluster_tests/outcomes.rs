//! What a request is told when its controller loses the lease with the entry in flight.

use highwater_error_code::ErrorCode;
use kafka_protocol::ResponseError;
use tokio::task::JoinHandle;

use super::NODES;
use super::support::{Cluster, create_topic};
use crate::Decision;

type Answer = JoinHandle<Result<(), ResponseError>>;

/// Asks `node` for the topic "new", and waits until it has lost its lease.
fn create_until_lapse(cluster: &Cluster, node: i32) -> Answer {
    let submitted = cluster.handle(node).commit(|_, _| Decision {
        records: vec![create_topic("new")],
        response: (),
    });
    let answered = async { submitted.await.map_err(|error| error.error_code()) };
    let mut answer = None;
    cluster.block_on(async { answer = Some(tokio::spawn(answered)) });
    cluster.wait_until("it is not active", || !cluster.handle(node).is_active());
    answer.expect("spawned")
}

/// Lets the entries of `leader` reach the others, but none of their answers come back.
fn deafen(cluster: &Cluster, leader: i32) {
    for other in NODES.into_iter().filter(|id| *id != leader) {
        cluster.block_one_way(other, leader);
    }
}

#[test]
fn the_answer_after_a_short_lapse_agrees_with_the_log() {
    let cluster = Cluster::start();
    let first = cluster.create("a");
    cluster.isolate(first);
    let answer = create_until_lapse(&cluster, first);
    cluster.heal();
    // The others may have elected a leader by now, so the entry can go either way.
    let answer = cluster.block_on(answer).expect("no panic");
    cluster.create("z");
    match answer {
        Ok(()) => cluster.until_alike(&["a", "new", "z"]),
        Err(ResponseError::NotController) => cluster.until_alike(&["a", "z"]),
        Err(error) => panic!("the log shows the fate, but the answer is {error}"),
    }
}

#[test]
fn an_entry_that_the_next_leader_commits_is_a_success() {
    let cluster = Cluster::start();
    let first = cluster.create("a");
    deafen(&cluster, first);
    let answer = create_until_lapse(&cluster, first);
    cluster.leader_but(first);
    cluster.heal();
    assert_eq!(cluster.block_on(answer).expect("no panic"), Ok(()));
    cluster.until_alike(&["a", "new"]);
}

#[test]
fn an_entry_that_the_next_leader_replaces_may_be_sent_again() {
    let cluster = Cluster::start();
    let first = cluster.create("a");
    cluster.isolate(first);
    let answer = create_until_lapse(&cluster, first);
    cluster.leader_but(first);
    assert!(!answer.is_finished(), "it cannot know yet");
    cluster.heal();
    let answer = cluster.block_on(answer).expect("no panic");
    assert_eq!(answer, Err(ResponseError::NotController));
    cluster.until_alike(&["a"]);
}

#[test]
fn an_entry_whose_fate_stays_unknown_times_out() {
    for is_stopped in [false, true] {
        let mut cluster = Cluster::start();
        let first = cluster.create("a");
        deafen(&cluster, first);
        let answer = create_until_lapse(&cluster, first);
        if is_stopped {
            cluster.stop_all();
        }
        let answer = cluster.block_on(answer).expect("no panic");
        assert_eq!(answer, Err(ResponseError::RequestTimedOut));
    }
}
