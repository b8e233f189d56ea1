//! The server's side of SCRAM.
//!
//! An unknown name gets a made-up salt and fails at the proof, like a wrong password. Users of the JAAS entry and
//! delegation tokens have the same kind of salt, so the first answer does not depend on derived keys.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use parking_lot::Mutex;
use subtle::ConstantTimeEq;

use super::keys::{self, Algorithm, MIN_ITERATIONS, ScramCredential};
use super::made_up::{LazyCredential, MadeUp};
use super::membership;
use super::messages::{ClientFinal, ClientFirst};
use crate::sasl::credentials::{Credentials, Token};
use crate::sasl::step::Step;
use crate::sasl::used_credential::{Basis, UsedCredential};

/// How many results of comparing a stored credential with a password are kept.
const MAX_KEPT_COMPARISONS: usize = 65_536;

const WRONG_STORED_PASSWORD: &str = "wrong password: the SCRAM credential in the cluster metadata applies, not the password in --sasl or the \
     JAAS entry";
const DELETED: &str = "the user was deleted, so the JAAS entry's password no longer applies: set a new password with the \
     `configs` command";
const REPLACED: &str = "the user has a different password in the cluster metadata, so the JAAS entry's password no longer applies";

pub(crate) struct ScramServer {
    algorithm: Algorithm,
    /// The passwords of the JAAS entry's users, by name.
    passwords: BTreeMap<String, String>,
    /// Whether `--sasl` has made the entry. Its users cannot be changed or deleted in the metadata.
    is_of_flag: bool,
    made_up: Mutex<Option<Arc<MadeUp>>>,
    /// Whether a stored credential is that of a password, by a digest of both.
    compared: Mutex<BTreeMap<Vec<u8>, bool>>,
}

/// A login between its two rounds.
pub(crate) struct Challenged {
    user: String,
    client_nonce: String,
    nonce: String,
    /// Both first messages.
    transcript: String,
    claim: Claim,
    made_up: Arc<MadeUp>,
    /// The name is that of the nodes, and the client has the mark of one.
    is_node: bool,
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
    pub(crate) fn new(
        algorithm: Algorithm,
        mut passwords: BTreeMap<String, String>,
        is_of_flag: bool,
    ) -> Self {
        // HMAC pads its key with zeros, so a password of NULs is the empty one.
        passwords.retain(|_, password| password.bytes().any(|byte| byte != 0));
        Self {
            algorithm,
            passwords,
            is_of_flag,
            made_up: Mutex::default(),
            compared: Mutex::default(),
        }
    }

    pub(crate) fn has_user(&self, name: &str) -> bool {
        self.passwords.contains_key(name)
    }

    pub(crate) fn users(&self) -> Vec<String> {
        self.passwords.keys().cloned().collect()
    }

    pub(crate) fn is_of_flag(&self) -> bool {
        self.is_of_flag
    }

