//! Bounds the clusters that the drills of all tests run at once. Each is three brokers and an application, and a drill
//! on an overloaded machine cannot judge.

use std::process::Command;
use std::sync::{Condvar, Mutex};

/// Enough for one drill of all 13 scenarios, two of which have two runs.
const MAX_CLUSTERS: usize = 15;

/// Held by the next drill while it waits, so that small ones do not keep overtaking a large one.
static QUEUE: Mutex<()> = Mutex::new(());
static TAKEN: Mutex<usize> = Mutex::new(0);
static FREED: Condvar = Condvar::new();

/// The room for one drill's clusters, until this is dropped.
pub(crate) struct Room(usize);

impl Room {
    pub(crate) fn wait_for(drill: &Command) -> Self {
        let clusters = clusters_at_once(drill);
        let _next = QUEUE.lock().unwrap();
        let is_full = |taken: &mut usize| *taken + clusters > MAX_CLUSTERS;
        *FREED.wait_while(TAKEN.lock().unwrap(), is_full).unwrap() += clusters;
        Self(clusters)
    }
}

impl Drop for Room {
    fn drop(&mut self) {
        *TAKEN.lock().unwrap() -= self.0;
        FREED.notify_all();
    }
}

/// A scenario has up to two runs side by side, and a drill without `--scenario` plays all.
fn clusters_at_once(drill: &Command) -> usize {
    let options = || drill.get_args().take_while(|word| *word != "--");
    let runs = match options().filter(|word| *word == "--scenario").count() {
        0 => MAX_CLUSTERS,
        scenarios => MAX_CLUSTERS.min(2 * scenarios),
    };
    let jobs = options().skip_while(|word| *word != "--jobs").nth(1);
    jobs.map_or(runs, |jobs| {
        runs.min(jobs.to_str().unwrap().parse().unwrap())
    })
}
