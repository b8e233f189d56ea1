//! The rows that come from the metadata. Pure: images and answers in, rows out.

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_cluster::topic_rules::{ReplicationDefaults, TopicRules};
use highwater_cluster::{BrokerRegistration, ClusterImage, PartitionImage, TopicImage};
use highwater_config::QuorumVoter;
use highwater_diagnosis::text::address;
use highwater_peer::offsets::Answer;
use highwater_storage::BrokerId;
use highwater_web::rows::Rows;
use highwater_web::{ConsoleQuery, PARTITIONS_PER_PAGE};
use hyper::StatusCode;
use serde_json::{Value, json};

use crate::failure::Result;
use crate::health::Health;
use crate::leader_changes::LeaderChanges;
use crate::list_filter::containing;

/// What each broker said of its replicas, or why it said nothing.
pub(crate) type Answers = BTreeMap<BrokerId, Result<Answer>>;

/// A partition on the page.
#[derive(Debug, Clone)]
pub(crate) struct PagePartition {
    pub(crate) topic: Arc<TopicImage>,
    pub(crate) number: i32,
    pub(crate) partition: Arc<PartitionImage>,
}

/// The partitions that are shown of all that the query asks for.
#[derive(Debug)]
pub(crate) struct Page {
    pub(crate) partitions: Vec<PagePartition>,
    topics: Vec<Arc<TopicImage>>,
    pub(crate) skip: usize,
    /// Partitions that match in all.
    pub(crate) matching: usize,
}

impl Page {
    /// The page that a query asks for; one beyond the last is empty.
    pub(crate) fn of(image: &ClusterImage, query: &ConsoleQuery) -> Self {
        Self::select(
            matching(image, &query.topic, query.internal),
            query.skip,
            |_| true,
        )
    }

    /// The page that follows the first `skip` of the wanted partitions of these topics.
    pub(crate) fn select<'a>(
        topics: impl IntoIterator<Item = &'a Arc<TopicImage>>,
        skip: usize,
        is_wanted: impl Fn(&PartitionImage) -> bool,
    ) -> Self {
        let mut page = Page {
            partitions: Vec::new(),
            topics: Vec::new(),
            skip,
            matching: 0,
        };
        for topic in topics {
            let before = page.partitions.len();
            for (number, partition) in (0..).zip(&topic.partitions).filter(|(_, p)| is_wanted(p)) {
                if page.matching >= skip && page.partitions.len() < PARTITIONS_PER_PAGE {
                    page.partitions.push(PagePartition {
                        topic: Arc::clone(topic),
                        number,
                        partition: Arc::clone(partition),
                    });
                }
                page.matching += 1;
            }
            if page.partitions.len() > before {
                page.topics.push(Arc::clone(topic));
            }
        }
        page
    }
}

/// Whether a topic is shown only on demand.
pub(crate) fn is_hidden(topic: &TopicImage) -> bool {
    topic.name.starts_with("__") || &*topic.name == crate::schemas::TOPIC
}

/// The topics whose name contains `text`.
pub(crate) fn matching<'a>(
    image: &'a ClusterImage,
    text: &'a str,
    with_internal: bool,
) -> impl Iterator<Item = &'a Arc<TopicImage>> {
    let is_wanted = containing(text);
    image
        .topics()
        .filter(move |topic| (with_internal || !is_hidden(topic)) && is_wanted(&topic.name))
}

/// One page of a list, as the calls answer with it.
pub(crate) fn page_of(rows: Vec<Value>, skip: usize, matching: usize) -> Value {
    json!({"rows": rows, "skip": skip, "matching": matching, "page_size": PARTITIONS_PER_PAGE})
}

/// The page of `items` that follows the first `skip`.
pub(crate) fn paged<T>(
    items: impl IntoIterator<Item = T>,
    skip: usize,
    row: impl FnMut(T) -> Value,
) -> Value {
    let items = Vec::from_iter(items);
    let matching = items.len();
    let rows = items
        .into_iter()
        .skip(skip)
        .take(PARTITIONS_PER_PAGE)
        .map(row);
    page_of(rows.collect(), skip, matching)
}

/// The rows of the cluster and of the topics of the page.
pub(crate) fn rows(image: &ClusterImage, health: &Health, page: &Page) -> Rows {
    let mut cluster = counts(image, image.topics(), health);
    cluster["internal"] = counts(
        image,
        image.topics().filter(|topic| is_hidden(topic)),
        health,
    );
    cluster["cluster_id"] = json!(&**image.cluster_id());
    cluster["controller"] = health.controller.into();
    cluster["matching"] = page.matching.into();
    cluster["skip"] = page.skip.into();
    cluster["page_size"] = PARTITIONS_PER_PAGE.into();
    let mut rows = Rows::from([("cluster".to_owned(), cluster)]);
    for topic in &page.topics {
        rows.insert(
            format!("topic/{}", topic.name),
            topic_row(image, topic, health),
        );
    }
    rows
}

