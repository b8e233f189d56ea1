use std::collections::{BTreeMap, BTreeSet};

use crate::{DynamicConfig, DynamicScope, StaticConfig};

const NODE: &str = "listeners=OPEN://:1,TLS://:2,SASL_SSL://:3 \
    listener.security.protocol.map=OPEN:PLAINTEXT,TLS:SSL,SASL_SSL:SASL_SSL,ELSEWHERE:SSL \
    sasl.enabled.mechanisms=PLAIN";

/// Words in upper case are variables, and the others entries.
fn load(node: &str, more: &str) -> DynamicConfig {
    let words = node.split_whitespace().chain(more.split_whitespace());
    let (variables, entries): (Vec<_>, Vec<_>) = words
        .map(str::to_owned)
        .partition(|word| word.starts_with(char::is_uppercase));
    let variables = variables.iter().filter_map(|word| word.split_once('='));
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    DynamicConfig::new(StaticConfig::load(None, variables, &entries).unwrap()).unwrap()
}

fn judged(node: &str, more: &str) -> Result<String, String> {
    let config = load(node, more);
    let judged = config.static_config().check_protection(&config.current());
    judged
        .map(|warnings| warnings.join("\n"))
        .map_err(|error| error.to_string())
}

#[test]
fn a_demand_without_effect_is_refused_by_its_name() {
    for entry in [
        "listener.name.open.ssl.client.auth=required",
        "listener.name.TLS.ssl.client.auth=required",
        "listener.name.tsl.ssl.client.auth=required",
        "listener.name.sasl.ssl.ssl.client.auth=required",
        "listener.name.unheard.ssl.client.auth=required",
        "listener.name.sasl_ssl.plain.ssl.client.auth=required",
        "listeners.name.tls.ssl.client.auth=required",
        "listener.tls.ssl.client.auth=required",
        "listener.name.tsl.ssl.enabled.protocols=TLSv1.3",
        "listener.name.sasl_ssl.plian.connections.max.reauth.ms=1",
        "listener.name.sasl_ssl.PLAIN.connections.max.reauth.ms=1",
        "listener.name.tls.authorizer.class.name=x",
        "ssl.clientauth=required",
        "ssl.client.authentication=REQUIRED",
        "kafka.ssl.client.auth=required",
        "tls.client.auth=true",
        "http.ssl.client.auth=required",
        "authoriser.class.name=x",
        "authorizer.class=x",
    ] {
        let error = judged(NODE, entry).expect_err(entry);
        assert!(
            error.starts_with(entry.split('=').next().unwrap()),
            "{error}"
        );
    }
    let error = judged("", "ssl.client.auth=required").unwrap_err();
    assert!(error.contains("no listener has TLS"), "{error}");
    for more in [
        "sasl.oauthbearer.jwks.endpoint.url=",
        "sasl.oauthbearer.expected.issuer=i",
    ] {
        let error = judged(NODE, &format!("sasl.enabled.mechanisms=OAUTHBEARER {more}"));
        assert!(error.unwrap_err().contains("anybody can write"));
    }
}

#[test]
fn a_demand_is_not_met_by_another_listener_that_has_it() {
    let node = "listeners=PLAINTEXT://:1,SSL://:2,SASL_SSL://:3 sasl.enabled.mechanisms=PLAIN";
    let more = "ssl.client.auth=required KAFKA_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH=required";
    assert!(judged(node, more).is_err());
    let more = "listener.name.tls.ssl.client.auth=required ssl.clientauth=required";
    assert!(judged(NODE, more).is_err());
}

#[test]
fn what_is_met_or_for_another_node_or_program_does_not_stop_a_start() {
    for more in [
        "",
        "listener.name.elsewhere.ssl.client.auth=required",
        "listener.name.tsl.ssl.client.auth=required listener.name.tls.ssl.client.auth=required",
        "listener.name.tsl.ssl.client.auth=none",
        "listener.name.gone.ssl.truststore.location=old.jks",
        "listener.name.sasl_ssl.gssapi.connections.max.reauth.ms=1",
        "confluent.metadata.ssl.truststore.location=x kafka.rest.ssl.client.auth=true",
        "KAFKA_OPTS=-Djdk.tls.ephemeralDHKeySize=2048",
        "KAFKA_OPTS=-Djdk.tls.disabledAlgorithms=SSLv3,TLSv1,RC4",
    ] {
        assert_eq!(judged(NODE, more).as_deref(), Ok(""), "{more}");
    }
}

