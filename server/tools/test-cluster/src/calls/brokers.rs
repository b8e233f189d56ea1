//! Calls that stop, kill, start and pause brokers, and that cut or delay their network links.

use std::sync::Arc;
use std::time::Duration;

use highwater_replication::cluster::ClusterImage;
use highwater_storage::BrokerId;

use crate::cluster::{Cluster, in_time};
use crate::error::{CallError, Result};
use crate::network::{CLIENTS, Direction, Links};
use crate::node::Node;
use crate::plan::CONTROLLER;
use crate::requests::check_delay;
use crate::state::BrokerState;

/// The other end of a broker's link.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Peer {
    Clients,
    Brokers,
    /// One other broker.
    Broker(i32),
    Controller,
}

impl Cluster {
    fn broker_in(&self, id: i32, allowed: &[BrokerState]) -> Result<Arc<Node>> {
        self.check_broker("broker", id)?;
        let node = self.node(id).filter(|node| allowed.contains(&node.state()));
        node.ok_or_else(|| {
            let state = format!("{:?}", self.broker_state(id)).to_lowercase();
            CallError::conflict(format!("broker {id} is {state}"))
        })
    }

    fn living_broker(&self, id: i32) -> Result<Arc<Node>> {
        self.broker_in(
            id,
            &[
                BrokerState::Starting,
                BrokerState::Running,
                BrokerState::Paused,
            ],
        )
    }

    pub(crate) async fn stop_broker(&self, id: i32) -> Result {
        let (node, before) = (self.living_broker(id)?, self.image()?);
        node.stop();
        until_ended(id, &node).await?;
        self.until_gone(id, &before).await
    }

    /// Kills a broker, simulating a crash. With Kafka's timing it does not wait for the failover, or the test's
    /// clients would never meet the outage.
    ///
    /// # Errors
    /// When the broker is already down.
    pub async fn kill_broker(&self, id: i32) -> Result {
        let (node, before) = (self.living_broker(id)?, self.image()?);
        node.kill();
        until_ended(id, &node).await?;
        if self.options.has_kafka_timing {
            self.failovers.lock().insert(id, before);
            return Ok(());
        }
        self.until_gone(id, &before).await
    }

    /// Waits for the failovers that [`kill_broker`](Self::kill_broker) has not waited for. Every call that needs a leader
    /// begins with this, so that the timing affects only the clients under test.
    pub(crate) async fn wait_for_failover(&self) -> Result {
        let failovers = self.failovers.lock().clone();
        for id in failovers.keys() {
            self.until_fenced(*id).await?;
        }
        for (id, before) in failovers {
            self.until_taken_over(&before).await?;
            self.failovers.lock().remove(&id);
        }
        Ok(())
    }

    /// Waits for the failover. A test may list the brokers next, with any client, and must not find this one.
    async fn until_gone(&self, id: i32, before: &ClusterImage) -> Result {
        self.until_fenced(id).await?;
        self.until_taken_over(before).await?;
        for serving in self
            .broker_ids()
            .filter_map(|other| self.node(other)?.serving())
        {
            serving.broker.forget_former_leaders();
        }
        Ok(())
    }

    async fn until_fenced(&self, id: i32) -> Result {
        // Over a cut or slow link, the controller notices that the broker is gone only when the broker's session
        // expires. The call does not wait for that.
        if self.network.links().is_obstructed(id, CONTROLLER) {
            return Ok(());
        }
        let is_back = || self.broker_state(id) != BrokerState::Stopped;
        let lacking = "the controller has not fenced the broker";
        self.until_decided(lacking, |image| !image.is_active(BrokerId(id)) || is_back())
            .await
    }

    /// Starts a broker that is down, and waits until it serves requests, but not until its replicas are in sync.
    ///
    /// # Errors
    /// When the broker is not down, or fails to start.
    pub async fn boot_broker(&self, id: i32) -> Result {
        self.broker_in(id, &[BrokerState::Stopped])?;
        self.until_unlocked(id).await?;
        in_time(
            "the broker has not finished starting",
            self.launch(id)?.until_serving(),
        )
        .await?
    }

    pub(crate) async fn start_broker(&self, id: i32) -> Result {
        if self.network.links().is_cut_between(id, CONTROLLER) {
            let reason =
                format!("broker {id} cannot start while its link to the controller is cut");
            return Err(CallError::Conflict(reason));
        }
        self.wait_for_failover().await?;
        let before = self.image()?;
        self.boot_broker(id).await?;
        self.until_recovered().await?;
        self.until_taken_over(&before).await
    }

    /// Pauses or resumes a broker.
    ///
    /// # Errors
    /// When the broker is down, or is already in the requested state.
    pub fn set_paused(&self, id: i32, is_paused: bool) -> Result {
        let before = if is_paused {
            BrokerState::Running
        } else {
            BrokerState::Paused
        };
        self.broker_in(id, &[before])?.machine.set_paused(is_paused);
        Ok(())
    }

    pub(crate) async fn resume_broker(&self, id: i32) -> Result {
        self.set_paused(id, false)?;
        self.until_recovered().await
    }

    pub(crate) fn cut_link(&self, id: i32, peer: Peer) -> Result {
        self.change_link(id, peer, |links, direction| links.set_cut(direction, true))
    }

    pub(crate) fn delay_link(&self, id: i32, peer: Peer, delay: Duration) -> Result {
        check_delay(delay)?;
        self.change_link(id, peer, |links, direction| {
            links.set_delay(direction, delay)
        })
    }

    pub(crate) async fn heal_links(&self) -> Result {
        self.network.change(Links::heal);
        self.until_recovered().await
    }

    fn change_link(&self, id: i32, peer: Peer, change: impl Fn(&mut Links, Direction)) -> Result {
        self.check_broker("broker", id)?;
        let mut others = match peer {
            Peer::Clients => vec![CLIENTS],
            Peer::Controller => vec![CONTROLLER],
            Peer::Brokers => self.broker_ids().collect(),
            Peer::Broker(other) => self.check_broker("peer", other).map(|()| vec![other])?,
        };
        others.retain(|other| *other != id);
        if others.is_empty() {
            return Err(CallError::invalid(
                "peer",
                format!("the link needs a broker other than broker {id} at its other end"),
            ));
        }
        self.network.change(|links| {
            for other in others {
                change(links, (id, other));
                change(links, (other, id));
            }
        });
        Ok(())
    }
}

async fn until_ended(id: i32, node: &Node) -> Result {
    match in_time("the broker has not shut down", node.until_ended()).await? {
        Some(cause) => Err(CallError::conflict(format!(
            "broker {id} exited with an error: {cause}"
        ))),
        None => Ok(()),
    }
}
