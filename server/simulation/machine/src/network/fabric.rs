//! All connections and what is in flight on them, as a state machine.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io::{self, ErrorKind};
use std::net::{IpAddr, SocketAddr};
use std::task::{Poll, Waker};

use fastrand::Rng;

use super::hold::{Frames, Held, Trap};

/// A write blocks when so much is in flight or unread.
const WINDOW_BYTES: usize = 64 * 1024;
/// One of so many writes takes only a part of its bytes.
const WRITES_PER_SHORT_WRITE: u32 = 50;

/// The close of a connection follows a message that was held by less than this.
const LATE_CLOSE_MS: u64 = 600;

/// One end of a connection; the even one has connected. The other end is `id ^ 1`.
pub(super) type EndId = u64;

/// What can be wrong with the way from one machine to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Nothing arrives. What was sent meanwhile is retransmitted afterwards.
    Cut,
    /// Everything is late.
    Slow {
        /// Added to the latency.
        delay_ms: u64,
        /// The bandwidth of each connection.
        bytes_per_ms: u64,
    },
}

/// The connections that one machine opens to a listener, as a firewall tells them apart.
pub type Route = (IpAddr, SocketAddr);

/// What can happen to a single connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConnectionFault {
    /// Both ends get a reset.
    Reset,
    /// It stays open and never delivers again.
    Hang,
}

enum Segment {
    Data(Vec<u8>),
    Fin,
    Reset,
}

struct End {
    local: IpAddr,
    remote: IpAddr,
    /// Of the listener.
    port: u16,
    /// Towards this end, in order, with the times of arrival.
    in_flight: VecDeque<(u64, Segment)>,
    received: VecDeque<u8>,
    /// In flight or received.
    unread_bytes: usize,
    /// Strikes when so many more bytes were written at this end.
    fault: Option<(ConnectionFault, usize)>,
    /// Of the end that connected: the requests that it writes.
    requests: Frames,
    /// So many segments of `in_flight` may still arrive. The others wait for a release.
    held_after: Option<usize>,
    has_fin: bool,
    is_reset: bool,
    is_hung: bool,
    is_closed: bool,
    reader: Option<Waker>,
    /// The other end, waiting for room in this one's window.
    writer: Option<Waker>,
}

impl End {
    fn new(local: IpAddr, remote: IpAddr, port: u16) -> Self {
        Self {
            local,
            remote,
            port,
            in_flight: VecDeque::new(),
            received: VecDeque::new(),
            unread_bytes: 0,
            fault: None,
            requests: Frames::default(),
            held_after: None,
            has_fin: false,
            is_reset: false,
            is_hung: false,
            is_closed: false,
            reader: None,
            writer: None,
        }
    }

    /// The route of the connection, of which this is the end `id`.
    fn route(&self, id: EndId) -> Route {
        match id & 1 {
            0 => (self.local, SocketAddr::new(self.remote, self.port)),
            _ => (self.remote, SocketAddr::new(self.local, self.port)),
        }
    }

    fn take_arrived(&mut self, now_ms: u64) -> Option<Segment> {
        if self.held_after == Some(0) {
            return None;
        }
        let (_, segment) = self.in_flight.pop_front_if(|(at, _)| *at <= now_ms)?;
        self.held_after = self.held_after.map(|left| left - 1);
        Some(segment)
    }
}

#[derive(Default)]
struct Listener {
    backlog: VecDeque<(EndId, SocketAddr)>,
    acceptor: Option<Waker>,
}

pub(super) struct Fabric {
    pub(super) now_ms: u64,
    /// To be woken by the caller, outside of its lock.
    pub(super) woken: Vec<Waker>,
    rng: Rng,
    max_latency_ms: u64,
    /// Kept until both ends are closed.
    ends: BTreeMap<EndId, End>,
    next_end: EndId,
    arrivals: BTreeSet<(u64, EndId)>,
    listeners: BTreeMap<SocketAddr, Listener>,
    /// By source and destination. Faults may overlap.
    link_faults: Vec<((IpAddr, IpAddr), LinkFault)>,
    /// Their connections carry nothing in either direction, and no new ones open.
    blocked: Vec<Route>,
    /// Each with the message that it has caught.
    traps: BTreeMap<u64, (Trap, Option<Held>)>,
    next_trap: u64,
    /// How many requests were written, by sender, listener and API key.
    requests: BTreeMap<(IpAddr, SocketAddr, i16), u64>,
}

