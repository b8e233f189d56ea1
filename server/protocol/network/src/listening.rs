//! Keeps an acceptor running for each listener that the configuration names, while that changes.

use std::sync::Arc;

use highwater_host::net::{ListeningSocket, Loopback};
use highwater_host::task;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use super::acceptor;
use super::handler::DynHandler;
use super::listener::{self, Listener, ListenerConfig, ListenerKind};
use super::registry::Shared;

/// A listener that nobody accepts from yet.
pub(super) struct Bound {
    pub(super) config: ListenerConfig,
    pub(super) listener: Arc<Listener>,
    pub(super) socket: Box<dyn ListeningSocket>,
}

/// The acceptors of one kind of listener.
pub(super) struct Acceptors {
    kind: ListenerKind,
    handler: Arc<dyn DynHandler>,
    shared: Arc<Shared>,
    running: Vec<(ListenerConfig, JoinHandle<()>)>,
}

impl Acceptors {
    /// Accepts from `bound`. The task ends when the server stops listening and all sockets are closed.
    /// It drops `opening` once it has also opened the listeners that were added since those were bound.
    pub(super) fn spawn(
        kind: ListenerKind,
        bound: Vec<Bound>,
        handler: Arc<dyn DynHandler>,
        shared: Arc<Shared>,
        opening: watch::Receiver<()>,
    ) -> JoinHandle<()> {
        let mut acceptors = Acceptors {
            kind,
            handler,
            shared,
            running: Vec::new(),
        };
        bound.into_iter().for_each(|bound| acceptors.start(bound));
        task::spawn(acceptors.run(Some(opening)))
    }

    async fn run(mut self, mut opening: Option<watch::Receiver<()>>) {
        let mut changes = self.shared.wanted_listeners.subscribe();
        changes.mark_changed();
        while changes.changed().await.is_ok() {
            let Some(wanted) = changes.borrow_and_update().clone() else {
                break;
            };
            // First, so that another listener can have the port.
            self.close_others(&wanted).await;
            for config in &wanted {
                let is_open = self.running.iter().any(|(open, _)| is_same(open, config));
                if config.kind == self.kind && !is_open {
                    self.open(config.clone(), wanted.clone()).await;
                }
            }
            drop(opening.take());
        }
        for (_, acceptor) in self.running {
            end(acceptor).await;
        }
    }

    fn start(&mut self, bound: Bound) {
        let (handler, shared) = (Arc::clone(&self.handler), Arc::clone(&self.shared));
        shared.metrics.census().on_listening(&bound.listener);
        let accepting = acceptor::accept(bound.socket, bound.listener, handler, shared);
        self.running.push((bound.config, task::spawn(accepting)));
    }

    async fn open(&mut self, config: ListenerConfig, all: Vec<ListenerConfig>) {
        let network = self.shared.config();
        // Looking up the host may block.
        let binding = task::spawn_blocking(move || {
            listener::bind(&config, &all, &network, Loopback::AsNamed).map(|(listener, socket)| {
                Bound {
                    config,
                    listener,
                    socket,
                }
            })
        });
        match binding.await {
            Ok(Ok(bound)) => {
                tracing::info!(listener = bound.listener.name, address = %bound.listener.local_address, "listener added");
                self.start(bound);
            }
            Ok(Err(error)) => {
                tracing::error!(%error, "cannot add the listener; retrying when the configuration changes")
            }
            Err(error) => tracing::error!(%error, "adding a listener failed"),
        }
    }

    async fn close_others(&mut self, wanted: &[ListenerConfig]) {
        for (config, acceptor) in std::mem::take(&mut self.running) {
            if wanted.iter().any(|wanted| is_same(wanted, &config)) {
                self.running.push((config, acceptor));
            } else {
                end(acceptor).await;
                (self.shared).revoke_listener(&config.name, "the listener was removed");
                tracing::info!(listener = config.name, "listener removed");
            }
        }
    }
}

/// The advertised host does not count: it may follow the machine's name.
fn is_same(one: &ListenerConfig, other: &ListenerConfig) -> bool {
    (&one.name, &one.host, one.port) == (&other.name, &other.host, other.port)
}

async fn end(acceptor: JoinHandle<()>) {
    acceptor.abort();
    // Either aborted or ended by itself; there is no result to look at.
    let _ = acceptor.await;
}
