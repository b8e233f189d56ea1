//! Reads the text of a schema with protox-parse, which needs hundreds of bytes for each token and
//! recurses for each character outside ASCII. So the text is measured and simplified first.

use super::*;

pub(super) fn parse(name: &str, text: &str) -> Result<File> {
    let (text, names) = simplified(text)?;
    let mut file = protox_parse::parse(name, &text).map_err(|error| {
        let at = error.span().map_or(text.len(), |it| it.start);
        let line = 1 + text.bytes().take(at).filter(|it| *it == b'\n').count();
        format!("invalid Protobuf at line {line}: {error}")
    })?;
    link::messages([&file])?;
    let restore = |name: &mut String| {
        let original = |index: &str| names.get(index.parse::<usize>().ok()?);
        *name = name.split('n').filter_map(original).cloned().collect();
    };
    file.dependency.iter_mut().for_each(restore);
    link::change_scopes(&mut file, &mut |_, scope| {
        let enums = scope.enum_type.iter_mut();
        let names = enums.flat_map(|it| &mut it.reserved_name);
        names.chain(&mut scope.reserved_name).for_each(restore);
    });
    Ok(file)
}

/// `text` in ASCII and without comments. protox-parse refuses some import paths and reserved names,
/// such as `./a.proto` and `_id`, so each is replaced by `n` and its index in the returned list.
fn simplified(mut text: &str) -> Result<(String, Vec<String>)> {
    // `options` has the brackets that will close the options which are being read.
    let (mut out, mut names, mut options) = (String::new(), Vec::new(), Vec::new());
    // The first word of the statement, and where in `out` the statement begins.
    let (mut keyword, mut start, mut previous, mut before_previous) = ("", 0, "", "");
    let (mut memory, mut depth, mut ranges, max_memory) = (0, 0, 1, allowance(text.len()));
    while let Some(mut token) = next_token(&mut text) {
        let is_block_comment = token.starts_with("/*") && token.ends_with("*/");
        if token.trim().is_empty() || token.starts_with("//") || is_block_comment {
            out.extend(token.matches('\n').chain([" "]));
            continue;
        }
        if options.is_empty() && matches!(previous, "" | ";" | "{" | "}") {
            (keyword, start, ranges) = (token, out.len(), 1);
        }
        // The parser takes options after `extensions 1 to 1`, but not after `extensions 1`.
        if (keyword, token) == ("extensions", "[") && options.is_empty() && before_previous != "to"
        {
            out += &format!(" to {previous}");
        }
        match token {
            "edition" if memory == 0 => return Err("Protobuf editions are not supported".into()),
            "{" if previous == "=" || !options.is_empty() => options.push("}"),
            // The parser takes a list only within braces, so `[1]` becomes `{= [1]}`.
            "[" if previous == "=" => {
                options.push("]}");
                token = "{= [";
            }
            "]" if options.pop_if(|it| *it == "]}").is_some() => token = "]}",
            "}" if options.last() == Some(&"]}") => token = "?",
            "=" if options.last().is_some_and(|it| *it != "]") => token = "?",
            "[" if options.is_empty() => options.push("]"),
            _ if !options.is_empty() => _ = options.pop_if(|it| *it == token),
            "{" => depth += 1,
            "}" if depth > 0 => depth -= 1,
            "," if keyword == "extensions" => ranges += 1,
            _ => {}
        }
        // The parser writes out all digits of a number with an exponent, and copies options to each
        // extension range and an extended name to each field.
        let letters = token.trim_matches(|it| "0123456789fF".contains(it));
        let is_power = matches!(letters, "e" | "E");
        let bytes = 250 + 8 * depth + 4 * if is_power { 600 } else { token.len() };
        memory += bytes * if options.is_empty() { 1 } else { ranges };
        if memory > max_memory || (keyword == "extend" && out.len() - start > link::MAX_NAME) {
            return Err("the schema is too large or nested too deeply to be parsed".to_owned());
        }
        match unquote(token) {
            Some(name) if options.is_empty() && matches!(keyword, "import" | "reserved") => {
                out += &format!("\"n{}\"", names.len());
                names.push(String::from_utf8_lossy(&name).into_owned());
            }
            Some(bytes) => out += &format!("\"{}\"", bytes.escape_ascii()),
            None if token.starts_with(['"', '\'', '#']) || token.starts_with("/*") => out += "?",
            None if token.len() > link::MAX_NAME => return Err(format!("{token:.50} is too long")),
            None if (previous, token) == ("-", "inf") => out += "1e999",
            None => out += token,
        }
        (before_previous, previous) = (previous, token);
    }
    Ok((out, names))
}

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
