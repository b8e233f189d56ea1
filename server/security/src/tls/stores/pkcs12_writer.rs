//! Writes PKCS#12 stores that Java reads.

use p12_keystore::{Certificate, KeyStore, KeyStoreEntry, PrivateKey, PrivateKeyChain};
use yasna::DERWriter;
use yasna::models::ObjectIdentifier;

use super::pkcs12::{CERTIFICATE_BAG, DATA, JAVA_TRUSTED, VALUE};

const X509: &[u64] = &[1, 2, 840, 113_549, 1, 9, 22, 1];
const FRIENDLY_NAME: &[u64] = &[1, 2, 840, 113_549, 1, 9, 20];
const ANY_PURPOSE: &[u64] = &[2, 5, 29, 37, 0];
/// The iteration count, which is OpenSSL's default.
const ROUNDS: u32 = 2048;

/// A PKCS#8 key and its certificate.
pub(crate) fn key_store(
    alias: &str,
    key: &[u8],
    certificate: &[u8],
    password: &str,
) -> p12_keystore::Result<Vec<u8>> {
    let certificates = [Certificate::from_der(certificate)?];
    let chain = PrivateKeyChain::new(vec![1_u8], PrivateKey::from_der(key)?, certificates);
    let mut store = KeyStore::new();
    store.add_entry(alias, KeyStoreEntry::PrivateKeyChain(chain));
    let writer = store.writer(password).encryption_iterations(ROUNDS);
    writer.mac_iterations(ROUNDS).write()
}

/// One trusted certificate, in a store that opens with any password or none. p12-keystore always encrypts and adds a MAC.
pub(crate) fn trust_store(alias: &str, certificate: &[u8]) -> Vec<u8> {
    let bags = yasna::construct_der(|out| {
        out.write_sequence(|bags| {
            bags.next().write_sequence(|bag| {
                oid(bag.next(), CERTIFICATE_BAG);
                (bag.next()).write_tagged(VALUE, |out| typed(out, X509, certificate));
                bag.next().write_set_of(|set| {
                    attribute(set.next(), FRIENDLY_NAME, |out| out.write_bmp_string(alias));
                    attribute(set.next(), JAVA_TRUSTED, |out| oid(out, ANY_PURPOSE));
                });
            });
        });
    });
    let parts = yasna::construct_der(|out| out.write_sequence(|it| typed(it.next(), DATA, &bags)));
    yasna::construct_der(|out| {
        out.write_sequence(|file| {
            file.next().write_u8(3);
            typed(file.next(), DATA, &parts);
        });
    })
}

fn oid(out: DERWriter<'_>, arcs: &[u64]) {
    out.write_oid(&ObjectIdentifier::from_slice(arcs));
}

fn typed(out: DERWriter<'_>, kind: &[u64], bytes: &[u8]) {
    out.write_sequence(|fields| {
        oid(fields.next(), kind);
        (fields.next()).write_tagged(VALUE, |out| out.write_bytes(bytes));
    });
}

fn attribute(out: DERWriter<'_>, kind: &[u64], value: impl FnOnce(DERWriter<'_>)) {
    out.write_sequence(|fields| {
        oid(fields.next(), kind);
        fields.next().write_set_of(|values| value(values.next()));
    });
}
