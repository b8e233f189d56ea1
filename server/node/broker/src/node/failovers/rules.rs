//! Which Metadata requests wait for a failover, and which are told of a broker that has just been fenced.

use std::time::Duration;

use highwater_network::History;
use tokio::time::Instant;

/// The time from a broker's death to its fencing, if a new controller has to be elected first.
const FENCING: Duration = Duration::from_secs(2);
/// The time after a leader's loss in which requests wait: enough for its fencing by a controller that is active, and
/// far less than the timeout of a health check.
const HOLD: Duration = Duration::from_millis(150);
/// A client without a leader asks within this time: librdkafka's tick of a second, and a long round trip.
const NEXT_TICK: Duration = Duration::from_millis(1800);
/// A shorter silence after the handshake may come from the client's scheduler.
const MIN_SILENCE: Duration = Duration::from_millis(20);
/// After this time, [`Asker::keeps_broker`] is false for everybody.
pub(super) const REMEMBERED: Duration = NEXT_TICK.saturating_mul(2);

/// A librdkafka client that asks for topics by name or id.
#[derive(Debug, Clone, Copy)]
pub(super) struct Asker {
    pub(super) history: History,
    /// By default only consumers forbid the creation of topics. Producers, admin clients and `kcat -L` allow it.
    pub(super) is_consumer: bool,
}

impl Asker {
    /// Until when the request waits for the successor of a leader that stopped answering at `lost_at`.
    pub(super) fn waits_until(&self, lost_at: Instant, now: Instant) -> Option<Instant> {
        let is_affected = self.history.ready_at <= lost_at || self.has_reconnected(lost_at);
        let until = lost_at + HOLD;
        (is_affected && until > now).then_some(until)
    }

    /// Whether the response still lists a former leader that was fenced at `fenced_at`.
    ///
    /// A producer counts only where it has written. Elsewhere it sends exactly what an admin client sends to list a topic.
    pub(super) fn keeps_broker(&self, fenced_at: Instant, now: Instant) -> bool {
        let history = &self.history;
        let is_reading =
            self.is_consumer && (history.has_arrived || history.has_sought_coordinator);
        let was_at_work = history.ready_at <= fenced_at && (history.has_written || is_reading);
        now <= fenced_at.max(history.ready_at) + NEXT_TICK
            && (was_at_work || self.is_consumer && self.has_reconnected(fenced_at))
    }

    /// Whether the connection replaces one that broke at about `failed_at`. librdkafka then says nothing until its next
    /// tick. A new client is silent for just one round trip, and takes longer than that to connect, at any distance.
    fn has_reconnected(&self, failed_at: Instant) -> bool {
        let History {
            ready_at, silence, ..
        } = self.history;
        let connecting = ready_at.saturating_duration_since(failed_at);
        ready_at + FENCING >= failed_at && silence > connecting.max(MIN_SILENCE)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::LazyLock;

    use super::*;

    /// The time of the failure, in the milliseconds of [`at`].
    const FAILED: u64 = 60_000;

    fn at(ms: u64) -> Instant {
        static START: LazyLock<Instant> = LazyLock::new(Instant::now);
        *START + Duration::from_millis(ms)
    }

    fn consumer(ready_ms: u64, silence_ms: u64) -> Asker {
        let history = History {
            ready_at: at(ready_ms),
            silence: Duration::from_millis(silence_ms),
            has_arrived: false,
            has_written: false,
            has_sought_coordinator: false,
        };
        Asker {
            history,
            is_consumer: true,
        }
    }

    fn keeps_at_first_request(asker: Asker) -> bool {
        asker.keeps_broker(at(FAILED), asker.history.ready_at + asker.history.silence)
    }

    #[test]
    fn a_consumer_that_reconnects_is_told_from_a_new_one_at_any_distance() {
        for round_trip in [0, 1, 30, 150, 400] {
            let ready = FAILED + 2 * round_trip;
            for until_tick in [450, 1000] {
                assert!(keeps_at_first_request(consumer(
                    ready,
                    round_trip + until_tick
                )));
            }
            let new = consumer(FAILED + round_trip * 3 / 2, round_trip + 5);
            assert!(!keeps_at_first_request(new), "{round_trip}");
        }
    }

    #[test]
    fn an_idle_connection_is_not_taken_for_a_reconnection() {
        assert!(keeps_at_first_request(consumer(FAILED - 1000, 1100)));
        assert!(!keeps_at_first_request(consumer(0, FAILED + 100)));
        assert!(!keeps_at_first_request(consumer(FAILED, 2000)));
    }

    #[test]
    fn an_admin_client_is_never_told_of_a_fenced_broker() {
        for mut admin in [consumer(0, 0), consumer(FAILED, 500)] {
            admin.history.has_arrived = true;
            admin.history.has_sought_coordinator = true;
            assert!(admin.keeps_broker(at(FAILED), at(FAILED + 500)));
            admin.is_consumer = false;
            assert!(!admin.keeps_broker(at(FAILED), at(FAILED + 500)));
        }
    }

    #[test]
    fn a_producer_is_told_until_its_next_tick() {
        let mut producer = consumer(0, 0);
        (producer.is_consumer, producer.history.has_written) = (false, true);
        assert!(producer.keeps_broker(at(FAILED), at(FAILED + 1500)));
        assert!(!producer.keeps_broker(at(FAILED), at(FAILED + 2000)));
    }

    #[test]
    fn a_leader_that_is_not_replaced_delays_requests_only_at_first() {
        let waits = |asker: Asker, ms| asker.waits_until(at(FAILED), at(FAILED + ms));
        let asker = consumer(0, 0);
        assert_eq!(waits(asker, 10), Some(at(FAILED + 150)));
        assert_eq!(waits(asker, 150), None);
        assert_eq!(waits(consumer(FAILED + 10, 1), 11), None);
    }
}
