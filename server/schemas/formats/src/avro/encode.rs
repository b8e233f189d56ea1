//! Converts JSON to Avro's binary encoding. Only a float or a double is rounded; any other value fits or is refused.

use std::collections::HashMap;
use std::str::FromStr;

use super::binary::{Reader, write_bytes, write_long, write_size};
use super::time::Time;
use super::unions::{self, Reading};
use super::{Error, Fields, Id, Kind, Node, Primitive, Schema, Spelling, logical};
use crate::json::{Json, MAX_DEPTH, Object, check_depth};
use crate::{Checked, Limit, Number, Result, Work};

/// Each level of a record may be inside the wrapper of a union.
pub(super) const MAX_JSON_DEPTH: usize = 2 * MAX_DEPTH + 1;

impl Schema {
    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>> {
        Ok(self.encode_spelt(json, Spelling::Own)?.data)
    }

    pub(crate) fn encode_spelt(&self, json: &str, spelling: Spelling) -> Result<Checked> {
        let value = Json::parse_nested(json, MAX_JSON_DEPTH)?;
        let encode = |takes_quoted_longs| {
            let mut encoder = Encoder {
                nodes: &self.nodes,
                data: Vec::new(),
                work: Work::for_record(json),
                chosen: HashMap::new(),
                misfit: None,
                spelling,
                takes_quoted_longs,
                guess: None,
            };
            let encoded = encoder.any(self.root, &value, Source::Record, 0);
            encoded.map(|()| encoder)
        };
        // A string is a `long` only as a last resort, so that it does not take a union from a branch that has text.
        let Encoder {
            mut data,
            misfit,
            guess,
            ..
        } = encode(false).or_else(|error| match error.limit() {
            Some(_) => Err(error),
            None => encode(true),
        })?;
        if self.is_bare_bytes() {
            data = Reader(&data).bytes()?.to_vec();
        }
        Ok(Checked {
            data,
            misfit,
            guess,
        })
    }
}

/// Where a value comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Source {
    Record,
    /// The default of a field, which is read as Java reads it: without logical types, and ignoring unknown fields.
    Default,
}

struct Encoder<'a> {
    nodes: &'a [Node],
    data: Vec<u8>,
    work: Work,
    /// The reading that decided a union for an object. Trying all of them again would take exponential time.
    chosen: HashMap<(Id, *const Json), Reading<'a>>,
    /// The first value that does not fit its logical type.
    misfit: Option<crate::Error>,
    spelling: Spelling,
    takes_quoted_longs: bool,
    guess: Option<String>,
}

impl<'a> Encoder<'a> {
    /// `depth` counts the enclosing records, arrays and maps.
    fn any(&mut self, id: Id, value: &'a Json, source: Source, depth: usize) -> Result<()> {
        check_depth(depth)?;
        self.work.spend(4)?;
        let node = &self.nodes[id];
        match (&node.kind, value) {
            (Kind::Union(branches), _) => self.union(id, branches, value, source, depth),
            (Kind::Record { fields, .. }, Json::Object(object)) => {
                self.record(fields, object, source, depth + 1)
            }
            (Kind::Array(id), Json::Array(items)) => self.array(*id, items, source, depth + 1),
            (Kind::Map(id), Json::Object(entries)) => self.map(*id, entries, source, depth + 1),
            _ => self.scalar(node, value, source),
        }
    }

    fn scalar(&mut self, node: &Node, value: &Json, source: Source) -> Result<()> {
        let padding = match (&node.kind, node.logical) {
            (Kind::Fixed(size), Some(_)) => *size,
            _ => 0,
        };
        self.work.spend((value.text_length() + padding) / 2)?;
        if self.misfit.is_none() && source == Source::Record {
            self.misfit = logical::misfit(node, value).map(Into::into);
        }
        let respelt = match source {
            Source::Record => self.spelling.respell(node, value),
            Source::Default => None,
        };
        if self.takes_quoted_longs
            && source == Source::Record
            && let Some(number) = quoted_long(node, value)
        {
            write_long(number, &mut self.data);
            return Ok(());
        }
        let own = respelt.as_ref().map_or(value, |respelt| &respelt.value);
        write_scalar(node, own, source, &mut self.data)
            .ok_or_else(|| Error::misfit(node, value))?;
        self.guess = self.guess.take().or_else(|| respelt?.guess);
        Ok(())
    }

    fn array(&mut self, id: Id, items: &'a [Json], source: Source, depth: usize) -> Result<()> {
        if !items.is_empty() {
            write_size(items.len(), &mut self.data);
        }
        for item in items {
            self.any(id, item, source, depth)?;
        }
        write_size(0, &mut self.data);
        Ok(())
    }

    fn map(&mut self, id: Id, entries: &'a Object, source: Source, depth: usize) -> Result<()> {
        if !entries.is_empty() {
            write_size(entries.len(), &mut self.data);
        }
        for (key, value) in entries {
            self.work.spend(key.len() / 2)?;
            write_bytes(key.as_bytes(), &mut self.data);
            self.any(id, value, source, depth)
                .map_err(|it| it.in_field(key))?;
        }
        write_size(0, &mut self.data);
        Ok(())
    }

