//! An OAuth provider in this process.

use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_URL_SAFE_NO_PAD as BASE64;
use highwater_host::clock::now_ms;
use highwater_host::net::Stream;
use parking_lot::Mutex;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use crate::tls::ServerTls;

pub(super) struct Signer(&'static str, EcdsaKeyPair);

impl Signer {
    pub(super) fn new(id: &'static str) -> Self {
        let (algorithm, random) = (&ECDSA_P256_SHA256_FIXED_SIGNING, SystemRandom::new());
        let key = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
        Self(
            id,
            EcdsaKeyPair::from_pkcs8(algorithm, key.as_ref(), &random).unwrap(),
        )
    }

    pub(super) fn jwks(&self) -> String {
        let (x, y) = self.1.public_key().as_ref()[1..].split_at(32);
        let (x, y) = (BASE64.encode(x), BASE64.encode(y));
        let key = json!({"kty": "EC", "crv": "P-256", "kid": self.0, "x": x, "y": y});
        json!({"keys": [{"kty": "oct", "k": "AA"}, key]}).to_string()
    }

    /// A token for alice that is valid, but for `changes`: those named alg go to the header, and null removes a claim.
    pub(super) fn token(&self, changes: &Value) -> String {
        let now = now_ms() / 1000;
        let mut header = json!({"alg": "ES256", "kid": self.0});
        let mut claims = json!({"sub": "alice", "iss": "us", "aud": ["x", "kafka"], "iat": now, "exp": now + 36_000});
        for (name, value) in changes.as_object().unwrap() {
            match value {
                _ if name == "alg" => header[name] = value.clone(),
                Value::Null => drop(claims.as_object_mut().unwrap().remove(name)),
                _ => claims[name] = value.clone(),
            }
        }
        let signed = [header, claims]
            .map(|part| BASE64.encode(part.to_string()))
            .join(".");
        let signature = self
            .1
            .sign(&SystemRandom::new(), signed.as_bytes())
            .unwrap();
        format!("{signed}.{}", BASE64.encode(signature))
    }
}

/// Gives every request the same answer.
#[derive(Clone, Default)]
pub(super) struct HttpServer {
    pub(super) url: String,
    answer: Arc<Mutex<(u16, String)>>,
    pub(super) requests: Arc<Mutex<Vec<String>>>,
}

impl HttpServer {
    pub(super) async fn start(body: String, tls: Option<ServerTls>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let scheme = if tls.is_some() { "https" } else { "http" };
        let server = Self {
            url: format!(
                "{scheme}://{}/path?key=s3cret",
                listener.local_addr().unwrap()
            ),
            ..Self::default()
        };
        server.answer(200, body);
        let serving = server.clone();
        tokio::spawn(async move {
            loop {
                let stream = listener.accept().await.unwrap().0.into();
                let stream = match &tls {
                    Some(tls) => tls.accept(stream).await.ok().map(|it| it.0.into_stream()),
                    None => Some(stream),
                };
                if let Some(stream) = stream {
                    // A client may hang up.
                    let _ = serving.serve(stream).await;
                }
            }
        });
        server
    }

    pub(super) fn answer(&self, status: u16, body: String) {
        *self.answer.lock() = (status, body);
    }

    async fn serve(&self, mut stream: Stream) -> std::io::Result<()> {
        let mut request = String::new();
        while !request.ends_with("\r\n\r\n") {
            request.push(stream.read_u8().await?.into());
        }
        let length = (request.lines()).find_map(|line| line.strip_prefix("content-length: "));
        for _ in 0..length.map_or(0, |length| length.parse().unwrap()) {
            request.push(stream.read_u8().await?.into());
        }
        let (status, body) = self.answer.lock().clone();
        self.requests.lock().push(request);
        let answer = format!(
            "HTTP/1.1 {status} X\r\ncontent-length: {}\r\n\r\n{body}",
            body.len()
        );
        stream.write_all(answer.as_bytes()).await?;
        stream.shutdown().await
    }
}
