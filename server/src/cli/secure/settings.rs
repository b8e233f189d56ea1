//! The settings of a node that the flags stand for.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{bail, ensure};
use highwater_config::{BrokerConfig, ListenerConfig};
use highwater_security::sasl::{JaasEntry, Mechanism};

use super::arguments::Wanted;
use super::certificates::{BROKER, CLIENT, authority_file, key_file};
use super::clients::MECHANISM;

const MECHANISMS: [Mechanism; 3] = [
    Mechanism::Plain,
    Mechanism::ScramSha256,
    Mechanism::ScramSha512,
];
const PLAINTEXT: &str = "PLAINTEXT";

pub(super) type Entries = Vec<(String, String)>;

/// What makes every listener of a node secure, the controller's too. `given` are its entries without the flags, `config`
/// is what they mean, and `dir` has the certificates.
pub(super) fn settings(
    wanted: &Wanted,
    given: &BTreeMap<String, String>,
    config: &BrokerConfig,
    dir: &Path,
) -> anyhow::Result<Entries> {
    refuse_own_security(wanted, given, config)?;
    let (names, mut entries) = listeners(wanted, given, config);
    let mut set = |key: &str, value: String| entries.push((key.to_owned(), value));
    let mut principals: Vec<String> = wanted
        .users
        .iter()
        .map(|user| format!("User:{}", user.name))
        .collect();
    if wanted.tls {
        for (store, file) in [
            ("keystore", key_file(dir, BROKER)),
            ("truststore", authority_file(dir)),
        ] {
            set(&format!("ssl.{store}.type"), "PEM".to_owned());
            set(&format!("ssl.{store}.location"), file.display().to_string());
        }
    }
    if let Some(own) = wanted.users.first() {
        set(
            "sasl.enabled.mechanisms",
            MECHANISMS.map(Mechanism::name).join(","),
        );
        set(
            "sasl.mechanism.inter.broker.protocol",
            MECHANISM.name().to_owned(),
        );
        set(
            "sasl.mechanism.controller.protocol",
            MECHANISM.name().to_owned(),
        );
        let users: Vec<_> = wanted
            .users
            .iter()
            .map(|user| (format!("user_{}", user.name), &user.password))
            .collect();
        for mechanism in MECHANISMS {
            let users = users
                .iter()
                .map(|(key, password)| (key.as_str(), password.as_str()));
            let options = [
                ("username", own.name.as_str()),
                ("password", own.password.as_str()),
                ("source", "--sasl"),
            ];
            let entry = JaasEntry::text(mechanism, options.into_iter().chain(users));
            for name in &names {
                let key = format!("listener.name.{name}.{}.sasl.jaas.config", mechanism.name());
                set(&key.to_ascii_lowercase(), entry.clone());
            }
        }
        // Beside SASL, the key counts only with a listener's prefix.
        if let Some(value) = given.get("ssl.client.auth").filter(|_| wanted.tls) {
            for name in &names {
                let key = format!("listener.name.{name}.ssl.client.auth").to_ascii_lowercase();
                if !given.contains_key(&key) {
                    set(&key, value.clone());
                }
            }
        }
    } else {
        // Without a login, only its certificate tells a broker from anybody.
        if !given.contains_key("ssl.client.auth") {
            set("ssl.client.auth", "requested".to_owned());
        }
        principals.extend([BROKER, CLIENT].map(|name| format!("User:CN={name}")));
    }
    if config.authorizer.is_some() {
        principals.extend(given.get("super.users").cloned());
        set("super.users", principals.join(";"));
    }
    Ok(entries)
}

/// The flags would take the place of what the operator has set up.
fn refuse_own_security(
    wanted: &Wanted,
    given: &BTreeMap<String, String>,
    config: &BrokerConfig,
) -> anyhow::Result<()> {
    let secure = config.security.listeners.keys();
    if let Some(name) = secure
        .chain(config.security.controller.iter().map(|it| &it.listener))
        .next()
    {
        bail!(
            "--tls and --sasl are for PLAINTEXT listeners, but {name} uses another protocol: remove either \
             these flags or the listener's security settings"
        );
    }
    let of_tls = ["ssl.keystore.", "ssl.truststore.", "ssl.key.password"];
    let of_sasl = [
        "sasl.enabled.mechanisms",
        "sasl.jaas.config",
        "sasl.mechanism.",
    ];
    for (flag, is_set, parts) in [
        ("--tls", wanted.tls, of_tls),
        ("--sasl", !wanted.users.is_empty(), of_sasl),
    ] {
        for key in given
            .keys()
            .filter(|key| is_set && !key.starts_with("http."))
        {
            ensure!(
                parts.iter().all(|part| !key.contains(part)),
                "{flag} takes the place of {key}: remove one of them"
            );
        }
    }
    Ok(())
}

