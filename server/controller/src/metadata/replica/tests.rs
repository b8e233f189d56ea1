//! Tests of a replica of the metadata log, on real files.

use std::path::Path;

use highwater_replication::cluster::records::{FeatureLevelRecord, RemoveTopicRecord, TopicRecord};
use highwater_replication::cluster::{ClusterImage, MetadataRecord};
use highwater_storage::{LogManager, LogManagerSettings};
use uuid::Uuid;

use super::*;
use crate::metadata::{
    data_batch, leader_change_batch, metadata_log_config, metadata_topic_id,
    metadata_topic_partition,
};

const CLUSTER_ID: &str = "5L6g3nShT-eMCtK--X86sw";
const NOW_MS: i64 = 1_700_000_000_000;

fn open(dir: &Path) -> MetadataReplica {
    MetadataReplica::open(open_log(dir), CLUSTER_ID).expect("the log replays")
}

fn open_log(dir: &Path) -> Arc<Log> {
    let settings = LogManagerSettings {
        log_dirs: vec![dir.to_owned()],
        ..LogManagerSettings::default()
    };
    let logs = LogManager::open(settings).expect("the directory opens");
    let log = logs.get_or_create(
        &metadata_topic_partition(),
        Some(metadata_topic_id()),
        metadata_log_config(),
        NOW_MS,
    );
    log.expect("the log opens")
}

fn topic(name: &str) -> MetadataRecord {
    TopicRecord {
        name: name.to_owned(),
        topic_id: Uuid::from_u128(name.bytes().fold(0, |id, byte| id * 256 + u128::from(byte))),
    }
    .into()
}

/// What the leader of `epoch` writes first, and then these topics.
fn batches(replica: &MetadataReplica, epoch: i32, names: &[&str]) -> Bytes {
    let offset = replica.image().offset() + 1;
    let mut bytes = leader_change_batch(1, &[1], offset, epoch, NOW_MS)
        .expect("a batch")
        .to_vec();
    let records: Vec<_> = names.iter().map(|name| topic(name)).collect();
    let data = data_batch(&records, offset + 1, epoch, NOW_MS);
    bytes.extend_from_slice(&data.expect("a batch"));
    bytes.into()
}

fn names(image: &ClusterImage) -> Vec<String> {
    image.topics().map(|topic| topic.name.to_string()).collect()
}

#[test]
fn what_was_appended_is_in_the_image_and_in_the_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let end = replica.metadata_log().high_watermark();
    let delta = replica
        .append(&batches(&replica, 3, &["a", "b"]), 3, NOW_MS)
        .expect("appended");
    assert_eq!(delta.created_topics.len(), 2);
    assert_eq!(names(replica.image()), ["a", "b"]);
    assert_eq!((replica.image().offset(), replica.image().epoch()), (2, 3));
    assert_eq!((*end.borrow(), replica.log().log_end_offset()), (3, 3));
    let image = replica.image().clone();
    drop(replica);
    assert_eq!(**open(dir.path()).image(), *image);
}

#[test]
fn the_log_tells_which_topics_were_deleted() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let created = batches(&replica, 3, &["a", "b"]);
    replica.append(&created, 3, NOW_MS).expect("appended");
    let id = replica.image().topic("a").expect("created").id;
    let records = [RemoveTopicRecord { topic_id: id.0 }.into()];
    let deleted = data_batch(&records, 3, 3, NOW_MS).expect("a batch");
    replica.append(&deleted, 3, NOW_MS).expect("appended");
    let found = replica.metadata_log().topics_deleted_from(0).expect("read");
    assert_eq!(Vec::from_iter(found), [id]);
}

#[test]
fn what_a_failed_append_has_left_does_not_stop_the_next() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let records = batches(&replica, 1, &["a"]);
    replica
        .log()
        .append_as_follower(&records, &[], LeaderEpoch(1), NOW_MS)
        .expect("left behind");
    replica.append(&records, 1, NOW_MS).expect("appended");
    assert_eq!(names(replica.image()), ["a"]);
    assert_eq!(replica.log().log_end_offset(), replica.image().offset() + 1);
}

#[test]
fn records_that_do_not_fit_change_nothing() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let first = batches(&replica, 1, &["a"]);
    replica.append(&first, 1, NOW_MS).expect("appended");
    let image = replica.image().clone();
    let twice = batches(&replica, 1, &["a"]);
    let error = replica.append(&twice, 1, NOW_MS).expect_err("it exists");
    assert!(matches!(error, MetadataError::Apply { .. }), "{error}");
    // The same offsets again.
    replica
        .append(&first, 1, NOW_MS)
        .expect_err("a wrong place");
    let mut flipped = batches(&replica, 1, &["b"]).to_vec();
    *flipped.last_mut().expect("bytes") ^= 1;
    replica
        .append(&flipped.into(), 1, NOW_MS)
        .expect_err("a flipped bit");
    assert_eq!(*replica.image(), image);
    assert_eq!(replica.log().log_end_offset(), 2);
}

