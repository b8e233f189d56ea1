//! Records of the metadata log.

use anyhow::{Result, anyhow, bail, ensure};
use highwater_cluster::ResourceType;
use highwater_config::keys;
use highwater_wire::kafka_names::constant_name;
use highwater_wire::primitives::Reader;
use highwater_wire::schema::Message;

use super::json::Json;
use super::reader::read_message;
use super::schemas;

/// The frame's only version.
const FRAME_VERSION: i16 = 1;

/// A record of the metadata log as JSON: its type, version and data.
///
/// # Errors
/// In Kafka's words, when the bytes are no such record.
pub fn read_metadata_record(bytes: &[u8]) -> Result<Json> {
    read(bytes).map(|(record, _)| record)
}

/// What to print in place of `bytes` if they are a record of the metadata log with a secret. A copy of that log can have
/// any topic name, so the bytes decide and not the name.
pub fn secret_metadata_record(bytes: &[u8]) -> Option<Json> {
    // Most values are no such record, and an error may cost a backtrace.
    let frame_version = Reader::strict(bytes).unsigned_varint().ok()?;
    if i64::from(frame_version) != i64::from(FRAME_VERSION) {
        return None;
    }
    let (record, has_secret) = read(bytes).ok()?;
    has_secret.then_some(record)
}

/// The record as JSON, and whether a secret in it was hidden.
fn read(bytes: &[u8]) -> Result<(Json, bool)> {
    let mut reader = Reader::strict(bytes);
    match number(&mut reader, "frame version")? {
        FRAME_VERSION => {}
        0 => bail!(
            "Could not deserialize metadata record with frame version 0. Note that upgrades from the preview release \
             of KRaft in 2.8 to newer versions are not supported."
        ),
        other => bail!(
            "Could not deserialize metadata record due to unknown frame version {other}(only frame version \
             {FRAME_VERSION} is supported)"
        ),
    }
    let api_key = number(&mut reader, "type")?;
    let version = number(&mut reader, "version")?;
    let Some(message) = Message::find(schemas::METADATA, api_key) else {
        bail!(
            "org.apache.kafka.common.errors.UnsupportedVersionException: Unknown metadata id {api_key}"
        );
    };
    let Ok(mut data) = read_message(message, version, &mut reader) else {
        bail!("Failed to deserialize record with type {api_key}");
    };
    let count = reader.remaining().len();
    ensure!(
        count == 0,
        "Found {count} byte(s) of garbage after {api_key}"
    );
    let has_secret = hide_secrets(message.name, &mut data);
    let record = Json::Object(vec![
        ("type", Json::Text(constant_name(message.name))),
        ("version", Json::Number(version.into())),
        ("data", data),
    ]);
    Ok((record, has_secret))
}

/// Unlike Kafka's tool, this one prints no salt, key or password. Returns whether the record has one.
fn hide_secrets(record: &str, data: &mut Json) -> bool {
    let of_broker = Json::Number(ResourceType::Broker.id().into());
    // The controller's notes are settings of brokers that cannot exist. Only those of -1, on SCRAM, have a secret.
    let is_note = matches!(data.get("resourceName"), Some(Json::Text(id)) if matches!(id.parse(), Ok(..-1_i32)));
    let is_of_broker = data.get("resourceType") == Some(&of_broker) && !is_note;
    let fields: &[&str] = match (record, data.get("name")) {
        ("UserScramCredentialRecord", _) => &["salt", "storedKey", "serverKey"],
        ("ConfigRecord", Some(Json::Text(key))) if is_of_broker && is_sensitive(key) => &["value"],
        _ => &[],
    };
    for field in fields {
        if let Some(value) = data.get_mut(field).filter(|value| **value != Json::Null) {
            *value = Json::Text("[hidden]".to_owned());
        }
    }
    !fields.is_empty()
}

