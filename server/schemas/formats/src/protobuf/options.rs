//! Options as they are written, such as `(shop.limits).each = {least: 1}`. They need no declaration.

use indexmap::IndexMap;
pub(super) use prost_reflect::prost_types::UninterpretedOption as WrittenOption;

use super::Error;
use super::layout::Layout;
use super::tokens::{next_token, quote, unquote};
use crate::Result;

const MAX_DEPTH: usize = 32;
/// How many options [`flag`] searches, since a message is asked once for each field that uses it.
const MAX_SEARCHED: usize = 50;
/// The made-up extension that holds the bytes of a descriptor's undeclared options.
pub(super) const UNDECLARED: &str = "unknown_fields";

/// The written options of any kind of declaration.
macro_rules! options_of {
    ($declaration:expr) => {
        match &$declaration.options {
            Some(options) => &options.uninterpreted_option[..],
            None => &[],
        }
    };
}
pub(super) use options_of;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Name {
    Field(String),
    Extension(String),
}

impl Name {
    pub(super) fn as_str(&self) -> &str {
        let (Self::Field(name) | Self::Extension(name)) = self;
        name
    }

    /// Whether it is an extension, and not one of `confluent/meta.proto`.
    pub(super) fn is_custom(&self) -> bool {
        matches!(self, Self::Extension(name) if !name.starts_with("confluent."))
    }

    /// Its spelling before `=`.
    fn as_path_part(&self) -> String {
        match self {
            Self::Field(name) => name.clone(),
            Self::Extension(name) => format!("({name})"),
        }
    }

    /// Its spelling before `:`.
    pub(super) fn as_key(&self) -> String {
        match self {
            Self::Field(name) => name.clone(),
            Self::Extension(name) => format!("[{name}]"),
        }
    }
}

pub(super) type Fields = IndexMap<Name, Value>;

#[derive(Clone)]
pub(super) enum Value {
    /// A number, a boolean or an enum's symbol.
    Literal(String),
    String(Vec<u8>),
    List(Vec<Value>),
    Message(Box<Fields>),
}

impl Value {
    /// A single value counts as a list of one.
    pub(super) fn into_items(self) -> Vec<Self> {
        match self {
            Self::List(items) => items,
            single => vec![single],
        }
    }

    /// Turns `1` at the path `a.b` into `{a: {b: 1}}`.
    pub(super) fn nested_in(self, path: Vec<Name>) -> Self {
        let wrap = |value, name| Self::Message(Fields::from([(name, value)]).into());
        path.into_iter().rfold(self, wrap)
    }

    pub(super) fn print(&self, out: &mut Layout) -> Result<()> {
        match self {
            Self::Literal(text) => out.push(text),
            Self::String(bytes) => out.push(&quote(bytes)),
            Self::List(items) => out.list(["[", "]"], items, Self::print),
            Self::Message(fields) => out.list(["{", "}"], fields.iter(), |(name, value), out| {
                write!(out, "{}: ", name.as_key())?;
                value.print(out)
            }),
        }
    }
}

pub(super) struct Assignment {
    /// The option, and then any fields within it. It is never empty.
    pub(super) path: Vec<Name>,
    pub(super) value: Value,
}

impl Assignment {
    pub(super) fn standard(name: &str, value: Value) -> Self {
        let path = vec![Name::Field(name.to_owned())];
        Self { path, value }
    }

    pub(super) fn read(option: &WrittenOption) -> Result<Self> {
        let path = Vec::from_iter(option.name.iter().map(|part| {
            if part.is_extension {
                Name::Extension(part.name_part.clone())
            } else {
                Name::Field(part.name_part.clone())
            }
        }));
        match written_value(option) {
            Some(value) if (1..=MAX_DEPTH).contains(&path.len()) => Ok(Self { path, value }),
            _ => Err(Error::InvalidOption(spell(&path).into()).into()),
        }
    }

    pub(super) fn print(&self, out: &mut Layout) -> Result<()> {
        write!(out, "{} = ", spell(&self.path))?;
        self.value.print(out)
    }
}

fn spell(path: &[Name]) -> String {
    Vec::from_iter(path.iter().map(Name::as_path_part)).join(".")
}

/// Whether `option` assigns to the standard option `name` as a whole.
pub(super) fn is_standard(option: &WrittenOption, name: &str) -> bool {
    matches!(&option.name[..], [part] if !part.is_extension && part.name_part == name)
}

