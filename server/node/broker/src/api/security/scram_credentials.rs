//! DescribeUserScramCredentials and AlterUserScramCredentials (KIP-554).

use std::collections::{BTreeMap, BTreeSet};

use highwater_controller::authorizer::{Operation, ResourceType};
use highwater_controller::scram_record;
use highwater_error_code::ErrorCode;
use highwater_network::RequestContext;
use highwater_replication::cluster::MetadataRecord;
use highwater_replication::cluster::acls::CLUSTER_NAME;
use highwater_replication::cluster::records::{
    RemoveUserScramCredentialRecord, UserScramCredentialRecord,
};
use highwater_replication::cluster::scram::{
    ScramCredentials, ScramError, ScramMechanism, alter_scram_credentials,
};
use highwater_security::sasl::scram::{Algorithm, ScramCredential};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_user_scram_credentials_request::ScramCredentialUpsertion;
use kafka_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use kafka_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use kafka_protocol::messages::*;

use super::scram_objections::take_objected;
use crate::api::coordinator_answer::{error_message, text};
use crate::api::forwarding::Screened;
use crate::api::metadata_change::submit_entries;
use crate::api::refusal::{Refusable, Refusal};
use crate::node::ClusterPart;

pub(super) fn describe(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &DescribeUserScramCredentialsRequest,
) -> Result<DescribeUserScramCredentialsResponse, Refusal> {
    let image = part.controller.image();
    let credentials = image.scram_credentials();
    let mut is_repeated: BTreeMap<&str, bool> = BTreeMap::new();
    for user in request.users.iter().flatten() {
        is_repeated
            .entry(&user.name)
            .and_modify(|again| *again = true)
            .or_default();
    }
    if is_repeated.is_empty() {
        is_repeated.extend(credentials.users().map(|user| (user, false)));
    }
    let results = is_repeated.into_iter().map(|(user, is_repeated)| {
        let result = DescribeUserScramCredentialsResult::default().with_user(text(user));
        let infos = infos(credentials, user);
        let (error, reason) = match (is_repeated, infos.is_empty()) {
            (false, false) => return result.with_credential_infos(infos),
            (false, true) => (
                ResponseError::ResourceNotFound,
                "Attempt to describe a user credential that does not exist",
            ),
            (true, _) => (
                ResponseError::DuplicateResource,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
        };
        Refusal::new(error, reason).count_for(ctx, format_args!("user {user}"));
        result
            .with_error_code(error.code())
            .with_error_message(Some(error_message(format!("{reason}: {user}"))))
    });
    Ok(DescribeUserScramCredentialsResponse::default().with_results(results.collect()))
}

fn infos(credentials: &ScramCredentials, user: &str) -> Vec<CredentialInfo> {
    let own = ScramMechanism::ALL
        .into_iter()
        .filter_map(|mechanism| credentials.get(user, mechanism));
    own.map(|one| {
        CredentialInfo::default()
            .with_mechanism(one.mechanism)
            .with_iterations(one.iterations)
    })
    .collect()
}

impl Refusable for DescribeUserScramCredentialsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> DescribeUserScramCredentialsResponse {
        let result = DescribeUserScramCredentialsResult::default()
            .with_error_code(refusal.code())
            .with_error_message(None);
        DescribeUserScramCredentialsResponse::default()
            .with_error_code(refusal.code())
            .with_error_message(None)
            .with_results(vec![result; self.users.as_ref().map_or(0, Vec::len)])
    }
}

