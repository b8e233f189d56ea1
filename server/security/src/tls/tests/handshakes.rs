use highwater_host::clock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::*;
use crate::tls::date::DAY_MS;
use crate::tls::{Authority, check_handshake};

const VERSIONS: [&str; 2] = ["enabled.protocols=TLSv1.2", "enabled.protocols=TLSv1.3"];
const PIPE_BYTES: usize = 1 << 16;

#[tokio::test]
async fn certificates_that_java_accepts_are_accepted_on_both_sides() {
    let keytool = "keystore.location=keytool-self-signed.p12 keystore.password=secret \
                   truststore.location=keytool-self-signed.p12 truststore.password=secret";
    // What Java's X500Principal.getName() says.
    let alice =
        r"1.2.840.113549.1.9.1=#16056140622e63,CN=alice+UID=7,OU=a\+b,O=Müller\, Inc.,C=DE,DC=org";
    for (identity, trust, subject) in [
        (pem("ec.key", "ec.pem"), TRUST, alice),
        (pem("rsa.key", "version-1.pem"), TRUST, "CN=localhost"),
        (
            pem("ec.key", "version-1-below.pem,intermediate.pem"),
            TRUST,
            "CN=localhost",
        ),
        (pem("ec.key", "marked-as-ca.pem"), TRUST, "CN=marked"),
        (
            pem("ec.key", "self-signed.pem"),
            "truststore.location=self-signed.pem",
            "CN=localhost",
        ),
        (keytool.to_owned(), "", "CN=localhost"),
    ] {
        for version in VERSIONS {
            let words = format!("{identity} {trust} {version} client.auth=required");
            let (accepted, connected) =
                shake(&server(&words), &client(&words), "localhost", PIPE_BYTES).await;
            connected.unwrap_or_else(|error| panic!("{words}: {error}"));
            assert_eq!(accepted.unwrap().1.as_deref(), Some(subject));
        }
    }
}

#[test]
fn certificates_that_nobody_vouches_for_are_refused_on_both_sides() {
    let good = pem("ed25519.key", "ed25519.pem");
    for (identity, trusted) in [
        (pem("ec.key", "self-signed.pem"), "ca.pem"),
        (pem("rsa.key", "rsa.pem"), "ca.pem"),
        (pem("ec.key", "version-1-below.pem"), "ca.pem"),
        (pem("rsa.key", "below-a-leaf.pem,ec.pem"), "ca.pem"),
        (
            pem("rsa.key", "version-1-below-a-leaf.pem,ec.pem"),
            "ca.pem",
        ),
        (pem("rsa.key", "below-a-leaf.pem"), "ca.pem,ec.pem"),
        (
            pem("rsa.key", "version-1-below-a-leaf.pem"),
            "ca.pem,ec.pem",
        ),
    ] {
        let trust = format!("truststore.certificates=@{trusted}");
        assert_says(
            check_handshake(&server(&identity), &client(&trust)),
            "the certificate of CN=",
        );
        let server = server(&format!("{good} {trust} client.auth=requested"));
        assert_says(
            check_handshake(&server, &client(&format!("{identity} {trust}"))),
            "the certificate of CN=",
        );
    }
    let words = format!(
        "{} {TRUST} client.auth=required",
        pem("ec.key", "server-only.pem")
    );
    assert_says(
        check_handshake(&server(&words), &client(&words)),
        "usage without clientAuth",
    );

    // An authority with the issuer's name and another key.
    let mut trust = Settings::new();
    let namesake = Authority::new("root", 0..i64::from(u32::MAX) * 1000).unwrap();
    trust.insert(
        "ssl.truststore.certificates".into(),
        namesake.own().certificate_pem(),
    );
    for identity in [pem("rsa.key", "version-1.pem"), pem("ec.key", "ec.pem")] {
        assert_says(
            check_handshake(&server(&identity), &ClientTls::new(&trust).unwrap()),
            "unknown issuer",
        );
    }
}

#[tokio::test]
async fn the_host_name_is_checked_unless_that_is_switched_off() {
    let (named, bare) = (
        server(&pem("ec.key", "ec.pem")),
        server(&pem("rsa.key", "version-1.pem")),
    );
    assert!(named.warnings().is_empty());
    assert!(bare.warnings()[0].contains("no subject alternative name"));
    let (checking, trusting) = (
        client(TRUST),
        client(&format!("{TRUST} endpoint.identification.algorithm=")),
    );
    for (server, host, is_right) in [
        (&named, "LOCALHOST.", true),
        (&named, "a.example.org", true),
        (&named, "127.0.0.1", true),
        (&named, "[::1]", true),
        (&named, "a.b.example.org", false),
        (&named, "example.org", false),
        (&named, "127.0.0.2", false),
        (&named, "alice", false),
        (&bare, "localhost", true),
        (&bare, "127.0.0.1", false),
    ] {
        let connected = shake(server, &checking, host, PIPE_BYTES).await.1;
        assert_says(
            connected,
            if is_right {
                "no error"
            } else {
                "is not for the host name"
            },
        );
        shake(server, &trusting, host, PIPE_BYTES).await.1.unwrap();
    }
}

