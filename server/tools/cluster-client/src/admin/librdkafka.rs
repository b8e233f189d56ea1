//! Translates librdkafka's properties for TLS and logins, which kcat takes, into those of the Java client.
//!
//! One file may serve both kinds of client. Where it says the same thing in both ways, Java's property counts, unless
//! librdkafka's is given as an option. A property that restricts what is trusted, and that has no translation, is refused.

use std::path::Path;

use highwater_host::java::SystemProperties;
use highwater_host::text::decode_text;
use highwater_security::sasl::{JaasEntry, Mechanism, Settings};

use super::error::KafkaError;
use super::properties::ClientProperties;
use super::security::MECHANISM;
use crate::warnings::warn;

const JAAS: &str = "sasl.jaas.config";
const USERNAME: &str = "sasl.username";
const PASSWORD: &str = "sasl.password";
const CLIENT_ID: &str = "sasl.oauthbearer.client.id";
const CLIENT_SECRET: &str = "sasl.oauthbearer.client.secret";
const METHOD: &str = "sasl.oauthbearer.method";
const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
const TOKEN_CLAIMS: &str = "sasl.oauthbearer.config";
const UNSECURED: &str = "enable.sasl.oauthbearer.unsecure.jwt";
const VERIFICATION: &str = "enable.ssl.certificate.verification";
const IDENTIFICATION: &str = "ssl.endpoint.identification.algorithm";
/// Each as a path and as text.
const CA: [&str; 2] = ["ssl.ca.location", "ssl.ca.pem"];
const PROVIDER_CA: [&str; 2] = ["https.ca.location", "https.ca.pem"];
const CERTIFICATE: [&str; 2] = ["ssl.certificate.location", "ssl.certificate.pem"];
const KEY: [&str; 2] = ["ssl.key.location", "ssl.key.pem"];
const TRUST_STORE: [&str; 2] = ["ssl.truststore.location", "ssl.truststore.certificates"];
const KEY_STORE: [&str; 2] = ["ssl.keystore.location", "ssl.keystore.key"];

const JAVA_TRUST_STORE: &str = "javax.net.ssl.trustStore";
/// What librdkafka does not take, so that it shows settings to be for Java.
const ONLY_OF_JAVA: [&str; 5] = [
    TRUST_STORE[0],
    TRUST_STORE[1],
    KEY_STORE[1],
    "ssl.keystore.type",
    JAAS,
];

const REFUSED: [&str; 5] = [
    "ssl.crl.location",
    "ssl.curves.list",
    "ssl.engine.location",
    "ssl.providers",
    "ssl.sigalgs.list",
];
pub(super) const TLS_KEYS: &[&str] = &[
    CA[0],
    CA[1],
    CERTIFICATE[0],
    CERTIFICATE[1],
    KEY[0],
    KEY[1],
    VERIFICATION,
];
pub(super) const LOGIN_KEYS: &[&str] = &[
    "sasl.mechanisms",
    USERNAME,
    PASSWORD,
    CLIENT_ID,
    CLIENT_SECRET,
    METHOD,
    EXTENSIONS,
    TOKEN_CLAIMS,
    UNSECURED,
    PROVIDER_CA[0],
    PROVIDER_CA[1],
];
/// The properties in which a backslash is no escape, as everywhere in kcat's files.
pub(super) const LITERAL: &[&str] = &[
    USERNAME,
    PASSWORD,
    CLIENT_SECRET,
    CA[0],
    CERTIFICATE[0],
    KEY[0],
];

type Result<T = ()> = std::result::Result<T, KafkaError>;

impl ClientProperties {
    /// Without librdkafka's ways to turn off checks of the brokers, which are not meant for any other server.
    pub fn with_verification(&self) -> Self {
        let is_unchecked = self
            .get(IDENTIFICATION)
            .is_some_and(|it| it.eq_ignore_ascii_case("none"));
        self.without(|key| key == VERIFICATION || (is_unchecked && key == IDENTIFICATION))
    }

