//! The active faults and the request log, shared by the calls and the interceptors of all brokers.

use std::collections::BTreeSet;
use std::fmt;
use std::sync::Arc;

use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use super::LoggedRequest;
use super::log::{Entry, RequestLog};
use super::rules::Rules;
use crate::state::RequestFaultInfo;

/// The maximum number of items that one message lists.
const MAX_NAMED: usize = 10;

/// Lists the first [`MAX_NAMED`] items and the number of the others; `None` if there are none.
pub(crate) fn list<T: fmt::Display>(items: impl IntoIterator<Item = T>) -> Option<String> {
    let mut items = items.into_iter();
    let mut named = Vec::from_iter(items.by_ref().take(MAX_NAMED).map(|item| item.to_string()));
    named.extend(
        Some(items.count())
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more")),
    );
    (!named.is_empty()).then(|| named.join(", "))
}

/// A follower that may not fetch a partition: topic, partition, broker.
pub(crate) type Hold = (TopicId, i32, i32);

/// What becomes of a request that has met a fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    Release,
    /// Responds with this error code.
    Fail(i16),
    Drop,
}

#[derive(Default)]
pub(crate) struct Faults {
    pub(super) rules: Mutex<Rules>,
    /// Counts the requests that are being delayed: each holds a clone.
    pub(super) delayed: Arc<()>,
    /// Releases the delayed requests when the rules are cleared.
    pub(super) cleared: watch::Sender<()>,
    /// Each held request has a receiver of this channel. It is subscribed to and replaced only while `rules` is locked,
    /// so a request whose hold has fired cannot miss its fate.
    pub(super) fate: Mutex<watch::Sender<Option<Fate>>>,
    pub(super) holds: RwLock<BTreeSet<Hold>>,
    pub(super) log: Mutex<RequestLog>,
}

impl Faults {
    pub(crate) fn remaining(&self) -> Vec<RequestFaultInfo> {
        let rules = self.rules.lock();
        let infos = rules.pending.iter().map(|rule| RequestFaultInfo {
            api: rule.api,
            kind: rule.fault.kind(),
            remaining: rule.requests.count,
        });
        infos.collect()
    }

    pub(crate) fn clear_rules(&self) {
        let mut rules = self.rules.lock();
        rules.clear();
        self.cleared.send_replace(());
        self.decide(Fate::Release);
    }

    pub(crate) fn held_requests(&self) -> usize {
        self.fate.lock().receiver_count()
    }

    /// Ends the holds that have begun, and returns the number of held requests.
    pub(super) fn end_holds(&self, fate: Fate) -> usize {
        let mut rules = self.rules.lock();
        rules.end_holds();
        self.decide(fate)
    }

    fn decide(&self, fate: Fate) -> usize {
        let held = std::mem::take(&mut *self.fate.lock());
        let count = held.receiver_count();
        held.send_replace(Some(fate));
        count
    }

    /// Describes the active faults for the console, in one sentence for each kind.
    pub(crate) fn describe(&self, image: &ClusterImage) -> Vec<String> {
        let holds =
            self.holds
                .read()
                .clone()
                .into_iter()
                .filter_map(|(topic, partition, broker)| {
                    Some(format!(
                        "broker {broker} in {}-{partition}",
                        image.topic_by_id(topic)?.name
                    ))
                });
        let delayed = Some(Arc::strong_count(&self.delayed) - 1).filter(|count| *count > 0);
        let held = Some(self.held_requests()).filter(|count| *count > 0);
        let kinds = [
            ("holds followers back", list(holds)),
            (
                "has request faults waiting",
                list(self.rules.lock().pending.iter()),
            ),
            ("is delaying requests", list(delayed)),
            ("is holding requests", list(held)),
        ];
        let sentence =
            |(what, all): (_, Option<_>)| Some(format!("The test cluster {what}: {}.", all?));
        kinds.into_iter().filter_map(sentence).collect()
    }

    /// Sets or lifts a hold, and returns whether that changed anything. Waits for the fetches that are being handled.
    pub(crate) fn set_held(&self, hold: Hold, is_held: bool) -> bool {
        if is_held {
            self.holds.write().insert(hold)
        } else {
            self.holds.write().remove(&hold)
        }
    }

    pub(crate) fn held(&self, topic: TopicId, partition: i32) -> Vec<i32> {
        let holds = self.holds.read();
        holds
            .range((topic, partition, i32::MIN)..=(topic, partition, i32::MAX))
            .map(|hold| hold.2)
            .collect()
    }

    /// The logged requests whose id is at least `first_id`.
    pub(crate) fn logged(&self, first_id: u64) -> Vec<LoggedRequest> {
        let entries = self.log.lock().since(first_id);
        entries.iter().map(Entry::read).collect()
    }

    pub(crate) fn clear_log(&self) {
        self.log.lock().clear();
    }

    pub(crate) fn reset(&self) {
        self.clear_rules();
        self.holds.write().clear();
        self.clear_log();
    }
}
