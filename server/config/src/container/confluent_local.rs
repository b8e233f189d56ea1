//! The defaults of Confluent's image `confluent-local`, on which compose files for it rely.
//!
//! That image has the listeners PLAINTEXT on port 29092, PLAINTEXT_HOST on 9092 and CONTROLLER on 29093, all without
//! security, and fills in each variable that is not set. Its defaults apply here only to settings that show that they
//! were written for it, and never to those that mention TLS or SASL. A node of a cluster gets only its protocol map.

use super::listeners::{
    ADVERTISED, CONTROLLER_NAMES, Entries, LISTENERS, PROTOCOL_MAP, ROLES, VOTERS, defaults,
    has_listener, list, name_and_port,
};

const HOST: &str = "PLAINTEXT_HOST";
const HOST_PORT: u16 = 9092;
const NAMES: [&str; 3] = ["PLAINTEXT", HOST, "CONTROLLER"];
const DEFAULT_ADVERTISED: &str = "PLAINTEXT://localhost:29092,PLAINTEXT_HOST://localhost:9092";
/// Kafka's default, and the image's own name.
const DEFAULT_MAP: &str = "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,PLAINTEXT_HOST:PLAINTEXT";

pub(super) fn complete(given: &mut Entries) {
    if mentions_security(given) {
        return;
    }
    let is_alone = list(given, VOTERS).count() <= 1
        && list(given, "controller.quorum.bootstrap.servers").count() <= 1
        && (given.get(ROLES)).is_none_or(|it| it.contains("broker") && it.contains("controller"));
    if is_alone
        && !given.contains_key(ADVERTISED)
        && let Some(advertised) = advertised(given)
    {
        given.insert(ADVERTISED.to_owned(), advertised);
    }
    let is_used = [LISTENERS, ADVERTISED].map(|key| has_listener(given, key, HOST));
    if !is_used.contains(&true) || list(given, PROTOCOL_MAP).next().is_some() {
        return;
    }
    given.insert(PROTOCOL_MAP.to_owned(), DEFAULT_MAP.to_owned());
    // No other image starts without the map, so the host's port is published to that of this image.
    if is_alone && let Some(derived) = defaults(given).get(LISTENERS) {
        given.insert(LISTENERS.to_owned(), on_host_port(derived));
    }
}

fn mentions_security(given: &Entries) -> bool {
    let is_secure = |text: &str| {
        let text = text.to_ascii_lowercase();
        text.contains("ssl") || text.contains("sasl")
    };
    let names = [LISTENERS, ADVERTISED].map(|key| list(given, key).filter_map(name_and_port));
    let mut names = names.into_iter().flatten().map(|(name, _)| name);
    given.keys().any(|key| is_secure(key))
        || names.any(is_secure)
        || list(given, PROTOCOL_MAP).any(is_secure)
        || list(given, "security.inter.broker.protocol").any(is_secure)
}

/// What is advertised, for settings that would otherwise leave clients without an address.
fn advertised(given: &Entries) -> Option<String> {
    if !given.contains_key(LISTENERS) {
        // Without this key, the node starts with Kafka's default listener.
        let needs_listeners = given.contains_key(CONTROLLER_NAMES);
        let is_for_image = match given.get(PROTOCOL_MAP) {
            Some(map) => NAMES.iter().all(|name| map.contains(&format!("{name}:"))),
            None => list(given, VOTERS).any(|voter| voter.ends_with(":29093")),
        };
        return (needs_listeners && is_for_image).then(|| DEFAULT_ADVERTISED.to_owned());
    }
    let is_on_all = list(given, LISTENERS).any(|it| it.starts_with("PLAINTEXT_HOST://0.0.0.0:"));
    let of_clients = (list(given, LISTENERS).filter_map(name_and_port))
        .filter(|(name, _)| NAMES[..2].contains(name))
        .map(|(name, port)| format!("{name}://localhost:{port}"));
    is_on_all.then(|| Vec::from_iter(of_clients).join(","))
}

