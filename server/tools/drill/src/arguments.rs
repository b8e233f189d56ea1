//! The command line.

use std::ffi::OsString;

use clap::builder::PossibleValuesParser;
use clap::{ArgGroup, Args};
use highwater_diagnosis::text::shell_word;

use crate::identity::Field;
use crate::scenario::SCENARIOS;
use crate::verdict::Guarantee;

/// What to run, and what it promises.
#[derive(Debug, Clone, Args)]
#[command(
    group(ArgGroup::new("result").args(["output", "check"]).required(true).multiple(true)),
    after_help = "The exit code is 0 if the promise held, 1 if not, and 2 if the drill could not judge.\n\nExample:\n  \
                  highwater drill --input orders=orders.jsonl --output invoices --expect at-least-once -- python app.py"
)]
pub struct DrillArguments {
    /// Records for the application to read, in the format of `produce --json`; PATH may end in :key-field=NAME,
    /// :key-separator=TEXT, :as=values, :as=records, :encoding=NAME or :decimals=digits|bytes; may be repeated. Leave it out if the application only writes
    #[arg(long, value_name = "[TOPIC=]PATH", required_unless_present = "output")]
    pub(crate) input: Vec<String>,

    /// A topic that the application writes; may be repeated
    #[arg(long, value_name = "TOPIC")]
    pub(crate) output: Vec<String>,

    /// What the application promises
    #[arg(long, value_name = "GUARANTEE")]
    pub(crate) expect: Guarantee,

    /// Also expect the first deliveries of each key to keep their order
    #[arg(long, requires = "output")]
    pub(crate) ordered: bool,

    /// What identifies an output record: key, value, a JSON field such as value.order.id, or header.NAME; may be
    /// repeated [default: key and value]
    #[arg(long, value_name = "FIELD", requires = "output")]
    pub(crate) id: Vec<Field>,

    /// A shell command that exits with 0 if the application's result, such as a table in a database, is right
    #[arg(long, value_name = "COMMAND")]
    pub(crate) check: Option<String>,

    /// A shell command that clears the application's state before each run
    #[arg(long, value_name = "COMMAND")]
    pub(crate) reset: Option<String>,

    /// Run only this scenario; may be repeated
    #[arg(long, value_name = "NAME", value_parser = PossibleValuesParser::new(SCENARIOS.iter().map(|it| it.name)))]
    pub(crate) scenario: Vec<String>,

    /// Create this topic, such as orders:3; other topics have one partition, unless the input names more
    #[arg(long, value_name = "NAME[:PARTITIONS[:REPLICAS]][:KEY=VALUE]")]
    pub(crate) topic: Vec<String>,

    /// Fill a topic before the application starts, such as a table that it looks up
    #[arg(long, value_name = "[TOPIC=]PATH")]
    pub(crate) records: Vec<String>,

    /// Register the schemas in this folder or file; implies --schema-registry
    #[arg(long, value_name = "PATH")]
    pub(crate) schemas: Vec<String>,

    /// Serve a schema registry, on a free port or on this one and the next two
    #[arg(long, value_name = "PORT", require_equals = true)]
    pub(crate) schema_registry: Option<Option<u16>>,

    /// Let the three brokers listen on this port of 127.0.0.1 and the next two
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1..=65_533))]
    pub(crate) port: Option<u16>,

    /// How many scenarios run at once [default: 8 for each core, or 1 with --check, --reset or a fixed port]
    #[arg(long, value_name = "N", conflicts_with = "port", value_parser = clap::value_parser!(u16).range(1..))]
    pub(crate) jobs: Option<u16>,

    /// How long the application may make no progress; the drill adds to it for a slow application or machine
    #[arg(long, value_name = "SECONDS", default_value_t = 60, value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) timeout: u32,

    /// Print the report as one JSON object
    #[arg(long)]
    pub(crate) json: bool,

    /// The application. It gets KAFKA_BOOTSTRAP_SERVERS, and {bootstrap} in an argument is replaced by the same
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<String>,
}

impl DrillArguments {
    pub(crate) fn has_registry(&self) -> bool {
        self.schema_registry.is_some() || !self.schemas.is_empty()
    }

    pub(crate) fn has_fixed_port(&self) -> bool {
        self.port.is_some() || self.schema_registry.flatten().is_some()
    }
}

/// The command line `words`, changed to run only `scenario`, for pasting into a shell.
pub(crate) fn repeating(words: &[OsString], scenario: Option<&str>) -> String {
    let mut words = words.iter().map(|word| word.to_string_lossy());
    let mut kept = Vec::new();
    while let Some(word) = words.next().filter(|word| word != "--") {
        if word == "--scenario" {
            words.next();
        } else if word != "--json" && !word.starts_with("--scenario=") {
            kept.push(shell_word(&word));
        }
    }
    kept.extend(scenario.map(|name| format!("--scenario {name}")));
    kept.push("--".to_owned());
    kept.extend(words.map(|word| shell_word(&word)));
    kept.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_repeating_command_has_one_scenario_and_the_applications_own_arguments() {
        let words = "highwater,drill,--scenario,a,--input,in=my file,--json,--scenario=b,--,app,--scenario,--,--json";
        let words = Vec::from_iter(words.split(',').map(OsString::from));
        assert_eq!(
            repeating(&words, Some("sigkill")),
            "highwater drill --input 'in=my file' --scenario sigkill -- app --scenario -- --json"
        );
    }
}
