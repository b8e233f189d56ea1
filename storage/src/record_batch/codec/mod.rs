//! The codecs of a batch's records: none, gzip, snappy, lz4, zstd.

mod gate;
mod gzip;
mod lz4;
mod snappy;
mod zstd;

use std::io::{self, Read};
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};

pub use self::gate::{EXPENSIVE_COST, EXTREME_COST, decoder_memory, decoder_waits, limit_decoders};
pub(crate) use self::gate::{Lane, Turn};

use super::error::BatchError;

/// How a batch's records are compressed. The value is Kafka's codec id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
#[repr(u8)]
pub enum Compression {
    /// Uncompressed.
    #[default]
    None = 0,
    /// gzip, RFC 1952; more than one member is read.
    Gzip = 1,
    /// snappy; read raw and in xerial's framing, written in xerial's.
    Snappy = 2,
    /// LZ4 frames with independent blocks.
    Lz4 = 3,
    /// Zstandard (KIP-110).
    Zstd = 4,
}

impl Compression {
    /// The codec of an id.
    ///
    /// # Errors
    /// [`BatchError::UnknownCompression`] above 4.
    pub fn from_id(id: u8) -> Result<Self, BatchError> {
        match id {
            0 => Ok(Self::None),
            1 => Ok(Self::Gzip),
            2 => Ok(Self::Snappy),
            3 => Ok(Self::Lz4),
            4 => Ok(Self::Zstd),
            other => Err(BatchError::UnknownCompression(other)),
        }
    }

    /// Kafka's id, the lowest three bits of a batch's attributes.
    pub fn id(self) -> u8 {
        self as u8
    }

    /// Kafka's name, as in configurations.
    pub fn name(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }
}

impl FromStr for Compression {
    type Err = String;

    /// Kafka's names; `uncompressed` (the topic key's word) is `none` (the producer's).
    fn from_str(name: &str) -> Result<Self, Self::Err> {
        match name {
            "none" | "uncompressed" => Ok(Self::None),
            "gzip" => Ok(Self::Gzip),
            "snappy" => Ok(Self::Snappy),
            "lz4" => Ok(Self::Lz4),
            "zstd" => Ok(Self::Zstd),
            other => Err(format!(
                "{other} is not one of none, gzip, snappy, lz4, zstd"
            )),
        }
    }
}

/// A codec and how hard it tries (KIP-390), for writing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct CompressionCodec {
    pub compression: Compression,
    /// Its level; `None` is Kafka's default of the codec. Codecs without levels ignore it.
    pub level: Option<i32>,
}

impl CompressionCodec {
    /// Levels of `compression.gzip.level`; -1 is the default.
    pub(crate) const GZIP_LEVELS: std::ops::RangeInclusive<i32> = 1..=9;
    /// Levels of `compression.lz4.level`.
    pub(crate) const LZ4_LEVELS: std::ops::RangeInclusive<i32> = 1..=17;
    /// Kafka's default level of lz4, which stands for the fast compressor.
    pub(crate) const LZ4_DEFAULT_LEVEL: i32 = 9;
    /// Kafka's default level of zstd.
    pub(crate) const ZSTD_DEFAULT_LEVEL: i32 = 3;
}

impl From<Compression> for CompressionCodec {
    fn from(compression: Compression) -> Self {
        Self {
            compression,
            level: None,
        }
    }
}

/// The most that a decoder may have to remember of a produced payload, unless `max.message.bytes` is more. Only zstd from
/// level 20 on needs more, and only for a batch that is larger than this.
const MAX_WINDOW_BYTES: usize = 16 << 20;

/// How far a payload may inflate. Kafka has no such limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DecompressLimits {
    /// Most bytes that the records of one batch may take uncompressed.
    pub max_bytes: usize,
}

impl DecompressLimits {
    /// For the batches of a log: what the largest array of a Java consumer holds.
    pub(crate) const OF_A_LOG: Self = Self {
        max_bytes: i32::MAX as usize - 8,
    };
}

impl Default for DecompressLimits {
    /// 128 MiB, far above what a producer fits into a batch.
    fn default() -> Self {
        Self {
            max_bytes: 128 << 20,
        }
    }
}

