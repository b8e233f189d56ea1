//! `meta.properties` in a log directory: which cluster and node it belongs to.
//!
//! A single broker has nobody who would refuse a damaged `cluster.id`, so a comment has its checksum. Operators edit
//! the file too. An id that does not match is therefore damaged only if one other byte in the file would make it match.

use std::path::Path;

use super::file::{Durability, read_text, text_of, write_atomically};
use crate::errors::StorageError;
use crate::types::TopicId;

pub(crate) const META_PROPERTIES: &str = "meta.properties";
/// The key of the comment with the CRC-32C of the cluster id.
const CHECKSUM: &str = "#checksum";
/// How far into the file a damaged byte is looked for. An ordinary file is shorter.
const SEARCHED_BYTES: usize = 256;

/// What `meta.properties` says.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MetaProperties {
    /// The cluster's id (`cluster.id`).
    pub cluster_id: String,
    /// The node's id (`node.id`).
    pub node_id: i32,
    /// The directory's own id (`directory.id`, KIP-858). Zero in a file without one, as Apache Kafka wrote before 3.7.
    pub directory_id: TopicId,
}

impl MetaProperties {
    /// Reads `meta.properties` in `log_dir`; None when there is none. Version 0 is read too: a broker that was migrated
    /// from ZooKeeper keeps it.
    ///
    /// # Errors
    /// [`StorageError::Corrupt`] when a field is missing, wrong or damaged, or the version is unknown.
    pub fn read(log_dir: &Path) -> Result<Option<Self>, StorageError> {
        let path = log_dir.join(META_PROPERTIES);
        // A read error may be that of a dead disk, which the node can start without. Damage would keep it from starting.
        let Some(text) = text_of(&path, highwater_host::fs::read_to_string(&path))? else {
            return Ok(None);
        };
        let bad = |name: &str| StorageError::corrupt(&path, format!("bad {name}"));
        let field = |name: &str| match escaped_value(&text, name) {
            Some(value) => unescape(value).ok_or_else(|| bad(name)),
            None => Err(StorageError::corrupt(&path, format!("no {name}"))),
        };
        let node_id = match field("version")?.trim() {
            "0" => "broker.id",
            "1" => "node.id",
            _ => return Err(bad("version")),
        };
        if let Some(written) = cluster_id_before_damage(&text) {
            let reason = format!(
                "cluster.id is damaged: it was written as {written}. Correct that line, or, if you have changed it, delete the line {CHECKSUM}"
            );
            return Err(StorageError::corrupt(&path, reason));
        }
        Ok(Some(Self {
            cluster_id: field("cluster.id")?,
            node_id: field(node_id)?.trim().parse().map_err(|_| bad(node_id))?,
            directory_id: match escaped_value(&text, "directory.id") {
                Some(id) => id.trim().parse().map_err(|_| bad("directory.id"))?,
                None => TopicId(uuid::Uuid::nil()),
            },
        }))
    }

    /// Whether `log_dir` has a readable `meta.properties` of version 0, which only ZooKeeper brokers create.
    #[must_use]
    pub fn has_version_0(log_dir: &Path) -> bool {
        let Ok(Some(text)) = read_text(&log_dir.join(META_PROPERTIES)) else {
            return false;
        };
        escaped_value(&text, "version").is_some_and(|version| version.trim() == "0")
            && escaped_value(&text, "broker.id").is_some()
    }

    /// Whether `log_dir` has a readable `meta.properties` whose cluster id has a checksum that matches.
    #[must_use]
    pub fn has_checksum(log_dir: &Path) -> bool {
        let text = read_text(&log_dir.join(META_PROPERTIES)).ok().flatten();
        text.is_some_and(|text| checked_cluster_id(&text).is_some())
    }

    /// Writes `meta.properties` in `log_dir`, durably.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub fn write(&self, log_dir: &Path) -> Result<(), StorageError> {
        let cluster_id = escape(&self.cluster_id);
        let text = format!(
            "version=1\ncluster.id={cluster_id}\nnode.id={}\ndirectory.id={}\n{CHECKSUM}={:08x}\n",
            self.node_id,
            self.directory_id,
            crc32c::crc32c(cluster_id.as_bytes())
        );
        write_atomically(
            log_dir,
            META_PROPERTIES,
            text.as_bytes(),
            Durability::Synced,
        )
    }
}

