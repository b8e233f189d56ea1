//! Snappy in both framings that are in the wild: one raw block, and xerial's chunks.

mod long_block;

use std::io::{self, Read};

use long_block::LongBlock;

use super::Encoder;

/// Start of xerial's stream.
const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
/// Magic, version and lowest compatible version.
const XERIAL_HEADER_BYTES: usize = 16;
/// Uncompressed size of the chunks that we write, the same as the Java client's.
const CHUNK_BYTES: usize = 32 << 10;
/// No snappy block inflates to more than this many times its size: a copy of 64 bytes takes 3.
const MAX_RATIO: usize = 22;
/// A block that inflates to more than this is not held whole.
const LONG_BLOCK_BYTES: usize = 2 << 20;

/// Inflates a payload chunk by chunk.
pub(super) struct SnappyReader<'a> {
    payload: &'a [u8],
    is_xerial: bool,
    max_bytes: usize,
    chunk: Vec<u8>,
    position: usize,
    /// The block that `chunk` is a part of.
    long_block: Option<LongBlock<'a>>,
}

impl<'a> SnappyReader<'a> {
    /// A reader that decompresses `payload`, in xerial's framing or as one raw snappy block. A block may inflate to
    /// `max_bytes` at most.
    pub(super) fn new(payload: &'a [u8], max_bytes: usize) -> Self {
        let is_xerial = payload.len() >= XERIAL_HEADER_BYTES && payload.starts_with(&XERIAL_MAGIC);
        Self {
            payload,
            is_xerial,
            max_bytes,
            chunk: Vec::new(),
            position: 0,
            long_block: None,
        }
    }

    /// Takes the next block's compressed bytes off the payload; `None` at the end.
    fn next_block(&mut self) -> io::Result<Option<&'a [u8]>> {
        if !self.is_xerial {
            let all = std::mem::take(&mut self.payload);
            return Ok((!all.is_empty()).then_some(all));
        }
        // A stream may be several streams one after the other, each with its header.
        while self.payload.starts_with(&XERIAL_MAGIC) {
            self.payload = self
                .payload
                .get(XERIAL_HEADER_BYTES..)
                .ok_or_else(|| invalid("stream header is truncated"))?;
        }
        if self.payload.is_empty() {
            return Ok(None);
        }
        let (length, rest) = self
            .payload
            .split_first_chunk::<4>()
            .ok_or_else(|| invalid("chunk length is truncated"))?;
        let length = usize::try_from(i32::from_be_bytes(*length))
            .map_err(|_| invalid("chunk length is negative"))?;
        let (block, rest) = rest
            .split_at_checked(length)
            .ok_or_else(|| invalid("chunk is longer than the payload"))?;
        self.payload = rest;
        Ok(Some(block))
    }
}

impl Read for SnappyReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.position == self.chunk.len() {
            if let Some(block) = self.long_block.as_mut().filter(|block| !block.is_done()) {
                self.position = block.inflate_more(&mut self.chunk)?;
                continue;
            }
            let Some(block) = self.next_block()? else {
                return Ok(0);
            };
            let inflated_bytes = snap::raw::decompress_len(block).map_err(io::Error::other)?;
            if inflated_bytes > block.len().saturating_mul(MAX_RATIO) {
                return Err(invalid("block claims more bytes than it can hold"));
            }
            if inflated_bytes > self.max_bytes {
                return Err(io::ErrorKind::FileTooLarge.into());
            }
            self.position = 0;
            if inflated_bytes > LONG_BLOCK_BYTES {
                self.chunk.clear();
                self.long_block = Some(LongBlock::new(block, inflated_bytes)?);
                continue;
            }
            self.chunk.resize(inflated_bytes, 0);
            snap::raw::Decoder::new()
                .decompress(block, &mut self.chunk)
                .map_err(io::Error::other)?;
        }
        let count = buffer.len().min(self.chunk.len() - self.position);
        buffer[..count].copy_from_slice(&self.chunk[self.position..self.position + count]);
        self.position += count;
        Ok(count)
    }
}

/// Shows each block with the size that it declares to `visit`.
fn for_each_block(
    payload: &[u8],
    mut visit: impl FnMut(&[u8], usize) -> io::Result<()>,
) -> io::Result<()> {
    let mut reader = SnappyReader::new(payload, 0);
    while let Some(block) = reader.next_block()? {
        visit(
            block,
            snap::raw::decompress_len(block).map_err(io::Error::other)?,
        )?;
    }
    Ok(())
}

/// The sum of the inflated sizes that the blocks declare, for a payload for which [`window_bytes`] succeeds.
pub(super) fn size_bound(payload: &[u8]) -> usize {
    let mut sum = 0usize;
    let added = for_each_block(payload, |_, inflated_bytes| {
        sum = sum.saturating_add(inflated_bytes);
        Ok(())
    });
    added.map_or(payload.len(), |()| sum)
}

