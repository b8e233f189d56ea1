//! The commands that a developer types first, such as `highwater produce orders` and `highwater topics list`.
//!
//! Each is an alias of a tool and accepts all of that tool's options. It adds an operand, a default address, and a
//! `--help` that shows only the common options.

use std::ffi::OsString;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::{Arg, ArgMatches, Args as _, Command, FromArgMatches as _, Subcommand as _};
use highwater_cluster_client::admin::{ClientProperties, Cluster};
use tokio::net::TcpStream;

use crate::console_consumer::consume::{self, ConsumeArguments};
use crate::console_producer::produce::{self, ProduceArguments};
use crate::printable::Printable;
use crate::tool::{Tool, run_on_stdout, take_hyphen_values};
use crate::{cluster_options, consumer_groups, groups, share_groups, streams_groups};

/// The default address of a broker.
const LOCAL_BROKER: &str = "127.0.0.1:9092";
const SERVER_VARIABLE: &str = "HIGHWATER_BOOTSTRAP_SERVER";
const CONFIG_VARIABLE: &str = "HIGHWATER_COMMAND_CONFIG";
/// How many times to try connecting, [`PAUSE`] apart, so that a broker that is still starting can open its port.
const TRIES: u32 = 20;
const PAUSE: Duration = Duration::from_millis(50);

const OPERAND: &str = "operand";
/// The short flags of the tools' options. They match kcat's where kcat has the option.
const LETTERS: [(&str, char); 8] = [
    ("bootstrap_server", 'b'),
    ("command_config", 'F'),
    ("command_property", 'X'),
    ("group", 'g'),
    ("max_messages", 'n'),
    ("offset", 'o'),
    ("partition", 'p'),
    ("topic", 't'),
];

/// A short name for a tool.
#[derive(Debug)]
#[non_exhaustive]
pub struct ShortForm {
    /// The command's name, of one or two words.
    pub name: &'static str,
    pub about: &'static str,
    /// The tool whose options the command accepts.
    tool: &'static str,
    /// The option that the command's operand stands for, and whether the operand is required.
    operand: Option<(&'static str, bool)>,
    /// The ids of the options that `--help` shows, besides the connection options.
    shown: &'static str,
    examples: &'static [&'static str],
}

/// All short forms.
pub const SHORT_FORMS: &[ShortForm] = &[
    ShortForm {
        name: "produce",
        about: "Write each line of standard input or of a file to a topic",
        tool: "console-producer",
        operand: Some(("topic", true)),
        shown: "key key_separator header partition file raw whole schema schema_version schema_message key_schema command_property",
        examples: &[
            "echo hello | highwater produce orders",
            "echo 'alice:42' | highwater produce orders -K : -H source=shop",
            "highwater produce images --key logo --whole --file logo.png",
            "highwater produce orders --schema orders-value --file orders.jsonl",
        ],
    },
    ShortForm {
        name: "consume",
        about: "Print the records of a topic, from its beginning",
        tool: "console-consumer",
        operand: Some(("topic", true)),
        shown: "max_messages exit last since json filter decode no_decode group partition offset isolation_level command_property",
        examples: &[
            "highwater consume orders -e",
            "highwater consume orders --last 10 --json",
            "highwater consume orders --since 1h --filter 'total > 100'",
        ],
    },
    ShortForm {
        name: "topics list",
        about: "List the topics",
        tool: "topics",
        operand: Some(("topic", false)),
        shown: "exclude_internal",
        examples: &["highwater topics list"],
    },
    ShortForm {
        name: "topics create",
        about: "Create a topic",
        tool: "topics",
        operand: Some(("topic", true)),
        shown: "partitions replication_factor replica_assignment config if_not_exists",
        examples: &["highwater topics create orders --partitions 3"],
    },
    ShortForm {
        name: "topics describe",
        about: "Show the partitions, leaders and in-sync replicas of one topic or of all topics",
        tool: "topics",
        operand: Some(("topic", false)),
        shown: "under_replicated_partitions unavailable_partitions exclude_internal",
        examples: &["highwater topics describe orders"],
    },
    ShortForm {
        name: "topics alter",
        about: "Add partitions to a topic",
        tool: "topics",
        operand: Some(("topic", true)),
        shown: "partitions replica_assignment if_exists",
        examples: &["highwater topics alter orders --partitions 6"],
    },
    ShortForm {
        name: "topics delete",
        about: "Delete the topics that a name or a regular expression matches",
        tool: "topics",
        operand: Some(("topic", true)),
        shown: "if_exists",
        examples: &["highwater topics delete orders"],
    },
    ShortForm {
        name: "groups list",
        about: "List the consumer, share and Streams groups",
        tool: "groups",
        operand: None,
        shown: "consumer share streams",
        examples: &["highwater groups list"],
    },
    ShortForm {
        name: "groups describe",
        about: "Show the offsets and the lag of one group or of all groups",
        tool: "consumer-groups",
        operand: Some(("group", false)),
        shown: "members state verbose",
        examples: &["highwater groups describe billing"],
    },
];

