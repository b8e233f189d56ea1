//! Keys and signatures: every kind that Java 17 accepts, except DSA.
//!
//! RustCrypto's crates provide the key types and digests that ring lacks. Java accepts these, so existing clusters use
//! them. The crates add about 50 CPU seconds to the build. They verify a P-256 signature in 0.9 ms where ring takes
//! 0.09 ms, so ring handles everything that it supports.

mod algorithm;
mod private_key;
mod public_key;

pub(crate) use self::algorithm::{Algorithm, Digest, SCHEMES};
pub(crate) use self::private_key::signing_key;
pub(crate) use self::public_key::{KeyKind, PublicKey};

/// Evaluates an expression with a name for the type of a [`Digest`].
macro_rules! with_digest {
    ($digest:expr, $name:ident => $body:expr) => {
        with_digest!($digest, $name => $body;
            Sha1 sha1, Sha224 sha2, Sha256 sha2, Sha384 sha2, Sha512 sha2, Sha512_224 sha2, Sha512_256 sha2,
            Sha3_224 sha3, Sha3_256 sha3, Sha3_384 sha3, Sha3_512 sha3)
    };
    ($digest:expr, $name:ident => $body:expr; $($variant:ident $library:ident),*) => {
        match $digest {
            $($crate::tls::signature::Digest::$variant => {
                type $name = $library::$variant;
                $body
            })*
        }
    };
}
pub(crate) use with_digest;
