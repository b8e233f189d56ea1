//! From the settings of key store and trust store to what they hold.

mod encryption;
mod files;
mod jks;
pub(crate) mod pem;
mod pkcs12;
pub(crate) mod pkcs12_writer;
mod store;
mod system;

use std::path::Path;

use highwater_host::java::SystemProperties;
use highwater_host::text::decode_text;

pub(crate) use self::encryption::decrypt_key;
pub(crate) use self::files::Files;
pub(crate) use self::store::{KeyEntry, Store, StoreError, StoredKey, chain_from};
pub(crate) use self::system::system_trust_store;
use crate::tls::certificate::Certificate;
use crate::tls::error::TlsError;
use crate::tls::options::{Settings, value};

const CHAIN: &str = "ssl.keystore.certificate.chain";

/// The keys that describe one store.
pub(crate) struct StoreKeys {
    kind: &'static str,
    pub(crate) location: &'static str,
    pub(crate) password: &'static str,
    text: &'static str,
}

pub(crate) const KEY_STORE: StoreKeys = StoreKeys {
    kind: "ssl.keystore.type",
    location: "ssl.keystore.location",
    password: "ssl.keystore.password",
    text: "ssl.keystore.key",
};

pub(crate) const TRUST_STORE: StoreKeys = StoreKeys {
    kind: "ssl.truststore.type",
    location: "ssl.truststore.location",
    password: "ssl.truststore.password",
    text: "ssl.truststore.certificates",
};

/// Java's default trust store. It has no PEM text, and its format is told by its first bytes like that of the others.
const JAVA_TRUST_STORE: StoreKeys = StoreKeys {
    location: "javax.net.ssl.trustStore",
    password: "javax.net.ssl.trustStorePassword",
    ..TRUST_STORE
};

/// Where a store came from, for messages.
pub(crate) struct Source {
    key: &'static str,
    label: String,
}

impl Source {
    pub(crate) fn error(&self, cause: &str) -> TlsError {
        TlsError::new(self.key, format!("{}: {cause}", self.label))
    }

    /// `password` is the key of the password that was tried.
    pub(crate) fn explain(
        &self,
        error: StoreError,
        password: &'static str,
        settings: &Settings,
    ) -> TlsError {
        let label = &self.label;
        match (error, value(settings, password)) {
            (StoreError::Malformed, _) => self.error("it is damaged or incomplete"),
            (StoreError::Other(cause), _) => self.error(&cause),
            (StoreError::Password, None) => {
                TlsError::new(password, format!("is needed to read {label}"))
            }
            (StoreError::Password, Some(_)) => TlsError::new(
                password,
                format!("is wrong for {label}, or its content is damaged"),
            ),
        }
    }
}

pub(crate) fn key_store(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<(Store, Source)>, TlsError> {
    let text = match (value(settings, KEY_STORE.text), value(settings, CHAIN)) {
        (Some(key), Some(chain)) => Some(format!("{key}\n{chain}")),
        (Some(_), None) => return Err(TlsError::new(CHAIN, "is needed with ssl.keystore.key")),
        (None, Some(_)) => {
            return Err(TlsError::new(
                KEY_STORE.text,
                format!("is needed with {CHAIN}"),
            ));
        }
        (None, None) => None,
    };
    load(&KEY_STORE, text.as_deref(), settings, files)
}

pub(crate) fn trust_store(
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<Vec<Certificate>>, TlsError> {
    trusted(&TRUST_STORE, settings, files)
}

/// The trust store that the options for Java name. It counts where the settings name none.
pub(crate) fn java_trust_store(files: &mut Files) -> Result<Option<Vec<Certificate>>, TlsError> {
    let properties = SystemProperties::of_process();
    let given = |key: &str| Some((key.to_owned(), properties.get(key)?.to_owned()));
    let keys = [JAVA_TRUST_STORE.location, JAVA_TRUST_STORE.password];
    let settings = keys.into_iter().filter_map(given).collect();
    trusted(&JAVA_TRUST_STORE, &settings, files)
}

fn trusted(
    keys: &StoreKeys,
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<Vec<Certificate>>, TlsError> {
    match load(keys, value(settings, keys.text), settings, files)? {
        Some((store, source)) if store.trusted.is_empty() => {
            Err(source.error("it holds no certificate"))
        }
        loaded => Ok(loaded.map(|(store, _)| store.trusted)),
    }
}

fn load(
    keys: &StoreKeys,
    text: Option<&str>,
    settings: &Settings,
    files: &mut Files,
) -> Result<Option<(Store, Source)>, TlsError> {
    let kind = value(settings, keys.kind).map(str::to_ascii_uppercase);
    if let Some(kind) = kind
        .as_deref()
        .filter(|kind| !["JKS", "PKCS12", "PEM"].contains(kind))
    {
        return Err(TlsError::new(
            keys.kind,
            format!(
                "{kind} is not supported; use JKS, PKCS12 or PEM (`keytool -importkeystore -deststoretype PKCS12`)"
            ),
        ));
    }
    let (key, label, bytes) = match (text, value(settings, keys.location)) {
        (None, None) => return Ok(None),
        (Some(_), Some(_)) => {
            return Err(TlsError::new(
                keys.text,
                format!("cannot be set together with {}", keys.location),
            ));
        }
        (Some(_), None) if kind.is_some_and(|kind| kind != "PEM") => {
            return Err(TlsError::new(
                keys.kind,
                format!("must be PEM with {}", keys.text),
            ));
        }
        (Some(text), None) => (keys.text, "the PEM text", text.as_bytes().to_vec()),
        (None, Some(path)) => {
            let unreadable =
                |error| TlsError::new(keys.location, format!("cannot read {path}: {error}"));
            (
                keys.location,
                path,
                files.read(Path::new(path)).map_err(unreadable)?,
            )
        }
    };
    let source = Source {
        key,
        label: label.to_owned(),
    };
    match parse(&bytes, value(settings, keys.password), keys.password) {
        Ok(store) => Ok(Some((store, source))),
        Err(error) => Err(source.explain(error, keys.password, settings)),
    }
}

/// The first bytes say the format, not the type that is set: most files named `.jks` are PKCS#12.
pub(crate) fn parse(
    bytes: &[u8],
    password: Option<&str>,
    password_key: &str,
) -> Result<Store, StoreError> {
    let other = |cause: &str| Err(StoreError::Other(cause.to_owned()));
    match bytes {
        [] => other("it is empty"),
        _ if bytes.starts_with(&jks::MAGIC) => jks::parse(bytes, password),
        [0xce, 0xce, 0xce, 0xce, ..] => other(
            "it is a JCEKS store; convert it with `keytool -importkeystore -deststoretype PKCS12`",
        ),
        [0x30, 0x80..=0x84, ..] if Certificate::parse(bytes).is_ok() => {
            other("it is a single certificate in DER; convert it with `openssl x509 -inform der`")
        }
        [0x30, 0x80..=0x84, ..] | [0x30, _, 0x02, ..] => pkcs12::parse(bytes, password),
        _ => match decode_text(bytes).unwrap_or_default() {
            text if !text.contains(pem::BEGIN) => other("it is neither JKS nor PKCS#12 nor PEM"),
            _ if password.is_some() => other(&format!(
                "{password_key} cannot be used with PEM; for an encrypted private key, set ssl.key.password"
            )),
            text => pem::parse(&text),
        },
    }
}
