//! Who makes room for a new connection at `max.connections` and at `max.connections.before.login`.

use std::cmp::Reverse;
use std::net::IpAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_config::settings::NetworkConfig;
use highwater_host::clock;
use highwater_wire::CloseReason;
use tokio::time::Instant;

use super::{OpenConnections, Shared, StopSignal};
use crate::listener::{Listener, ListenerKind};

/// How long a client may be silent while others wait for what it holds. TCP takes three seconds to overcome four
/// losses in a row.
pub(crate) const MAX_SILENCE: Duration = Duration::from_secs(5);
/// The shorter limit of silence for a client that has sent nothing at all.
const MAX_FIRST_SILENCE: Duration = Duration::from_secs(1);
/// During a flood from one address, the strangers are searched at most so often.
const SEARCH_INTERVAL: Duration = Duration::from_millis(50);
/// Accepted sockets that wait for room, at the least.
const MIN_WAITING: usize = 128;

/// There is no room before a connection ends or logs in, the settings change, or this time comes.
pub(crate) struct NoRoom(pub(crate) Option<Instant>);

impl OpenConnections {
    /// The longest idle connection of the address that has the most, unless closing it would leave that address with
    /// fewer than `ip`.
    fn client_of_largest(
        &self,
        ip: IpAddr,
        config: &NetworkConfig,
        helps: impl Fn(&Listener) -> bool,
    ) -> Option<&Arc<StopSignal>> {
        let count = |ip| self.by_ip.get(&ip).copied().unwrap_or(0);
        let own = count(ip) + 1;
        if self.by_ip.values().all(|other| *other <= own) {
            return None;
        }
        let clients = self.signals.iter().filter(|(_, signal)| {
            let listener = &signal.listener;
            listener.kind == ListenerKind::Broker
                && !listener.is_protected(config)
                && helps(listener)
                && signal.cut.get().is_none()
                && count(signal.ip) > own
        });
        let first = clients.max_by_key(|(id, signal)| {
            (
                count(signal.ip),
                Reverse((signal.active_ms.load(Relaxed), **id)),
            )
        });
        first.map(|(_, signal)| signal)
    }
}

impl Shared {
    pub(crate) fn has_login(&self, listener: &Listener) -> bool {
        self.max_logins(listener, &self.config.load()).is_some()
    }

    /// How many sockets may wait for room at a listener: as many as log in within a few rounds.
    pub(crate) fn max_waiting(&self, listener: &Listener) -> usize {
        let logins = self.max_logins(listener, &self.config.load()).unwrap_or(0);
        (logins.saturating_mul(8).min(self.max_silent / 2)).max(MIN_WAITING)
    }

    /// Cuts off the oldest stranger that is silent and `helps`, or returns when one may be.
    fn displace_silent(
        &self,
        open: &mut OpenConnections,
        (ip, reason): (IpAddr, CloseReason),
        helps: impl Fn(&StopSignal) -> bool,
    ) -> Result<(), NoRoom> {
        let (now, mut earliest) = (clock::now(), None::<Instant>);
        if let Some((asked, until)) = open.last_search
            && (asked, reason) == (ip, CloseReason::TooManyLogins)
            && now < until
        {
            return Err(NoRoom(Some(until)));
        }
        for strangers in open
            .by_listener
            .values_mut()
            .map(|counts| &mut counts.strangers)
        {
            let silent = strangers
                .iter()
                .filter(|(_, each)| helps(each))
                .find(|(_, each)| {
                    let active_ms = each.active_ms.load(Relaxed);
                    let grace = if active_ms == each.opened_ms {
                        MAX_FIRST_SILENCE
                    } else {
                        MAX_SILENCE
                    };
                    let at = self.began + Duration::from_millis(active_ms) + grace;
                    earliest = Some(earliest.map_or(at, |earliest| earliest.min(at)));
                    at <= now
                });
            if let Some((id, silent)) = silent {
                silent.cut_off(reason);
                strangers.remove(silent.ip, id);
                return Ok(());
            }
        }
        open.last_search = earliest.map(|at| (ip, at.min(now + SEARCH_INTERVAL)));
        Err(NoRoom(earliest))
    }

    /// Finds room for a connection from `ip`, at the cost of a silent stranger or of an address that has more. The
    /// connection that gives way ends a moment later. In a `flood`, no connection waits for the logins of others.
    pub(crate) fn make_room(
        &self,
        listener: &Listener,
        ip: IpAddr,
        flood: bool,
    ) -> Result<(), NoRoom> {
        let (config, ip) = (self.config.load(), self.loopbacks.counted_as(ip));
        let max_logins = self.max_logins(listener, &config).filter(|_| !flood);
        let mut open = self.open.lock();
        if let Some(limit) = max_logins {
            let strangers = &open.of(listener).strangers;
            // A quarter of the places stays for other addresses.
            let has_its_share = strangers.size_of(ip) >= limit - limit / 4;
            if has_its_share || strangers.size() >= limit {
                self.displace_silent(&mut open, (ip, CloseReason::TooManyLogins), |other| {
                    other.listener.name == listener.name && (!has_its_share || other.ip == ip)
                })?;
                // Its place among all connections is free as well.
                return Ok(());
            }
        }
        let own = config.listener_limits.get(&listener.name);
        let own = own.and_then(|limits| limits.max_connections);
        let is_at_own = own.is_some_and(|limit| open.of(listener).open >= limit);
        let is_exempt = listener.kind == ListenerKind::Broker && listener.is_protected(&config);
        // A TLS session has buffers that no account knows of.
        let is_plain = listener.kind == ListenerKind::Broker
            && self.security(listener).is_some_and(|it| it.tls.is_none());
        let is_below = open.by_kind[listener.kind as usize]
            < self.memory.connections_allowed(&config, is_plain);
        if !is_at_own && (is_exempt || is_below) {
            return Ok(());
        }
        let helps = |other: &Listener| {
            other.name == listener.name || !is_at_own && other.kind == listener.kind
        };
        let reason = CloseReason::MadeRoom;
        if let Err(NoRoom(until)) =
            self.displace_silent(&mut open, (ip, reason), |other| helps(&other.listener))
        {
            let client = open.client_of_largest(ip, &config, helps);
            // Nothing signals when memory is free again, so the caller tries again after a while.
            let again = (!is_at_own).then(|| clock::now() + MAX_FIRST_SILENCE);
            client
                .ok_or(NoRoom(until.into_iter().chain(again).min()))?
                .cut_off(reason);
        }
        Ok(())
    }
}