impl Fabric {
    pub(super) fn new(rng: Rng, max_latency_ms: u64) -> Self {
        Self {
            now_ms: 0,
            woken: Vec::new(),
            rng,
            max_latency_ms,
            ends: BTreeMap::new(),
            next_end: 0,
            arrivals: BTreeSet::new(),
            listeners: BTreeMap::new(),
            link_faults: Vec::new(),
            blocked: Vec::new(),
            traps: BTreeMap::new(),
            next_trap: 0,
            requests: BTreeMap::new(),
        }
    }

    fn end(&mut self, id: EndId) -> &mut End {
        self.ends.get_mut(&id).expect("one end is open")
    }

    /// Whether a new connection gets no answer.
    pub(super) fn is_closed(&self, route @ (from, to): Route) -> bool {
        self.is_cut(from, to.ip()) || self.is_cut(to.ip(), from) || self.blocked.contains(&route)
    }

    fn is_cut(&self, from: IpAddr, to: IpAddr) -> bool {
        self.link_faults.contains(&((from, to), LinkFault::Cut))
    }

    /// Draws a latency, and returns it with the bytes that pass in a millisecond.
    pub(super) fn link(&mut self, from: IpAddr, to: IpAddr) -> (u64, u64) {
        let (mut latency, mut rate) = (self.rng.u64(1..=self.max_latency_ms), u64::MAX);
        for &(link, fault) in &self.link_faults {
            if let LinkFault::Slow {
                delay_ms,
                bytes_per_ms,
            } = fault
                && link == (from, to)
            {
                latency += delay_ms;
                rate = rate.min(bytes_per_ms);
            }
        }
        (latency, rate)
    }

    pub(super) fn add_link_fault(&mut self, link: (IpAddr, IpAddr), fault: LinkFault) {
        self.link_faults.push((link, fault));
    }

    pub(super) fn remove_link_fault(&mut self, link: (IpAddr, IpAddr), fault: LinkFault) {
        let known = self.link_faults.iter().position(|f| *f == (link, fault));
        self.link_faults.remove(known.expect("it was added"));
        self.retransmit(|_, end| (end.remote, end.local) == link);
    }

    /// Replaces the routes that are blocked.
    pub(super) fn block(&mut self, routes: &[Route]) {
        let before = std::mem::replace(&mut self.blocked, routes.to_vec());
        self.retransmit(|id, end| before.contains(&end.route(id)));
    }

    fn retransmit(&mut self, was_cut: impl Fn(EndId, &End) -> bool) {
        for (&id, end) in &self.ends {
            if was_cut(id, end) && !end.in_flight.is_empty() {
                // Each connection has its own retransmission timer, so old requests may arrive after new ones.
                self.arrivals
                    .insert((self.now_ms + self.rng.u64(1..800), id));
            }
        }
    }

    /// Has `fault` strike about half of the connections of `machine` at some byte to come. Returns how many.
    pub(super) fn doom_connections(&mut self, machine: IpAddr, fault: ConnectionFault) -> usize {
        let mut doomed = 0;
        for end in self.ends.values_mut() {
            if (end.local == machine || end.remote == machine) && self.rng.u8(..4) == 0 {
                end.fault = Some((fault, self.rng.usize(..300)));
                doomed += 1;
            }
        }
        doomed
    }

    pub(super) fn spare_connections(&mut self) {
        self.ends.values_mut().for_each(|end| end.fault = None);
    }

    pub(super) fn set_trap(&mut self, trap: Trap) -> u64 {
        self.next_trap += 1;
        self.traps.insert(self.next_trap, (trap, None));
        self.next_trap
    }

    pub(super) fn caught_by(&self, trap: u64) -> Option<Held> {
        self.traps.get(&trap)?.1
    }

    /// Removes a trap, and lets what it holds go on.
    pub(super) fn release(&mut self, trap: u64) {
        let Some((_, Some(held))) = self.traps.remove(&trap) else {
            return;
        };
        // A server may drop a request if it finds the connection closed behind it.
        let (now_ms, close_ms) = (self.now_ms, self.now_ms + self.rng.u64(..LATE_CLOSE_MS));
        if let Some(end) = self.ends.get_mut(&held.end) {
            end.held_after = None;
            for (at, segment) in &mut end.in_flight {
                let is_data = matches!(segment, Segment::Data(_));
                *at = (*at).max(if is_data { now_ms } else { close_ms });
                self.arrivals.insert((*at, held.end));
            }
        }
    }

