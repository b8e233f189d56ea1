//! The scrub, on a device that can have other bytes than the page cache.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, IoSlice};
use std::ops::Range;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::time::Duration;

use highwater_host::{Entered, Host, enter};
use parking_lot::Mutex;
use rustix::io::Errno;

use super::*;
use crate::log::{ScrubCursor, Scrubbed};
use crate::{Scrub, ScrubStatus};

const MIB: usize = 1 << 20;
const HOUR_MS: i64 = 3_600_000;
const WEEK_MS: i64 = 168 * HOUR_MS;

/// The real files stand for the page cache, and this has where the device differs from them.
#[derive(Default)]
struct Device {
    /// By inode and position, what a direct read gets in place of a byte. A write there ends that.
    faults: Mutex<BTreeMap<(u64, usize), Result<u8, Errno>>>,
    loses_writes: Mutex<bool>,
    reads: Mutex<Vec<(PathBuf, Range<usize>)>>,
    /// Runs once, after a direct read.
    meanwhile: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

impl Host for Device {
    fn read_direct(&self, path: &Path, buffer: &mut [u8], position: u64) -> io::Result<()> {
        let (file, start) = (File::open(path)?, position as usize);
        let (inode, end) = (file.metadata()?.ino(), start + buffer.len());
        file.read_exact_at(buffer, position)?;
        self.reads.lock().push((path.to_owned(), start..end));
        for ((_, at), fault) in self.faults.lock().range((inode, start)..(inode, end)) {
            buffer[at - start] = (*fault)?;
        }
        let is_log = path.extension().is_some_and(|it| it == "log");
        let meanwhile = self.meanwhile.lock().take_if(|_| is_log);
        meanwhile.into_iter().for_each(|work| work());
        Ok(())
    }

    fn write_vectored_at(&self, file: &File, parts: &[IoSlice<'_>], at: u64) -> io::Result<usize> {
        let (inode, len) = (
            file.metadata()?.ino(),
            rustix::io::pwritev(file, parts, at)?,
        );
        let written = (inode, at as usize)..(inode, at as usize + len);
        let keeps = |key: &(u64, usize)| *self.loses_writes.lock() || !written.contains(key);
        self.faults.lock().retain(|key, _| keeps(key));
        Ok(len)
    }
}

impl Device {
    fn enter() -> (Arc<Self>, Entered) {
        let device = Arc::<Self>::default();
        (Arc::clone(&device), enter(device))
    }

    fn set(&self, path: &Path, at: usize, fault: Result<u8, Errno>) {
        let inode = path.metadata().unwrap().ino();
        self.faults.lock().insert((inode, at), fault);
    }

    fn flip_on_device(&self, path: &Path, at: usize) {
        self.set(path, at, Ok(std::fs::read(path).unwrap()[at] ^ 1));
    }

    fn flip_in_cache(&self, path: &Path, at: usize) {
        self.set(path, at, Ok(std::fs::read(path).unwrap()[at]));
        flip(path, at);
    }

    /// Whether the reads so far cover the file.
    fn has_read(&self, path: &Path) -> bool {
        let mut reads = self.reads.lock().clone();
        reads.retain(|(of, _)| of == path);
        reads.sort_by_key(|(_, range)| range.start);
        let ranges = reads.into_iter().map(|(_, range)| range);
        let end = ranges.fold(0, |end, it| {
            if it.start <= end {
                end.max(it.end)
            } else {
                end
            }
        });
        end as u64 == path.metadata().unwrap().len()
    }
}

/// Appends `count` batches of one record with so many `bytes`.
fn fill(log: &Log, count: usize, bytes: usize) {
    let mut builder = RecordBatchBuilder::new();
    builder.append(NOW_MS, None, Some(&vec![7; bytes]));
    let batch = builder.build().unwrap();
    (0..count).for_each(|_| _ = append(log, &batch).unwrap());
}

fn large_batches() -> LogConfig {
    LogConfig {
        segment_bytes: 3 << 20,
        max_message_bytes: 32 << 20,
        ..LogConfig::default()
    }
}

/// Scrubs in steps that know only the offset, as for `replicas --verify`.
fn scrub_all(log: &Log) {
    let mut cursor = ScrubCursor::default();
    while !log.scrub(&mut cursor, i64::MAX, 1).unwrap().is_done {
        cursor = ScrubCursor::at(cursor.offset());
    }
}

fn repaired(log: &Log) -> Vec<Range<i64>> {
    log.repairs().into_iter().map(|it| it.0).collect()
}

fn damaged(log: &Log) -> Vec<Range<i64>> {
    log.damage().into_iter().map(|it| it.offsets).collect()
}

/// A log of four batches, its file, and the size of each batch.
fn four_batches(fixture: &Fixture) -> (Log, PathBuf, usize) {
    let log = fixture.open();
    fill(&log, 4, 3);
    let size = log.size_in_bytes() as usize / 4;
    (log, files(&fixture.dir(), ".log").remove(0), size)
}

#[test]
fn each_byte_that_only_the_device_has_wrong_is_written_again() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(small_segments()));
    let (log, path, size) = four_batches(&fixture);
    let sound = std::fs::read(&path).unwrap();
    for at in size..2 * size {
        device.flip_on_device(&path, at);
        scrub_all(&log);
        assert!(device.faults.lock().is_empty(), "{at}");
    }
    assert_eq!(repaired(&log), vec![1..2; size]);
    assert_eq!(
        (damaged(&log), std::fs::read(&path).unwrap()),
        (vec![], sound)
    );
}

