//! Builds a client's TLS and SASL configuration from its properties.

use highwater_client::ClientSecurity;
use highwater_config::{SecurityProtocol, check_java_options, java_defaults, keys};
use highwater_host::java::SystemProperties;
use highwater_sasl::{ClientLogin, JaasFile, Mechanism, Settings};
use highwater_tls::ClientTls;

use super::error::KafkaError;
use super::properties::ClientProperties;
use crate::warnings::warn;

const PROTOCOL: &str = "security.protocol";
const MECHANISM: &str = "sasl.mechanism";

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
        let given =
            (self.keys()).filter_map(|key| Some((key.to_owned(), self.get(key)?.to_owned())));
        let settings: Settings = java_defaults(java, "client")
            .into_iter()
            .chain(given)
            .collect();
        let mechanism = self
            .get(MECHANISM)
            .and_then(|name| Mechanism::parse(name).ok());
        let login = mechanism
            .filter(|_| protocol.has_sasl())
            .map(|it| (it, &settings));
        check_java_options(java, &settings, protocol.has_tls(), login.as_slice())
            .map_err(KafkaError::config)?;
        let tls = protocol.has_tls().then(|| ClientTls::new(&settings));
        let tls = (tls.transpose()).map_err(|error| self.unusable(error.key, &error.cause))?;
        for warning in tls.iter().flat_map(ClientTls::warnings) {
            warn(&warning);
        }
        let login = (protocol.has_sasl()).then(|| self.login(&settings, java));
        Ok(ClientSecurity::new(tls, login.transpose()?))
    }

    fn login(
        &self,
        settings: &Settings,
        java: &SystemProperties,
    ) -> Result<ClientLogin, KafkaError> {
        let mechanism = Mechanism::parse(self.get(MECHANISM).unwrap_or("GSSAPI"))
            .map_err(|reason| self.unusable(MECHANISM, &reason))?;
        let has_entry = self
            .get("sasl.jaas.config")
            .is_some_and(|it| !it.is_empty());
        let path = JaasFile::named_by(java).filter(|_| !has_entry);
        (path
            .map(|path| JaasFile::read_with(&path, java))
            .transpose())
        .and_then(|file| {
            let section = file.as_ref().and_then(JaasFile::entries_for_client);
            ClientLogin::new(mechanism, settings, section)
        })
        .map_err(|error| self.unusable(&error.key, &error.reason))
    }

    /// Whether a TLS or SASL property applies to the configured `security.protocol`; `None` for any other property.
    pub(super) fn has_use_for(&self, key: &str) -> Option<bool> {
        let protocol = self.security_protocol().ok()?;
        let is_known =
            key == MECHANISM || highwater_sasl::KEYS.contains(&key) || keys::find(key).is_some();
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
        (ClientProperties::load_with(None, entries))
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
