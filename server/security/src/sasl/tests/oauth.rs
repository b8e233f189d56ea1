use std::time::Duration;

use highwater_host::clock::now_ms;
use serde_json::json;
use test_clock::{finish, until};

use super::provider::{HttpServer, Signer};
use super::*;
use crate::tls::{Authority, ServerTls};

const OAUTH: Mechanism = Mechanism::OAuthBearer;
const JWKS_URL: &str = "sasl.oauthbearer.jwks.endpoint.url";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
const ISSUER: (&str, &str) = ("sasl.oauthbearer.expected.issuer", "us");
const AUDIENCE: (&str, &str) = ("sasl.oauthbearer.expected.audience", "other, kafka");

async fn signed(url: &str, more: &[(&str, &str)]) -> Result<ServerMechanism, SaslError> {
    let entries = [&[(JWKS_URL, url), ISSUER, AUDIENCE], more].concat();
    let server = ServerMechanism::new(OAUTH, &settings(&entries), None)?;
    server.prepare().await.map(|()| server)
}

fn show(server: &ServerMechanism, token: &str) -> Step {
    let mut exchange = server.begin();
    let first = format!("n,,\x01auth=Bearer {token}\x01traceId=7\x01\x01");
    match exchange.step(first.as_bytes(), &NoCredentials, now_ms()) {
        Step::Challenge(json) => {
            let failure = exchange.step(b"\x01", &NoCredentials, now_ms());
            assert_eq!(message(&failure).as_bytes(), json);
            failure
        }
        last => last,
    }
}

#[tokio::test]
async fn unsecured_tokens_log_in_with_a_warning_and_need_their_scope() {
    let server = server(OAUTH, &[("unsecuredValidatorRequiredScope", "b")]);
    assert!(server.warnings()[0].contains("UNSECURED"));
    let with_scope = async |scope| {
        let options = [
            ("unsecuredLoginStringClaim_sub", "alice"),
            ("unsecuredLoginListClaim_scope", scope),
            ("unsecuredLoginExtension_traceId", "7"),
        ];
        log_in(&client(OAUTH, &options), &server, &NoCredentials)
            .await
            .0
    };
    let done = with_scope("|a|b").await;
    assert_eq!(outcome(&done), Ok("User:alice"));
    assert!(matches!(done, Step::Done { expires_at_ms: Some(end), .. } if end > now_ms()));
    let expected = r#"{"status":"insufficient_scope", "scope":"b"}"#;
    assert_eq!(message(&with_scope("|a").await), expected);
    assert!(outcome(&show(&server, &Signer::new("k").token(&json!({})))).is_err());
}

