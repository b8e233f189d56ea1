//! Tells that the nodes have started, and what can be done now.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_replication::cluster::topic_name::GROUP_METADATA_TOPIC;

use super::plan::{ClusterPlan, NodePlan, node_name, replication_factor};
use crate::cli::ready;
use crate::cli::secure::Secured;

pub(super) fn text(
    plan: &ClusterPlan,
    nodes: &[NodePlan],
    pids: &BTreeMap<u16, u32>,
    secured: Option<&Secured>,
    has_log_files: bool,
    took: Duration,
) -> String {
    let bootstrap = plan.bootstrap_servers();
    let state = if pids.len() == nodes.len() {
        "is ready"
    } else {
        "lacks some nodes"
    };
    let mut text = format!(
        "\nA cluster of {} brokers {state} ({} ms), data in {}\n",
        plan.brokers,
        took.as_millis(),
        plan.data_dir.display()
    );
    let width = nodes.iter().map(|node| node.name.len()).max().unwrap_or(0);
    for node in nodes {
        let pid = pids.get(&node.id);
        let state = pid.map_or_else(|| "has ended".to_owned(), |pid| format!("pid {pid}"));
        text += &format!("  {:width$}  {}  {state}\n", node.name, node.address);
    }
    if !plan.absent.is_empty() {
        let absent = Vec::from_iter(plan.absent.iter().map(|id| node_name(*id)));
        text += &format!(
            "Not started: {}. Their replicas stay out of sync, and partitions that only they have are offline. To \
             start them, leave out --brokers.\n",
            absent.join(", ")
        );
    }
    if has_log_files {
        text += "The nodes log to broker-1.log and so on in that folder; with --log info they log here.\n";
    }
    if let Some(port) = plan.first_console_port {
        text += &format!("Console on http://127.0.0.1:{port}/\n");
    }
    for port in nodes.iter().filter_map(|node| plan.registry_port(node.id)) {
        text += &format!("Schema registry on http://127.0.0.1:{port}\n");
    }
    if let Some(secured) = secured {
        text += &format!("\n{}", secured.client_settings());
    }
    let program = ready::program();
    let options = ready::connection_options(&bootstrap, secured);
    let factor = replication_factor(plan.brokers);
    if !plan.short_topics.is_empty() {
        text += &format!(
            "\nThe internal topics were created for fewer brokers. If the new ones are to stay, add replicas:\n  \
             {program} rebalance --bootstrap-server {bootstrap}{} --topic {} --replication-factor {factor} --execute\n",
            secured.map(Secured::client_arguments).unwrap_or_default(),
            plan.short_topics.join(",")
        );
        let with_minimum = plan
            .short_topics
            .iter()
            .filter(|topic| factor >= 3 && **topic != GROUP_METADATA_TOPIC);
        for topic in with_minimum {
            text += &format!(
                "  {program} configs --bootstrap-server {bootstrap}{} --alter --topic {topic} --add-config min.insync.replicas=2\n",
                secured.map(Secured::client_arguments).unwrap_or_default()
            );
        }
    }
    text += &format!(
        "\nTry it:\n  \
         {program} topics create orders --partitions 3 --replication-factor {factor}{options}\n{}  \
         kill -9 <pid> of one, then {program} topics describe orders{options}\n\
         Ctrl-C stops all.\n\n",
        ready::examples(&bootstrap, secured, "orders")
    );
    text
}
