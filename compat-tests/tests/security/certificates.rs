//! Chains, keys and stores as companies have them, made with OpenSSL and `keytool`, against both brokers.

use std::fs;
use std::io::{Read as _, Write as _};
use std::process::{Command, Stdio};

use compat_tests::broker::{Broker, BrokerKind, BrokerOptions};
use compat_tests::each_broker::{for_each_broker_with, selected_brokers, turn};
use compat_tests::own_tools;
use compat_tests::process::{PATIENCE, free_port, poll};
use compat_tests::security::stores::{STORE_PASSWORD, path};
use tempfile::TempDir;

const P256: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-256";
const P521: &str = "-newkey ec -pkeyopt ec_paramgen_curve:P-521";
const AUTHORITY: &str = "-addext basicConstraints=critical,CA:TRUE";
const HOST: &str = "-addext subjectAltName=IP:127.0.0.1";

/// A folder in which `NAME.key` is a key, `NAME.crt` its chain, and `NAME.pem` both.
struct Folder(TempDir);

impl Folder {
    fn path(&self, file: &str) -> String {
        self.0.path().join(file).display().to_string()
    }

    fn command(&self, line: &str) -> Command {
        let mut words = line.split_whitespace();
        let mut command = Command::new(words.next().unwrap());
        command.args(words).current_dir(&self.0);
        command
    }

    fn run(&self, line: &str) {
        let output = self.command(line).output().unwrap();
        assert!(output.status.success(), "{line}: {output:?}");
    }

    fn join(&self, file: &str, parts: &[&str]) {
        let read = |part: &&str| fs::read_to_string(self.path(part)).unwrap();
        fs::write(self.path(file), String::from_iter(parts.iter().map(read))).unwrap();
    }

    /// The subject is `CN=name,O=acme`, and the key is on P-256 unless `options` say otherwise.
    fn issue(&self, name: &str, issuer: Option<&str>, options: &str) {
        let key = if options.contains("-newkey") {
            ""
        } else {
            P256
        };
        let signer = issuer.map_or(String::new(), |it| format!("-CA {it}.crt -CAkey {it}.key"));
        self.run(&format!(
            "openssl req -config base.cnf -x509 -days 99 -nodes -subj /O=acme/CN={name} -keyout {name}.key -out {name}.crt \
             {key} {signer} {options}"
        ));
        let (key, chain) = (format!("{name}.key"), format!("{name}.crt"));
        if let Some(issuer) = issuer {
            self.join(&chain, &[&chain, &format!("{issuer}.crt")]);
        }
        self.join(&format!("{name}.pem"), &[&key, &chain]);
    }

    /// Whether OpenSSL's client gets an answer to ApiVersions.
    fn is_served(&self, port: u16, name: &str, options: &str) -> bool {
        let chain = fs::read_to_string(self.path(&format!("{name}.crt"))).unwrap();
        let issuers = chain.split_once("-----END CERTIFICATE-----").unwrap().1;
        fs::write(self.path("issuers"), issuers).unwrap();
        let mut client = self
            .command(&format!(
                "openssl s_client -connect 127.0.0.1:{port} -quiet -cipher DEFAULT:@SECLEVEL=0 \
                 -key {name}.key -cert {name}.crt -cert_chain issuers {options}"
            ))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let request = [0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0, 0];
        let (mut input, mut output) = (client.stdin.take().unwrap(), client.stdout.take().unwrap());
        let exchange = std::thread::spawn(move || {
            let mut reply = [0; 8];
            input.write_all(&request).is_ok()
                && output.read_exact(&mut reply).is_ok()
                && reply[7] == 7
        });
        let ended = poll(PATIENCE, || exchange.is_finished().then_some(()));
        client.kill().unwrap();
        client.wait().unwrap();
        assert!(ended.is_some(), "{name} is neither served nor refused");
        exchange.join().unwrap()
    }

    /// What Highwater's `topics --list` prints with the key store of two keys. There are no topics, so it is an error.
    fn errors_of_tool(&self, port: u16, more: &str) -> String {
        let (roots, keys) = (self.path("roots.crt"), self.path("two.p12"));
        let settings = format!(
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={roots}\n\
             ssl.keystore.location={keys}\nssl.keystore.password=secret\n{more}"
        );
        let (file, address) = (self.path("tool.properties"), format!("127.0.0.1:{port}"));
        fs::write(&file, settings).unwrap();
        let args = [
            "--bootstrap-server",
            &address,
            "--command-config",
            &file,
            "--list",
        ];
        let run = own_tools::run("topics", &args, b"").unwrap();
        (run.out + &run.err).trim().to_owned()
    }
}

