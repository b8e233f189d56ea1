//! Name lookups that outlive the attempt to connect that began them.
//!
//! A lookup can take longer than the timeout of a request: glibc caches nothing and waits 5 s for a name server that is
//! down. So it runs on its own thread, one at a time for each host, and its result is kept for the next attempt. Every
//! attempt still asks again, so a changed address is used at once where lookups are fast.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use highwater_host::net::{self, ResolverId};
use highwater_host::{clock, task};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

/// How long a lookup may run before the previous result is used in its place.
const FRESH_RESULT_WAIT: Duration = Duration::from_millis(50);
/// How long a result is recent; the JVM caches addresses as long by default.
const RECENT: Duration = Duration::from_secs(30);
/// A lookup that takes longer is logged.
const SLOW_LOOKUP: Duration = Duration::from_secs(1);
/// So many names are remembered. A broker that is replaced may come with a new one each time.
const MAX_HOSTS: usize = 1024;

/// Shared by the process, since clients are often dropped after one failed attempt.
static HOSTS: LazyLock<Mutex<HashMap<(ResolverId, String), CachedHost>>> =
    LazyLock::new(Mutex::default);

/// Which earlier result may be used in place of a new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fallback {
    /// That of the previous lookup, if it is recent: an older address may belong to another node by now.
    Recent,
    /// The last addresses found, also when lookups fail. For protocols that check which node answers.
    LastKnown,
}

/// The addresses of `host`, with `port`. Dropping the future does not cancel the lookup.
///
/// # Errors
/// When the lookup fails and `fallback` allows no earlier result.
pub async fn resolve(host: &str, port: u16, fallback: Fallback) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let mut addresses = look_up(host).addresses(fallback).await?;
    for address in &mut addresses {
        address.set_port(port);
    }
    Ok(addresses)
}

/// Starts a lookup in the background, for a host that will be needed in a hurry.
pub fn prefetch(host: &str) {
    if host.parse::<IpAddr>().is_err() {
        look_up(host);
    }
}

fn look_up(name: &str) -> CachedHost {
    let host = entry(&mut HOSTS.lock(), name);
    host.refresh(name, |name| net::resolve(name, 0));
    host
}

/// What is known of `name`. Beyond [`MAX_HOSTS`], a new name replaces the one that was found longest ago.
fn entry(hosts: &mut HashMap<(ResolverId, String), CachedHost>, name: &str) -> CachedHost {
    let key = (ResolverId::current(), name.to_owned());
    let own = || hosts.iter().filter(|(other, _)| other.0 == key.0);
    if !hosts.contains_key(&key)
        && own().count() >= MAX_HOSTS
        && let Some((oldest, _)) =
            own().min_by_key(|(_, host)| host.0.borrow().found.as_ref().map(|it| it.1))
    {
        let oldest = (ResolverId::current(), oldest.1.clone());
        hosts.remove(&oldest);
    }
    hosts.entry(key).or_default().clone()
}

/// What the lookups of one host have found.
#[derive(Default)]
struct Lookups {
    running_since: Option<Instant>,
    /// The result of the last successful lookup, and when it came.
    found: Option<(Vec<SocketAddr>, Instant)>,
    /// Set if the last lookup failed.
    error: Option<Arc<io::Error>>,
    was_slow: bool,
}

impl Lookups {
    fn usable(&self, fallback: Fallback, now: Instant) -> Option<&[SocketAddr]> {
        let (addresses, at) = self.found.as_ref()?;
        let is_recent = self.error.is_none() && now.duration_since(*at) < RECENT;
        (is_recent || fallback == Fallback::LastKnown).then_some(addresses.as_slice())
    }
}

#[derive(Clone, Default)]
struct CachedHost(watch::Sender<Lookups>);

impl CachedHost {
    /// Runs `lookup` unless one is running.
    fn refresh(
        &self,
        name: &str,
        lookup: impl FnOnce(&str) -> io::Result<Vec<SocketAddr>> + Send + 'static,
    ) {
        let start = clock::now();
        let was_idle = self.0.send_if_modified(|lookups| {
            let was_idle = lookups.running_since.is_none();
            lookups.running_since.get_or_insert(start);
            was_idle
        });
        if !was_idle {
            return;
        }
        let (host, name) = (self.clone(), name.to_owned());
        // Not a blocking task: a runtime that shuts down would wait for it.
        let spawned = task::spawn_thread("resolver", move || {
            let result = lookup(&name);
            let elapsed = start.elapsed();
            let is_slow = elapsed > SLOW_LOOKUP;
            if is_slow && !host.0.borrow().was_slow {
                tracing::warn!(host = name, ?elapsed, "name lookup is slow");
            }
            host.finish(result, is_slow);
        });
        if let Err(error) = spawned {
            self.finish(Err(error), false);
        }
    }

