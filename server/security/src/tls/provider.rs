//! The cryptography that rustls is given: ring's, with what Java's peers need beyond it.
//!
//! rustls on ring needs no OpenSSL. ring was chosen over aws-lc-rs because it builds in 15 CPU seconds instead of 81,
//! and because aws-lc-rs lacks Ed448, so RustCrypto would still be needed. The drawback is that there is no
//! post-quantum key exchange.

use std::sync::LazyLock;

use p521::elliptic_curve::sec1::ToSec1Point;
use rustls::crypto::{
    ActiveKeyExchange, CipherSuiteCommon, CryptoProvider, SharedSecret, SupportedKxGroup, ring,
};
use rustls::{
    Error, NamedGroup, PeerMisbehaved, SignatureAlgorithm, SignatureScheme, SupportedCipherSuite,
    Tls12CipherSuite, Tls13CipherSuite,
};

use crate::tls::hello::Transcript;
use crate::tls::signature::SCHEMES;

/// ring's suites with [`Transcript`] as their hash, and in TLS 1.2 with all schemes of signatures.
pub(crate) static SUITES: LazyLock<Vec<SupportedCipherSuite>> =
    LazyLock::new(|| ring::ALL_CIPHER_SUITES.iter().map(adapted).collect());

pub(crate) fn with_suites(cipher_suites: Vec<SupportedCipherSuite>) -> CryptoProvider {
    // For lacking post-quantum key exchange, which Java's clients lack too. The alternative is a large C library.
    #[allow(deprecated)]
    let mut provider = ring::default_provider();
    provider.cipher_suites = cipher_suites;
    provider.kx_groups.push(&P521);
    provider
}

/// rustls takes only suites that live for ever. Each is made once.
fn adapted(suite: &SupportedCipherSuite) -> SupportedCipherSuite {
    let common = |of: &CipherSuiteCommon| CipherSuiteCommon {
        hash_provider: Box::leak(Box::new(Transcript(of.hash_provider))),
        ..*of
    };
    match *suite {
        SupportedCipherSuite::Tls13(of) => {
            SupportedCipherSuite::Tls13(Box::leak(Box::new(Tls13CipherSuite {
                common: common(&of.common),
                ..*of
            })))
        }
        SupportedCipherSuite::Tls12(of) => {
            let is_for_rsa = suite.usable_for_signature_algorithm(SignatureAlgorithm::RSA);
            let schemes = SCHEMES.iter().filter(|it| it.1.is_rsa() == is_for_rsa);
            let schemes: Vec<SignatureScheme> = schemes.map(|it| it.0).collect();
            SupportedCipherSuite::Tls12(Box::leak(Box::new(Tls12CipherSuite {
                common: common(&of.common),
                sign: schemes.leak(),
                ..*of
            })))
        }
    }
}

/// Key exchange on P-521. In TLS 1.2 a peer shows a key on that curve only to those who offer it.
#[derive(Debug)]
struct P521;

struct P521Exchange {
    secret: p521::SecretKey,
    public: Vec<u8>,
}

impl SupportedKxGroup for P521 {
    fn start(&self) -> Result<Box<dyn ActiveKeyExchange>, Error> {
        use ::ring::rand::{SecureRandom, SystemRandom};
        let mut bytes = [0; 66];
        (SystemRandom::new().fill(&mut bytes)).map_err(|_| Error::FailedToGetRandomBytes)?;
        // Of the numbers of 521 bits, about one in 2^260 is no key.
        bytes[0] &= 1;
        let secret =
            p521::SecretKey::from_slice(&bytes).map_err(|_| Error::FailedToGetRandomBytes)?;
        let public = secret.public_key().to_sec1_point(false).as_bytes().to_vec();
        Ok(Box::new(P521Exchange { secret, public }))
    }

    fn name(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}

impl ActiveKeyExchange for P521Exchange {
    fn complete(self: Box<Self>, peer: &[u8]) -> Result<SharedSecret, Error> {
        // TLS allows only points that are not compressed.
        let key = p521::PublicKey::from_sec1_bytes(peer).ok();
        let key = key.filter(|_| peer.len() == self.public.len());
        let key = key.ok_or(PeerMisbehaved::InvalidKeyShare)?;
        let shared = p521::ecdh::diffie_hellman(self.secret.to_nonzero_scalar(), key.as_affine());
        Ok(shared.raw_secret_bytes().as_slice().into())
    }

    fn pub_key(&self) -> &[u8] {
        &self.public
    }

    fn group(&self) -> NamedGroup {
        NamedGroup::secp521r1
    }
}
