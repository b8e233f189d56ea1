//! The listeners of a container whose settings leave them out.

use std::collections::BTreeMap;

use crate::listeners::SecurityProtocol;

pub(super) type Entries = BTreeMap<String, String>;

pub(super) const LISTENERS: &str = "listeners";
pub(super) const ADVERTISED: &str = "advertised.listeners";
pub(super) const CONTROLLER_NAMES: &str = "controller.listener.names";
pub(super) const PROTOCOL_MAP: &str = "listener.security.protocol.map";
pub(super) const ROLES: &str = "process.roles";
pub(super) const VOTERS: &str = "controller.quorum.voters";
const DEFAULT: &str = "PLAINTEXT://:9092";
/// The name of the controller's listener that Bitnami's image presumes.
const CONTROLLER: &str = "CONTROLLER";

/// Turns the keys of Kafka before 3.0, which compose files still have, into `advertised.listeners`.
pub(super) fn replace_old_keys(given: &mut Entries) {
    if !given.contains_key(ADVERTISED)
        && !given.contains_key(LISTENERS)
        && let Some(host) = given.remove("advertised.host.name")
    {
        let port = given.remove("advertised.port");
        let port = port.as_deref().unwrap_or("9092");
        given.insert(ADVERTISED.to_owned(), format!("PLAINTEXT://{host}:{port}"));
    }
}

/// Values for the keys about listeners that are not given.
pub(super) fn defaults(given: &Entries) -> Entries {
    let mut defaults = Entries::new();
    let mut add = |key: &str, value: &str| defaults.insert(key.to_owned(), value.to_owned());
    let implies_controller = if given.contains_key(LISTENERS) {
        has_listener(given, LISTENERS, CONTROLLER) && !has_listener(given, ADVERTISED, CONTROLLER)
    } else {
        list(given, VOTERS).count() > 1
    };
    let mut controller = list(given, CONTROLLER_NAMES).next();
    if implies_controller && !given.contains_key(CONTROLLER_NAMES) {
        controller = Some(CONTROLLER);
        add(CONTROLLER_NAMES, CONTROLLER);
    }
    if given.contains_key(LISTENERS) {
        return defaults;
    }
    if given.contains_key(ADVERTISED) {
        // With a malformed entry, the error is to name the key that was given.
        add(
            LISTENERS,
            derive(given, controller).as_deref().unwrap_or(DEFAULT),
        );
    } else if !given.contains_key(ROLES) {
        // A node in a cluster must say how others reach it: no default would be right.
        add(LISTENERS, DEFAULT);
        add(ADVERTISED, "PLAINTEXT://localhost:9092");
    }
    defaults
}

/// Every advertised port on all interfaces, and the port that the voters give this controller.
fn derive(given: &Entries, controller: Option<&str>) -> Option<String> {
    let mut ports = list(given, ADVERTISED)
        .map(name_and_port)
        .collect::<Option<Vec<_>>>()?;
    let is_controller = given
        .get(ROLES)
        .is_none_or(|roles| roles.contains("controller"));
    if let Some(name) = controller
        && is_controller
        && !has_listener(given, ADVERTISED, name)
    {
        ports.push((name, voter_port(given).unwrap_or(9093)));
    }
    let listeners = ports.iter().map(|(name, port)| format!("{name}://:{port}"));
    Some(listeners.collect::<Vec<_>>().join(","))
}

/// A lone `PLAINTEXT://host:29092` is published as `29092:29092` for Apache's and Confluent's images, but as
/// `29092:9092` for Bitnami's and for earlier ones of ours. A second listener with the same advertised address serves both.
pub(super) fn keep_default_port(given: &Entries, entries: &mut Entries) {
    let rules_it_out = [LISTENERS, ROLES, CONTROLLER_NAMES]
        .iter()
        .any(|key| given.contains_key(*key));
    if !rules_it_out
        && list(given, VOTERS).count() <= 1
        && let [only] = list(given, ADVERTISED).collect::<Vec<_>>()[..]
        && let Some((name, port)) = name_and_port(only)
        && name.eq_ignore_ascii_case("PLAINTEXT")
        // The second listener would have none of the keys that secure the first.
        && protocol(given, name) == Some(SecurityProtocol::Plaintext)
        && ![0, 9092].contains(&port)
    {
        let address = &only[name.len()..];
        let protocols = given
            .get(PROTOCOL_MAP)
            .map_or("PLAINTEXT:PLAINTEXT", String::as_str);
        let both = [
            (LISTENERS, format!("{name}://:{port},PORT_9092://:9092")),
            (ADVERTISED, format!("{only},PORT_9092{address}")),
            (PROTOCOL_MAP, format!("{protocols},PORT_9092:PLAINTEXT")),
        ];
        entries.extend(both.map(|(key, value)| (key.to_owned(), value)));
    }
}

fn protocol(given: &Entries, name: &str) -> Option<SecurityProtocol> {
    let mut map = list(given, PROTOCOL_MAP).filter_map(|entry| entry.split_once(':'));
    let mapped = map.find(|(listener, _)| listener.trim().eq_ignore_ascii_case(name));
    SecurityProtocol::from_name(mapped.map_or(name, |(_, protocol)| protocol.trim()))
}

