use highwater_host::clock;

use super::*;
use crate::tls::certificate::Certificate;
use crate::tls::date::DAY_MS;
use crate::tls::{Authority, Issued, check_handshake};

#[test]
fn key_stores_are_read_as_the_tools_write_them() {
    let rsa = |key| pem(key, "rsa.pem,intermediate.pem") + " key.password=secret";
    let store =
        |name| format!("keystore.location={name} keystore.password=secret keystore.type=JKS");
    let client = client(TRUST);
    for words in [
        store("openssl.p12"),
        store("openssl-legacy.p12"),
        store("openssl-sha224.p12"),
        store("keytool.p12"),
        store("keytool.jks") + " key.password=key-secret",
        "keystore.location=openssl-empty-password.p12".to_owned(),
        rsa("rsa.key"),
        rsa("rsa-aes.key"),
        rsa("rsa-3des.key"),
        rsa("rsa-pbes2-3des.key"),
        pem("rsa.key", "ca.pem,intermediate.pem,rsa.pem"),
        pem("ec.key", "ec.pem"),
        pem("ed25519.key", "ed25519.pem"),
    ] {
        check_handshake(&server(&words), &client)
            .unwrap_or_else(|error| panic!("{words}: {error}"));
    }
}

#[test]
fn keys_are_decrypted_by_every_old_scheme() {
    use crate::tls::stores::{StoredKey, decrypt_key, pem::parse};
    let StoredKey::Plain(plain) = &parse(&text("ed25519.key")).unwrap().keys[0].key else {
        panic!("the key is not PKCS#8");
    };
    let entries = parse(&text("ed25519-old-schemes.key")).unwrap().keys;
    assert_eq!(entries.len(), 7);
    for entry in entries {
        let StoredKey::Encrypted(bytes) = entry.key else {
            panic!("the key is not encrypted");
        };
        assert_eq!(decrypt_key(&bytes, "secret").as_ref(), Ok(plain));
        assert!(decrypt_key(&bytes, "wrong").is_err());
    }
}

#[test]
fn trust_stores_are_read_as_the_tools_write_them() {
    let server = server(&pem("ec.key", "ec.pem"));
    for words in [
        "truststore.location=trust.jks",
        "truststore.location=trust.jks truststore.password=secret",
        "truststore.location=trust.p12 truststore.password=secret",
        "truststore.location=openssl-trust.p12 truststore.password=secret",
        "truststore.certificates=@self-signed.pem,ca.pem truststore.type=PEM",
    ] {
        check_handshake(&server, &client(words)).unwrap_or_else(|error| panic!("{words}: {error}"));
    }
    // The root in a key's chain is not trusted for being there.
    let client = client("truststore.location=openssl.p12 truststore.password=secret");
    assert_says(check_handshake(&server, &client), "unknown issuer");
}

#[test]
fn pem_is_read_as_people_save_it() {
    let folder = tempfile::tempdir().unwrap();
    let (file, both) = (
        folder.path().join("key.pem"),
        text("ec.pem") + &text("ec.key"),
    );
    for saved in [
        format!("\u{feff}Bag Attributes\n{both}").replace('\n', "\r\n"),
        both.replace('\n', " "),
        both.replace('\n', ""),
        both.replace('\n', "\\n"),
    ] {
        std::fs::write(&file, saved).unwrap();
        let server = server(&format!("keystore.location={}", file.display()));
        check_handshake(&server, &client(TRUST)).unwrap();
    }
}

#[test]
fn a_store_with_indefinite_lengths_is_read() {
    let bytes = std::fs::read(path("openssl.p12")).unwrap();
    let open = |tag: u8, parts: &[&[u8]]| [&[tag, 0x80], &*parts.concat(), &[0, 0]].concat();
    let fields = |bytes: &[u8]| {
        yasna::parse_der(bytes, |it| it.collect_sequence_of(|it| it.read_der())).unwrap()
    };
    let file = fields(&bytes);
    let info = fields(&file[1]);
    let content = yasna::parse_der(&info[1], |it| {
        it.read_tagged(yasna::Tag::context(0), |it| it.read_bytes())
    });
    let piece = |bytes| yasna::construct_der(|out| out.write_bytes(bytes));
    let content = content.unwrap();
    let pieces: Vec<u8> = content.chunks(1000).flat_map(piece).collect();
    let info = open(0x30, &[&info[0], &open(0xa0, &[&open(0x24, &[&pieces])])]);
    let saved = [open(0x30, &[&file[0], &info, &file[2]]), b"\n".to_vec()].concat();
    let store = crate::tls::stores::parse(&saved, Some("secret"), "");
    assert_eq!(store.unwrap().keys[0].certificates.len(), 3);
}

