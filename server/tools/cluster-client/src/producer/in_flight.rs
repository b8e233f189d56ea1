//! The requests that a producer has in flight or has yet to send.

use std::collections::BTreeMap;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use highwater_client::ClientError;
use tokio::time::Instant;

use super::batch::{Batch, ProducerId};
use crate::admin::KafkaError;

/// What became of something that was asked.
pub(super) enum Outcome {
    /// Of a Produce request: the error of each partition that has one, or the one of the whole request.
    Produced {
        leader: i32,
        batches: Vec<(i32, Batch)>,
        result: Result<BTreeMap<i32, KafkaError>, KafkaError>,
    },
    /// Of the attempt to connect to a leader.
    Connected {
        leader: i32,
        result: Result<(), ClientError>,
    },
    /// The leader of each partition.
    Leaders(Result<BTreeMap<usize, Option<i32>>, KafkaError>),
    /// Another producer id.
    Id(Result<ProducerId, KafkaError>),
}

pub(super) type InFlight = Pin<Box<dyn Future<Output = Outcome>>>;

/// Something that the cluster has to be asked for, again and again until it is there.
#[derive(Debug, Default)]
pub(super) struct Refresh {
    pub(super) is_needed: bool,
    pub(super) is_in_flight: bool,
    /// The backoff after an attempt that did not help.
    pub(super) not_before: Option<Instant>,
}

impl Refresh {
    pub(super) fn request(&mut self) {
        self.is_needed = true;
    }

    /// Whether to ask now; it is noted that this is done.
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