#[test]
fn a_block_that_the_device_cannot_read_is_written_again_from_the_cache() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(large_batches()));
    let log = fixture.open();
    fill(&log, 12, 200_000);
    let path = files(&fixture.dir(), ".log").remove(0);
    device.set(&path, 300_000, Err(Errno::IO));
    device.set(&path, 2_100_000, Err(Errno::NODATA));
    scrub_all(&log);
    assert_eq!(
        (repaired(&log), damaged(&log)),
        (vec![1..2, 10..11], vec![])
    );
    assert!(device.faults.lock().is_empty() && log.failure().is_none());
}

#[test]
fn the_cache_and_the_device_mend_each_other_within_one_page() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(small_segments()));
    let (log, path, size) = four_batches(&fixture);
    let sound = std::fs::read(&path).unwrap();
    device.flip_in_cache(&path, size - 2);
    device.flip_on_device(&path, 4 * size - 2);
    assert!(log.read(0, 1, 4, true).is_err());
    scrub_all(&log);
    assert_eq!((repaired(&log), damaged(&log)), (vec![0..1, 3..4], vec![]));
    assert!(device.faults.lock().is_empty() && std::fs::read(&path).unwrap() == sound);
}

#[test]
fn damage_in_both_copies_is_listed_wherever_a_stretch_ends_and_the_rest_is_read() {
    // The offset, the length, the epoch and a record.
    for (number, at) in (3..8).flat_map(|number| [5, 9, 15, 100].map(|at| (number, at))) {
        let ((device, _entered), fixture) = (Device::enter(), Fixture::new(large_batches()));
        let log = fixture.open();
        fill(&log, 12, 200_000);
        let path = files(&fixture.dir(), ".log").remove(0);
        flip(&path, number * log.size_in_bytes() as usize / 12 + at);
        let scrubbed = log.scrub(&mut ScrubCursor::default(), i64::MAX, u64::MAX);
        assert!(scrubbed.unwrap().is_done && device.has_read(&path));
        let damaged = damaged(&log);
        assert!(
            damaged.len() == 1 && damaged[0].contains(&(number as i64)),
            "{number} {at}: {damaged:?}"
        );
        assert_eq!(repaired(&log), []);
    }
}

#[test]
fn a_repair_that_the_device_does_not_keep_is_an_error_and_is_not_counted() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(small_segments()));
    let (log, path, size) = four_batches(&fixture);
    device.flip_on_device(&path, size);
    *device.loses_writes.lock() = true;
    let error = log.scrub(&mut ScrubCursor::default(), 4, 1).unwrap_err();
    assert!(error.to_string().contains("does not keep"), "{error}");
    assert_eq!(repaired(&log), []);
}

#[test]
fn an_index_that_the_device_cannot_read_is_rebuilt() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(small_segments()));
    let log = fixture.open();
    fill(&log, 20, 3);
    log.flush().unwrap();
    let path = files(&fixture.dir(), ".index").remove(0);
    let (sound, old) = (std::fs::read(&path).unwrap(), File::open(&path).unwrap());
    device.set(&path, 0, Err(Errno::IO));
    scrub_all(&log);
    log.sweep(NOW_MS).unwrap();
    assert_eq!(old.metadata().unwrap().nlink(), 0);
    assert_eq!(
        (std::fs::read(&path).unwrap(), repaired(&log).len()),
        (sound, 1)
    );
}