/// The value of the key `name` in the `text` of a properties file, with its escapes.
fn escaped_value<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    text.lines().find_map(|line| {
        let (key, value) = line.split_once('=')?;
        (key.trim() == name).then(|| value.trim_ascii_start())
    })
}

/// The cluster id in `text`, with its escapes, if it has a checksum that matches.
fn checked_cluster_id(text: &str) -> Option<&str> {
    let checksum = u32::from_str_radix(escaped_value(text, CHECKSUM)?.trim(), 16).ok()?;
    escaped_value(text, "cluster.id").filter(|id| crc32c::crc32c(id.as_bytes()) == checksum)
}

/// The cluster id that `text` had before one of its bytes changed, if that is another than it has now.
fn cluster_id_before_damage(text: &str) -> Option<String> {
    if escaped_value(text, CHECKSUM).is_none() || checked_cluster_id(text).is_some() {
        return None;
    }
    let (now, mut bytes) = (escaped_value(text, "cluster.id"), text.as_bytes().to_vec());
    for (at, found) in text.bytes().enumerate().take(SEARCHED_BYTES) {
        // Only ASCII is written.
        for byte in 0..0x80 {
            bytes[at] = byte;
            let id = str::from_utf8(&bytes).ok().and_then(checked_cluster_id);
            if id.is_some() && id != now {
                return id.map(str::to_owned);
            }
        }
        bytes[at] = found;
    }
    None
}

/// Escapes a value for a Java properties file. A cluster id can be any text, and Kafka reads the file as Latin-1, so
/// only ASCII is written.
fn escape(value: &str) -> String {
    let escaped = value.encode_utf16().map(|unit| match u8::try_from(unit) {
        Ok(byte) if byte.is_ascii_graphic() && byte != b'\\' => char::from(byte).to_string(),
        _ => format!("\\u{unit:04X}"),
    });
    escaped.collect()
}

