//! Entries that were meant as something else than they are, where that puts security or a secret at risk.

use std::collections::{BTreeMap, BTreeSet};

use crate::keys;
use crate::property::Property;
use crate::security::JAAS_CONFIG;

/// Lines that were meant to continue a secret, and so have become keys that no message may repeat.
#[derive(Default)]
pub(crate) struct LooseLines<'a> {
    pub(crate) keys: BTreeSet<&'a str>,
    pub(crate) warnings: Vec<String>,
}

/// Finds them in `properties`, which are in the order of their file.
pub(crate) fn loose_lines(properties: &[Property]) -> LooseLines<'_> {
    let mut found = LooseLines::default();
    for (index, secret) in properties.iter().enumerate() {
        let Some(place) = secret.place.as_ref().filter(|_| is_unfinished(secret)) else {
            continue;
        };
        // Names of keys have dots, and no value of a secret is likely to look like one.
        let is_loose = |next: &&Property| {
            next.place.is_some()
                && (!next.key.contains('.') || next.written.is_empty())
                && keys::find_with_any_prefix(&next.key).is_none()
        };
        let loose: Vec<_> = properties[index + 1..]
            .iter()
            .take_while(is_loose)
            .collect();
        if !loose.is_empty() {
            found
                .keys
                .extend(loose.iter().map(|next| next.key.as_str()));
            found.warnings.push(format!(
                "{place}: {}: the following lines are not part of the value; to continue a value, put a \
                 backslash at the end of each line but the last",
                secret.key
            ));
        }
    }
    found
}

fn is_unfinished(property: &Property) -> bool {
    let value = property.written.trim();
    keys::find_with_any_prefix(&property.key).is_some_and(|key| {
        key.is_sensitive()
            && (value.is_empty()
                || (key.name == JAAS_CONFIG && !value.ends_with(';'))
                || (value.starts_with("-----BEGIN") && !value.contains("-----END")))
    })
}

/// The names of all listeners that the entries speak of, in lower case.
pub(crate) fn listener_names(entries: &BTreeMap<String, String>) -> BTreeSet<String> {
    let items = |key: &str| {
        entries
            .get(key)
            .into_iter()
            .flat_map(|list| list.split(','))
    };
    // The map also has those that are added at run time.
    [
        "listeners",
        "controller.listener.names",
        "listener.security.protocol.map",
    ]
    .into_iter()
    .flat_map(items)
    .filter_map(|item| Some(item.split(':').next()?.trim().to_ascii_lowercase()))
    .collect()
}

/// Warns of keys of TLS and SASL for a listener that does not exist.
pub(crate) fn listener_warnings(entries: &BTreeMap<String, String>) -> Vec<String> {
    let names = listener_names(entries);
    let warning = |name: &String| {
        let (listener, key) = keys::find_for_listener(name)?;
        (keys::is_of_security(key.name) && !names.contains(listener)).then(|| {
            format!("{name} has no effect: {listener} is not the name of a listener in lower case")
        })
    };
    entries.keys().filter_map(warning).collect()
}

#[cfg(test)]
mod tests {
    use crate::StaticConfig;

    fn notices(text: &str) -> String {
        let dir = tempfile::tempdir().expect("a directory");
        let path = dir.path().join("server.properties");
        std::fs::write(&path, text).expect("written");
        let config = StaticConfig::load(Some(&path), [], &[]).expect("read");
        let notices: Vec<_> = config.notices().iter().map(ToString::to_string).collect();
        notices.join("\n")
    }

    #[test]
    fn a_secret_on_a_line_of_its_own_is_not_repeated_as_a_key() {
        for text in [
            "ssl.keystore.password=\n  hunter2\nnum.partition=1",
            "listeners=A://:1\nlistener.name.a.plain.sasl.jaas.config=M required\n hunter2=\"x\"\n b=\"c\";\nnum.partition=1",
            "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----\nnum.partition=1",
        ] {
            let notices = notices(text);
            assert!(!notices.contains("hunter2"), "{notices}");
            assert!(notices.contains("a backslash at the end"), "{notices}");
            assert!(notices.contains("did you mean num.partitions"), "{notices}");
        }
    }

    #[test]
    fn a_key_of_a_listener_that_does_not_exist_is_named() {
        let of = |name: &str| {
            notices(&format!(
                "listeners=CLIENT://:1\nlistener.name.{name}.ssl.client.auth=required"
            ))
        };
        assert_eq!(of("client"), "");
        assert!(of("cleint").contains("cleint is not the name of a listener"));
        assert!(of("CLIENT").contains("in lower case"));
    }
}
