//! Words for findings, and the handling of text that a client chose.

use std::borrow::Cow;

use highwater_wire::Api;

/// What to do about a request that is too old.
pub const OLD_CLIENT_REMEDY: &str = "Upgrade the client library, or set the Kafka version in its configuration to 2.1 \
    or later (Sarama: Config.Version, kafka-python: api_version, librdkafka: api.version.request=true).";

/// Bytes that are kept of a name or a reason. Every legal topic name fits.
const MAX_BYTES: usize = 256;

/// `text`, with a bounded length.
pub fn clip(text: &str) -> String {
    if is_clipped(text) {
        format!("{}[...]", &text[..text.floor_char_boundary(MAX_BYTES)])
    } else {
        text.to_owned()
    }
}

/// Whether [`clip`] shortens `text`, or has done so.
pub fn is_clipped(text: &str) -> bool {
    text.len() > MAX_BYTES
}

/// Whether a terminal acts on the character, or it changes the direction or the line of the text behind it.
pub fn is_unprintable(character: char) -> bool {
    character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// `text` with the chosen characters written as `\u001b`, which is also valid inside a JSON string. Printable ASCII is
/// never escaped.
pub fn escaped(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    let (mut shown, mut copied) = (String::new(), 0);
    let mut at = printable_ascii_len(text);
    while let Some(character) = text[at..].chars().next() {
        let end = at + character.len_utf8();
        if is_escaped(character) {
            shown.push_str(&text[copied..at]);
            shown.push_str(&format!("\\u{:04x}", u32::from(character)));
            copied = end;
        }
        at = end + printable_ascii_len(&text[end..]);
    }
    match copied {
        0 => Cow::Borrowed(text),
        _ => Cow::Owned(shown + &text[copied..]),
    }
}

/// The number of leading bytes from the blank to `~`. Whole records pass through here, so it tests eight at a time.
fn printable_ascii_len(text: &str) -> usize {
    const ONES: u64 = u64::from_ne_bytes([1; 8]);
    let mut rest = text.as_bytes();
    while let Some((bytes, later)) = rest.split_first_chunk() {
        // Adding 1 sets the high bit of DEL, and subtracting a blank that of the other control characters.
        let word = u64::from_ne_bytes(*bytes);
        if (word | word.wrapping_add(ONES) | word.wrapping_sub(ONES * 0x20)) & (ONES * 0x80) != 0 {
            break;
        }
        rest = later;
    }
    while let [b' '..=b'~', later @ ..] = rest {
        rest = later;
    }
    text.len() - rest.len()
}

/// `text` with escapes for whatever could begin a line or steer a terminal.
pub fn printable(text: &str) -> Cow<'_, str> {
    escaped(text, is_unprintable)
}

/// A name in a sentence.
pub fn quoted(name: &str) -> String {
    format!("\"{}\"", printable(name).replace('"', "\\\""))
}

/// `text` as one word of a command that the user may paste into a shell.
pub fn shell_word(text: &str) -> String {
    let is_plain = |each: char| each.is_alphanumeric() || "._-:/@,=".contains(each);
    // zsh takes `=name` for the path of a program.
    if !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain) {
        text.to_owned()
    } else {
        format!("'{}'", text.replace('\'', r"'\''"))
    }
}

/// Such as `250 ms`, `9 s` or `12 min`.
pub fn duration(ms: u64) -> String {
    match ms {
        0..1000 => format!("{ms} ms"),
        1000..120_000 => format!("{} s", ms / 1000),
        120_000..7_200_000 => format!("{} min", ms / 60_000),
        _ => format!("{} h", ms / 3_600_000),
    }
}

/// Such as `1 record` or `3 records`.
pub fn counted(count: impl TryInto<u64>, noun: &str) -> String {
    match count.try_into().unwrap_or(0) {
        1 => format!("1 {noun}"),
        count => format!("{count} {noun}s"),
    }
}