/// Each with its issuer, the options that make it, and whether it is accepted.
const CLIENTS: [(&str, &str, &str, bool); 15] = [
    ("by-sha512", "root", "-sha512", true),
    ("by-sha1", "root", "-sha1", true),
    ("by-pss", "rsa", "-sigopt rsa_padding_mode:pss", true),
    ("p521", "root", P521, true),
    ("ed448", "root", "-newkey ed448", true),
    ("rsa1024", "root", "-newkey rsa:1024", true),
    ("pss", "root", "-newkey rsa-pss", true),
    (
        "any-purpose",
        "company",
        "-addext extendedKeyUsage=anyExtendedKeyUsage",
        true,
    ),
    ("a.team.example", "team", "", true),
    ("kafka1.example.org", "team", "", false),
    ("admin", "bob", "", false),
    ("of-no-signer", "no-signer", "", false),
    (
        "encrypts",
        "root",
        "-addext keyUsage=keyEncipherment -addext subjectAltName=IP:127.0.0.1",
        false,
    ),
    ("by-md5", "rsa", "-md5", false),
    ("odd", "root", "-addext 1.2.3.4=critical,DER:0500", false),
];

/// The keys of listeners that work.
const SERVERS: [(&str, &str); 6] = [
    ("curve", P521),
    ("edwards", "-newkey ed448"),
    ("small", "-newkey rsa:1024"),
    ("padded", "-newkey rsa-pss"),
    ("rc4", "-newkey rsa:2048"),
    ("two", "-addext extendedKeyUsage=serverAuth"),
];

fn make() -> Folder {
    let folder = Folder(tempfile::tempdir().unwrap());
    let subjects = "[req]\ndistinguished_name=acme\n[acme]\nO=acme\n";
    fs::write(folder.path("base.cnf"), subjects).unwrap();
    for (name, issuer, options) in [
        ("root", None, ""),
        ("no-signer", None, "-addext keyUsage=digitalSignature"),
        ("rsa", Some("root"), "-newkey rsa:2048"),
        ("bob", Some("root"), "-addext keyUsage=digitalSignature"),
        (
            "team",
            Some("root"),
            "-addext nameConstraints=critical,permitted;DNS:team.example",
        ),
        (
            "company",
            Some("root"),
            "-addext certificatePolicies=critical,2.5.29.32.0 -addext extendedKeyUsage=emailProtection \
             -addext nameConstraints=critical,permitted;dirName:acme",
        ),
    ] {
        folder.issue(name, issuer, &format!("{AUTHORITY} {options}"));
    }
    folder.join("roots.crt", &["root.crt", "no-signer.crt"]);
    for (name, issuer, options, _) in CLIENTS {
        folder.issue(name, Some(issuer), options);
    }
    for (name, options) in SERVERS {
        folder.issue(name, Some("root"), &format!("{HOST} {options}"));
    }
    folder.issue("outsider", Some("team"), HOST);
    folder.run("openssl pkcs8 -topk8 -provider legacy -provider default -v1 PBE-SHA1-RC4-128 -in rc4.key -out rc4.old -passout pass:secret");
    folder.join("rc4.pem", &["rc4.old", "rc4.crt"]);
    folder.issue("first", Some("root"), "-addext extendedKeyUsage=clientAuth");
    for (name, store) in [
        ("first", "two.p12"),
        ("two", "second.p12"),
        ("edwards", "edwards.p12"),
        ("padded", "padded.p12"),
    ] {
        folder.run(&format!(
            "openssl pkcs12 -export -name {name} -in {name}.pem -out {store} -passout pass:secret"
        ));
    }
    folder.run("keytool -importkeystore -srckeystore second.p12 -srcstorepass secret -keystore two.p12 -storepass secret");
    folder
}

