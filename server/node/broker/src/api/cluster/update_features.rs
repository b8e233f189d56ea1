//! UpdateFeatures (KIP-584): changes of the finalized feature levels.

use highwater_controller::{replication_defaults, supported_features};
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::features::{
    ControllerFeatures, FeatureUpdate, UpgradeType, update_features,
};
use kafka_protocol::messages::update_features_response::UpdatableFeatureResult;
use kafka_protocol::messages::{UpdateFeaturesRequest, UpdateFeaturesResponse};

use crate::api::kraft_version;
use crate::api::metadata_change::{ChangeError, submit_within, unless_validating};
use crate::api::refusal::{Refusable, Refusal, outcome};
use crate::node::ClusterPart;

/// From this version on the direction of a change is named by a number.
const UPGRADE_TYPE_FROM: i16 = 1;

pub(super) async fn handle(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &UpdateFeaturesRequest,
) -> Result<UpdateFeaturesResponse, Refusal> {
    let (code, message) = outcome(ctx, update(part, ctx, request).await.err());
    // From version 2 on they are not sent.
    let results = request
        .feature_updates
        .iter()
        .filter(|_| code == 0)
        .map(|update| {
            UpdatableFeatureResult::default()
                .with_feature(update.feature.clone())
                .with_error_message(None)
        });
    Ok(UpdateFeaturesResponse::default()
        .with_error_code(code)
        .with_error_message(message)
        .with_results(results.collect()))
}

async fn update(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &UpdateFeaturesRequest,
) -> Result<(), Refusal> {
    let mut updates: Vec<FeatureUpdate> = request
        .feature_updates
        .iter()
        .map(|update| FeatureUpdate {
            name: update.feature.to_string(),
            level: update.max_version_level,
            upgrade_type: if ctx.api_version >= UPGRADE_TYPE_FROM {
                UpgradeType::from_id(update.upgrade_type)
            } else if update.allow_downgrade {
                UpgradeType::SafeDowngrade
            } else {
                UpgradeType::Upgrade
            },
        })
        .collect();
    let validate_only = request.validate_only;
    let config = part.config.current();
    let defaults = replication_defaults(&config);
    let quorum = part.controller.quorum();
    let node_id = quorum.node_id();
    let voters = quorum.voter_ids();
    let submitted = submit_within(part, ctx, request.timeout_ms, move |image| {
        kraft_version::screen_updates(&config, image, &mut updates)?;
        let supported = supported_features();
        let controllers = ControllerFeatures {
            node_id,
            supported: &supported,
            quorum: &voters,
        };
        let records = update_features(image, &defaults, controllers, &updates);
        unless_validating(validate_only, records.map(|records| (records, ())))
    });
    match submitted.await {
        // All or none: the first that cannot be changed is named for all.
        Err(ChangeError::Rejected(error)) => {
            let text = format!(
                "The update failed for all features since the following feature had an error: {error}"
            );
            Err(Refusal::new(error.error_code(), text))
        }
        other => Ok(other?),
    }
}

impl Refusable for UpdateFeaturesRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> UpdateFeaturesResponse {
        UpdateFeaturesResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(Some(refusal.error.to_string().into()))
    }
}
