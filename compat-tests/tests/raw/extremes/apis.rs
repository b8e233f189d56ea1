//! Every API that a listener tells of, so that a new one cannot be left out.

use std::net::SocketAddr;

use bytes::BytesMut;
use fastrand::Rng;
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    AlterClientQuotasRequest, ApiKey, ApiVersionsRequest, CreateDelegationTokenRequest,
    ExpireDelegationTokenRequest, RenewDelegationTokenRequest, RequestKind, UpdateFeaturesRequest,
};

use super::USER;
use super::client::Client;
use super::value::{Codec, Usual, Value};
use crate::requests::{Subject, latest, variants};
use crate::rights::secured::log_in;
use crate::security_metadata::{quotas, scram};
use crate::support::{code, s};
use crate::versions::SERVED;

/// Requests with several odd values, for each valid one.
const COMBINATIONS: usize = 12;

/// The requests that odd ones are made of.
pub(super) struct ValidRequests {
    on: Subject,
    /// Where those of the common table are refused before most of their fields are looked at.
    others: Vec<(ApiKey, RequestKind)>,
}

impl ValidRequests {
    pub(super) fn new(on: Subject, users: SocketAddr) -> Self {
        let token = log_in(users, USER).call(3, &CreateDelegationTokenRequest::default());
        let token = token.unwrap();
        assert_eq!(token.error_code, code::NONE);
        let renew = RenewDelegationTokenRequest::default().with_hmac(token.hmac.clone());
        let expire = ExpireDelegationTokenRequest::default().with_hmac(token.hmac);
        let quota = quotas::entry(
            "user=other client-id=other",
            &[("producer_byte_rate", Some(1.0))],
        );
        let quota = AlterClientQuotasRequest::default().with_entries(vec![quota]);
        let credential = scram::change(&[], &[("other", 1, 4096)]);
        let feature = FeatureUpdateKey::default()
            .with_feature(s("transaction.version"))
            .with_max_version_level(2);
        let feature = UpdateFeaturesRequest::default().with_feature_updates(vec![feature]);
        let others = vec![
            (
                ApiKey::RenewDelegationToken,
                renew.with_renew_period_ms(60_000).into(),
            ),
            (
                ApiKey::ExpireDelegationToken,
                expire.with_expiry_time_period_ms(60_000).into(),
            ),
            (ApiKey::AlterClientQuotas, quota.into()),
            (ApiKey::AlterUserScramCredentials, credential.into()),
            (ApiKey::UpdateFeatures, feature.into()),
        ];
        Self { on, others }
    }

    /// In the nearest version that the codec has, or those that it lacks; none for an API that the table lacks.
    fn of(&self, key: i16, version: i16, usual: &Usual) -> Vec<Value> {
        let Some((api, min, max)) = SERVED.iter().find(|(api, ..)| *api as i16 == key) else {
            let latest = latest::questions(&self.on).into_iter();
            let own = latest.filter(|each| (each.key, each.version) == (key, version));
            let codec = Codec::new(key, version, usual);
            return own.map(|each| codec.parse(each.body.into())).collect();
        };
        let version = version.clamp(*min, *max);
        let others = self.others.iter().filter(|(other, _)| other == api);
        let mut requests = Vec::from_iter(others.map(|(_, request)| request.clone()));
        requests.extend(
            variants(*api, version, &self.on)
                .into_iter()
                .map(|(_, request)| request),
        );
        if *api == ApiKey::AddRaftVoter {
            // Only that of another cluster: the controller would call the host that an odd one names.
            requests.truncate(1);
        }
        let parse = |request: RequestKind| {
            let mut body = BytesMut::new();
            request.encode(&mut body, version).unwrap();
            Codec::new(key, version, usual).parse(body.freeze())
        };
        requests.into_iter().map(parse).collect()
    }
}

/// Sends each odd value of an API's first request in the latest version and in about one other, and a share of those of
/// its other requests. Gives the keys that were sent.
pub(super) fn send_every_api(
    mut client: Client,
    usual: &Usual,
    valid: &ValidRequests,
    left_out: &[i16],
    random: &mut Rng,
) -> Vec<i16> {
    let mut told = client
        .plain_call(0, 0, &ApiVersionsRequest::default())
        .api_keys;
    told.retain(|api| !left_out.contains(&api.api_key));
    assert!(!told.is_empty());
    told.sort_by_key(|api| api.api_key == ApiKey::DeleteTopics as i16);
    client.stop_waiting();
    for api in &told {
        let (key, max) = (api.api_key, api.max_version);
        // Produce is told from version 0, and served from 3.
        let min = api
            .min_version
            .max(if key == ApiKey::Produce as i16 { 3 } else { 0 });
        for version in min..=max {
            let codec = Codec::new(key, version, usual);
            let mut requests = valid.of(key, version, usual);
            if requests.is_empty() {
                requests.push(codec.usual_request());
            }
            for (index, valid) in requests.iter().enumerate() {
                let share =
                    (max - min + 1) as usize * if index == 0 { 1 } else { requests.len() - 1 };
                let is_drawn =
                    |random: &mut Rng| (index, version) == (0, max) || random.usize(..share) == 0;
                let mut odd = codec.odd_requests(valid);
                odd.retain(|_| is_drawn(random));
                for _ in 0..COMBINATIONS {
                    odd.extend(is_drawn(random).then(|| codec.with_odd_values(valid, 3, random)));
                }
                for (place, request) in odd {
                    client.odd_values =
                        vec![format!("request {index} in version {version}: {place}")];
                    client.send_body(0, key, version, &codec.encode(&request));
                    client.read(0, key);
                }
            }
        }
    }
    told.iter().map(|api| api.api_key).collect()
}