/// `once`, or such as `3 times`.
pub fn times(count: u64) -> String {
    match count {
        1 => "once".to_owned(),
        _ => format!("{count} times"),
    }
}

pub fn api_name(api_key: i16) -> &'static str {
    Api::of(api_key).map_or("an unknown request", Api::name)
}

/// The one of `known` of which `name` is most likely a misspelling.
pub fn nearest<'a>(name: &str, known: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (name, most) = (name.to_ascii_lowercase(), (name.len() / 3).min(4));
    let alike = known.filter(|known| known.len().abs_diff(name.len()) <= most);
    let distance = |known: &str| strsim::osa_distance(&name, &known.to_ascii_lowercase());
    let (distance, nearest) = alike.map(|known| (distance(known), known)).min()?;
    (distance <= most).then_some(nearest)
}

/// Whether two names differ as by a slip of the hand, and not as those of a series, such as `sales-eu` and `sales-us`.
pub fn is_slip(name: &str, other: &str) -> bool {
    const MIN_LETTERS: usize = 5;
    if name == other || name.len().abs_diff(other.len()) > 1 {
        return false;
    }
    let lower = [name, other].map(str::to_ascii_lowercase);
    let [ours, theirs] = lower
        .each_ref()
        .map(|name| Vec::from_iter(name.split(['.', '_', '-'])));
    let differing = Vec::from_iter(ours.iter().zip(&theirs).filter(|(a, b)| a != b));
    match differing[..] {
        _ if !name
            .matches(char::is_numeric)
            .eq(other.matches(char::is_numeric)) =>
        {
            false
        }
        [(a, b)] if ours.len() == theirs.len() => {
            // Such as `topicA` and `topicB`.
            let is_lettered = a.chars().rev().skip(1).eq(b.chars().rev().skip(1));
            a.len().max(b.len()) >= MIN_LETTERS && !is_lettered && strsim::osa_distance(a, b) == 1
        }
        _ => ours.concat() == theirs.concat(),
    }
}

/// `host:port`, with an IPv6 address in brackets.
pub fn address(host: &str, port: impl std::fmt::Display) -> String {
    if host.contains(':') {
        format!("[{host}]:{port}")
    } else {
        format!("{host}:{port}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quoted_name_stays_on_its_line() {
        assert_eq!(quoted("é\"\n\u{1b}"), r#""é\"\u000a\u001b""#);
    }

    #[test]
    fn a_character_is_escaped_wherever_it_stands() {
        for character in ('\0'..='\u{ff}').chain(['\u{2028}', '€', '😀']) {
            for place in 0..20 {
                let between =
                    |it: &str| format!("{}{it}{}", " ".repeat(place), "~".repeat(19 - place));
                let text = between(&character.to_string());
                let expected = if is_unprintable(character) {
                    between(&format!("\\u{:04x}", u32::from(character)))
                } else {
                    text.clone()
                };
                assert_eq!(printable(&text.repeat(2)), expected.repeat(2));
            }
        }
    }

    #[test]
    fn a_word_is_quoted_only_if_a_shell_would_change_it() {
        for plain in ["a:1,b:2", "in=./büro.jsonl"] {
            assert_eq!(shell_word(plain), plain);
        }
        let words = ["", "=ls", "a b", "{a,b}", "it's"].map(shell_word);
        assert_eq!(words, ["''", "'=ls'", "'a b'", "'{a,b}'", r"'it'\''s'"]);
    }

    #[test]
    fn a_third_of_a_name_may_be_misspelt() {
        let meant = |name| nearest(name, ["a", "orders", "payment-events"].into_iter());
        assert_eq!(meant("odrers"), Some("orders"));
        assert_eq!(meant("payments_event"), Some("payment-events"));
        assert_eq!(meant("A"), Some("a"));
        assert_eq!(meant("b"), None);
        assert_eq!(meant("users"), None);
    }
}
