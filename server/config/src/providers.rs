//! Config providers (KIP-297, KIP-421): `${provider:[path:]key}` in a value stands for a variable, an entry of a
//! properties file or the content of a file.
//!
//! Only what the operator gives a process comes here. Values that clients set at run time never do: DescribeConfigs
//! and error texts would show them the broker's files and environment.

use std::collections::HashMap;
use std::path::{Path, PathBuf};

use regex::Regex;

use crate::error::ConfigError;
use crate::properties::read_properties_file;
use crate::property::Property;
use crate::text::{TextError, read_text};

pub(crate) const CONFIG_PROVIDERS: &str = "config.providers";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";

/// Looks up a variable of the environment.
pub(crate) type Variables<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Whether `key` is `config.providers`, or the class or a known parameter of a provider.
pub fn is_provider_key(key: &str) -> bool {
    let endings = [".class", ".param.allowed.paths", ".param.allowlist.pattern"];
    key == CONFIG_PROVIDERS
        || key.starts_with("config.providers.") && endings.iter().any(|end| key.ends_with(end))
}

/// Replaces references by what the providers that `properties` declare give, once. As in Kafka, a reference that has
/// no answer stays as it is; [`Property::mistake`] then says why. Each key must be there once.
///
/// # Errors
/// When a provider is declared wrongly, or a file that it is asked for cannot be read.
pub fn resolve_references(
    properties: &mut [Property],
    variables: Variables<'_>,
) -> Result<(), ConfigError> {
    let providers = declared(properties)?;
    for property in properties {
        resolve(property, &providers, variables)?;
    }
    Ok(())
}

enum Provider {
    Env(Option<Regex>),
    File(AllowedPaths),
    Directory(AllowedPaths),
}

enum Answer {
    Value(String),
    Missing(&'static str),
}

fn invalid(property: &Property, reason: impl Into<String>) -> ConfigError {
    ConfigError::invalid(&property.key, property.written.trim(), reason)
}

fn declared(properties: &[Property]) -> Result<HashMap<String, Provider>, ConfigError> {
    let find = |key: &str| properties.iter().find(|property| property.key == key);
    let names = find(CONFIG_PROVIDERS).map_or("", |property| &property.written);
    let mut providers = HashMap::new();
    for name in names.split(',').map(str::trim) {
        let setting = |key: &str| find(&format!("{CONFIG_PROVIDERS}.{name}.{key}"));
        let Some(class) = setting("class") else {
            continue;
        };
        let paths = || AllowedPaths::new(setting("param.allowed.paths"));
        let provider = match class.written.trim().strip_prefix(PACKAGE) {
            Some("EnvVarConfigProvider") => Provider::Env(
                setting("param.allowlist.pattern")
                    .map(allowlist)
                    .transpose()?,
            ),
            Some("FileConfigProvider") => Provider::File(paths()?),
            Some("DirectoryConfigProvider") => Provider::Directory(paths()?),
            _ => {
                let classes = "EnvVarConfigProvider, FileConfigProvider or DirectoryConfigProvider";
                return Err(invalid(class, format!("{PACKAGE}{classes} is expected")));
            }
        };
        providers.insert(name.to_owned(), provider);
    }
    Ok(providers)
}

fn allowlist(pattern: &Property) -> Result<Regex, ConfigError> {
    highwater_pattern::whole(pattern.written.trim()).map_err(|_| {
        invalid(
            pattern,
            "a regular expression without look-around is expected",
        )
    })
}

/// Real paths; none means that all are allowed.
struct AllowedPaths(Vec<PathBuf>);

impl AllowedPaths {
    fn new(setting: Option<&Property>) -> Result<Self, ConfigError> {
        let Some(setting) = setting.filter(|setting| !setting.written.trim().is_empty()) else {
            return Ok(AllowedPaths(Vec::new()));
        };
        let real = |text: &str| match Path::new(text.trim()) {
            path if path.is_relative() => Err(invalid(setting, "absolute paths are expected")),
            path => path
                .canonicalize()
                .map_err(|error| invalid(setting, format!("{text}: {error}"))),
        };
        let paths = setting.written.trim().split_terminator(',').map(real);
        paths.collect::<Result<_, _>>().map(AllowedPaths)
    }

