//! gzip, RFC 1952.

use std::io::{self, Read, Write};

use flate2::bufread::GzDecoder;
use flate2::write::GzEncoder;

use super::{CompressionCodec, Encoder};

const MEMBER_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// No deflate stream inflates to more than this many times its size: a copy of 258 bytes takes 2 bits.
const MAX_RATIO: usize = 1032;
/// This much is allowed whatever the last bytes say, which may be none of a member.
const UNDECLARED_BYTES: usize = 32 << 10;

/// Inflates all members of a payload. What follows the last and is no member is left out, as Java
/// does.
pub(super) struct GzipReader<'a> {
    member: GzDecoder<&'a [u8]>,
}

impl<'a> GzipReader<'a> {
    pub(super) fn new(payload: &'a [u8]) -> Self {
        Self {
            member: GzDecoder::new(payload),
        }
    }
}

impl Read for GzipReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.member.read(buffer)?;
            let rest = *self.member.get_ref();
            if read > 0 || buffer.is_empty() || !rest.starts_with(&MEMBER_MAGIC) {
                return Ok(read);
            }
            self.member = GzDecoder::new(rest);
        }
    }
}

/// An upper bound on the inflated size of `payload`: the size in its trailer, or the largest possible one if it may
/// have several members. The decoder itself compares the trailer only after all the work is done.
pub(super) fn size_bound(payload: &[u8]) -> usize {
    let most = payload.len().saturating_mul(MAX_RATIO);
    let (Some(size), [_, second @ ..], [_, _, third @ ..], [_, _, _, fourth @ ..]) =
        (payload.last_chunk(), payload, payload, payload)
    else {
        return most;
    };
    // Magic and method. Without an early exit the search is vectorised.
    let starts = second.iter().zip(third).zip(fourth);
    let may_have_more_members = starts.fold(false, |found, ((a, b), method)| {
        found | ((*a == MEMBER_MAGIC[0]) & (*b == MEMBER_MAGIC[1]) & (*method == 8))
    });
    if may_have_more_members {
        most
    } else {
        most.min(UNDECLARED_BYTES.max(u32::from_le_bytes(*size) as usize))
    }
}

/// An encoder that writes one gzip member.
pub(super) fn encoder(level: Option<i32>) -> Box<dyn Encoder> {
    let level = match level {
        Some(level) if CompressionCodec::GZIP_LEVELS.contains(&level) => {
            flate2::Compression::new(level as u32)
        }
        _ => flate2::Compression::default(),
    };
    Box::new(GzEncoder::new(Vec::new(), level))
}

impl Encoder for GzEncoder<Vec<u8>> {
    fn push(&mut self, records: &[u8]) -> io::Result<usize> {
        self.write_all(records)?;
        Ok(self.get_ref().len())
    }

    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>> {
        self.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress(records: &[u8], level: Option<i32>) -> io::Result<Vec<u8>> {
        let mut encoder = encoder(level);
        encoder.push(records)?;
        encoder.into_payload()
    }

    fn read_all(payload: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        GzipReader::new(payload).read_to_end(&mut out)?;
        Ok(out)
    }

    #[test]
    fn two_members_are_read_as_one() {
        let mut payload = compress(b"first ", None).unwrap();
        payload.extend(compress(b"second", None).unwrap());
        assert_eq!(read_all(&payload).unwrap(), b"first second");
    }

    #[test]
    fn bytes_after_the_last_member_are_left_out() {
        let mut payload = compress(b"records", None).unwrap();
        payload.extend_from_slice(b"xxxx");
        assert_eq!(read_all(&payload).unwrap(), b"records");
    }

    #[test]
    fn a_cut_or_damaged_member_is_an_error() {
        let payload = compress(b"records", None).unwrap();
        assert!(read_all(&payload[..payload.len() - 9]).is_err());
        assert!(read_all(&payload[..payload.len() - 1]).is_err());
        let mut damaged = payload;
        let at = damaged.len() - 8;
        damaged[at] ^= 1;
        assert!(read_all(&damaged).is_err());
    }
}
