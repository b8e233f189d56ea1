//! `highwater replicas`: where each replica is, and why it is behind.

mod ask;
mod print;
mod scrub;
mod standard;
mod verify;

use std::io::{self, IsTerminal, Write};
use std::ops::Range;
use std::os::fd::AsFd as _;
use std::time::Duration;

use anyhow::{Result, bail};
use clap::Args;
use highwater_cluster_client::admin::Direct;
use highwater_diagnosis::Query;
use highwater_diagnosis::replicas::Selection;
use highwater_diagnosis::stored::Place;
use highwater_diagnosis::text::{printable, quoted};
use highwater_doctor::{PartitionReplicas, replicas};
use highwater_host::clock;
use highwater_tool_basics::connection::Connection;
use highwater_tool_basics::error::fail_at_end;
use highwater_tool_basics::printable::Printable;
use serde::Serialize;
use serde_json::json;
use tokio::io::Interest;
use tokio::net::unix::pipe;

use self::ask::{Answers, Asker, NoAnswer};
use self::verify::verify;
use crate::short_forms::ShortCommand;

const CLIENT_ID: &str = "highwater-replicas";
const WATCH_PAUSE: Duration = Duration::from_secs(1);
const CLEAR_SCREEN: &str = "\x1b[H\x1b[2J";

#[derive(Debug, Args)]
pub(crate) struct ReplicasArguments {
    /// The topic. Without one, only the partitions that are not healthy are shown
    #[arg(value_name = "TOPIC")]
    topic: Option<String>,

    /// Print the result as one JSON object
    #[arg(long)]
    json: bool,

    /// Look every second, and print the result again when it has changed
    #[arg(short, long)]
    watch: bool,

    /// Have every replica read its log from the disk, and say whether all are readable and equal. Brokers repair the
    /// damage that this finds
    #[arg(long, conflicts_with = "watch")]
    verify: bool,

    /// Give up the damaged batches at this offset of the topic, if no replica has a sound copy. Their records are lost
    #[arg(long, value_name = "PARTITION:OFFSET", value_parser = parse_place, requires = "topic", conflicts_with_all = ["watch", "verify", "json"])]
    give_up: Option<(i32, i64)>,

    /// How long to wait for brokers that do not answer
    #[arg(long, value_name = "MS", default_value_t = 4000, value_parser = clap::value_parser!(u32).range(1..))]
    timeout_ms: u32,

    #[command(flatten)]
    connection: Connection,
}

/// The result. Scripts rely on its JSON.
#[derive(Debug, Serialize)]
struct View {
    partitions: Vec<PartitionReplicas>,
    /// The healthy partitions that are left out.
    unlisted_healthy: usize,
    /// The brokers have more partitions than they report.
    is_partial: bool,
    /// There are topics that the user may not describe. Only `--verify` tells it.
    #[serde(skip)]
    hides_topics: bool,
    /// The brokers that should have answered.
    not_asked: Vec<NoAnswer>,
    /// The brokers whose reports cannot be read. Of these, the view has only what Kafka's own requests tell.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    unreadable: Vec<NoAnswer>,
}

fn parse_place(text: &str) -> Result<(i32, i64), &'static str> {
    let numbers = text.split_once(':');
    let numbers =
        numbers.and_then(|(partition, offset)| partition.parse().ok().zip(offset.parse().ok()));
    numbers.ok_or("expected a partition and an offset, such as 0:4711")
}

impl ReplicasArguments {
    fn query(&self) -> Query {
        let selection = Selection {
            topic: self.topic.clone(),
            partitions: None,
        };
        let place = self.topic.clone().zip(self.give_up);
        Query {
            give_up: place.map(|(topic, (partition, offset))| Place {
                topic,
                partition,
                offset,
            }),
            ..Query::of_replicas(selection)
        }
    }

    /// Asks all brokers, each of which gives up its own damage.
    async fn give_up(asker: &mut Asker, out: &mut dyn Write) -> Result<()> {
        let (mut refusals, mut is_given_up) = (Vec::new(), false);
        for report in asker.all().await?.reports {
            let broker = report.broker;
            match report.replicas.and_then(|replicas| replicas.given_up) {
                Some(Ok(Range { start, end })) => {
                    is_given_up = true;
                    writeln!(
                        out,
                        "Broker {broker} has given up the offsets {start} to {}.",
                        end - 1
                    )?;
                }
                Some(Err(reason)) => refusals.push(format!("Broker {broker}: {reason}.")),
                None => {}
            }
        }
        match refusals.join(" ") {
            refusals if is_given_up && refusals.is_empty() => Ok(()),
            refusals if is_given_up => Ok(writeln!(Printable(out), "{refusals}")?),
            refusals if refusals.is_empty() => {
                bail!("No broker has a damaged batch at this offset.")
            }
            refusals => bail!("Nothing was given up. {}", printable(&refusals)),
        }
    }

