//! Starts brokers and gives the products their turns.

use std::collections::HashMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use anyhow::{Context, Result, anyhow};

use crate::broker::{Bench, Setup};
use crate::product::{Product, Warmth};
use crate::report::Section;
use crate::settings::Settings;
use crate::workload::Workload;

/// Keeps shared brokers from one workload to the next, so that a JVM is started and warmed once.
pub(crate) struct Runner {
    shared: HashMap<Product, Bench>,
    searches_rate: bool,
    /// The results of the rate searches, by setup and load.
    found_rates: HashMap<(Setup, &'static str), u32>,
}

impl Runner {
    pub(crate) fn new(searches_rate: bool) -> Self {
        Self {
            shared: HashMap::new(),
            searches_rate,
            found_rates: HashMap::new(),
        }
    }

    /// Runs the rounds of a workload; `section` keeps those before a failure.
    pub(crate) fn run(
        &mut self,
        workload: &Workload,
        products: &[Product],
        rounds: usize,
        mut settings: Settings,
        section: &mut Section,
    ) -> Result<()> {
        let setup = workload.setup;
        self.shared.retain(|_, bench| bench.setup() == setup);
        if let Some(search) = workload.rate_search.filter(|_| self.searches_rate) {
            settings.rate = match self.found_rates.get(&(setup, search.load)) {
                Some(rate) => *rate,
                None => self.turn(Product::Kafka, setup, section, |bench| {
                    (search.run)(bench, &settings)
                })?,
            };
            self.found_rates.insert((setup, search.load), settings.rate);
        }
        for round in 0..rounds {
            settings.phase = (round as f64 + 0.5) / rounds as f64;
            for &product in products.iter().cycle().skip(round).take(products.len()) {
                let figures = self.turn(product, setup, section, |bench| {
                    let figures = (workload.run)(bench, &settings);
                    if product == Product::Kafka
                        && bench.warmed.is_empty()
                        && !workload.is_fair_when_cold
                    {
                        bench.warmth = Warmth::Rising;
                    }
                    figures
                })?;
                section.add(product, figures);
            }
        }
        if matches!(setup, Setup::OwnCluster | Setup::SlowDiskCluster) {
            self.shared.clear();
        }
        Ok(())
    }

    /// A failure costs this product's brokers, not the other's warm ones.
    fn turn<T>(
        &mut self,
        product: Product,
        setup: Setup,
        section: &mut Section,
        work: impl FnOnce(&mut Bench) -> Result<T>,
    ) -> Result<T> {
        let mut bench = match self.shared.remove(&product) {
            Some(kept) => kept,
            None => Bench::start(product, setup)?,
        };
        bench.resume()?;
        // The harness of the tests panics when a cluster does not get where it should.
        let result = catch_unwind(AssertUnwindSafe(|| work(&mut bench)));
        let result = result.unwrap_or_else(|_| Err(anyhow!("a panic")));
        let named = |text| format!("{product}: {text}");
        section.notes.extend(bench.notes.drain(..).map(named));
        section.doubts.extend(bench.doubts.drain(..).map(named));
        section.warmth = section.warmth.max(std::mem::take(&mut bench.warmth));
        let outcome = result
            .inspect_err(|_| eprintln!("{}", bench.ends_of_logs()))
            .context(product)?;
        if !setup.is_for_one_round() {
            bench.pause()?;
            self.shared.insert(product, bench);
        }
        Ok(outcome)
    }
}