#[test]
fn errors_name_the_key_and_the_cause_and_no_secret() {
    let ec = pem("ec.key", "ec.pem");
    let with = |words| format!("{ec} {words}");
    let store = |words| format!("keystore.location={words}");
    for (words, expected) in [
        (String::new(), "ssl.keystore.location: is not set"),
        (store("missing"), "ssl.keystore.location: cannot read"),
        (store("make"), "neither JKS nor PKCS#12 nor PEM"),
        (store("ca.pem"), "holds no private key"),
        (store("ec.key"), "holds no certificate"),
        (
            store("ca.pem keystore.password=hunter2"),
            "ssl.keystore.password cannot be used with PEM",
        ),
        (store("openssl.p12"), "ssl.keystore.password: is needed"),
        (store("keytool.jks"), "ssl.keystore.password: is needed"),
        (
            store("openssl.p12 keystore.password=hunter2"),
            "ssl.keystore.password: is wrong",
        ),
        (
            store("keytool.jks keystore.password=hunter2"),
            "ssl.keystore.password: is wrong",
        ),
        (
            store("keytool.jks keystore.password=secret"),
            "ssl.key.password: is needed",
        ),
        (
            store("keytool.jks keystore.password=secret key.password=hunter2"),
            "ssl.key.password: is wrong",
        ),
        (
            store("openssl.p12 keystore.password=secret key.password=hunter2"),
            "ssl.key.password: is wrong",
        ),
        (
            store("keytool-dsa.p12 keystore.password=secret"),
            "the supported keys are RSA",
        ),
        (pem("rsa-aes.key", "rsa.pem"), "ssl.key.password: is needed"),
        (pem("ec-traditional.key", "ec.pem"), "openssl pkcs8 -topk8"),
        (
            pem("rsa.key", "ec.pem"),
            "does not belong to the certificate",
        ),
        (
            "keystore.key=hunter2".to_owned(),
            "ssl.keystore.certificate.chain: is needed",
        ),
        (with("keystore.type=JKS"), "ssl.keystore.type: must be PEM"),
        (
            with("keystore.type=PKCS11"),
            "ssl.keystore.type: PKCS11 is not supported",
        ),
        (with("keystore.location=ca.pem"), "cannot be set together"),
        (
            with("client.auth=required"),
            "ssl.truststore.location: is needed",
        ),
        (
            with("client.auth=yes"),
            "ssl.client.auth: yes is not one of",
        ),
        (
            with("truststore.location=trust.p12"),
            "ssl.truststore.password: is needed",
        ),
        (with("truststore.location=ec.key"), "holds no certificate"),
        (
            with("provider=Conscrypt"),
            "ssl.provider: selects Java code",
        ),
        (
            with("enabled.protocols=TLSv1"),
            "must name TLSv1.2 or TLSv1.3",
        ),
        (
            with("cipher.suites=ECDHE-RSA-AES128-GCM-SHA256"),
            "supported cipher suites are TLS_AES_256_GCM_SHA384",
        ),
        (
            with("cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA"),
            "names no supported suite",
        ),
        (
            with("cipher.suites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"),
            "no suite for the key store's ECDSA key",
        ),
        (
            with("cipher.suites=TLS_AES_128_GCM_SHA256 enabled.protocols=TLSv1.2"),
            "no cipher suite for the TLS versions",
        ),
    ] {
        let result = ServerTls::new(&settings(&words));
        assert!(!format!("{result:?}").contains("hunter2"));
        assert_says(result, expected);
    }
}

#[test]
fn damaged_stores_and_certificates_are_refused_without_a_panic() {
    let mut random = fastrand::Rng::with_seed(1);
    let made = Authority::new("ca", 0..1000).unwrap().trust_store();
    let jks = std::fs::read(path("keytool.jks")).unwrap();
    let certificate = &crate::tls::stores::pem::parse(&text("ec.pem"))
        .unwrap()
        .trusted[0]
        .der;
    let mut refused = 0;
    for _ in 0..1500 {
        refused += usize::from(Certificate::parse(&damaged(certificate, &mut random)).is_err());
        for store in [&made, &jks] {
            refused += usize::from(
                crate::tls::stores::parse(&damaged(store, &mut random), None, "").is_err(),
            );
        }
    }
    assert!(refused > 1000);
    assert!(Certificate::parse(&[0x30, 0x80].repeat(100_000)).is_err());
}

