//! The settings of clients: in two files, and printed without the password.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use highwater_diagnosis::text::shell_word;
use highwater_security::sasl::{JaasEntry, Mechanism};

use super::arguments::Wanted;
use super::certificates::{authority_file, key_file};
use super::files::{self, Mode};

/// What nodes and the written settings log in with: it shows no password on the wire.
pub(super) const MECHANISM: Mechanism = Mechanism::ScramSha256;
const HEADING: &str = "# Written by Highwater, which replaces this file. Change a copy.\n";
const PLACEHOLDER: &str = "<password>";

type Entries = Vec<(&'static str, String)>;

pub(super) struct Clients<'a> {
    pub(super) wanted: &'a Wanted,
    pub(super) dir: &'a Path,
    /// The certificate that they show.
    pub(super) certificate: Option<&'a str>,
    /// Whether their user also logs in to a schema registry.
    pub(super) has_registry_login: bool,
}

fn text(path: PathBuf) -> String {
    path.display().to_string()
}

/// A path or a list of addresses as one shell word.
pub(in crate::cli) fn quoted(word: impl Into<PathBuf>) -> String {
    shell_word(&text(word.into()))
}

impl Clients<'_> {
    pub(super) fn java_file(&self) -> PathBuf {
        self.dir.join("client.properties")
    }

    fn librdkafka_file(&self) -> PathBuf {
        self.dir.join("librdkafka.properties")
    }

    /// The settings for Java and for librdkafka.
    pub(super) fn entries(&self, with_password: bool) -> (Entries, Entries) {
        let mut java = vec![("security.protocol", self.wanted.protocol().to_string())];
        let mut librdkafka = java.clone();
        if self.wanted.tls {
            java.push(("ssl.truststore.type", "PEM".to_owned()));
            java.push(("ssl.truststore.location", text(authority_file(self.dir))));
            librdkafka.push(("ssl.ca.location", text(authority_file(self.dir))));
        }
        if let Some(name) = self.certificate {
            let file = text(key_file(self.dir, name));
            java.push(("ssl.keystore.type", "PEM".to_owned()));
            java.push(("ssl.keystore.location", file.clone()));
            librdkafka.push(("ssl.certificate.location", file.clone()));
            librdkafka.push(("ssl.key.location", file));
        }
        if let Some(user) = self.wanted.users.first() {
            let password = if with_password {
                &user.password
            } else {
                PLACEHOLDER
            };
            let options = [("username", user.name.as_str()), ("password", password)];
            java.push(("sasl.mechanism", MECHANISM.name().to_owned()));
            java.push(("sasl.jaas.config", JaasEntry::text(MECHANISM, options)));
            librdkafka.push(("sasl.mechanism", MECHANISM.name().to_owned()));
            librdkafka.push(("sasl.username", user.name.clone()));
            librdkafka.push(("sasl.password", password.to_owned()));
            // Not for librdkafka: kcat refuses a file with these keys.
            if self.has_registry_login {
                java.push(("basic.auth.credentials.source", "USER_INFO".to_owned()));
                java.push(("basic.auth.user.info", format!("{}:{password}", user.name)));
            }
        }
        (java, librdkafka)
    }

    /// The texts of the two files. librdkafka's tools know no escapes.
    fn texts(&self, with_password: bool) -> [String; 2] {
        let (java, librdkafka) = self.entries(with_password);
        let librdkafka = librdkafka
            .iter()
            .map(|(key, value)| format!("{key}={value}\n"));
        [files::properties(&java), librdkafka.collect()]
    }

    pub(super) fn write(&self) -> anyhow::Result<()> {
        for (path, text) in [self.java_file(), self.librdkafka_file()]
            .iter()
            .zip(self.texts(true))
        {
            let is_ours = files::read(path)?.is_none_or(|old| old.starts_with(HEADING.trim_end()));
            ensure!(
                is_ours,
                "{} was not written by Highwater; move it away",
                path.display()
            );
            files::update(path, format!("{HEADING}{text}"), Mode::Owner)?;
        }
        Ok(())
    }

    /// What to paste.
    pub(super) fn settings(&self) -> String {
        let indented =
            |text: String| -> String { text.lines().map(|line| format!("  {line}\n")).collect() };
        let [java, librdkafka] = self.texts(false).map(indented);
        let mut message = format!(
            "Java clients and Kafka's tools, as in {}:\n{java}\
             librdkafka (Python, .NET, Rust) and kcat, as in {}:\n{librdkafka}",
            self.java_file().display(),
            self.librdkafka_file().display()
        );
        if self.wanted.tls {
            let (pem, store) = (
                text(authority_file(self.dir)),
                text(self.dir.join("truststore.p12")),
            );
            message += &format!("Other clients trust {pem} (PEM) or {store} (PKCS#12).\n");
        }
        if !self.wanted.users.is_empty() {
            message += "PLAIN and SCRAM-SHA-512 work too.\n";
        }
        message
    }

    /// The arguments for the tools, with a blank before them.
    pub(super) fn arguments(&self) -> String {
        format!(" --command-config {}", quoted(self.java_file()))
    }
}
