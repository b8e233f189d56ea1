//! Distinguished names as Java prints them by RFC 2253, since ACLs and `super.users` compare that text.

use x509_parser::asn1_rs::{Any, Class, Tag, ToDer};

use crate::tls::der;
use crate::tls::error::Malformed;

const COMMON_NAME: &[u8] = &[0x55, 4, 3];
const MAIL_ADDRESS: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x01";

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

/// A name that was read. Two are equal if they differ only in case, blanks and the encoding of their strings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Name {
    pub(crate) der: Vec<u8>,
    /// The last part first: `CN=alice,OU=dev,O=acme`.
    pub(crate) text: String,
    /// The most specific CN.
    pub(crate) common_name: Option<String>,
    /// In lower case.
    pub(crate) mail_addresses: Vec<String>,
    /// The attributes of each part in the form that is compared, the first part first.
    parts: Vec<Vec<Attribute>>,
}

/// The type, and the value as text or else encoded.
type Attribute = (Vec<u8>, Result<String, Vec<u8>>);

impl Name {
    /// Whether it begins with the parts of `base`.
    pub(crate) fn is_within(&self, base: &Name) -> bool {
        self.parts.starts_with(&base.parts)
    }
}

impl PartialEq for Name {
    fn eq(&self, other: &Self) -> bool {
        self.parts == other.parts
    }
}

impl Eq for Name {}

pub(crate) fn read(bytes: &[u8]) -> Result<Name, Malformed> {
    let (mut name, mut texts) = (Name::default(), Vec::new());
    for set in der::sequence(bytes)? {
        let (mut compared, mut shown) = (Vec::new(), Vec::new());
        for attribute in der::children(&set)? {
            let [oid, value] = &der::children(&attribute)?[..] else {
                return Err(Malformed);
            };
            if [set.tag(), attribute.tag(), oid.tag()] != [Tag::Set, Tag::Sequence, Tag::Oid] {
                return Err(Malformed);
            }
            let text = string(value);
            match oid.data {
                COMMON_NAME => name.common_name.clone_from(&text),
                MAIL_ADDRESS => {
                    (name.mail_addresses).extend(text.as_deref().map(str::to_ascii_lowercase))
                }
                _ => {}
            }
            let comparable = text.as_deref().map(comparable);
            compared.push((
                oid.data.to_vec(),
                comparable.ok_or_else(|| value.data.to_vec()),
            ));
            shown.push(attribute_text(oid.data, value)?);
        }
        if compared.is_empty() {
            return Err(Malformed);
        }
        compared.sort();
        name.parts.push(compared);
        texts.push(shown.join("+"));
    }
    texts.reverse();
    (name.text, name.der) = (texts.join(","), bytes.to_vec());
    Ok(name)
}

/// As Java compares values. Anything finer would let `admın`, with a dotless i, past an excluded `admin`.
fn comparable(text: &str) -> String {
    use unicode_normalization::UnicodeNormalization as _;
    let words = text.trim_matches(|c| c <= ' ').split(' ');
    let words: Vec<_> = words.filter(|word| !word.is_empty()).collect();
    let folded = words.join(" ").to_uppercase().to_lowercase();
    folded.nfkd().collect()
}

fn attribute_text(oid: &[u8], value: &Any<'_>) -> Result<String, Malformed> {
    let keyword = KEYWORDS.iter().find(|it| it.0 == oid).map(|it| it.1);
    if let (Some(keyword), Some(text)) = (keyword, string(value)) {
        return Ok(format!("{keyword}={}", escape(&text)));
    }
    let whole = value.to_der_vec().map_err(|_| Malformed)?;
    let hex: String = whole.iter().map(|b| format!("{b:02x}")).collect();
    let kind = keyword.map_or_else(|| der::dotted(oid), str::to_owned);
    Ok(format!("{kind}=#{hex}"))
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
