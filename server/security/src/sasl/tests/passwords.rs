use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use ring::{digest, hmac};

use super::*;
use crate::sasl::scram::{Algorithm, salted_password};

const SCRAM: Mechanism = Mechanism::ScramSha256;
const BY_PASSWORD: [Mechanism; 3] = [Mechanism::Plain, SCRAM, Mechanism::ScramSha512];

/// Has the user "stored", and the tokens "live" and "old" of "owner".
struct Metadata;

impl Credentials for Metadata {
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<ScramCredential> {
        let algorithm = mechanism.scram().filter(|_| user == "stored")?;
        Some(ScramCredential::from_password(
            algorithm, "new", b"salt", 4096,
        ))
    }

    fn token(&self, id: &str) -> Option<Token> {
        let lives = [("live", i64::MAX), ("old", 1)];
        Some(Token {
            owner: "User:owner".to_owned(),
            hmac: token_hmac("secret", id),
            expires_at_ms: lives.iter().find(|(known, _)| *known == id)?.1,
        })
    }
}

async fn attempt(server: &ServerMechanism, user: &str, password: &str) -> (Step, usize) {
    let options = [("username", user), ("password", password)];
    log_in(&client(server.mechanism(), &options), server, &Metadata).await
}

fn challenge(exchange: &mut ServerExchange, first: &str) -> String {
    match exchange.step(first.as_bytes(), &Metadata, 0) {
        Step::Challenge(answer) => String::from_utf8(answer).unwrap(),
        other => panic!("{other:?}"),
    }
}

#[tokio::test]
async fn only_the_right_password_logs_in_and_a_failure_does_not_tell_who_exists() {
    for mechanism in BY_PASSWORD {
        let server = server(mechanism, &[("user_a,=:é", "pä ss"), ("user_*", "x")]);
        server.prepare().await.unwrap();
        let (done, _) = attempt(&server, "a,=:é", "pä ss").await;
        assert_eq!(outcome(&done), Ok("User:a,=:é"));
        let (wrong, wrong_rounds) = attempt(&server, "a,=:é", "x").await;
        let (unknown, unknown_rounds) = attempt(&server, "b\n", "x").await;
        assert_eq!(outcome(&wrong), Err("wrong password"));
        assert_eq!(outcome(&unknown), Err("unknown user for this mechanism"));
        assert_eq!(
            (message(&wrong), wrong_rounds),
            (message(&unknown), unknown_rounds)
        );
        assert!(matches!(unknown, Step::Failed { user: Some(user), .. } if user == "b\\n"));
        let (wildcard, _) = attempt(&server, "*", "x").await;
        assert_eq!(
            outcome(&wildcard),
            Err("the user name * is reserved as the wildcard in ACLs")
        );
    }
}

#[test]
fn plain_has_three_parts_and_acts_as_nobody_else() {
    let server = server(Mechanism::Plain, &[("user_a", "b"), ("user_e", "")]);
    let step = |token: &str| server.begin().step(token.as_bytes(), &NoCredentials, 0);
    assert_eq!(outcome(&step("a\0a\0b")), Ok("User:a"));
    for (token, expected) in [
        ("c\0a\0b", "authorization id"),
        ("a\0b", "expected 3 tokens, got 2"),
        ("\0a\0b\0\0", "expected 3 tokens, got 4"),
        ("\0\0b", "username not specified"),
        ("\0e\0", "password not specified"),
    ] {
        assert!(message(&step(token)).contains(expected), "{token:?}");
    }
}

#[tokio::test]
async fn a_stored_credential_replaces_that_of_the_jaas_entry() {
    let server = server(SCRAM, &[("user_stored", "old")]);
    let (new, _) = attempt(&server, "stored", "new").await;
    let (old, _) = attempt(&server, "stored", "old").await;
    let reason = "wrong password: the SCRAM credential in the cluster metadata applies, not the password in --sasl or the JAAS entry";
    assert_eq!(
        (outcome(&new), outcome(&old)),
        (Ok("User:stored"), Err(reason))
    );
}

#[tokio::test]
async fn a_delegation_token_acts_as_its_owner_until_it_expires() {
    let server = server(SCRAM, &[]);
    let by_token = async |id, secret| {
        let password = BASE64_STANDARD.encode(token_hmac(secret, id));
        let options = [
            ("username", id),
            ("password", &password),
            ("tokenauth", "true"),
        ];
        log_in(&client(SCRAM, &options), &server, &Metadata).await.0
    };
    assert!(matches!(
        by_token("live", "secret").await,
        Step::Done { principal, by_token: true, expires_at_ms: Some(i64::MAX), .. } if principal == "User:owner"
    ));
    for (id, secret, expected) in [
        ("live", "other", "wrong password"),
        ("old", "secret", "the delegation token has expired"),
        ("stored", "secret", "unknown delegation token"),
    ] {
        assert_eq!(outcome(&by_token(id, secret).await), Err(expected));
    }
    let mut again = server.begin();
    challenge(&mut again, "n,,n=live,r=x,tokenauth=true");
    assert!(again.slow_work().is_none(), "its keys are kept");
}

#[test]
fn an_unknown_name_keeps_its_salt() {
    let salt = |name: &str| {
        let answer = challenge(&mut server(SCRAM, &[]).begin(), &format!("n,,n={name},r=x"));
        answer.split_once(",s=").unwrap().1.to_owned()
    };
    assert_eq!(salt("a"), salt("a"));
    assert_ne!(salt("a"), salt("b"));
}

