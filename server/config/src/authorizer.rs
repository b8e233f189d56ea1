//! The settings of the authorizer.

use std::collections::BTreeSet;

use crate::error::ConfigError;
use crate::layers::{Entries, Layers};

/// The value of `authorizer.class.name` that turns the authorizer on.
pub const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// Kafka's authorizers for ZooKeeper. They have the rules and keys of the standard one, which takes their place.
const ZOOKEEPER_AUTHORIZERS: [&str; 2] = [
    "kafka.security.authorizer.AclAuthorizer",
    "kafka.security.auth.SimpleAclAuthorizer",
];

const CLASS: &str = "authorizer.class.name";
const SUPER_USERS: &str = "super.users";
const ALLOW_EVERYONE: &str = "allow.everyone.if.no.acl.found";
const EARLY_LISTENERS: &str = "early.start.listeners";
#[cfg(test)]
pub(crate) const KEYS: [&str; 4] = [CLASS, SUPER_USERS, ALLOW_EVERYONE, EARLY_LISTENERS];

/// What decides besides the ACLs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AuthorizerConfig {
    /// `super.users`, each with its type: `User:admin`.
    pub super_users: BTreeSet<String>,
    /// `allow.everyone.if.no.acl.found`.
    pub allow_everyone_if_no_acl_found: bool,
    /// `early.start.listeners` in upper case; `None` for all of the controller.
    pub early_start_listeners: Option<BTreeSet<String>>,
}

/// As in Apache Kafka, the other keys are read only if there is an authorizer.
pub(crate) fn authorizer_config(
    layers: &Layers<'_>,
) -> Result<Option<AuthorizerConfig>, ConfigError> {
    match layers.get::<String>(CLASS)?.trim() {
        "" => return Ok(None),
        STANDARD_AUTHORIZER => {}
        class if ZOOKEEPER_AUTHORIZERS.contains(&class) => {}
        other => {
            let reason = format!(
                "Java classes cannot be loaded; {STANDARD_AUTHORIZER} is built in. Use that authorizer"
            );
            return Err(ConfigError::not_supported(CLASS, other, reason));
        }
    }
    let allow_everyone = layers.get::<String>(ALLOW_EVERYONE)?;
    let allow_everyone_if_no_acl_found = match allow_everyone.trim().to_ascii_lowercase().as_str() {
        "true" => true,
        "false" | "" => false,
        _ => {
            return Err(ConfigError::invalid(
                ALLOW_EVERYONE,
                &allow_everyone,
                "true or false is expected",
            ));
        }
    };
    Ok(Some(AuthorizerConfig {
        super_users: super_users(&layers.get::<String>(SUPER_USERS)?)?,
        allow_everyone_if_no_acl_found,
        early_start_listeners: early_start_listeners(layers)?,
    }))
}

fn super_users(text: &str) -> Result<BTreeSet<String>, ConfigError> {
    let principals = text.split(';').map(str::trim);
    let checked = |principal: &str| {
        if principal.contains(':') {
            Ok(principal.to_owned())
        } else {
            let expected = format!("User:{principal} is expected in place of '{principal}'");
            Err(ConfigError::invalid(SUPER_USERS, text, expected))
        }
    };
    principals
        .filter(|principal| !principal.is_empty())
        .map(checked)
        .collect()
}

fn early_start_listeners(layers: &Layers<'_>) -> Result<Option<BTreeSet<String>>, ConfigError> {
    let Some(given) = layers.get::<Option<Vec<String>>>(EARLY_LISTENERS)? else {
        return Ok(None);
    };
    let mut known = layers.get::<Vec<String>>("listeners")?;
    known.extend(layers.get::<Vec<String>>("controller.listener.names")?);
    let is_known = |name: &str| {
        let mut names = known
            .iter()
            .filter_map(|listener| listener.split(':').next());
        names.any(|known| known.eq_ignore_ascii_case(name))
    };
    if let Some(unknown) = given.iter().find(|name| !is_known(name)) {
        let expected = format!(
            "a name from listeners or controller.listener.names is expected in place of '{unknown}'"
        );
        return Err(ConfigError::invalid(
            EARLY_LISTENERS,
            &given.join(","),
            expected,
        ));
    }
    Ok(Some(given.iter().map(|name| name.to_uppercase()).collect()))
}

