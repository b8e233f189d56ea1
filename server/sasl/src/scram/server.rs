//! The server's side of SCRAM.
//!
//! An unknown name gets a made-up salt and fails at the proof, like a wrong password. Users of the JAAS entry and
//! delegation tokens have the same kind of salt, so the first answer never waits for keys to be derived.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, OnceLock};

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;

use super::keys::{self, Algorithm, MIN_ITERATIONS, ScramCredential};
use super::messages::{ClientFinal, ClientFirst};
use crate::credentials::{Credentials, Token};
use crate::step::Step;

/// How many delegation tokens have their keys kept.
const MAX_KEPT_TOKENS: usize = 4096;

const WRONG_STORED_PASSWORD: &str =
    "wrong password: the one in the metadata counts, not that of --sasl or the JAAS entry";

/// Makes salts of names. One for the process, so that all listeners give the same answer, as they do for a stored salt.
static SALT_SECRET: LazyLock<String> = LazyLock::new(keys::random_text);

type LazyCredential = Arc<OnceLock<ScramCredential>>;

pub(crate) struct ScramServer {
    algorithm: Algorithm,
    /// Of the JAAS entry's users.
    passwords: BTreeMap<String, String>,
    /// Derived all at once: a login that waits for them waits whatever its name.
    users: OnceLock<BTreeMap<String, ScramCredential>>,
    /// By the token's HMAC.
    tokens: Mutex<BTreeMap<Vec<u8>, LazyCredential>>,
}

/// A login between its two rounds.
pub(crate) struct Challenged {
    user: String,
    client_nonce: String,
    nonce: String,
    /// Both first messages.
    transcript: String,
    claim: Claim,
}

/// What the name in the first message stands for.
enum Claim {
    Stored(ScramCredential),
    /// A user of the JAAS entry, or nobody.
    Other,
    Token(Token, LazyCredential),
    UnknownToken,
}

impl ScramServer {
    pub(crate) fn new(algorithm: Algorithm, passwords: BTreeMap<String, String>) -> Self {
        Self {
            algorithm,
            users: match passwords.is_empty() {
                true => OnceLock::from(BTreeMap::new()),
                false => OnceLock::new(),
            },
            passwords,
            tokens: Mutex::default(),
        }
    }

    /// The work that [`finish`](Self::finish) would have to do first for `login`, or for every login.
    pub(crate) fn slow_work(
        self: &Arc<Self>,
        login: Option<&Challenged>,
    ) -> Option<impl FnOnce() + Send + use<>> {
        let token = login.and_then(|login| match &login.claim {
            Claim::Token(token, keys) if keys.get().is_none() => {
                Some((login.user.clone(), token.clone(), keys.clone()))
            }
            _ => None,
        });
        let server = self.clone();
        (token.is_some() || self.users.get().is_none()).then_some(move || {
            server.users();
            if let Some((id, token, keys)) = token {
                server.token_keys(&id, &token, &keys);
            }
        })
    }

    /// Answers the client's first message.
    pub(crate) fn challenge(
        &self,
        token: &[u8],
        credentials: &dyn Credentials,
    ) -> (Step, Option<Challenged>) {
        let mechanism = self.algorithm.into();
        let Some(first) = ClientFirst::read(token) else {
            let reason = "the first message is not one of SCRAM without channel binding";
            return (Step::invalid(mechanism, reason, None), None);
        };
        if (first.identity).is_some_and(|identity| identity != first.user) {
            return (Step::other_identity(&first.user), None);
        }
        let claim = match first.by_token {
            true => (credentials.token(&first.user)).map_or(Claim::UnknownToken, |token| {
                let keys = self.place_for(&token);
                Claim::Token(token, keys)
            }),
            false => {
                (credentials.scram(&first.user, mechanism)).map_or(Claim::Other, Claim::Stored)
            }
        };
        let made_up = self.salt_of(&first.user);
        let (salt, iterations) = match &claim {
            Claim::Stored(stored) => (&stored.salt, stored.iterations),
            _ => (&made_up, MIN_ITERATIONS),
        };
        let nonce = format!("{}{}", first.nonce, keys::random_text());
        let salt = BASE64_STANDARD.encode(salt);
        let answer = format!("r={nonce},s={salt},i={iterations}");
        let login = Challenged {
            user: first.user,
            client_nonce: first.nonce.to_owned(),
            nonce,
            transcript: format!("{},{answer}", first.bare),
            claim,
        };
        (Step::Challenge(answer.into_bytes()), Some(login))
    }

