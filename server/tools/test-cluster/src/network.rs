//! The network between the nodes, and between them and their clients. Its links can be cut in each direction, slowed
//! and delayed.
//!
//! Bytes on a cut link are held back, which looks like a network that drops packets: connections stay open, and
//! continue when the link is restored. Bytes still in flight from a killed node are discarded.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::Duration;

use highwater_host::net::Stream;
use highwater_host::task;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, duplex, split};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, sleep, sleep_until};

use crate::plan::node_name;

/// The pseudo node id that represents all clients at one end of a link.
pub const CLIENTS: i32 = 0;
/// The pseudo node id of browsers that connect to a console. Their links are never cut, so that the console stays
/// reachable and can show that the clients' links are cut.
pub(crate) const BROWSERS: i32 = -1;

/// The maximum size of a piece, the unit in which bytes are forwarded.
const PIECE_BYTES: usize = 64 * 1024;
/// How many pieces may be in flight in one direction of a connection before backpressure blocks the sender.
const PIECES_IN_FLIGHT: usize = 64;

/// With a longer link delay than this, requests between nodes may time out on every retry.
const MAX_HARMLESS_DELAY: Duration = Duration::from_millis(500);

/// One direction of a link: the ids of the sender and the receiver.
pub type Direction = (i32, i32);

/// The active faults of all links, by direction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Links {
    /// The directions in which all traffic is blocked.
    cut: BTreeSet<Direction>,
    /// The bandwidth limit of each throttled direction, in bytes per second.
    slow: BTreeMap<Direction, u32>,
    delays: BTreeMap<Direction, Duration>,
    /// Nodes that neither send nor receive.
    paused: BTreeSet<i32>,
    killed: BTreeSet<i32>,
    /// How often each node was killed.
    kills: BTreeMap<i32, u32>,
}

impl Links {
    /// Whether traffic in this direction is blocked.
    pub fn is_cut(&self, direction: Direction) -> bool {
        self.cut.contains(&direction)
    }

    /// Whether traffic between two nodes is blocked in at least one direction.
    pub fn is_cut_between(&self, one: i32, other: i32) -> bool {
        self.is_cut((one, other)) || self.is_cut((other, one))
    }

    /// Whether the link between two nodes is cut, throttled or badly delayed. Calls do not wait for anything that has
    /// to cross such a link.
    pub(crate) fn is_obstructed(&self, one: i32, other: i32) -> bool {
        let is_bad =
            |way| self.is_cut(way) || self.is_slow(way) || self.delay(way) > MAX_HARMLESS_DELAY;
        is_bad((one, other)) || is_bad((other, one))
    }

    pub fn is_slow(&self, direction: Direction) -> bool {
        self.slow.contains_key(&direction)
    }

    /// Cuts or restores one direction of a link.
    pub fn set_cut(&mut self, direction: Direction, is_cut: bool) {
        if is_cut {
            self.cut.insert(direction);
        } else {
            self.cut.remove(&direction);
        }
    }

    /// Limits the bandwidth of one direction of a link. `None` removes the limit.
    pub fn set_slow(&mut self, direction: Direction, bytes_per_second: Option<u32>) {
        match bytes_per_second {
            Some(bytes) => self.slow.insert(direction, bytes.max(1)),
            None => self.slow.remove(&direction),
        };
    }

    /// Delays one direction of a link. A cut also holds back what is still on its way.
    pub fn set_delay(&mut self, direction: Direction, delay: Duration) {
        self.delays.insert(direction, delay);
    }

    /// Describes the active faults for the console, in one sentence for each kind.
    pub(crate) fn describe(&self) -> Vec<String> {
        let name = |node| {
            if node == CLIENTS {
                "clients".to_owned()
            } else {
                node_name(node).replace('-', " ")
            }
        };
        let link = |&(from, to): &Direction, is_both_ways: bool| {
            let arrow = if is_both_ways { '↔' } else { '→' };
            (!is_both_ways || from <= to).then(|| format!("{} {arrow} {}", name(from), name(to)))
        };
        let cut = self
            .cut
            .iter()
            .filter_map(|way| link(way, self.is_cut((way.1, way.0))));
        let slow = self
            .slow
            .keys()
            .filter_map(|way| link(way, self.is_slow((way.1, way.0))));
        let delayed = self
            .delays
            .iter()
            .filter(|(_, delay)| !delay.is_zero())
            .filter_map(|(way, delay)| {
                let link = link(way, self.delay((way.1, way.0)) == *delay)?;
                Some(format!("{link} by {} ms", delay.as_millis()))
            });
        let paused = self.paused.difference(&self.killed).map(|node| name(*node));
        let kinds: [(_, Vec<_>); 4] = [
            ("paused", paused.collect()),
            ("cut", cut.collect()),
            ("slowed", slow.collect()),
            ("delayed", delayed.collect()),
        ];
        let on = kinds.into_iter().filter(|(_, all)| !all.is_empty());
        on.map(|(verb, all)| format!("The test cluster has {verb}: {}.", all.join(", ")))
            .collect()
    }

