//! Zstandard (KIP-110).

use std::cell::Cell;
use std::io::{self, Read, Write};

use zstd::stream::write;
use zstd::zstd_safe::zstd_sys::ZSTD_ErrorCode;
use zstd::zstd_safe::{self, CCtx, CParameter, DCtx, InBuffer, OutBuffer, ResetDirective};

use super::{CompressionCodec, Encoder, MAX_WINDOW_BYTES};

const FRAME_MAGIC: u32 = 0xFD2F_B528;
/// The magic of a skippable frame, whose last four bits may have any value.
const SKIPPABLE_MAGIC: u32 = 0x184D_2A50;
/// In the first byte after the magic: the window is the whole content, and has no byte of its own.
const SINGLE_SEGMENT_FLAG: u8 = 1 << 5;
const CHECKSUM_FLAG: u8 = 1 << 2;
/// Where in a frame the size of its window is.
const WINDOW_POSITION: usize = 5;
/// Decoders refuse larger windows.
const LARGEST_WINDOW_BYTES: u64 = 1 << 27;
const MAX_BLOCK_BYTES: usize = 128 << 10;
/// Above this level an encoder's own tables take 40 to 800 MB.
const LAST_SMALL_LEVEL: i32 = 9;

/// A context larger than this is not kept for the next payload: its window may be as large as a
/// frame claims.
const MAX_IDLE_CONTEXT_BYTES: usize = 3 << 20;

thread_local! {
    /// A context takes longer to make than a small payload to inflate.
    static IDLE_CONTEXT: Cell<Option<DCtx<'static>>> = const { Cell::new(None) };
    /// The same holds for compressing.
    static IDLE_COMPRESSOR: Cell<Option<CCtx<'static>>> = const { Cell::new(None) };
}

/// What the headers of a frame and of its blocks show (RFC 8878).
#[derive(Default)]
struct Frame {
    size_bytes: usize,
    /// At most what the blocks inflate to.
    inflated_bytes: usize,
    /// What the decoder has to allocate.
    window_bytes: u64,
    /// The frame declares more than [`MAX_WINDOW_BYTES`] and is too short to use them, as the highest levels do if they
    /// are not told the size. The decoder is shown that smaller window.
    is_window_lowered: bool,
}

impl Frame {
    /// Parses the headers of the first zstd frame of `payload` for its size, its window and a bound on its inflated
    /// size. `None` if no frame begins there, or it is cut off.
    fn of(payload: &[u8]) -> Option<Self> {
        let number = |at: usize, bytes: usize| {
            let digits = payload.get(at..)?.get(..bytes)?.iter().rev();
            Some(digits.fold(0, |number, digit| number << 8 | u64::from(*digit)))
        };
        let mut frame = Self::default();
        match number(0, 4)? as u32 {
            FRAME_MAGIC => {}
            magic if magic & !15 == SKIPPABLE_MAGIC => {
                frame.size_bytes = (number(4, 4)? as usize).saturating_add(8);
                return (frame.size_bytes <= payload.len()).then_some(frame);
            }
            _ => return None,
        }
        let flags = *payload.get(4)?;
        let has_window = flags & SINGLE_SEGMENT_FLAG == 0;
        let size_at =
            WINDOW_POSITION + usize::from(has_window) + [0, 1, 2, 4][usize::from(flags & 3)];
        let size_bytes = [usize::from(!has_window), 2, 4, 8][usize::from(flags >> 6)];
        frame.window_bytes = match (has_window, number(WINDOW_POSITION, 1)?) {
            (true, window) => (8 + (window & 7)) << (7 + (window >> 3)),
            (false, _) => number(size_at, size_bytes)?,
        };
        let mut at = size_at + size_bytes;
        loop {
            let block = number(at, 3)? as usize;
            let (stored, inflated) = match (block >> 1 & 3, block >> 3) {
                (0, raw) => (raw, raw),
                (1, run) => (1, run),
                (_, compressed) => (compressed, MAX_BLOCK_BYTES),
            };
            at += 3 + stored;
            frame.inflated_bytes = frame.inflated_bytes.saturating_add(inflated);
            if block & 1 == 1 {
                break;
            }
        }
        frame.size_bytes = at + if flags & CHECKSUM_FLAG == 0 { 0 } else { 4 };
        if has_window
            && frame.inflated_bytes <= MAX_WINDOW_BYTES
            && (MAX_WINDOW_BYTES as u64 + 1..=LARGEST_WINDOW_BYTES).contains(&frame.window_bytes)
        {
            (frame.window_bytes, frame.is_window_lowered) = (MAX_WINDOW_BYTES as u64, true);
        }
        (frame.size_bytes <= payload.len()).then_some(frame)
    }
}

/// The frames of a payload. The first invalid one gives `None`, and ends the iteration.
fn frames(mut payload: &[u8]) -> impl Iterator<Item = Option<Frame>> {
    std::iter::from_fn(move || {
        let frame = (!payload.is_empty()).then(|| Frame::of(payload))?;
        payload = frame
            .as_ref()
            .map_or(&[], |frame| &payload[frame.size_bytes..]);
        Some(frame)
    })
}

/// An upper bound on the inflated size of a payload for which [`window_bytes`] succeeds.
pub(super) fn size_bound(payload: &[u8]) -> usize {
    frames(payload)
        .flatten()
        .fold(0, |sum, frame| sum.saturating_add(frame.inflated_bytes))
}

