//! The options of `console-consumer` and their validation.

use std::path::PathBuf;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::{ClientProperties, TopicPartition};
use highwater_cluster_client::consumer::{Start, Subscription};
use highwater_tool_basics::error::warn;
use highwater_tool_basics::options::Given;
use highwater_tool_basics::patterns::included_topics;

use super::formatter::Formatter;
use super::offset;
use super::options::{ConsoleOptions, deprecations};

const RESET: &str = "auto.offset.reset";

/// Options of the tool.
#[derive(Debug, Args)]
pub struct ConsoleConsumerArguments {
    #[command(flatten)]
    pub(super) given: Given,

    #[command(flatten)]
    pub(super) common: ConsoleOptions,

    /// Topic to read
    #[arg(long, value_name = "TOPIC")]
    pub(super) topic: Option<String>,

    /// Read only this partition, without a group
    #[arg(long, value_name = "PARTITION")]
    pub(super) partition: Option<i32>,

    /// With --partition: the offset to start at, or earliest or latest
    #[arg(long, value_name = "OFFSET")]
    pub(super) offset: Option<String>,

    /// Isolation level: read_committed skips the records of open and aborted transactions
    #[arg(long, value_name = "LEVEL")]
    pub(super) isolation_level: Option<String>,

    #[command(flatten)]
    pub(super) more: MoreArguments,
}

/// The options that `consume` takes over as they are.
#[derive(Debug, Args)]
pub(super) struct MoreArguments {
    /// Regular expression for the topics to read
    #[arg(long, value_name = "REGEX")]
    include: Option<String>,

    /// Start at the earliest offset if none is committed
    #[arg(long)]
    from_beginning: bool,

    /// Skip a record that cannot be printed instead of exiting
    #[arg(long)]
    pub(super) skip_message_on_error: bool,

    /// Deprecated name of --command-config
    #[arg(
        long = "consumer.config",
        id = "consumer.config",
        value_name = "FILE",
        conflicts_with = "command_config"
    )]
    pub(super) consumer_config: Option<PathBuf>,

    /// Not supported: this option is only for Kafka's own system tests
    #[arg(long)]
    enable_systest_events: bool,
}

/// The validated settings derived from the options.
#[derive(Debug)]
pub(super) struct Plan {
    /// Whether the user has set `auto.offset.reset`.
    pub(super) is_reset_chosen: bool,
    pub(super) subscription: Subscription,
    pub(super) properties: ClientProperties,
    pub(super) formatter: Formatter,
}

impl ConsoleConsumerArguments {
    /// The warnings that Kafka's tool prints for deprecated options.
    pub(super) fn deprecations(&self) -> String {
        deprecations(&self.given, "consumer.config")
    }

    /// Validates the options and builds the plan.
    pub(super) fn plan(&self) -> Result<Plan> {
        self.plan_with_default("latest", self.common.properties(&self.more.consumer_config))
    }

    /// As [`plan`](Self::plan), but reading begins at the earliest offset unless something else is asked for, and the
    /// group of a properties file counts only for its stored offsets. The file may be that of an application, which
    /// would never get the records that this tool commits.
    pub(super) fn plan_from(&self, start: Option<offset::Start>) -> Result<Plan> {
        let mut properties = self.common.properties(&self.more.consumer_config)?;
        if start == Some(offset::Start::Stored) {
            return self.plan_with_default("earliest", Ok(properties));
        }
        // A Streams application's id is its group.
        let [group, application] =
            ["group.id", "application.id"].map(|key| properties.in_file(key).map(str::to_owned));
        properties.remove_from_file("group.id");
        let joined = self.common.group.as_deref().or(properties.get("group.id"));
        if let (Some(group), None) = (&group, joined) {
            warn(&format!(
                "Reading without a group. To join the file's group and commit its offsets, add -g {group}."
            ));
        }
        // It says where that group begins: with `latest`, `-e` would print nothing.
        if let Some(other) = group.or(application).filter(|it| Some(&**it) != joined)
            && let Some(reset) = properties.in_file(RESET).map(str::to_owned)
        {
            properties.remove_from_file(RESET);
            if reset != "earliest" && start.is_none() && properties.get(RESET).is_none() {
                warn(&format!(
                    "The file's {RESET} is for the group {other}. To use it here, add -X {RESET}={reset}."
                ));
            }
        }
        self.plan_with_default("earliest", Ok(properties))
    }

