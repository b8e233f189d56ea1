//! How many connections may be opened a second: in all, on a listener, and from an address.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use highwater_config::settings::NetworkConfig;
use highwater_security::quotas::{Rate, Window};

use crate::listener::Listener;
use crate::loopbacks::Loopbacks;

/// Idle addresses are swept out only when at least so many are remembered.
const MIN_ADDRESSES_TO_SWEEP: usize = 1024;

/// The quota `connection_creation_rate`.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct AddressRates {
    /// Of each address that has none of its own.
    pub default: Option<f64>,
    /// The rates of addresses that have a quota of their own.
    pub by_address: BTreeMap<IpAddr, f64>,
}

/// What the rates demand for a new connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Pace {
    /// It is served after this pause, in which the listener accepts no other.
    Serve(Duration),
    /// It is left unserved for so long and then closed.
    Refuse(Duration),
}

#[derive(Debug, Default)]
pub(crate) struct ConnectionRates {
    pub(crate) limits: AddressRates,
    loopbacks: Loopbacks,
    all: Rate,
    by_listener: BTreeMap<String, Rate>,
    by_address: BTreeMap<IpAddr, Rate>,
    addresses_after_sweep: usize,
}

/// Counts a connection; the wait is at most one sample, as in Kafka.
fn count(rate: &mut Rate, limit: f64, window: Window, now_ms: u64) -> Duration {
    rate.record(1.0, window, now_ms);
    let throttle_ms = u64::from(rate.throttle_ms(limit, window, now_ms));
    Duration::from_millis(throttle_ms.min(window.sample_ms))
}

impl ConnectionRates {
    pub(crate) fn new(loopbacks: Loopbacks) -> Self {
        Self {
            loopbacks,
            ..Self::default()
        }
    }

    pub(crate) fn on_connection(
        &mut self,
        listener: &Listener,
        ip: IpAddr,
        config: &NetworkConfig,
        now_ms: u64,
    ) -> Pace {
        let window = config.quota_window;
        let ip = self.loopbacks.counted_as(ip);
        let own_limit = |ip| self.limits.by_address.get(&ip).copied();
        let limit = self
            .loopbacks
            .hosts(ip)
            .filter_map(own_limit)
            .reduce(f64::min);
        if let Some(limit) = limit.or(self.limits.default) {
            self.sweep(window, now_ms);
            let rate = self.by_address.entry(ip).or_default();
            let wait = count(rate, limit, window, now_ms);
            if !wait.is_zero() {
                rate.record(-1.0, window, now_ms);
                return Pace::Refuse(wait);
            }
        }
        let mut pause = Duration::ZERO;
        let limits = config.listener_limits.get(&listener.name);
        if let Some(limit) = limits.and_then(|limits| limits.max_connection_creation_rate) {
            let rate = self.by_listener.entry(listener.name.clone()).or_default();
            pause = count(rate, limit as f64, window, now_ms);
        }
        if let Some(limit) = config.max_connection_creation_rate
            && !listener.is_protected(config)
        {
            pause = pause.max(count(&mut self.all, limit as f64, window, now_ms));
        }
        Pace::Serve(pause)
    }

    fn sweep(&mut self, window: Window, now_ms: u64) {
        if self.by_address.len() >= MIN_ADDRESSES_TO_SWEEP.max(2 * self.addresses_after_sweep) {
            self.by_address
                .retain(|_, rate| !rate.is_spent(window, now_ms));
            self.addresses_after_sweep = self.by_address.len();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ListenerKind;

    const AT_ONCE: Pace = Pace::Serve(Duration::ZERO);
    const SECOND: Duration = Duration::from_secs(1);

    fn listener(name: &str) -> Listener {
        Listener {
            name: name.to_owned(),
            kind: ListenerKind::Broker,
            local_address: ([127, 0, 0, 1], 1).into(),
            advertised_host: "localhost".into(),
            advertised_port: 1,
        }
    }

    #[test]
    fn an_address_above_its_rate_is_refused_and_others_are_not() {
        let (mut rates, config) = (ConnectionRates::default(), NetworkConfig::default());
        rates.limits.default = Some(1.0);
        let mut connect =
            |ip: [u8; 4], now_ms| rates.on_connection(&listener("A"), ip.into(), &config, now_ms);
        for _ in 0..10 {
            assert_eq!(connect([10, 0, 0, 1], 0), AT_ONCE);
        }
        assert_eq!(connect([10, 0, 0, 1], 0), Pace::Refuse(SECOND));
        assert_eq!(connect([10, 0, 0, 2], 0), AT_ONCE);
        assert_eq!(connect([10, 0, 0, 1], 11_000), AT_ONCE);
    }

    #[test]
    fn loopbacks_that_are_one_host_share_the_rate_of_either() {
        let (mut rates, config) = (
            ConnectionRates::new(Loopbacks::OneHost),
            NetworkConfig::default(),
        );
        let [v4, v6] = ["127.0.0.1", "::1"].map(|ip| ip.parse::<IpAddr>().unwrap());
        rates.limits.by_address.insert(v6, 1.0);
        let mut connect = |ip| rates.on_connection(&listener("A"), ip, &config, 0);
        for ip in [v4, v6].repeat(5) {
            assert_eq!(connect(ip), AT_ONCE);
        }
        assert_eq!(connect(v4), Pace::Refuse(SECOND));
        assert_eq!(connect([127, 0, 0, 2].into()), AT_ONCE);
    }

    #[test]
    fn the_rate_of_all_pauses_every_listener_but_that_of_the_brokers() {
        let config = NetworkConfig {
            max_connection_creation_rate: Some(1),
            protected_listener: Some("B".to_owned()),
            ..NetworkConfig::default()
        };
        let mut rates = ConnectionRates::default();
        let mut connect =
            |name| rates.on_connection(&listener(name), [10, 0, 0, 1].into(), &config, 0);
        for _ in 0..10 {
            assert_eq!(connect("A"), AT_ONCE);
        }
        assert_eq!(connect("A"), Pace::Serve(SECOND));
        assert_eq!(connect("B"), AT_ONCE);
    }
}
