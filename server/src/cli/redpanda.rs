//! Advice for a container whose command was written for Redpanda's image.

use std::ffi::OsString;

/// The flags of `rpk redpanda start`, with what to do instead. `docker/README.md` has the same table.
const FLAGS: [(&[&str], &str); 8] = [
    (
        &["--kafka-addr"],
        "set KAFKA_LISTENERS; named listeners also need KAFKA_LISTENER_SECURITY_PROTOCOL_MAP and \
         KAFKA_INTER_BROKER_LISTENER_NAME",
    ),
    (
        &["--advertise-kafka-addr"],
        "set KAFKA_ADVERTISED_LISTENERS",
    ),
    (
        &["--schema-registry-addr"],
        "set KAFKA_SCHEMA_REGISTRY_LISTENERS, such as 0.0.0.0:8081",
    ),
    (&["--node-id"], "set KAFKA_NODE_ID"),
    (
        &["--seeds", "--rpc-addr", "--advertise-rpc-addr"],
        "for several nodes, set KAFKA_CONTROLLER_QUORUM_VOTERS",
    ),
    (&["--set"], "set the variable of Kafka's corresponding key"),
    (
        &["--pandaproxy-addr", "--advertise-pandaproxy-addr"],
        "there is no HTTP proxy",
    ),
    (
        &[
            "--mode",
            "--smp",
            "--memory",
            "--reserve-memory",
            "--overprovisioned",
            "--check",
        ],
        "not needed",
    ),
];

/// What to change, if `command` is Redpanda's. That image passes its command to `rpk`, which also takes a bare `start`.
pub(super) fn advice(command: &[OsString]) -> Option<String> {
    // Compose files for that image often have several words in one argument.
    let arguments = command.iter().filter_map(|argument| argument.to_str());
    let names = arguments.filter_map(|argument| argument.split([' ', '=']).next());
    let names = Vec::from_iter(names);
    let rows = FLAGS.iter().filter_map(|(flags, instead)| {
        let given = Vec::from_iter(flags.iter().copied().filter(|flag| names.contains(flag)));
        (!given.is_empty()).then(|| format!("\n  {}: {instead}", given.join(", ")))
    });
    let rows: String = rows.collect();
    let is_redpandas = match names.first()?.rsplit('/').next()? {
        "redpanda" | "rpk" => true,
        first => (first == "start" || first.starts_with('-')) && !rows.is_empty(),
    };
    is_redpandas.then(|| {
        format!(
            "this command is for Redpanda's image. To start a broker, remove the command and set Kafka's variables, \
             such as KAFKA_ADVERTISED_LISTENERS. In place of rpk, use the tools that `highwater --help` lists. See \
             docs/from-apache-kafka.md#replace-redpandas-image{rows}"
        )
    })
}
