//! What the start scripts of Bitnami's image make of its variables about TLS and users, and of the files in its folders.
//!
//! The image's default passwords are public, so they are never used here.

mod tls;
mod users;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::listeners::{list, listeners};
use crate::bitnami_variables::{
    ALIASES, ALLOW_PLAINTEXT, MOUNTED_VARIABLE, PASSWORDS, STORE_PASSWORD, TLS_CLIENT_AUTH, USERS,
    is_yes,
};
use crate::error::{ConfigError, Findings};
use crate::layers::Entries;
use crate::listeners::SecurityProtocol;
use crate::security::{CLIENT_AUTH, JAAS_FILE};

/// The scripts copy what is mounted in the first folder into the second.
const MOUNTED: &str = "/bitnami/kafka/config";
const OWN: &str = "/opt/bitnami/kafka/config";

/// Adds to `entries` what the variables and the folders stand for. `file` is the node's properties file.
/// Returns what is wrong with them.
pub(crate) fn apply(
    entries: &mut Entries,
    environment: &BTreeMap<String, String>,
    file: Option<&Path>,
) -> Result<Findings, ConfigError> {
    let variables = variables(environment);
    let mounted = variables
        .get(MOUNTED_VARIABLE)
        .map_or(MOUNTED, String::as_str);
    let mounted = PathBuf::from(mounted);
    let mut image = Image {
        has_own_file: file.is_some_and(|file| file.starts_with(&mounted)),
        mounted,
        variables,
        entries,
        findings: Findings::default(),
    };
    image.follow_copies();
    image.stores()?;
    image.client_auth()?;
    image.logins()?;
    image.refuse_open_node();
    Ok(image.findings)
}

/// The variables that are not empty, with older names resolved.
fn variables(environment: &BTreeMap<String, String>) -> Entries {
    let mut variables = environment.clone();
    variables.retain(|_, value| !value.is_empty());
    for (alias, name) in ALIASES {
        if let Some(value) = variables.remove(alias) {
            variables.insert(name.to_owned(), value);
        }
    }
    variables
}

struct Image<'a> {
    entries: &'a mut Entries,
    variables: Entries,
    mounted: PathBuf,
    /// With a mounted `server.properties` the scripts add neither users nor defaults.
    has_own_file: bool,
    findings: Findings,
}

impl Image<'_> {
    fn variable(&self, name: &str) -> Option<&str> {
        self.variables.get(name).map(String::as_str)
    }

    fn set_default(&mut self, key: &str, value: &str) {
        self.entries
            .entry(key.to_owned())
            .or_insert_with(|| value.to_owned());
    }

    /// Whether the set-up is surely one for this image, whose defaults then count.
    fn has_defaults(&self) -> bool {
        let is_marked =
            self.variable("KAFKA_CFG_LISTENERS").is_some() || self.find("certs").is_some();
        is_marked && !self.has_own_file
    }

    /// A file of the image's configuration.
    fn find(&self, name: &str) -> Option<String> {
        let paths = [self.mounted.join(name), Path::new(OWN).join(name)];
        let path = paths.into_iter().find(|path| path.exists())?;
        Some(path.display().to_string())
    }

    /// Settings name the copies that the scripts make; here they get the originals.
    fn follow_copies(&mut self) {
        let is_path = |key: &str| key.ends_with("store.location") || key == JAAS_FILE;
        let moved: Vec<_> = (self.entries.iter().filter(|(key, _)| is_path(key)))
            .filter_map(|(key, path)| {
                let name = path.trim().strip_prefix(OWN)?.strip_prefix('/')?;
                Some((key.clone(), self.find(name)?))
            })
            .collect();
        self.entries.extend(moved);
    }

    /// A broker whose variables ask for TLS or a login that none of its listeners has.
    fn refuse_open_node(&mut self) {
        if list(self.entries, "process.roles").eq(["controller"]) {
            return;
        }
        let listeners = listeners(self.entries);
        let any = |has: fn(SecurityProtocol) -> bool| listeners.iter().any(|(_, it)| has(*it));
        let (has_tls, has_sasl) = (
            any(SecurityProtocol::has_tls),
            any(SecurityProtocol::has_sasl),
        );
        let is_allowed = self.variable(ALLOW_PLAINTEXT).map(is_yes);
        let wants_certificates = self.variable(TLS_CLIENT_AUTH) == Some("required");
        let is_open = !has_tls && !has_sasl;
        // Certificates then tell who a client is, and the users are left over.
        let has_client_auth = has_tls && list(self.entries, CLIENT_AUTH).eq(["required"]);
        for (name, is_unmet, lack, is_excused) in [
            (
                TLS_CLIENT_AUTH,
                wants_certificates && !has_tls,
                "TLS",
                false,
            ),
            (STORE_PASSWORD, !has_tls, "TLS", has_sasl),
            (USERS, !has_sasl, "SASL", has_client_auth),
            (PASSWORDS, !has_sasl, "SASL", has_client_auth),
            (
                ALLOW_PLAINTEXT,
                is_allowed == Some(false) && is_open,
                "TLS or SASL",
                false,
            ),
        ] {
            if is_unmet && self.variable(name).is_some() {
                let text = format!("{name} asks for {lack}, but no listener uses it");
                let findings = &mut self.findings;
                if is_excused || (is_allowed == Some(true) && name != TLS_CLIENT_AUTH) {
                    findings.warnings.push(text);
                } else {
                    (findings.refusals).push(format!(
                        "{text}: enable it on a listener, or remove the variable"
                    ));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests;
