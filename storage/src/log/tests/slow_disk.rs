//! Appends go on while background work waits for the disk.

use std::fs::File;
use std::io;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

use highwater_host::Host;

use super::compaction::{compacted, pass};
use super::upkeep::{Node, SETTINGS, sequenced};
use super::*;
use crate::log_manager::MoveStep;

/// Appends in the middle of each sync, or counts that it would have had to wait.
struct Producer {
    log: Arc<Log>,
    waits: AtomicUsize,
}

impl Host for Producer {
    fn sync_data(&self, file: &File) -> io::Result<()> {
        self.sync_all(file)
    }

    fn sync_all(&self, _: &File) -> io::Result<()> {
        if self.log.writer.is_locked() || self.log.epochs.is_locked_exclusive() {
            self.waits.fetch_add(1, Relaxed);
        } else {
            append(&self.log, &sequenced(self.log.log_end_offset())).expect("appended");
        }
        Ok(())
    }
}

fn waits_during(node: &Node, work: impl FnOnce()) -> usize {
    let producer = Arc::new(Producer {
        log: Arc::clone(&node.log),
        waits: AtomicUsize::new(0),
    });
    let _entered = highwater_host::enter(Arc::clone(&producer) as Arc<dyn Host>);
    let before = node.log.log_end_offset();
    work();
    assert!(node.log.log_end_offset() > before);
    producer.waits.load(Relaxed)
}

#[test]
fn no_append_waits_for_a_flush_a_checkpoint_compaction_or_retention() {
    let node = Node::start(SETTINGS);
    node.log.set_config(LogConfig {
        segment_bytes: 1 << 20,
        ..compacted()
    });
    node.produce(300);
    let waits = waits_during(&node, || {
        node.logs.run_flush(0, NOW_MS);
        node.logs.write_checkpoints().expect("written");
        assert!(pass(&node.log, NOW_MS));
        node.log.increment_log_start_offset(290).expect("moved");
        node.log.set_config(LogConfig::default());
        assert!(node.log.enforce_retention(2 * NOW_MS).expect("enforced"));
    });
    assert_eq!(waits, 0);
}

#[test]
fn appends_wait_only_for_the_two_renames_of_a_move() {
    let node = Node::start(SETTINGS);
    node.produce(10);
    let target = node.root.path().join("b");
    node.logs
        .move_log(node.log.topic_partition(), &target)
        .expect("started");
    assert_eq!(
        waits_during(&node, || assert_eq!(node.logs.run_move(), MoveStep::Moved)),
        2
    );
    let end_offset = node.log.log_end_offset();
    assert!((10..end_offset).contains(&node.log.recovery_point()));
    let entries = node
        .log
        .active_segment()
        .expect("one")
        .offset_index
        .entries();
    assert_eq!(entries.expect("whole").len() as i64, end_offset - 1);
    let node = node.kill_and_start(|_| {});
    assert_eq!(read_all(&node.log, 0).len() as i64, end_offset);
}