/// Resolves the escapes in a value of a Java properties file; `None` if one is malformed.
fn unescape(value: &str) -> Option<String> {
    let mut units = Vec::new();
    let mut rest = value.chars();
    while let Some(mut character) = rest.next() {
        if character == '\\' {
            character = match rest.next()? {
                't' => '\t',
                'n' => '\n',
                'r' => '\r',
                'f' => '\x0c',
                'u' => {
                    let (digits, after) = rest.as_str().split_at_checked(4)?;
                    units.push(u16::from_str_radix(digits, 16).ok()?);
                    rest = after.chars();
                    continue;
                }
                other => other,
            };
        }
        units.extend_from_slice(character.encode_utf16(&mut [0; 2]));
    }
    String::from_utf16(&units).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn meta_properties_survive_a_round_trip() {
        let dir = tempfile::tempdir().expect("a directory");
        assert_eq!(MetaProperties::read(dir.path()).expect("no file"), None);
        let properties = MetaProperties {
            cluster_id: "5L6g3nShT-eMCtK--X86sw".to_owned(),
            node_id: 7,
            directory_id: TopicId::random(),
        };
        properties.write(dir.path()).expect("written");
        assert_eq!(
            MetaProperties::read(dir.path()).expect("read"),
            Some(properties)
        );
    }

    fn written(dir: &Path, cluster_id: &str) -> String {
        let properties = MetaProperties {
            cluster_id: cluster_id.to_owned(),
            node_id: 7,
            directory_id: TopicId::random(),
        };
        properties.write(dir).expect("written");
        std::fs::read_to_string(dir.join(META_PROPERTIES)).expect("read")
    }

    #[test]
    fn no_flipped_bit_changes_the_cluster_id() {
        // One bit turns some of these into white space, or into the end of a line.
        const ID: &str = "0LJg3nShT-eMCtK--X86sM";
        let dir = tempfile::tempdir().expect("a directory");
        let sound = written(dir.path(), ID).into_bytes();
        for bit in 0..8 * sound.len() {
            let mut bytes = sound.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            // ext4 would flush a file that is truncated and written again.
            std::fs::remove_file(dir.path().join(META_PROPERTIES)).expect("removed");
            std::fs::write(dir.path().join(META_PROPERTIES), bytes).expect("written");
            match MetaProperties::read(dir.path()) {
                Ok(found) => assert_eq!(found.expect("there").cluster_id, ID, "bit {bit}"),
                Err(error) => assert!(matches!(error, StorageError::Corrupt { .. }), "{error}"),
            }
        }
    }

    #[test]
    fn an_edited_file_is_believed_and_a_damaged_one_tells_its_id() {
        let dir = tempfile::tempdir().expect("a directory");
        let text = written(dir.path(), "first");
        assert!(MetaProperties::has_checksum(dir.path()));
        let read_with = |from, to| {
            let path = dir.path().join(META_PROPERTIES);
            std::fs::write(path, text.replace(from, to)).expect("written");
            MetaProperties::read(dir.path()).map(|found| found.expect("there"))
        };
        assert_eq!(
            read_with("node.id=7", "node.id=6").expect("read").node_id,
            6
        );
        assert_eq!(
            read_with("first", "other").expect("read").cluster_id,
            "other"
        );
        assert!(!MetaProperties::has_checksum(dir.path()));
        let error = read_with("first", "fisst").expect_err("damaged");
        assert!(error.to_string().contains("written as first"), "{error}");
    }

    #[test]
    fn a_file_as_apache_kafka_writes_it_is_read() {
        let dir = tempfile::tempdir().expect("a directory");
        let text = "#\n#Sun Nov 29 19:58:10 UTC 2026\ncluster.id=5L6g3nShT-eMCtK--X86sw\n\
                    directory.id=vN2ZMhuwnmiZMzg8gWrGaw\nnode.id=1\nversion=1\n";
        std::fs::write(dir.path().join(META_PROPERTIES), text).expect("written");
        let properties = MetaProperties::read(dir.path())
            .expect("read")
            .expect("there");
        assert_eq!(properties.node_id, 1);
        assert_eq!(properties.cluster_id, "5L6g3nShT-eMCtK--X86sw");
    }

    #[test]
    fn the_files_of_earlier_kafka_are_read_without_a_directory_id() {
        let dir = tempfile::tempdir().expect("a directory");
        for (text, has_version_0) in [
            ("#version=0\nnode.id=3\nversion=1\ncluster.id=c\n", false),
            ("#\nbroker.id=3\nversion=0\ncluster.id=c\n", true),
        ] {
            std::fs::write(dir.path().join(META_PROPERTIES), text).expect("written");
            let found = MetaProperties::read(dir.path()).expect("read");
            let found = found.expect("there");
            assert_eq!((found.node_id, found.cluster_id.as_str()), (3, "c"));
            assert!(found.directory_id.is_zero());
            assert_eq!(MetaProperties::has_version_0(dir.path()), has_version_0);
        }
    }

    #[test]
    fn values_are_escaped_as_java_properties() {
        assert_eq!(
            unescape(r"\ my id\:é\\\=\r ").as_deref(),
            Some(" my id:é\\=\r ")
        );
        assert_eq!(escape("a-_=é\n"), r"a-_=\u00E9\u000A");
        for malformed in [r"a\", r"\u12", r"\u12xy", r"\uD83C"] {
            assert_eq!(unescape(malformed), None, "{malformed}");
        }
    }

    #[test]
    fn missing_fields_are_corrupt() {
        let dir = tempfile::tempdir().expect("a directory");
        for text in [
            "",
            "version=1\ncluster.id=x\nnode.id=y\ndirectory.id=z\n",
            "version=0\n",
        ] {
            std::fs::write(dir.path().join(META_PROPERTIES), text).expect("written");
            assert!(MetaProperties::read(dir.path()).is_err(), "{text:?}");
        }
    }
}
