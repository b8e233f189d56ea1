//! Distinguished names as Java prints them by RFC 2253, since ACLs and `super.users` compare that text.

use crate::der::{self, Element, Malformed, Reader};

pub(crate) const COMMON_NAME: &[u8] = &[0x55, 4, 3];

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

/// Reads the content of a `Name`.
pub(crate) fn parse(content: &[u8]) -> Result<Name, Malformed> {
    let (mut sets, mut parts, mut common_name) = (Reader(content), Vec::new(), None);
    while !sets.is_empty() {
        let (mut set, mut attributes) = (sets.enter(der::SET)?, Vec::new());
        while !set.is_empty() {
            let mut attribute = set.sequence()?;
            let (oid, value) = (attribute.take(der::OID)?, attribute.any()?);
            if oid == COMMON_NAME {
                common_name = string(value);
            }
            attributes.push(attribute_text(oid, value));
        }
        parts.push(attributes.join("+"));
    }
    parts.reverse();
    let text = parts.join(",");
    Ok(Name { text, common_name })
}

fn attribute_text(oid: &[u8], value: Element<'_>) -> String {
    let keyword = KEYWORDS.iter().find(|it| it.0 == oid).map(|it| it.1);
    if let (Some(keyword), Some(text)) = (keyword, string(value)) {
        return format!("{keyword}={}", escape(&text));
    }
    let hex: String = value.whole.iter().map(|b| format!("{b:02x}")).collect();
    let kind = keyword.map_or_else(|| der::dotted(oid), str::to_owned);
    format!("{kind}=#{hex}")
}

fn string(value: Element<'_>) -> Option<String> {
    const PRINTABLE: u8 = 0x13;
    const TELETEX: u8 = 0x14;
    const IA5: u8 = 0x16;
    const GENERAL: u8 = 0x1b;
    match value.tag {
        der::UTF8_STRING | PRINTABLE | IA5 | GENERAL => {
            String::from_utf8(value.content.to_vec()).ok()
        }
        TELETEX => Some(value.content.iter().map(|&b| char::from(b)).collect()),
        der::BMP_STRING => {
            let (units, []) = value.content.as_chunks() else {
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
