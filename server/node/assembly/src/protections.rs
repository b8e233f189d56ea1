//! Keeps a secured node secured. Its data directories remember the protections with which it last became ready, and it
//! does not start without them: a forgotten flag, variable or file would serve the same data to anybody.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use highwater_config::{
    DynamicConfig, HTTP_LISTENERS, HttpSecurityConfig, REGISTRY_LISTENERS, SECURITY_DOWNGRADE,
};
use highwater_storage::MetaProperties;
use highwater_storage::small_file::{Durability, read_text, write_atomically};
use highwater_storage::{check_seal, seal};
use serde::{Deserialize, Serialize};

/// Only a node that has or has had a protection has this file, in each data directory.
const FILE: &str = "protections.json";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Protection {
    Login,
    Tls,
}

impl Protection {
    const ALL: [Self; 2] = [Self::Login, Self::Tls];

    fn those(has_login: bool, has_tls: bool) -> BTreeSet<Self> {
        let login = has_login.then_some(Self::Login);
        BTreeSet::from_iter(login.into_iter().chain(has_tls.then_some(Self::Tls)))
    }
}

impl fmt::Display for Protection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Login => "a login",
            Self::Tls => "TLS",
        })
    }
}

type Ports = BTreeMap<String, BTreeSet<Protection>>;

/// What a node's settings protect it with. This is the format of `protections.json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Protections {
    authorizer: bool,
    /// All listeners, by name.
    listeners: Ports,
    /// The HTTP port and the schema registry, if they are on, by the setting that lists their addresses.
    http: Ports,
    /// The protected listeners and HTTP ports of earlier starts that are off now.
    #[serde(default, skip_serializing_if = "Ports::is_empty")]
    off: Ports,
    /// Whether the settings have `security.downgrade.enable`. If it stays there, it was forgotten.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    downgrade: bool,
}

impl Protections {
    /// Those of `config`, unless the data directories remember more. Changes nothing on disk.
    ///
    /// # Errors
    /// When a protection is missing, and the settings do not allow that.
    pub fn check(config: &DynamicConfig) -> Result<Self> {
        let mut now = Self::of(config);
        let (mut objections, mut is_downgrade_spent) = (BTreeSet::new(), false);
        for dir in identified(config.current().log_manager().all_dirs()) {
            match Self::read(&dir) {
                Ok((last, _)) => {
                    let objection = now.objection_of(&last);
                    is_downgrade_spent |= last.downgrade && objection.is_some();
                    objections.extend(objection);
                    now.keep_ports_that_are_off(&last);
                }
                Err(error) => objections.extend([format!(
                    "it is not known which logins, TLS and authorizer this node last had: {}: {error}",
                    dir.join(FILE).display()
                )]),
            }
        }
        match (objections.first(), now.downgrade) {
            (Some(objection), false) => bail!(
                "{objection}.\nPass the flags (--sasl, --tls), variables and settings of the last start. To run \
                 with the present ones from now on, start once with {SECURITY_DOWNGRADE}=true"
            ),
            (Some(objection), true) if is_downgrade_spent => bail!(
                "{objection}.\n{SECURITY_DOWNGRADE} counts once, and the last start had it too. Pass the flags \
                 (--sasl, --tls), variables and settings of that start, without {SECURITY_DOWNGRADE}. After such a \
                 start, it counts again"
            ),
            (Some(objection), true) => {
                tracing::warn!("{objection}; {SECURITY_DOWNGRADE} lets it start");
            }
            (None, true) => {
                tracing::warn!("remove {SECURITY_DOWNGRADE}: this start does not need it")
            }
            (None, false) => {}
        }
        Ok(now)
    }

    /// Has the data directories remember these. A node must start on a full disk too, so a failure is only logged as long
    /// as some directory remembers as much.
    ///
    /// # Errors
    /// When the next start would not notice that one of these is missing.
    pub(crate) fn remember(&self, config: &DynamicConfig) -> Result<()> {
        let (mut failure, mut is_remembered) = (None, self.is_open());
        for dir in identified(config.current().log_manager().all_dirs()) {
            let last = Self::read(&dir).ok();
            let is_known = |(last, is_sealed): &(Self, bool)| {
                *is_sealed && last == self || last.is_open() && self.is_open()
            };
            if !last.as_ref().is_some_and(is_known)
                && let Err(error) = self.write(&dir)
            {
                tracing::error!(%error, "cannot record this node's logins, TLS and authorizer for its next start");
                is_remembered |= last.is_some_and(|(last, _)| last.guards_as_much_as(self));
                failure = Some(error);
            } else {
                is_remembered = true;
            }
        }
        match failure.filter(|_| !is_remembered) {
            Some(error) => Err(error.context(format!(
                "cannot write {FILE}, without which a later start could leave out this node's logins, TLS or authorizer"
            ))),
            None => Ok(()),
        }
    }

