//! What each client has used of its quotas.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Relaxed, Release};

use highwater_host::clock;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::quotas::rate::{Rate, Window};
use crate::quotas::rules::{QuotaKind, QuotaRules};
use crate::quotas::token_bucket::TokenBucket;

/// Clients choose their ids, so the accounts are bounded: beyond one for so much of the process's memory, newcomers share
/// one of each kind.
const MEMORY_PER_ACCOUNT: usize = 8 * 1024;
/// Accounts that are as new are dropped so often, when another one is needed.
const SWEEP_INTERVAL_MS: u64 = 10_000;

/// The windows of a node's quotas.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QuotaWindows {
    /// `quota.window.*`.
    pub clients: Window,
    /// `controller.quota.window.*`.
    pub controller: Window,
}

/// How often and how long clients were throttled by one kind of quota.
#[derive(Debug, Default)]
pub struct Throttled {
    /// Responses with a throttle time.
    pub responses: AtomicU64,
    /// The sum of those times.
    pub total_ms: AtomicU64,
}

/// What those who share a quota have used.
#[derive(Debug, Default)]
struct Account {
    rate: Rate,
    bucket: TokenBucket,
    /// The limit that it was last opened with.
    limit: f64,
}

#[derive(Debug, Default)]
struct Book {
    rules: QuotaRules,
    /// By a keyed hash of who shares it, so that a long client id takes no room.
    accounts: BTreeMap<(QuotaKind, Option<u64>), Arc<Mutex<Account>>>,
    hasher: RandomState,
    swept_ms: u64,
    changes: u64,
    max_accounts: usize,
}

#[derive(Debug)]
pub struct ClientQuotas {
    windows: QuotaWindows,
    began: Instant,
    /// Changes with the rules; 0 while there are none.
    generation: AtomicU64,
    book: Mutex<Book>,
    throttled: [Throttled; QuotaKind::ALL.len()],
}

impl ClientQuotas {
    /// Begins without any quota.
    pub fn new(windows: QuotaWindows) -> Arc<Self> {
        Arc::new(ClientQuotas {
            windows,
            began: clock::now(),
            generation: AtomicU64::new(0),
            book: Mutex::new(Book {
                max_accounts: highwater_host::process_memory() / MEMORY_PER_ACCOUNT,
                ..Book::default()
            }),
            throttled: Default::default(),
        })
    }

    /// Puts other quotas into effect from each connection's next request on. What was used still counts.
    pub fn set_rules(&self, rules: QuotaRules) {
        let mut book = self.book.lock();
        book.changes += 1;
        let generation = if rules.is_empty() { 0 } else { book.changes };
        book.rules = rules;
        self.generation.store(generation, Release);
    }

    /// Whether anybody has a quota.
    #[inline]
    pub fn has_rules(&self) -> bool {
        self.generation.load(Acquire) != 0
    }

    /// The allowance of a client: `kept`, which this user was given earlier, if that still holds.
    pub fn allowance(
        self: &Arc<Self>,
        kept: Option<Arc<Allowance>>,
        user: &str,
        client_id: &str,
    ) -> Arc<Allowance> {
        let generation = self.generation.load(Acquire);
        let holds =
            |kept: &Arc<Allowance>| kept.generation == generation && *kept.client_id == *client_id;
        kept.filter(holds).unwrap_or_else(|| {
            let mut book = self.book.lock();
            self.sweep(&mut book);
            Arc::new(Allowance {
                quotas: Arc::clone(self),
                generation,
                client_id: client_id.into(),
                meters: QuotaKind::ALL.map(|kind| book.meter(kind, user, client_id)),
            })
        })
    }

    /// What one kind of quota has done so far.
    pub fn throttled(&self, kind: QuotaKind) -> &Throttled {
        &self.throttled[kind as usize]
    }

    fn sweep(&self, book: &mut Book) {
        let now_ms = self.now_ms();
        if now_ms - book.swept_ms < SWEEP_INTERVAL_MS {
            return;
        }
        book.swept_ms = now_ms;
        book.accounts.retain(|_, account| {
            Arc::get_mut(account).is_none_or(|unused| {
                let unused = unused.get_mut();
                !unused.rate.is_spent(self.windows.clients, now_ms)
                    || !unused.bucket.is_full(unused.limit, now_ms)
            })
        });
    }

    fn now_ms(&self) -> u64 {
        let elapsed = clock::now().saturating_duration_since(self.began);
        u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX)
    }
}

impl Book {
    fn meter(&mut self, kind: QuotaKind, user: &str, client_id: &str) -> Option<Meter> {
        let limit = self.rules.limit(kind, user, client_id)?;
        let who = (
            limit.by_user.then_some(user),
            limit.by_client_id.then_some(client_id),
        );
        let mut key = (kind, Some(self.hasher.hash_one(who)));
        if self.accounts.len() >= self.max_accounts && !self.accounts.contains_key(&key) {
            key = (kind, None);
        }
        let account = Arc::clone(self.accounts.entry(key).or_default());
        account.lock().limit = limit.value;
        Some(Meter {
            limit: limit.value,
            account,
        })
    }
}

#[derive(Debug)]
struct Meter {
    limit: f64,
    account: Arc<Mutex<Account>>,
}

/// The quotas of one user with one client id. A kind without a quota never throttles.
#[derive(Debug)]
pub struct Allowance {
    quotas: Arc<ClientQuotas>,
    generation: u64,
    client_id: Box<str>,
    meters: [Option<Meter>; QuotaKind::ALL.len()],
}

impl Allowance {
    /// Whether the client has a quota of this kind.
    pub fn limits(&self, kind: QuotaKind) -> bool {
        self.meters[kind as usize].is_some()
    }