pub(crate) fn controller_rows(
    image: &ClusterImage,
    health: &Health,
    voters: &[QuorumVoter],
) -> Rows {
    let row = |voter: &QuorumVoter| {
        let is_active = health.controller == Some(voter.id);
        let is_silent = health.silent_controllers.contains(&voter.id)
            || health.no_answer(BrokerId(voter.id)).is_some();
        let row = json!({
            "id": voter.id,
            "active": is_active,
            "unreachable": is_silent && !is_active,
            "in_doubt": health.controller.is_none(),
            "address": controller_address(image, voter),
        });
        (format!("controller/{:08}", voter.id), row)
    };
    voters.iter().map(row).collect()
}

fn counts<'a>(
    image: &ClusterImage,
    topics: impl Iterator<Item = &'a Arc<TopicImage>>,
    health: &Health,
) -> Value {
    let topics = Vec::from_iter(topics);
    let partitions = || topics.iter().flat_map(|topic| &topic.partitions);
    json!({
        "topics": topics.len(),
        "partitions": partitions().count(),
        "offline": partitions().filter(|partition| partition.leader.is_none()).count(),
        "under_replicated": topics.iter().map(|topic| under_replicated(image, topic)).sum::<usize>(),
        "in_doubt": partitions().any(|partition| health.doubts(partition)),
    })
}

pub(crate) fn topic_row(image: &ClusterImage, topic: &Arc<TopicImage>, health: &Health) -> Value {
    let configs: BTreeMap<&String, &String> = image
        .topic_configs(&topic.name)
        .map(|configs| configs.iter().collect())
        .unwrap_or_default();
    let mut row = counts(image, [topic].into_iter(), health);
    row["topic"] = json!(&*topic.name);
    row["replication_factor"] = topic
        .partitions
        .first()
        .map_or(0, |p| {
            p.replicas.len().saturating_sub(p.adding_replicas.len())
        })
        .into();
    row["configs"] = json!(configs);
    row
}

/// Which replicas have to be in sync depends on none of the defaults.
fn rules_of(image: &ClusterImage, topic: &TopicImage) -> TopicRules {
    TopicRules::of(image, topic, &ReplicationDefaults::default())
}

/// How many partitions of `topic` lack a replica that should be in sync.
fn under_replicated(image: &ClusterImage, topic: &TopicImage) -> usize {
    // This spares a healthy topic the look-up of its rules.
    let rules = LazyCell::new(|| rules_of(image, topic));
    let partitions = topic.partitions.iter();
    partitions
        .filter(|partition| partition.isr.len() < partition.replicas.len())
        .filter(|partition| rules.missing_replicas(partition).next().is_some())
        .count()
}

/// Where the other nodes reach a controller; `None` for a quorum of one that opens no port.
fn controller_address(image: &ClusterImage, voter: &QuorumVoter) -> Option<String> {
    if voter.port != 0 {
        return Some(address(&voter.host, voter.port));
    }
    let end_point = image.controllers().get(&voter.id)?.end_points.first()?;
    Some(address(&end_point.host, end_point.port))
}

pub(crate) fn broker_key(id: BrokerId) -> String {
    format!("broker/{:08}", id.0)
}

/// The rows of the brokers. What is counted is counted over all partitions.
pub(crate) fn broker_rows(image: &ClusterImage, health: &Health) -> Rows {
    let mut counts: BTreeMap<BrokerId, (usize, usize)> = BTreeMap::new();
    for partition in image.topics().flat_map(|topic| &topic.partitions) {
        for replica in &partition.replicas {
            counts.entry(*replica).or_default().1 += 1;
        }
        if let Some(leader) = partition.leader {
            counts.entry(leader).or_default().0 += 1;
        }
    }
    let row = |broker: &BrokerRegistration| {
        let (leads, replicas) = counts.get(&broker.id).copied().unwrap_or_default();
        json!({
            "id": broker.id.0,
            "state": state(broker),
            "address": broker.end_points.first().map(|e| address(&e.host, e.port)),
            "rack": broker.rack,
            "broker_epoch": broker.epoch.0,
            "leads": leads,
            "replicas": replicas,
            "no_answer": health.no_answer(broker.id),
        })
    };
    let brokers = image.brokers().values();
    brokers
        .map(|broker| (broker_key(broker.id), row(broker)))
        .collect()
}

