//! Stores and their passwords as Apache's and Confluent's images take them: by the names of files in one folder.

use std::collections::BTreeMap;
use std::path::Path;

use super::listeners::has_tls;
use crate::error::ConfigError;
use crate::text::read_text;

pub(super) const FOLDER: &str = "/etc/kafka/secrets";

/// What `KAFKA_SSL_KEYSTORE_FILENAME` and the like arrive as, and the key that each stands for.
const NAMES: [(&str, &str); 5] = [
    ("ssl.keystore.filename", "ssl.keystore.location"),
    ("ssl.keystore.credentials", "ssl.keystore.password"),
    ("ssl.key.credentials", "ssl.key.password"),
    ("ssl.truststore.filename", "ssl.truststore.location"),
    ("ssl.truststore.credentials", "ssl.truststore.password"),
];

/// Replaces those entries by Kafka's keys, unless these are given too and the images' scripts leave them alone. Without
/// a listener with TLS they stay unknown keys.
pub(super) fn resolve(
    entries: &mut BTreeMap<String, String>,
    folder: &Path,
) -> Result<(), ConfigError> {
    if !has_tls(entries) {
        return Ok(());
    }
    let has = |key: &str, part: &str| entries.get(key).is_some_and(|value| value.contains(part));
    let replaces_key_store = has("advertised.listeners", "SSL://");
    let replaces_trust_store = replaces_key_store && has("ssl.client.auth", "req");
    for (name, key) in NAMES {
        let replaces = if key.starts_with("ssl.truststore.") {
            replaces_trust_store
        } else {
            replaces_key_store
        };
        let file = entries.remove(name).filter(|file| !file.trim().is_empty());
        let counts = |file: &String| {
            !entries.contains_key(key) || (replaces && folder.join(file.trim()).is_file())
        };
        let Some(file) = file.filter(counts) else {
            continue;
        };
        let path = folder.join(file.trim());
        let value = if key.ends_with("password") {
            // People write the password itself there, so the error does not show the file's name.
            read_text(&path).map(|text| text.trim().to_owned()).map_err(|_| {
                let variable = name.replace('.', "_").to_ascii_uppercase();
                let folder = folder.display();
                ConfigError::Conflict(format!("KAFKA_{variable} must name a readable file in {folder} that holds the password"))
            })?
        } else {
            path.display().to_string()
        };
        entries.insert(key.to_owned(), value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_files_become_locations_and_passwords() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("creds"), "\u{feff}secret\r\n").unwrap();
        let resolved = |given: &str| {
            let given = given
                .split_whitespace()
                .map(|entry| entry.split_once('=').unwrap());
            let mut entries = given
                .map(|(key, value)| (key.to_owned(), value.to_owned()))
                .collect();
            resolve(&mut entries, folder.path()).map(|()| entries)
        };
        let entries = resolved(
            "listeners=OUT://:1 listener.security.protocol.map=OUT:SASL_SSL ssl.keystore.filename=k.jks \
             ssl.keystore.credentials=creds ssl.key.credentials=missing ssl.key.password=own",
        )
        .unwrap();
        assert_eq!(
            Path::new(&entries["ssl.keystore.location"]),
            folder.path().join("k.jks")
        );
        assert_eq!(
            [
                &entries["ssl.keystore.password"],
                &entries["ssl.key.password"]
            ],
            ["secret", "own"]
        );
        assert_eq!(entries.len(), 5);
        let both = "listeners=SSL://:1 advertised.listeners=SSL://h:1 ssl.client.auth=required \
                    ssl.truststore.filename=creds ssl.truststore.location=wider";
        assert!(resolved(both).unwrap()["ssl.truststore.location"].ends_with("/creds"));

        let error = resolved("listeners=SSL://:1 ssl.key.credentials=hunter2")
            .unwrap_err()
            .to_string();
        assert!(
            error.starts_with("KAFKA_SSL_KEY_CREDENTIALS must name") && !error.contains("hunter2")
        );
        assert!(resolved("listeners=PLAINTEXT://:1 ssl.key.credentials=missing").is_ok());
    }
}
