use highwater_security::sasl::{JaasEntry, SCRAM_USERS};

use super::*;
use crate::environment::environment_properties;
use crate::security::JAAS_CONFIG;

/// The entries and the rest that these variables give, with these files in the mounted folder.
fn applied(variables: &str, files: &[&str]) -> Result<(Entries, Findings), String> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("certs")).unwrap();
    for name in files {
        std::fs::write(folder.path().join(name), format!("in-{name}\n")).unwrap();
    }
    let root = folder.path().to_str().unwrap();
    let variables =
        format!("{MOUNTED_VARIABLE}=DIR {variables}").replace("=DIR", &format!("={root}"));
    let pairs = variables
        .split_whitespace()
        .filter_map(|it| it.split_once('='));
    let mut environment: Entries = pairs
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
        .collect();
    crate::bitnami_variables::read_files(&mut environment).map_err(|error| error.to_string())?;
    let mut entries = Entries::from_iter(environment_properties(environment.clone()));
    let outcome = apply(&mut entries, &environment, None).map_err(|error| error.to_string())?;
    for value in entries.values_mut() {
        *value = value.replace(root, "DIR");
    }
    Ok((entries, outcome))
}

const JKS: [&str; 2] = ["certs/kafka.keystore.jks", "certs/kafka.truststore.jks"];

#[test]
fn stores_are_found_and_certificates_are_required_by_default() {
    let tls = "KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_CERTIFICATE_PASSWORD_FILE=DIR/p";
    let (entries, _) = applied(tls, &[JKS[0], JKS[1], "p"]).unwrap();
    assert_eq!(
        entries["ssl.keystore.location"],
        "DIR/certs/kafka.keystore.jks"
    );
    assert_eq!(entries["ssl.truststore.password"], "in-p");
    assert_eq!(entries[CLIENT_AUTH], "required");
    assert!(
        applied(tls, &JKS)
            .err()
            .unwrap()
            .starts_with("KAFKA_CERTIFICATE_PASSWORD_FILE")
    );

    let pem = [
        "certs/kafka.keystore.pem",
        "certs/kafka.keystore.key",
        "certs/ca.pem",
    ];
    let variables = "KAFKA_CFG_LISTENERS=SASL_SSL://:1 KAFKA_TLS_TYPE=PEM KAFKA_CLIENT_PASSWORDS=p \
        KAFKA_TLS_TRUSTSTORE_FILE=/opt/bitnami/kafka/config/certs/ca.pem KAFKA_TLS_CLIENT_AUTH=required";
    let (entries, _) = applied(variables, &pem).unwrap();
    assert_eq!(entries["ssl.keystore.key"], "in-certs/kafka.keystore.key\n");
    assert_eq!(entries["ssl.truststore.location"], "DIR/certs/ca.pem");
    assert_eq!(
        entries["listener.name.sasl_ssl.ssl.client.auth"],
        "required"
    );

    let variables = "KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_SSL_CLIENT_AUTH=requested \
        KAFKA_CFG_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=";
    let (entries, _) = applied(variables, &JKS).unwrap();
    assert_eq!(entries[CLIENT_AUTH], "none");
    assert_eq!(entries["listener.name.ssl.ssl.client.auth"], "requested");
    assert_eq!(entries["ssl.endpoint.identification.algorithm"], "");
}

#[test]
fn each_listener_gets_the_users_of_its_role() {
    let variables = "KAFKA_CFG_LISTENERS=OUT://:1,INTERNAL://:2,C://:3 KAFKA_CFG_CONTROLLER_LISTENER_NAMES=C \
        KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=OUT:SASL_PLAINTEXT,INTERNAL:SASL_PLAINTEXT,C:SASL_PLAINTEXT \
        KAFKA_CFG_SASL_MECHANISM_CONTROLLER_PROTOCOL=PLAIN KAFKA_CFG_SASL_MECHANISM_INTER_BROKER_PROTOCOL=SCRAM-SHA-512 \
        KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=1;2 KAFKA_INTER_BROKER_PASSWORD=3 KAFKA_CONTROLLER_PASSWORD=4";
    let (entries, _) = applied(variables, &[]).unwrap();
    let users = |scope: &str| {
        let entry =
            JaasEntry::parse(&entries[&format!("listener.name.{scope}.{JAAS_CONFIG}")]).unwrap();
        Vec::from_iter(
            entry
                .options_with("user_")
                .map(|(name, password)| format!("{name}{password}")),
        )
    };
    assert_eq!(users("out.plain"), ["a1", "b2"]);
    assert_eq!(users("internal.plain"), ["a1", "b2", "user3"]);
    assert_eq!(users("c.plain"), ["controller_user4"]);
    assert!(users("out.scram-sha-256").is_empty());
    assert_eq!(entries["listener.name.c.sasl.enabled.mechanisms"], "PLAIN");
    let of_scram = JaasEntry::parse(&entries[SCRAM_USERS]).unwrap();
    assert!(
        of_scram
            .options_with("user_")
            .eq([("a", "1"), ("b", "2"), ("user", "3")])
    );

    let of_old_image =
        format!("{variables} KAFKA_JAVA_SECURITY_AUTH_LOGIN_CONFIG={OWN}/kafka_jaas.conf");
    assert!(
        applied(&of_old_image, &[])
            .unwrap()
            .0
            .keys()
            .any(|key| key.ends_with(JAAS_CONFIG))
    );

    let (entries, _) = applied(variables, &["kafka_jaas.conf"]).unwrap();
    assert_eq!(entries[JAAS_FILE], "DIR/kafka_jaas.conf");
    assert!(entries.keys().all(|key| !key.ends_with(JAAS_CONFIG)));
}

#[test]
fn a_variable_that_cannot_take_effect_is_named() {
    let (sasl, open) = (
        "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:1",
        "KAFKA_CFG_LISTENERS=PLAINTEXT://:1",
    );
    let tls = "KAFKA_CFG_LISTENERS=SSL://:1";
    for (listeners, more, name) in [
        (sasl, "", PASSWORDS),
        (
            sasl,
            "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=1",
            PASSWORDS,
        ),
        (sasl, "KAFKA_CLIENT_PASSWORDS=${PW}", PASSWORDS),
        (open, "KAFKA_CLIENT_USERS=a", USERS),
        (open, "KAFKA_TLS_CLIENT_AUTH=required", TLS_CLIENT_AUTH),
        (open, "KAFKA_CERTIFICATE_PASSWORD=p", STORE_PASSWORD),
        (open, "ALLOW_PLAINTEXT_LISTENER=no", ALLOW_PLAINTEXT),
        (tls, "KAFKA_TLS_CLIENT_AUTH=yes", TLS_CLIENT_AUTH),
        (
            tls,
            "KAFKA_TLS_CLIENT_AUTH=required KAFKA_CFG_SSL_CLIENT_AUTH=none",
            TLS_CLIENT_AUTH,
        ),
    ] {
        let said = applied(&format!("{listeners} {more}"), &[]);
        let said = said.map_or_else(|error| error, |(_, it)| it.refusals.concat());
        assert!(said.contains(name), "{more}: {said}");
    }
    let allowed = applied(
        &format!("{open} KAFKA_CLIENT_USERS=a ALLOW_PLAINTEXT_LISTENER=yes"),
        &[],
    );
    let findings = allowed.unwrap().1;
    assert_eq!((findings.refusals.len(), findings.warnings.len()), (0, 1));
}
