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
        "1, with what this node is in the quorum.",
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
            "Id of the controller that this one has voted for or follows; -1 for none.",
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
            "End of this node's copy of the metadata log.",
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
            "Requests of the quorum that this node has sent, or got from a controller.",
            &counters.requests,
        ),
        (
            "response",
            "Responses to requests of the quorum.",
            &counters.responses,
        ),
        (
            "incoming_byte",
            "Bytes of the quorum's messages received.",
            &counters.bytes_in,
        ),
        (
            "outgoing_byte",
            "Bytes of the quorum's messages sent.",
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
            "Records of metadata a second that this node has lately appended as leader.",
            recent.rate("appended", counters.appended_records.get()),
        ),
        (
            "fetch_records_rate",
            "Records of metadata a second that this node has lately received from a leader.",
            recent.rate("fetched", counters.fetched_records.get()),
        ),
        (
            "commit_latency_avg",
            "Milliseconds that this node's changes of the metadata have lately taken to come into effect; 0 without any.",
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
        "Leaders that this controller has elected although they were neither in sync nor eligible.",
        counters.unclean_elections.get(),
    )?;
    families.gauge(
        "kafka_controller_kafkacontroller_metadataerrorcount",
        "Changes of the metadata that this controller could not apply or write.",
        counters.failed_changes.get(),
    )?;
    if families.has_confluent_names {
        families.gauge(
            "kafka_server_raft_metrics_election_latency_max",
            "The most milliseconds for which this controller has waited for a leader since its start.",
            counters.longest_election_ms.load(Relaxed),
        )?;
    }
    Ok(())
}
