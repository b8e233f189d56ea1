//! ASN.1: reads DER and the indefinite lengths of BER, which some key stores have, and writes DER.

use std::borrow::Cow;

pub(crate) const BOOLEAN: u8 = 0x01;
pub(crate) const INTEGER: u8 = 0x02;
pub(crate) const BIT_STRING: u8 = 0x03;
pub(crate) const OCTET_STRING: u8 = 0x04;
pub(crate) const OID: u8 = 0x06;
pub(crate) const UTF8_STRING: u8 = 0x0c;
pub(crate) const UTC_TIME: u8 = 0x17;
pub(crate) const GENERALIZED_TIME: u8 = 0x18;
pub(crate) const BMP_STRING: u8 = 0x1e;
pub(crate) const SEQUENCE: u8 = 0x30;
pub(crate) const SET: u8 = 0x31;
/// `[0]`, constructed. Add the number for others.
pub(crate) const EXPLICIT: u8 = 0xa0;

const CONSTRUCTED: u8 = 0x20;
const MAX_DEPTH: u8 = 16;

/// The bytes are not the expected structure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Malformed;

/// One element.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Element<'a> {
    pub(crate) tag: u8,
    pub(crate) content: &'a [u8],
    /// With tag and length.
    pub(crate) whole: &'a [u8],
}

impl<'a> Element<'a> {
    /// The bytes of an octet string, which BER may cut into pieces.
    pub(crate) fn octets(self) -> Result<Cow<'a, [u8]>, Malformed> {
        if self.tag & CONSTRUCTED == 0 {
            return Ok(Cow::Borrowed(self.content));
        }
        let (mut pieces, mut bytes) = (Reader(self.content), Vec::new());
        while !pieces.is_empty() {
            bytes.extend_from_slice(pieces.take(OCTET_STRING)?);
        }
        Ok(Cow::Owned(bytes))
    }
}

/// The elements that are still to be read.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader<'a>(pub(crate) &'a [u8]);

impl<'a> Reader<'a> {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn any(&mut self) -> Result<Element<'a>, Malformed> {
        self.any_within(MAX_DEPTH)
    }

    fn any_within(&mut self, depth: u8) -> Result<Element<'a>, Malformed> {
        let &[tag, first, ref rest @ ..] = self.0 else {
            return Err(Malformed);
        };
        let split = |bytes: &'a [u8], at| bytes.split_at_checked(at).ok_or(Malformed);
        let (content, after) = match first {
            0..0x80 => split(rest, first.into())?,
            0x80 if tag & CONSTRUCTED != 0 && depth > 0 => {
                let mut inner = Reader(rest);
                while !inner.0.starts_with(&[0, 0]) {
                    inner.any_within(depth - 1)?;
                }
                (&rest[..rest.len() - inner.0.len()], &inner.0[2..])
            }
            0x81..=0x84 => {
                let (length, rest) = split(rest, usize::from(first & 0x7f))?;
                split(rest, length.iter().fold(0, |n, &b| n << 8 | usize::from(b)))?
            }
            _ => return Err(Malformed),
        };
        let whole = &self.0[..self.0.len() - after.len()];
        self.0 = after;
        Ok(Element {
            tag,
            content,
            whole,
        })
    }

    pub(crate) fn element(&mut self, tag: u8) -> Result<Element<'a>, Malformed> {
        Some(self.any()?)
            .filter(|it| it.tag == tag)
            .ok_or(Malformed)
    }

    /// The content of the next element, which must have `tag`.
    pub(crate) fn take(&mut self, tag: u8) -> Result<&'a [u8], Malformed> {
        Ok(self.element(tag)?.content)
    }

    /// The content of the next element if it has `tag`.
    pub(crate) fn optional(&mut self, tag: u8) -> Result<Option<&'a [u8]>, Malformed> {
        let is_there = self.0.first() == Some(&tag);
        is_there.then(|| self.take(tag)).transpose()
    }

    pub(crate) fn enter(&mut self, tag: u8) -> Result<Reader<'a>, Malformed> {
        self.take(tag).map(Reader)
    }

    pub(crate) fn sequence(&mut self) -> Result<Reader<'a>, Malformed> {
        self.enter(SEQUENCE)
    }

    /// A bit string of whole bytes.
    pub(crate) fn bits(&mut self) -> Result<&'a [u8], Malformed> {
        self.take(BIT_STRING)?.strip_prefix(&[0]).ok_or(Malformed)
    }

    /// A small integer that is not negative, if one is next.
    pub(crate) fn optional_number(&mut self) -> Result<Option<u32>, Malformed> {
        match self.optional(INTEGER)? {
            None => Ok(None),
            Some(bytes @ [0..0x80, ..]) if bytes.len() <= 4 => {
                Ok(Some(bytes.iter().fold(0, |n, &b| n << 8 | u32::from(b))))
            }
            Some(_) => Err(Malformed),
        }
    }
}

/// An element whose content is `parts`, one after the other.
pub(crate) fn encode(tag: u8, parts: &[&[u8]]) -> Vec<u8> {
    let content = parts.concat();
    let length = content.len().to_be_bytes();
    let length = &length[(content.len() | 1).leading_zeros() as usize / 8..];
    let mut bytes = vec![tag];
    if content.len() >= 0x80 {
        bytes.push(0x80 | length.len() as u8);
    }
    bytes.extend_from_slice(length);
    bytes.extend(content);
    bytes
}

pub(crate) fn sequence(parts: &[&[u8]]) -> Vec<u8> {
    encode(SEQUENCE, parts)
}

/// An object identifier in its dotted form.
pub(crate) fn dotted(oid: &[u8]) -> String {
    let (mut arcs, mut arc) = (Vec::new(), 0_u128);
    for byte in oid {
        arc = arc << 7 | u128::from(byte & 0x7f);
        if byte & 0x80 == 0 {
            if arcs.is_empty() {
                let top = (arc / 40).min(2);
                arcs.push(top.to_string());
                arc -= top * 40;
            }
            arcs.push(std::mem::take(&mut arc).to_string());
        }
    }
    arcs.join(".")
}

pub(crate) fn oid(oid: &[u8]) -> Vec<u8> {
    encode(OID, &[oid])
}

pub(crate) fn octet_string(bytes: &[u8]) -> Vec<u8> {
    encode(OCTET_STRING, &[bytes])
}