#[test]
fn a_snapshot_of_another_replica_replaces_what_was_there() {
    let (source_dir, dir) = (
        tempfile::tempdir().expect("a directory"),
        tempfile::tempdir().expect("a directory"),
    );
    let mut source = open(source_dir.path());
    let mut replica = open(dir.path());
    let first = batches(&source, 1, &["a", "b"]);
    for replica in [&mut source, &mut replica] {
        replica.append(&first, 1, NOW_MS).expect("appended");
    }
    let feature = FeatureLevelRecord {
        name: "metadata.version".to_owned(),
        feature_level: 33,
    };
    let remove = highwater_replication::cluster::records::RemoveTopicRecord {
        topic_id: source.image().topic("a").expect("a topic").id.0,
    };
    let records = [topic("c"), feature.into(), remove.into()];
    let data = data_batch(&records, 3, 2, NOW_MS).expect("a batch");
    source.append(&data, 2, NOW_MS).expect("appended");

    let id = source.write_snapshot(NOW_MS).expect("written");
    let id = id.expect("a snapshot");
    assert_eq!((id.end_offset, id.epoch), (6, 2));
    assert_eq!(
        source.metadata_log().latest_snapshot().expect("listed"),
        Some(id.clone())
    );
    let whole = source.metadata_log().read_snapshot(&id, 0, usize::MAX);
    let whole = whole.expect("read").expect("there").bytes;
    // In parts it is the same.
    let mut parts = Vec::new();
    loop {
        let read = source
            .metadata_log()
            .read_snapshot(&id, parts.len() as u64, 100);
        let part = read.expect("read").expect("there");
        assert_eq!(part.size_in_bytes, whole.len() as u64);
        if part.bytes.is_empty() {
            break;
        }
        parts.extend_from_slice(&part.bytes);
    }
    assert_eq!(parts, whole);

    replica
        .install_snapshot(&id, &whole.slice(..whole.len() - 1))
        .expect_err("cut off");
    assert_eq!(names(replica.image()), ["a", "b"]);
    let delta = replica.install_snapshot(&id, &whole).expect("installed");
    assert_eq!(*replica.image(), *source.image());
    assert_eq!(
        (delta.created_topics.len(), delta.deleted_topics.len()),
        (1, 1)
    );
    assert!(delta.features_changed);
    assert_eq!(replica.log().log_start_offset(), 6);

    // Both go on from there alike, also after a restart.
    let next = batches(&source, 3, &["d"]);
    source.append(&next, 3, NOW_MS).expect("appended");
    replica.append(&next, 3, NOW_MS).expect("appended");
    drop(replica);
    assert_eq!(**open(dir.path()).image(), **source.image());
}

#[test]
fn the_history_survives_a_snapshot_and_one_of_another_history_is_refused() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().expect("a directory"));
    let [mut other, mut replica] = dirs.each_ref().map(|dir| open(dir.path()));
    replica
        .append(&batches(&replica, 1, &["a"]), 1, NOW_MS)
        .expect("appended");
    let later = leader_change_batch(1, &[1], 0, 1, NOW_MS + 1).expect("a batch");
    other.append(&later, 1, NOW_MS).expect("appended");
    other
        .append(&batches(&other, 1, &["b"]), 1, NOW_MS)
        .expect("appended");
    let history = other.metadata_log().history();
    let id = other
        .write_snapshot(NOW_MS)
        .expect("written")
        .expect("a snapshot");
    let content = std::fs::read(id.path(other.dir())).expect("read");
    drop(other);
    assert_eq!(open(dirs[0].path()).metadata_log().history(), history);

    let error = replica
        .install_snapshot(&id, &content.into())
        .expect_err("another history");
    assert!(error.to_string().contains("recover-metadata"), "{error}");
    drop(replica);
    assert_eq!(names(open(dirs[1].path()).image()), ["a"]);
}

#[test]
fn an_emptied_or_restored_folder_continues_from_what_it_has() {
    for is_restored in [false, true] {
        let dir = tempfile::tempdir().expect("a directory");
        let mut replica = open(dir.path());
        let folder = replica.dir().to_owned();
        let [(path, older), _] = ["a", "b"].map(|name| {
            replica
                .append(&batches(&replica, 1, &[name]), 1, NOW_MS)
                .expect("appended");
            let id = replica.write_snapshot(NOW_MS).expect("written");
            let path = id.expect("a snapshot").path(&folder);
            let content = std::fs::read(&path).expect("read");
            (path, content)
        });
        drop(replica);
        std::fs::remove_dir_all(&folder).expect("removed");
        std::fs::create_dir(&folder).expect("created");
        if is_restored {
            std::fs::write(path, older).expect("written");
        }
        MetadataReplica::open(open_log(dir.path()), CLUSTER_ID).expect_err("offsets are missing");
        let mut replica =
            MetadataReplica::open_or_rewind(open_log(dir.path()), CLUSTER_ID).expect("rewound");
        replica
            .append(&batches(&replica, 2, &["c"]), 2, NOW_MS)
            .expect("appended");
        drop(replica);
        let expected: &[&str] = if is_restored { &["a", "c"] } else { &["c"] };
        assert_eq!(names(open(dir.path()).image()), expected);
    }
}

