//! The SCRAM credentials that a new cluster begins with: `--add-scram`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use bytes::Bytes;
use highwater_host::fs;
use highwater_host::text::has_placeholder;
use highwater_replication::cluster::image::METADATA_VERSION_FEATURE;
use highwater_replication::cluster::records::{SecretBytes, UserScramCredentialRecord};
use highwater_replication::cluster::scram::{ITERATIONS, ScramMechanism};
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_security::sasl::scram::{Algorithm, ScramCredential, random_salt};
use highwater_storage::StorageError;
use highwater_storage::record_batch::{BatchError, Batches, RecordReader, verify_crc};

use crate::metadata::MetadataError;
use crate::text_file::{read_text, write_text};

/// Beside `meta.properties`; one metadata record a line, in base64.
const FILE_NAME: &str = "initial-credentials";
/// Beside `meta.properties` too; batches of metadata records.
const KAFKA_FILE_NAME: &str = "bootstrap.checkpoint";

pub fn scram_record(
    user: &str,
    algorithm: Algorithm,
    credential: ScramCredential,
) -> UserScramCredentialRecord {
    UserScramCredentialRecord {
        name: user.to_owned(),
        mechanism: algorithm.code(),
        salt: SecretBytes(credential.salt),
        stored_key: SecretBytes(credential.stored_key),
        server_key: SecretBytes(credential.server_key),
        iterations: credential.iterations,
    }
}

/// The SCRAM credentials that the first active controller of a cluster writes. Of two for the same user and mechanism,
/// the later one counts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct InitialCredentials(pub Vec<UserScramCredentialRecord>);

impl InitialCredentials {
    /// Reads texts like `SCRAM-SHA-256=[name=alice,password=secret]`. In the brackets may also be `iterations`, `salt`
    /// and, in place of the password, `saltedpassword`; the last two in base64.
    ///
    /// # Errors
    /// If an argument is malformed. The text never quotes anything that may be a password.
    pub fn parse<'a>(arguments: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        arguments
            .into_iter()
            .map(parse)
            .collect::<Result<_, _>>()
            .map(Self)
    }

    /// Adds these to the credentials in `dir`, the data directory that holds the metadata log.
    ///
    /// # Errors
    /// When the file cannot be read or written.
    pub fn add_to(&self, dir: &Path) -> Result<(), MetadataError> {
        if self.0.is_empty() {
            return Ok(());
        }
        let all = Self::read(dir)?.0.into_iter().chain(self.0.iter().cloned());
        let lines = all.map(|record| STANDARD.encode(MetadataRecord::from(record).encode()) + "\n");
        write_text(&dir.join(FILE_NAME), &String::from_iter(lines))
    }

    /// Reads the credentials that are stored in the data directory `dir`; none if the file is missing.
    pub(crate) fn read(dir: &Path) -> Result<Self, MetadataError> {
        let record = |line: &str| MetadataRecord::decode(&STANDARD.decode(line).ok()?).ok();
        let parse = |line: &str| match record(line) {
            Some(MetadataRecord::UserScramCredential(record)) => Ok(record),
            _ => Err("a line is not a valid SCRAM credential".to_owned()),
        };
        let records = read_text(&dir.join(FILE_NAME), |text| {
            text.lines().map(parse).collect()
        })?;
        Ok(Self(records.unwrap_or_default()))
    }

    /// Reads the credentials that a node with this `image` may still have to write. For a new cluster they include
    /// those that `kafka-storage.sh format` of an earlier Apache Kafka has left in `dir`.
    pub(crate) fn at_start(dir: &Path, image: &ClusterImage) -> Result<Self, MetadataError> {
        let own = Self::read(dir)?;
        if image.feature_level(METADATA_VERSION_FEATURE) > 0 {
            return Ok(own);
        }
        let path = dir.join(KAFKA_FILE_NAME);
        let bytes = match fs::read(&path) {
            Ok(bytes) => Bytes::from(bytes),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(own),
            Err(error) => return Err(StorageError::io("read", path, error).into()),
        };
        let of_kafka = credentials_in(&bytes);
        let mut all = of_kafka.map_err(|error| MetadataError::corrupt(&path, error.to_string()))?;
        all.extend(own.0);
        Ok(Self(all))
    }

    /// The credentials that are still to be written: all of them while `image` has no `metadata.version` yet, and none
    /// afterwards, so that a deleted user stays deleted.
    pub(crate) fn pending(&self, image: &ClusterImage) -> &[UserScramCredentialRecord] {
        match image.feature_level(METADATA_VERSION_FEATURE) {
            0 => &self.0,
            _ => &[],
        }
    }

    /// The credential of `user` in `image` or, before the cluster's first records are written, the initial one.
    pub fn get<'a>(
        &'a self,
        image: &'a ClusterImage,
        user: &str,
        mechanism: ScramMechanism,
    ) -> Option<&'a UserScramCredentialRecord> {
        let is_wanted = |record: &&UserScramCredentialRecord| {
            record.name == user && record.mechanism == mechanism.code()
        };
        image
            .scram_credential(user, mechanism)
            .or_else(|| self.pending(image).iter().rfind(is_wanted))
    }
}

