//! What others than this machine can do without logging in.

use std::net::SocketAddr;

use highwater_config::{
    Anonymous, BrokerConfig, ConsoleAccess, HTTP_ANONYMOUS_ACCESS, HttpSecurityConfig,
};

pub(super) fn is_local(address: &SocketAddr) -> bool {
    address.ip().to_canonical().is_loopback()
}

/// A warning if anybody may do anything on this listener.
pub(super) fn of_listener(
    config: &BrokerConfig,
    name: &str,
    address: &SocketAddr,
) -> Option<String> {
    let needs_login = config.security.needs_login(name);
    let is_restricted = config.authorizer.as_ref().is_some_and(|authorizer| {
        !authorizer.allow_everyone_if_no_acl_found
            && !authorizer
                .super_users
                .contains(highwater_network::ANONYMOUS)
    });
    (!is_local(address) && !needs_login && !is_restricted).then(|| {
        format!(
            "everybody who reaches {address} can read, write and delete everything; \
             require a login on the listener {name} (--sasl USER:PASSWORD), or bind it to 127.0.0.1"
        )
    })
}

/// A warning if the HTTP port at this place in `http.listeners` is less protected than the node.
pub(super) fn of_http(config: &BrokerConfig, index: usize, address: &SocketAddr) -> Option<String> {
    let http = &config.http_security;
    if http.is_closed(index, is_local(address)) {
        return Some(format!(
            "the HTTP port {address} serves only the probes, because the passwords of --sasl would reach it \
             without TLS; use https:// in http.listeners, or give it a login of its own with http.password"
        ));
    }
    match http.withholds() {
        Some(Anonymous::Metrics) if config.http_console_access == ConsoleAccess::Overview => {
            return None;
        }
        Some(served) => {
            let also = if served == Anonymous::Metrics {
                " and the metrics"
            } else {
                ""
            };
            return Some(format!(
                "the HTTP port {address} serves only the probes{also}, because clients need a login and it has none; \
                 set http.password or http.bearer.token.file, or open it to anybody with {HTTP_ANONYMOUS_ACCESS}=console \
                 or {HTTP_ANONYMOUS_ACCESS}=metrics"
            ));
        }
        None => {}
    }
    let has_security =
        !config.security.listeners.is_empty() || config.authorizer.is_some() || http.needs_login();
    let advice = match (http.https.contains(&index), http.needs_login()) {
        _ if is_local(address) || !has_security => return None,
        (true, true) => return None,
        (true, false) => "without a login; set http.password",
        (false, true) => "and its password without TLS; use https:// in http.listeners",
        (false, false) => {
            "without TLS or a login; set http.password and use https:// in http.listeners"
        }
    };
    Some(format!(
        "the HTTP port {address} exposes the names of topics and groups {advice}, or bind it to 127.0.0.1"
    ))
}

/// A warning if strangers can use a console that shows records.
pub(super) fn of_console(
    config: &BrokerConfig,
    access: ConsoleAccess,
    address: &SocketAddr,
) -> Option<String> {
    let what = match access {
        ConsoleAccess::Overview => return None,
        ConsoleAccess::Read => "read records",
        ConsoleAccess::Write => "read and write records and delete topics",
    };
    let http = &config.http_security;
    (!is_local(address) && !http.needs_login() && http.withholds().is_none()).then(|| {
        format!("everybody who reaches {address} can {what} in the console; set http.password, or bind it to 127.0.0.1")
    })
}

