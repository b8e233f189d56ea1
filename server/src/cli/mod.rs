//! The command line: what may be asked for, and the way from there to a running broker.

mod add_scram;
mod called;
mod cluster;
mod completions;
mod container;
mod drill;
mod entrypoint;
mod exposure;
mod health;
mod help;
mod initial_controllers;
mod link_tools;
mod log_budget;
mod log_events;
mod log_filter;
mod logging;
mod loopback;
mod owner;
mod playground;
mod port_advice;
mod ready;
mod recover_metadata;
mod redpanda;
mod scripts;
mod secure;
mod settings;
mod shortcuts;
mod signals;
mod single_dash;
mod start;
mod test_cluster;
mod verbs;
mod volumes;
mod wrong_arguments;

use std::ffi::{OsStr, OsString};
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

use clap::error::ErrorKind;
use clap::{Args, CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};
use highwater_config as config;
use highwater_tools as tools;
use highwater_tools::{SHORT_FORMS, Tool};

use self::called::Called;
use self::owner::leaving_to_owners;

/// Exit code when the broker cannot start or ends by an error.
const FAILURE: u8 = 1;

/// Exit code of wrong arguments, those of Kafka's tools excepted.
const WRONG_ARGUMENTS: u8 = 2;

/// Arguments of the process.
#[derive(Debug, Parser)]
#[command(
    name = "highwater",
    version = concat!(env!("CARGO_PKG_VERSION"), " (", env!("HIGHWATER_COMMIT"), ")"),
    about = "A broker that speaks Apache Kafka's wire protocol.",
    long_about = "A broker that speaks Apache Kafka's wire protocol.\n\nWithout a command it starts a broker on \
         127.0.0.1:9092, with its data in ./highwater-data.",
    after_help = "Examples:\n  highwater\n  highwater start server.properties --override log.dirs=/var/lib/highwater\n  \
                  highwater --tls --sasl alice:secret\n  highwater cluster --controllers 3\n  highwater playground\n  \
                  KAFKA_LISTENERS=PLAINTEXT://:9092 highwater start",
    disable_help_subcommand = true
)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Start the broker (the default if no command is given)
    Start(StartArguments),
    /// Start several brokers on this machine as one cluster, to try out replication
    Cluster(cluster::ClusterArguments),
    /// Start a test cluster with free ports, a temporary directory and fault injection; it exits when stdin closes
    TestCluster(test_cluster::TestClusterArguments),
    /// Run your application under faults, and find where it loses, duplicates or reorders records
    Drill(Box<highwater_drill::DrillArguments>),
    /// Run a command for the drill, and end all its processes when stdin closes
    #[command(hide = true)]
    DrillGuard {
        /// The program and its arguments
        #[arg(last = true, required = true)]
        command: Vec<OsString>,
    },
    /// Check the health of the node that runs with these settings; the exit code is 0 if it is healthy
    Health(health::HealthArguments),
    /// Generate a certificate authority (CA) and TLS certificates for the nodes and clients of a cluster
    Certs(secure::CertsArguments),
    /// Rebuild the controllers' quorum from the most complete copy of the metadata
    RecoverMetadata(recover_metadata::RecoverArguments),
    /// Create symbolic links, named like Kafka's scripts (kafka-topics.sh), that run this program's tools
    LinkTools(link_tools::LinkToolsArguments),
    /// Start three brokers and a web page on which you can watch, break and repair replication
    Playground(playground::PlaygroundArguments),
    /// Print the documentation of all configuration keys as Markdown
    ConfigDocs,
    /// Print the given settings as one properties file, for the scripts of the container image
    #[command(hide = true)]
    PrintSettings(settings::SettingsArguments),
    /// Print a shell completion script, which also covers the names of Kafka's scripts:
    /// `source <(highwater completions bash)`
    Completions {
        /// The shell to print completions for
        shell: clap_complete::Shell,
    },
    #[command(flatten)]
    Tool(Box<Tool>),
    #[command(flatten)]
    NodeScript(scripts::NodeScript),
}

/// How the broker is started.
#[derive(Debug, Clone, Default, Args)]
pub struct StartArguments {
    #[command(flatten)]
    settings: settings::SettingsArguments,

    #[command(flatten)]
    security: secure::SecurityArguments,

    /// Cluster id with which an empty data directory is formatted; a directory with a different id is rejected
    /// [env: CLUSTER_ID]
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    cluster_id: Option<String>,

    #[command(flatten)]
    add_scram: add_scram::AddScram,

    /// Filter for the log on stderr, such as info or highwater=debug,warn [env: HIGHWATER_LOG] [default: info]
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,

    /// Format of the log lines [env: HIGHWATER_LOG_FORMAT] [default: text]
    #[arg(long, value_name = "FORMAT")]
    log_format: Option<LogFormat>,

    /// Shut down when stdin closes, so that the broker does not outlive the process that started it
    #[arg(long, hide = true)]
    until_stdin_closes: bool,