    /// Without librdkafka's TLS properties for the brokers, for a server that is not one of them.
    pub fn without_librdkafka_tls(&self) -> Self {
        self.without(|key| TLS_KEYS.contains(&key) || REFUSED.contains(&key))
    }
}

/// The properties that begin with a prefix, without it and under Java's names.
pub(super) struct Translated<'a> {
    properties: &'a ClientProperties,
    prefix: &'a str,
    pub(super) settings: Settings,
    /// For each of Java's keys that was set here, the key that the user wrote.
    origins: Vec<(&'static str, &'static str)>,
}

impl<'a> Translated<'a> {
    pub(super) fn new(properties: &'a ClientProperties, prefix: &'a str) -> Self {
        let setting = |key: &str| {
            let value = properties.get(key)?;
            Some((key.strip_prefix(prefix)?.to_owned(), value.to_owned()))
        };
        Translated {
            properties,
            prefix,
            settings: properties.keys().filter_map(setting).collect(),
            origins: Vec::new(),
        }
    }

    /// An error that names the key as the user wrote it.
    pub(super) fn unusable(&self, key: &str, reason: &str) -> KafkaError {
        let origin = self.origins.iter().find(|(java, _)| *java == key);
        let key = origin.map_or(key, |(_, own)| own);
        self.properties.unusable(&self.full(key), reason)
    }

    /// Returns whether the server's certificate is to be verified.
    pub(super) fn add_tls(&mut self) -> Result<bool> {
        if let Some(key) = REFUSED
            .into_iter()
            .find(|key| self.restricts(key) && self.applies(key))
        {
            return Err(self.unusable(
                key,
                "this property of librdkafka is not supported; remove it",
            ));
        }
        let is_verified = self.flag(VERIFICATION)? != Some(false) || !self.applies(VERIFICATION);
        if self
            .get(IDENTIFICATION)
            .is_some_and(|it| it.eq_ignore_ascii_case("none"))
        {
            self.settings
                .insert(IDENTIFICATION.to_owned(), String::new());
        }
        if let Some(own) = self.winner(&CA, &TRUST_STORE) {
            self.settings
                .retain(|key, _| !key.starts_with("ssl.truststore."));
            if let Some((key, value)) = self.trust_store(CA)? {
                self.set(key, value, own);
            }
        }
        if let Some(own) = self.winner(&[KEY, CERTIFICATE].concat(), &KEY_STORE) {
            let [key, certificate] = [KEY, CERTIFICATE].map(|keys| self.pem(keys));
            let (Some(key), Some(certificate)) = (key?, certificate?) else {
                return Err(self.unusable(
                    own,
                    "both ssl.key.location and ssl.certificate.location are needed",
                ));
            };
            self.settings
                .retain(|key, _| !key.starts_with("ssl.keystore."));
            // The two texts are read as one, in which nothing may be twice.
            let certificate = if certificate == key {
                "-".to_owned()
            } else {
                certificate
            };
            self.set(KEY_STORE[1], key, own);
            self.set("ssl.keystore.certificate.chain", certificate, own);
        }
        if !is_verified {
            warn(&format!(
                "With {}=false, anybody on the network can pose as the server.",
                self.full(VERIFICATION)
            ));
        }
        Ok(is_verified)
    }