impl ShortForm {
    /// The short form with which `words` begin, and the words after it.
    pub fn among(words: &[OsString]) -> Option<(&'static Self, &[OsString])> {
        SHORT_FORMS.iter().find_map(|form| {
            let (own, rest) = words.split_at_checked(form.name.split(' ').count())?;
            own.iter().eq(form.name.split(' ')).then_some((form, rest))
        })
    }

    /// The clap definition, for parsing, help and completions. It is named after the last word of the short form.
    pub fn definition(&self) -> Command {
        self.definition_for(self.tool)
    }

    fn definition_for(&self, tool: &'static str) -> Command {
        let command = match tool {
            "console-producer" => ProduceArguments::augment_args(Command::new(tool)),
            "console-consumer" => ConsumeArguments::augment_args(Command::new(tool)),
            _ => {
                let tools = Tool::augment_subcommands(Command::new("tools"));
                tools.find_subcommand(tool).cloned().unwrap_or_default()
            }
        };
        let shown = self
            .shown
            .split(' ')
            .chain(["bootstrap_server", "command_config"]);
        let mut command = take_hyphen_values(command).mut_args(|option| {
            let id = option.get_id().to_string();
            let place = shown.clone().position(|it| it == id);
            let letter = LETTERS.into_iter().find(|(it, _)| *it == id);
            let letter = letter.map(|(_, letter)| letter).or(option.get_short());
            let option = option.required(false).short(letter).hide(place.is_none());
            let option = option.display_order(place).help_heading(None::<&str>);
            match id.as_str() {
                "bootstrap_server" => option.help(format!(
                    "Brokers to connect to [env: {SERVER_VARIABLE}] [default: {LOCAL_BROKER}]"
                )),
                "command_config" => option.help(format!(
                    "Client properties file, for example with TLS and SASL settings [env: {CONFIG_VARIABLE}]"
                )),
                "partitions" if self.name == "topics alter" => {
                    option.help("New number of partitions")
                }
                id => match short_help(id) {
                    Some(help) => option.help(help),
                    None => option,
                },
            }
        });
        if let Some((option, is_required)) = self.operand {
            let mut operand = Arg::new(OPERAND).help(format!("Name of the {option}"));
            operand = operand.value_name(if option == "topic" { "TOPIC" } else { "GROUP" });
            if is_required {
                let others = command.get_arguments().map(|it| it.get_id().clone());
                let others = others.filter(|id| ["topic", "include"].contains(&id.as_str()));
                operand = operand.required_unless_present_any(Vec::from_iter(others));
            }
            command = command.arg(operand);
        }
        command
            .name(self.name.rsplit(' ').next().unwrap_or(self.name))
            .bin_name(format!("highwater {}", self.name))
            .about(self.about)
            .long_about(None::<&str>)
            .version(env!("CARGO_PKG_VERSION"))
            .after_help(format!(
                "Examples:\n  {}\n\nThis command also accepts the options of `highwater {}`.",
                self.examples.join("\n  "),
                self.tool
            ))
    }