    /// Open the ports of 127.0.0.1 on ::1 too, as for the default addresses
    #[arg(long, hide = true)]
    both_loopbacks: bool,

    /// Log in the form that `highwater cluster` reads
    #[arg(long, hide = true)]
    log_events: bool,
}

/// Form of the log lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum LogFormat {
    /// Human-readable lines
    Text,
    /// One JSON object per line
    Json,
}

/// Runs the command that these arguments (with the program's name first) ask for; returns the exit code.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let called = match entrypoint::enter(arguments, definition) {
        Ok(arguments) => Called::of(arguments),
        Err(code) => return code,
    };
    if let Err(error) = highwater_host::signals::heed_interrupts() {
        return failed(&anyhow::Error::new(error).context("cannot listen for SIGINT"));
    }
    if let Some((form, words)) = called.short_form() {
        let mut words = words.to_vec();
        single_dash::complete(&form.definition(), &mut words);
        return form
            .run(&words)
            .unwrap_or_else(|error| called.refuse(&error));
    }
    let command = match called.parse() {
        Ok(arguments) => arguments.command,
        Err(error) => return called.refuse(&error),
    };
    let done = match command {
        Command::Start(arguments) => start::start(&arguments, || Ok(())),
        Command::Cluster(arguments) => cluster::cluster(&arguments),
        Command::TestCluster(arguments) => test_cluster::test_cluster(&arguments),
        Command::Drill(arguments) => Ok(drill::drill(&arguments)),
        Command::DrillGuard { command } => drill::guard(&command),
        Command::Health(arguments) => health::health(&arguments),
        Command::Certs(arguments) => secure::make_certs(&arguments).map(|message| print(&message)),
        Command::RecoverMetadata(arguments) => Ok(recover_metadata::recover_metadata(&arguments)),
        Command::LinkTools(arguments) => link_tools::link_tools(&arguments),
        Command::Playground(arguments) => playground::playground(&arguments),
        Command::ConfigDocs => Ok(print(&config::markdown())),
        Command::PrintSettings(settings) => settings.load(std::env::vars_os()).map(|config| {
            print(&secure::properties(&Vec::from_iter(
                config.static_config().entries().clone(),
            )))
        }),
        Command::Completions { shell } => Ok(print(&completions::script(shell))),
        Command::Tool(tool) => Ok(tool.run()),
        Command::NodeScript(script) => {
            let start = |settings, on_opened| {
                let arguments = StartArguments {
                    settings,
                    ..StartArguments::default()
                };
                start::start(&arguments, on_opened).unwrap_or_else(|error| failed(&error))
            };
            return script.run(called.script(), start).unwrap_or_else(|error| {
                // Without the program's name, as Kafka's scripts print it.
                let _ = writeln!(std::io::stderr().lock(), "{}", in_full(&error));
                ExitCode::from(FAILURE)
            });
        }
    };
    done.unwrap_or_else(|error| failed(&error))
}

fn definition() -> clap::Command {
    tools::with_optional_address(kafkas_definition())
}

/// The definition under the names of Kafka's scripts, where the tools have only Kafka's ways to name a server.
fn kafkas_definition() -> clap::Command {
    help::with_groups(tools::with_kafka_values(Arguments::command()))
        .mut_subcommands(help::with_verbs)
}

/// The definition of a tool's arguments alone.
fn definition_of_tool(tool: &OsStr) -> Option<clap::Command> {
    tools::with_kafka_values(Arguments::command())
        .find_subcommand(tool)
        .cloned()
}

fn parse(arguments: impl IntoIterator<Item = OsString>) -> Result<Arguments, clap::Error> {
    let arguments = with_default_command(arguments);
    let refuse = |text: String| definition().error(ErrorKind::InvalidSubcommand, text);
    // The parser would take the port for the name of a file.
    for flag in ["--console", "--schema-registry"] {
        let port = arguments
            .windows(2)
            .take_while(|pair| pair[0] != "--")
            .find(|pair| pair[0] == flag && !Path::new(&pair[1]).exists());
        if let Some(port) = port.and_then(|pair| pair[1].to_str()?.parse::<u16>().ok()) {
            return Err(refuse(format!(
                "{flag} expects its port after an equals sign: {flag}={port}"
            )));
        }
    }
    let parsed = definition()
        .try_get_matches_from(&arguments)
        .and_then(|mut matches| Arguments::from_arg_matches_mut(&mut matches));
    parsed.map_err(|error| {
        let first = arguments.get(1).map(Path::new);
        let first = first.filter(|_| error.kind() == ErrorKind::InvalidSubcommand);
        match first.and_then(|first| Some((first.display(), meant_by(first)?))) {
            Some((first, hint)) => refuse(format!("'{first}' is not a command; {hint}")),
            None => error,
        }
    })
}