    /// Whether these, as the remembered ones, refuse every start that the `other` ones would.
    fn guards_as_much_as(&self, other: &Self) -> bool {
        let has = |(name, needed): (&String, &BTreeSet<Protection>)| {
            needed.is_empty() || self.on(name).is_some_and(|own| own.is_superset(needed))
        };
        (self.authorizer || !other.authorizer)
            && (self.downgrade || !other.downgrade)
            && other.listeners.iter().chain(&other.http).all(has)
    }

    /// The protections of the listener or HTTP port of this name, if it is on.
    fn on(&self, name: &str) -> Option<&BTreeSet<Protection>> {
        self.listeners.get(name).or(self.http.get(name))
    }

    fn keep_ports_that_are_off(&mut self, last: &Self) {
        for (name, had) in last.listeners.iter().chain(&last.http).chain(&last.off) {
            if !had.is_empty() && self.on(name).is_none() {
                self.off.entry(name.clone()).or_default().extend(had);
            }
        }
    }

    /// What `dir` remembers, and whether that has a checksum.
    fn read(dir: &Path) -> Result<(Self, bool)> {
        let path = dir.join(FILE);
        let Some(text) = read_text(&path)? else {
            return Ok((Self::default(), false));
        };
        let is_sealed = check_seal(&path, &text)?;
        Ok((serde_json::from_str(&text)?, is_sealed))
    }

    fn write(&self, dir: &Path) -> Result<()> {
        let text = seal(&serde_json::to_string(self)?);
        Ok(write_atomically(dir, FILE, &text, Durability::Synced)?)
    }

    fn of(config: &DynamicConfig) -> Self {
        let current = config.current();
        let registry = &current.schema_registry;
        let listeners = current.listeners.iter();
        let listeners = listeners.chain(&current.controller_listeners).map(|it| {
            let has_login = current.security.needs_login(&it.name);
            let protections = Protection::those(has_login, it.protocol.has_tls());
            (it.name.clone(), protections)
        });
        let mut http = Ports::new();
        let mut add = |key: &str, port: &HttpSecurityConfig| {
            let protections = Protection::those(port.needs_login(), !port.https.is_empty());
            http.insert(key.to_owned(), protections);
        };
        if !current.http_listeners.is_empty() {
            add(HTTP_LISTENERS, &current.http_security);
        }
        if !registry.listeners.is_empty() {
            add(REGISTRY_LISTENERS, &registry.security(&current));
        }
        Self {
            authorizer: current.authorizer.is_some(),
            listeners: listeners.collect(),
            http,
            off: Ports::new(),
            downgrade: current.security_downgrade_enable,
        }
    }

    fn is_open(&self) -> bool {
        let mut ports = self.listeners.values().chain(self.http.values());
        !self.authorizer && self.off.is_empty() && ports.all(BTreeSet::is_empty)
    }

    /// Names what these lack of the `last` ones, if anything.
    fn objection_of(&self, last: &Self) -> Option<String> {
        let mut missing = Vec::new();
        for protection in Protection::ALL {
            let has = |ports: &Ports, name| ports.get(name).map(|it| it.contains(&protection));
            // A listener that is gone has left its clients to the new ones, or else to those that stay.
            let has_stand_in = {
                let mut all = self.listeners.iter();
                let is_new = |name| !last.listeners.contains_key(name);
                all.clone().any(|(_, it)| it.contains(&protection))
                    && all.all(|(name, it)| it.contains(&protection) || !is_new(name))
            };
            // An HTTP port that is gone serves nobody.
            let mut ports = Vec::new();
            for (last, now, may_go) in [
                (&last.listeners, &self.listeners, has_stand_in),
                (&last.http, &self.http, true),
                (&last.off, &self.listeners, true),
                (&last.off, &self.http, true),
            ] {
                let had = last.keys().filter(|name| has(last, *name) == Some(true));
                let lost = had.filter(|name| !has(now, *name).unwrap_or(may_go));
                ports.extend(lost.map(String::as_str));
            }
            if !ports.is_empty() {
                missing.push(format!("{protection} on {}", ports.join(" and ")));
            }
        }
        if last.authorizer && !self.authorizer {
            missing.push("an authorizer (authorizer.class.name)".to_owned());
        }
        let missing = missing.join(", and with ");
        (!missing.is_empty())
            .then(|| format!("this node last ran with {missing}, which its settings now lack"))
    }
}

