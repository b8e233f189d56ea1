//! What is said of arguments that make no sense: one sentence, in the words of Kafka's tools where they have some.

use std::error::Error as _;
use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};

/// The sentence, and a line that points at the help of `program`. `arguments` are all that were given.
pub(super) fn usage_error(error: &clap::Error, program: &str, arguments: &[OsString]) -> String {
    let mut sentence = kafkas_words(error).unwrap_or_else(|| first_paragraph(error));
    let has_secrets = speaks_of_secrets(arguments);
    let (stray, is_of_option) = match error.kind() {
        ErrorKind::UnknownArgument => (ContextKind::InvalidArg, false),
        ErrorKind::InvalidSubcommand => (ContextKind::InvalidSubcommand, false),
        ErrorKind::TooManyValues => (ContextKind::InvalidValue, false),
        _ => (ContextKind::InvalidValue, true),
    };
    for text in texts(error, stray) {
        let shown = match text.find([':', '=', ' ']) {
            _ if is_of_option && !speaks_of_secrets([&text]) => continue,
            Some(end) if !has_secrets || text[..end].contains('.') => format!("{}…", &text[..=end]),
            _ if has_secrets => "…".to_owned(),
            _ => continue,
        };
        sentence = sentence.replace(&format!("'{text}'"), &format!("'{shown}'"));
        if is_of_option {
            // The reason of a value's parser may repeat it, or a part of it.
            sentence.truncate(
                sentence
                    .find(" of option ")
                    .and_then(|start| Some(start + sentence[start..].find(':')?))
                    .unwrap_or(sentence.len()),
            );
        }
    }
    format!("{sentence}\nTry '{program} --help'.\n")
}

/// Whether a word that stands in the wrong place among these may be a secret, or a part of one.
pub(super) fn speaks_of_secrets(arguments: impl IntoIterator<Item = impl AsRef<OsStr>>) -> bool {
    const WORDS: [&str; 7] = [
        "passw",
        "secret",
        "sasl",
        "jaas",
        "scram",
        "hmac",
        "keystore.key",
    ];
    arguments.into_iter().any(|argument| {
        let text = argument.as_ref().to_string_lossy().to_lowercase();
        WORDS.iter().any(|word| text.contains(word))
    })
}

/// As the parser of most of Kafka's tools says it.
fn kafkas_words(error: &clap::Error) -> Option<String> {
    let command = texts(error, ContextKind::InvalidSubcommand).pop();
    if let Some(hint) =
        command.and_then(|typed| hint(error, ContextKind::SuggestedSubcommand, &typed))
    {
        return Some(format!("{}{hint}", first_paragraph(error)));
    }
    let argument = texts(error, ContextKind::InvalidArg);
    let first = argument.first()?;
    match error.kind() {
        ErrorKind::UnknownArgument if first.starts_with('-') => {
            let option = option_name(first);
            let hint = hint(error, ContextKind::SuggestedArg, option).unwrap_or_default();
            Some(format!("{option} is not a recognized option{hint}"))
        }
        ErrorKind::MissingRequiredArgument => {
            let missing: Vec<_> = argument.iter().map(|one| in_brackets(one)).collect();
            Some(format!("Missing required argument {}", missing.join(", ")))
        }
        ErrorKind::ArgumentConflict => {
            let other = texts(error, ContextKind::PriorArg);
            let others: Vec<_> = other.iter().map(|one| in_brackets(one)).collect();
            let (option, others) = (in_brackets(first), others.join(", "));
            Some(format!(
                "Option {option} can't be used with option {others}"
            ))
        }
        ErrorKind::InvalidValue | ErrorKind::ValueValidation => {
            let option = option_name(first);
            let value = texts(error, ContextKind::InvalidValue).pop();
            let Some(value) = value.filter(|value| !value.is_empty()) else {
                return Some(format!("Option {option} requires an argument"));
            };
            let text = format!("Cannot parse argument '{value}' of option {option}");
            let allowed = texts(error, ContextKind::ValidValue);
            match error.source() {
                Some(reason) => Some(format!("{text}: {reason}")),
                None if allowed.is_empty() => Some(text),
                None => Some(format!("{text}: one of {} is expected", allowed.join(", "))),
            }
        }
        _ => None,
    }
}

/// The nearest of the parser's suggestions that is close to what was typed: a slip of a key or two, or a name that was
/// cut short. The parser itself suggests whatever shares a few letters.
fn hint(error: &clap::Error, suggestions: ContextKind, typed: &str) -> Option<String> {
    let slips = |name: &String| strsim::osa_distance(typed, option_name(name));
    let is_close = |name: &String| {
        is_slip(typed, option_name(name)) || (typed.len() >= 4 && name.contains(typed))
    };
    let close = texts(error, suggestions).into_iter().filter(is_close);
    Some(format!(": is {} meant?", close.min_by_key(slips)?))
}