#[tokio::test]
async fn a_signed_token_needs_the_signature_and_every_claim() {
    let (signer, folder) = (Signer::new("k"), tempfile::tempdir().unwrap());
    let path = folder.path().join("jwks.json");
    std::fs::write(&path, format!("\u{feff}{}\r\n", signer.jwks())).unwrap();
    let server = signed(&format!("file://{}", path.display()), &[])
        .await
        .unwrap();
    assert!(server.warnings().is_empty());
    assert_eq!(
        outcome(&show(&server, &signer.token(&json!({})))),
        Ok("User:alice")
    );
    let forged = show(&server, &Signer::new("k").token(&json!({})));
    assert_eq!(outcome(&forged), Err("the signature is wrong"));
    assert_eq!(message(&forged), r#"{"status":"invalid_token"}"#);
    let now = now_ms() / 1000;
    for (changes, expected) in [
        (json!({"alg": "none"}), "algorithm 'none'"),
        (json!({"alg": "HS256"}), "algorithm 'HS256'"),
        (json!({"alg": "RS256"}), "signature is wrong"),
        (json!({"iss": "them"}), "issuer 'them'"),
        (json!({"iss": null}), "issuer ''"),
        (json!({"aud": "x"}), "audience 'x'"),
        (json!({"aud": null}), "audience ''"),
        (json!({"exp": now - 31}), "expired"),
        (json!({"exp": null}), "no claim exp"),
        (json!({"iat": null}), "no claim iat"),
        (json!({"nbf": now + 36_000}), "in the future"),
        (json!({"sub": " "}), "no claim sub"),
        (json!({"sub": "*"}), "wildcard"),
    ] {
        let step = show(&server, &signer.token(&changes));
        assert!(
            outcome(&step).is_err_and(|it| it.contains(expected)),
            "{step:?}"
        );
    }
}

#[tokio::test]
async fn a_token_that_openssl_signed_with_rsa_is_taken() {
    let (jwks, token) = include_str!("rs256.txt").split_once('\n').unwrap();
    let provider = HttpServer::start(jwks.to_owned(), None).await;
    let server = signed(&provider.url, &[]).await.unwrap();
    assert_eq!(outcome(&show(&server, token.trim())), Ok("User:alice"));
}

#[tokio::test]
async fn issuer_and_audience_are_required_unless_waived() {
    let waiver = ("sasl.oauthbearer.allow.unverified.audience", "true");
    let made = |more: &[(&str, &str)]| {
        let entries = [&[(JWKS_URL, "http://provider.invalid")], more].concat();
        ServerMechanism::new(OAUTH, &settings(&entries), None)
    };
    assert_eq!(made(&[AUDIENCE]).unwrap_err().key, ISSUER.0);
    assert_eq!(made(&[ISSUER]).unwrap_err().key, AUDIENCE.0);
    assert!(made(&[ISSUER, waiver]).unwrap().warnings()[0].contains("not https"));
}

#[tokio::test]
async fn an_unknown_key_is_fetched_and_strangers_do_not_drive_that() {
    let (old, new) = (Signer::new("old"), Signer::new("new"));
    let provider = HttpServer::start(old.jwks(), None).await;
    let server = signed(&provider.url, &[]).await.unwrap();
    provider.answer(200, new.jwks());
    let token = new.token(&json!({}));
    until("the new key is known", || {
        outcome(&show(&server, &token)).is_ok()
    })
    .await;
    // Only the steps below move the clock, and all of them by less than the pause.
    tokio::time::pause();
    let fetches = provider.requests.lock().len();
    let withdrawn = old.token(&json!({}));
    for _ in 0..50 {
        assert!(outcome(&show(&server, &withdrawn)).is_err());
        tokio::time::advance(Duration::from_millis(1)).await;
    }
    assert!(provider.requests.lock().len() <= fetches + 1);
}

#[tokio::test]
async fn keys_are_refreshed_and_stay_while_the_provider_fails() {
    let signer = Signer::new("k");
    let provider = HttpServer::start(signer.jwks(), None).await;
    let refresh = ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "1");
    let server = signed(&provider.url, &[refresh]).await.unwrap();
    provider.answer(200, "{}".to_owned());
    let fetches = provider.requests.lock().len();
    until("two more fetches", || {
        provider.requests.lock().len() >= fetches + 2
    })
    .await;
    assert!(outcome(&show(&server, &signer.token(&json!({})))).is_ok());

    provider.answer(200, " ".repeat(2 << 20));
    let error = signed(&provider.url, &[]).await.unwrap_err().to_string();
    assert!(
        error.contains("more than") && !error.contains("s3cret"),
        "{error}"
    );
}

#[tokio::test]
async fn https_trusts_whom_the_jaas_entry_names() {
    let validity = || now_ms() - 86_400_000..now_ms() + 86_400_000;
    let authority = Authority::new("ca", validity()).unwrap();
    let issued = (authority.issue("provider", &["127.0.0.1"], validity())).unwrap();
    let tls = ServerTls::new(&settings(&[
        ("ssl.keystore.type", "PEM"),
        ("ssl.keystore.key", &issued.key_pem()),
        ("ssl.keystore.certificate.chain", &issued.certificate_pem()),
    ]));
    let provider = HttpServer::start(Signer::new("k").jwks(), Some(tls.unwrap())).await;
    let stranger = Authority::new("other", validity()).unwrap();
    for (trusted, is_fetched) in [(authority, true), (stranger, false)] {
        let pem = trusted.own().certificate_pem();
        let options = [
            ("ssl.truststore.type", "PEM"),
            ("ssl.truststore.certificates", &pem),
        ];
        let entry = JaasEntry::text(OAUTH, options);
        let made = signed(&provider.url, &[("sasl.jaas.config", &entry)]).await;
        assert_eq!(made.is_ok(), is_fetched, "{made:?}");
    }
}