    pub(super) fn add_login(&mut self) -> Result {
        if let Some(own) = self.winner(&["sasl.mechanisms"], &[MECHANISM]) {
            self.set(MECHANISM, self.get(own).unwrap_or_default().to_owned(), own);
        }
        // The login itself reports a missing or unknown mechanism.
        let Some(mechanism) = self.get(MECHANISM).and_then(|it| Mechanism::parse(it).ok()) else {
            return Ok(());
        };
        let keys: &[_] = match mechanism {
            Mechanism::OAuthBearer => &[
                CLIENT_ID,
                CLIENT_SECRET,
                TOKEN_CLAIMS,
                EXTENSIONS,
                PROVIDER_CA[0],
                PROVIDER_CA[1],
            ],
            _ => &[USERNAME, PASSWORD],
        };
        let Some(own) = self.winner(keys, &[JAAS]) else {
            return Ok(());
        };
        let is_oidc = self
            .get(METHOD)
            .is_some_and(|it| it.eq_ignore_ascii_case("oidc"));
        let options = match mechanism {
            Mechanism::OAuthBearer if own == TOKEN_CLAIMS && !is_oidc => self.unsecured_token()?,
            Mechanism::OAuthBearer => self.provider_options()?,
            _ => vec![
                self.option("username", USERNAME)?,
                self.option("password", PASSWORD)?,
            ],
        };
        let options = options.iter().map(|(name, value)| (&**name, &**value));
        self.set(JAAS, JaasEntry::text(mechanism, options), own);
        Ok(())
    }

    fn provider_options(&self) -> Result<Vec<(String, String)>> {
        let mut options = vec![
            self.option("clientId", CLIENT_ID)?,
            self.option("clientSecret", CLIENT_SECRET)?,
        ];
        for (name, value) in self.pairs(EXTENSIONS, ',')? {
            options.push((format!("extension_{name}"), value.to_owned()));
        }
        let trust_store = self.trust_store(PROVIDER_CA)?;
        options.extend(trust_store.map(|(key, value)| (key.to_owned(), value)));
        Ok(options)
    }

    fn unsecured_token(&self) -> Result<Vec<(String, String)>> {
        if self.flag(UNSECURED)? != Some(true) {
            return Err(self.unusable(TOKEN_CLAIMS, &format!("it needs {UNSECURED}=true")));
        }
        let pairs = self.pairs(TOKEN_CLAIMS, ' ')?;
        let claim = |key, default| {
            pairs
                .iter()
                .find(|it| it.0 == key)
                .map_or(default, |it| it.1)
        };
        let option = |&(name, value): &(&str, &str)| {
            let (option, value) = match name {
                "principal" => (
                    format!("StringClaim_{}", claim("principalClaimName", "sub")),
                    value.to_owned(),
                ),
                "scope" => (
                    format!("ListClaim_{}", claim("scopeClaimName", "scope")),
                    format!(",{value}"),
                ),
                "principalClaimName" => ("PrincipalClaimName".to_owned(), value.to_owned()),
                "scopeClaimName" => ("ScopeClaimName".to_owned(), value.to_owned()),
                "lifeSeconds" => ("LifetimeSeconds".to_owned(), value.to_owned()),
                _ => match name.strip_prefix("extension_") {
                    Some(name) => (format!("Extension_{name}"), value.to_owned()),
                    None => {
                        return Err(self.unusable(TOKEN_CLAIMS, &format!("{name} is not known")));
                    }
                },
            };
            Ok((format!("unsecuredLogin{option}"), value))
        };
        pairs.iter().map(option).collect()
    }

    /// OpenSSL's ordinary providers only make algorithms available, unlike `fips`.
    fn restricts(&self, key: &str) -> bool {
        let mut names = self.get(key).unwrap_or_default().split(',');
        key != "ssl.providers"
            || !names.all(|name| matches!(name.trim(), "base" | "default" | "legacy"))
    }

    /// Whether a key without a counterpart in Java is set and counts. Settings for Java mean what they do in Java, which
    /// ignores the key, so only an option can add it to those.
    fn applies(&self, key: &str) -> bool {
        if self.get(key).is_none() {
            return false;
        }
        let of_options = SystemProperties::of_process()
            .get(JAVA_TRUST_STORE)
            .map(|_| JAVA_TRUST_STORE);
        let java = self.first_set(&ONLY_OF_JAVA).or(of_options);
        let java = java.filter(|_| !self.properties.is_of_option(&self.full(key)));
        if let Some(java) = java {
            warn(&format!(
                "The property {} has no effect, because {java} is set.",
                self.full(key)
            ));
        }
        java.is_none()
    }

