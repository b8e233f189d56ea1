//! Reads binary messages. prost-reflect needs up to 1 KiB for two bytes, so data is measured first.

use {super::*, prost_reflect::SerializeOptions, serde_json::value::Serializer};

const MAX_DEPTH: usize = 100;
/// The messages in `google.protobuf` that have a special form in JSON.
const WELL_KNOWN: &str = "Any Timestamp Duration FieldMask Empty Struct ListValue Value BoolValue \
    BytesValue StringValue FloatValue DoubleValue Int32Value Int64Value UInt32Value UInt64Value";

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Notation {
    Json,
    /// That of [`options`], where a map is a list of entries.
    Options,
}

pub(super) struct Reader {
    memory: Work,
    is_json: bool,
}

impl Reader {
    pub(super) fn new(max_bytes: usize, notation: Notation) -> Self {
        let (memory, is_json) = (Work::new(max_bytes), notation == Notation::Json);
        Self { memory, is_json }
    }

    pub(super) fn spend(&mut self, bytes: usize) -> Result<()> {
        let too_large = |_| "the data needs too much memory".to_owned();
        self.memory.spend(bytes).map_err(too_large)
    }

    pub(super) fn read(&mut self, of: &MessageType, data: &[u8], depth: usize) -> Result<Dynamic> {
        let bytes = memory(Some(of), &mut { data }, depth);
        self.spend(bytes.ok_or("the data is malformed or nested too deeply")?)?;
        Dynamic::decode(of.clone(), data).map_err(|it| it.to_string())
    }

    pub(super) fn fields(&mut self, message: &Dynamic, depth: usize) -> Result<Object> {
        let (mut fields, mut unknown) = (Object::new(), Vec::new());
        for it in message.descriptor().fields() {
            self.spend(1)?;
            if message.has_field(&it) || (self.is_json && !it.supports_presence()) {
                let value = self.value(&it.kind(), &message.get_field(&it), depth)?;
                fields.insert(it.name().to_owned(), value);
            } else if it.is_required() {
                return Err(format!("the required field {} is missing", it.full_name()));
            }
        }
        for (it, value) in message.extensions() {
            fields.insert(it.json_name().into(), self.value(&it.kind(), value, depth)?);
        }
        let unknown_fields = message.unknown_fields();
        unknown_fields.for_each(|it| it.encode(&mut unknown));
        if !unknown.is_empty() {
            let value = self.value(&Kind::Bytes, &Value::Bytes(unknown.into()), depth)?;
            fields.insert(UNDECLARED.to_owned(), value);
        }
        self.spend(fields.keys().map(|it| 100 + 2 * it.len()).sum())?;
        Ok(fields)
    }

    /// What has no special form is shown by its own fields: an `Any` of a type that the schema
    /// lacks, or a `Timestamp` beyond the year 9999.
    pub(super) fn message(&mut self, message: &Dynamic, depth: usize) -> Result<Json> {
        let kind = message.descriptor();
        if self.is_json && kind.full_name() == "google.protobuf.Any" {
            let any: types::Any = message.transcode_to().map_err(|it| it.to_string())?;
            let name = any.type_url.rsplit('/').next().unwrap_or_default();
            if let Some(kind) = kind.parent_pool().get_message_by_name(name) {
                let content = self.read(&kind, &any.value, depth + 1)?;
                let mut fields = Object::from([("@type".into(), Json::String(any.type_url))]);
                match self.message(&content, depth + 1)? {
                    Json::Object(more) if !is_well_known(&kind) => fields.extend(*more),
                    value => _ = fields.insert("value".into(), value),
                }
                return Ok(Json::Object(fields.into()));
            }
        } else if self.is_json && is_well_known(&kind) {
            let options = SerializeOptions::new().stringify_64_bit_integers(false);
            if let Ok(json) = message.serialize_with_options(Serializer, &options) {
                return Ok(Json::Number(json.to_string()));
            }
        }
        Ok(Json::Object(self.fields(message, depth + 1)?.into()))
    }

