//! Versions, cipher suites, and the settings that only Java has a use for.

use std::collections::BTreeMap;
use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::version::{TLS12, TLS13};
use rustls::{SupportedCipherSuite, SupportedProtocolVersion};

use crate::tls::error::TlsError;
use crate::tls::provider;

/// Kafka's keys, without a listener's prefix, as far as the user set them. Keys other than `ssl.*` are passed over.
pub type Settings = BTreeMap<String, String>;

const PROTOCOLS: &str = "ssl.enabled.protocols";
pub(crate) const SUITES: &str = "ssl.cipher.suites";
const OLD_PROTOCOLS: [&str; 4] = ["TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello"];

/// With the values that mean what is done anyway.
const JAVA_ONLY: [(&str, &[&str]); 6] = [
    ("ssl.provider", &["SunJSSE"]),
    (
        "ssl.secure.random.implementation",
        &["SHA1PRNG", "NativePRNG", "NativePRNGNonBlocking", "DRBG"],
    ),
    (
        "ssl.keymanager.algorithm",
        &["SunX509", "PKIX", "NewSunX509"],
    ),
    (
        "ssl.trustmanager.algorithm",
        &["PKIX", "SunPKIX", "SunX509"],
    ),
    (
        "ssl.engine.factory.class",
        &["org.apache.kafka.common.security.ssl.DefaultSslEngineFactory"],
    ),
    ("security.providers", &[]),
];

/// A value without the blanks around it. An empty one is not set.
pub(crate) fn value<'a>(settings: &'a Settings, key: &str) -> Option<&'a str> {
    settings
        .get(key)
        .map(|value| value.trim())
        .filter(|value| !value.is_empty())
}

/// The value in lower case, which must be one of `allowed`.
pub(crate) fn choice(
    settings: &Settings,
    key: &'static str,
    allowed: &[&'static str],
) -> Result<Option<&'static str>, TlsError> {
    let Some(value) = value(settings, key) else {
        return Ok(None);
    };
    match allowed.iter().find(|it| it.eq_ignore_ascii_case(value)) {
        Some(known) => Ok(Some(known)),
        None => Err(TlsError::new(
            key,
            format!("{value} is not one of {}", allowed.join(", ")),
        )),
    }
}

fn list<'a>(settings: &'a Settings, key: &str) -> Vec<&'a str> {
    let items = value(settings, key).unwrap_or("").split(',');
    items
        .map(str::trim)
        .filter(|item| !item.is_empty())
        .collect()
}

/// What one side offers.
#[derive(Clone)]
pub(crate) struct Offer {
    pub(crate) provider: Arc<CryptoProvider>,
    pub(crate) versions: Vec<&'static SupportedProtocolVersion>,
    pub(crate) warnings: Vec<String>,
}

impl Offer {
    pub(crate) fn new(settings: &Settings, is_client: bool) -> Result<Self, TlsError> {
        for (key, harmless) in JAVA_ONLY {
            if choice(settings, key, harmless).is_err() {
                return Err(TlsError::new(
                    key,
                    "selects Java code, which Highwater cannot run; remove this setting",
                ));
            }
        }
        let mut warnings = Vec::new();
        let mut versions = versions(settings, &mut warnings)?;
        // As in Java, this limits only a client.
        let newest = choice(
            settings,
            "ssl.protocol",
            &["TLSv1.3", "TLSv1.2", "TLS", "SSL"],
        )?;
        if is_client && newest == Some("TLSv1.2") && versions.contains(&&TLS12) {
            versions = vec![&TLS12];
        }
        let mut cipher_suites = suites(settings, &mut warnings)?;
        cipher_suites.retain(|suite| versions.contains(&suite.version()));
        versions.retain(|&version| cipher_suites.iter().any(|suite| suite.version() == version));
        if versions.is_empty() {
            return Err(TlsError::new(
                SUITES,
                format!("has no cipher suite for the TLS versions in {PROTOCOLS}"),
            ));
        }
        Ok(Self {
            provider: Arc::new(provider::with_suites(cipher_suites)),
            versions,
            warnings,
        })
    }
}

fn versions(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<Vec<&'static SupportedProtocolVersion>, TlsError> {
    let (names, mut versions) = (list(settings, PROTOCOLS), Vec::new());
    if names.is_empty() {
        return Ok(vec![&TLS13, &TLS12]);
    }
    for name in names {
        match name {
            "TLSv1.3" => versions.push(&TLS13),
            "TLSv1.2" => versions.push(&TLS12),
            _ if OLD_PROTOCOLS.contains(&name) => {
                warnings.push(format!(
                    "{PROTOCOLS}: {name} is insecure and is not offered"
                ));
            }
            _ => {
                return Err(TlsError::new(
                    PROTOCOLS,
                    format!("{name} is not one of TLSv1.2, TLSv1.3"),
                ));
            }
        }
    }
    if versions.is_empty() {
        return Err(TlsError::new(PROTOCOLS, "must name TLSv1.2 or TLSv1.3"));
    }
    Ok(versions)
}

fn iana_name(suite: &SupportedCipherSuite) -> String {
    suite
        .suite()
        .as_str()
        .unwrap_or_default()
        .replace("TLS13_", "TLS_")
}

fn suites(
    settings: &Settings,
    warnings: &mut Vec<String>,
) -> Result<Vec<SupportedCipherSuite>, TlsError> {
    let (known, names) = (&*provider::SUITES, list(settings, SUITES));
    if names.is_empty() {
        return Ok(known.clone());
    }
    let refuse = |cause: &str| {
        let known: Vec<_> = known.iter().map(iana_name).collect();
        TlsError::new(
            SUITES,
            format!(
                "{cause}; the supported cipher suites are {}",
                known.join(", ")
            ),
        )
    };
    let (mut suites, mut lacking) = (Vec::new(), Vec::new());
    for name in names {
        let is_of_java = (name.starts_with("TLS_") || name.starts_with("SSL_"))
            && ["_WITH_", "_CCM_", "_SCSV"]
                .iter()
                .any(|part| name.contains(part));
        match known.iter().find(|suite| iana_name(suite) == name) {
            Some(suite) => suites.push(*suite),
            None if is_of_java => lacking.push(name),
            None => {
                return Err(refuse(&format!(
                    "{name} is not the IANA name of a cipher suite"
                )));
            }
        }
    }
    if suites.is_empty() {
        return Err(refuse("names no supported suite"));
    }
    if !lacking.is_empty() {
        warnings.push(format!(
            "{SUITES}: these cipher suites are not supported and not offered: {}",
            lacking.join(", ")
        ));
    }
    Ok(suites)
}