static DECODER_STARTS: AtomicU64 = AtomicU64::new(0);

/// How many payloads this process has begun to decompress so far.
pub fn decoder_starts() -> u64 {
    DECODER_STARTS.load(Ordering::Relaxed)
}

/// Decompresses one payload as a stream, and fails once the output exceeds its limit.
pub(crate) struct Inflater<'a> {
    codec: Compression,
    stream: Stream<'a>,
    left_bytes: usize,
    limits: DecompressLimits,
    _turn: Option<Turn>,
}

enum Stream<'a> {
    Plain(&'a [u8]),
    Gzip(Box<gzip::GzipReader<'a>>),
    Snappy(snappy::SnappyReader<'a>),
    Lz4(Box<lz4::FrameReader<'a>>),
    Zstd(zstd::ZstdReader<'a>),
}

impl<'a> Inflater<'a> {
    /// A streaming decompressor for `payload`. One that needs much memory waits at the [`gate`], which limits that of
    /// all decompressors together, unless this thread has been admitted already.
    pub(crate) fn new(
        codec: Compression,
        payload: &'a [u8],
        limits: DecompressLimits,
    ) -> Result<Self, BatchError> {
        DECODER_STARTS.fetch_add(1, Ordering::Relaxed);
        let bytes = decoder_bytes(codec, payload);
        let turn = Turn::is_needed(bytes).then(|| {
            let is_slow = size_bound(codec, payload) > EXPENSIVE_COST;
            Turn::take(
                if is_slow { Lane::Slow } else { Lane::Expensive },
                bytes,
                true,
            )
        });
        let stream = match codec {
            Compression::None => Stream::Plain(payload),
            Compression::Gzip => Stream::Gzip(Box::new(gzip::GzipReader::new(payload))),
            Compression::Snappy => {
                Stream::Snappy(snappy::SnappyReader::new(payload, limits.max_bytes))
            }
            Compression::Lz4 => Stream::Lz4(Box::new(
                lz4::frame_reader(payload).map_err(|error| failure(codec, &error))?,
            )),
            Compression::Zstd => Stream::Zstd(zstd::ZstdReader::new(payload)),
        };
        Ok(Self {
            codec,
            stream,
            left_bytes: limits.max_bytes,
            limits,
            _turn: turn.flatten(),
        })
    }

    /// Decompresses into the start of `buffer`, and returns the number of bytes; 0 at the end.
    pub(crate) fn read(&mut self, buffer: &mut [u8]) -> Result<usize, BatchError> {
        let read = match &mut self.stream {
            Stream::Plain(reader) => reader.read(buffer),
            Stream::Gzip(reader) => reader.read(buffer),
            Stream::Snappy(reader) => reader.read(buffer),
            Stream::Lz4(reader) => reader.read(buffer),
            Stream::Zstd(reader) => reader.read(buffer),
        }
        .map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => self.beyond_limit(),
            _ => failure(self.codec, &error),
        })?;
        self.left_bytes = self
            .left_bytes
            .checked_sub(read)
            .ok_or_else(|| self.beyond_limit())?;
        Ok(read)
    }

    /// The error for a payload that inflates beyond the limit.
    fn beyond_limit(&self) -> BatchError {
        BatchError::InflatesBeyondLimit {
            max_bytes: self.limits.max_bytes,
        }
    }
}

/// Wraps an error of the codec's library.
fn failure(codec: Compression, error: &io::Error) -> BatchError {
    BatchError::Decompression {
        codec: codec.name(),
        reason: error.to_string(),
    }
}

/// An upper bound on the inflated size of a produced payload, from the sizes that it declares.
pub(super) fn size_bound(codec: Compression, payload: &[u8]) -> usize {
    match codec {
        Compression::None => payload.len(),
        Compression::Gzip => gzip::size_bound(payload),
        Compression::Snappy => snappy::size_bound(payload),
        Compression::Lz4 => lz4::size_bound(payload),
        Compression::Zstd => zstd::size_bound(payload),
    }
}

/// About the memory that inflating takes. Reads only the heads of frames and blocks.
pub(super) fn decoder_bytes(codec: Compression, payload: &[u8]) -> usize {
    match codec {
        Compression::None | Compression::Gzip => 0,
        // How far a block refers back shows only in a walk over all of it.
        Compression::Snappy => snappy::largest_block_bytes(payload),
        // It keeps a block both as it is stored and inflated.
        Compression::Lz4 => {
            let block_bytes = lz4::max_block_bytes(payload);
            block_bytes + block_bytes.min(payload.len())
        }
        // It touches no more of its window than it fills.
        Compression::Zstd => zstd::window_bytes(payload).map_or(MAX_WINDOW_BYTES, |bytes| {
            bytes.min(zstd::size_bound(payload))
        }),
    }
}

/// Checks the framing of a produced payload, since our decoders accept more than consumers do, and refuses one whose
/// window takes too much memory. Returns the output size at which inflating must stop, so that [`size_bound`] holds and
/// the window stays small.
pub(super) fn check_framing(
    codec: Compression,
    payload: &[u8],
    max_message_bytes: usize,
) -> Result<usize, BatchError> {
    let max_bytes = MAX_WINDOW_BYTES.max(max_message_bytes);
    let window_bytes = match codec {
        Compression::None => Ok(0),
        // Only gzip needs a limit: the other decoders enforce their declared sizes themselves.
        Compression::Gzip => return Ok(gzip::size_bound(payload)),
        Compression::Snappy => snappy::window_bytes(payload),
        Compression::Lz4 => lz4::check_frame(payload).map(|()| 0),
        Compression::Zstd => zstd::window_bytes(payload),
    };
    match window_bytes.map_err(|error| failure(codec, &error))? {
        bytes if bytes <= max_bytes => Ok(usize::MAX),
        // Its decoder touches no more of the window than it fills.
        _ if codec == Compression::Zstd => Ok(max_bytes),
        _ => Err(BatchError::InflatesBeyondLimit { max_bytes }),
    }
}

/// Inflates a whole payload, in memory that grows with what comes out, up to the cap.
pub(crate) fn decompress(
    codec: Compression,
    payload: &[u8],
    limits: DecompressLimits,
) -> Result<Vec<u8>, BatchError> {
    let mut inflater = Inflater::new(codec, payload, limits)?;
    let mut out = Vec::new();
    let mut chunk_bytes = (payload.len() * 2).clamp(4 << 10, 256 << 10);
    loop {
        let filled = out.len();
        out.resize(filled + chunk_bytes, 0);
        let read = inflater.read(&mut out[filled..])?;
        out.truncate(filled + read);
        if read == 0 {
            return Ok(out);
        }
        chunk_bytes = out.len().clamp(4 << 10, 1 << 20);
    }
}

/// A codec's way to write one payload into memory.
trait Encoder {
    /// Takes more records, and returns the size of the payload so far.
    fn push(&mut self, records: &[u8]) -> io::Result<usize>;
    /// Ends the stream, and returns the compressed payload.
    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>>;
}

impl Encoder for Vec<u8> {
    fn push(&mut self, records: &[u8]) -> io::Result<usize> {
        self.extend_from_slice(records);
        Ok(self.len())
    }

    fn into_payload(self: Box<Self>) -> io::Result<Vec<u8>> {
        Ok(*self)
    }
}

/// Compresses records piece by piece into one payload. Its errors are those of the codec's library; with memory at
/// hand none of them is expected.
pub(super) struct Deflater {
    codec: Compression,
    encoder: Box<dyn Encoder>,
}

impl Deflater {
    /// A streaming compressor for a batch's records, with the given codec and level.
    pub(super) fn new(
        CompressionCodec {
            compression: codec,
            level,
        }: CompressionCodec,
    ) -> Result<Self, BatchError> {
        let encoder: io::Result<Box<dyn Encoder>> = match codec {
            Compression::None => Ok(Box::new(Vec::new())),
            Compression::Gzip => Ok(gzip::encoder(level)),
            Compression::Snappy => Ok(snappy::encoder()),
            Compression::Lz4 => lz4::encoder(level),
            Compression::Zstd => zstd::encoder(level),
        };
        let encoder = encoder.map_err(|error| failure(codec, &error))?;
        Ok(Self { codec, encoder })
    }

    /// Takes more records, and returns the size of the payload so far.
    pub(super) fn write(&mut self, records: &[u8]) -> Result<usize, BatchError> {
        self.encoder
            .push(records)
            .map_err(|error| failure(self.codec, &error))
    }

    /// Ends the stream, and returns the compressed payload.
    pub(super) fn finish(self) -> Result<Vec<u8>, BatchError> {
        self.encoder
            .into_payload()
            .map_err(|error| failure(self.codec, &error))
    }
}

pub(crate) fn compress(codec: CompressionCodec, records: &[u8]) -> Result<Vec<u8>, BatchError> {
    if codec.compression == Compression::Zstd && codec.level.is_none() {
        return zstd::compress(records).map_err(|error| failure(codec.compression, &error));
    }
    let mut deflater = Deflater::new(codec)?;
    deflater.write(records)?;
    deflater.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const ALL: [Compression; 5] = [
        Compression::None,
        Compression::Gzip,
        Compression::Snappy,
        Compression::Lz4,
        Compression::Zstd,
    ];

    fn compressible() -> impl Strategy<Value = Vec<u8>> {
        (proptest::collection::vec(any::<u8>(), 0..200), 0usize..2000).prop_map(|(seed, times)| {
            let mut bytes = seed.repeat(times);
            bytes.truncate(200_000);
            bytes
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(64))]
        #[test]
        fn what_is_compressed_is_read_again(
            records in compressible(),
            codec in prop::sample::select(ALL.as_slice()),
        ) {
            let payload = compress(codec.into(), &records).unwrap();
            let limits = DecompressLimits { max_bytes: records.len() };
            prop_assert!(size_bound(codec, &payload) >= records.len());
            prop_assert_eq!(decompress(codec, &payload, limits).unwrap(), records);
        }

        #[test]
        fn a_payload_above_the_cap_is_refused(
            records in compressible(),
            codec in prop::sample::select(ALL.as_slice()),
        ) {
            prop_assume!(!records.is_empty());
            let payload = compress(codec.into(), &records).unwrap();
            let limits = DecompressLimits { max_bytes: records.len() - 1 };
            prop_assert_eq!(
                decompress(codec, &payload, limits),
                Err(BatchError::InflatesBeyondLimit { max_bytes: records.len() - 1 })
            );
        }

        #[test]
        fn arbitrary_payloads_neither_panic_nor_pass_the_cap(
            payload in proptest::collection::vec(any::<u8>(), 0..400),
            codec in prop::sample::select(ALL.as_slice()),
        ) {
            if let Ok(out) = decompress(codec, &payload, DecompressLimits { max_bytes: 10_000 }) {
                prop_assert!(out.len() <= 10_000);
            }
        }

        #[test]
        fn a_damaged_payload_does_not_panic(
            records in compressible(),
            codec in prop::sample::select(ALL.as_slice()),
            at in any::<prop::sample::Index>(),
            value in any::<u8>(),
        ) {
            let mut payload = compress(codec.into(), &records).unwrap();
            if !payload.is_empty() {
                let at = at.index(payload.len());
                payload[at] = value;
            }
            if let Ok(out) = decompress(codec, &payload, DecompressLimits { max_bytes: 1 << 20 }) {
                prop_assert!(out.len() <= 1 << 20);
            }
        }
    }

    #[test]
    fn levels_change_what_is_written() {
        let records: Vec<u8> = (0..60_000u32)
            .flat_map(|i| (i % 1000 * (i / 77)).to_be_bytes())
            .collect();
        let size = |compression, level| {
            compress(
                CompressionCodec {
                    compression,
                    level: Some(level),
                },
                &records,
            )
            .unwrap()
            .len()
        };
        assert!(size(Compression::Gzip, 9) < size(Compression::Gzip, 1));
        assert!(size(Compression::Lz4, 12) < size(Compression::Lz4, 9));
        assert!(size(Compression::Zstd, 19) < size(Compression::Zstd, 1));
    }
}
