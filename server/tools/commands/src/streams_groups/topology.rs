//! `--describe --topology`: the processors of an application, as its `Topology#describe` prints them (KIP-1331).

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

use anyhow::{Result, bail};
use highwater_cluster_client::admin::KafkaError;
use highwater_tool_basics::printable::cell;
use highwater_wire::messages::streams_group_describe_response::{
    DescribedGroup, TopologyDescription, TopologyDescriptionNode,
};
use kafka_protocol::protocol::StrBytes;

use crate::group_admin::print_error;

const NOT_REQUESTED: i8 = 0;
const NOT_STORED: i8 = 1;
const ERROR: i8 = 2;
const AVAILABLE: i8 = 3;

const SOURCE: i8 = 1;
const PROCESSOR: i8 = 2;
const SINK: i8 = 3;

/// Prints the topology description, or why there is none. Returns whether there is a description.
pub(super) fn print(group: &DescribedGroup, out: &mut dyn Write) -> Result<bool> {
    let id = cell(&group.group_id);
    let reason = match (
        group.topology_description_status,
        &group.topology_description,
    ) {
        (AVAILABLE, Some(description)) => {
            writeln!(out, "{}", text(description)?)?;
            return Ok(true);
        }
        (AVAILABLE, None) => bail!(illegal(
            "Topology description is missing despite status AVAILABLE"
        )),
        (NOT_STORED, _) => format!("No topology description is stored for streams group '{id}'."),
        (ERROR, _) => format!(
            "The broker failed to fetch the topology description for streams group '{id}'. See the broker logs for details."
        ),
        (NOT_REQUESTED, _) => format!(
            "No topology description is available for streams group '{id}' (status: NOT_REQUESTED)."
        ),
        (status, _) => bail!(illegal(&format!(
            "Unknown topology description status {status}"
        ))),
    };
    print_error(out, &reason).map(|()| false)
}

fn illegal(text: &str) -> KafkaError {
    KafkaError::of_client("IllegalStateException", text)
}

fn text(description: &TopologyDescription) -> Result<String, KafkaError> {
    let mut text = "Topologies:\n".to_owned();
    for it in &description.subtopologies {
        text += &subtopology(&cell(&it.subtopology_id), &Vec::from_iter(&it.nodes))?;
    }
    for (id, store) in (description.subtopologies.len()..).zip(&description.global_stores) {
        let title = format!("{id} for global store (will not generate tasks)");
        text += &subtopology(&title, &[&store.source, &store.processor])?;
    }
    Ok(text)
}

fn subtopology(title: &str, nodes: &[&TopologyDescriptionNode]) -> Result<String, KafkaError> {
    let mut predecessors: BTreeMap<&StrBytes, Vec<StrBytes>> = BTreeMap::new();
    for node in nodes {
        for successor in &node.successors {
            predecessors
                .entry(successor)
                .or_default()
                .push(node.name.clone());
        }
    }
    let arrow = |arrow, names: &[StrBytes]| match names {
        [] => format!("      {arrow} none\n"),
        names => format!("      {arrow} {}\n", sorted(names)),
    };
    let mut text = format!("   Sub-topology: {title}\n");
    for node in nodes {
        let name = cell(&node.name);
        let to = arrow("-->", &node.successors);
        let from = arrow(
            "<--",
            predecessors.get(&node.name).map_or(&[], Vec::as_slice),
        );
        text += &match node.node_type {
            SOURCE => format!(
                "    Source: {name} (topics: [{}])\n{to}",
                sorted(&node.source_topics)
            ),
            PROCESSOR => format!(
                "    Processor: {name} (stores: [{}])\n{to}{from}",
                sorted(&node.stores)
            ),
            SINK => {
                let topic = cell(node.sink_topic.as_deref().unwrap_or("null"));
                format!("    Sink: {name} (topic: {topic})\n{from}")
            }
            other => return Err(illegal(&format!("Unknown topology node type: {other}"))),
        };
    }
    Ok(text + "\n")
}

fn sorted(names: &[StrBytes]) -> String {
    let names = BTreeSet::from_iter(names.iter().map(|name| cell(name)));
    Vec::from_iter(names).join(", ")
}

#[cfg(test)]
mod tests {
    use highwater_wire::messages::streams_group_describe_response::{
        TopologyDescriptionGlobalStore, TopologyDescriptionSubtopology,
    };

    use super::*;

    fn node(
        node_type: i8,
        name: &'static str,
        uses: &'static str,
        successors: &'static str,
    ) -> TopologyDescriptionNode {
        let names =
            |text: &'static str| Vec::from_iter(text.split_whitespace().map(StrBytes::from));
        TopologyDescriptionNode {
            name: name.into(),
            node_type,
            source_topics: names(uses),
            sink_topic: names(uses).pop(),
            stores: names(uses),
            successors: names(successors),
        }
    }

    #[test]
    fn nodes_are_printed_with_their_neighbours_in_order() {
        let mut description = TopologyDescription {
            subtopologies: vec![TopologyDescriptionSubtopology {
                subtopology_id: "0".into(),
                nodes: vec![
                    node(SOURCE, "in", "b a", "out count"),
                    node(PROCESSOR, "count", "counts", "out"),
                    node(SINK, "out", "", ""),
                ],
            }],
            global_stores: vec![TopologyDescriptionGlobalStore {
                source: node(SOURCE, "rates", "r", "keep"),
                processor: node(PROCESSOR, "keep", "", ""),
            }],
        };
        let expected = "\
Topologies:
   Sub-topology: 0
    Source: in (topics: [a, b])
      --> count, out
    Processor: count (stores: [counts])
      --> out
      <-- in
    Sink: out (topic: null)
      <-- count, in

   Sub-topology: 1 for global store (will not generate tasks)
    Source: rates (topics: [r])
      --> keep
    Processor: keep (stores: [])
      --> none
      <-- rates

";
        assert_eq!(text(&description).as_deref(), Ok(expected));
        description.global_stores[0].source.node_type = 9;
        assert_eq!(
            text(&description),
            Err(illegal("Unknown topology node type: 9"))
        );
    }
}