#[tokio::test]
async fn a_client_keeps_its_token_while_it_is_fresh() {
    let signer = Signer::new("k");
    let answer = |changes| json!({"access_token": signer.token(&changes)}).to_string();
    let provider = HttpServer::start(String::new(), None).await;
    let client = settings(&[
        (TOKEN_URL, &provider.url),
        ("sasl.oauthbearer.client.credentials.client.id", "id"),
        (
            "sasl.oauthbearer.client.credentials.client.secret",
            "s3cret",
        ),
        ("sasl.oauthbearer.scope", "a"),
    ]);
    let client = ClientLogin::new(OAUTH, &client, None).unwrap();
    provider.answer(
        401,
        r#"{"error":"invalid_client","error_description":"s3cret"}"#.to_owned(),
    );
    let error = client.begin().await.unwrap_err().to_string();
    assert!(
        error.ends_with(
            "/path: the endpoint responded with HTTP status 401 Unauthorized (invalid_client)"
        ),
        "{error}"
    );
    provider.answer(200, answer(json!({"exp": 1})));
    let (_, expired) = client.begin().await.unwrap();
    provider.answer(200, answer(json!({})));
    let (_, fresh) = client.begin().await.unwrap();
    assert_ne!(expired, fresh);
    assert_eq!(client.begin().await.unwrap().1, fresh);
    let requests = provider.requests.lock();
    assert_eq!(requests.len(), 3);
    assert!(requests[0].contains("authorization: Basic aWQ6czNjcmV0\r\n"));
    assert!(requests[0].ends_with("\r\ngrant_type=client_credentials&scope=a"));
}

#[tokio::test]
async fn a_client_whose_token_is_refused_asks_for_another() {
    let (old, new) = (Signer::new("old"), Signer::new("new"));
    let answer = |signer: &Signer| json!({"access_token": signer.token(&json!({}))}).to_string();
    let provider = HttpServer::start(answer(&old), None).await;
    let keys = HttpServer::start(new.jwks(), None).await;
    let server = signed(&keys.url, &[]).await.unwrap();
    let client = settings(&[
        (TOKEN_URL, &provider.url),
        ("sasl.oauthbearer.client.credentials.client.id", "id"),
        (
            "sasl.oauthbearer.client.credentials.client.secret",
            "secret",
        ),
    ]);
    let client = ClientLogin::new(OAUTH, &client, None).unwrap();
    let is_let_in = async || {
        let (mut exchange, token) = client.begin().await.unwrap();
        let token = String::from_utf8(token).unwrap();
        let token = token
            .split_once("Bearer ")
            .unwrap()
            .1
            .trim_end_matches('\x01');
        let is_valid = outcome(&show(&server, token)).is_ok();
        let answer: &[u8] = if is_valid { b"" } else { b"refused" };
        exchange.step(answer).await.unwrap();
        is_valid
    };
    assert!(!is_let_in().await);
    provider.answer(200, answer(&new));
    // Without a renewal, the first token would be shown for eight hours.
    finish("the refused token is replaced", async {
        while !is_let_in().await {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    })
    .await;
}

#[tokio::test]
async fn a_token_in_a_file_is_read_for_each_login() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("token");
    let url = format!("file:{}", path.display());
    let client = ClientLogin::new(OAUTH, &settings(&[(TOKEN_URL, &url)]), None).unwrap();
    client.begin().await.unwrap_err();
    std::fs::write(&path, "a.b.c\r\n").unwrap();
    assert_eq!(
        client.begin().await.unwrap().1,
        b"n,,\x01auth=Bearer a.b.c\x01\x01"
    );
}
