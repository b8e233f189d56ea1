//! Converts JSON to Avro's binary encoding. The same walk validates a schema's defaults.

use indexmap::IndexMap;
use prost_reflect::prost::encoding::encode_varint;

use super::{Fields, Id, Kind, Node, Schema, check_depth, is_ambiguous, within};
use crate::{Work, json::Json, json::Object};
type Result<T> = crate::Result<T, String>;

impl Schema {
    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>> {
        let mut encoder = Encoder::default();
        (encoder.nodes, encoder.is_input) = (&self.nodes, true);
        encoder.any(self.root, &Json::parse(json)?, 0)?;
        Ok(encoder.data)
    }

    pub(super) fn check_defaults(&self) -> Result<()> {
        let mut encoder = Encoder::default();
        (encoder.nodes, encoder.only_checks) = (&self.nodes, true);
        let records = self.nodes[self.first_own..].iter().map(|it| &it.fields);
        for (name, field) in records.flatten() {
            if let Some(default) = field.properties.get("default") {
                let explain = |cause| within(format!("invalid default: {cause}"), name);
                encoder.any(field.id, default, 0).map_err(explain)?;
            }
        }
        Ok(())
    }
}

#[derive(Default)]
struct Encoder<'a> {
    nodes: &'a [Node],
    data: Vec<u8>,
    work: Work,
    /// The branch that a union took for an object. Trying all of them again would be exponential.
    chosen: IndexMap<(Id, *const Json), usize>,
    /// False in a default, where logical types are plain bytes and unknown fields are ignored.
    is_input: bool,
    /// Validates as Java does, which takes any string as the default of an enum, fixed or bytes.
    only_checks: bool,
}

