//! What `protoc` demands of a file beyond its syntax. The registry's API demands less, as Confluent's does.
//!
//! prost-reflect resolves the names, and checks numbers and options. [`rules`] has the rest. prost-reflect gets every
//! file as proto2 and with unique JSON names, because its own rules for those are stricter than `protoc`'s. For the
//! same reason it does not read the values in braces of options, which no record depends on.

mod rules;

use std::collections::{BTreeSet, HashMap, HashSet};

use prost_reflect::DescriptorPool;

use super::error::{Error, Report};
use super::link::{self, BUILT_IN};
use super::model::{self, File};
use super::tokens::next_token;
use super::{OWN_FILE, text};
use crate::{Import, Names, Result};
pub(crate) use rules::Mistake;

pub(crate) fn check(text: &str, imports: &[Import<'_>]) -> Result<()> {
    let own = parse(OWN_FILE, text)?;
    // A copy of a built-in file would collide with it.
    let is_copy = |other: &File| {
        let is_in_own =
            |it: &model::Message| own.message_type.iter().any(|own| own.name == it.name);
        link::is_well_known(other)
            && other.package == own.package
            && other.message_type.iter().any(is_in_own)
    };
    if BUILT_IN.iter().any(is_copy) {
        return Ok(());
    }
    let files = imports.iter().map(|(name, text)| parse(name, text));
    let mut files = files.collect::<Result<Vec<_>>>()?;
    rules::before_linking(&own)?;
    files.push(own);
    let proto3 = files.iter().filter(|it| model::is_proto3(it));
    let proto3 = HashSet::from_iter(proto3.map(|it| it.name().to_owned()));

    let mut pool = DescriptorPool::new();
    let well_known = BUILT_IN.iter().filter(|it| link::is_well_known(it));
    pool.add_file_descriptor_protos(well_known.cloned())
        .expect("the built-in files are valid");
    let mut exports = HashMap::new();
    for mut file in files {
        spell_out_imports(&mut file, &mut exports);
        for import in file.dependency.iter().filter(|it| Names::is_built_in(it)) {
            // The pool skips a name that it has, and reports a missing one as the fault of its importer.
            if let Some(built_in) = built_in(import) {
                add(&mut pool, built_in)?;
            }
        }
        file.syntax = None;
        model::change_scopes(&mut file, |_, scope| {
            for field in &mut scope.field {
                field.json_name = Some(field.name().to_owned());
            }
        });
        add(&mut pool, file)?;
    }
    let own = pool.get_file_by_name(OWN_FILE).expect("it has been added");
    rules::after_linking(&own, &proto3)
}

fn add(pool: &mut DescriptorPool, file: File) -> Result<()> {
    let name = file.name().to_owned();
    pool.add_file_descriptor_proto(file).map_err(|error| {
        let mut cause = Report::of(&error);
        if cause.to_string().starts_with("name 'confluent.") {
            cause.add(". Confluent's options need `import \"confluent/meta.proto\";`, and its types their own imports");
        }
        let error = crate::Error::from(match error.line() {
            Some(line) => Error::Syntax {
                line: line + 1,
                cause,
            },
            None => Error::Unusable(cause),
        });
        if name == OWN_FILE {
            error
        } else {
            error.in_reference(&name)
        }
    })
}

/// prost-reflect does not take the words `inf` and `nan` for the value of an option, so they become a number.
fn parse(name: &str, mut text: &str) -> Result<File> {
    let (mut rewritten, mut previous) = (String::new(), ["", ""]);
    while let Some(token) = next_token(&mut text) {
        rewritten += match (previous, token) {
            ([option, "="], "inf" | "nan") if option != "default" => "0.0",
            _ => token,
        };
        if !token.trim().is_empty() && !token.starts_with('/') {
            previous = [previous[1], token];
        }
    }
    text::parse(name, &rewritten)
}

/// Adds to a file's imports what those import publicly, which prost-reflect follows for only one step. `exports` has
/// that for each earlier file.
fn spell_out_imports(file: &mut File, exports: &mut HashMap<String, BTreeSet<String>>) {
    let (mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new());
    for (index, import) in (0..).zip(&file.dependency) {
        let indirect = exports.get(import).into_iter().flatten();
        visible.extend(indirect.clone().cloned());
        if file.public_dependency.contains(&index) {
            exported.extend(indirect.chain([import]).cloned());
        }
    }
    file.dependency.extend(visible);
    file.public_dependency.clear();
    exports.insert(file.name().to_owned(), exported);
}

/// The file with this path among those that every serializer knows. [`BUILT_IN`] has one file for each package.
fn built_in(import: &str) -> Option<File> {
    let (folder, stem) = import.strip_suffix(".proto")?.rsplit_once('/')?;
    let mut file = if folder.starts_with("google/protobuf") {
        // `protoc` comes with these too, but no record uses their types.
        (stem == "plugin" || stem.ends_with("_features")).then(File::default)?
    } else {
        let package = folder.trim_end_matches('s').replace('/', ".");
        let mut file = BUILT_IN.iter().find(|it| it.package() == package)?.clone();
        let is_declared = |name: &str| match (stem, name) {
            ("meta", "Meta" | "Rule") | ("datetime", "TimeZone") => true,
            _ => name.eq_ignore_ascii_case(&stem.replace('_', "")),
        };
        file.message_type.retain(|it| is_declared(it.name()));
        file.enum_type.retain(|it| is_declared(it.name()));
        Some(file).filter(|it| it.message_type.len() + it.enum_type.len() > 0)?
    };
    let well_known = BUILT_IN.iter().filter(|it| link::is_well_known(it));
    file.dependency = well_known.map(|it| it.name().to_owned()).collect();
    file.name = Some(import.to_owned());
    Some(file)
}
