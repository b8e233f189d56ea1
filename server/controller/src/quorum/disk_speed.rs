//! Probes the disk of a controller that has peers, and compares it with theirs. Each answer between controllers tells
//! how long the syncs of its sender take.
//!
//! # Example
//! 1 leads the voters 1, 2 and 3, and its syncs take 500 ms from 10 s on. By 16 s its probes have shown that for 5 s,
//! while 2 and 3 report 2 ms. So 1 steps down, and lets the others run first in every election. If 3 then dies, 2 and 1
//! are the fastest majority, and 2 waits as long for an answer of 1 as that disk needs.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use highwater_host::{clock, fs, task};
use tokio::runtime::Handle;
use tokio::time::sleep;

use super::member::{Ids, is_majority};
use super::node::Node;
use super::sync_times::{HUNG, is_far_slower};
use super::types::Raft;

const PROBE_FILE: &str = "disk-probe";
/// The pause after each probe. Without it, probes would keep a slow disk busy, and a shared one slow.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// How many syncs in a row an answer may wait for: one under way, that of a vote, and that of entries.
const SYNCS_IN_ANSWER: u32 = 3;

/// Probes the disk for as long as this node has peers. A probe syncs a file, and also waits for its turn on the
/// `quorum_thread`, so that any call that hangs there counts too. Returns when Raft shuts down.
pub(super) async fn probe_disk(raft: Raft, node: Arc<Node>, quorum_thread: Handle) {
    let mut metrics = raft.server_metrics();
    loop {
        let has_peers = metrics.wait_for(|now| now.membership_config.nodes().count() > 1);
        if has_peers.await.is_err() {
            return;
        }
        let (began, path) = (
            clock::now(),
            node.view.metadata_log().dir().join(PROBE_FILE),
        );
        // The last free blocks are for the metadata.
        let has_room = node.disk_space.has_room();
        node.sync_times.lock().on_begin(began);
        let synced = task::spawn_blocking(move || {
            if has_room && let Err(error) = overwrite_and_sync(&path) {
                tracing::debug!(path = %path.display(), %error, "cannot probe the disk");
            }
        });
        // These fail only when a runtime ends.
        let _ = tokio::join!(synced, quorum_thread.spawn(task::boxed(async {})));
        node.sync_times.lock().on_end(clock::now());
        sleep(PROBE_INTERVAL).await;
    }
}

/// The file keeps its length, so that the sync does not force the file system's journal to disk.
fn overwrite_and_sync(path: &Path) -> std::io::Result<()> {
    let mut options = OpenOptions::new();
    options.write(true).create(true).mode(fs::PRIVATE_MODE);
    let file = fs::open_with(path, &options)?;
    fs::write_all_at(&file, &[0], 0)?;
    fs::sync_data(&file)
}

impl Node {
    /// How long this node's syncs have taken of late.
    pub(super) fn sync_time(&self) -> Duration {
        self.sync_times.lock().recent(clock::now())
    }

    fn sustained_sync_time(&self) -> Duration {
        self.sync_times.lock().sustained(clock::now())
    }

    /// The running voters that have disk space, and whose syncs are far faster than `time`.
    fn voters_faster_than(&self, time: Duration) -> Ids {
        let roster = &self.roster;
        let is_faster = |other| is_far_slower(time, other);
        let mut voters = Ids::from_iter(roster.membership().voter_ids());
        voters.retain(|id| roster.can_write(*id) && roster.sync_time(*id).is_some_and(is_faster));
        voters
    }

    /// Whether this node's disk has been slow for a while beside those of a majority. It must not lead then.
    pub(super) fn is_slower_than_majority(&self) -> bool {
        let faster = self.voters_faster_than(self.sustained_sync_time());
        is_majority(self.roster.membership().get_joint_config(), &faster)
    }

    /// Whether this node's disk is slow beside that of any voter, which would be the better candidate.
    pub(super) fn is_slower_than_any(&self) -> bool {
        !self.voters_faster_than(self.sync_time()).is_empty()
    }

    /// Whether this node's disk has not answered for so long that the node counts as gone.
    pub(super) fn hangs(&self) -> bool {
        self.sustained_sync_time() >= HUNG
    }

    /// How much longer than the network the disk of the peer `id` may hold up an answer.
    pub(super) fn time_for_disk_of(&self, id: u64) -> Duration {
        time_for_answer(self.roster.sync_time(id).unwrap_or_default())
    }

    /// How long the disks may hold up an election of this node: its own, and those of the fastest running majority.
    pub(super) fn time_for_disks_of_majority(&self) -> Duration {
        let (own, own_time) = (self.roster.id(), self.sync_time());
        let time_of = |id: &u64| {
            (*id == own)
                .then_some(own_time)
                .or(self.roster.sync_time(*id))
        };
        let of_majority = |set: &Ids| {
            let mut times = Vec::from_iter(set.iter().filter_map(time_of));
            times.sort_unstable();
            times.get(set.len() / 2).copied()
        };
        let membership = self.roster.membership();
        let times = membership.get_joint_config().iter().filter_map(of_majority);
        time_for_answer(times.fold(own_time, Duration::max))
    }
}

fn time_for_answer(sync_time: Duration) -> Duration {
    sync_time.min(HUNG) * SYNCS_IN_ANSWER
}
