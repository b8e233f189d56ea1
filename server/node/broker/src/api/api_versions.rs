//! ApiVersions (key 18): the APIs and versions that have a handler on the listener.

use std::sync::atomic::Ordering;

use highwater_config::BrokerConfig;
use highwater_controller::{KRAFT_VERSION_FEATURE, finalized_features, supported_features};
use highwater_network::{Proof, RequestContext};
use highwater_replication::cluster::records::FeatureRange;
use highwater_security::quotas::QuotaKind;
use highwater_wire::messages::api_versions_response::{
    ApiVersion, FinalizedFeatureKey, SupportedFeatureKey,
};
use highwater_wire::messages::{ApiVersionsRequest, ApiVersionsResponse};
use highwater_wire::{Reply, ResponseBody};
use kafka_protocol::ResponseError;
use kafka_protocol::protocol::StrBytes;

use super::kraft_version;
use crate::api::table::ApiEntry;
use crate::node::ClusterPart;

/// The version from which the client names its software.
const CLIENT_SOFTWARE_VERSION: i16 = 3;
/// The version from which a feature's lowest level may be 0.
const FEATURES_FROM_ZERO_VERSION: i16 = 4;
/// What a client sends as the node id if it expects no particular node.
const ANY_NODE: i32 = -1;
/// The client id with which `highwater health` asks a node that has no HTTP port.
const HEALTH_CHECK: &str = "highwater-health";

/// Answers with every API that the table has for the listener. A client software name or version that Kafka would not take (KIP-511) gets
/// INVALID_REQUEST; the connection goes on.
pub(crate) fn handle(
    part: &ClusterPart,
    served: impl Iterator<Item = &'static ApiEntry>,
    ctx: &RequestContext,
    request: ApiVersionsRequest,
) -> Reply {
    let image = part.controller.image();
    let config = part.config.current();
    let own_ids = compares_ids(&config, ctx).then(|| (&**image.cluster_id(), config.node_id));
    let checked = check_client_software(ctx, &request)
        .and_then(|()| check_ids(&request, own_ids))
        .and_then(|()| check_ready(part, ctx));
    let mut response = ApiVersionsResponse::default();
    if let Err(error) = checked {
        ctx.count_error(error);
        response.error_code = error.code();
        return ctx.encode(&response).into();
    }
    part.failovers.on_connected(ctx);
    response.api_keys = served.map(api_version).collect();
    if ctx.api_version > 0 {
        response.throttle_time_ms = ctx.throttle(&[QuotaKind::Request]);
    }
    let (supported, mut finalized) = (supported_features(), finalized_features(&image));
    if kraft_version::is_implied(&config, &image) {
        finalized.1.push((KRAFT_VERSION_FEATURE.to_owned(), 1));
    }
    ctx.encode(&with_features(
        response,
        ctx.api_version,
        supported,
        finalized,
    ))
    .into()
}

/// A health check fails until the initial data is loaded. All other clients are served meanwhile, as the load needs.
fn check_ready(part: &ClusterPart, ctx: &RequestContext) -> Result<(), ResponseError> {
    let is_health_check = ctx.client_id.as_deref() == Some(HEALTH_CHECK);
    if is_health_check && part.awaits_initial_data.load(Ordering::Acquire) {
        return Err(ResponseError::BrokerNotAvailable);
    }
    Ok(())
}

/// As in Kafka, neither a controller listener nor one that still waits for the client's login says whether the ids are right.
fn compares_ids(config: &BrokerConfig, ctx: &RequestContext) -> bool {
    let has_logged_in = matches!(ctx.session.proof(), Proof::Sasl | Proof::DelegationToken);
    (config.listeners.iter())
        .find(|listener| listener.name == ctx.listener.name)
        .is_some_and(|listener| has_logged_in || !listener.protocol.has_sasl())
}

/// A client may name the cluster and the node that its metadata has for this address (KIP-1242). If another broker has the address now, the
/// client is told to begin again with its bootstrap servers.
fn check_ids(request: &ApiVersionsRequest, own: Option<(&str, i32)>) -> Result<(), ResponseError> {
    match (request.cluster_id.as_deref(), request.node_id) {
        (None, ANY_NODE) => Ok(()),
        (None, _) | (_, ANY_NODE) => Err(ResponseError::InvalidRequest),
        (Some(cluster_id), node_id) if own.is_some_and(|own| own != (cluster_id, node_id)) => {
            Err(ResponseError::RebootstrapRequired)
        }
        _ => Ok(()),
    }
}

fn check_client_software(
    ctx: &RequestContext,
    request: &ApiVersionsRequest,
) -> Result<(), ResponseError> {
    if ctx.api_version < CLIENT_SOFTWARE_VERSION {
        return Ok(());
    }
    let (software, version) = (
        &request.client_software_name,
        &request.client_software_version,
    );
    if !is_legal_software_text(software) || !is_legal_software_text(version) {
        return Err(ResponseError::InvalidRequest);
    }
    ctx.metrics
        .census()
        .on_software(ctx.connection_id, software, version);
    tracing::debug!(
        client_id = ctx.client_id.as_deref(),
        software = software.as_str(),
        version = version.as_str(),
        peer = %ctx.peer,
        "client software"
    );
    Ok(())
}