/// A warning if strangers can use the schema registry at this place among its addresses, or overhear its password.
pub(super) fn of_registry(
    security: &HttpSecurityConfig,
    index: usize,
    at: &SocketAddr,
) -> Option<String> {
    if security.withholds().is_some() {
        return Some(format!(
            "the schema registry {at} refuses all requests, because clients need a login and it has none; set \
             schema.registry.password, or open it to anybody with {HTTP_ANONYMOUS_ACCESS}=registry"
        ));
    }
    let fault = if is_local(at) {
        return None;
    } else if !security.needs_login() {
        "lets everybody who reaches it read, change and delete schemas; set schema.registry.password"
    } else if security.is_closed(index, false) {
        "refuses all requests, because the passwords of --sasl would reach it without TLS; use https:// in \
         schema.registry.listeners, give it a login of its own with schema.registry.password"
    } else if !security.https.contains(&index) {
        "receives its password without TLS; use https:// in schema.registry.listeners"
    } else {
        return None;
    };
    Some(format!(
        "the schema registry {at} {fault}, or bind it to 127.0.0.1"
    ))
}

#[cfg(test)]
mod tests {
    use highwater_config::StaticConfig;

    use super::*;

    fn config(given: &str) -> BrokerConfig {
        let given = given
            .split_whitespace()
            .map(|entry| entry.split_once('=').unwrap());
        BrokerConfig::from_static(&StaticConfig::from_entries(given).unwrap()).unwrap()
    }

    const AUTHORIZER: &str =
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer";

    #[test]
    fn a_listener_is_open_unless_it_is_local_or_somebody_checks() {
        for (given, address, is_open) in [
            ("", "127.0.0.1:1", false),
            ("", "[::ffff:127.0.0.1]:1", false),
            ("", "0.0.0.0:1", true),
            (
                "listeners=SSL://h:1 ssl.client.auth=requested",
                "192.0.2.1:1",
                true,
            ),
            (
                "listeners=SSL://h:1 ssl.client.auth=required",
                "192.0.2.1:1",
                false,
            ),
            (AUTHORIZER, "[::]:1", false),
            (
                &format!("{AUTHORIZER} super.users=User:ANONYMOUS"),
                "[::]:1",
                true,
            ),
        ] {
            let config = config(given);
            let warning = of_listener(
                &config,
                &config.listeners[0].name,
                &address.parse().unwrap(),
            );
            assert_eq!(warning.is_some(), is_open, "{given} {address}");
        }
    }

    #[test]
    fn a_registry_for_other_machines_needs_a_login_and_tls() {
        let warning = |given: &str, url: &str| {
            let entries = [("schema.registry.listeners", url)].into_iter();
            let given = StaticConfig::from_entries(entries.chain(given.split_once('='))).unwrap();
            let config = BrokerConfig::from_static(&given).unwrap();
            let security = config.schema_registry.security(&config);
            let (_, address) = url.split_once("://").unwrap();
            of_registry(&security, 0, &address.parse().unwrap()).unwrap_or_default()
        };
        assert_eq!(warning("", "http://127.0.0.1:1"), "");
        assert!(warning("", "https://0.0.0.0:1").contains("set schema.registry.password"));
        assert_eq!(
            warning("schema.registry.password=p", "https://0.0.0.0:1"),
            ""
        );
        assert!(warning("http.password=p", "http://0.0.0.0:1").contains("without TLS"));
        assert_eq!(warning("http.password=p", "https://0.0.0.0:1"), "");
    }

    #[test]
    fn the_http_port_is_to_be_as_safe_as_the_node() {
        for (given, address, warns) in [
            ("", "0.0.0.0:1", false),
            (AUTHORIZER, "127.0.0.1:1", false),
            (AUTHORIZER, "0.0.0.0:1", true),
            (
                "listeners=SSL://h:1 http.listeners=https://:1",
                "0.0.0.0:1",
                true,
            ),
            ("http.listeners=:1 http.password=p", "0.0.0.0:1", true),
            (
                "listeners=SSL://h:1 http.listeners=https://:1 http.password=p",
                "0.0.0.0:1",
                false,
            ),
        ] {
            assert_eq!(
                of_http(&config(given), 0, &address.parse().unwrap()).is_some(),
                warns,
                "{given}"
            );
        }
    }
}