#[test]
fn a_subject_is_not_cut_at_a_part_that_cannot_be_read() {
    let mut der = crate::tls::stores::pem::parse(&text("rsa.pem"))
        .unwrap()
        .trusted[0]
        .der
        .clone();
    assert_eq!(
        Certificate::parse(&der).unwrap().subject.text,
        "CN=broker,O=acme"
    );
    let value = der.windows(6).position(|it| it == b"broker").unwrap();
    // The tags of the attribute and of the set around it.
    for at in [value - 9, value - 11] {
        der[at] ^= 0x04;
        assert!(Certificate::parse(&der).is_err());
        der[at] ^= 0x04;
    }
}

#[test]
fn what_an_authority_makes_is_read_again() {
    let now = clock::now_ms();
    let days = |count| now - DAY_MS..now + count * DAY_MS;
    let authority = Authority::new("ca", days(3650)).unwrap();
    let as_pem = |it: &Issued| it.key_pem() + &it.certificate_pem();
    let authority = Authority::from_pem(&as_pem(authority.own())).unwrap();
    let issued = authority
        .issue("broker", &["Kafka_1", "::1"], days(10))
        .unwrap();
    assert_eq!(
        Issued::from_pem(&as_pem(&issued)).unwrap().hosts(),
        ["kafka_1", "::1"]
    );
    assert!(crate::tls::is_valid_host("304158772916") && !crate::tls::is_valid_host("10.0.0"));
    assert!(authority.has_issued(&issued));
    assert!(!Authority::new("ca", days(1)).unwrap().has_issued(&issued));
    assert_says(
        authority.issue("a", &["a b"], days(1)),
        "neither a host name nor",
    );

    let folder = tempfile::tempdir().unwrap();
    let (keys, trust) = (folder.path().join("keys"), folder.path().join("trust"));
    std::fs::write(&keys, issued.key_store("pässword").unwrap()).unwrap();
    std::fs::write(&trust, authority.trust_store()).unwrap();
    let words = format!(
        "keystore.location={} keystore.password=pässword truststore.location={} client.auth=required",
        keys.display(),
        trust.display()
    );
    let server = server(&words);
    check_handshake(&server, &client(&words)).unwrap();
    assert_eq!(server.first_to_expire().1, days(10).end / 1000 * 1000);
    assert!(matches!(&server.warnings()[..], [only] if only.contains("CN=broker expires on")));

    std::fs::write(&trust, authority.trust_store()).unwrap();
    assert!(!server.files_changed());
    std::fs::write(&trust, "broken").unwrap();
    assert!(server.files_changed());
}

#[test]
fn an_authority_that_ends_first_is_named() {
    let now_ms = clock::now_ms();
    let days = |count: i64| now_ms - 1000..now_ms + count * 86_400_000;
    let (authority, folder) = (
        Authority::new("ca", days(3)).unwrap(),
        tempfile::tempdir().unwrap(),
    );
    let issued = authority.issue("broker", &["kafka"], days(365)).unwrap();
    let trust = folder.path().join("trust");
    std::fs::write(&trust, authority.trust_store()).unwrap();
    let mut settings = settings(&format!("truststore.location={}", trust.display()));
    settings.insert("ssl.keystore.key".into(), issued.key_pem());
    settings.insert(
        "ssl.keystore.certificate.chain".into(),
        issued.certificate_pem(),
    );
    let server = ServerTls::new(&settings).unwrap();
    assert!(server.first_to_expire().1 <= days(3).end);
    assert!(matches!(&server.warnings()[..], [only] if only.contains("CN=ca expires on")));
}

#[test]
fn a_successor_keeps_subject_and_names_unless_allowed() {
    let authority = Authority::new("ca", 0..1000).unwrap();
    let made = |name, hosts: &[&str], more| {
        let (issued, mut settings) = (
            authority.issue(name, hosts, 0..1000).unwrap(),
            settings(more),
        );
        settings.insert("ssl.keystore.key".into(), issued.key_pem());
        settings.insert(
            "ssl.keystore.certificate.chain".into(),
            issued.certificate_pem(),
        );
        ServerTls::new(&settings).unwrap()
    };
    let old = made("a", &["a"], "");
    old.check_successor(&made("A", &["b", "a"], "")).unwrap();
    assert_says(
        old.check_successor(&made("b", &["a"], "")),
        "is for CN=b, not for CN=a",
    );
    old.check_successor(&made("b", &["a"], "allow.dn.changes=true"))
        .unwrap();
    assert_says(
        old.check_successor(&made("a", &["b"], "")),
        "lacks the alternative name a",
    );
    old.check_successor(&made("a", &["b"], "allow.san.changes=true"))
        .unwrap();
    assert_says(
        old.check_successor(&made("a", &["a"], TRUST)),
        "added to or removed from",
    );
}
