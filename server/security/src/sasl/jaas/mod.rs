//! JAAS entries, from `sasl.jaas.config` or from a file of sections.

mod tokens;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use highwater_host::java::SystemProperties;
use highwater_host::text::decode_mostly_utf8;

use self::tokens::{Mistake, Token, Tokens};
use crate::sasl::error::SaslError;
use crate::sasl::mechanism::Mechanism;
use crate::sasl::settings::{self, JAAS_CONFIG, Settings};

/// One login module with its options: `<class> required key="value" ...;`.
#[derive(Clone, PartialEq, Eq)]
pub struct JaasEntry {
    module: String,
    /// Whether its control flag is `required` or `requisite`.
    is_required: bool,
    options: BTreeMap<String, String>,
    /// Why an option of a file was left out. That is an error only once the entry's section is used.
    unexpanded: Option<String>,
}

impl JaasEntry {
    /// Reads the value of `sasl.jaas.config`, which has exactly one entry.
    ///
    /// # Errors
    /// The place and kind of the mistake, without any of the text.
    pub fn parse(text: &str) -> Result<Self, SaslError> {
        let mut tokens = Tokens::new(text);
        let only_entry = |tokens: &mut Tokens<'_>| {
            let first = tokens.next()?;
            let entry = Self::read(first, tokens)?;
            match tokens.next()? {
                Token::End => Ok(entry),
                _ => Err(tokens.mistake("only one login module is allowed here")),
            }
        };
        only_entry(&mut tokens).map_err(|mistake| {
            let place = match mistake.line {
                1 => format!("character {}", mistake.column),
                line => format!("line {line}, character {}", mistake.column),
            };
            SaslError::new(JAAS_CONFIG, format!("{} ({place})", mistake.reason))
        })
    }

    /// The value of `sasl.jaas.config` for `mechanism` with these options, whatever characters they have.
    pub fn text<'a>(
        mechanism: Mechanism,
        options: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> String {
        let quoted = |text: &str| {
            let text = text.replace('\\', "\\\\").replace('"', "\\\"");
            // So that no config provider takes a part of it for a reference.
            let text = text.replace("${", "$\\{");
            format!("\"{}\"", text.replace('\n', "\\n").replace('\r', "\\r"))
        };
        let mut text = format!("{} required", mechanism.login_module());
        for (key, value) in options {
            let is_word = key.starts_with(|first: char| first.is_ascii_alphabetic())
                && (key.chars()).all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
            let key = if is_word { key.to_owned() } else { quoted(key) };
            text += &format!(" {key}={}", quoted(value));
        }
        text + ";"
    }

    /// The class of the login module.
    pub fn module(&self) -> &str {
        &self.module
    }

    pub fn option(&self, key: &str) -> Option<&str> {
        self.options.get(key).map(String::as_str)
    }

    /// The options whose key begins with `prefix`, without it.
    pub fn options_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (&'a str, &'a str)> {
        (self.options.iter())
            .filter_map(move |(key, value)| Some((key.strip_prefix(prefix)?, value.as_str())))
    }

    pub(crate) fn is_for(&self, mechanism: Mechanism) -> bool {
        self.module == mechanism.login_module()
    }

    /// Replaces `${name}` in the values, as Java does in a file and Kafka does not in `sasl.jaas.config`.
    fn expand(&mut self, properties: &SystemProperties) {
        self.options.retain(|key, value| {
            let cause = match properties.expand(value) {
                Ok(expanded) if value.is_empty() || !expanded.is_empty() => {
                    *value = expanded;
                    return true;
                }
                Ok(_) => format!("{value} is empty"),
                Err(name) => format!(
                    "the system property {name} is not set: add -D{name}=VALUE to KAFKA_OPTS"
                ),
            };
            self.unexpanded = Some(format!("in the option {key}, {cause}"));
            false
        });
    }

    fn read(first: Token, tokens: &mut Tokens<'_>) -> Result<Self, Mistake> {
        const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
        let Token::Text(module) = first else {
            return Err(tokens.mistake("the class of a login module is expected"));
        };
        let flag = match tokens.next()? {
            Token::Text(flag) => FLAGS.iter().position(|it| it.eq_ignore_ascii_case(&flag)),
            _ => None,
        };
        let flag =
            flag.ok_or_else(|| tokens.mistake("the word required must follow the login module"))?;
        let mut options = BTreeMap::new();
        loop {
            let key = match tokens.next()? {
                Token::Sign(';') => {
                    return Ok(Self {
                        module,
                        is_required: FLAGS[flag].starts_with("requi"),
                        options,
                        unexpanded: None,
                    });
                }
                Token::Text(key) => key,
                Token::End | Token::Sign('}') => {
                    return Err(tokens.mistake("the entry does not end with a semicolon"));
                }
                Token::Sign(_) => {
                    return Err(tokens.mistake(
                        "an option or a semicolon is expected; a value with special characters needs quotes",
                    ));
                }
            };
            match (tokens.next()?, tokens.next()?) {
                (Token::Sign('='), Token::Text(value)) => options.insert(key, value),
                _ => return Err(tokens.mistake("an option must have the form key=\"value\"")),
            };
        }
    }
}