    /// Checks the client's proof.
    pub(crate) fn finish(&self, login: &Challenged, token: &[u8], now_ms: i64) -> Step {
        let refused = |reason| Step::invalid(self.algorithm.into(), reason, Some(&login.user));
        let Some(last) = ClientFinal::read(token) else {
            return refused("the last message is not one of SCRAM");
        };
        // librdkafka before 2.6.1 puts its own nonce in front once more. That replays nothing: ours is still there.
        let repeated = last.nonce.strip_prefix(&login.client_nonce);
        if last.nonce != login.nonce && repeated != Some(&login.nonce) {
            return refused("the nonce is not that of this login");
        }
        let of_jaas = self.users().get(&login.user);
        let known = match &login.claim {
            Claim::Stored(stored) => Ok(stored),
            Claim::Other => of_jaas.ok_or("unknown user for this mechanism"),
            Claim::Token(token, keys) => Ok(self.token_keys(&login.user, token, keys)),
            Claim::UnknownToken => Err("unknown delegation token"),
        };
        // Nobody's proof is checked too, so that it takes as long.
        let nobody = ScramCredential::from_salted_password(self.algorithm, &[], &[], 0);
        let credential = known.unwrap_or(&nobody);
        let transcript = format!("{},{}", login.transcript, last.without_proof);
        match (
            known,
            credential.accepts(self.algorithm, &last.proof, &transcript),
        ) {
            (Err(reason), _) => return refused(reason),
            (Ok(_), false) if of_jaas.is_some() && matches!(login.claim, Claim::Stored(_)) => {
                return refused(WRONG_STORED_PASSWORD);
            }
            (Ok(_), false) => return refused("wrong password"),
            (Ok(_), true) => {}
        }
        let signature = credential.server_signature(self.algorithm, &transcript);
        let reply = format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes();
        match &login.claim {
            Claim::Token(token, _) if token.expires_at_ms <= now_ms => {
                refused("the delegation token has expired")
            }
            Claim::Token(token, _) => {
                Step::done(reply, token.owner.clone(), true, Some(token.expires_at_ms))
            }
            _ => Step::done(reply, format!("User:{}", login.user), false, None),
        }
    }

    fn salt_of(&self, name: &str) -> Vec<u8> {
        keys::base36(&self.algorithm.hmac(SALT_SECRET.as_bytes(), name.as_bytes())).into_bytes()
    }

    fn derive(&self, name: &str, password: &str) -> ScramCredential {
        let salt = self.salt_of(name);
        ScramCredential::from_password(self.algorithm, password, &salt, MIN_ITERATIONS)
    }

    fn users(&self) -> &BTreeMap<String, ScramCredential> {
        self.users.get_or_init(|| {
            (self.passwords.iter())
                .map(|(name, password)| (name.clone(), self.derive(name, password)))
                .collect()
        })
    }

    fn place_for(&self, token: &Token) -> LazyCredential {
        let mut tokens = self.tokens.lock();
        if tokens.len() >= MAX_KEPT_TOKENS && !tokens.contains_key(&token.hmac) {
            tokens.clear();
        }
        tokens.entry(token.hmac.clone()).or_default().clone()
    }

    fn token_keys<'a>(
        &self,
        id: &str,
        token: &Token,
        keys: &'a LazyCredential,
    ) -> &'a ScramCredential {
        keys.get_or_init(|| self.derive(id, &BASE64_STANDARD.encode(&token.hmac)))
    }
}
