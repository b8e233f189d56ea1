//! Handshakes with each kind of key, and what a node says about its own certificate.

use highwater_host::clock;

use super::cases::{Case, EXPIRED, KEYS, simple};
use super::writer::{Key, extension, oid, sequence, tagged};
use crate::tls::certificate::Certificate;
use crate::tls::signature::{Algorithm, Digest};
use crate::tls::stores::pem::encode;
use crate::tls::tests::{assert_says, settings};
use crate::tls::trust::{Role, Trust};
use crate::tls::{ClientTls, ServerTls, Settings, check_handshake};

const QUICK: Key = Key::Ed25519(9);

/// One PEM key store with the keys of all cases, which trusts the first one's root.
fn stores(cases: &[&Case], words: &str) -> Settings {
    let own = || cases.iter().map(|it| &it.shown[0]);
    let keys = own().map(|it| encode("PRIVATE KEY", &it.key.pkcs8()));
    let chain = own().map(|it| encode("CERTIFICATE", &it.sign()));
    let root = encode("CERTIFICATE", &cases[0].trusted[0].sign());
    let mut settings = settings(&format!("client.auth=required {words}"));
    settings.insert("ssl.keystore.key".into(), keys.collect());
    settings.insert("ssl.keystore.certificate.chain".into(), chain.collect());
    settings.insert("ssl.truststore.certificates".into(), root);
    settings
}

fn shake(server: &Settings, client: &Settings) -> Result<(), String> {
    let server = ServerTls::new(server).map_err(|it| it.to_string())?;
    check_handshake(&server, &ClientTls::new(client).unwrap()).map_err(|it| it.to_string())
}

fn only_for(purpose: &str, key: Key) -> Case {
    let mut case = simple(key, QUICK, None);
    let purposes = sequence(&[oid(&format!("1.3.6.1.5.5.7.3.{purpose}"))]);
    case.shown[0].extensions = vec![extension("2.5.29.37", false, &purposes)];
    case
}

#[test]
fn every_kind_of_key_signs_handshakes_on_both_sides() {
    for key in KEYS {
        for version in ["TLSv1.2", "TLSv1.3"] {
            let words = format!("enabled.protocols={version}");
            let both = stores(&[&simple(key, QUICK, None)], &words);
            let works = (key, version) != (Key::RsaPss, "TLSv1.2");
            let result = shake(&both, &both);
            assert_eq!(result.is_ok(), works, "{key:?} {version}: {result:?}");
        }
    }
}

#[test]
fn a_key_is_chosen_by_purpose_validity_and_issuer() {
    let for_servers = only_for("1", Key::Ed25519(1));
    let for_clients = only_for("2", Key::Ed25519(2));
    let mut expired = simple(Key::Ed25519(3), QUICK, None);
    expired.shown[0].years = EXPIRED;
    let mut foreign = only_for("2", Key::Ed25519(4));
    foreign.shown[0].issuer = super::writer::name("elsewhere", None, 0x0c);
    for version in ["enabled.protocols=TLSv1.2", "enabled.protocols=TLSv1.3"] {
        for cases in [
            [&expired, &foreign, &for_clients, &for_servers],
            [&for_servers, &foreign, &expired, &for_clients],
        ] {
            let both = stores(&cases, version);
            shake(&both, &both).unwrap();
            assert!(ServerTls::new(&both).unwrap().first_to_expire().1 > clock::now_ms());
        }
    }
}

#[test]
fn a_server_s_own_certificate_is_judged_at_its_start() {
    let with = |kind, value: &[u8]| {
        let mut case = simple(Key::Ed25519(1), QUICK, None);
        case.shown[0].extensions = vec![extension(kind, true, value)];
        case
    };
    let md5 = Some(Algorithm::Broken("MD5"));
    for (case, cause, command) in [
        (
            simple(QUICK, Key::Rsa("rsa-1024.key"), md5),
            "MD5withRSA",
            "-sha256",
        ),
        (
            simple(Key::Rsa("rsa-512.key"), QUICK, None),
            "RSA with 512 bits",
            "-newkey",
        ),
        (
            with("1.2.3.4", &tagged(5, &[])),
            "extension 1.2.3.4, which is critical",
            "-extfile",
        ),
        (
            only_for("2", Key::Ed25519(1)),
            "without serverAuth",
            "-extfile",
        ),
    ] {
        let result = ServerTls::new(&stores(&[&case], ""));
        assert_says(result.as_ref(), cause);
        assert_says(result, command);
    }
    // OpenSSL's clients accept this one.
    let for_encryption = stores(&[&with("2.5.29.15", &tagged(3, &[5, 0x20]))], "");
    let server = ServerTls::new(&for_encryption).unwrap().warnings();
    for warnings in [server, ClientTls::new(&for_encryption).unwrap().warnings()] {
        assert!(warnings.concat().contains("without digitalSignature"));
    }
}

#[test]
fn a_public_authority_may_not_sign_with_sha1() {
    let sha1 = Some(Algorithm::Pkcs1(Digest::Sha1));
    let case = simple(QUICK, Key::Rsa("rsa-1024.key"), sha1);
    let [own, root] =
        [&case.shown[0], &case.trusted[0]].map(|it| Certificate::parse(&it.sign()).unwrap());
    let verdict = Trust::public(vec![root]).check(&own, &[], Role::Server, super::NOW_MS);
    assert_says(verdict.map_err(|it| it.text), "SHA-1 by a public CA");
}
