//! Inflating one snappy block in parts, which the library cannot. librdkafka makes one block of a whole batch.

use std::io;

use super::invalid;

/// How much is inflated at a time.
const STEP_BYTES: usize = 128 << 10;

/// The rest of a block whose elements are known to be right.
pub(super) struct LongBlock<'a> {
    elements: &'a [u8],
    /// How far back its copies reach: less than 64 KiB with the usual encoders.
    pub(super) window_bytes: usize,
}

enum Element<'a> {
    Literal(&'a [u8]),
    Copy { distance: usize, length: usize },
}

impl<'a> LongBlock<'a> {
    /// Prepares a large snappy `block` for decompression in steps, and finds how far back its copies refer. Fails
    /// unless it is well-formed and inflates to exactly `inflated_bytes`, the size that it begins with.
    pub(super) fn new(block: &'a [u8], inflated_bytes: usize) -> io::Result<Self> {
        let size_bytes = block.iter().take_while(|byte| **byte >= 0x80).count() + 1;
        let elements = block.get(size_bytes..).unwrap_or_default();
        let (mut rest, mut position, mut window_bytes) = (elements, 0usize, 0);
        while !rest.is_empty() {
            position = position.saturating_add(match next_element(&mut rest)? {
                Element::Literal(bytes) => bytes.len(),
                Element::Copy { distance, length } if (1..=position).contains(&distance) => {
                    window_bytes = window_bytes.max(distance);
                    length
                }
                Element::Copy { .. } => {
                    return Err(invalid("a back-reference points outside its block"));
                }
            });
        }
        if position != inflated_bytes {
            return Err(invalid("block does not decompress to its declared size"));
        }
        Ok(Self {
            elements,
            window_bytes,
        })
    }

    /// Whether the whole snappy block has been decompressed.
    pub(super) fn is_done(&self) -> bool {
        self.elements.is_empty()
    }

    /// Decompresses the next part of the snappy block onto the end of `out`, and returns the index at which the new
    /// bytes begin. `out` must end with the earlier output; its front may be dropped, as far as no back-reference can
    /// reach it.
    pub(super) fn inflate_more(&mut self, out: &mut Vec<u8>) -> io::Result<usize> {
        // Not at each step, since the window is moved for it.
        if out.len() > self.window_bytes + self.window_bytes / 4 {
            out.drain(..out.len() - self.window_bytes);
        }
        let start = out.len();
        while !self.is_done() && out.len() < start + STEP_BYTES {
            match next_element(&mut self.elements)? {
                Element::Literal(bytes) => out.extend_from_slice(bytes),
                Element::Copy { distance, length } => {
                    // A copy may overlap what it writes.
                    let (from, end) = (out.len() - distance, out.len() + length);
                    while out.len() < end {
                        let count = (out.len() - from).min(end - out.len());
                        out.extend_from_within(from..from + count);
                    }
                }
            }
        }
        Ok(start)
    }
}

/// Takes the next literal or copy off `rest`, the unread part of a snappy block.
fn next_element<'a>(rest: &mut &'a [u8]) -> io::Result<Element<'a>> {
    let mut take = |count: usize| {
        let taken = rest.split_off(..count);
        taken.ok_or_else(|| invalid("block is truncated"))
    };
    let number = |digits: &[u8]| {
        let digits = digits.iter().rev();
        digits.fold(0, |number, digit| number << 8 | usize::from(*digit))
    };
    let tag = number(take(1)?);
    Ok(match (tag & 3, tag >> 2) {
        (0, short @ ..60) => Element::Literal(take(short + 1)?),
        (0, long) => {
            let length = number(take(long - 59)?).saturating_add(1);
            Element::Literal(take(length)?)
        }
        (1, bits) => Element::Copy {
            distance: bits >> 3 << 8 | number(take(1)?),
            length: 4 + (bits & 7),
        },
        (kind, length) => Element::Copy {
            distance: number(take(if kind == 2 { 2 } else { 4 })?),
            length: length + 1,
        },
    })
}
