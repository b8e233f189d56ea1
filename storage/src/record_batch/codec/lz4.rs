//! LZ4 frames as Kafka writes and reads them: version 1, independent blocks.

use std::io::{self, Read, Write};

use lz4_flex::frame::{BlockMode, BlockSize, FrameDecoder, FrameEncoder, FrameInfo};

use super::{CompressionCodec, Encoder};

const FRAME_MAGIC: [u8; 4] = 0x184D_2204u32.to_le_bytes();
const BLOCK_INDEPENDENCE_FLAG: u8 = 1 << 5;
const BLOCK_CHECKSUM_FLAG: u8 = 1 << 4;
const CONTENT_SIZE_FLAG: u8 = 1 << 3;
const CONTENT_CHECKSUM_FLAG: u8 = 1 << 2;
const DICTIONARY_FLAG: u8 = 1;
/// Magic, flags, block size and header checksum.
const MIN_HEADER_BYTES: usize = 7;
/// Set in the size of a block that is not compressed.
const UNCOMPRESSED_BIT: u32 = 1 << 31;
/// No block inflates to more than this many times its size: a byte of a length stands for 255.
const MAX_RATIO: usize = 255;

/// Inflates one payload. It also reads what [`check_frame`] refuses and earlier releases stored: a
/// frame without end mark, several frames, data after an empty block.
pub(super) struct FrameReader<'a> {
    decoder: FrameDecoder<&'a [u8]>,
    /// What follows the decoder's frame.
    rest: &'a [u8],
}

impl Read for FrameReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let unread = self.decoder.get_ref().len();
            let read = self.decoder.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            // The decoder also returns 0 for an empty block.
            if self.decoder.get_ref().len() < unread {
                continue;
            }
            if !self.rest.starts_with(&FRAME_MAGIC) {
                return Ok(0);
            }
            *self = frame_reader(self.rest)?;
        }
    }
}

/// What the sizes of a frame's blocks show.
struct Layout {
    size_bytes: usize,
    /// At most what the blocks inflate to.
    inflated_bytes: usize,
    has_data_after_empty_block: bool,
}

/// The size of blocks that the first frame declares.
pub(super) fn max_block_bytes(payload: &[u8]) -> usize {
    let descriptor = payload.get(FRAME_MAGIC.len() + 1).unwrap_or(&0);
    1 << (8 + 2 * (descriptor >> 4 & 7))
}

/// Walks the block headers of the first LZ4 frame, and returns the frame's size, a bound on its inflated size, and
/// whether data follows an empty block. `None` if the frame is truncated.
fn layout(payload: &[u8]) -> Option<Layout> {
    let flags = *payload.get(FRAME_MAGIC.len())?;
    let optional = |flag: u8, bytes: usize| if flags & flag == 0 { 0 } else { bytes };
    let header_bytes =
        MIN_HEADER_BYTES + optional(CONTENT_SIZE_FLAG, 8) + optional(DICTIONARY_FLAG, 4);
    let mut rest = payload.get(header_bytes..)?;
    let max_block_bytes = max_block_bytes(payload);
    // The decoder clears a buffer for the largest block, which is some four times as fast as filling it.
    let mut inflated_bytes: usize = max_block_bytes / 4;
    let (mut was_empty, mut has_data_after_empty_block) = (false, false);
    loop {
        let (size, block) = rest.split_first_chunk()?;
        let size = u32::from_le_bytes(*size);
        if size == 0 {
            let after = block.get(optional(CONTENT_CHECKSUM_FLAG, 4)..)?;
            return Some(Layout {
                size_bytes: payload.len() - after.len(),
                inflated_bytes,
                has_data_after_empty_block,
            });
        }
        // A compressed block of one byte is a token without literals.
        let is_empty = size == UNCOMPRESSED_BIT || size == 1;
        has_data_after_empty_block |= was_empty && !is_empty;
        was_empty = is_empty;
        let size = (size & !UNCOMPRESSED_BIT) as usize;
        inflated_bytes =
            inflated_bytes.saturating_add(size.saturating_mul(MAX_RATIO).min(max_block_bytes));
        rest = block.get(size + optional(BLOCK_CHECKSUM_FLAG, 4)..)?;
    }
}

/// An upper bound on the inflated size of a payload that passes [`check_frame`].
pub(super) fn size_bound(payload: &[u8]) -> usize {
    layout(payload).map_or(0, |frame| frame.inflated_bytes)
}

/// Checks that a payload is exactly one complete frame. The Java client fails without an end mark,
/// and stops reading at the first one or at an empty block.
pub(super) fn check_frame(payload: &[u8]) -> io::Result<()> {
    let reason = match layout(payload) {
        _ if !payload.starts_with(&FRAME_MAGIC) => "not an lz4 frame",
        None => "the frame is truncated",
        Some(frame) if frame.size_bytes < payload.len() => "extra bytes follow the frame",
        Some(frame) if frame.has_data_after_empty_block => "data follows an empty block",
        Some(_) => return Ok(()),
    };
    Err(io::Error::new(io::ErrorKind::InvalidData, reason))
}

