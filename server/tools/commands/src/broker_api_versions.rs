//! `broker-api-versions`: the versions of each API that the brokers serve.

use std::collections::BTreeMap;
use std::io::Write;

use anyhow::Result;
use clap::Args;
use highwater_cluster_client::admin::{Cluster, KafkaError, NodeInfo, requests};
use highwater_tool_basics::cluster_options::ClusterOptions;
use highwater_tool_basics::error::fail_at_end;
use highwater_wire::Api;
use kafka_protocol::messages::ApiVersionsResponse;

/// The controller-only API keys, which are listed only for nodes that serve them.
const OF_CONTROLLERS: [i16; 12] = [52, 53, 54, 56, 58, 59, 62, 63, 67, 70, 73, 82];

/// Options of the tool.
#[derive(Debug, Args)]
pub struct BrokerApiVersionsArguments {
    #[command(flatten)]
    cluster: ClusterOptions,
}

pub(super) async fn run(arguments: BrokerApiVersionsArguments, out: &mut dyn Write) -> Result<()> {
    print(&arguments.cluster.cluster()?, out).await
}

/// Prints the versions of every node.
pub(crate) async fn print(cluster: &Cluster, out: &mut dyn Write) -> Result<()> {
    let request = requests::api_versions();
    for node in cluster.nodes().await? {
        let answer = cluster.try_node(node.id, &request).await;
        let answer =
            answer.and_then(|answer| KafkaError::check(answer.error_code, None).map(|()| answer));
        match answer {
            Ok(answer) => writeln!(out, "{} -> {}", name(&node), versions(&answer))?,
            Err(error) => {
                fail_at_end();
                writeln!(out, "{} -> ERROR: {}", name(&node), error.in_full())?;
            }
        }
    }
    Ok(())
}

/// A node as Kafka prints it. Brokers that are fenced are not in the metadata.
fn name(node: &NodeInfo) -> String {
    format!(
        "{}:{} (id: {} rack: {} isFenced: false)",
        node.host,
        node.port,
        node.id,
        node.rack.as_deref().unwrap_or("null")
    )
}

fn versions(answer: &ApiVersionsResponse) -> String {
    let served = answer.api_keys.iter();
    let served: BTreeMap<_, _> = served
        .map(|api| (api.api_key, (api.min_version, api.max_version)))
        .collect();
    let mut lines = BTreeMap::new();
    for api in Api::all() {
        let (key, known) = (api.key(), api.versions());
        let served = served.get(&key).copied();
        if served.is_some() || !OF_CONTROLLERS.contains(&key) {
            lines.insert(key, line(key, api.name(), served, known.into_inner()));
        }
    }
    for (&key, &range) in &served {
        let unknown = || format!("UNKNOWN({key}): {}", range_text(range));
        lines.entry(key).or_insert_with(unknown);
    }
    let lines: Vec<_> = lines.into_values().collect();
    format!("(\n\t{}\n)", lines.join(",\n\t"))
}

fn line(key: i16, name: &str, served: Option<(i16, i16)>, known: (i16, i16)) -> String {
    let Some((min, max)) = served else {
        return format!("{name}({key}): UNSUPPORTED");
    };
    let verdict = match max.min(known.1) {
        usable if usable >= min.max(known.0) => format!("usable: {usable}"),
        _ if max < known.0 => "unusable: node too old".to_owned(),
        _ => "unusable: node too new".to_owned(),
    };
    format!("{name}({key}): {} [{verdict}]", range_text((min, max)))
}

fn range_text((min, max): (i16, i16)) -> String {
    if min == max {
        min.to_string()
    } else {
        format!("{min} to {max}")
    }
}

#[cfg(test)]
mod tests {
    use kafka_protocol::messages::api_versions_response::ApiVersion;

    use super::*;

    #[test]
    fn each_api_has_its_range_and_what_is_usable() {
        assert_eq!(
            line(1, "Fetch", Some((4, 18)), (4, 18)),
            "Fetch(1): 4 to 18 [usable: 18]"
        );
        assert_eq!(
            line(1, "Fetch", Some((4, 20)), (4, 18)),
            "Fetch(1): 4 to 20 [usable: 18]"
        );
        assert_eq!(line(64, "X", Some((0, 0)), (0, 0)), "X(64): 0 [usable: 0]");
        assert_eq!(line(1, "Fetch", None, (4, 18)), "Fetch(1): UNSUPPORTED");
        assert!(line(1, "Fetch", Some((0, 3)), (4, 18)).ends_with("[unusable: node too old]"));
        assert!(line(1, "Fetch", Some((19, 20)), (4, 18)).ends_with("[unusable: node too new]"));
    }

    #[test]
    fn all_apis_are_lines_by_their_key() {
        let api = |key| ApiVersion::default().with_api_key(key).with_max_version(1);
        let answer = ApiVersionsResponse::default().with_api_keys(vec![api(999), api(3)]);
        let text = versions(&answer);
        assert!(
            text.starts_with("(\n\tProduce(0): UNSUPPORTED,\n\tFetch(1): "),
            "{text}"
        );
        assert!(
            text.contains("\tMetadata(3): 0 to 1 [usable: 1],\n"),
            "{text}"
        );
        assert!(text.ends_with("\tUNKNOWN(999): 0 to 1\n)"), "{text}");
    }
}
