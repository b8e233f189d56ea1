//! After the faults: every transaction ends by itself, each transactional id works again, and all is read back.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::producer::{TRANSACTIONAL_IDS, TransactionalProducer};
use super::reader::{Reader, describe};
use crate::load::context::Context;
use crate::load::deadline::{AVAILABLE, Deadline};

const NOTHING_HANGS: &str = "no transaction hangs";

pub(in crate::load) async fn finish(context: &Arc<Context>) {
    if context.may_have_lost_transactions() {
        // What was open may hang for ever, but a new transactional id has to work.
        return probe(&mut TransactionalProducer::new(context, "txn-new"), true).await;
    }
    let mut producers =
        Vec::from(TRANSACTIONAL_IDS.map(|id| TransactionalProducer::new(context, id)));
    let mut reader = Reader::new(context, "last-reader");
    // Before a new producer aborts what the time-out has missed.
    read_to_end(&mut reader).await;
    for producer in &mut producers {
        read_offset(producer).await;
        // A coordinator that takes a write is not a deposed one, so it has to know the last committed offset.
        probe(producer, false).await;
        read_offset(producer).await;
        probe(producer, true).await;
    }
    read_to_end(&mut reader).await;
}

async fn probe(producer: &mut TransactionalProducer, is_commit: bool) {
    let deadline = Deadline::start();
    while let Err(failure) = Box::pin(producer.probe(is_commit)).await {
        deadline
            .back_off(AVAILABLE, format!("transactions do not work: {failure}"))
            .await;
    }
}

async fn read_offset(producer: &mut TransactionalProducer) {
    let deadline = Deadline::start();
    while let Err(failure) = producer.fetch_offset(true).await {
        deadline
            .back_off(NOTHING_HANGS, format!("no stable offset: {failure}"))
            .await;
    }
}

async fn read_to_end(reader: &mut Reader) {
    let deadline = Deadline::start();
    while reader.client.refresh().await.is_none() {
        deadline
            .back_off(AVAILABLE, "no broker gives metadata")
            .await;
    }
    let mut done = BTreeSet::new();
    while let Some(next) = reader
        .client
        .any_partition(|partition| !done.contains(&partition.id()))
        .await
    {
        // A transaction whose marker is lost may stay open, so such a partition is read only as far as it is stable.
        let has_lost = reader.client.context.may_have_lost(&next, 0);
        let written = reader
            .client
            .context
            .transactions
            .lock()
            .end_offset(&next.to_string());
        let problem = match reader.fetch(&next, 0).await {
            Ok(fetch) if fetch.next_offset >= fetch.high_watermark.max(written) => {
                done.insert(next.id());
                continue;
            }
            Ok(fetch) if fetch.next_offset > fetch.fetch_offset => continue,
            Ok(_) if has_lost => {
                done.insert(next.id());
                continue;
            }
            Ok(fetch) => describe(&fetch),
            Err(failure) => failure.to_string(),
        };
        deadline
            .back_off(
                NOTHING_HANGS,
                format!("{next}, written up to {written}: {problem}"),
            )
            .await;
    }
}