/// The SCRAM credentials among these batches of metadata records.
fn credentials_in(batches: &Bytes) -> Result<Vec<UserScramCredentialRecord>, BatchError> {
    let mut credentials = Vec::new();
    for batch in Batches::new(batches) {
        let (header, batch) = batch?;
        verify_crc(batch)?;
        if header.is_control() {
            continue;
        }
        let batch = batches.slice_ref(batch);
        let mut records = RecordReader::new(&batch)?;
        while let Some(record) = records.next_record(usize::MAX)? {
            let decoded = MetadataRecord::decode(&record.value.unwrap_or_default());
            if let Ok(MetadataRecord::UserScramCredential(credential)) = decoded {
                credentials.push(credential);
            }
        }
    }
    Ok(credentials)
}

/// Parses one `--add-scram` argument into the record of its credential.
fn parse(argument: &str) -> Result<UserScramCredentialRecord, String> {
    let (mechanism, list) = argument
        .trim()
        .split_once('=')
        .ok_or("Failed to find equals sign in SCRAM argument")?;
    let algorithm = ScramMechanism::from_name(mechanism)
        .and_then(|known| Algorithm::from_code(known.code()))
        .ok_or_else(|| {
            // Without its mechanism, the argument may begin with anything.
            let is_name = mechanism.to_ascii_uppercase().starts_with("SCRAM");
            let shown = if is_name { mechanism } else { "[hidden]" };
            format!("The add-scram mechanism {shown} is not supported.")
        })?;
    let list = list
        .strip_prefix('[')
        .ok_or("Expected configuration string to start with [")?;
    let list = list
        .strip_suffix(']')
        .ok_or("Expected configuration string to end with ]")?;
    let mut given = components(list)?;
    let name = given
        .remove("name")
        .filter(|name| !name.is_empty())
        .ok_or("You must supply 'name' to add-scram")?;
    if i16::try_from(name.len()).is_err() {
        return Err("The 'name' of add-scram is too long".to_owned());
    }
    let salt = given
        .remove("salt")
        .map(|text| base64(text, "salt"))
        .transpose()?;
    let iterations = given
        .remove("iterations")
        .map_or(Ok(*ITERATIONS.start()), |text| iterations(text, mechanism))?;
    let credential = match (
        given.remove("password"),
        given.remove("saltedpassword"),
        salt,
    ) {
        (Some(""), ..) => return Err("The 'password' of add-scram must not be empty".to_owned()),
        (Some(password), ..) if has_placeholder(password) => {
            return Err("The 'password' of add-scram has a variable such as ${NAME} that nothing has replaced: write the password itself".to_owned());
        }
        (Some(password), _, salt) => ScramCredential::from_password(
            algorithm,
            password,
            &salt.unwrap_or_else(random_salt),
            iterations,
        ),
        (None, Some(salted), Some(salt)) => ScramCredential::from_salted_password(
            algorithm,
            &base64(salted, "saltedPassword")?,
            &salt,
            iterations,
        ),
        (None, Some(_), None) => {
            return Err("You must supply 'salt' with 'saltedpassword' to add-scram".to_owned());
        }
        (None, None, _) => {
            return Err(
                "You must supply one of 'password' or 'saltedpassword' to add-scram".to_owned(),
            );
        }
    };
    if given.is_empty() {
        Ok(scram_record(name, algorithm, credential))
    } else {
        // What looks like a key may be the rest of a password.
        Err("Unknown SCRAM configurations: only name, password, saltedpassword, salt and iterations are \
                      known. Put a value with a comma in double quotes"
            .to_owned())
    }
}

/// Splits `key=value,key="value"` into a map. Unlike in Kafka, a quoted value may contain commas.
fn components(mut list: &str) -> Result<BTreeMap<&str, &str>, String> {
    let mut given = BTreeMap::new();
    while !list.is_empty() {
        let (key, rest) = list
            .split_once('=')
            .filter(|(key, _)| !key.contains(','))
            .ok_or("No equals sign found in SCRAM component. Put a value with a comma in double quotes")?;
        let quoted = rest.strip_prefix('"').and_then(|rest| {
            rest.split_once("\",")
                .or(rest.strip_suffix('"').map(|value| (value, "")))
        });
        let value;
        (value, list) = quoted.or(rest.split_once(',')).unwrap_or((rest, ""));
        given.insert(key.trim(), value);
    }
    Ok(given)
}

