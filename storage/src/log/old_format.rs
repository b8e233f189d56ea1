//! Recognises message formats 0 and 1 (Apache Kafka before 0.11), so that recovery does not mistake them for damage.

use std::io;
use std::path::Path;

use highwater_host::{fs, salvage, system};

use crate::errors::StorageError;

/// Offset, length, CRC-32 and magic of a message.
const PREFIX_BYTES: usize = 17;
/// The length of a format 0 message without key and value.
const MIN_LENGTH: u32 = 14;

/// Fails if a message of format 0 or 1 begins at `position` of a segment file.
pub(super) fn refuse_old_format(path: &Path, position: u32) -> Result<(), StorageError> {
    match old_magic_at(path, position) {
        Ok(None) => Ok(()),
        Ok(Some(magic)) => {
            let reason = format!(
                "message format v{magic} at position {position} is not supported, only v2 is; the segments are \
                 unchanged. Consume the records from Apache Kafka and produce them to a new topic, or move the \
                 segments of that format out of the directory and restart"
            );
            let error = io::Error::new(io::ErrorKind::Unsupported, reason);
            Err(StorageError::io("open", path, error))
        }
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(()),
        Err(error) => Err(StorageError::io("read", path, error)),
    }
}

/// The magic byte, 0 or 1, if a message of an old format begins at `position`. Its checksum tells such a message from
/// zeros, and from a batch whose magic byte is damaged.
fn old_magic_at(path: &Path, position: u32) -> io::Result<Option<u8>> {
    let file = fs::open(path)?;
    // Linux would go on from this small read-ahead when the segment is scanned, at less than half the speed.
    system::disable_read_ahead(&file);
    let mut prefix = [0; PREFIX_BYTES];
    salvage::read_exact_at(&file, &mut prefix, position.into())?;
    let [.., l0, l1, l2, l3, c0, c1, c2, c3, magic] = prefix;
    let length = u32::from_be_bytes([l0, l1, l2, l3]);
    if magic > 1 || length < MIN_LENGTH {
        return Ok(None);
    }
    // The length counts from the checksum on, the checksum from the magic on.
    let start = u64::from(position) + PREFIX_BYTES as u64;
    let end = (start + u64::from(length) - 5).min(file.metadata()?.len());
    let mut crc = flate2::Crc::new();
    crc.update(&[magic]);
    let mut buffer = [0; 8192];
    for at in (start..end).step_by(buffer.len()) {
        let len = buffer.len().min((end - at) as usize);
        salvage::read_exact_at(&file, &mut buffer[..len], at)?;
        crc.update(&buffer[..len]);
    }
    Ok((crc.sum() == u32::from_be_bytes([c0, c1, c2, c3])).then_some(magic))
}
