//! Logs what a configuration has to say about its entries.

use highwater_config::ConfigNotice;

pub(crate) fn log_notice(notice: &ConfigNotice) {
    match notice {
        ConfigNotice::NoCounterpart { .. } => tracing::info!("{notice}"),
        _ => tracing::warn!("{notice}"),
    }
}
