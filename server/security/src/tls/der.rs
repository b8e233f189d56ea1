//! Walks DER element by element. x509-parser's own readers end a list in silence at an element that they cannot read,
//! which would drop a part of a name or a constraint.

use x509_parser::asn1_rs::{Any, Class, FromDer, Tag};

use crate::tls::error::Malformed;

/// The element that these bytes are.
pub(crate) fn element(bytes: &[u8]) -> Result<Any<'_>, Malformed> {
    match Any::from_der(bytes)? {
        ([], element) => Ok(element),
        _ => Err(Malformed),
    }
}

pub(crate) fn children<'a>(parent: &Any<'a>) -> Result<Vec<Any<'a>>, Malformed> {
    let (mut rest, mut children) = (parent.data, Vec::new());
    while !rest.is_empty() {
        let (after, child) = Any::from_der(rest)?;
        children.push(child);
        rest = after;
    }
    Ok(children)
}

/// The elements of the sequence that these bytes are.
pub(crate) fn sequence(bytes: &[u8]) -> Result<Vec<Any<'_>>, Malformed> {
    children(&element(bytes)?)
}

/// The number of a tag like `[1]`.
pub(crate) fn context_tag(element: &Any<'_>) -> Option<u32> {
    (element.class() == Class::ContextSpecific).then_some(element.tag().0)
}

/// A number that is not negative. One that is too large counts as the largest.
pub(crate) fn count(element: &Any<'_>) -> Result<usize, Malformed> {
    let add = |sum: usize, &byte: &u8| sum.saturating_mul(256).saturating_add(byte.into());
    match element.data {
        [0..0x80, ..] => Ok(element.data.iter().fold(0, add)),
        _ => Err(Malformed),
    }
}

pub(crate) fn oid(element: &Any<'_>) -> Result<String, Malformed> {
    let oid = (element.tag() == Tag::Oid).then(|| dotted(element.data));
    oid.ok_or(Malformed)
}

/// x509-parser's own text is wrong from 2.40 on.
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