/// A reader over a payload that must be a frame which every Kafka client can read: the Java client
/// knows neither legacy frames nor blocks that depend on each other.
pub(super) fn frame_reader(payload: &[u8]) -> io::Result<FrameReader<'_>> {
    let refuse = |reason| Err(io::Error::new(io::ErrorKind::InvalidData, reason));
    match payload {
        [] => refuse("the payload is empty"),
        _ if !payload.starts_with(&FRAME_MAGIC) => refuse("not an lz4 frame"),
        [_, _, _, _, flags, ..] if flags & BLOCK_INDEPENDENCE_FLAG == 0 => {
            refuse("blocks that depend on each other are not supported")
        }
        _ => {
            let size = layout(payload).map_or(payload.len(), |frame| frame.size_bytes);
            let (frame, rest) = payload.split_at(size);
            Ok(FrameReader {
                decoder: FrameDecoder::new(frame),
                rest,
            })
        }
    }
}

/// Writes one frame of blocks of 64 KiB, as the Java client does.
pub(super) fn encoder(level: Option<i32>) -> io::Result<Box<dyn Encoder>> {
    match level {
        Some(level) if level != CompressionCodec::LZ4_DEFAULT_LEVEL => high_encoder(level),
        _ => {
            let frame = FrameInfo::new()
                .block_size(BlockSize::Max64KB)
                .block_mode(BlockMode::Independent);
            Ok(Box::new(FrameEncoder::with_frame_info(frame, Vec::new())))
        }
    }
}

/// An encoder with LZ4's slower high-compression mode at `level`, which only the C library has.
fn high_encoder(level: i32) -> io::Result<Box<dyn Encoder>> {
    let level = level.clamp(
        *CompressionCodec::LZ4_LEVELS.start(),
        *CompressionCodec::LZ4_LEVELS.end(),
    );
    let encoder = lz4::EncoderBuilder::new()
        .level(level as u32)
        .block_size(lz4::BlockSize::Max64KB)
        .block_mode(lz4::BlockMode::Independent)
        .checksum(lz4::ContentChecksum::NoChecksum)
        .auto_flush(true)
        .build(Vec::new())?;
    Ok(Box::new(encoder))
}

impl Encoder for FrameEncoder<Vec<u8>> {
    fn push(&mut self, records: &[u8]) -> io::Result<usize> {
        self.write_all(records)?;
        Ok(self.get_ref().len())
    }

    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>> {
        self.finish().map_err(io::Error::other)
    }
}

impl Encoder for lz4::Encoder<Vec<u8>> {
    fn push(&mut self, records: &[u8]) -> io::Result<usize> {
        self.write_all(records)?;
        Ok(self.writer().len())
    }

    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>> {
        let (out, result) = self.finish();
        result.map(|()| out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compress(records: &[u8], level: Option<i32>) -> io::Result<Vec<u8>> {
        let mut encoder = encoder(level)?;
        encoder.push(records)?;
        encoder.into_payload()
    }

    fn frame(mode: BlockMode) -> Vec<u8> {
        let mut encoder =
            FrameEncoder::with_frame_info(FrameInfo::new().block_mode(mode), Vec::new());
        encoder.write_all(b"some records").unwrap();
        encoder.finish().unwrap()
    }

    #[test]
    fn linked_blocks_are_refused_as_the_java_client_does() {
        assert!(frame_reader(&frame(BlockMode::Linked)).is_err());
        let mut out = Vec::new();
        let independent = frame(BlockMode::Independent);
        frame_reader(&independent)
            .unwrap()
            .read_to_end(&mut out)
            .unwrap();
        assert_eq!(out, b"some records");
    }

    #[test]
    fn frames_with_size_and_checksums_are_read() {
        let info = FrameInfo::new()
            .block_mode(BlockMode::Independent)
            .content_size(Some(12))
            .content_checksum(true)
            .block_checksums(true);
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(b"some records").unwrap();
        let payload = encoder.finish().unwrap();
        for end in 0..=payload.len() {
            assert_eq!(check_frame(&payload[..end]).is_ok(), end == payload.len());
        }
        let mut out = Vec::new();
        frame_reader(&payload)
            .unwrap()
            .read_to_end(&mut out)
            .unwrap();
        assert_eq!(out, b"some records");
    }

    /// The format demands five literals at a block's end, but logs may hold blocks without them.
    #[test]
    fn a_block_that_ends_with_a_match_is_read_although_the_c_library_refuses_it() {
        let header = b"\x04\x22\x4d\x18\x60\x40\x82";
        // One literal, a match of eight bytes at distance 1, and no more literals.
        let block = b"\x05\0\0\0\x14a\x01\0\0";
        let payload = [&header[..], block, &[0; 4]].concat();
        let read = io::read_to_string(frame_reader(&payload).unwrap());
        assert_eq!(read.unwrap(), "a".repeat(9));
        assert!(io::read_to_string(lz4::Decoder::new(&payload[..]).unwrap()).is_err());
    }

    #[test]
    fn every_level_can_be_read_again() {
        let records = b"abcabcabd".repeat(20_000);
        for level in 1..=17 {
            let payload = compress(&records, Some(level)).unwrap();
            let mut out = Vec::new();
            frame_reader(&payload)
                .unwrap()
                .read_to_end(&mut out)
                .unwrap();
            assert_eq!(out, records, "level {level}");
        }
    }
}
