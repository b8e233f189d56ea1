//! The output template of `consume -f`, in kcat's syntax.

use std::io::{self, Write};
use std::iter::{Peekable, from_fn};
use std::str::{self, FromStr};

use bytes::Bytes;
use highwater_cluster_client::consumer::Received;
use highwater_contents::json_lines::Part;

#[derive(Debug, Clone)]
pub(super) struct Template(Vec<Token>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Token {
    Byte(u8),
    Content(Part),
    Size(Part),
    BinaryValueSize,
    Headers,
    Topic,
    Partition,
    Offset,
    Timestamp,
}

impl FromStr for Template {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (mut bytes, mut tokens) = (text.bytes().peekable(), Vec::new());
        while let Some(byte) = bytes.next() {
            tokens.push(match byte {
                b'%' => placeholder(bytes.next())
                    .ok_or("after %, expected one of s k h t p o T S K R %")?,
                b'\\' => Token::Byte(
                    escape(&mut bytes).ok_or(r"after \x, expected a hexadecimal number")?,
                ),
                _ => Token::Byte(byte),
            });
        }
        // The -f of `produce` names a file.
        if !text.contains(['%', '\\']) {
            return Err(r"expected a template such as '%k: %s\n'");
        }
        Ok(Template(tokens))
    }
}

fn placeholder(letter: Option<u8>) -> Option<Token> {
    Some(match letter? {
        b's' => Token::Content(Part::Value),
        b'k' => Token::Content(Part::Key),
        b'S' => Token::Size(Part::Value),
        b'K' => Token::Size(Part::Key),
        b'R' => Token::BinaryValueSize,
        b'h' => Token::Headers,
        b't' => Token::Topic,
        b'p' => Token::Partition,
        b'o' => Token::Offset,
        b'T' => Token::Timestamp,
        b'%' => Token::Byte(b'%'),
        _ => return None,
    })
}

/// The byte that a backslash and what follows it stand for. As in kcat, a number is written as in C, and any other
/// character stands for itself.
fn escape(bytes: &mut Peekable<str::Bytes<'_>>) -> Option<u8> {
    if bytes.next_if_eq(&b'0').is_some() {
        return match bytes.next_if(|it| matches!(it, b'x' | b'X')) {
            Some(_) => number(bytes, 16, 2),
            None => number(bytes, 8, usize::MAX).or(Some(0)),
        };
    }
    if let Some(decimal) = number(bytes, 10, usize::MAX) {
        return Some(decimal);
    }
    Some(match bytes.next_if(|it| *it != b'%') {
        None => b'\\',
        Some(b'n') => b'\n',
        Some(b'r') => b'\r',
        Some(b't') => b'\t',
        Some(b'x') => number(bytes, 16, 2)?,
        Some(other) => other,
    })
}

/// The low byte of a number of up to `most` digits, or `None` if no digit follows.
fn number(bytes: &mut Peekable<str::Bytes<'_>>, radix: u8, most: usize) -> Option<u8> {
    let digit = |byte: u8| char::from(byte).to_digit(radix.into());
    let digits = from_fn(|| bytes.next_if(|it| digit(*it).is_some()).and_then(digit));
    let digits = digits.take(most).map(|it| it as u8);
    digits.reduce(|sum, it| sum.wrapping_mul(radix).wrapping_add(it))
}

impl Template {
    pub(super) fn prints(&self, part: Part) -> bool {
        self.0.contains(&Token::Content(part))
    }

    pub(super) fn write(&self, received: &Received, out: &mut dyn Write) -> io::Result<()> {
        let record = &received.fetched.record;
        let data = |part: Part| [&record.key, &record.value][part as usize].as_ref();
        let size = |part| data(part).map_or(-1, |it: &Bytes| it.len() as i32);
        for token in &self.0 {
            match *token {
                Token::Byte(byte) => out.write_all(&[byte])?,
                Token::Content(part) => out.write_all(data(part).map_or(&[], |it| it))?,
                Token::Size(part) => write!(out, "{}", size(part))?,
                Token::BinaryValueSize => out.write_all(&size(Part::Value).to_be_bytes())?,
                Token::Topic => write!(out, "{}", received.partition.topic)?,
                Token::Partition => write!(out, "{}", received.partition.partition)?,
                Token::Offset => write!(out, "{}", record.offset)?,
                Token::Timestamp => write!(out, "{}", record.timestamp)?,
                Token::Headers => {
                    let pairs = (record.headers.iter()).map(|it| {
                        [&it.key[..], it.value.as_deref().unwrap_or(b"NULL")].join(&b'=')
                    });
                    out.write_all(&Vec::from_iter(pairs).join(&b','))?;
                }
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_those_of_kcat() {
        for (text, expected) in [
            (r#"\n\Partition\"\\"#, &b"\nPartition\"\\"[..]),
            (r"\033[1m\27\0x1b\x1b\xa", b"\x1b[1m\x1b\x1b\x1b\n"),
            (r"\x41BC\0\08", b"ABC\0\x008"),
            (r"\%%\", br"\%\"),
        ] {
            let expected = Vec::from_iter(expected.iter().copied().map(Token::Byte));
            assert_eq!(text.parse::<Template>().unwrap().0, expected, "{text}");
        }
        assert!(r"\xZ".parse::<Template>().is_err());
    }
}
