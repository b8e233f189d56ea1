//! The log filter of the start, under the levels that clients have set since.

use std::sync::Arc;

use highwater_broker::loggers::SharedLevels;
use highwater_config::log_levels::LogLevels;
use parking_lot::RwLock;
use tracing::level_filters::LevelFilter;
use tracing::subscriber::Interest;
use tracing::{Metadata, Subscriber, span};
use tracing_subscriber::EnvFilter;
use tracing_subscriber::layer::{Context, Layer};

/// The loggers that there are before anything is logged. A module joins them when it first has a line to log.
const LOGGERS: &[&str] = &[
    "highwater_assembly",
    "highwater_broker",
    "highwater_broker::broker::state_change",
    "highwater_cluster_client",
    "highwater_config",
    "highwater_console",
    "highwater_controller",
    "highwater_coordinator",
    "highwater_groups",
    "highwater_host",
    "highwater_network",
    "highwater_peer",
    "highwater_records",
    "highwater_registry",
    "highwater_replication",
    "highwater_security",
    "highwater_storage",
    "highwater_web",
    "highwater_wire",
    "kafka.authorizer.logger",
    "openraft",
];

/// Decides once for each callsite, as [`EnvFilter`] does, so a line that is turned off costs no more than with that
/// filter alone.
pub(super) struct LogFilter {
    at_start: EnvFilter,
    pub(super) levels: SharedLevels,
}

impl LogFilter {
    pub(super) fn new(at_start: EnvFilter) -> Self {
        let mut levels = LogLevels::new(&at_start.to_string());
        LOGGERS.iter().for_each(|name| levels.add(name));
        let levels = Arc::new(RwLock::new(levels));
        LogFilter { at_start, levels }
    }

    /// Whether a line is logged, if a client's level decides that.
    fn is_enabled(&self, line: &Metadata<'_>) -> Option<bool> {
        let level = self.levels.read().changed_level(line.target())?;
        Some(*line.level() <= level)
    }
}

impl<S: Subscriber> Layer<S> for LogFilter {
    fn register_callsite(&self, line: &'static Metadata<'static>) -> Interest {
        self.levels.write().add(line.target());
        match self.is_enabled(line) {
            Some(true) => Interest::always(),
            Some(false) => Interest::never(),
            None => Layer::<S>::register_callsite(&self.at_start, line),
        }
    }

    fn enabled(&self, line: &Metadata<'_>, context: Context<'_, S>) -> bool {
        (self.is_enabled(line)).unwrap_or_else(|| self.at_start.enabled(line, context))
    }

    fn max_level_hint(&self) -> Option<LevelFilter> {
        let at_start = self.at_start.max_level_hint()?;
        Some(at_start.max(self.levels.read().max_level()))
    }

    fn on_new_span(&self, values: &span::Attributes<'_>, id: &span::Id, context: Context<'_, S>) {
        self.at_start.on_new_span(values, id, context);
    }

    fn on_record(&self, id: &span::Id, values: &span::Record<'_>, context: Context<'_, S>) {
        self.at_start.on_record(id, values, context);
    }

    fn on_enter(&self, id: &span::Id, context: Context<'_, S>) {
        self.at_start.on_enter(id, context);
    }

    fn on_exit(&self, id: &span::Id, context: Context<'_, S>) {
        self.at_start.on_exit(id, context);
    }

    fn on_close(&self, id: span::Id, context: Context<'_, S>) {
        self.at_start.on_close(id, context);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_crate_of_a_node_that_logs_is_a_logger() {
        let lock = concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.lock");
        let lock = std::fs::read_to_string(lock).expect("the workspace's lock file");
        let logging = lock
            .split("[[package]]\nname = \"")
            .filter(|package| package.starts_with("highwater-") && package.contains("\"tracing\""))
            .filter_map(|package| Some(package.split_once('"')?.0.replace('-', "_")))
            .filter(|name| name != "highwater_test_cluster" && name != "highwater_playground");
        let listed = LOGGERS
            .iter()
            .filter(|name| name.starts_with("highwater_") && !name.contains("::"));
        assert_eq!(Vec::from_iter(logging), Vec::from_iter(listed.copied()));
    }
}
