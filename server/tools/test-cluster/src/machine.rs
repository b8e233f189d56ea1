//! The host on which one run of a node executes: the real file system without fsync, and the cluster's network.
//!
//! A thread cannot be killed or frozen from outside, so the machine cuts off the node's I/O instead. A killed node can
//! neither change a file nor use the cluster's network, which leaves its files as `kill -9` would. The worker threads
//! of a paused node block the next time that they wake up.

use std::fs::{File, OpenOptions};
use std::io::{self, IoSlice};
use std::net::SocketAddr;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::SystemTime;

use highwater_host::Host;
use highwater_host::net::{BindOptions, BoundSocket, Connecting};
use parking_lot::{Condvar, Mutex};

use crate::network::Network;
use crate::plan::node_name;
use crate::port::{Bound, Port};

/// A host that passes every call to the operating system.
struct System;

impl Host for System {}

#[derive(Default)]
struct Pause {
    is_on: Mutex<bool>,
    ended: Condvar,
}

impl Pause {
    fn set(&self, is_on: bool) {
        *self.is_on.lock() = is_on;
        self.ended.notify_all();
    }

    fn sit_out(&self) {
        self.ended
            .wait_while(&mut self.is_on.lock(), |is_on| *is_on);
    }
}

pub(crate) struct Machine {
    node: i32,
    name: String,
    pub(crate) network: Network,
    ports: Vec<Arc<Port>>,
    pause: Arc<Pause>,
    is_killed: AtomicBool,
}

impl Machine {
    /// Creates the machine for a new run of `node`, whose last run must have ended.
    pub(crate) fn new(node: i32, network: Network, ports: Vec<Arc<Port>>) -> Self {
        network.change(|links| links.run(node));
        Machine {
            node,
            name: node_name(node),
            network,
            ports,
            pause: Arc::default(),
            is_killed: AtomicBool::new(false),
        }
    }

    pub(crate) fn is_paused(&self) -> bool {
        *self.pause.is_on.lock()
    }

    pub(crate) fn is_killed(&self) -> bool {
        self.is_killed.load(Ordering::SeqCst)
    }

    pub(crate) fn set_paused(&self, is_paused: bool) {
        // Done while the links are locked, so that a concurrent kill cannot be followed by a pause.
        self.network.change(|links| {
            match (self.is_killed(), is_paused) {
                (true, _) => return,
                (false, true) => links.pause(self.node),
                (false, false) => links.run(self.node),
            }
            self.pause.set(is_paused);
        });
    }

    /// Kills the node. Its connections are closed at the moment that its writes begin to fail, so that no client or
    /// other node sees the resulting errors.
    pub(crate) fn kill(&self) {
        self.network.change(|links| {
            if !self.is_killed.swap(true, Ordering::SeqCst) {
                links.kill(self.node);
            }
            self.pause.set(false);
        });
    }

    fn alive(&self) -> io::Result<System> {
        if self.is_killed() {
            Err(io::Error::other("the test cluster has killed this node"))
        } else {
            Ok(System)
        }
    }

    fn port(&self, address: SocketAddr) -> Option<Arc<Port>> {
        self.ports.iter().find(|port| port.is_at(address)).cloned()
    }
}

impl Host for Machine {
    fn node_name(&self) -> Option<&str> {
        (!self.is_killed()).then_some(&self.name)
    }

    fn enable_drivers(&self, builder: &mut tokio::runtime::Builder) {
        let pause = Arc::clone(&self.pause);
        builder
            .enable_all()
            .on_thread_unpark(move || pause.sit_out());
    }

    fn connect(&self, address: SocketAddr, receive_buffer_bytes: Option<usize>) -> Connecting {
        let Some(port) = self.port(address) else {
            return System.connect(address, receive_buffer_bytes);
        };
        let (source, network) = (self.node, self.network.clone());
        Box::pin(async move {
            network.until_whole(source, port.node).await;
            port.connect(source, &network)
        })
    }

    fn bind(&self, address: SocketAddr, options: BindOptions) -> io::Result<Box<dyn BoundSocket>> {
        match self.port(address).filter(|port| port.node == self.node) {
            Some(port) => Ok(Box::new(Bound(port, address, self.network.clone()))),
            None => System.bind(address, options),
        }
    }

    fn open(&self, path: &Path, options: &OpenOptions) -> io::Result<File> {
        self.alive()?.open(path, options)
    }

    fn write_all(&self, file: &File, bytes: &[u8]) -> io::Result<()> {
        self.alive()?.write_all(file, bytes)
    }

    fn write_all_at(&self, file: &File, bytes: &[u8], position: u64) -> io::Result<()> {
        self.alive()?.write_all_at(file, bytes, position)
    }

    fn write_vectored_at(
        &self,
        file: &File,
        parts: &[IoSlice<'_>],
        position: u64,
    ) -> io::Result<usize> {
        self.alive()?.write_vectored_at(file, parts, position)
    }

    fn copy(&self, from: &File, to: &File, max_bytes: u64) -> io::Result<u64> {
        self.alive()?.copy(from, to, max_bytes)
    }

    fn set_len(&self, file: &File, len: u64) -> io::Result<()> {
        self.alive()?.set_len(file, len)
    }

    fn set_modified(&self, file: &File, time: SystemTime) -> io::Result<()> {
        self.alive()?.set_modified(file, time)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.alive()?.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.alive()?.remove_file(path)
    }

    fn create_dir(&self, path: &Path, recursive: bool) -> io::Result<()> {
        self.alive()?.create_dir(path, recursive)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.alive()?.remove_dir_all(path)
    }

    // Test data need not outlive the page cache, so fsync, writeback and preallocation are skipped.

    fn sync_data(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn sync_all(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn start_writeback(&self, _: &File, _: Range<u64>) -> io::Result<()> {
        Ok(())
    }

    fn finish_writeback(&self, _: &File) -> io::Result<()> {
        Ok(())
    }

    fn reserve(&self, _: &File, _: u64) -> io::Result<()> {
        Ok(())
    }

    fn reserve_ahead(&self, _: &File, _: Range<u64>) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }
}
