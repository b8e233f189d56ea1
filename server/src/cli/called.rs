//! Whether the program was called as a script, a tool, a short command or itself, which decides how it parses and fails.

use std::ffi::{OsStr, OsString};
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use clap::error::ErrorKind;
use highwater_tools::{self as tools, ShortForm};

use super::{
    Arguments, FAILURE, WRONG_ARGUMENTS, definition, definition_of_tool, kafkas_definition, parse,
    print, scripts, single_dash, verbs, wrong_arguments,
};

/// How the program was called.
pub(super) struct Called {
    /// All arguments, from the program's name on.
    arguments: Vec<OsString>,
    /// The tool that the program's name stands for: `kafka-topics.sh --list` is `highwater topics --list`.
    script_of: Option<OsString>,
    /// Whether the first argument was the name of a script, as in `highwater kafka-topics.sh`.
    has_script_argument: bool,
}

impl Called {
    pub(super) fn of(arguments: impl IntoIterator<Item = OsString>) -> Self {
        let mut arguments: Vec<OsString> = arguments.into_iter().collect();
        let program = arguments.first();
        let script_of = program.and_then(|name| scripts::named_by_program(name));
        match arguments.get(1).and_then(|word| word.to_str()) {
            _ if script_of.is_some() => {}
            Some("help") => {
                arguments.remove(1);
                arguments.push("--help".into());
            }
            Some("version") => arguments[1] = "--version".into(),
            _ => {}
        }
        // `highwater kafka-topics.sh` runs the tool `topics`.
        let mut has_script_argument = false;
        if script_of.is_none()
            && let Some(first) = arguments.get_mut(1)
            && !first.as_encoded_bytes().starts_with(b"-")
            && let Some(tool) = scripts::named_by_program(first)
        {
            *first = tool;
            has_script_argument = true;
        }
        Called {
            arguments,
            script_of,
            has_script_argument,
        }
    }

    /// The short form that was given, and the words after it.
    pub(super) fn short_form(&self) -> Option<(&'static ShortForm, &[OsString])> {
        ShortForm::among(self.arguments.get(1..)?).filter(|_| self.script_of.is_none())
    }

    /// The verbs of the first word, unless that word is a Kafka tool and no verb was tried.
    fn verbs(&self) -> Option<clap::Command> {
        let noun = self.arguments.get(1).filter(|_| self.script_of.is_none())?;
        let is_option = |word: &OsString| word.as_encoded_bytes().starts_with(b"-");
        if tools::is_tool(noun) && self.arguments.get(2).is_none_or(is_option) {
            return None;
        }
        verbs::definition(noun.to_str()?)
    }

    pub(super) fn parse(&self) -> Result<Arguments, clap::Error> {
        if let Some(verbs) = self.verbs() {
            verbs.try_get_matches_from(&self.arguments[1..])?;
        }
        let mut arguments = self.arguments.clone();
        if self.is_tool()
            && let Some(name) = self.script_of.as_ref().or(self.arguments.get(1))
            && let Some(tool) = definition_of_tool(name)
        {
            single_dash::complete(&tool, &mut arguments);
        }
        if let Some(tool) = &self.script_of {
            if let Some(definition) = definition_of_tool(tool) {
                // On its own, so that help and errors name the script.
                definition.try_get_matches_from(&arguments)?;
            }
            arguments.insert(1, tool.clone());
        } else if self.has_script_argument {
            kafkas_definition().try_get_matches_from(&arguments)?;
        } else if arguments.get(1).is_some_and(|name| tools::is_tool(name)) {
            let mut program = definition();
            let matches = program.try_get_matches_from_mut(&arguments)?;
            tools::add_default_connection(&program, &matches, &mut arguments)
                .map_err(|error| clap::Error::raw(ErrorKind::Io, error))?;
        }
        parse(arguments)
    }

    /// The path that the program was called by, if that is a script's.
    pub(super) fn script(&self) -> Option<&Path> {
        self.script_of
            .as_ref()
            .and(self.arguments.first())
            .map(Path::new)
    }

    fn is_tool(&self) -> bool {
        self.script_of.is_some()
            || self.short_form().is_some()
            || self.verbs().is_some()
            || self
                .arguments
                .get(1)
                .is_some_and(|name| scripts::is_script(name))
    }

    /// What the help belongs to: `kafka-topics.sh`, `highwater topics`, or `highwater`.
    fn program(&self) -> String {
        let program = self.arguments.first().map(Path::new);
        let name = program.and_then(Path::file_name);
        let name = name.unwrap_or(OsStr::new("highwater")).to_string_lossy();
        if let Some((form, _)) = self.short_form() {
            return format!("{name} {}", form.name);
        }
        let command = self.arguments.get(1).and_then(|command| command.to_str());
        let commands = definition();
        match command.filter(|it| commands.find_subcommand(it).is_some() || self.is_tool()) {
            Some(command) if self.script_of.is_none() => format!("{name} {command}"),
            _ => name.into_owned(),
        }
    }

    /// Prints what was asked for instead of a command, or what is wrong; returns the exit code.
    pub(super) fn refuse(&self, error: &clap::Error) -> ExitCode {
        let is_tool = self.is_tool();
        match error.kind() {
            // The version alone, as Kafka's tools print it.
            ErrorKind::DisplayVersion if is_tool => {
                return print(concat!(env!("CARGO_PKG_VERSION"), "\n"));
            }
            ErrorKind::DisplayVersion
            | ErrorKind::DisplayHelp
            | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
                // Nobody is left to tell it to when the output is gone.
                let _ = error.print();
            }
            _ => {
                let prefix = if is_tool { "" } else { "highwater: " };
                let text = wrong_arguments::usage_error(error, &self.program(), &self.arguments);
                let _ = write!(std::io::stderr().lock(), "{prefix}{text}");
            }
        }
        match error.exit_code() {
            0 => ExitCode::SUCCESS,
            // Kafka's tools end with 1 where others end with 2.
            _ if is_tool => ExitCode::from(FAILURE),
            _ => ExitCode::from(WRONG_ARGUMENTS),
        }
    }
}
