//! What happened in the seed that this process runs: the log lines of nodes, clients and faults, and the verdict.

use std::collections::BTreeMap;
use std::fmt::{self, Display, Write as _};
use std::sync::LazyLock;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use simulation_machine::{Process, halt, now_ms, without_preemption};
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::filter::Targets;
use tracing_subscriber::layer::{Context, Layer, SubscriberExt as _};

/// What is counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Kind {
    Operation,
    Fault,
    /// An election that may give up records.
    Excuse,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(crate) invariant: String,
    pub(crate) message: String,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Outcome {
    /// Until the end, or until the failure.
    pub(crate) simulated_ms: u64,
    pub(crate) counts: BTreeMap<Kind, BTreeMap<String, u64>>,
    pub(crate) failure: Option<Failure>,
}

impl Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = self.simulated_ms as f64 / 1000.0;
        match &self.failure {
            None => write!(f, "passed after {seconds:.3} s"),
            Some(Failure { invariant, message }) => {
                write!(f, "failed at {seconds:.3} s [{invariant}] {message}")
            }
        }
    }
}

static OUTCOME: LazyLock<Mutex<Outcome>> = LazyLock::new(Mutex::default);

pub(crate) fn count(kind: Kind, name: &str) {
    let mut outcome = OUTCOME.lock();
    outcome.simulated_ms = now_ms();
    *outcome
        .counts
        .entry(kind)
        .or_default()
        .entry(name.to_owned())
        .or_default() += 1;
}

/// Counts a fault and puts it into the story.
pub(crate) fn announce(name: &str, details: impl Display) {
    count(Kind::Fault, name);
    tracing::info!("FAULT {name}: {details}");
}

/// Ends the seed because `invariant` does not hold.
pub(crate) fn fail(invariant: &'static str, message: impl Display) -> ! {
    let failure = Failure {
        invariant: invariant.to_owned(),
        message: message.to_string(),
    };
    OUTCOME.lock().failure = Some(failure);
    end();
    halt()
}

/// Notes the time at which the seed ends.
pub(crate) fn end() {
    OUTCOME.lock().simulated_ms = now_ms();
}

pub(crate) fn take_outcome() -> Outcome {
    std::mem::take(&mut OUTCOME.lock())
}

/// Makes a panic of any simulated thread fail the seed, even where tokio would catch it.
pub(crate) fn fail_on_panic() {
    let default = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| match Process::current() {
        Some(process) => {
            let text = panic.to_string().replace('\n', " ");
            fail("no panic", format_args!("{} {text}", process.name()))
        }
        None => default(panic),
    }));
}

/// Passes each log line that `filter` admits to `print`, with the simulated time and the process.
pub(crate) fn narrate(filter: Targets, print: impl Fn(&str) + Send + Sync + 'static) {
    let subscriber = tracing_subscriber::registry()
        .with(filter)
        .with(Narrator(print));
    tracing::subscriber::set_global_default(subscriber).expect("a process runs one seed");
}

struct Narrator<F>(F);

impl<S: Subscriber, F: Fn(&str) + 'static> Layer<S> for Narrator<F> {
    fn on_event(&self, event: &Event<'_>, _: Context<'_, S>) {
        let process = Process::current().map(Process::name).unwrap_or_default();
        let mut line = format!("{:9.3} {process:10}", now_ms() as f64 / 1000.0);
        let level = *event.metadata().level();
        if level != Level::INFO {
            line.extend([" ", level.as_str()]);
        }
        let mut add = |field: &Field, value: &dyn fmt::Debug| {
            let written = match field.name() {
                "message" => write!(line, " {value:?}"),
                name => write!(line, " {name}={value:?}"),
            };
            written.expect("a string takes any text");
        };
        // Some values read the wall clock when they are shown, and a log line must not change the run.
        without_preemption(|| event.record(&mut add));
        self.0(&line);
    }
}