    /// Links and `..` are followed before the comparison.
    fn admit(&self, path: &str) -> Option<PathBuf> {
        if self.0.is_empty() {
            return Some(path.into());
        }
        let real = Path::new(path).canonicalize().ok()?;
        self.0
            .iter()
            .any(|allowed| real.starts_with(allowed))
            .then_some(real)
    }
}

impl Provider {
    fn get(&self, path: &str, key: &str, variables: Variables<'_>) -> Result<Answer, String> {
        const NOT_ALLOWED: Answer = Answer::Missing("the path is not covered by allowed.paths");
        let or_missing =
            |value: Option<String>, reason| value.map_or(Answer::Missing(reason), Answer::Value);
        Ok(match self {
            Provider::Env(_) if !path.is_empty() => {
                return Err(
                    "EnvVarConfigProvider accepts only a variable's name, without path or default"
                        .to_owned(),
                );
            }
            Provider::Env(Some(allowlist)) if !allowlist.is_match(key) => {
                Answer::Missing("the variable does not match allowlist.pattern")
            }
            Provider::Env(_) => or_missing(variables(key), "the variable is not set"),
            _ if path.is_empty() => Answer::Missing("${provider:path:key} is expected"),
            Provider::File(allowed) => {
                let Some(file) = allowed.admit(path) else {
                    return Ok(NOT_ALLOWED);
                };
                let entries = read_properties_file(&file, &[]).map_err(without_content)?;
                let entry = entries.into_iter().rfind(|entry| entry.key == key);
                or_missing(entry.map(|entry| entry.written), "the file has no such key")
            }
            Provider::Directory(allowed) => {
                let Some(directory) = allowed.admit(path) else {
                    return Ok(NOT_ALLOWED);
                };
                let file = directory.join(key);
                let is_there = file.file_name().is_some_and(|name| name == key) && file.is_file();
                let text = is_there.then(|| read_text(&file)).transpose();
                or_missing(
                    text.map_err(without_content)?,
                    "the directory has no such file",
                )
            }
        })
    }
}

/// A parser's reason may quote the line, and these files hold secrets.
fn without_content(error: TextError) -> String {
    match error {
        TextError::Unreadable(..) => format!("cannot read {error}"),
        TextError::Malformed(place, _) => format!("{place} has a bad escape or encoding"),
    }
}

fn resolve(
    property: &mut Property,
    providers: &HashMap<String, Provider>,
    variables: Variables<'_>,
) -> Result<(), ConfigError> {
    let mut resolved = String::new();
    for piece in property.written.split_inclusive('}') {
        let Some((before, name, rest)) = reference_at_end(piece) else {
            resolved.push_str(piece);
            continue;
        };
        let (path, key) = rest.split_once(':').unwrap_or(("", rest));
        let answer = match providers.get(name) {
            Some(provider) => provider
                .get(path, key, variables)
                .map_err(|reason| invalid(property, reason))?,
            None if rest.starts_with('-') => Answer::Missing("shell variables are not expanded"),
            None => Answer::Missing(
                "the provider is not listed in config.providers, or has no class configured",
            ),
        };
        match answer {
            Answer::Value(value) => resolved.extend([before, &value]),
            Answer::Missing(reason) => {
                resolved.push_str(piece);
                property.unresolved = Some(format!(
                    "a config provider reference is left unresolved: {reason}"
                ));
            }
        }
    }
    property.resolved = (resolved != property.written).then_some(resolved);
    Ok(())
}

/// Takes `before${name:rest}` apart.
fn reference_at_end(text: &str) -> Option<(&str, &str, &str)> {
    let (before, reference) = text.strip_suffix('}')?.split_once("${")?;
    let (name, rest) = reference.split_once(':')?;
    Some((before, name, rest))
}

#[cfg(test)]
mod tests;