/// The names of all listeners, and the entries that give them their protocol.
fn listeners(
    wanted: &Wanted,
    given: &BTreeMap<String, String>,
    config: &BrokerConfig,
) -> (Vec<String>, Entries) {
    let protocol = wanted.protocol().name();
    let list = |key: &str| -> Vec<&str> {
        let items = given.get(key).map_or("", String::as_str).split(',');
        items
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .collect()
    };
    let all: Vec<&ListenerConfig> = config
        .listeners
        .iter()
        .chain(&config.controller_listeners)
        .collect();
    // A listener that is called PLAINTEXT and is not would mislead, but settings that name it must go on working.
    let renames = config
        .listeners
        .iter()
        .any(|listener| listener.name == PLAINTEXT)
        && !given
            .keys()
            .any(|key| key.starts_with("listener.name.plaintext."))
        && !given.contains_key("early.start.listeners")
        && all.iter().all(|listener| listener.name != protocol);
    let renamed = |name: &str| {
        if renames && name.eq_ignore_ascii_case(PLAINTEXT) {
            protocol.to_owned()
        } else {
            name.to_ascii_uppercase()
        }
    };
    let mut names: Vec<String> = config
        .listeners
        .iter()
        .map(|listener| renamed(&listener.name))
        .collect();
    names.extend(list("controller.listener.names").into_iter().map(renamed));
    let map: Vec<String> = names
        .iter()
        .map(|name| format!("{name}:{protocol}"))
        .collect();
    let mut entries = vec![("listener.security.protocol.map", map.join(","))];
    if renames {
        entries.push((
            "inter.broker.listener.name",
            renamed(&config.inter_broker_listener_name),
        ));
    }
    let bound = all.iter().map(
        |ListenerConfig {
             name, host, port, ..
         }| {
            if host.contains(':') {
                format!("{}://[{host}]:{port}", renamed(name))
            } else {
                format!("{}://{host}:{port}", renamed(name))
            }
        },
    );
    entries.push(("listeners", bound.collect::<Vec<_>>().join(",")));
    let advertised = list("advertised.listeners")
        .into_iter()
        .filter_map(|text| text.split_once("://"));
    let advertised: Vec<_> = advertised
        .map(|(name, address)| format!("{}://{address}", renamed(name)))
        .collect();
    if !advertised.is_empty() {
        entries.push(("advertised.listeners", advertised.join(",")));
    }
    (
        names,
        entries
            .into_iter()
            .map(|(key, value)| (key.to_owned(), value))
            .collect(),
    )
}

#[cfg(test)]
mod tests {
    use highwater_config::{SecurityProtocol, StaticConfig};

    use super::super::arguments::User;
    use super::*;

    fn secured(tls: bool, users: &[&str], given: &str) -> Result<BrokerConfig, String> {
        let user = |name: &&str| User {
            name: name.to_string(),
            password: "p".to_owned(),
        };
        let wanted = Wanted {
            tls,
            users: users.iter().map(user).collect(),
        };
        let given = given
            .split_whitespace()
            .map(|entry| entry.split_once('=').unwrap());
        let given = StaticConfig::from_entries(given).unwrap();
        let added = settings(
            &wanted,
            given.entries(),
            &BrokerConfig::from_static(&given).unwrap(),
            Path::new("/d"),
        );
        let all = given
            .entries()
            .clone()
            .into_iter()
            .chain(added.map_err(|error| error.to_string())?);
        let all = StaticConfig::from_entries(all).unwrap();
        assert_eq!(all.notices(), []);
        Ok(BrokerConfig::from_static(&all).unwrap())
    }

    #[test]
    fn no_listener_stays_open() {
        let config = secured(
            true,
            &["a"],
            "listeners=OUT://[::1]:1,PLAINTEXT://:2,C://:3 advertised.listeners=PLAINTEXT://h:2 \
             controller.listener.names=C listener.security.protocol.map=OUT:PLAINTEXT,PLAINTEXT:PLAINTEXT",
        )
        .unwrap();
        let all = config.listeners.iter().chain(&config.controller_listeners);
        assert!(
            all.clone()
                .all(|listener| listener.protocol == SecurityProtocol::SaslSsl)
        );
        assert!(
            all.map(|listener| &listener.name)
                .eq(["OUT", "SASL_SSL", "C"])
        );
        assert_eq!(config.listeners[1].advertised_host, "h");
        assert_eq!(config.inter_broker_listener_name, "SASL_SSL");

        let broker = "process.roles=broker controller.quorum.voters=2@h:1 controller.listener.names=C \
                      listener.name.plaintext.max.connections=9";
        let config = secured(false, &["a"], broker).unwrap();
        assert!(config.security.listeners.contains_key("PLAINTEXT"));
        assert!(config.security.controller.unwrap().mechanism.is_some());
    }

    #[test]
    fn users_or_certificates_join_the_super_users() {
        let given = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer super.users=User:x";
        let of = |users| {
            secured(true, users, given)
                .unwrap()
                .authorizer
                .unwrap()
                .super_users
        };
        assert!(of(&["a", "b"]).iter().eq(["User:a", "User:b", "User:x"]));
        assert!(
            of(&[])
                .iter()
                .eq(["User:CN=broker", "User:CN=client", "User:x"])
        );
    }

    #[test]
    fn security_that_is_set_up_is_not_replaced() {
        assert!(
            secured(false, &["a"], "listeners=SSL://h:1")
                .unwrap_err()
                .contains("SSL uses another protocol")
        );
        let error = secured(true, &[], "ssl.keystore.location=k").unwrap_err();
        assert!(error.starts_with("--tls takes the place of ssl.keystore.location"));
    }
}
