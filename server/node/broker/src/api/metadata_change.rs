//! How a handler changes the metadata: it submits a rule to the controller and gets the rule's response or one error.

use std::collections::BTreeMap;
use std::time::Duration;

use highwater_controller::{ControllerHandle, Decision, ScramNotes};
use highwater_error_code::ErrorCode;
use highwater_network::{Author, RequestContext};
use highwater_replication::cluster::delegation_tokens::tokens_of_deleted_users;
use highwater_replication::cluster::{ClusterError, ClusterImage, MetadataRecord};
use kafka_protocol::ResponseError;

use crate::api::change_log::PendingChanges;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;

/// What a rule returns: the records to write and the response, or why the request is rejected.
type RuleResult<R> = Result<(Vec<MetadataRecord>, R), ClusterError>;

/// Runs `rule` on the controller's latest image, waits until its records are committed and published, and returns its
/// response. The log says that the client of `ctx` has made the change.
pub(super) async fn submit<R: Send + 'static>(
    part: &ClusterPart,
    ctx: &RequestContext,
    rule: impl FnOnce(&ClusterImage) -> RuleResult<R> + Send + 'static,
) -> Result<R, ChangeError> {
    let budget = part.metadata_budget.clone();
    submit_admitted(part, ctx, move |image| {
        let (records, response) = rule(image)?;
        budget.admit(image, &records).map(|()| (records, response))
    })
    .await
}

/// [`submit`] for a request whose entries succeed or fail one by one; `entry_of` says which a record belongs to. Without
/// memory for all, only the entries that need some are refused, and returned. So a revocation beside them takes effect.
pub(super) async fn submit_entries<R: Send + 'static, K: Ord + Send + 'static>(
    part: &ClusterPart,
    ctx: &RequestContext,
    rule: impl FnOnce(&ClusterImage) -> RuleResult<R> + Send + 'static,
    entry_of: fn(&MetadataRecord) -> Option<K>,
) -> Result<(R, BTreeMap<K, ClusterError>), ChangeError> {
    let budget = part.metadata_budget.clone();
    submit_admitted(part, ctx, move |image| {
        let (mut records, response) = rule(image)?;
        let mut refused = BTreeMap::new();
        if let Err(error) = budget.admit(image, &records) {
            let growing = records.iter().filter(|it| budget.growth(image, it) > 0);
            refused.extend(
                growing
                    .filter_map(entry_of)
                    .map(|entry| (entry, error.clone())),
            );
            records.retain(|it| entry_of(it).is_some_and(|entry| !refused.contains_key(&entry)));
        }
        Ok((records, (response, refused)))
    })
    .await
}

/// [`submit`] for a rule that has asked the budget. What goes with its records is never refused.
async fn submit_admitted<R: Send + 'static>(
    part: &ClusterPart,
    ctx: &RequestContext,
    rule: impl FnOnce(&ClusterImage) -> RuleResult<R> + Send + 'static,
) -> Result<R, ChangeError> {
    let author = Author::of(ctx);
    let completed = move |image: &ClusterImage| {
        let (mut records, response) = rule(image)?;
        records.extend(tokens_of_deleted_users(image, &records));
        records.extend(ScramNotes::for_change(image, &records));
        let changes = PendingChanges::new(author, image, &records);
        Ok((records, (response, changes)))
    };
    let committed = commit(&part.controller, completed).await;
    let response = committed.map(|(response, changes)| {
        changes.log_as_committed();
        response
    });
    part.controller.until_published().await;
    response
}

/// [`submit`] for the requests of other nodes, which must not wait until this node's broker has acted on anything.
pub(super) async fn commit<R: Send + 'static>(
    controller: &ControllerHandle,
    rule: impl FnOnce(&ClusterImage) -> RuleResult<R> + Send + 'static,
) -> Result<R, ChangeError> {
    let submitted = controller.commit(|image, _| match rule(image) {
        Ok((records, response)) => Decision {
            records,
            response: Ok(response),
        },
        Err(error) => Decision::unchanged(Err(ChangeError::Rejected(error))),
    });
    submitted
        .await
        .map_err(|error| ChangeError::Failed(error.error_code()))?
}

/// [`submit`] with the client's timeout. As in Kafka, a timeout of 0 or less expires before anything is submitted.
pub(super) async fn submit_within<R: Send + 'static>(
    part: &ClusterPart,
    ctx: &RequestContext,
    timeout_ms: i32,
    rule: impl FnOnce(&ClusterImage) -> RuleResult<R> + Send + 'static,
) -> Result<R, ChangeError> {
    let timed_out = ChangeError::Failed(ResponseError::RequestTimedOut);
    let Ok(timeout_ms @ 1..) = u64::try_from(timeout_ms) else {
        return Err(timed_out);
    };
    tokio::time::timeout(Duration::from_millis(timeout_ms), submit(part, ctx, rule))
        .await
        .unwrap_or(Err(timed_out))
}

/// Waits, at most for the client's timeout, until this broker has created or deleted its logs of `topics`, which the
/// client's next request may need. A forwarded request does not wait: others are behind it on its connection.
pub(super) async fn until_hosted(
    part: &ClusterPart,
    ctx: &RequestContext,
    timeout_ms: i32,
    topics: Vec<&str>,
) {
    if ctx.not_controller.is_some() {
        return;
    }
    let settled = async {
        for topic in topics {
            part.replicas.until_settled(topic).await;
        }
    };
    let timeout = Duration::from_millis(timeout_ms.unsigned_abs().into());
    // The change is committed, so the answer is the same.
    let _ = tokio::time::timeout(timeout, settled).await;
}

/// Why a submitted change has no response.
pub(super) enum ChangeError {
    /// The rule rejected it. Nothing was written.
    Rejected(ClusterError),
    /// The controller is not active, has failed or did not answer in time. Only after REQUEST_TIMED_OUT may the
    /// change still take effect.
    Failed(ResponseError),
}

impl From<ChangeError> for Refusal {
    fn from(error: ChangeError) -> Self {
        match error {
            ChangeError::Rejected(error) => error.into(),
            ChangeError::Failed(error) => error.into(),
        }
    }
}

/// What a rule has decided, without its records if the client only wants the request validated.
pub(super) fn unless_validating<R>(validate_only: bool, decided: RuleResult<R>) -> RuleResult<R> {
    let (records, response) = decided?;
    Ok((if validate_only { Vec::new() } else { records }, response))
}

/// The epoch that this node is the active controller in; NOT_CONTROLLER if it is not.
pub(super) fn active_epoch(controller: &ControllerHandle) -> Result<i32, ResponseError> {
    controller
        .active_epoch()
        .ok_or(ResponseError::NotController)
}
