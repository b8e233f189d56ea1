//! The programs that take turns under a load.

use std::fmt;

use clap::ValueEnum;
use compat_tests::broker::BrokerKind;
use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, ValueEnum)]
pub(crate) enum Product {
    Highwater,
    Kafka,
    /// A minimal server that only moves the same bytes.
    Floor,
}

impl Product {
    /// `None` for the floor, which is no broker.
    pub(crate) fn broker_kind(self) -> Option<BrokerKind> {
        match self {
            Self::Highwater => Some(BrokerKind::Highwater),
            Self::Kafka => Some(BrokerKind::ApacheKafka),
            Self::Floor => None,
        }
    }
}

impl fmt::Display for Product {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.broker_kind() {
            Some(kind) => kind.fmt(f),
            None => f.write_str("floor"),
        }
    }
}

/// How a product's warm-up has ended.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Warmth {
    /// Also where no warm-up is needed.
    #[default]
    Steady,
    /// It was still getting faster, so a ratio to it would flatter Highwater.
    Rising,
}
