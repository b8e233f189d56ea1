//! The active faults and the request log, shared by the calls and the interceptors of all brokers.

use std::collections::{BTreeSet, VecDeque};
use std::fmt;
use std::sync::{Arc, OnceLock};

use highwater_replication::cluster::ClusterImage;
use highwater_storage::TopicId;
use highwater_wire::kafka_names::error_name;
use parking_lot::{Mutex, RwLock};
use tokio::sync::watch;

use super::request::shortened;
use super::{Fault, LoggedRequest, Requests};
use crate::state::RequestFaultInfo;

const MAX_LOGGED: usize = 10_000;
pub(super) const MAX_FAULTS: usize = 1000;
/// The maximum number of faults that one message lists.
const MAX_NAMED: usize = 10;

/// A pending request fault, which will still affect at least one request.
pub(super) struct Rule {
    pub(super) api: &'static str,
    /// The requests that the fault matches. `count` is decremented at each match.
    pub(super) requests: Requests,
    pub(super) fault: Fault,
    /// True if the fault is not optional, has not matched a request, and has not yet been reported as unused.
    pub(super) must_fire: bool,
}

/// Shows the call that made the rule, without the arguments that have their defaults.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (api, wanted) = (self.api, &self.requests);
        match self.fault {
            Fault::Fail(code, _) => write!(f, "fail_requests({api}, {}", name_of_error(code)),
            Fault::Delay(delay, _) => write!(f, "delay_requests({api}, {} ms", delay.as_millis()),
            Fault::Disconnect(_) => write!(f, "disconnect_requests({api}"),
        }?;
        let texts = [
            ("topic", &wanted.topic),
            ("group", &wanted.group),
            ("transactional_id", &wanted.transactional_id),
            ("client_id", &wanted.client_id),
        ];
        for (name, text) in texts {
            text.iter()
                .try_for_each(|text| write!(f, ", {name}={:?}", shortened(text.as_bytes())))?;
        }
        for (name, number) in [("partition", wanted.partition), ("broker", wanted.broker)] {
            number
                .iter()
                .try_for_each(|number| write!(f, ", {name}={number}"))?;
        }
        if wanted.count > 1 {
            write!(f, ", count={}", wanted.count)?;
        }
        f.write_str(")")
    }
}

fn name_of_error(code: i16) -> String {
    error_name(code).unwrap_or_else(|| code.to_string())
}

/// Lists the first [`MAX_NAMED`] faults and the number of the others; `None` if there are none.
pub(super) fn list<T: fmt::Display>(faults: impl IntoIterator<Item = T>) -> Option<String> {
    let mut faults = faults.into_iter();
    let mut named = Vec::from_iter(
        faults
            .by_ref()
            .take(MAX_NAMED)
            .map(|fault| fault.to_string()),
    );
    named.extend(
        Some(faults.count())
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more")),
    );
    (!named.is_empty()).then(|| named.join(", "))
}

/// A follower that may not fetch a partition: topic, partition, broker.
pub(crate) type Hold = (TopicId, i32, i32);

#[derive(Default)]
pub(crate) struct Faults {
    /// The pending request faults. Only the first rule that matches a request is applied.
    pub(super) rules: Mutex<Vec<Rule>>,
    /// The rules that were cleared before they matched a request, and have not yet been reported as unused.
    withdrawn_unused: Mutex<Vec<Rule>>,
    /// Counts the requests that are being delayed: each holds a clone.
    pub(super) delayed: Arc<()>,
    /// Releases the delayed requests when the rules are cleared.
    pub(super) cleared: watch::Sender<()>,
    pub(super) holds: RwLock<BTreeSet<Hold>>,
    /// The latest requests, each with the first error code of its response once that is known.
    log: Mutex<VecDeque<(LoggedRequest, Arc<OnceLock<i16>>)>>,
}

impl Faults {
    pub(crate) fn remaining(&self) -> Vec<RequestFaultInfo> {
        let rules = self.rules.lock();
        let infos = rules.iter().map(|rule| RequestFaultInfo {
            api: rule.api,
            kind: rule.fault.kind(),
            remaining: rule.requests.count,
        });
        infos.collect()
    }

    pub(crate) fn clear_rules(&self) {
        let withdrawn = std::mem::take(&mut *self.rules.lock());
        let mut unused = self.withdrawn_unused.lock();
        unused.extend(withdrawn.into_iter().filter(|rule| rule.must_fire));
        unused.truncate(MAX_FAULTS);
        self.cleared.send_replace(());
    }

    /// Lists the non-optional faults that have never matched a request. Each fault is reported only once.
    pub(super) fn take_unused(&self) -> Option<String> {
        let (withdrawn, mut rules) = (
            std::mem::take(&mut *self.withdrawn_unused.lock()),
            self.rules.lock(),
        );
        let named = list(
            withdrawn
                .iter()
                .chain(rules.iter().filter(|rule| rule.must_fire)),
        );
        rules.iter_mut().for_each(|rule| rule.must_fire = false);
        named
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
        let kinds = [
            ("holds followers back", list(holds)),
            ("has request faults waiting", list(self.rules.lock().iter())),
            ("is delaying requests", list(delayed)),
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

    /// Logs a request, and returns the cell for the error of its response.
    pub(super) fn log(&self, request: LoggedRequest) -> Arc<OnceLock<i16>> {
        let (mut log, error) = (self.log.lock(), Arc::default());
        if log.len() == MAX_LOGGED {
            log.pop_front();
        }
        log.push_back((request, Arc::clone(&error)));
        error
    }

    pub(crate) fn logged(&self) -> Vec<LoggedRequest> {
        let log = self.log.lock();
        log.iter()
            .map(|(request, error)| LoggedRequest {
                error: error.get().copied().map(name_of_error),
                ..request.clone()
            })
            .collect()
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
