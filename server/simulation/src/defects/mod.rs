//! `simulation defects`: shows that the simulation finds deliberate defects. The product's source has no trace of
//! them; they are patched into a copy.

mod defect;
mod tree;

use std::num::NonZero;
use std::ops::ControlFlow;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};

use self::defect::{Defect, SWITCH};
use crate::runner;
use crate::scenario::Options;

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// Files of server/simulation/defects, without their extension [default: all]
    names: Vec<String>,
    /// Go on until each is found so often, to measure how many seeds it takes
    #[arg(long, default_value = "1")]
    finds: NonZero<usize>,
}

#[derive(Default)]
struct Search {
    seeds_run: u64,
    /// The seeds that fail only with the defect, and the invariant that each breaks.
    finds: Vec<(u64, String)>,
}

/// Prints a row for each defect. Returns whether all were found within their numbers of seeds.
pub(crate) fn run(
    arguments: &Arguments,
    from: u64,
    jobs: usize,
    print: impl Fn(&str),
) -> Result<bool> {
    let Arguments { names, finds } = arguments;
    let root = tree::find_root()?;
    let mut defects = tree::read_defects(&root)?;
    for name in names {
        ensure!(
            defects.iter().any(|defect| defect.name == *name),
            "there is no defect {name}"
        );
    }
    let program = tree::build(&root, &defects)?;
    defects.retain(|defect| names.is_empty() || names.contains(&defect.name));

    print(&format!(
        "{:34} within  found in  first seed  invariant",
        "defect"
    ));
    let mut found = 0;
    for defect in &defects {
        let search = search(&program, defect, from, finds.get(), jobs)?;
        let rate = format!("{}/{}", search.finds.len(), search.seeds_run);
        let result = match search.finds.first() {
            Some((seed, invariant)) => format!("{seed:10}  {invariant}"),
            None => format!(" NOT FOUND  {}", defect.description),
        };
        print(&format!(
            "{:34} {:6}  {rate:>8}  {result}",
            defect.name, defect.seeds
        ));
        found += usize::from(!search.finds.is_empty());
    }
    print(&format!(
        "Found {found} of {}. For a story: {SWITCH}=NAME {} --seed N",
        defects.len(),
        program.display()
    ));
    Ok(found == defects.len())
}

fn search(program: &Path, defect: &Defect, from: u64, finds: usize, jobs: usize) -> Result<Search> {
    let failure = |seed, name: &str| {
        let outcome = runner::run_seed(
            Command::new(program).env(SWITCH, name),
            seed,
            Options::default(),
        );
        outcome.map(|outcome| outcome.failure)
    };
    let run = |seed| {
        let found = failure(seed, &defect.name)?;
        if found.is_some()
            && let Some(anyway) = failure(seed, "")?
        {
            eprintln!(
                "seed {seed} fails without a defect: [{}] {}",
                anyway.invariant, anyway.message
            );
            return Ok(None);
        }
        Ok(found)
    };
    let mut search = Search::default();
    runner::run_seeds(
        from..from.saturating_add(defect.seeds),
        jobs,
        run,
        |seed, found| {
            search.seeds_run += 1;
            search
                .finds
                .extend(found.map(|failure| (seed, failure.invariant)));
            match search.finds.len() < finds {
                true => ControlFlow::Continue(()),
                false => ControlFlow::Break(()),
            }
        },
    )?;
    Ok(search)
}
