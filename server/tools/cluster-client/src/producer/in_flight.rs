//! The requests that a producer has in flight or has yet to send.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use highwater_wire::client::ClientError;
use tokio::time::Instant;

use super::batch::{Batch, ProducerId};
use crate::admin::KafkaError;

/// The result of a request or a connection attempt.
pub(super) enum Outcome {
    /// The result of a Produce request: the errors of individual partitions, or an error for the whole request.
    Produced {
        leader: i32,
        batches: Vec<(i32, Batch)>,
        result: Result<BTreeMap<i32, KafkaError>, KafkaError>,
    },
    /// The result of connecting to a leader.
    Connected {
        leader: i32,
        result: Result<(), ClientError>,
    },
    /// The result of a metadata refresh: the leader of each partition.
    Leaders(Result<BTreeMap<usize, Option<i32>>, KafkaError>),
    /// The result of requesting a new producer id.
    Id(Result<ProducerId, KafkaError>),
}

pub(super) type InFlight = Pin<Box<dyn Future<Output = Outcome>>>;

/// The state of a request for metadata or for a producer id, which is retried until it succeeds.
#[derive(Debug, Default)]
pub(super) struct Refresh {
    pub(super) is_needed: bool,
    pub(super) is_in_flight: bool,
    /// When the backoff after an unsuccessful attempt ends.
    pub(super) not_before: Option<Instant>,
}

impl Refresh {
    pub(super) fn request(&mut self) {
        self.is_needed = true;
    }

    /// Returns whether the request should be sent now, and if so marks it as in flight.
    pub(super) fn begin(&mut self, now: Instant) -> bool {
        let begins =
            self.is_needed && !self.is_in_flight && self.not_before.is_none_or(|at| now >= at);
        self.is_in_flight |= begins;
        begins
    }

    pub(super) fn on_answer(&mut self, helps: bool, now: Instant, backoff: Duration) {
        self.is_in_flight = false;
        self.is_needed = !helps;
        self.not_before = (!helps).then(|| now + backoff);
    }
}
