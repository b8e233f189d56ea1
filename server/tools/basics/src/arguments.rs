//! Arguments that several short commands have.

use clap::{ArgMatches, Args, Command, FromArgMatches};

/// A topic, as the operand or as an option.
#[derive(Debug, Args)]
pub struct RequiredTopic {
    /// Name of the topic
    #[arg(value_name = "TOPIC", required_unless_present = "topic")]
    operand: Option<String>,

    #[arg(short, long, hide = true, conflicts_with = "operand")]
    topic: Option<String>,
}

impl RequiredTopic {
    pub fn name(self) -> String {
        self.operand.or(self.topic).unwrap_or_default()
    }
}

/// As [`RequiredTopic`], for a command that can work on all topics.
#[derive(Debug, Args)]
pub struct OptionalTopic {
    /// Name of a topic, or a regular expression [default: all topics]
    #[arg(value_name = "TOPIC")]
    operand: Option<String>,

    #[arg(short, long, hide = true, conflicts_with = "operand")]
    topic: Option<String>,
}

impl OptionalTopic {
    pub fn name(self) -> Option<String> {
        self.operand.or(self.topic)
    }
}

/// Options that work, but that `--help` leaves out.
#[derive(Debug)]
pub struct Hidden<A>(pub A);

impl<A: Args> Args for Hidden<A> {
    fn augment_args(command: Command) -> Command {
        let own = A::augment_args(Command::default());
        command.args(own.get_arguments().map(|it| it.clone().hide(true)))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<A: FromArgMatches> FromArgMatches for Hidden<A> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        A::from_arg_matches(matches).map(Hidden)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0.update_from_arg_matches(matches)
    }
}
