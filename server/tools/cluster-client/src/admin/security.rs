//! Builds a client's TLS and SASL configuration from its properties.

use highwater_config::{SecurityProtocol, check_java_options, java_defaults, keys};
use highwater_host::java::SystemProperties;
use highwater_security::sasl::{ClientLogin, JaasFile, Mechanism, Settings};
use highwater_security::tls::ClientTls;
use highwater_wire::client::ClientSecurity;

use super::error::KafkaError;
use super::librdkafka::{self, Translated};
use super::properties::ClientProperties;
use crate::warnings::warn;

const PROTOCOL: &str = "security.protocol";
pub(super) const MECHANISM: &str = "sasl.mechanism";

impl ClientProperties {
    pub(super) fn security_protocol(&self) -> Result<SecurityProtocol, KafkaError> {
        SecurityProtocol::from_name(self.get(PROTOCOL).unwrap_or("PLAINTEXT")).ok_or_else(|| {
            let reason = "String must be one of (case insensitive): SASL_SSL, PLAINTEXT, SSL, SASL_PLAINTEXT";
            self.invalid(PROTOCOL, reason)
        })
    }

    /// Loads the keystore, the truststore and the SASL credentials. If `sasl.jaas.config` is not set, reads the JAAS
    /// file that the Java system properties name.
    pub(super) fn security(&self, java: &SystemProperties) -> Result<ClientSecurity, KafkaError> {
        let protocol = self.security_protocol()?;
        let mut translated = Translated::new(self, "");
        if protocol.has_sasl() {
            translated.add_login()?;
        }
        let settings: Settings = java_defaults(java, "client")
            .into_iter()
            .chain(translated.settings.clone())
            .collect();
        let mechanism = (settings.get(MECHANISM)).and_then(|name| Mechanism::parse(name).ok());
        let login = mechanism
            .filter(|_| protocol.has_sasl())
            .map(|it| (it, &settings));
        check_java_options(java, &settings, protocol.has_tls(), login.as_slice())
            .map_err(KafkaError::config)?;
        let tls = (protocol.has_tls()).then(|| self.tls("", java_defaults(java, "client")));
        let tls = tls.transpose()?;
        let login = (protocol.has_sasl()).then(|| Self::login(&translated, &settings, java));
        Ok(ClientSecurity::new(tls, login.transpose()?))
    }

    /// Loads the keystore and the truststore of the properties that begin with `prefix`, which override `defaults`.
    ///
    /// # Errors
    /// When a property is invalid or not supported, or a store cannot be read.
    pub fn tls(
        &self,
        prefix: &str,
        defaults: impl IntoIterator<Item = (String, String)>,
    ) -> Result<ClientTls, KafkaError> {
        let mut translated = Translated::new(self, prefix);
        for (key, value) in defaults {
            translated.settings.entry(key).or_insert(value);
        }
        let is_verified = translated.add_tls()?;
        let tls = ClientTls::new(&translated.settings);
        let tls = tls.map_err(|error| translated.unusable(error.key, &error.cause))?;
        for warning in tls.warnings() {
            warn(&warning);
        }
        Ok(if is_verified {
            tls
        } else {
            tls.without_verification()
        })
    }

    /// Without the client's own certificates and keys, under any prefix.
    pub fn without_client_certificate(&self) -> Self {
        const PARTS: [&str; 4] = [
            "ssl.certificate.location",
            "ssl.certificate.pem",
            "ssl.key.",
            "ssl.keystore.",
        ];
        self.without(|key| PARTS.iter().any(|part| key.contains(part)))
    }

    fn login(
        translated: &Translated<'_>,
        settings: &Settings,
        java: &SystemProperties,
    ) -> Result<ClientLogin, KafkaError> {
        let mechanism = Mechanism::parse(settings.get(MECHANISM).map_or("GSSAPI", |it| it))
            .map_err(|reason| translated.unusable(MECHANISM, &reason))?;
        let has_entry = settings
            .get("sasl.jaas.config")
            .is_some_and(|it| !it.is_empty());
        let path = JaasFile::named_by(java).filter(|_| !has_entry);
        (path.map(|path| JaasFile::read(&path, java)).transpose())
            .and_then(|file| {
                let section = file.as_ref().and_then(JaasFile::entries_for_client);
                ClientLogin::new(mechanism, settings, section)
            })
            .map_err(|error| translated.unusable(&error.key, &error.reason))
    }

    /// Whether a TLS or SASL property applies to the configured `security.protocol`; `None` for any other property.
    pub(super) fn has_use_for(&self, key: &str) -> Option<bool> {
        let protocol = self.security_protocol().ok()?;
        if librdkafka::TLS_KEYS.contains(&key) {
            return Some(protocol.has_tls());
        }
        if librdkafka::LOGIN_KEYS.contains(&key) {
            return Some(protocol.has_sasl());
        }
        let is_known = key == MECHANISM
            || highwater_security::sasl::KEYS.contains(&key)
            || keys::find(key).is_some();
        match key.split_once('.').filter(|_| is_known)? {
            ("ssl", _) => Some(protocol.has_tls()),
            ("sasl", _) => Some(protocol.has_sasl()),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn security(entries: &[(&str, &str)], kafka_opts: &str) -> Result<ClientSecurity, String> {
        let java =
            SystemProperties::of_tool(|name| (name == "KAFKA_OPTS").then(|| kafka_opts.to_owned()));
        (ClientProperties::load(None, entries))
            .and_then(|properties| properties.security(&java))
            .map_err(|error| error.message)
    }

    #[test]
    fn the_login_is_from_the_property_or_else_from_the_file_of_kafka_opts() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("jaas.conf");
        let opts = format!(
            "-Xmx1G -Djava.security.auth.login.config={}",
            file.display()
        );
        let module = Mechanism::Plain.login_module();
        let entry = format!("{module} required username=a password=b;");
        let plain = [(PROTOCOL, "sasl_plaintext"), (MECHANISM, "PLAIN")];
        let with_entry = [plain[0], plain[1], ("sasl.jaas.config", &entry)];
        let layers = security(&with_entry, &opts).expect("no file is needed");
        assert!(layers.current().login.is_some() && layers.current().tls.is_none());

        assert!(security(&plain, &opts).unwrap_err().contains("jaas.conf"));
        std::fs::write(&file, format!("KafkaClient {{ {entry} }};")).expect("written");
        assert!(security(&plain, &opts).unwrap().current().login.is_some());
        assert!(security(&[], &opts).unwrap().current().is_plain());
    }

    #[test]
    fn an_error_names_the_key_and_no_secret() {
        let sasl = (PROTOCOL, "SASL_PLAINTEXT");
        let unended = ("sasl.jaas.config", "x required password=\"s3cret\"");
        let store = [
            (PROTOCOL, "SSL"),
            ("ssl.keystore.location", "/no/such.jks"),
            ("ssl.keystore.password", "s3cret"),
        ];
        for (entries, expected) in [
            (&[(PROTOCOL, "TLS")][..], "configuration security.protocol"),
            (&[sasl], "sasl.mechanism: GSSAPI"),
            (&[sasl, (MECHANISM, "PLAIN"), unended], "sasl.jaas.config: "),
            (&store, "ssl.keystore.location: "),
        ] {
            let error = security(entries, "").expect_err(expected);
            assert!(
                error.contains(expected) && !error.contains("s3cret"),
                "{error}"
            );
        }
    }
}
