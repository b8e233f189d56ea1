//! The commands that a developer types first, such as `highwater produce orders` and `highwater topics list`.
//!
//! Each is a struct of arguments that implements [`ShortCommand`], and a row of [`SHORT_FORMS`]. Unlike Kafka's tools,
//! whose code they share, they say what they changed, and fail for a group that does not exist.

mod changes;
mod list;
mod tools;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use anyhow::Result;
use clap::parser::ValueSource;
use clap::{Arg, ArgAction, ArgMatches, Args, Command};
use highwater_tool_basics::error::warn;

pub(crate) use self::changes::Changes;
pub use self::list::SHORT_FORMS;
pub use self::tools::{add_default_connection, with_optional_address};
use crate::tool::{run_on_stdout, take_hyphen_values};

/// The arguments of a short command.
pub(crate) trait ShortCommand: Args + 'static {
    /// Options that the command accepts only because the Kafka tool behind it does. Each gets a warning.
    const WITHOUT_EFFECT: &[Unused] = &[];

    /// `out` is standard output, in which control characters are not yet escaped.
    async fn run(self, out: &mut dyn Write) -> Result<()>;
}

/// The long name of an option that has no effect.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Unused {
    Flag(&'static str),
    WithValue(&'static str),
}

impl Unused {
    fn name(self) -> &'static str {
        let (Self::Flag(name) | Self::WithValue(name)) = self;
        name
    }

    fn definition(self) -> Arg {
        let option = Arg::new(self.name()).long(self.name()).hide(true);
        match self {
            Self::Flag(_) => option.action(ArgAction::SetTrue),
            Self::WithValue(_) => option.action(ArgAction::Append),
        }
    }
}

/// A short command.
#[derive(Debug)]
pub struct ShortForm {
    /// The command's name, of one or two words.
    pub name: &'static str,
    pub about: &'static str,
    examples: &'static [&'static str],
    without_effect: &'static [Unused],
    add_arguments: fn(Command) -> Command,
    start: fn(&ArgMatches) -> Result<ExitCode, clap::Error>,
}

impl ShortForm {
    const fn of<C: ShortCommand>(
        name: &'static str,
        about: &'static str,
        examples: &'static [&'static str],
    ) -> Self {
        ShortForm {
            name,
            about,
            examples,
            without_effect: C::WITHOUT_EFFECT,
            add_arguments: C::augment_args,
            start: start::<C>,
        }
    }

    /// The short form with which `words` begin, and the words after it.
    pub fn among(words: &[OsString]) -> Option<(&'static Self, &[OsString])> {
        SHORT_FORMS.iter().find_map(|form| {
            let (own, rest) = words.split_at_checked(form.name.split(' ').count())?;
            own.iter().eq(form.name.split(' ')).then_some((form, rest))
        })
    }

    /// The clap definition, for parsing, help and completions. It is named after the last word of the short form.
    pub fn definition(&self) -> Command {
        let name = self.name.rsplit(' ').next().unwrap_or(self.name);
        let unused = self.without_effect.iter().map(|it| it.definition());
        let command = (self.add_arguments)(Command::new(name)).args(unused);
        let mut after_help = format!("Examples:\n  {}", self.examples.join("\n  "));
        if let Some(own) = command.get_after_help() {
            after_help = format!("{after_help}\n\n{own}");
        }
        take_hyphen_values(command)
            .bin_name(format!("highwater {}", self.name))
            .about(self.about)
            .long_about(None::<&str>)
            .version(env!("CARGO_PKG_VERSION"))
            .after_help(after_help)
    }

    /// Runs the command with the arguments in `words`, and returns the exit code.
    ///
    /// # Errors
    /// When the arguments are invalid or ask for help.
    pub fn run(&self, words: &[OsString]) -> Result<ExitCode, clap::Error> {
        let definition = self.definition().no_binary_name(true);
        let matches = definition.try_get_matches_from(words)?;
        for option in self.without_effect.iter().map(|it| it.name()) {
            if matches.value_source(option) == Some(ValueSource::CommandLine) {
                warn(&format!("--{option} has no effect on `{}`.", self.name));
            }
        }
        (self.start)(&matches)
    }
}

fn start<C: ShortCommand>(matches: &ArgMatches) -> Result<ExitCode, clap::Error> {
    let command = C::from_arg_matches(matches)?;
    Ok(run_on_stdout(Box::new(|out| Box::pin(command.run(out)))))
}

#[cfg(test)]
mod tests {
    use clap::Subcommand as _;

    use super::*;
    use crate::Tool;

    #[test]
    fn each_definition_is_sound_and_has_examples_of_its_own() {
        for form in SHORT_FORMS {
            form.definition().debug_assert();
            for example in form.examples {
                let name = format!("highwater {}", form.name);
                assert!(example.contains(&name), "{example}");
            }
        }
        assert!(ShortForm::among(&["topics".into(), "--list".into()]).is_none());
    }

    #[test]
    fn produce_and_consume_have_every_option_of_their_tools() {
        let tools = Tool::augment_subcommands(Command::new("tools"));
        for (name, tool) in [
            ("produce", "console-producer"),
            ("consume", "console-consumer"),
        ] {
            let own = ShortForm::among(&[name.into()]).unwrap().0.definition();
            for option in tools.find_subcommand(tool).unwrap().get_arguments() {
                let long = option.get_long();
                assert!(
                    own.get_arguments().any(|it| it.get_long() == long),
                    "{long:?}"
                );
            }
        }
    }
}