impl fmt::Debug for JaasEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} [hidden]", self.module)
    }
}

/// A file of named sections, such as `KafkaServer { ... };`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct JaasFile {
    sections: BTreeMap<String, Vec<JaasEntry>>,
}

impl JaasFile {
    /// The file that the system property `java.security.auth.login.config` names.
    pub fn named_by(properties: &SystemProperties) -> Option<PathBuf> {
        let value = properties.get("java.security.auth.login.config")?;
        // A second equals sign tells Java to read no other file.
        let value = value.trim_start_matches('=').trim_matches(['"', '\'']);
        // With a property that is not set, reading the file fails and shows its name.
        let value = &properties
            .expand(value)
            .unwrap_or_else(|_| value.to_owned());
        let of_url = (value.strip_prefix("file://")).or_else(|| value.strip_prefix("file:"));
        let path = of_url.map_or_else(|| value.clone(), |path| path.replace("%20", " "));
        (!path.is_empty()).then(|| path.into())
    }

    /// Reads the file. `${name}` in a value stands for the system property that `KAFKA_OPTS`, or another variable of this
    /// process that Kafka's start script hands to Java, sets.
    ///
    /// # Errors
    /// The path, and the place and kind of the mistake, without any of the text.
    pub fn read(path: &Path, properties: &SystemProperties) -> Result<Self, SaslError> {
        let error = |reason| SaslError::new(format!("the JAAS file {}", path.display()), reason);
        let bytes = highwater_host::fs::read(path).map_err(|cause| error(cause.to_string()))?;
        let text = decode_mostly_utf8(&bytes)
            .map_err(|(line, reason)| error(format!("{reason} (line {line})")))?;
        let mut file = Self::parse(&text).map_err(|mistake| {
            error(format!(
                "{} (line {}, character {})",
                mistake.reason, mistake.line, mistake.column
            ))
        })?;
        for entry in file.sections.values_mut().flatten() {
            entry.expand(properties);
        }
        Ok(file)
    }

    pub fn section_names(&self) -> impl Iterator<Item = &str> {
        self.sections.keys().map(String::as_str)
    }

    /// The section `<listener>.KafkaServer`, or else `KafkaServer`.
    pub fn entries_for_listener(&self, listener_name: &str) -> Option<&[JaasEntry]> {
        let own = format!("{}.KafkaServer", listener_name.to_lowercase());
        self.section(&own).or_else(|| self.section("KafkaServer"))
    }

    /// The section `KafkaClient`.
    pub fn entries_for_client(&self) -> Option<&[JaasEntry]> {
        self.section("KafkaClient")
    }

