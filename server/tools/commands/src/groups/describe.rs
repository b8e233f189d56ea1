//! Describes many groups in the round trips of one.
//!
//! All groups are asked for at once. The leaders of their partitions are then asked once for all that have answered.
//! The groups are printed in order, except that those whose coordinator is late follow the others.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;
use std::pin::pin;
use std::time::Duration;

use anyhow::Result;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use highwater_cluster_client::admin::Cluster;
use highwater_tool_basics::error::{reason, warn_and_fail};
use highwater_tool_basics::printable::cell;
use tokio::time::timeout;

use super::kind::Kind;
use crate::consumer_groups::{Logs, Standing};
use crate::group_admin::GroupOptions;
use crate::{share_groups, streams_groups};

/// How long after the last answer the groups that have answered wait for the others.
const PATIENCE: Duration = Duration::from_secs(2);

type Group<'a> = (Kind, &'a String);

enum Answer {
    Consumer(Standing),
    /// What another kind of group has printed, and how that has ended.
    Printed(Vec<u8>, Result<()>),
}

/// `options` makes the options for some groups. A group that cannot be described fails the command at its end.
pub(super) async fn describe(
    groups: BTreeSet<Group<'_>>,
    options: impl Fn(Vec<String>) -> GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let ask = async |group| (group, ask(group, &options, cluster).await);
    let mut asking = FuturesUnordered::from_iter(groups.into_iter().map(ask));
    let (mut answers, view) = (BTreeMap::new(), options(Vec::new()));
    while !(asking.is_empty() && answers.is_empty()) {
        if answers.is_empty() {
            answers.extend(asking.next().await);
        }
        while let Ok(Some((group, answer))) = timeout(PATIENCE, asking.next()).await {
            answers.insert(group, answer);
        }
        let mut printing = pin!(print(std::mem::take(&mut answers), &view, cluster, out));
        // The late requests share their connections with those of `printing`, so they must go on meanwhile.
        loop {
            tokio::select! {
                printed = &mut printing => break printed?,
                Some((group, answer)) = asking.next() => answers.insert(group, answer),
            };
        }
    }
    Ok(())
}

async fn ask(
    (kind, id): Group<'_>,
    options: impl Fn(Vec<String>) -> GroupOptions,
    cluster: &Cluster,
) -> Answer {
    let (options, mut text) = (options(vec![id.clone()]), Vec::new());
    let result = match kind {
        Kind::Consumer | Kind::Other => match Standing::of(&options, cluster, id).await {
            Ok(standing) => return Answer::Consumer(standing),
            Err(error) => Err(error.into()),
        },
        Kind::Share => Box::pin(share_groups::describe(&options, cluster, &mut text)).await,
        Kind::Streams => {
            Box::pin(streams_groups::describe(
                &options, false, cluster, &mut text,
            ))
            .await
        }
    };
    Answer::Printed(text, result)
}

async fn print(
    answers: BTreeMap<Group<'_>, Answer>,
    options: &GroupOptions,
    cluster: &Cluster,
    out: &mut dyn Write,
) -> Result<()> {
    let standings = Vec::from_iter(answers.values().filter_map(|answer| match answer {
        Answer::Consumer(standing) => Some(standing),
        Answer::Printed(..) => None,
    }));
    let logs = Logs::of(options, cluster, &standings).await;
    for ((_, id), answer) in answers {
        let printed = match (answer, &logs) {
            (Answer::Consumer(standing), Ok(logs)) => standing.print(options, logs, out),
            (Answer::Consumer(_), Err(error)) => Err(error.clone().into()),
            (Answer::Printed(text, result), _) => {
                out.write_all(&text)?;
                result
            }
        };
        out.flush()?;
        if let Err(error) = printed {
            warn_and_fail(&format!(
                "Cannot describe group {}: {}",
                cell(id),
                reason(error)?
            ));
        }
    }
    Ok(())
}
