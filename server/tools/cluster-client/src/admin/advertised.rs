//! Tells the user when a bootstrap server answers, but an address that it advertises does not.
//!
//! Producers and consumers retry such a failure for minutes or for ever, and its message names an address that the user
//! has never typed. So a task watches the first connection to each node that a client needs.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::{Arc, Weak};
use std::time::Duration;

use highwater_wire::client::{Client, ClientError};
use parking_lot::Mutex;
use tokio::task::JoinHandle;
use tokio::time::timeout;

use crate::warnings::warn;

/// How long to wait before the warning. The seconds are counted one by one, so that the time for which a tool is blocked
/// by its output does not count.
const PATIENCE_SECONDS: u32 = 5;

/// The addresses that have had their warning. One tool may have several clients.
static REPORTED: Mutex<BTreeSet<Arc<str>>> = Mutex::new(BTreeSet::new());

/// The nodes that the clients of this process have needed.
static WATCHED: Mutex<Vec<Weak<Advertisement>>> = Mutex::new(Vec::new());

/// Warns of each needed node that has never answered. A tool calls this when it gives up waiting, which may be before the
/// warning is due.
pub fn warn_of_unreached_nodes() {
    let watched = Vec::from_iter(WATCHED.lock().iter().filter_map(Weak::upgrade));
    for advertisement in watched.iter().filter(|it| !has_answered(&it.node)) {
        advertisement.report("that address has not answered yet");
    }
}

/// The task that watches one node. It ends when this is dropped.
pub(super) struct Watch {
    task: JoinHandle<()>,
    advertisement: Arc<Advertisement>,
}

impl Watch {
    /// `None` if the node is at one of the `bootstrap` addresses, which the user knows.
    pub(super) fn start(id: i32, node: &Arc<Client>, bootstrap: &[Arc<Client>]) -> Option<Self> {
        if bootstrap.iter().any(|it| it.address() == node.address()) {
            return None;
        }
        let reached = Arc::clone(bootstrap.iter().find(|it| has_answered(it))?.address());
        let runtime = tokio::runtime::Handle::try_current().ok()?;
        let node = Arc::clone(node);
        let advertisement = Arc::new(Advertisement { reached, node, id });
        let task = runtime.spawn(watch(Arc::clone(&advertisement)));
        let mut watched = WATCHED.lock();
        watched.retain(|it| it.strong_count() > 0);
        watched.push(Arc::downgrade(&advertisement));
        Some(Watch {
            task,
            advertisement,
        })
    }

    /// Warns now, because a tool that does not retry may exit before the task has made its own attempt.
    pub(super) fn on_failure(&self, error: &ClientError) {
        if error.is_retriable() && !has_answered(&self.advertisement.node) {
            self.advertisement.report(&error.to_string());
        }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        self.task.abort();
    }
}

pub(super) fn has_answered(client: &Client) -> bool {
    client.is_connected() || client.has_lost_connection()
}

/// Who advertises which address for which node.
struct Advertisement {
    reached: Arc<str>,
    node: Arc<Client>,
    id: i32,
}

impl Advertisement {
    fn report(&self, failure: &str) {
        let Self { reached, node, id } = self;
        let address = node.address();
        let is_news = REPORTED.lock().insert(Arc::clone(address));
        if is_news {
            warn(&format!(
                "Reached {reached}, which advertises {address} for node {id}, but {failure}. If that node is running, \
                 set its advertised.listeners to an address that this machine can reach."
            ));
        }
    }
}

async fn watch(advertisement: Arc<Advertisement>) {
    // The client's requests use this connection too, so a slow attempt is not cancelled.
    let mut connecting = pin!(advertisement.node.connect());
    for seconds in 1.. {
        match timeout(Duration::from_secs(1), &mut connecting).await {
            Ok(Err(error)) if error.is_retriable() => {
                return advertisement.report(&error.to_string());
            }
            // A refused login or certificate fails the request itself.
            Ok(_) => return,
            Err(_) if seconds == PATIENCE_SECONDS => {
                advertisement.report(&format!(
                    "that address has not answered for {seconds} seconds"
                ));
            }
            Err(_) => {}
        }
    }
}
