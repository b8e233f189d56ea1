//! Frames: a four-byte length, then that many bytes. The length is checked before anything is done with it, and memory
//! is taken for what has arrived, not for what is claimed.

use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::ApiKey;
use tokio::io::{AsyncRead, AsyncReadExt};

const LENGTH_BYTES: usize = 4;
const MIN_BUFFER_BYTES: usize = 4 * 1024;
/// Reads of frames smaller than this are batched: one read takes as many frames as the buffer holds.
pub(crate) const MAX_BATCH_BYTES: usize = 64 * 1024;
/// What is read past the end of a large frame: enough for a small frame or the header of the next large one. Unless
/// the read was wide, it is the most that has to be moved when the buffer is used again.
pub(crate) const READ_AHEAD_BYTES: usize = 4 * 1024;
/// A read that completes a large Produce may take about this much, if more frames of its size fit. They then share one
/// write to the log and one to the socket, and are still in the processor's cache when they are checked.
const WIDE_READ_BYTES: usize = 256 * 1024;
/// A frame up to this size gets its whole buffer at once (untouched pages cost nothing); the buffer of a larger one
/// grows as its bytes arrive.
const MAX_PREALLOCATED_BYTES: usize = 1024 * 1024;
/// Frames up to this size that carry no records are copied out of the read buffer, so that a parked request keeps only
/// its own bytes alive.
const MAX_COPIED_BYTES: usize = 16 * 1024;
/// After so many reads in a row that filled little of the buffer, the next buffer is half as large.
const SMALL_READS_TO_SHRINK: u8 = 32;
/// The api key of the one request whose bytes are worth sharing with the read buffer.
const PRODUCE: [u8; 2] = (ApiKey::Produce as i16).to_be_bytes();

/// The length prefix is negative, zero or above the limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("frame length {length} is not within 1 and {max_bytes}")]
pub(crate) struct InvalidFrameLength {
    /// The length as received.
    pub(crate) length: i32,
    /// `socket.request.max.bytes`.
    pub(crate) max_bytes: usize,
}

impl InvalidFrameLength {
    /// Whether these bytes begin a TLS handshake.
    pub(crate) fn is_tls(self) -> bool {
        matches!(self.length.to_be_bytes(), [0x16, 0x03, ..])
    }

    /// The kind of client that is likely to send these bytes in place of a length.
    pub(crate) fn likely_client(self) -> Option<&'static str> {
        match &self.length.to_be_bytes() {
            _ if self.is_tls() => Some("a TLS client on a listener without TLS"),
            b"GET " | b"POST" | b"HEAD" | b"PUT " | b"OPTI" | b"PRI " => Some("an HTTP client"),
            _ => None,
        }
    }
}

/// What a buffer may have space for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum BufferSize {
    /// Little more than what has arrived.
    Arrived,
    /// The frame in front.
    OneFrame,
    /// Also the frames behind it, which a [wide](WIDE_READ_BYTES) read brings.
    SeveralFrames,
}

/// Splits a byte stream into frames. It holds no memory between frames.
#[derive(Debug)]
pub(crate) struct FrameReader {
    buffer: BytesMut,
    max_frame_bytes: usize,
    /// The size that the next buffer is made with; follows what the connection sends.
    buffer_bytes: usize,
    /// Reads in a row that filled little of the buffer.
    small_reads: u8,
    /// The size of the memory that `buffer` is a part of, or more.
    allocated_bytes: usize,
    /// What the frame that was taken last keeps alive besides its own bytes.
    pinned_bytes: usize,
    /// Whether the last read was large and took all that it could, so that more has probably arrived.
    was_read_full: bool,
    room: BufferSize,
}

impl FrameReader {
    pub(crate) fn new(max_frame_bytes: usize) -> Self {
        FrameReader {
            buffer: BytesMut::new(),
            max_frame_bytes,
            buffer_bytes: MIN_BUFFER_BYTES,
            small_reads: 0,
            allocated_bytes: 0,
            pinned_bytes: 0,
            was_read_full: false,
            room: BufferSize::OneFrame,
        }
    }