    fn section(&self, name: &str) -> Option<&[JaasEntry]> {
        // For Java, a section without entries is not there.
        let entries = self.sections.get(name)?;
        (!entries.is_empty()).then_some(entries)
    }

    fn parse(text: &str) -> Result<Self, Mistake> {
        let mut tokens = Tokens::new(text);
        let mut sections = BTreeMap::new();
        loop {
            let name = match tokens.next()? {
                Token::End => return Ok(Self { sections }),
                Token::Sign(';') => continue,
                Token::Text(name) if sections.contains_key(&name) => {
                    return Err(tokens.mistake("an earlier section has the same name"));
                }
                Token::Text(name) => name,
                Token::Sign(_) => return Err(tokens.mistake("the name of a section is expected")),
            };
            if tokens.next()? != Token::Sign('{') {
                return Err(tokens.mistake("{ must follow the name of a section"));
            }
            let mut entries = Vec::new();
            loop {
                match tokens.next()? {
                    Token::Sign('}') => break,
                    Token::End => return Err(tokens.mistake("the section does not end with }")),
                    first => entries.push(JaasEntry::read(first, &mut tokens)?),
                }
            }
            sections.insert(name, entries);
        }
    }
}

/// The entries that count: that of `sasl.jaas.config`, or else those of a file's section.
///
/// A module that is not Kafka's may decide who logs in, so it is refused. Beside one for `mechanism` it may stand if its
/// control flag lets it fail, or if it is there for Kerberos or ZooKeeper.
pub(crate) fn entries(
    mechanism: Mechanism,
    settings: &Settings,
    section: Option<&[JaasEntry]>,
) -> Result<Vec<JaasEntry>, SaslError> {
    let (source, entries) = match settings::text(settings, JAAS_CONFIG) {
        Some(text) => (JAAS_CONFIG, vec![JaasEntry::parse(text)?]),
        None => ("the JAAS file", section.unwrap_or_default().to_vec()),
    };
    let is_known = |entry: &JaasEntry| Mechanism::ALL.iter().any(|known| entry.is_for(*known));
    if let Some(cause) = entries.iter().find_map(|entry| entry.unexpanded.as_ref()) {
        return Err(SaslError::new(source, cause.as_str()));
    }
    let has_own = entries.iter().any(|entry| entry.is_for(mechanism));
    let is_idle = |entry: &JaasEntry| {
        let of_others = ["Krb5LoginModule", ".DigestLoginModule"];
        !entry.is_required || of_others.iter().any(|name| entry.module.ends_with(name))
    };
    match entries
        .iter()
        .find(|entry| !(is_known(entry) || (has_own && is_idle(entry))))
    {
        Some(unknown) => Err(SaslError::new(
            source,
            format!(
                "the login module {} is not supported; {mechanism} requires {}",
                unknown.module,
                mechanism.login_module()
            ),
        )),
        None => Ok(entries),
    }
}

/// The error for a mechanism that lacks its entry, which would have `options`.
pub(crate) fn missing(mechanism: Mechanism, options: &str) -> SaslError {
    let entry = format!("{} required {options}", mechanism.login_module());
    SaslError::new(
        JAAS_CONFIG,
        format!(
            "{mechanism} needs an entry like `{};`, here or in the JAAS file that KAFKA_OPTS names",
            entry.trim_end()
        ),
    )
}

/// Names and passwords of the options `user_NAME` in the entries for `mechanism`. The first entry with a name counts.
pub(crate) fn users(mechanism: Mechanism, entries: &[JaasEntry]) -> BTreeMap<String, String> {
    (entries.iter().rev())
        .filter(|entry| entry.is_for(mechanism))
        .flat_map(|entry| entry.options_with("user_"))
        .map(|(name, password)| (name.to_owned(), password.to_owned()))
        .collect()
}

#[cfg(test)]
mod tests;
