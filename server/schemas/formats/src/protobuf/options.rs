//! Options as they are written, which need no declaration. A value has the shape of [`Json`], with
//! the Protobuf text of each scalar in a `Json::Number`.

use super::*;

const MAX_DEPTH: usize = 32;

/// Only the first options are searched, since a message is asked once for each field that uses it.
pub(super) fn flag(options: &[WrittenOption], called: &str) -> Option<bool> {
    let option = options.iter().take(50).find(|it| parts(it).eq([called]))?;
    option.identifier_value().parse().ok()
}

pub(super) fn parts(option: &WrittenOption) -> impl DoubleEndedIterator<Item = String> {
    option.name.iter().map(|part| match &part.name_part {
        name if part.is_extension => format!("({name})"),
        name => name.clone(),
    })
}

pub(super) fn value(option: &WrittenOption) -> Option<Json> {
    let forms = [
        option.identifier_value.clone(),
        option.positive_int_value.map(|it| it.to_string()),
        option.negative_int_value.map(|it| it.to_string()),
        option.double_value.map(|it| format!("{it:?}")),
        option.string_value.as_deref().map(quote),
    ];
    let scalar = forms.into_iter().flatten().next().map(Json::Number);
    let value = scalar.or_else(|| match option.aggregate_value().strip_prefix('=') {
        Some(mut list) => parse(&mut list, 0),
        None => parse(&mut &*format!("{{{} }}", option.aggregate_value()), 0),
    });
    value.filter(|_| option.name.len() <= MAX_DEPTH)
}

fn skip(text: &mut &str, any_of: &[char]) -> bool {
    *text = text.trim_start();
    text.starts_with(any_of) && next_token(text).is_some()
}

/// Takes a value in Protobuf's text format from `text`, which has spaces between its tokens.
fn parse(text: &mut &str, depth: usize) -> Option<Json> {
    if depth > MAX_DEPTH {
        None
    } else if skip(text, &['{', '<']) {
        let mut fields = Object::new();
        while !skip(text, &['}', '>']) {
            let end = text.find(if text.starts_with('[') { ']' } else { ' ' })?;
            let key = Some(text[..=end].replace(' ', "")).filter(|it| it != ".")?;
            *text = &text[end + 1..];
            skip(text, &[':']);
            let value = parse(text, depth + 1)?;
            match fields.get_mut(&key) {
                Some(Json::Array(earlier)) => earlier.extend_from_slice(items(&value)),
                Some(earlier) => *earlier = Json::Array([items(earlier), items(&value)].concat()),
                None => _ = fields.insert(key, value),
            }
            skip(text, &[',', ';']);
        }
        Some(Json::Object(fields.into()))
    } else if skip(text, &['[']) {
        let mut list = Vec::new();
        while !skip(text, &[']']) {
            list.push(parse(text, depth + 1)?);
            skip(text, &[',']);
        }
        Some(Json::Array(list))
    } else if text.starts_with('"') {
        let mut bytes = Vec::new();
        while text.starts_with('"') {
            bytes.extend(unquote(next_token(text)?)?);
            *text = text.trim_start();
        }
        Some(Json::Number(quote(&bytes)))
    } else {
        let sign = if skip(text, &['-']) { "-" } else { "" };
        let (word, rest) = text.trim_start().split_once(' ')?;
        *text = rest;
        let is_word = word.starts_with(|it: char| it.is_alphanumeric() || it == '_');
        is_word.then(|| Json::Number(format!("{sign}{word}")))
    }
}

pub(super) fn text(value: &Json, normalize: bool) -> String {
    let lines = |items: Vec<String>| print::indented(&items.join(",\n"));
    let text = |it| text(it, normalize);
    match value {
        Json::Array(items) if normalize && items.len() == 1 => text(&items[0]),
        Json::Array(items) => format!("[{}]", lines(items.iter().map(text).collect())),
        Json::Object(fields) => {
            let mut fields = Vec::from_iter(&**fields);
            fields.sort_by_key(|it| normalize.then_some(it.0));
            let fields = fields.iter().map(|it| format!("{}: {}", it.0, text(it.1)));
            format!("{{{}}}", lines(fields.collect()))
        }
        scalar => scalar.to_string(),
    }
}

pub(super) fn items(value: &Json) -> &[Json] {
    value.as_array().unwrap_or(std::slice::from_ref(value))
}
