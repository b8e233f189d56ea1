//! Keys: idempotent producers and transactions.

use crate::key::ConfigKey;
use crate::value::ConfigType::Int;

pub(super) const KEYS: &[ConfigKey] = &[
    ConfigKey::new("producer.id.expiration.ms", Int, Some("86400000"))
        .at_least(1)
        .cluster_wide()
        .doc("A producer that has written nothing for this long is forgotten."),
    ConfigKey::new(
        "producer.id.expiration.check.interval.ms",
        Int,
        Some("600000"),
    )
    .at_least(1)
    .internal()
    .no_counterpart("they are looked for whenever retention is checked")
    .doc("How often forgotten producers are looked for."),
    ConfigKey::new(
        "transaction.state.log.load.buffer.size",
        Int,
        Some("5242880"),
    )
    .at_least(1)
    .no_counterpart("logs are read through the page cache")
    .doc("Bytes read at a time when `__transaction_state` is loaded."),
];