#[test]
fn the_keys_are_those_of_rfc_7677() {
    let salt = BASE64_STANDARD.decode("W22ZaJ0SNY7soEsUEjb6gQ==").unwrap();
    let credential = ScramCredential::from_password(Algorithm::Sha256, "pencil", &salt, 4096);
    let nonce = "rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
    let transcript = format!(
        "n=user,r=rOprNGfwEbeRWgbNEkqO,r={nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096,c=biws,r={nonce}"
    );
    let key = hmac::Key::new(hmac::HMAC_SHA256, &credential.server_key);
    assert_eq!(
        BASE64_STANDARD.encode(hmac::sign(&key, transcript.as_bytes())),
        "6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
    );
}

#[test]
fn the_last_message_has_the_nonce_of_this_login_also_in_the_form_of_old_librdkafka() {
    let sign = |key: &[u8], text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), text.as_bytes())
    };
    let client_key = sign(
        &salted_password(Algorithm::Sha256, "new", b"salt", 4096),
        "Client Key",
    );
    let stored_key = digest::digest(&digest::SHA256, client_key.as_ref());
    for (form, is_taken) in [
        ("{}", true),
        ("mine{}", true),
        ("x{}", false),
        ("mine", false),
    ] {
        let mut exchange = server(SCRAM, &[]).begin();
        let answer = challenge(&mut exchange, "n,a=stored,n=stored,r=mine");
        let nonce = &answer.split(',').next().unwrap()[2..];
        let last = format!("c=biws,r={}", form.replace("{}", nonce));
        let signature = sign(
            stored_key.as_ref(),
            &format!("n=stored,r=mine,{answer},{last}"),
        );
        let pairs = client_key.as_ref().iter().zip(signature.as_ref());
        let proof = BASE64_STANDARD.encode(pairs.map(|(a, b)| a ^ b).collect::<Vec<_>>());
        let step = exchange.step(format!("{last},p={proof}").as_bytes(), &Metadata, 0);
        assert_eq!(outcome(&step).is_ok(), is_taken, "{form}");
    }
}

#[tokio::test]
async fn a_client_does_not_believe_a_server_that_lacks_the_credential() {
    let client = client(SCRAM, &[("username", "a"), ("password", "b")]);
    for (first, is_answered) in [
        ("r={}x,s=c2FsdA==,i=4096", true),
        ("r={}x,s=c2FsdA==,i=1", false),
        ("r={}x,s=c2FsdA==,i=2000000000", false),
        ("r=x,s=c2FsdA==,i=4096", false),
    ] {
        let (mut exchange, token) = client.begin().await.unwrap();
        let token = String::from_utf8(token).unwrap();
        let first = first.replace("{}", token.split_once(",r=").unwrap().1);
        assert_eq!(exchange.step(first.as_bytes()).await.is_ok(), is_answered);
        if is_answered {
            exchange.step(b"v=AAAA").await.unwrap_err();
        }
    }
}

/// Has one stored password for everybody, and a node that logs in as "node" with "old".
struct OfCluster {
    stored: &'static str,
    secret: &'static str,
}

impl Credentials for OfCluster {
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<ScramCredential> {
        let algorithm = mechanism.scram().filter(|_| user != "unknown")?;
        Some(ScramCredential::from_password(
            algorithm,
            self.stored,
            b"salt",
            4097,
        ))
    }

    fn token(&self, _: &str) -> Option<Token> {
        None
    }

    fn own_password(&self, user: &str, _: Mechanism) -> Option<&str> {
        (user == "node").then_some("old")
    }

    fn salt_secret(&self) -> Option<std::sync::Arc<str>> {
        Some(self.secret.into())
    }

    fn usual_iterations(&self, _: Mechanism) -> Option<i32> {
        Some(4097)
    }
}

#[tokio::test]
async fn the_old_password_of_the_nodes_counts_only_with_the_clusters_secret() {
    let (server, stored) = (server(SCRAM, &[]), "new");
    for (user, password, secret, is_in) in [
        ("node", "old", Some("ours"), true),
        ("node", "new", Some("ours"), true),
        ("node", "old", Some("theirs"), false),
        ("node", "old", None, false),
        ("node", "wrong", Some("ours"), false),
        ("other", "old", Some("ours"), false),
    ] {
        let client = client(SCRAM, &[("username", user), ("password", password)]);
        if let Some(secret) = secret {
            client.show_membership(std::sync::Arc::new(OfCluster { stored, secret }));
        }
        let (step, _) = log_in(
            &client,
            &server,
            &OfCluster {
                stored,
                secret: "ours",
            },
        )
        .await;
        assert_eq!(
            outcome(&step).is_ok(),
            is_in,
            "{user} {password} {secret:?}"
        );
    }
}

#[tokio::test]
async fn an_empty_password_that_is_stored_logs_nobody_in() {
    for stored in ["", "\0"] {
        let client = client(SCRAM, &[("username", "a"), ("password", "")]);
        let (step, _) = log_in(
            &client,
            &server(SCRAM, &[]),
            &OfCluster {
                stored,
                secret: "s",
            },
        )
        .await;
        assert_eq!(outcome(&step), Err("the password is empty"));
    }
}

#[test]
fn an_unknown_name_is_told_the_usual_iterations() {
    let cluster = OfCluster {
        stored: "a",
        secret: "s",
    };
    let step = (server(SCRAM, &[]).begin()).step(b"n,,n=unknown,r=x", &cluster, 0);
    assert!(matches!(step, Step::Challenge(answer) if answer.ends_with(b",i=4097")));
}
