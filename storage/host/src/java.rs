//! The system properties that Java would have if Kafka's scripts started it in this environment.

use std::collections::BTreeMap;

use crate::text::decode_mostly_utf8;

/// The variable that only `kafka-server-start.sh` passes to Java; the tools' scripts do not.
const OF_SERVER: &str = "EXTRA_ARGS";
/// Bitnami's image takes `KAFKA_OPTS` from the file that this names.
const OPTIONS_FILE: &str = "KAFKA_OPTS_FILE";

/// The variables with options for Java, in the order in which it reads them. The last value of a property counts.
pub const VARIABLES: [&str; 11] = [
    "JAVA_TOOL_OPTIONS",
    "JDK_JAVA_OPTIONS",
    "KAFKA_HEAP_OPTS",
    "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",
    "KAFKA_JMX_OPTS",
    "KAFKA_LOG4J_OPTS",
    "KAFKA_OPTS",
    OPTIONS_FILE,
    OF_SERVER,
    "_JAVA_OPTIONS",
];

/// Properties that Java sets itself, and the variables that say the same.
const BUILT_IN: [(&str, &str); 4] = [
    ("user.home", "HOME"),
    ("user.name", "USER"),
    ("user.dir", "PWD"),
    ("java.home", "JAVA_HOME"),
];

/// The options `-Dname=value`. `Debug` leaves the values out, which may be passwords.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct SystemProperties {
    /// The value, and the variable that gave it.
    given: BTreeMap<String, (String, &'static str)>,
    built_in: BTreeMap<&'static str, String>,
    unreadable: Option<String>,
}

impl std::fmt::Debug for SystemProperties {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.given.keys()).finish()
    }
}

/// A variable of this process. Bytes that are no UTF-8 are ISO-8859-1, so that they do not hide the rest.
pub fn process_variable(name: &str) -> Option<String> {
    let value = std::env::var_os(name)?;
    let text = decode_mostly_utf8(value.as_encoded_bytes());
    Some(text.unwrap_or_else(|_| value.to_string_lossy().into_owned()))
}

impl SystemProperties {
    /// The properties of a broker or controller that is started with the variables of this process.
    pub fn of_process() -> Self {
        Self::of_server(process_variable)
    }

    /// The properties of a tool whose environment `variable` looks up.
    pub fn of_tool(variable: impl Fn(&str) -> Option<String>) -> Self {
        Self::of_server(|name| variable(name).filter(|_| name != OF_SERVER))
    }

    /// The properties of a broker or controller whose environment `variable` looks up. Reads the files of options that
    /// the variables name.
    pub fn of_server(variable: impl Fn(&str) -> Option<String>) -> Self {
        let mut properties = Self::default();
        for (property, name) in BUILT_IN {
            (properties.built_in).extend(variable(name).map(|value| (property, value)));
        }
        for name in VARIABLES {
            let Some(text) = variable(name).filter(|text| !text.is_empty()) else {
                continue;
            };
            let text = match name {
                OPTIONS_FILE => properties.read(&text, name),
                _ => text,
            };
            // Java itself reads the others, and knows quotes. The shell splits these at every blank.
            let options = if name.starts_with("KAFKA_") || name == OF_SERVER {
                split_at_blanks(&text)
            } else {
                split_with_quotes(&text, false)
            };
            for option in options {
                let file = (option.strip_prefix('@')).or(option.strip_prefix("-XX:VMOptionsFile="));
                let options = match file {
                    Some(file) => split_with_quotes(&properties.read(file, name), true),
                    None => vec![option],
                };
                for option in options.iter().filter_map(|it| it.strip_prefix("-D")) {
                    let (key, value) = option.split_once('=').unwrap_or((option, ""));
                    (properties.given).insert(key.to_owned(), (value.to_owned(), name));
                }
            }
        }
        properties
    }

    /// The text of the options file at `path`, which `variable` named. If it cannot be read, the text is empty and the
    /// error is kept for [`Self::unreadable`].
    fn read(&mut self, path: &str, variable: &str) -> String {
        let bytes = crate::fs::read(path).map_err(|error| error.to_string());
        let text = bytes.and_then(|bytes| decode_mostly_utf8(&bytes).map_err(|(_, why)| why));
        text.unwrap_or_else(|why| {
            self.unreadable = Some(format!("{variable}: cannot read {path}: {why}"));
            String::new()
        })
    }

    /// The error of a file of options that could not be read, and so may hold any property.
    pub fn unreadable(&self) -> Option<&str> {
        self.unreadable.as_deref()
    }

