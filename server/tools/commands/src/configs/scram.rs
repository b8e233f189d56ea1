//! The SCRAM credentials of users. A password is salted here, and never sent.

use std::io::Write;

use anyhow::{Result, anyhow, bail, ensure};
use highwater_cluster::scram::{ITERATIONS, ScramMechanism};
use highwater_cluster_client::admin::{Cluster, KafkaError};
use highwater_security::sasl::scram::{Algorithm, random_salt, salted_password};
use highwater_tool_basics::printable::cell;
use kafka_protocol::ResponseError;
use kafka_protocol::messages::alter_user_scram_credentials_request::{
    ScramCredentialDeletion, ScramCredentialUpsertion,
};
use kafka_protocol::messages::describe_user_scram_credentials_request::UserName;
use kafka_protocol::messages::{
    AlterUserScramCredentialsRequest, DescribeUserScramCredentialsRequest,
};

use super::parse::Settings;

/// Prints a line for `user`, or for all users, if they have a credential.
pub(super) async fn describe(
    cluster: &Cluster,
    user: Option<&str>,
    out: &mut dyn Write,
) -> Result<()> {
    let users = user.map(|user| vec![UserName::default().with_name(user.to_owned().into())]);
    let request = DescribeUserScramCredentialsRequest::default().with_users(users);
    let response = cluster
        .call_any("describeUserScramCredentials", &request)
        .await?;
    KafkaError::check(response.error_code, response.error_message.as_deref())?;
    for result in &response.results {
        if result.error_code == ResponseError::ResourceNotFound.code() {
            continue;
        }
        KafkaError::check(result.error_code, result.error_message.as_deref())?;
        let infos = result.credential_infos.iter().map(|info| {
            let name =
                ScramMechanism::from_code(info.mechanism).map_or("UNKNOWN", ScramMechanism::name);
            format!("{name}=iterations={}", info.iterations)
        });
        let infos = Vec::from_iter(infos).join(", ");
        writeln!(
            out,
            "SCRAM credential configs for user-principal '{}' are {infos}",
            cell(&result.user)
        )?;
    }
    Ok(())
}

/// Sets and deletes credentials of `user`; the keys are names of mechanisms. Each takes a request of its own, since a
/// request may name a user only once.
pub(super) async fn alter(
    cluster: &Cluster,
    user: &str,
    added: &Settings,
    deleted: &[&str],
) -> Result<()> {
    let mut requests = Vec::new();
    for mechanism in deleted
        .iter()
        .filter_map(|name| ScramMechanism::from_name(name))
    {
        let deletion = ScramCredentialDeletion::default()
            .with_name(user.to_owned().into())
            .with_mechanism(mechanism.code());
        requests.push(AlterUserScramCredentialsRequest::default().with_deletions(vec![deletion]));
    }
    for (name, text) in added {
        let upsertion = upsertion(name, text)?.with_name(user.to_owned().into());
        requests.push(AlterUserScramCredentialsRequest::default().with_upsertions(vec![upsertion]));
    }
    for request in &requests {
        let response = cluster.call_controller("alterUserScramCredentials", request);
        for result in response.await?.results {
            KafkaError::check(result.error_code, result.error_message.as_deref())?;
        }
    }
    Ok(())
}

/// Reads `password=secret` or `iterations=8192,password=secret`.
fn upsertion(mechanism: &str, text: &str) -> Result<ScramCredentialUpsertion> {
    let invalid = || {
        anyhow!(
            "Invalid credential property {}: [password=PASSWORD] or [iterations=COUNT,password=PASSWORD] is expected",
            mechanism.replace('-', "_")
        )
    };
    let algorithm =
        ScramMechanism::from_name(mechanism).and_then(|known| Algorithm::from_code(known.code()));
    let algorithm = algorithm.ok_or_else(invalid)?;
    let counted = text
        .strip_prefix("iterations=")
        .and_then(|rest| rest.split_once(','));
    let (count, rest) = counted.unwrap_or(("-1", text));
    let password = rest.strip_prefix("password=").ok_or_else(invalid)?;
    let (least, most) = ITERATIONS.into_inner();
    let count: i32 = count.parse().map_err(|_| invalid())?;
    let iterations = if count == -1 { least } else { count };
    if iterations < least {
        bail!("Iterations {count} is less than the minimum {least} required for {mechanism}");
    }
    if iterations > most {
        bail!("Iterations {count} is more than the maximum {most} allowed for {mechanism}");
    }
    ensure!(!password.is_empty(), "Password must not be empty");
    let salt = random_salt();
    Ok(ScramCredentialUpsertion::default()
        .with_mechanism(algorithm.code())
        .with_iterations(iterations)
        .with_salted_password(salted_password(algorithm, password, &salt, iterations).into())
        .with_salt(salt.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_is_all_that_follows_its_key() {
        for (text, iterations) in [
            ("password=a,b=c", 4096),
            ("iterations=4097,password=a,b=c", 4097),
        ] {
            let made = upsertion("SCRAM-SHA-512", text).expect(text);
            assert_eq!((made.mechanism, made.iterations), (2, iterations));
            assert_eq!(
                made.salted_password,
                salted_password(Algorithm::Sha512, "a,b=c", &made.salt, iterations)
            );
        }
    }

    #[test]
    fn no_error_shows_the_password() {
        for text in [
            "hunter2",
            "iterations=x,password=hunter2",
            "iterations=1,password=hunter2",
            "password=",
        ] {
            let error = upsertion("SCRAM-SHA-256", text)
                .expect_err(text)
                .to_string();
            assert!(!error.contains("hunter2"), "{error}");
        }
    }
}
