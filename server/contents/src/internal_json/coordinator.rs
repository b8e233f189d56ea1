//! Records of `__consumer_offsets`, `__transaction_state` and `__share_group_state`.

use anyhow::{Result, bail};
use highwater_wire::primitives::Reader;
use highwater_wire::schema::Message;

use super::json::Json;
use super::reader::read_message;
use super::schemas;

/// The coordinator whose topic a record is from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CoordinatorKind {
    /// `__consumer_offsets`.
    Group,
    /// `__transaction_state`.
    Transaction,
    /// `__share_group_state`.
    Share,
}

/// A key, and its value unless the record deletes it.
#[derive(Debug, Clone, PartialEq)]
pub struct CoordinatorRecord {
    /// The record's type: the number in front of the key.
    pub api_key: i16,
    pub key: Json,
    /// The value's version and the value; `None` deletes the key.
    pub value: Option<(i16, Json)>,
}

/// Kafka's schemas have no record of this type.
#[derive(Debug, thiserror::Error)]
#[error("Found an unknown record type {0}")]
pub struct UnknownType(pub i16);

impl CoordinatorKind {
    fn tables(self) -> (&'static [Message], &'static [Message]) {
        match self {
            CoordinatorKind::Group => (schemas::GROUP_KEYS, schemas::GROUP_VALUES),
            CoordinatorKind::Transaction => {
                (schemas::TRANSACTION_KEYS, schemas::TRANSACTION_VALUES)
            }
            CoordinatorKind::Share => (schemas::SHARE_KEYS, schemas::SHARE_VALUES),
        }
    }

    /// The name of the keys with this number, such as `OffsetCommitKey`.
    pub fn name_of(self, api_key: i16) -> Option<&'static str> {
        Message::find(self.tables().0, api_key).map(|message| message.name)
    }

    /// Reads a record.
    ///
    /// # Errors
    /// [`UnknownType`], or when key or value do not follow their schemas.
    pub fn read(self, key: &[u8], value: Option<&[u8]>) -> Result<CoordinatorRecord> {
        let (keys, values) = self.tables();
        let (api_key, key) = read("key", key, |api_key| {
            // The number in front is the record's type; all keys have one version.
            Ok((Message::find(keys, api_key).ok_or(UnknownType(api_key))?, 0))
        })?;
        let schema = Message::find(values, api_key).ok_or(UnknownType(api_key));
        let value = value.map(|bytes| read("value", bytes, |version| Ok((schema?, version))));
        Ok(CoordinatorRecord {
            api_key,
            key,
            value: value.transpose()?,
        })
    }
}

/// Reads the number in front of a key or a value, and the rest by the schema and the version that the number selects.
fn read(
    part: &str,
    bytes: &[u8],
    select: impl FnOnce(i16) -> Result<(&'static Message, i16)>,
) -> Result<(i16, Json)> {
    let mut reader = Reader::strict(bytes);
    let Ok(number) = reader.int16() else {
        bail!("Could not read version from {part}'s buffer.");
    };
    let (schema, version) = select(number)?;
    match read_message(schema, version, &mut reader) {
        Ok(data) => Ok((number, data)),
        Err(reason) => bail!(
            "Could not read record with version {number} from {part}'s buffer due to: {reason}."
        ),
    }
}

impl CoordinatorRecord {
    /// In the metadata of a classic group of consumers, decodes the bytes of each member's subscription and assignment.
    #[must_use]
    pub fn with_consumer_protocol(mut self) -> Self {
        let Some((_, value)) = &mut self.value else {
            return self;
        };
        let is_consumer = value.get("protocolType") == Some(&Json::Text("consumer".to_owned()));
        if let (true, Some(Json::Array(members))) = (is_consumer, value.get_mut("members")) {
            for member in members {
                replace(member, "subscription", &schemas::SUBSCRIPTION);
                replace(member, "assignment", &schemas::ASSIGNMENT);
            }
        }
        self
    }
}

/// Replaces the bytes of the field `name` by their JSON, if they are a message of `schema`.
fn replace(member: &mut Json, name: &str, schema: &'static Message) {
    let Some(field) = member.get_mut(name) else {
        return;
    };
    let Json::Binary(bytes) = &*field else { return };
    if let Ok((_, message)) = read(name, bytes, |version| Ok((schema, version))) {
        *field = message;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Vec<u8> {
        let length = i16::try_from(text.len()).expect("short");
        [&length.to_be_bytes()[..], text.as_bytes()].concat()
    }

    #[test]
    fn a_committed_offset_and_its_deletion() {
        let key = [&[0, 1][..], &text("g"), &text("t"), &[0, 0, 0, 3]].concat();
        let value = [
            &[0, 3][..],
            &42i64.to_be_bytes(),
            &(-1i32).to_be_bytes(),
            &text(""),
            &7i64.to_be_bytes(),
        ]
        .concat();
        let record = CoordinatorKind::Group.read(&key, Some(&value));
        let record = record.expect("a record");
        assert_eq!(record.api_key, 1);
        assert_eq!(
            record.key.to_string(),
            r#"{"group":"g","topic":"t","partition":3}"#
        );
        let (version, value) = record.value.expect("a value");
        assert_eq!(version, 3);
        assert_eq!(
            value.to_string(),
            r#"{"offset":42,"leaderEpoch":-1,"metadata":"","commitTimestamp":7}"#
        );
        let deletion = CoordinatorKind::Group.read(&key, None).expect("a record");
        assert_eq!(deletion.value, None);
    }

    #[test]
    fn tagged_fields_of_later_versions_are_not_in_version_0() {
        let key = [&[0, 0][..], &text("id")].concat();
        // Version, producer id and epoch, time-out, state, no partitions, and two times.
        let value = [&[0; 17][..], &[0xff; 4], &[0; 16]].concat();
        let record = CoordinatorKind::Transaction.read(&key, Some(&value));
        let (_, value) = record.expect("a record").value.expect("a value");
        assert_eq!(value.get("transactionPartitions"), Some(&Json::Null));
    }

    #[test]
    fn a_member_of_the_consumer_protocol_has_null_for_its_classic_metadata() {
        let key = [&[0, 5][..], &text("g"), &text("m")].concat();
        // As Apache Kafka 4.4 writes a member, up to the size of its one tagged field.
        let member = b"\0\0\x01\x01\x02c\x02h\x01\x01\xff\xff\xff\xff\x01\x01\0";
        for (tagged, expected) in [
            (&b"\x01\0"[..], "null"),
            (
                b"\x07\x01\0\0\0\x07\x01\0",
                r#"{"sessionTimeoutMs":7,"supportedProtocols":[]}"#,
            ),
        ] {
            let record = CoordinatorKind::Group.read(&key, Some(&[member, tagged].concat()));
            let (_, value) = record.expect("a record").value.expect("a value");
            let classic = value.get("classicMemberMetadata").map(Json::to_string);
            assert_eq!(classic.as_deref(), Some(expected));
        }
    }

    #[test]
    fn what_is_no_record_says_why() {
        let error = |key: &[u8], value| {
            let read = CoordinatorKind::Group.read(key, value);
            read.expect_err("no record").to_string()
        };
        assert!(error(&[0], None).contains("version from key's buffer"));
        assert!(error(&[0x7f, 0], None).contains("unknown record type 32512"));
        let key = [&[0, 2][..], &text("g")].concat();
        let start = "Could not read record with version 99 from value's buffer due to: Can't read version 99";
        assert!(error(&key, Some(&[0, 99])).starts_with(start));
        assert!(error(&key, Some(&[0, 3, 0])).contains("with version 3"));
    }
}