/// Whether `typed` is `name` but for one key, or two in a long word.
pub(super) fn is_slip(typed: &str, name: &str) -> bool {
    strsim::osa_distance(typed, name) <= (typed.len() / 4).clamp(1, 2)
}

/// What the parser says before its hints and the usage, as one line.
fn first_paragraph(error: &clap::Error) -> String {
    let text = error.to_string();
    let lines = text.lines().map(str::trim);
    let paragraph: Vec<_> = lines.take_while(|line| !line.is_empty()).collect();
    let sentence = paragraph.join(" ");
    sentence.trim_start_matches("error: ").to_owned()
}

fn texts(error: &clap::Error, kind: ContextKind) -> Vec<String> {
    match error.get(kind) {
        Some(ContextValue::String(text)) => vec![text.clone()],
        Some(ContextValue::Strings(texts)) => texts.clone(),
        _ => Vec::new(),
    }
}

/// `topic` of `--topic <TOPIC>`, `SHELL` of `<SHELL>`.
fn option_name(argument: &str) -> &str {
    let option = argument.split([' ', '=', ':']).next().unwrap_or(argument);
    option.trim_start_matches('-').trim_matches(['<', '>', '.'])
}

/// `"[topic]"` of `--topic <TOPIC>`; of a choice, `<--a <A>|--b <B>>`, all in turn.
fn in_brackets(argument: &str) -> String {
    let choice = argument
        .strip_prefix("<-")
        .and_then(|choice| choice.strip_suffix('>'));
    let options = choice.unwrap_or(argument).split('|');
    let names: Vec<_> = options
        .map(|option| format!("\"[{}]\"", option_name(option)))
        .collect();
    names.join(" or ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error_of(arguments: &[&str]) -> String {
        let words = ["highwater"].iter().chain(arguments);
        let error = crate::cli::kafkas_definition()
            .try_get_matches_from(words)
            .expect_err("wrong");
        let text = usage_error(&error, "kafka-topics.sh", &[]);
        let sentence = text.strip_suffix("\nTry 'kafka-topics.sh --help'.\n");
        sentence.expect("a hint").to_owned()
    }

    #[test]
    fn what_kafkas_tools_have_words_for_is_said_in_them() {
        const SERVER: [&str; 2] = ["--bootstrap-server", "a:1"];
        let topics = |more: &[&str]| error_of(&[&["topics"], &SERVER[..], more].concat());
        assert_eq!(topics(&["--nope"]), "nope is not a recognized option");
        assert_eq!(
            topics(&["--topics"]),
            "topics is not a recognized option: is --topic meant?"
        );
        assert_eq!(topics(&["--topic"]), "Option topic requires an argument");
        assert_eq!(
            topics(&["--partitions", "x"]),
            "Cannot parse argument 'x' of option partitions: invalid digit found in string"
        );
        let producer = |more: &[&str]| error_of(&[&["console-producer"], more].concat());
        assert_eq!(producer(&SERVER), "Missing required argument \"[topic]\"");
        assert_eq!(
            producer(&["--property", "a=b", "--reader-property", "c=d"]),
            "Option \"[property]\" can't be used with option \"[reader-property]\""
        );
        assert_eq!(
            error_of(&["reassign-partitions", "--list"]),
            "Missing required argument \"[bootstrap-server]\" or \"[bootstrap-controller]\""
        );
    }

    #[test]
    fn all_else_is_the_parsers_sentence_in_one_line() {
        for far in ["xyz", "help", "stop", "status"] {
            assert_eq!(error_of(&[far]), format!("unrecognized subcommand '{far}'"));
        }
        for (wrong, right) in [
            ("strat", "start"),
            ("topic", "topics"),
            ("consumer-group", "consumer-groups"),
        ] {
            let expected = format!("unrecognized subcommand '{wrong}': is {right} meant?");
            assert_eq!(error_of(&[wrong]), expected);
        }
        assert_eq!(
            error_of(&["start", "a", "b"]),
            "unexpected argument 'b' found"
        );
        assert_eq!(
            error_of(&["completions"]),
            "Missing required argument \"[SHELL]\""
        );
        assert_eq!(
            error_of(&["cluster", "start"]),
            "Missing required argument \"[NODE]\""
        );
        let shells = error_of(&["completions", "csh"]);
        assert!(
            shells.starts_with("Cannot parse argument 'csh' of option SHELL: one of bash, "),
            "{shells}"
        );
    }
}
