//! Turns the rebalances of a group into the stays of its former members.

use std::collections::BTreeMap;

use highwater_diagnosis::groups::{Rebalance, RebalanceCause};

/// The time from a member's join to its departure.
pub(super) struct Stay<'a> {
    /// `None` if the history does not reach back to it.
    pub(super) arrival: Option<&'a Rebalance>,
    pub(super) departure: &'a Rebalance,
    /// Whether the same process has joined again.
    pub(super) has_returned: bool,
}

impl Stay<'_> {
    pub(super) fn start_age_ms(&self) -> u64 {
        self.arrival.map_or(u64::MAX, |arrival| arrival.age_ms)
    }

    /// How long ago the member was last known to be alive.
    fn end_age_ms(&self) -> u64 {
        let silent_ms = match self.departure.cause {
            RebalanceCause::SessionTimeout => self.departure.session_timeout_ms,
            RebalanceCause::RebalanceTimeout => self.departure.rebalance_timeout_ms,
            _ => 0,
        };
        self.departure.age_ms.saturating_add(silent_ms)
    }

    pub(super) fn length_ms(&self) -> u64 {
        self.start_age_ms().saturating_sub(self.end_age_ms())
    }
}

/// In the order of the departures.
pub(super) fn stays(rebalances: &[Rebalance]) -> Vec<Stay<'_>> {
    let mut stays = Vec::<Stay<'_>>::new();
    let mut latest = BTreeMap::new();
    for each in rebalances {
        if each.cause == RebalanceCause::Returned {
            let is_earlier =
                |stay: &&mut Stay<'_>| !stay.has_returned && stay.departure.client == each.client;
            if let Some(stay) = stays.iter_mut().rfind(is_earlier) {
                stay.has_returned = true;
            }
        }
        if each.cause.is_arrival() {
            latest.insert(each.member, each);
        } else if each.cause.is_departure() {
            let arrival = latest.insert(each.member, each);
            // A static member that has left goes a second time when it is replaced or times out.
            if arrival.is_none_or(|arrival| arrival.cause.is_arrival()) {
                stays.push(Stay {
                    arrival,
                    departure: each,
                    has_returned: false,
                });
            }
        }
    }
    stays
}

/// The longest series of stays of which each began after the one before had ended. A deployment adds only one to it,
/// however many members it replaces, because they all ran at the same time.
pub(super) fn successive<'a>(stays: impl Iterator<Item = &'a Stay<'a>>) -> Vec<&'a Stay<'a>> {
    let stays = Vec::from_iter(stays);
    let mut series = Vec::<&Stay<'_>>::new();
    for stay in &stays {
        if (series.last()).is_none_or(|last| stay.start_age_ms() <= last.end_age_ms()) {
            series.push(stay);
        }
    }
    // In rolling deployments, the last member of a round may begin after the first has been replaced again.
    let running_at = |age_ms| {
        let running = stays
            .iter()
            .filter(|it| it.end_age_ms() < age_ms && age_ms <= it.start_age_ms());
        running.count()
    };
    let at_once = (stays.iter().map(|it| running_at(it.start_age_ms()))).fold(1, usize::max);
    series.split_off(series.len().saturating_sub(stays.len().div_ceil(at_once)))
}