#[tokio::test]
async fn a_refused_client_is_told_why() {
    let now = clock::now_ms();
    let authority = Authority::new("ca", 0..now + DAY_MS).unwrap();
    let expired = authority.issue("bob", &[], 0..DAY_MS).unwrap();
    for version in VERSIONS {
        let mut accepting = settings(&format!(
            "{} {version} client.auth=required",
            pem("ec.key", "ec.pem")
        ));
        accepting.insert(
            "ssl.truststore.certificates".into(),
            authority.own().certificate_pem(),
        );
        let mut with_key = settings(TRUST);
        with_key.insert("ssl.keystore.key".into(), expired.key_pem());
        with_key.insert(
            "ssl.keystore.certificate.chain".into(),
            expired.certificate_pem(),
        );
        for (connecting, logged, told) in [
            (with_key, "CN=bob expired on 1970-01-02", "as expired"),
            (
                settings(TRUST),
                "presented no certificate",
                "requires a client certificate",
            ),
        ] {
            let (server, client) = (
                ServerTls::new(&accepting).unwrap(),
                ClientTls::new(&connecting).unwrap(),
            );
            let (accepted, connected) = shake(&server, &client, "localhost", PIPE_BYTES).await;
            assert_says(accepted, logged);
            match connected {
                Err(error) => assert!(
                    error.is_fatal() && error.to_string().contains(told),
                    "{error}"
                ),
                Ok(mut stream) => {
                    let error = stream.read_u8().await.unwrap_err();
                    assert_says(HandshakeError::behind(&error).map_or(Ok(()), Err), told);
                }
            }
        }
    }
}

#[tokio::test]
async fn a_requested_certificate_may_be_missing_and_a_shown_one_is_mapped() {
    let words = format!("{} {TRUST} client.auth=requested", pem("ec.key", "ec.pem"));
    let server = server(&format!(
        "{words} principal.mapping.rules=RULE:CN=(e.*)/$1/U,RULE:CN=m.*/*/"
    ));
    let name = async |identity: String| {
        let client = client(&format!("{identity} {TRUST}"));
        shake(&server, &client, "localhost", PIPE_BYTES)
            .await
            .0
            .map(|it| it.1)
    };
    assert_eq!(name(String::new()).await.unwrap(), None);
    assert_eq!(
        name(pem("ed25519.key", "ed25519.pem"))
            .await
            .unwrap()
            .unwrap(),
        "ED"
    );
    assert_says(
        name(pem("rsa.key", "version-1.pem")).await,
        "no rule that matches CN=localhost",
    );
    assert_says(
        name(pem("ec.key", "marked-as-ca.pem")).await,
        "produces the ACL wildcard *",
    );
}

#[test]
fn only_what_is_enabled_is_offered() {
    let server = server(&format!(
        "{} enabled.protocols=TLSv1.2,TLSv1.1 keymanager.algorithm=SunX509 \
         cipher.suites=TLS_RSA_WITH_AES_128_CBC_SHA,TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256",
        pem("ec.key", "ec.pem")
    ));
    assert_eq!(server.warnings().len(), 2);
    for (words, expected) in [
        ("", "no error"),
        ("enabled.protocols=TLSv1.3", "no TLS version in common"),
        (
            "cipher.suites=TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384",
            "no cipher suite in common",
        ),
    ] {
        assert_says(
            check_handshake(&server, &client(&format!("{TRUST} {words}"))),
            expected,
        );
    }
}

#[tokio::test]
async fn other_protocols_are_refused_without_waiting_for_more() {
    let server = server(&pem("ec.key", "ec.pem"));
    for (bytes, expected) in [
        (&b"\0"[..], "are not TLS"),
        (b"GET / HTTP/1.1\r\n", "speaks HTTP"),
    ] {
        let (accepting, mut other) = tokio::io::duplex(100);
        other.write_all(bytes).await.unwrap();
        assert_says(server.accept(Stream::custom(accepting)).await, expected);
    }
    let closed = Stream::custom(tokio::io::duplex(100).0);
    assert!(!server.accept(closed).await.unwrap_err().is_fatal());
}

#[tokio::test]
async fn a_damaged_or_endless_hello_ends_in_an_error() {
    let (server, client) = (server(&pem("ed25519.key", "ed25519.pem")), client(TRUST));
    let (connecting, mut other) = tokio::io::duplex(PIPE_BYTES);
    let mut hello = Vec::with_capacity(4096);
    tokio::select! {
        _ = client.connect("localhost", Stream::custom(connecting)) => unreachable!(),
        read = other.read_buf(&mut hello) => read.unwrap(),
    };
    let accept = async |bytes: &[u8]| {
        let (accepting, mut other) = tokio::io::duplex(1 << 20);
        other.write_all(bytes).await.unwrap();
        other.shutdown().await.unwrap();
        server.accept(Stream::custom(accepting)).await.unwrap_err()
    };
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..300 {
        accept(&damaged(&hello, &mut random)).await;
    }
    let endless = [
        &[22, 3, 1, 0, 4, 1, 0, 0xff, 0xff][..],
        &[22, 3, 1, 0, 1, 0].repeat(30_000),
    ]
    .concat();
    assert!(accept(&endless).await.is_fatal());
}