pub(super) async fn alter(
    part: &ClusterPart,
    ctx: &RequestContext,
    request: &AlterUserScramCredentialsRequest,
) -> Result<AlterUserScramCredentialsResponse, Refusal> {
    let mut request = request.clone();
    let objected = take_objected(part, &mut request).await;
    let deletions = request
        .deletions
        .iter()
        .map(|deletion| RemoveUserScramCredentialRecord {
            name: deletion.name.to_string(),
            mechanism: deletion.mechanism,
        });
    let deletions = deletions.collect();
    let upsertions = request.upsertions.iter().map(record).collect();
    let submitted = submit_entries(
        part,
        ctx,
        move |image| alter_scram_credentials(image.scram_credentials(), deletions, upsertions),
        |record| match record {
            MetadataRecord::UserScramCredential(it) => Some(it.name.clone()),
            MetadataRecord::RemoveUserScramCredential(it) => Some(it.name.clone()),
            _ => None,
        },
    );
    let mut results: Results = match submitted.await {
        Ok((results, mut without_room)) => {
            let explained = |(user, result): (String, Result<(), ScramError>)| {
                let refusal = result.err().map(|error| refusal(part, &user, error));
                let refusal = refusal.or_else(|| without_room.remove(&user).map(Refusal::from));
                (user, refusal)
            };
            results.into_iter().map(explained).collect()
        }
        Err(error) => all_refused(&request, &error.into()),
    };
    results.extend(objected);
    Ok(counted_response(ctx, results))
}

fn refusal(part: &ClusterPart, user: &str, error: ScramError) -> Refusal {
    let mut text = error.to_string();
    if error == ScramError::NothingToDelete && part.security.source_of(user).is_some() {
        text += ": the user is defined in a JAAS entry. Remove it there, or first set a SCRAM password for the user \
             and then delete that credential";
    }
    Refusal::new(error.error_code(), text)
}

/// What is stored in place of the salted password. For an unknown mechanism, which the rule refuses, it has no keys.
fn record(upsertion: &ScramCredentialUpsertion) -> UserScramCredentialRecord {
    let ScramCredentialUpsertion {
        name,
        mechanism,
        iterations,
        salt,
        salted_password,
        ..
    } = upsertion;
    match Algorithm::from_code(*mechanism) {
        Some(algorithm) => {
            let credential = ScramCredential::from_salted_password(
                algorithm,
                salted_password,
                salt,
                *iterations,
            );
            scram_record(name, algorithm, credential)
        }
        None => UserScramCredentialRecord {
            name: name.to_string(),
            mechanism: *mechanism,
            ..Default::default()
        },
    }
}

/// Each user, with the refusal of its change if there is one.
pub(super) type Results = Vec<(String, Option<Refusal>)>;

fn all_refused(request: &AlterUserScramCredentialsRequest, refusal: &Refusal) -> Results {
    let deleted = request.deletions.iter().map(|deletion| &*deletion.name);
    let users: BTreeSet<&str> = deleted
        .chain(request.upsertions.iter().map(|upsertion| &*upsertion.name))
        .collect();
    users
        .into_iter()
        .map(|user| (user.to_owned(), Some(refusal.clone())))
        .collect()
}

fn counted_response(ctx: &RequestContext, results: Results) -> AlterUserScramCredentialsResponse {
    for (user, refusal) in &results {
        if let Some(refusal) = refusal {
            refusal.count_for(ctx, format_args!("user {user}"));
        }
    }
    response(results)
}

fn response(results: Results) -> AlterUserScramCredentialsResponse {
    let results = results.into_iter().map(|(user, refusal)| {
        let (code, message) = refusal.as_ref().map_or((0, None), Refusal::fields);
        AlterUserScramCredentialsResult::default()
            .with_user(user.into())
            .with_error_code(code)
            .with_error_message(message)
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}

impl Refusable for AlterUserScramCredentialsRequest {
    fn refused(&self, refusal: &Refusal, _version: i16) -> AlterUserScramCredentialsResponse {
        response(all_refused(self, refusal))
    }
}

/// The controller may lack the listeners, and so the users, of the broker that is asked.
impl Screened for AlterUserScramCredentialsRequest {
    async fn take_answered(
        &mut self,
        part: &ClusterPart,
        ctx: &RequestContext,
    ) -> Option<AlterUserScramCredentialsResponse> {
        // A client that may not change users must not learn which exist. The controller refuses its request.
        if !(part.authorizer).allows_quietly(
            ctx,
            Operation::Alter,
            ResourceType::Cluster,
            CLUSTER_NAME,
        ) {
            return None;
        }
        let objected = take_objected(part, self).await;
        (!objected.is_empty()).then(|| counted_response(ctx, objected))
    }

    fn merge(response: &mut Self::Response, other: Self::Response) {
        response.results.extend(other.results);
    }
}
