//! Protobuf schemas. A client sends a `.proto` text or its binary descriptor, and both are stored as text:
//!
//! ```text
//! descriptor ──▶ text ──▶ File ──▶ print             the stored text
//!                          └─▶ link ──▶ normalize    the stored text with `normalize`
//!                               ├─▶ compatibility
//!                               └─▶ pool ──▶ records
//! ```
//!
//! Confluent's registry demands only that a schema parses and that its type names resolve. So prost-reflect, which is
//! nearly as strict as `protoc`, is used only for binary data, and for the files that users bring (`strict`).

mod compatibility;
mod descriptor;
mod error;
mod layout;
mod link;
mod memory;
mod model;
mod normalize;
mod options;
mod pool;
mod print;
mod records;
mod serialize;
mod spellings;
pub(crate) mod strict;
#[cfg(test)]
mod tests;
mod text;
mod tokens;

use std::collections::HashSet;
use std::sync::OnceLock;

use base64::display::Base64Display;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use prost_reflect::DescriptorPool;

use crate::{Import, Names, Origin, Output, Result, Work};
pub(crate) use error::Error;
use model::{Enum, File, Message};
use normalize::Dialect;
use print::Style;

/// The name of a schema's own file, as in Confluent's descriptors.
const OWN_FILE: &str = "default";

pub(crate) struct Schema {
    /// The text that is stored without `normalize`.
    text: String,
    /// What the client sent, if that was a descriptor.
    descriptor: Option<Vec<u8>>,
    /// The schema's own file and then its references, with fully qualified type names.
    files: Vec<File>,
    /// Built for the first record.
    pool: OnceLock<Result<DescriptorPool>>,
}

impl Schema {
    pub(crate) fn names(text: &str) -> Result<Names> {
        let file = text::parse(OWN_FILE, text)?;
        let package = model::package(&file);
        let messages = file.message_type.iter().map(Message::name);
        let types = messages.chain(file.enum_type.iter().map(Enum::name));
        let defined = types.map(|name| format!("{package}.{name}")).collect();
        let mut needed = file.dependency;
        needed.retain(|import| !Names::is_built_in(import));
        Ok(Names {
            defined,
            needed,
            package: file.package,
            ..Names::default()
        })
    }

    pub(crate) fn parse(sent: &str, imports: &[Import<'_>], origin: Origin) -> Result<Self> {
        let mut files = Vec::with_capacity(1 + imports.len());
        for (name, text) in imports {
            let mut file = read(name, text, &[]).map_err(|error| error.in_reference(name))?;
            file.source_code_info = None;
            files.push(file);
        }
        let mut own = read(OWN_FILE, sent, &files)?;
        let text = print::in_proportion(&own, Style::Written, sent.len())?;
        own.source_code_info = None;
        files.insert(0, own);
        let unknown_type = link::resolve(&mut files)?;
        if origin == Origin::New {
            if let Some(error) = unknown_type.or_else(|| repeated_name(&files[0])) {
                return Err(error.into());
            }
            if text.is_empty() {
                return Err(Error::Empty.into());
            }
        }
        Ok(Self {
            text,
            descriptor: as_descriptor(sent),
            files,
            pool: OnceLock::new(),
        })
    }

    pub(crate) fn text(&self, normalize: bool, max_bytes: usize) -> Result<String> {
        if normalize {
            print::normalized(&self.files, Dialect::Stored, max_bytes)
        } else {
            Output::print(&self.text, max_bytes)
        }
    }

    pub(crate) fn text_without_extensions(&self, max_bytes: usize) -> Result<String> {
        let as_written = text::parse(OWN_FILE, &self.text)?;
        print::file(&as_written, Style::WithoutExtensions, max_bytes)
    }

    pub(crate) fn serialized(&self, max_bytes: usize) -> Result<String> {
        let data = serialize::descriptor(&self.files, max_bytes)?;
        Output::print(Base64Display::new(&data, &BASE64_STANDARD), max_bytes)
    }

    pub(crate) fn incompatibilities(&self, writer: &Self, work: &mut Work) -> Result<Vec<String>> {
        compatibility::reasons(&self.files, &writer.files, work)
    }
}

/// A descriptor comes in Base64, which no text with a declaration is.
fn as_descriptor(sent: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(sent.trim()).ok()
}

fn read(name: &str, sent: &str, imports: &[File]) -> Result<File> {
    match as_descriptor(sent) {
        Some(data) => descriptor::parse(name, &data, imports),
        None => text::parse(name, sent),
    }
}

fn repeated_name(file: &File) -> Option<Error> {
    let messages = file.message_type.iter().map(Message::name);
    let mut names = messages.chain(file.enum_type.iter().map(Enum::name));
    let mut seen = HashSet::new();
    let repeated = names.find(|name| !seen.insert(*name))?;
    Some(Error::DefinedTwice(repeated.into()))
}