/// What is taken as it is written, and probably protects less or more than was meant.
pub(crate) fn authorizer_warnings(entries: &Entries) -> impl Iterator<Item = String> {
    let text = |key| entries.get(key).map_or("", |text| text.trim());
    let warning = match (text(CLASS), text(SUPER_USERS)) {
        (_, "") => None,
        ("", _) => Some(format!(
            "{SUPER_USERS} has no effect without {CLASS}: ACLs are not enforced, so every client is allowed \
             every operation"
        )),
        (_, users) if users.replace(' ', "").contains(",User:") => Some(format!(
            "{SUPER_USERS}: principals are separated by semicolons, not commas. A comma is read as part of the \
             principal's name"
        )),
        _ => None,
    };
    let class = text(CLASS);
    let replaced = ZOOKEEPER_AUTHORIZERS.contains(&class).then(|| {
        let allowed = if text(ALLOW_EVERYONE).eq_ignore_ascii_case("true") { "every client" } else { "only super users" };
        format!(
            "{CLASS}: {STANDARD_AUTHORIZER} is used in place of {class}. ACLs that are stored in ZooKeeper do not \
             move here: create them again with kafka-acls.sh. A resource without ACLs is open to {allowed}"
        )
    });
    replaced.into_iter().chain(warning)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entries(entries: &[(&str, &str)]) -> Entries {
        let entries = [&[(CLASS, STANDARD_AUTHORIZER)], entries]
            .concat()
            .into_iter();
        entries
            .map(|(key, text)| (key.to_owned(), text.to_owned()))
            .collect()
    }

    fn config(given: &[(&str, &str)]) -> Result<Option<AuthorizerConfig>, ConfigError> {
        authorizer_config(&Layers(vec![&entries(given)]))
    }

    #[test]
    fn the_keys_are_read_as_people_write_them() {
        let read = config(&[
            (SUPER_USERS, " User:a ; User:CN=b,O=c;"),
            (ALLOW_EVERYONE, "True "),
            ("controller.listener.names", "Quorum"),
            (EARLY_LISTENERS, "quorum"),
        ]);
        let expected = AuthorizerConfig {
            super_users: ["User:a".into(), "User:CN=b,O=c".into()].into(),
            allow_everyone_if_no_acl_found: true,
            early_start_listeners: Some(["QUORUM".into()].into()),
        };
        assert_eq!(read, Ok(Some(expected)));
        assert_eq!(config(&[]), Ok(Some(AuthorizerConfig::default())));
    }

    #[test]
    fn what_cannot_be_meant_is_refused_by_name_but_only_with_an_authorizer() {
        for (key, text) in [
            (CLASS, "com.example.AclAuthorizer"),
            (SUPER_USERS, "User:a;admin"),
            (ALLOW_EVERYONE, "yes"),
            (EARLY_LISTENERS, "NOWHERE"),
        ] {
            let error = config(&[(key, text)]).unwrap_err().to_string();
            assert!(error.contains(key) && error.contains(text), "{error}");
            assert_eq!(config(&[(key, text), (CLASS, "")]), Ok(None));
        }
    }

    #[test]
    fn super_users_that_do_not_count_are_warned_of() {
        let warnings = |given| authorizer_warnings(&entries(given)).count();
        assert_eq!(warnings(&[(SUPER_USERS, "User:CN=a,O=b;User:c")]), 0);
        assert_eq!(warnings(&[(SUPER_USERS, "User:a, User:b")]), 1);
        assert_eq!(warnings(&[(SUPER_USERS, "User:a"), (CLASS, "")]), 1);
    }
}
