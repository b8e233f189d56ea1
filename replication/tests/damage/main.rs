//! Every kind of damage to one replica's files, followed by every ordinary event, judged by the list of acknowledged
//! records. `../README.md` says how to run it.
//!
//! It uses only the public items of `storage` and `replication`, and Kafka's format of segments.

mod case;
mod cluster;
mod controller;
mod damage;
mod excuses;
mod files;
mod logs;
mod machine;
mod network;
mod oracle;
mod report;
mod run;

use std::collections::BTreeMap;
use std::sync::LazyLock;

use crate::case::Case;
use crate::logs::{LastSyncs, LogKind, PreparedLog};
use crate::report::Report;

const SAMPLE: usize = 300;

static LOGS: LazyLock<Vec<PreparedLog>> = LazyLock::new(|| {
    let both =
        |kind| [LastSyncs::InSegment, LastSyncs::InJournal].map(|it| PreparedLog::new(kind, it));
    LogKind::ALL.into_iter().flat_map(both).collect()
});

/// All cases, or those that `HIGHWATER_DAMAGE_CASE` names. Each of its parts between slashes has to be one of the case's
/// parts, or a piece of one between dots.
fn chosen_cases() -> Vec<Case<'static>> {
    let mut cases = Vec::from_iter(LOGS.iter().flat_map(Case::all_of));
    if let Ok(wanted) = std::env::var("HIGHWATER_DAMAGE_CASE") {
        cases.retain(|case| {
            let name = format!(".{case}.").replace('/', ".");
            wanted
                .split('/')
                .all(|part| name.contains(&format!(".{part}.")))
        });
        assert!(!cases.is_empty(), "no case is called {wanted}");
    }
    if cases.len() == 1 {
        tracing_subscriber::fmt()
            .without_time()
            .with_ansi(false)
            .with_writer(std::io::stderr)
            .init();
    }
    cases
}

/// `size` of the `cases`. The groups of damage take turns, so that the small ones are not left out.
fn sample(mut cases: Vec<Case<'_>>, size: usize, seed: u64) -> Vec<Case<'_>> {
    fastrand::Rng::with_seed(seed).shuffle(&mut cases);
    let mut taken = BTreeMap::<String, usize>::new();
    cases.sort_by_cached_key(|case| {
        let turn = taken.entry(case.damage.group()).or_default();
        *turn += 1;
        *turn
    });
    cases.truncate(size);
    cases
}

#[test]
fn no_damage_harms_a_sound_record_or_gives_a_wrong_answer() {
    let size = match std::env::var("HIGHWATER_DAMAGE_SAMPLE").as_deref() {
        Ok("all") => usize::MAX,
        Ok(size) => size.parse().expect("a number"),
        Err(_) => SAMPLE,
    };
    let seed = std::env::var("HIGHWATER_DAMAGE_SEED").map_or(1, |it| it.parse().expect("a number"));
    Report::of(&sample(chosen_cases(), size, seed)).assert_passed();
}