    /// The value of a property.
    pub fn get(&self, name: &str) -> Option<&str> {
        let given = self.given.get(name).map(|(value, _)| value);
        match (given.or(self.built_in.get(name)), name) {
            (Some(value), _) => Some(value),
            (None, "/" | "file.separator") => Some("/"),
            (None, "path.separator") => Some(":"),
            (None, "java.io.tmpdir") => Some("/tmp"),
            (None, _) => None,
        }
    }

    /// Name, value and variable of each property that an option sets.
    pub fn given(&self) -> impl Iterator<Item = (&str, &str, &'static str)> {
        (self.given.iter()).map(|(name, (value, from))| (name.as_str(), value.as_str(), *from))
    }

    /// Replaces each `${name}` as Java does in JAAS files: once, and neither `${{…}}` nor a `${` without its end.
    ///
    /// # Errors
    /// The name of a property that is not set.
    pub fn expand<'a>(&self, text: &'a str) -> Result<String, &'a str> {
        let (mut expanded, mut rest) = (String::new(), text);
        while let Some((before, reference)) = rest.split_once("${") {
            let is_literal = reference.starts_with('{');
            let Some((name, after)) = reference.split_once(if is_literal { "}}" } else { "}" })
            else {
                break;
            };
            if is_literal {
                expanded.push_str(&rest[..rest.len() - after.len()]);
            } else {
                expanded.extend([before, self.get(name).ok_or(name)?]);
            }
            rest = after;
        }
        Ok(expanded + rest)
    }
}

/// Splits options at whitespace, as the shell does. Quotes around a whole option or the whole text, which Compose's
/// list form leaves there, are dropped.
fn split_at_blanks(text: &str) -> Vec<String> {
    let mut is_in_quotes = false;
    let words = text.split_ascii_whitespace().map(|word| {
        let bare = word.trim_start_matches(['"', '\'']);
        is_in_quotes |= bare != word;
        let closed = bare.strip_suffix(['"', '\'']).filter(|_| is_in_quotes);
        is_in_quotes &= closed.is_none();
        closed.unwrap_or(bare).to_owned()
    });
    words.collect()
}

/// Splits options at whitespace outside quotes, as Java does. With `is_file` it also handles comments, and escapes
/// between quotes.
fn split_with_quotes(text: &str, is_file: bool) -> Vec<String> {
    let (mut words, mut word, mut quote) = (Vec::new(), String::new(), None);
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match (character, quote) {
            ('"' | '\'', None) => quote = Some(character),
            (_, Some(open)) if character == open => quote = None,
            ('\\', Some(_)) if is_file => word.extend(characters.next()),
            ('#', None) if is_file => {
                characters.find(|next| matches!(next, '\n' | '\r'));
                word.clear();
            }
            (_, None) if character.is_ascii_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.push(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with<'a>(variables: &'a [(&str, &str)]) -> impl Fn(&str) -> Option<String> + 'a {
        |name| Some(variables.iter().find(|it| it.0 == name)?.1.to_owned())
    }

    #[test]
    fn the_last_option_in_javas_order_counts() {
        let variables = [
            ("_JAVA_OPTIONS", "-Dd='4 4'"),
            ("EXTRA_ARGS", "-name kafkaServer -Dc=3 -Dd=3"),
            ("KAFKA_OPTS", "\"-Db=1 -Db=2\" -Dc=\"2\""),
            ("JAVA_TOOL_OPTIONS", "-Da=1=1 -Db=1"),
        ];
        let server = SystemProperties::of_server(with(&variables));
        assert_eq!(server.expand("${a} ${b} ${c} ${d}").unwrap(), "1=1 2 3 4 4");
        let tool = SystemProperties::of_tool(with(&variables));
        assert_eq!(tool.get("c"), Some("\"2\""));
    }

    #[test]
    fn files_of_options_are_read() {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, "-Da=\"1 #\\\\\" # -Db=2\r\n-Dc=3").unwrap();
        let option = format!("@{}", file.path().display());
        let read = SystemProperties::of_server(with(&[("KAFKA_OPTS", &option)]));
        let values = ["a", "b", "c"].map(|name| read.get(name));
        assert_eq!(values, [Some("1 #\\"), None, Some("3")]);
        let missing = SystemProperties::of_server(with(&[("KAFKA_OPTS", "@/no/such")]));
        assert!(missing.unreadable().unwrap().contains("/no/such"));
    }

    #[test]
    fn references_are_expanded_once() {
        let properties = SystemProperties::of_server(with(&[("KAFKA_OPTS", "-Da=${b}")]));
        let expanded = properties.expand("$a${a}${/}${{a}}${a");
        assert_eq!(expanded.unwrap(), "$a${b}/${{a}}${a");
        assert_eq!(properties.expand("x${b}"), Err("b"));
    }
}