    /// The work that [`finish`](Self::finish) would have to do first for `login`.
    pub(crate) fn slow_work(
        self: &Arc<Self>,
        login: &Challenged,
    ) -> Option<impl FnOnce() + Send + use<>> {
        let token = match &login.claim {
            Claim::Token(token, keys) if keys.get().is_none() => {
                Some((login.user.clone(), token.clone(), keys.clone()))
            }
            _ => None,
        };
        let (server, made_up) = (self.clone(), login.made_up.clone());
        let lacks_users = !self.passwords.is_empty() && !made_up.has_users();
        (token.is_some() || lacks_users).then_some(move || {
            made_up.users(&server.passwords);
            if let Some((id, token, keys)) = token {
                made_up.token_keys(&id, &token, &keys);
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
            let reason = "the client's first SCRAM message is invalid, or asks for channel binding, which is not supported";
            return (Step::invalid(mechanism, reason, None), None);
        };
        if (first.identity).is_some_and(|identity| identity != first.user) {
            return (Step::other_identity(&first.user), None);
        }
        let made_up = MadeUp::current(&mut self.made_up.lock(), self.algorithm, credentials);
        let claim = if first.by_token {
            (credentials.token(&first.user)).map_or(Claim::UnknownToken, |token| {
                let keys = made_up.place_for(&token);
                Claim::Token(token, keys)
            })
        } else {
            (credentials.scram(&first.user, mechanism)).map_or(Claim::Other, Claim::Stored)
        };
        let made_up_salt = made_up.salt(&first.user, first.by_token);
        let (salt, iterations) = match &claim {
            Claim::Stored(stored) => (&stored.salt, stored.iterations),
            Claim::Other => (&made_up_salt, made_up.iterations),
            Claim::Token(..) | Claim::UnknownToken => (&made_up_salt, MIN_ITERATIONS),
        };
        let nonce = format!("{}{}", first.nonce, keys::random_text());
        let salt = BASE64_STANDARD.encode(salt);
        let answer = format!("r={nonce},s={salt},i={iterations}");
        let is_member = |(shown, secret): (&str, Arc<str>)| {
            let expected = membership::mark(&secret, first.nonce);
            expected.as_bytes().ct_eq(shown.as_bytes()).into()
        };
        let is_node = (first.member_mark.zip(credentials.salt_secret())).is_some_and(is_member)
            && credentials.own_password(&first.user, mechanism).is_some();
        let login = Challenged {
            user: first.user,
            client_nonce: first.nonce.to_owned(),
            nonce,
            transcript: format!("{},{answer}", first.bare),
            claim,
            made_up,
            is_node,
        };
        (Step::Challenge(answer.into_bytes()), Some(login))
    }

    /// Checks the client's proof, and that its credential was not taken back since the first round.
    pub(crate) fn finish(
        self: &Arc<Self>,
        login: &Challenged,
        token: &[u8],
        credentials: &dyn Credentials,
        now_ms: i64,
    ) -> (Step, Option<UsedCredential>) {
        let judged = self
            .check_proof(login, token, credentials)
            .and_then(|reply| {
                let used_credential = self.used_credential(login, now_ms)?;
                used_credential.check(credentials)?;
                Ok((reply, used_credential))
            });
        let (reply, used_credential) = match judged {
            Ok(accepted) => accepted,
            Err(reason) => {
                let refusal = Step::invalid(self.algorithm.into(), reason, Some(&login.user));
                return (refusal, None);
            }
        };
        let step = match &login.claim {
            Claim::Token(token, _) => {
                Step::done(reply, token.owner.clone(), true, Some(token.expires_at_ms))
            }
            _ => Step::done(reply, format!("User:{}", login.user), false, None),
        };
        (step, Some(used_credential))
    }

    /// The server's last message if the proof is right, else the reason for the log.
    fn check_proof(
        &self,
        login: &Challenged,
        token: &[u8],
        credentials: &dyn Credentials,
    ) -> Result<Vec<u8>, &'static str> {
        let last = ClientFinal::read(token).ok_or("the client's final SCRAM message is invalid")?;
        // librdkafka before 2.6.1 puts its own nonce in front once more. That replays nothing: ours is still there.
        let repeated = last.nonce.strip_prefix(&login.client_nonce);
        if last.nonce != login.nonce && repeated != Some(&login.nonce) {
            return Err("the nonce does not match this SCRAM exchange");
        }
        let of_jaas = login.made_up.users(&self.passwords).get(&login.user);
        let known = match &login.claim {
            Claim::Stored(stored) => Ok(stored),
            Claim::Other => of_jaas.ok_or(Step::UNKNOWN_USER),
            Claim::Token(token, keys) => Ok(login.made_up.token_keys(&login.user, token, keys)),
            Claim::UnknownToken => Err("unknown delegation token"),
        };
        // Nobody's proof is checked too, so that it takes as long.
        let nobody = ScramCredential::from_salted_password(self.algorithm, &[], &[], 0);
        let transcript = format!("{},{}", login.transcript, last.without_proof);
        let is_right = (known.unwrap_or(&nobody)).accepts(self.algorithm, &last.proof, &transcript);
        let known = known?;
        let own_password = (credentials.own_password(&login.user, self.algorithm.into()))
            .filter(|password| login.is_node && !is_right && !password.is_empty());
        let of_nodes = own_password
            .map(|it| {
                ScramCredential::from_password(self.algorithm, it, &known.salt, known.iterations)
            })
            .filter(|keys| keys.accepts(self.algorithm, &last.proof, &transcript));
        let credential = of_nodes.as_ref().unwrap_or(known);
        if !is_right && of_nodes.is_none() {
            let has_both = of_jaas.is_some() && matches!(login.claim, Claim::Stored(_));
            return Err(if has_both {
                WRONG_STORED_PASSWORD
            } else {
                "wrong password"
            });
        }
        let signature = credential.server_signature(self.algorithm, &transcript);
        Ok(format!("v={}", BASE64_STANDARD.encode(signature)).into_bytes())
    }

    /// The credential that a login with a right proof has used, or why that credential allows no login.
    fn used_credential(
        self: &Arc<Self>,
        login: &Challenged,
        now_ms: i64,
    ) -> Result<UsedCredential, &'static str> {
        let (user, mechanism) = (login.user.clone(), self.algorithm.into());
        let basis = match &login.claim {
            Claim::Stored(stored) if self.is_password(self.algorithm, stored, "") => {
                return Err("the password is empty");
            }
            Claim::Stored(stored) => Basis::Stored {
                user,
                mechanism,
                stored_key: stored.stored_key.clone(),
            },
            Claim::Token(token, _) if token.expires_at_ms <= now_ms => {
                return Err("the delegation token has expired");
            }
            Claim::Token(token, _) => Basis::Token {
                id: user,
                expires_at_ms: token.expires_at_ms,
            },
            Claim::Other | Claim::UnknownToken => Basis::Configured(user, self.clone()),
        };
        let is_node = login.is_node;
        Ok(UsedCredential { basis, is_node })
    }