    /// The length, with its prefix, of the frame at the front of the buffer; `None` while the prefix is incomplete.
    fn front_frame_bytes(&self) -> Result<Option<usize>, InvalidFrameLength> {
        let Some(prefix) = self.buffer.first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let length = i32::from_be_bytes(*prefix);
        match usize::try_from(length) {
            Ok(bytes) if bytes > 0 && bytes <= self.max_frame_bytes => {
                Ok(Some(LENGTH_BYTES + bytes))
            }
            _ => Err(InvalidFrameLength {
                length,
                max_bytes: self.max_frame_bytes,
            }),
        }
    }

    /// The next complete frame that has arrived, without its length prefix.
    pub(crate) fn next_frame(&mut self) -> Result<Option<Bytes>, InvalidFrameLength> {
        let Some(end) = self.front_frame_bytes()? else {
            return Ok(None);
        };
        if self.buffer.len() < end {
            return Ok(None);
        }
        let body = &self.buffer[LENGTH_BYTES..end];
        // Only behind a frame of several megabytes.
        let is_dwarfed = self.allocated_bytes > 2 * (body.len() + MAX_PREALLOCATED_BYTES);
        if is_dwarfed || body.len() <= MAX_COPIED_BYTES && !body.starts_with(&PRODUCE) {
            self.pinned_bytes = 0;
            let frame = Bytes::copy_from_slice(body);
            self.buffer.advance(end);
            return Ok(Some(frame));
        }
        self.pinned_bytes = self.allocated_bytes.saturating_sub(end);
        self.buffer.advance(LENGTH_BYTES);
        Ok(Some(self.buffer.split_to(end - LENGTH_BYTES).freeze()))
    }

    /// What the frame that was taken last keeps alive besides its own bytes: the rest of the buffer that it lies in.
    pub(crate) fn pinned_bytes(&self) -> usize {
        self.pinned_bytes
    }

    /// Whether a complete frame, or the error in its place, is there to be taken.
    pub(crate) fn has_frame(&self) -> bool {
        match self.front_frame_bytes() {
            Ok(Some(end)) => self.buffer.len() >= end,
            Ok(None) => false,
            Err(_) => true,
        }
    }

    /// How many complete frames in front, up to `most`, are light Produce requests of one version.
    pub(crate) fn produces_in_front(&self, most: usize, is_light: impl Fn(&[u8]) -> bool) -> usize {
        let (mut rest, mut count) = (&self.buffer[..], 0);
        let Some(key_and_version) = self.front().get(..4).filter(|it| it.starts_with(&PRODUCE))
        else {
            return 0;
        };
        while count < most
            && let Some((length, after)) = rest.split_first_chunk::<LENGTH_BYTES>()
            && let length = u32::from_be_bytes(*length) as usize
            && length <= self.max_frame_bytes
            && let Some((frame, after)) = after.split_at_checked(length)
            && frame.starts_with(key_and_version)
            // The caller has weighed the first.
            && (count == 0 || is_light(frame))
        {
            (rest, count) = (after, count + 1);
        }
        count
    }

    /// The api keys of the frames that have begun to arrive, in order.
    pub(crate) fn api_keys(&self) -> impl Iterator<Item = i16> {
        let mut rest = &self.buffer[..];
        std::iter::from_fn(move || {
            let (length, frame) = rest.split_first_chunk::<LENGTH_BYTES>()?;
            let length = u32::from_be_bytes(*length) as usize;
            rest = frame.get(length..).unwrap_or_default();
            frame.first_chunk().copied().map(i16::from_be_bytes)
        })
    }

    /// What has arrived of the frame in front, without its length prefix.
    pub(crate) fn front(&self) -> &[u8] {
        match self.front_frame_bytes() {
            Ok(Some(end)) => &self.buffer[LENGTH_BYTES..end.min(self.buffer.len())],
            _ => &[],
        }
    }

    /// Takes frames of up to `max_frame_bytes` from now on.
    pub(crate) fn set_limit(&mut self, max_frame_bytes: usize) {
        self.max_frame_bytes = max_frame_bytes;
    }