/// Adds the features (KIP-584). Before version 4 a range that begins with 0 is left out,
/// because clients of that time refuse it.
fn with_features(
    response: ApiVersionsResponse,
    api_version: i16,
    supported: Vec<FeatureRange>,
    (epoch, finalized): (i64, Vec<(String, i16)>),
) -> ApiVersionsResponse {
    let supported = supported.into_iter().filter(|feature| {
        feature.min_supported_version > 0 || api_version >= FEATURES_FROM_ZERO_VERSION
    });
    let supported = supported.map(|feature| SupportedFeatureKey {
        name: StrBytes::from_string(feature.name),
        min_version: feature.min_supported_version,
        max_version: feature.max_supported_version,
    });
    let finalized = finalized
        .into_iter()
        .map(|(name, level)| FinalizedFeatureKey {
            name: StrBytes::from_string(name),
            min_version_level: level,
            max_version_level: level,
        });
    ApiVersionsResponse {
        supported_features: supported.collect(),
        finalized_features_epoch: epoch,
        finalized_features: finalized.collect(),
        ..response
    }
}

/// The answer to an ApiVersions version that we do not know: in version 0, with UNSUPPORTED_VERSION and the range of
/// ApiVersions alone, so that the client can ask again on the same connection (KIP-511).
pub(crate) fn unsupported_version(ctx: &RequestContext, entry: &ApiEntry) -> ResponseBody {
    ctx.count_error(ResponseError::UnsupportedVersion);
    let response = ApiVersionsResponse {
        error_code: ResponseError::UnsupportedVersion.code(),
        api_keys: vec![api_version(entry)],
        ..Default::default()
    };
    RequestContext {
        api_version: 0,
        ..ctx.clone()
    }
    .encode(&response)
}

fn api_version(entry: &ApiEntry) -> ApiVersion {
    ApiVersion {
        api_key: entry.key,
        min_version: entry.advertised_min_version,
        max_version: entry.max_version,
    }
}

/// Letters, digits, dots and dashes, beginning and ending with a letter or digit.
fn is_legal_software_text(text: &str) -> bool {
    let bytes = text.as_bytes();
    let edge = |byte: Option<&u8>| byte.is_some_and(u8::is_ascii_alphanumeric);
    edge(bytes.first())
        && edge(bytes.last())
        && bytes
            .iter()
            .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn software_names_follow_the_rule_of_kip_511() {
        for legal in ["librdkafka", "apache-kafka-java", "1.9.0-rc1", "a"] {
            assert!(is_legal_software_text(legal), "{legal}");
        }
        for illegal in ["", "-a", "a-", "a b", "a_b", ".", "ä"] {
            assert!(!is_legal_software_text(illegal), "{illegal}");
        }
    }

    #[test]
    fn a_client_names_both_ids_or_neither_and_they_are_the_brokers() {
        let code = |cluster_id: Option<&'static str>, node_id, own| {
            let cluster_id = cluster_id.map(StrBytes::from_static_str);
            let request = ApiVersionsRequest {
                cluster_id,
                node_id,
                ..Default::default()
            };
            check_ids(&request, own)
                .err()
                .map_or(0, |error| error.code())
        };
        let cases = [
            (None, -1),
            (Some("c"), 0),
            (None, 0),
            (Some("c"), -1),
            (Some("d"), 0),
            (Some("c"), 1),
        ];
        let codes = |own| cases.map(|(cluster_id, node_id)| code(cluster_id, node_id, own));
        assert_eq!(codes(Some(("c", 0))), [0, 0, 42, 42, 129, 129]);
        assert_eq!(codes(None), [0, 0, 42, 42, 0, 0]);
    }

    #[test]
    fn ranges_from_zero_are_sent_from_version_4() {
        let supported = || {
            [("from.one", 1), ("from.zero", 0)]
                .map(|(name, min_supported_version)| FeatureRange {
                    name: name.to_owned(),
                    min_supported_version,
                    max_supported_version: 2,
                })
                .to_vec()
        };
        for (version, names) in [(3, vec!["from.one"]), (4, vec!["from.one", "from.zero"])] {
            let finalized = (7, vec![("from.one".to_owned(), 2)]);
            let sent = with_features(
                ApiVersionsResponse::default(),
                version,
                supported(),
                finalized,
            );
            let sent_names: Vec<_> = sent
                .supported_features
                .iter()
                .map(|f| f.name.as_str())
                .collect();
            assert_eq!(sent_names, names, "version {version}");
            assert_eq!(sent.finalized_features.len(), 1);
        }
    }
}
