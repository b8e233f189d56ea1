//! `simulation defects`: shows that the simulation finds deliberate defects. The product's source has no trace of
//! them; they are patched into a copy.

mod defect;
mod search;
mod tree;

use std::num::NonZero;
use std::process::Command;

use anyhow::{Result, ensure};

use self::defect::SWITCH;
use self::search::Search;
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

/// Prints a row for each defect when its search ends. Returns whether all were found within their numbers of seeds.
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
    let mut report = |search: &Search<'_>| {
        let Search { defect, finds, .. } = search;
        let rate = format!("{}/{}", finds.len(), search.seeds_run);
        let result = match finds.first() {
            Some((seed, invariant)) => format!("{seed:10}  {invariant}"),
            None => format!(" NOT FOUND  {}", defect.description),
        };
        print(&format!(
            "{:34} {:6}  {rate:>8}  {result}",
            defect.name, defect.seeds
        ));
        found += usize::from(!finds.is_empty());
    };
    defects.sort_by_key(|defect| defect.event.map(|event| event.to_string()));
    for group in defects.chunk_by(|one, other| one.event == other.event) {
        let options = Options {
            event: group[0].event,
            ..Options::default()
        };
        let failure = |seed, names: &[&str]| {
            let mut command = Command::new(&program);
            let command = command.env(SWITCH, names.join(","));
            Ok(runner::run_seed(command, seed, options)?.failure)
        };
        search::run(group, from, finds.get(), jobs, &failure, &mut report)?;
    }
    print(&format!(
        "Found {found} of {}. For a story: {SWITCH}=NAME {} --seed N [--event EVENT]",
        defects.len(),
        program.display()
    ));
    Ok(found == defects.len())
}
