//! `highwater consume`: `console-consumer` with options to choose which records are printed, and to stop at the end.

use std::collections::VecDeque;
use std::io::Write;
use std::time::Duration;

use anyhow::{Result, anyhow, bail, ensure};
use clap::Args;
use highwater_cluster_client::admin::{EARLIEST, KafkaError};
use highwater_cluster_client::consumer::{Bounds, Consumer, ConsumerConfig, Received, Reset};
use highwater_contents::search::{Place, Search, Searcher};
use highwater_host::clock::now_ms;
use highwater_storage::record_batch::FieldKind;
use highwater_tool_basics::error::{in_full, warn};
use highwater_tool_basics::since;
use tokio::time::{Instant, timeout};

use super::decoding::Decoding;
use super::formatter::{Decodings, Formatter};
use super::last::Last;
use super::offset::{self, Offset, Start};
use super::printing::{Printer, Source};
use super::template::Template;
use super::unflushed::Unflushed;
use super::waiting::until_it_exists;
use super::{ConsoleConsumerArguments, connect};

/// The options that say where reading begins.
const STARTS: [&str; 3] = ["group", "offset", "from_beginning"];
const FORMATS: [&str; 6] = [
    "formatter",
    "formatter_property",
    "property",
    "formatter_config",
    "key_deserializer",
    "value_deserializer",
];
/// A response of each broker may be in memory, and one of Kafka's default size, 50 MiB, is no faster.
const FETCH_MAX_BYTES: &str = "16777216";
pub(super) const TIMED_OUT: &str = "The brokers have not answered within --timeout-ms.";

#[derive(Debug, Args)]
pub(crate) struct ConsumeArguments {
    /// Exit at the end of the topic, instead of waiting for new records
    #[arg(short, long)]
    exit: bool,

    /// Print the last COUNT records across all partitions, and exit
    #[arg(long, value_name = "COUNT", conflicts_with_all = STARTS)]
    last: Option<u32>,

    /// Start this long ago (10m, 2h, 7d) or at this time (2026-01-31T12:00, in UTC unless a time zone is given)
    #[arg(long, value_name = "TIME", conflicts_with_all = STARTS, value_parser = |text: &str| since::parse(text, now_ms()))]
    since: Option<i64>,

    /// Stop each partition before its first record of this time or later, and exit; TIME is as for --since
    #[arg(long, value_name = "TIME", value_parser = |text: &str| since::parse(text, now_ms()))]
    until: Option<i64>,

    /// Start each partition at an offset, -COUNT before its end, beginning, end, stored or s@TIME; e@TIME stops there
    #[arg(short, long, allow_negative_numbers = true, conflicts_with = "from_beginning", value_parser = |text: &str| offset::parse(text, now_ms()))]
    offset: Vec<Offset>,

    /// Print this for each record, such as '%k: %s\n': %s value, %k key, %h headers, %t topic, %p partition, %o offset, %T timestamp
    #[arg(short, long, value_name = "TEMPLATE", conflicts_with_all = FORMATS, conflicts_with = "json")]
    format: Option<Template>,

    /// Print a line of JSON for each record, with its partition, offset, timestamp, key, headers and value
    #[arg(short, long, short_alias = 'J', conflicts_with_all = FORMATS)]
    json: bool,

    /// Print only records that contain this text, or whose JSON meets this condition: 'status = FAILED and total > 100'
    #[arg(long, value_name = "FILTER")]
    filter: Option<String>,

    /// Print keys and values that have a schema as JSON [default: on a terminal, or with the built-in schema registry]
    #[arg(long, overrides_with = "no_decode")]
    decode: bool,

    /// Print keys and values that have a schema as their bytes
    #[arg(long)]
    no_decode: bool,
}

