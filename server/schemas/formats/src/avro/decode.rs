//! Converts Avro's binary encoding to JSON.

use super::binary::Reader;
use super::unions::{Wrapping, wrapping};
use super::{Error, Fields, Id, Kind, Node, Primitive, Schema, logical};
use crate::Result;
use crate::json::{Writer, check_depth, float};

/// A null takes no bytes, so a tiny record can hold billions. Its JSON is limited by its own size.
const BASE_JSON_BYTES: usize = 2 << 20;
const JSON_BYTES_PER_BYTE: usize = 1000;

impl Schema {
    pub(crate) fn decode(&self, data: &[u8], max_bytes: usize) -> Result<String> {
        let max_bytes = max_bytes.min(BASE_JSON_BYTES + JSON_BYTES_PER_BYTE * data.len());
        let mut json = Writer::new(max_bytes);
        if self.is_bare_bytes() {
            logical::write_json(&self.nodes[self.root], data, &mut json)?;
            return Ok(json.finish());
        }
        let mut decoder = Decoder {
            nodes: &self.nodes,
            data: Reader(data),
            json,
        };
        decoder.any(self.root, 0)?;
        decoder.data.finish()?;
        Ok(decoder.json.finish())
    }
}

struct Decoder<'a> {
    nodes: &'a [Node],
    data: Reader<'a>,
    /// Its limit also bounds the time, since every value adds to the JSON, even one that has no bytes.
    json: Writer,
}

impl Decoder<'_> {
    /// `depth` counts the enclosing records, arrays and maps.
    fn any(&mut self, id: Id, depth: usize) -> Result<()> {
        check_depth(depth)?;
        let node = &self.nodes[id];
        match &node.kind {
            Kind::Primitive(primitive) => self.primitive(node, *primitive),
            Kind::Fixed(size) => logical::write_json(node, self.data.fixed(*size)?, &mut self.json),
            Kind::Enum(symbols) => {
                let index = self.data.below(symbols.len(), Error::UnknownSymbol)?;
                self.json.string(&symbols[index])
            }
            Kind::Union(branches) => self.union(branches, depth),
            Kind::Record { fields, .. } => self.record(fields, depth + 1),
            Kind::Array(item) => self.array(*item, depth + 1),
            Kind::Map(value) => self.map(*value, depth + 1),
            Kind::Undefined => Err(Error::Undefined(node.to_string()).into()),
        }
    }

    fn primitive(&mut self, node: &Node, primitive: Primitive) -> Result<()> {
        let Self { data, json, .. } = self;
        match primitive {
            Primitive::Null => json.literal("null"),
            Primitive::Boolean => json.literal(data.boolean()?),
            Primitive::Int => json.literal(data.int()?),
            Primitive::Long => json.literal(data.long()?),
            Primitive::Float => json.literal(float(&format!("{:?}", data.float()?))),
            Primitive::Double => json.literal(float(&format!("{:?}", data.double()?))),
            Primitive::Bytes => logical::write_json(node, data.bytes()?, json),
            Primitive::String => json.string(data.string()?),
        }
    }

    fn union(&mut self, branches: &[Id], depth: usize) -> Result<()> {
        let id = branches[self.data.below(branches.len(), Error::UnknownBranch)?];
        let branch = &self.nodes[id];
        let is_wrapped = match wrapping(self.nodes, branches) {
            Wrapping::None => false,
            Wrapping::NonFinite => self.is_next_non_finite(branch)?,
            Wrapping::AllButNull => !branch.is(Primitive::Null),
        };
        if !is_wrapped {
            return self.any(id, depth);
        }
        self.json.open('{')?;
        self.json.key(branch)?;
        self.any(id, depth)?;
        self.json.close('}')
    }

    fn is_next_non_finite(&self, node: &Node) -> Result<bool> {
        let mut ahead = self.data.clone();
        Ok(match node.kind {
            Kind::Primitive(Primitive::Float) => !ahead.float()?.is_finite(),
            Kind::Primitive(Primitive::Double) => !ahead.double()?.is_finite(),
            _ => false,
        })
    }

    fn record(&mut self, fields: &Fields, depth: usize) -> Result<()> {
        self.json.open('{')?;
        for (name, field) in fields {
            self.json.key(name)?;
            self.any(field.id, depth).map_err(|it| it.in_field(name))?;
        }
        self.json.close('}')
    }

    fn array(&mut self, item: Id, depth: usize) -> Result<()> {
        self.json.open('[')?;
        while let count @ 1.. = self.data.block()? {
            for _ in 0..count {
                self.any(item, depth)?;
            }
        }
        self.json.close(']')
    }

    fn map(&mut self, value: Id, depth: usize) -> Result<()> {
        self.json.open('{')?;
        while let count @ 1.. = self.data.block()? {
            for _ in 0..count {
                self.json.key(self.data.string()?)?;
                self.any(value, depth)?;
            }
        }
        self.json.close('}')
    }
}
