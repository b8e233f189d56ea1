//! One schema can be in the topic under several texts, because Confluent's registry and earlier releases print
//! differently. A stored text never changes, so a look-up compares two lists: the texts by which a stored schema is
//! found, and those that may have been stored for the request.

use std::collections::HashSet;
use std::mem::take;

use super::model::{self, File};
use super::normalize::Dialect;
use super::print::{self, Style};
use super::tokens::{next_token, quote, unquote};
use super::{OWN_FILE, Schema, descriptor, link, serialize, text};
use crate::Result;

impl Schema {
    /// A text that was normalised in another dialect is also found by its present normal form.
    pub(crate) fn found_by(&self, max_bytes: usize) -> Result<Vec<String>> {
        let mut texts = Texts::new(max_bytes);
        if self.has_written_entries()? {
            texts.add(|max_bytes| self.with_maps(max_bytes))?;
        } else if self.is_sorted() {
            texts.add(|max_bytes| self.text(true, max_bytes))?;
        }
        Ok(texts.other_than(&self.text))
    }

    /// Texts that keep all of the request come before Confluent's, which can lose options and digits.
    pub(crate) fn stored_as(&self, normalize: bool, max_bytes: usize) -> Result<Vec<String>> {
        let own = self.text(normalize, max_bytes)?;
        let mut texts = Texts::new(max_bytes - own.len());
        let confluents = self.as_confluent_reads_it();
        if normalize {
            for dialect in [Dialect::SortedOnly, Dialect::Confluent] {
                texts.add(|max_bytes| print::normalized(&self.files, dialect, max_bytes))?;
            }
            if let Some(mut file) = confluents {
                file.source_code_info = None;
                let mut files = vec![file];
                files.extend_from_slice(&self.files[1..]);
                link::resolve(&mut files)?;
                texts.add(|max_bytes| print::normalized(&files, Dialect::Confluent, max_bytes))?;
            }
        } else {
            if self.has_written_entries()? {
                texts.add(|max_bytes| self.with_maps(max_bytes))?;
            }
            if let Some(file) = confluents {
                texts.add(|max_bytes| print::file(&file, Style::Written, max_bytes))?;
            }
        }
        Ok(texts.other_than(&own))
    }

    /// `None` if Confluent reads the same file. Also if it reads an invalid one, since no usable version has that text.
    fn as_confluent_reads_it(&self) -> Option<File> {
        let has_weak_imports = !self.files[0].weak_dependency.is_empty();
        let file = match &self.descriptor {
            Some(data) => descriptor::parse_as_confluent(data),
            None if has_weak_imports || self.text.contains("\\x") => {
                text::parse(OWN_FILE, &bytes_as_characters(&self.text))
            }
            None => return None,
        };
        file.ok().map(without_weak_imports)
    }

    pub(crate) fn former_normal_form(&self, max_bytes: usize) -> Result<String> {
        print::normalized(&self.files, Dialect::SortedOnly, max_bytes)
    }

    fn is_sorted(&self) -> bool {
        let sorted = self.former_normal_form(self.text.len());
        sorted.is_ok_and(|sorted| sorted == self.text)
    }

    /// Whether the entry of a map is written as a message, as Java's serializer does.
    fn has_written_entries(&self) -> Result<bool> {
        let is_written = |it| model::map_entry(it).is_some() && !model::is_implicit_entry(it);
        let messages = link::messages(&self.files[..1])?;
        Ok(messages.values().any(|it| is_written(it.message)))
    }

    /// The text that is stored for this schema's descriptor, in which entries have become `map<>`.
    fn with_maps(&self, max_bytes: usize) -> Result<String> {
        let data = serialize::descriptor(&self.files, max_bytes)?;
        let file = descriptor::parse(OWN_FILE, &data, &self.files[1..])?;
        print::file(&file, Style::Written, max_bytes)
    }
}

/// Confluent does not print them.
fn without_weak_imports(mut file: File) -> File {
    let weak: HashSet<_> = file.weak_dependency.drain(..).collect();
    let public: HashSet<_> = file.public_dependency.drain(..).collect();
    for (index, path) in (0..).zip(take(&mut file.dependency)) {
        if public.contains(&index) {
            file.public_dependency.push(file.dependency.len() as i32);
        }
        if !weak.contains(&index) {
            file.dependency.push(path);
        }
    }
    file
}

/// Confluent has no strings of bytes, so it reads `"\x99"` as the character U+0099.
fn bytes_as_characters(mut text: &str) -> String {
    let mut changed = String::new();
    while let Some(token) = next_token(&mut text) {
        match unquote(token) {
            Some(bytes) if str::from_utf8(&bytes).is_err() => {
                let characters: String = bytes.into_iter().map(char::from).collect();
                changed += &quote(characters.as_bytes());
            }
            _ => changed += token,
        }
    }
    changed
}

/// Distinct texts with a limit on their sum.
struct Texts {
    all: Vec<String>,
    free_bytes: usize,
}

impl Texts {
    fn new(free_bytes: usize) -> Self {
        let all = Vec::new();
        Self { all, free_bytes }
    }

    fn add(&mut self, print: impl FnOnce(usize) -> Result<String>) -> Result<()> {
        let text = print(self.free_bytes)?;
        if !self.all.contains(&text) {
            self.free_bytes -= text.len();
            self.all.push(text);
        }
        Ok(())
    }

    fn other_than(mut self, known: &str) -> Vec<String> {
        self.all.retain(|text| text != known);
        self.all
    }
}
