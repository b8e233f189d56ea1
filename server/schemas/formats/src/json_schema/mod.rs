//! JSON Schema, drafts 4 to 2020-12. A schema and what it references are loaded into one graph of subschemas, on which
//! both the comparison of schemas and the validation of records work.

mod compatibility;
mod graph;
mod load;
mod pairing;
mod patterns;
mod references;
#[cfg(test)]
mod tests;
mod validation;
mod values;

use std::sync::Mutex;

use crate::{Import, Origin, Work, json::Json, json::check_length};
type Result<T> = crate::Result<T, String>;
use graph::{Node, Part};

pub(crate) struct Schema {
    text: String,
    nodes: Vec<Node>,
    pub(crate) steps: usize,
    /// Keeps its compiled patterns from one record to the next.
    validator: Mutex<validation::Validator>,
}

impl Schema {
    pub(crate) fn parse(text: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self> {
        let mut root = Json::parse(strict_json(text)?)?;
        root.respell(|it| Some(values::Decimal::new(it).text()));
        let (nodes, steps) = load::load(&root, imports, origin)?;
        Ok(Self {
            nodes,
            steps,
            text: root.to_string(),
            validator: Mutex::default(),
        })
    }

    pub(crate) fn text(&self, normalize: bool) -> String {
        if !normalize {
            return self.text.clone();
        }
        let mut root = Json::parse(&self.text).expect("printed JSON can be parsed");
        root.sort_keys();
        root.to_string()
    }

    pub(crate) fn incompatibilities(&self, writer: &Self, work: &mut Work) -> Result<Vec<String>> {
        compatibility::reasons(Part::new(&writer.nodes, 0), Part::new(&self.nodes, 0), work)
    }

    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>> {
        let value = Json::parse(strict_json(json)?)?;
        let mut validator = self.validator.lock().map_err(|cause| cause.to_string())?;
        validator.validate(Part::new(&self.nodes, 0), &value)?;
        Ok(value.to_string().into_bytes())
    }
}

/// Removes the white space between the tokens of a record.
pub(crate) fn decode(data: &[u8], max_bytes: usize) -> Result<String> {
    let text = str::from_utf8(data).map_err(|cause| format!("invalid JSON: {cause}"))?;
    let (mut line, mut is_in_string, mut is_escaped) = (String::new(), false, false);
    for next in strict_json(text)?.chars() {
        is_in_string ^= next == '"' && !is_escaped;
        is_escaped = next == '\\' && !is_escaped;
        line.extend((is_in_string || !next.is_ascii_whitespace()).then_some(next));
        check_length(&line, max_bytes)?;
    }
    Ok(line)
}

/// `text` without a byte order mark, if it is JSON without comments. The check builds no tree and does not recurse.
fn strict_json(text: &str) -> Result<&str> {
    let text = text.trim_start_matches('\u{feff}');
    let checked = serde_json::from_str(text).map(|serde::de::IgnoredAny| text);
    checked.map_err(|cause| format!("invalid JSON: {cause}"))
}
