//! The names that Confluent's rules for the JMX exporter give to metrics that are called otherwise here.

/// Confluent's name of a family, if it has the same labels there. Those rules add no `_total` to a counter.
#[rustfmt::skip]
pub(super) fn name_of(family: &str) -> Option<String> {
    let name = match family {
        "kafka_controller_controllerstats_uncleanleaderelections"
        | "kafka_network_requestmetrics_errors"
        | "kafka_server_brokertopicmetrics_bytesin"
        | "kafka_server_brokertopicmetrics_bytesout"
        | "kafka_server_brokertopicmetrics_failedfetchrequests"
        | "kafka_server_brokertopicmetrics_failedproducerequests"
        | "kafka_server_brokertopicmetrics_messagesin"
        | "kafka_server_brokertopicmetrics_totalfetchrequests"
        | "kafka_server_brokertopicmetrics_totalproducerequests"
        | "kafka_server_fetchsessioncache_incrementalfetchsessionevictions" => format!("{family}persec"),
        "kafka_server_raftmetrics_append_records_rate"
        | "kafka_server_raftmetrics_commit_latency_avg"
        | "kafka_server_raftmetrics_current_leader"
        | "kafka_server_raftmetrics_current_vote"
        | "kafka_server_raftmetrics_fetch_records_rate"
        | "kafka_server_raftmetrics_high_watermark" => family.replace("raftmetrics", "raft_metrics"),
        "kafka_server_socket_server_metrics_connection_count" => family.replace("socket_server_", "socketserver"),
        "kafka_network_socketserver_networkprocessoravgidle_percent" => family.replace("_percent", "percent"),
        "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent" => {
            family.replace("_percent", "percent_oneminuterate")
        }
        // Counters that differ only by `_total`.
        _ if family.ends_with("persec") => family.to_owned(),
        _ => return None,
    };
    Some(name)
}