    fn plan_with_default(&self, reset: &str, given: Result<ClientProperties>) -> Result<Plan> {
        if self.more.enable_systest_events {
            bail!("--enable-systest-events is not supported.");
        }
        if self.topic.is_some() == self.more.include.is_some() {
            bail!("Exactly one of the following arguments is required: [topic], [include]");
        }
        if self.partition.is_some() {
            if self.topic.is_none() {
                bail!("The topic is required when partition is specified.");
            }
            if self.more.from_beginning && self.offset.is_some() {
                bail!("Options from-beginning and offset cannot be specified together.");
            }
        } else if self.offset.is_some() {
            bail!("The partition is required when offset is specified.");
        }
        let reset = match (self.more.from_beginning, &self.offset) {
            (true, _) => "earliest",
            (_, Some(_)) => "latest",
            _ => reset,
        };
        // The errors of the subscription come first, as in Kafka.
        let properties = given.and_then(|it| self.properties(it));
        let chosen = (properties.as_ref().ok()).and_then(|it| it.get("auto.offset.reset"));
        let (is_reset_chosen, is_overruled) =
            (chosen.is_some(), chosen.is_some_and(|it| it != reset));
        let subscription = self.subscription(if is_overruled { "latest" } else { reset })?;
        let mut properties = properties?;
        if !is_reset_chosen {
            properties.set("auto.offset.reset", reset);
        }
        Ok(Plan {
            is_reset_chosen,
            subscription,
            properties,
            formatter: self.common.formatter()?,
        })
    }

    fn subscription(&self, default: &str) -> Result<Subscription> {
        if let Some(pattern) = &self.more.include {
            return included_topics(pattern);
        }
        let topic = self.topic.clone().unwrap_or_default();
        match self.partition {
            Some(partition) => Ok(Subscription::Partition(
                TopicPartition::new(topic, partition),
                self.start(default)?,
            )),
            None => Ok(Subscription::Topics(vec![topic])),
        }
    }

    fn start(&self, default: &str) -> Result<Start> {
        let offset = self.offset.as_deref().unwrap_or(default);
        match (offset.to_ascii_lowercase().as_str(), offset.parse()) {
            ("earliest", _) => Ok(Start::Earliest),
            ("latest", _) => Ok(Start::Latest),
            (_, Ok(number @ 0i64..)) => Ok(Start::At(number)),
            _ => bail!(
                "The provided offset value '{offset}' is incorrect. Valid values are 'earliest', 'latest', or a \
                 non-negative long."
            ),
        }
    }

    fn properties(&self, given: ClientProperties) -> Result<ClientProperties> {
        let mut properties = self.common.with_group(given)?;
        if properties.get("group.id").is_some() && self.partition.is_some() {
            bail!("Options group and partition cannot be specified together.");
        }
        if self.more.from_beginning
            && properties
                .get("auto.offset.reset")
                .is_some_and(|it| it != "earliest")
        {
            let reset = properties.shown("auto.offset.reset");
            bail!(
                "Can't simultaneously specify --from-beginning and 'auto.offset.reset={reset}', please remove one \
                     option"
            );
        }
        if let Some(level) = &self.isolation_level {
            properties.set("isolation.level", level);
        }
        Ok(properties)
    }
}

#[cfg(test)]
mod tests {
    use highwater_tool_basics::options;

    use super::*;

    fn parse(line: &str) -> ConsoleConsumerArguments {
        options::parse(&format!("--bootstrap-server a:1 {line}")).expect("parses")
    }

    fn plan(line: &str) -> Result<Plan, String> {
        parse(line).plan().map_err(|error| error.to_string())
    }

    #[test]
    fn no_count_and_minus_one_are_no_limit() {
        let wants = |line, count| parse(line).common.still_wanted(count) > 0;
        assert!(wants("", u64::MAX) && wants("--max-messages -1", u64::MAX));
        assert!(wants("--max-messages 2", 1) && !wants("--max-messages 2", 2));
        assert!(!wants("--max-messages 0", 0) && !wants("--max-messages -2", 0));
    }

    #[test]
    fn a_plan_follows_from_the_options() {
        let plan = plan("--topic t --partition 1 --offset 5").expect("sound");
        assert!(matches!(
            plan.subscription,
            Subscription::Partition(partition, Start::At(5)) if partition.partition == 1
        ));
        let timeout = parse("--timeout-ms 9").common.timeout();
        assert_eq!(timeout, Some(std::time::Duration::from_millis(9)));
        let plan = super::tests::plan("--include a|b --from-beginning --group g").expect("sound");
        assert_eq!(plan.properties.get("auto.offset.reset"), Some("earliest"));
        assert_eq!(plan.properties.get("group.id"), Some("g"));
        let Subscription::Pattern(pattern) = plan.subscription else {
            panic!("a pattern is expected");
        };
        assert!(pattern.is_match("b") && !pattern.is_match("ab"));
    }

    #[test]
    fn what_does_not_go_together_is_refused() {
        for (line, text) in [
            ("", "Exactly one"),
            ("--topic t --include t", "Exactly one"),
            ("--topic t --offset 5", "partition is required"),
            ("--include t --partition 5", "topic is required"),
            ("--topic t --partition 1 --offset=-5", "is incorrect"),
            ("--topic t --partition 1 --group g", "cannot be specified"),
            (
                "--topic t --group g --command-property group.id=h",
                "do not match",
            ),
            (
                "--topic t --from-beginning --command-property auto.offset.reset=latest",
                "simultaneously",
            ),
            ("--topic t --formatter x", "not known"),
        ] {
            let error = plan(line).expect_err(line);
            assert!(error.contains(text), "{line}: {error}");
        }
    }
}