    /// Removes all cuts, bandwidth limits and delays.
    pub fn heal(&mut self) {
        self.cut.clear();
        self.slow.clear();
        self.delays.clear();
    }

    pub(crate) fn pause(&mut self, node: i32) {
        self.paused.insert(node);
    }

    /// Lets a node send and receive again, after a pause or a restart.
    pub(crate) fn run(&mut self, node: i32) {
        self.paused.remove(&node);
        self.killed.remove(&node);
    }

    /// Closes a node's connections and discards their bytes in flight. Connections that the killed node opens or
    /// accepts afterwards are closed too.
    pub(crate) fn kill(&mut self, node: i32) {
        self.killed.insert(node);
        *self.kills.entry(node).or_default() += 1;
    }

    fn delay(&self, direction: Direction) -> Duration {
        self.delays.get(&direction).copied().unwrap_or_default()
    }

    fn passes(&self, (from, to): Direction) -> bool {
        !self.is_cut((from, to)) && !self.paused.contains(&from) && !self.paused.contains(&to)
    }

    /// Identifies the current runs of two nodes by their kill counts; `None` while either node is killed. A connection
    /// is closed when this value changes, even if the node has already restarted.
    fn runs(&self, (from, to): Direction) -> Option<[Option<u32>; 2]> {
        let is_dead = self.killed.contains(&from) || self.killed.contains(&to);
        (!is_dead).then(|| [from, to].map(|node| self.kills.get(&node).copied()))
    }
}

/// All links of a cluster. Traffic is forwarded by a runtime that belongs to no node.
#[derive(Debug, Clone)]
pub struct Network {
    links: watch::Sender<Links>,
    runtime: Handle,
}

impl Network {
    pub(crate) fn new(runtime: Handle) -> Self {
        Network {
            links: watch::Sender::default(),
            runtime,
        }
    }

    pub fn links(&self) -> Links {
        self.links.borrow().clone()
    }

    pub fn change(&self, change: impl FnOnce(&mut Links)) {
        self.links.send_modify(change);
    }

    /// Waits until neither direction between two nodes is cut, which a new connection requires.
    pub(crate) async fn until_whole(&self, one: i32, other: i32) {
        wait(&mut self.links.subscribe(), |links| {
            !links.is_cut_between(one, other)
        })
        .await;
    }

    /// The two ends of a new connection between nodes.
    pub(crate) fn pair(&self, source: i32, target: i32) -> (Stream, Stream) {
        let (near, inner) = duplex(PIECE_BYTES);
        (
            Stream::custom(near),
            self.join(Stream::custom(inner), (source, target)),
        )
    }

    /// Routes an accepted TCP connection through the links, and returns the node's end of it.
    pub(crate) fn attach(
        &self,
        client: std::net::TcpStream,
        direction: Direction,
    ) -> io::Result<Stream> {
        let _entered = self.runtime.enter();
        // This fails only if the connection is already closed, which the first read reports too.
        let _ = client.set_nodelay(true);
        Ok(self.join(TcpStream::from_std(client)?.into(), direction))
    }

    fn join(&self, source: Stream, there: Direction) -> Stream {
        let (target, inner) = duplex(PIECE_BYTES);
        let mut links = self.links.subscribe();
        let runs = links.borrow().runs(there);
        self.runtime.spawn(task::boxed(async move {
            let ((from, to), (back_from, back_to)) = (split(source), split(inner));
            let requests = pass(from, back_to, there, links.clone());
            let responses = pass(back_from, to, (there.1, there.0), links.clone());
            tokio::select! {
                // Check for a kill first, so that held bytes are not delivered if the link is restored at the same
                // time.
                biased;
                () = wait(&mut links, |links| runs.is_none() || links.runs(there) != runs) => {}
                _ = async { tokio::join!(requests, responses) } => {}
            }
        }));
        Stream::custom(target)
    }
}

/// Waits until the links satisfy `is_so`. Never returns if the network has been dropped.
async fn wait(links: &mut watch::Receiver<Links>, is_so: impl Fn(&Links) -> bool) {
    if links.wait_for(|links| is_so(links)).await.is_err() {
        std::future::pending::<()>().await;
    }
}