/// Leaves out the directories that are empty, and those on a failed disk, which the node starts without.
fn identified(dirs: Vec<PathBuf>) -> impl Iterator<Item = PathBuf> {
    let has_identity = |dir: &PathBuf| matches!(MetaProperties::read(dir), Ok(Some(_)));
    dirs.into_iter().filter(has_identity)
}

#[cfg(test)]
mod tests {
    use highwater_config::StaticConfig;

    use super::*;

    const MAP: &str = "listener.security.protocol.map";

    /// Each word is a listener as NAME:PROTOCOL, or a setting.
    fn of(given: &str) -> Protections {
        let (entries, protocols): (Vec<_>, Vec<_>) =
            given.split(' ').partition(|word| word.contains('='));
        let listeners = protocols.iter().zip(1..);
        let listeners = listeners.map(|(word, port)| format!("{}://h:{port}", &word[..1]));
        let listeners = Vec::from_iter(listeners).join(",");
        let map = protocols.join(",");
        let common = [
            ("listeners", &*listeners),
            (MAP, &map),
            ("inter.broker.listener.name", &protocols[0][..1]),
            ("sasl.enabled.mechanisms", "PLAIN"),
            ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
        ];
        let entries = entries.iter().map(|word| word.split_once('=').unwrap());
        let given = StaticConfig::from_entries(common.into_iter().chain(entries)).unwrap();
        Protections::of(&DynamicConfig::new(given).unwrap())
    }

    #[test]
    fn a_protection_may_move_or_grow_but_not_go() {
        let tokens = "A:PLAINTEXT B:SASL_SSL listener.name.b.sasl.enabled.mechanisms=OAUTHBEARER";
        let signed = format!("{tokens} sasl.oauthbearer.jwks.endpoint.url=https://h/keys");
        let console = "A:PLAINTEXT http.listeners=h:9";
        let registry = "A:PLAINTEXT schema.registry.listeners=h:9";
        for (last, now, missing) in [
            ("A:SASL_SSL", "A:SASL_SSL", ""),
            ("A:SASL_SSL", "B:SASL_SSL", ""),
            ("A:SASL_SSL", "A:SSL ssl.client.auth=required", ""),
            ("A:SASL_SSL", "A:SASL_SSL B:PLAINTEXT", ""),
            ("A:PLAINTEXT", "A:PLAINTEXT B:SASL_SSL", ""),
            ("A:PLAINTEXT B:SASL_SSL", "B:SASL_SSL", ""),
            ("A:PLAINTEXT B:SSL C:SASL_SSL", "A:PLAINTEXT C:SASL_SSL", ""),
            ("A:SASL_SSL", "A:SSL", "a login on A"),
            ("A:SASL_SSL", "B:SASL_PLAINTEXT", "TLS on A"),
            ("A:SSL ssl.client.auth=required", "A:SSL", "a login on A"),
            ("A:SSL B:SSL", "A:SSL B:PLAINTEXT", "TLS on B"),
            ("A:SSL B:SSL", "A:SSL C:PLAINTEXT", "TLS on B"),
            ("A:PLAINTEXT B:SSL", "A:PLAINTEXT", "TLS on B"),
            (
                "A:SASL_SSL",
                "B:PLAINTEXT",
                "a login on A, and with TLS on A",
            ),
            (&signed, tokens, "a login on B"),
            (&format!("{console} http.password=p"), "A:PLAINTEXT", ""),
            (
                &format!("{console} http.password=p"),
                console,
                "a login on http.listeners",
            ),
            (
                "A:PLAINTEXT http.listeners=https://h:9",
                console,
                "TLS on http.listeners",
            ),
            (
                &format!("{registry} schema.registry.password=p"),
                registry,
                "a login on schema.registry.listeners",
            ),
        ] {
            let expected = (!missing.is_empty())
                .then(|| format!("this node last ran with {missing}, which its settings now lack"));
            assert_eq!(of(now).objection_of(&of(last)), expected, "{last} -> {now}");
        }
    }

    #[test]
    fn the_stored_form_stays_readable() {
        let stored = r#"{"authorizer":false,"listeners":{"A":[],"B":["login","tls"]},"http":{"http.listeners":["login"]}}"#;
        assert_eq!(
            serde_json::from_str::<Protections>(stored).unwrap(),
            of("A:PLAINTEXT B:SASL_SSL http.listeners=h:9 http.password=p")
        );
    }
}
