//! Distinguished names as Java prints them by RFC 2253, since ACLs and `super.users` compare that text.

use x509_parser::asn1_rs::{Any, Class, FromDer, Tag, ToDer};
use x509_parser::x509::X509Name;

use crate::error::Malformed;

const COMMON_NAME: &[u8] = &[0x55, 4, 3];

const KEYWORDS: [(&[u8], &str); 9] = [
    (COMMON_NAME, "CN"),
    (&[0x55, 4, 6], "C"),
    (&[0x55, 4, 7], "L"),
    (&[0x55, 4, 8], "ST"),
    (&[0x55, 4, 9], "STREET"),
    (&[0x55, 4, 10], "O"),
    (&[0x55, 4, 11], "OU"),
    (b"\x09\x92\x26\x89\x93\xf2\x2c\x64\x01\x19", "DC"),
    (b"\x09\x92\x26\x89\x93\xf2\x2c\x64\x01\x01", "UID"),
];

/// A name that was read.
#[derive(Debug, Clone, Default)]
pub(crate) struct Name {
    /// The last part first: `CN=alice,OU=dev,O=acme`.
    pub(crate) text: String,
    /// The most specific CN.
    pub(crate) common_name: Option<String>,
}

pub(crate) fn read(name: &X509Name<'_>) -> Result<Name, Malformed> {
    // x509-parser silently ends a name at a part that it cannot read, and the rest could be another's name.
    let sets = children(&Any::from_der(name.as_raw())?.1)?;
    if sets.len() != name.iter().count() {
        return Err(Malformed);
    }
    let (mut parts, mut common_name) = (Vec::new(), None);
    for (part, set) in name.iter().zip(&sets) {
        let mut attributes = Vec::new();
        for attribute in part.iter() {
            let (oid, value) = (attribute.attr_type().as_bytes(), attribute.attr_value());
            if oid == COMMON_NAME {
                common_name = string(value);
            }
            attributes.push(attribute_text(oid, value)?);
        }
        if attributes.len() != children(set)?.len() {
            return Err(Malformed);
        }
        parts.push(attributes.join("+"));
    }
    parts.reverse();
    let text = parts.join(",");
    Ok(Name { text, common_name })
}

fn children<'a>(parent: &Any<'a>) -> Result<Vec<Any<'a>>, Malformed> {
    let (mut rest, mut children) = (parent.data, Vec::new());
    while !rest.is_empty() {
        let (after, child) = Any::from_der(rest)?;
        children.push(child);
        rest = after;
    }
    Ok(children)
}

fn attribute_text(oid: &[u8], value: &Any<'_>) -> Result<String, Malformed> {
    let keyword = KEYWORDS.iter().find(|it| it.0 == oid).map(|it| it.1);
    if let (Some(keyword), Some(text)) = (keyword, string(value)) {
        return Ok(format!("{keyword}={}", escape(&text)));
    }
    let whole = value.to_der_vec().map_err(|_| Malformed)?;
    let hex: String = whole.iter().map(|b| format!("{b:02x}")).collect();
    let kind = keyword.map_or_else(|| dotted(oid), str::to_owned);
    Ok(format!("{kind}=#{hex}"))
}

/// x509-parser's own text is wrong from 2.40 on.
fn dotted(oid: &[u8]) -> String {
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

fn string(value: &Any<'_>) -> Option<String> {
    if value.class() != Class::Universal || value.header.is_constructed() {
        return None;
    }
    match value.tag() {
        Tag::Utf8String | Tag::PrintableString | Tag::Ia5String | Tag::GeneralString => {
            String::from_utf8(value.data.to_vec()).ok()
        }
        Tag::TeletexString => Some(value.data.iter().map(|&b| char::from(b)).collect()),
        Tag::BmpString => {
            let (units, []) = value.data.as_chunks() else {
                return None;
            };
            let units = units.iter().map(|&unit| u16::from_be_bytes(unit));
            char::decode_utf16(units).map(Result::ok).collect()
        }
        _ => None,
    }
}

fn escape(text: &str) -> String {
    let blanks = [' ', '\r'];
    let inner =
        text.len() - text.trim_start_matches(blanks).len()..text.trim_end_matches(blanks).len();
    let mut escaped = String::new();
    for (at, c) in text.char_indices() {
        if c == '\0' {
            escaped.push_str("\\00");
            continue;
        }
        if ",=+<>#;\"\\".contains(c) || !inner.contains(&at) {
            escaped.push('\\');
        }
        escaped.push(c);
    }
    escaped
}

/// Text from a peer's certificate, cut and without control characters, for one line of a log.
pub(crate) fn for_log(text: &str) -> String {
    let printable = |c: char| if c.is_control() { '?' } else { c };
    text.chars().take(300).map(printable).collect()
}