    pub(super) fn requests(&self, from: IpAddr, to: SocketAddr, api_key: i16) -> u64 {
        self.requests
            .get(&(from, to, api_key))
            .copied()
            .unwrap_or(0)
    }

    /// Counts the request that `bytes` begin. Holds back `bytes` and all after them, if a trap waits for the message that
    /// they belong to.
    fn spring_trap(&mut self, id: EndId, bytes: &[u8]) {
        let is_answer = id & 1 == 1;
        let requests = &mut self.end(id & !1).requests;
        let api_key = if is_answer {
            requests.last_api_key()
        } else {
            requests.on_written(bytes)
        };
        let to = self.ends.get_mut(&(id ^ 1)).expect("one end is open");
        if let Some(api_key) = api_key.filter(|_| !is_answer) {
            let key = (to.remote, SocketAddr::new(to.local, to.port), api_key);
            *self.requests.entry(key).or_default() += 1;
        }
        let Some(api_key) = api_key.filter(|_| to.held_after.is_none()) else {
            return;
        };
        let message = Held {
            from: to.remote,
            to: to.local,
            end: id ^ 1,
        };
        let mut open = self.traps.values_mut().filter(|(_, held)| held.is_none());
        if let Some((_, held)) =
            open.find(|(trap, _)| trap.fits(api_key, to.port, is_answer, message))
        {
            *held = Some(message);
            to.held_after = Some(to.in_flight.len());
        }
    }

    pub(super) fn listen(&mut self, address: SocketAddr) -> io::Result<()> {
        if self.listeners.contains_key(&address) {
            return Err(ErrorKind::AddrInUse.into());
        }
        self.listeners.insert(address, Listener::default());
        Ok(())
    }

    pub(super) fn close_listener(&mut self, address: SocketAddr) {
        for (id, _) in self.listeners.remove(&address).unwrap_or_default().backlog {
            self.close_with(id, Some(Segment::Reset));
        }
    }

    pub(super) fn accept(
        &mut self,
        address: SocketAddr,
        waker: &Waker,
    ) -> Poll<(EndId, SocketAddr)> {
        let listener = self.listeners.get_mut(&address).expect("it listens");
        listener.acceptor = Some(waker.clone());
        listener
            .backlog
            .pop_front()
            .map_or(Poll::Pending, Poll::Ready)
    }

    pub(super) fn connect(&mut self, from: IpAddr, to: SocketAddr) -> io::Result<EndId> {
        let listener = self
            .listeners
            .get_mut(&to)
            .ok_or(ErrorKind::ConnectionRefused)?;
        let id = self.next_end;
        self.next_end += 2;
        self.ends.insert(id, End::new(from, to.ip(), to.port()));
        self.ends.insert(id ^ 1, End::new(to.ip(), from, to.port()));
        let source = SocketAddr::new(from, 0x8000 | (id / 2) as u16);
        listener.backlog.push_back((id ^ 1, source));
        self.woken.extend(listener.acceptor.take());
        Ok(id)
    }

    /// At most `limit` bytes; none at the end of the stream.
    pub(super) fn read(
        &mut self,
        id: EndId,
        limit: usize,
        waker: &Waker,
    ) -> Poll<io::Result<Vec<u8>>> {
        let end = self.end(id);
        if end.received.is_empty() && !end.has_fin {
            if end.is_reset {
                return Poll::Ready(Err(ErrorKind::ConnectionReset.into()));
            }
            end.reader = Some(waker.clone());
            return Poll::Pending;
        }
        let rest = end.received.split_off(limit.min(end.received.len()));
        let bytes = Vec::from(std::mem::replace(&mut end.received, rest));
        end.unread_bytes -= bytes.len();
        let writer = end.writer.take();
        self.woken.extend(writer);
        Poll::Ready(Ok(bytes))
    }