/// Forwards bytes in one direction, subject to the link's faults, until one end closes or fails. The other end then
/// sees the connection close.
async fn pass(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    direction: Direction,
    mut links: watch::Receiver<Links>,
) {
    let (sender, mut pieces) = mpsc::channel(PIECES_IN_FLIGHT);
    let reading = async {
        let mut buffer = Vec::with_capacity(PIECE_BYTES);
        loop {
            buffer.clear();
            let is_end = !from.read_buf(&mut buffer).await.is_ok_and(|read| read > 0);
            // An empty piece signals the end of the stream, and is delayed like any other piece.
            if sender.send((Instant::now(), buffer.clone())).await.is_err() || is_end {
                return std::future::pending().await;
            }
        }
    };
    let writing = async {
        while let Some((sent_at, piece)) = pieces.recv().await {
            until_arrival(sent_at, piece.len(), direction, &mut links).await;
            if piece.is_empty() {
                break;
            }
            to.write_all(&piece).await?;
        }
        to.shutdown().await
    };
    let passed = tokio::select! {
        passed = writing => passed,
        never = reading => never,
    };
    if let Err(error) = passed {
        tracing::debug!(%error, ?direction, "a connection in the test cluster closed with an error");
    }
}

/// Waits until a piece may be delivered, given the link's delay, cut and bandwidth limit. Removing a fault releases a
/// waiting piece immediately.
async fn until_arrival(
    sent_at: Instant,
    bytes: usize,
    direction: Direction,
    links: &mut watch::Receiver<Links>,
) {
    loop {
        let delay = links.borrow().delay(direction);
        if sent_at.elapsed() >= delay {
            break;
        }
        tokio::select! {
            () = sleep_until(sent_at + delay) => {}
            () = wait(links, |links| links.delay(direction) != delay) => {}
        }
    }
    wait(links, |links| links.passes(direction)).await;
    let rate = links.borrow().slow.get(&direction).copied();
    if let Some(rate) = rate {
        tokio::select! {
            () = sleep(Duration::from_secs_f64(bytes as f64 / f64::from(rate))) => {}
            () = wait(links, |links| !links.is_slow(direction)) => {}
        }
        wait(links, |links| links.passes(direction)).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    /// The tests' clock is paused, so this passes only when nothing else can happen.
    const EVER: Duration = Duration::from_secs(3600);

    /// A connection of node 2 to node 1, which echoes.
    fn echo() -> (Network, Stream) {
        let network = Network::new(Handle::current());
        let (near, far) = network.pair(2, 1);
        tokio::spawn(async move {
            let (mut from, mut to) = split(far);
            tokio::io::copy(&mut from, &mut to).await
        });
        (network, near)
    }

    async fn hears(stream: &mut Stream) -> bool {
        let mut heard = [0; 4];
        matches!(
            timeout(EVER, stream.read_exact(&mut heard)).await,
            Ok(Ok(_))
        ) && heard == *b"word"
    }

    #[tokio::test(start_paused = true)]
    async fn bytes_on_a_cut_link_arrive_when_it_is_whole_again() {
        for (direction, is_passed) in [((1, 2), false), ((2, 1), false), ((1, 3), true)] {
            let (network, mut stream) = echo();
            network.change(|links| links.set_cut(direction, true));
            stream.write_all(b"word").await.unwrap();
            assert_eq!(hears(&mut stream).await, is_passed, "{direction:?}");
            network.change(Links::heal);
            assert_eq!(hears(&mut stream).await, !is_passed, "{direction:?}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn what_a_node_sent_before_it_was_killed_does_not_arrive() {
        let (network, mut stream) = echo();
        network.change(|links| links.set_cut((1, 2), true));
        stream.write_all(b"word").await.unwrap();
        assert!(!hears(&mut stream).await);
        network.change(|links| links.kill(1));
        let (mut opened_later, _far) = network.pair(2, 1);
        network.change(|links| {
            links.run(1);
            links.heal();
        });
        assert_eq!(stream.read(&mut [0]).await.unwrap(), 0);
        assert_eq!(opened_later.read(&mut [0]).await.unwrap(), 0);
    }

    #[tokio::test(start_paused = true)]
    async fn a_delay_is_for_all_pieces_together_and_a_slow_link_counts_bytes() {
        let (network, mut stream) = echo();
        network.change(|links| links.set_delay((2, 1), Duration::from_secs(10)));
        let began = Instant::now();
        for _ in 0..5 {
            stream.write_all(b"word").await.unwrap();
            sleep(Duration::from_millis(100)).await;
        }
        stream.read_exact(&mut [0; 20]).await.unwrap();
        assert_eq!(began.elapsed().as_secs(), 10);
        network.change(Links::heal);
        network.change(|links| links.set_slow((1, 2), Some(2)));
        stream.write_all(b"word").await.unwrap();
        assert!(hears(&mut stream).await);
        assert_eq!(began.elapsed().as_secs(), 12);
    }
}