/// As for DescribeConfigs, a broker's key that is not known is sensitive too: it may be a password's, misspelt. Other
/// resources take known keys only, and have no passwords.
fn is_sensitive(key: &str) -> bool {
    let known = keys::find(key).or_else(|| Some(keys::find_for_listener(key)?.1));
    known.is_none_or(|known| known.is_sensitive())
}

fn number(reader: &mut Reader<'_>, what: &str) -> Result<i16> {
    let Ok(value) = reader.unsigned_varint() else {
        bail!("Error while reading {what}");
    };
    i16::try_from(value).map_err(|_| anyhow!("Value for {what} was too large."))
}

#[cfg(test)]
mod tests {
    use highwater_cluster::MetadataRecord;
    use highwater_cluster::records::{ConfigRecord, SecretBytes, UserScramCredentialRecord};

    use super::*;

    #[test]
    fn a_record_is_printed_with_its_type() {
        // Frame 1, FeatureLevelRecord (12), version 0: a compact string, a number, no tagged fields.
        let bytes = [&[1, 12, 0, 2][..], b"a", &[0, 7, 0]].concat();
        let json = read_metadata_record(&bytes).expect("a record").to_string();
        assert_eq!(
            json,
            r#"{"type":"FEATURE_LEVEL_RECORD","version":0,"data":{"name":"a","featureLevel":7}}"#
        );
    }

    #[test]
    fn secrets_are_hidden() {
        let print = |record: MetadataRecord| {
            read_metadata_record(&record.encode())
                .expect("a record")
                .to_string()
        };
        let secret = SecretBytes(b"secret".to_vec());
        let credential = UserScramCredentialRecord {
            name: "a".into(),
            mechanism: 1,
            salt: secret.clone(),
            stored_key: secret.clone(),
            server_key: secret,
            iterations: 4096,
        };
        let data =
            r#""salt":"[hidden]","storedKey":"[hidden]","serverKey":"[hidden]","iterations":4096"#;
        assert!(print(credential.into()).contains(data));
        for (name, is_shown) in [
            ("listener.name.a.plain.sasl.jaas.config", false),
            ("listener.name.a.ssl.keystore.pasword", false),
            ("listener.name.a.ssl.keystore.location", true),
            ("log.retention.ms", true),
        ] {
            let config = ConfigRecord {
                resource_type: ResourceType::Broker.id(),
                name: name.into(),
                value: Some("secret".into()),
                ..Default::default()
            };
            let record = MetadataRecord::from(config);
            let in_place_of_bytes = secret_metadata_record(&record.encode());
            assert_eq!(in_place_of_bytes.is_none(), is_shown, "{name}");
            assert_eq!(print(record).contains("secret"), is_shown, "{name}");
        }
    }

    #[test]
    fn of_the_controllers_notes_only_those_on_scram_are_secret() {
        let note = highwater_cluster::automatic_factor::of_new_cluster();
        assert!(secret_metadata_record(&note.encode()).is_none());
        let on_scram = MetadataRecord::from(ConfigRecord {
            resource_type: ResourceType::Broker.id(),
            resource_name: "-1".into(),
            name: "scram.salt.secret".into(),
            value: Some("secret".into()),
        });
        assert!(secret_metadata_record(&on_scram.encode()).is_some());
    }

    #[test]
    fn what_is_no_record_says_why() {
        let error = |bytes: &[u8]| {
            read_metadata_record(bytes)
                .expect_err("no record")
                .to_string()
        };
        assert_eq!(error(&[]), "Error while reading frame version");
        assert!(error(&[0]).contains("frame version 0"));
        assert!(error(&[2]).contains("unknown frame version 2(only"));
        assert_eq!(
            error(&[1, 0xff, 0xff, 0x7f]),
            "Value for type was too large."
        );
        assert!(error(&[1, 120, 0]).contains("Unknown metadata id 120"));
        assert!(error(&[1, 12, 0, 2]).contains("with type 12"));
        let bytes = [&[1, 12, 0, 2][..], b"a", &[0, 7, 0, 9]].concat();
        assert_eq!(error(&bytes), "Found 1 byte(s) of garbage after 12");
    }
}