    /// Sets how much buffer space later reads may take.
    pub(crate) fn set_room(&mut self, room: BufferSize) {
        self.room = room;
    }

    /// The length of the frame in front with its prefix; 0 while that is not known.
    pub(crate) fn front_bytes(&self) -> usize {
        self.front_frame_bytes().ok().flatten().unwrap_or(0)
    }

    /// How much has arrived and is not taken yet.
    pub(crate) fn held_bytes(&self) -> usize {
        self.buffer.len()
    }

    /// The api key behind the length in front, whether or not that is valid.
    pub(crate) fn claimed_api_key(&self) -> i16 {
        crate::login::api_key(self.buffer.get(LENGTH_BYTES..).unwrap_or_default())
    }

    /// Whether so little is held that another read may go ahead of its handling.
    pub(crate) fn may_read_ahead(&self) -> bool {
        self.buffer.len() < READ_AHEAD_BYTES
    }

    /// Whether nothing of an incomplete frame is held.
    pub(crate) fn is_empty(&self) -> bool {
        self.buffer.is_empty()
    }

    /// Releases the buffer when it holds nothing, so that a connection costs none while it waits.
    pub(crate) fn release(&mut self) {
        if self.buffer.is_empty() && self.allocated_bytes > 0 {
            (self.buffer, self.allocated_bytes) = (BytesMut::new(), 0);
        }
    }

    /// Moves what is held out of a buffer that is far too large for it, as is the rest behind a large frame, and returns
    /// the size of the buffer.
    pub(crate) fn shrink(&mut self, room: BufferSize) -> usize {
        self.release();
        let (needed, slack) = match room {
            BufferSize::Arrived => (self.buffer.len(), 0),
            _ => (self.buffer.len().max(self.front_bytes()), MAX_BATCH_BYTES),
        };
        if self.allocated_bytes > 2 * needed + slack {
            let mut smaller = BytesMut::with_capacity(needed);
            smaller.extend_from_slice(&self.buffer);
            (self.buffer, self.allocated_bytes) = (smaller, needed);
        }
        self.allocated_bytes
    }

    /// Makes space for the next read and says how much of it may be filled.
    fn reserve_capacity(&mut self) -> usize {
        let held = self.buffer.len();
        let spare = self.buffer.capacity() - held;
        let frame_bytes = match self.front_frame_bytes() {
            Ok(Some(end)) if end > held => end,
            _ => 0,
        };
        if frame_bytes <= MAX_BATCH_BYTES / 2 {
            let least = frame_bytes.saturating_sub(held).max(self.buffer_bytes / 2);
            if spare < least {
                self.buffer.reserve(least.max(self.buffer_bytes));
            }
            return self.buffer.capacity() - held;
        }
        let is_wide = self.room == BufferSize::SeveralFrames
            && self.was_read_full
            && frame_bytes < WIDE_READ_BYTES * 2 / 3
            && self.front().starts_with(&PRODUCE);
        // Whole frames, if the next are like this one: what is left of a frame has to be moved.
        let frames = if is_wide {
            (WIDE_READ_BYTES + frame_bytes / 2) / frame_bytes
        } else {
            1
        };
        let whole = frames * frame_bytes + READ_AHEAD_BYTES;
        let earned = match self.room {
            BufferSize::Arrived => held + (held / 4).max(4 * READ_AHEAD_BYTES),
            _ => MAX_PREALLOCATED_BYTES.max(held.saturating_mul(2)),
        };
        if spare < READ_AHEAD_BYTES.min(whole - held) || (whole <= earned && spare < whole - held) {
            // `reserve` would double a buffer that is to grow by less.
            if self.room == BufferSize::Arrived {
                let mut grown = Vec::from(std::mem::take(&mut self.buffer));
                grown.reserve_exact(whole.min(earned) - held);
                self.allocated_bytes = grown.capacity();
                self.buffer = Bytes::from(grown).into();
            }
            self.buffer.reserve(whole.min(earned) - held);
        }
        self.buffer_bytes = self.buffer_bytes.max(whole.min(MAX_PREALLOCATED_BYTES));
        whole - held
    }

