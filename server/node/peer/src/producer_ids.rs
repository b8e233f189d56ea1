//! Producer ids for this broker, from blocks of the controller (KIP-730).

use std::ops::Range;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use highwater_controller::ControllerHandle;
use highwater_coordinator::transactions::ProducerIdSource;
use highwater_host::task;
use highwater_replication::runtime::outage::CONTROLLER_WAIT;
use highwater_wire::kafka_names::error_text;
use kafka_protocol::messages::{AllocateProducerIdsRequest, BrokerId};
use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::timeout;

use super::controller_channel::{ChannelError, ControllerChannel};

#[derive(Debug, Clone, thiserror::Error)]
pub enum ProducerIdError {
    /// The controller did not answer.
    #[error(transparent)]
    Channel(#[from] ChannelError),
    /// The controller returns no block.
    #[error("the controller returned no block of producer ids: {0}")]
    Refused(String),
}

/// Hands out producer ids, each once; asks for a block when one is used up. A block that is lost with a crash is never
/// given out again. Clones share their block.
#[derive(Debug, Clone)]
pub struct ProducerIdManager {
    channel: ControllerChannel,
    /// Knows who this broker is.
    controller: ControllerHandle,
    block: Arc<Mutex<Range<i64>>>,
}

impl ProducerIdManager {
    /// A manager that asks over `channel` for its first block with the first id.
    pub fn new(channel: ControllerChannel, controller: ControllerHandle) -> Self {
        Self {
            channel,
            controller,
            block: Arc::new(Mutex::new(0..0)),
        }
    }

    /// An id that no producer has had.
    ///
    /// # Errors
    /// When the block is used up and there is no other to be had.
    pub async fn next_producer_id(&self) -> Result<i64, ProducerIdError> {
        let mut block = self.block.lock().await;
        if let Some(id) = block.next() {
            return Ok(id);
        }
        *block = self.next_block().await?;
        block
            .next()
            .ok_or_else(|| ProducerIdError::Refused("the block is empty".to_owned()))
    }

    /// Gives `block` new ids, or logs why there are none.
    async fn refill(self, mut block: OwnedMutexGuard<Range<i64>>) -> OwnedMutexGuard<Range<i64>> {
        match self.next_block().await {
            Ok(ids) => *block = ids,
            Err(error) => tracing::warn!(%error, "cannot allocate a producer id"),
        }
        block
    }

    async fn next_block(&self) -> Result<Range<i64>, ProducerIdError> {
        let request = AllocateProducerIdsRequest::default()
            .with_broker_id(BrokerId(self.controller.broker_id().0))
            .with_broker_epoch(self.controller.broker_epoch().0);
        let response = self.channel.call(&request).await?;
        if response.error_code != 0 {
            return Err(ProducerIdError::Refused(error_text(response.error_code)));
        }
        let first = response.producer_id_start.0;
        let next = first.checked_add(response.producer_id_len.into());
        next.map(|next| first..next).ok_or_else(|| {
            ProducerIdError::Refused("the block extends beyond the largest producer id".to_owned())
        })
    }
}

impl ProducerIdSource for ProducerIdManager {
    /// Gives up soon, so that the producer asks again. A request for a block goes on, since the controller may only be slow.
    fn allocate(&self) -> BoxFuture<'static, Option<i64>> {
        let (block, manager) = (Arc::clone(&self.block), self.clone());
        let allocation = async move {
            let mut block = block.lock_owned().await;
            if block.is_empty() {
                block = task::spawn(manager.refill(block)).await.ok()?;
            }
            block.next()
        };
        Box::pin(async move { timeout(CONTROLLER_WAIT, allocation).await.ok()? })
    }
}
