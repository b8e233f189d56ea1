//! Clients against servers, in memory.

mod damage;
mod jaas;
mod oauth;
mod passwords;
mod provider;

use crate::sasl::*;

fn settings(entries: &[(&str, &str)]) -> Settings {
    let owned = |(key, value): &(&str, &str)| ((*key).to_owned(), (*value).to_owned());
    entries.iter().map(owned).collect()
}

fn with_entry(mechanism: Mechanism, options: &[(&str, &str)]) -> Settings {
    let entry = JaasEntry::text(mechanism, options.iter().copied());
    settings(&[("sasl.jaas.config", &entry)])
}

fn server(mechanism: Mechanism, options: &[(&str, &str)]) -> ServerMechanism {
    ServerMechanism::new(mechanism, &with_entry(mechanism, options), None).unwrap()
}

fn client(mechanism: Mechanism, options: &[(&str, &str)]) -> ClientLogin {
    ClientLogin::new(mechanism, &with_entry(mechanism, options), None).unwrap()
}

/// The server's last step, which the client agrees with, and the number of rounds.
async fn log_in(
    client: &ClientLogin,
    server: &ServerMechanism,
    credentials: &dyn Credentials,
) -> (Step, usize) {
    let (mut asking, mut token) = client.begin().await.unwrap();
    let mut answering = server.begin();
    let mut rounds = 0;
    loop {
        rounds += 1;
        if let Some(work) = answering.slow_work() {
            work.await;
        }
        match answering.step(&token, credentials, highwater_host::clock::now_ms()) {
            Step::Challenge(answer) => token = asking.step(&answer).await.unwrap().unwrap(),
            last => {
                if let Step::Done { reply, .. } = &last {
                    assert_eq!(asking.step(reply).await, Ok(None));
                }
                return (last, rounds);
            }
        }
    }
}

/// The principal, or the reason for the log.
fn outcome(step: &Step) -> Result<&str, &str> {
    match step {
        Step::Done { principal, .. } => Ok(principal),
        Step::Failed { reason, .. } => Err(reason),
        Step::Challenge(_) => panic!("the login is not over"),
    }
}

fn message(step: &Step) -> &str {
    match step {
        Step::Failed { message, .. } => message,
        other => panic!("{other:?}"),
    }
}
