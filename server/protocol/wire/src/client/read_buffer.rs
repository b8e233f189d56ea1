//! Splits what a connection reads into responses, and decides how much memory it keeps between them.
//!
//! A busy follower gets one large response after another. A new buffer for each would cost page faults and a copy of
//! the response's beginning, so a buffer that has grown stays until a small response comes. An idle follower gets one
//! at the end of each long poll.

use bytes::{Buf, Bytes, BytesMut};

const LENGTH_BYTES: usize = 4;
/// The least space for what is read before a response's length is known.
const READ_BYTES: usize = 4 * 1024;
/// The space for a response up to this size is always kept.
const SMALL_RESPONSE_BYTES: usize = 64 * 1024;
/// The space for a response above this size is never kept.
const MAX_KEPT_RESPONSE_BYTES: usize = 2 * 1024 * 1024;

/// What has been read from a connection and not yet taken as a response.
#[derive(Default)]
pub(super) struct ReadBuffer {
    bytes: BytesMut,
    /// The size of the last response, with its length prefix.
    last_bytes: usize,
    /// The largest such size since the memory was last released.
    largest_bytes: usize,
}

impl ReadBuffer {
    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The buffer for the next read to append to. Space is made only now, when the last response has usually been
    /// dropped, so that its memory is used again.
    pub(super) fn for_reading(&mut self) -> &mut BytesMut {
        if self.bytes.len() < LENGTH_BYTES {
            // More than the last response took, so that one read gets the next and finds the socket empty.
            let expected = (self.last_bytes + READ_BYTES).min(SMALL_RESPONSE_BYTES);
            // Asking for more than is left goes back to the start of the memory, unless a response still uses it.
            let all = expected.max(self.bytes.capacity() + 1);
            if !self.bytes.try_reclaim(all) {
                self.bytes.reserve(expected);
            }
        }
        &mut self.bytes
    }

    /// Takes the next complete response, without its length prefix. For an incomplete one whose length is known,
    /// reserves the space.
    pub(super) fn next_frame(&mut self, max_bytes: usize) -> Result<Option<Bytes>, String> {
        let Some(prefix) = self.bytes.first_chunk::<LENGTH_BYTES>() else {
            return Ok(None);
        };
        let length = i32::from_be_bytes(*prefix);
        let frame_bytes = usize::try_from(length)
            .ok()
            .filter(|bytes| (LENGTH_BYTES..=max_bytes).contains(bytes))
            .ok_or_else(|| {
                format!("received a response of {length} bytes, but the limit is {max_bytes}")
            })?;
        let end = LENGTH_BYTES + frame_bytes;
        if self.bytes.len() < end {
            // Pages that are not written to cost nothing, so the space for the whole response is taken at once.
            self.bytes.reserve(end - self.bytes.len());
            return Ok(None);
        }
        self.last_bytes = end;
        self.largest_bytes = self.largest_bytes.max(end);
        self.bytes.advance(LENGTH_BYTES);
        let frame = self.bytes.split_to(frame_bytes).freeze();
        let is_oversized = end <= SMALL_RESPONSE_BYTES && self.largest_bytes > SMALL_RESPONSE_BYTES;
        if self.is_empty() && (is_oversized || self.largest_bytes > MAX_KEPT_RESPONSE_BYTES) {
            self.bytes = BytesMut::new();
            self.largest_bytes = 0;
        }
        if is_oversized {
            // A slice would keep the large buffer alive.
            return Ok(Some(Bytes::copy_from_slice(&frame)));
        }
        Ok(Some(frame))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Passes a response of `length` times `byte` through `buffer`. Returns it, and how many reads it took.
    fn receive(buffer: &mut ReadBuffer, byte: u8, length: usize) -> (Bytes, usize) {
        let sent = [(length as u32).to_be_bytes().to_vec(), vec![byte; length]].concat();
        let (mut unread, mut reads) = (&sent[..], 0);
        loop {
            let bytes = buffer.for_reading();
            let count = unread.len().min(bytes.capacity() - bytes.len());
            assert!(count > 0, "no space for a read");
            bytes.extend_from_slice(&unread[..count]);
            unread.advance(count);
            reads += 1;
            if let Some(frame) = buffer.next_frame(usize::MAX).unwrap() {
                assert!(frame == sent[LENGTH_BYTES..]);
                return (frame, reads);
            }
        }
    }

    #[test]
    fn large_responses_in_a_row_use_the_same_memory_and_one_read_each() {
        let mut buffer = ReadBuffer::default();
        let start = receive(&mut buffer, 1, 1 << 20).0.as_ptr();
        for length in [70_000, 1 << 20, 500_000, 900_000] {
            let (frame, reads) = receive(&mut buffer, 2, length);
            assert_eq!((frame.as_ptr(), reads), (start, 1));
        }
    }

    #[test]
    fn a_small_response_or_a_very_large_one_releases_the_memory() {
        for length in [100, MAX_KEPT_RESPONSE_BYTES] {
            let mut buffer = ReadBuffer::default();
            receive(&mut buffer, 1, 1 << 20);
            receive(&mut buffer, 2, length);
            assert!(buffer.for_reading().capacity() <= SMALL_RESPONSE_BYTES);
        }
    }

    #[test]
    fn a_response_that_is_still_held_stays_intact_and_a_small_one_does_not_share_its_memory() {
        let mut buffer = ReadBuffer::default();
        receive(&mut buffer, 1, 1 << 20);
        let (held, _) = receive(&mut buffer, 2, 100_000);
        let (_small, _) = receive(&mut buffer, 3, 100);
        assert!(held == vec![2; 100_000]);
        assert!(held.is_unique());
    }
}
