//! The page of the cluster, and the pages of a topic and of a broker: partitions with the offsets of each replica.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use highwater_cluster::{BrokerRegistration, TopicImage};
use highwater_diagnosis::text::address;
use highwater_host::clock;
use highwater_peer::offsets::TopicPartitions;
use highwater_storage::BrokerId;
use highwater_web::ConsoleQuery;
use highwater_web::rows::Rows;
use highwater_wire::client::requests::EARLIEST;
use serde_json::{Value, json};

use crate::caller::Caller;
use crate::calls::Named;
use crate::failure::{Failure, Result};
use crate::health::Health;
use crate::metadata::{self, Answers, Page};
use crate::offsets;
use crate::{groups, replicas, schemas, transactions};

/// How long the rows of groups and transactions are reused, for every browser.
const COORDINATORS_INTERVAL: Duration = Duration::from_secs(3);

/// The rows of the page of the cluster.
pub(crate) async fn rows(caller: &Caller<'_>, query: &ConsoleQuery) -> Rows {
    let (node, image) = (&caller.console.node, &caller.image);
    let page = Page::of(image, query);
    let (answers, coordinated, health) = tokio::join!(
        replica_offsets(caller, &page),
        coordinated(caller),
        Health::of(caller)
    );
    let quorum = node.controller.quorum();
    let mut rows = metadata::rows(image, &health, &page);
    rows.extend(metadata::controller_rows(image, &health, &quorum.voters()));
    if let Some(Value::Object(cluster)) = rows.get_mut("cluster") {
        cluster.insert(
            "controller_epoch".into(),
            quorum.status(clock::now_ms()).leader_epoch.into(),
        );
        cluster.insert("node_id".into(), node.controller.broker_id().0.into());
        cluster.insert("version".into(), node.version.into());
        cluster.insert("commit".into(), node.commit.into());
    }
    rows.extend(metadata::broker_rows(image, &health));
    let changes = caller.console.leader_changes.lock();
    rows.extend(metadata::partition_rows(&page, image, &answers, &changes));
    rows.extend(coordinated);
    rows
}

/// What every page needs: whose console this is, and why it may not read or write.
pub(crate) fn about(
    caller: &Caller<'_>,
    no_read: Option<Failure>,
    no_write: Option<Failure>,
) -> Value {
    let node = &caller.console.node;
    let config = node.config.current();
    let principal = config.http_console_principal.as_deref();
    json!({
        "cluster_id": &**caller.image.cluster_id(),
        "node_id": node.controller.broker_id().0,
        "now_ms": clock::now_ms(),
        "version": node.version,
        "commit": node.commit,
        "principal": principal.filter(|_| no_read.is_none()),
        "is_broker": caller.check_is_broker().is_ok(),
        "has_schemas": caller.console.schemas.get().is_some(),
        "no_read": no_read.map(|failure| failure.text),
        "no_write": no_write.map(|failure| failure.text),
    })
}

/// A topic with a page of its partitions.
pub(crate) async fn topic(caller: &Caller<'_>, reader: Option<Caller<'_>>, asked: Named) -> Result {
    let topic: &Arc<TopicImage> = caller.topic(&asked.name)?;
    let page = Page::select([topic], asked.skip, |_| true);
    let explained = async {
        let health = Health::of(caller).await;
        (
            replicas::of_page(caller, reader.as_ref(), &health, &page).await,
            health,
        )
    };
    let (mut page, (states, health)) = tokio::join!(partitions(caller, &page), explained);
    for row in page["rows"].as_array_mut().into_iter().flatten() {
        replicas::add_to(row, &states);
    }
    let mut row = metadata::topic_row(&caller.image, topic, &health);
    row["id"] = topic.id.to_string().into();
    row["internal"] = schemas::is_protected(caller, &topic.name).into();
    row["page"] = page;
    Ok(row)
}

/// A broker with a page of the partitions that it has a replica of.
pub(crate) async fn broker(caller: &Caller<'_>, asked: Named) -> Result {
    let broker = named_broker(caller, &asked.name)?;
    let topics = metadata::matching(&caller.image, "", asked.internal);
    let page = Page::select(topics, asked.skip, |partition| {
        partition.replicas.contains(&broker.id)
    });
    let (page, health) = tokio::join!(partitions(caller, &page), Health::of(caller));
    let mut rows = metadata::broker_rows(&caller.image, &health);
    let mut row = rows
        .remove(&metadata::broker_key(broker.id))
        .unwrap_or_default();
    let listeners = broker.end_points.iter();
    let listeners = listeners.map(|at| format!("{}://{}", at.name, address(&at.host, at.port)));
    row["listeners"] = listeners.collect();
    row["page"] = page;
    Ok(row)
}

/// The broker whose id is `name`.
pub(crate) fn named_broker<'a>(
    caller: &'a Caller<'_>,
    name: &str,
) -> Result<&'a BrokerRegistration> {
    let broker = name
        .parse()
        .ok()
        .and_then(|id| caller.image.broker(BrokerId(id)));
    broker
        .map(|broker| &**broker)
        .ok_or_else(|| Failure::missing(format!("broker {name}")))
}

/// The rows of a page of partitions, each with its log start offset.
async fn partitions(caller: &Caller<'_>, page: &Page) -> Value {
    let shown = page.partitions.iter();
    let shown: TopicPartitions = shown
        .map(|shown| (Arc::clone(&shown.topic.name), shown.number))
        .collect();
    let (answers, starts) = tokio::join!(
        replica_offsets(caller, page),
        offsets::at(caller, &shown, EARLIEST)
    );
    let changes = caller.console.leader_changes.lock();
    let rows = page.partitions.iter().zip(&shown).map(|(shown, key)| {
        let mut row = metadata::partition_row(shown, &caller.image, &answers, &changes);
        row["log_start_offset"] = json!(offsets::known(&starts, key));
        row
    });
    metadata::page_of(rows.collect(), page.skip, page.matching)
}

/// What each active broker says of its replicas on the page.
async fn replica_offsets(caller: &Caller<'_>, page: &Page) -> Answers {
    let mut wanted: BTreeMap<BrokerId, TopicPartitions> = BTreeMap::new();
    for shown in &page.partitions {
        for replica in shown.partition.replicas.iter().copied() {
            if caller.image.is_active(replica) {
                let of_broker = wanted.entry(replica).or_default();
                of_broker.push((Arc::clone(&shown.topic.name), shown.number));
            }
        }
    }
    let asked = wanted.into_iter().map(async |(broker, partitions)| {
        let answer = offsets::of_broker(caller, broker, &partitions).await;
        (broker, answer)
    });
    join_all(asked).await.into_iter().collect()
}

/// The groups and transactions, as of a moment ago at most.
async fn coordinated(caller: &Caller<'_>) -> Rows {
    let mut known = caller.console.coordinated.lock().await;
    if let Some((asked, rows)) = &*known
        && asked.elapsed() < COORDINATORS_INTERVAL
    {
        return rows.clone();
    }
    let (mut rows, transactions) =
        tokio::join!(groups::first_rows(caller), transactions::open_rows(caller));
    rows.extend(transactions);
    *known = Some((clock::now(), rows.clone()));
    rows
}