#[test]
fn a_log_that_is_truncated_and_written_again_meanwhile_keeps_its_new_batches() {
    let ((device, _entered), fixture) = (Device::enter(), Fixture::new(small_segments()));
    let (log, path, size) = four_batches(&fixture);
    let log = Arc::new(log);
    device.flip_on_device(&path, 3 * size);
    let writer = Arc::clone(&log);
    *device.meanwhile.lock() = Some(Box::new(move || {
        writer.truncate_to(2).unwrap();
        (2..5).for_each(|number| _ = append(&writer, &batch(number, 1)).unwrap());
    }));
    scrub_all(&log);
    assert_eq!(read_all(&log, 2), [2, 3, 4].map(|it| (it, it.to_string())));
    assert_eq!((repaired(&log), damaged(&log)), (vec![], vec![]));
}

#[test]
fn appends_truncations_and_deletions_on_a_real_disk_are_no_damage() {
    let fixture = Fixture::new(small_segments());
    let log = fixture.open();
    std::thread::scope(|scope| {
        let writer = scope.spawn(|| {
            for round in 0..60 {
                fill(&log, 12, round);
                log.truncate_to(log.log_end_offset() - 3).unwrap();
                log.increment_log_start_offset(log.log_end_offset() / 2)
                    .unwrap();
                log.enforce_retention(NOW_MS).unwrap();
            }
        });
        while !writer.is_finished() {
            scrub_all(&log);
        }
    });
    assert_eq!((repaired(&log), damaged(&log)), (vec![], vec![]));
}

#[test]
fn a_sound_log_is_read_once_whatever_its_batches_and_indexes_are() {
    for (count, bytes, index_interval_bytes) in
        [(3000, 1000, 4096), (5, MIB, 4096), (20, 200_000, u32::MAX)]
    {
        let config = LogConfig {
            index_interval_bytes,
            ..large_batches()
        };
        let ((device, _entered), fixture) = (Device::enter(), Fixture::new(config));
        let log = fixture.open();
        fill(&log, count, bytes);
        let (mut cursor, mut total) = (ScrubCursor::default(), 0);
        while cursor.offset() < count as i64 {
            total += log.scrub(&mut cursor, i64::MAX, 1).unwrap().bytes_read;
        }
        assert!(total < log.size_in_bytes() * 101 / 100, "{total}");
        assert!(
            files(&fixture.dir(), ".log")
                .iter()
                .all(|it| device.has_read(it))
        );
        scrub_all(&log);
        assert_eq!((repaired(&log), damaged(&log)), (vec![], vec![]));
    }
}

#[test]
fn where_the_cache_cannot_be_bypassed_a_log_is_read_normally() {
    struct NoDirect;
    impl Host for NoDirect {
        fn read_direct(&self, _: &Path, _: &mut [u8], _: u64) -> io::Result<()> {
            Err(io::ErrorKind::Unsupported.into())
        }
    }
    let (_entered, fixture) = (enter(Arc::new(NoDirect)), Fixture::new(small_segments()));
    let (log, path, size) = four_batches(&fixture);
    flip(&path, 2 * size - 2);
    let Scrubbed {
        is_from_device,
        is_done,
        ..
    } = log.scrub(&mut ScrubCursor::default(), 4, 1).unwrap();
    assert!(!is_from_device && is_done);
    assert_eq!(damaged(&log), vec![1..2; 1]);
}

#[test]
fn the_page_cache_has_the_same_pages_afterwards() {
    let fixture = Fixture::new(large_batches());
    let log = fixture.open();
    fill(&log, 28, 200_000);
    log.flush().unwrap();
    let first = File::open(files(&fixture.dir(), ".log").remove(0)).unwrap();
    highwater_host::fs::drop_cache(&first, 0).unwrap();
    let cached = || {
        let segments = log.segments.load();
        let each = segments.as_slice().iter().map(|segment| {
            let map = segment.map(segment.size()).unwrap();
            let pages = map.get(0..segment.size() as usize).chunks(4096);
            pages
                .filter(|page| crate::mapped_file::is_resident(page))
                .count()
        });
        Vec::from_iter(each)
    };
    let before = cached();
    let scrubbed = log.scrub(&mut ScrubCursor::default(), i64::MAX, u64::MAX);
    assert!(!scrubbed.unwrap().is_from_device || cached() == before);
}

/// A node's logs with its scrub.
struct Node(LogManager, Scrub);