    fn finish(&self, result: io::Result<Vec<SocketAddr>>, was_slow: bool) {
        self.0.send_modify(|lookups| {
            lookups.running_since = None;
            lookups.was_slow = was_slow;
            lookups.error = None;
            match result {
                Ok(addresses) => lookups.found = Some((addresses, clock::now())),
                Err(error) => lookups.error = Some(Arc::new(error)),
            }
        });
    }

    async fn addresses(&self, fallback: Fallback) -> io::Result<Vec<SocketAddr>> {
        let mut updates = self.0.subscribe();
        let now = clock::now();
        let (running_since, previous) = {
            let lookups = updates.borrow_and_update();
            (
                lookups.running_since,
                lookups.usable(fallback, now).map(<[_]>::to_vec),
            )
        };
        match (running_since, previous) {
            (Some(since), Some(previous)) => {
                let wait = FRESH_RESULT_WAIT.saturating_sub(since.elapsed());
                if timeout(wait, updates.changed()).await.is_err() {
                    return Ok(previous);
                }
            }
            (Some(_), None) => updates.changed().await.map_err(io::Error::other)?,
            (None, _) => {}
        }
        let lookups = updates.borrow();
        match (lookups.usable(fallback, now), &lookups.error) {
            (Some(addresses), _) => Ok(addresses.to_vec()),
            (None, Some(error)) => Err(io::Error::new(error.kind(), Arc::clone(error))),
            (None, None) => Err(io::Error::other(
                "the host name does not resolve to any address",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use futures_util::FutureExt as _;

    use super::Fallback::{LastKnown, Recent};
    use super::*;

    fn address(last: u8) -> Vec<SocketAddr> {
        vec![SocketAddr::from(([127, 0, 0, last], 0))]
    }

    /// Starts a lookup that ends when it is sent its result.
    fn slow_lookup(host: &CachedHost) -> mpsc::Sender<Vec<SocketAddr>> {
        let (answer, answered) = mpsc::channel();
        host.refresh("node", move |_| answered.recv().map_err(io::Error::other));
        answer
    }

    #[tokio::test]
    async fn a_lookup_that_outlasts_its_attempt_serves_the_next_ones() {
        let host = CachedHost::default();
        let first = slow_lookup(&host);
        assert!(host.addresses(Recent).now_or_never().is_none());
        assert!(
            slow_lookup(&host).send(address(9)).is_err(),
            "one at a time"
        );
        first.send(address(1)).unwrap();
        assert_eq!(host.addresses(Recent).await.unwrap(), address(1));

        let second = slow_lookup(&host);
        assert_eq!(host.addresses(LastKnown).await.unwrap(), address(1));
        let mut updates = host.0.subscribe();
        second.send(address(2)).unwrap();
        updates.changed().await.unwrap();
        assert_eq!(host.addresses(LastKnown).await.unwrap(), address(2));
    }

    #[tokio::test]
    async fn an_old_or_withdrawn_address_is_only_the_last_known_one() {
        let host = CachedHost::default();
        host.finish(Ok(address(1)), false);
        let later = Instant::now() + RECENT;
        assert!(host.0.borrow().usable(Recent, later).is_none());
        assert!(host.0.borrow().usable(LastKnown, later).is_some());
        host.finish(Err(io::Error::other("unknown name")), false);
        assert_eq!(
            host.addresses(Recent).await.unwrap_err().to_string(),
            "unknown name"
        );
        assert_eq!(host.addresses(LastKnown).await.unwrap(), address(1));
    }

    #[tokio::test]
    async fn names_and_addresses_get_the_port() {
        for host in ["localhost", "127.0.0.1", "::1"] {
            let found = resolve(host, 7, Recent).await.unwrap();
            assert!(
                found[0].ip().is_loopback() && found[0].port() == 7,
                "{host}"
            );
        }
    }

    #[test]
    fn names_that_are_no_longer_found_make_room() {
        let mut hosts = HashMap::new();
        entry(&mut hosts, "alive").finish(Ok(Vec::new()), false);
        for number in 0..MAX_HOSTS + 10 {
            entry(&mut hosts, &format!("gone-{number}"));
        }
        assert_eq!(hosts.len(), MAX_HOSTS);
        assert!(entry(&mut hosts, "alive").0.borrow().found.is_some());
    }
}