/// Parses an iteration count, and checks that it is in the allowed range. `mechanism` is for the error message.
fn iterations(text: &str, mechanism: &str) -> Result<i32, String> {
    let (least, most) = ITERATIONS.into_inner();
    let bound = match text.parse() {
        Err(_) => {
            // If a comma is missing, the text goes on with the password, which must not be shown.
            let shown = text.split(['=', ':', ' ']).next().unwrap_or_default();
            return Err(format!("Failed to parse iterations count: {shown}"));
        }
        Ok(count) if ITERATIONS.contains(&count) => return Ok(count),
        Ok(count) if count < least => format!(">= {least}"),
        Ok(_) => format!("<= {most}"),
    };
    let mechanism = mechanism.replace('-', "_");
    Err(format!(
        "The 'iterations' value must be {bound} for add-scram using {mechanism}"
    ))
}

/// Decodes base64 as Java does, with optional padding. `what` names the value in the error message.
fn base64(text: &str, what: &str) -> Result<Vec<u8>, String> {
    let lenient = GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true);
    let decoded = GeneralPurpose::new(&base64::alphabet::STANDARD, lenient).decode(text);
    decoded.map_err(|_| format!("Failed to decode given {what}: it is not base64"))
}

#[cfg(test)]
mod tests {
    use highwater_replication::cluster::records::FeatureLevelRecord;
    use highwater_security::sasl::scram::salted_password;

    use super::*;

    #[test]
    fn a_password_and_its_salted_form_give_one_credential() {
        let salted = STANDARD.encode(salted_password(Algorithm::Sha512, "a,b=\"c", b"salt", 8192));
        let plain =
            parse(r#" SCRAM-SHA-512=[name="x", password="a,b="c",salt=c2FsdA,iterations=8192] "#);
        let from_salted = format!(
            "SCRAM-SHA-512=[salt=\"c2FsdA==\",name=x,iterations=8192,saltedpassword={salted}]"
        );
        assert_eq!(plain, parse(&from_salted));
        let plain = plain.expect("a credential");
        assert_eq!(
            (&*plain.name, plain.mechanism, plain.iterations),
            ("x", 2, 8192)
        );
    }

    #[test]
    fn no_error_shows_a_password() {
        for argument in [
            "hunter2",
            "PLAIN=[name=a,password=hunter2]",
            "SCRAM-SHA-256=name=a,password=hunter2",
            "SCRAM-SHA-256=[name=a,password=hunter2",
            "SCRAM-SHA-256=[password=hunter2]",
            "SCRAM-SHA-256=[name=a,password=a,hunter2]",
            "SCRAM-SHA-256=[name=a,password=a,hunter2=b]",
            "SCRAM-SHA-256=[name=a,password=hunter2,iterations=4095]",
            "SCRAM-SHA-256=[name=a,password=hunter2,iterations=16385]",
            "SCRAM-SHA-256=[name=a,saltedpassword=hunter2]",
            "SCRAM-SHA-256=[name=a,salt=c2FsdA,saltedpassword=hunter2!]",
        ] {
            let error = parse(argument).expect_err(argument);
            assert!(!error.contains("hunter2"), "{error}");
        }
    }

    #[test]
    fn credentials_are_read_back_and_the_later_counts() {
        let dir = tempfile::tempdir().expect("a directory");
        let [first, second] = ["1", "2"].map(|password| {
            let argument = format!("SCRAM-SHA-256=[name=a,password={password}]");
            let credentials = InitialCredentials::parse([&*argument]).expect("a credential");
            credentials.add_to(dir.path()).expect("written");
            credentials.0
        });
        let read = InitialCredentials::read(dir.path()).expect("read");
        let empty = ClusterImage::empty("c");
        assert_eq!(
            read.get(&empty, "a", ScramMechanism::Sha256),
            second.first()
        );
        assert_eq!(read.get(&empty, "a", ScramMechanism::Sha512), None);
        let level = FeatureLevelRecord {
            name: METADATA_VERSION_FEATURE.into(),
            feature_level: 33,
        };
        let (begun, _) = empty.apply(&[level.into()], 0, 1).expect("it fits");
        assert_eq!(
            read.get(&begun, "a", ScramMechanism::Sha256),
            None,
            "a deleted user stays deleted"
        );
        assert_eq!(read.0, [first, second].concat());
    }
}
