//! Checks combinations of options, with the error messages of Kafka's tools.

use std::collections::BTreeSet;

use anyhow::{Result, bail, ensure};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

/// The names of the options on the command line, without their dashes.
///
/// This must be the first field of a tool's arguments, because parsing each other field removes its option from clap's
/// matches.
#[derive(Debug, Default)]
pub struct Given(BTreeSet<String>);

impl Given {
    /// Those of `options` that are given.
    pub fn among<'a>(&self, options: &[&'a str]) -> Vec<&'a str> {
        let options = options.iter().copied();
        options.filter(|option| self.0.contains(*option)).collect()
    }

    /// Refuses a command line without `option`.
    pub fn require(&self, option: &str) -> Result<()> {
        ensure!(
            self.0.contains(option),
            "Missing required argument \"[{option}]\""
        );
        Ok(())
    }

    /// Fails unless at least one of `others` accompanies `option`.
    pub fn require_any(&self, option: &str, others: &[&str]) -> Result<()> {
        ensure!(
            !self.among(others).is_empty(),
            "Option [{option}] takes one of these options: [{}]",
            others.join("], [")
        );
        Ok(())
    }

    /// Refuses `option` together with any of `others`.
    pub fn exclude(&self, option: &str, others: &[&str]) -> Result<()> {
        others
            .iter()
            .try_for_each(|other| self.at_most_one(&[option, other]))
    }

    /// Refuses any two of `options`.
    pub fn at_most_one(&self, options: &[&str]) -> Result<()> {
        if let [one, other, ..] = self.among(options)[..] {
            bail!("Option \"[{one}]\" can't be used with option \"[{other}]\"");
        }
        Ok(())
    }

    /// The given options that do not go with `action`, by a table of options and their actions.
    pub fn misplaced<'a, A: PartialEq>(
        &self,
        action: A,
        table: &[(&'a str, &[A])],
    ) -> Vec<&'a str> {
        let of_others = table
            .iter()
            .filter(|(_, actions)| !actions.contains(&action));
        self.among(&Vec::from_iter(of_others.map(|(option, _)| *option)))
    }

    /// The pairs of old and new option names whose old name is on the command line.
    pub fn renamed<'a>(
        &self,
        names: &'a [(&str, &str)],
    ) -> impl Iterator<Item = &'a (&'a str, &'a str)> {
        names.iter().filter(|(old, _)| self.0.contains(*old))
    }
}

impl Args for Given {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for Given {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let ids = matches.ids().map(clap::Id::as_str);
        let given = ids.filter(|id| matches.value_source(id) == Some(ValueSource::CommandLine));
        Ok(Given(given.map(|id| id.replace('_', "-")).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|given| *self = given)
    }
}

/// The one of `actions` that is asked for. `names` lists their options as Kafka's tool does.
pub fn only_action<A: Copy>(actions: &[(bool, A)], names: &str) -> Result<A> {
    let mut asked = actions.iter().filter(|(is_asked, _)| *is_asked);
    match (asked.next(), asked.next()) {
        (Some((_, action)), None) => Ok(*action),
        _ => bail!("Command must include exactly one action: {names}"),
    }
}

/// Parses the words of `line` as a tool's arguments.
pub fn parse<A: Args>(line: &str) -> Result<A> {
    let command = A::augment_args(Command::new("tool").no_binary_name(true));
    let matches = command.try_get_matches_from(line.split_whitespace())?;
    Ok(A::from_arg_matches(&matches)?)
}