    fn value(&mut self, kind: &Kind, value: &Value, depth: usize) -> Result<Json> {
        let (is_json, symbol) = (self.is_json, |number| kind.as_enum()?.get_value(number));
        let word = |it: &str| if is_json { quoted(it) } else { it.to_owned() };
        let text = match value {
            Value::Message(message) => return self.message(message, depth),
            Value::List(items) => {
                let items = items.iter().map(|it| self.value(kind, it, depth));
                return items.collect::<Result<_>>().map(Json::Array);
            }
            Value::Map(entries) => {
                let entry = kind.as_message().expect("an entry is a message");
                let (kind, mut map) = (entry.map_entry_value_field().kind(), Object::new());
                for (key, value) in BTreeMap::from_iter(entries) {
                    let number = self.value(&kind, &key.clone().into(), depth)?.to_string();
                    let key = key.as_str().map_or(number, str::to_owned);
                    map.insert(key, self.value(&kind, value, depth)?);
                }
                return Ok(Json::Object(map.into()));
            }
            Value::EnumNumber(it) => symbol(*it).map_or(it.to_string(), |it| word(it.name())),
            Value::String(text) if is_json => quoted(text),
            Value::Bytes(bytes) if is_json => quoted(&BASE64_STANDARD.encode(bytes)),
            Value::String(text) => quote(text.as_bytes()),
            Value::Bytes(bytes) => quote(bytes),
            Value::Bool(it) => it.to_string(),
            Value::I32(it) => it.to_string(),
            Value::I64(it) => it.to_string(),
            Value::U32(it) => it.to_string(),
            Value::U64(it) => it.to_string(),
            Value::F32(it) if is_json => json::float(&format!("{it:?}")),
            Value::F64(it) if is_json => json::float(&format!("{it:?}")),
            Value::F32(it) => format!("{it:?}").to_lowercase(),
            Value::F64(it) => format!("{it:?}").to_lowercase(),
        };
        let indentation = if is_json { 0 } else { 12 * depth };
        self.spend(40 + indentation + 2 * text.len())?;
        Ok(Json::Number(text))
    }
}

fn is_well_known(kind: &MessageType) -> bool {
    let name = kind.full_name().strip_prefix("google.protobuf.");
    name.is_some_and(|name| WELL_KNOWN.split(' ').any(|it| it == name))
}

/// Takes a message or a group from `data`, and estimates the memory for decoding it. Searches among
/// extensions and the members of a oneof count too.
fn memory(message: Option<&MessageType>, data: &mut &[u8], depth: usize) -> Option<usize> {
    let mut bytes = (depth <= MAX_DEPTH).then_some(700)?;
    while !data.is_empty() {
        let (tag, wire_type) = wire::decode_key(data).ok()?;
        let field = message.and_then(|it| it.get_field(tag));
        let oneof = field.as_ref().and_then(|it| it.containing_oneof());
        bytes += 100 + oneof.map_or(0, |it| it.fields().len());
        bytes += message.map_or(0, |it| it.extensions().len());
        let extension = || Some(message?.get_extension(tag)?.kind());
        let kind = field.map(|it| it.kind()).or_else(extension);
        let inner = kind.as_ref().and_then(Kind::as_message);
        match wire_type {
            WireType::EndGroup => break,
            WireType::StartGroup => bytes += memory(inner, data, depth + 1)?,
            WireType::LengthDelimited => {
                let length = decode_varint(data).ok()? as usize;
                let mut content = data.split_off(..length)?;
                bytes += match kind.as_ref().map(Kind::wire_type) {
                    _ if inner.is_some() => memory(inner, &mut content, depth + 1)?,
                    None | Some(WireType::LengthDelimited) => 2 * length,
                    Some(WireType::Varint) => 64 * length,
                    Some(_) => 16 * length,
                };
            }
            _ => wire::skip_field(wire_type, tag, data, Default::default()).ok()?,
        }
    }
    Some(bytes)
}
