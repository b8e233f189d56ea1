//! Runs cases on all cores, and groups those that fail.

use std::collections::BTreeMap;
use std::fmt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;

use parking_lot::Mutex;

use crate::case::Case;
use crate::excuses::Excuse;
use crate::oracle::{Failure, Violation};
use crate::run::run;

/// So many cases of a group are shown.
const EXAMPLES: usize = 2;

/// The first panic of each case, by its name. tokio keeps that of a task from the test.
static PANICS: Mutex<BTreeMap<String, String>> = Mutex::new(BTreeMap::new());

#[derive(Default)]
pub(crate) struct Report {
    passed: usize,
    excused: BTreeMap<Excuse, usize>,
    /// The names of the cases with what went wrong, by violation and group.
    failed: BTreeMap<(Violation, String), BTreeMap<String, String>>,
}

impl Report {
    pub(crate) fn of(cases: &[Case<'_>]) -> Self {
        record_panics();
        let (report, rest) = (Mutex::new(Self::default()), Mutex::new(cases.iter()));
        let work = || {
            for case in std::iter::from_fn(|| rest.lock().next()) {
                let verdict = judge(case);
                report.lock().add(case, verdict);
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..std::thread::available_parallelism().map_or(1, usize::from) {
                scope.spawn(work);
            }
        });
        report.into_inner()
    }

    fn add(&mut self, case: &Case<'_>, verdict: Result<Option<Excuse>, Failure>) {
        match verdict {
            Ok(None) => self.passed += 1,
            Ok(Some(excuse)) => *self.excused.entry(excuse).or_default() += 1,
            Err(Failure(violation, text)) => {
                let group = format!("{}, {:?}", case.damage.group(), case.place);
                let cases = self.failed.entry((violation, group)).or_default();
                cases.insert(case.to_string(), text);
            }
        }
    }

    pub(crate) fn assert_passed(&self) {
        eprintln!("{self}");
        assert!(
            self.failed.is_empty(),
            "HIGHWATER_DAMAGE_CASE=NAME runs one case, with the brokers' log"
        );
    }
}

/// Runs a case, and returns the excuse without which it fails.
fn judge(case: &Case<'_>) -> Result<Option<Excuse>, Failure> {
    let attempt = |excuse| {
        let result = catch_unwind(AssertUnwindSafe(|| run(case, excuse)));
        match PANICS.lock().remove(&case.to_string()) {
            Some(text) => Err(Failure(Violation::Panic, text)),
            None => result.expect("a panic is recorded"),
        }
    };
    let Err(failure) = attempt(None) else {
        return Ok(None);
    };
    let (excuse, unjudged) = Excuse::of(case).ok_or(failure)?;
    tracing::info!(
        ?excuse,
        ?unjudged,
        "the case has failed, and runs again with its excuse"
    );
    attempt(Some((excuse, unjudged))).map(|()| Some(excuse))
}

fn record_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let otherwise = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            match highwater_host::node_name().filter(|name| !name.is_empty()) {
                Some(case) => drop(PANICS.lock().entry(case).or_insert(panic.to_string())),
                None => otherwise(panic),
            }
        }));
    });
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for ((violation, group), cases) in &self.failed {
            let mut parts = BTreeMap::<_, usize>::new();
            for name in cases.keys() {
                // The kind of log and the event.
                for part in name.split('/').enumerate().step_by(2) {
                    *parts.entry(part).or_default() += 1;
                }
            }
            let parts =
                Vec::from_iter(parts.iter().map(|((_, it), count)| format!("{it} {count}")));
            writeln!(
                f,
                "{violation:?}, {group}: {} ({})",
                cases.len(),
                parts.join(", ")
            )?;
            for (name, text) in cases.iter().step_by(cases.len().div_ceil(EXAMPLES)) {
                writeln!(f, "    {name}: {text}")?;
            }
        }
        let failed: usize = self.failed.values().map(BTreeMap::len).sum();
        write!(
            f,
            "{} cases passed, {failed} failed; excused: {:?}",
            self.passed, self.excused
        )
    }
}
