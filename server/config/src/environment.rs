//! Environment variables as configuration, the way Apache's, Confluent's and Bitnami's images map them.

use std::collections::BTreeMap;

use crate::{bitnami_variables, initial_topics};

/// Variables with the prefix that are no configuration keys: Kafka's scripts set them for themselves, or they have
/// options for Java, among which system properties count.
const NOT_KEYS: &[&str] = &[
    "KAFKA_CLASSPATH",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_HOME",
    "KAFKA_JMX_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    "KAFKA_OPTS_FILE",
    "KAFKA_VERSION",
];

/// The variables of other images that are neither keys nor honoured here.
pub const VARIABLES_WITHOUT_EFFECT: &[&str] = &[
    // For the JVM and its logging.
    "BITNAMI_DEBUG",
    "JMX_PORT",
    "KAFKA_DEBUG",
    "KAFKA_JMX_HOSTNAME",
    "KAFKA_JMX_PORT",
    "KAFKA_LOG4J_LOGGERS",
    "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_TOOLS_LOG4J_LOGLEVEL",
    // For other parts of Confluent's images.
    "CONFLUENT_SUPPORT_CUSTOMER_ID",
    "CONFLUENT_SUPPORT_METRICS_ENABLE",
    "KAFKA_DATA_DIRS",
    "KAFKA_REST_BOOTSTRAP_SERVERS",
    "KAFKA_REST_HOST_NAME",
    "KAFKA_REST_LISTENERS",
    // For the clients' files that Bitnami's image writes.
    "KAFKA_CLIENT_LISTENER_NAME",
    "KAFKA_CLIENT_SASL_MECHANISM",
    // For ZooKeeper, or the choice against it.
    "BROKER_ID_COMMAND",
    "KAFKA_BROKER_ID_COMMAND",
    "KAFKA_ENABLE_KRAFT",
    "KAFKA_ZOOKEEPER_PROTOCOL",
];

/// What the names of variables that set keys begin with.
pub const VARIABLE_PREFIX: &str = "KAFKA_";

/// The configuration entries in these environment variables, sorted by key.
///
/// `KAFKA_NODE_ID` sets `node.id`: the prefix goes, the rest becomes lower case, `_` becomes `.`, `__` becomes `_`
/// and `___` becomes `-`. Variables that Kafka's own scripts use (`KAFKA_HEAP_OPTS` and the like) are left out.
/// Bitnami's `KAFKA_CFG_NODE_ID` sets the same key, unless it is empty or `KAFKA_NODE_ID` is set too.
pub fn environment_properties(
    variables: impl IntoIterator<Item = (String, String)>,
) -> Vec<(String, String)> {
    let mut entries = BTreeMap::new();
    for (name, value) in variables {
        if bitnami_variables::is_variable(&name) {
            continue;
        }
        if let Some(rest) = name.strip_prefix("KAFKA_CFG_") {
            // Empty, this one switches the check of host names off.
            if !value.is_empty() || rest.ends_with("SSL_ENDPOINT_IDENTIFICATION_ALGORITHM") {
                let key = (key_of(rest).replace("name.sasl.ssl.", "name.sasl_ssl."))
                    .replace("name.sasl.plaintext.", "name.sasl_plaintext.");
                entries.entry(key).or_insert(value);
            }
        } else if let Some(rest) = name.strip_prefix(VARIABLE_PREFIX)
            && !NOT_KEYS.contains(&name.as_str())
            && !VARIABLES_WITHOUT_EFFECT.contains(&name.as_str())
        {
            entries.insert(key_of(rest), value);
        }
    }
    entries.remove("");
    if let Some(topics) = entries
        .get_mut(initial_topics::KEY)
        .filter(|it| !it.is_empty())
    {
        *topics = initial_topics::of_variable(topics);
    }
    entries.into_iter().collect()
}

fn key_of(name: &str) -> String {
    name.to_lowercase()
        .replace('_', ".")
        .replace("...", "-")
        .replace("..", "_")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bitnamis_variables_set_keys_and_yield_to_the_plain_ones() {
        let pair = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        let variables = [
            ("KAFKA_CFG_NODE_ID", "0"),
            ("KAFKA_CFG_NUM_PARTITIONS", "2"),
            ("KAFKA_NUM_PARTITIONS", "3"),
            ("KAFKA_CFG_LISTENERS", ""),
            ("KAFKA_ENABLE_KRAFT", "yes"),
            ("KAFKA_KRAFT_CLUSTER_ID", "abc"),
            ("ALLOW_PLAINTEXT_LISTENER", "yes"),
        ]
        .map(pair);
        let expected = [("node.id", "0"), ("num.partitions", "3")].map(pair);
        assert_eq!(environment_properties(variables.clone()), expected);
        assert_eq!(
            environment_properties(variables.into_iter().rev()),
            expected
        );
    }

    #[test]
    fn variables_become_keys_as_in_kafkas_image() {
        let variables = [
            ("KAFKA_NODE_ID", "3"),
            ("KAFKA_LISTENER_NAME_MY__LISTENER_MAX_CONNECTIONS", "5"),
            ("KAFKA_A___B", "x"),
            ("KAFKA_HEAP_OPTS", "-Xmx1g"),
            ("KAFKA_", "nothing"),
            ("NOT_KAFKA_NODE_ID", "4"),
            ("PATH", "/bin"),
        ];
        let entries = environment_properties(
            variables.map(|(name, value)| (name.to_owned(), value.to_owned())),
        );
        let expected = [
            ("a-b", "x"),
            ("listener.name.my_listener.max.connections", "5"),
            ("node.id", "3"),
        ];
        assert_eq!(
            entries,
            expected.map(|(key, value)| (key.to_owned(), value.to_owned()))
        );
    }
}
