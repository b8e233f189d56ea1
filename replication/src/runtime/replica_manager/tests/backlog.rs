//! Changes of the metadata that have no time for their logs.

use super::*;
use crate::cluster::topic_name::GROUP_METADATA_TOPIC;

const BIG: &str = "big";

impl Cluster {
    /// Commits `records`, and has the first broker apply them with its time used up.
    fn commit_in_no_time(&self, records: &[MetadataRecord]) {
        self.isolate(B1);
        self.0.commit(records);
        self.0.isolated.lock().clear();
        let delta = self.0.unheard.lock().remove(&B1).expect("a change");
        let image = Arc::clone(&self.0.image.lock());
        let replicas = self.replicas(B1);
        replicas.apply(&image, &delta, clock::now_ms(), Some(clock::now()));
    }

    /// The folders of the first broker that begin with the name of the big topic, without deleted ones.
    fn big_folders(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.0.nodes[&B1]._dir.path()).expect("there");
        let names = entries.map(|entry| entry.expect("read").file_name().into_string());
        let mut names = Vec::from_iter(names.map(|name| name.expect("UTF-8")));
        names.retain(|name| name.starts_with(BIG) && !name.ends_with("-delete"));
        names.sort();
        names
    }
}

fn creation(name: &str, id: u128) -> Vec<MetadataRecord> {
    let topic_id = Uuid::from_u128(id);
    let partition = |partition_id| PartitionRecord {
        partition_id,
        topic_id,
        replicas: vec![B1.0],
        isr: vec![B1.0],
        leader: B1.0,
        leader_epoch: 0,
        partition_epoch: 0,
        directories: vec![Uuid::nil()],
        ..PartitionRecord::default()
    };
    let name = name.to_owned();
    let topic = TopicRecord { name, topic_id };
    vec![topic.into(), partition(0).into(), partition(1).into()]
}

fn deletion(id: u128) -> Vec<MetadataRecord> {
    let topic_id = Uuid::from_u128(id);
    vec![RemoveTopicRecord { topic_id }.into()]
}

async fn is_settled(replicas: &ReplicaManager, topic: &str) -> bool {
    let settled = tokio::time::timeout(Duration::ZERO, replicas.until_settled(topic));
    settled.await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn an_old_topic_gets_its_new_leader_before_the_logs_of_a_new_one_are_created() {
    let cluster = Cluster::start();
    let replicas = cluster.replicas(B1);
    cluster.create_topic(&[B2, B1, B3]);
    cluster.commit_in_no_time(&creation(BIG, 1000));
    let image = Arc::clone(&cluster.0.image.lock());
    cluster.commit_in_no_time(
        &fence_broker(ElectionContext::without_reports(&image, &DEFAULTS), B2).expect("registered"),
    );
    assert!(cluster.partition(B1).view().is_leader());
    assert!(cluster.big_folders().is_empty());
    assert!(is_settled(replicas, TOPIC).await && !is_settled(replicas, BIG).await);

    replicas.backlog_due().await;
    while replicas.work_on_backlog(clock::now_ms()) {}
    assert!(is_settled(replicas, BIG).await);
    assert!(replicas.partition(BIG, 1).unwrap().view().is_leader());
}

#[tokio::test(start_paused = true)]
async fn the_partitions_of_a_coordinator_do_not_wait() {
    let cluster = Cluster::start();
    cluster.commit_in_no_time(&creation(GROUP_METADATA_TOPIC, 1000));
    let replicas = cluster.replicas(B1);
    assert!(replicas.partition(GROUP_METADATA_TOPIC, 1).is_ok());
}

#[tokio::test(start_paused = true)]
async fn a_topic_that_is_deleted_while_it_waits_gets_no_logs() {
    let cluster = Cluster::start();
    cluster.commit_in_no_time(&creation(BIG, 1000));
    cluster.commit_in_no_time(&deletion(1000));
    assert!(is_settled(cluster.replicas(B1), BIG).await);
    while cluster.replicas(B1).work_on_backlog(clock::now_ms()) {}
    assert!(cluster.big_folders().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_deletion_that_waits_takes_no_log_of_the_next_topic_of_that_name() {
    let cluster = Cluster::start();
    let replicas = cluster.replicas(B1);
    cluster.0.commit(&creation(BIG, 1000));
    cluster.commit_in_no_time(&deletion(1000));
    assert!(replicas.partition(BIG, 0).is_err() && !is_settled(replicas, BIG).await);
    cluster.0.commit(&creation(BIG, 1001));
    while replicas.work_on_backlog(clock::now_ms()) {}
    assert_eq!(cluster.big_folders(), ["big-0", "big-1"]);

    cluster.commit_in_no_time(&deletion(1001));
    assert_eq!(cluster.big_folders().len(), 2);
    replicas.finish_deletions(clock::now_ms());
    assert!(cluster.big_folders().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_topic_gets_its_logs_once_those_of_its_predecessor_can_be_deleted() {
    struct NoRenames;
    impl highwater_host::Host for NoRenames {
        fn rename(&self, _: &std::path::Path, _: &std::path::Path) -> std::io::Result<()> {
            Err(std::io::ErrorKind::PermissionDenied.into())
        }
    }
    let cluster = Cluster::start();
    let replicas = cluster.replicas(B1);
    cluster.0.commit(&creation(BIG, 1000));
    let refusing = highwater_host::enter(Arc::new(NoRenames));
    cluster.0.commit(&deletion(1000));
    cluster.0.commit(&creation(BIG, 1001));
    assert_eq!(replicas.offline_count(), 2);
    drop(refusing);
    replicas.reopen_offline(clock::now_ms());
    replicas.logs().delete_renamed(i64::MAX);
    assert_eq!(cluster.big_folders(), ["big-0", "big-1"]);
    let partition = replicas.partition(BIG, 0).expect("online");
    assert_eq!(
        partition.log().topic_id(),
        Some(TopicId(Uuid::from_u128(1001)))
    );
}