    /// Runs the command with the arguments in `words`, and returns the exit code.
    ///
    /// # Errors
    /// When the arguments are invalid or ask for help.
    pub fn run(&self, words: &[OsString]) -> Result<ExitCode, clap::Error> {
        let given = self
            .definition()
            .no_binary_name(true)
            .try_get_matches_from(words)?;
        let variable = |name: &str| std::env::var_os(name).filter(|value| !value.is_empty());
        let (mut added, is_local) = self.defaults(&given, variable);
        added.extend_from_slice(words);
        // Parse again with the added options, since the operand may conflict with an option.
        let matches = self.parse(self.tool, &added)?;
        Ok(run_on_stdout(async |out| {
            if is_local {
                self.require_local_broker().await?;
            }
            self.dispatch(&matches, &added, out).await
        }))
    }

    /// The options that the name, the operand and the variables stand for, and whether the address is the default.
    fn defaults(
        &self,
        given: &ArgMatches,
        variable: impl Fn(&str) -> Option<OsString>,
    ) -> (Vec<OsString>, bool) {
        let has = |id: &str| given.try_contains_id(id).unwrap_or(false);
        let option =
            |name: &str, value: OsString| OsString::from_iter([format!("--{name}=").into(), value]);
        let verb = self.name.split_once(' ');
        let mut added = Vec::from_iter(verb.map(|(_, verb)| OsString::from(format!("--{verb}"))));
        let operand = given.try_get_one::<String>(OPERAND).ok().flatten();
        match (self.operand, operand) {
            (Some((name, _)), Some(value)) => added.push(option(name, value.into())),
            (Some(("group", _)), None) if !has("group") && !given.get_flag("all_groups") => {
                added.push("--all-groups".into());
            }
            _ => {}
        }
        if !["command_config", "producer.config", "consumer.config"]
            .into_iter()
            .any(has)
        {
            added.extend(variable(CONFIG_VARIABLE).map(|file| option("command-config", file)));
        }
        if has("bootstrap_server") {
            return (added, false);
        }
        let server = variable(SERVER_VARIABLE);
        let is_local = server.is_none();
        added.push(option(
            "bootstrap-server",
            server.unwrap_or(LOCAL_BROKER.into()),
        ));
        (added, is_local)
    }

    /// The matches of a command line in which `tool` is the subcommand.
    fn parse(&self, tool: &'static str, words: &[OsString]) -> Result<ArgMatches, clap::Error> {
        let program = Command::new("highwater").subcommand(self.definition_for(tool).name(tool));
        program
            .no_binary_name(true)
            .try_get_matches_from([tool.into()].iter().chain(words))
    }

    async fn dispatch(
        &self,
        matches: &ArgMatches,
        words: &[OsString],
        out: &mut dyn Write,
    ) -> Result<()> {
        match matches.subcommand() {
            Some(("console-producer", own)) => {
                produce::run(ProduceArguments::from_arg_matches(own)?, out).await
            }
            Some(("console-consumer", own)) => {
                consume::run(ConsumeArguments::from_arg_matches(own)?, out).await
            }
            Some(("consumer-groups", own)) => self.describe_groups(own, words, out).await,
            _ => Tool::from_arg_matches(matches)?.dispatch(out).await,
        }
    }

    /// Runs the tool for each type of group that is to be described. The tools share one copy of the client properties,
    /// because `--command-config` may be a pipe, which can be read only once.
    async fn describe_groups(
        &self,
        matches: &ArgMatches,
        words: &[OsString],
        out: &mut dyn Write,
    ) -> Result<()> {
        let file = matches.get_one::<PathBuf>("command_config");
        let properties = ClientProperties::load(file.map(PathBuf::as_path))?;
        let loaded = Some(&properties);
        let out = &mut Printable(out);
        for name in tools_of_groups(matches, &properties).await? {
            let tool = Tool::from_arg_matches(&self.parse(name, words)?)?;
            match tool {
                Tool::ConsumerGroups(it) => consumer_groups::run(it, loaded, out).await?,
                Tool::ShareGroups(it) => share_groups::run(it, loaded, out).await?,
                Tool::StreamsGroups(it) => streams_groups::run(it, loaded, out).await?,
                _ => unreachable!("{name} is not a tool for groups"),
            }
        }
        Ok(())
    }

