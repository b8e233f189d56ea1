//! This node as a voter or an observer of the metadata log.

use std::fmt;
use std::sync::atomic::Ordering::Relaxed;

use highwater_controller::{QuorumCounters, QuorumVote};

use super::families::Families;
use super::recent::Recent;
use crate::node::Broker;

const PREFIX: &str = "kafka_server_raftmetrics";

pub(super) fn encode(
    families: &mut Families<'_>,
    broker: &Broker,
    recent: &mut Recent<'_>,
) -> fmt::Result {
    let view = broker.controller.quorum();
    let status = view.status(broker.now_ms());
    let server = broker.controller.quorum_server();
    let vote = server
        .filter(|_| !view.is_without_vote())
        .map(|server| server.saved_vote());
    families.gauges(
        &format!("{PREFIX}_current_state"),
        "Always 1. The label gives this node's state in the controller quorum.",
        [(
            [(
                "current_state",
                state(view.node_id(), status.leader_id, vote),
            )],
            1_i64,
        )],
    )?;
    let epoch = status.leader_epoch.max(vote.map_or(0, |vote| vote.epoch));
    let voted_id = vote.and_then(|vote| vote.voted_id);
    let log_end_offset = view.metadata_log().log().log_end_offset();
    for (name, help, value) in [
        (
            "current_leader",
            "Id of the active controller; -1 if none is known.",
            status.leader_id.unwrap_or(-1).into(),
        ),
        (
            "current_vote",
            "Id of the controller that this controller has voted for or follows, or -1 if there is none.",
            voted_id.unwrap_or(-1).into(),
        ),
        (
            "current_epoch",
            "The newest epoch of the quorum that this node knows of.",
            epoch.into(),
        ),
        (
            "high_watermark",
            "Offset after the last committed record of the metadata log.",
            status.high_watermark,
        ),
        (
            "log_end_offset",
            "Log end offset of this node's copy of the metadata log.",
            log_end_offset,
        ),
    ] {
        families.gauge::<i64>(&format!("{PREFIX}_{name}"), help, value)?;
    }
    let counters = view.counters();
    rates(families, counters, recent)?;
    for (name, help, counter) in [
        (
            "request",
            "Quorum requests that this node has sent, or has received from a controller.",
            &counters.requests,
        ),
        (
            "response",
            "Responses to quorum requests.",
            &counters.responses,
        ),
        (
            "incoming_byte",
            "Bytes received in quorum messages.",
            &counters.bytes_in,
        ),
        (
            "outgoing_byte",
            "Bytes sent in quorum messages.",
            &counters.bytes_out,
        ),
    ] {
        families.counter(
            &format!("kafka_server_raftchannelmetrics_{name}"),
            help,
            counter.get(),
        )?;
    }
    if server.is_some() {
        controller(families, counters)?;
    }
    Ok(())
}

/// Kafka's name of a node's state; `vote` is that of a voter.
fn state(own_id: i32, leader_id: Option<i32>, vote: Option<QuorumVote>) -> &'static str {
    match (leader_id, vote) {
        (Some(id), _) if id == own_id => "leader",
        (_, None) => "observer",
        (Some(_), _) => "follower",
        (None, Some(vote)) if vote.voted_id == Some(own_id) && !vote.is_elected => "candidate",
        (None, _) => "unattached",
    }
}

fn rates(
    families: &mut Families<'_>,
    counters: &QuorumCounters,
    recent: &mut Recent<'_>,
) -> fmt::Result {
    let commits = recent.gain("commits", counters.commits.get());
    let commit_time_us = recent.gain("commit time", counters.commit_time_us.get());
    for (name, help, value) in [
        (
            "append_records_rate",
            "Recent rate of metadata records per second that this node appended as the quorum leader.",
            recent.rate("appended", counters.appended_records.get()),
        ),
        (
            "fetch_records_rate",
            "Recent rate of metadata records per second that this node received from the quorum leader.",
            recent.rate("fetched", counters.fetched_records.get()),
        ),
        (
            "commit_latency_avg",
            "Average time in milliseconds until this node's recent metadata changes took effect, or 0 if there were \
             none.",
            commit_time_us as f64 / 1_000.0 / commits.max(1) as f64,
        ),
    ] {
        families.gauge(&format!("{PREFIX}_{name}"), help, value)?;
    }
    Ok(())
}

/// Every controller has these from its start, so that an alert sees the first event as a rise.
fn controller(families: &mut Families<'_>, counters: &QuorumCounters) -> fmt::Result {
    families.counter(
        "kafka_controller_controllerstats_uncleanleaderelections",
        "Unclean elections: times that this controller elected a leader that was neither in sync nor eligible.",
        counters.unclean_elections.get(),
    )?;
    families.gauge(
        "kafka_controller_kafkacontroller_metadataerrorcount",
        "Metadata changes that this controller could not apply or write.",
        counters.failed_changes.get(),
    )?;
    if families.has_confluent_names {
        families.gauge(
            "kafka_server_raft_metrics_election_latency_max",
            "Longest time in milliseconds that this controller has waited for a quorum leader since startup.",
            counters.longest_election_ms.load(Relaxed),
        )?;
    }
    Ok(())
}
