//! From a password to what a server stores, and the proofs that both sides make of it.

use std::fmt;
use std::num::NonZeroU32;

use highwater_host::random;
use ring::{digest, hmac, pbkdf2};
use subtle::ConstantTimeEq;

/// The fewest iterations that a credential may have, and the default.
pub const MIN_ITERATIONS: i32 = 4096;
/// The most iterations that a credential may have.
pub(crate) const MAX_ITERATIONS: i32 = 16384;

/// The hash function of a SCRAM mechanism.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Algorithm {
    /// SCRAM-SHA-256.
    Sha256,
    /// SCRAM-SHA-512.
    Sha512,
}

impl Algorithm {
    /// The one with this number in requests and records.
    pub fn from_code(code: i8) -> Option<Self> {
        ([Self::Sha256, Self::Sha512].into_iter()).find(|algorithm| algorithm.code() == code)
    }

    /// Its number in requests and records.
    pub fn code(self) -> i8 {
        match self {
            Self::Sha256 => 1,
            Self::Sha512 => 2,
        }
    }

    fn digest(self) -> &'static digest::Algorithm {
        match self {
            Self::Sha256 => &digest::SHA256,
            Self::Sha512 => &digest::SHA512,
        }
    }

    pub(super) fn hmac(self, key: &[u8], text: &[u8]) -> Vec<u8> {
        let algorithm = match self {
            Self::Sha256 => hmac::HMAC_SHA256,
            Self::Sha512 => hmac::HMAC_SHA512,
        };
        (hmac::sign(&hmac::Key::new(algorithm, key), text).as_ref()).to_vec()
    }

    fn hash(self, bytes: &[u8]) -> Vec<u8> {
        digest::digest(self.digest(), bytes).as_ref().to_vec()
    }
}

/// What a server keeps of a password.
#[derive(Clone, PartialEq, Eq)]
pub struct ScramCredential {
    /// Told to whoever asks to log in.
    pub salt: Vec<u8>,
    /// Checks a client's proof.
    pub stored_key: Vec<u8>,
    /// Makes the server's proof.
    pub server_key: Vec<u8>,
    /// The iteration count of PBKDF2.
    pub iterations: i32,
}

impl ScramCredential {
    /// Derives both keys from the result of [`salted_password`]. This is quick.
    pub fn from_salted_password(
        algorithm: Algorithm,
        salted_password: &[u8],
        salt: &[u8],
        iterations: i32,
    ) -> Self {
        Self {
            salt: salt.to_vec(),
            stored_key: algorithm.hash(&client_key(algorithm, salted_password)),
            server_key: algorithm.hmac(salted_password, b"Server Key"),
            iterations,
        }
    }

    /// Derives both keys from a password. This takes milliseconds.
    pub fn from_password(
        algorithm: Algorithm,
        password: &str,
        salt: &[u8],
        iterations: i32,
    ) -> Self {
        let salted = salted_password(algorithm, password, salt, iterations);
        Self::from_salted_password(algorithm, &salted, salt, iterations)
    }

    /// Whether it was made of `password`. This takes milliseconds.
    pub fn is_of_password(&self, algorithm: Algorithm, password: &str) -> bool {
        let other = Self::from_password(algorithm, password, &self.salt, self.iterations);
        other.stored_key.ct_eq(&self.stored_key).into()
    }

    /// The proof of a client that knows `salted_password`, for the exchange `transcript`.
    pub(super) fn proof(&self, algorithm: Algorithm, salted: &[u8], transcript: &str) -> Vec<u8> {
        let signature = algorithm.hmac(&self.stored_key, transcript.as_bytes());
        xor(&client_key(algorithm, salted), &signature)
    }

    pub(super) fn accepts(&self, algorithm: Algorithm, proof: &[u8], transcript: &str) -> bool {
        let signature = algorithm.hmac(&self.stored_key, transcript.as_bytes());
        let stored_key = algorithm.hash(&xor(proof, &signature));
        proof.len() == signature.len() && bool::from(stored_key.ct_eq(&self.stored_key))
    }

    pub(super) fn server_signature(&self, algorithm: Algorithm, transcript: &str) -> Vec<u8> {
        algorithm.hmac(&self.server_key, transcript.as_bytes())
    }
}

impl fmt::Debug for ScramCredential {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ScramCredential")
            .field("iterations", &self.iterations)
            .finish_non_exhaustive()
    }
}

/// PBKDF2 of the password's UTF-8 bytes, which Kafka does not normalise. Fewer iterations than one count as one.
pub fn salted_password(
    algorithm: Algorithm,
    password: &str,
    salt: &[u8],
    iterations: i32,
) -> Vec<u8> {
    let function = match algorithm {
        Algorithm::Sha256 => pbkdf2::PBKDF2_HMAC_SHA256,
        Algorithm::Sha512 => pbkdf2::PBKDF2_HMAC_SHA512,
    };
    let iterations = (u32::try_from(iterations).ok())
        .and_then(NonZeroU32::new)
        .unwrap_or(NonZeroU32::MIN);
    let mut salted = vec![0; algorithm.digest().output_len()];
    pbkdf2::derive(function, iterations, salt, password.as_bytes(), &mut salted);
    salted
}

/// A new salt, of the form that Kafka's tools give theirs.
pub fn random_salt() -> Vec<u8> {
    random_text().into_bytes()
}

pub(super) fn random_text() -> String {
    let random = [random::uuid().into_bytes(), random::uuid().into_bytes()];
    base36(&Algorithm::Sha256.hash(random.as_flattened()))
}

/// 130 bits of a digest as a number in base 36, as Kafka writes its salts and nonces.
pub(super) fn base36(digest: &[u8]) -> String {
    let mut number: Vec<u8> = digest.iter().copied().take(17).collect();
    if let Some(first) = number.first_mut() {
        *first &= 3;
    }
    let mut digits = Vec::new();
    while number.iter().any(|byte| *byte != 0) {
        let mut rest = 0;
        for byte in &mut number {
            let value = rest << 8 | u32::from(*byte);
            (*byte, rest) = ((value / 36) as u8, value % 36);
        }
        digits.extend(char::from_digit(rest, 36));
    }
    digits.iter().rev().collect()
}

fn client_key(algorithm: Algorithm, salted_password: &[u8]) -> Vec<u8> {
    algorithm.hmac(salted_password, b"Client Key")
}

fn xor(left: &[u8], right: &[u8]) -> Vec<u8> {
    left.iter().zip(right).map(|(a, b)| a ^ b).collect()
}
