//! `consumer-perf-test`: how fast records are consumed, as `kafka-consumer-perf-test.sh` measures it.

mod arguments;
mod report;

use std::io::Write;
use std::time::Duration;

use anyhow::Result;
pub use arguments::ConsumerPerfTestArguments;
use highwater_cluster_client::consumer::{Consumer, ConsumerConfig};
use highwater_host::clock::now_ms;
use tokio::time::Instant;

use self::report::{Progress, Totals};

const CLIENT_ID: &str = "perf-consumer-client";

pub(super) async fn run(arguments: ConsumerPerfTestArguments, out: &mut dyn Write) -> Result<()> {
    let plan = arguments.plan()?;
    for text in arguments.deprecations() {
        writeln!(out, "{text}")?;
    }
    let config = ConsumerConfig::of(&plan.properties)?;
    if !arguments.hide_header {
        writeln!(out, "{}", report::header(arguments.show_detailed_stats))?;
        out.flush()?;
    }
    let (servers, properties) = (&arguments.bootstrap_server, &plan.properties);
    let mut consumer =
        Consumer::connect(servers, properties, CLIENT_ID, config, plan.subscription)?;
    let timeout = Duration::from_millis(arguments.timeout);
    let interval = Duration::from_millis(arguments.reporting_interval);
    let (start_ms, began) = (now_ms(), Instant::now());
    let mut totals = Totals::default();
    let mut reported = (began, Totals::default(), Duration::ZERO);
    while totals.records < plan.records {
        let Some(received) = consumer.next(Some(Instant::now() + timeout)).await? else {
            break;
        };
        let record = &received.fetched.record;
        let length = |bytes: &Option<bytes::Bytes>| bytes.as_ref().map_or(0, bytes::Bytes::len);
        totals.records += 1;
        totals.bytes += (length(&record.key) + length(&record.value)) as u64;
        let now = Instant::now();
        if now.duration_since(reported.0) >= interval {
            let rebalance = consumer.rebalance_time();
            if arguments.show_detailed_stats {
                let progress = Progress {
                    end: plan.date_format.format(now_ms()),
                    elapsed: now.duration_since(reported.0),
                    rebalance: rebalance.saturating_sub(reported.2),
                    before: reported.1,
                    now: totals,
                };
                writeln!(out, "{progress}")?;
                out.flush()?;
            }
            reported = (now, totals, rebalance);
        }
    }
    let (elapsed, end_ms) = (began.elapsed(), now_ms());
    if totals.records < plan.records {
        highwater_cluster_client::admin::warn_of_unreached_nodes();
        writeln!(
            out,
            "WARNING: Exiting before consuming the expected number of records: timeout ({} ms) exceeded. You can use the \
             --timeout option to increase the timeout.",
            arguments.timeout
        )?;
    }
    let rebalance = consumer.rebalance_time();
    consumer.close().await?;
    if !arguments.show_detailed_stats {
        let [start, end] = [start_ms, end_ms].map(|time| plan.date_format.format(time));
        let total = report::total(totals, elapsed, rebalance);
        writeln!(out, "{start}, {end}, {total}")?;
    }
    Ok(())
}