    /// Counts bytes or partitions; a negative number of bytes takes back.
    pub fn record(&self, kind: QuotaKind, value: f64) {
        let Some(meter) = &self.meters[kind as usize] else {
            return;
        };
        let now_ms = self.quotas.now_ms();
        let mut account = meter.account.lock();
        match kind {
            QuotaKind::ControllerMutation => account.bucket.take(value, meter.limit, now_ms),
            _ => account
                .rate
                .record(value, self.quotas.windows.clients, now_ms),
        }
    }

    /// Counts the time from now until the stopwatch is dropped against the request quota, if there is one.
    pub fn stopwatch(&self) -> Option<Stopwatch<'_>> {
        self.limits(QuotaKind::Request).then(|| Stopwatch {
            allowance: self,
            began: clock::now(),
        })
    }

    /// How long the client has to wait for this quota's sake.
    pub fn throttle_ms(&self, kind: QuotaKind) -> u32 {
        let Some(meter) = &self.meters[kind as usize] else {
            return 0;
        };
        let (windows, now_ms) = (self.quotas.windows, self.quotas.now_ms());
        let mut account = meter.account.lock();
        let throttle_ms = match kind {
            QuotaKind::ControllerMutation => {
                let bucket = &mut account.bucket;
                bucket.throttle_ms(meter.limit, windows.controller, now_ms)
            }
            _ => account
                .rate
                .throttle_ms(meter.limit, windows.clients, now_ms),
        };
        match kind {
            QuotaKind::Request => {
                throttle_ms.min(u32::try_from(windows.clients.sample_ms).unwrap_or(u32::MAX))
            }
            _ => throttle_ms,
        }
    }

    /// The longest wait for any of `kinds`, which a response is about to report.
    pub fn report(&self, kinds: &[QuotaKind]) -> u32 {
        let times = kinds.iter().map(|kind| (self.throttle_ms(*kind), *kind));
        let Some((throttle_ms @ 1.., kind)) = times.max() else {
            return 0;
        };
        let throttled = self.quotas.throttled(kind);
        throttled.responses.fetch_add(1, Relaxed);
        throttled.total_ms.fetch_add(throttle_ms.into(), Relaxed);
        throttle_ms
    }

    /// The most that one fetch can get without being above the quota by itself.
    pub fn max_fetch_bytes(&self) -> usize {
        let seconds = self.quotas.windows.clients.least_ms() as f64 / 1_000.0;
        let meter = self.meters[QuotaKind::Fetch as usize].as_ref();
        meter.map_or(usize::MAX, |meter| (meter.limit * seconds) as usize)
    }
}

/// See [`Allowance::stopwatch`].
#[derive(Debug)]
pub struct Stopwatch<'a> {
    allowance: &'a Allowance,
    began: Instant,
}

impl Drop for Stopwatch<'_> {
    fn drop(&mut self) {
        let took = clock::now().saturating_duration_since(self.began);
        let percent = took.as_secs_f64() * 100.0;
        self.allowance.record(QuotaKind::Request, percent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::quotas::rules::Name;

    fn quotas(user: Name, client_id: Name) -> Arc<ClientQuotas> {
        let quotas = ClientQuotas::new(QuotaWindows::default());
        let mut rules = QuotaRules::default();
        rules.insert(QuotaKind::Produce, user, client_id, 1.0);
        quotas.set_rules(rules);
        quotas
    }

    /// Which of four clients are throttled after `a` has sent too much as `x`.
    fn throttled(quotas: &Arc<ClientQuotas>) -> [bool; 4] {
        let allowance = quotas.allowance(None, "a", "x");
        allowance.record(QuotaKind::Produce, 1e6);
        [("a", "x"), ("a", "y"), ("b", "x"), ("b", "y")].map(|(user, client_id)| {
            let allowance = quotas.allowance(None, user, client_id);
            allowance.throttle_ms(QuotaKind::Produce) > 0
        })
    }

    #[test]
    fn a_quota_is_shared_by_all_that_its_entity_does_not_tell_apart() {
        let by_user = quotas(Name::Default, Name::Absent);
        assert_eq!(throttled(&by_user), [true, true, false, false]);
        let by_client_id = quotas(Name::Absent, Name::Default);
        assert_eq!(throttled(&by_client_id), [true, false, true, false]);
        let by_both = quotas(Name::Default, Name::Default);
        assert_eq!(throttled(&by_both), [true, false, false, false]);
    }

    #[test]
    fn an_allowance_is_kept_until_the_rules_or_the_client_id_change() {
        let quotas = quotas(Name::Absent, Name::Exact("x".into()));
        let first = quotas.allowance(None, "a", "x");
        let again = quotas.allowance(Some(Arc::clone(&first)), "a", "x");
        assert!(Arc::ptr_eq(&first, &again) && first.limits(QuotaKind::Produce));
        let other = quotas.allowance(Some(again), "a", "y");
        assert!(!other.limits(QuotaKind::Produce));
        quotas.set_rules(QuotaRules::default());
        assert!(!quotas.has_rules());
        let later = quotas.allowance(Some(first), "a", "x");
        assert!(!later.limits(QuotaKind::Produce));
    }

    #[test]
    fn ever_new_client_ids_do_not_make_ever_more_accounts() {
        let quotas = quotas(Name::Absent, Name::Default);
        let mut book = quotas.book.lock();
        book.max_accounts = 100;
        for id in 0..110 {
            book.meter(QuotaKind::Produce, "a", &id.to_string());
        }
        assert_eq!(book.accounts.len(), 101);
    }
}