#[test]
fn other_entries_without_effect_are_warned_of() {
    for (more, warning) in [
        (
            "ssl.client.auth=required",
            "set listener.name.sasl_ssl.ssl.client.auth",
        ),
        (
            "listener.name.open.plain.sasl.jaas.config=x",
            "that listener is PLAINTEXT",
        ),
        (
            "listener.name.sasl_ssl.plian.sasl.jaas.config=x",
            "plian is not the name of a SASL mechanism",
        ),
        (
            "allow.everyone.if.no.acl.found=false",
            "without authorizer.class.name",
        ),
        (
            "KAFKA_OPTS=-Dsuper.users=User:a",
            "-Dsuper.users has no effect",
        ),
    ] {
        let warnings = judged(NODE, more).unwrap();
        assert!(warnings.contains(warning), "{warnings}");
    }
}

#[test]
fn a_restriction_among_the_options_for_java_holds_or_is_refused() {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &file,
        "jdk.tls.disabledAlgorithms=RC4, DH keySize < 1024, \\\n TLSv1.2",
    )
    .unwrap();
    let of_file = format!("java.security.properties={}", file.path().display());
    let more = "sasl.enabled.mechanisms=PLAIN,OAUTHBEARER sasl.oauthbearer.jwks.endpoint.url=file:/a \
        config.providers=env config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    for (option, cause) in [
        ("com.sun.net.ssl.checkRevocation=true", "revocation"),
        ("jdk.tls.namedGroups=secp384r1", "curves"),
        (&of_file, "TLSv1.2 cannot be disabled"),
        ("java.security.manager", "policy"),
        ("ssl.client.auth=required", "set it as a key"),
        (
            "org.apache.kafka.allowed.login.modules=x",
            "PlainLoginModule",
        ),
        (
            "org.apache.kafka.sasl.oauthbearer.allowed.urls=file:/b",
            "jwks",
        ),
        ("org.apache.kafka.automatic.config.providers=none", "EnvVar"),
    ] {
        let error =
            judged(NODE, &format!("{more} JAVA_TOOL_OPTIONS=-D{option}")).expect_err(option);
        assert!(
            error.starts_with("JAVA_TOOL_OPTIONS: -D") && error.contains(cause),
            "{error}"
        );
    }
    assert!(judged("", "KAFKA_OPTS=-Dcom.sun.net.ssl.checkRevocation=true").is_ok());
    let config = load(NODE, "EXTRA_ARGS=-Djdk.tls.server.protocols=TLSv1.3").current();
    let tls = config.security.listeners["TLS"].tls.as_ref().unwrap();
    assert_eq!(tls.0["ssl.enabled.protocols"], "TLSv1.3");
}

#[test]
fn a_reference_without_an_answer_is_no_password() {
    let env = "config.providers=env config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider";
    for key in [
        "listener.name.sasl_ssl.plain.sasl.jaas.config",
        "delegation.token.secret.key",
        "http.password",
    ] {
        for providers in ["", env] {
            let error = judged(NODE, &format!("{providers} {key}=${{env:P}}")).unwrap_err();
            assert!(error.starts_with(key), "{error}");
        }
        assert!(judged(NODE, &format!("{env} P=${{a:b}} {key}=${{env:P}}")).is_ok());
    }
}

#[test]
fn an_empty_variable_switches_nothing_off_in_silence() {
    let variable = "KAFKA_AUTHORIZER_CLASS_NAME";
    assert!(
        judged(NODE, &format!("{variable}="))
            .unwrap()
            .starts_with(variable)
    );
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(
        &file,
        format!("authorizer.class.name={}", crate::STANDARD_AUTHORIZER),
    )
    .unwrap();
    let given = StaticConfig::load(
        Some(file.path()),
        [(variable.to_owned(), String::new())],
        &[],
    );
    let config = DynamicConfig::new(given.unwrap()).unwrap();
    let error = config.static_config().check_protection(&config.current());
    assert!(error.unwrap_err().to_string().starts_with(variable));
}

#[test]
fn changes_at_run_time_are_judged_too() {
    let (config, none) = (load(NODE, ""), BTreeMap::new());
    let change = |key: &str, value: &str| {
        let entries = BTreeMap::from([(key.to_owned(), value.to_owned())]);
        config.validate(
            DynamicScope::Broker,
            &entries,
            &BTreeSet::from([key.to_owned()]),
        )?;
        config
            .after_change(DynamicScope::Broker, &entries, &none, &none)
            .map(drop)
    };
    assert!(change("listener.name.tsl.ssl.truststore.location", "narrow.jks").is_err());
    assert!(change("listener.name.next.plain.sasl.jaas.config", "${file:/f:k}").is_err());
    assert_eq!(
        change("listener.name.next.ssl.client.auth", "required"),
        Ok(())
    );
}