/// The most that one block inflates to, as far as the payload can be read.
pub(super) fn largest_block_bytes(payload: &[u8]) -> usize {
    let mut largest = 0;
    // The error is ignored: inflating stops at the same fault, and reports it.
    let _ = for_each_block(payload, |_, inflated_bytes| {
        largest = largest.max(inflated_bytes);
        Ok(())
    });
    largest
}

/// The most output that the decoder of `payload` has to keep in memory. Fails if the framing or a long block is
/// invalid.
pub(super) fn window_bytes(payload: &[u8]) -> io::Result<usize> {
    let mut largest = LONG_BLOCK_BYTES;
    for_each_block(payload, |block, inflated_bytes| {
        if inflated_bytes > LONG_BLOCK_BYTES {
            largest = largest.max(LongBlock::new(block, inflated_bytes)?.window_bytes);
        }
        Ok(())
    })?;
    Ok(largest)
}

struct XerialEncoder {
    blocks: snap::raw::Encoder,
    out: Vec<u8>,
}

/// Writes xerial's framing: header with big-endian versions 1 and 1, then length and block.
pub(super) fn encoder() -> Box<dyn Encoder> {
    Box::new(XerialEncoder {
        blocks: snap::raw::Encoder::new(),
        out: [&XERIAL_MAGIC[..], &1u32.to_be_bytes(), &1u32.to_be_bytes()].concat(),
    })
}

impl Encoder for XerialEncoder {
    fn push(&mut self, records: &[u8]) -> io::Result<usize> {
        for chunk in records.chunks(CHUNK_BYTES) {
            let block = self.blocks.compress_vec(chunk).map_err(io::Error::other)?;
            self.out
                .extend_from_slice(&(block.len() as u32).to_be_bytes());
            self.out.extend_from_slice(&block);
        }
        Ok(self.out.len())
    }

    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>> {
        Ok(self.out)
    }
}

fn invalid(reason: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress(records: &[u8]) -> io::Result<Vec<u8>> {
        let mut encoder = encoder();
        encoder.push(records)?;
        encoder.into_payload()
    }

    fn read_all(payload: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        SnappyReader::new(payload, 1 << 20).read_to_end(&mut out)?;
        Ok(out)
    }

    #[test]
    fn a_raw_block_is_read() {
        let raw = snap::raw::Encoder::new()
            .compress_vec(b"hello hello hello")
            .unwrap();
        assert_eq!(read_all(&raw).unwrap(), b"hello hello hello");
    }

    #[test]
    fn the_header_we_write_is_big_endian_one_and_one() {
        let out = compress(b"x").unwrap();
        assert_eq!(out[..16], *b"\x82SNAPPY\0\0\0\0\x01\0\0\0\x01");
        assert_eq!(read_all(&out).unwrap(), b"x");
    }

    #[test]
    fn joined_streams_are_read_as_one() {
        let mut out = compress(b"one ").unwrap();
        out.extend(compress(b"two").unwrap());
        assert_eq!(read_all(&out).unwrap(), b"one two");
    }

    #[test]
    fn a_block_that_claims_gigabytes_is_refused_without_taking_them() {
        // Preamble of 4 GiB - 1, then one literal.
        let block = [0xff, 0xff, 0xff, 0xff, 0x0f, 0x00, b'a'];
        assert!(read_all(&block).is_err());
        let mut framed = compress(b"").unwrap();
        framed.extend_from_slice(&(block.len() as u32).to_be_bytes());
        framed.extend_from_slice(&block);
        assert!(read_all(&framed).is_err());
    }

    #[test]
    fn chunk_lengths_that_lie_are_errors() {
        let mut framed = compress(b"").unwrap();
        framed.extend_from_slice(&(-5i32).to_be_bytes());
        assert!(read_all(&framed).is_err());
        let mut framed = compress(b"abc").unwrap();
        framed.truncate(framed.len() - 1);
        assert!(read_all(&framed).is_err());
    }

    #[test]
    fn a_long_block_is_read_through_a_window() {
        let numbers = (0..6000u32).flat_map(|i| (i * i % 977).to_be_bytes());
        let records = [Vec::from_iter(numbers), vec![7; 999]].concat().repeat(100);
        let block = snap::raw::Encoder::new().compress_vec(&records).unwrap();
        let (mut reader, mut out) = (SnappyReader::new(&block, usize::MAX), Vec::new());
        reader.read_to_end(&mut out).unwrap();
        assert!(out == records && records.len() > LONG_BLOCK_BYTES);
        assert!(reader.chunk.capacity() < 1 << 20);
        assert!(window_bytes(&block[..block.len() - 1]).is_err());
    }
}
