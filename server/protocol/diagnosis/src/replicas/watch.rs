//! Remembers since when replicas are out of sync and brokers away, which the metadata does not say.

use std::collections::{BTreeMap, VecDeque};
use std::mem::take;

use super::{EarlierLag, STALL_MS};

/// The topic id, the partition and the broker.
pub type ReplicaKey = (u128, i32, i32);

/// A replica that is out of sync now.
#[derive(Debug, Clone, Copy)]
pub struct Absent {
    pub key: ReplicaKey,
    /// The leader epoch, if this broker leads and the replica's broker is active. Only then is its lag followed.
    pub led_in: Option<i32>,
    /// `None` if it has not fetched.
    pub lag: Option<i64>,
}

/// Its size follows the replicas that are out of sync. Times are of a monotonic clock.
#[derive(Debug, Default)]
pub struct Watch {
    absences: BTreeMap<ReplicaKey, Absence>,
    away_since_ms: BTreeMap<i32, i64>,
}

#[derive(Debug)]
struct Absence {
    since_ms: i64,
    led_in: Option<i32>,
    /// With their times, oldest first. At most one is older than [`STALL_MS`].
    lags: VecDeque<(i64, Option<i64>)>,
}

fn age_ms(at_ms: i64, now_ms: i64) -> u64 {
    u64::try_from(now_ms - at_ms).unwrap_or(0)
}

impl Watch {
    /// Takes all replicas that are `absent`, and all brokers that are `away`.
    pub fn sample(&mut self, absent: &[Absent], away: impl Iterator<Item = i32>, now_ms: i64) {
        let since_ms = |id| self.away_since_ms.get(&id).copied().unwrap_or(now_ms);
        self.away_since_ms = away.map(|id| (id, since_ms(id))).collect();
        let mut before = take(&mut self.absences);
        for replica in absent {
            let mut absence = before.remove(&replica.key).unwrap_or(Absence {
                since_ms: now_ms,
                led_in: None,
                lags: VecDeque::new(),
            });
            if absence.led_in != replica.led_in {
                (absence.led_in, absence.lags) = (replica.led_in, VecDeque::new());
            }
            if replica.led_in.is_some() {
                absence.lags.push_back((now_ms, replica.lag));
            }
            while (absence.lags.get(1)).is_some_and(|(at_ms, _)| age_ms(*at_ms, now_ms) >= STALL_MS)
            {
                absence.lags.pop_front();
            }
            self.absences.insert(replica.key, absence);
        }
    }

    pub fn away_ms(&self, broker: i32, now_ms: i64) -> u64 {
        (self.away_since_ms.get(&broker)).map_or(0, |since_ms| age_ms(*since_ms, now_ms))
    }

    pub fn absent_ms(&self, key: &ReplicaKey, now_ms: i64) -> u64 {
        (self.absences.get(key)).map_or(0, |absence| age_ms(absence.since_ms, now_ms))
    }

    /// `None` unless the lag has been followed in this leader `epoch`.
    pub fn earlier_lag(&self, key: &ReplicaKey, epoch: i32, now_ms: i64) -> Option<EarlierLag> {
        let absence = (self.absences.get(key)).filter(|absence| absence.led_in == Some(epoch))?;
        let (at_ms, records) = *absence.lags.front()?;
        Some(EarlierLag {
            records,
            age_ms: age_ms(at_ms, now_ms),
            lately: absence.lags.iter().nth_back(1).and_then(|(_, lag)| *lag),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: ReplicaKey = (7, 0, 3);

    fn sample(watch: &mut Watch, seconds: i64, led_in: Option<i32>) {
        let absent = Absent {
            key: KEY,
            led_in,
            lag: Some(seconds),
        };
        let away = led_in.is_none().then_some(3);
        watch.sample(&[absent], away.into_iter(), seconds * 1000);
    }

    #[test]
    fn a_lag_is_compared_with_that_of_half_a_minute_ago() {
        let mut watch = Watch::default();
        (0..=20).for_each(|step| sample(&mut watch, step * 5, Some(1)));
        let earlier = watch.earlier_lag(&KEY, 1, 102_000).unwrap();
        assert_eq!((earlier.records, earlier.age_ms), (Some(70), 32_000));
        assert_eq!(earlier.lately, Some(95));
        assert_eq!(watch.earlier_lag(&KEY, 2, 102_000), None);
        assert_eq!(watch.absent_ms(&KEY, 102_000), 102_000);
    }

    #[test]
    fn the_time_for_which_a_broker_was_away_is_no_stall() {
        let mut watch = Watch::default();
        sample(&mut watch, 0, Some(1));
        (1..=12).for_each(|step| sample(&mut watch, step * 5, None));
        assert_eq!(watch.away_ms(3, 60_000), 55_000);
        sample(&mut watch, 65, Some(1));
        assert_eq!(watch.earlier_lag(&KEY, 1, 66_000).unwrap().age_ms, 1000);
        assert_eq!(
            (watch.away_ms(3, 66_000), watch.absent_ms(&KEY, 66_000)),
            (0, 66_000)
        );

        watch.sample(&[], std::iter::empty(), 70_000);
        assert_eq!(watch.absent_ms(&KEY, 70_000), 0);
    }
}