    pub(super) fn write(
        &mut self,
        id: EndId,
        mut bytes: Vec<u8>,
        waker: &Waker,
    ) -> Poll<io::Result<usize>> {
        if self.end(id).is_reset {
            return Poll::Ready(Err(ErrorKind::BrokenPipe.into()));
        }
        let peer = self.end(id ^ 1);
        if peer.unread_bytes == WINDOW_BYTES {
            peer.writer = Some(waker.clone());
            return Poll::Pending;
        }
        bytes.truncate(WINDOW_BYTES - peer.unread_bytes);
        if bytes.len() > 1 && self.rng.u32(..WRITES_PER_SHORT_WRITE) == 0 {
            bytes.truncate(self.rng.usize(1..bytes.len()));
        }
        let written = bytes.len();
        self.end(id ^ 1).unread_bytes += written;
        let fault = &mut self.end(id).fault;
        let striking = fault.take_if(|(_, left)| *left <= written);
        if let Some((_, left)) = fault {
            *left -= written;
        }
        bytes.truncate(striking.map_or(written, |(_, left)| left));
        self.spring_trap(id, &bytes);
        self.send(id ^ 1, Segment::Data(bytes));
        if let Some((fault, _)) = striking {
            for id in [id, id ^ 1] {
                if fault == ConnectionFault::Reset {
                    self.send(id, Segment::Reset);
                }
                self.end(id).is_hung = true;
            }
        }
        Poll::Ready(Ok(written))
    }

    pub(super) fn shut_down(&mut self, id: EndId) {
        self.send(id ^ 1, Segment::Fin);
    }

    pub(super) fn close(&mut self, id: EndId) {
        let last = if self.end(id).received.is_empty() {
            Segment::Fin
        } else {
            Segment::Reset
        };
        self.close_with(id, Some(last));
    }

    /// Closes the sockets of a machine. If `is_silent`, a peer learns it only when it sends something.
    pub(super) fn close_all(&mut self, machine: IpAddr, is_silent: bool) {
        self.listeners.retain(|address, _| address.ip() != machine);
        let open = self
            .ends
            .iter()
            .filter(|(_, end)| end.local == machine && !end.is_closed);
        for id in open.map(|(&id, _)| id).collect::<Vec<_>>() {
            if is_silent {
                // What is held has left the machine.
                let peer = self.end(id ^ 1);
                if peer.held_after.is_none() {
                    peer.in_flight.clear();
                }
                self.close_with(id, None);
            } else {
                self.close(id);
            }
        }
    }

    fn close_with(&mut self, id: EndId, last: Option<Segment>) {
        self.end(id).is_closed = true;
        if self.end(id ^ 1).is_closed {
            self.ends.remove(&id);
            self.ends.remove(&(id ^ 1));
        } else if let Some(last) = last {
            self.send(id ^ 1, last);
        }
    }

    fn send(&mut self, to: EndId, segment: Segment) {
        let End {
            local,
            remote,
            is_hung: false,
            ..
        } = *self.end(to)
        else {
            return;
        };
        let (latency, bytes_per_ms) = self.link(remote, local);
        let transfer = match &segment {
            Segment::Data(bytes) => bytes.len() as u64 / bytes_per_ms,
            Segment::Fin | Segment::Reset => 0,
        };
        let earliest = self.now_ms + latency;
        let in_flight = &mut self.end(to).in_flight;
        let arrival = earliest.max(in_flight.back().map_or(0, |(at, _)| *at)) + transfer;
        in_flight.push_back((arrival, segment));
        self.arrivals.insert((arrival, to));
    }

    pub(super) fn next_arrival_ms(&self) -> Option<u64> {
        self.arrivals.first().map(|(at, _)| *at)
    }

    /// Delivers what is due.
    pub(super) fn deliver(&mut self) {
        while let Some(&(at, id)) = self.arrivals.first()
            && at <= self.now_ms
        {
            self.arrivals.pop_first();
            let is_open = |end: &End| {
                !self.is_cut(end.remote, end.local) && !self.blocked.contains(&end.route(id))
            };
            if self.ends.get(&id).is_some_and(is_open) {
                while let Some(segment) = self.end(id).take_arrived(at) {
                    self.receive(id, segment);
                }
            }
        }
    }

    fn receive(&mut self, id: EndId, segment: Segment) {
        let end = self.end(id);
        let reader = end.reader.take();
        match segment {
            Segment::Data(_) if end.is_closed => self.send(id ^ 1, Segment::Reset),
            Segment::Data(bytes) => end.received.extend(&bytes),
            Segment::Fin => end.has_fin = true,
            Segment::Reset => {
                end.is_reset = true;
                let writer = self.end(id ^ 1).writer.take();
                self.woken.extend(writer);
            }
        }
        self.woken.extend(reader);
    }
}