#[test]
fn what_java_accepts_is_accepted_and_nothing_that_it_refuses() {
    let folder = make();
    let names = SERVERS
        .iter()
        .map(|it| it.0)
        .chain(["encrypts", "outsider"]);
    let ports: Vec<_> = names.map(|it| (it, free_port().unwrap())).collect();
    let port = |name| ports.iter().find(|it| it.0 == name).unwrap().1;
    let mut listeners = format!("PLAINTEXT://127.0.0.1:{}", free_port().unwrap());
    let mut protocols = "PLAINTEXT:PLAINTEXT".to_owned();
    let mut options = BrokerOptions::new()
        .set("ssl.keystore.type", "PEM")
        .set("ssl.truststore.type", "PEM")
        .set("ssl.truststore.location", folder.path("roots.crt"))
        .set("ssl.client.auth", "required")
        .set("ssl.principal.mapping.rules", r"RULE:^CN=([\w-.]+),.*$/$1/")
        .set("listener.name.rc4.ssl.key.password", "secret");
    for (name, port) in &ports {
        listeners += &format!(",{}://127.0.0.1:{port}", name.to_uppercase());
        protocols += &format!(",{}:SSL", name.to_uppercase());
        let key = format!("listener.name.{name}.ssl.keystore.location");
        options = options.set(&key, folder.path(&format!("{name}.pem")));
    }
    // Kafka reads only RSA, DSA and EC keys from PEM.
    for name in ["two", "edwards", "padded"] {
        let key = |last| format!("listener.name.{name}.ssl.keystore.{last}");
        options = options
            .set(&key("type"), "PKCS12")
            .set(&key("location"), folder.path(&format!("{name}.p12")))
            .set(&key("password"), "secret");
    }
    let options = options
        .set("listeners", listeners)
        .set("listener.security.protocol.map", protocols)
        // Java's default key manager does not look at the purpose.
        .set("listener.name.two.ssl.keymanager.algorithm", "PKIX");

    for &kind in selected_brokers() {
        let _turn = turn(kind);
        // Kafka gets its settings in a properties file, where a backslash is written twice.
        let backslash = if kind == BrokerKind::Highwater {
            r"\"
        } else {
            r"\\"
        };
        let rule = format!("RULE:^CN=([{backslash}w-.]+),.*$/$1/");
        let options = options.clone().set("ssl.principal.mapping.rules", rule);
        let broker = Broker::start(kind, options).unwrap();
        for version in ["-tls1_2", "-tls1_3"] {
            for (name, .., is_sound) in CLIENTS {
                let options = match (name, version) {
                    // rustls asks for such a key only in TLS 1.3.
                    ("pss", "-tls1_2") => continue,
                    // Not every OpenSSL signs with it by default.
                    ("ed448", _) => format!("{version} -client_sigalgs ed448"),
                    _ => version.to_owned(),
                };
                let is_served = folder.is_served(port("rc4"), name, &options);
                assert_eq!(
                    is_served,
                    is_sound,
                    "{kind} {name} {version}: {}",
                    broker.log()
                );
            }
        }
        // With a group that the server lacks in front, TLS 1.3 takes a second hello.
        for options in ["-tls1_2", "-tls1_3", "-groups ffdhe8192:P-256"] {
            let options = format!("-servername 304158772916 {options}");
            assert!(
                folder.is_served(port("rc4"), "by-sha512", &options),
                "{options}"
            );
        }
        for (name, _) in SERVERS {
            assert_eq!(folder.errors_of_tool(port(name), ""), "", "{name}");
        }
        assert_eq!(
            folder.errors_of_tool(port("curve"), "ssl.protocol=TLSv1.2"),
            ""
        );
        for (name, cause) in [
            ("encrypts", "without digitalSignature"),
            ("outsider", "nameConstraints"),
        ] {
            let errors = folder.errors_of_tool(port(name), "");
            assert!(errors.contains(cause), "{name}: {errors}");
        }
    }
}

#[test]
fn java_s_default_trust_store_counts_where_the_settings_name_none() {
    let folder = Folder(tempfile::tempdir().unwrap());
    // KAFKA_OPTS is split at spaces, which the path of the cache may have.
    let store = folder.path("ca.p12");
    fs::copy(path("ca.p12"), &store).unwrap();
    let trusting = format!(
        "-Djavax.net.ssl.trustStore={store} -Djavax.net.ssl.trustStorePassword={STORE_PASSWORD}"
    );
    let [plain, secure] = [(); 2].map(|()| format!("127.0.0.1:{}", free_port().unwrap()));
    let options = BrokerOptions::new()
        .variable("KAFKA_OPTS", &trusting)
        .set("listeners", format!("PLAINTEXT://{plain},SSL://{secure}"))
        .set(
            "listener.security.protocol.map",
            "PLAINTEXT:PLAINTEXT,SSL:SSL",
        )
        .set("ssl.keystore.type", "PEM")
        .set("ssl.keystore.location", path("broker.pem"))
        .set("ssl.client.auth", "required");
    for_each_broker_with(&options, |_| {
        for (client, is_trusted) in [("alice.pem", true), ("alice-next.pem", false)] {
            let (file, key) = (folder.path("tool.properties"), path(client));
            let settings = format!("security.protocol=SSL\nssl.keystore.location={key}");
            fs::write(&file, settings).unwrap();
            let mut tool = own_tools::command("topics").unwrap();
            tool.args([
                "--list",
                "--bootstrap-server",
                &secure,
                "--command-config",
                &file,
            ]);
            tool.env("KAFKA_OPTS", &trusting);
            let output = own_tools::output(tool, b"").unwrap();
            assert_eq!(output.status == 0, is_trusted, "{output:?}");
        }
    });
}