impl Node {
    fn start(root: &Path) -> Self {
        let logs = start_manager(root, &large_batches());
        let scrub = logs.scrubs().next().unwrap();
        Self(logs, scrub)
    }

    fn log(&self, topic: &str) -> Arc<Log> {
        let name = TopicPartition::new(topic, 0);
        let id = crate::TopicId(uuid::Uuid::from_u128(topic.len() as u128));
        (self
            .0
            .get_or_create(&name, Some(id), large_batches(), NOW_MS))
        .unwrap()
    }

    /// Runs the scrub once in each of these hours.
    fn run(&mut self, hours: Range<i64>) {
        for hour in hours {
            self.1.run(&self.0, WEEK_MS, NOW_MS + hour * HOUR_MS);
        }
    }

    fn status(&self, hour: i64) -> ScrubStatus<'_> {
        self.0.scrub_statuses(NOW_MS + hour * HOUR_MS)[0]
    }
}

#[test]
fn a_node_that_is_killed_daily_reads_everything_in_a_week_although_a_log_grows_faster() {
    let ((device, _entered), root) = (Device::enter(), tempfile::tempdir().unwrap());
    let node = Node::start(root.path());
    fill(&node.log("a"), 40, 200_000);
    fill(&node.log("bb"), 3, 10);
    drop(node);
    let stored = ["a-0", "bb-0"].map(|dir| files(&root.path().join(dir), ".log").remove(0));
    let mut bytes_read = Vec::new();
    for day in 0..9 {
        let mut node = Node::start(root.path());
        node.run(day * 24..day * 24 + 24);
        fill(&node.log("a"), 8, 200_000);
        bytes_read.push(node.status(0).bytes_read as usize);
    }
    assert!(stored.iter().all(|path| device.has_read(path)));
    assert!(
        bytes_read[..7].iter().all(|bytes| *bytes < 2 * MIB),
        "{bytes_read:?}"
    );
    let age = Node::start(root.path()).status(9 * 24).full_scrub_age;
    assert!(age <= Duration::from_hours(2 * 24), "{age:?}");
}

#[test]
fn little_data_is_read_once_a_week_and_its_repair_is_remembered_until_the_file_is_damaged() {
    let ((device, _entered), root) = (Device::enter(), tempfile::tempdir().unwrap());
    let mut node = Node::start(root.path());
    fill(&node.log("a"), 3, 10);
    device.flip_on_device(&files(&root.path().join("a-0"), ".log")[0], 30);
    node.run(0..168);
    assert_eq!(*device.reads.lock(), []);
    node.run(168..169);
    drop(node);
    let node = Node::start(root.path());
    let status = node.status(170);
    assert_eq!(
        (status.repairs, status.full_scrub_age),
        (1, Duration::from_hours(2))
    );
    drop(node);
    flip(&root.path().join("scrub-checkpoint"), 8);
    assert_eq!(Node::start(root.path()).status(170).repairs, 0);
}

#[test]
fn a_pass_that_has_left_out_a_segment_reads_the_others_and_is_no_full_scrub() {
    let ((device, _entered), root) = (Device::enter(), tempfile::tempdir().unwrap());
    let mut node = Node::start(root.path());
    fill(&node.log("a"), 20, 200_000);
    let paths = files(&root.path().join("a-0"), ".log");
    device.flip_on_device(&paths[0], 100);
    *device.loses_writes.lock() = true;
    flip(&paths[1], 100);
    node.run(0..200);
    let status = node.status(200);
    assert_eq!(
        (status.damaged_logs, status.full_scrub_age),
        (1, Duration::from_hours(200))
    );
    *device.loses_writes.lock() = false;
    node.run(200..400);
    assert!(node.status(400).full_scrub_age < Duration::from_hours(168));
}

#[test]
fn a_block_that_neither_the_device_nor_the_cache_can_supply_is_listed_and_the_log_stays_online() {
    let disk = highwater_host::testing::BadBlocks::new();
    let (_entered, fixture) = (enter(disk.clone()), Fixture::new(large_batches()));
    let log = fixture.open();
    fill(&log, 12, 200_000);
    let path = files(&fixture.dir(), ".log").remove(0);
    disk.add(&path, 1_500_000).unwrap();
    scrub_all(&log);
    assert_eq!((repaired(&log), damaged(&log)), (vec![], vec![7..8; 1]));
    assert!(log.failure().is_none() && disk.has_any(&path).unwrap());
}
