//! JAAS entries, from `sasl.jaas.config` or from a file of sections.

mod tokens;

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use self::tokens::{Mistake, Token, Tokens};
use crate::error::SaslError;
use crate::mechanism::Mechanism;
use crate::settings::{self, JAAS_CONFIG, Settings};

/// One login module with its options: `<class> required key="value" ...;`.
#[derive(Clone, PartialEq, Eq)]
pub struct JaasEntry {
    module: String,
    options: BTreeMap<String, String>,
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
                _ => Err(tokens.mistake("only one login module may stand here")),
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

    /// The value of an option.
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

    fn read(first: Token, tokens: &mut Tokens<'_>) -> Result<Self, Mistake> {
        const FLAGS: [&str; 4] = ["required", "requisite", "sufficient", "optional"];
        let Token::Text(module) = first else {
            return Err(tokens.mistake("the class of a login module is expected"));
        };
        match tokens.next()? {
            Token::Text(flag) if FLAGS.iter().any(|known| known.eq_ignore_ascii_case(&flag)) => {}
            _ => return Err(tokens.mistake("the word required must follow the login module")),
        }
        let mut options = BTreeMap::new();
        loop {
            let key = match tokens.next()? {
                Token::Sign(';') => return Ok(Self { module, options }),
                Token::Text(key) => key,
                Token::End | Token::Sign('}') => {
                    return Err(tokens.mistake("the entry does not end with a semicolon"));
                }
                Token::Sign(_) => {
                    return Err(tokens.mistake(
                        "an option or a semicolon is expected; a value with signs needs quotes",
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
    /// The file that `-Djava.security.auth.login.config=` names in the value of `KAFKA_OPTS`.
    pub fn path_in(kafka_opts: &str) -> Option<PathBuf> {
        let value = (kafka_opts.split_whitespace().rev()).find_map(|option| {
            (option.trim_start_matches(['"', '\'']))
                .strip_prefix("-Djava.security.auth.login.config=")
        })?;
        // A second equals sign tells Java to read no other file.
        let value = value.trim_start_matches('=').trim_matches(['"', '\'']);
        let path = (value.strip_prefix("file://"))
            .or_else(|| value.strip_prefix("file:"))
            .unwrap_or(value);
        (!path.is_empty()).then(|| path.into())
    }

    /// Reads the file.
    ///
    /// # Errors
    /// The path, and the place and kind of the mistake, without any of the text.
    pub fn read(path: impl AsRef<Path>) -> Result<Self, SaslError> {
        let path = path.as_ref();
        let error = |reason| SaslError::new(format!("the JAAS file {}", path.display()), reason);
        let bytes = highwater_host::fs::read(path).map_err(|cause| error(cause.to_string()))?;
        let text = String::from_utf8(bytes).map_err(|_| error("it is not UTF-8".to_owned()))?;
        Self::parse(&text).map_err(|mistake| {
            error(format!(
                "{} (line {}, character {})",
                mistake.reason, mistake.line, mistake.column
            ))
        })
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
        self.sections.get(name).map(Vec::as_slice)
    }

    fn parse(text: &str) -> Result<Self, Mistake> {
        let mut tokens = Tokens::new(text);
        let mut sections = BTreeMap::new();
        loop {
            let name = match tokens.next()? {
                Token::End => return Ok(Self { sections }),
                Token::Sign(';') => continue,
                Token::Text(name) if sections.contains_key(&name) => {
                    return Err(tokens.mistake("a section of this name came before"));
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
/// A module that is not Kafka's would decide who logs in, so it is refused, unless it stands in a section beside one for
/// `mechanism`, where it serves another mechanism.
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
    match entries.iter().find(|entry| !is_known(entry)) {
        Some(unknown) if !entries.iter().any(|entry| entry.is_for(mechanism)) => {
            Err(SaslError::new(
                source,
                format!(
                    "the login module {} is not supported; {mechanism} takes {}",
                    unknown.module,
                    mechanism.login_module()
                ),
            ))
        }
        _ => Ok(entries),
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