    fn record(
        &mut self,
        fields: &'a Fields,
        object: &'a Object,
        source: Source,
        depth: usize,
    ) -> Result<()> {
        if source == Source::Record
            && let Some(unknown) = object.keys().find(|it| !fields.contains_key(*it))
        {
            return Err(crate::Error::from(Error::UnknownField).in_field(unknown));
        }
        self.work.spend_on_names(fields.keys())?;
        for (name, field) in fields {
            let had_misfit = self.misfit.is_some();
            let written = match (object.get(name), &field.default) {
                (Some(value), _) => self.any(field.id, value, source, depth),
                (None, Some(default)) => self.any(field.id, default, Source::Default, depth),
                (None, None) => Err(Error::MissingField.into()),
            };
            written.map_err(|it| it.in_field(name))?;
            if !had_misfit {
                self.misfit = self.misfit.take().map(|it| it.in_field(name));
            }
        }
        Ok(())
    }

    /// Takes the likeliest reading that fits. If none does, the error is that of the likeliest.
    fn union(
        &mut self,
        id: Id,
        branches: &[Id],
        value: &'a Json,
        source: Source,
        depth: usize,
    ) -> Result<()> {
        let (start, had_misfit) = (self.data.len(), self.misfit.is_some());
        let mut first_failure = None;
        let mut readings = self.readings(id, branches, value, source)?;
        if self.takes_quoted_longs {
            readings.sort_by_key(|reading| {
                quoted_long(&self.nodes[branches[reading.index]], reading.value).is_some()
            });
        }
        for reading in readings {
            write_size(reading.index, &mut self.data);
            match self.any(branches[reading.index], reading.value, source, depth) {
                Ok(()) => return self.remember(id, value, reading),
                Err(error) if error.limit() == Some(Limit::Work) => return Err(error),
                Err(error) => first_failure = first_failure.or(Some((reading, error))),
            }
            self.data.truncate(start);
            self.misfit.take_if(|_| !had_misfit);
        }
        let (reading, error) = first_failure.ok_or(Error::EmptyUnion)?;
        self.remember(id, value, reading)?;
        Err(unions::with_branches(error, self.nodes, branches))
    }

    fn readings(
        &mut self,
        id: Id,
        branches: &[Id],
        value: &'a Json,
        source: Source,
    ) -> Result<Vec<Reading<'a>>> {
        if let Some(reading) = self.chosen.get(&(id, &raw const *value)) {
            return Ok(vec![*reading]);
        }
        let keys = value.as_object().into_iter().flat_map(Object::keys);
        self.work
            .spend(branches.len() * (1 + Work::steps_for_names(keys)))?;
        Ok(match source {
            Source::Record if self.spelling == Spelling::Own => {
                unions::readings(self.nodes, branches, value)
            }
            Source::Record => unions::foreign_readings(self.nodes, branches, value),
            Source::Default => unions::default_readings(self.nodes, branches, value),
        })
    }

    /// Only an object can lead into several branches.
    fn remember(&mut self, id: Id, value: &Json, reading: Reading<'a>) -> Result<()> {
        if value.as_object().is_some() {
            self.work.spend(unions::STEPS_TO_REMEMBER)?;
            self.chosen.insert((id, value), reading);
        }
        Ok(())
    }
}

/// `None` if the value does not fit.
fn write_scalar(node: &Node, value: &Json, source: Source, data: &mut Vec<u8>) -> Option<()> {
    use Primitive::{Boolean, Bytes, Double, Float, Int, Long, Null, String};
    let bytes = || match source {
        Source::Record => logical::bytes_of(node, value),
        Source::Default => logical::plain_bytes(value),
    };
    match (&node.kind, value) {
        (Kind::Primitive(Null), Json::Null) => {}
        (Kind::Primitive(Boolean), Json::Bool(flag)) => data.push(u8::from(*flag)),
        (Kind::Primitive(Int), _) => {
            write_long(i32::try_from(long(node, value, source)?).ok()?.into(), data)
        }
        (Kind::Primitive(Long), _) => write_long(long(node, value, source)?, data),
        (Kind::Primitive(Float), _) => data.extend(float::<f32>(value)?.to_le_bytes()),
        (Kind::Primitive(Double), _) => data.extend(float::<f64>(value)?.to_le_bytes()),
        (Kind::Primitive(String), Json::String(text)) => write_bytes(text.as_bytes(), data),
        (Kind::Primitive(Bytes), _) => write_bytes(&bytes()?, data),
        (Kind::Fixed(size), _) => data.extend(bytes().filter(|it| it.len() == *size)?),
        (Kind::Enum(symbols), Json::String(symbol)) => {
            write_size(symbols.get_index_of(symbol)?, data)
        }
        _ => return None,
    }
    Some(())
}

/// In a record, `100.0` and `1e2` are integers too, and a time may be text. In a default, Java takes neither.
fn long(node: &Node, value: &Json, source: Source) -> Option<i64> {
    value.parse_number().or_else(|| match (source, value) {
        (Source::Record, Json::String(text)) => Time::of(node)?.parse(text),
        (Source::Record, _) => value.parse_number::<Number>()?.to_integer(),
        (Source::Default, _) => None,
    })
}

/// JavaScript programs quote a `long` that a double cannot hold. In a time, fewer digits may be a date such as 20250131.
fn quoted_long(node: &Node, value: &Json) -> Option<i64> {
    let number: i64 = value.as_str()?.parse().ok()?;
    let is_large = number.unsigned_abs() >> f64::MANTISSA_DIGITS > 0;
    (node.is(Primitive::Long) && (is_large || Time::of(node).is_none())).then_some(number)
}

/// A number with or without quotes, or the name of NaN or an infinity. No number becomes an infinity.
fn float<T: FromStr + Into<f64> + Copy>(value: &Json) -> Option<T> {
    let text = value.text()?;
    let nearest: T = text.parse().ok()?;
    let overflows = nearest.into().is_infinite() && text.bytes().any(|it| it.is_ascii_digit());
    (!overflows).then_some(nearest)
}
