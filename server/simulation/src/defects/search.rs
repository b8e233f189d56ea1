//! Looks for many defects at once.
//!
//! A seed runs with all defects that are still sought. Most seeds pass, and so cost one run for all of them. Where one
//! fails, it runs with each half of the defects, and so on. A defect is found only by a seed that fails with it alone
//! and passes without it.

use std::ops::ControlFlow;

use anyhow::Result;

use super::defect::Defect;
use crate::runner;
use crate::story::Failure;

/// The defects that are sought change only between rounds, so that the result does not depend on the number of jobs.
/// A round has this fraction of the seeds before it: early seeds find many defects, and late ones few.
const ROUND_DIVISOR: u64 = 8;
const MIN_ROUND: u64 = 2;

/// Runs a seed with the named defects.
type Run<'a> = dyn Fn(u64, &[&str]) -> Result<Option<Failure>> + Sync + 'a;

pub(super) struct Search<'a> {
    pub(super) defect: &'a Defect,
    pub(super) seeds_run: u64,
    /// The seeds that fail only with the defect, and the invariant that each breaks.
    pub(super) finds: Vec<(u64, String)>,
}

/// Reports each defect when it has been found `finds` times, or has had all its seeds.
pub(super) fn run(
    defects: &[Defect],
    from: u64,
    finds: usize,
    jobs: usize,
    failure: &Run<'_>,
    mut report: impl FnMut(&Search<'_>),
) -> Result<()> {
    let mut sought = Vec::from_iter(defects.iter().map(|defect| Search {
        defect,
        seeds_run: 0,
        finds: Vec::new(),
    }));
    let mut done = 0;
    while let Some(limit) = sought.iter().map(|search| search.defect.seeds).min() {
        let end = limit.min(done + (done / ROUND_DIVISOR).max(MIN_ROUND));
        let seeds = from.saturating_add(done)..from.saturating_add(end);
        let names = Vec::from_iter(sought.iter().map(|search| search.defect.name.as_str()));
        let run = |seed| culprits(seed, &names, failure);
        runner::run_seeds(seeds, jobs, run, |seed, culprits| {
            for search in sought.iter_mut().filter(|it| it.finds.len() < finds) {
                search.seeds_run += 1;
                let own = culprits.iter().find(|it| it.0 == search.defect.name);
                search.finds.extend(own.map(|it| (seed, it.1.clone())));
            }
            ControlFlow::Continue(())
        })?;
        done = end;
        let has_ended =
            |search: &mut Search<'_>| search.finds.len() >= finds || search.defect.seeds <= done;
        sought.extract_if(.., has_ended).for_each(|it| report(&it));
    }
    Ok(())
}

/// Those of the defects that make `seed` fail on their own, each with the invariant that it breaks.
fn culprits<'a>(seed: u64, names: &[&'a str], failure: &Run<'_>) -> Result<Vec<(&'a str, String)>> {
    let mut culprits = Vec::new();
    let mut groups = vec![names];
    while let Some(group) = groups.pop() {
        let Some(found) = failure(seed, group)? else {
            continue;
        };
        if group.len() == names.len()
            && let Some(Failure { invariant, message }) = failure(seed, &[])?
        {
            eprintln!("seed {seed} fails without a defect: [{invariant}] {message}");
            break;
        }
        match group {
            [name] => culprits.push((*name, found.invariant)),
            _ => groups.extend(group.chunks(group.len().div_ceil(2))),
        }
    }
    Ok(culprits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_defect_is_found_only_by_a_seed_that_fails_with_it_alone_and_passes_without() -> Result<()>
    {
        let names = ["early", "late", "too-late", "left", "right"];
        let defects = names.map(|name| Defect::parse(name, "Text.\nseeds: 50\n@ x.rs\n+ $on"));
        let defects = defects.into_iter().collect::<Result<Vec<_>>>()?;
        let failure = |seed, on: &[&str]| {
            let fails = seed == 100
                || (on.contains(&"early") && seed > 102)
                || (on.contains(&"late") && seed == 149)
                || (on.contains(&"too-late") && seed == 150)
                || (on.contains(&"left") && on.contains(&"right"));
            let (invariant, message) = Default::default();
            Ok(fails.then_some(Failure { invariant, message }))
        };
        let mut rows = Vec::new();
        run(&defects, 100, 1, 3, &failure, |search| {
            rows.push((search.seeds_run, search.finds.first().map(|it| it.0)));
        })?;
        let missed = (50, None);
        assert_eq!(
            rows,
            [(4, Some(103)), (50, Some(149)), missed, missed, missed]
        );
        Ok(())
    }
}