    async fn verify(&self, view: &View, asker: &Asker, out: &mut dyn Write) -> Result<()> {
        let (mut verdicts, began) = (Vec::new(), clock::now());
        for partition in &view.partitions {
            verdicts.push(verify(partition, began, |broker| asker.connection_to(broker)).await);
        }
        if view.is_partial || verdicts.iter().any(|verdict| !verdict.problems.is_empty()) {
            fail_at_end();
        }
        let text = if self.json {
            format!(
                "{}\n",
                json!({"partitions": verdicts, "is_partial": view.is_partial, "hides_topics": view.hides_topics})
            )
        } else {
            print::verdicts(&verdicts, view)
        };
        Ok(Printable(out).write_all(text.as_bytes())?)
    }

    async fn look(&self, asker: &mut Asker) -> Result<View> {
        let Answers {
            reports,
            not_asked,
            unreadable,
        } = asker.all().await?;
        let mut partitions = replicas(&reports);
        let count = partitions.len();
        match &self.topic {
            Some(topic) if count == 0 => bail!(
                "The topic {} does not exist, or you may not describe it.",
                quoted(topic)
            ),
            Some(_) => {}
            None if self.verify => {}
            None => partitions.retain(|partition| !partition.is_healthy),
        }
        let listed = || reports.iter().flat_map(|report| &report.replicas);
        Ok(View {
            unlisted_healthy: count - partitions.len(),
            partitions,
            is_partial: listed().any(|listed| listed.is_partial),
            hides_topics: listed().any(|listed| listed.hides_topics),
            not_asked,
            unreadable,
        })
    }

    fn text(&self, view: &View) -> Result<String> {
        Ok(if self.json {
            serde_json::to_string(view)? + "\n"
        } else {
            print::view(view, self.topic.is_some())
        })
    }

    /// An outage is what a watch is for, so no error ends it.
    async fn keep_looking(&self, asker: &mut Asker, out: &mut dyn Write) -> Result<()> {
        let redraws = !self.json && io::stdout().is_terminal();
        let mut shown = String::new();
        loop {
            let text = match self.look(asker).await {
                Ok(view) => self.text(&view)?,
                Err(error) if self.json => format!("{}\n", json!({"error": error.to_string()})),
                Err(error) => format!("{}\n", printable(&error.to_string())),
            };
            if text != shown {
                if redraws {
                    write!(out, "{CLEAR_SCREEN}")?;
                } else if !self.json && !shown.is_empty() {
                    writeln!(out)?;
                }
                Printable(out).write_all(text.as_bytes())?;
                out.flush()?;
                shown = text;
            }
            tokio::time::sleep(WATCH_PAUSE).await;
        }
    }
}

impl ShortCommand for ReplicasArguments {
    async fn run(self, out: &mut dyn Write) -> Result<()> {
        let target = self.connection.target()?;
        let properties = target.properties()?;
        let bootstrap = Direct::to_each(&target.checked_address().await?, &properties, CLIENT_ID)?;
        let timeout = Duration::from_millis(self.timeout_ms.into());
        let mut asker = Asker::new(bootstrap, self.query(), timeout);
        if self.give_up.is_some() {
            return Self::give_up(&mut asker, out).await;
        }
        if self.watch {
            return tokio::select! {
                failed = self.keep_looking(&mut asker, out) => failed,
                () = until_stdout_has_no_reader() => Ok(()),
            };
        }
        let view = self.look(&mut asker).await?;
        if self.verify {
            return self.verify(&view, &asker, out).await;
        }
        if !view.not_asked.is_empty() {
            fail_at_end();
        }
        Ok(Printable(out).write_all(self.text(&view)?.as_bytes())?)
    }
}

/// Completes when the reader of a pipe has ended, as `head` does. Otherwise only the next write would tell.
async fn until_stdout_has_no_reader() {
    // Nothing is written through this copy, so stdout can stay blocking.
    let copy = io::stdout().as_fd().try_clone_to_owned();
    // A file cannot be waited for, and has no reader to lose.
    if let Ok(stdout) = copy.and_then(pipe::Sender::from_owned_fd_unchecked) {
        while let Ok(ready) = stdout.ready(Interest::WRITABLE).await {
            if ready.is_write_closed() {
                return;
            }
            // This makes the next wait last until the pipe's state changes.
            let _: io::Result<()> = stdout.try_io(|| Err(io::ErrorKind::WouldBlock.into()));
        }
    }
    std::future::pending().await
}