/// The value of a standard option that is true or false.
pub(super) fn flag(options: &[WrittenOption], name: &str) -> Option<bool> {
    let mut searched = options.iter().take(MAX_SEARCHED);
    let option = searched.find(|option| is_standard(option, name))?;
    option.identifier_value().parse().ok()
}

/// The symbol that `features = {…}` gives to one feature of an edition.
pub(super) fn feature(options: &[WrittenOption], name: &str) -> Option<String> {
    let option = options.iter().find(|it| is_standard(it, "features"))?;
    let Value::Message(mut features) = written_value(option)? else {
        return None;
    };
    match features.swap_remove(&Name::Field(name.to_owned()))? {
        Value::Literal(symbol) => Some(symbol),
        _ => None,
    }
}

fn written_value(option: &WrittenOption) -> Option<Value> {
    let literals = [
        option.identifier_value.clone(),
        option.positive_int_value.map(|number| number.to_string()),
        option.negative_int_value.map(|number| number.to_string()),
        option.double_value.map(|number| format!("{number:?}")),
    ];
    if let Some(text) = literals.into_iter().flatten().next() {
        Some(Value::Literal(text))
    } else if let Some(bytes) = &option.string_value {
        Some(Value::String(bytes.clone()))
    } else if let Some(rewritten_list) = option.aggregate_value().strip_prefix('=') {
        Parser(rewritten_list).value(0)
    } else {
        Parser(&format!("{{{} }}", option.aggregate_value())).value(0)
    }
}

/// The rest of a value in Protobuf's text format. protox-parse has put a space between all tokens.
struct Parser<'a>(&'a str);

impl Parser<'_> {
    fn skip(&mut self, any_of: &[char]) -> bool {
        self.0 = self.0.trim_start();
        self.0.starts_with(any_of) && next_token(&mut self.0).is_some()
    }

    fn value(&mut self, depth: usize) -> Option<Value> {
        if depth > MAX_DEPTH {
            None
        } else if self.skip(&['{', '<']) {
            self.message(depth)
        } else if self.skip(&['[']) {
            self.list(depth)
        } else if self.0.starts_with('"') {
            self.string()
        } else {
            self.literal()
        }
    }

    /// The values of a repeated name become a list.
    fn message(&mut self, depth: usize) -> Option<Value> {
        let mut fields = Fields::new();
        while !self.skip(&['}', '>']) {
            let name = self.name()?;
            self.skip(&[':']);
            let mut value = self.value(depth + 1)?;
            if let Some(earlier) = fields.get_mut(&name) {
                let mut items = std::mem::replace(earlier, Value::List(Vec::new())).into_items();
                items.extend(value.into_items());
                value = Value::List(items);
            }
            fields.insert(name, value);
            self.skip(&[',', ';']);
        }
        Some(Value::Message(fields.into()))
    }

    fn name(&mut self) -> Option<Name> {
        if self.skip(&['[']) {
            return Some(Name::Extension(self.until(']')?.replace(' ', "")));
        }
        let mut name = self.until(' ').filter(|word| *word != ".")?.to_owned();
        // Confluent stores the names of some extensions without their brackets.
        while self.skip(&['.']) {
            name.extend([".", self.until(' ')?]);
        }
        Some(Name::Field(name))
    }

    fn list(&mut self, depth: usize) -> Option<Value> {
        let mut items = Vec::new();
        while !self.skip(&[']']) {
            items.push(self.value(depth + 1)?);
            self.skip(&[',']);
        }
        Some(Value::List(items))
    }

    /// Adjacent literals are one string.
    fn string(&mut self) -> Option<Value> {
        let mut bytes = Vec::new();
        while self.0.starts_with('"') {
            bytes.extend(unquote(next_token(&mut self.0)?)?);
            self.0 = self.0.trim_start();
        }
        Some(Value::String(bytes))
    }

    fn literal(&mut self) -> Option<Value> {
        let sign = if self.skip(&['-']) { "-" } else { "" };
        let word = self.until(' ')?;
        let is_word = word.starts_with(|it: char| it.is_alphanumeric() || it == '_');
        is_word.then(|| Value::Literal(format!("{sign}{word}")))
    }

    fn until(&mut self, end: char) -> Option<&str> {
        let (taken, rest) = self.0.trim_start().split_once(end)?;
        self.0 = rest;
        Some(taken)
    }
}