/// The largest window that inflating needs.
pub(super) fn window_bytes(payload: &[u8]) -> io::Result<usize> {
    let largest =
        frames(payload).try_fold(0, |largest, frame| Some(frame?.window_bytes.max(largest)));
    let largest = largest.ok_or_else(|| io::Error::other("not a whole zstd frame"))?;
    Ok(usize::try_from(largest).unwrap_or(usize::MAX))
}

/// Inflates all frames of a payload.
pub(super) struct ZstdReader<'a> {
    /// `None` once it has been given back.
    context: Option<DCtx<'static>>,
    payload: &'a [u8],
    position: usize,
    is_in_frame: bool,
}

impl<'a> ZstdReader<'a> {
    /// A reader that decompresses the zstd frames of `payload`. It reuses this thread's idle context, if there is one.
    pub(super) fn new(payload: &'a [u8]) -> Self {
        let context = IDLE_CONTEXT.take().or_else(DCtx::try_create);
        Self {
            context,
            payload,
            position: 0,
            is_in_frame: false,
        }
    }
}

impl Read for ZstdReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(context) = &mut self.context else {
            return Err(io::ErrorKind::OutOfMemory.into());
        };
        loop {
            if self.position == self.payload.len() && !self.is_in_frame {
                return Ok(0);
            }
            let mut rest = &self.payload[self.position..];
            let mut lowered = [(MAX_WINDOW_BYTES.ilog2() as u8 - 10) << 3; WINDOW_POSITION + 1];
            if !self.is_in_frame && Frame::of(rest).is_some_and(|frame| frame.is_window_lowered) {
                lowered[..WINDOW_POSITION].copy_from_slice(&rest[..WINDOW_POSITION]);
                rest = &lowered;
            }
            let mut input = InBuffer::around(rest);
            let mut output = OutBuffer::around(&mut *buffer);
            let wanted = context
                .decompress_stream(&mut output, &mut input)
                .map_err(error_of)?;
            let (read, written) = (input.pos(), output.pos());
            self.position += read;
            self.is_in_frame = wanted != 0;
            if written > 0 || buffer.is_empty() {
                return Ok(written);
            }
            if read == 0 && self.is_in_frame {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
    }
}

/// Converts an error code of the zstd library. A failed allocation becomes `OutOfMemory`, so that it is not taken for
/// damage.
fn error_of(code: zstd_safe::ErrorCode) -> io::Error {
    if code.wrapping_neg() == ZSTD_ErrorCode::ZSTD_error_memory_allocation as usize {
        io::ErrorKind::OutOfMemory.into()
    } else {
        io::Error::other(zstd_safe::get_error_name(code))
    }
}

impl Drop for ZstdReader<'_> {
    fn drop(&mut self) {
        if let Some(mut context) = self.context.take()
            && context.sizeof() <= MAX_IDLE_CONTEXT_BYTES
            && context.reset(ResetDirective::SessionOnly).is_ok()
        {
            IDLE_CONTEXT.set(Some(context));
        }
    }
}

/// Writes one frame at the default level, with this thread's idle context if there is one. The library knows the size
/// here, and clears only tables that fit it.
pub(super) fn compress(records: &[u8]) -> io::Result<Vec<u8>> {
    let context = IDLE_COMPRESSOR.take().or_else(CCtx::try_create);
    let mut context = context.ok_or(io::ErrorKind::OutOfMemory)?;
    let mut payload = Vec::with_capacity(zstd_safe::compress_bound(records.len()));
    context
        .compress(&mut payload, records, CompressionCodec::ZSTD_DEFAULT_LEVEL)
        .map_err(error_of)?;
    if context.sizeof() <= MAX_IDLE_CONTEXT_BYTES {
        IDLE_COMPRESSOR.set(Some(context));
    }
    payload.shrink_to_fit();
    Ok(payload)
}

/// Writes one frame.
pub(super) fn encoder(level: Option<i32>) -> io::Result<Box<dyn Encoder>> {
    let level = level.unwrap_or(CompressionCodec::ZSTD_DEFAULT_LEVEL);
    let mut encoder = write::Encoder::new(Vec::new(), level)?;
    if level > LAST_SMALL_LEVEL {
        // 20 MB in all, and enough for a batch of a few megabytes.
        for size in [
            CParameter::WindowLog(22),
            CParameter::HashLog(21),
            CParameter::ChainLog(21),
        ] {
            encoder.set_parameter(size)?;
        }
    }
    Ok(Box::new(encoder))
}

impl Encoder for write::Encoder<'static, Vec<u8>> {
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
        let mut encoder = encoder(level)?;
        encoder.push(records)?;
        encoder.into_payload()
    }

    fn read_all(payload: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        ZstdReader::new(payload).read_to_end(&mut out)?;
        Ok(out)
    }

    #[test]
    fn frames_with_and_without_a_size_are_read_one_after_the_other() {
        let mut payload = compress(b"streamed ", None).unwrap();
        payload.extend(zstd::bulk::compress(b"in one go", 3).unwrap());
        assert_eq!(read_all(&payload).unwrap(), b"streamed in one go");
    }

    #[test]
    fn a_failed_payload_leaves_nothing_behind_for_the_next() {
        let payload = compress(&b"records".repeat(1000), None).unwrap();
        for cut in 1..payload.len() {
            assert!(read_all(&payload[..cut]).is_err(), "cut at {cut}");
            assert_eq!(read_all(&payload).unwrap().len(), 7000);
        }
        assert_eq!(read_all(&[]).unwrap(), b"");
    }
}