impl Encoder<'_> {
    fn any(&mut self, id: Id, json: &Json, depth: usize) -> Result<()> {
        check_depth(depth)?;
        self.work.spend(4)?;
        let node = &self.nodes[id];
        match (&node.kind, json) {
            (Kind::Union(branches), _) => self.union(id, branches, json, depth)?,
            (Kind::Record, Json::Object(object)) => self.record(&node.fields, object, depth)?,
            // All items go into one block, and an empty block ends the array or map.
            (Kind::ArrayOrMap(id), Json::Array(all)) if node.keyword == "array" => {
                self.long(all.len() as i64);
                all.iter().try_for_each(|it| self.any(*id, it, depth + 1))?;
                self.data.extend(all.first().map(|_| 0));
            }
            (Kind::ArrayOrMap(id), Json::Object(all)) if node.keyword == "map" => {
                self.long(all.len() as i64);
                for (key, value) in all.iter() {
                    self.work.spend(key.len() / 2)?;
                    self.bytes(key.as_bytes());
                    let written = self.any(*id, value, depth + 1);
                    written.map_err(|it| within(it, key))?;
                }
                self.data.extend(all.first().map(|_| 0));
            }
            (_, Json::Null) if node.keyword == "null" => {}
            (_, Json::Bool(value)) if node.keyword == "boolean" => self.data.push(u8::from(*value)),
            (_, Json::Number(text) | Json::String(text)) => {
                self.work.spend(text.len() / 2)?;
                let written = self.scalar(node, text, json.as_str().is_some(), depth);
                let kind = || node.logical_type().map_or(node.label(), str::to_owned);
                written.ok_or_else(|| format!("`{text:.50}` does not fit the type {}", kind()))?;
            }
            _ => return Err(format!("a value of type {} is expected", node.label())),
        }
        Ok(())
    }

    fn scalar(&mut self, node: &Node, text: &str, is_string: bool, depth: usize) -> Option<()> {
        match (node.keyword.as_str(), &node.kind, is_string) {
            ("enum" | "fixed" | "bytes", _, true) | ("float", _, false) if self.only_checks => {}
            // Java takes a float in quotes only as the whole default of a field of that type.
            ("float" | "double", _, true) if self.only_checks && depth > 0 => return None,
            ("int", _, false) => self.long(text.parse::<i32>().ok()?.into()),
            ("long", _, false) => self.long(text.parse().ok()?),
            ("float", _, false) if text.parse().is_ok_and(f32::is_infinite) => return None,
            ("float", ..) => self.data.extend(text.parse::<f32>().ok()?.to_le_bytes()),
            ("double", _, false) if text.parse().is_ok_and(f64::is_infinite) => return None,
            ("double", ..) => self.data.extend(text.parse::<f64>().ok()?.to_le_bytes()),
            ("string", _, true) => self.bytes(text.as_bytes()),
            (_, Kind::Enum(symbols), true) => self.long(symbols.get_index_of(text)? as i64),
            ("bytes", ..) => self.bytes(&node.bytes_of(text, is_string, self.is_input)?),
            (_, Kind::Fixed(size), _) => {
                let bytes = node.bytes_of(text, is_string, self.is_input);
                self.data.extend(bytes.filter(|it| it.len() == *size)?);
            }
            _ => return None,
        }
        Some(())
    }

    fn record(&mut self, fields: &Fields, object: &Object, depth: usize) -> Result<()> {
        let mut keys = object.keys().take_while(|_| self.is_input);
        if let Some(key) = keys.find(|it| !fields.contains_key(*it)) {
            return Err(within("the schema has no such field".to_owned(), key));
        }
        for (name, field) in fields {
            self.work.spend(1 + name.len() / 32)?;
            let was_input = self.is_input;
            self.is_input &= object.contains_key(name);
            let written = match (object.get(name), field.properties.get("default")) {
                (None, Some(_)) if self.only_checks => Ok(()),
                (Some(value), _) | (None, Some(value)) => self.any(field.id, value, depth + 1),
                (None, None) => Err("it is missing and has no default".to_owned()),
            };
            self.is_input = was_input;
            written.map_err(|it| within(it, name))?;
        }
        Ok(())
    }

    /// Tries the likeliest branch first, and reports its error if no branch fits.
    fn union(&mut self, id: Id, ids: &[Id], json: &Json, depth: usize) -> Result<()> {
        let keys = json.as_object().map_or(0, Object::len);
        let names = json.as_object().into_iter().flat_map(Object::keys);
        let cost = names.fold(1, |sum, it| sum + 1 + it.len() / 32);
        // The 50 steps pay for the memory of an entry in `chosen`.
        self.work.spend(ids.len() * cost + 50 * keys.min(1))?;
        let mut tries = Vec::new();
        let if_wrapped = (usize::from(!is_ambiguous(self.nodes, ids)), 0);
        for (index, node) in ids.iter().map(|id| &self.nodes[*id]).enumerate() {
            // Avro's JSON encoding names the branch, as in `{"string": "x"}`.
            let wrapped = (self.is_input && keys == 1).then(|| json.get(&node.label()));
            tries.splice(..0, wrapped.flatten().map(|it| (if_wrapped, index, it)));
            tries.push((distance(node, json, keys), index, json));
        }
        // A default takes the first branch that fits, but a string must not become a float.
        tries.sort_by_key(|it| (self.is_input || json.as_str().is_some()).then_some(it.0));

        let key = (id, &raw const *json);
        let start = self.data.len();
        let mut first_error = None;
        let known = self.chosen.get(&key).map(|&rank| rank..rank + 1);
        for rank in known.unwrap_or(0..tries.len()) {
            let (_, index, value) = tries[rank];
            self.long(index as i64);
            let written = self.any(ids[index], value, depth.max(1));
            let best = if written.is_ok() { rank } else { 0 };
            self.chosen.extend((keys > 0).then_some((key, best)));
            let Err(error) = written else { return Ok(()) };
            first_error.get_or_insert(error);
            self.data.truncate(start);
            self.work.spend(1)?;
        }
        let mut error = first_error.ok_or("the union is empty")?;
        if self.is_input && !error.contains("; the union has ") {
            let labels = Vec::from_iter(ids.iter().map(|id| self.nodes[*id].label()));
            error += &format!("; the union has {:.500}", labels.join(", "));
        }
        Err(error)
    }

    fn long(&mut self, value: i64) {
        encode_varint(((value << 1) ^ (value >> 63)) as u64, &mut self.data);
    }

    fn bytes(&mut self, bytes: &[u8]) {
        self.long(bytes.len() as i64);
        self.data.extend(bytes);
    }
}

/// How badly a branch fits a value: an object's unknown keys, and then what encoding would change.
fn distance(node: &Node, json: &Json, keys: usize) -> (usize, usize) {
    match (node.keyword.as_str(), json.as_object()) {
        ("record" | "error", Some(object)) => {
            let unknown = object.keys().filter(|it| !node.fields.contains_key(*it));
            (unknown.count(), 2 * node.fields.len().abs_diff(keys))
        }
        ("map", Some(_)) | ("bytes" | "fixed", None) => (0, 1),
        ("null" | "map" | "record", ..) | (.., Some(_)) => (usize::MAX, 0),
        ("double", ..) => (0, 2),
        (keyword, ..) => (usize::from(keyword == "float"), 0),
    }
}