    /// Whether the password that the JAAS entry has for `user` still counts. Apache Kafka ignores it, so an operator who
    /// changes or deletes the user in the metadata expects it to be gone, for both mechanisms.
    pub(crate) fn check_configured(
        &self,
        user: &str,
        is_node: bool,
        credentials: &dyn Credentials,
    ) -> Result<(), &'static str> {
        if !self.is_of_flag && credentials.was_deleted(user) {
            return Err(DELETED);
        }
        // Nodes that have no metadata yet, or run Apache Kafka, have no mark. They depend on this password for
        // as long as none is stored for their mechanism.
        let mechanism = self.algorithm.into();
        let is_of_nodes = credentials.own_password(user, mechanism).is_some()
            && credentials.scram(user, mechanism).is_none();
        if is_node || is_of_nodes {
            return Ok(());
        }
        let password = self.passwords.get(user).ok_or(DELETED)?;
        for algorithm in [Algorithm::Sha256, Algorithm::Sha512] {
            let stored = credentials.scram(user, algorithm.into());
            if stored.is_some_and(|stored| !self.is_password(algorithm, &stored, password)) {
                return Err(REPLACED);
            }
        }
        Ok(())
    }

    /// Whether `stored` was made of `password`. That takes milliseconds, once for each credential, and is only asked
    /// for clients that have proved who they are.
    fn is_password(&self, algorithm: Algorithm, stored: &ScramCredential, password: &str) -> bool {
        let both = algorithm.hmac(&stored.stored_key, password.as_bytes());
        if let Some(is_same) = self.compared.lock().get(&both) {
            return *is_same;
        }
        let is_same = stored.is_of_password(algorithm, password);
        let mut compared = self.compared.lock();
        if compared.len() >= MAX_KEPT_COMPARISONS {
            compared.clear();
        }
        compared.insert(both, is_same);
        is_same
    }
}
