//! Forwarding a client's change, which a controller must not carry out twice: the second CreateTopics would be refused
//! although the client's request has succeeded.
//!
//! A change is sent again only if it certainly had no effect: it never left this node, the controller said that it is
//! not active, or the metadata log went on in a later epoch without a record of the controller that got the change.
//! A connection that breaks shows none of these, so a change goes only over one that has just answered.

use std::sync::Arc;
use std::sync::atomic::AtomicI64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use highwater_controller::{ControllerHandle, ControllerNode};
use highwater_host::clock;
use kafka_protocol::messages::{EnvelopeRequest, EnvelopeResponse};
use tokio::sync::Semaphore;
use tokio::time::sleep;

use super::envelope_tags::{committed_offset, with_epoch};
use super::{
    Attempt, Called, ChannelError, ControllerChannel, ControllerRequest, RETRY_BACKOFF, SUPERSEDED,
    outcome, superseded,
};

/// How long a change's fate is waited for once its controller can be reached again, or another has taken over. The
/// election before that takes as long as the quorum's settings and the network make it.
const FATE_TIMEOUT: Duration = Duration::from_secs(5);

/// The changes that go to one controller.
pub(super) struct Changes {
    /// One permit. The controller serves a connection's requests one by one anyway, and a change that waits here is
    /// known to be unsent if the controller is lost.
    turn: Semaphore,
    /// Where the metadata log ended by the controller's last answer. This node's own copy may be behind that.
    end_offset: AtomicI64,
}

impl Default for Changes {
    fn default() -> Self {
        Self {
            turn: Semaphore::new(1),
            end_offset: AtomicI64::new(0),
        }
    }
}

/// The metadata of this node, and where the log ended before a change was sent.
#[derive(Clone, Copy)]
struct Witness<'a> {
    metadata: &'a ControllerHandle,
    end_offset: i64,
}

impl Witness<'_> {
    /// Waits for the next committed record, and returns whether it shows that `epoch` has ended without a further one.
    async fn saw_nothing_of(self, epoch: i32) -> bool {
        let committed = self.metadata.committed();
        committed
            .wait_for(|image| image.offset() >= self.end_offset)
            .await;
        let log = self.metadata.metadata_log().log();
        let next = log.epoch_for_offset(self.end_offset);
        next.is_some_and(|next| next.0 > epoch) && log.log_start_offset() <= self.end_offset
    }
}

impl ControllerChannel {
    /// Forwards the change in `envelope`, so that it takes effect at most once. With `needs_judge` it goes only to a
    /// controller with an authorizer, and the result is `None` if the active one has none.
    ///
    /// `metadata` is this node's, for a change that would show as records in the metadata log.
    ///
    /// # Errors
    /// Those of [`call`](Self::call). After [`ChannelError::TimedOut`] the change may have taken effect.
    pub async fn forward_change(
        &self,
        envelope: &EnvelopeRequest,
        needs_judge: bool,
        metadata: Option<&ControllerHandle>,
    ) -> Result<Option<EnvelopeResponse>, ChannelError> {
        let attempt = |node| self.attempt_change(node, envelope, needs_judge, metadata);
        self.repeat(EnvelopeRequest::NAME, attempt).await
    }

    async fn attempt_change(
        &self,
        node: ControllerNode,
        envelope: &EnvelopeRequest,
        needs_judge: bool,
        metadata: Option<&ControllerHandle>,
    ) -> Result<Attempt<Option<EnvelopeResponse>>, ChannelError> {
        let envelope = with_epoch(envelope.clone(), node.epoch);
        if node.id == self.channels.node_id {
            // This node's own controller finds out the fate, within a bounded time.
            return Ok(self.attempt(&node, &envelope).await?.map(Some));
        }
        let called = self.called(&node);
        let Called { client, changes } = &*called;
        let connected = async {
            let turn = changes.turn.acquire().await;
            let connection = client.live_connection().await?;
            let is_fit = !needs_judge || self.judge.has_authorizer(&connection).await?;
            Ok(is_fit.then_some((turn, connection)))
        };
        let (_turn, connection) = tokio::select! {
            biased;
            () = superseded(&node, self.channels.active.clone()) => {
                return Ok(Attempt::TryAgain(SUPERSEDED.into()));
            }
            connected = connected => match connected {
                Ok(Some(connected)) => connected,
                Ok(None) => return Ok(Attempt::Answered(None)),
                Err(error) => return Ok(outcome::<EnvelopeRequest>(&node, client, Err(error))?.map(Some)),
            },
        };

        let sent_at = clock::now();
        let witness = metadata.map(|metadata| Witness {
            metadata,
            end_offset: (metadata.committed().image().offset() + 1)
                .max(changes.end_offset.load(Relaxed)),
        });
        let had_no_effect = || async {
            match witness {
                Some(witness) => witness.saw_nothing_of(node.epoch).await,
                None => false,
            }
        };
        let unknown = |reason: &str| ChannelError::TimedOut {
            api: EnvelopeRequest::NAME,
            patience: sent_at.elapsed(),
            last: Arc::from(format!("{reason}, and the change may have taken effect")),
        };
        // If only the connection was lost, no later epoch will show the fate.
        let back_in_silence = async {
            while client.live_connection().await.is_err() {
                sleep(RETRY_BACKOFF).await;
            }
            sleep(FATE_TIMEOUT).await;
        };
        let answered = async {
            match connection.call_if_open(&envelope).await.transpose() {
                None => Ok(Attempt::TryAgain("the connection was lost".into())),
                Some(Err(error)) if error.is_retriable() => {
                    let may_repeat = tokio::select! {
                        biased;
                        had_no_effect = had_no_effect() => had_no_effect,
                        () = back_in_silence => false,
                    };
                    if may_repeat {
                        Ok(Attempt::TryAgain(error.to_string().into()))
                    } else {
                        Err(unknown(&error.to_string()))
                    }
                }
                Some(answer) => {
                    if let Some(offset) = answer.as_ref().ok().and_then(committed_offset) {
                        changes.end_offset.store(offset.saturating_add(1), Relaxed);
                    }
                    Ok(outcome::<EnvelopeRequest>(&node, client, answer)?.map(Some))
                }
            }
        };
        // A deposed controller that still runs learns the fate from its successor, and answers.
        let abandoned = async {
            superseded(&node, self.channels.active.clone()).await;
            sleep(FATE_TIMEOUT).await;
        };
        tokio::select! {
            biased;
            answered = answered => answered,
            true = had_no_effect() => Ok(Attempt::TryAgain(SUPERSEDED.into())),
            () = abandoned => Err(unknown(SUPERSEDED)),
        }
    }
}
