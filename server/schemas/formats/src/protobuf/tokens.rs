//! The words and string literals of Protobuf's text.

/// Takes a word, a number, a string, a comment or a single character from the front of `text`.
pub(super) fn next_token<'a>(text: &mut &'a str) -> Option<&'a str> {
    let first = text.chars().next()?;
    let is_word = |it: char| it.is_ascii_alphanumeric() || it == '_';
    let mut is_escaped = true;
    let is_closing_quote = |it| {
        let escapes = !is_escaped && it == '\\';
        !std::mem::replace(&mut is_escaped, escapes) && it == first
    };
    let end = match first {
        '"' | '\'' => text.find(is_closing_quote).map(|at| at + 1),
        '/' if text.starts_with("//") => text.find('\n'),
        '/' if text.starts_with("/*") => text[2..].find("*/").map(|at| at + 4),
        _ if is_word(first) => text.find(|it| !is_word(it)),
        _ => Some(first.len_utf8()),
    };
    let (token, rest) = text.split_at(end.unwrap_or(text.len()));
    *text = rest;
    Some(token)
}

/// The bytes of a string literal.
pub(super) fn unquote(token: &str) -> Option<Vec<u8>> {
    let ascii = |it: char| match it {
        ' '..='~' => it.to_string(),
        _ => format!("\\U{:08x}", u32::from(it)),
    };
    let rest = String::from_iter(token.strip_prefix(['"', '\''])?.chars().map(ascii));
    let file = protox_parse::parse("", &format!("option a = {}{rest};", &token[..1])).ok()?;
    file.options?.uninterpreted_option.pop()?.string_value
}

pub(super) fn quote(bytes: &[u8]) -> String {
    let Ok(text) = str::from_utf8(bytes) else {
        return format!("\"{}\"", bytes.escape_ascii());
    };
    let escape = |it: char| match it {
        '\0'..='~' => (it as u8).escape_ascii().to_string(),
        _ => it.to_string(),
    };
    format!("\"{}\"", text.chars().map(escape).collect::<String>())
}