/// The listeners that the node serves or connects to, with their protocols.
pub(super) fn listeners(given: &Entries) -> Vec<(String, SecurityProtocol)> {
    let served = list(given, LISTENERS).filter_map(name_and_port);
    let of_others =
        list(given, CONTROLLER_NAMES).filter(|name| !has_listener(given, LISTENERS, name));
    let names = served.map(|(name, _)| name).chain(of_others);
    (names.filter_map(|name| Some((name.to_owned(), protocol(given, name)?)))).collect()
}

/// Whether the node serves or connects with TLS.
pub(super) fn has_tls(given: &Entries) -> bool {
    listeners(given)
        .iter()
        .any(|(_, protocol)| protocol.has_tls())
        || list(given, "http.listeners").any(|http| http.starts_with("https://"))
        || list(given, crate::REGISTRY_LISTENERS).any(|http| http.starts_with("https://"))
}

fn voter_port(given: &Entries) -> Option<u16> {
    let id = list(given, "node.id")
        .chain(list(given, "broker.id"))
        .next()
        .unwrap_or("1");
    let address =
        list(given, VOTERS).find_map(|voter| voter.strip_prefix(id)?.strip_prefix('@'))?;
    address.rsplit_once(':')?.1.parse().ok()
}

pub(super) fn list<'a>(given: &'a Entries, key: &str) -> impl Iterator<Item = &'a str> {
    let text = given.get(key).map_or("", String::as_str);
    text.split(',')
        .map(str::trim)
        .filter(|item| !item.is_empty())
}

pub(super) fn name_and_port(listener: &str) -> Option<(&str, u16)> {
    let (name, address) = listener.split_once("://")?;
    Some((name, address.rsplit_once(':')?.1.parse().ok()?))
}

pub(super) fn has_listener(given: &Entries, key: &str, name: &str) -> bool {
    list(given, key)
        .filter_map(name_and_port)
        .any(|(found, _)| found.eq_ignore_ascii_case(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete(given: &[(&str, &str)]) -> Entries {
        let mut given: Entries = given
            .iter()
            .map(|(k, v)| (k.to_string(), v.to_string()))
            .collect();
        replace_old_keys(&mut given);
        let mut entries = defaults(&given);
        entries.extend(given.clone());
        keep_default_port(&given, &mut entries);
        entries
    }

    #[test]
    fn the_old_key_for_the_host_is_advertised() {
        assert_eq!(
            complete(&[("advertised.host.name", "h")])[ADVERTISED],
            "PLAINTEXT://h:9092"
        );
    }

    #[test]
    fn advertised_ports_are_listened_on() {
        for (advertised, expected) in [
            ("A://kafka:29092, B://[::1]:9092", "A://:29092,B://:9092"),
            ("PLAINTEXT://kafka:9092", DEFAULT),
            ("kafka:29092", DEFAULT),
        ] {
            assert_eq!(complete(&[(ADVERTISED, advertised)])[LISTENERS], expected);
        }
    }

    #[test]
    fn a_lone_listener_is_also_served_on_the_default_port() {
        let advertised = (ADVERTISED, "PLAINTEXT://h:1");
        let entries = complete(&[advertised]);
        assert_eq!(entries[LISTENERS], "PLAINTEXT://:1,PORT_9092://:9092");
        assert_eq!(entries[ADVERTISED], "PLAINTEXT://h:1,PORT_9092://h:1");
        let entries = complete(&[advertised, (LISTENERS, "PLAINTEXT://:2")]);
        assert_eq!(entries[LISTENERS], "PLAINTEXT://:2");
    }

    #[test]
    fn no_open_port_is_added_beside_a_secure_one() {
        let entries = complete(&[
            (ADVERTISED, "PLAINTEXT://h:1"),
            (PROTOCOL_MAP, "PLAINTEXT:SASL_SSL"),
        ]);
        assert_eq!(entries[LISTENERS], "PLAINTEXT://:1");
    }

    #[test]
    fn only_a_controller_listens_on_its_voters_port() {
        for (roles, expected) in [
            ("broker,controller", "A://:1,CONTROLLER://:8"),
            ("broker", "A://:1"),
        ] {
            let entries = complete(&[
                (ADVERTISED, "A://h:1"),
                (VOTERS, "21@g:7,2@h:8"),
                ("node.id", "2"),
                (ROLES, roles),
            ]);
            assert_eq!(entries[LISTENERS], expected);
            assert_eq!(entries[CONTROLLER_NAMES], CONTROLLER);
        }
    }

    #[test]
    fn a_listener_called_controller_is_the_controllers_unless_advertised() {
        let listeners = (LISTENERS, "PLAINTEXT://:9092,CONTROLLER://:9093");
        assert_eq!(complete(&[listeners])[CONTROLLER_NAMES], CONTROLLER);
        let entries = complete(&[listeners, (ADVERTISED, "CONTROLLER://h:9093")]);
        assert!(!entries.contains_key(CONTROLLER_NAMES));
    }
}