/// What to do in place of a first word for which the parser has no hint, or a worse one.
fn meant_by(word: &Path) -> Option<String> {
    let is_near = |name: &&str| wrong_arguments::is_slip(&word.to_string_lossy(), name);
    let words = SHORT_FORMS
        .iter()
        .filter_map(|form| form.name.split(' ').next())
        .filter(|name| !tools::is_tool(OsStr::new(name)));
    if let Some(name) = words.chain(["help", "version"]).find(is_near) {
        return Some(format!("is {name} meant?"));
    }
    match word.to_str() {
        Some("stop") => Some(
            "stop a broker with Ctrl-C or SIGTERM, or with server-stop if server-start has started it"
                .to_owned(),
        ),
        Some("console") => Some("to start with the console: highwater --console".to_owned()),
        _ => looks_like_a_file(word).then(|| {
            format!(
                "to start with this file: highwater start {}",
                word.display()
            )
        }),
    }
}

fn looks_like_a_file(path: &Path) -> bool {
    path.is_file()
        || path
            .extension()
            .is_some_and(|extension| extension == "properties")
}

/// An error with all its causes, each of them once: the texts of most errors have their cause in them.
fn in_full(error: &anyhow::Error) -> String {
    let mut text = error.to_string();
    for cause in error.chain().skip(1) {
        let cause = cause.to_string();
        if !text.contains(&cause) {
            text.push_str(": ");
            text.push_str(&cause);
        }
    }
    text
}

/// Tells on stderr why a command failed, and returns the exit code.
fn failed(error: &anyhow::Error) -> ExitCode {
    // Nothing is left to tell it to when stderr is gone.
    let _ = writeln!(std::io::stderr().lock(), "highwater: {}", in_full(error));
    ExitCode::from(FAILURE)
}

/// Puts `start` in where no command is given: `highwater --override a=b` starts too.
fn with_default_command(arguments: impl IntoIterator<Item = OsString>) -> Vec<OsString> {
    let mut arguments: Vec<OsString> = arguments.into_iter().collect();
    let is_option = |argument: &OsString| argument.as_encoded_bytes().starts_with(b"-");
    let about_the_program = ["-h", "--help", "-V", "--version"]
        .map(OsString::from)
        .to_vec();
    match arguments.get(1) {
        Some(first) if !is_option(first) || about_the_program.contains(first) => {}
        _ => arguments.insert(arguments.len().min(1), OsString::from("start")),
    }
    arguments
}

/// Writes to stdout; a reader that has gone away is no failure.
fn print(text: &str) -> ExitCode {
    let mut stdout = std::io::stdout().lock();
    match stdout
        .write_all(text.as_bytes())
        .and_then(|()| stdout.flush())
    {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        Err(error) => failed(&anyhow::Error::new(error).context("cannot write to stdout")),
    }
}

/// Prints a word on work that goes on even if stdout fails, which is then reported on stderr.
fn announce(text: &str) {
    let _ = print(text);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(arguments: &[&str]) -> Result<Command, String> {
        let arguments = std::iter::once("highwater").chain(arguments.iter().copied());
        super::parse(arguments.map(OsString::from))
            .map(|arguments| arguments.command)
            .map_err(|error| error.to_string())
    }

    #[test]
    fn the_definition_of_the_arguments_is_sound() {
        definition().debug_assert();
    }

    #[test]
    fn without_a_command_the_broker_starts() {
        assert!(matches!(parse(&[]), Ok(Command::Start(_))));
        let Ok(Command::Start(start)) = parse(&["--override", "a=b", "--override", "c=d=e"]) else {
            panic!("start is expected");
        };
        assert_eq!(start.settings.overrides, ["a=b", "c=d=e"]);
        assert!(matches!(parse(&["config-docs"]), Ok(Command::ConfigDocs)));
    }

    #[test]
    fn the_file_comes_before_or_after_the_overrides() {
        for arguments in [
            ["start", "f", "--override", "a=b"],
            ["start", "--override", "a=b", "f"],
        ] {
            let Ok(Command::Start(start)) = parse(&arguments) else {
                panic!("start is expected")
            };
            assert_eq!(start.settings.file, Some("f".into()));
            assert_eq!(start.settings.overrides, ["a=b"]);
        }
    }

    #[test]
    fn a_wrong_command_is_not_taken_for_a_file() {
        assert!(
            parse(&["strat"])
                .expect_err("no such command")
                .contains("start")
        );
        assert!(parse(&["start", "--no-such-option"]).is_err());
    }

    #[test]
    fn a_file_without_a_command_is_pointed_at_start() {
        for file in ["no/such/server.properties", "Cargo.toml"] {
            let error = parse(&[file]).expect_err("no command");
            assert!(
                error.contains(&format!("highwater start {file}\n")),
                "{error}"
            );
        }
        let error = parse(&["strat"]).expect_err("no such command");
        assert!(!error.contains("highwater start strat"), "{error}");
    }

    #[test]
    fn a_cause_is_printed_once() {
        let cause = std::io::Error::other("disk gone");
        let error = anyhow::Error::new(highwater_storage::StorageError::io("open", "/x", cause));
        assert_eq!(in_full(&error), "open /x: disk gone");
        let error = error.context("cannot start");
        assert_eq!(in_full(&error), "cannot start: open /x: disk gone");
    }
}
