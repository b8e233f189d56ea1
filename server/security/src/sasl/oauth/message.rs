//! The client's message: `n,[a=name],^Aauth=Bearer TOKEN^A[key=value^A]^A`.

use crate::sasl::gs2;

/// Ends each pair and the message. Alone, it acknowledges the server's refusal.
pub(super) const SEPARATOR: char = '\x01';

/// The authorization id, if there is one, and the token. Extensions mean nothing to the built-in validators.
pub(super) fn read(message: &[u8]) -> Option<(Option<String>, &str)> {
    let (identity, rest) = gs2::split_header(str::from_utf8(message).ok()?)?;
    let pairs = rest.strip_prefix(SEPARATOR)?.strip_suffix("\x01\x01")?;
    let mut auth = None;
    for pair in pairs.split(SEPARATOR) {
        match pair.split_once('=')? {
            ("auth", value) => auth = Some(value),
            (key, value) if is_extension(key, value) => {}
            _ => return None,
        }
    }
    let (scheme, token) = auth?.split_once(' ')?;
    let token = token.trim_start_matches(' ');
    (scheme.eq_ignore_ascii_case("bearer") && is_token(token)).then_some((identity, token))
}

pub(super) fn write(token: &str, extensions: &[(String, String)]) -> Vec<u8> {
    let mut message = format!("n,,{SEPARATOR}auth=Bearer {token}{SEPARATOR}");
    for (key, value) in extensions {
        message += &format!("{key}={value}{SEPARATOR}");
    }
    message.push(SEPARATOR);
    message.into_bytes()
}

pub(super) fn is_extension(key: &str, value: &str) -> bool {
    let is_text = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    !key.is_empty()
        && key != "auth"
        && key.bytes().all(|byte| byte.is_ascii_alphabetic())
        && !value.is_empty()
        && value.bytes().all(is_text)
}

pub(super) fn is_token(text: &str) -> bool {
    let text = text.trim_end_matches('=');
    let fits = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/".contains(&byte);
    !text.is_empty() && text.bytes().all(fits)
}