    /// Learns from a read of `read` bytes where `capacity` was offered: the next buffer follows the connection's habit.
    fn note_read(&mut self, read: usize, capacity: usize) {
        if read == capacity {
            self.small_reads = 0;
            if self.buffer_bytes < MAX_BATCH_BYTES {
                self.buffer_bytes = (self.buffer_bytes * 4).min(MAX_BATCH_BYTES);
            }
        } else if read < self.buffer_bytes / 4 {
            self.small_reads += 1;
            if self.small_reads == SMALL_READS_TO_SHRINK {
                self.small_reads = 0;
                self.buffer_bytes = (self.buffer_bytes / 2).max(MIN_BUFFER_BYTES);
            }
        } else {
            self.small_reads = 0;
        }
    }

    /// Reads what has arrived, once, up to `most` bytes. `Ready(Ok(0))` is the end of the stream.
    pub(crate) fn poll_read_from<R: AsyncRead + Unpin>(
        &mut self,
        reader: &mut R,
        most: usize,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let capacity = self.reserve_capacity();
        self.allocated_bytes = self.allocated_bytes.max(self.buffer.capacity());
        let capacity = capacity.min(self.buffer.capacity() - self.buffer.len());
        let mut limited = (&mut self.buffer).limit(capacity.min(most));
        let reading: Pin<&mut _> = pin!(reader.read_buf(&mut limited));
        let read = reading.poll(cx)?;
        if let Poll::Ready(read) = read {
            self.was_read_full = read == capacity.min(most) && read >= MAX_BATCH_BYTES / 2;
            self.note_read(read, capacity);
        }
        read.map(Ok)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use futures_util::task::noop_waker_ref;
    use proptest::prelude::*;
    use tokio::io::ReadBuf;

    use super::*;

    /// Returns its bytes in pieces of given sizes, then ends.
    struct Pieces {
        bytes: Vec<u8>,
        sizes: VecDeque<usize>,
        position: usize,
    }

    impl AsyncRead for Pieces {
        fn poll_read(
            mut self: Pin<&mut Self>,
            _: &mut Context<'_>,
            buf: &mut ReadBuf<'_>,
        ) -> Poll<io::Result<()>> {
            let size = self.sizes.pop_front().unwrap_or(usize::MAX);
            let left = self.bytes.len() - self.position;
            let size = size.min(left).min(buf.remaining());
            buf.put_slice(&self.bytes[self.position..self.position + size]);
            self.position += size;
            Poll::Ready(Ok(()))
        }
    }

    fn stream_of(frames: &[Vec<u8>]) -> Vec<u8> {
        let mut stream = Vec::new();
        for frame in frames {
            stream.extend_from_slice(&(frame.len() as i32).to_be_bytes());
            stream.extend_from_slice(frame);
        }
        stream
    }

    /// Reads to the end of the stream and returns all frames.
    fn read_all(
        frames: &mut FrameReader,
        mut pieces: Pieces,
    ) -> Result<Vec<Bytes>, InvalidFrameLength> {
        let mut cx = Context::from_waker(noop_waker_ref());
        let mut all = Vec::new();
        loop {
            while let Some(frame) = frames.next_frame()? {
                all.push(frame);
            }
            frames.release();
            match frames.poll_read_from(&mut pieces, usize::MAX, &mut cx) {
                Poll::Ready(Ok(0)) => return Ok(all),
                Poll::Ready(Ok(_)) => {}
                other => panic!("a reader in memory is always ready: {other:?}"),
            }
        }
    }

    fn pieces(bytes: Vec<u8>, sizes: impl IntoIterator<Item = usize>) -> Pieces {
        Pieces {
            bytes,
            sizes: sizes.into_iter().collect(),
            position: 0,
        }
    }

    proptest! {
        #[test]
        fn frames_come_out_whole_and_in_order_however_the_stream_is_cut(
            lengths in prop::collection::vec(prop_oneof![1_usize..200, 1_usize..100_000], 1..12),
            produce in any::<bool>(),
            sizes in prop::collection::vec(prop_oneof![1_usize..20, 1_usize..100_000], 0..60),
            kept in any::<bool>(),
            wide in any::<bool>(),
        ) {
            let frames: Vec<Vec<u8>> = lengths
                .iter()
                .enumerate()
                .map(|(i, length)| {
                    let mut frame = vec![i as u8 + 1; *length];
                    if produce && frame.len() >= 2 {
                        frame[..2].copy_from_slice(&PRODUCE);
                    }
                    frame
                })
                .collect();
            let mut reader = FrameReader::new(1 << 20);
            reader.set_room(if wide { BufferSize::SeveralFrames } else { BufferSize::Arrived });
            let mut read = read_all(&mut reader, pieces(stream_of(&frames), sizes)).unwrap();
            if !kept {
                read.iter_mut().for_each(|frame| *frame = Bytes::copy_from_slice(frame));
            }
            prop_assert_eq!(&read, &frames);
            prop_assert!(reader.is_empty());
        }

        #[test]
        fn arbitrary_bytes_never_take_more_memory_than_a_first_buffer_beyond_what_arrived(
            bytes in prop::collection::vec(any::<u8>(), 0..300),
        ) {
            let arrived = bytes.len();
            let mut reader = FrameReader::new(100 << 20);
            // Either result is fine; the memory is what counts.
            let _ = read_all(&mut reader, pieces(bytes, [7, 1, 50]));
            prop_assert!(reader.buffer.capacity() <= arrived + MAX_PREALLOCATED_BYTES + READ_AHEAD_BYTES);
        }
    }

    #[test]
    fn a_length_that_is_zero_negative_or_too_large_is_refused_before_a_buffer_is_taken() {
        for (length, legal) in [
            (0, false),
            (-1, false),
            (i32::MIN, false),
            (i32::MAX, false),
            (1001, false),
            (1000, true),
        ] {
            let mut reader = FrameReader::new(1000);
            let mut bytes = length.to_be_bytes().to_vec();
            bytes.extend_from_slice(b"GET / HTTP/1.1");
            let read = read_all(&mut reader, pieces(bytes, []));
            assert_eq!(read.is_ok(), legal, "length {length}");
            assert!(reader.buffer.capacity() <= 2 * MIN_BUFFER_BYTES);
        }
    }

    #[test]
    fn a_large_claim_takes_memory_only_as_its_bytes_arrive() {
        let mut reader = FrameReader::new(100 << 20);
        let mut bytes = (99_i32 << 20).to_be_bytes().to_vec();
        bytes.resize(3 << 20, 1);
        assert_eq!(
            read_all(&mut reader, pieces(bytes, [])).unwrap(),
            Vec::<Bytes>::new()
        );
        assert!(
            reader.buffer.capacity() <= 8 << 20,
            "capacity {}",
            reader.buffer.capacity()
        );
    }

    #[test]
    fn records_are_slices_of_the_read_buffer_and_small_other_frames_are_not() {
        let mut produce = vec![7; 1000];
        produce[..2].copy_from_slice(&PRODUCE);
        let fetch = vec![1; 1000];
        let mut reader = FrameReader::new(1 << 20);
        reader
            .buffer
            .extend_from_slice(&stream_of(&[produce, fetch]));
        let buffer = reader.buffer.as_ptr_range();
        let produce = reader.next_frame().unwrap().unwrap();
        let fetch = reader.next_frame().unwrap().unwrap();
        assert!(buffer.contains(&produce.as_ptr()));
        assert!(!buffer.contains(&fetch.as_ptr()));
    }

    #[test]
    fn a_large_frame_is_moved_at_most_once() {
        let frames: Vec<Vec<u8>> = (0..4).map(|_| vec![0; 200_000]).collect();
        let mut reader = FrameReader::new(1 << 20);
        let mut cx = Context::from_waker(noop_waker_ref());
        let mut pieces = pieces(stream_of(&frames), []);
        let mut starts = Vec::new();
        while let Poll::Ready(Ok(1..)) = reader.poll_read_from(&mut pieces, usize::MAX, &mut cx) {
            let start = reader.buffer.as_ptr() as usize;
            while reader.next_frame().unwrap().is_some() {}
            assert!(
                reader.buffer.len() <= MAX_BATCH_BYTES,
                "held {}",
                reader.buffer.len()
            );
            starts.push(start);
        }
        // The first buffer is small; from then on one buffer serves every frame.
        starts.dedup();
        assert!(starts.len() <= 3, "buffers at {starts:x?}");
    }

    /// How many frames each read completes, of eight that have `frame`'s bytes and arrive in pieces of `piece_bytes`.
    fn frames_by_read(frame: Vec<u8>, piece_bytes: usize, may_read_wide: bool) -> Vec<usize> {
        let mut reader = FrameReader::new(1 << 20);
        reader.set_room(if may_read_wide {
            BufferSize::SeveralFrames
        } else {
            BufferSize::OneFrame
        });
        let mut cx = Context::from_waker(noop_waker_ref());
        let mut pieces = pieces(stream_of(&vec![frame.clone(); 8]), vec![piece_bytes; 1000]);
        let mut counts = Vec::new();
        while let Poll::Ready(Ok(1..)) = reader.poll_read_from(&mut pieces, usize::MAX, &mut cx) {
            assert!(piece_bytes > 10_000 || reader.allocated_bytes < WIDE_READ_BYTES);
            let frames = std::iter::from_fn(|| reader.next_frame().unwrap());
            counts.push(frames.inspect(|read| assert!(*read == frame)).count());
        }
        counts.retain(|count| *count > 0);
        counts
    }

    #[test]
    fn large_produces_that_have_arrived_share_a_read_where_that_is_allowed() {
        let (produce, other) = (vec![0; 66_000], vec![1; 66_000]);
        assert_eq!(frames_by_read(produce.clone(), usize::MAX, true), [1, 4, 3]);
        assert_eq!(frames_by_read(produce.clone(), usize::MAX, false), [1; 8]);
        assert_eq!(frames_by_read(other, usize::MAX, true), [1; 8]);
        // A slow client gets no wide buffer.
        assert_eq!(frames_by_read(produce, 9000, true), [1; 8]);
    }

    #[test]
    fn a_byte_behind_a_large_frame_does_not_keep_its_buffer() {
        let mut reader = FrameReader::new(100 << 20);
        let mut bytes = stream_of(&[vec![1; 3 << 20]]);
        bytes.push(0);
        let frames = read_all(&mut reader, pieces(bytes, [])).unwrap();
        assert_eq!(reader.shrink(BufferSize::OneFrame), 1);
        assert!(frames[0].is_unique());
    }

    #[test]
    fn a_small_produce_behind_a_large_frame_does_not_keep_its_buffer() {
        let mut reader = FrameReader::new(100 << 20);
        let bytes = stream_of(&[vec![1; 3 << 20], vec![0; 1000]]);
        let frames = read_all(&mut reader, pieces(bytes, [])).unwrap();
        assert!(frames[0].is_unique());
        assert_eq!((frames[1].len(), reader.pinned_bytes()), (1000, 0));
    }

    #[test]
    fn with_little_room_a_buffer_follows_what_has_arrived() {
        for arrived in [10, 100_000, 700_000] {
            let mut reader = FrameReader::new(100 << 20);
            reader.set_room(BufferSize::Arrived);
            let mut bytes = stream_of(&[vec![1; 1 << 20]]);
            bytes.truncate(arrived);
            read_all(&mut reader, pieces(bytes, [])).unwrap();
            let most = arrived + arrived / 4 + 4 * READ_AHEAD_BYTES;
            assert!((arrived..=most).contains(&reader.shrink(BufferSize::Arrived)));
        }
    }

    #[test]
    fn an_empty_reader_releases_its_buffer() {
        let mut reader = FrameReader::new(1 << 20);
        read_all(&mut reader, pieces(stream_of(&[vec![1; 50_000]]), [])).unwrap();
        reader.release();
        assert_eq!(reader.buffer.capacity(), 0);
    }
}
