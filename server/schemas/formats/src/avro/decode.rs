//! Converts Avro's binary encoding to JSON. Only ambiguous unions get a wrapper.

use prost_reflect::{bytes::Buf, prost::encoding::decode_varint};

use super::{Id, Kind, Node, Schema, check_depth, is_ambiguous, within};
use crate::{json::check_length, json::float, json::quoted};
type Result<T> = crate::Result<T, String>;

/// A null takes no bytes, so a tiny record can hold billions. Its JSON is limited by its own size.
const BASE_JSON_BYTES: usize = 2 << 20;
const JSON_BYTES_PER_BYTE: usize = 1000;

impl Schema {
    pub(crate) fn decode(&self, data: &[u8], max_bytes: usize) -> Result<String> {
        let max_bytes = max_bytes.min(BASE_JSON_BYTES + JSON_BYTES_PER_BYTE * data.len());
        let (mut decoder, mut json) = (Decoder { data, max_bytes }, String::new());
        decoder.any(self, self.root, 0, &mut json)?;
        match decoder.data.len() {
            0 => Ok(json),
            left => Err(format!("{left} bytes are left after the value")),
        }
    }
}

struct Decoder<'a> {
    data: &'a [u8],
    /// Also bounds the time, since every value adds to the JSON, even one that has no bytes.
    max_bytes: usize,
}

impl<'a> Decoder<'a> {
    fn any(&mut self, schema: &Schema, id: Id, depth: usize, json: &mut String) -> Result<()> {
        check_depth(depth)?;
        match &schema.nodes[id].kind {
            Kind::Union(ids) => {
                let id = ids[self.below(ids.len(), "the union's branch")?];
                let branch = &schema.nodes[id];
                let is_wrapped = branch.keyword != "null" && is_ambiguous(&schema.nodes, ids);
                json.extend(is_wrapped.then(|| format!("{{{}:", quoted(&branch.label()))));
                self.any(schema, id, depth, json)?;
                json.extend(is_wrapped.then_some('}'));
            }
            Kind::Record => {
                json.push('{');
                for (name, field) in &schema.nodes[id].fields {
                    start_item(json, Some(name));
                    let value = self.any(schema, field.id, depth + 1, json);
                    value.map_err(|it| within(it, name))?;
                }
                json.push('}');
            }
            Kind::ArrayOrMap(item) => {
                let is_map = schema.nodes[id].keyword == "map";
                json.push(if is_map { '{' } else { '[' });
                while let count @ 1.. = self.block()? {
                    for _ in 0..count {
                        start_item(json, is_map.then(|| self.string()).transpose()?);
                        self.any(schema, *item, depth + 1, json)?;
                    }
                }
                json.push(if is_map { '}' } else { ']' });
            }
            _ => *json += &self.scalar(&schema.nodes[id])?,
        }
        check_length(json, self.max_bytes)
    }

    fn scalar(&mut self, node: &Node) -> Result<String> {
        let int = |long| i32::try_from(long).or(Err("an int has more than 32 bits"));
        Ok(match (&node.kind, node.keyword.as_str()) {
            (Kind::Enum(symbols), _) => quoted(&symbols[self.below(symbols.len(), "the symbol")?]),
            (Kind::Fixed(size), _) => node.json_of_bytes(self.take(*size)?),
            (_, "bytes") => node.json_of_bytes(self.bytes()?),
            (_, "string") => quoted(self.string()?),
            (_, "boolean") if self.data.first() > Some(&1) => Err("a boolean is neither 0 nor 1")?,
            (_, "boolean") => (self.take(1)? == [1]).to_string(),
            (_, "int") => int(self.long()?)?.to_string(),
            (_, "long") => self.long()?.to_string(),
            (_, "float") => float(&format!("{:?}", self.take(4)?.get_f32_le())),
            (_, "double") => float(&format!("{:?}", self.take(8)?.get_f64_le())),
            _ => "null".to_owned(),
        })
    }

    /// The number of items in the next block. A negative count is followed by the block's size.
    fn block(&mut self) -> Result<u64> {
        let count = self.long()?;
        (count < 0).then(|| self.long()).transpose()?;
        Ok(count.unsigned_abs())
    }

    fn long(&mut self) -> Result<i64> {
        let zigzag = decode_varint(&mut self.data).or(Err("a number is cut off or too long"))?;
        Ok((zigzag >> 1).cast_signed() ^ -(zigzag & 1).cast_signed())
    }

    fn below(&mut self, limit: usize, what: &str) -> Result<usize> {
        let number = self.long()?;
        let valid = usize::try_from(number).ok().filter(|it| *it < limit);
        valid.ok_or_else(|| format!("{what} {number} is out of range"))
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8]> {
        Ok(self.data.split_off(..length).ok_or("the data is cut off")?)
    }

    fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = self.below(usize::MAX, "the length")?;
        self.take(length)
    }

    fn string(&mut self) -> Result<&'a str> {
        Ok(str::from_utf8(self.bytes()?).or(Err("a string is not valid UTF-8"))?)
    }
}

fn start_item(json: &mut String, key: Option<&str>) {
    json.extend((!json.ends_with(['{', '['])).then_some(','));
    json.extend(key.map(|it| quoted(it) + ":"));
}
