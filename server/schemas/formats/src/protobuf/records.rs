//! A record: the path of its message, and the payload.

use serde_json::{Deserializer, Value as Input};

use super::*;

impl Schema {
    pub(crate) fn decode(&self, mut data: &[u8], max_bytes: usize) -> Result<String> {
        // KafkaJS's serializer writes no path. A payload is empty or begins with a field's tag, which is at least 8.
        let may_lack_path = data.first().is_none_or(|byte| *byte >= 8);
        let name = if may_lack_path && self.take_path(&mut { data }).is_none() {
            self.take_path(&mut &[0][..])
        } else {
            self.take_path(&mut data)
        };
        let kind = self.kind(&name.ok_or("the schema has no message at the record's path")?)?;
        let mut reader = Reader::new(max_bytes.max(MAX_MEMORY / 2), Notation::Json);
        let message = reader.read(&kind, data, 0)?;
        let unknown: usize = message.unknown_fields().map(|it| it.encoded_len()).sum();
        if unknown > 0 && unknown == data.len() {
            return Err(format!("the data has no field of {}", kind.full_name()));
        }
        let json = reader.message(&message, 0)?.to_string();
        check_length(&json, max_bytes).map(|()| json)
    }

    pub(crate) fn encode(&self, json: &str, name: Option<&str>) -> Result<Vec<u8>> {
        let first = self.files[0].message_type.first().map(Message::name);
        let kind = self.kind(name.or(first).ok_or("the schema has no message")?)?;
        let mut input = serde_json::from_str(json).map_err(|it| it.to_string())?;
        let root = Kind::Message(kind.clone());
        reread_floats(&mut input, &Json::parse(json)?, Some(root));
        let message = Dynamic::deserialize(kind.clone(), input).map_err(|cause| {
            // Only an error from reading the text has a line and a column.
            let placed = Dynamic::deserialize(kind.clone(), &mut Deserializer::from_str(json));
            placed.err().unwrap_or(cause).to_string()
        });
        let payload = message?.encode_to_vec();
        let mut path = Vec::from_iter(kind.path().chunks(2).map(|it| it[1] as u64));
        if path != [0] {
            path.insert(0, path.len() as u64);
        }
        let mut data = Vec::new();
        path.iter().for_each(|it| encode_varint(2 * it, &mut data));
        if self.take_path(&mut &data[..]) != Some(format!(".{}", kind.full_name())) {
            return Err(format!("{} is declared in another file", kind.full_name()));
        }
        data.extend(payload);
        // Consumers refuse a record that lacks a required field or is nested too deeply.
        self.decode(&data, usize::MAX).map(|_| data)
    }

    /// A message by its name with or without the package.
    fn kind(&self, name: &str) -> Result<MessageType> {
        let build = || link::pool(&self.files, Notation::Json);
        let pool = self.pool.get_or_init(build).as_ref()?;
        link::candidates(&package(&self.files[0]), name)
            .find_map(|it| pool.get_message_by_name(&it))
            .ok_or_else(|| format!("the schema has no message {name}"))
    }

    /// The name of the message at the path. Java's serializer counts the messages in the text. Go's
    /// also counts the entries of `map<>` fields, which shows when its index is beyond the others.
    fn take_path(&self, data: &mut &[u8]) -> Option<String> {
        let mut next = || Some(decode_varint(data).ok().filter(|it| it % 2 == 0)? as usize / 2);
        let (mut name, mut all) = (package(&self.files[0]), &self.files[0].message_type);
        let count = next()?;
        for _ in 0..count.max(1) {
            let mut index = if count == 0 { 0 } else { next()? };
            if is_implicit(all.get(index)?) {
                index = index.checked_sub(all.iter().filter(|it| is_implicit(it)).count())?;
            }
            name = format!("{name}.{}", all[index].name());
            all = &all[index].nested_type;
        }
        Some(name)
    }
}

/// serde_json rounds floats inexactly. What a double would change goes to prost-reflect as a string.
fn reread_floats(input: &mut Input, json: &Json, kind: Option<Kind>) {
    match (input, json) {
        (Input::Array(all), Json::Array(items)) => {
            std::iter::zip(all, items).for_each(|it| reread_floats(it.0, it.1, kind.clone()));
        }
        (Input::Object(all), _) => all.iter_mut().for_each(|(key, it)| {
            let kind = field_kind(kind.as_ref(), json, key);
            reread_floats(it, json.get(key).unwrap_or(&Json::Null), kind);
        }),
        (input, Json::Number(text)) if input.is_f64() => {
            let double = text.parse().unwrap_or(f64::INFINITY);
            *input = match field_kind(kind.as_ref(), json, "value").or(kind) {
                Some(Kind::Float) if text.parse().is_ok_and(f32::is_finite) => text[..].into(),
                None | Some(Kind::Float | Kind::Double | Kind::Message(_)) => double.into(),
                Some(Kind::String | Kind::Bytes) => return,
                _ if double.abs() < 2_f64.powi(53) => double.into(),
                _ => text.trim_end_matches(".0").into(),
            };
        }
        _ => {}
    }
}

/// The type of `key` in `json`, which is a message, an `Any` or a map.
fn field_kind(of: Option<&Kind>, json: &Json, key: &str) -> Option<Kind> {
    let (of, url) = (of?.as_message()?, json.get("@type").and_then(Json::as_str));
    let url = url.filter(|_| of.full_name() == "google.protobuf.Any");
    let packed = url.and_then(|it| of.parent_pool().get_message_by_name(it.rsplit('/').next()?));
    let of = packed.as_ref().unwrap_or(of);
    let field = of.get_field_by_name(if of.is_map_entry() { "value" } else { key });
    let field = field.or_else(|| of.get_field_by_json_name(key));
    let extension = || Some(of.get_extension_by_json_name(key)?.kind());
    field.map(|it| it.kind()).or_else(extension)
}