    /// Fails quickly if no broker listens at the default address. The tool itself would retry for a minute.
    async fn require_local_broker(&self) -> Result<()> {
        for _ in 0..TRIES {
            if TcpStream::connect(LOCAL_BROKER).await.is_ok() {
                return Ok(());
            }
            tokio::time::sleep(PAUSE).await;
        }
        bail!(
            "highwater: {} finds no broker at {LOCAL_BROKER}: start one with `highwater`, or add --bootstrap-server HOST:PORT",
            self.name
        )
    }
}

/// Replacement help for the options whose own help names an action such as `--create`, which a short form implies.
fn short_help(id: &str) -> Option<&'static str> {
    Some(match id {
        "if_exists" => "Do not fail if the topic does not exist",
        "if_not_exists" => "Do not fail if the topic already exists",
        "members" => "Show the members of the group",
        "partitions" => "Number of partitions",
        "replication_factor" => "Number of replicas of each partition",
        "state" => "Show the state of the group",
        "unavailable_partitions" => "Show only partitions without a live leader",
        "under_replicated_partitions" => "Show only partitions with a replica that is out of sync",
        "verbose" => "Print additional columns",
        _ => return None,
    })
}

/// The tools that describe the groups which are asked for: Kafka has one for each type of group.
async fn tools_of_groups(
    matches: &ArgMatches,
    properties: &ClientProperties,
) -> Result<Vec<&'static str>> {
    let server = matches
        .get_one::<String>("bootstrap_server")
        .map_or("", String::as_str);
    let cluster = Cluster::new(server, properties, cluster_options::CLIENT_ID)?;
    let names = Vec::from_iter(matches.get_many::<String>("group").unwrap_or_default());
    let listed = groups::list(&cluster, &[], &[]).await?;
    let is_listed = |name: &str| listed.iter().any(|it| *it.group_id.0 == *name);
    if let Some(name) = names.iter().find(|name| !is_listed(name)) {
        bail!("The group {name} does not exist, or you do not have permission to describe it.");
    }
    let asked = listed
        .iter()
        .filter(|it| names.is_empty() || names.iter().any(|name| **name == *it.group_id.0));
    let mut tools = Vec::from_iter(asked.map(|it| match it.group_type.to_lowercase().as_str() {
        "share" => "share-groups",
        "streams" => "streams-groups",
        _ => "consumer-groups",
    }));
    if tools.is_empty() {
        tools.push("consumer-groups");
    }
    tools.sort_unstable();
    tools.dedup();
    Ok(tools)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_definition_is_sound_and_has_the_options_that_it_shows() {
        for form in SHORT_FORMS {
            let definition = form.definition();
            definition.clone().debug_assert();
            for id in form.shown.split(' ') {
                assert!(
                    definition.get_arguments().any(|it| it.get_id() == id),
                    "{id}"
                );
            }
            for example in form.examples {
                assert!(
                    example.contains(&format!("highwater {}", form.name)),
                    "{example}"
                );
            }
        }
    }

    #[test]
    fn an_option_wins_over_a_variable_and_that_over_the_default() {
        let added = |line: &str, has_variables: bool| {
            let words = Vec::from_iter(line.split(' ').map(OsString::from));
            let (form, rest) = ShortForm::among(&words).unwrap();
            let given = form
                .definition()
                .no_binary_name(true)
                .try_get_matches_from(rest);
            let (added, is_local) =
                form.defaults(&given.unwrap(), |_| has_variables.then(|| "v".into()));
            assert_eq!(
                is_local,
                added
                    .iter()
                    .any(|it| it.to_str().unwrap().ends_with(LOCAL_BROKER))
            );
            added.join(" ".as_ref()).into_string().unwrap()
        };
        assert_eq!(
            added("produce --timeout 5 t", false),
            "--topic=t --bootstrap-server=127.0.0.1:9092"
        );
        assert_eq!(
            added("topics list", true),
            "--list --command-config=v --bootstrap-server=v"
        );
        assert_eq!(
            added("consume --include t -b h:1 --consumer.config f", true),
            ""
        );
        assert_eq!(
            added("groups describe -b h:1", false),
            "--describe --all-groups"
        );
        assert_eq!(
            added("groups describe g -b h:1", false),
            "--describe --group=g"
        );
        assert!(ShortForm::among(&["topics".into(), "--list".into()]).is_none());
    }
}