pub(crate) async fn run(
    console: ConsoleConsumerArguments,
    arguments: ConsumeArguments,
    out: &mut dyn Write,
) -> Result<()> {
    let ConsumeArguments { last, since, .. } = arguments;
    let (start, until) = offset::range(&arguments.offset)?;
    ensure!(
        until.is_none() || arguments.until.is_none(),
        "--until and -o e@TIME cannot be used together."
    );
    let until = until.or(arguments.until);
    if let (Some(since), Some(until)) = (since, until) {
        ensure!(since < until, "--until must be later than --since.");
    }
    let mut plan = console.plan_from(start)?;
    plan.properties
        .set_default("isolation.level", "read_committed");
    plan.properties
        .set_default("fetch.max.bytes", FETCH_MAX_BYTES);
    let has_group = plan.properties.get("group.id").is_some();
    let is_placed = last.is_some() || since.is_some();
    ensure!(
        !(is_placed && has_group),
        "--last and --since cannot be used with a consumer group. Remove group.id from the client properties."
    );
    match (start, has_group) {
        (Some(Start::Stored), false) => bail!("-o stored needs a consumer group: add -g GROUP."),
        (None | Some(Start::Stored), _) | (_, false) => {}
        _ => bail!(
            "A group starts at its committed offsets, and not at -o. Move them with `highwater groups reset`."
        ),
    }
    if let Some(template) = arguments.format {
        plan.formatter = Formatter::Template(template);
    } else if arguments.json {
        plan.formatter = Formatter::Json;
    }
    write!(out, "{}", console.deprecations())?;
    let search = arguments.filter.as_ref().filter(|text| !text.is_empty());
    let search = search.map(|text| Search::new(text.as_bytes(), true, Place::Anywhere));
    let search = search.transpose()?;
    if let Some(warning) = search.as_ref().and_then(Search::warning) {
        warn(&warning);
    }
    let mut start = (since.map(Start::Since).or(start)).filter(|it| *it != Start::Stored);
    let exits = arguments.exit || until.is_some();
    let mut config = ConsumerConfig::of(&plan.properties)?;
    if config.creates_topics && plan.properties.get("allow.auto.create.topics").is_some() {
        warn(
            "The consumer property allow.auto.create.topics has no effect: `consume` creates no topic.",
        );
    }
    config.creates_topics = false;
    let resets = config.reset != Reset::None;
    let mut consumer = connect(&console, &plan, config.clone())?;
    if !exits
        && !is_placed
        && until_it_exists(
            consumer.cluster(),
            &plan.subscription,
            console.common.timeout(),
        )
        .await?
    {
        // All records are newer than this command.
        if has_group && resets {
            config.reset = Reset::Earliest;
            consumer = connect(&console, &plan, config)?;
        } else if !has_group && matches!(start, None | Some(Start::BeforeEnd(_))) {
            start = Some(Start::Beginning);
        }
    }
    let login = (&*console.common.bootstrap_server, &plan.properties);
    let fields = plan.formatter.takes_json(search.is_some());
    let choice = (arguments.decode || arguments.no_decode).then_some(arguments.decode);
    let mut selection = Selection {
        decoding: Decoding::new(
            login,
            fields,
            choice,
            search.as_ref(),
            console.common.timeout(),
        ),
        consumer,
        unflushed: Unflushed::default(),
        keeps_bytes: arguments.json,
        misses: Some(0),
        searcher: search.as_ref().map(Searcher::new),
        timeout: console.common.timeout(),
        last: None,
    };
    let mut early_end = None;
    if exits || is_placed || start.is_some() {
        let timestamp = match start {
            Some(Start::Since(time)) => Some(time),
            _ => (is_placed || start.is_some()).then_some(EARLIEST),
        };
        let mut bounds = selection.bounds(timestamp).await?;
        if bounds.ends.is_empty() && (exits || is_placed) {
            warn("No topic matches --include.");
        }
        if let (None, Some(start)) = (last, start) {
            let starts = start.within(&bounds, plan.is_reset_chosen, exits);
            selection.consumer.seek(&starts);
        }
        if until.is_some() {
            bounds.limit(&selection.bounds(until).await?.starts);
        }
        if let Some(count) = last {
            selection.read_last(count, &bounds).await?;
        }
        early_end = of_open_transactions(&bounds);
        if exits {
            selection.consumer.stop_at(bounds.ends);
        }
    }
    let printer = Printer {
        options: &console.common,
        formatter: plan.formatter,
        on_error: console.more.skip_message_on_error.then_some("skipping"),
    };
    let printed = printer.print(&mut selection, out).await;
    if let Some(warning) = early_end.filter(|_| selection.is_at_its_end()) {
        warn(&warning);
    }
    if let Some(count @ 1..) = selection.misses {
        warn(&format!(
            "The filter matches none of the {count} records that were read."
        ));
    }
    let is_cut_short = has_group && printed.is_output_gone();
    match printed.report(selection.unflushed.close(selection.consumer).await) {
        // Without a group, a closed pipe is no failure.
        Err(error) if is_cut_short => bail!(
            "The records that were not written are not committed: {}",
            in_full(&error)
        ),
        result => result,
    }
}

/// The warning that open transactions end the reading early, if they do.
fn of_open_transactions(bounds: &Bounds) -> Option<String> {
    let mut open = bounds.open_transactions();
    let (partition, offset) = open.next()?;
    let others = match open.count() {
        0 => String::new(),
        count => format!(" and in {count} more of the partitions"),
    };
    Some(format!(
        "Stopped at an open transaction, at offset {offset} of {partition}{others}. The later records can be read \
         when it has ended, or with --isolation-level read_uncommitted."
    ))
}

