//! The network as all processes share it, and the thread that delivers.

use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::Waker;
use std::thread::{self, Thread};
use std::time::Duration;

use super::fabric::{ConnectionFault, Fabric, LinkFault, Route};
use super::hold::{Held, Trap};
use crate::scheduler::{now_ms, rng};

struct Shared {
    fabric: Mutex<Fabric>,
    deliverer: OnceLock<Thread>,
}

/// The network between all machines.
#[derive(Clone)]
pub struct Network(Arc<Shared>);

impl Network {
    /// Starts a network with latencies from 1 to `max_latency_ms`. It works as long as the calling process runs.
    pub fn start(max_latency_ms: u64) -> Self {
        let network = Self(Arc::new(Shared {
            fabric: Mutex::new(Fabric::new(rng(), max_latency_ms)),
            deliverer: OnceLock::new(),
        }));
        let shared = network.clone();
        let deliverer = thread::spawn(move || shared.deliver());
        network
            .0
            .deliverer
            .get_or_init(|| deliverer.thread().clone());
        network
    }

    fn deliver(&self) {
        loop {
            let next = self.with(|fabric| {
                fabric.deliver();
                fabric.next_arrival_ms()
            });
            match next {
                Some(at) => {
                    thread::park_timeout(Duration::from_millis(at.saturating_sub(now_ms())))
                }
                None => thread::park(),
            }
        }
    }

    pub(super) fn with<R>(&self, call: impl FnOnce(&mut Fabric) -> R) -> R {
        let mut fabric = self.0.fabric.lock().expect("no panic under the lock");
        fabric.now_ms = now_ms();
        let awaited = fabric.next_arrival_ms().unwrap_or(u64::MAX);
        let result = call(&mut fabric);
        if fabric.next_arrival_ms().is_some_and(|at| at < awaited) {
            self.0.deliverer.wait().unpark();
        }
        let woken = std::mem::take(&mut fabric.woken);
        drop(fabric);
        woken.into_iter().for_each(Waker::wake);
        result
    }

    /// Has `fault` on `links`, each a source and a destination, while `during` runs.
    pub fn with_link_fault(
        &self,
        links: &[(IpAddr, IpAddr)],
        fault: LinkFault,
        during: impl FnOnce(),
    ) {
        for &link in links {
            self.with(|fabric| fabric.add_link_fault(link, fault));
        }
        during();
        for &link in links {
            self.with(|fabric| fabric.remove_link_fault(link, fault));
        }
    }

    /// Drops all packets of the connections on `routes`, and of no others, until the next call.
    pub fn block(&self, routes: &[Route]) {
        self.with(|fabric| fabric.block(routes));
    }

    /// While `during` runs, the first message that fits `trap` is held back, and with it the rest of its direction of
    /// the connection. The argument of `during` tells what has been caught.
    pub fn with_trap<T>(
        &self,
        trap: Trap,
        during: impl FnOnce(&dyn Fn() -> Option<Held>) -> T,
    ) -> T {
        let id = self.with(|fabric| fabric.set_trap(trap));
        let result = during(&|| self.with(|fabric| fabric.caught_by(id)));
        self.with(|fabric| fabric.release(id));
        result
    }

    /// How many requests of one API a machine has sent to a listener. Of several in one write, only the last counts.
    pub fn requests(&self, from: IpAddr, to: SocketAddr, api_key: i16) -> u64 {
        self.with(|fabric| fabric.requests(from, to, api_key))
    }

    /// Has `fault` strike about half of the connections of `machine`, each at some byte to come. Returns how many.
    pub fn doom_connections(&self, machine: IpAddr, fault: ConnectionFault) -> usize {
        self.with(|fabric| fabric.doom_connections(machine, fault))
    }

    /// Takes back the faults of connections that have not struck yet.
    pub fn spare_connections(&self) {
        self.with(Fabric::spare_connections);
    }

    /// Closes the sockets of a dead process, as its kernel does.
    pub fn close_sockets(&self, machine: IpAddr) {
        self.with(|fabric| fabric.close_all(machine, false));
    }

    /// Forgets the sockets of a machine that lost power. A peer learns it only when it sends something.
    pub fn forget_sockets(&self, machine: IpAddr) {
        self.with(|fabric| fabric.close_all(machine, true));
    }
}