fn state(broker: &BrokerRegistration) -> &'static str {
    match (broker.fenced, broker.in_controlled_shutdown) {
        (true, _) => "fenced",
        (false, true) => "shutting down",
        (false, false) => "active",
    }
}

/// The rows of the partitions on the page.
pub(crate) fn partition_rows(
    page: &Page,
    image: &ClusterImage,
    answers: &Answers,
    changes: &LeaderChanges,
) -> Rows {
    let rows = page.partitions.iter().map(|shown| {
        let key = format!("partition/{}/{:06}", shown.topic.name, shown.number);
        (key, partition_row(shown, image, answers, changes))
    });
    rows.collect()
}

pub(crate) fn partition_row(
    shown: &PagePartition,
    image: &ClusterImage,
    answers: &Answers,
    changes: &LeaderChanges,
) -> Value {
    let partition = &shown.partition;
    let key = (Arc::clone(&shown.topic.name), shown.number);
    let replica = |id: &BrokerId| {
        let said = match answers.get(id) {
            Some(Ok(answer)) => answer.get(&key).cloned(),
            // This node is only a controller.
            Some(Err(failure)) if failure.status == StatusCode::FORBIDDEN => {
                Some(Err("not asked".to_owned()))
            }
            Some(Err(_)) => Some(Err("unreachable".to_owned())),
            None if image.broker(*id).is_some() => Some(Err("fenced".to_owned())),
            None => Some(Err("not registered".to_owned())),
        };
        let offsets = said.as_ref().and_then(|said| said.as_ref().ok());
        json!({
            "id": id.0,
            "in_sync": partition.isr.contains(id),
            "log_end_offset": offsets.map(|offsets| offsets.log_end_offset),
            "high_watermark": offsets.and_then(|offsets| offsets.high_watermark),
            "error": said.as_ref().and_then(|said| said.as_ref().err()),
        })
    };
    let ids = |ids: &[BrokerId]| ids.iter().map(|id| id.0).collect::<Vec<_>>();
    let rules = rules_of(image, &shown.topic);
    let out_of_sync = rules
        .missing_replicas(partition)
        .filter(|id| !partition.isr.contains(id));
    let leader = partition.leader.map(|leader| leader.0);
    // The changes can be newer than the image.
    let change = changes
        .of(shown.topic.id, shown.number)
        .filter(|change| change.to == leader);
    json!({
        "topic": &*shown.topic.name,
        "partition": shown.number,
        "leader": leader,
        "leader_change": change,
        "leader_epoch": partition.leader_epoch.0,
        "partition_epoch": partition.partition_epoch.0,
        "isr": ids(&partition.isr),
        "out_of_sync": out_of_sync.map(|id| id.0).collect::<Vec<_>>(),
        "adding": ids(&partition.adding_replicas),
        "eligible_leader_replicas": ids(&partition.eligible_leader_replicas),
        "replicas": partition.replicas.iter().map(replica).collect::<Vec<_>>(),
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use highwater_cluster::MetadataRecord;
    use highwater_cluster::records::{
        PartitionRecord, RegisterBrokerRecord, TopicRecord, UnfenceBrokerRecord,
    };
    use uuid::Uuid;

    use highwater_peer::offsets::ReplicaOffsets;

    use super::*;
    use crate::failure::Failure;

    /// Brokers 1 and 2, the latter fenced, and topics with so many partitions each.
    pub(crate) fn image(topics: &[(&str, i32)]) -> ClusterImage {
        let mut records: Vec<MetadataRecord> = Vec::new();
        for broker_id in [1, 2] {
            let record = RegisterBrokerRecord {
                broker_id,
                fenced: true,
                ..RegisterBrokerRecord::default()
            };
            records.push(record.into());
        }
        let unfence = UnfenceBrokerRecord {
            id: 1,
            ..UnfenceBrokerRecord::default()
        };
        records.push(unfence.into());
        for (at, (name, partitions)) in topics.iter().enumerate() {
            let topic_id = Uuid::from_u128(at as u128 + 1);
            let topic = TopicRecord {
                name: (*name).to_owned(),
                topic_id,
            };
            records.push(topic.into());
            for partition_id in 0..*partitions {
                let partition = PartitionRecord {
                    partition_id,
                    topic_id,
                    replicas: vec![1, 2],
                    isr: vec![1],
                    leader: 1,
                    leader_epoch: 3,
                    partition_epoch: 5,
                    ..PartitionRecord::default()
                };
                records.push(partition.into());
            }
        }
        let (image, _) = ClusterImage::empty("cluster")
            .apply(&records, 0, 1)
            .expect("records that fit");
        image
    }

    fn shown(page: &Page) -> Vec<String> {
        let shown = page.partitions.iter();
        shown
            .map(|shown| format!("{}-{}", shown.topic.name, shown.number))
            .collect()
    }

    #[test]
    fn a_page_has_only_so_many_partitions_of_the_topics_that_match() {
        let image = image(&[
            ("__offsets", 3),
            ("_schemas", 1),
            ("a", 30),
            ("b", 40),
            ("c", 1),
        ]);
        let query = |topic: &str, skip, internal| ConsoleQuery {
            topic: topic.to_owned(),
            skip,
            internal,
        };
        let first = Page::of(&image, &query("", 0, false));
        assert_eq!((first.partitions.len(), first.matching), (50, 71));
        assert_eq!(shown(&first).last().map(String::as_str), Some("b-19"));
        let second = Page::of(&image, &query("", 50, false));
        assert_eq!(second.partitions.len(), 21);
        assert_eq!(shown(&second)[0], "b-20");
        let topics: Vec<&str> = second.topics.iter().map(|topic| &*topic.name).collect();
        assert_eq!(topics, ["b", "c"]);
        assert_eq!(shown(&Page::of(&image, &query("C", 0, false))), ["c-0"]);
        assert_eq!(Page::of(&image, &query("__", 0, true)).matching, 3);
        for skip in [1000, usize::MAX] {
            let beyond = Page::of(&image, &query("", skip, false));
            assert_eq!((beyond.partitions.len(), beyond.matching), (0, 71));
        }
    }

    #[test]
    fn a_partition_reports_each_replica_and_who_did_not_answer() {
        let image = image(&[("t", 1)]);
        let page = Page::of(&image, &ConsoleQuery::default());
        let changes = LeaderChanges::default();
        let offsets = ReplicaOffsets {
            log_end_offset: 7,
            high_watermark: Some(6),
        };
        let answers = [(
            BrokerId(1),
            Ok(Answer::from([(("t".into(), 0), Ok(offsets))])),
        )];
        let rows = partition_rows(&page, &image, &answers.into(), &changes);
        let row = &rows["partition/t/000000"];
        assert_eq!(row["leader_epoch"], 3);
        assert_eq!(row["out_of_sync"], json!([2]));
        let leader = json!({"id": 1, "in_sync": true, "log_end_offset": 7, "high_watermark": 6, "error": null});
        let fenced = json!({"id": 2, "in_sync": false, "log_end_offset": null, "high_watermark": null, "error": "fenced"});
        assert_eq!(row["replicas"], json!([leader, fenced]));
        let failure = Failure::unavailable("Broker 1 is unreachable.");
        let rows = partition_rows(
            &page,
            &image,
            &[(BrokerId(1), Err(failure.clone()))].into(),
            &changes,
        );
        assert_eq!(
            rows["partition/t/000000"]["replicas"][0]["error"],
            "unreachable"
        );
        let health = Health {
            round_trips: Arc::new([(BrokerId(1), Err(failure))].into()),
            ..Health::default()
        };
        let rows = broker_rows(&image, &health);
        assert_eq!(
            rows["broker/00000001"]["no_answer"],
            "Broker 1 is unreachable."
        );
        assert_eq!(rows["broker/00000001"]["leads"], 1);
        assert_eq!(rows["broker/00000002"]["state"], "fenced");
    }

    #[test]
    fn the_cluster_counts_what_is_in_trouble() {
        let image = image(&[("t", 3), ("__offsets", 2)]);
        let page = Page::of(&image, &ConsoleQuery::default());
        let voter = QuorumVoter {
            id: 3001,
            host: "::1".to_owned(),
            port: 9093,
        };
        assert_eq!(
            rows(&image, &Health::default(), &page)["cluster"]["in_doubt"],
            true
        );
        let health = Health {
            controller: Some(3001),
            ..Health::default()
        };
        let mut rows = rows(&image, &health, &page);
        rows.extend(controller_rows(&image, &health, &[voter]));
        assert_eq!(rows["cluster"]["in_doubt"], false);
        assert_eq!(rows["controller/00003001"]["address"], "[::1]:9093");
        assert_eq!(rows["cluster"]["under_replicated"], 5);
        assert_eq!(rows["cluster"]["internal"]["under_replicated"], 2);
        assert_eq!(rows["cluster"]["offline"], 0);
        assert_eq!(rows["cluster"]["controller"], 3001);
        assert_eq!(rows["topic/t"]["under_replicated"], 3);
    }
}