/// Judges a node whose JAAS file has `KafkaServer` and these other sections.
fn with_jaas_file(sections: &str, more: &str) -> Result<String, String> {
    let file = tempfile::NamedTempFile::new().unwrap();
    let names = sections.split_whitespace().chain(["KafkaServer"]);
    let text = String::from_iter(names.map(|name| format!("{name} {{ M required; }};")));
    std::fs::write(&file, text).unwrap();
    let path = file.path().display();
    judged(
        NODE,
        &format!("java.security.auth.login.config={path} {more}"),
    )
}

#[test]
fn a_misspelt_jaas_key_is_refused_with_who_gets_in_and_the_right_name() {
    let right = "listener.name.sasl_ssl.plain.sasl.jaas.config";
    for prefix in [
        "sasl_sl.plain",
        "SASL_SSL.plain",
        "sasl.ssl.plain",
        "sasl_ssl.plian",
        "sasl_ssl",
    ] {
        let key = format!("listener.name.{prefix}.sasl.jaas.config");
        let more = format!("sasl.enabled.mechanisms=SCRAM-SHA-256,PLAIN {key}=x");
        let refusal = with_jaas_file("", &more).unwrap_err();
        let expected =
            format!("would be accepted on the listener SASL_SSL: rename the key to {right}");
        assert!(
            refusal.contains(&key) && refusal.contains(&expected),
            "{refusal}"
        );
    }
    for more in [
        "listener.name.elsewhere.plain.sasl.jaas.config=x",
        &format!("{right}=x listener.name.gone.plain.sasl.jaas.config=x"),
    ] {
        assert_eq!(with_jaas_file("", more).as_deref(), Ok(""), "{more}");
    }
}

#[test]
fn a_misspelt_jaas_section_is_refused_with_the_right_name() {
    for section in ["sasl_sl.KafkaServer", "sasl_ssl.KafkaSever"] {
        let refusal = with_jaas_file(section, "").unwrap_err();
        assert!(refusal.contains(section), "{refusal}");
        assert!(refusal.contains("to sasl_ssl.KafkaServer"), "{refusal}");
    }
    assert!(with_jaas_file("SASL_SSL.KafkaServer", "").is_err());
    for sections in [
        "KafkaClient Client com.example.Login elsewhere.KafkaServer",
        "sasl_ssl.KafkaServer SASL_SSL.KafkaServer gone.KafkaServer",
    ] {
        assert_eq!(with_jaas_file(sections, "").as_deref(), Ok(""));
    }
}

#[test]
fn a_controller_does_not_take_a_broker_s_jaas_section_for_its_own() {
    let controller = "process.roles=controller node.id=1 controller.quorum.voters=1@localhost:3 \
        listeners=QUORUM://localhost:3 controller.listener.names=QUORUM \
        listener.security.protocol.map=QUORUM:SASL_PLAINTEXT sasl.mechanism.controller.protocol=PLAIN";
    let refusal = with_jaas_file("client.KafkaServer qourum.KafkaServer", controller).unwrap_err();
    assert!(refusal.contains("qourum.KafkaServer"), "{refusal}");
    assert!(!refusal.contains("client.KafkaServer"), "{refusal}");
    let with_brokers_key = format!("{controller} listener.name.client.plain.sasl.jaas.config=x");
    assert!(with_jaas_file("", &with_brokers_key).is_ok());
}

#[test]
fn a_variable_that_nothing_has_replaced_is_no_password_and_no_directory() {
    for given in [
        "http.password=${PW}",
        "http.password=$(PW)",
        "http.password=a${PW:-b}",
        "delegation.token.secret.key=${env:KEY}",
        "listener.name.sasl_ssl.plain.sasl.jaas.config=M,user_a=\"${PW}\";",
        "log.dirs=/data/${NODE}",
        "metadata.log.dir=$HOME/metadata",
    ] {
        let refusal = judged(NODE, given).expect_err(given);
        assert!(refusal.contains("unresolved reference"), "{refusal}");
    }
    for given in [
        "http.password=$ECRET",
        "http.password=a${",
        "http.password=${1+1}",
        "log.dirs=/mnt/c$",
    ] {
        assert!(judged(NODE, given).is_ok(), "{given}");
    }
}