/// The records that the options ask for.
struct Selection<'a> {
    consumer: Consumer,
    unflushed: Unflushed,
    /// Whether the formatter needs a record as it is stored, even if it was decoded.
    keeps_bytes: bool,
    /// How many records the filter has rejected, or `None` once one has matched.
    misses: Option<u64>,
    decoding: Decoding<'a>,
    searcher: Option<Searcher<'a>>,
    /// `--timeout-ms`, which also limits each wait before the first record is printed.
    timeout: Option<Duration>,
    /// With `--last`, the records that remain to be printed.
    last: Option<VecDeque<Received>>,
}

impl Selection<'_> {
    async fn bounds(&mut self, since: Option<i64>) -> Result<Bounds> {
        let bounds = timeout(
            self.timeout.unwrap_or(Duration::MAX),
            self.consumer.bounds(since),
        );
        let bounds = bounds.await;
        Ok(bounds.map_err(|_elapsed| self.timed_out())??)
    }

    fn timed_out(&self) -> anyhow::Error {
        let cause = self.consumer.timeout_cause();
        cause.map_or_else(|| anyhow!(TIMED_OUT), anyhow::Error::from)
    }

    fn matches(&mut self, received: &Received) -> bool {
        let Some(searcher) = &mut self.searcher else {
            return true;
        };
        let record = &received.fetched.record;
        let mut take = |kind, field: Option<&[u8]>| {
            if let Some(bytes) = field {
                searcher.take(kind, bytes, true);
            }
        };
        take(FieldKind::Key, record.key.as_deref());
        take(FieldKind::Value, record.value.as_deref());
        for header in &record.headers {
            take(FieldKind::Header, Some(&header.key));
            take(FieldKind::Header, header.value.as_deref());
        }
        for header in &record.headers {
            searcher.take_header(&header.key, header.value.as_deref());
        }
        let matches = searcher.finish();
        if matches.as_ref().is_some_and(|it| it.is_too_large) {
            warn(&format!(
                "The record at offset {} of {} is too large to filter, so it counts as a match.",
                record.offset, received.partition
            ));
        }
        self.misses = self.misses.filter(|_| matches.is_none()).map(|it| it + 1);
        matches.is_some()
    }

    /// Reads the last `count` matching records within `bounds`.
    async fn read_last(&mut self, count: u32, bounds: &Bounds) -> Result<()> {
        let mut last = Last::new(count, bounds);
        // So that all leaders are looked up at once.
        self.consumer.seek(&bounds.ends);
        while let Some((starts, ends)) = last.next_ranges() {
            self.consumer.seek(&starts);
            self.consumer.stop_at(ends);
            while let Some(received) = self
                .consumer
                .next(self.timeout.map(|it| Instant::now() + it))
                .await?
            {
                if self.searcher.is_none() || self.select(&mut received.clone()).await?.is_some() {
                    last.add(received);
                }
            }
            if !self.consumer.is_at_end() {
                return Err(self.timed_out());
            }
        }
        self.last = Some(last.into_records());
        Ok(())
    }
}

impl Source for Selection<'_> {
    const FAILS_ON_ERRORS: bool = true;

    fn has_received(&mut self) -> bool {
        self.last.is_some() || self.consumer.has_received()
    }

    async fn next(
        &mut self,
        _wanted: u64,
        deadline: Option<Instant>,
    ) -> Result<Option<(Received, Option<i16>)>, KafkaError> {
        // With end offsets, all records are older than the first reading of the schemas.
        self.decoding.is_stale |= !self.consumer.has_received() && !self.consumer.has_ends();
        let received = match &mut self.last {
            Some(last) => last.pop_front(),
            None => self.consumer.next(deadline).await?,
        };
        if received.is_none() && self.consumer.has_ends() && !self.is_at_its_end() {
            let cause = self.consumer.timeout_cause();
            return Err(
                cause.unwrap_or_else(|| KafkaError::of_client("TimeoutException", TIMED_OUT))
            );
        }
        self.unflushed.on_received(received.as_ref());
        Ok(received.map(|received| (received, None)))
    }

    fn on_handled(&mut self, is_written: bool) {
        self.unflushed.on_handled(is_written);
    }

    fn on_flushed(&mut self) {
        self.unflushed.on_flushed();
    }

    async fn select(&mut self, received: &mut Received) -> Result<Option<Decodings>> {
        let (mut stored, mut decodings) = (None, Decodings::default());
        if self.decoding.may_decode(&received.fetched.record) {
            stored = self.keeps_bytes.then(|| received.fetched.record.clone());
            decodings = self.decoding.decode(received).await?;
        }
        let is_selected = self.last.is_some() || self.matches(received);
        if let Some(stored) = stored {
            received.fetched.record = stored;
        }
        Ok(is_selected.then_some(decodings))
    }

    fn is_at_its_end(&self) -> bool {
        self.last.is_some() || self.consumer.is_at_end()
    }
}