    /// The first of librdkafka's keys that is set, unless Java's keys count instead.
    fn winner(&self, own: &[&'static str], java: &[&'static str]) -> Option<&'static str> {
        let first = self.first_set(own)?;
        let Some(java) = self.first_set(java) else {
            return Some(first);
        };
        let is_of_option = |key: &&str| self.properties.is_of_option(&self.full(key));
        if own.iter().any(is_of_option) && !is_of_option(&java) {
            return Some(first);
        }
        if self.get(first) != self.get(java) {
            let [own, java] = [first, java].map(|key| self.full(key));
            warn(&format!(
                "The property {own} has no effect, because {java} is set."
            ));
        }
        None
    }

    /// Java's key and value for the CA certificates of these keys, or `None` for those of the system.
    fn trust_store(&self, keys: [&'static str; 2]) -> Result<Option<(&'static str, String)>> {
        Ok(match (self.get(keys[0]), self.get(keys[1])) {
            (Some("probe"), None) => None,
            (Some(path), None) if !Path::new(path).is_dir() => {
                Some((TRUST_STORE[0], path.to_owned()))
            }
            _ => self.pem(keys)?.map(|text| (TRUST_STORE[1], text)),
        })
    }

    /// The text that one key has, or that is at the other key's path.
    fn pem(&self, [location, text]: [&'static str; 2]) -> Result<Option<String>> {
        match (self.get(location), self.get(text)) {
            (Some(_), Some(_)) => {
                Err(self.unusable(text, &format!("cannot be set together with {location}")))
            }
            (Some(path), None) => read_pem(Path::new(path))
                .map(Some)
                .map_err(|error| self.unusable(location, &format!("cannot read {path}: {error}"))),
            (None, text) => Ok(text.map(str::to_owned)),
        }
    }

    fn pairs(&self, key: &str, separator: char) -> Result<Vec<(&str, &str)>> {
        let items = self.get(key).unwrap_or_default().split(separator);
        let items = items.map(str::trim).filter(|it| !it.is_empty());
        let pairs = items.map(|it| it.split_once('=')).collect::<Option<_>>();
        pairs.ok_or_else(|| self.unusable(key, "NAME=VALUE is expected"))
    }

    fn option(&self, name: &str, key: &str) -> Result<(String, String)> {
        let value = self
            .get(key)
            .ok_or_else(|| self.unusable(key, "is needed for this login"))?;
        Ok((name.to_owned(), value.to_owned()))
    }

    fn flag(&self, key: &str) -> Result<Option<bool>> {
        match self.get(key) {
            Some("1" | "t") => Ok(Some(true)),
            Some("0" | "f") => Ok(Some(false)),
            _ => self.properties.boolean(&self.full(key)),
        }
    }

    fn first_set(&self, keys: &[&'static str]) -> Option<&'static str> {
        keys.iter().copied().find(|key| self.get(key).is_some())
    }

    fn get(&self, key: &str) -> Option<&str> {
        self.settings
            .get(key)
            .map(String::as_str)
            .filter(|it| !it.is_empty())
    }

    fn set(&mut self, key: &'static str, value: String, origin: &'static str) {
        self.settings.insert(key.to_owned(), value);
        self.origins.push((key, origin));
    }

    fn full(&self, key: &str) -> String {
        format!("{}{key}", self.prefix)
    }
}

/// The text of a file, or of the certificates that OpenSSL finds in a folder. Their names are a hash and a number.
fn read_pem(path: &Path) -> std::io::Result<String> {
    if !path.is_dir() {
        let text = decode_text(&std::fs::read(path)?).map(|it| it.to_string());
        let text = text.ok().filter(|it| it.contains("-----BEGIN "));
        return text.ok_or_else(|| std::io::Error::other("it is not in PEM format"));
    }
    let mut text = String::new();
    for entry in path.read_dir()? {
        let file = entry?.path();
        let number = file
            .extension()
            .and_then(|it| it.to_str()?.parse::<u32>().ok());
        if number.is_some() && file.is_file() {
            text += &read_pem(&file)?;
        }
    }
    if text.is_empty() {
        return Err(std::io::Error::other(
            "the folder has no certificate named by its hash; run `openssl rehash` on it, or name a file",
        ));
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The JAAS entry's options, for a file and options.
    fn login(file: &str, options: &[(&str, &str)]) -> std::result::Result<String, String> {
        let path = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&path, file).unwrap();
        let properties = ClientProperties::load(Some(path.path()), options).unwrap();
        let mut translated = Translated::new(&properties, "");
        translated.add_login().map_err(|error| error.message)?;
        Ok(translated.settings[JAAS]
            .split_once("required ")
            .unwrap()
            .1
            .to_owned())
    }

    #[test]
    fn a_login_becomes_a_jaas_entry() {
        for (file, expected) in [
            (
                "sasl.mechanisms=PLAIN\r\nsasl.password=\\u\"\\\r\nsasl.username=a",
                r#"username="a" password="\\u\"\\";"#,
            ),
            (
                "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=a\n\
                 sasl.oauthbearer.client.secret=b\nsasl.oauthbearer.extensions=pool=1\nhttps.ca.location=ca.pem",
                r#"clientId="a" clientSecret="b" extension_pool="1" ssl.truststore.location="ca.pem";"#,
            ),
            (
                "sasl.mechanism=OAUTHBEARER\nenable.sasl.oauthbearer.unsecure.jwt=true\n\
                 sasl.oauthbearer.config=principal=a scope=b,c",
                r#"unsecuredLoginStringClaim_sub="a" unsecuredLoginListClaim_scope=",b,c";"#,
            ),
        ] {
            assert_eq!(login(file, &[]).as_deref(), Ok(expected));
        }
        let error = login("sasl.mechanism=PLAIN\nsasl.username=a", &[]).unwrap_err();
        assert!(error.starts_with("sasl.password: is needed"), "{error}");
    }

    #[test]
    fn only_an_option_lowers_or_refuses_settings_for_java() {
        const OFF: &str = "enable.ssl.certificate.verification=false\n";
        let is_verified = |file: &str, options: &[(&str, &str)]| {
            let path = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(&path, file).unwrap();
            let properties = ClientProperties::load(Some(path.path()), options).unwrap();
            let of_registry = Translated::new(&properties.with_verification(), "").add_tls();
            assert_ne!(of_registry, Ok(false));
            Translated::new(&properties, "").add_tls().ok()
        };
        assert_eq!(is_verified(OFF, &[]), Some(false));
        assert_eq!(is_verified("ssl.crl.location=a", &[]), None);
        assert_eq!(is_verified("ssl.providers=fips,base", &[]), None);
        assert_eq!(is_verified("ssl.providers=default,legacy", &[]), Some(true));
        for java in ["ssl.truststore.location=a", "sasl.jaas.config=a"] {
            let shared = format!("{OFF}ssl.crl.location=a\n{java}");
            assert_eq!(is_verified(&shared, &[]), Some(true));
            assert_eq!(is_verified(java, &[(VERIFICATION, "false")]), Some(false));
            assert_eq!(is_verified(java, &[("ssl.crl.location", "a")]), None);
        }
    }

    #[test]
    fn another_server_gets_only_its_own_properties_of_librdkafka() {
        let own = "schema.registry.ssl.ca.location";
        let properties = ClientProperties::load(None, &[(CA[0], "a"), (own, "b")]).unwrap();
        assert_eq!(
            Vec::from_iter(properties.without_librdkafka_tls().keys()),
            [own]
        );
    }

    #[test]
    fn javas_entry_counts_unless_an_option_overrides_it() {
        let file = "sasl.mechanism=PLAIN\nsasl.jaas.config=M required java;\nsasl.username=a\nsasl.password=b";
        assert_eq!(login(file, &[]).as_deref(), Ok("java;"));
        let overridden = login(file, &[(USERNAME, "c")]);
        assert_eq!(overridden.as_deref(), Ok(r#"username="c" password="b";"#));
    }
}