/// Moves PLAINTEXT_HOST to the image's port, unless a listener has that port already.
fn on_host_port(listeners: &str) -> String {
    let mut ports = listeners.split(',').filter_map(name_and_port);
    let is_taken = ports.any(|(_, port)| port == HOST_PORT);
    let moved = listeners.split(',').map(|it| match name_and_port(it) {
        Some((HOST, _)) if !is_taken => format!("{HOST}://:{HOST_PORT}"),
        _ => it.to_owned(),
    });
    Vec::from_iter(moved).join(",")
}

#[cfg(test)]
mod tests {

    /// The broker's listeners as `NAME PORT ADVERTISED`, for variables without their prefix.
    fn listeners(variables: &str) -> Result<String, String> {
        let variables = variables.split_whitespace().map(|it| {
            let (name, value) = it.split_once('=').unwrap();
            (format!("KAFKA_{name}"), value.to_owned())
        });
        let config = crate::Sources::read(crate::Origin::Container, None, variables, &[])
            .and_then(|it| it.config());
        let config = config.map_err(|error| error.to_string())?;
        let config =
            crate::BrokerConfig::from_static(&config).map_err(|error| error.to_string())?;
        let shown = config.listeners.iter().map(|it| {
            let (host, port) = (&it.advertised_host, it.advertised_port);
            format!("{} {} {host}:{port}", it.name, it.port)
        });
        Ok(Vec::from_iter(shown).join(", "))
    }

    const ADVERTISED: &str = "ADVERTISED_LISTENERS=PLAINTEXT://k:29092,PLAINTEXT_HOST://h:19092";
    const LISTENERS: &str = "LISTENERS=PLAINTEXT://localhost:29092,CONTROLLER://localhost:29093,PLAINTEXT_HOST://0.0.0.0:9092";
    const QUORUM: &str =
        "PROCESS_ROLES=broker,controller CONTROLLER_QUORUM_VOTERS=1@localhost:29093";

    #[test]
    fn what_a_compose_file_leaves_out_is_as_in_the_image() {
        let given = "PLAINTEXT 29092 k:29092, PLAINTEXT_HOST 9092 h:19092";
        let local = "PLAINTEXT 29092 localhost:29092, PLAINTEXT_HOST 9092 localhost:9092";
        for (variables, expected) in [
            (&[ADVERTISED, LISTENERS, QUORUM][..], given),
            (
                &[ADVERTISED, QUORUM, "CONTROLLER_LISTENER_NAMES=CONTROLLER"],
                given,
            ),
            (&[ADVERTISED, "LISTENER_SECURITY_PROTOCOL_MAP="], given),
            (&[LISTENERS], local),
            (&[QUORUM, "CONTROLLER_LISTENER_NAMES=CONTROLLER"], local),
        ] {
            let variables = variables.join(" ");
            assert_eq!(
                listeners(&variables).as_deref(),
                Ok(expected),
                "{variables}"
            );
        }
    }

    #[test]
    fn a_node_that_starts_without_the_images_listeners_does_not_get_them() {
        let found = listeners(QUORUM).unwrap();
        assert!(
            found.starts_with("PLAINTEXT 9092 ") && !found.contains(','),
            "{found}"
        );
    }

    #[test]
    fn with_a_map_the_advertised_ports_are_listened_on_as_in_other_images() {
        let map = "LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT";
        let found = listeners(&format!("{ADVERTISED} {map}")).unwrap();
        assert!(found.ends_with("PLAINTEXT_HOST 19092 h:19092"), "{found}");
    }

    #[test]
    fn no_listener_becomes_plaintext_by_default_beside_security_or_under_another_name() {
        for variables in [
            &format!("{ADVERTISED} SASL_ENABLED_MECHANISMS=PLAIN"),
            &format!("{ADVERTISED},SSL://h:9094"),
            &format!("{ADVERTISED},EXTERNAL://h:9094"),
        ] {
            let error = listeners(variables).unwrap_err();
            let expected = "listener.security.protocol.map is not set: an entry for the listener";
            assert!(error.starts_with(expected), "{error}");
        }
    }
}
