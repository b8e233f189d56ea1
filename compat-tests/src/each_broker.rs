//! One test body against both brokers.

use std::cell::LazyCell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

use crate::broker::{Broker, BrokerKind, BrokerOptions};
use crate::doctor::Doctor;
use crate::log_end::log_end;

/// How much of a broker's log a failed test shows.
const LOG_LINES: usize = 40;

/// The brokers to test, from the environment variable `BROKER`: `highwater` (the default), `kafka` or `both`.
///
/// # Panics
/// When the variable has another value.
#[must_use]
pub fn selected_brokers() -> &'static [BrokerKind] {
    const BOTH: [BrokerKind; 2] = [BrokerKind::Highwater, BrokerKind::ApacheKafka];
    match std::env::var("BROKER").as_deref() {
        Ok("both") => &BOTH,
        Err(_) | Ok("" | "highwater") => &BOTH[..1],
        Ok("kafka") => &BOTH[1..],
        Ok(other) => panic!("BROKER={other}: it may be highwater, kafka or both"),
    }
}

/// The broker of this kind that all tests of this process share: default settings, plus `num.partitions` 1.
/// Tests take topics and groups with names of their own.
///
/// # Panics
/// When it does not start.
#[must_use]
pub fn shared(kind: BrokerKind) -> &'static Broker {
    static HIGHWATER: OnceLock<Broker> = OnceLock::new();
    static APACHE_KAFKA: OnceLock<Broker> = OnceLock::new();
    let cell = match kind {
        BrokerKind::Highwater => &HIGHWATER,
        BrokerKind::ApacheKafka => &APACHE_KAFKA,
    };
    cell.get_or_init(|| {
        Broker::start(kind, BrokerOptions::new()).unwrap_or_else(|error| panic!("{error:#}"))
    })
}

/// Runs `test` against the shared broker of each selected kind.
///
/// All of them are tried, also after a failure, so that one run tells on which broker an expectation holds.
///
/// # Panics
/// When `test` panicked on one of them; the end of that broker's log is printed.
pub fn for_each_broker(test: impl Fn(&Broker)) {
    on_each_reporting(|kind| shared(kind).log(), |kind| test(shared(kind)));
}

/// As [`for_each_broker`], for brokers that the caller keeps.
///
/// # Panics
/// As [`for_each_broker`].
pub fn on_each_reporting(log: impl Fn(BrokerKind) -> String, test: impl Fn(BrokerKind)) {
    on_each(|kind| {
        let result = catch_unwind(AssertUnwindSafe(|| test(kind)));
        report(kind, &log_end(&log(kind), LOG_LINES), result)
    });
}

/// As [`for_each_broker`], with a fresh broker of the test's own, which it may kill and start again.
///
/// # Panics
/// As [`for_each_broker`].
pub fn for_each_broker_with(options: &BrokerOptions, test: impl Fn(&mut Broker)) {
    on_each(|kind| {
        let _turn = turn(kind);
        let mut broker =
            Broker::start(kind, options.clone()).unwrap_or_else(|error| panic!("{error:#}"));
        let result = catch_unwind(AssertUnwindSafe(|| test(&mut broker)));
        report(kind, &log_end(&broker.log(), LOG_LINES), result)
    });
}

/// As [`for_each_broker`], for clients that do nothing wrong. They get a Highwater of their own, on which
/// `highwater doctor` must find nothing.
///
/// # Panics
/// As [`for_each_broker`], and when there is a finding.
pub fn for_each_healthy_broker(test: impl Fn(&Broker)) {
    let own = LazyCell::new(|| {
        Broker::start(BrokerKind::Highwater, BrokerOptions::new())
            .unwrap_or_else(|error| panic!("{error:#}"))
    });
    on_each_reporting(
        |kind| match kind {
            BrokerKind::Highwater => own.log(),
            BrokerKind::ApacheKafka => shared(kind).log(),
        },
        |kind| match kind {
            BrokerKind::Highwater => {
                Doctor::new(&own.bootstrap()).assert_no_finding_during(|| test(&own))
            }
            BrokerKind::ApacheKafka => test(shared(kind)),
        },
    );
}

/// Tests that start Apache Kafka hold this, one at a time: JVMs that start together starve each other into timeouts.
/// Tests of Highwater run side by side.
#[must_use]
pub fn turn(kind: BrokerKind) -> Option<MutexGuard<'static, ()>> {
    static APACHE_KAFKA: Mutex<()> = Mutex::new(());
    (kind == BrokerKind::ApacheKafka)
        .then(|| APACHE_KAFKA.lock().unwrap_or_else(PoisonError::into_inner))
}

/// How a test body ended.
pub(crate) type Outcome = Result<(), Box<dyn std::any::Any + Send>>;

/// Runs `run` for each selected broker, also after a failure.
pub(crate) fn on_each(run: impl Fn(BrokerKind) -> Outcome) {
    let mut failure = None;
    for &kind in selected_brokers() {
        let outcome = catch_unwind(AssertUnwindSafe(|| run(kind))).unwrap_or_else(Err);
        if let Err(panic) = outcome {
            failure.get_or_insert(panic);
        }
    }
    if let Some(panic) = failure {
        resume_unwind(panic);
    }
}

/// Says on which broker a test passed or failed.
pub(crate) fn report(kind: BrokerKind, log: &str, outcome: Outcome) -> Outcome {
    if let Err(panic) = &outcome {
        // Once more behind the log, because a long output is often shown only by its end.
        let text = (panic.downcast_ref::<String>().map(String::as_str))
            .or(panic.downcast_ref::<&str>().copied());
        let cause = text.and_then(|text| text.lines().next()).unwrap_or("");
        eprintln!("==== failed on {kind}; the end of its log:\n{log}\n==== {cause}");
    } else {
        eprintln!("passed on {kind}");
    }
    outcome
}