#[test]
fn a_log_is_not_replayed_across_a_gap() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = open_log(dir.path());
    for (name, offset) in [("a", 0), ("b", 3)] {
        let batch = data_batch(&[topic(name)], offset, 1, NOW_MS).expect("a batch");
        log.append_as_follower(&batch, &[], LeaderEpoch(1), NOW_MS)
            .expect("appended");
    }
    let error = MetadataReplica::open(log, CLUSTER_ID).expect_err("a gap");
    assert!(
        error.to_string().contains("offsets 1 to 2 are missing"),
        "{error}"
    );
}

#[test]
fn a_snapshot_may_end_inside_a_batch() {
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let records = batches(&replica, 1, &["a", "b"]);
    replica.append(&records, 1, NOW_MS).expect("appended");
    let (first, _) = ClusterImage::empty(CLUSTER_ID)
        .apply(&[topic("a")], 1, 1)
        .expect("it fits");
    snapshot::write(replica.dir(), &first, &History::default(), NOW_MS, NOW_MS).expect("written");
    drop(replica);
    assert_eq!(names(open(dir.path()).image()), ["a", "b"]);
}

#[test]
fn a_snapshot_with_an_open_transaction_is_refused() {
    let begin = highwater_replication::cluster::records::BeginTransactionRecord::default();
    let data = data_batch(&[begin.into(), topic("a")], 0, 1, NOW_MS).expect("a batch");
    let footer = crate::metadata::batch::snapshot_footer_batch(2, 1, NOW_MS).expect("a batch");
    let id = SnapshotId {
        end_offset: 2,
        epoch: 1,
    };
    let content = Bytes::from([data, footer].concat());
    let parsed = snapshot::parse(&content, Path::new("file"), &id, CLUSTER_ID);
    let error = parsed
        .map(|it| it.image)
        .expect_err("records are held back");
    assert!(error.to_string().contains("inside a metadata transaction"));
}

#[test]
fn damage_that_the_scrub_finds_is_replaced_by_a_snapshot_of_the_image() {
    use std::os::unix::fs::FileExt as _;
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    for name in ["a", "b"] {
        let records = batches(&replica, 1, &[name]);
        replica.append(&records, 1, NOW_MS).expect("appended");
    }
    let (log, image) = (Arc::clone(replica.log()), replica.image().clone());
    let segment = log.dir().join("00000000000000000000.log");
    let file = std::fs::File::options().write(true).open(segment);
    file.and_then(|file| file.write_all_at(b"damage", 30))
        .expect("written");
    assert!(!replica.wants_snapshot(u64::MAX));
    let scrubbed = log.scrub(&mut Default::default(), i64::MAX, u64::MAX);
    assert!(scrubbed.expect("read").is_done && replica.wants_snapshot(u64::MAX));
    replica.write_snapshot(NOW_MS).expect("written");
    assert_eq!((log.first_damage(), log.repairs().len()), (None, 1));
    drop((replica, log));
    assert_eq!(**open(dir.path()).image(), *image);
}

#[test]
fn a_snapshot_that_the_scrub_finds_damaged_is_written_again() {
    use std::os::unix::fs::FileExt as _;
    let dir = tempfile::tempdir().expect("a directory");
    let mut replica = open(dir.path());
    let append = |replica: &mut MetadataReplica, name| {
        let records = batches(replica, 1, &[name]);
        replica.append(&records, 1, NOW_MS).expect("appended");
    };
    append(&mut replica, "a");
    let id = replica.write_snapshot(NOW_MS).expect("written");
    append(&mut replica, "b");
    replica.log().scrub_snapshots();
    assert!(!replica.wants_snapshot(u64::MAX));
    let path = id.expect("a snapshot").path(replica.dir());
    let file = std::fs::File::options().write(true).open(path);
    file.and_then(|file| file.write_all_at(b"damage", 120))
        .expect("written");
    replica.log().scrub_snapshots();
    assert!(replica.wants_snapshot(u64::MAX));
    replica.write_snapshot(NOW_MS).expect("written");
    assert!(!replica.log().has_damaged_snapshot());
    let image = replica.image().clone();
    drop(replica);
    assert_eq!(**open(dir.path()).image(), *image);
}
