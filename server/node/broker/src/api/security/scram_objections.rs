//! The parts of an AlterUserScramCredentials request that a node refuses by what it knows itself.

use std::collections::BTreeMap;
use std::sync::Arc;

use highwater_host::task;
use highwater_replication::cluster::ClusterImage;
use highwater_replication::cluster::scram::ITERATIONS;
use highwater_security::sasl::scram::{Algorithm, ScramCredential};
use kafka_protocol::ResponseError;
use kafka_protocol::messages::AlterUserScramCredentialsRequest;

use super::scram_credentials::Results;
use crate::api::refusal::Refusal;
use crate::node::ClusterPart;
use crate::security::NodeSecurity;

/// So many passwords of one request are compared with the empty one, which takes milliseconds each. A later one that
/// is empty is stored, and logs nobody in.
const MAX_COMPARED: usize = 64;

/// Takes the users out of `request` whose change is refused, and gives their results.
pub(super) async fn take_objected(
    part: &ClusterPart,
    request: &mut AlterUserScramCredentialsRequest,
) -> Results {
    let (security, image) = (Arc::clone(&part.security), part.controller.image());
    let asked = request.clone();
    let judging = task::spawn_blocking(move || objections(&security, &image, &asked));
    let objections = judging.await.unwrap_or_else(|error| {
        tracing::error!(%error, "checking SCRAM credentials failed");
        let deleted = request.deletions.iter().map(|one| &one.name);
        let users = deleted.chain(request.upsertions.iter().map(|one| &one.name));
        let unchecked = users.map(|user| {
            (
                user.to_string(),
                "The credential could not be validated because of an \
             internal error",
            )
        });
        unchecked.collect()
    });
    (request.deletions).retain(|one| !objections.contains_key(&*one.name));
    (request.upsertions).retain(|one| !objections.contains_key(&*one.name));
    let refused = |(user, reason): (String, &'static str)| {
        let refusal = Refusal::new(ResponseError::UnacceptableCredential, reason);
        (user, Some(refusal))
    };
    objections.into_iter().map(refused).collect()
}

/// The reasons, by user. Unknown mechanisms and wrong counts of iterations are left to the controller's rule.
fn objections(
    security: &NodeSecurity,
    image: &ClusterImage,
    request: &AlterUserScramCredentialsRequest,
) -> BTreeMap<String, &'static str> {
    let mut found = BTreeMap::new();
    for deletion in &request.deletions {
        let reason = Algorithm::from_code(deletion.mechanism)
            .and_then(|algorithm| security.objection(image, &deletion.name, algorithm, None));
        found.extend(reason.map(|reason| (deletion.name.to_string(), reason)));
    }
    for (place, new) in request.upsertions.iter().enumerate() {
        let user = &*new.name;
        let algorithm = Algorithm::from_code(new.mechanism)
            .filter(|_| ITERATIONS.contains(&new.iterations) && !found.contains_key(user));
        let Some(algorithm) = algorithm else {
            continue;
        };
        let (salted, salt) = (&new.salted_password, &new.salt);
        let keys = ScramCredential::from_salted_password(algorithm, salted, salt, new.iterations);
        if salted.is_empty() || (place < MAX_COMPARED && keys.is_of_password(algorithm, "")) {
            found.insert(user.to_owned(), "Password must not be empty");
        } else if let Some(reason) = security.objection(image, user, algorithm, Some(&keys)) {
            found.insert(user.to_owned(), reason);
        }
    }
    found
}
